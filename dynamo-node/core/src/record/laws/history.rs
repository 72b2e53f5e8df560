//! Generates random histories of one key on three replicas: writes (blind, stale or retried), merges,
//! restarts, tombstone collection and vector clock pruning.

use std::collections::{BTreeMap, BTreeSet};

use dynamo_types::id::RequestId;
use dynamo_types::map::ConflictPolicy;
use dynamo_types::wire::client::Ancestry;
use proptest::collection::vec;
use proptest::option;
use proptest::prelude::*;

use crate::record::*;
use crate::version::Actor;
use crate::version::actor::Minter;

#[derive(Debug, Clone)]
pub(super) enum Step {
    /// A client reads at a replica, and keeps the context.
    Read { at: usize },
    /// A client writes at a replica, with one of the contexts that were read, or none.
    Write { at: usize, seen: Option<usize>, spec: WriteSpec },
    /// A client resends one of its writes.
    Retry { at: usize, write: usize },
    /// A replica gets another's record.
    Sync { from: usize, to: usize },
    /// A replica restarts with a new actor.
    Restart { at: usize },
    /// All replicas converge, with nothing older in flight. Then clock entries without a sibling are retired,
    /// old pins are released, and a dead record is purged (rules P9, P6).
    Barrier,
}

/// The parameters of a generated write.
#[derive(Debug, Clone)]
pub(super) struct WriteSpec {
    pub(super) value: Option<u8>,
    pub(super) lww: bool,
    pub(super) wall: u64,
    pub(super) expires: Option<u64>,
    pub(super) circumstances: Circumstances,
    /// Whether the write is never retried, and the coordinator that replaces it knows this.
    pub(super) is_never_retried: bool,
}

pub(super) fn spec(may_be_lww: bool) -> impl Strategy<Value = WriteSpec> {
    let circumstances = (any::<bool>(), any::<bool>());
    let value = option::weighted(0.7, 0..6_u8);
    let expires = option::weighted(0.3, 0..6_u64);
    (value, any::<bool>(), 0..6_u64, expires, circumstances, any::<bool>()).prop_map(
        move |(value, lww, wall, expires, (blind, apart), is_never_retried)| WriteSpec {
            value,
            lww: lww && may_be_lww,
            wall,
            expires,
            circumstances: Circumstances { blind, apart, truncated: false },
            is_never_retried,
        },
    )
}

pub(super) fn history(may_be_lww: bool, steps: usize) -> impl Strategy<Value = Vec<Step>> {
    let write = (0..3_usize, option::weighted(0.8, 0..4_usize), spec(may_be_lww));
    let step = prop_oneof![
        3 => (0..3_usize).prop_map(|at| Step::Read { at }),
        6 => write.prop_map(|(at, seen, spec)| Step::Write { at, seen, spec }),
        2 => (0..3_usize, 0..4_usize).prop_map(|(at, write)| Step::Retry { at, write }),
        3 => (0..3_usize, 0..3_usize).prop_map(|(from, to)| Step::Sync { from, to }),
        2 => (0..3_usize).prop_map(|at| Step::Restart { at }),
        1 => Just(Step::Barrier),
    ];
    vec(step, 0..steps)
}

/// A write and its transitive causal ancestors.
#[derive(Debug, Clone)]
pub(super) struct TrackedWrite {
    pub(super) write: Write,
    pub(super) ancestors: BTreeSet<u128>,
    /// The ancestors up to four writes back, through writes whose coordinators held what they replaced.
    pub(super) distances: BTreeMap<u128, usize>,
    is_never_retried: bool,
}

/// The replicas of one key, and the ground truth about its writes.
#[derive(Debug)]
pub(super) struct World {
    pub(super) replicas: [Record; 3],
    minters: [Minter; 3],
    actors: u64,
    /// The purge epoch.
    epoch: u64,
    pub(super) bounds: Bounds,
    contexts: Vec<(CausalContext, BTreeSet<u128>)>,
    /// Indexed by request id.
    pub(super) writes: Vec<TrackedWrite>,
    /// Earlier requests are not retried, because the record with their ids was purged.
    retried_from: usize,
    /// Deletes that were purged or replaced by a blind write, and their ancestors.
    pub(super) gone: BTreeSet<u128>,
    /// Every record that a replica has held since the last barrier.
    pub(super) older: Vec<Record>,
}

impl World {
    pub(super) fn after(steps: &[Step], bounds: Bounds) -> Self {
        let mut world = Self {
            replicas: [Record::default(), Record::default(), Record::default()],
            minters: [1, 2, 3].map(|actor| Minter::new(Actor(actor << 32))),
            actors: 3,
            epoch: 0,
            bounds,
            contexts: Vec::new(),
            writes: Vec::new(),
            retried_from: 0,
            gone: BTreeSet::new(),
            older: vec![Record::default()],
        };
        steps.iter().for_each(|step| world.take(step));
        world
    }

    pub(super) fn take(&mut self, step: &Step) {
        match *step {
            Step::Read { at } => {
                let record = &self.replicas[at];
                self.contexts.push((record.past(), self.seen_by_a_reader_of(record)));
            }
            Step::Write { at, seen, ref spec } => {
                let seen = seen.and_then(|back| self.contexts.iter().rev().nth(back).cloned());
                let (past, ancestors) = seen.unwrap_or_default();
                let all = self
                    .writes
                    .iter()
                    .filter(|known| known.is_never_retried)
                    .map(|known| known.write.request);
                let never_retried = all.filter(|request| past.requests.contains(request)).collect();
                let write = Write {
                    request: RequestId(self.writes.len() as u128),
                    past,
                    never_retried,
                    is_resent: false,
                    ancestry: if spec.lww { Ancestry::Unknown } else { Ancestry::Context },
                    stamp: None,
                    content: spec.value.map_or(Content::Tombstone, |value| {
                        Content::Value(vec![u8::try_from(self.writes.len()).unwrap(); value.into()].into())
                    }),
                    policy: if spec.lww { ConflictPolicy::Lww } else { ConflictPolicy::Siblings },
                    expires: spec.expires.map(Timestamp),
                    wall: Timestamp(spec.wall),
                    circumstances: spec.circumstances,
                };
                self.writes.push(TrackedWrite {
                    write: write.clone(),
                    distances: self.distances(&self.replicas[at], &ancestors),
                    ancestors,
                    is_never_retried: spec.is_never_retried,
                });
                self.mint(at, write);
            }
            Step::Retry { at, write } => {
                let recent = self.writes.iter().skip(self.retried_from).rev();
                let recent = recent.filter(|known| !known.is_never_retried).nth(write);
                if let Some(write) = recent.map(|known| known.write.clone()) {
                    self.mint(at, Write { is_resent: write.policy == ConflictPolicy::Siblings, ..write });
                }
            }
            Step::Sync { from, to } => {
                let other = self.replicas[from].clone();
                self.replicas[to].merge(&other);
                self.older.push(self.replicas[to].clone());
            }
            Step::Restart { at } => {
                self.actors += 1;
                self.minters[at] = Minter::new(Actor(self.actors << 32));
            }
            Step::Barrier => self.barrier(),
        }
    }

    pub(super) fn write(&self, request: u128) -> &TrackedWrite {
        &self.writes[usize::try_from(request).unwrap()]
    }

    fn distances(&self, held: &Record, ancestors: &BTreeSet<u128>) -> BTreeMap<u128, usize> {
        let mut distances = BTreeMap::new();
        for &parent in live(held).intersection(ancestors) {
            let older = self.write(parent).distances.iter().filter(|(_, distance)| **distance < 4);
            for (&request, &distance) in older.chain([(&parent, &0)]) {
                let nearest = distances.entry(request).or_insert(usize::MAX);
                *nearest = (distance + 1).min(*nearest);
            }
        }
        distances
    }

    fn mint(&mut self, at: usize, write: Write) {
        let before = self.replicas[at].clone();
        let past = write.past.clone();
        let resent = write.is_resent.then_some(write.request);
        let minted = self.replicas[at].mint(write, &mut self.minters[at], Actor(u64::MAX), &self.bounds);
        if let (Some(request), Ok(_)) = (resent, minted) {
            self.replicas[at].pin(request, self.epoch);
        }
        if let Ok(Minted::Fresh { dot, losses }) = minted {
            check_truncation(&before, &past, &self.replicas[at], dot, losses);
            if past == CausalContext::default() && before.is_deleted() {
                self.gone.extend(self.seen_by_a_reader_of(&before));
            }
        }
        self.older.push(self.replicas[at].clone());
    }

    fn barrier(&mut self) {
        let agreed = self.converge();
        let reaped = match agreed.garbage() {
            Some(Garbage::Dead { from: Timestamp(0) }) => {
                let gone = self.seen_by_a_reader_of(&agreed);
                self.gone.extend(gone);
                self.retried_from = self.writes.len();
                Record::default()
            }
            _ => agreed
                .without_entries(&agreed.spare_entries().collect::<Vec<_>>())
                .without_pins(agreed.pins.next_floor(self.epoch)),
        };
        self.epoch += 2;
        self.replicas = [reaped.clone(), reaped.clone(), reaped.clone()];
        self.older = vec![reaped];
    }

    /// Syncs all replicas, and returns their common record.
    pub(super) fn converge(&mut self) -> Record {
        for _ in 0..3 {
            for (from, to) in [(0, 1), (1, 2), (2, 0), (0, 2), (2, 1), (1, 0)] {
                self.take(&Step::Sync { from, to });
            }
        }
        let [one, other, third] = &self.replicas;
        assert_eq!(one, other, "replicas that exchange what they hold become equal");
        assert_eq!(one, third, "replicas that exchange what they hold become equal");
        one.clone()
    }

    pub(super) fn seen_by_a_reader_of(&self, record: &Record) -> BTreeSet<u128> {
        let mut seen = live(record);
        for request in seen.clone() {
            seen.extend(&self.write(request).ancestors);
        }
        seen
    }

    /// Three of the records that were held since the last barrier.
    pub(super) fn three(
        &self,
        picked: (prop::sample::Index, prop::sample::Index, prop::sample::Index),
    ) -> [&Record; 3] {
        [picked.0, picked.1, picked.2].map(|index| index.get(&self.older))
    }
}

/// The requests whose writes are siblings.
pub(super) fn live(record: &Record) -> BTreeSet<u128> {
    record.siblings.values().map(|sibling| sibling.request.0).collect()
}

pub(super) fn merged(left: &Record, right: &Record) -> Record {
    let mut merged = left.clone();
    merged.merge(right);
    merged
}

/// Checks that a write truncates only what rule P6 allows, and records it.
fn check_truncation(before: &Record, past: &CausalContext, after: &Record, dot: Dot, losses: Losses) {
    let mut whole = before.clock.clone();
    whole.merge(&past.clock);
    whole.insert(dot, Timestamp(0));
    let gone: BTreeSet<Dot> = whole.iter().filter(|entry| after.clock.get(entry.actor) == 0).collect();
    let has_tombstone = after.siblings.values().any(|sibling| sibling.content == Content::Tombstone);
    assert!(!has_tombstone || gone.is_empty(), "never in a record with a tombstone: {gone:?}");
    let written = after.siblings.get(&dot);
    let cut: BTreeSet<Dot> = written.map_or_default(|written| written.cut.iter().copied().collect());
    if let Some(written) = written {
        assert_eq!(losses.truncated_entries, cut.len() as u64, "what is cut off is counted");
        assert_eq!(written.circumstances.truncated, !cut.is_empty(), "and told");
    }
    let earlier = || after.siblings.values().flat_map(|sibling| sibling.cut.iter());
    let is_recorded =
        |entry: &Dot| earlier().any(|cut| cut.actor == entry.actor && cut.counter >= entry.counter);
    assert!(gone.iter().all(is_recorded), "nothing goes unsaid: {gone:?}");
    assert!(after.siblings.keys().all(|live| after.clock.contains(*live)), "what lives is in the clock");
}

/// Truncates clocks of more than two entries.
pub(super) const TRUNCATING: Bounds =
    Bounds { entries_max: 2, entries_until: Timestamp(u64::MAX), ..Bounds::NONE };

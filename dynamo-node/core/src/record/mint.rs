//! Applies a client's write to a record, creating (*minting*) a sibling with a new dot.

use std::collections::BTreeSet;
use std::sync::Arc;

use dynamo_types::id::RequestId;
use dynamo_types::map::ConflictPolicy;
use dynamo_types::wire::client::Ancestry;
use dynamo_types::wire::conflict::Circumstances;
use serde::{Deserialize, Serialize};

use super::lineage::NewVersion;
use super::{Content, Late, Losses, Record, Sibling};
use crate::time::Timestamp;
use crate::version::actor::Minter;
use crate::version::context::CausalContext;
use crate::version::superseded::PLACEHOLDER_ID;
use crate::version::{Actor, Dot, Stamp};

/// A client's write, with its context verified and decoded.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Write {
    /// The same in every retry.
    pub request: RequestId,
    /// The versions that the writer saw, and now replaces. Empty for a blind write.
    pub past: CausalContext,
    /// The requests in `past` that cannot have a duplicate, so that the record need not keep their ids.
    pub never_retried: Vec<RequestId>,
    /// Whether another attempt may have taken effect, so that the record has to pin its id.
    pub is_resent: bool,
    pub content: Content,
    /// With [`Ancestry::Unknown`], the sibling gets no lineage (rule P23).
    pub ancestry: Ancestry,
    /// The bucket's policy at the time of the write.
    pub policy: ConflictPolicy,
    pub expires: Option<Timestamp>,
    /// When the client first sent the request, so that duplicates get the same stamp.
    pub wall: Timestamp,
    /// The stamp, if the request alone determines it. Such a write replaces only what its context saw.
    pub stamp: Option<Stamp>,
    /// The conditions that the coordinator observed, for explaining conflicts.
    pub circumstances: Circumstances,
}

/// The limit on all siblings, including expired ones, as a multiple of `siblings_max`. Expired siblings can
/// be purged only while all owners are up.
pub(super) const EXPIRED_SIBLINGS_FACTOR: u32 = 16;

/// Limits on a record's growth. They apply only to client writes, never to replication (riak_kv #1156).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Bounds {
    /// The maximum number of unexpired siblings.
    pub siblings_max: u32,
    /// The maximum total size of the siblings' values.
    pub bytes_max: u64,
    /// The clock length above which the oldest entries are truncated (Dynamo §4.4).
    pub entries_max: usize,
    /// Entries newer than this are never truncated.
    pub entries_until: Timestamp,
    /// A last-writer-wins stamp after this comes from a wrong clock, and does not block new writes.
    pub stamps_until: Timestamp,
    /// Whether the write loses entirely to typed entries with a higher stamp, instead of replacing only their base (rule P19).
    pub is_all_or_nothing: bool,
    /// When a node first received the write, by its coordinator's clock. That does not depend on the client's.
    pub arrived: Option<Timestamp>,
    /// Set if the write must not undo a later one (rule P22).
    pub late: Option<Late>,
    /// The record as it was before the write turned late, so that it holds no later one.
    pub earlier: Option<Arc<Record>>,
}

impl Bounds {
    /// No limits.
    pub const NONE: Self = Self {
        siblings_max: u32::MAX,
        bytes_max: u64::MAX,
        entries_max: usize::MAX,
        entries_until: Timestamp(0),
        stamps_until: Timestamp(u64::MAX),
        is_all_or_nothing: false,
        arrived: None,
        late: None,
        earlier: None,
    };
}

/// A write was rejected for exceeding [`Bounds`]. The record is unchanged.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RecordTooLarge {
    /// The current number of siblings.
    Siblings(u32),
    /// The total size of the siblings that would remain.
    Bytes(u64),
}

/// The result of [`Record::mint`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Minted {
    /// The write got a new dot.
    Fresh { dot: Dot, losses: Losses },
    /// The write is a retry of a known request, and was not applied again.
    Duplicate,
}

impl Record {
    /// Applies a write. The record must be the merge of all that this node holds for the key (rule P1).
    ///
    /// The versions that the writer saw are replaced, and the others remain as siblings. A blind write also
    /// replaces a record of only tombstones, so recreating a deleted key causes no conflict.
    ///
    /// The minter switches to `fresh` if the record or the context is ahead of its counter. It has then lost
    /// writes (rule P4), and continuing would reuse a dot.
    ///
    /// At the sibling limit, a write is rejected unless it replaces a sibling. Above the size limit, a value
    /// is rejected unless it replaces all.
    pub fn mint(
        &mut self,
        mut write: Write,
        minter: &mut Minter,
        fresh: Actor,
        bounds: &Bounds,
    ) -> Result<Minted, RecordTooLarge> {
        if self.knows(write.request) && !self.is_second_round(&write) {
            return Ok(Minted::Duplicate);
        }
        let is_blind = write.past.clock.is_empty() && write.stamp.is_none();
        let is_overtaken =
            bounds.late.is_some_and(|late| self.has_overtaken_since(bounds.earlier.as_deref(), late));
        if is_blind && write.policy == ConflictPolicy::Siblings && self.is_deleted() && !is_overtaken {
            write.past = self.past();
            if write.ancestry == Ancestry::Context {
                write.ancestry = Ancestry::Unknown;
            }
        }
        self.check_growth(&write, bounds)?;
        let dot = minter.next(self.clock.get(minter.actor).max(write.past.clock.get(minter.actor)), fresh);
        let stamp = write.stamp.unwrap_or_else(|| self.stamp_for(&write, bounds));
        // A context shows which dot is a sibling's only by its time.
        let written = if write.policy == ConflictPolicy::Siblings && write.stamp.is_none() {
            stamp.wall
        } else {
            bounds.arrived.unwrap_or(stamp.wall)
        };
        let is_outranked =
            bounds.is_all_or_nothing && self.active_typed().is_some() && self.lww_stamp() > Some(stamp);
        if is_outranked || (is_overtaken && write.policy == ConflictPolicy::Lww) {
            self.clock.advance(dot, written);
            return Ok(Minted::Fresh { dot, losses: Losses::default() });
        }
        self.keep_needed_ids(&mut write, bounds);
        let Write { past, never_retried, content, .. } = &write;
        let new = NewVersion {
            dot,
            wall: stamp.wall,
            now: write.wall,
            past,
            never_retried,
            value: content.value(),
        };
        let lineage = match &write.ancestry {
            Ancestry::Context => self.lineage_of(new, bounds.entries_max),
            Ancestry::Restored(ancestor) => Some(self.restored_lineage(new, ancestor)),
            Ancestry::Unknown => None,
        };
        self.clock.merge(&write.past.clock);
        self.retirements = self.retirements.max(write.past.retirements);
        let united = self.replace_seen(&write.past, &write.never_retried);
        self.clock.advance(dot, written);
        let Write { request, content, policy, expires, circumstances, .. } = write;
        let cut = Vec::new();
        self.siblings
            .insert(dot, Sibling { request, stamp, expires, policy, circumstances, cut, content, lineage });
        let superseded_overflow = united + self.superseded.bound();
        let lww = self.settle();
        let cut = self.entries_to_truncate(bounds);
        let truncated_entries = cut.len() as u64;
        if truncated_entries > 0
            && let Some(written) = self.siblings.get_mut(&dot)
        {
            written.circumstances.truncated = true;
            written.cut = cut;
        }
        self.apply_truncation();
        Ok(Minted::Fresh { dot, losses: Losses { lww, superseded_overflow, truncated_entries } })
    }

    /// A request that was never retried still leaves its id if its clock entry may be truncated, or if the context names
    /// it without its dot. Nothing else would keep it out.
    fn keep_needed_ids(&self, write: &mut Write, bounds: &Bounds) {
        let new_entries = write.past.clock.iter().filter(|dot| self.clock.get(dot.actor) == 0).count();
        let is_short = self.clock.len() + new_entries <= bounds.entries_max / 4;
        write.never_retried.retain(|&request| {
            let mut seen = self.siblings.iter().filter(|(dot, _)| write.past.clock.contains(**dot));
            is_short
                && seen.any(|(&dot, sibling)| {
                    sibling.request == request && !sibling.was_written_beside_others(dot)
                })
        });
    }

    /// Checks the sibling and size limits. Last-writer-wins is exempt, since it keeps one version.
    fn check_growth(&self, write: &Write, bounds: &Bounds) -> Result<(), RecordTooLarge> {
        let stays = |(dot, sibling): &(&Dot, &Sibling)| survives_write(&write.past, **dot, sibling);
        let staying = || self.siblings.iter().filter(stays);
        if write.policy == ConflictPolicy::Lww || staying().next().is_none() {
            return Ok(());
        }
        let count = staying().count();
        let before = self.siblings.len();
        let live = self.siblings.values().filter(|sibling| !sibling.is_expired(write.wall)).count();
        let [live, all] = [live, before].map(|count| u32::try_from(count).unwrap_or(u32::MAX));
        if count == before && live >= bounds.siblings_max {
            return Err(RecordTooLarge::Siblings(live));
        }
        if count == before && all / EXPIRED_SIBLINGS_FACTOR >= bounds.siblings_max {
            return Err(RecordTooLarge::Siblings(all));
        }
        let bytes_of = |content: &Content| match content {
            Content::Value(value) => value.len() as u64,
            Content::Tombstone => 0,
        };
        let bytes = staying().map(|(_, sibling)| bytes_of(&sibling.content)).sum::<u64>();
        let added = bytes_of(&write.content);
        if added > 0 && bytes.saturating_add(added) > bounds.bytes_max {
            return Err(RecordTooLarge::Bytes(bytes));
        }
        Ok(())
    }

    /// The oldest entries of an oversized clock (Dynamo §4.4). A live sibling's entry is never truncated, nor
    /// any while the record has a tombstone or a typed part, where only the clock prevents resurrection.
    fn entries_to_truncate(&self, bounds: &Bounds) -> Vec<Dot> {
        let excess = self.clock.len().saturating_sub(bounds.entries_max);
        if excess == 0 || self.needs_whole_clock() {
            return Vec::new();
        }
        let spare: BTreeSet<Actor> = self.spare_entries().collect();
        let may_truncate =
            |(dot, at): &(Dot, Timestamp)| spare.contains(&dot.actor) && *at <= bounds.entries_until;
        let mut oldest_first: Vec<(Dot, Timestamp)> = self.clock.entries().filter(may_truncate).collect();
        oldest_first.sort_by_key(|&(dot, at)| (at, dot));
        oldest_first.into_iter().take(excess).map(|(dot, _)| dot).collect()
    }

    /// Whether a request's write is a sibling, or is known to have been replaced.
    pub fn knows(&self, request: RequestId) -> bool {
        self.superseded.contains(request) || self.pins.contains(request) || self.dot_of(request).is_some()
    }

    /// Whether a write raises the stamp of its own first round, which no reader has replaced yet (rule P5).
    fn is_second_round(&self, write: &Write) -> bool {
        let is_first_round = |sibling: &Sibling| {
            sibling.request == write.request && sibling.is_under_lww() && Some(sibling.stamp) < write.stamp
        };
        !self.superseded.contains(write.request) && self.siblings.values().any(is_first_round)
    }

    /// Derives a write's stamp. Under last-writer-wins it also exceeds an implausibly high stored stamp,
    /// which would otherwise block senders that run no second round.
    fn stamp_for(&self, write: &Write, bounds: &Bounds) -> Stamp {
        if write.policy == ConflictPolicy::Siblings {
            return Stamp::mint(bounds.arrived.unwrap_or(write.wall), write.past.stamp);
        }
        let seen = write.past.stamp.max(self.lww_stamp().filter(|stamp| stamp.wall > bounds.stamps_until));
        Stamp::at(write.wall).max(seen.unwrap_or_default()).next_write(write.request)
    }

    /// The stamp that a last-writer-wins write has to exceed here.
    pub fn lww_stamp(&self) -> Option<Stamp> {
        let winner = self.siblings.values().find(|sibling| sibling.is_under_lww());
        let others = self.lww_floor.max(self.typed.as_ref().and_then(|typed| typed.latest()));
        winner.map(|sibling| sibling.stamp).max(others.map(|(stamp, _)| stamp))
    }

    /// Removes the versions that the writer saw, and records them so that other replicas drop theirs too.
    /// Returns the number of evicted request ids.
    fn replace_seen(&mut self, past: &CausalContext, never_retried: &[RequestId]) -> u64 {
        if !past.pins.is_empty() {
            self.siblings.retain(|_, sibling| sibling.is_under_lww() || !past.pins.contains(sibling.request));
            self.pins.merge(&past.pins);
        }
        let forgotten = self.superseded.merge(&past.superseded);
        let Self { siblings, superseded, lww_floor, .. } = self;
        let generation = superseded.next_generation();
        let mut remember = |request| {
            superseded
                .insert(if never_retried.contains(&request) { PLACEHOLDER_ID } else { request }, generation);
        };
        siblings.retain(|&dot, sibling| {
            let seen = past.clock.contains(dot);
            // A last-writer-wins version may have lost in the reader's merge without being shown. It still needs its second round.
            if seen && !sibling.is_under_lww() {
                remember(sibling.request);
            }
            if seen && sibling.is_under_lww() {
                *lww_floor = (*lww_floor).max(Some((sibling.stamp, dot)));
            }
            !seen
        });
        past.requests.iter().copied().for_each(remember);
        *lww_floor = (*lww_floor).max(past.lww);
        forgotten
    }
}

/// Whether a sibling survives a write with this context: the writer saw neither it, nor a duplicate, nor a
/// replacement of either.
pub(super) fn survives_write(past: &CausalContext, dot: Dot, sibling: &Sibling) -> bool {
    let is_replaced = if sibling.is_under_lww() {
        past.lww >= Some((sibling.stamp, dot))
    } else {
        past.requests.contains(&sibling.request)
            || past.superseded.contains(sibling.request)
            || past.pins.contains(sibling.request)
    };
    !is_replaced && !past.clock.contains(dot)
}

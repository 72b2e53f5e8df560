//! Schedules background anti-entropy repair.
//!
//! Once per interval, a node compares the partitions that it shares with each peer. A returning peer is
//! compared as soon as its hints are delivered. Partitions reported to differ go first. Those still catching
//! up are skipped, since they are being compared already.

use std::collections::{BTreeMap, BTreeSet};

use shared::id::NodeId;
use shared::token::PartitionId;
use shared::wire::repair::Round;

use crate::comparison::{Compared, Course, Purpose, Verdict};
use crate::context::Context;
use crate::message::Standing;
use crate::state::Edition;
use crate::time::Instant;
use crate::view::View;

/// How often a round begins again with what did not get on, before that is left to the next round.
const TRIES_MAX: u32 = 3;

/// After how long partitions that have to wait are looked through again, in milliseconds.
const LOOK_AGAIN_MS: u64 = 500;

/// Whose turn it is, for each peer.
#[derive(Debug, Default)]
pub(super) struct Schedule {
    turns: BTreeMap<NodeId, Turn>,
    /// The partitions that this node shares with each peer, of those that have any. In a large cluster most have none.
    shared: BTreeMap<NodeId, Vec<PartitionId>>,
    /// The version of the cluster metadata by which that is so.
    edition: Option<Edition>,
}

/// One peer.
#[derive(Debug, Default)]
struct Turn {
    /// When the next round begins; `None`: at once.
    next: Option<Instant>,
    /// What is left of the present round.
    ahead: BTreeSet<PartitionId>,
    /// What the peer has found to differ.
    invited: BTreeSet<PartitionId>,
    /// What did not get on rests until then.
    not_before: Option<Instant>,
    /// While this node catches up: when to look again whether any partition may go.
    next_look: Instant,
    tries: u32,
    /// The present round.
    round: Option<Gone>,
    /// The last one that ended, and when.
    last: Option<(Gone, Instant)>,
}

/// How a round went so far.
#[derive(Debug, Clone, Copy, Default)]
struct Gone {
    differed: u32,
    records: u64,
}

impl Schedule {
    /// The peers that this node shares partitions with, by the version that is in force.
    pub(super) fn peers(&mut self, view: View<'_>, me: NodeId) -> impl Iterator<Item = NodeId> {
        let state = view.state();
        if self.edition.replace(state.edition()) != Some(state.edition()) {
            self.shared.clear();
            for (partition, placed) in state.all_placed().filter(|(_, placed)| placed.readers().contains(&me))
            {
                let others = placed.readers().iter().filter(|&&peer| peer != me);
                others.for_each(|&peer| self.shared.entry(peer).or_default().push(partition));
            }
            self.turns.retain(|peer, _| self.shared.contains_key(peer));
        }
        self.shared.keys().copied()
    }

    /// A peer is back: its round is due.
    pub(super) fn hurry(&mut self, peer: NodeId) {
        let turn = self.turns.entry(peer).or_default();
        turn.next = None;
        turn.not_before = None;
    }

    /// A peer has found these to differ.
    pub(super) fn invite(&mut self, view: View<'_>, me: NodeId, peer: NodeId, partitions: Vec<PartitionId>) {
        let shared = partitions.into_iter().filter(|&partition| is_shared(view, partition, me, peer));
        self.turns.entry(peer).or_default().invited.extend(shared);
    }

    /// Whether nothing has to rest.
    pub(super) fn may_go(&self, now: Instant, peer: NodeId) -> bool {
        let not_before = self.turns.get(&peer).and_then(|turn| turn.not_before);
        not_before.is_none_or(|not_before| now >= not_before)
    }

    /// What is to be compared with one of [`Self::peers`] now, at most so many partitions.
    pub(super) fn due(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        peer: NodeId,
        most: usize,
    ) -> Option<(Purpose, Vec<PartitionId>)> {
        let (now, me) = (cx.now.monotonic, cx.me.node);
        let turn = self.turns.entry(peer).or_default();
        if turn.next.is_none_or(|next| now >= next) {
            turn.next = Some(now.plus_ms(jittered(cx)));
            turn.begin(self.shared.get(&peer).into_iter().flatten().copied().collect());
        }
        // Each step of catching up comes here, and would walk over all the partitions that it has still to do.
        let is_catching_up = view.members.caught_up.is_waiting();
        if is_catching_up && now < turn.next_look {
            return None;
        }
        for (purpose, partitions) in
            [(Purpose::Invited, &mut turn.invited), (Purpose::Scheduled, &mut turn.ahead)]
        {
            // Only as far as is needed for one message: a round of a large ring takes hundreds.
            let is_shared = |partition: &PartitionId| is_shared(view, *partition, me, peer);
            let goes = |partition: &PartitionId| {
                view.members.caught_up.standing(*partition) == Standing::Compared || !is_shared(partition)
            };
            let due: Vec<PartitionId> =
                partitions.extract_if(.., goes).filter(is_shared).take(most).collect();
            if due.len() < most && !partitions.is_empty() {
                turn.next_look = now.plus_ms(LOOK_AGAIN_MS);
            }
            if !due.is_empty() {
                return Some((purpose, due));
            }
        }
        turn.end_if_done(now);
        None
    }

    /// A comparison went on.
    pub(super) fn went_on(&mut self, peer: NodeId, purpose: Purpose, compared: &[Compared], course: Course) {
        let round = self.turns.get_mut(&peer).and_then(|turn| turn.round.as_mut());
        if let Some(round) = round.filter(|_| purpose == Purpose::Scheduled) {
            let differed = compared.iter().filter(|compared| compared.verdict == Verdict::Differed);
            round.differed += u32::try_from(differed.count()).unwrap_or(u32::MAX);
            round.records += course.records;
        }
    }

    /// A comparison is over.
    pub(super) fn ended(&mut self, now: Instant, peer: NodeId, purpose: Purpose) {
        if let Some(turn) = self.turns.get_mut(&peer).filter(|_| purpose == Purpose::Scheduled) {
            turn.end_if_done(now);
        }
    }

    /// A comparison did not get on: what is left of it is begun again, after a while and not for ever.
    pub(super) fn gave_up(
        &mut self,
        not_before: Instant,
        peer: NodeId,
        purpose: Purpose,
        left: Vec<PartitionId>,
        ends_attempt: bool,
    ) {
        let Some(turn) = self.turns.get_mut(&peer) else { return };
        turn.not_before = Some(not_before);
        turn.tries += u32::from(ends_attempt);
        match purpose {
            _ if turn.tries > TRIES_MAX => {}
            Purpose::Scheduled => turn.ahead.extend(left),
            Purpose::Invited => turn.invited.extend(left),
            _ => {}
        }
    }

    /// How the last rounds went.
    pub(super) fn show(&self, now: Instant) -> Vec<Round> {
        let show = |(&peer, turn): (&NodeId, &Turn)| {
            let (gone, ended) = match (turn.last, turn.round) {
                (Some((gone, ended)), _) => (gone, Some(ended)),
                (None, round) => (round.unwrap_or_default(), None),
            };
            let partitions = u32::try_from(self.shared.get(&peer).map_or(0, Vec::len)).unwrap_or(u32::MAX);
            (partitions > 0).then_some(Round {
                peer,
                partitions,
                ended_ms_ago: ended.map(|ended| now.since_ms(ended)),
                differed: gone.differed,
                records: gone.records,
            })
        };
        self.turns.iter().filter_map(show).collect()
    }
}

impl Turn {
    fn begin(&mut self, partitions: BTreeSet<PartitionId>) {
        self.round = (!partitions.is_empty()).then(Gone::default);
        self.ahead = partitions;
        self.tries = 0;
    }

    fn end_if_done(&mut self, now: Instant) {
        if self.ahead.is_empty()
            && let Some(gone) = self.round.take()
        {
            self.last = Some((gone, now));
        }
    }
}

/// The interval, give or take a quarter: nodes that were started together do not stay in step.
fn jittered(cx: &mut Context<'_>) -> u64 {
    let interval_ms = cx.config.repair_interval_ms;
    let spread = usize::try_from(interval_ms / 2).unwrap_or(usize::MAX);
    interval_ms - interval_ms / 4 + cx.entropy.draw_below(spread) as u64
}

/// Whether both answer for it: a new owner that is being filled compares itself anyway.
fn is_shared(view: View<'_>, partition: PartitionId, me: NodeId, peer: NodeId) -> bool {
    let readers = view.state().placed(partition).readers();
    readers.contains(&me) && readers.contains(&peer)
}

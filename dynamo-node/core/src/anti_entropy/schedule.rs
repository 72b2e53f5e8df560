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

/// Retries per round. Partitions that still fail wait for the next round.
const TRIES_MAX: u32 = 3;

/// How often partitions that are still catching up are rechecked.
const LOOK_AGAIN_MS: u64 = 500;

#[derive(Debug, Default)]
pub(super) struct Schedule {
    turns: BTreeMap<NodeId, Turn>,
    /// The partitions shared with each peer. Peers that share none, as most do in a large cluster, are
    /// omitted.
    shared: BTreeMap<NodeId, Vec<PartitionId>>,
    /// The metadata version from which `shared` was computed.
    edition: Option<Edition>,
}

#[derive(Debug, Default)]
struct Turn {
    /// When the next round starts. `None`: immediately.
    next: Option<Instant>,
    /// The partitions left in the current round.
    ahead: BTreeSet<PartitionId>,
    /// The partitions that the peer reported as differing.
    invited: BTreeSet<PartitionId>,
    /// The earliest retry after a failure.
    not_before: Option<Instant>,
    /// During catch-up, when to check again for eligible partitions.
    next_look: Instant,
    tries: u32,
    /// The current round.
    round: Option<Gone>,
    /// The last completed round and its end time.
    last: Option<(Gone, Instant)>,
}

#[derive(Debug, Clone, Copy, Default)]
struct Gone {
    differed: u32,
    records: u64,
}

impl Schedule {
    /// The peers that share partitions with this node under the current metadata.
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

    /// Makes the peer's next round due immediately.
    pub(super) fn hurry(&mut self, peer: NodeId) {
        let turn = self.turns.entry(peer).or_default();
        turn.next = None;
        turn.not_before = None;
    }

    /// Queues partitions that the peer reported as differing.
    pub(super) fn invite(&mut self, view: View<'_>, me: NodeId, peer: NodeId, partitions: Vec<PartitionId>) {
        let shared = partitions.into_iter().filter(|&partition| is_shared(view, partition, me, peer));
        self.turns.entry(peer).or_default().invited.extend(shared);
    }

    /// Whether the peer's retry delay has passed.
    pub(super) fn may_go(&self, now: Instant, peer: NodeId) -> bool {
        let not_before = self.turns.get(&peer).and_then(|turn| turn.not_before);
        not_before.is_none_or(|not_before| now >= not_before)
    }

    /// Takes the next batch of partitions that are due with one of [`Self::peers`].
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
        // This runs at every catch-up step, so avoid rescanning all remaining partitions each time.
        let is_catching_up = view.members.caught_up.is_waiting();
        if is_catching_up && now < turn.next_look {
            return None;
        }
        for (purpose, partitions) in
            [(Purpose::Invited, &mut turn.invited), (Purpose::Scheduled, &mut turn.ahead)]
        {
            // Extract only enough for one message: a round of a large ring takes hundreds of them.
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

    /// Adds an exchange's progress to the current round.
    pub(super) fn went_on(&mut self, peer: NodeId, purpose: Purpose, compared: &[Compared], course: Course) {
        let round = self.turns.get_mut(&peer).and_then(|turn| turn.round.as_mut());
        if let Some(round) = round.filter(|_| purpose == Purpose::Scheduled) {
            let differed = compared.iter().filter(|compared| compared.verdict == Verdict::Differed);
            round.differed += u32::try_from(differed.count()).unwrap_or(u32::MAX);
            round.records += course.records;
        }
    }

    /// Ends the round if this was its last exchange.
    pub(super) fn ended(&mut self, now: Instant, peer: NodeId, purpose: Purpose) {
        if let Some(turn) = self.turns.get_mut(&peer).filter(|_| purpose == Purpose::Scheduled) {
            turn.end_if_done(now);
        }
    }

    /// Requeues the remaining partitions of a failed exchange, with a delay and up to [`TRIES_MAX`] times.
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

    /// The latest round with each peer, for status reports.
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

/// The repair interval with ±25% jitter, so that nodes started together drift apart.
fn jittered(cx: &mut Context<'_>) -> u64 {
    let interval_ms = cx.config.repair_interval_ms;
    let spread = usize::try_from(interval_ms / 2).unwrap_or(usize::MAX);
    interval_ms - interval_ms / 4 + cx.entropy.draw_below(spread) as u64
}

/// Whether both nodes serve reads of the partition. An incoming owner runs its own exchanges.
fn is_shared(view: View<'_>, partition: PartitionId, me: NodeId, peer: NodeId) -> bool {
    let readers = view.state().placed(partition).readers();
    readers.contains(&me) && readers.contains(&peer)
}

//! Schedules background anti-entropy repair.
//!
//! Once per interval, a node compares the partitions that it shares with each peer. A returning peer is
//! compared as soon as its hints are delivered. Partitions reported to differ go first. Those still catching
//! up are skipped, since they are being compared already.

use std::collections::{BTreeMap, BTreeSet};

use dynamo_types::id::NodeId;
use dynamo_types::token::PartitionId;
use dynamo_types::wire::repair::Round;

use crate::context::Context;
use crate::interface::exchange::{Compared, ExchangeProgress, Purpose, Verdict};
use crate::interface::message::ReadValidity;
use crate::metadata::VersionId;
use crate::time::Instant;
use crate::view::View;

/// Retries per round. Partitions that still fail wait for the next round.
const RETRIES_MAX: u32 = 3;

/// How often partitions that are still catching up are rechecked.
const RECHECK_MS: u64 = 500;

#[derive(Debug, Default)]
pub(super) struct Schedule {
    by_peer: BTreeMap<NodeId, PeerSchedule>,
    /// The partitions shared with each peer. Peers that share none, as most do in a large cluster, are
    /// omitted.
    shared: BTreeMap<NodeId, Vec<PartitionId>>,
    /// The metadata version from which `shared` was computed.
    version_id: Option<VersionId>,
    /// Until when far owners may still hold the tombstones that this node has purged from a partition.
    pub(super) purging_until: BTreeMap<PartitionId, Instant>,
}

#[derive(Debug, Default)]
struct PeerSchedule {
    /// When the next round starts. `None`: immediately.
    next: Option<Instant>,
    /// The partitions left in the current round.
    pending: BTreeSet<PartitionId>,
    /// The partitions that the peer reported as differing.
    invited: BTreeSet<PartitionId>,
    /// The earliest retry after a failure.
    not_before: Option<Instant>,
    /// During catch-up, when to check again for eligible partitions.
    recheck_at: Instant,
    tries: u32,
    /// The current round.
    round: Option<RoundStats>,
    /// The last completed round and its end time.
    last: Option<(RoundStats, Instant)>,
}

#[derive(Debug, Clone, Copy, Default)]
struct RoundStats {
    differed: u32,
    records: u64,
}

impl Schedule {
    /// The peers that share partitions with this node under the current metadata.
    pub(super) fn peers(&mut self, view: View<'_>, me: NodeId) -> impl Iterator<Item = NodeId> {
        let state = view.state();
        if self.version_id.replace(state.version_id()) != Some(state.version_id()) {
            self.shared.clear();
            for (partition, placed) in state.all_placed().filter(|(_, placed)| placed.readers().contains(&me))
            {
                let others = placed.readers().iter().filter(|&&peer| peer != me);
                others.for_each(|&peer| self.shared.entry(peer).or_default().push(partition));
            }
            self.by_peer.retain(|peer, _| self.shared.contains_key(peer));
        }
        self.shared.keys().copied()
    }

    /// Makes the peer's next round due immediately.
    pub(super) fn expedite(&mut self, peer: NodeId) {
        let schedule = self.by_peer.entry(peer).or_default();
        schedule.next = None;
        schedule.not_before = None;
    }

    /// Queues partitions that the peer reported as differing.
    pub(super) fn invite(&mut self, view: View<'_>, me: NodeId, peer: NodeId, partitions: Vec<PartitionId>) {
        let shared = partitions.into_iter().filter(|&partition| view.is_shared(partition, me, peer));
        self.by_peer.entry(peer).or_default().invited.extend(shared);
    }

    /// Whether the peer's retry delay has passed.
    pub(super) fn may_start(&self, now: Instant, peer: NodeId) -> bool {
        let not_before = self.by_peer.get(&peer).and_then(|schedule| schedule.not_before);
        not_before.is_none_or(|not_before| now >= not_before)
    }

    /// Takes the next batch of partitions that are due with one of [`Self::peers`].
    pub(super) fn due(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        peer: NodeId,
        max: usize,
    ) -> Option<(Purpose, Vec<PartitionId>)> {
        let now = cx.now.monotonic;
        let me = cx.me.node;
        let schedule = self.by_peer.entry(peer).or_default();
        if schedule.next.is_none_or(|next| now >= next) {
            schedule.next = Some(now.plus_ms(jittered(cx)));
            schedule.begin(self.shared.get(&peer).into_iter().flatten().copied().collect());
        }
        // This runs at every catch-up step, so avoid rescanning all remaining partitions each time.
        let is_catching_up = view.members.replicas.is_behind();
        if is_catching_up && now < schedule.recheck_at {
            return None;
        }
        for (purpose, partitions) in
            [(Purpose::Invited, &mut schedule.invited), (Purpose::Scheduled, &mut schedule.pending)]
        {
            // Extract only enough for one message: a round of a large ring takes hundreds of them.
            let is_shared = |partition: &PartitionId| view.is_shared(*partition, me, peer);
            let is_eligible = |partition: &PartitionId| {
                let is_purging = (view.members.is_remote(peer) || view.members.is_far(peer))
                    && self.purging_until.get(partition) > Some(&now);
                (view.members.replicas.state(*partition).validity() == ReadValidity::CaughtUp && !is_purging)
                    || !is_shared(partition)
            };
            let due: Vec<PartitionId> =
                partitions.extract_if(.., is_eligible).filter(is_shared).take(max).collect();
            if due.len() < max && !partitions.is_empty() {
                schedule.recheck_at = now.plus_ms(RECHECK_MS);
            }
            if !due.is_empty() {
                return Some((purpose, due));
            }
        }
        schedule.end_if_done(now);
        None
    }

    /// Adds an exchange's progress to the current round.
    pub(super) fn record_progress(
        &mut self,
        peer: NodeId,
        purpose: Purpose,
        compared: &[Compared],
        progress: ExchangeProgress,
    ) {
        let round = self.by_peer.get_mut(&peer).and_then(|schedule| schedule.round.as_mut());
        if let Some(round) = round
            && purpose == Purpose::Scheduled
        {
            let differed = compared.iter().filter(|compared| compared.verdict == Verdict::Differed);
            round.differed += u32::try_from(differed.count()).unwrap_or(u32::MAX);
            round.records += progress.records;
        }
    }

    /// Ends the round if this was its last exchange.
    pub(super) fn ended(&mut self, now: Instant, peer: NodeId, purpose: Purpose) {
        if purpose == Purpose::Scheduled
            && let Some(schedule) = self.by_peer.get_mut(&peer)
        {
            schedule.end_if_done(now);
        }
    }

    /// Requeues the remaining partitions of a failed exchange, with a delay and up to [`RETRIES_MAX`] times.
    pub(super) fn timed_out(
        &mut self,
        not_before: Instant,
        peer: NodeId,
        purpose: Purpose,
        remaining: Vec<PartitionId>,
        ends_attempt: bool,
    ) {
        let Some(schedule) = self.by_peer.get_mut(&peer) else { return };
        schedule.not_before = Some(not_before);
        schedule.tries += u32::from(ends_attempt);
        match purpose {
            _ if schedule.tries > RETRIES_MAX => {}
            Purpose::Scheduled => schedule.pending.extend(remaining),
            Purpose::Invited => schedule.invited.extend(remaining),
            _ => {}
        }
    }

    /// The latest round with each peer, for status reports.
    pub(super) fn status(&self, now: Instant) -> Vec<Round> {
        let status = |(&peer, schedule): (&NodeId, &PeerSchedule)| {
            let (stats, ended) = match (schedule.last, schedule.round) {
                (Some((stats, ended)), _) => (stats, Some(ended)),
                (None, round) => (round.unwrap_or_default(), None),
            };
            let partitions = u32::try_from(self.shared.get(&peer).map_or(0, Vec::len)).unwrap_or(u32::MAX);
            (partitions > 0).then_some(Round {
                peer,
                partitions,
                ended_ms_ago: ended.map(|ended| now.since_ms(ended)),
                differed: stats.differed,
                records: stats.records,
            })
        };
        self.by_peer.iter().filter_map(status).collect()
    }
}

impl PeerSchedule {
    fn begin(&mut self, partitions: BTreeSet<PartitionId>) {
        self.round = (!partitions.is_empty()).then(RoundStats::default);
        self.pending = partitions;
        self.tries = 0;
    }

    fn end_if_done(&mut self, now: Instant) {
        if self.pending.is_empty()
            && let Some(stats) = self.round.take()
        {
            self.last = Some((stats, now));
        }
    }
}

/// The repair interval with ±25% jitter, so that nodes started together drift apart.
fn jittered(cx: &mut Context<'_>) -> u64 {
    let interval_ms = cx.config.repair_interval_ms;
    let spread = usize::try_from(interval_ms / 2).unwrap_or(usize::MAX);
    interval_ms - interval_ms / 4 + cx.entropy.draw_below(spread) as u64
}

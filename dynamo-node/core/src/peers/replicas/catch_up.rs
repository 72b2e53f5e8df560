//! Chooses the exchanges that a replica needs, and trusts it again once they are complete.
//!
//! A replica has caught up once it has repaired from enough other owners, and no reachable member holds hints for it.
//!
//! - A full owner can stay behind for long, so a read that hears from one waits for the other responsive owners. If all
//!   owners respond and one has the key, the full ones count towards R. An owner has coordinated the writes that they
//!   refused.
//! - A member does not count a hint for a row that the node no longer holds, if too many of its current owners are down to
//!   take it.
//! - A repair does not count if the peer knows newer metadata. If the peer has lost data or could not read a missing
//!   record, it counts only once all other owners have been repaired from too.
//! - After data loss, a repair does not count while one of the node's own rows is unreadable, because the error can be
//!   transient.
//! - Nobody waits for an owner that was declared lost.
//! - A node that started empty has lost data in every partition that it owns without having streamed it, because the first
//!   metadata it saw may have been stale. The handover records the receiving store's storage id (P12), so this survives a
//!   restart.

use dynamo_types::id::NodeId;
use dynamo_types::token::PartitionId;

use super::evidence::Coverage;
use super::{Event, ReplicaState, Replicas};
use crate::context::Context;
use crate::interface::exchange::{ExchangeProgress, ExchangeResult};
use crate::metadata::ClusterState;
use crate::time::Instant;

/// The progress of a node that lost data.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Rebuild {
    pub(crate) partitions_done: u32,
    pub(crate) partitions_total: u32,
    /// Records received in this incarnation.
    pub(crate) records: u64,
    pub(crate) bytes: u64,
    /// When the first record arrived.
    pub(crate) since: Option<Instant>,
}

/// What one evaluation has completed.
#[derive(Debug, Default)]
pub(crate) struct Settled {
    /// Whether the last replica has caught up.
    pub(crate) is_complete: bool,
    pub(crate) rebuilt: Vec<PartitionId>,
    /// Those of them that had no intact source.
    pub(crate) unrecovered: Vec<PartitionId>,
}

impl Replicas {
    /// The partitions that still need an exchange with `peer`, whose stored metadata is at `version`. Those that are
    /// behind come first.
    pub(crate) fn needing_exchange<'a>(
        &'a self,
        (peer, version): (NodeId, u64),
        state: &'a ClusterState,
        now: Instant,
    ) -> impl Iterator<Item = PartitionId> + 'a {
        let for_writes = self.evidence.iter().filter(move |&(&partition, evidence)| {
            self.state(partition).is_behind()
                && evidence.needs_writes_of(self.subject(state, partition), peer, now)
        });
        let for_votes = self.in_state(ReplicaState::Abstaining).filter(move |&(partition, evidence)| {
            let placed = state.placed(partition);
            !evidence.has_votes_of(peer, placed.epoch)
                && version >= placed.epoch
                && placed.readers().contains(&peer)
        });
        for_writes.map(|(&partition, _)| partition).chain(for_votes.map(|(partition, _)| partition))
    }

    /// Records a completed exchange with an owner. Its records must already be synced.
    pub(crate) fn record_exchange(&mut self, cx: &Context<'_>, result: ExchangeResult, is_remote: bool) {
        let partition = result.partition;
        let retry_at = cx.now.monotonic.plus_ms(cx.config.retry_after_ms);
        let is_complete = result.is_peer_intact && !result.has_gaps;
        let is_behind = self.state(partition).is_behind();
        let Some(evidence) = self.evidence.get_mut(&partition) else { return };
        let coverage = if is_complete { Coverage::Complete } else { Coverage::Gaps { retry_at } };
        evidence.record(result.peer, coverage, result.peer_version);
        evidence.is_lost_in_site |= is_behind && !result.is_peer_intact && !is_remote;
        self.changed.insert(partition);
    }

    /// Records a member's response to the request for its hint count. It had this metadata version.
    pub(crate) fn record_report(&mut self, cx: &Context<'_>, member: NodeId, version: u64, hints: u64) {
        if self.peers.record_check(member, version) {
            self.changed = self.evidence.keys().copied().collect();
        }
        self.peers.record_hints(cx, member, hints);
    }

    /// Whether anti-entropy should wait for hints from a reachable member. It would transfer the same records again,
    /// and cannot complete catch-up before they arrive. A rebuild never waits, because its data is under-replicated.
    pub(crate) fn awaits_hints(&self, mut reachable: impl Iterator<Item = NodeId>, now: Instant) -> bool {
        self.is_behind()
            && !self.lacks_data()
            && reachable.any(|member| self.peers.is_delivering(member, now))
    }

    /// When the hint counts are next requested.
    pub(crate) fn deadline(&self, retry_after_ms: u64) -> Option<Instant> {
        if self.is_behind() { self.peers.next_request(retry_after_ms) } else { None }
    }

    /// Advances the replicas whose evidence suffices.
    pub(crate) fn settle(
        &mut self,
        state: &ClusterState,
        mut reachable: impl Iterator<Item = NodeId>,
    ) -> Settled {
        let was_behind = self.is_behind();
        let awaits_hints = was_behind && !reachable.all(|member| self.peers.has_no_hints(member));
        if self.awaited_hints && !awaits_hints {
            self.changed = self.evidence.keys().copied().collect();
        }
        self.awaited_hints = awaits_hints;
        let mut settled = Settled::default();
        for partition in std::mem::take(&mut self.changed) {
            if !awaits_hints {
                self.settle_writes(state, partition, &mut settled);
            }
            self.settle_votes(state, partition);
        }
        self.changed.clear();
        settled.is_complete = was_behind && !self.is_behind();
        settled
    }

    fn settle_writes(&mut self, state: &ClusterState, partition: PartitionId, settled: &mut Settled) {
        let replica = self.state(partition);
        let Some(evidence) = self.evidence.get(&partition) else { return };
        if !replica.is_behind() || !evidence.has_all_writes(self.subject(state, partition)) {
            return;
        }
        if replica == ReplicaState::Rebuilding {
            settled.rebuilt.push(partition);
            if !evidence.had_intact_source {
                settled.unrecovered.push(partition);
            }
            self.rebuild.partitions_done += 1;
        }
        self.apply(partition, Event::CatchUp);
    }

    fn settle_votes(&mut self, state: &ClusterState, partition: PartitionId) {
        let Some(evidence) = self.evidence.get(&partition) else { return };
        if self.state(partition).is_behind() {
            return;
        }
        let is_checked_by = |member| self.peers.is_checked_by(state, member);
        if evidence.has_all_votes(self.subject(state, partition), is_checked_by)
            || (flaw!(self, votes_after_one_peer) && evidence.peers().next().is_some())
        {
            self.apply(partition, Event::RecoverVotes);
        }
    }

    /// Counts records received during catch-up.
    pub(crate) fn received(&mut self, now: Instant, progress: ExchangeProgress) {
        if progress.records > 0 {
            self.rebuild.records += progress.records;
            self.rebuild.bytes += progress.bytes;
            self.rebuild.since.get_or_insert(now);
        }
    }

    /// The progress of the rebuild, if there is one. A partition is done once one owner's records have arrived.
    pub(crate) fn rebuild(&self) -> Option<Rebuild> {
        let mut rebuild = Rebuild { partitions_total: self.rebuild.partitions_done, ..self.rebuild };
        for (_, evidence) in self.in_state(ReplicaState::Rebuilding) {
            rebuild.partitions_total += 1;
            rebuild.partitions_done += u32::from(evidence.peers().next().is_some());
        }
        self.lacks_data().then_some(rebuild)
    }
}

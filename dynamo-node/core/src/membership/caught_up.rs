//! Tracks in which partitions this node's "not found" counts towards a read quorum (rule P7).
//!
//! A restarted replica may have missed acknowledged writes. It has caught up once it has run anti-entropy
//! with enough other owners and no reachable member holds hints for it. After data loss, none of its
//! responses count until then. Peers need not have caught up themselves, so a cluster recovers from a full
//! outage unaided.

use std::collections::{BTreeMap, BTreeSet};

use shared::id::NodeId;
use shared::token::PartitionId;

use super::voting::Voting;
use crate::context::Context;
use crate::exchange::ExchangeProgress;
use crate::message::{Body, ReadValidity};
use crate::state::ClusterState;
use crate::state::invariants::Invariant;
use crate::time::Instant;

/// How much of a peer's replica an exchange has fetched.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Coverage {
    /// Every record.
    Complete,
    /// All but the records that the peer has lost or could not read. A later exchange may find them repaired.
    Gaps { retry_at: Instant },
}

/// The owners from which a partition has been repaired.
type Exchanges = BTreeMap<NodeId, Coverage>;

/// The hints that one member holds for this node.
#[derive(Debug, Clone, Copy)]
struct PendingHints {
    /// The lowest count that it has reported.
    count: u64,
    /// Anti-entropy waits until then for the count to drop.
    awaited_until: Instant,
}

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

/// The catch-up state of this incarnation.
#[derive(Debug, Default)]
pub(crate) struct CaughtUp {
    lost_data: bool,
    /// Whether this incarnation started without metadata. It may have been wiped even if it owns nothing in
    /// the first version that it receives.
    began_empty: bool,
    /// Partitions that were quarantined or lost data in this incarnation (rule P9).
    lost: BTreeSet<PartitionId>,
    /// Partitions that have finished rebuilding, until the node collects them.
    newly_rebuilt: Vec<PartitionId>,
    /// Partitions in which a local owner has lost data too, so that only other sites may have some writes.
    lost_in_site: BTreeSet<PartitionId>,
    /// `None` before the node has metadata.
    me: Option<NodeId>,
    #[cfg(feature = "flaws")]
    pub(crate) flaws: crate::flaws::Flaws,
    /// Partitions that were repaired from an intact owner since their last loss.
    restored: BTreeSet<PartitionId>,
    /// Owned partitions that have not caught up, with their completed exchanges.
    waiting: BTreeMap<PartitionId, Exchanges>,
    /// The waiting partitions to re-evaluate. This avoids scanning a large ring after each exchange.
    changed: BTreeSet<PartitionId>,
    /// Partitions for which this node serves reads, in ring order.
    served: Vec<PartitionId>,
    /// Members that have reported no hints for this node in this incarnation.
    without_hints: BTreeSet<NodeId>,
    pending_hints: BTreeMap<NodeId, PendingHints>,
    /// When peers were last asked for their hint counts.
    hints_requested_at: Option<Instant>,
    /// The progress of the current rebuild. It counts only partitions that have caught up.
    rebuilt: Rebuild,
    /// Voting on keys has stricter conditions than serving reads.
    pub(crate) voting: Voting,
}

impl CaughtUp {
    /// Starts catch-up for every owned partition.
    pub(crate) fn begin(&mut self, state: &ClusterState, me: NodeId, lost_data: bool) {
        (self.lost_data, self.me) = (lost_data, Some(me));
        self.voting.begin(state, me, lost_data);
        self.served = state.served_by(me).collect();
        self.waiting = self.served.iter().map(|&partition| (partition, Exchanges::new())).collect();
        // Keep known losses: some partitions may be quarantined before peers report that the store was
        // restored.
        self.lost.retain(|partition| self.served.binary_search(partition).is_ok());
        self.changed = self.waiting.keys().copied().collect();
        self.restored.clear();
        self.without_hints.clear();
        self.pending_hints.clear();
        self.hints_requested_at = None;
        self.rebuilt = Rebuild::default();
    }

    /// Starts catch-up on a node that received its first metadata version from a peer.
    pub(crate) fn begin_empty(&mut self, state: &ClusterState, me: NodeId, lost_data: bool) {
        self.begin(state, me, lost_data);
        self.began_empty = true;
    }

    /// Whether a version may rely on transfers into a store that this node has since lost.
    ///
    /// A new store draws and persists a storage id (rule P12). The version that hands a partition over
    /// records the id of the store that received it. So a mismatch reveals a wipe even after a restart, which
    /// clears `began_empty`.
    fn may_be_wiped(&self, state: &ClusterState, me: NodeId, storage_id: Option<u64>) -> bool {
        self.began_empty || is_unregistered(state, me, storage_id)
    }

    /// Whether a version shows that this node was wiped: its store is new, but it must serve a partition that
    /// it has not received.
    pub(crate) fn is_wiped_under(
        &self,
        state: &ClusterState,
        me: NodeId,
        storage_id: Option<u64>,
        is_filled: impl Fn(PartitionId) -> bool,
    ) -> bool {
        self.may_be_wiped(state, me, storage_id)
            && gained(&self.served, state.served_by(me)).any(|partition| !is_filled(partition))
    }

    /// Records data loss in a partition, so that no response counts until it is rebuilt. Returns false if
    /// this node does not serve reads for it.
    pub(crate) fn mark_lost(&mut self, partition: PartitionId) -> bool {
        self.voting.mark_lost(partition);
        let is_served = self.served.binary_search(&partition).is_ok();
        if is_served {
            if !self.lacks_data() {
                self.rebuilt = Rebuild::default();
            }
            self.waiting.insert(partition, Exchanges::new());
            self.changed.insert(partition);
            self.lost.insert(partition);
            self.restored.remove(&partition);
        }
        is_served
    }

    /// Like [`Self::mark_lost`], for a partition that is two purge epochs behind.
    pub(crate) fn quarantine(&mut self, partition: PartitionId) -> bool {
        let had_votes = !self.voting.lacks_votes_in(partition);
        let is_served = self.mark_lost(partition);
        if had_votes && !is_served {
            self.voting.await_transfer(partition);
        }
        is_served
    }

    /// Whether any partition has yet to catch up.
    pub(crate) fn is_waiting(&self) -> bool {
        !self.waiting.is_empty()
    }

    /// Starts with everything caught up, since a newly bootstrapped cluster has no writes to miss.
    pub(crate) fn begin_bootstrapped(&mut self, state: &ClusterState, me: NodeId) {
        self.begin(state, me, false);
        self.waiting.clear();
        self.voting = Voting::default();
    }

    /// Updates the owned partitions for a new metadata version. A gained partition counts immediately if this
    /// incarnation completed its transfer, and otherwise has to catch up.
    pub(crate) fn metadata_changed(
        &mut self,
        [before, state]: [&ClusterState; 2],
        me: NodeId,
        storage_id: Option<u64>,
        is_filled: impl Fn(PartitionId) -> bool,
    ) {
        let may_be_wiped = self.may_be_wiped(state, me, storage_id);
        let served: Vec<PartitionId> = state.served_by(me).collect();
        self.waiting.retain(|partition, _| served.binary_search(partition).is_ok());
        for (&partition, exchanges) in &mut self.waiting {
            // An exchange with a former owner proves nothing, because it has stopped receiving writes.
            let readers = state.placed(partition).readers();
            // Nor does one before a change of N or of sites, when the peer may not have completed its own repair.
            let earlier = before.placed(partition).readers();
            let is_resized = before.factor_of(earlier) != state.factor_of(readers)
                || before.sites_in(earlier).ne(state.sites_in(readers));
            exchanges.retain(|peer, _| readers.contains(peer) && !is_resized);
        }
        if self.is_waiting() {
            // With W=N, a partition catches up without asking a peer, which could have shown that N has since grown.
            let none = Exchanges::new();
            for &partition in served.iter().filter(|&&partition| !is_filled(partition)) {
                if self.is_enough(before, partition, &none) && !self.is_enough(state, partition, &none) {
                    self.waiting.entry(partition).or_default();
                }
            }
        }
        for partition in gained(&self.served, served.iter().copied()) {
            // If the partition was handed over to an earlier store, that store may have voted as an owner.
            if is_unregistered(state, me, storage_id)
                || ((may_be_wiped || self.lost_data) && !is_filled(partition))
            {
                self.voting.mark_lost(partition);
            }
            if is_filled(partition) {
                self.voting.transferred(partition);
            } else {
                self.waiting.insert(partition, Exchanges::new());
                self.lost.extend(may_be_wiped.then_some(partition));
            }
        }
        self.changed = self.waiting.keys().copied().collect();
        self.served = served;
        self.voting.reconsider();
    }

    pub(crate) fn invariants(&self, state: &ClusterState, me: NodeId) -> [Invariant; 3] {
        let are_owners = self.waiting.iter().all(|(&partition, exchanges)| {
            exchanges.keys().all(|peer| *peer != me && state.placed(partition).readers().contains(peer))
        });
        [
            (
                "catch-up tracks the partitions that are served (P7)",
                state.served_by(me).eq(self.served.iter().copied()),
            ),
            ("only other owners count for catch-up (P7)", are_owners),
            (
                "a partition that lacks data is being repaired (P7)",
                self.lacking().all(|at| self.served.binary_search(&at).is_ok()),
            ),
        ]
    }

    /// Whether the store has lost acknowledged data and is not yet rebuilt.
    pub(crate) fn lacks_data(&self) -> bool {
        (self.lost_data || !self.lost.is_empty()) && self.lacking().next().is_some()
    }

    /// The partitions that have lost data and are not yet rebuilt.
    pub(crate) fn lacking(&self) -> impl Iterator<Item = PartitionId> + '_ {
        self.waiting.keys().copied().filter(|partition| self.lost_data || self.lost.contains(partition))
    }

    /// The progress of the rebuild, if there is one. A partition is done once one owner's records have
    /// arrived.
    pub(crate) fn rebuild(&self) -> Option<Rebuild> {
        let mut rebuild = Rebuild { partitions_total: self.rebuilt.partitions_done, ..self.rebuilt };
        for exchanges in self.lacking().filter_map(|partition| self.waiting.get(&partition)) {
            rebuild.partitions_total += 1;
            rebuild.partitions_done += u32::from(!exchanges.is_empty());
        }
        self.lacks_data().then_some(rebuild)
    }

    /// Counts records received during catch-up.
    pub(crate) fn received(&mut self, now: Instant, progress: ExchangeProgress) {
        if progress.records > 0 {
            self.rebuilt.records += progress.records;
            self.rebuilt.bytes += progress.bytes;
            self.rebuilt.since.get_or_insert(now);
        }
    }

    /// The number of owned partitions.
    pub(crate) fn owned(&self) -> u32 {
        u32::try_from(self.served.len()).unwrap_or(u32::MAX)
    }

    /// The number of partitions that have caught up.
    pub(crate) fn compared(&self) -> u32 {
        let exchanges = self.served.len().saturating_sub(self.waiting.len());
        u32::try_from(exchanges).unwrap_or(u32::MAX)
    }

    /// Which of this node's responses count in a partition that it owns.
    pub(crate) fn validity(&self, partition: PartitionId) -> ReadValidity {
        match (self.waiting.contains_key(&partition), self.lost_data || self.lost.contains(&partition)) {
            (false, _) => ReadValidity::CaughtUp,
            (true, false) => ReadValidity::CatchingUp,
            (true, true) => ReadValidity::LostData,
        }
    }

    /// The partitions that still need an exchange with `peer`, whose stored metadata is at `version`.
    pub(crate) fn needing_exchange<'a>(
        &'a self,
        (peer, version): (NodeId, u64),
        state: &'a ClusterState,
        now: Instant,
    ) -> impl Iterator<Item = PartitionId> + 'a {
        let wants = move |(partition, exchanges): &(&PartitionId, &Exchanges)| {
            let is_due = match exchanges.get(&peer) {
                None => true,
                Some(&Coverage::Gaps { retry_at }) => now >= retry_at,
                Some(Coverage::Complete) => false,
            };
            self.sources(state, **partition).contains(&peer)
                && is_due
                && !self.is_enough(state, **partition, exchanges)
        };
        let for_votes = self.voting.needing_exchange(state, (peer, version)).filter(|partition| {
            !self.waiting.contains_key(partition) && self.served.binary_search(partition).is_ok()
        });
        self.waiting.iter().filter(wants).map(|(&partition, _)| partition).chain(for_votes)
    }

    /// Records a completed exchange. Its records must already be synced.
    pub(crate) fn record_exchange(&mut self, partition: PartitionId, peer: NodeId, coverage: Coverage) {
        if let Some(exchanges) = self.waiting.get_mut(&partition) {
            let known = exchanges.entry(peer).or_insert_with(|| coverage);
            if *known != Coverage::Complete {
                *known = coverage;
            }
            self.changed.insert(partition);
        }
    }

    /// Records a completed exchange with an intact owner.
    pub(crate) fn restored(&mut self, partition: PartitionId) {
        self.restored.insert(partition);
    }

    /// Records a completed exchange with a local owner that has lost data.
    pub(crate) fn shares_loss(&mut self, partition: PartitionId) {
        self.lost_in_site.extend(self.waiting.contains_key(&partition).then_some(partition));
    }

    /// Those of the rebuilt partitions that had no intact source.
    pub(crate) fn unrecovered(&self, rebuilt: &[PartitionId]) -> Vec<PartitionId> {
        rebuilt.iter().copied().filter(|partition| !self.restored.contains(partition)).collect()
    }

    /// Takes the partitions that have finished rebuilding since the last call.
    pub(crate) fn take_rebuilt(&mut self) -> Vec<PartitionId> {
        std::mem::take(&mut self.newly_rebuilt)
    }

    /// Records how many hints a member holds for this node.
    pub(crate) fn set_hint_count(&mut self, cx: &Context<'_>, member: NodeId, count: u64) {
        if count == 0 {
            self.without_hints.insert(member);
        } else if self.pending_hints.get(&member).is_none_or(|pending_hints| count < pending_hints.count) {
            // The member reports once per `retry_after_ms`.
            let awaited_until = cx.now.monotonic.plus_ms(2 * cx.config.retry_after_ms);
            self.pending_hints.insert(member, PendingHints { count, awaited_until });
        }
    }

    /// Whether anti-entropy should wait for hints from a reachable member. It would transfer the same records
    /// again, and cannot complete catch-up before they arrive. A rebuild never waits, because its data is
    /// under-replicated.
    pub(crate) fn awaits_hints(&self, mut reachable: impl Iterator<Item = NodeId>, now: Instant) -> bool {
        let is_awaited = |member: NodeId| {
            !self.without_hints.contains(&member)
                && self
                    .pending_hints
                    .get(&member)
                    .is_some_and(|pending_hints| now < pending_hints.awaited_until)
        };
        self.is_waiting() && !self.lacks_data() && reachable.any(is_awaited)
    }

    /// Asks a member for its hint count, unless it has reported zero. Every member is asked after a start,
    /// even with nothing to catch up, because the response also reveals a restored store.
    pub(crate) fn request_hint_count(&mut self, cx: &mut Context<'_>, member: NodeId) {
        if !self.without_hints.contains(&member) {
            // Assume that it has hints until it responds.
            self.set_hint_count(cx, member, u64::MAX);
            let incarnation = cx.ids.incarnation();
            cx.send(member, Body::AskHints { incarnation });
        }
    }

    /// Whether the hint requests are due to be resent. If so, restarts the timer.
    pub(super) fn is_time_to_ask(&mut self, now: Instant, retry_after_ms: u64) -> bool {
        let is_time = self
            .hints_requested_at
            .is_none_or(|hints_requested_at| now >= hints_requested_at.plus_ms(retry_after_ms));
        if is_time {
            self.hints_requested_at = Some(now);
        }
        is_time
    }

    /// When the hint requests are next resent.
    pub(crate) fn deadline(&self, retry_after_ms: u64) -> Option<Instant> {
        self.hints_requested_at
            .filter(|_| !self.waiting.is_empty())
            .map(|hints_requested_at| hints_requested_at.plus_ms(retry_after_ms))
    }

    /// Completes catch-up for the partitions that qualify. Returns true if this completed the last one.
    pub(crate) fn settle(
        &mut self,
        state: &ClusterState,
        mut reachable: impl Iterator<Item = NodeId>,
    ) -> bool {
        if self.waiting.is_empty() || !reachable.all(|member| self.without_hints.contains(&member)) {
            return false;
        }
        for partition in std::mem::take(&mut self.changed) {
            if self
                .waiting
                .get(&partition)
                .is_some_and(|exchanges| self.is_enough(state, partition, exchanges))
            {
                self.waiting.remove(&partition);
                self.lost_in_site.remove(&partition);
                self.voting.caught_up(partition);
                // After a restart it is unknown which partitions were quarantined, so all count as rebuilt.
                if self.lost.remove(&partition) || self.lost_data {
                    self.newly_rebuilt.push(partition);
                    self.rebuilt.partitions_done += 1;
                }
            }
        }
        self.waiting.is_empty()
    }

    /// Resumes voting where that is safe.
    pub(crate) fn settle_votes(&mut self, state: &ClusterState, me: NodeId) {
        self.voting.settle(state, me, |partition| self.waiting.contains_key(&partition));
    }

    /// Whether these exchanges complete a partition's catch-up.
    ///
    /// One with gaps does not count, unless every other owner is lost or has sent what it can read. Waiting longer would
    /// deadlock, because a corrupt record is repaired only from intact owners.
    fn is_enough(&self, state: &ClusterState, partition: PartitionId, exchanges: &Exchanges) -> bool {
        let sources = self.sources(state, partition);
        if self.needs_all_sites(state, partition) {
            return sources
                .iter()
                .all(|&node| Some(node) == self.me || state.is_lost(node) || exchanges.contains_key(&node));
        }
        let owners =
            if flaw!(self, counts_remote_exchanges) { state.quorum.n().into() } else { sources.len() };
        let done = || sources.iter().filter_map(|node| exchanges.get(node));
        let lost =
            sources.iter().filter(|&&node| state.is_lost(node) && !exchanges.contains_key(&node)).count();
        let complete = done().filter(|coverage| **coverage == Coverage::Complete).count();
        complete >= self.needed(state, partition, owners) || done().count() + lost + 1 >= owners
    }

    /// The owners that count for catch-up. A site's own writes are all that its reads must see (rule P20).
    fn sources<'a>(&self, state: &'a ClusterState, partition: PartitionId) -> &'a [NodeId] {
        let readers = state.placed(partition).readers();
        let is_flawed = flaw!(self, catches_up_globally) || flaw!(self, counts_remote_exchanges);
        match self.me {
            Some(me) if !is_flawed && !self.needs_all_sites(state, partition) => {
                state.in_site_of(me, readers)
            }
            _ => readers,
        }
    }

    /// Whether this site may have lost every copy of a write.
    fn needs_all_sites(&self, state: &ClusterState, partition: PartitionId) -> bool {
        state.local_quorums
            && self.validity(partition) == ReadValidity::LostData
            && (self.lost_in_site.contains(&partition) || state.quorum.n() == 1)
            && state.has_sites()
    }

    /// The number of other owners from which a partition must be repaired.
    ///
    /// An acknowledged write is on W owners. If an intact node missed it, W of the N-1 others have it, so any
    /// N-W of them include one. A node that lost data may have been among the W, and needs one more. It also
    /// needs at least two, since a single peer may be an undetected restored copy.
    fn needed(&self, state: &ClusterState, partition: PartitionId, owners: usize) -> usize {
        let written = state.min_write_quorum(state.placed(partition).readers());
        let others_without_it = owners.saturating_sub(usize::from(written));
        let is_lost = self.lost_data || self.lost.contains(&partition);
        let needed = if is_lost { (others_without_it + 1).max(2) } else { others_without_it };
        needed.min(owners.saturating_sub(1))
    }
}

/// Whether a version was decided without knowledge of this store.
fn is_unregistered(state: &ClusterState, me: NodeId, storage_id: Option<u64>) -> bool {
    storage_id.is_some_and(|storage_id| state.storage_ids.get(&me) != Some(&storage_id))
}

/// The partitions in `now` but not in `before`. Both must be sorted.
fn gained(
    before: &[PartitionId],
    now: impl Iterator<Item = PartitionId>,
) -> impl Iterator<Item = PartitionId> {
    let mut before = before.iter().peekable();
    now.filter(move |partition| {
        while before.next_if(|known| *known < partition).is_some() {}
        before.peek() != Some(&partition)
    })
}

#[cfg(test)]
mod tests {
    use shared::id::ClusterId;
    use shared::level::Durability;
    use shared::quorum::Quorum;
    use shared::token::Partitions;

    use super::*;
    use crate::ring::Ring;
    use crate::state::{InitialState, Member, Status};

    /// Five nodes own every partition but the first, which has this many owners.
    fn resizing(owners: u64) -> ClusterState {
        let lists = [owners, 5, 5, 5, 5, 5, 5, 5].map(|owners| (1..=owners).map(NodeId).collect());
        let member = Member {
            name: "n".parse().unwrap(),
            address: ([127, 0, 0, 1], 1).into(),
            zone: "z".parse().unwrap(),
            weight: 1,
            status: Status::Active,
        };
        let mut state = ClusterState::from(InitialState {
            cluster: ClusterId(1),
            name: "c".parse().unwrap(),
            lineage: 1,
            members: (1..=5).map(|node| (NodeId(node), member.clone())).collect(),
            partitions: Partitions::new(8).unwrap(),
            ring: Ring::new(lists.into()),
            quorum: Quorum::DEFAULT.resized(5).unwrap(),
            strict: false,
            durability: Durability::Synced,
            value_bytes_max: 1_024,
            buckets: BTreeMap::new(),
        });
        state.replication.other_factors.extend([2]);
        state
    }

    #[test]
    fn a_partition_that_gained_owners_during_an_outage_has_to_catch_up() {
        let (stale, mut caught_up) = (resizing(2), CaughtUp::default());
        caught_up.begin(&stale, NodeId(1), false);
        caught_up.settle(&stale, std::iter::empty());
        assert_eq!(caught_up.validity(PartitionId(0)), ReadValidity::CaughtUp);

        caught_up.metadata_changed([&stale, &resizing(5)], NodeId(1), None, |_| false);
        assert_eq!(caught_up.validity(PartitionId(0)), ReadValidity::CatchingUp);
    }
}

//! Raises the events that follow from a start and from a new metadata version.

use dynamo_types::id::NodeId;
use dynamo_types::token::PartitionId;

use super::evidence::{Evidence, Subject};
use super::{Event, PeerReports, Rebuild, ReplicaState, Replicas};
use crate::metadata::ClusterState;

/// Why a node starts over with what it knows about its replicas.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Start {
    /// The cluster is new, so there are no writes to miss.
    Bootstrap,
    /// It had no metadata, and a peer has sent it some. It is a joiner, or it was wiped.
    Empty { has_lost_data: bool },
    /// Its store is intact, but it has missed the writes of its outage.
    Restart,
    /// Its store lost data or is an old copy, or it has returned from a discarded override.
    DataLoss,
}

impl Replicas {
    /// Derives the state of every replica. [`Members::enter`](crate::peers::Members::enter) is the only caller.
    pub(in crate::peers) fn begin(&mut self, state: &ClusterState, start: Start) {
        self.has_lost_store = matches!(start, Start::DataLoss | Start::Empty { has_lost_data: true });
        self.began_empty |= matches!(start, Start::Empty { .. });
        self.rebuild = Rebuild::default();
        self.peers = if start == Start::Bootstrap {
            PeerReports::default()
        } else {
            PeerReports::awaiting_checks(state, self.me)
        };
        self.states.resize(state.partitions.count() as usize, ReplicaState::Absent);
        for (partition, placed) in state.all_placed() {
            self.apply(partition, Event::Release);
            if !placed.is_holder(self.me) {
                continue;
            }
            self.apply(partition, Event::Receive);
            if self.has_lost_store {
                self.apply(partition, Event::LoseData);
            }
            if placed.readers().contains(&self.me) {
                self.apply(partition, if start == Start::Bootstrap { Event::HandOver } else { Event::Doubt });
            }
        }
    }

    /// Follows a new metadata version. `is_filled` says whether this incarnation has completed a partition's transfer.
    pub(crate) fn metadata_changed(
        &mut self,
        [before, state]: [&ClusterState; 2],
        storage_id: Option<u64>,
        is_filled: impl Fn(PartitionId) -> bool,
    ) {
        self.outdate_evidence(before, state);
        let is_starting = state.served_by(self.me).any(|partition| self.state(partition).is_behind());
        for (partition, placed) in state.all_placed() {
            if !placed.is_holder(self.me) {
                self.apply(partition, Event::Release);
            } else if !placed.readers().contains(&self.me) {
                self.apply(partition, Event::Receive);
            } else if !self.state(partition).serves_reads() {
                self.begin_serving(state, partition, storage_id, is_filled(partition));
            } else if is_starting && !is_filled(partition) && self.caught_up_alone(before, state, partition) {
                self.apply(partition, if self.has_lost_store { Event::LoseData } else { Event::Doubt });
            }
        }
        self.changed = self.evidence.keys().copied().collect();
    }

    /// Whether a version makes this node serve a partition that it has lost, or never received because it was wiped.
    pub(crate) fn lacks_data_under(
        &self,
        state: &ClusterState,
        storage_id: Option<u64>,
        is_filled: impl Fn(PartitionId) -> bool,
    ) -> bool {
        let may_be_wiped = self.may_be_wiped(state, storage_id);
        state.served_by(self.me).any(|partition| {
            let replica = self.state(partition);
            !replica.serves_reads() && !is_filled(partition) && (may_be_wiped || replica.lacks_votes())
        })
    }

    fn begin_serving(
        &mut self,
        state: &ClusterState,
        partition: PartitionId,
        storage_id: Option<u64>,
        is_filled: bool,
    ) {
        self.apply(partition, Event::Receive);
        // If the partition was handed over to an earlier store, that store may have voted as an owner.
        if is_unregistered(state, self.me, storage_id) || (!is_filled && self.may_be_wiped(state, storage_id))
        {
            self.apply(partition, Event::LoseData);
        }
        self.apply(partition, if is_filled { Event::HandOver } else { Event::Doubt });
    }

    /// Whether a version may rely on transfers into a store that this node has since lost.
    ///
    /// A new store draws and persists a storage id (rule P12). The version that hands a partition over records the id
    /// of the store that received it. So a mismatch reveals a wipe even after a restart.
    fn may_be_wiped(&self, state: &ClusterState, storage_id: Option<u64>) -> bool {
        self.began_empty || self.has_lost_store || is_unregistered(state, self.me, storage_id)
    }

    /// With W=N, a partition catches up without asking a peer, which could have shown that N has since grown.
    fn caught_up_alone(&self, before: &ClusterState, state: &ClusterState, partition: PartitionId) -> bool {
        let needs_no_peer = |state| {
            let subject = Subject { has_lost_data: self.has_lost_store, ..self.subject(state, partition) };
            Evidence::default().has_all_writes(subject)
        };
        !self.state(partition).is_behind() && needs_no_peer(before) && !needs_no_peer(state)
    }

    /// An exchange with a former owner proves nothing, because it has stopped receiving writes. Nor does one before a
    /// change of N or of sites, when the peer may not have completed its own repair.
    fn outdate_evidence(&mut self, before: &ClusterState, state: &ClusterState) {
        for (&partition, evidence) in &mut self.evidence {
            let earlier = before.placed(partition).readers();
            let readers = state.placed(partition).readers();
            let is_resized = before.factor_of(earlier) != state.factor_of(readers)
                || before.sites_in(earlier).ne(state.sites_in(readers));
            evidence.outdate(|peer| is_resized || !readers.contains(&peer));
        }
    }
}

/// Whether a version was decided without knowledge of this store.
fn is_unregistered(state: &ClusterState, me: NodeId, storage_id: Option<u64>) -> bool {
    storage_id.is_some_and(|storage_id| state.storage_ids.get(&me) != Some(&storage_id))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use dynamo_types::id::ClusterId;
    use dynamo_types::level::Durability;
    use dynamo_types::quorum::Quorum;
    use dynamo_types::token::Partitions;

    use super::*;
    use crate::metadata::{InitialState, Member, Status};
    use crate::ring::Ring;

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
        let stale = resizing(2);
        let mut replicas = Replicas::new(NodeId(1));
        replicas.begin(&stale, Start::Restart);
        replicas.settle(&stale, std::iter::empty());
        assert_eq!(replicas.state(PartitionId(0)), ReplicaState::Current);

        replicas.metadata_changed([&stale, &resizing(5)], None, |_| false);
        assert_eq!(replicas.state(PartitionId(0)), ReplicaState::Stale);
    }
}

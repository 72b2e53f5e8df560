//! Checks a node's claim to have caught up (rule P7).
//!
//! It must hold everything that N-W other owners had synced when it started, or one owner more after a wipe.
//! Its copy need not be synced, since a crash also resets the claim.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use dynamo_core::record::Record;
use dynamo_core::record::row::Row;
use dynamo_core::version::VectorClock;
use dynamo_types::id::NodeId;
use dynamo_types::token::PartitionId;

use super::{World, quorum_of};
use crate::check::Check;
use crate::check::catch_up::{Claim, Owners};
use crate::machine::Machine;

/// The clocks of a machine's synced rows at some time.
pub(crate) type Snapshot = BTreeMap<Row, VectorClock>;

impl World {
    /// Snapshots all other machines when this one starts.
    pub(super) fn snapshot_peers(&mut self, position: usize) {
        let others = (0..self.machines.len()).filter(|&other| other != position);
        let peer_snapshots = others.map(|other| (other, self.clocks_at(other))).collect();
        self.machine_mut(position).peer_snapshots = peer_snapshots;
        self.machine_mut(position).started_us = self.now_us;
        self.machine_mut(position).ring_at_start = Some(self.current_state().ring.clone());
    }

    /// Retakes the snapshots of a machine whose disk was replaced, since peers cannot fetch its old data.
    pub(super) fn retake_snapshots(&mut self, position: usize) {
        let holds = self.clocks_at(position);
        for machine in &mut self.machines {
            for (_, held) in machine.peer_snapshots.iter_mut().filter(|(other, _)| *other == position) {
                held.clone_from(&holds);
            }
        }
    }

    /// Removes a machine's quarantined rows from its snapshots, since peers cannot fetch them.
    pub(super) fn trim_snapshots(&mut self, position: usize) {
        let left: BTreeSet<Row> = self.machine(position).disk.live.objects.keys().cloned().collect();
        for machine in &mut self.machines {
            for (_, held) in machine.peer_snapshots.iter_mut().filter(|(other, _)| *other == position) {
                held.retain(|row, _| left.contains(row));
            }
        }
    }

    fn clocks_at(&self, position: usize) -> Snapshot {
        let objects = &self.machine(position).disk.durable.objects;
        objects.iter().map(|(row, record)| (row.clone(), record.clock.clone())).collect()
    }

    /// Checks a node's claim to have caught up in all its partitions.
    pub(super) fn check_caught_up(&mut self, position: usize) {
        let machine = self.machine(position);
        let Some(metadata) = machine.node.as_ref().and_then(|node| node.metadata()).map(Arc::clone) else {
            return;
        };
        let state = &metadata.state;
        let lost = self.machines.iter().filter(|other| other.is_destroyed && state.is_lost(other.me.node));
        let lost: Vec<NodeId> = lost.map(|other| other.me.node).collect();
        let wrong = state.served_by(machine.me.node).find(|&partition| {
            let held = machine
                .peer_snapshots
                .iter()
                .filter(|(_, held)| self.holds_all_of(position, partition, held));
            let sources: Vec<NodeId> = held.map(|(other, _)| self.machine(*other).me.node).collect();
            let lists = [
                machine.ring_at_start.as_ref().unwrap_or(&state.ring).owners(partition),
                state.ring.owners(partition),
                state.placed(partition).readers(),
            ]
            .map(|list| self.responsible_for(self.setup.site_of(position), list).concat());
            let [at_start, in_ring, readers] =
                lists.each_ref().map(|nodes| Owners { nodes, w: quorum_of(state, nodes).w().into() });
            let claim = Claim {
                node: machine.me.node,
                lost_data: machine.lacks_data,
                sources: &sources,
                lost: &lost,
                at_start,
                in_ring,
                readers,
            };
            !claim.is_true()
        });
        if let Some(partition) = wrong {
            let message = format!(
                "{} calls itself compared in partition {partition}, and is not: {}",
                machine.me.name,
                self.lacks(position, partition)
            );
            self.behind.get_or_insert(message);
        }
        self.machine_mut(position).lacks_data = false;
    }

    /// Describes a member whose persistent data loss flag is set, if any.
    pub fn member_flagged_incomplete(&self) -> Option<String> {
        let members = self.members().into_iter().map(|member| self.machine(member));
        let mut distrusting = members
            .filter(|machine| machine.disk.persisted.as_ref().is_some_and(|persisted| persisted.lacks_data));
        let name = &distrusting.next()?.me.name;
        Some(format!(
            "everybody is there and equal, and {name} has a note on its disk that its store lacks data"
        ))
    }

    /// Checks that a node records a data loss only if its disk was replaced since it last caught up, or it
    /// must quarantine.
    pub(super) fn check_data_loss_flag(&mut self, position: usize) {
        let must_quarantine =
            self.missed_purges_while_dismissed(position) || self.is_behind_readmitted_joiner(position);
        self.machine_mut(position).may_lack_data |= must_quarantine;
        let machine = self.machine(position);
        if !machine.may_lack_data {
            let message = format!("{} takes its whole store for one that lacks data", machine.me.name);
            self.report_violation(Check::Belief, message);
        }
    }

    /// Whether a node still holds the metadata of an earlier admission, by which it owns a partition that was purged without it.
    fn missed_purges_while_dismissed(&self, position: usize) -> bool {
        let machine = self.machine(position);
        let me = machine.me.node;
        let Some(persisted) = &machine.disk.persisted else { return false };
        let stale = &persisted.metadata.state;
        let current = self.current_state();
        let [was, is] = [stale, current].map(|state| {
            state
                .transition
                .as_ref()
                .filter(|change| !change.origin.contains_key(&me))
                .map(|change| change.operation)
        });
        let is_behind = |partition| {
            let epoch = |of: &Machine| of.disk.live.epochs.get(&partition).map_or(0, |epoch| epoch.raised);
            self.machines.iter().any(|other| epoch(other) > epoch(machine) + 1)
        };
        was.zip(is).is_some_and(|(was, is)| was != is) && stale.served_by(me).any(is_behind)
    }

    /// Describes the peers' writes that a machine lacks in a partition.
    fn lacks(&self, position: usize, partition: PartitionId) -> String {
        let partitions = self.metadata.state.partitions;
        let held = &self.machine(position).disk.live.objects;
        let lacking = self.machine(position).peer_snapshots.iter().flat_map(|(other, snapshot)| {
            let of_partition = snapshot.iter().filter(|(row, _)| partitions.of(row.token()) == partition);
            let lacks = |(row, clock): &(&Row, &VectorClock)| !self.has_seen(held.get(row), row, clock);
            of_partition.filter(lacks).map(|(row, clock)| {
                let ours = held.get(row).map(|record| &record.clock);
                format!("{row:?} was {clock:?} at {}, and is {ours:?}", self.machine(*other).me.name)
            })
        });
        lacking.collect::<Vec<_>>().join("; ")
    }

    fn holds_all_of(&self, position: usize, partition: PartitionId, snapshot: &Snapshot) -> bool {
        let partitions = self.metadata.state.partitions;
        let held = &self.machine(position).disk.live.objects;
        let of_partition = snapshot.iter().filter(|(row, _)| partitions.of(row.token()) == partition);
        of_partition.into_iter().all(|(row, clock)| {
            self.has_seen(held.get(row), row, clock) || self.may_lack_after_catch_up(position, row)
        })
    }

    /// Whether a record covers a clock, ignoring purged writes.
    fn has_seen(&self, record: Option<&Arc<Record>>, row: &Row, clock: &VectorClock) -> bool {
        let nothing = VectorClock::default();
        self.registry.descends(row, record.map_or(&nothing, |record| &record.clock), clock)
    }
}

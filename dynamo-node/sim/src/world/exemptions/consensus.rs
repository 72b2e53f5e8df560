//! The [limit](../../../../../shared/docs/reference/concepts.md#limits) "Consensus":
//!
//! > Conditional writes are not atomic across the loss of a majority of a key's replicas, or a disk rollback that
//! > no peer could detect.
//!
//! Notes the faults that limit the guarantees of per-key consensus (rule P17).
//!
//! If no disk survives that knew of a key's deletion, the key can also repeat an old ETag. Likewise, the cluster metadata
//! can diverge from that of joining nodes if every other member is restored from an old copy.

use std::collections::{BTreeMap, BTreeSet};

use dynamo_core::record::Ballot;
use dynamo_core::record::row::Row;
use dynamo_types::id::{Boot, NodeId};

use crate::machine::Machine;
use crate::world::World;

/// The faults that end the guarantees.
#[derive(Debug, Default)]
pub(in crate::world) struct Voiding {
    /// When a disk was first rolled back undetectably, or a majority lacked data at once.
    unsafe_since_us: Option<u64>,
    /// A machine that can learn of its rollback only from peers, and the store id in its backup.
    rolled_back: Option<(usize, Option<u64>)>,
    /// When the last disk was destroyed that had the purge epoch of a purged key, or its last replica was dropped as corrupt.
    lost_us: BTreeMap<Row, u64>,
}

impl World {
    /// Records a rollback to `boot` that the store cannot detect. The guarantees hold only if every peer can.
    pub(in crate::world) fn note_rollback(&mut self, position: usize, boot: Boot) {
        let node = self.machine(position).me.node;
        let knows = |other: usize| {
            let known = self
                .machine(other)
                .disk
                .persisted
                .as_ref()
                .and_then(|persisted| persisted.incarnations.get(&node));
            other == position || known.is_some_and(|&(latest, _)| latest > boot)
        };
        if !self.members().into_iter().all(knows) {
            self.void_guarantees();
        }
        self.voiding.rolled_back = Some((position, self.storage_id_of(position)));
        self.count_losses();
    }

    /// Each restart brings a rolled-back node's boot number closer to the one that its peers know, which
    /// hides the rollback.
    pub(in crate::world) fn note_stop(&mut self, position: usize) {
        if self.unaware_of_rollback() == Some(position) {
            self.void_guarantees();
        }
    }

    /// Records a wipe or a restore.
    pub(in crate::world) fn note_data_loss(&mut self, position: usize) {
        let state = self.current_state();
        let node = self.machine(position).me.node;
        let mut placements = self.consensus.keys().map(|row| state.placed(state.partitions.of(row.token())));
        let is_joiner = placements.any(|placed| placed.is_holder(node) && !placed.current.contains(&node));
        self.coverage.add("new owner wiped while a decided key moved", is_joiner.into());
        if self.unaware_of_rollback().is_some_and(|unaware| unaware != position) {
            self.void_guarantees();
        }
        self.count_losses();
    }

    /// Records a destroyed disk. A purged key has no row to lose: only the purge epoch keeps its versions unique.
    pub(in crate::world) fn note_lost_epochs(&mut self) {
        let is_lost = |row: &Row, ballot: Ballot| {
            let partition = self.current_state().partitions.of(row.token());
            let survivors = self.machines.iter().filter(|machine| !machine.is_destroyed);
            survivors
                .filter_map(|machine| machine.disk.durable.epochs.get(&partition))
                .all(|epoch| epoch.raised <= ballot.epoch)
        };
        let lost: Vec<Row> = self
            .consensus
            .iter()
            .filter(|(row, rounds)| rounds.purged.is_some_and(|ballot| is_lost(row, ballot)))
            .map(|(row, _)| row.clone())
            .collect();
        for row in lost {
            self.voiding.lost_us.entry(row).or_insert(self.now_us);
        }
    }

    /// Whether restoring these machines would leave no voter that knows of the later metadata versions.
    pub(crate) fn are_all_voters_among(&self, machines: &BTreeSet<usize>) -> bool {
        self.current_state()
            .voters()
            .all(|voter| self.position_of(voter).is_some_and(|at| machines.contains(&at)))
    }

    /// Records that a node drops a corrupt row.
    pub(in crate::world) fn note_dropped_row(&mut self, row: &Row) {
        if self.beyond_repair_us(row) <= self.now_us {
            self.voiding.lost_us.entry(row.clone()).or_insert(self.now_us);
        }
    }

    /// A node that rebuilds cannot recover what a majority has lost or cannot read.
    pub(crate) fn count_losses(&mut self) {
        let rebuilds = |member: usize| {
            let Machine { disk, was_wiped, .. } = self.machine(member);
            let is_rebuilt =
                !disk.is_known_copy && disk.persisted.as_ref().is_some_and(|persisted| !persisted.lacks_data);
            (*was_wiped && !is_rebuilt) || self.unaware_of_rollback() == Some(member)
        };
        let is_corrupt = |member: usize| {
            self.consensus.keys().any(|row| self.machine(member).disk.live.damaged.contains(row))
        };
        let members = self.members();
        let lacks = |member: &usize| rebuilds(*member) || is_corrupt(*member);
        let loses_majority = |list: &[NodeId]| {
            // A zone can lose many disks and still only a minority of each list.
            let owners = list.iter().filter_map(|&owner| self.position_of(owner));
            let suspects = if self.setup.wan.is_some() { owners.collect() } else { members.clone() };
            suspects.into_iter().filter(lacks).count() > list.len() / 2
        };
        if members.iter().copied().any(rebuilds) && self.lists().any(loses_majority) {
            self.void_guarantees();
        }
    }

    pub(in crate::world) fn unaware_of_rollback(&self) -> Option<usize> {
        let (position, storage_id) = self.voiding.rolled_back?;
        (self.storage_id_of(position) == storage_id).then_some(position)
    }

    fn storage_id_of(&self, position: usize) -> Option<u64> {
        self.machine(position).disk.persisted.as_ref()?.storage_id
    }

    /// When the guarantees ended for a row: it lost votes that no repair is sure to bring back.
    pub(crate) fn void_us(&self, row: &Row) -> u64 {
        let since_us = self.voiding.unsafe_since_us;
        let losses = self.losses_of(row);
        let is_destroyed = losses.machines_since(0).any(|at| self.machine(at).was_lost);
        let destroyed_us = if is_destroyed { self.beyond_repair_us(row) } else { u64::MAX };
        let destroyed_us =
            self.voiding.lost_us.get(row).map_or(destroyed_us, |&at_us| at_us.min(destroyed_us));
        since_us.map_or(u64::MAX, |since_us| losses.first_since(since_us).max(since_us)).min(destroyed_us)
    }

    fn void_guarantees(&mut self) {
        self.voiding.unsafe_since_us.get_or_insert(self.now_us);
    }
}

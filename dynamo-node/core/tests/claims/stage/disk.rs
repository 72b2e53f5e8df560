//! A disk in memory that does at once what it is asked.

use std::sync::Arc;

use dynamo_core::durable::Kept;
use dynamo_core::input::Input;
use dynamo_core::record::Record;
use dynamo_core::row::Row;
use dynamo_core::store::op::Minters;
use dynamo_core::store::removal::mend_leaf;
use dynamo_core::store::{
    Change, MemoryStore, Outcome, StoreFailure, StoreOp, Ticket, answer, quarantine, raise, run, sweep,
};
use shared::level::Durability;

use super::Stage;

/// Rows, what the node keeps of itself, and its minters.
#[derive(Default)]
pub(crate) struct Disk {
    pub(crate) store: MemoryStore,
    pub(crate) kept: Option<Kept>,
    pub(crate) minters: Minters,
    /// How often a node was started with it.
    pub(crate) boot: u64,
    /// While it is stuck: what is said of the node's own row when it goes on.
    pub(crate) stuck: Option<Vec<Input>>,
}

impl Disk {
    /// Does it, and says what follows.
    pub(crate) fn perform(&mut self, ticket: Ticket, op: StoreOp) -> Vec<Input> {
        match op {
            StoreOp::Query(query) => match answer(&query, &self.store) {
                Ok(found) => vec![Input::Applied(ticket, Outcome::Query(found))],
                Err(damaged) => vec![Input::Failed(ticket, damaged.into())],
            },
            StoreOp::Keep(kept) => {
                self.kept = Some(*kept);
                let synced = Input::Synced(ticket, Durability::Synced);
                match &mut self.stuck {
                    Some(later) => later.push(synced),
                    None => return vec![synced],
                }
                Vec::new()
            }
            StoreOp::Barrier { .. } => vec![Input::Synced(ticket, Durability::Synced)],
            StoreOp::ForgetQuarantined { row } => {
                self.store.apply(&Change::QuarantineEntry { row, entry: None });
                vec![Input::Synced(ticket, Durability::Synced)]
            }
            StoreOp::Lane(op) => {
                let durability = op.durability;
                self.change_by(ticket, durability, |store, minters| {
                    run(op, store, minters).map(|(effected, changes)| (Outcome::Lane(effected), changes))
                })
            }
            StoreOp::Sweep(step) => self.change_by(ticket, Durability::Synced, |store, minters| {
                sweep(&step, store, minters).map(|(swept, changes)| (Outcome::Swept(swept), changes))
            }),
            StoreOp::Raise(step) => self.change_by(ticket, Durability::Synced, |store, _| {
                raise(&step, store).map(|(raised, changes)| (Outcome::Raised(raised), changes))
            }),
            StoreOp::Quarantine(step) => self.change_by(ticket, Durability::Synced, |store, minters| {
                quarantine(&step, store, minters)
                    .map(|(put, changes)| (Outcome::QuarantineProgress(put), changes))
            }),
            StoreOp::MendLeaf { leaf, .. } => self.change_by(ticket, Durability::Synced, |store, _| {
                mend_leaf(leaf, store).map(|(mended, changes)| (Outcome::Mended(mended), changes))
            }),
        }
    }

    /// Runs an operation that changes something.
    fn change_by(
        &mut self,
        ticket: Ticket,
        durability: Durability,
        run: impl FnOnce(&MemoryStore, &mut Minters) -> Result<(Outcome, Vec<Change>), StoreFailure>,
    ) -> Vec<Input> {
        match run(&self.store, &mut self.minters) {
            Err(failure) => vec![Input::Failed(ticket, failure)],
            Ok((outcome, changes)) => {
                changes.iter().for_each(|change| self.store.apply(change));
                vec![Input::Applied(ticket, outcome), Input::Synced(ticket, durability)]
            }
        }
    }

    /// The object of a row.
    pub(crate) fn object_of(&self, row: &Row) -> Option<Arc<Record>> {
        self.store.objects.get(row).cloned()
    }
}

/// What befalls the disks of nodes.
impl Stage {
    /// Loses a node's disk. It starts as a stranger with its old certificate.
    pub(crate) fn wipe(&mut self, node: u64) {
        self.actors.get_mut(&node).unwrap().disk = Disk::default();
    }

    /// A copy of a node's disk, as a backup would have it.
    pub(crate) fn backup(&self, node: u64) -> Disk {
        let disk = &self.actors[&node].disk;
        Disk { store: disk.store.clone(), kept: disk.kept.clone(), boot: disk.boot, ..Disk::default() }
    }

    /// Replaces a stopped node's disk by a copy.
    pub(crate) fn restore(&mut self, node: u64, disk: Disk) {
        self.actors.get_mut(&node).unwrap().disk = disk;
    }

    /// What lies on a node's disk.
    pub(crate) fn store(&self, node: u64) -> &MemoryStore {
        &self.actors[&node].disk.store
    }

    /// The same, to be tampered with.
    pub(crate) fn store_mut(&mut self, node: u64) -> &mut MemoryStore {
        &mut self.actors.get_mut(&node).unwrap().disk.store
    }
}

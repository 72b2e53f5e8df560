//! An in-memory reference model. It records the changes of each operation, to enumerate the states that a
//! crash may leave.

use std::collections::BTreeMap;
use std::sync::Arc;

use dynamo_core::record::Record;
use dynamo_core::record::row::Row;
use dynamo_core::store::change::leaf_ends;
use dynamo_core::store::op::Minters;
use dynamo_core::store::removal::repair_leaf;
use dynamo_core::store::{
    Change, HintBody, MemoryStore, Outcome, PurgeEpoch, QuarantineEntry, StoreFailure, StoreOp, quarantine,
    raise, run, sweep,
};
use dynamo_types::id::NodeId;
use dynamo_types::token::{PartitionId, Partitions, Token};
use dynamo_types::wire::telemetry::{RANGES, range_of};

use crate::store::format::sizes::RangeSize;

/// The partition count in these tests.
pub(super) fn partitions() -> Partitions {
    Partitions::new(8).unwrap()
}

/// A store's contents, without derived data.
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct Rows {
    pub(super) objects: BTreeMap<Row, Arc<Record>>,
    pub(super) hints: BTreeMap<(NodeId, Row), HintBody>,
    pub(super) epochs: BTreeMap<PartitionId, PurgeEpoch>,
    pub(super) quarantined: BTreeMap<Row, QuarantineEntry>,
}

/// The applied state and its history.
#[derive(Default)]
pub(super) struct Model {
    pub(super) store: MemoryStore,
    pub(super) minters: Minters,
    /// The token and changes of each operation, in order.
    pub(super) history: Vec<(Token, Vec<Change>)>,
}

impl Model {
    /// Runs a mutation as a store would. `None`: it has no outcome.
    pub(super) fn run(&mut self, op: StoreOp) -> Result<Option<Outcome>, StoreFailure> {
        let Self { store, minters, .. } = self;
        let (token, done) = match op {
            StoreOp::Row(op) => (op.row.token(), run(op, store, minters).map(with_outcome(Outcome::Row))),
            StoreOp::Sweep(step) => {
                (step.arc.first, sweep(&step, store, minters).map(with_outcome(Outcome::Swept)))
            }
            StoreOp::Raise(step) => (step.arc.first, raise(&step, store).map(with_outcome(Outcome::Raised))),
            StoreOp::Quarantine(step) => (
                step.arc.first,
                quarantine(&step, store, minters).map(with_outcome(Outcome::QuarantineProgress)),
            ),
            StoreOp::DeleteQuarantined { row } => {
                (row.token(), Ok((None, vec![Change::QuarantineEntry { row, entry: None }])))
            }
            StoreOp::RepairLeaf { leaf, .. } => {
                (leaf_ends(leaf).0, repair_leaf(leaf, store).map(with_outcome(Outcome::LeafRepaired)))
            }
            other => panic!("{other:?} changes no row"),
        };
        let (outcome, changes) = match done {
            Ok((outcome, changes)) => (Ok(outcome), changes),
            Err(failure) => (Err(failure), Vec::new()),
        };
        changes.iter().for_each(|change| self.store.apply(change));
        self.history.push((token, changes));
        outcome
    }

    pub(super) fn rows(&self) -> Rows {
        Rows::of(&self.store)
    }

    /// Every state in which a crash may leave the rows of one shard, if its first `synced` operations count.
    pub(super) fn states_after_crash(&self, synced: usize, is_in_shard: impl Fn(Token) -> bool) -> Vec<Rows> {
        let in_shard = self.history.iter().filter(|(token, _)| is_in_shard(*token));
        let mut store = MemoryStore::default();
        let mut states = vec![Rows::of(&store)];
        for (_, changes) in in_shard {
            changes.iter().for_each(|change| store.apply(change));
            states.push(Rows::of(&store));
        }
        states.split_off(synced)
    }
}

fn with_outcome<T>(
    outcome: impl Fn(T) -> Outcome,
) -> impl Fn((T, Vec<Change>)) -> (Option<Outcome>, Vec<Change>) {
    move |(brought, changes)| (Some(outcome(brought)), changes)
}

impl Rows {
    /// The readable contents of a store.
    fn of(store: &MemoryStore) -> Self {
        let MemoryStore { objects, hints, epochs, quarantined, damaged, .. } = store;
        let readable = objects.iter().filter(|(row, _)| !damaged.contains(row));
        let hints = hints.iter().flat_map(|(owner, hints)| {
            hints.iter().map(move |(row, body)| ((*owner, row.clone()), body.clone()))
        });
        Self {
            objects: readable.map(|(row, record)| (row.clone(), Arc::clone(record))).collect(),
            hints: hints.collect(),
            epochs: epochs.clone(),
            quarantined: quarantined.clone(),
        }
    }

    /// A store with only the objects, for recomputing derived data.
    pub(super) fn scanned(&self) -> MemoryStore {
        let mut store = MemoryStore::default();
        store.objects = self.objects.clone();
        store
    }

    /// The rows of one shard.
    pub(super) fn of_shard(&self, is_in_shard: impl Fn(Token) -> bool) -> Self {
        let mut rows = self.clone();
        rows.objects.retain(|row, _| is_in_shard(row.token()));
        rows.hints.retain(|(_, row), _| is_in_shard(row.token()));
        rows.epochs.retain(|&partition, _| is_in_shard(partitions().first_token(partition)));
        rows.quarantined.retain(|row, _| is_in_shard(row.token()));
        rows
    }
}

/// The size of each range of the ring, recomputed from the objects.
pub(super) fn sizes_of(objects: &BTreeMap<Row, Arc<Record>>) -> Vec<RangeSize> {
    let mut sizes = vec![RangeSize::default(); RANGES];
    for (row, record) in objects {
        let size = &mut sizes[usize::from(range_of(row.token()))];
        size.records += 1;
        size.bytes += record.to_canonical_bytes().len() as u64;
    }
    sizes
}

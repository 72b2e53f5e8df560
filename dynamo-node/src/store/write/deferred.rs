//! Holds back a shard's tasks until their rows are in memory, and lets unrelated ones pass.
//!
//! All reads start at once. The tasks then run in an order that the core cannot tell from the submitted one:
//!
//! | Task | Waits for earlier |
//! |---|---|
//! | A write | writes of its partition, and reads of its row |
//! | A read of one row | the same |
//! | A scan, or saving the node state | writes of any partition |
//! | Removing a partition's rows | writes of its partition, and all reads and scans |
//!
//! So a scan may see later writes, but never misses the rows of a partition that the node owned when it was submitted.

use dynamo_core::row::Row;
use dynamo_core::store::change::leaf_ends;
use dynamo_core::store::{OpKind, StoreQuery, TokenRange};
use foldhash::HashSet;
use shared::token::{PartitionId, Token};

use super::readers::{Read, Readers};
use super::task::Task;
use crate::store::StoreState;
use crate::store::read::prefetch::Prefetch;

/// The most to prefetch of a range. More would push other blocks out of the cache before it is used.
const RANGE_BYTES_MAX: usize = 8 << 20;

pub(crate) struct Deferred {
    readers: Readers,
    /// In the order of submission.
    waiting: Vec<Entry>,
    /// What the waiting tasks keep later ones from using.
    held: Held,
}

pub(super) struct Entry {
    /// `None` for a scan that a reader is answering.
    task: Option<Task>,
    scope: Scope,
    read: Option<Read>,
}

#[derive(Clone, Copy)]
enum Scope {
    Write(PartitionId, Option<Token>),
    Read(PartitionId, Token),
    Removal(PartitionId),
    /// A write whose partition is not known.
    AnyWrite,
    Shard,
}

#[derive(Default)]
struct Held {
    partitions: HashSet<PartitionId>,
    rows: HashSet<Token>,
    has_scans: bool,
    has_everything: bool,
}

impl Deferred {
    pub(crate) fn new(readers: Readers) -> Self {
        Self { readers, waiting: Vec::new(), held: Held::default() }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.waiting.is_empty()
    }

    /// Takes the waiting tasks, which must all go through [`Self::retry`] before the next [`Self::admit`].
    pub(super) fn take(&mut self) -> Vec<Entry> {
        self.held = Held::default();
        std::mem::take(&mut self.waiting)
    }

    /// Starts a new task's reads. Returns the task if the shard is to run it now.
    pub(super) fn admit(&mut self, task: Task) -> Option<Task> {
        let read = cold_reads(&self.readers.state, &task).map(|wanted| self.readers.prefetch(wanted));
        self.retry(Entry { scope: Scope::of(&task), task: Some(task), read })
    }

    /// Returns the task if the shard is to run it now.
    pub(super) fn retry(&mut self, mut entry: Entry) -> Option<Task> {
        if entry.read.as_ref().is_none_or(Read::is_done) && !self.held.blocks(entry.scope) {
            let state = &self.readers.state;
            match entry.task.take()? {
                Task::Answer(ticket, query) if runs_beside_writes(&query) && may_read_disk(state) => {
                    entry.read = Some(self.readers.scan(ticket, query));
                }
                task => return Some(task),
            }
        }
        self.held.add(entry.scope);
        self.waiting.push(entry);
        None
    }
}

impl Scope {
    fn of(task: &Task) -> Self {
        match task {
            Task::Run(_, op) if matches!(op.kind, OpKind::Drop) => Self::Removal(op.partition),
            Task::Run(_, op) => Self::Write(op.partition, Some(op.row.token())),
            Task::Sweep(_, step) => Self::Removal(step.partition),
            Task::Quarantine(_, step) => Self::Removal(step.partition),
            Task::Raise(_, step) => Self::Write(step.partition, None),
            Task::RepairLeaf(_, partition, _) | Task::Barrier(_, partition) => Self::Write(*partition, None),
            Task::Answer(
                _,
                StoreQuery::Held { row, partition } | StoreQuery::HeldUnless { row, partition, .. },
            ) => Self::Read(*partition, row.token()),
            Task::DeleteQuarantined(..) => Self::AnyWrite,
            Task::Answer(..) | Task::Keep(..) | Task::BuildKeys(_) => Self::Shard,
        }
    }
}

impl Held {
    fn blocks(&self, scope: Scope) -> bool {
        match scope {
            _ if self.has_everything => true,
            Scope::Write(partition, None) => self.partitions.contains(&partition),
            Scope::Write(partition, Some(row)) | Scope::Read(partition, row) => {
                self.partitions.contains(&partition) || self.rows.contains(&row)
            }
            Scope::Removal(partition) => {
                self.partitions.contains(&partition) || self.has_scans || !self.rows.is_empty()
            }
            Scope::AnyWrite | Scope::Shard => !self.partitions.is_empty(),
        }
    }

    fn add(&mut self, scope: Scope) {
        match scope {
            Scope::Write(partition, _) | Scope::Removal(partition) => _ = self.partitions.insert(partition),
            Scope::Read(_, row) => _ = self.rows.insert(row),
            Scope::AnyWrite => self.has_everything = true,
            Scope::Shard => self.has_scans = true,
        }
    }
}

/// A failed store refuses its tasks without reading.
fn may_read_disk(state: &StoreState) -> bool {
    state.poison.get().is_none() && state.engine.has_tables()
}

/// Whether a query reads tables, and needs no single moment's state. The others use only memory, or compare rows with Merkle
/// leaves or purge epochs.
fn runs_beside_writes(query: &StoreQuery) -> bool {
    use StoreQuery as Query;
    match query {
        Query::HeldMany { .. }
        | Query::Scan { .. }
        | Query::ScanKeys { .. }
        | Query::ScanHints { .. }
        | Query::Hints { .. }
        | Query::Listed { .. }
        | Query::Page { .. }
        | Query::Lacking { .. }
        | Query::Hashes { .. }
        | Query::Conflicts { .. }
        | Query::Garbage { .. }
        | Query::KnownQuarantined { .. }
        | Query::Quarantined { .. } => true,
        Query::Held { .. }
        | Query::HeldUnless { .. }
        | Query::Verify { .. }
        | Query::Agreed { .. }
        | Query::HintedOwners
        | Query::Roots { .. }
        | Query::Sums { .. }
        | Query::Leaves { .. }
        | Query::Epochs { .. } => false,
    }
}

/// What a task that runs in its shard may have to read from the disk.
fn cold_reads(state: &StoreState, task: &Task) -> Option<Prefetch> {
    let rows = |rows: &mut dyn Iterator<Item = &Row>| {
        let cold: Vec<Row> =
            rows.filter(|row| state.poison.get().is_none() && state.is_cold(row)).cloned().collect();
        (!cold.is_empty()).then_some(Prefetch::Rows(cold))
    };
    let objects = |range, after: Option<&Row>, limit| {
        may_read_disk(state).then(|| Prefetch::Objects {
            range,
            after: after.cloned(),
            limits: (limit, RANGE_BYTES_MAX),
        })
    };
    match task {
        Task::Run(_, op) => rows(&mut std::iter::once(&op.row)),
        Task::Answer(_, StoreQuery::Held { row, .. } | StoreQuery::HeldUnless { row, .. }) => {
            rows(&mut std::iter::once(row))
        }
        Task::Answer(_, StoreQuery::Agreed { rows: agreed, .. }) => {
            rows(&mut agreed.iter().map(|(row, _)| row))
        }
        Task::Answer(_, StoreQuery::Verify { arc, after, limit }) => objects(*arc, after.as_ref(), *limit),
        Task::Sweep(_, step) => objects(step.arc, step.after.as_ref(), step.rows_max),
        Task::Quarantine(_, step) => objects(step.arc, None, step.rows_max),
        Task::Raise(_, step) if step.to > state.epochs.get(step.partition).raised => {
            objects(step.arc, None, 1)
        }
        Task::RepairLeaf(_, _, leaf) => {
            let (first, last) = leaf_ends(*leaf);
            objects(TokenRange { first, last }, None, usize::MAX)
        }
        _ => None,
    }
}

//! Holds back a shard's tasks until their rows are in memory, and lets unrelated ones pass.
//!
//! All reads start at once. The tasks then run in this order:
//!
//! | Task | Waits for earlier |
//! |---|---|
//! | A read or write of one row | reads and writes of its row, and fences and removals of its partition |
//! | A *fence*: a barrier, a leaf repair, or whatever may raise a purge epoch | writes of its partition, and reads of its row |
//! | A scan, or saving the node state | writes of any partition |
//! | Removing a partition's rows | writes of its partition, and all reads and scans |
//!
//! So a scan may see later writes, but never misses the rows of a partition that the node owned when it was submitted.
//!
//! Writes of different rows commute: they share only the partition's epoch, which just a fence changes, and its minter, which numbers
//! them as they run. The core waits for each write that it depends on, or for a barrier. The journal has them in the order in
//! which they ran, so a crash that keeps a fence keeps all earlier writes of its partition.

use dynamo_core::record::row::Row;
use dynamo_core::store::change::leaf_ends;
use dynamo_core::store::{HintBody, OpKind, RowOp, StoreQuery, TokenRange};
use dynamo_types::token::{PartitionId, Token};
use foldhash::HashSet;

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
    Write(PartitionId, Token),
    Fence(PartitionId, Option<Token>),
    Read(PartitionId, Token),
    Removal(PartitionId),
    /// A write whose partition is not known.
    AnyWrite,
    Shard,
}

#[derive(Default)]
struct Held {
    written: HashSet<PartitionId>,
    /// Those of them with a fence or a removal.
    fenced: HashSet<PartitionId>,
    /// Those of them with a write that may raise the epoch.
    raised: HashSet<PartitionId>,
    rows: HashSet<Token>,
    /// Of one row, or scans.
    has_reads: bool,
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
        let scope = Scope::of(&self.readers.state, &task);
        // A whole page of records may carry the new epoch, and one read serves them all.
        let raises_epoch =
            matches!(scope, Scope::Fence(partition, Some(_)) if !self.held.raised.contains(&partition));
        // An earlier task is already loading the row, and each reader thread would hold a copy.
        let is_loading =
            matches!(scope, Scope::Read(_, row) | Scope::Write(_, row) if self.held.rows.contains(&row));
        let wanted =
            if is_loading { Vec::new() } else { cold_reads(&self.readers.state, &task, raises_epoch) };
        let read = (!wanted.is_empty()).then(|| self.readers.prefetch(wanted));
        self.retry(Entry { scope, task: Some(task), read })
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
    fn of(state: &StoreState, task: &Task) -> Self {
        match task {
            Task::Run(_, op) if matches!(op.kind, OpKind::Drop) => Self::Removal(op.partition),
            Task::Run(_, op) if may_raise_epoch(state, op) => Self::Fence(op.partition, Some(op.row.token())),
            Task::Run(_, op) => Self::Write(op.partition, op.row.token()),
            Task::Sweep(_, step) => Self::Removal(step.partition),
            Task::Quarantine(_, step) => Self::Removal(step.partition),
            Task::Raise(_, step) => Self::Fence(step.partition, None),
            Task::RepairLeaf(_, partition, _) | Task::Barrier(_, partition) => Self::Fence(*partition, None),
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
            Scope::Write(partition, row) | Scope::Read(partition, row) => {
                self.fenced.contains(&partition) || self.rows.contains(&row)
            }
            Scope::Fence(partition, row) => {
                self.written.contains(&partition) || row.is_some_and(|row| self.rows.contains(&row))
            }
            Scope::Removal(partition) => self.written.contains(&partition) || self.has_reads,
            Scope::AnyWrite | Scope::Shard => !self.written.is_empty(),
        }
    }

    fn add(&mut self, scope: Scope) {
        match scope {
            Scope::Write(partition, row) => {
                self.written.insert(partition);
                self.rows.insert(row);
            }
            Scope::Fence(partition, _) | Scope::Removal(partition) => {
                self.written.insert(partition);
                self.fenced.insert(partition);
                self.raised.extend(matches!(scope, Scope::Fence(_, Some(_))).then_some(partition));
            }
            Scope::Read(_, row) => {
                self.rows.insert(row);
                self.has_reads = true;
            }
            Scope::AnyWrite => self.has_everything = true,
            Scope::Shard => self.has_reads = true,
        }
    }
}

/// Whether a write carries a later purge epoch than its partition has now.
fn may_raise_epoch(state: &StoreState, op: &RowOp) -> bool {
    let carried = match &op.kind {
        OpKind::Merge { purge_epoch, .. }
        | OpKind::MergeEncoded { purge_epoch, .. }
        | OpKind::Repair { purge_epoch, .. }
        | OpKind::RepairHints { purge_epoch, .. }
        | OpKind::StoreHint { purge_epoch, body: HintBody::Full(_), .. }
        | OpKind::Vote { purge_epoch, .. } => Some(*purge_epoch),
        OpKind::Update { batch, .. } => batch.read.as_ref().map(|&(_, purge_epoch)| purge_epoch),
        OpKind::Coordinate { .. }
        | OpKind::StoreHint { body: HintBody::Mark, .. }
        | OpKind::DeleteHint { .. }
        | OpKind::DeleteCorruptHint { .. }
        | OpKind::Purge { .. }
        | OpKind::Drop
        | OpKind::HintObject { .. }
        | OpKind::DropCorrupt => None,
    };
    carried.is_some_and(|epoch| epoch > state.epochs.get(op.partition).raised)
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
        | Query::ScanHeld { .. }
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
        | Query::Counts { .. }
        | Query::Sums { .. }
        | Query::Leaves { .. }
        | Query::Epochs { .. } => false,
    }
}

/// What a task that runs in its shard may have to read from the disk.
fn cold_reads(state: &StoreState, task: &Task, raises_epoch: bool) -> Vec<Prefetch> {
    let rows = |rows: &mut dyn Iterator<Item = &Row>| {
        let cold: Vec<Row> =
            rows.filter(|row| state.poison.get().is_none() && state.is_cold(row)).cloned().collect();
        if cold.is_empty() { Vec::new() } else { vec![Prefetch::Rows(cold)] }
    };
    let ranges = |range, after: Option<&Row>, objects, hints: Option<usize>| {
        if !may_read_disk(state) {
            return Vec::new();
        }
        let hints = hints.map(|rows| Prefetch::Hints {
            range,
            after: after.cloned(),
            limits: (rows, RANGE_BYTES_MAX),
        });
        let objects = Prefetch::Objects { range, after: after.cloned(), limits: (objects, RANGE_BYTES_MAX) };
        hints.into_iter().chain([objects]).collect()
    };
    // An epoch depends on whether the partition has objects or hints.
    let for_epoch = |arc| ranges(arc, None, 1, Some(usize::MAX));
    match task {
        Task::Run(_, op) => {
            let mut wanted = rows(&mut std::iter::once(&op.row));
            if raises_epoch {
                wanted.extend(for_epoch(op.arc));
            }
            wanted
        }
        Task::Answer(_, StoreQuery::Held { row, .. } | StoreQuery::HeldUnless { row, .. }) => {
            rows(&mut std::iter::once(row))
        }
        Task::Answer(_, StoreQuery::Agreed { rows: agreed, .. }) => {
            rows(&mut agreed.iter().map(|(row, _)| row))
        }
        Task::Answer(_, StoreQuery::Verify { arc, after, limit }) => {
            ranges(*arc, after.as_ref(), *limit, None)
        }
        Task::Sweep(_, step) => ranges(step.arc, step.after.as_ref(), step.rows_max, Some(step.rows_max)),
        Task::Quarantine(_, step) => ranges(step.arc, None, step.rows_max, Some(step.rows_max)),
        Task::Raise(_, step) if step.to > state.epochs.get(step.partition).raised => for_epoch(step.arc),
        Task::RepairLeaf(_, _, leaf) => {
            let (first, last) = leaf_ends(*leaf);
            ranges(TokenRange { first, last }, None, usize::MAX, None)
        }
        _ => Vec::new(),
    }
}

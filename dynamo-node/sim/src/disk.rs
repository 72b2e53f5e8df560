//! A simulated store that runs the same functions as the real one (rule P2).
//!
//! An operation queues in its lane (store shard) and is then *applied*, *written* to the OS and *synced*, by
//! group commit. A crash keeps a random prefix of each lane's unsynced entries, which is deliberately harsher
//! than a single journal.

use std::collections::VecDeque;
use std::sync::Arc;

use dynamo_core::durable::PersistentState;
use dynamo_core::record::row::Row;
use dynamo_core::record::{Motion, Record};
use dynamo_core::store::op::{Minters, repair_leaf};
use dynamo_core::store::{
    Change, Found, MemoryStore, OpKind, Outcome, Quarantine, Raise, RowOp, StoreFailure, StoreQuery,
    StoreView, Sweep, Ticket, answer, quarantine, raise, run, sweep,
};
use dynamo_core::time::Timestamp;
use dynamo_types::id::NodeId;
use dynamo_types::level::Durability;
use dynamo_types::token::PartitionId;

use crate::mutant::{self, Mutant};
use crate::rng::Rng;

/// How a node stops.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Stop {
    /// The process dies. Data written to the OS survives.
    Killed,
    /// The power fails. Only synced data is sure to survive.
    PowerLost,
}

/// An operation and the durability that it has reached.
pub type Reached = (Ticket, Durability);

pub type Objects = Vec<(Row, Arc<Record>)>;

/// An unsynced journal entry.
#[derive(Debug)]
struct Entry {
    lane: usize,
    ticket: Ticket,
    /// The requested durability. `None` once it has been reported.
    durability: Option<Durability>,
    rows: Rows,
}

#[derive(Debug)]
enum Rows {
    Changes(Vec<Change>),
    PersistentState(Box<PersistentState>),
}

/// A backup of a disk's synced contents.
#[derive(Debug, Clone)]
pub struct Backup {
    rows: MemoryStore,
    persisted: Option<PersistentState>,
}

/// Extra latency of one kind of operation. Those that are waiting complete when it ends.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Lag {
    pub(crate) by_us: u64,
    pub(crate) until_us: u64,
}

impl Lag {
    pub(crate) fn at(self, now_us: u64) -> u64 {
        self.by_us.min(self.until_us.saturating_sub(now_us))
    }
}

/// One node's disk.
#[derive(Debug)]
pub struct Disk {
    /// The applied rows, which reads see.
    pub live: MemoryStore,
    /// The synced rows.
    pub durable: MemoryStore,
    /// The node's synced persistent state.
    pub persisted: Option<PersistentState>,
    /// Whether the store detects that it was restored. Every start reports data loss until the node persists
    /// its state again.
    pub is_known_copy: bool,
    /// The actor of each partition. Not persisted.
    pub minters: Minters,
    /// The latency multiplier, normally 1.
    pub slowness: u64,
    pub(crate) read_lag: Lag,
    pub(crate) merge_lag: Lag,
    pub(crate) sync_lag: Lag,
    /// How long it takes to write a record, in microseconds.
    pub record_us: u64,
    pub is_full: bool,
    /// Whether the disk has ever been full.
    pub was_full: bool,
    lanes: Vec<Lane>,
    journal: Vec<Entry>,
    written: usize,
    committing: Option<usize>,
    mutant: Option<Mutant>,
}

#[derive(Debug, Default)]
struct Lane {
    waiting: VecDeque<(Ticket, Task)>,
    free_at_us: u64,
}

/// An operation queued in a lane.
#[derive(Debug)]
pub enum Task {
    /// A read-merge-write.
    Run(RowOp),
    /// A step of removing an old copy.
    Sweep(Sweep),
    /// Raises a partition's purge epoch.
    Raise(Raise),
    /// A step of quarantining a partition.
    Quarantine(Quarantine),
    /// Deletes a row's quarantine entry.
    DeleteQuarantined(PartitionId, Row),
    /// Recomputes a Merkle leaf.
    RepairLeaf(PartitionId, u32),
    /// A no-op that completes after the lane's earlier tasks.
    Barrier(PartitionId),
}

impl Task {
    fn partition(&self) -> PartitionId {
        match self {
            Self::Run(op) => op.partition,
            Self::Sweep(step) => step.partition,
            Self::Raise(raise) => raise.partition,
            Self::Quarantine(step) => step.partition,
            Self::DeleteQuarantined(partition, _)
            | Self::RepairLeaf(partition, _)
            | Self::Barrier(partition) => *partition,
        }
    }

    fn durability(&self) -> Durability {
        match self {
            Self::Run(op) => op.durability,
            _ => Durability::Synced,
        }
    }

    /// Whether it runs on a full disk, because it frees space or needs almost none.
    fn frees_space(&self) -> bool {
        match self {
            Self::Run(op) => op.kind.frees_space(),
            _ => true,
        }
    }
}

/// The result of a lane's task.
#[derive(Debug)]
pub struct Executed {
    pub ticket: Ticket,
    /// `Ok(None)` if there is nothing to report before the sync.
    pub result: Result<Option<Outcome>, StoreFailure>,
    /// The durability that `Mutant::SyncedTooEarly` reports immediately.
    pub synced_early: Option<Durability>,
}

impl Disk {
    /// Makes the store refuse writes.
    pub(crate) fn fill(&mut self) {
        self.is_full = true;
        self.was_full = true;
    }

    pub fn new(lanes: usize, mutant: Option<Mutant>) -> Self {
        let live = mutant::empty_store(mutant);
        Self {
            durable: live.clone(),
            live,
            persisted: None,
            is_known_copy: false,
            minters: Minters::new(),
            slowness: 1,
            read_lag: Lag::default(),
            merge_lag: Lag::default(),
            sync_lag: Lag::default(),
            record_us: 0,
            is_full: false,
            was_full: false,
            lanes: (0..lanes.max(1)).map(|_| Lane::default()).collect(),
            journal: Vec::new(),
            written: 0,
            committing: None,
            mutant,
        }
    }

    /// Queues a task. Returns its lane and the time at which to call [`Self::execute`].
    pub fn submit(&mut self, ticket: Ticket, task: Task, now_us: u64, rng: &mut Rng) -> (usize, u64) {
        let at = task.partition().0 as usize % self.lanes.len();
        let delay_us = rng.between(5, 60) * self.slowness;
        let lane = self.lanes.get_mut(at).expect("a lane for every remainder");
        lane.waiting.push_back((ticket, task));
        lane.free_at_us = lane.free_at_us.max(now_us) + delay_us;
        lane.free_at_us += self.merge_lag.at(lane.free_at_us);
        (at, lane.free_at_us)
    }

    /// Delays new tasks until this time. Reads are unaffected.
    pub(crate) fn stall(&mut self, until_us: u64) {
        self.lanes.iter_mut().for_each(|lane| lane.free_at_us = lane.free_at_us.max(until_us));
    }

    /// How long a read takes, in microseconds.
    pub fn read_us(&self, rng: &mut Rng) -> u64 {
        rng.between(5, 100) * self.slowness
    }

    /// Draws the durations of a commit's write and of the sync after it.
    pub fn commit_us(&self, rng: &mut Rng) -> (u64, u64) {
        let has_record = |entry: &&Entry| match &entry.rows {
            Rows::Changes(changes) => changes.iter().any(|change| matches!(change, Change::Object { .. })),
            Rows::PersistentState(_) => false,
        };
        let records = self.journal.iter().skip(self.written).filter(has_record).count() as u64;
        (
            rng.between(20, 100) * self.slowness + records * self.record_us,
            rng.between(200, 3_000) * self.slowness,
        )
    }

    /// The owner, row and record of the hint that a lane's next operation may delete.
    pub fn before_hint_deletion(&self, lane: usize) -> Option<(NodeId, Row, Option<Arc<Record>>)> {
        let op = self.next_op(lane)?;
        let OpKind::DeleteHint { owner, .. } = op.kind else { return None };
        Some((owner, op.row.clone(), self.live.hinted(owner, &op.row)))
    }

    /// The records of an old copy that a lane's next operation will delete.
    pub fn before_sweep(&self, lane: usize) -> Option<(PartitionId, Objects)> {
        let (_, Task::Sweep(step)) = self.lanes.get(lane)?.waiting.front()? else { return None };
        let limit = step.rows_max.max(1);
        let gone = self.live.objects(step.arc.first, step.arc.last, step.after.as_ref(), limit);
        Some((step.partition, gone.unwrap_or_default()))
    }

    /// The next operation of a lane, if it is on a row.
    pub(crate) fn next_op(&self, lane: usize) -> Option<&RowOp> {
        if let (_, Task::Run(op)) = self.lanes.get(lane)?.waiting.front()? { Some(op) } else { None }
    }

    /// All rows, if a lane's next task quarantines some.
    pub(crate) fn before_quarantine(&self, lane: usize) -> Option<MemoryStore> {
        matches!(self.lanes.get(lane)?.waiting.front()?, (_, Task::Quarantine(_))).then(|| self.live.clone())
    }

    /// Lets the mutant change the next operation of a lane, at this time.
    pub(crate) fn tamper(&mut self, lane: usize, wall: Timestamp) {
        let next = self.lanes.get_mut(lane).and_then(|lane| lane.waiting.front_mut());
        if let (Some(mutant), Some((_, Task::Run(op)))) = (self.mutant, next) {
            mutant::tamper(mutant, &mut op.kind, self.live.objects.get(&op.row).map(AsRef::as_ref), wall);
        }
    }

    /// The row of a lane's next operation, if it has one.
    pub fn next_row(&self, lane: usize) -> Option<Row> {
        let op = self.next_op(lane)?;
        Some(op.row.clone())
    }

    /// The motion that the next operation of a lane votes on.
    pub(crate) fn before_vote(&self, lane: usize) -> Option<Box<Motion>> {
        let op = self.next_op(lane)?;
        if let OpKind::Vote { motion, .. } = &op.kind { Some(motion.clone()) } else { None }
    }

    /// The row and record that a lane's next operation may purge.
    pub fn before_purge(&self, lane: usize) -> Option<(Row, Arc<Record>)> {
        let op = self.next_op(lane)?;
        if !matches!(op.kind, OpKind::Purge { .. }) {
            return None;
        }
        let record = self.live.objects.get(&op.row)?;
        Some((op.row.clone(), Arc::clone(record)))
    }

    /// Runs the next operation of a lane.
    pub fn execute(&mut self, lane: usize) -> Option<Executed> {
        let (ticket, task) = self.lanes.get_mut(lane)?.waiting.pop_front()?;
        if self.is_full && !task.frees_space() {
            let result = Err(StoreFailure::Full("the disk is full".to_owned()));
            return Some(Executed { ticket, result, synced_early: None });
        }
        let durability = task.durability();
        let mut synced_early = None;
        let result = self.run(task).map(|(outcome, changes)| {
            changes.iter().for_each(|change| self.live.apply(change));
            synced_early = (self.mutant == Some(Mutant::SyncedTooEarly)).then_some(durability);
            let durability = synced_early.is_none().then_some(durability);
            self.journal.push(Entry { lane, ticket, durability, rows: Rows::Changes(changes) });
            outcome
        });
        Some(Executed { ticket, result, synced_early })
    }

    fn run(&mut self, task: Task) -> Result<(Option<Outcome>, Vec<Change>), StoreFailure> {
        let Self { live, minters, mutant, .. } = self;
        Ok(match task {
            Task::Run(op) => {
                let (write_result, changes) = mutant::run(*mutant, op, live, minters, run)?;
                (Some(Outcome::Row(write_result)), changes)
            }
            Task::Sweep(step) => {
                let (swept, changes) = sweep(&step, live, minters)?;
                (Some(Outcome::Swept(swept)), changes)
            }
            Task::Raise(wanted) => {
                let mut done = raise(&wanted, live)?;
                mutant::raising(*mutant, wanted.to, wanted.partition, &mut done);
                (Some(Outcome::Raised(done.0)), done.1)
            }
            Task::Quarantine(step) => {
                let (put, changes) = quarantine(&step, live, minters)?;
                (Some(Outcome::QuarantineProgress(put)), changes)
            }
            Task::DeleteQuarantined(_, row) => (None, vec![Change::QuarantineEntry { row, entry: None }]),
            Task::RepairLeaf(_, leaf) => {
                let (was_wrong, changes) = repair_leaf(leaf, live)?;
                (Some(Outcome::LeafRepaired(was_wrong)), changes)
            }
            Task::Barrier(_) => (None, Vec::new()),
        })
    }

    /// Answers a query from what was applied so far.
    pub fn read(&self, ticket: Ticket, query: &StoreQuery) -> Result<Found, StoreFailure> {
        let rows = if mutant::lags(self.mutant, query, ticket) { &self.durable } else { &self.live };
        answer(query, rows).map_err(StoreFailure::from)
    }

    /// Appends the node's persistent state to the journal.
    pub fn keep(&mut self, ticket: Ticket, persisted: Box<PersistentState>) {
        let lane = self.lanes.len();
        let durability = Some(Durability::Synced);
        self.journal.push(Entry { lane, ticket, durability, rows: Rows::PersistentState(persisted) });
    }

    /// Starts a group commit. Returns false if one is running or there is nothing to commit.
    pub fn begin_commit(&mut self) -> bool {
        let begins = self.committing.is_none() && self.journal.len() > self.written;
        if begins {
            self.committing = Some(self.journal.len());
        }
        begins
    }

    /// Marks the running commit as written to the OS. Returns the completed buffered writes, and whether any
    /// entry needs a sync. If none does, the commit ends.
    pub fn written(&mut self) -> (Vec<Reached>, bool) {
        self.written = self.committing.unwrap_or(self.written);
        let mut wants_sync = false;
        let mut reached = Vec::new();
        for entry in self.journal.iter_mut().take(self.written) {
            match entry.durability {
                Some(Durability::Buffered) => {
                    entry.durability = None;
                    reached.push((entry.ticket, Durability::Buffered));
                }
                Some(Durability::Synced) => wants_sync = true,
                None => {}
            }
        }
        if !wants_sync {
            self.committing = None;
        }
        (reached, wants_sync)
    }

    /// Syncs buffered writes, unless a running commit will do so.
    pub fn flush(&mut self) -> Option<Vec<Reached>> {
        (self.committing.is_none() && self.written > 0).then(|| self.synced())
    }

    /// Makes all written entries durable, and returns their completions.
    pub fn synced(&mut self) -> Vec<Reached> {
        let safe: Vec<Entry> = self.journal.drain(..self.written).collect();
        self.written = 0;
        self.committing = None;
        let mut reached = Vec::new();
        for entry in safe {
            self.commit(&entry.rows);
            reached.extend(entry.durability.map(|durability| (entry.ticket, durability)));
        }
        reached
    }

    /// Simulates a crash. Returns the number of unsynced entries that were lost.
    pub fn stop(&mut self, how: Stop, rng: &mut Rng) -> usize {
        let safe = if how == Stop::Killed { self.written } else { 0 };
        let mut left: Vec<usize> =
            self.unsynced_entries_by_lane(safe).into_iter().map(|count| pick_prefix(count, rng)).collect();
        let mut forgotten = 0;
        for (position, entry) in std::mem::take(&mut self.journal).into_iter().enumerate() {
            let persisted = position < safe || left.get_mut(entry.lane).is_some_and(take_one);
            if persisted {
                self.commit(&entry.rows);
            } else {
                forgotten += 1;
            }
        }
        self.reset_volatile_state();
        forgotten
    }

    pub fn wipe(&mut self) {
        self.durable = mutant::empty_store(self.mutant);
        // This mixes listings from the key index with those from the objects.
        self.durable.lacks_key_index = true;
        self.persisted = None;
        self.is_known_copy = false;
        self.journal.clear();
        self.reset_volatile_state();
    }

    /// Backs up the synced contents.
    pub fn copy(&self) -> Backup {
        Backup { rows: self.durable.clone(), persisted: self.persisted.clone() }
    }

    /// Rolls back to a backup. `is_known` is whether the store detects the rollback.
    pub fn restore(&mut self, Backup { rows, persisted }: Backup, is_known: bool) {
        self.durable = rows;
        self.persisted = persisted;
        self.is_known_copy = is_known;
        self.journal.clear();
        self.live.damaged.clear();
        self.reset_volatile_state();
    }

    /// The record that the node stores as an owner, ignoring hints.
    pub fn object(&self, row: &Row) -> Option<&Record> {
        self.live.objects.get(row).map(AsRef::as_ref)
    }

    fn commit(&mut self, rows: &Rows) {
        match rows {
            Rows::Changes(changes) => changes.iter().for_each(|change| self.durable.apply(change)),
            Rows::PersistentState(persisted) => {
                self.persisted = Some((**persisted).clone());
                self.is_known_copy = false;
            }
        }
    }

    fn reset_volatile_state(&mut self) {
        let damaged = std::mem::take(&mut self.live.damaged);
        self.live = self.durable.clone();
        self.live.damaged = damaged;
        self.minters.clear();
        self.written = 0;
        self.committing = None;
        for lane in &mut self.lanes {
            *lane = Lane::default();
        }
    }

    fn unsynced_entries_by_lane(&self, safe: usize) -> Vec<u64> {
        let mut counts = vec![0; self.lanes.len() + 1];
        for entry in self.journal.iter().skip(safe) {
            if let Some(count) = counts.get_mut(entry.lane) {
                *count += 1;
            }
        }
        counts
    }
}

fn pick_prefix(count: u64, rng: &mut Rng) -> usize {
    usize::try_from(rng.between(0, count)).unwrap_or(0)
}

fn take_one(left: &mut usize) -> bool {
    let takes = *left > 0;
    *left -= usize::from(takes);
    takes
}

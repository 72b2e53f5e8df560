//! A simulated store that runs the same functions as the real one (rule P2).
//!
//! An operation queues in its lane and is then *applied*, *written* to the OS and *synced*, by group commit.
//! A crash keeps a random prefix of each lane's unsynced entries, which is deliberately harsher than a single
//! journal.

use std::collections::VecDeque;
use std::sync::Arc;

use dynamo_core::durable::Kept;
use dynamo_core::record::{Motion, Record};
use dynamo_core::row::Row;
use dynamo_core::store::op::{Minters, mend_leaf};
use dynamo_core::store::{
    Change, Found, LaneOp, MemoryStore, OpKind, Outcome, Quarantine, Query, Raise, StoreFailure, StoreView,
    Sweep, Ticket, answer, quarantine, raise, run, sweep,
};
use dynamo_core::time::Timestamp;
use shared::id::NodeId;
use shared::level::Durability;
use shared::token::PartitionId;

use crate::mutant::{self, Mutant};
use crate::rng::Rng;

/// How a node stops.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Stop {
    /// The process ends: what the operating system has is kept.
    Killed,
    /// The power goes: only what is synced is sure to be kept.
    PowerLost,
}

/// Something told by the disk: a ticket and how durable it is.
pub type Reached = (Ticket, Durability);

/// Rows with their objects.
pub type Objects = Vec<(Row, Arc<Record>)>;

/// One batch of rows on its way to the platter.
#[derive(Debug)]
struct Entry {
    lane: usize,
    ticket: Ticket,
    /// What was asked for; `None`: told already.
    durability: Option<Durability>,
    rows: Rows,
}

#[derive(Debug)]
enum Rows {
    Changes(Vec<Change>),
    Kept(Box<Kept>),
}

/// A copy of what is safe on a disk.
#[derive(Debug, Clone)]
pub struct Copied {
    rows: MemoryStore,
    kept: Option<Kept>,
}

/// One node's disk.
#[derive(Debug)]
pub struct Disk {
    /// What reads see.
    pub live: MemoryStore,
    /// What is safe.
    pub durable: MemoryStore,
    /// What the node kept of itself, safely.
    pub kept: Option<Kept>,
    /// Whether it was found to be a copy that lacks data. Each start hears of it until the node has kept something.
    pub is_known_copy: bool,
    /// Who mints, in memory only.
    pub minters: Minters,
    /// How many times slower than usual it is; 1 is usual.
    pub slowness: u64,
    /// How long it takes to write a record, in microseconds.
    pub record_us: u64,
    /// Whether there is no room.
    pub is_full: bool,
    /// Whether there ever was none.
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

/// What waits in a lane.
#[derive(Debug)]
pub enum Task {
    /// A read-merge-write.
    Run(LaneOp),
    /// A step of removing an old copy.
    Sweep(Sweep),
    /// The raising of a partition's reap epoch.
    Raise(Raise),
    /// A step of setting a partition aside.
    Quarantine(Quarantine),
    /// The forgetting of what was set aside of a row, in its partition.
    ForgetQuarantined(PartitionId, Row),
    /// The mending of a leaf, in its partition.
    MendLeaf(PartitionId, u32),
    /// Nothing, in its turn.
    Barrier(PartitionId),
}

impl Task {
    fn partition(&self) -> PartitionId {
        match self {
            Self::Run(op) => op.partition,
            Self::Sweep(step) => step.partition,
            Self::Raise(raise) => raise.partition,
            Self::Quarantine(step) => step.partition,
            Self::ForgetQuarantined(partition, _)
            | Self::MendLeaf(partition, _)
            | Self::Barrier(partition) => *partition,
        }
    }

    fn durability(&self) -> Durability {
        match self {
            Self::Run(op) => op.durability,
            _ => Durability::Synced,
        }
    }

    /// Whether it is done even if there is no room: it makes some, or takes next to none.
    fn makes_room(&self) -> bool {
        match self {
            Self::Run(op) => op.kind.makes_room(),
            _ => true,
        }
    }
}

/// What running the next operation of a lane brought.
#[derive(Debug)]
pub struct Executed {
    /// Which.
    pub ticket: Ticket,
    /// What came of it; `None`: there is nothing to tell before it is synced.
    pub result: Result<Option<Outcome>, StoreFailure>,
    /// A mutant: said to be synced at once.
    pub synced_at_once: Option<Durability>,
}

impl Disk {
    /// An empty disk with so many lanes.
    pub fn new(lanes: usize, mutant: Option<Mutant>) -> Self {
        let live = mutant::empty_store(mutant);
        Self {
            durable: live.clone(),
            live,
            kept: None,
            is_known_copy: false,
            minters: Minters::new(),
            slowness: 1,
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

    /// Puts a task into its lane; says which lane, and when to [`Self::execute`] its next.
    pub fn submit(&mut self, ticket: Ticket, task: Task, now_us: u64, rng: &mut Rng) -> (usize, u64) {
        let at = task.partition().0 as usize % self.lanes.len();
        let delay_us = rng.between(5, 60) * self.slowness;
        let lane = self.lanes.get_mut(at).expect("a lane for every remainder");
        lane.waiting.push_back((ticket, task));
        lane.free_at_us = lane.free_at_us.max(now_us) + delay_us;
        (at, lane.free_at_us)
    }

    /// Runs no new task before this time. Reads go on.
    pub(crate) fn stall(&mut self, until_us: u64) {
        self.lanes.iter_mut().for_each(|lane| lane.free_at_us = lane.free_at_us.max(until_us));
    }

    /// How long a read takes, in microseconds.
    pub fn read_us(&self, rng: &mut Rng) -> u64 {
        rng.between(5, 100) * self.slowness
    }

    /// How long a commit takes, in microseconds: until it is written, and from then until it is synced.
    pub fn commit_us(&self, rng: &mut Rng) -> (u64, u64) {
        let has_record = |entry: &&Entry| match &entry.rows {
            Rows::Changes(changes) => changes.iter().any(|change| matches!(change, Change::Object { .. })),
            Rows::Kept(_) => false,
        };
        let records = self.journal.iter().skip(self.written).filter(has_record).count() as u64;
        (
            rng.between(20, 100) * self.slowness + records * self.record_us,
            rng.between(200, 3_000) * self.slowness,
        )
    }

    /// The hint that the next operation of a lane may forget: for whom, of which row, and what it says.
    pub fn about_to_forget(&self, lane: usize) -> Option<(NodeId, Row, Option<Arc<Record>>)> {
        let op = self.next_op(lane)?;
        let OpKind::ForgetIf { owner, .. } = op.kind else { return None };
        Some((owner, op.row.clone(), self.live.hinted(owner, &op.row)))
    }

    /// The objects of an old copy that the next operation of a lane is about to remove: those from where it goes on.
    pub fn about_to_sweep(&self, lane: usize) -> Option<(PartitionId, Objects)> {
        let (_, Task::Sweep(step)) = self.lanes.get(lane)?.waiting.front()? else { return None };
        let limit = step.rows_max.max(1);
        let gone = self.live.objects(step.arc.first, step.arc.last, step.after.as_ref(), limit);
        Some((step.partition, gone.unwrap_or_default()))
    }

    /// The next operation of a lane, if it is on a row.
    pub(crate) fn next_op(&self, lane: usize) -> Option<&LaneOp> {
        if let (_, Task::Run(op)) = self.lanes.get(lane)?.waiting.front()? { Some(op) } else { None }
    }

    /// Lets the mutant change the next operation of a lane, at this time.
    pub(crate) fn tamper(&mut self, lane: usize, wall: Timestamp) {
        let next = self.lanes.get_mut(lane).and_then(|lane| lane.waiting.front_mut());
        if let (Some(mutant), Some((_, Task::Run(op)))) = (self.mutant, next) {
            mutant::tamper(mutant, &mut op.kind, self.live.objects.get(&op.row).map(AsRef::as_ref), wall);
        }
    }

    /// The row that the next operation of a lane is on, if it is on one.
    pub fn next_row(&self, lane: usize) -> Option<Row> {
        let op = self.next_op(lane)?;
        Some(op.row.clone())
    }

    /// The motion that the next operation of a lane votes on.
    pub(crate) fn about_to_vote(&self, lane: usize) -> Option<Box<Motion>> {
        let op = self.next_op(lane)?;
        if let OpKind::Vote { motion, .. } = &op.kind { Some(motion.clone()) } else { None }
    }

    /// The row that the next operation of a lane may reap, and what lies there.
    pub fn about_to_reap(&self, lane: usize) -> Option<(Row, Arc<Record>)> {
        let op = self.next_op(lane)?;
        let reaps = matches!(op.kind, OpKind::Reap { .. });
        let record = self.live.objects.get(&op.row).filter(|_| reaps)?;
        Some((op.row.clone(), Arc::clone(record)))
    }

    /// Runs the next operation of a lane.
    pub fn execute(&mut self, lane: usize) -> Option<Executed> {
        let (ticket, task) = self.lanes.get_mut(lane)?.waiting.pop_front()?;
        if self.is_full && !task.makes_room() {
            let result = Err(StoreFailure::Full("the disk is full".to_owned()));
            return Some(Executed { ticket, result, synced_at_once: None });
        }
        let durability = task.durability();
        let mut synced_at_once = None;
        let result = self.run(task).map(|(outcome, changes)| {
            changes.iter().for_each(|change| self.live.apply(change));
            synced_at_once = (self.mutant == Some(Mutant::SyncedTooEarly)).then_some(durability);
            let durability = synced_at_once.is_none().then_some(durability);
            self.journal.push(Entry { lane, ticket, durability, rows: Rows::Changes(changes) });
            outcome
        });
        Some(Executed { ticket, result, synced_at_once })
    }

    fn run(&mut self, task: Task) -> Result<(Option<Outcome>, Vec<Change>), StoreFailure> {
        let Self { live, minters, mutant, .. } = self;
        Ok(match task {
            Task::Run(op) => {
                let (effected, changes) = mutant::run(*mutant, op, live, minters, run)?;
                (Some(Outcome::Lane(effected)), changes)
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
            Task::ForgetQuarantined(_, row) => (None, vec![Change::QuarantineEntry { row, entry: None }]),
            Task::MendLeaf(_, leaf) => {
                let (was_wrong, changes) = mend_leaf(leaf, live)?;
                (Some(Outcome::Mended(was_wrong)), changes)
            }
            Task::Barrier(_) => (None, Vec::new()),
        })
    }

    /// Answers a query from what was applied so far.
    pub fn read(&self, ticket: Ticket, query: &Query) -> Result<Found, StoreFailure> {
        let rows = if mutant::lags(self.mutant, query, ticket) { &self.durable } else { &self.live };
        answer(query, rows).map_err(StoreFailure::from)
    }

    /// Puts what a node keeps of itself into the journal.
    pub fn keep(&mut self, ticket: Ticket, kept: Box<Kept>) {
        let lane = self.lanes.len();
        let durability = Some(Durability::Synced);
        self.journal.push(Entry { lane, ticket, durability, rows: Rows::Kept(kept) });
    }

    /// Begins a commit of everything in the journal, unless one is under way or there is nothing to commit.
    pub fn begin_commit(&mut self) -> bool {
        let begins = self.committing.is_none() && self.journal.len() > self.written;
        if begins {
            self.committing = Some(self.journal.len());
        }
        begins
    }

    /// The commit under way has reached the operating system: what it has reached by that, and whether anybody wants
    /// it synced. If nobody does, the commit is over.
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

    /// Syncs what only waited in the operating system's buffer, unless a commit is under way and will do so.
    pub fn flush(&mut self) -> Option<Vec<Reached>> {
        (self.committing.is_none() && self.written > 0).then(|| self.synced())
    }

    /// Everything written is on the platter now: what that has reached.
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

    /// The node stops. Says how many unsafe entries were forgotten.
    pub fn stop(&mut self, how: Stop, rng: &mut Rng) -> usize {
        let safe = if how == Stop::Killed { self.written } else { 0 };
        let mut left: Vec<usize> =
            self.unsafe_entries_by_lane(safe).into_iter().map(|count| pick_prefix(count, rng)).collect();
        let mut forgotten = 0;
        for (position, entry) in std::mem::take(&mut self.journal).into_iter().enumerate() {
            let kept = position < safe || left.get_mut(entry.lane).is_some_and(take_one);
            if kept {
                self.commit(&entry.rows);
            } else {
                forgotten += 1;
            }
        }
        self.forget_memory();
        forgotten
    }

    /// Everything on it is gone.
    pub fn wipe(&mut self) {
        self.durable = mutant::empty_store(self.mutant);
        (self.kept, self.is_known_copy) = (None, false);
        self.journal.clear();
        self.forget_memory();
    }

    /// A copy of what is safe on it.
    pub fn copy(&self) -> Copied {
        Copied { rows: self.durable.clone(), kept: self.kept.clone() }
    }

    /// Everything on it is what it was when the copy was made. `is_known`: whether the store notices that it is one.
    pub fn restore(&mut self, Copied { rows, kept }: Copied, is_known: bool) {
        self.durable = rows;
        (self.kept, self.is_known_copy) = (kept, is_known);
        self.journal.clear();
        self.live.damaged.clear();
        self.forget_memory();
    }

    /// Whether nothing is under way.
    pub fn is_quiet(&self) -> bool {
        self.journal.is_empty() && self.lanes.iter().all(|lane| lane.waiting.is_empty())
    }

    /// What is held of a row as an owner.
    pub fn object(&self, row: &Row) -> Option<&Record> {
        self.live.objects.get(row).map(AsRef::as_ref)
    }

    fn commit(&mut self, rows: &Rows) {
        match rows {
            Rows::Changes(changes) => changes.iter().for_each(|change| self.durable.apply(change)),
            Rows::Kept(kept) => (self.kept, self.is_known_copy) = (Some((**kept).clone()), false),
        }
    }

    fn forget_memory(&mut self) {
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

    fn unsafe_entries_by_lane(&self, safe: usize) -> Vec<u64> {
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

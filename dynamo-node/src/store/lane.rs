//! Lane: reads, merges and applies, one operation after the other (rule P2). `backlog` says on which thread.
//!
//! It never waits for the disk to sync: what it applied goes into its overlay, where reads see it at once, and on to
//! the writer. What it refuses (no room) it refuses before anything is changed.
//!
//! What it is given at once it hands on at once: each thread that is woken costs as much as what it is woken for.
//!
//! It stands still while damage is mended: a thread of its own changes then what all lanes read (`mending`).

use std::sync::atomic::Ordering::Relaxed;
use std::sync::mpsc::{SendError, Sender};
use std::sync::{Arc, RwLockReadGuard};

use dynamo_core::durable::Kept;
use dynamo_core::record::Losses;
use dynamo_core::row::Row;
use dynamo_core::store::op::Minters;
use dynamo_core::store::removal::mend_leaf;
use dynamo_core::store::{
    Change, Damaged, Effected, Found, HintBody, LaneOp, OpKind, Outcome, Quarantine, Query, Raise,
    StoreFailure, StoreView, Sweep, Ticket, answer, quarantine, raise, run, sweep, takes_room,
};
use shared::level::Durability;

use super::Inner;
use super::completion::Completion;
use super::staged::Staged;
use super::view::LaneView;
use super::writer::Job;

/// What a lane is given to do.
pub(super) enum Task {
    Run(Ticket, LaneOp),
    Sweep(Ticket, Sweep),
    Raise(Ticket, Raise),
    Quarantine(Ticket, Quarantine),
    ForgetQuarantined(Ticket, Row),
    MendLeaf(Ticket, u32),
    /// Nothing, in its turn: synced when everything before it is.
    Barrier(Ticket),
    Answer(Ticket, Query),
    /// Passed on to the writer; the lane only says so if there is no writer any more.
    Keep(Ticket, Box<Kept>),
}

/// A lane's own things.
pub(super) struct Lane {
    pub(super) inner: Arc<Inner>,
    pub(super) writer: Sender<Vec<Job>>,
    pub(super) minters: Minters,
    /// What came of tasks, and what is to be written of them, until it is handed on.
    pub(super) told: Vec<Completion>,
    pub(super) staged: Staged,
    pub(super) jobs: Vec<Job>,
    /// How often objects were lost when its minters were last dropped for that.
    pub(super) losses: u64,
}

/// After so many tasks it is told what came of them, however many more there are.
const TOLD_MAX: usize = 32;

/// What an operation brought, if that is told, and what it changes.
type Done = Result<(Option<Outcome>, Vec<Change>), StoreFailure>;

impl Lane {
    /// Runs tasks. `at_work` keeps away whoever mends until everything is handed on, since they wait for the writer to have written it.
    pub(super) fn run<'a>(
        &mut self,
        inner: &'a Inner,
        mut at_work: RwLockReadGuard<'a, ()>,
        tasks: Vec<Task>,
    ) {
        self.notice_losses();
        self.staged.reserve(tasks.iter().filter(|task| matches!(task, Task::Run(..))).count());
        for task in tasks {
            if self.told.len() >= TOLD_MAX || task.may_take_long() {
                self.hand_on();
            }
            match inner.poison.reason() {
                Some(reason) => self.fail(task.ticket(), StoreFailure::Broken(reason)),
                None => at_work = self.work_on(inner, task, at_work),
            }
        }
        self.hand_on();
    }

    /// What was minted for may have been among what was lost (rule P1).
    fn notice_losses(&mut self) {
        let losses = self.inner.mending.losses();
        if std::mem::replace(&mut self.losses, losses) != losses {
            self.minters.clear();
        }
    }

    fn work_on<'a>(
        &mut self,
        inner: &'a Inner,
        task: Task,
        mut at_work: RwLockReadGuard<'a, ()>,
    ) -> RwLockReadGuard<'a, ()> {
        let synced = Durability::Synced;
        match task {
            Task::Run(ticket, op) => {
                let (durability, partition, makes_room) = (op.durability, op.partition, op.kind.makes_room());
                let tells_losses_only = matches!(op.kind, OpKind::MergeEncoded { .. });
                self.change(ticket, durability, |view, minters| {
                    let (effected, changes) = match admit(op, view)? {
                        Admitted::Op(op) => run(op, view, minters)?,
                        Admitted::Skipped(effected) => (effected, Vec::new()),
                    };
                    if let Some(reason) =
                        inner.disk_refusal().filter(|_| !makes_room && takes_room(&changes, view))
                    {
                        minters.remove(&partition);
                        return Err(StoreFailure::Full(reason));
                    }
                    let is_told = !tells_losses_only
                        || effected.losses != Losses::default()
                        || effected.outranked_by.is_some();
                    Ok((is_told.then_some(Outcome::Lane(effected)), changes))
                });
            }
            Task::Sweep(ticket, step) => self.change(ticket, synced, |view, minters| {
                sweep(&step, view, minters).map(|(swept, changes)| (Some(Outcome::Swept(swept)), changes))
            }),
            Task::Raise(ticket, step) => self.change(ticket, synced, |view, _| {
                raise(&step, view).map(|(raised, changes)| (Some(Outcome::Raised(raised)), changes))
            }),
            Task::Quarantine(ticket, step) => self.change(ticket, synced, |view, minters| {
                quarantine(&step, view, minters)
                    .map(|(put, changes)| (Some(Outcome::QuarantineProgress(put)), changes))
            }),
            Task::ForgetQuarantined(ticket, row) => {
                let forget = Change::QuarantineEntry { row, entry: None };
                self.change(ticket, synced, |_, _| Ok((None, vec![forget])));
            }
            Task::MendLeaf(ticket, leaf) => self.change(ticket, synced, |view, _| {
                mend_leaf(leaf, view).map(|(was_wrong, changes)| (Some(Outcome::Mended(was_wrong)), changes))
            }),
            Task::Barrier(ticket) => self.change(ticket, synced, |_, _| Ok((None, Vec::new()))),
            Task::Answer(ticket, query) => {
                let mut found = answer(&query, &LaneView::new(inner));
                // Who asks for one row is told that it cannot be read, and asks the others. Whoever lists many wants to go on behind it.
                if found.is_err() && is_listing(&query) {
                    self.hand_on();
                    drop(at_work);
                    let was_mended = inner.mending.await_looks();
                    at_work = inner.mending.at_work();
                    self.notice_losses();
                    if was_mended {
                        found = answer(&query, &LaneView::new(inner));
                    }
                }
                self.answer(ticket, found);
            }
            Task::Keep(ticket, mut kept) => {
                inner.mending.keep(&mut kept);
                self.close_staged();
                self.jobs.push(Job::Keep(ticket, kept));
            }
        }
        at_work
    }

    /// Runs what may change something: makes it visible, tells what came of it, and hands it to the writer.
    fn change(
        &mut self,
        ticket: Ticket,
        durability: Durability,
        run: impl FnOnce(&LaneView<'_>, &mut Minters) -> Done,
    ) {
        self.staged.generation += 1;
        let view = LaneView::new(&self.inner);
        match run(&view, &mut self.minters) {
            Ok((outcome, changes)) => {
                self.staged.waiting.push((ticket, durability));
                self.staged.ends_sweep |= outcome.as_ref().is_some_and(ends_sweep);
                self.inner.stage(&mut self.staged, changes, &view.into_met());
                if let Some(outcome) = outcome {
                    self.told.push(Completion::Applied(ticket, outcome));
                }
            }
            Err(failure) => self.fail(ticket, failure),
        }
    }

    fn answer(&mut self, ticket: Ticket, found: Result<Found, Damaged>) {
        match found {
            Ok(found) => self.told.push(Completion::Applied(ticket, Outcome::Query(found))),
            Err(damaged) => self.fail(ticket, damaged.into()),
        }
    }

    fn fail(&mut self, ticket: Ticket, failure: StoreFailure) {
        self.told.push(Completion::Failed(ticket, failure));
    }

    /// Makes a job of what was staged so far.
    fn close_staged(&mut self) {
        if !self.staged.waiting.is_empty() {
            let next = Staged::new(self.staged.lane, self.staged.generation);
            self.jobs.push(Job::Write(std::mem::replace(&mut self.staged, next)));
        }
    }

    /// Tells what came of tasks, then has it written: nobody hears that something is synced before hearing that it is applied.
    fn hand_on(&mut self) {
        if !self.told.is_empty() {
            (self.inner.complete)(std::mem::take(&mut self.told));
        }
        self.close_staged();
        if self.jobs.is_empty() {
            return;
        }
        let jobs = std::mem::take(&mut self.jobs);
        self.inner.tally.unwritten.fetch_add(jobs.iter().map(Job::operations).sum(), Relaxed);
        if let Err(SendError(jobs)) = self.writer.send(jobs) {
            // The writer has failed, told so itself, and the process is about to leave.
            let failed = |job| match job {
                Job::Keep(ticket, _) => Some(ticket),
                Job::Write(_) => None,
            };
            let gone = || StoreFailure::Broken("the store has no writer any more".to_owned());
            let failed = jobs.into_iter().filter_map(failed);
            let failed: Vec<_> = failed.map(|ticket| Completion::Failed(ticket, gone())).collect();
            (self.inner.complete)(failed);
        }
    }
}

/// Whether a query reads more than one row.
fn is_listing(query: &Query) -> bool {
    !matches!(query, Query::Held { .. } | Query::HeldUnless { .. })
}

/// Whether it was the last step of removing a partition.
fn ends_sweep(outcome: &Outcome) -> bool {
    match outcome {
        Outcome::Swept(swept) => !swept.more,
        Outcome::QuarantineProgress(put) => !put.more,
        _ => false,
    }
}

/// An operation that there is room for, or what it comes to without.
enum Admitted {
    Op(LaneOp),
    Skipped(Effected),
}

/// Refuses what there is no room for, and takes the marks out that there is no room for: a mark is a help, and
/// comparison finds what it would have pointed at. What brings room back is refused only if there is none to write it down.
///
/// Whether something takes room on a disk at its low-water mark shows when it was run.
fn admit(mut op: LaneOp, view: &LaneView<'_>) -> Result<Admitted, StoreFailure> {
    let inner = view.inner;
    if let Some(reason) = inner.disk_refusal().filter(|_| !inner.has_room()) {
        return Err(StoreFailure::Full(reason));
    }
    if op.kind.makes_room() {
        return Ok(Admitted::Op(op));
    }
    let Some(reason) = inner.hint_refusal() else { return Ok(Admitted::Op(op)) };
    match &mut op.kind {
        OpKind::Keep { body: HintBody::Full(_), .. } | OpKind::Coordinate { as_owner: false, .. } => {
            Err(StoreFailure::Full(reason))
        }
        OpKind::Keep { body: HintBody::Mark, .. } => {
            inner.tally.marks_skipped.fetch_add(1, Relaxed);
            let stamped = view.epoch(op.partition).raised;
            let record = view.object(&op.row)?;
            Ok(Admitted::Skipped(Effected { stamped, ..Effected::holding(record) }))
        }
        OpKind::Coordinate { absent, .. } => {
            inner.tally.marks_skipped.fetch_add(absent.len() as u64, Relaxed);
            absent.clear();
            Ok(Admitted::Op(op))
        }
        _ => Ok(Admitted::Op(op)),
    }
}

impl Task {
    /// Whether it goes over many rows: nobody waits for that who has been served before.
    fn may_take_long(&self) -> bool {
        match self {
            Self::Answer(_, query) => is_listing(query),
            Self::Sweep(..) | Self::Quarantine(..) | Self::MendLeaf(..) => true,
            _ => false,
        }
    }

    fn ticket(&self) -> Ticket {
        match self {
            Self::Run(ticket, _)
            | Self::Sweep(ticket, _)
            | Self::Raise(ticket, _)
            | Self::Quarantine(ticket, _)
            | Self::ForgetQuarantined(ticket, _)
            | Self::MendLeaf(ticket, _)
            | Self::Barrier(ticket)
            | Self::Answer(ticket, _)
            | Self::Keep(ticket, _) => *ticket,
        }
    }
}

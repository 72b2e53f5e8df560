//! A store shard: applies the operations of its partitions one at a time (rule P2).
//!
//! It never waits for a sync. Changes go to its overlay, where reads see them at once, and to the writer in
//! batches. A refused operation changes nothing.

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

use super::staged::{Job, Staged};
use crate::store::StoreState;
use crate::store::completion::Completion;
use crate::store::read::view::ShardView;

pub(crate) enum Task {
    Run(Ticket, LaneOp),
    Sweep(Ticket, Sweep),
    Raise(Ticket, Raise),
    Quarantine(Ticket, Quarantine),
    ForgetQuarantined(Ticket, Row),
    MendLeaf(Ticket, u32),
    /// Completes when all earlier tasks are synced.
    Barrier(Ticket),
    Answer(Ticket, Query),
    /// Persists the node state.
    Keep(Ticket, Box<Kept>),
}

pub(crate) struct StoreShard {
    pub(crate) state: Arc<StoreState>,
    pub(crate) writer: Sender<Vec<Job>>,
    pub(crate) minters: Minters,
    /// Output buffered until the next dispatch.
    pub(crate) completions: Vec<Completion>,
    pub(crate) staged: Staged,
    pub(crate) jobs: Vec<Job>,
    /// The loss count when the minters were last reset.
    pub(crate) losses: u64,
}

/// Completions are dispatched in batches of at most this size.
const COMPLETIONS_MAX: usize = 32;

/// The outcome to report, if any, and the changes.
type Done = Result<(Option<Outcome>, Vec<Change>), StoreFailure>;

impl StoreShard {
    /// Runs tasks. `running` blocks repairs until all changes have reached the writer.
    pub(crate) fn run<'a>(
        &mut self,
        state: &'a StoreState,
        mut running: RwLockReadGuard<'a, ()>,
        tasks: Vec<Task>,
    ) {
        self.notice_losses();
        self.staged.reserve(tasks.iter().filter(|task| matches!(task, Task::Run(..))).count());
        for task in tasks {
            if self.completions.len() >= COMPLETIONS_MAX || task.may_take_long() {
                self.dispatch();
            }
            match refusal(state, &task) {
                Some(failure) => self.fail(task.ticket(), failure),
                None => running = self.work_on(state, task, running),
            }
        }
        self.dispatch();
    }

    /// Resets the minters after a loss, which may have included their versions (rule P1).
    fn notice_losses(&mut self) {
        let losses = self.state.repair.losses();
        if std::mem::replace(&mut self.losses, losses) != losses {
            self.minters.clear();
        }
    }

    fn work_on<'a>(
        &mut self,
        state: &'a StoreState,
        task: Task,
        mut running: RwLockReadGuard<'a, ()>,
    ) -> RwLockReadGuard<'a, ()> {
        let synced = Durability::Synced;
        match task {
            Task::Run(ticket, op) => {
                let (durability, partition, makes_room) = (op.durability, op.partition, op.kind.makes_room());
                let reports_losses_only = matches!(op.kind, OpKind::MergeEncoded { .. });
                self.change(ticket, durability, |view, minters| {
                    let (effected, changes) = match admit(op, view)? {
                        Admitted::Op(op) => run(op, view, minters)?,
                        Admitted::Skipped(effected) => (effected, Vec::new()),
                    };
                    if let Some(reason) =
                        state.disk_refusal().filter(|_| !makes_room && takes_room(&changes, view))
                    {
                        minters.remove(&partition);
                        return Err(StoreFailure::Full(reason));
                    }
                    let is_reported = !reports_losses_only
                        || effected.losses != Losses::default()
                        || effected.outranked_by.is_some();
                    Ok((is_reported.then_some(Outcome::Lane(effected)), changes))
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
                let mut found = answer(&query, &ShardView::new(state));
                // A failed point read falls back to other replicas. A scan is retried after the repair.
                if found.is_err() && is_scan(&query) {
                    self.dispatch();
                    drop(running);
                    let was_repaired = state.repair.await_checks();
                    running = state.repair.running();
                    self.notice_losses();
                    if was_repaired {
                        found = answer(&query, &ShardView::new(state));
                    }
                }
                self.answer(ticket, found);
            }
            Task::Keep(ticket, mut kept) => {
                // The new state may no longer show the loss.
                state.save_unrecovered();
                state.repair.keep(&mut kept);
                self.close_staged();
                self.jobs.push(Job::Keep(ticket, kept));
            }
        }
        running
    }

    /// Runs a mutation and stages its changes.
    fn change(
        &mut self,
        ticket: Ticket,
        durability: Durability,
        run: impl FnOnce(&ShardView<'_>, &mut Minters) -> Done,
    ) {
        self.staged.generation += 1;
        let view = ShardView::new(&self.state);
        match run(&view, &mut self.minters) {
            Ok((outcome, changes)) => {
                self.staged.waiting.push((ticket, durability));
                self.staged.ends_sweep |= outcome.as_ref().is_some_and(ends_sweep);
                self.state.stage(&mut self.staged, changes, &view.into_read_set());
                if let Some(outcome) = outcome {
                    self.completions.push(Completion::Applied(ticket, outcome));
                }
            }
            Err(failure) => self.fail(ticket, failure),
        }
    }

    fn answer(&mut self, ticket: Ticket, found: Result<Found, Damaged>) {
        match found {
            Ok(found) => self.completions.push(Completion::Applied(ticket, Outcome::Query(found))),
            Err(damaged) => self.fail(ticket, damaged.into()),
        }
    }

    fn fail(&mut self, ticket: Ticket, failure: StoreFailure) {
        self.completions.push(Completion::Failed(ticket, failure));
    }

    /// Makes a job of what was staged so far.
    fn close_staged(&mut self) {
        if !self.staged.waiting.is_empty() {
            let next = Staged::new(self.staged.shard, self.staged.generation);
            self.jobs.push(Job::Write(std::mem::replace(&mut self.staged, next)));
        }
    }

    /// Delivers completions before sending jobs to the writer, so that `Applied` precedes `Synced`.
    fn dispatch(&mut self) {
        if !self.completions.is_empty() {
            (self.state.complete)(std::mem::take(&mut self.completions));
        }
        self.close_staged();
        if self.jobs.is_empty() {
            return;
        }
        let jobs = std::mem::take(&mut self.jobs);
        self.state.counters.unwritten.fetch_add(jobs.iter().map(Job::operations).sum(), Relaxed);
        if let Err(SendError(jobs)) = self.writer.send(jobs) {
            // The writer has already reported its failure.
            let failed = |job| match job {
                Job::Keep(ticket, _) => Some(ticket),
                Job::Write(_) => None,
            };
            let gone = || StoreFailure::Broken("the store's writer has stopped".to_owned());
            let failed = jobs.into_iter().filter_map(failed);
            let failed: Vec<_> = failed.map(|ticket| Completion::Failed(ticket, gone())).collect();
            (self.state.complete)(failed);
        }
    }
}

/// A failed store refuses everything, and a read-only one everything but queries.
fn refusal(state: &StoreState, task: &Task) -> Option<StoreFailure> {
    match (state.poison.get(), task) {
        (Some(reason), _) => Some(StoreFailure::Broken(reason.clone())),
        (None, Task::Answer(..)) => None,
        // Coordinators route around it as they do around a full disk.
        (None, _) => {
            let reason = state.missing_refusal()?;
            if let Task::Keep(_, new) = task {
                let stored = state.repair.kept().0.map(|kept| kept.declared.state.version);
                state.is_outdated.fetch_or(Some(new.declared.state.version) > stored, Relaxed);
            }
            Some(StoreFailure::Full(reason))
        }
    }
}

/// Whether a query reads more than one row.
fn is_scan(query: &Query) -> bool {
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

/// The operation to run, or the result of skipping it.
enum Admitted {
    Op(LaneOp),
    Skipped(Effected),
}

/// Enforces the disk and hint limits. At the hint limit marks are dropped, since anti-entropy covers for
/// them. Operations that free space are refused only if they cannot be written at all.
///
/// The low-water mark is checked later, once the changes are known.
fn admit(mut op: LaneOp, view: &ShardView<'_>) -> Result<Admitted, StoreFailure> {
    let state = view.state;
    if let Some(reason) = state.disk_refusal().filter(|_| !state.has_space()) {
        return Err(StoreFailure::Full(reason));
    }
    if op.kind.makes_room() {
        return Ok(Admitted::Op(op));
    }
    let Some(reason) = state.hint_refusal() else { return Ok(Admitted::Op(op)) };
    match &mut op.kind {
        OpKind::Keep { body: HintBody::Full(_), .. }
        | OpKind::Coordinate { as_owner: false, .. }
        | OpKind::Update { as_owner: false, .. } => Err(StoreFailure::Full(reason)),
        OpKind::Keep { body: HintBody::Mark, .. } => {
            state.counters.marks_skipped.fetch_add(1, Relaxed);
            let stamped = view.epoch(op.partition).raised;
            let record = view.object(&op.row)?;
            Ok(Admitted::Skipped(Effected { stamped, ..Effected::holding(record) }))
        }
        OpKind::Coordinate { absent, .. } | OpKind::Update { absent, .. } => {
            state.counters.marks_skipped.fetch_add(absent.len() as u64, Relaxed);
            absent.clear();
            Ok(Admitted::Op(op))
        }
        _ => Ok(Admitted::Op(op)),
    }
}

impl Task {
    /// Whether the task reads many rows. Earlier results are dispatched first.
    fn may_take_long(&self) -> bool {
        match self {
            Self::Answer(_, query) => is_scan(query),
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

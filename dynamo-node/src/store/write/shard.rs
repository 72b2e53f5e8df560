//! A store shard: applies the operations of its partitions one at a time (rule P2).
//!
//! It waits neither for a sync nor, thanks to `deferred`, for a read. Changes go to its overlay, where reads see them at once, and to the writer in
//! batches. A refused operation changes nothing.

use std::sync::atomic::Ordering::Relaxed;
use std::sync::mpsc::{SendError, Sender};
use std::sync::{Arc, RwLockReadGuard};

use dynamo_core::record::Losses;
use dynamo_core::store::op::Minters;
use dynamo_core::store::removal::repair_leaf;
use dynamo_core::store::{
    Change, Found, HintBody, OpKind, Outcome, RowOp, StoreFailure, StoreView, Ticket, WriteResult, answer,
    needs_free_space, quarantine, raise, run, sweep,
};
use dynamo_types::level::Durability;

use super::deferred::Deferred;
use super::staged::{Job, Staged};
use super::task::{INTERNAL, Task, is_scan};
use crate::store::StoreState;
use crate::store::completion::Completion;
use crate::store::engine::RowWrite;
use crate::store::read::budget::{use_of_query, use_of_write};
use crate::store::read::view::ShardView;

pub(crate) struct StoreShard {
    pub(crate) state: Arc<StoreState>,
    pub(crate) writer: Sender<Vec<Job>>,
    pub(crate) deferred: Deferred,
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
    /// Runs the deferred and new tasks that are ready. `running` blocks repairs until all changes have reached the writer.
    pub(crate) fn run<'a>(
        &mut self,
        state: &'a StoreState,
        mut running: RwLockReadGuard<'a, ()>,
        tasks: Vec<Task>,
    ) {
        self.notice_losses();
        self.staged.reserve(tasks.iter().filter(|task| matches!(task, Task::Run(..))).count());
        let mut waiting = self.deferred.take().into_iter();
        let mut tasks = tasks.into_iter();
        while let Some(task) = waiting
            .find_map(|entry| self.deferred.retry(entry))
            .or_else(|| tasks.find_map(|task| self.admit_task(task)))
        {
            if self.completions.len() >= COMPLETIONS_MAX || task.may_take_long() {
                self.dispatch();
            }
            match refusal(state, &task) {
                Some(_) if task.ticket() == INTERNAL => {}
                Some(failure) => self.fail(task.ticket(), failure),
                None => running = self.work_on(state, task, running),
            }
        }
        self.dispatch();
    }

    fn admit_task(&mut self, task: Task) -> Option<Task> {
        if lacks_memory(&self.state, &task) {
            self.fail(task.ticket(), StoreFailure::NoMemory);
            return None;
        }
        self.deferred.admit(task)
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
                let durability = op.durability;
                let partition = op.partition;
                let frees_space = op.kind.frees_space();
                let reports_losses_only = matches!(op.kind, OpKind::MergeEncoded { .. });
                self.change(ticket, durability, |view, minters| {
                    let charge = use_of_write(&op);
                    let minter_before = minters.get(&partition).copied();
                    let (mut write_result, changes) = match admit(op, view)? {
                        Admitted::Op(op) => run(op, view, minters)?,
                        Admitted::Skipped(write_result) => (write_result, Vec::new()),
                    };
                    if let Some(reason) = state.disk_refusal()
                        && !frees_space
                        && needs_free_space(&changes, view)
                    {
                        minters.remove(&partition);
                        return Err(StoreFailure::Full(reason));
                    }
                    if let Some(charge) = charge
                        && let Err(failure) = state.charge_write(charge, &mut write_result)
                    {
                        // Nobody has seen the dot. A new actor for each refusal would grow the partition's clocks.
                        minters.remove(&partition);
                        if let Some(minter) = minter_before {
                            minters.insert(partition, minter);
                        }
                        return Err(failure);
                    }
                    let is_reported = !reports_losses_only
                        || write_result.losses != Losses::default()
                        || write_result.outranked_by.is_some();
                    Ok((is_reported.then_some(Outcome::Row(write_result)), changes))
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
                    .map(|(progress, changes)| (Some(Outcome::QuarantineProgress(progress)), changes))
            }),
            Task::DeleteQuarantined(ticket, row) => {
                let forget = Change::QuarantineEntry { row, entry: None };
                self.change(ticket, synced, |_, _| Ok((None, vec![forget])));
            }
            Task::RepairLeaf(ticket, _, leaf) => self.change(ticket, synced, |view, _| {
                repair_leaf(leaf, view)
                    .map(|(was_wrong, changes)| (Some(Outcome::LeafRepaired(was_wrong)), changes))
            }),
            Task::Barrier(ticket, _) => self.change(ticket, synced, |_, _| Ok((None, Vec::new()))),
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
                let charged = found.map_err(Into::into).and_then(|found| state.charge_read(&query, found));
                self.answer(ticket, charged);
            }
            Task::Keep(ticket, mut persisted) => {
                // The new state may no longer show the loss.
                state.save_unrecovered();
                state.repair.keep(&mut persisted);
                self.close_staged();
                self.jobs.push(Job::Keep(ticket, persisted));
            }
            Task::BuildKeys(done) => {
                if state.build_keys(self.staged.shard, |rows| self.write_internal(rows)) {
                    _ = done.send(());
                }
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

    fn write_internal(&mut self, rows: Vec<RowWrite>) {
        if !rows.is_empty() {
            self.staged.generation += 1;
            self.staged.waiting.push((INTERNAL, Durability::Buffered));
            self.staged.rows.extend(rows);
            self.dispatch();
        }
    }

    fn answer(&mut self, ticket: Ticket, found: Result<Found, StoreFailure>) {
        match found {
            Ok(found) => self.completions.push(Completion::Applied(ticket, Outcome::Query(found))),
            Err(failure) => self.fail(ticket, failure),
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

/// Whether a read is sure to be refused, so that loading its record would be wasted.
fn lacks_memory(state: &StoreState, task: &Task) -> bool {
    let (Task::Answer(_, query), Some(memory)) = (task, state.memory.get()) else { return false };
    use_of_query(query).is_some_and(|(purpose, row)| memory.still_refuses(purpose, row))
}

/// A failed store refuses everything, and a read-only one everything but queries.
fn refusal(state: &StoreState, task: &Task) -> Option<StoreFailure> {
    match (state.poison.get(), task) {
        (Some(reason), _) => Some(StoreFailure::Broken(reason.clone())),
        (None, Task::Answer(..)) => lacks_memory(state, task).then_some(StoreFailure::NoMemory),
        // Coordinators route around it as they do around a full disk.
        (None, _) => {
            let reason = state.missing_refusal()?;
            if let Task::Keep(_, new) = task {
                let stored = state.repair.persisted().0.map(|persisted| persisted.metadata.state.version);
                state.is_outdated.fetch_or(Some(new.metadata.state.version) > stored, Relaxed);
            }
            Some(StoreFailure::Full(reason))
        }
    }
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
    Op(RowOp),
    Skipped(WriteResult),
}

/// Enforces the disk and hint limits. At the hint limit marks are dropped, since anti-entropy covers for
/// them. Operations that free space are refused only if they cannot be written at all.
///
/// The low-water mark is checked later, once the changes are known.
fn admit(mut op: RowOp, view: &ShardView<'_>) -> Result<Admitted, StoreFailure> {
    let state = view.state;
    if let Some(reason) = state.disk_refusal()
        && !state.has_space()
    {
        return Err(StoreFailure::Full(reason));
    }
    if op.kind.frees_space() {
        return Ok(Admitted::Op(op));
    }
    let Some(reason) = state.hint_refusal() else { return Ok(Admitted::Op(op)) };
    match &mut op.kind {
        OpKind::StoreHint { body: HintBody::Full(_), .. }
        | OpKind::Coordinate { as_owner: false, .. }
        | OpKind::Update { as_owner: false, .. } => Err(StoreFailure::Full(reason)),
        OpKind::StoreHint { body: HintBody::Mark, .. } => {
            state.counters.marks_skipped.fetch_add(1, Relaxed);
            let purge_epoch = view.epoch(op.partition).raised;
            let record = view.object(&op.row)?;
            Ok(Admitted::Skipped(WriteResult { purge_epoch, ..WriteResult::holding(record) }))
        }
        OpKind::Coordinate { absent, .. } | OpKind::Update { absent, .. } => {
            state.counters.marks_skipped.fetch_add(absent.len() as u64, Relaxed);
            absent.clear();
            Ok(Admitted::Op(op))
        }
        _ => Ok(Admitted::Op(op)),
    }
}

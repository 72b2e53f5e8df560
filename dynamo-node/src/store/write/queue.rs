//! A shard's task queue, and the choice of thread to run it.
//!
//! Waking a thread costs as much as several writes, and the writer wakes for every write anyway. So on a small machine it
//! runs queued writes itself before it commits. The shard's thread takes reads, long tasks and bulk writes. It also takes client
//! writes during a slow sync, so that the other replicas can form their quorum. On a larger machine it takes everything.

use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use dynamo_core::store::OpKind;

use super::shard::StoreShard;
use super::task::Task;
use crate::store::StoreState;

/// From this many tasks or value bytes, the shard's thread runs them.
const TASKS_MAX: usize = 64;
const VALUE_BYTES_MAX: usize = 256 * 1024;

/// The longest that a client's write waits for a sync which was expected to be quick.
const WAIT_MAX: Duration = Duration::from_millis(10);

/// When the writer will next run queued tasks.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) enum WriterTurn {
    /// Before its next commit.
    #[default]
    Next,
    /// After a group commit that should be quick.
    Soon,
    /// After a commit.
    Later,
    /// It has stopped, or runs no tasks.
    Never,
}

/// A shard and its pending tasks.
pub(crate) struct TaskQueue {
    waiting: Mutex<Waiting>,
    called: Condvar,
    /// Locked before tasks are taken, which keeps their order. `None` once the thread has ended.
    shard: Mutex<Option<StoreShard>>,
}

#[derive(Default)]
struct Waiting {
    tasks: Vec<Task>,
    value_bytes: usize,
    writer_turn: WriterTurn,
    /// Whether the shard's thread should run the tasks.
    is_called: bool,
    /// When the shard's thread takes over from the writer.
    due: Option<Instant>,
    watch: Watch,
    is_closed: bool,
}

/// Whether the shard's thread polls for deadlines. Under load it does, to avoid a wakeup per batch.
#[derive(Clone, Copy, PartialEq, Eq, Default)]
enum Watch {
    /// It has to be woken.
    Asleep,
    /// It polls once more.
    #[default]
    Ending,
    /// A deadline was set since the last poll.
    Busy,
}

impl Waiting {
    fn take(&mut self) -> Vec<Task> {
        self.value_bytes = 0;
        self.is_called = false;
        self.due = None;
        std::mem::take(&mut self.tasks)
    }
}

impl TaskQueue {
    pub(crate) fn new(shard: StoreShard) -> Self {
        let writer_turn =
            if shard.state.config.applies_in_writer() { WriterTurn::Next } else { WriterTurn::Never };
        let waiting = Mutex::new(Waiting { writer_turn, ..Waiting::default() });
        Self { waiting, called: Condvar::new(), shard: Mutex::new(Some(shard)) }
    }

    /// Queues tasks. Returns whether the writer must be woken.
    pub(crate) fn add(&self, mut tasks: Vec<Task>) -> bool {
        let mut are_writes = true;
        let mut mints = false;
        let mut value_bytes = 0;
        for task in &tasks {
            let Task::Run(_, op) = task else {
                are_writes = false;
                break;
            };
            mints |=
                matches!(op.kind, OpKind::Coordinate { .. } | OpKind::Update { .. } | OpKind::Vote { .. });
            value_bytes += op.kind.value_bytes();
        }
        let mut waiting = self.waiting();
        let are_first = waiting.tasks.is_empty();
        if are_first {
            waiting.tasks = tasks;
        } else {
            waiting.tasks.append(&mut tasks);
        }
        waiting.value_bytes += value_bytes;
        let are_few = waiting.tasks.len() < TASKS_MAX && waiting.value_bytes < VALUE_BYTES_MAX;
        match waiting.writer_turn {
            _ if !are_writes || !are_few => self.call(waiting),
            WriterTurn::Next => return are_first,
            WriterTurn::Soon | WriterTurn::Later if !mints => {}
            WriterTurn::Soon => {
                waiting.due.get_or_insert_with(|| Instant::now() + WAIT_MAX);
                if std::mem::replace(&mut waiting.watch, Watch::Busy) == Watch::Asleep {
                    self.called.notify_one();
                }
            }
            WriterTurn::Later | WriterTurn::Never => self.call(waiting),
        }
        false
    }

    /// Runs queued writes on the writer's thread, and announces its next turn.
    pub(crate) fn run_in_writer(&self, state: &StoreState, turn: WriterTurn) {
        // Must not block: the shard's thread and the repair thread may be waiting for the writer.
        let mut shard = self.shard.try_lock().ok();
        let running = state.repair.try_running();
        let mut waiting = self.waiting();
        waiting.writer_turn = turn;
        if waiting.tasks.is_empty() {
            return;
        }
        // Deferred tasks may be long, or wait for a repair.
        let shard = shard.as_deref_mut().and_then(Option::as_mut).filter(|shard| shard.deferred.is_empty());
        match shard.zip(running) {
            Some((shard, running)) if !waiting.is_called && turn != WriterTurn::Never => {
                let tasks = waiting.take();
                drop(waiting);
                shard.run(state, running, tasks);
            }
            _ => self.call(waiting),
        }
    }

    /// Called by the writer after a commit. Returns whether tasks are waiting for it.
    pub(crate) fn await_writer(&self) -> bool {
        let mut waiting = self.waiting();
        waiting.writer_turn = WriterTurn::Next;
        !waiting.tasks.is_empty() && !waiting.is_called
    }

    /// Runs the shard's thread until the queue is closed and empty.
    pub(crate) fn work(&self, state: &StoreState) {
        let _ending = Ending(self);
        let mut is_open = true;
        let mut is_reading = false;
        while is_open || is_reading {
            is_open = self.await_call(is_reading);
            if let Some(shard) = &mut *self.shard.lock().unwrap_or_else(PoisonError::into_inner) {
                let running = state.repair.running();
                let tasks = self.waiting().take();
                shard.run(state, running, tasks);
                is_reading = !shard.deferred.is_empty();
            }
        }
    }

    /// Has the shard's thread look at its deferred tasks.
    pub(crate) fn wake(&self) {
        self.call(self.waiting());
    }

    /// Stops the thread after the queued tasks.
    pub(crate) fn close(&self) {
        let mut waiting = self.waiting();
        waiting.is_closed = true;
        self.call(waiting);
    }

    /// Waits for work. Returns `false` once closed, when it waits only for reads.
    fn await_call(&self, is_reading: bool) -> bool {
        let mut waiting = self.waiting();
        while !waiting.is_called && (is_reading || !waiting.is_closed) {
            let left = waiting.due.map(|due| due.saturating_duration_since(Instant::now()));
            if left == Some(Duration::ZERO) {
                if waiting.writer_turn == WriterTurn::Soon {
                    waiting.writer_turn = WriterTurn::Later;
                }
                break;
            }
            let limit = left.or((waiting.watch == Watch::Busy).then_some(WAIT_MAX));
            waiting.watch = if limit.is_some() { Watch::Ending } else { Watch::Asleep };
            waiting = match limit {
                Some(limit) => {
                    self.called.wait_timeout(waiting, limit).unwrap_or_else(PoisonError::into_inner).0
                }
                None => self.called.wait(waiting).unwrap_or_else(PoisonError::into_inner),
            };
        }
        waiting.watch = Watch::Ending;
        !waiting.is_closed
    }

    fn call(&self, mut waiting: MutexGuard<'_, Waiting>) {
        let was_called = std::mem::replace(&mut waiting.is_called, true);
        drop(waiting);
        if !was_called {
            self.called.notify_one();
        }
    }

    fn waiting(&self) -> MutexGuard<'_, Waiting> {
        // Nothing in here panics halfway through a change.
        self.waiting.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Drops the shard when its thread ends, even by a panic. The writer stops after the last shard.
struct Ending<'a>(&'a TaskQueue);

impl Drop for Ending<'_> {
    fn drop(&mut self) {
        self.0.shard.lock().unwrap_or_else(PoisonError::into_inner).take();
    }
}

//! Backlog: the tasks that wait for a lane, and which thread runs them.
//!
//! Waking a thread costs as much as a handful of writes, and the writer is woken for each write anyway. So the writer runs a lane's
//! writes itself, before it commits. The lane's own thread runs what should not wait for that: reads, long work, many or large writes,
//! and a client's write while a sync is slow, since the other replicas can make its quorum meanwhile.

use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use dynamo_core::store::OpKind;

use super::Inner;
use super::lane::{Lane, Task};

/// From so many tasks on, or so many bytes of values, they are worth a thread that works beside the writer.
const TASKS_MAX: usize = 64;
const VALUE_BYTES_MAX: usize = 256 * 1024;

/// The longest that a client's write waits for a sync which was expected to be quick.
const PATIENCE: Duration = Duration::from_millis(10);

/// When the writer next runs what waits.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(super) enum WriterComes {
    /// Before it goes to the disk.
    #[default]
    Next,
    /// After a commit that should be quick, and that many writes share.
    Soon,
    /// After a commit.
    Later,
    /// It has ended.
    Never,
}

/// One lane, and what waits for it.
pub(super) struct Backlog {
    waiting: Mutex<Waiting>,
    called: Condvar,
    /// Locked before tasks are taken, which keeps their order. `None` once the thread has ended.
    lane: Mutex<Option<Lane>>,
}

#[derive(Default)]
struct Waiting {
    tasks: Vec<Task>,
    value_bytes: usize,
    writer_comes: WriterComes,
    /// Whether the thread is to run the tasks.
    is_called: bool,
    /// When it runs them unless the writer has.
    due: Option<Instant>,
    watch: Watch,
    is_closed: bool,
}

/// Whether the thread looks at what is due by itself. Under load it does, so that it need not be woken for each batch.
#[derive(Clone, Copy, PartialEq, Eq, Default)]
enum Watch {
    /// It has to be woken.
    Asleep,
    /// It looks once more.
    #[default]
    Ending,
    /// Something became due since it last looked.
    Busy,
}

impl Waiting {
    fn take(&mut self) -> Vec<Task> {
        (self.value_bytes, self.is_called, self.due) = (0, false, None);
        std::mem::take(&mut self.tasks)
    }
}

impl Backlog {
    pub(super) fn new(lane: Lane) -> Self {
        Self { waiting: Mutex::default(), called: Condvar::new(), lane: Mutex::new(Some(lane)) }
    }

    /// Queues tasks. `true`: the writer has to be woken for them.
    pub(super) fn add(&self, mut tasks: Vec<Task>) -> bool {
        let (mut are_writes, mut mints, mut value_bytes) = (true, false, 0);
        for task in &tasks {
            let Task::Run(_, op) = task else {
                are_writes = false;
                break;
            };
            mints |= matches!(op.kind, OpKind::Coordinate { .. });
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
        match waiting.writer_comes {
            _ if !are_writes || !are_few => self.call(waiting),
            WriterComes::Next => return are_first,
            WriterComes::Soon | WriterComes::Later if !mints => {}
            WriterComes::Soon => {
                waiting.due.get_or_insert_with(|| Instant::now() + PATIENCE);
                if std::mem::replace(&mut waiting.watch, Watch::Busy) == Watch::Asleep {
                    self.called.notify_one();
                }
            }
            WriterComes::Later | WriterComes::Never => self.call(waiting),
        }
        false
    }

    /// For the writer before it goes to the disk: runs the writes that wait, and says when it will next.
    pub(super) fn run_in_writer(&self, inner: &Inner, comes: WriterComes) {
        // The writer must not wait for either: the lane's thread and whoever mends may be waiting for the writer.
        let (mut lane, at_work) = (self.lane.try_lock().ok(), inner.mending.try_at_work());
        let mut waiting = self.waiting();
        waiting.writer_comes = comes;
        if waiting.tasks.is_empty() {
            return;
        }
        match lane.as_deref_mut().and_then(Option::as_mut).zip(at_work) {
            Some((lane, at_work)) if !waiting.is_called && comes != WriterComes::Never => {
                let tasks = waiting.take();
                drop(waiting);
                lane.run(inner, at_work, tasks);
            }
            _ => self.call(waiting),
        }
    }

    /// For the writer when it is back from the disk. `true`: something waits for it.
    pub(super) fn await_writer(&self) -> bool {
        let mut waiting = self.waiting();
        waiting.writer_comes = WriterComes::Next;
        !waiting.tasks.is_empty() && !waiting.is_called
    }

    /// The lane's thread: works until the backlog is closed and empty.
    pub(super) fn work(&self, inner: &Inner) {
        let _ending = Ending(self);
        let mut is_open = true;
        while is_open {
            is_open = self.await_call();
            if let Some(lane) = &mut *self.lane.lock().unwrap_or_else(PoisonError::into_inner) {
                let at_work = inner.mending.at_work();
                let tasks = self.waiting().take();
                lane.run(inner, at_work, tasks);
            }
        }
    }

    /// Nothing is added any more.
    pub(super) fn close(&self) {
        let mut waiting = self.waiting();
        waiting.is_closed = true;
        self.call(waiting);
    }

    /// Waits until there is work for the thread; `false`: it is the last.
    fn await_call(&self) -> bool {
        let mut waiting = self.waiting();
        while !waiting.is_called && !waiting.is_closed {
            let left = waiting.due.map(|due| due.saturating_duration_since(Instant::now()));
            if left == Some(Duration::ZERO) {
                if waiting.writer_comes == WriterComes::Soon {
                    waiting.writer_comes = WriterComes::Later;
                }
                break;
            }
            let limit = left.or((waiting.watch == Watch::Busy).then_some(PATIENCE));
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

/// Drops the lane when its thread ends, by a panic too: the writer ends with the last lane.
struct Ending<'a>(&'a Backlog);

impl Drop for Ending<'_> {
    fn drop(&mut self) {
        self.0.lane.lock().unwrap_or_else(PoisonError::into_inner).take();
    }
}

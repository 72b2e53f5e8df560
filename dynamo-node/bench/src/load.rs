//! Generates closed-loop or fixed-rate load, and records latencies.
//!
//! In a closed loop, each worker starts an operation when its previous one ends. At a fixed rate, the next free
//! worker takes the next operation, and latency counts from when that was due, to avoid coordinated omission.
//! An operation is measured if it begins in the window, however late it ends.

use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use futures_util::future::try_join_all;
use tokio::time::{Instant, sleep_until, timeout};

use crate::BoxError;
use crate::cost::Cost;
use crate::data::Values;
use crate::system::{System, WorkerSession};
use crate::workload::{Cell, Operation, Worker};

/// An operation that takes longer has failed.
const TIMEOUT: Duration = Duration::from_secs(20);

const WARM_UP_MAX: Duration = Duration::from_millis(500);

/// The measurements of one system in one round.
#[derive(Debug, Clone, Default)]
pub(crate) struct Turn {
    pub(crate) done: OperationStats,
    /// The measured successes of each worker.
    pub(crate) successes: Vec<usize>,
    pub(crate) took: Duration,
    /// The usage of all servers, including the warm-up.
    pub(crate) used: Cost,
}

/// The operation counts and latencies of a turn.
#[derive(Debug, Clone, Default)]
pub(crate) struct OperationStats {
    /// Successful operations, including the warm-up. `puts` counts the writes among them.
    pub(crate) operations: usize,
    pub(crate) puts: u64,
    /// The latencies after the warm-up, including those of failures. [`Self::add`] sorts them.
    pub(crate) latencies: Vec<Duration>,
    /// Failures after the warm-up.
    pub(crate) failed: usize,
    /// Compare-and-swap conflicts after the warm-up.
    pub(crate) conflicts: u64,
    /// The message of the first failure.
    pub(crate) first_error: Option<String>,
}

/// When the operations of a turn begin.
struct Schedule {
    start: Instant,
    /// The end of the warm-up.
    from: Instant,
    to: Instant,
    /// Operations per second, or `None` in a closed loop.
    rate: Option<u32>,
    taken: AtomicU64,
}

impl Schedule {
    fn new(start: Instant, duration: Duration, rate: Option<u32>) -> Self {
        let from = start + WARM_UP_MAX.min(duration / 4);
        Self { start, from, to: from + duration, rate, taken: AtomicU64::new(0) }
    }

    fn next_due(&self) -> Option<Instant> {
        let at_rate = |rate| self.start + Duration::from_secs(self.taken.fetch_add(1, Relaxed)) / rate;
        Some(self.rate.map_or_else(Instant::now, at_rate)).filter(|due| *due < self.to)
    }
}

/// Runs until every operation has ended. `turn` seeds the keys.
pub(crate) async fn run(
    system: &mut System,
    cell: Cell,
    turn: u32,
    duration: Duration,
    rate: Option<u32>,
) -> Result<Turn, BoxError> {
    let values = Values::new(usize::try_from(cell.value_bytes)?);
    let sessions = system.take_sessions(cell.in_flight).await?;
    let (before, schedule) = (system.cost(), Arc::new(Schedule::new(Instant::now(), duration, rate)));
    let workers = (0..).zip(sessions).map(|(number, session)| {
        tokio::spawn(work(session, Worker::new(cell, turn, number), values.clone(), Arc::clone(&schedule)))
    });
    let (mut done, mut sessions, mut successes) = (OperationStats::default(), Vec::new(), Vec::new());
    for (session, stats) in try_join_all(workers).await? {
        sessions.push(session);
        successes.push(stats.successes());
        done.add(stats);
    }
    system.return_sessions(sessions);
    Ok(Turn { done, successes, took: duration, used: system.cost().since(before) })
}

async fn work(
    mut session: WorkerSession,
    mut worker: Worker,
    values: Values,
    schedule: Arc<Schedule>,
) -> (WorkerSession, OperationStats) {
    let mut done = OperationStats::default();
    while let Some(due) = schedule.next_due() {
        // Even an expired timer may wait for the next millisecond.
        if due > Instant::now() {
            sleep_until(due).await;
        }
        let (operation, is_measured) = (worker.next(), due >= schedule.from);
        let value = values.get((schedule.to - due).subsec_nanos() as usize);
        let error = loop {
            if schedule.to.elapsed() > TIMEOUT {
                break Some(format!("no client was free within {TIMEOUT:?}"));
            }
            match timeout(TIMEOUT, session.execute(&operation, &value)).await {
                Ok(Ok(true)) => break None,
                // A retry after the window would meet less competition.
                Ok(Ok(false)) if Instant::now() > schedule.to => return (session, done),
                Ok(Ok(false)) => done.conflicts += u64::from(is_measured),
                Ok(Err(error)) => break Some(error.to_string()),
                Err(_) => break Some(format!("no answer within {TIMEOUT:?}")),
            }
        };
        if error.is_none() {
            done.operations += 1;
            done.puts += u64::from(!matches!(operation, Operation::Get { .. }));
        }
        if is_measured {
            done.latencies.push(due.elapsed());
            done.failed += usize::from(error.is_some());
            done.first_error = done.first_error.or(error);
        }
    }
    (session, done)
}

impl OperationStats {
    /// Successes after the warm-up.
    pub(crate) fn successes(&self) -> usize {
        self.latencies.len() - self.failed
    }

    /// The latency at this quantile, in milliseconds.
    pub(crate) fn ms_at(&self, per_mille: usize) -> f64 {
        let latency = self.latencies.get(self.latencies.len() * per_mille / 1000);
        latency.map_or(f64::NAN, |latency| latency.as_secs_f64() * 1000.0)
    }

    pub(crate) fn add(&mut self, other: Self) {
        self.latencies.extend(other.latencies);
        self.latencies.sort();
        self.operations += other.operations;
        self.puts += other.puts;
        self.failed += other.failed;
        self.conflicts += other.conflicts;
        self.first_error = self.first_error.take().or(other.first_error);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn workers_that_fall_behind_still_get_every_operation_with_its_due_time() {
        let second = Duration::from_secs(1);
        let schedule = Schedule::new(Instant::now() - 5 * second, 2 * second, Some(2));
        let due = std::iter::from_fn(|| schedule.next_due()).map(|due| (due - schedule.start).as_millis());
        assert_eq!(due.collect::<Vec<_>>(), [0, 500, 1000, 1500, 2000]);
    }
}

//! Generates closed-loop or fixed-rate load, and records latencies.
//!
//! In a closed loop, each worker starts an operation when its previous one ends. At a fixed rate, the next free
//! worker takes the next operation, and latency counts from when that was due, to avoid coordinated omission.
//! An operation is measured if it begins in the window, however late it ends.

use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, SystemTime};

use futures_util::future::try_join_all;
use tokio::time::{Instant, sleep_until, timeout};

use crate::BoxError;
use crate::cost::Cost;
use crate::data::Values;
use crate::system::{System, WorkerSession};
use crate::workload::{Cell, Operation, Worker};

/// An operation that takes longer has failed.
const TIMEOUT: Duration = Duration::from_secs(20);

/// A request that takes longer is part of a stall.
pub(crate) const SLOW: Duration = Duration::from_millis(50);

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
    /// The same, separately.
    pub(crate) get_latencies: Vec<Duration>,
    pub(crate) put_latencies: Vec<Duration>,
    pub(crate) slow: Vec<SlowRequest>,
    /// Failures after the warm-up.
    pub(crate) failed: usize,
    /// Compare-and-swap conflicts after the warm-up.
    pub(crate) conflicts: u64,
    /// The message of the first failure.
    pub(crate) first_error: Option<String>,
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct SlowRequest {
    /// By the system's clock, so that it compares with the times of other processes.
    pub(crate) due: SystemTime,
    pub(crate) latency: Duration,
    pub(crate) is_get: bool,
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
    let before = system.cost();
    let schedule = Arc::new(Schedule::new(Instant::now(), duration, rate));
    let workers = (0..).zip(sessions).map(|(number, session)| {
        tokio::spawn(work(session, Worker::new(cell, turn, number), values.clone(), Arc::clone(&schedule)))
    });
    let mut done = OperationStats::default();
    let mut sessions = Vec::new();
    let mut successes = Vec::new();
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
        let operation = worker.next();
        let is_measured = due >= schedule.from;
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
        let is_get = matches!(operation, Operation::Get { .. });
        if error.is_none() {
            done.operations += 1;
            done.puts += u64::from(!is_get);
        }
        if is_measured {
            done.record(due.elapsed(), is_get);
            done.failed += usize::from(error.is_some());
            done.first_error = done.first_error.or(error);
        }
    }
    (session, done)
}

impl OperationStats {
    /// Notes the latency of an operation that has just ended.
    fn record(&mut self, latency: Duration, is_get: bool) {
        self.latencies.push(latency);
        let of_kind = if is_get { &mut self.get_latencies } else { &mut self.put_latencies };
        of_kind.push(latency);
        if latency > SLOW {
            self.slow.push(SlowRequest { due: SystemTime::now() - latency, latency, is_get });
        }
    }

    /// Successes after the warm-up.
    pub(crate) fn successes(&self) -> usize {
        self.latencies.len() - self.failed
    }

    /// The latency at this quantile, in milliseconds.
    pub(crate) fn ms_at(&self, per_mille: usize) -> f64 {
        ms_at(&self.latencies, per_mille)
    }

    pub(crate) fn get_ms_at(&self, per_mille: usize) -> f64 {
        ms_at(&self.get_latencies, per_mille)
    }

    pub(crate) fn put_ms_at(&self, per_mille: usize) -> f64 {
        ms_at(&self.put_latencies, per_mille)
    }

    pub(crate) fn add(&mut self, other: Self) {
        for (all, more) in [
            (&mut self.latencies, other.latencies),
            (&mut self.get_latencies, other.get_latencies),
            (&mut self.put_latencies, other.put_latencies),
        ] {
            all.extend(more);
            all.sort();
        }
        self.slow.extend(other.slow);
        self.operations += other.operations;
        self.puts += other.puts;
        self.failed += other.failed;
        self.conflicts += other.conflicts;
        self.first_error = self.first_error.take().or(other.first_error);
    }
}

/// At 1,000, the longest.
fn ms_at(sorted: &[Duration], per_mille: usize) -> f64 {
    let latency = sorted.get(sorted.len() * per_mille / 1000).or(sorted.last());
    latency.map_or(f64::NAN, |latency| latency.as_secs_f64() * 1000.0)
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

//! Runs the load: a closed loop of workers, or an open loop at a fixed rate.
//!
//! In an open loop, latency is measured from the scheduled start even if all workers were busy. This avoids
//! coordinated omission.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread;
use std::time::Instant;

use bytes::Bytes;
use dynamo_client::{Client, GetOptions, PutOptions};
use dynamo_types::context::Context;
use dynamo_types::key::Value;
use dynamo_types::wire::client::Got;
use tokio::sync::Semaphore;
use tokio::task::JoinSet;

use super::measure::Recorder;
use super::own;
use super::random::{KeySampler, Rng, Sizes};
use crate::prelude::*;

/// With this many operations outstanding, the run stops because the cluster cannot sustain the rate.
const BACKLOG_MAX: u64 = 200_000;

/// The pacer's longest sleep, so that it notices a stop request promptly.
const SLEEP_MAX: Duration = Duration::from_millis(20);

/// The workload's parameters and the state shared by its workers.
pub(super) struct Load {
    pub(super) client: Client,
    pub(super) bucket: Name,
    pub(super) prefix: Bytes,
    pub(super) sampler: KeySampler,
    pub(super) sizes: Sizes,
    pub(super) reads_percent: u64,
    pub(super) seed: u64,
    pub(super) get: GetOptions,
    pub(super) put: PutOptions,
    /// The last known context of each key that may be overwritten.
    pub(super) contexts: Mutex<BTreeMap<u64, Context>>,
    /// Writes that created siblings, because two workers wrote the same key concurrently.
    pub(super) siblings: AtomicU64,
    /// Writes that had to read first, because no context was cached.
    pub(super) read_first: AtomicU64,
    /// Keys found so far to hold application data.
    pub(super) foreign_keys: Mutex<BTreeSet<u64>>,
    pub(super) is_over: AtomicBool,
}

/// The pacing and length of a run.
#[derive(Debug, Clone, Copy)]
pub(super) struct Schedule {
    pub(super) concurrency: u32,
    /// Operations per second; `None` for a closed loop.
    pub(super) per_second: Option<f64>,
    pub(super) warm_up: Duration,
    /// Run time after the warm-up; `None` runs until `count` is reached.
    pub(super) duration: Option<Duration>,
    /// Number of operations after the warm-up.
    pub(super) count: Option<u64>,
}

impl Load {
    pub(super) fn key(&self, number: u64) -> Result<Key, Problem> {
        let mut bytes = self.prefix.to_vec();
        bytes.extend(number.to_string().bytes());
        Key::new(bytes).map_err(|error| Problem::usage(error.to_string()))
    }

    /// Checks a key for application data before anything is written.
    pub(super) async fn check_ownership(&self, number: u64) -> Result<(), Problem> {
        let got = self.client.get(&self.bucket, &self.key(number)?, &self.get).await?;
        if !self.is_foreign(number, &got) {
            self.cache_context(number, Some(got.context));
        }
        Ok(())
    }

    /// Whether the key holds application data. If so, it is recorded in `foreign_keys`.
    fn is_foreign(&self, number: u64, got: &Got) -> bool {
        let shortest = usize::try_from(*self.sizes.0.start()).unwrap_or(usize::MAX);
        let is_foreign = own::is_foreign(got, shortest);
        if is_foreign {
            self.foreign_keys.lock().unwrap_or_else(PoisonError::into_inner).insert(number);
        }
        is_foreign
    }

    /// The number of keys known to hold application data, and the first of them.
    pub(super) fn foreign_keys(&self) -> Option<(usize, Key)> {
        let foreign_keys = self.foreign_keys.lock().unwrap_or_else(PoisonError::into_inner);
        let first = self.key(*foreign_keys.first()?).ok()?;
        Some((foreign_keys.len(), first))
    }

    /// Writes a key for the first time.
    pub(super) async fn fill(&self, number: u64) -> Result<(), Problem> {
        let mut rng = Rng::of(!self.seed, number);
        self.write(number, self.value(&mut rng)).await
    }

    /// Deletes a key, unless it is absent or holds application data.
    pub(super) async fn clean(&self, number: u64) -> Result<(), Problem> {
        let key = self.key(number)?;
        let got = self.client.get(&self.bucket, &key, &self.get).await?;
        if got.siblings.iter().all(|sibling| sibling.value.is_none()) || self.is_foreign(number, &got) {
            return Ok(());
        }
        let options = PutOptions { context: Some(got.context), time_to_live: None, ..self.put };
        self.client.overwrite(&self.bucket, &key, None, &options).await?;
        Ok(())
    }

    /// Runs one operation. Returns whether it was a read, and its result.
    async fn operate(&self, operation: u64) -> (bool, Result<(), Problem>) {
        let mut rng = Rng::of(self.seed, operation);
        let is_read = rng.below(100) < self.reads_percent;
        let number = self.sampler.choose(operation, &mut rng);
        let result =
            if is_read { self.read(number).await } else { self.write(number, self.value(&mut rng)).await };
        (is_read, result)
    }

    fn value(&self, rng: &mut Rng) -> Value {
        let length = usize::try_from(rng.length(&self.sizes)).unwrap_or(usize::MAX);
        Value::from(own::value(length, rng))
    }

    async fn read(&self, number: u64) -> Result<(), Problem> {
        let key = self.key(number)?;
        let got = self.client.get(&self.bucket, &key, &self.get).await?;
        // Without a cached context, a write reads the key first and so detects application data.
        let may_be_written = self.reads_percent < 100 && !self.is_foreign(number, &got);
        self.cache_context(number, may_be_written.then_some(got.context));
        Ok(())
    }

    /// Writes with the last known context, as an application would. If the key holds application data, stops
    /// the run instead.
    async fn write(&self, number: u64, value: Value) -> Result<(), Problem> {
        let key = self.key(number)?;
        let context = if let Some(context) = self.cached_context(number) {
            context
        } else {
            self.read_first.fetch_add(1, Relaxed);
            let got = self.client.get(&self.bucket, &key, &self.get).await?;
            if self.is_foreign(number, &got) {
                self.is_over.store(true, Relaxed);
                return Err(own::refused(&key.to_string(), 1));
            }
            got.context
        };
        let options = PutOptions { context: Some(context), ..self.put.clone() };
        let written = self.client.overwrite(&self.bucket, &key, Some(value), &options).await;
        // After a failure the key's state is unknown, so the next write has to read first.
        self.cache_context(number, written.as_ref().ok().and_then(|written| written.context.clone()));
        self.siblings.fetch_add(u64::from(written?.siblings > 1), Relaxed);
        Ok(())
    }

    fn cached_context(&self, number: u64) -> Option<Context> {
        self.contexts.lock().unwrap_or_else(PoisonError::into_inner).get(&number).cloned()
    }

    fn cache_context(&self, number: u64, context: Option<Context>) {
        let mut contexts = self.contexts.lock().unwrap_or_else(PoisonError::into_inner);
        match context {
            Some(context) => contexts.insert(number, context),
            None => contexts.remove(&number),
        };
    }
}

#[derive(Debug, Clone, Copy, Default)]
pub(super) struct RunOutcome {
    /// From the end of the warm-up to the end of the last measured operation.
    pub(super) elapsed: Duration,
    /// The longest time that an operation waited for a worker after its scheduled start.
    pub(super) late_max_us: u64,
    /// Whether the run stopped because the cluster could not sustain the rate.
    pub(super) is_overloaded: bool,
    pub(super) is_interrupted: bool,
}

/// Runs the load to its end, or until [`Load::is_over`] is set.
pub(super) async fn run(load: Arc<Load>, schedule: Schedule, recorder: Arc<Recorder>) -> RunOutcome {
    let began = Instant::now();
    let measure_from = began + schedule.warm_up;
    let workers = Semaphore::new(schedule.concurrency as usize);
    let counters = Counters::default();
    let run = Arc::new(Run { load, recorder, schedule, began, measure_from, workers, counters });
    let (mut tasks, is_overloaded) = if let Some(per_second) = schedule.per_second {
        // Pace on a thread: Tokio's timers have millisecond granularity, which would inflate the latencies.
        let run = Arc::clone(&run);
        tokio::task::spawn_blocking(move || run.pace(per_second)).await.unwrap_or_default()
    } else {
        ((0..schedule.concurrency).map(|_| Arc::clone(&run).closed_loop()).collect(), false)
    };
    while tasks.join_next().await.is_some() {}
    let late_max_us = run.counters.late_max_us.load(Relaxed);
    RunOutcome { elapsed: measure_from.elapsed(), late_max_us, is_overloaded, is_interrupted: false }
}

/// The state that the tasks of a run share.
struct Run {
    load: Arc<Load>,
    recorder: Arc<Recorder>,
    schedule: Schedule,
    began: Instant,
    measure_from: Instant,
    /// Limits the concurrency of an open loop.
    workers: Semaphore,
    counters: Counters,
}

#[derive(Default)]
struct Counters {
    next_operation: AtomicU64,
    measured: AtomicU64,
    in_flight: AtomicU64,
    late_max_us: AtomicU64,
}

impl Run {
    /// Whether an operation may start at this time. After the warm-up, it counts towards `--count`.
    fn admit(&self, start: Instant) -> bool {
        let Schedule { duration, count, .. } = self.schedule;
        let is_within = |count| self.counters.measured.fetch_add(1, Relaxed) < count;
        duration.is_none_or(|duration| start < self.measure_from + duration)
            && (start < self.measure_from || count.is_none_or(is_within))
    }

    /// One worker, which starts each operation when its previous one completes.
    async fn closed_loop(self: Arc<Self>) {
        loop {
            let start = Instant::now();
            if self.load.is_over.load(Relaxed) || !self.admit(start) {
                return;
            }
            let operation = self.counters.next_operation.fetch_add(1, Relaxed);
            let (is_read, result) = self.load.operate(operation).await;
            if start >= self.measure_from {
                self.recorder.record(is_read, start.elapsed(), result);
            }
        }
    }

    /// Starts each operation when it is due. Returns the operations still in flight, and whether the backlog
    /// overflowed.
    fn pace(self: Arc<Self>, per_second: f64) -> (JoinSet<()>, bool) {
        let mut operations = JoinSet::new();
        for operation in 0_u64.. {
            #[expect(clippy::cast_precision_loss, reason = "the count is far below 2^53")]
            let after = Duration::try_from_secs_f64(operation as f64 / per_second).unwrap_or(Duration::MAX);
            let Some(due) = self.began.checked_add(after) else { break };
            if !self.wait_until(due) || !self.admit(due) {
                break;
            }
            while operations.try_join_next().is_some() {}
            if self.counters.in_flight.fetch_add(1, Relaxed) >= BACKLOG_MAX {
                return (operations, true);
            }
            operations.spawn(Arc::clone(&self).scheduled_operation(operation, due));
        }
        (operations, false)
    }

    /// Sleeps until `due`. Returns false if the run was stopped.
    fn wait_until(&self, due: Instant) -> bool {
        loop {
            if self.load.is_over.load(Relaxed) {
                return false;
            }
            let left = due.saturating_duration_since(Instant::now());
            if left.is_zero() {
                return true;
            }
            thread::sleep(left.min(SLEEP_MAX));
        }
    }

    /// Runs an operation of an open loop as soon as a worker is free.
    async fn scheduled_operation(self: Arc<Self>, operation: u64, due: Instant) {
        let worker = self.workers.acquire().await;
        let late_us = u64::try_from(due.elapsed().as_micros()).unwrap_or(u64::MAX);
        if self.load.is_over.load(Relaxed) {
            return;
        }
        let (is_read, result) = self.load.operate(operation).await;
        drop(worker);
        self.counters.in_flight.fetch_sub(1, Relaxed);
        if due >= self.measure_from {
            self.counters.late_max_us.fetch_max(late_us, Relaxed);
            self.recorder.record(is_read, due.elapsed(), result);
        }
    }
}

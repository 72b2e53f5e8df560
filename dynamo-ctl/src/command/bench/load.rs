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
use dynamo_client::{Client, ClientError, DeleteOptions, GetOptions, PutOptions};
use shared::context::Context;
use shared::key::Value;
use shared::wire::client::Got;
use tokio::sync::Semaphore;
use tokio::task::JoinSet;

use super::measure::Measuring;
use super::own;
use super::random::{Chooser, Rng, Sizes};
use crate::prelude::*;

/// With this many operations outstanding, the run stops because the cluster cannot sustain the rate.
const BEHIND_MAX: u64 = 200_000;

/// The pacer's longest sleep, so that it notices a stop request promptly.
const NAP_MAX: Duration = Duration::from_millis(20);

/// The workload's parameters and the state shared by its workers.
pub(super) struct Load {
    pub(super) client: Client,
    pub(super) bucket: Name,
    pub(super) prefix: Bytes,
    pub(super) chooser: Chooser,
    pub(super) sizes: Sizes,
    pub(super) reads_percent: u64,
    pub(super) seed: u64,
    pub(super) get: GetOptions,
    pub(super) put: PutOptions,
    /// The last known context of each key that may be overwritten.
    pub(super) seen: Mutex<BTreeMap<u64, Context>>,
    /// Writes that created siblings, because two workers wrote the same key concurrently.
    pub(super) siblings: AtomicU64,
    /// Writes that had to read first, because no context was cached.
    pub(super) read_first: AtomicU64,
    /// Keys found so far to hold application data.
    pub(super) taken: Mutex<BTreeSet<u64>>,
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
    pub(super) async fn look(&self, number: u64) -> Result<(), Problem> {
        let got = self.client.get(&self.bucket, &self.key(number)?, &self.get).await?;
        if !self.is_taken(number, &got) {
            self.remember(number, Some(got.context));
        }
        Ok(())
    }

    /// Whether the key holds application data. If so, it is recorded in `taken`.
    fn is_taken(&self, number: u64, got: &Got) -> bool {
        let shortest = usize::try_from(*self.sizes.0.start()).unwrap_or(usize::MAX);
        let is_taken = own::is_taken(got, shortest);
        if is_taken {
            self.taken.lock().unwrap_or_else(PoisonError::into_inner).insert(number);
        }
        is_taken
    }

    /// The number of keys known to hold application data, and the first of them.
    pub(super) fn taken(&self) -> Option<(usize, Key)> {
        let taken = self.taken.lock().unwrap_or_else(PoisonError::into_inner);
        let first = self.key(*taken.first()?).ok()?;
        Some((taken.len(), first))
    }

    /// Writes a key for the first time.
    pub(super) async fn fill(&self, number: u64) -> Result<(), Problem> {
        let mut dice = Rng::of(!self.seed, number);
        self.write(number, self.value(&mut dice)).await
    }

    /// Deletes a key, unless it is absent or holds application data.
    pub(super) async fn clean(&self, number: u64) -> Result<(), Problem> {
        let key = self.key(number)?;
        let got = self.client.get(&self.bucket, &key, &self.get).await?;
        if got.siblings.iter().all(|sibling| sibling.value.is_none()) || self.is_taken(number, &got) {
            return Ok(());
        }
        let PutOptions { w, strict, durability, timeout, .. } = self.put.clone();
        let options = DeleteOptions { context: Some(got.context), w, strict, durability, timeout };
        self.client.delete(&self.bucket, &key, &options).await?;
        Ok(())
    }

    /// Runs one operation. Returns whether it was a read, and its result.
    async fn operate(&self, operation: u64) -> (bool, Result<(), Problem>) {
        let mut dice = Rng::of(self.seed, operation);
        let is_read = dice.below(100) < self.reads_percent;
        let number = self.chooser.choose(operation, &mut dice);
        let ended =
            if is_read { self.read(number).await } else { self.write(number, self.value(&mut dice)).await };
        (is_read, ended)
    }

    fn value(&self, dice: &mut Rng) -> Value {
        let length = usize::try_from(dice.length(&self.sizes)).unwrap_or(usize::MAX);
        Value::from(own::value(length, dice))
    }

    async fn read(&self, number: u64) -> Result<(), Problem> {
        let key = self.key(number)?;
        let got = self.client.get(&self.bucket, &key, &self.get).await?;
        // Without a cached context, a write reads the key first and so detects application data.
        let may_be_written = self.reads_percent < 100 && !self.is_taken(number, &got);
        self.remember(number, may_be_written.then_some(got.context));
        Ok(())
    }

    /// Writes with the last known context, as an application would. If the key holds application data, stops
    /// the run instead.
    async fn write(&self, number: u64, value: Value) -> Result<(), Problem> {
        let key = self.key(number)?;
        let context = if let Some(context) = self.recall(number) {
            context
        } else {
            self.read_first.fetch_add(1, Relaxed);
            let got = self.client.get(&self.bucket, &key, &self.get).await?;
            if self.is_taken(number, &got) {
                self.is_over.store(true, Relaxed);
                return Err(own::refused(&key.to_string(), 1));
            }
            got.context
        };
        let options = PutOptions { context: Some(context), ..self.put.clone() };
        let written = self.client.put(&self.bucket, &key, value, &options).await;
        // After a failure the key's state is unknown, so the next write has to read first.
        let context = match &written {
            Ok(written) => written.context.clone(),
            Err(_) => None,
        };
        self.remember(number, context);
        let written = written.map_err(|error: ClientError| Problem::from(error))?;
        self.siblings.fetch_add(u64::from(written.siblings > 1), Relaxed);
        Ok(())
    }

    fn recall(&self, number: u64) -> Option<Context> {
        self.seen.lock().unwrap_or_else(PoisonError::into_inner).get(&number).cloned()
    }

    fn remember(&self, number: u64, context: Option<Context>) {
        let mut seen = self.seen.lock().unwrap_or_else(PoisonError::into_inner);
        match context {
            Some(context) => seen.insert(number, context),
            None => seen.remove(&number),
        };
    }
}

#[derive(Debug, Clone, Copy, Default)]
pub(super) struct RunOutcome {
    /// From the end of the warm-up to the end of the last measured operation.
    pub(super) took: Duration,
    /// The longest time that an operation waited for a worker after its scheduled start.
    pub(super) late_max: Duration,
    /// Whether the run stopped because the cluster could not sustain the rate.
    pub(super) is_too_much: bool,
}

/// Runs the load to its end, or until [`Load::is_over`] is set.
pub(super) async fn run(load: Arc<Load>, schedule: Schedule, measuring: Arc<Measuring>) -> RunOutcome {
    match schedule.per_second {
        None => closed(load, schedule, measuring).await,
        Some(per_second) => open(load, schedule, per_second, measuring).await,
    }
}

/// Closed loop: each worker starts its next operation when the previous one completes.
async fn closed(load: Arc<Load>, schedule: Schedule, measuring: Arc<Measuring>) -> RunOutcome {
    let began = Instant::now();
    let counts_from = began + schedule.warm_up;
    let ends_at = schedule.duration.map(|duration| counts_from + duration);
    let (next, counted) = (Arc::new(AtomicU64::new(0)), Arc::new(AtomicU64::new(0)));
    let mut workers = JoinSet::new();
    for _ in 0..schedule.concurrency {
        let (load, measuring) = (Arc::clone(&load), Arc::clone(&measuring));
        let (next, counted) = (Arc::clone(&next), Arc::clone(&counted));
        workers.spawn(async move {
            loop {
                let begun = Instant::now();
                let counts = begun >= counts_from;
                if load.is_over.load(Relaxed) || ends_at.is_some_and(|end| begun >= end) {
                    return;
                }
                if counts && schedule.count.is_some_and(|count| counted.fetch_add(1, Relaxed) >= count) {
                    return;
                }
                let (is_read, ended) = load.operate(next.fetch_add(1, Relaxed)).await;
                if counts {
                    measuring.note(is_read, begun.elapsed(), ended);
                }
            }
        });
    }
    while workers.join_next().await.is_some() {}
    RunOutcome { took: counts_from.elapsed(), ..RunOutcome::default() }
}

/// Open loop: each operation starts at its scheduled time, or as soon afterwards as a worker is free.
async fn open(load: Arc<Load>, schedule: Schedule, per_second: f64, measuring: Arc<Measuring>) -> RunOutcome {
    let began = Instant::now();
    let counts_from = began + schedule.warm_up;
    let late_max_us = Arc::new(AtomicU64::new(0));
    let pacer = Pacer {
        load,
        measuring,
        workers: Arc::new(Semaphore::new(schedule.concurrency as usize)),
        under_way: Arc::new(AtomicU64::new(0)),
        late_max_us: Arc::clone(&late_max_us),
        began,
        counts_from,
        runtime: tokio::runtime::Handle::current(),
    };
    // Pace on a thread: Tokio's timers have millisecond granularity, which would inflate the latencies.
    let paced = tokio::task::spawn_blocking(move || pacer.pace(schedule, per_second)).await;
    let (mut operations, is_too_much) = paced.unwrap_or_default();
    while operations.join_next().await.is_some() {}
    let late_max = Duration::from_micros(late_max_us.load(Relaxed));
    RunOutcome { took: counts_from.elapsed(), late_max, is_too_much }
}

struct Pacer {
    load: Arc<Load>,
    measuring: Arc<Measuring>,
    workers: Arc<Semaphore>,
    under_way: Arc<AtomicU64>,
    late_max_us: Arc<AtomicU64>,
    began: Instant,
    counts_from: Instant,
    runtime: tokio::runtime::Handle,
}

impl Pacer {
    /// Starts each operation when it is due. Returns the operations still in flight, and whether the backlog
    /// overflowed.
    fn pace(&self, schedule: Schedule, per_second: f64) -> (JoinSet<()>, bool) {
        let mut operations = JoinSet::new();
        let mut counted = 0;
        for operation in 0_u64.. {
            #[expect(clippy::cast_precision_loss, reason = "there are not so many operations")]
            let after = Duration::try_from_secs_f64(operation as f64 / per_second).unwrap_or(Duration::MAX);
            let Some(due) = self.began.checked_add(after) else { break };
            if !self.wait_until(due) {
                break;
            }
            let counts = due >= self.counts_from;
            let is_past = schedule.duration.is_some_and(|duration| due >= self.counts_from + duration);
            if is_past || (counts && schedule.count.is_some_and(|count| counted >= count)) {
                break;
            }
            counted += u64::from(counts);
            while operations.try_join_next().is_some() {}
            if self.under_way.fetch_add(1, Relaxed) >= BEHIND_MAX {
                return (operations, true);
            }
            operations.spawn_on(self.operation(operation, due, counts), &self.runtime);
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
            thread::sleep(left.min(NAP_MAX));
        }
    }

    fn operation(
        &self,
        operation: u64,
        due: Instant,
        counts: bool,
    ) -> impl Future<Output = ()> + Send + use<> {
        let (load, measuring) = (Arc::clone(&self.load), Arc::clone(&self.measuring));
        let (workers, under_way) = (Arc::clone(&self.workers), Arc::clone(&self.under_way));
        let late_max_us = Arc::clone(&self.late_max_us);
        async move {
            let worker = workers.acquire_owned().await;
            let late = due.elapsed();
            let (is_read, ended) = if load.is_over.load(Relaxed) {
                let cut = Problem::new(Exit::Interrupted, "interrupted", "interrupted before it started");
                (true, Err(cut))
            } else {
                load.operate(operation).await
            };
            drop(worker);
            under_way.fetch_sub(1, Relaxed);
            let was_cut = matches!(&ended, Err(problem) if problem.exit == Exit::Interrupted);
            if counts && !was_cut {
                late_max_us.fetch_max(u64::try_from(late.as_micros()).unwrap_or(u64::MAX), Relaxed);
                measuring.note(is_read, due.elapsed(), ended);
            }
        }
    }
}

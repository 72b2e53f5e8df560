//! Runs concurrent sessions, and keeps the history of each key. Times are in microseconds.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use dynamo_testkit::await_until;
use dynamo_testkit::wait::TIMEOUT;
use tokio::task::JoinHandle;

use super::LINEARIZABLE;
use super::linearizable::{self, Action, Operation, Outcome};
use super::session::{Session, Target};
use crate::fixture::Fixture;

const KEYS_PER_BUCKET: u64 = 4;
const CLIENTS: usize = 3;

/// The clients of a key start their requests at the same ticks, so that they race even under a light load.
const TICK_US: u64 = 50_000;

/// The writes that every key must apply in every phase.
const WRITES_MIN: usize = 12;

pub(crate) struct Recording {
    start: Instant,
    keys: Vec<(Target, Arc<Mutex<Vec<Operation>>>)>,
    is_over: Arc<AtomicBool>,
    sessions: Vec<JoinHandle<()>>,
}

impl Recording {
    pub(crate) fn start(fixture: &Fixture) -> Self {
        Self::start_with(fixture, KEYS_PER_BUCKET, CLIENTS)
    }

    /// Starts with this many keys per bucket and clients per key.
    pub(crate) fn start_with(fixture: &Fixture, keys_per_bucket: u64, clients: usize) -> Self {
        let targets =
            (0..keys_per_bucket).flat_map(|n| [LINEARIZABLE, "default"].map(|bucket| Target::new(bucket, n)));
        let keys = targets.map(|target| (target, Arc::default())).collect();
        let start = Instant::now();
        let mut recording = Self { start, keys, is_over: Arc::default(), sessions: Vec::new() };
        for client in fixture.new_clients(clients) {
            for (n, (target, history)) in (0..).zip(&recording.keys) {
                let mut session = Session::new(client.clone(), target.clone(), recording.sessions.len());
                let history = Arc::clone(history);
                let is_over = Arc::clone(&recording.is_over);
                // Staggered, so that a fault always finds requests in flight.
                let offset = n * TICK_US / (2 * keys_per_bucket);
                recording.sessions.push(fixture.runtime.spawn(async move {
                    while !is_over.load(Ordering::Relaxed) {
                        let until_tick = TICK_US - (since(start) + offset) % TICK_US;
                        tokio::time::sleep(Duration::from_micros(until_tick)).await;
                        let operation = session.next(|| since(start)).await;
                        history.lock().unwrap().push(operation);
                    }
                }));
            }
        }
        recording
    }

    /// Causes an event, then waits until every key has applied enough writes that began after it.
    #[expect(clippy::print_stdout, reason = "stalls are reported, not asserted")]
    pub(crate) fn phase<T>(&self, name: &str, event: impl FnOnce() -> T) -> T {
        let before = since(self.start);
        let result = event();
        let after = since(self.start);
        let mut stall = 0;
        for (target, history) in &self.keys {
            let writes = || history.lock().unwrap().iter().copied().filter(is_write).collect::<Vec<_>>();
            let count = || writes().iter().filter(|write| write.began > after).count();
            assert!(
                await_until(TIMEOUT, || count() >= WRITES_MIN),
                "{name}: {} writes to {target:?}",
                count()
            );
            let mut times: Vec<_> = writes().iter().map(|write| write.ended.max(before)).collect();
            times.sort_unstable();
            stall = times.windows(2).map(|pair| pair[1] - pair[0]).fold(stall, u64::max);
        }
        let all = self.keys.iter().flat_map(|(_, history)| history.lock().unwrap().clone());
        let ended: Vec<_> = all.filter(|operation| operation.ended > before).collect();
        let counts = [Outcome::Applied, Outcome::ConditionFalse, Outcome::NothingWritten, Outcome::Unknown]
            .map(|outcome| {
                format!("{} {outcome:?}", ended.iter().filter(|one| one.outcome == outcome).count())
            });
        let slowest = ended.iter().map(|one| one.ended - one.began).max().unwrap();
        println!(
            "{name}: {}; a key stalled for {} ms, a request for {} ms",
            counts.join(", "),
            stall / 1000,
            slowest / 1000
        );
        result
    }

    pub(crate) fn check(self, fixture: &Fixture) {
        self.is_over.store(true, Ordering::Relaxed);
        self.sessions.into_iter().for_each(|session| fixture.runtime.block_on(session).unwrap());
        for (target, history) in self.keys {
            let history = history.lock().unwrap();
            if let Err(anomaly) = linearizable::check(&history) {
                let earlier = history.iter().filter(|one| one.began <= anomaly.operation.ended);
                let latest: Vec<_> = earlier.rev().take(40).map(|one| format!("{one:?}")).collect();
                panic!("{target:?} is not linearizable: {anomaly:?}\nlatest first:\n{}", latest.join("\n"));
            }
        }
    }
}

fn is_write(operation: &Operation) -> bool {
    operation.outcome == Outcome::Applied && operation.action != Action::Read
}

fn since(start: Instant) -> u64 {
    start.elapsed().as_micros().try_into().unwrap()
}

//! Generates closed-loop or fixed-rate load, and records latencies.
//!
//! In a closed loop, each worker starts an operation when its previous one ends. At a fixed rate, latency is
//! measured from the scheduled start, to avoid coordinated omission.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::SetOnce;
use tokio::time::{Instant, sleep_until, timeout};

use crate::BoxError;
use crate::cost::Cost;
use crate::data::Values;
use crate::options::Options;
use crate::report::Report;
use crate::system::{System, WorkerSession};
use crate::workload::{Cell, Operation, Worker};

/// An operation that takes longer has failed.
const TIMEOUT: Duration = Duration::from_secs(20);

/// The maximum number of operations in flight at a fixed rate.
const OPEN_LOOP_WORKERS: u32 = 8_192;

/// The measurements of one system in one round.
#[derive(Debug, Clone, Default)]
pub(crate) struct Turn {
    pub(crate) done: OperationStats,
    /// The measured successes of each worker.
    pub(crate) successes: Vec<usize>,
    pub(crate) took: Duration,
    /// The usage of all servers from the first operation until they were idle. Memory is sampled when the
    /// load ends.
    pub(crate) used: Cost,
}

/// The operation counts and latencies of a turn.
#[derive(Debug, Clone, Default)]
pub(crate) struct OperationStats {
    /// Successful operations, including the warm-up. `puts` counts the writes among them.
    pub(crate) operations: usize,
    pub(crate) puts: u64,
    /// The latencies of successful operations after the warm-up.
    pub(crate) latencies: Vec<Duration>,
    /// Failures after the warm-up.
    pub(crate) failed: u64,
    /// Compare-and-swap conflicts after the warm-up.
    pub(crate) conflicts: u64,
    /// The message of the first failure.
    pub(crate) first_error: Option<String>,
}

/// Runs the selected benchmarks, and prints each cell as it completes.
pub(crate) async fn measure(options: &Options) -> Result<(), BoxError> {
    let directory = options.locations.scratch()?;
    // Must be dropped before their directory.
    let mut systems = System::start(options, directory.path()).await?;
    let report = Report::begin(options, &systems);
    let mut turn = 0;
    for cell in options.cells() {
        for system in systems.iter_mut().filter(|system| system.runs(cell.workload)) {
            system.prepare(cell).await?;
            Cost::when_idle(|| system.cost(), options.duration).await;
        }
        let closed = run_rounds(&mut systems, options, cell, &[], &mut turn).await?;
        report.print_table(cell, &closed);
        report.print_contention(&closed);
        for &percent in &options.offers {
            let gaps: Vec<Duration> = closed.iter().map(|turns| gap(turns) * 100 / percent).collect();
            let turns = run_rounds(&mut systems, options, cell, &gaps, &mut turn).await?;
            report.print_table(format_args!("the same, offered at {percent} % of that rate"), &turns);
            report.warn_of_shortfall(&turns, &gaps);
        }
    }
    for system in systems.iter().filter(|_| options.redis_benchmark) {
        system.redis_benchmark().await?;
    }
    Ok(())
}

/// The mean time from one operation to the next.
fn gap(turns: &[Turn]) -> Duration {
    let operations: usize = turns.iter().map(|turn| turn.done.latencies.len()).sum();
    turns.iter().map(|turn| turn.took).sum::<Duration>()
        / u32::try_from(operations.max(1)).unwrap_or(u32::MAX)
}

/// Runs all rounds and returns each system's turns. `gaps` has each system's interval between operations, or
/// is empty for a closed loop.
async fn run_rounds(
    systems: &mut [System],
    options: &Options,
    cell: Cell,
    gaps: &[Duration],
    turn: &mut u32,
) -> Result<Vec<Vec<Turn>>, BoxError> {
    let mut turns = vec![Vec::new(); systems.len()];
    for round in 0..options.rounds {
        *turn += 1;
        let mut order: Vec<_> = systems.iter_mut().zip(&mut turns).enumerate().collect();
        order.retain(|(_, (system, _))| system.runs(cell.workload));
        if round % 2 == 1 {
            // Alternate the order, so that no system always runs after the same one.
            order.reverse();
        }
        for (at, (system, turns)) in order {
            turns.push(run_turn(system, options, cell, *turn, gaps.get(at).copied()).await?);
        }
    }
    Ok(turns)
}

/// The start of a worker's next operation and its interval. `None` in a closed loop.
type Schedule = Option<(Instant, Duration)>;

/// The measured part of a turn.
#[derive(Debug, Clone, Copy)]
struct Window {
    from: Instant,
    to: Instant,
}

impl Window {
    /// Starts after a warm-up of a quarter of `duration`.
    fn after(start: Instant, duration: Duration) -> Self {
        let from = start + duration / 4;
        Self { from, to: from + duration }
    }
}

async fn run_turn(
    system: &mut System,
    options: &Options,
    cell: Cell,
    turn: u32,
    gap: Option<Duration>,
) -> Result<Turn, BoxError> {
    let noise = Values::new(usize::try_from(cell.value_bytes)?);
    let sessions =
        system.take_sessions(if gap.is_some() { OPEN_LOOP_WORKERS } else { cell.in_flight }).await?;
    let (duration, start) = (options.duration, Arc::new(SetOnce::new()));
    let workers = (0..).zip(sessions).map(|(number, session)| {
        let (worker, noise, start) = (Worker::new(cell, turn, number), noise.clone(), Arc::clone(&start));
        tokio::spawn(async move {
            let start: Instant = *start.wait().await;
            let schedule = gap.map(|gap| (start + gap * number, gap * OPEN_LOOP_WORKERS));
            work(session, worker, noise, Window::after(start, duration), schedule).await
        })
    });
    let workers: Vec<_> = workers.collect();
    // Start the clock only now: spawning thousands of workers is slow, and overdue operations would be sent
    // in one burst.
    let (before, now) = (system.cost(), Instant::now());
    start.set(now)?;
    let window = Window::after(now, duration);
    sleep_until(window.from).await;
    let began = Instant::now();
    sleep_until(window.from + duration / 2).await;
    let frozen = options.freeze.then(|| system.freeze_one());
    sleep_until(window.to).await;
    drop(frozen);
    let (took, memory_bytes) = (began.elapsed(), system.cost().memory_bytes);
    let (mut done, mut sessions, mut successes) = (OperationStats::default(), Vec::new(), Vec::new());
    for worker in workers {
        let (session, stats) = worker.await?;
        sessions.push(session);
        successes.push(stats.latencies.len());
        done.add(stats);
    }
    system.return_sessions(sessions);
    let used = Cost::when_idle(|| system.cost(), duration).await.since(before);
    Ok(Turn { done, successes, took, used: Cost { memory_bytes, ..used } })
}

async fn work(
    mut session: WorkerSession,
    mut worker: Worker,
    noise: Values,
    window: Window,
    mut schedule: Schedule,
) -> (WorkerSession, OperationStats) {
    let mut done = OperationStats::default();
    loop {
        let began = schedule.map_or_else(Instant::now, |(due, _)| due);
        if began.max(Instant::now()) >= window.to {
            return (session, done);
        }
        if let Some((due, every)) = &mut schedule {
            sleep_until(*due).await;
            *due += *every;
        }
        let operation = worker.next();
        let value = noise.get((window.to - began).subsec_nanos() as usize);
        let (ended, now) = loop {
            let ended = timeout(TIMEOUT, session.execute(&operation, &value)).await;
            let now = Instant::now();
            if !matches!(ended, Ok(Ok(false))) || now > window.to {
                break (ended, now);
            }
            done.conflicts += u64::from(now >= window.from);
        };
        if matches!(ended, Ok(Ok(true))) {
            done.operations += 1;
            done.puts += u64::from(!matches!(operation, Operation::Get { .. }));
        }
        if now < window.from || now > window.to {
            continue;
        }
        match ended {
            Ok(Ok(_)) => done.latencies.push(now - began),
            Ok(Err(error)) => done.fail(error.to_string()),
            Err(_) => done.fail(format!("no answer within {TIMEOUT:?}")),
        }
    }
}

impl OperationStats {
    fn fail(&mut self, message: String) {
        self.failed += 1;
        self.first_error.get_or_insert(message);
    }

    pub(crate) fn add(&mut self, other: Self) {
        self.latencies.extend(other.latencies);
        self.operations += other.operations;
        self.puts += other.puts;
        self.failed += other.failed;
        self.conflicts += other.conflicts;
        self.first_error = self.first_error.take().or(other.first_error);
    }
}

//! `bench`: generates load, and measures throughput and latency.

mod gate;
mod load;
mod measure;
mod own;
mod percentiles;
mod random;
mod report;
mod timeline;

use std::fs;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Instant;

use bytes::Bytes;
use dynamo_client::{GetOptions, PutOptions};
use dynamo_types::quantity;
use tokio::task::JoinSet;
use tokio::time::interval;

use self::gate::{Gate, Verdict};
use self::load::{Load, RunOutcome, Schedule};
use self::measure::{FailureCount, Measurements, Recorder};
use self::random::{Distribution, KeySampler, Sizes};
use self::report::{BenchHead, BenchPlan, BenchProgress, rows};
use self::timeline::Timeline;
use crate::args::data_args::{Place, WriteArgs};
use crate::bulk::pace;
use crate::cluster::buckets::{known, map_with};
use crate::command::bench::report::BenchRow;
use crate::prelude::*;
use crate::progress::rate::Rate;
use crate::progress::{Display, Mode};
use crate::random::random;

/// The default of --concurrency in a closed loop.
const CONCURRENCY_CLOSED: u32 = 64;

/// The default of --concurrency at a fixed rate, where slow operations must not delay others.
const CONCURRENCY_OPEN: u32 = 1024;

/// Concurrency of the check, preload and cleanup phases.
const SETUP_CONCURRENCY: usize = 64;

/// The default of --duration.
const DEFAULT_DURATION: Duration = Duration::from_secs(10);

/// Interval between progress updates.
const TICK: Duration = Duration::from_millis(200);

/// Benchmark the cluster's throughput and latency.
///
/// Without --rate the loop is closed: each worker starts its next operation when the last one ends, so a slow
/// cluster gets fewer requests. With --rate the loop is open: every operation has a scheduled start, and its
/// latency counts from then. This avoids coordinated omission.
///
/// A key is the prefix and a number, from 0. Each key is written once before the run, unless --no-fill is
/// given. A write replaces the version last seen, as in an application. If none was seen it reads first, and
/// its latency includes the read.
///
/// The benchmark never overwrites or deletes application data. If one of its keys has a value that `bench`
/// did not write, it stops and exits 9.
///
/// A --gate is a limit that the results must meet. A failed operation counts as slower than any limit. Exits
/// 15 if a gate is missed.
#[derive(Debug, Args)]
pub(super) struct Bench {
    #[command(flatten)]
    place: Place,
    /// Key prefix [default: `bench:` and a random run id].
    #[arg(long, value_name = "PREFIX")]
    prefix: Option<OsString>,
    /// Number of keys.
    #[arg(long, value_name = "COUNT", default_value_t = 1000, value_parser = clap::value_parser!(u64).range(1..=10_000_000))]
    keys: u64,
    /// Key access distribution.
    #[arg(long, value_name = "HOW", default_value = "uniform")]
    distribution: Distribution,
    /// Skew of the zipf distribution; 0 is uniform.
    #[arg(long, value_name = "NUMBER", default_value_t = 0.99, value_parser = exponent)]
    zipf_exponent: f64,
    /// The percentage of reads.
    #[arg(long, value_name = "PERCENT", default_value_t = 50, value_parser = clap::value_parser!(u64).range(0..=100))]
    reads: u64,
    /// Value size in bytes, or a range MIN..MAX.
    #[arg(long, value_name = "SIZE", default_value = "1KiB")]
    value_size: Sizes,
    /// Run at a fixed rate, such as 500/s, and measure latency from each scheduled start.
    #[arg(long, value_name = "RATE", value_parser = pace::rate)]
    rate: Option<f64>,
    /// Maximum concurrent operations [default: 64, or 1024 with --rate].
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u32).range(1..=65_536))]
    concurrency: Option<u32>,
    /// How long to run [default: 10s, unless --count is given].
    #[arg(long, value_name = "DURATION", value_parser = units::duration)]
    duration: Option<Duration>,
    /// Number of operations to run.
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u64).range(1..))]
    count: Option<u64>,
    /// How long to run before measuring.
    #[arg(long, value_name = "DURATION", default_value = "1s", value_parser = quantity::duration)]
    warm_up: Duration,
    /// Do not preload the keys.
    #[arg(long)]
    no_fill: bool,
    /// Delete the benchmark's keys afterwards, except those with application data.
    #[arg(long)]
    cleanup: bool,
    /// The random seed: the same seed repeats the keys, the sizes and their order.
    #[arg(long, value_name = "NUMBER", default_value_t = 1)]
    seed: u64,
    /// A threshold that the results must meet: p99<5ms, read.p99.9<20ms, mean, max, throughput>1000,
    /// errors<1%. May be given more than once.
    #[arg(long = "gate", value_name = "GATE")]
    gates: Vec<Gate>,
    /// Write the latency distribution to this file, in HdrHistogram's percentile format.
    #[arg(long, value_name = "FILE")]
    hdr: Option<PathBuf>,
    /// Write one CSV row per operation to this file: start time (Unix microseconds), latency and result.
    #[arg(long, value_name = "FILE")]
    timeline: Option<PathBuf>,
    /// Read quorum, from 1 to N [default: bucket setting].
    #[arg(long, value_name = "COUNT")]
    r: Option<u8>,
    #[command(flatten)]
    write: WriteArgs,
    /// Progress display on standard error; `auto` shows progress only on a terminal.
    #[arg(long, value_name = "HOW", default_value = "auto")]
    progress: Mode,
    /// Show the workload without running it.
    #[arg(short = 'n', long)]
    dry_run: bool,
}

/// A pass over all keys, before or after the measured run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
enum Phase {
    Check,
    Fill,
    Clean,
}

fn exponent(text: &str) -> Result<f64, String> {
    let number = text.parse::<f64>().ok().filter(|number| (0.0..=10.0).contains(number));
    number.ok_or_else(|| "must be between 0 and 10".to_owned())
}

impl Subcommand for Bench {
    const EFFECT: Effect = Effect::changes::<BenchRow>();
    const EXITS: Exits = &[exit::CONNECT, exit::WRITE, &[Exit::GateMissed]];
    const IS_PARALLEL: bool = true;
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl bench --cleanup",
        "dynamo-ctl bench --rate 500/s --duration 1m --reads 95 --gate 'p99<20ms' --gate 'errors<0.1%' --cleanup",
        "dynamo-ctl bench --distribution zipf --value-size 100..4KiB --concurrency 128 --hdr bench.hgrm",
        "dynamo-ctl bench --bucket scratch --prefix b: --count 100000 -o json > bench.json",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let client = app.client_for_writes(self.dry_run).await?;
        let map = map_with(&client, &self.place.bucket).await?;
        let (_, bucket) = known(&map, &self.place.bucket)?;
        let max = bucket.value_bytes_max.unwrap_or(map.value_bytes_max);
        let longest = *self.value_size.0.end();
        if longest > max {
            let error = format!("a value size of {longest} bytes exceeds the bucket's limit of {max}");
            return Err(Problem::usage(error).into());
        }
        let load = Arc::new(self.load(app, client)?);
        if self.dry_run {
            return self.print_dry_run(app, &load).await;
        }
        app.interrupt.handle();
        let mut display = Display::new(self.progress.quiet_unless_terminal(), &app.output);
        if !self.no_fill && self.check_ownership(app, &mut display, &load).await? {
            app.output.interrupted("nothing was written yet");
            return Ok(Exit::Interrupted);
        }
        // Fail on unwritable output files before loading the cluster.
        if let Some(path) = &self.hdr {
            write_report(path, "")?;
        }
        let recorder = Arc::new(Recorder::new(self.timeline.as_deref().map(Timeline::begin).transpose()?));
        let mut is_interrupted = false;
        if !self.no_fill {
            let filled = self.each_key(app, &mut display, &load, Phase::Fill).await;
            if filled.is_err() {
                display.clear();
                self.note_leftover_keys(app, &load);
            }
            is_interrupted = filled?;
        }
        let mut outcome = RunOutcome { is_interrupted, ..RunOutcome::default() };
        if !is_interrupted {
            outcome = self.measure(app, &mut display, &load, &recorder).await?;
        }
        let timeline = recorder.end_timeline();
        let cleaned = if self.cleanup {
            self.each_key(app, &mut display, &load, Phase::Clean).await
        } else {
            Ok(false)
        };
        display.clear();
        // Print the results before returning any later error, or they would be lost.
        let measured = recorder.snapshot(outcome.elapsed);
        let kept = self.write_histogram(&measured).and(timeline);
        let missed = self.print_results(app, &load, &measured, outcome)?;
        if cleaned.is_err() {
            self.note_leftover_keys(app, &load);
        }
        kept?;
        cleaned?;
        if let Some((keys, first)) = load.foreign_keys() {
            if self.writes() {
                return Err(own::refused(&first.to_string(), keys).into());
            }
            let keys = count(keys as u64, "key");
            app.output.note(&format!("skipped {keys} with values not written by bench"));
        }
        self.exit_status(app, &measured, outcome, &missed)
    }
}

impl Bench {
    /// Whether keys are written.
    fn writes(&self) -> bool {
        !self.no_fill || self.reads < 100
    }

    /// Fails if the run would overwrite application data. A generated prefix needs no check. Returns whether
    /// it was interrupted.
    async fn check_ownership(
        &self,
        app: &mut App,
        display: &mut Display,
        load: &Arc<Load>,
    ) -> Result<bool, Stop> {
        if self.prefix.is_none() {
            return Ok(false);
        }
        let checked = self.each_key(app, display, load, Phase::Check).await;
        display.clear();
        match load.foreign_keys() {
            Some((keys, first)) if self.writes() => Err(own::refused(&first.to_string(), keys).into()),
            _ => checked,
        }
    }

    /// Checks the keys and prints the workload without running it.
    async fn print_dry_run(&self, app: &mut App, load: &Arc<Load>) -> Result<Exit, Stop> {
        app.interrupt.handle();
        let mut display = Display::new(self.progress.quiet_unless_terminal(), &app.output);
        if self.check_ownership(app, &mut display, load).await? {
            return Ok(Exit::Interrupted);
        }
        let keys_taken = load.foreign_keys().map_or(0, |(keys, _)| keys);
        let mut lines = vec![format!("would use {} in bucket {}", self.describe_keys(load), load.bucket)];
        if keys_taken > 0 {
            let keys = count(keys_taken as u64, "key");
            lines.push(format!("{keys} with values not written by bench would only be read"));
        }
        let head = BenchPlan {
            verb: "bench",
            bucket: load.bucket.clone(),
            prefix: load.prefix.as_ref().into(),
            keys: self.keys,
            keys_taken,
            writes: self.writes(),
            deletes: self.cleanup,
        };
        app.output.document(&Document::plain("dry-run", head, lines))?;
        Ok(Exit::Ok)
    }

    fn write_histogram(&self, measured: &Measurements) -> Result<(), Problem> {
        let Some(path) = &self.hdr else { return Ok(()) };
        let text = percentiles::text(&measured.all.histogram);
        write_report(path, &text)
    }

    fn note_leftover_keys(&self, app: &mut App, load: &Load) {
        let keys = self.describe_keys(load);
        app.output.note(&format!("some of {keys} may remain in bucket {}", load.bucket));
    }

    fn load(&self, app: &App, client: dynamo_client::Client) -> Result<Load, Problem> {
        let decode = |prefix: &OsString| self.place.key_encoding.decode(prefix);
        let prefix = match &self.prefix {
            Some(prefix) => {
                decode(prefix).map_err(|cause| Problem::usage("invalid prefix").because(cause))?
            }
            None => Bytes::from(format!("bench:{:08x}:", u32::from_be_bytes(random()?))),
        };
        let strict = self.write.strictness.wanted();
        let timeout = Some(app.timeout());
        let load = Load {
            client,
            bucket: self.place.bucket.clone(),
            prefix,
            sampler: KeySampler::new(self.distribution, self.keys, self.zipf_exponent),
            sizes: self.value_size.clone(),
            reads_percent: self.reads,
            seed: self.seed,
            get: GetOptions { r: self.r, strict, timeout },
            put: PutOptions {
                w: self.write.w,
                strict,
                durability: self.write.durability,
                timeout,
                ..PutOptions::default()
            },
            contexts: std::sync::Mutex::default(),
            siblings: AtomicU64::new(0),
            read_first: AtomicU64::new(0),
            foreign_keys: std::sync::Mutex::default(),
            is_over: std::sync::atomic::AtomicBool::new(false),
        };
        load.key(self.keys - 1)?;
        Ok(load)
    }

    fn describe_keys(&self, load: &Load) -> String {
        let prefix = preview(&load.prefix, 80);
        format!("keys {prefix}0 to {prefix}{}", self.keys - 1)
    }

    fn concurrency(&self) -> u32 {
        let usual = if self.rate.is_some() { CONCURRENCY_OPEN } else { CONCURRENCY_CLOSED };
        self.concurrency.unwrap_or(usual)
    }

    fn duration(&self) -> Option<Duration> {
        self.duration.or_else(|| self.count.is_none().then_some(DEFAULT_DURATION))
    }

    /// Applies one phase to every key. Returns whether it was interrupted.
    async fn each_key(
        &self,
        app: &mut App,
        display: &mut Display,
        load: &Arc<Load>,
        phase: Phase,
    ) -> Result<bool, Stop> {
        let interrupt = app.interrupt.clone();
        let mut next = 0;
        let mut done = 0;
        let mut rate = Rate::default();
        let began = Instant::now();
        let mut tick = interval(TICK);
        let mut in_flight = JoinSet::new();
        loop {
            while next < self.keys && in_flight.len() < SETUP_CONCURRENCY {
                let load = Arc::clone(load);
                let number = next;
                in_flight.spawn(async move {
                    match phase {
                        Phase::Check => load.check_ownership(number).await,
                        Phase::Fill => load.fill(number).await,
                        Phase::Clean => load.clean(number).await,
                    }
                });
                next += 1;
            }
            tokio::select! {
                biased;
                // Cleanup continues after the first Ctrl-C; a second one aborts it.
                () = interrupt.signalled(), if phase != Phase::Clean => return Ok(true),
                result = in_flight.join_next() => match result {
                    None => return Ok(false),
                    Some(Ok(Ok(()))) => done += 1,
                    Some(Ok(Err(problem))) => return Err(problem.into()),
                    Some(Err(error)) => {
                        let broke = Problem::new(Exit::Other, "internal", "an operation failed unexpectedly");
                        return Err(broke.because(error.to_string()).into());
                    }
                },
                _ = tick.tick() => {
                    rate.note(in_ms(began.elapsed()), done);
                    let live = BenchProgress {
                        phase: variant_name(&phase),
                        done,
                        per_second: rate.per_second(), permille: (done * 1000).checked_div(self.keys), ..BenchProgress::default()
                    };
                    display.show(&live, &mut app.output)?;
                }
            }
        }
    }

    /// Runs the load, and shows its progress.
    async fn measure(
        &self,
        app: &mut App,
        display: &mut Display,
        load: &Arc<Load>,
        recorder: &Arc<Recorder>,
    ) -> Result<RunOutcome, Stop> {
        let schedule = Schedule {
            concurrency: self.concurrency(),
            per_second: self.rate,
            warm_up: self.warm_up,
            duration: self.duration(),
            count: self.count,
        };
        let mut running = tokio::spawn(load::run(Arc::clone(load), schedule, Arc::clone(recorder)));
        let interrupt = app.interrupt.clone();
        let began = Instant::now();
        let mut tick = interval(TICK);
        let mut rate = Rate::default();
        let mut is_interrupted = false;
        load.siblings.store(0, Relaxed);
        load.read_first.store(0, Relaxed);
        let outcome = loop {
            tokio::select! {
                biased;
                outcome = &mut running => break outcome,
                () = interrupt.signalled(), if !is_interrupted => {
                    is_interrupted = true;
                    load.is_over.store(true, Relaxed);
                }
                _ = tick.tick() => {
                    recorder.write_timeline();
                    display.show(&self.live(recorder, began.elapsed(), &mut rate), &mut app.output)?;
                }
            }
        };
        let outcome = outcome.map_err(|error| {
            Problem::new(Exit::Other, "internal", "the load generator failed unexpectedly")
                .because(error.to_string())
        })?;
        Ok(RunOutcome { is_interrupted, ..outcome })
    }

    fn live(&self, recorder: &Recorder, passed: Duration, rate: &mut Rate) -> BenchProgress {
        let counted = passed.saturating_sub(self.warm_up);
        let snapshot = recorder.snapshot(counted);
        let done = snapshot.all.done();
        rate.note(in_ms(passed), done);
        let by_time = self.duration().map(|duration| in_ms(counted) * 1000 / in_ms(duration).max(1));
        let by_count = self.count.map(|count| done * 1000 / count);
        BenchProgress {
            phase: if passed < self.warm_up { "warm up" } else { "bench" }.to_owned(),
            done,
            failed: snapshot.all.failed,
            per_second: rate.per_second(),
            p50_us: snapshot.all.percentile_us(50.0),
            p99_us: snapshot.all.percentile_us(99.0),
            permille: by_time.max(by_count).map(|permille| permille.min(1000)),
            is_over: false,
        }
    }

    /// Prints the results. Returns descriptions of the missed gates.
    fn print_results(
        &self,
        app: &mut App,
        load: &Load,
        measured: &Measurements,
        outcome: RunOutcome,
    ) -> Result<Vec<String>, Stop> {
        let verdicts: Vec<Verdict> = self.gates.iter().map(|gate| gate.evaluate(measured)).collect();
        let describe = |(gate, verdict): (&Gate, &Verdict)| gate.describe(verdict);
        let gates = self.gates.iter().zip(&verdicts);
        let missed = gates.clone().filter(|(_, verdict)| !verdict.is_met).map(describe).collect();
        let failures = measured
            .failures
            .iter()
            .map(|FailureCount { code, operations, error }| format!("{operations} failed: {error} ({code})"));
        let footer: Vec<String> = failures.chain(gates.map(describe)).collect();
        let head = BenchHead {
            bucket: load.bucket.clone(),
            prefix: load.prefix.as_ref().into(),
            keys: self.keys,
            distribution: variant_name(&self.distribution),
            reads_percent: self.reads,
            value_bytes_min: *self.value_size.0.start(),
            value_bytes_max: *self.value_size.0.end(),
            r#loop: if self.rate.is_some() { "open" } else { "closed" },
            rate_per_second: self.rate,
            concurrency: self.concurrency(),
            seed: self.seed,
            warm_up_ms: in_ms(self.warm_up),
            took_ms: in_ms(measured.elapsed),
            late_max_us: outcome.late_max_us,
            siblings_made: load.siblings.load(Relaxed),
            reads_before_writes: load.read_first.load(Relaxed),
            is_interrupted: outcome.is_interrupted,
            failures: measured.failures.clone(),
            gates: verdicts,
        };
        let document =
            Document { kind: "bench", lines: self.lines(load, &head), head, items: rows(measured) };
        app.output.document_with_footer(&document, &footer)?;
        if !self.cleanup {
            let keys = self.describe_keys(load);
            let bucket = &load.bucket;
            app.output.note(&format!("{keys} remain in bucket {bucket}; use --cleanup to delete them"));
        }
        Ok(missed)
    }

    /// Determines the exit status, after the results have been printed.
    fn exit_status(
        &self,
        app: &mut App,
        measured: &Measurements,
        outcome: RunOutcome,
        missed: &[String],
    ) -> Result<Exit, Stop> {
        if outcome.is_interrupted {
            app.output.interrupted("the benchmark stopped early; results are partial");
            return Ok(Exit::Interrupted);
        }
        if outcome.is_overloaded {
            let error = "the cluster cannot sustain this rate: too many operations are queued";
            return Err(Problem::new(Exit::Unavailable, "too-much", error).into());
        }
        if !missed.is_empty() {
            let error = format!("{} of {} gates were missed", missed.len(), self.gates.len());
            return Err(Problem::new(Exit::GateMissed, "gate-missed", error)
                .because(join_truncated(missed, 4))
                .into());
        }
        if measured.all.done() == 0 {
            let first = measured.failures.first().map_or_else(String::new, |failed| failed.error.clone());
            let problem = Problem::new(Exit::Unavailable, "nothing-done", "no operation succeeded");
            return Err(problem.because(first).into());
        }
        Ok(Exit::Ok)
    }

    fn lines(&self, load: &Load, head: &BenchHead) -> Vec<String> {
        let how = match self.rate {
            Some(rate) => format!("open loop, {rate}/s, concurrency up to {}", head.concurrency),
            None => format!("closed loop, concurrency {}", head.concurrency),
        };
        let keys = self.describe_keys(load);
        let BenchHead { bucket, distribution, reads_percent, .. } = head;
        vec![format!("{keys} in {bucket}, {distribution}, {reads_percent}% reads"), how]
    }
}

#[expect(clippy::disallowed_methods, reason = "like a redirection: the path may be a pipe or a link")]
fn write_report(path: &Path, text: &str) -> Result<(), Problem> {
    fs::write(path, text).map_err(|error| Problem::file("write", path, &error))
}

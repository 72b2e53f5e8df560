//! `import`: JSON, CSV, TSV or the keys of a Redis server into the cluster.

mod input;
mod redis;
mod repeats;
mod resume;
mod tally;

use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Instant;

use dynamo_client::{Client, GetOptions, PutOptions};
use dynamo_types::wire::settings::BucketConfig;
use tokio::time::{interval, sleep_until};

#[cfg(fuzzing)]
pub use self::input::fuzz;
use self::input::{Content, FormatArgs, Input, LINE_BYTES_MAX, RawRecord};
use self::redis::RedisArgs;
use self::repeats::Repeats;
use self::resume::ImportCheckpoint;
use self::tally::Tally;
use crate::app::consent::announce;
use crate::args::data_args::WriteArgs;
use crate::args::remote::{IMPORT_SOURCE, is_redis_url};
use crate::bulk::apply::{self, ImportLine, ImportOptions, LineResult};
use crate::bulk::batches::Batches;
use crate::bulk::checkpoint;
use crate::bulk::flow::ThroughputMeter;
use crate::bulk::own_export::OwnExport;
use crate::bulk::pace::{self, RateLimiter};
use crate::bulk::policy::{self, Policy, PolicyArgs};
use crate::bulk::replace;
use crate::bulk::window::DEFAULT_CONCURRENCY;
use crate::bulk::writes;
use crate::cluster::buckets::{bucket_configs, known, linearizable_of, unknown_bucket};
use crate::dump::line::{self, Header, Line, Record};
use crate::prelude::*;
use crate::progress::{Display, Mode};

/// Interval between progress updates.
const TICK: Duration = Duration::from_millis(100);

/// Load keys and values from a file or a Redis server.
///
/// The file may come from `export`. It may also hold JSON objects such as {"key": "cart:42", "value":
/// "milk"}, one per line or in an array, with binary data as {"base64": ...}. Or it may be CSV or TSV with
/// the columns key and value, and optionally bucket and expires_ms. The format is detected and reported; if
/// it is ambiguous, nothing is written. gzip and zstd are decompressed. Between JSON records, code fences and
/// lines that begin with # or // are skipped.
///
/// Every key is read first, and versions that it already has are skipped, so importing a line twice is safe.
/// If a key has other values, its line fails and the key is unchanged, unless you give --if-absent, --update
/// or --siblings. All siblings of a line are preserved, including tombstones. Values keep their expiry time,
/// and expired values are skipped.
///
/// An export that goes back into the bucket that it came from brings no deleted key back, unless you give --deleted. The line
/// of such a key fails. So does that of any missing key whose partition has purged tombstones since the export.
///
/// A file that `conflict resolve` saved undoes that resolve: the saved siblings replace its result. A later write
/// stays, and gets them as siblings unless the bucket is last-writer-wins. A key that was deleted later stays deleted.
/// With --if-absent, --update, --siblings or another --bucket, such a file is imported like any other.
///
/// A set is `{"key": "cart:7", "members": ["milk"]}`, and a map `{"key": "user:7", "fields": {"name": "Ada"}}`.
/// They need JSON, a last-writer-wins or linearizable bucket, and a majority of the key's replicas. They are
/// compared and replaced as a whole, never merged. A counter is a value with a decimal number, in any format.
///
/// A key that has no value gets the timestamps in the file. Under last-writer-wins, an application that
/// writes the key at the same time wins, unless you give --update.
///
/// A failed line is reported with its number on standard error, and the import continues. The exit status is
/// then 3, as it is for an incomplete export or one with a line missing. A summary follows at the end; -o
/// jsonl also prints an object for every line.
///
/// --resume FILE keeps a checkpoint, from which the same command continues and retries the failed lines. When
/// reading standard input, supply the same data again.
///
/// With `redis://[USER@]HOST:PORT[/DATABASE]`, or `rediss://` for TLS, it copies strings, hashes and sets with their
/// deadlines to the buckets that the Redis port serves. It only reads the source. Keys that differ are overwritten,
/// so repeat it until applications switch over. Once they have changed a bucket, it asks before its first write.
/// Every key that cannot be copied or differs is named, and the exit status is then 3. --dry-run also reports
/// unsupported commands that the source has served, eviction, and collections near a limit. See dynamo-migration(7).
#[derive(Debug, Args)]
#[expect(clippy::struct_excessive_bools, reason = "each is a flag of its own")]
pub(super) struct Import {
    /// The file to read, `-` for standard input, or the URL of a Redis server.
    #[arg(id = IMPORT_SOURCE, value_name = "FILE", default_value = "-")]
    from: PathBuf,
    #[command(flatten)]
    format: FormatArgs,
    /// Import into this bucket [default: the bucket of each line, or `default`].
    #[arg(short, long, value_name = "NAME")]
    bucket: Option<Name>,
    #[command(flatten)]
    policy: PolicyArgs,
    /// Also import the keys of an export that were deleted from its bucket since.
    #[arg(long)]
    deleted: bool,
    /// Keep a checkpoint in this file, and continue from it.
    #[arg(long, value_name = "FILE")]
    resume: Option<PathBuf>,
    /// Maximum lines per second, such as 500/s.
    #[arg(long, value_name = "RATE", value_parser = pace::rate)]
    rate: Option<f64>,
    /// Maximum input bytes per second, such as 10MiB/s.
    #[arg(long, value_name = "RATE", value_parser = pace::byte_rate)]
    rate_bytes: Option<f64>,
    /// Maximum lines in flight; they are sent in batches.
    #[arg(long, value_name = "COUNT", default_value_t = DEFAULT_CONCURRENCY, value_parser = clap::value_parser!(u16).range(1..=4096))]
    concurrency: u16,
    /// Stop at the first failed line.
    #[arg(long)]
    fail_fast: bool,
    /// Accept an incomplete export.
    #[arg(long)]
    allow_partial: bool,
    /// With -o jsonl: print objects for failed lines only.
    #[arg(long)]
    only_failures: bool,
    #[command(flatten)]
    write: WriteArgs,
    /// Progress display on standard error; `auto` shows progress only on a terminal.
    #[arg(long, value_name = "HOW", default_value = "auto")]
    progress: Mode,
    /// Report what would happen to each line, without writing.
    #[arg(short = 'n', long)]
    dry_run: bool,
    #[command(flatten)]
    redis: RedisArgs,
}

impl Subcommand for Import {
    const EFFECT: Effect = Effect::streams::<NoItem>();
    const EXITS: Exits =
        &[exit::CONNECT, &[Exit::Partly, Exit::Conflict, Exit::Refused, Exit::Unavailable, Exit::Quorum]];
    const IS_PARALLEL: bool = true;
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl import backup.jsonl",
        "dynamo-ctl import backup.jsonl --resume import.checkpoint --rate 2000/s",
        "dynamo-ctl export --profile prod | dynamo-ctl import --profile staging --update",
        "dynamo-ctl import carts.csv --key-column id --value-column '*' --dry-run",
        "jq -Rc '{key: fromjson.id, value: .}' carts.jsonl | dynamo-ctl import --bucket carts -o jsonl --only-failures",
    ];

    fn is_read_only(&self) -> bool {
        self.redis.verify
    }

    fn shape(&self) -> Option<&'static str> {
        Some("import: import-line")
    }

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        if let Some(url) = self.from.to_str().filter(|text| is_redis_url(text)) {
            return Box::pin(redis::run(self, url, app)).await;
        }
        self.redis.refuse_for_files()?;
        let client = app.client_for_writes(self.dry_run).await?;
        if let Some(bucket) = &self.bucket {
            known(&*map_for(&client, std::slice::from_ref(bucket)).await?, bucket)?;
        }
        let state = self.resume_state(&client)?;
        // Read the input even if the checkpoint is finished, because it may now be another export.
        let was_finished = state.is_finished;
        let input = Input::open(&self.from, &self.format).await?;
        if let Some(format_description) = &input.format_description {
            app.output.note(&format!("input format: {format_description}"));
        }
        let buckets = bucket_configs(app, &client).await;
        let options = self.options(app, buckets.as_ref());
        if options.policy == Policy::Update && !self.dry_run {
            let place = self.bucket.as_ref().map_or_else(String::new, |name| format!(" of bucket {name}"));
            announce(
                &mut app.output,
                &client.map().name,
                &format!("overwrite the keys{place} that differ in the input"),
            );
        }
        let mut running = Importer {
            args: self,
            in_flight: Batches::new(client.clone(), options.clone(), self.concurrency),
            client,
            options,
            input,
            tally: Tally::new(state, self.resume.clone(), self.dry_run, self.only_failures),
            display: Display::new(self.progress.quiet_unless_terminal(), &app.output),
            meter: ThroughputMeter::default(),
            began: Instant::now(),
            pace: RateLimiter::new(self.rate),
            pace_of_bytes: RateLimiter::new(self.rate_bytes),
            keys: HashSet::new(),
            repeats: Repeats::default(),
            buckets: buckets.unwrap_or_default(),
            export: None,
            waiting: None,
            is_reading: true,
            end: None,
        };
        app.interrupt.handle();
        running.run(app).await?;
        let mut tally = running.tally;
        let mut display = running.display;
        let end = running.end;
        display.clear();
        tally.print(&mut app.output)?;
        if tally.summary.repeated > 0 && tally.summary.failed == 0 {
            let lines = count(tally.summary.repeated, "line");
            app.output.note(&format!("the input repeats keys in {lines}; {}", apply::REPEATED_KEY_HINT));
        }
        if was_finished && end.is_none() && tally.summary.lines == 0 {
            app.output.note("this import is already complete; nothing was written");
        }
        self.exit_status(app, &tally, end)
    }
}

impl Import {
    fn options(&self, app: &App, buckets: Option<&BTreeMap<BucketId, BucketConfig>>) -> ImportOptions {
        let strict = self.write.strictness.wanted();
        let timeout = Some(app.timeout());
        let w = self.write.w;
        let durability = self.write.durability;
        ImportOptions {
            absent: policy::Absent::Written,
            purpose: writes::Purpose::Import,
            policy: self.policy.policy(),
            get: GetOptions { r: None, strict, timeout },
            put: PutOptions { w, strict, durability, timeout, ..PutOptions::default() },
            dry_run: self.dry_run,
            linearizable: buckets.map(linearizable_of),
            is_interrupted: Arc::default(),
            deadline_tolerance_ms: None,
        }
    }

    fn resume_state(&self, client: &Client) -> Result<ImportCheckpoint, Problem> {
        let cluster = client.map().cluster;
        let policy = self.policy.policy();
        let fresh = ImportCheckpoint::new(cluster, &self.from, policy, self.bucket.clone());
        let Some(path) = &self.resume else { return Ok(fresh) };
        match checkpoint::load::<ImportCheckpoint>(path)? {
            Some(saved) => saved.check_matches(&fresh).map(|()| saved),
            None => Ok(fresh),
        }
    }

    fn exit_status(&self, app: &mut App, tally: &Tally, end: Option<Problem>) -> Result<Exit, Stop> {
        let resume_hint = match &self.resume {
            Some(path) => format!("run the same command with --resume {} to continue", path.display()),
            None => {
                "run it again: imported lines are skipped; use --resume FILE to keep a checkpoint".to_owned()
            }
        };
        let summary = &tally.summary;
        if summary.is_interrupted {
            app.output.interrupted(&resume_hint);
            return Ok(Exit::Interrupted);
        }
        if let Some(problem) = end {
            return Err(summary.with_outcome(problem).into());
        }
        if let Some(first) = &tally.first_failure {
            let what = format!("{} of {} lines failed", summary.failed, summary.lines);
            let hint = match &first.hint {
                // Do not suggest a rerun for a conflict, which would only recur.
                Some(hint) if first.exit == Exit::Conflict => hint.clone(),
                Some(hint) => format!("{hint}; {resume_hint}"),
                None => resume_hint,
            };
            let problem = Problem::new(Exit::Partly, "import-partial", what);
            return Err(summary.with_outcome(problem.because(first.describe()).with_hint(hint)).into());
        }
        if summary.export_is_whole == Some(false) && !self.allow_partial {
            let error = "every line was imported, but the export is incomplete";
            let problem = Problem::new(Exit::Partly, "export-partial", error)
                .because(tally.incomplete_reason())
                .with_hint(
                    "export again, finish the export with --resume, or pass --allow-partial to accept it",
                );
            return Err(summary.with_outcome(problem).into());
        }
        Ok(Exit::Ok)
    }
}

/// A map that lacks one of these buckets only if it does not exist.
async fn map_for(client: &Client, buckets: &[Name]) -> Result<Arc<ClusterMap>, Problem> {
    let map = client.map();
    if buckets.iter().all(|bucket| map.bucket_named(bucket).is_some()) {
        return Ok(map);
    }
    Ok(client.confirmed_map().await?)
}

/// The state of a running import.
struct Importer<'a> {
    args: &'a Import,
    client: Client,
    options: ImportOptions,
    input: Input,
    tally: Tally,
    display: Display,
    meter: ThroughputMeter,
    began: Instant,
    pace: RateLimiter,
    pace_of_bytes: RateLimiter,
    in_flight: Batches,
    /// The keys in flight. Lines with the same key are imported sequentially.
    keys: HashSet<(Name, Key)>,
    repeats: Repeats,
    /// The buckets that have had no warning about a collection limit.
    buckets: BTreeMap<BucketId, BucketConfig>,
    /// The export that is being read, if deleted keys must be skipped.
    export: Option<Arc<OwnExport>>,
    /// The next line, held until the rate and concurrency limits admit it.
    waiting: Option<ImportLine>,
    is_reading: bool,
    /// The error that stopped the import early.
    end: Option<Problem>,
}

impl Importer<'_> {
    async fn run(&mut self, app: &mut App) -> Result<(), Stop> {
        let interrupt = app.interrupt.clone();
        let mut tick = interval(TICK);
        loop {
            self.start_if_ready();
            if !self.is_reading && self.waiting.is_none() && self.in_flight.is_empty() {
                break;
            }
            let may_read = self.is_reading && self.waiting.is_none();
            // No line can join the open batch before it has run.
            if !self.is_reading || self.waiting.as_ref().is_some_and(|work| self.is_in_flight(work)) {
                self.in_flight.flush();
            }
            let next_start = self.next_start();
            let due = self.in_flight.due();
            tokio::select! {
                biased;
                () = interrupt.signalled(), if !self.tally.summary.is_interrupted => {
                    self.tally.summary.is_interrupted = true;
                    self.options.is_interrupted.store(true, Relaxed);
                    self.stop(None);
                }
                _ = tick.tick() => {
                    self.show(app, false)?;
                    self.tally.save_if_due()?;
                }
                Some(ended) = self.in_flight.next() => {
                    for (result, key) in ended? {
                        self.ended(result, &key, app);
                    }
                }
                () = sleep_until(next_start.unwrap_or_else(Instant::now).into()), if next_start.is_some() => {}
                next = self.input.next(), if may_read => self.take(next, app).await,
                () = sleep_until(due.unwrap_or_else(Instant::now).into()), if due.is_some() => self.in_flight.flush(),
            }
        }
        let has_read_all = self.end.is_none() && !self.tally.summary.is_interrupted;
        self.tally.finish(self.began.elapsed(), has_read_all)?;
        self.show(app, true)
    }

    fn show(&mut self, app: &mut App, is_over: bool) -> Result<(), Stop> {
        let totals = self.tally.totals(self.input.reached());
        let flow = self.meter.read("import", self.began.elapsed(), totals, is_over);
        Ok(self.display.show(&flow, &mut app.output)?)
    }

    /// Stops reading the input. Writes in flight still complete.
    fn stop(&mut self, end: Option<Problem>) {
        self.is_reading = false;
        self.waiting = None;
        if self.end.is_none() {
            self.end = end;
        }
    }

    /// When the rate limits admit the next line; `None` if there is none, or it waits for lines in flight.
    fn next_start(&self) -> Option<Instant> {
        let work = self.waiting.as_ref()?;
        let is_free = !self.in_flight.is_full() && !self.is_in_flight(work);
        is_free.then(|| self.began + self.pace.next().max(self.pace_of_bytes.next()))
    }

    fn is_in_flight(&self, work: &ImportLine) -> bool {
        self.keys.contains(&(work.bucket.clone(), work.key.clone()))
    }

    fn start_if_ready(&mut self) {
        if self.next_start().is_none_or(|at| at > Instant::now()) {
            return;
        }
        let Some(work) = self.waiting.take() else { return };
        let now = self.began.elapsed();
        self.pace.spend(now, 1);
        self.pace_of_bytes.spend(now, work.bytes);
        self.keys.insert((work.bucket.clone(), work.key.clone()));
        self.in_flight.push(work);
    }

    /// Handles the next record or the end of the input.
    async fn take(&mut self, next: Option<std::io::Result<RawRecord>>, app: &mut App) {
        let RawRecord { number, bytes, content } = match next {
            None => return self.stop(None),
            Some(Err(error)) => return self.stop(Some(Problem::unreadable(&self.args.from, &error))),
            Some(Ok(line)) => line,
        };
        if self.tally.is_done(number) {
            return;
        }
        let read = match content {
            Content::Json(text) => line::read(&text),
            Content::Row(record) => record.map(Line::Record),
            Content::TooLong => Err(format!("the line exceeds the limit of {LINE_BYTES_MAX} bytes")),
        };
        match read {
            Ok(Line::Blank) => {}
            Ok(Line::Header(header)) => {
                if let Err(problem) = self.header(&header, app).await {
                    self.stop(Some(problem));
                }
            }
            Ok(Line::End(end)) => {
                self.export = None;
                self.tally.end(end);
            }
            Ok(Line::Record(record)) => {
                self.tally.read_record();
                let work = self.work(number, bytes, record);
                self.warn_if_over_limit(&work, app);
                self.waiting = Some(work);
            }
            Err(error) => {
                self.tally.read_record();
                self.report(LineResult::bad_line(number, error), app);
            }
        }
    }

    /// Validates an export header, so that a missing bucket fails before anything is written.
    async fn header(&mut self, header: &Header, app: &mut App) -> Result<(), Problem> {
        let buckets = if self.args.bucket.is_none() { header.buckets.as_slice() } else { &[] };
        let map = map_for(&self.client, buckets).await?;
        if let Some(unknown) = buckets.iter().find(|bucket| map.bucket_named(bucket).is_none()) {
            let near = unknown_bucket(&map, unknown);
            return Err(near.with_hint(format!(
                "create it with `dynamo-ctl bucket set {unknown} --create`, or import into another \
                 with --bucket NAME"
            )));
        }
        if !self.args.deleted {
            self.export = OwnExport::of(app, &map, header).await.map(Arc::new);
        }
        self.tally.header(header)
    }

    fn work(&self, line: u64, bytes: u64, record: Record) -> ImportLine {
        let Record { bucket, key, siblings, replaced_by } = record;
        let is_copy = self.args.bucket.is_some() && self.args.bucket != bucket;
        let replaced_by = if !is_copy && self.options.policy == Policy::Refuse { replaced_by } else { None };
        let bucket =
            self.args.bucket.clone().or(bucket).unwrap_or_else(|| "default".parse().expect("a valid name"));
        let export =
            self.export.clone().filter(|export| !is_copy && replaced_by.is_none() && export.has(&bucket));
        ImportLine { line, bucket, key, siblings, replaced_by, export, bytes }
    }

    /// Such a collection is imported whole, but then rejects additions.
    fn warn_if_over_limit(&mut self, work: &ImportLine, app: &mut App) {
        let Some((collection, _)) = replace::collection_of(work) else { return };
        let Some((id, bucket)) = self.buckets.iter().find(|(_, bucket)| bucket.name == work.bucket) else {
            return;
        };
        let limits = bucket.collection_limits;
        if collection.len() as u64 > limits.entries_max()
            || collection.bytes() as u64 > limits.bytes_max(u64::MAX)
        {
            let key = preview(work.key.as_bytes(), 60);
            let name = &work.bucket;
            let note = format!(
                "note: `{key}` exceeds a collection limit of bucket {name}, so it cannot grow; `dynamo-ctl doctor` names such keys"
            );
            self.display.above(&mut app.output, &[note]);
            self.buckets.remove(&{ *id });
        }
    }

    fn ended(&mut self, mut result: LineResult, key: &(Name, Key), app: &mut App) {
        if self.repeats.record(&key.0, &key.1) {
            self.tally.summary.repeated += 1;
            result = result.repeated();
        }
        self.keys.remove(key);
        self.report(result, app);
    }

    fn report(&mut self, result: LineResult, app: &mut App) {
        let result = LineResult { noun: self.input.noun, ..result };
        let fatal = (self.args.fail_fast && result.code.is_some()).then(|| result.describe());
        if let Err(problem) = self.tally.record_result(result, &mut app.output, &self.display) {
            self.stop(Some(problem));
        } else if let Some(message) = fatal {
            let error = "stopped at the first failed line (--fail-fast)";
            self.stop(Some(Problem::new(Exit::Partly, "import-partial", error).because(message)));
        }
    }
}

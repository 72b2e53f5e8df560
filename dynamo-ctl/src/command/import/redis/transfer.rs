//! Copies or compares pages of keys concurrently, and then looks for keys that only the cluster has.

use std::collections::VecDeque;
use std::time::Instant;

use dynamo_client::{Client, ScanOptions};
use shared::wire::update::Contents;
use tokio::task::JoinSet;
use tokio::time::{sleep, sleep_until};

use super::DEADLINE_TOLERANCE_MS;
use super::info::Clock;
use super::read::Reader;
use super::source::Source;
use super::target::Target;
use crate::command::audit::record_deletion;
use crate::command::import::apply::{ImportLine, ImportOptions, LineResult, apply};
use crate::command::import::policy::{Absent, LineOutcome};
use crate::command::import::tally::Tally;
use crate::command::import::{Import, TICK};
use crate::consent::confirm_on_tty;
use crate::dump::flow::ThroughputMeter;
use crate::dump::pace::RateLimiter;
use crate::dump::sibling::ImportSibling;
use crate::dump::window::Window;
use crate::prelude::*;
use crate::progress::Display;

/// How many of the cluster's keys are looked up in the source at once.
const LOOKUP_KEYS: usize = 1_024;

/// The results of a page, and its database.
type Page = (usize, Result<Vec<LineResult>, Problem>);

pub(super) struct Transfer<'a> {
    args: &'a Import,
    writer: Writer,
    tally: Tally,
    window: Window,
    running: JoinSet<Page>,
    /// The number of keys in the source at the start.
    expected: u64,
    began: Instant,
    pace: RateLimiter,
    pace_of_bytes: RateLimiter,
    display: Display,
    meter: ThroughputMeter,
    shown: Instant,
}

impl<'a> Transfer<'a> {
    pub(super) fn new(
        args: &'a Import,
        client: Client,
        options: ImportOptions,
        tally: Tally,
        expected: u64,
        output: &Output,
    ) -> Self {
        Self {
            args,
            writer: Writer { client, options, verifies: args.redis.verify },
            tally,
            window: Window::new(Some(args.concurrency), args.rate, Duration::ZERO),
            running: JoinSet::new(),
            expected,
            began: Instant::now(),
            pace: RateLimiter::new(args.rate),
            pace_of_bytes: RateLimiter::new(args.rate_bytes),
            display: Display::new(args.progress.quiet_unless_terminal(), output),
            meter: ThroughputMeter::default(),
            shown: Instant::now(),
        }
    }

    pub(super) async fn run(
        &mut self,
        app: &mut App,
        source: &Source,
        targets: &[Target],
        clock: Clock,
    ) -> Result<(), Stop> {
        app.interrupt.handle();
        let interrupt = app.interrupt.clone();
        let result = tokio::select! {
            result = self.run_phases(app, source, targets, clock) => Some(result),
            () = interrupt.signalled() => None,
        };
        self.tally.summary.is_interrupted = result.is_none();
        // Writes in flight complete, so that the summary counts them.
        while let Some(page) = self.running.join_next().await {
            _ = page.map(|page| self.record(app, page));
        }
        result.unwrap_or(Ok(()))
    }

    pub(super) fn finish(mut self, output: &mut Output) -> Result<Tally, Stop> {
        self.show(output, true)?;
        self.display.clear();
        Ok(self.tally)
    }

    async fn run_phases(
        &mut self,
        app: &mut App,
        source: &Source,
        targets: &[Target],
        clock: Clock,
    ) -> Result<(), Stop> {
        let mut readers = VecDeque::new();
        for target in targets.iter().filter(|target| target.is_read) {
            let mut reader =
                Reader { connection: source.connect(target.database).await?, target: target.clone(), clock };
            self.copy(app, &mut reader).await?;
            readers.push_back(reader);
        }
        self.await_fewer_pages(app, 1).await?;
        if !self.args.redis.verify && !self.args.redis.delete {
            return Ok(());
        }
        let mut deletions = Vec::new();
        for target in targets {
            let mut reader = readers.pop_front();
            if target.exists {
                deletions.push((target, self.find_extra_keys(app, target, reader.as_mut()).await?));
            }
        }
        deletions.retain(|(_, keys)| !keys.is_empty());
        self.delete(app, &deletions).await
    }

    async fn copy(&mut self, app: &mut App, reader: &mut Reader) -> Result<(), Stop> {
        let mut cursor = 0;
        loop {
            let (next, keys) = reader.scan(cursor, self.window.keys).await?;
            for keys in keys.chunks(self.window.keys.into()) {
                self.admit(app, keys.len()).await?;
                let (writer, reader, keys) = (self.writer.clone(), reader.clone(), keys.to_vec());
                self.running.spawn(async move { (reader.target.database, writer.copy(reader, keys).await) });
            }
            if next == 0 {
                return Ok(());
            }
            cursor = next;
        }
    }

    /// Lists the bucket. Returns the keys to delete, and reports those that stay. There is no reader for an empty database.
    async fn find_extra_keys(
        &mut self,
        app: &mut App,
        target: &Target,
        mut reader: Option<&mut Reader>,
    ) -> Result<Vec<Key>, Stop> {
        let (name, mut options) = (&target.bucket.name, ScanOptions::default());
        options.timeout = Some(app.timeout());
        let (mut listing, mut extra) = (self.writer.client.scan(name, &options).await?, Vec::new());
        loop {
            let mut keys = Vec::new();
            while keys.len() < LOOKUP_KEYS.min(usize::from(self.window.keys) * 16)
                && let Some(key) = listing.next().await
            {
                keys.push(key.map_err(|missing| missing.error)?);
            }
            if keys.is_empty() {
                return Ok(extra);
            }
            if let Some(reader) = &mut reader {
                self.admit(app, keys.len()).await?;
                keys = reader.missing(keys).await?;
            }
            if self.args.redis.delete && reader.is_some() {
                extra.extend(keys);
                continue;
            }
            // Another application may own the bucket of an empty database, or the source may have lost its data.
            let (error, hint) = if reader.is_some() {
                ("is only in the cluster", "import again with --delete".to_owned())
            } else {
                let url = format!("redis://HOST:PORT/{}", target.database);
                (
                    "is only in the cluster, and its database is empty in the source",
                    format!("to delete the keys of {name}, import {url} with --delete"),
                )
            };
            let problem = Problem::new(Exit::Conflict, "differs", error).with_hint(hint);
            let report = |key: Key| {
                LineResult::of_key(name, key.as_bytes(), LineOutcome::Failed).failed(problem.clone())
            };
            let results = self.writer.lasting(name, keys).await.into_iter().map(report).collect();
            self.record(app, (target.database, Ok(results)))?;
        }
    }

    async fn delete(&mut self, app: &mut App, deletions: &[(&Target, Vec<Key>)]) -> Result<(), Stop> {
        if !deletions.is_empty() && !self.args.dry_run {
            let parts = deletions.iter().map(|(target, keys)| {
                format!("{} from {}", count(keys.len() as u64, "key"), target.bucket.name)
            });
            let question =
                format!("delete {}, which the source does not have?", parts.collect::<Vec<_>>().join(", "));
            self.display.clear();
            confirm_on_tty(&mut app.output, self.args.redis.yes, &question).await?;
        }
        for (target, keys) in deletions {
            let (database, name) = (target.database, &target.bucket.name);
            if !self.args.dry_run {
                record_deletion(app, name, None, keys.len() as u64).await;
            }
            for keys in keys.chunks(self.window.keys.into()) {
                self.admit(app, keys.len()).await?;
                let deletion = self.writer.clone().delete(name.clone(), keys.to_vec());
                self.running.spawn(async move { (database, Ok(deletion.await)) });
            }
        }
        self.await_fewer_pages(app, 1).await
    }

    /// Waits until the concurrency and rate limits allow another page.
    async fn admit(&mut self, app: &mut App, keys: usize) -> Result<(), Stop> {
        // One more than the cluster works on, since a page is first read from the source.
        self.await_fewer_pages(app, self.window.requests + 1).await?;
        let start = self.began + self.pace.next().max(self.pace_of_bytes.next());
        if start > Instant::now() {
            self.await_fewer_pages(app, 1).await?;
            sleep_until(start.max(self.began + self.pace_of_bytes.next()).into()).await;
        }
        self.pace.spend(self.began.elapsed(), keys as u64);
        Ok(())
    }

    async fn await_fewer_pages(&mut self, app: &mut App, pages: usize) -> Result<(), Stop> {
        while self.running.len() >= pages {
            tokio::select! {
                Some(page) = self.running.join_next() => {
                    let crashed = |error| Problem::new(Exit::Other, "internal", format!("a page of keys failed unexpectedly: {error}"));
                    self.record(app, page.map_err(crashed)?)?;
                }
                () = sleep(TICK) => {}
            }
            if self.shown.elapsed() >= TICK {
                self.show(&mut app.output, false)?;
            }
        }
        Ok(())
    }

    fn record(&mut self, app: &mut App, (database, results): Page) -> Result<(), Problem> {
        let mut end = Ok(());
        for result in results? {
            let result = LineResult { noun: "database", line: database as u64, ..result };
            self.pace_of_bytes.spend(self.began.elapsed(), result.bytes);
            if self.args.fail_fast && result.result == LineOutcome::Failed {
                let error = "stopped at the first failed key (--fail-fast)";
                end = end
                    .and(Err(Problem::new(Exit::Partly, "import-partial", error).because(result.describe())));
            }
            end = end.and(self.tally.record_result(result, &mut app.output, &self.display));
        }
        end
    }

    fn show(&mut self, output: &mut Output, is_over: bool) -> Result<(), Stop> {
        let totals = self.tally.totals(Some((self.tally.summary.lines.min(self.expected), self.expected)));
        let name = if self.writer.verifies { "verify" } else { "import" };
        self.shown = Instant::now();
        Ok(self.display.show(&self.meter.read(name, self.began.elapsed(), totals, is_over), output)?)
    }
}

/// The work on one page.
#[derive(Clone)]
struct Writer {
    client: Client,
    options: ImportOptions,
    verifies: bool,
}

impl Writer {
    async fn copy(&self, mut reader: Reader, keys: Vec<Vec<u8>>) -> Result<Vec<LineResult>, Problem> {
        let mut results = Vec::new();
        for chunk in reader.measure(keys, &mut results).await? {
            let lines = reader.fetch(chunk, &mut results).await?;
            let outcomes = if reader.target.exists {
                self.write(&lines).await
            } else {
                lines.iter().map(new_key).collect()
            };
            results.extend(outcomes.into_iter().zip(&lines).map(|(result, line)| self.judge(result, line)));
        }
        Ok(results)
    }

    /// Writes once more after a conflict, since SCAN can return a key twice.
    async fn write(&self, lines: &[ImportLine]) -> Vec<LineResult> {
        let first = apply(self.client.clone(), lines.to_vec(), self.options.clone()).await;
        if first.iter().all(|result| result.exit != Exit::Conflict) {
            return first;
        }
        let second = apply(self.client.clone(), lines.to_vec(), self.options.clone()).await;
        let has_failed = |result: &LineResult| result.result == LineOutcome::Failed;
        let pairs = first.into_iter().zip(second);
        pairs
            .map(|(first, second)| if has_failed(&first) || has_failed(&second) { second } else { first })
            .collect()
    }

    /// When verifying, a key that would be written has failed.
    fn judge(&self, result: LineResult, line: &ImportLine) -> LineResult {
        let error = match result.result {
            _ if !self.verifies => return result,
            LineOutcome::Written if line.siblings.iter().all(|version| expires_soon(version.expires_ms)) => {
                return LineResult { result: LineOutcome::Expired, siblings_written: 0, ..result };
            }
            LineOutcome::Written => "is missing in the cluster",
            LineOutcome::Replaced => "has another value, type or deadline in the cluster",
            _ => return result,
        };
        let problem = Problem::new(Exit::Conflict, "differs", error)
            .with_hint("stop the writes to the source, and import again");
        LineResult { siblings_written: 0, ..result }.failed(problem)
    }

    /// Drops the keys that are gone from the cluster, or about to expire there.
    async fn lasting(&self, bucket: &Name, keys: Vec<Key>) -> Vec<Key> {
        let (mut lasting, batch) = (Vec::new(), 64);
        for keys in keys.chunks(batch) {
            let named: Vec<_> = keys.iter().map(|key| (bucket.clone(), key.clone())).collect();
            for (key, got) in keys.iter().zip(self.client.get_any_batch(&named, &self.options.get).await) {
                match got.map(|got| Contents::of(&got.siblings)) {
                    Ok(Contents::Absent) => {}
                    Ok(Contents::Value(_, expires_ms) | Contents::Collection(_, expires_ms))
                        if expires_soon(expires_ms) => {}
                    _ => lasting.push(key.clone()),
                }
            }
        }
        lasting
    }

    async fn delete(self, bucket: Name, keys: Vec<Key>) -> Vec<LineResult> {
        let tombstone = ImportSibling { value: None, collection: None, expires_ms: None, written_ms: None };
        let line = |(line, key)| ImportLine {
            line,
            bucket: bucket.clone(),
            key,
            siblings: vec![tombstone.clone()],
            bytes: 0,
        };
        let options = ImportOptions { absent: Absent::Left, ..self.options };
        let mut results = apply(self.client, (0..).zip(keys).map(line).collect(), options).await;
        results.retain(|result| matches!(result.result, LineOutcome::Replaced | LineOutcome::Failed));
        for result in results.iter_mut().filter(|result| result.result == LineOutcome::Replaced) {
            result.result = LineOutcome::Deleted;
        }
        results
    }
}

/// Either side may be the first to expire such a key.
fn expires_soon(expires_ms: Option<u64>) -> bool {
    expires_ms.is_some_and(|expires_ms| expires_ms <= now_ms() + DEADLINE_TOLERANCE_MS)
}

/// The result of a dry run, for a bucket that does not exist yet.
fn new_key(line: &ImportLine) -> LineResult {
    LineResult {
        bytes: line.bytes,
        siblings_written: 1,
        ..LineResult::of_key(&line.bucket, line.key.as_bytes(), LineOutcome::Written)
    }
}

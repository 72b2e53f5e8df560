//! Passes over the keys of one database, in concurrent pages and within the rate limits.

use std::time::Instant;

use dynamo_client::{Client, ScanOptions};
use tokio::task::JoinSet;
use tokio::time::{sleep, sleep_until};

use super::fill::NearlyFull;
use super::fit::HYPERLOGLOG_HINT;
use super::plan::Differences;
use super::read::Reader;
use super::target::Target;
use super::writer::{PageResults, Writer};
use crate::bulk::apply::{ImportOptions, LineResult};
use crate::bulk::audit::record_deletion;
use crate::bulk::flow::ThroughputMeter;
use crate::bulk::pace::RateLimiter;
use crate::bulk::policy::LineOutcome;
use crate::bulk::window::Window;
use crate::command::import::tally::Tally;
use crate::command::import::{Import, TICK};
use crate::prelude::*;
use crate::progress::Display;

/// How many of the cluster's keys are looked up in the source at once.
const LOOKUP_KEYS: usize = 1_024;

/// The results of a page, and its database.
type Page = (usize, Result<PageResults, Problem>);

/// What to do with the keys that only the cluster has.
pub(super) enum Extra<'a> {
    Collect(&'a mut Vec<Key>),
    Report,
}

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
    /// During a preview, results go here instead of to the tally.
    previewed: Option<Differences>,
    left_out: u64,
    /// The first such key, and their number.
    pub(super) hyperloglogs: Option<(String, u64)>,
    pub(super) nearly_full: NearlyFull,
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
            previewed: None,
            left_out: 0,
            hyperloglogs: None,
            nearly_full: NearlyFull::default(),
        }
    }

    /// Lets the writes in flight complete, so that the summary counts them.
    pub(super) async fn drain(&mut self, app: &mut App, is_interrupted: bool) {
        self.tally.summary.is_interrupted = is_interrupted;
        while let Some(page) = self.running.join_next().await {
            _ = page.map(|page| self.record(app, page));
        }
        self.display.clear();
    }

    pub(super) fn finish(mut self, output: &mut Output) -> Result<Tally, Stop> {
        self.show(output, true)?;
        self.display.clear();
        if self.left_out > 0 {
            output.note(&format!("the filter left out {} of the source", count(self.left_out, "key")));
        }
        Ok(self.tally)
    }

    /// Counts what a copy would write.
    pub(super) async fn preview(&mut self, app: &mut App, reader: Reader) -> Result<Differences, Stop> {
        let mut writer = self.writer.clone();
        writer.options.dry_run = true;
        self.previewed = Some(Differences::default());
        self.read_all(app, reader, writer).await?;
        self.display.clear();
        Ok(self.previewed.take().unwrap_or_default())
    }

    pub(super) async fn copy(&mut self, app: &mut App, reader: Reader, verifies: bool) -> Result<(), Stop> {
        let mut writer = Writer { verifies, ..self.writer.clone() };
        writer.options.dry_run |= verifies;
        self.left_out += self.read_all(app, reader, writer).await?;
        Ok(())
    }

    /// Returns how many keys the filter left out.
    async fn read_all(&mut self, app: &mut App, mut reader: Reader, writer: Writer) -> Result<u64, Stop> {
        let mut cursor = 0;
        let mut left_out = 0;
        loop {
            let (next, mut keys) = reader.scan(cursor, self.window.keys).await?;
            left_out += keys.extract_if(.., |key| !self.args.redis.filter.selects(key)).count() as u64;
            for keys in keys.chunks(self.window.keys.into()) {
                self.admit(app, keys.len()).await?;
                let writer = writer.clone();
                let reader = reader.clone();
                let keys = keys.to_vec();
                self.running.spawn(async move { (reader.target.database, writer.copy(reader, keys).await) });
            }
            if next == 0 {
                return self.await_fewer_pages(app, 1).await.map(|()| left_out);
            }
            cursor = next;
        }
    }

    /// Lists the bucket, and returns how many of its keys the filter selects. There is no reader for an empty database.
    pub(super) async fn find_extra_keys(
        &mut self,
        app: &mut App,
        target: &Target,
        mut reader: Option<Reader>,
        mut extra: Extra<'_>,
    ) -> Result<u64, Stop> {
        let name = &target.bucket.name;
        let mut options = ScanOptions::default();
        options.timeout = Some(app.timeout());
        let mut listing = self.writer.client.scan(name, &options).await?;
        let mut selected = 0;
        loop {
            let mut keys = Vec::new();
            while keys.len() < LOOKUP_KEYS.min(usize::from(self.window.keys) * 16)
                && let Some(key) = listing.next().await
            {
                let key = key.map_err(|missing| missing.error)?;
                keys.extend(self.args.redis.filter.selects(key.as_bytes()).then_some(key));
            }
            if keys.is_empty() {
                return Ok(selected);
            }
            selected += keys.len() as u64;
            if let Some(reader) = &mut reader {
                self.admit(app, keys.len()).await?;
                keys = reader.missing(keys).await?;
            }
            if let Extra::Collect(extra) = &mut extra {
                extra.extend(keys);
                continue;
            }
            // Another application may own the bucket of an empty database, or the source may have lost its data.
            let (error, hint) = if reader.is_some() {
                (
                    "is only in the cluster",
                    "if the source has the current data, import again with --delete".to_owned(),
                )
            } else {
                let url = format!("redis://HOST:PORT/{}", target.database);
                (
                    "is only in the cluster, and its database is empty in the source",
                    format!(
                        "{name} may have the last copy of such keys; only if they are obsolete, import {url} with --delete"
                    ),
                )
            };
            let problem = Problem::new(Exit::Conflict, "differs", error).with_hint(hint);
            let report = |key: Key| {
                LineResult::of_key(name, key.as_bytes(), LineOutcome::Failed).failed(problem.clone())
            };
            let results: Vec<_> = self.writer.lasting(name, keys).await.into_iter().map(report).collect();
            self.record(app, (target.database, Ok(results.into())))?;
        }
    }

    pub(super) async fn delete(
        &mut self,
        app: &mut App,
        mut reader: Reader,
        keys: &[Key],
    ) -> Result<(), Stop> {
        let database = reader.target.database;
        let name = reader.target.bucket.name.clone();
        if !self.args.dry_run {
            record_deletion(app, &name, None, keys.len() as u64).await;
        }
        for keys in keys.chunks(self.window.keys.into()) {
            self.admit(app, keys.len()).await?;
            // The source may have got a key again since the plan.
            let keys = reader.missing(keys.to_vec()).await?;
            let deletion = self.writer.clone().delete(name.clone(), keys);
            self.running.spawn(async move { (database, Ok(deletion.await.into())) });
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

    fn record(&mut self, app: &mut App, (database, page): Page) -> Result<(), Problem> {
        let PageResults { results, nearly_full } = page?;
        self.nearly_full.extend(database, nearly_full);
        let mut end = Ok(());
        for result in results {
            let result = LineResult { noun: "database", line: database as u64, ..result };
            self.pace_of_bytes.spend(self.began.elapsed(), result.bytes);
            if let Some(differences) = &mut self.previewed {
                differences.compared += 1;
                differences.replaced += u64::from(result.result == LineOutcome::Replaced);
                differences.created += u64::from(result.result == LineOutcome::Written);
                // A key that the cluster could not read may differ too.
                if result.is_outage() {
                    return Err(Problem::new(
                        Exit::Partly,
                        "import-partial",
                        "cannot compare all keys; nothing was changed",
                    )
                    .because(result.describe())
                    .with_hint("run `dynamo-ctl status` to see which nodes are down"));
                }
                continue;
            }
            if result.hint.as_deref() == Some(HYPERLOGLOG_HINT) {
                self.hyperloglogs.get_or_insert_with(|| (result.key_preview().unwrap_or_default(), 0)).1 += 1;
            }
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
        let (name, keys) = match self.previewed {
            Some(differences) => ("compare", differences.compared),
            None => (if self.writer.verifies { "verify" } else { "import" }, self.tally.summary.lines),
        };
        let totals = self.tally.totals(Some((keys.min(self.expected), self.expected)));
        self.shown = Instant::now();
        Ok(self.display.show(&self.meter.read(name, self.began.elapsed(), totals, is_over), output)?)
    }
}

//! Writes the keys of a backup, one bucket at a time. A failure affects only its own bucket.

use dynamo_client::Client;
use futures_util::FutureExt;

use super::restore::RestoreRow;
use super::salvage::Reader;
use super::settings::Destination;
use super::source::read_quorum;
use super::value_limit::ValueLimit;
use crate::bulk::apply::{ImportLine, ImportOptions, LineResult};
use crate::bulk::batches::Batches;
use crate::bulk::policy::{Absent, LineOutcome, Policy};
use crate::bulk::throttle::Throttle;
use crate::bulk::window::DEFAULT_CONCURRENCY;
use crate::dump::line::{self, Line};
use crate::prelude::*;

/// A bucket is abandoned after this many failures that are not specific to a key, such as timeouts.
const OUTAGES_MAX: u64 = 100;

/// Further failed keys of a bucket are named only with --verbose.
const FAILURES_SHOWN_MAX: u64 = 100;

/// Larger batches cost less per key, and no application is using such a bucket yet.
const NEW_BUCKET_CONCURRENCY: u16 = 1_024;

type BatchResults = Vec<(LineResult, (Name, Key))>;

/// The restore of one bucket.
pub(super) struct Job<'a> {
    pub(super) destination: Destination<'a>,
    pub(super) import_options: ImportOptions,
    pub(super) row: RestoreRow,
    /// Why the bucket was abandoned. Its remaining keys count as failed.
    pub(super) problem: Option<Problem>,
    outages: u64,
    is_new_bucket: bool,
}

impl<'a> Job<'a> {
    pub(super) fn new(destination: Destination<'a>, import_options: ImportOptions) -> Self {
        let row = RestoreRow { bucket: destination.name().to_string(), ..RestoreRow::default() };
        Self {
            is_new_bucket: destination.id().is_none(),
            destination,
            import_options,
            row,
            problem: None,
            outages: 0,
        }
    }

    /// Without --deleted or --overwrite, a restore into the original cluster only compares.
    pub(super) fn only_compares(&self) -> bool {
        self.import_options.absent == Absent::Left && self.import_options.policy != Policy::Update
    }

    pub(super) fn may_write(&self) -> bool {
        !self.import_options.dry_run && !self.only_compares()
    }

    pub(super) fn creates_bucket(&self) -> bool {
        self.may_write() && self.import_options.absent != Absent::Left && self.destination.id().is_none()
    }

    pub(super) fn abandon(&mut self, stop: Stop, output: &mut Output) {
        if let Stop::Problem(problem) = stop {
            output.note(&format!("bucket {}: {}", self.row.bucket, problem.error));
            self.problem.get_or_insert(*problem);
        }
    }

    fn tally(&mut self, batch: Result<BatchResults, Problem>, output: &mut Output) {
        match batch {
            Ok(results) => results.into_iter().for_each(|(result, _)| self.count(result, output)),
            Err(problem) => self.abandon(problem.into(), output),
        }
    }

    fn count(&mut self, result: LineResult, output: &mut Output) {
        self.row.count(&result);
        if result.result != LineOutcome::Failed {
            return;
        }
        self.outages += u64::from(!matches!(result.exit, Exit::Usage | Exit::Conflict | Exit::Refused));
        let failure =
            format!("bucket {}, {}", self.row.bucket, LineResult { noun: "key", ..result }.describe());
        if self.row.failed <= FAILURES_SHOWN_MAX {
            output.note(&failure);
        } else {
            output.detail(&failure);
        }
        if self.row.failed == FAILURES_SHOWN_MAX {
            output.note("further failures in this bucket are shown only with --verbose");
        }
        if self.outages >= OUTAGES_MAX && self.problem.is_none() {
            let problem =
                Problem::new(Exit::Partly, "keys-failed", "too many keys failed; the rest were skipped")
                    .after_change()
                    .with_hint("restored keys were kept; fix the cause, then run the same command to resume");
            self.abandon(problem.into(), output);
        }
    }
}

pub(super) struct Loader<'a> {
    pub(super) reader: Reader<'a>,
    pub(super) client: &'a Client,
    pub(super) value_limit: ValueLimit<'a>,
    pub(super) throttle: Throttle,
    pub(super) concurrency: Option<u16>,
}

impl Loader<'_> {
    pub(super) async fn load(&mut self, app: &mut App, job: &mut Job<'_>) {
        let default = if job.is_new_bucket { NEW_BUCKET_CONCURRENCY } else { DEFAULT_CONCURRENCY };
        let mut batches = Batches::new(
            self.client.clone(),
            job.import_options.clone(),
            self.concurrency.unwrap_or(default),
        );
        let failed_before = self.throttle.level.failed;
        if let Err(stop) = self.send(app, job, &mut batches).await {
            job.abandon(stop, &mut app.output);
        }
        // Writes in flight end before the bucket's limits are reset, even after an error.
        batches.flush();
        while let Some(batch) = batches.next().await {
            job.tally(batch, &mut app.output);
        }
        self.throttle.level.failed = failed_before + job.row.failed;
        job.row.unreadable = self.reader.end_bucket(&job.destination.saved.settings.name, &mut app.output);
        if job.may_write()
            && let Err(stop) = job.destination.reset(app).await
        {
            job.abandon(still_lifted(stop), &mut app.output);
        }
        job.destination.note_differences(&mut app.output);
    }

    async fn send(&mut self, app: &mut App, job: &mut Job<'_>, batches: &mut Batches) -> Result<(), Stop> {
        let is_bucket_missing = job.destination.id().is_none()
            && (job.import_options.dry_run || job.import_options.absent == Absent::Left);
        let saved = job.destination.saved;
        let failed_before = self.throttle.level.failed;
        for slice in &saved.slices {
            for record in self.reader.records(slice) {
                let (key, text) = record?;
                if job.problem.is_some() {
                    job.row.failed += 1;
                    continue;
                }
                let bytes = text.len() as u64;
                self.throttle.level.failed = failed_before + job.row.failed;
                self.throttle.count(1, bytes, &mut app.output)?.await;
                let line = self.throttle.level.records;
                let bucket = job.destination.name().clone();
                let Ok(Line::Record(record)) = line::read(&text) else {
                    job.count(
                        LineResult::bad_line(line, format!("cannot parse the record for {key}")),
                        &mut app.output,
                    );
                    continue;
                };
                if job.may_write() {
                    job.destination.admit(app, &mut self.value_limit, &record.siblings).await;
                }
                // The replication factor may change during a restore.
                let map = self.client.map();
                batches.read_with(map.bucket_named(&bucket).map(|(_, settings)| read_quorum(&map, settings)));
                match (is_bucket_missing, job.import_options.absent) {
                    (true, Absent::Left) => job.row.deleted_since += 1,
                    (true, _) => job.row.restored += 1,
                    (false, _) => {
                        batches.push(ImportLine {
                            line,
                            bucket,
                            key,
                            siblings: record.siblings,
                            replaced_by: None,
                            export: None,
                            bytes,
                        });
                    }
                }
                while let Some(batch) = if batches.is_full() {
                    batches.next().await
                } else {
                    batches.next().now_or_never().flatten()
                } {
                    job.tally(batch, &mut app.output);
                }
            }
            self.throttle.level.parts.iter_mut().for_each(|(done, _)| *done += 1);
        }
        Ok(())
    }
}

/// Adds a warning that limits may still be lifted to the error of a failed reset.
pub(super) fn still_lifted(stop: Stop) -> Stop {
    let Stop::Problem(problem) = stop else { return stop };
    let error = format!("limits may still be lifted: {}", problem.error);
    Problem { error, ..*problem }.after_change().with_hint("run the same command again to reset them").into()
}

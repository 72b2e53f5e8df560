//! Counts and reports the result of each line, and updates the checkpoint.

use std::time::Instant;

use super::resume::ImportCheckpoint;
use crate::bulk::apply::LineResult;
use crate::bulk::checkpoint;
use crate::bulk::flow::Totals;
use crate::bulk::policy::LineOutcome;
use crate::dump::line::{End, Header};
use crate::output::Format;
use crate::prelude::*;
use crate::progress::Display;

/// Maximum failures kept for the final document; further ones are only counted.
const FAILURES_MAX: usize = 100_000;

/// Abort after the cluster rejects this many consecutive lines, since the rest would fail too.
const CONSECUTIVE_FAILURES_MAX: u32 = 256;

/// Line counts by outcome.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub(super) struct Summary {
    pub(super) dry_run: bool,
    /// Lines with a key, excluding those imported by earlier runs.
    pub(super) lines: u64,
    pub(super) written: u64,
    pub(super) completed: u64,
    pub(super) replaced: u64,
    pub(super) added: u64,
    pub(super) unchanged: u64,
    pub(super) kept: u64,
    pub(super) expired: u64,
    pub(super) failed: u64,
    /// Lines whose key an earlier line had too; a lower bound beyond three million keys.
    pub(super) repeated: u64,
    /// Lines skipped because an earlier run imported them.
    pub(super) done_before: u64,
    pub(super) siblings_written: u64,
    /// Already expired siblings that were omitted from imported lines.
    pub(super) siblings_expired: u64,
    /// The total size of the lines.
    pub(super) bytes: u64,
    pub(super) took_ms: u64,
    /// Whether the export's trailer confirms that it is complete; null if the input is not an export.
    pub(super) export_is_whole: Option<bool>,
    pub(super) is_interrupted: bool,
    /// Keys that a Redis source no longer has.
    pub(super) deleted: u64,
    /// Whether the keys were only compared with a Redis source. Those that differ count as failed.
    pub(super) verify: bool,
    /// In a dry run, the calls of each command that a Redis source has served and the Redis port lacks.
    pub(super) unsupported_commands: Vec<UnsupportedCommand>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub(super) struct UnsupportedCommand {
    pub(super) name: String,
    pub(super) calls: u64,
}

impl Summary {
    fn counter(&mut self, outcome: LineOutcome) -> &mut u64 {
        match outcome {
            LineOutcome::Written => &mut self.written,
            LineOutcome::Completed => &mut self.completed,
            LineOutcome::Replaced => &mut self.replaced,
            LineOutcome::Added => &mut self.added,
            LineOutcome::Unchanged => &mut self.unchanged,
            LineOutcome::Kept => &mut self.kept,
            LineOutcome::Expired => &mut self.expired,
            LineOutcome::Deleted => &mut self.deleted,
            LineOutcome::Failed => &mut self.failed,
        }
    }

    /// Marks the import's final error as following a change, if anything was written.
    pub(super) fn with_outcome(&self, problem: Problem) -> Problem {
        if self.siblings_written > 0 && !self.dry_run { problem.after_change() } else { problem }
    }

    /// Formats the summary as one line.
    pub(super) fn describe(&self) -> String {
        let counts = [
            (self.written, "written"),
            (self.completed, "completed"),
            (self.replaced, "replaced"),
            (self.added, "added as siblings"),
            (self.unchanged, if self.verify { "equal" } else { "unchanged" }),
            (self.deleted, "deleted"),
            (self.kept, "skipped (key exists)"),
            (self.expired, "expired"),
            (self.failed, if self.verify { "different" } else { "failed" }),
        ];
        let counts = counts.into_iter().filter(|(number, _)| *number > 0);
        let mut parts: Vec<String> = counts.map(|(number, outcome)| format!("{number} {outcome}")).collect();
        if parts.is_empty() {
            parts.push("nothing to import".to_owned());
        }
        if self.siblings_expired > 0 {
            parts.push(format!("{} skipped as expired", count(self.siblings_expired, "sibling")));
        }
        if self.done_before > 0 {
            parts.push(format!("{} imported earlier", count(self.done_before, "line")));
        }
        let would = if self.dry_run && !self.verify { "(dry run) " } else { "" };
        let ms = self.took_ms.max(1);
        let rate = self.lines.saturating_mul(1000) / ms;
        let bytes = format_bytes(self.bytes.saturating_mul(1000) / ms);
        let seconds = format!("{}.{}s", self.took_ms / 1000, self.took_ms / 100 % 10);
        let keys = match self.repeated {
            0 => count(self.lines, "key"),
            repeated => format!("{} lines, {repeated} with a repeated key", self.lines),
        };
        format!("{keys}: {would}{} ({seconds}, {rate}/s, {bytes}/s)", parts.join(", "))
    }
}

/// The `kind` of the JSON summary.
const KIND: &str = "import";

/// The export that is currently being read.
#[derive(Debug)]
struct Part {
    export: String,
    /// The number of its records read so far.
    records: u64,
    end: Option<End>,
}

impl Part {
    fn is_whole(&self) -> bool {
        self.end.as_ref().is_some_and(|end| end.is_whole() && end.records <= self.records)
    }
}

/// Accumulates the results of all lines.
pub(super) struct Tally {
    pub(super) summary: Summary,
    state: ImportCheckpoint,
    checkpoint: Option<PathBuf>,
    saved: Instant,
    part: Option<Part>,
    /// Whether an earlier export in the same input was truncated or incomplete.
    is_truncated: bool,
    only_failures: bool,
    /// False once writing to the output has failed.
    is_output_open: bool,
    pub(super) failures: Vec<LineResult>,
    pub(super) first_failure: Option<LineResult>,
    consecutive_failures: u32,
}

impl Tally {
    pub(super) fn new(
        state: ImportCheckpoint,
        checkpoint: Option<PathBuf>,
        dry_run: bool,
        only_failures: bool,
    ) -> Self {
        Self {
            summary: Summary { dry_run, ..Summary::default() },
            state,
            checkpoint: if dry_run { None } else { checkpoint },
            saved: Instant::now(),
            part: None,
            is_truncated: false,
            only_failures,
            is_output_open: true,
            failures: Vec::new(),
            first_failure: None,
            consecutive_failures: 0,
        }
    }

    /// Whether an earlier run imported this line. If so, counts it as skipped.
    pub(super) fn is_done(&mut self, line: u64) -> bool {
        let is_done = self.state.done.contains(line);
        self.summary.done_before += u64::from(is_done);
        if is_done {
            self.read_record();
        }
        is_done
    }

    /// Counts a record towards the current export.
    pub(super) fn read_record(&mut self) {
        self.part.iter_mut().for_each(|part| part.records += 1);
    }

    /// Handles an export's header.
    pub(super) fn header(&mut self, header: &Header) -> Result<(), Problem> {
        self.state.bind_export(&header.export)?;
        if let Some(before) = self.part.take_if(|part| part.export != header.export) {
            self.is_truncated |= !before.is_whole();
        }
        self.part.get_or_insert_with(|| Part { export: header.export.clone(), records: 0, end: None }).end =
            None;
        Ok(())
    }

    /// Handles an export's trailer.
    pub(super) fn end(&mut self, end: End) {
        if let Some(part) = &mut self.part {
            part.end = Some(end);
        }
    }

    /// Explains why the export is incomplete.
    pub(super) fn incomplete_reason(&self) -> String {
        match &self.part {
            Some(Part { records, end: Some(end), .. }) if end.records > *records => {
                format!("expected {} records, found {records}", end.records)
            }
            _ => "its last line is missing or reports missing data".to_owned(),
        }
    }

    /// Whether the export is complete; `None` if the input is not an export.
    fn is_whole(&self) -> Option<bool> {
        let part = self.part.as_ref()?;
        Some(!self.is_truncated && part.is_whole())
    }

    /// Records and reports a line's result. Returns an error if the import must stop.
    pub(super) fn record_result(
        &mut self,
        result: LineResult,
        output: &mut Output,
        display: &Display,
    ) -> Result<(), Problem> {
        self.summary.lines += 1;
        *self.summary.counter(result.result) += 1;
        self.summary.siblings_written += result.siblings_written;
        if result.result != LineOutcome::Expired {
            self.summary.siblings_expired += result.siblings_expired;
        }
        self.summary.bytes += result.bytes;
        let has_failed = result.result == LineOutcome::Failed;
        if has_failed {
            self.first_failure.get_or_insert_with(|| result.clone());
        } else if !self.summary.dry_run {
            self.state.done.insert(result.line);
        }
        let printed = if self.is_output_open { self.report(&result, output, display) } else { Ok(()) };
        let mut output_error = None;
        if let Err(error) = printed {
            // A closed pipe is no reason to leave the import half done. Any other output error stops it,
            // because the user wants the report.
            self.is_output_open = false;
            output_error = match Stop::from(error) {
                Stop::Problem(problem) => Some(*problem),
                Stop::ClosedPipe => None,
            };
        }
        self.consecutive_failures = if result.is_outage() { self.consecutive_failures + 1 } else { 0 };
        let stops = (self.consecutive_failures >= CONSECUTIVE_FAILURES_MAX).then(|| {
            let error = format!("{CONSECUTIVE_FAILURES_MAX} consecutive lines failed");
            Problem::new(Exit::Partly, "import-partial", error)
                .because(result.error.clone().unwrap_or_default())
                .with_hint(checkpoint::OUTAGE_HINT)
        });
        if has_failed && self.failures.len() < FAILURES_MAX && output.format() != Format::Jsonl {
            self.failures.push(result);
        }
        output_error.or(stops).map_or(Ok(()), Err)
    }

    fn report(&self, result: &LineResult, output: &mut Output, display: &Display) -> std::io::Result<()> {
        let has_failed = result.result == LineOutcome::Failed;
        match output.format() {
            Format::Jsonl if has_failed || !self.only_failures => {
                output.json_line(LineResult::KIND, result)?;
            }
            format if has_failed && format.is_table() => display.above(output, &[result.describe()]),
            _ => {}
        }
        Ok(())
    }

    pub(super) fn totals(&self, parts: Option<(u64, u64)>) -> Totals {
        let Summary { lines, failed, bytes, .. } = self.summary;
        Totals { records: lines, failed, bytes, parts }
    }

    /// Saves the checkpoint if one is due.
    pub(super) fn save_if_due(&mut self) -> Result<(), Problem> {
        if self.saved.elapsed() < checkpoint::INTERVAL { Ok(()) } else { self.save() }
    }

    pub(super) fn save(&mut self) -> Result<(), Problem> {
        if let Some(path) = &self.checkpoint {
            checkpoint::save(path, &self.state)?;
        }
        self.saved = Instant::now();
        Ok(())
    }

    /// Finalises the summary and the checkpoint. `has_read_all` is whether the whole input was processed.
    pub(super) fn finish(&mut self, elapsed: Duration, has_read_all: bool) -> Result<(), Problem> {
        self.summary.took_ms = in_ms(elapsed);
        self.summary.export_is_whole = self.is_whole();
        let is_whole = self.summary.export_is_whole != Some(false);
        self.state.is_finished = has_read_all && is_whole && self.summary.failed == 0;
        self.save()
    }

    /// Prints the summary, unless the output is closed.
    pub(super) fn print(&mut self, output: &mut Output) -> Result<(), Stop> {
        if !self.is_output_open {
            return Ok(());
        }
        let printed = match output.format() {
            Format::Jsonl => output.json_summary_line(KIND, &self.summary).and_then(|()| output.flush()),
            format => {
                let items = if format.is_table() { Vec::new() } else { std::mem::take(&mut self.failures) };
                let lines = vec![self.summary.describe()];
                output.document(&Document { kind: KIND, head: self.summary.clone(), lines, items })
            }
        };
        match printed {
            Err(error) if error.kind() == std::io::ErrorKind::BrokenPipe => Ok(()),
            printed => Ok(printed?),
        }
    }
}

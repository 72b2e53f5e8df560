//! Counts and reports the result of each line, and updates the checkpoint.

use std::time::Instant;

use super::apply::LineResult;
use super::policy::Fate;
use super::resume::ImportCheckpoint;
use crate::dump::checkpoint;
use crate::dump::flow::Level;
use crate::dump::line::{End, Header};
use crate::output::Format;
use crate::prelude::*;
use crate::progress::Display;

const BETWEEN_CHECKPOINTS: Duration = Duration::from_secs(1);

/// Maximum failures kept for the final document; further ones are only counted.
const FAILURES_MAX: usize = 100_000;

/// Abort after the cluster rejects this many consecutive lines, since the rest would fail too.
const IN_A_ROW_MAX: u32 = 256;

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
}

impl Summary {
    fn counter(&mut self, fate: Fate) -> &mut u64 {
        match fate {
            Fate::Written => &mut self.written,
            Fate::Completed => &mut self.completed,
            Fate::Replaced => &mut self.replaced,
            Fate::Added => &mut self.added,
            Fate::Unchanged => &mut self.unchanged,
            Fate::Kept => &mut self.kept,
            Fate::Expired => &mut self.expired,
            Fate::Failed => &mut self.failed,
        }
    }

    /// Marks the import's final error as following a change, if anything was written.
    pub(super) fn left(&self, problem: Problem) -> Problem {
        if self.siblings_written > 0 && !self.dry_run { problem.after_a_change() } else { problem }
    }

    /// Formats the summary as one line.
    pub(super) fn in_words(&self) -> String {
        let told = [
            (self.written, "written"),
            (self.completed, "completed"),
            (self.replaced, "replaced"),
            (self.added, "added as siblings"),
            (self.unchanged, "unchanged"),
            (self.kept, "skipped (key exists)"),
            (self.expired, "expired"),
            (self.failed, "failed"),
        ];
        let told = told.into_iter().filter(|(number, _)| *number > 0);
        let mut parts: Vec<String> = told.map(|(number, fate)| format!("{number} {fate}")).collect();
        if parts.is_empty() {
            parts.push("nothing to import".to_owned());
        }
        if self.siblings_expired > 0 {
            parts.push(format!("{} skipped as expired", count(self.siblings_expired, "sibling")));
        }
        if self.done_before > 0 {
            parts.push(format!("{} imported earlier", count(self.done_before, "line")));
        }
        let would = if self.dry_run { "(dry run) " } else { "" };
        let ms = self.took_ms.max(1);
        let rate = self.lines.saturating_mul(1000) / ms;
        let bytes = bytes_for_people(self.bytes.saturating_mul(1000) / ms);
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

/// The message, hint and exit status of the first failed line.
#[derive(Debug)]
pub(super) struct FirstFailure {
    pub(super) words: String,
    pub(super) hint: Option<String>,
    pub(super) exit: Exit,
}

/// Accumulates the results of all lines.
pub(super) struct Tally {
    pub(super) summary: Summary,
    reached: ImportCheckpoint,
    checkpoint: Option<PathBuf>,
    saved: Instant,
    part: Option<Part>,
    /// Whether an earlier export in the same input was truncated or incomplete.
    is_cut_off: bool,
    only_failures: bool,
    /// False once writing to the output has failed.
    is_heard: bool,
    pub(super) failures: Vec<LineResult>,
    pub(super) first_failure: Option<FirstFailure>,
    in_a_row: u32,
}

impl Tally {
    pub(super) fn new(
        reached: ImportCheckpoint,
        checkpoint: Option<PathBuf>,
        dry_run: bool,
        only_failures: bool,
    ) -> Self {
        Self {
            summary: Summary { dry_run, ..Summary::default() },
            reached,
            checkpoint: checkpoint.filter(|_| !dry_run),
            saved: Instant::now(),
            part: None,
            is_cut_off: false,
            only_failures,
            is_heard: true,
            failures: Vec::new(),
            first_failure: None,
            in_a_row: 0,
        }
    }

    /// Whether an earlier run imported this line. If so, counts it as skipped.
    pub(super) fn is_done(&mut self, line: u64) -> bool {
        let is_done = self.reached.done.contains(line);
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
        self.reached.is_of(&header.export)?;
        if let Some(before) = self.part.take_if(|part| part.export != header.export) {
            self.is_cut_off |= !before.is_whole();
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
    pub(super) fn what_is_missing(&self) -> String {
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
        Some(!self.is_cut_off && part.is_whole())
    }

    /// Records and reports a line's result. Returns an error if the import must stop.
    pub(super) fn took(
        &mut self,
        told: LineResult,
        output: &mut Output,
        display: &Display,
    ) -> Result<(), Problem> {
        self.summary.lines += 1;
        *self.summary.counter(told.result) += 1;
        self.summary.siblings_written += told.siblings_written;
        if told.result != Fate::Expired {
            self.summary.siblings_expired += told.siblings_expired;
        }
        self.summary.bytes += told.bytes;
        let has_failed = told.result == Fate::Failed;
        if has_failed {
            self.first_failure.get_or_insert_with(|| FirstFailure {
                words: told.in_words(),
                hint: told.hint.clone(),
                exit: told.exit,
            });
        } else if !self.summary.dry_run {
            self.reached.done.insert(told.line);
        }
        let heard = if self.is_heard { self.tell(&told, output, display) } else { Ok(()) };
        let mut unfit = None;
        if let Err(error) = heard {
            // A closed pipe is no reason to leave the import half done. Any other output error stops it,
            // because the user wants the report.
            self.is_heard = false;
            unfit = match Stop::from(error) {
                Stop::Problem(problem) => Some(*problem),
                Stop::ClosedPipe => None,
            };
        }
        let is_refused = matches!(
            told.exit,
            Exit::NoNode | Exit::Unavailable | Exit::Quorum | Exit::Unknown | Exit::NotAuthorised
        );
        self.in_a_row = if is_refused { self.in_a_row + 1 } else { 0 };
        let stops = (self.in_a_row >= IN_A_ROW_MAX).then(|| {
            let error = format!("{IN_A_ROW_MAX} consecutive lines failed");
            Problem::new(Exit::Partly, "import-partial", error)
                .because(told.error.clone().unwrap_or_default())
                .try_this(
                    "run `dynamo-ctl status` to see which nodes are down; a run started with \
                     --resume can be continued",
                )
        });
        if has_failed && self.failures.len() < FAILURES_MAX && output.format() != Format::Jsonl {
            self.failures.push(told);
        }
        unfit.or(stops).map_or(Ok(()), Err)
    }

    fn tell(&self, told: &LineResult, output: &mut Output, display: &Display) -> std::io::Result<()> {
        let has_failed = told.result == Fate::Failed;
        match output.format() {
            Format::Jsonl if has_failed || !self.only_failures => output.json_line(LineResult::KIND, told)?,
            format if has_failed && format.is_table() => display.above(output, &[told.in_words()]),
            _ => {}
        }
        Ok(())
    }

    pub(super) fn level(&self, parts: Option<(u64, u64)>) -> Level {
        let Summary { lines, failed, bytes, .. } = self.summary;
        Level { records: lines, failed, bytes, parts }
    }

    /// Saves the checkpoint if one is due.
    pub(super) fn keep(&mut self) -> Result<(), Problem> {
        if self.saved.elapsed() < BETWEEN_CHECKPOINTS { Ok(()) } else { self.save() }
    }

    pub(super) fn save(&mut self) -> Result<(), Problem> {
        if let Some(path) = &self.checkpoint {
            checkpoint::save(path, &self.reached)?;
        }
        self.saved = Instant::now();
        Ok(())
    }

    /// Finalises the summary and the checkpoint. `is_to_the_end` is whether the whole input was processed.
    pub(super) fn end_of_all(&mut self, took: Duration, is_to_the_end: bool) -> Result<(), Problem> {
        self.summary.took_ms = in_ms(took);
        self.summary.export_is_whole = self.is_whole();
        let is_whole = self.summary.export_is_whole != Some(false);
        self.reached.is_finished = is_to_the_end && is_whole && self.summary.failed == 0;
        self.save()
    }

    /// Prints the summary, unless the output is closed.
    pub(super) fn print(&mut self, output: &mut Output) -> Result<(), Stop> {
        if !self.is_heard {
            return Ok(());
        }
        let printed = match output.format() {
            Format::Jsonl => output.json_line_of_the_whole(KIND, &self.summary).and_then(|()| output.flush()),
            format => {
                let items = if format.is_table() { Vec::new() } else { std::mem::take(&mut self.failures) };
                let lines = vec![self.summary.in_words()];
                output.document(&Document { kind: KIND, head: self.summary.clone(), lines, items })
            }
        };
        match printed {
            Err(error) if error.kind() == std::io::ErrorKind::BrokenPipe => Ok(()),
            printed => Ok(printed?),
        }
    }
}

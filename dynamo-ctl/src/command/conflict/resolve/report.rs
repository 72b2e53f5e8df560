//! Reports the results of a bulk resolve, without holding them all in memory.

use std::io;
use std::mem::take;
use std::rc::Rc;

use serde::ser::{Error, Serializer};

use super::groups::Groups;
use super::resolution::{Outcome, Resolution};
use super::spool::Spool;
use super::three_way::UNDECIDED_HINT;
use super::warning::WarningCounts;
use crate::output::{Format, Layout};
use crate::prelude::*;
use crate::problem::StateAfter;
use crate::text::KeyEncoding;

/// The most rows on a terminal, so that the summary is not buried.
const TERMINAL_ROWS_MAX: usize = 10;

/// A piped table is aligned by its first rows.
const CHUNK_ROWS: usize = 256;

/// Where the rows wait to be printed.
enum Rows {
    /// JSON lines do not wait.
    Streamed,
    /// All rows of a short run, and otherwise the first that need attention.
    Digest { rows: Vec<Resolution>, omitted: u64 },
    /// Names or a table, printed a chunk at a time. There is a layout once a chunk has been.
    Chunked { rows: Vec<Resolution>, layout: Option<Layout> },
    /// JSON and CSV, which need all rows before the first is printed.
    Spooled { spool: Rc<Spool>, rows: Vec<SpooledRow> },
    /// Rows to sort, or to fit to a terminal.
    Held(Vec<Resolution>),
}

/// The position of a row's JSON.
struct SpooledRow(Rc<Spool>, u64);

impl Serialize for SpooledRow {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut position = self.1;
        let text = self.0.read(&mut position).map_err(|problem| S::Error::custom(problem.why()))?;
        serde_json::from_slice::<serde_json::Value>(&text).map_err(S::Error::custom)?.serialize(serializer)
    }
}

impl Item for SpooledRow {
    const KIND: &str = Resolution::KIND;
    const COLUMNS: &[Column<Self>] = &[];
}

/// Accumulates the results of a bulk resolve.
pub(super) struct Report {
    encoding: KeyEncoding,
    /// Whether the keys come from `--from`.
    pub(super) is_of_list: bool,
    rows: Rows,
    summary: Summary,
    groups: Groups,
    /// The first failure, and whether all other failures had the same exit status.
    first: Option<(Problem, bool)>,
}

impl Report {
    /// An empty report that prints keys in `encoding`.
    pub(super) fn new(output: &Output, encoding: KeyEncoding, is_of_list: bool, dry_run: bool) -> Self {
        let rows = match output.format() {
            Format::Jsonl => Rows::Streamed,
            _ if output.shape.sort_by.is_some() => Rows::Held(Vec::new()),
            Format::Json | Format::Csv => Rows::Spooled { spool: Rc::new(Spool::new()), rows: Vec::new() },
            _ if !output.is_terminal => Rows::Chunked { rows: Vec::new(), layout: None },
            Format::Table if output.shape.columns.is_empty() => Rows::Digest { rows: Vec::new(), omitted: 0 },
            _ => Rows::Held(Vec::new()),
        };
        let summary = Summary { dry_run, ..Summary::default() };
        Self { encoding, is_of_list, rows, summary, groups: Groups::default(), first: None }
    }

    /// Records the result for one key.
    pub(super) fn take(&mut self, output: &mut Output, mut next: Resolution) -> io::Result<()> {
        next.written = self.encoding.encode(&next.written);
        self.summary.add(&next);
        if let Some(undecided) = &next.undecided {
            self.groups.add(&next.written, undecided);
        }
        if let Some(problem) = &next.problem {
            let (first, is_same) = self.first.get_or_insert_with(|| (problem.clone(), true));
            *is_same &= first.exit == problem.exit;
            // An error matters more than an undecided path.
            if first.code == "undecided" && next.has_failed() {
                *first = problem.clone();
            }
        }
        if output.format() == Format::Name && next.outcome != Outcome::Resolved {
            return Ok(());
        }
        match &mut self.rows {
            Rows::Streamed => {
                output.json_line(Resolution::KIND, &next)?;
                output.flush()?;
            }
            Rows::Digest { rows, omitted } => {
                rows.push(next);
                if self.summary.keys > TERMINAL_ROWS_MAX as u64 {
                    rows.retain(Resolution::needs_attention);
                    *omitted += rows.len().saturating_sub(TERMINAL_ROWS_MAX) as u64;
                    rows.truncate(TERMINAL_ROWS_MAX);
                }
            }
            Rows::Chunked { rows, layout } => {
                rows.push(next);
                if rows.len() == CHUNK_ROWS {
                    print_chunk(output, take(rows), layout.get_or_insert_default())?;
                }
            }
            Rows::Spooled { spool, rows } => {
                let position = spool.push(&serde_json::to_vec(&next)?).map_err(Problem::into_io)?;
                rows.push(SpooledRow(Rc::clone(spool), position));
            }
            Rows::Held(rows) => rows.push(next),
        }
        Ok(())
    }

    /// Prints the summary of a run over `total` keys, and returns the overall result.
    pub(super) fn end(
        mut self,
        output: &mut Output,
        total: u64,
        undo_file: Option<String>,
    ) -> Result<Exit, Stop> {
        self.summary.not_attempted = total - self.summary.keys;
        self.summary.undo_file = undo_file;
        let Summary { keys: all, failed, undecided, not_attempted, .. } = self.summary;
        let printed = print_all(output, &self.summary, &self.groups, self.rows);
        if not_attempted > 0 {
            // Ctrl-C also ends the reader of a pipe, and a closed pipe would exit 0.
            return Ok(Exit::Interrupted);
        }
        printed?;
        let done = all - failed;
        let Some((first, is_same)) = self.first else { return Ok(Exit::Ok) };
        // If every key failed with the same exit status, use that instead of partial success.
        let exit = if done == 0 && is_same { first.exit } else { Exit::Partly };
        let error = format!("{failed} of {} not resolved", count(all, "key"));
        let outcome = if done > 0 && !self.summary.dry_run { StateAfter::Changed } else { first.outcome };
        let problem = Problem { outcome, ..Problem::new(exit, "not-resolved", error) };
        Err(if failed == undecided {
            problem
                .because("a key with an undecided path keeps its siblings")
                .with_hint(UNDECIDED_HINT)
                .into()
        } else {
            let hint = "see the report for the reasons, then retry the remaining keys";
            problem.because(first.error).with_hint(hint).into()
        })
    }
}

fn print_chunk(output: &mut Output, rows: Vec<Resolution>, layout: &mut Layout) -> io::Result<()> {
    if output.format() == Format::Name { output.list(KIND, (), rows) } else { output.stream(rows, layout) }
}

const KIND: &str = "resolutions";

/// The summary comes last. It goes to standard error if standard output has no place for it, or is closed.
fn print_all(output: &mut Output, summary: &Summary, groups: &Groups, rows: Rows) -> io::Result<()> {
    let mut footer = [groups.lines(), summary.lines()].concat();
    let document = |items| Document { kind: KIND, head: summary, lines: Vec::new(), items };
    let printed = match rows {
        Rows::Streamed => return output.eprint_json(KIND, summary),
        Rows::Digest { rows, omitted } => {
            if omitted > 0 {
                footer.insert(
                    0,
                    format!("and {omitted} more with an error or a warning; -o wide lists every key"),
                );
            }
            output.document_with_footer(&document(rows), &footer)
        }
        Rows::Held(rows) | Rows::Chunked { rows, layout: None } => {
            output.document_with_footer(&document(rows), &footer)
        }
        Rows::Chunked { rows, layout: Some(mut layout) } => print_chunk(output, rows, &mut layout)
            .and_then(|()| output.document_with_footer(&document(Vec::new()), &footer)),
        Rows::Spooled { rows, .. } => output.list(KIND, summary, rows),
    };
    if printed.is_err() || matches!(output.format(), Format::Csv | Format::Name) {
        output.eprint(&footer);
    }
    printed
}

#[derive(Debug, Default, Serialize)]
struct Summary {
    /// The keys that were attempted.
    keys: u64,
    failed: u64,
    /// In a dry run, the keys that would be resolved.
    resolved: u64,
    /// Those of `resolved` whose result is a tombstone.
    deleted: u64,
    /// The keys that an interruption left unchanged.
    not_attempted: u64,
    /// Those of `failed` that have undecided paths.
    undecided: u64,
    dry_run: bool,
    /// The file that `import` undoes the resolve with. Null if nothing was saved.
    undo_file: Option<String>,
    #[serde(flatten)]
    warnings: WarningCounts,
}

impl Summary {
    fn add(&mut self, resolution: &Resolution) {
        self.keys += 1;
        self.warnings.add(&resolution.warnings);
        match resolution.outcome {
            Outcome::Resolved | Outcome::WouldResolve => {
                self.resolved += 1;
                self.deleted += u64::from(resolution.deleted);
            }
            Outcome::Undecided => {
                self.failed += 1;
                self.undecided += 1;
            }
            Outcome::SiblingSurvived | Outcome::Failed => self.failed += 1,
            Outcome::NothingToDo => {}
        }
    }

    fn lines(&self) -> Vec<String> {
        let resolved = if self.dry_run { "would be resolved" } else { "resolved" };
        let deleted =
            if self.deleted > 0 { format!(" ({} by deletion)", self.deleted) } else { String::new() };
        let mut parts = vec![format!("{} {resolved}{deleted}", self.resolved)];
        let unchanged = self.keys - self.resolved - self.failed;
        parts.extend((unchanged > 0).then(|| format!("{unchanged} without a conflict")));
        parts.extend((self.undecided > 0).then(|| format!("{} undecided", self.undecided)));
        if self.undecided == 0 || self.failed > self.undecided {
            parts.push(format!("{} not resolved", self.failed - self.undecided));
        }
        let mut lines = vec![format!("{}: {}", count(self.keys, "key"), parts.join(", "))];
        lines.extend(self.warnings.lines(self.dry_run));
        if self.not_attempted > 0 {
            lines.push(format!("interrupted, with {} left unchanged", count(self.not_attempted, "more key")));
        }
        lines
    }
}

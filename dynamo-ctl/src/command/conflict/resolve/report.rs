//! Reports the results of `conflict resolve`.

use dynamo_types::key::Value;

use super::from::Target;
use super::one::{KeyOutcome, Merged};
use super::strategy::Strategy;
use super::warning::{self, WarningCounts, WarningKind};
use crate::command::conflict::gzip;
use crate::command::conflict::view::{Rendered, ValueFormat};
use crate::output::Format;
use crate::prelude::*;
use crate::problem::StateAfter;
use crate::text::KeyEncoding;

/// Maximum lines of the value that a dry run shows.
const LINES_MAX: usize = 40;

/// The width at which those lines wrap.
const WIDTH: usize = 78;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Outcome {
    /// One value replaced the siblings.
    Resolved,
    /// Dry run.
    WouldResolve,
    /// There were no siblings.
    NothingToDo,
    /// The merged value was written, but a concurrent write remains as its sibling.
    SiblingSurvived,
    /// Nothing was written, or the outcome is unknown; the error says which.
    Failed,
}

impl Outcome {
    fn cell(self) -> Cell {
        match self {
            Self::Resolved => cell("resolved").good(),
            Self::WouldResolve => cell("would be resolved"),
            Self::NothingToDo => cell("no conflict"),
            Self::SiblingSurvived => cell("concurrent write").warning(),
            Self::Failed => cell("failed").bad(),
        }
    }
}

/// The result for one key.
#[derive(Debug, Serialize)]
pub(crate) struct Resolution {
    bucket: Name,
    key: JsonBytes,
    outcome: Outcome,
    /// The number of siblings before; null if unknown.
    siblings: Option<usize>,
    /// The number of siblings after; null if unknown.
    siblings_left: Option<u32>,
    /// The value that was or would be written; null for no write or a tombstone.
    value: Option<JsonBytes>,
    deleted: bool,
    notes: Vec<String>,
    error_code: Option<&'static str>,
    error: Option<String>,
    /// The kinds of the `notes`.
    warnings: Vec<WarningKind>,
    #[serde(skip)]
    problem: Option<Problem>,
    #[serde(skip)]
    written: Vec<u8>,
}

impl Resolution {
    pub(super) fn new(target: &Target, ended: Result<KeyOutcome, Problem>) -> Self {
        let mut resolution = Self {
            bucket: target.bucket.clone(),
            key: target.key.as_bytes().into(),
            outcome: Outcome::NothingToDo,
            siblings: None,
            siblings_left: None,
            value: None,
            deleted: false,
            notes: Vec::new(),
            error_code: None,
            error: None,
            warnings: Vec::new(),
            problem: None,
            written: target.key.as_bytes().to_vec(),
        };
        match ended {
            Ok(KeyOutcome::NoConflict { siblings }) => {
                resolution.siblings = Some(siblings);
                resolution.siblings_left = u32::try_from(siblings).ok();
            }
            Ok(KeyOutcome::DryRun(merged)) => {
                resolution.outcome = Outcome::WouldResolve;
                resolution.siblings_left = u32::try_from(merged.siblings).ok();
                resolution.set_merged(merged);
            }
            Ok(KeyOutcome::Resolved(merged, written)) => {
                resolution.set_merged(merged);
                resolution.siblings_left = Some(written.siblings);
                resolution.outcome = Outcome::Resolved;
                if written.siblings > 1 {
                    resolution.fail(Outcome::SiblingSurvived, survived(&target.key, written.siblings));
                }
            }
            Err(problem) => resolution.fail(Outcome::Failed, problem),
        }
        resolution
    }

    /// Marks a listed key that does not exist as failed, since that suggests a mistake in the list.
    pub(super) fn key_not_found(mut self, target: &Target) -> Self {
        let key = target.key.as_bytes();
        let name = preview(target.key.as_bytes(), 80);
        let error = format!("key `{name}` not found in bucket {}", target.bucket);
        let mut problem = Problem::new(Exit::NotFound, "not-found", error);
        if key.trim_ascii() != key {
            problem = problem
                .because("the key has leading or trailing whitespace")
                .with_hint("remove the whitespace from the list");
        }
        self.fail(Outcome::Failed, problem);
        self
    }

    fn set_merged(&mut self, merged: Merged) {
        self.siblings = Some(merged.siblings);
        self.deleted = merged.value.is_none();
        self.value = merged.value.as_ref().map(|value| value.as_bytes().into());
        self.warnings = warning::kinds(&merged.warnings);
        self.notes = merged.warnings.into_iter().map(|warning| warning.text).collect();
    }

    pub(super) fn has_failed(&self) -> bool {
        self.problem.is_some()
    }

    /// What most needs attention: the error, the warnings, or else the value.
    fn result_cell(&self) -> Cell {
        match &self.error {
            Some(error) => cell(error),
            None if self.warnings.is_empty() => self.value_cell(),
            None => cell(warning::names(&self.warnings)).warning(),
        }
    }

    fn fail(&mut self, outcome: Outcome, problem: Problem) {
        self.outcome = outcome;
        self.error_code = Some(problem.code);
        self.error = Some(problem.error.clone());
        self.problem = Some(problem);
    }

    fn value_cell(&self) -> Cell {
        match &self.value {
            Some(value) => cell(preview(&value.bytes().unwrap_or_default(), 40)),
            None => or_dash(self.deleted.then_some("(deleted)")),
        }
    }
}

/// The error for a concurrent write between the read and the resolving write.
fn survived(key: &Key, siblings: u32) -> Problem {
    let name = preview(key.as_bytes(), 80);
    let error = format!("`{name}` still has {siblings} siblings because of a concurrent write");
    Problem::new(Exit::Conflict, "sibling-survived", error)
        .because("the resolved value was written, and the concurrent write was kept as its sibling")
        .with_hint("run `dynamo-ctl conflict resolve` again")
        .after_change()
}

impl Item for Resolution {
    const KIND: &str = "resolution";
    const OPTIONAL: &[&str] = &["REMAINING", "SIBLINGS"];
    const COLUMNS: &[Column<Self>] = &[
        Column::wide("BUCKET", |row| cell(&row.bucket)),
        Column::new("KEY", |row| cell(preview(&row.written, 60))),
        Column::new("OUTCOME", |row| row.outcome.cell()),
        Column::new("SIBLINGS", |row| or_unknown(row.siblings)),
        Column::new("REMAINING", |row| or_unknown(row.siblings_left)),
        Column::<Self>::narrow("RESULT", Self::result_cell),
        Column::wide("VALUE", Self::value_cell),
        Column::wide("ERROR", |row| or_dash(row.error.as_ref())),
        Column::wide("NOTES", |row| cell(row.notes.join("; ")).dash_if(row.notes.is_empty())),
    ];

    fn name(&self) -> String {
        String::from_utf8_lossy(&self.written).into_owned()
    }
}

/// Prints the result for a single key.
pub(super) fn print_one(
    output: &mut Output,
    target: &Target,
    strategy: &Strategy,
    ended: KeyOutcome,
) -> Result<Exit, Stop> {
    let name = preview(target.key.as_bytes(), 80);
    match &ended {
        KeyOutcome::NoConflict { siblings: 0 } => {
            output.note(&format!("key `{name}` not found in bucket {}; nothing to do", target.bucket));
        }
        KeyOutcome::NoConflict { .. } => output.note(&format!("`{name}` has no conflict; nothing to do")),
        KeyOutcome::DryRun(merged) => merged.warnings.iter().for_each(|warning| output.note(&warning.text)),
        KeyOutcome::Resolved(merged, _) => {
            merged.warnings.iter().for_each(|warning| output.note(&warning.text));
            let siblings = count(merged.siblings as u64, "sibling");
            let value = describe_value(merged.value.as_ref());
            output.note(&format!("`{name}`: replaced {siblings} with {value}"));
        }
    }
    let lines = match &ended {
        KeyOutcome::DryRun(merged) => dry_run_lines(&name, strategy, merged),
        _ => Vec::new(),
    };
    let is_dry = matches!(ended, KeyOutcome::DryRun(_));
    let resolution = Resolution::new(target, Ok(ended));
    if output.format.is_some() || is_dry {
        output.summary("resolution", &resolution, lines, &name)?;
    }
    resolution.problem.map_or(Ok(Exit::Ok), |problem| Err(problem.into()))
}

fn describe_value(value: Option<&Value>) -> String {
    value.map_or_else(|| "a tombstone".to_owned(), |value| format_bytes(value.len() as u64))
}

fn dry_run_lines(name: &str, strategy: &Strategy, merged: &Merged) -> Vec<String> {
    let siblings = count(merged.siblings as u64, "sibling");
    let action = strategy.describe();
    let value = describe_value(merged.value.as_ref());
    let mut lines = vec![format!("would {action} `{name}`: {value} in place of {siblings}")];
    if let Some(value) = &merged.value {
        let text = gzip::whole_text(value.as_bytes());
        lines.extend(text.is_some().then(|| "  (inside gzip)".to_owned()));
        let bytes = Some(text.as_deref().unwrap_or(value.as_bytes()));
        let shown = Rendered::new(bytes, ValueFormat::Auto.kind(bytes), WIDTH).show(&[], LINES_MAX);
        lines.extend(shown.into_iter().map(|line| format!("  {line}")));
    }
    lines
}

/// Accumulates the results of a bulk resolve.
pub(super) struct Report {
    encoding: KeyEncoding,
    /// Buffered rows, for formats that are not streamed.
    items: Vec<Resolution>,
    summary: Summary,
    /// The first failure, and whether all other failures had the same exit status.
    first: Option<(Problem, bool)>,
}

impl Report {
    /// An empty report that prints keys in `encoding`.
    pub(super) fn new(encoding: KeyEncoding, dry_run: bool) -> Self {
        Self { encoding, items: Vec::new(), summary: Summary { dry_run, ..Summary::default() }, first: None }
    }

    /// Records a key that an interruption left unchanged.
    pub(super) fn skip(&mut self) {
        self.summary.not_attempted += 1;
    }

    /// Records the result for one key.
    pub(super) fn take(&mut self, output: &mut Output, mut next: Resolution) -> std::io::Result<()> {
        next.written = self.encoding.encode(&next.written);
        self.summary.add(&next);
        if let Some(problem) = &next.problem {
            let (first, is_same) = self.first.get_or_insert_with(|| (problem.clone(), true));
            *is_same &= first.exit == problem.exit;
        }
        match output.format() {
            Format::Jsonl => {
                output.json_line(Resolution::KIND, &next)?;
                output.flush()
            }
            Format::Name if next.outcome != Outcome::Resolved => Ok(()),
            _ => {
                self.items.push(next);
                Ok(())
            }
        }
    }

    /// Prints the summary, and returns the overall result.
    pub(super) fn end(self, output: &mut Output) -> Result<Exit, Stop> {
        let Summary { keys: all, failed, not_attempted, .. } = self.summary;
        let printed = print_all(output, self.summary, self.items);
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
        let outcome = if done > 0 { StateAfter::Changed } else { first.outcome };
        let problem = Problem { outcome, ..Problem::new(exit, "not-resolved", error).because(first.error) };
        Err(problem.with_hint("see the report for the reasons, then retry the remaining keys").into())
    }
}

/// The summary comes last. It goes to standard error if standard output has no place for it, or is closed.
fn print_all(output: &mut Output, summary: Summary, items: Vec<Resolution>) -> std::io::Result<()> {
    let format = output.format();
    if format == Format::Jsonl {
        return output.eprint_json("resolutions", &summary);
    }
    let document = Document { kind: "resolutions", head: summary, lines: Vec::new(), items };
    let printed = output.document_with_footer(&document, &summary.lines());
    if printed.is_err() || matches!(format, Format::Csv | Format::Name) {
        output.eprint(&summary.lines());
    }
    printed
}

#[derive(Debug, Clone, Copy, Default, Serialize)]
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
    dry_run: bool,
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
        parts.push(format!("{} not resolved", self.failed));
        let mut lines = vec![format!("{}: {}", count(self.keys, "key"), parts.join(", "))];
        lines.extend(self.warnings.lines(self.dry_run));
        if self.not_attempted > 0 {
            lines.push(format!("interrupted, with {} left unchanged", count(self.not_attempted, "more key")));
        }
        lines
    }
}

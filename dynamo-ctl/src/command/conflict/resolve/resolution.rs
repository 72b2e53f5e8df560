//! The result for one key, and how it is printed.

use dynamo_types::key::Value;

use super::resolver::{KeyOutcome, Merged};
use super::strategy::Strategy;
use super::targets::Target;
use super::three_way::{Undecided, path_list};
use super::warning::{self, WarningKind};
use crate::command::conflict::gzip;
use crate::command::conflict::view::{Rendered, ValueFormat};
use crate::prelude::*;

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
    /// The three-way merge left paths undecided, so nothing was written.
    Undecided,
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
            Self::Undecided => cell("undecided").warning(),
            Self::Failed => cell("failed").bad(),
        }
    }
}

/// The result for one key.
#[derive(Debug, Serialize)]
pub(crate) struct Resolution {
    bucket: Name,
    key: JsonBytes,
    pub(super) outcome: Outcome,
    /// The number of siblings before; null if unknown.
    siblings: Option<usize>,
    /// The number of siblings after; null if unknown.
    siblings_left: Option<u32>,
    /// The value that was or would be written; null for no write or a tombstone.
    value: Option<JsonBytes>,
    pub(super) deleted: bool,
    notes: Vec<String>,
    error_code: Option<&'static str>,
    error: Option<String>,
    /// The kinds of the `notes`.
    pub(super) warnings: Vec<WarningKind>,
    /// Serialized as a list of paths.
    #[serde(serialize_with = "paths")]
    pub(super) undecided: Option<Undecided>,
    #[serde(skip)]
    pub(super) problem: Option<Problem>,
    /// The key, in the encoding of the output.
    #[serde(skip)]
    pub(super) written: Vec<u8>,
}

#[expect(clippy::ref_option, reason = "serde passes a reference to the field")]
fn paths<S: serde::Serializer>(undecided: &Option<Undecided>, to: S) -> Result<S::Ok, S::Error> {
    undecided.as_ref().map_or_default(|undecided| &undecided.paths[..]).serialize(to)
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
            undecided: None,
            problem: None,
            written: target.key.as_bytes().to_vec(),
        };
        match ended {
            Ok(KeyOutcome::NoConflict { siblings }) => {
                resolution.siblings = Some(siblings);
                resolution.siblings_left = u32::try_from(siblings).ok();
            }
            Ok(KeyOutcome::Undecided { siblings, undecided }) => {
                resolution.siblings = Some(siblings);
                resolution.siblings_left = u32::try_from(siblings).ok();
                resolution.fail(Outcome::Undecided, undecided.problem(&target.name()));
                resolution.undecided = Some(undecided);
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
        let error = format!("key `{}` not found in bucket {}", target.name(), target.bucket);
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
        self.problem.is_some() && self.undecided.is_none()
    }

    /// Whether it has something to say that the summary does not.
    pub(super) fn needs_attention(&self) -> bool {
        self.has_failed() || self.warnings.iter().any(|kind| *kind != WarningKind::VersionDiscarded)
    }

    /// What most needs attention: the error, the warnings, or else the value.
    fn result_cell(&self) -> Cell {
        if let Some(undecided) = &self.undecided {
            return cell(path_list(&undecided.paths));
        }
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
    undo_file: Option<String>,
) -> Result<Exit, Stop> {
    #[derive(Serialize)]
    struct Single<'a> {
        #[serde(flatten)]
        resolution: &'a Resolution,
        undo_file: Option<String>,
    }
    let name = target.name();
    match &ended {
        KeyOutcome::NoConflict { siblings: 0 } => {
            output.note(&format!("key `{name}` not found in bucket {}; nothing to do", target.bucket));
        }
        KeyOutcome::NoConflict { .. } => output.note(&format!("`{name}` has no conflict; nothing to do")),
        KeyOutcome::Undecided { .. } => {}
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
        output.summary("resolution", Single { resolution: &resolution, undo_file }, lines, &name)?;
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
        let shown = Rendered::new(bytes, ValueFormat::Auto.kind(bytes), WIDTH).show(LINES_MAX);
        lines.extend(shown.into_iter().map(|line| format!("  {line}")));
    }
    lines
}

//! Keeps a mistake in the output options from hiding a change.
//!
//! An unknown column is refused before the change is made. If printing fails afterwards, the error says that the change was made.
//! The known fields come from `shapes.json`, which a test compares with the output of every command.

use serde_json::{Map, Value};

use crate::cli::Invocation;
use crate::output::{Format, Shape};
use crate::problem::{Problem, StateAfter};
use crate::subcommand::{Effect, Headings};

/// Every field of every command's machine output.
const SHAPES_JSON: &str = include_str!("../../shapes.json");

/// The error codes that mean only printing failed.
const OUTPUT_ERROR_CODES: &[&str] = &["filter-failed", "output"];

/// A command line that changes something and prints the result.
pub(crate) struct Change<'a> {
    invocation: &'a Invocation,
    headings: Headings,
    is_stream: bool,
}

impl<'a> Change<'a> {
    /// `None` if the command line changes nothing.
    pub(crate) fn of(invocation: &'a Invocation) -> Option<Self> {
        match invocation.effect {
            Effect::Reads | Effect::Monitors | Effect::Configures => None,
            Effect::Changes(headings) => Some(Self { invocation, headings, is_stream: false }),
            Effect::Streams(headings) => Some(Self { invocation, headings, is_stream: true }),
        }
    }

    /// Checks, before anything is changed, that the result can be printed in this way.
    pub(crate) fn check(&self, shape: &Shape, format: Format) -> Result<(), Problem> {
        if shape.columns.is_empty() && shape.sort_by.is_none() {
            return Ok(());
        }
        let unchanged = |problem: Problem| {
            problem.because(format!("`{}` was not run; nothing was changed", self.invocation.name))
        };
        if format == Format::Jsonl && shape.sort_by.is_some() && self.is_stream {
            let error = Problem::usage("streamed output cannot be sorted");
            return Err(unchanged(error.with_hint("use -o json to sort the complete result")));
        }
        let fields = fields_of(self.invocation);
        shape.check(&(self.headings)(true), &fields, format).map_err(unchanged)
    }

    /// If only the printing failed, adds to the problem that the change was made.
    #[must_use]
    pub(crate) fn annotate(&self, mut problem: Problem) -> Problem {
        if !OUTPUT_ERROR_CODES.contains(&problem.code) {
            return problem;
        }
        let why = problem.cause.take().map_or_else(String::new, |why| format!("; {why}"));
        problem.outcome = StateAfter::Changed;
        let done =
            if self.is_stream { "the changes made so far remain in effect" } else { "the change was made" };
        problem.because(format!("{done}, but the result cannot be printed{why}"))
    }
}

/// The fields of a command's machine output: those of its items, if it has any.
pub(crate) fn fields_of(invocation: &Invocation) -> Vec<String> {
    fields_named(invocation.subcommand.shape().unwrap_or(&invocation.name))
}

/// Like [`fields_of`], given the name of an entry in `shapes.json`.
pub(crate) fn fields_named(shape_name: &str) -> Vec<String> {
    let shapes: Map<String, Value> = serde_json::from_str(SHAPES_JSON).unwrap_or_default();
    let Some(Value::Object(shape)) = shapes.get(shape_name) else { return Vec::new() };
    let prefix = if shape.contains_key(".items") { ".items[]." } else { "." };
    let names = shape.keys().filter_map(|path| path.strip_prefix(prefix));
    let names = names.filter(|name| !name.contains(['.', '[']) && !["schema", "kind"].contains(name));
    names.map(str::to_owned).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::subcommand::{Entry, EntryKind};

    fn parse(line: &str) -> Invocation {
        Invocation::parse(line).unwrap()
    }

    #[test]
    fn the_output_fields_of_every_change_are_known() {
        fn check(entry: &Entry) {
            match entry.kind {
                EntryKind::Group { entries, .. } => entries.iter().for_each(check),
                EntryKind::Subcommand {
                    effect: Effect::Changes(_) | Effect::Streams(_), examples, ..
                } => {
                    let mut parsed = examples.iter().filter_map(|line| Invocation::parse(line).ok());
                    let own = parsed.find(|parsed| parsed.name.ends_with(entry.name)).expect(entry.name);
                    assert!(!fields_of(&own).is_empty(), "{}", own.name);
                }
                EntryKind::Subcommand { .. } => {}
            }
        }
        crate::cli::top_level().for_each(check);
    }

    #[test]
    fn reads_and_dry_runs_are_not_changes() {
        for line in ["x get k", "x trace k", "x put k v -n", "x node join n --dry-run", "x op wait"] {
            assert!(Change::of(&parse(line)).is_none(), "{line}");
        }
        for line in ["x put k v", "x trace k --put v", "x node join n", "x plan commit --wait"] {
            assert!(Change::of(&parse(line)).is_some(), "{line}");
        }
    }

    #[test]
    fn unknown_column_is_rejected_before_the_change() {
        let check = |line: &str, columns: &[&str], sort_by: Option<&str>, format: Format| {
            let columns = columns.iter().map(|name| (*name).to_owned()).collect();
            let shape = Shape { columns, sort_by: sort_by.map(str::to_owned), no_headers: false };
            Change::of(&parse(line)).unwrap().check(&shape, format)
        };
        let error = check("x put k v", &["replcas"], None, Format::Json).unwrap_err();
        assert_eq!((error.exit.code(), error.hint.as_deref()), (2, Some("did you mean replicas?")));
        check("x put k v", &["replicas"], None, Format::Json).unwrap();
        check("x hint send", &["FOR"], Some("-left"), Format::Table).unwrap();
        check("x hint send", &["for"], None, Format::Json).unwrap_err();
        check("x hint send", &[], Some("-nothing"), Format::Table).unwrap_err();
        check("x import f", &["line", "result"], None, Format::Jsonl).unwrap();
        check("x import f", &[], Some("line"), Format::Jsonl).unwrap_err();
        check("x plan commit", &["state"], None, Format::Json).unwrap_err();
        check("x plan commit --wait", &["state"], None, Format::Json).unwrap();
        check("x node drain n", &["drained"], None, Format::Json).unwrap();
        check("x cert revoke x", &["nonsense"], None, Format::Json).unwrap_err();
    }

    #[test]
    fn output_error_reports_that_the_change_was_made() {
        let failed = Problem::new(crate::exit::Exit::Other, "filter-failed", "it fails").because("why");
        let annotated = Change::of(&parse("x put k v")).unwrap().annotate(failed);
        assert_eq!(annotated.outcome, StateAfter::Changed);
        let cause = annotated.cause.unwrap();
        assert!(cause.starts_with("the change was made") && cause.ends_with("why"), "{cause}");
        let other = Problem::usage("wrong");
        assert_eq!(Change::of(&parse("x put k v")).unwrap().annotate(other.clone()), other);
    }
}

//! The default strategy: a three-way merge, with the decisions that were made in advance.

use std::collections::BTreeSet;
use std::ffi::OsStr;

use clap::builder::{PossibleValue, StringValueParser, TypedValueParser};
use dynamo_client::merge::{Base, Merge, Path, Reason, Row};
use dynamo_types::key::Value;
use dynamo_types::wire::client::Got;

use super::warning::{Warning, WarningKind};
use crate::command::conflict::excerpt::excerpt;
use crate::prelude::*;

/// The most paths in one message.
const PATHS_SHOWN_MAX: usize = 3;

/// Tables cut an example further.
const EXAMPLE_WIDTH: usize = 24;

/// A value of `--prefer`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Preference {
    Newest,
    NewestAt(String),
}

/// Parses `--prefer`, and offers `newest` to completions.
#[derive(Clone)]
pub(super) struct PreferenceParser;

impl TypedValueParser for PreferenceParser {
    type Value = Preference;

    fn parse_ref(
        &self,
        command: &clap::Command,
        argument: Option<&clap::Arg>,
        value: &OsStr,
    ) -> Result<Preference, clap::Error> {
        let parse = |text: String| match text.split_once(':') {
            None if text == "newest" => Ok(Preference::Newest),
            Some(("newest", path)) if !path.is_empty() => Ok(Preference::NewestAt(path.to_owned())),
            _ => Err("expected `newest`, or `newest:PATH` as in `newest:updated_at`"),
        };
        StringValueParser::new().try_map(parse).parse_ref(command, argument, value)
    }

    fn possible_values(&self) -> Option<Box<dyn Iterator<Item = PossibleValue> + '_>> {
        Some(Box::new([PossibleValue::new("newest")].into_iter()))
    }
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct ThreeWay {
    /// The fields that identify an array item.
    pub(super) by: Vec<String>,
    pub(super) prefer: Vec<Preference>,
    /// The general paths that were answered with "newest". Unlike `prefer`, they do not cover the paths below them.
    pub(super) newest_groups: BTreeSet<String>,
}

impl ThreeWay {
    /// The merge, and a warning if the newest sibling decided a path that the user has not named.
    pub(super) fn merge(&self, got: &Got) -> (Merge, Vec<Warning>) {
        let mut merge = Merge::new(&got.siblings, &got.ancestors, &self.by);
        merge.prefer_newest(|path| self.names(path));
        let mut unnamed = Vec::new();
        if self.prefer.contains(&Preference::Newest) {
            unnamed.extend(merge.undecided().map(|(_, row)| row.path().to_string()));
            merge.prefer_newest(|_| true);
        }
        let warning = (!unnamed.is_empty()).then(|| Warning {
            kind: WarningKind::VersionDiscarded,
            text: format!("the newest change was kept for {}", path_list(&unnamed)),
        });
        (merge, warning.into_iter().collect())
    }

    fn names(&self, path: &Path) -> bool {
        let applies = |preference: &Preference| matches!(preference, Preference::NewestAt(pattern) if path.matches(pattern));
        self.prefer.iter().any(applies) || self.newest_groups.contains(&path.general())
    }
}

/// What a merge left undecided.
#[derive(Debug, Clone)]
pub(super) struct Undecided {
    pub(super) paths: Vec<String>,
    /// One for each general path.
    pub(super) examples: Vec<Example>,
}

/// An undecided path, with short texts of its values.
#[derive(Debug, Clone)]
pub(super) struct Example {
    pub(super) general_path: String,
    reason: Reason,
    pub(super) ancestor: String,
    /// The first two changes.
    pub(super) changes: Vec<String>,
}

impl Undecided {
    pub(super) fn of(merge: &Merge) -> Self {
        let mut undecided = Self { paths: Vec::new(), examples: Vec::new() };
        let mut seen = BTreeSet::new();
        for (_, row) in merge.undecided() {
            undecided.paths.push(row.path().to_string());
            let general_path = row.path().general();
            if let Err(reason) = row.result()
                && seen.insert(general_path.clone())
            {
                let texts = RowTexts::new(row, EXAMPLE_WIDTH);
                let changes =
                    row.contenders().into_iter().take(2).map(|index| texts.sibling(index)).collect();
                let ancestor = texts.ancestor().unwrap_or_else(|| "(unknown)".to_owned());
                undecided.examples.push(Example { general_path, reason, ancestor, changes });
            }
        }
        undecided
    }

    pub(super) fn problem(&self, key: &str) -> Problem {
        let verb = if self.paths.len() == 1 { "is" } else { "are" };
        let error = format!(
            "cannot resolve `{key}`: {} {verb} undecided; nothing was written",
            path_list(&self.paths)
        );
        let reasons: BTreeSet<_> = self.examples.iter().map(|example| example.reason).collect();
        let cause = reasons.iter().map(ToString::to_string).collect::<Vec<_>>().join("; ");
        let mut hint = UNDECIDED_HINT.to_owned();
        if reasons.contains(&Reason::UnmatchedItems) {
            hint.push_str("; --by FIELD names the field that identifies an array item");
        }
        Problem::new(Exit::Conflict, "undecided", error).because(cause).with_hint(hint)
    }
}

pub(super) const UNDECIDED_HINT: &str =
    "to decide, run it on a terminal without --yes or --dry-run, or use --edit or --prefer newest:PATH";

/// A path, for people.
pub(super) fn path_name(path: &str, width: usize) -> String {
    if path == "." { "the whole value".to_owned() } else { preview(path.as_bytes(), width) }
}

pub(super) fn path_list(paths: &[String]) -> String {
    let names: Vec<_> = paths.iter().map(|path| path_name(path, 60)).collect();
    join_truncated(&names, PATHS_SHOWN_MAX)
}

/// One-line texts of the values at a path. Long ones start where they differ.
pub(super) struct RowTexts<'a> {
    row: &'a Row,
    compared: Vec<&'a [u8]>,
    width: usize,
}

impl<'a> RowTexts<'a> {
    pub(super) fn new(row: &'a Row, width: usize) -> Self {
        // Comparing all pairs would be quadratic.
        let first = row.contenders().into_iter().filter_map(|index| row.sibling(index)).take(3);
        let ancestor = if let Base::Value(value) = row.ancestor() { Some(value) } else { None };
        Self { row, compared: first.chain(ancestor).map(Value::as_bytes).collect(), width }
    }

    /// `None` without an ancestor.
    pub(super) fn ancestor(&self) -> Option<String> {
        match self.row.ancestor() {
            Base::Unknown => None,
            Base::Absent => Some("(absent)".to_owned()),
            Base::Value(value) => Some(self.text(value)),
        }
    }

    pub(super) fn sibling(&self, index: usize) -> String {
        match self.row.sibling(index) {
            Some(value) => self.text(value),
            None if self.row.path().is_root() => "(deleted)".to_owned(),
            None if matches!(self.row.ancestor(), Base::Value(_)) => "(removed)".to_owned(),
            None => "(absent)".to_owned(),
        }
    }

    fn text(&self, value: &Value) -> String {
        if value.as_bytes().is_empty() {
            return "(empty)".to_owned();
        }
        excerpt(value.as_bytes(), self.compared.iter().copied(), self.width)
    }
}

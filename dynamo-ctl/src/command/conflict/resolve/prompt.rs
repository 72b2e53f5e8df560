//! Asks about undecided paths: those of one key, or a group of keys at a time.

use std::collections::{BTreeMap, BTreeSet};

use dynamo_client::merge::{self, Format, Merge, Row};
use dynamo_types::key::Value;
use dynamo_types::wire::client::Got;

use super::draft::{self, Streams};
use super::groups::Groups;
use super::strategy::Choice;
use super::targets::Target;
use super::three_way::{RowTexts, ThreeWay, Undecided, path_name};
use crate::app::consent::{answer_on_tty, declined};
use crate::output::terminal_columns;
use crate::prelude::*;

/// The columns before a sibling's value.
const LABEL_WIDTH: usize = 28;

/// How the review of a key ended.
pub(super) enum Reviewed {
    Decided(Choice),
    Skipped,
    Quit,
}

enum PathAnswer {
    Take(merge::Choice),
    Edit,
    Skip,
    Quit,
}

/// Asks about each undecided path of a key. `position` is its number and the total, if it is one of several.
pub(super) async fn review(
    output: &mut Output,
    three_way: &ThreeWay,
    (target, got): (&Target, &Got),
    map: &ClusterMap,
    position: Option<(u64, u64)>,
) -> Result<Reviewed, Problem> {
    let (mut merge, warnings) = three_way.merge(got);
    let undecided: Vec<usize> = merge.undecided().map(|(index, _)| index).collect();
    let of_all = position.map_or_default(|(number, total)| format!(" ({number} of {total})"));
    let paths = count(undecided.len() as u64, "undecided path");
    let merged = match merge.rows().len() - undecided.len() {
        0 => String::new(),
        others => format!(", {} merged", count(others as u64, "other")),
    };
    output.eprint(&[String::new(), format!("{}{of_all}: {paths}{merged}", target.name())]);
    for index in undecided {
        output.eprint(&merge.rows().get(index).map_or_default(|row| describe(row, got)));
        loop {
            match ask_about_path(output, &merge, index).await {
                PathAnswer::Take(choice) => match merge.decide(index, choice) {
                    Ok(()) => break,
                    Err(invalid) => output.eprint(&[invalid.to_string()]),
                },
                PathAnswer::Edit => match draft::edit(target, got, map, &merge, Streams::Terminal).await {
                    Ok(choice) => return Ok(Reviewed::Decided(Choice { warnings, ..choice })),
                    // The answers so far are still good.
                    Err(problem) => output.problem(&problem),
                },
                PathAnswer::Skip => return Ok(Reviewed::Skipped),
                PathAnswer::Quit => return Ok(Reviewed::Quit),
            }
        }
    }
    let value = merge.value().map_err(|_| Undecided::of(&merge).problem(&target.name()))?;
    Ok(Reviewed::Decided(Choice { warnings, ..Choice::merged(value, got) }))
}

/// The path and its ancestor, and then a numbered line for each sibling that changed it.
fn describe(row: &Row, got: &Got) -> Vec<String> {
    let width = terminal_columns().unwrap_or(0).max(80) - LABEL_WIDTH;
    let texts = RowTexts::new(row, width);
    let path = path_name(&row.path().to_string(), 78);
    let reason = row.result().err().map_or_default(|reason| format!(": {reason}"));
    let mut lines = vec![String::new(), format!("{path}{reason}")];
    lines.extend(
        texts.ancestor().map(|ancestor| format!("{:>w$}  {ancestor}", "it was", w = LABEL_WIDTH - 2)),
    );
    for index in row.contenders() {
        let written = got.siblings.get(index).map_or_default(|sibling| format_timestamp(sibling.wall_ms));
        lines.push(format!("{:>4}  {written}  {}", format!("[{}]", index + 1), texts.sibling(index)));
    }
    lines
}

async fn ask_about_path(output: &mut Output, merge: &Merge, index: usize) -> PathAnswer {
    let Some(row) = merge.rows().get(index) else { return PathAnswer::Skip };
    let contenders = row.contenders();
    // A whole value belongs in the editor, which checks its type.
    let takes_value = matches!(merge.format(), Format::Json) && !row.path().is_root();
    let numbers = match contenders[..] {
        [one, other] => format!("[{}] or [{}]", one + 1, other + 1),
        _ => "a number".to_owned(),
    };
    let value = if takes_value { "another [v]alue, " } else { "" };
    let question = format!("take {numbers}, {value}[e]dit, [s]kip the key, [q]uit:");
    loop {
        let Some(answer) = answer_on_tty(output, &question).await else { return PathAnswer::Quit };
        if let Some(&sibling) = contenders.iter().find(|index| (*index + 1).to_string() == answer) {
            return PathAnswer::Take(merge::Choice::Sibling(sibling));
        }
        match answer.to_ascii_lowercase().as_str() {
            "v" | "value" if takes_value => match answer_on_tty(output, "value, as JSON:").await {
                None => return PathAnswer::Quit,
                Some(text) if text.is_empty() => {}
                Some(text) => return PathAnswer::Take(merge::Choice::Value(Value::from(text))),
            },
            "e" | "edit" => return PathAnswer::Edit,
            "s" | "skip" => return PathAnswer::Skip,
            "q" | "quit" => return PathAnswer::Quit,
            _ => {}
        }
    }
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum GroupAnswer {
    Newest,
    Review,
    #[default]
    Skip,
}

/// The answers for the groups of undecided paths. By default, all are skipped.
#[derive(Debug, Default)]
pub(super) struct GroupAnswers {
    by_path: BTreeMap<String, GroupAnswer>,
    /// For the paths that were not shown.
    others: GroupAnswer,
}

impl GroupAnswers {
    /// Fails if the user quits.
    pub(super) async fn ask(output: &mut Output, groups: &Groups) -> Result<Self, Problem> {
        let mut answers = Self::default();
        for group in groups.largest() {
            let path = &group.example.general_path;
            let subject = format!("{} in {}", path_name(path, 60), count(group.keys, "key"));
            answers.by_path.insert(path.clone(), ask_about_group(output, &subject, true).await?);
        }
        if let Some(others) = groups.others() {
            answers.others = ask_about_group(output, &others, false).await?;
        }
        Ok(answers)
    }

    pub(super) fn newest(&self) -> BTreeSet<String> {
        let newest = self.by_path.iter().filter(|(_, answer)| **answer == GroupAnswer::Newest);
        newest.map(|(path, _)| path.clone()).collect()
    }

    pub(super) fn skips_any(&self, groups: &Groups) -> bool {
        self.by_path.values().any(|answer| *answer == GroupAnswer::Skip)
            || (groups.others().is_some() && self.others == GroupAnswer::Skip)
    }

    /// One skipped path leaves the whole key as it is.
    pub(super) fn wants_review(&self, undecided: &Undecided) -> bool {
        let answer = |path| *self.by_path.get(path).unwrap_or(&self.others);
        undecided.examples.iter().all(|example| answer(&example.general_path) == GroupAnswer::Review)
    }
}

/// "Newest" discards changes, so it is offered only for a path that the table showed.
async fn ask_about_group(output: &mut Output, subject: &str, is_shown: bool) -> Result<GroupAnswer, Problem> {
    let newest = if is_shown { "[n]ewest, " } else { "" };
    let question = format!("{subject}: {newest}[r]eview each, [s]kip, [q]uit:");
    loop {
        let answer = answer_on_tty(output, &question).await.ok_or_else(declined)?;
        match answer.to_ascii_lowercase().as_str() {
            "n" | "newest" if is_shown => return Ok(GroupAnswer::Newest),
            "r" | "review" => return Ok(GroupAnswer::Review),
            "s" | "skip" => return Ok(GroupAnswer::Skip),
            "q" | "quit" => return Err(declined()),
            _ => {}
        }
    }
}

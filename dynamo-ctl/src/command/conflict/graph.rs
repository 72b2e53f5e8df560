//! Draws the causal history of siblings, with descendants to the right.
//!
//! Counters are shared by all keys of a partition, so a vector clock gives only each actor's newest write. If
//! that write is not a sibling, it was replaced. A write with a context descends from the versions in it,
//! drawn as `[...]`. A write without one has no ancestors, drawn as `[]`.

use std::collections::BTreeSet;

use shared::wire::client::{ClockEntry, Got};

use crate::form::clock::{EntryForm, clock_for_people};
use crate::form::sibling::SiblingForm;

/// The characters used to draw the graph.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Glyphs {
    only: &'static str,
    first: &'static str,
    middle: &'static str,
    last: &'static str,
    /// The column separator.
    pub(super) bar: &'static str,
}

/// Unicode box-drawing characters.
const BOXES: Glyphs =
    Glyphs { only: "──▶", first: "┬─▶", middle: "├─▶", last: "└─▶", bar: "│" };

/// The fallback for terminals without Unicode.
const ASCII: Glyphs = Glyphs { only: "-->", first: "+->", middle: "+->", last: "+->", bar: "|" };

impl Glyphs {
    /// Chooses box-drawing characters if the locale is UTF-8 and `TERM` is not `dumb`.
    pub(super) fn of(variable: impl Fn(&str) -> Option<String>) -> Self {
        let given = |name: &str| variable(name).filter(|value| !value.is_empty());
        let is_dumb = given("TERM").is_some_and(|term| term == "dumb");
        let locale = given("LC_ALL").or_else(|| given("LC_CTYPE")).or_else(|| given("LANG"));
        let is_utf8 = locale.is_some_and(|locale| {
            let locale = locale.to_ascii_lowercase();
            locale.contains("utf-8") || locale.contains("utf8")
        });
        if is_utf8 && !is_dumb { BOXES } else { ASCII }
    }

    /// Chooses glyphs from the process environment.
    pub(super) fn of_process() -> Self {
        Self::of(|name| std::env::var(name).ok())
    }
}

/// The writes known to be replaced or expired: each actor's newest write, unless it is one of the siblings.
pub(super) fn replaced(got: &Got, form: impl Fn(&ClockEntry) -> EntryForm) -> Vec<EntryForm> {
    let dot = |entry: &ClockEntry| (entry.actor, entry.counter);
    let dots: BTreeSet<(u64, u64)> = got.siblings.iter().map(|sibling| dot(&sibling.dot)).collect();
    got.clock.iter().filter(|entry| !dots.contains(&dot(entry))).map(form).collect()
}

/// Renders the graph as lines of text.
pub(super) fn graph(replaced: &[EntryForm], siblings: &[SiblingForm], pen: Glyphs) -> Vec<String> {
    let (of_nothing, of_past): (Vec<&SiblingForm>, Vec<&SiblingForm>) =
        siblings.iter().partition(|sibling| sibling.circumstances.blind);
    let past = past(replaced);
    let width = if of_past.is_empty() { NOTHING.len() } else { past.chars().count() };
    let mut lines = Vec::new();
    if !of_past.is_empty() {
        lines.extend(branch(&past, &of_past, pen));
    } else if !replaced.is_empty() {
        lines.push(format!("{} (replaced or expired)", clock_for_people(replaced)));
    }
    if !of_nothing.is_empty() {
        lines.extend(branch(&format!("{NOTHING:<width$}"), &of_nothing, pen));
    }
    lines
}

/// The ancestor label of writes without a context.
const NOTHING: &str = "[]";

/// The ancestor label of writes with a context: the known replaced versions, and `...` for any others.
fn past(replaced: &[EntryForm]) -> String {
    let known: String = replaced.iter().map(|entry| entry.for_people() + ", ").collect();
    format!("[{known}...]")
}

fn branch(root: &str, siblings: &[&SiblingForm], pen: Glyphs) -> Vec<String> {
    let last = siblings.len() - 1;
    let blank = " ".repeat(root.chars().count());
    let labels: Vec<Vec<String>> = siblings.iter().map(|sibling| label(sibling)).collect();
    let labels = crate::text::aligned(&labels);
    let line = |(number, label): (usize, String)| match (number, last) {
        (0, 0) => format!("{root} {} {label}", pen.only),
        (0, _) => format!("{root} {} {label}", pen.first),
        (number, last) if number == last => format!("{blank} {} {label}", pen.last),
        _ => format!("{blank} {} {label}", pen.middle),
    };
    labels.into_iter().enumerate().map(line).collect()
}

fn label(sibling: &SiblingForm) -> Vec<String> {
    let what = if sibling.deleted { "deletion" } else { "value" };
    let nodes = match &sibling.nodes {
        None => String::new(),
        Some(nodes) if nodes.is_empty() => "on no responding node".to_owned(),
        Some(nodes) => format!("on {}", nodes.join(", ")),
    };
    vec![format!("{} {}", sibling.sibling, sibling.dot.for_people()), what.to_owned(), nodes]
}

#[cfg(test)]
mod tests {
    use super::super::sample;
    use super::*;

    fn drawn(got: &Got, pen: Glyphs) -> String {
        let map = crate::form::sample::map();
        let forms = SiblingForm::all(&got.siblings, &map);
        graph(&replaced(got, |entry| EntryForm::of(entry, &map)), &forms, pen).join("\n")
    }

    #[test]
    fn siblings_hang_from_what_was_replaced() {
        let mut got = sample::got(&[Some(b"milk"), None]);
        assert_eq!(drawn(&got, BOXES), "[...] ┬─▶ 1 (node-1, 1)  value\n      └─▶ 2 (node-2, 1)  deletion");
        assert_eq!(drawn(&got, ASCII), "[...] +-> 1 (node-1, 1)  value\n      +-> 2 (node-2, 1)  deletion");
        got.clock.push(ClockEntry { actor: 3, node: Some(shared::id::NodeId(3)), counter: 9, wall_ms: 0 });
        assert!(drawn(&got, ASCII).starts_with("[(node-3, 9), ...] +-> 1 "), "it is none of the siblings");
    }

    #[test]
    fn a_write_without_a_context_descends_from_nothing() {
        let mut got = sample::got(&[Some(b"milk"), Some(b"eggs")]);
        got.siblings[1].circumstances.blind = true;
        assert_eq!(drawn(&got, BOXES), "[...] ──▶ 1 (node-1, 1)  value\n[]    ──▶ 2 (node-2, 1)  value");
        got.siblings[0].circumstances.blind = true;
        assert!(drawn(&got, ASCII).starts_with("[] +-> 1 (node-1, 1)"));
        got.clock[0].counter = 7;
        assert!(drawn(&got, BOXES).starts_with("[(node-1, 7)] (replaced or expired)\n[] ┬─▶ 1"));
    }

    #[test]
    fn a_terminal_gets_the_characters_that_it_has() {
        let pen = |variables: &[(&str, &str)]| {
            let variables: Vec<(String, String)> =
                variables.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
            Glyphs::of(move |wanted| {
                variables.iter().find(|(name, _)| name == wanted).map(|(_, value)| value.clone())
            })
        };
        assert_eq!(pen(&[("LANG", "de_DE.UTF-8"), ("TERM", "xterm")]), BOXES);
        assert_eq!(pen(&[("LANG", "de_DE.UTF-8"), ("LC_ALL", "C")]), ASCII);
        assert_eq!(pen(&[("LC_ALL", ""), ("LC_CTYPE", "C.utf8")]), BOXES);
        assert_eq!(pen(&[("LANG", "C.UTF-8"), ("TERM", "dumb")]), ASCII);
        assert_eq!(pen(&[]), ASCII);
    }
}

//! Draws the causal history of siblings, with descendants to the right.
//!
//! Counters are shared by all keys of a partition, so a vector clock gives only each actor's newest write. If
//! that write is not a sibling, it was replaced. A write with a context descends from the versions in it,
//! drawn as `[...]`. A write without one has no ancestors, drawn as `[]`.

use std::collections::BTreeSet;

use dynamo_types::wire::client::{ClockEntry, Got};

use super::prose::fill;
use crate::schema::clock::{ClockEntryForm, format_clock};
use crate::schema::sibling::SiblingForm;

/// The characters used to draw the graph.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Glyphs {
    only: &'static str,
    first: &'static str,
    middle: &'static str,
    last: &'static str,
    /// Marks a path that a sibling left alone.
    pub(super) unchanged: &'static str,
}

/// Unicode box-drawing characters.
const BOXES: Glyphs =
    Glyphs { only: "──▶", first: "┬─▶", middle: "├─▶", last: "└─▶", unchanged: "·" };

/// The fallback for terminals without Unicode.
const ASCII: Glyphs = Glyphs { only: "-->", first: "+->", middle: "+->", last: "+->", unchanged: "same" };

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
pub(super) fn replaced(got: &Got, form: impl Fn(&ClockEntry) -> ClockEntryForm) -> Vec<ClockEntryForm> {
    let dot = |entry: &ClockEntry| (entry.actor, entry.counter);
    let dots: BTreeSet<(u64, u64)> = got.siblings.iter().map(|sibling| dot(&sibling.dot)).collect();
    got.clock.iter().filter(|entry| !dots.contains(&dot(entry))).map(form).collect()
}

/// Renders the graph as lines of text, at most `screen` columns wide.
pub(super) fn graph(
    replaced: &[ClockEntryForm],
    siblings: &[SiblingForm],
    glyphs: Glyphs,
    screen: usize,
) -> Vec<String> {
    let (without_context, with_context): (Vec<&SiblingForm>, Vec<&SiblingForm>) =
        siblings.iter().partition(|sibling| sibling.circumstances.blind);
    let ancestors = ancestors(replaced);
    let width = if with_context.is_empty() { NO_ANCESTORS.len() } else { ancestors.chars().count() };
    let mut lines = Vec::new();
    if !with_context.is_empty() {
        lines.extend(branch(&ancestors, &with_context, glyphs, screen));
    } else if !replaced.is_empty() {
        lines.extend(fill(&format!("{} (replaced or expired)", format_clock(replaced)), 0, 1, screen));
    }
    if !without_context.is_empty() {
        lines.extend(branch(&format!("{NO_ANCESTORS:<width$}"), &without_context, glyphs, screen));
    }
    lines
}

/// The ancestor label of writes without a context.
const NO_ANCESTORS: &str = "[]";

/// The ancestor label of writes with a context: the known replaced versions, and `...` for any others.
fn ancestors(replaced: &[ClockEntryForm]) -> String {
    let known: String = replaced.iter().map(|entry| entry.notation() + ", ").collect();
    format!("[{known}...]")
}

fn branch(root: &str, siblings: &[&SiblingForm], glyphs: Glyphs, screen: usize) -> Vec<String> {
    let last = siblings.len() - 1;
    let blank = " ".repeat(root.chars().count());
    let labels: Vec<Vec<String>> = siblings.iter().map(|sibling| label(sibling)).collect();
    let labels = crate::text::aligned(&labels);
    let line = |(number, label): (usize, String)| match (number, last) {
        (0, 0) => format!("{root} {} {label}", glyphs.only),
        (0, _) => format!("{root} {} {label}", glyphs.first),
        (number, last) if number == last => format!("{blank} {} {label}", glyphs.last),
        _ => format!("{blank} {} {label}", glyphs.middle),
    };
    let beside: Vec<String> = labels.iter().cloned().enumerate().map(line).collect();
    if beside.iter().all(|line| line.chars().count() <= screen) {
        return beside;
    }
    let below = labels.iter().enumerate().flat_map(|(number, label)| {
        fill(&format!("{} {label}", if number == last { glyphs.last } else { glyphs.middle }), 1, 7, screen)
    });
    fill(root.trim_end(), 0, 1, screen).into_iter().chain(below).collect()
}

fn label(sibling: &SiblingForm) -> Vec<String> {
    let what = if sibling.deleted { "deletion" } else { "value" };
    let nodes = match &sibling.nodes {
        None => String::new(),
        Some(nodes) if nodes.is_empty() => "on no responding node".to_owned(),
        Some(nodes) => format!("on {}", nodes.join(", ")),
    };
    vec![format!("{} {}", sibling.sibling, sibling.dot.notation()), what.to_owned(), nodes]
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::siblings;

    fn drawn(got: &Got, glyphs: Glyphs) -> String {
        let map = crate::schema::sample::map();
        let forms = SiblingForm::all(&got.siblings, &map);
        graph(&replaced(got, |entry| ClockEntryForm::of(entry, &map)), &forms, glyphs, 80).join("\n")
    }

    #[test]
    fn siblings_descend_from_replaced_versions() {
        let mut got = siblings::got(&[Some(b"milk"), None]);
        assert_eq!(drawn(&got, BOXES), "[...] ┬─▶ 1 (node-1, 1)  value\n      └─▶ 2 (node-2, 1)  deletion");
        assert_eq!(drawn(&got, ASCII), "[...] +-> 1 (node-1, 1)  value\n      +-> 2 (node-2, 1)  deletion");
        got.clock.push(ClockEntry {
            actor: 3,
            node: Some(dynamo_types::id::NodeId(3)),
            counter: 9,
            wall_ms: 0,
        });
        assert!(drawn(&got, ASCII).starts_with("[(node-3, 9), ...] +-> 1 "), "it is none of the siblings");
    }

    #[test]
    fn a_write_without_a_context_descends_from_nothing() {
        let mut got = siblings::got(&[Some(b"milk"), Some(b"eggs")]);
        got.siblings[1].circumstances.blind = true;
        assert_eq!(drawn(&got, BOXES), "[...] ──▶ 1 (node-1, 1)  value\n[]    ──▶ 2 (node-2, 1)  value");
        got.siblings[0].circumstances.blind = true;
        assert!(drawn(&got, ASCII).starts_with("[] +-> 1 (node-1, 1)"));
        got.clock[0].counter = 7;
        assert!(drawn(&got, BOXES).starts_with("[(node-1, 7)] (replaced or expired)\n[] ┬─▶ 1"));
    }

    #[test]
    fn glyphs_follow_the_locale_and_terminal() {
        let glyphs = |variables: &[(&str, &str)]| {
            let variables: Vec<(String, String)> =
                variables.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
            Glyphs::of(move |wanted| {
                variables.iter().find(|(name, _)| name == wanted).map(|(_, value)| value.clone())
            })
        };
        assert_eq!(glyphs(&[("LANG", "de_DE.UTF-8"), ("TERM", "xterm")]), BOXES);
        assert_eq!(glyphs(&[("LANG", "de_DE.UTF-8"), ("LC_ALL", "C")]), ASCII);
        assert_eq!(glyphs(&[("LC_ALL", ""), ("LC_CTYPE", "C.utf8")]), BOXES);
        assert_eq!(glyphs(&[("LANG", "C.UTF-8"), ("TERM", "dumb")]), ASCII);
        assert_eq!(glyphs(&[]), ASCII);
    }
}

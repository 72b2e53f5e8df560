//! Merges JSON by path. It splits only the arrays and objects whose text differs, and copies the rest.

use std::borrow::Cow;

use foldhash::HashMap;

use super::document::{Container, Node, Spacing};
use super::identifier::{Identifier, identity};
use super::order;
use super::outline::{Member, Outline};
use super::path::Path;
use super::row::{Reason, Row};
use super::verdict::{Verdict, judge};
use super::versions::{Lineage, Part, Versions};
use crate::json::minimally_escaped;
use crate::json::tokens::{Tokens, is_number};

type Parts<'a> = Versions<Part<'a>>;

pub(super) fn merge(lineage: &Lineage, parts: &Parts<'_>, by: &[String], rows: &mut Vec<Row>) -> Node {
    let root = Place { path: Path::default(), id_fields: &[], is_id: false, comma: "," };
    let outline = Outline::of(parts.present().map(|part| part.text));
    Merger { outline: &outline, by, rows }.value(lineage, parts, &root)
}

struct Merger<'m> {
    outline: &'m Outline,
    by: &'m [String],
    rows: &'m mut Vec<Row>,
}

/// Where a value is.
struct Place<'p> {
    path: Path,
    /// The fields that identify it, if it is an item.
    id_fields: &'p [String],
    /// Whether it is such a field. Then a number is not a quantity.
    is_id: bool,
    /// What separates members nearby.
    comma: &'p str,
}

impl Merger<'_> {
    fn value(&mut self, lineage: &Lineage, parts: &Parts<'_>, place: &Place<'_>) -> Node {
        if are_same(&parts.all) {
            return Node::Kept(parts.get(0).map(Part::to_value));
        }
        let holders: Vec<_> = lineage.siblings().filter(|sibling| parts.get(*sibling).is_some()).collect();
        let is_same_addition = are_same(parts.siblings()) && parts.ancestors().iter().all(Option::is_none);
        if holders.len() < parts.siblings().len() || is_same_addition {
            let verdict = judge_whole(lineage, parts, place);
            if verdict.winner.is_ok() || !is_new_to_the_others(lineage, parts, &holders) {
                return self.row(verdict, lineage, parts, place);
            }
            if holders.len() < parts.siblings().len() {
                let (lineage, parts) = lineage.select(&holders, parts);
                return self.value(&lineage, &parts, place);
            }
        }
        // Null usually stands for an array or object that does not exist yet.
        let ancestors = parts.ancestors().iter().map(|part| part.filter(|part| part.text != "null"));
        let containers = parts.with(parts.siblings().iter().copied().chain(ancestors).collect());
        let all_start_with = |bracket| containers.present().all(|part| part.text.starts_with(bracket));
        if all_start_with('{')
            && let Some(table) =
                Table::of(self.outline, &containers, |member| Some(minimally_escaped(member.quoted_name())))
        {
            return self.members(lineage, &containers, &table, None, place).0;
        }
        if all_start_with('[') {
            return self.array(lineage, parts, &containers, place);
        }
        self.row(judge_whole(lineage, parts, place), lineage, parts, place)
    }

    fn array(&mut self, lineage: &Lineage, parts: &Parts<'_>, arrays: &Parts<'_>, place: &Place<'_>) -> Node {
        let texts: Vec<_> = arrays.present().map(|part| part.text).collect();
        let identifier = Identifier::of(self.outline, &texts, self.by);
        let table = identifier.as_ref().and_then(|identifier| {
            Table::of(self.outline, arrays, |item| identifier.id(self.outline, item.value))
        });
        let Some(table) = table else {
            let mut verdict = judge_parts(lineage, parts, |_| true);
            if verdict.winner.is_err_and(|reason| reason != Reason::NoAncestor) {
                verdict.winner = Err(Reason::UnmatchedItems);
            }
            return self.row(verdict, lineage, parts, place);
        };
        let rows_before = self.rows.len();
        let (node, order) = self.members(lineage, arrays, &table, identifier.as_ref(), place);
        let is_only_reordered = order.is_changed && self.rows.len() == rows_before;
        if order.is_agreed && !is_only_reordered {
            return node;
        }
        self.rows.truncate(rows_before);
        let verdict = judge_parts(lineage, parts, |sibling| !is_only_reordered && has_number(parts, sibling));
        self.row(verdict, lineage, parts, place)
    }

    fn row(&mut self, verdict: Verdict, lineage: &Lineage, parts: &Parts<'_>, place: &Place<'_>) -> Node {
        Node::of(verdict, place.path.clone(), lineage, &parts.map(|part| Some(part.to_value())), self.rows)
    }

    /// Merges the items of an array, which has an identifier, or the fields of an object.
    fn members(
        &mut self,
        lineage: &Lineage,
        containers: &Parts<'_>,
        table: &Table<'_>,
        identifier: Option<&Identifier>,
        place: &Place<'_>,
    ) -> (Node, order::Order) {
        let spacing = spacing(self.outline, containers, place.comma);
        let comma = if spacing.between.contains('\n') { ", " } else { &spacing.between };
        let mut merged = Vec::with_capacity(table.members.len());
        for versions in &table.members {
            let mut parts = containers.with(vec![None; containers.all.len()]);
            let mut label = None;
            for (version, member) in versions {
                let Some((slot, container)) = parts.all.get_mut(*version).zip(containers.get(*version))
                else {
                    continue;
                };
                *slot = Some(container.with(member.value));
                label = Some((container.with(member.label), member));
            }
            merged.push(label.map(|(label, member)| {
                let place = match identifier {
                    _ if are_same(&parts.all) => Place { path: Path::default(), ..*place },
                    Some(identifier) => {
                        let path = place.path.item(identifier.label(self.outline, member.value));
                        Place { path, id_fields: identifier.fields(), is_id: false, comma }
                    }
                    None => {
                        let name = minimally_escaped(member.quoted_name());
                        let is_id = place.id_fields.iter().any(|field| *field == name);
                        Place { path: place.path.field(&name), id_fields: &[], is_id, comma }
                    }
                };
                (label.to_value(), self.value(lineage, &parts, &place))
            }));
        }
        let is_kept: Vec<_> = merged
            .iter()
            .map(|member| member.as_ref().is_some_and(|(_, node)| !node.is_absent(self.rows)))
            .collect();
        let lists = containers.with(table.lists.iter().map(|list| Some(list.as_slice())).collect());
        let order = order::merge(lineage, &lists, &is_kept);
        let mut members: Vec<_> =
            order.members.iter().filter_map(|member| merged.get_mut(*member)?.take()).collect();
        // The removed ones stay, in case the caller decides otherwise.
        members.extend(merged.into_iter().flatten());
        let brackets = if identifier.is_some() { ["[", "]"] } else { ["{", "}"] };
        (Node::Container(Box::new(Container { brackets, spacing, members })), order)
    }
}

/// The members of all versions of an array or object.
struct Table<'a> {
    /// For each member, the versions that have it. The first sibling is last.
    members: Vec<Vec<(usize, Member<'a>)>>,
    /// For each version, its members in order.
    lists: Vec<Vec<usize>>,
}

impl<'a> Table<'a> {
    /// `None` unless the members of each version have distinct ids.
    fn of(
        outline: &Outline,
        containers: &Parts<'a>,
        id: impl Fn(&Member<'a>) -> Option<Cow<'a, str>>,
    ) -> Option<Self> {
        let mut numbers = HashMap::default();
        let mut table = Self { members: Vec::new(), lists: Vec::new() };
        // Ancestors come first, so that the rows are in their order.
        for (version, container) in containers.all.iter().enumerate().rev() {
            let mut list = Vec::new();
            for member in container.iter().flat_map(|container| outline.members(container.text)) {
                let number = *numbers.entry(id(&member)?).or_insert_with(|| {
                    table.members.push(Vec::with_capacity(1));
                    table.members.len() - 1
                });
                let versions = table.members.get_mut(number)?;
                if versions.last().is_some_and(|(last, _)| *last == version) {
                    return None;
                }
                versions.push((version, member));
                list.push(number);
            }
            table.lists.push(list);
        }
        table.lists.reverse();
        Some(table)
    }
}

fn are_same(parts: &[Option<Part<'_>>]) -> bool {
    parts.array_windows().all(|[one, other]| one.map(|part| part.text) == other.map(|part| part.text))
}

fn has_number(parts: &Parts<'_>, sibling: usize) -> bool {
    parts.get(sibling).is_some_and(|part| Tokens::new(part.text).any(is_number))
}

fn judge_whole(lineage: &Lineage, parts: &Parts<'_>, place: &Place<'_>) -> Verdict {
    judge_parts(lineage, parts, |sibling| !place.is_id && has_number(parts, sibling))
}

fn judge_parts(lineage: &Lineage, parts: &Parts<'_>, may_count: impl Fn(usize) -> bool) -> Verdict {
    let texts = parts.map(|part| Some(part.text)).classes();
    // Notation matters only between different texts, and each is parsed once.
    let firsts: Vec<_> =
        (0..parts.all.len()).filter(|version| texts.get(*version) == Some(*version)).collect();
    if firsts.len() == 1 {
        return judge(lineage, &texts, may_count);
    }
    let mut identities = parts.with(vec![None; parts.all.len()]);
    for first in firsts {
        if let Some(slot) = identities.all.get_mut(first) {
            *slot = parts.get(first).map(|part| identity(part.text));
        }
    }
    let identities = identities.classes();
    judge(lineage, &texts.map(|first| identities.get(first)), may_count)
}

/// Whether the siblings without the value never had it, as opposed to removing it.
fn is_new_to_the_others(lineage: &Lineage, parts: &Parts<'_>, holders: &[usize]) -> bool {
    lineage.siblings().filter(|sibling| parts.get(*sibling).is_none()).all(|other| {
        let never_had =
            |holder: &usize| lineage.ancestor(*holder, other).is_some_and(|at| parts.get(at).is_none());
        holders.iter().all(never_had)
    })
}

/// The whitespace of the first version that shows it.
fn spacing(outline: &Outline, containers: &Parts<'_>, nearby_comma: &str) -> Spacing {
    let mut insides = containers.present().filter_map(|part| part.text.get(1..part.text.len() - 1));
    let inside = insides.find(|inside| !inside.trim_ascii().is_empty()).unwrap_or_default();
    let first = inside.strip_suffix(inside.trim_ascii_start()).unwrap_or_default();
    let last = inside.strip_prefix(inside.trim_ascii_end()).unwrap_or_default();
    let between = match containers.present().find_map(|part| outline.members(part.text).nth(1)) {
        Some(second) => second.before.to_owned(),
        None if first.is_empty() => nearby_comma.to_owned(),
        None => format!(",{first}"),
    };
    Spacing { first: first.to_owned(), between, last: last.to_owned() }
}

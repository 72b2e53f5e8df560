//! One row for each entry that any replica of an inspected key holds.

use std::collections::BTreeMap;

use dynamo_client::DataType;
use dynamo_types::key::Value;
use dynamo_types::wire::client::ClockEntry;
use dynamo_types::wire::inspect::{Element, Inspection, Stored};
use dynamo_types::wire::update::Contents;

use crate::prelude::*;
use crate::schema::clock::{ClockEntryForm, disambiguate_incarnations};

/// So that a row fits into 80 columns.
const ENTRY_WIDTH: usize = 20;

#[derive(Debug, Serialize)]
pub(super) struct EntryRow {
    /// `value`, `deleted`, `total`, `member` or `field`.
    entry: &'static str,
    /// The member or field name.
    name: Option<JsonBytes>,
    /// A total is a decimal number.
    value: Option<JsonBytes>,
    /// `live`, `hidden` or `stale`.
    state: &'static str,
    dot: ClockEntryForm,
    /// The replicas that hold it.
    nodes: Vec<String>,
    #[serde(skip)]
    is_on_all: bool,
}

/// An entry without its write. It sorts plain values first, and collections by name.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Content {
    Plain(Option<Value>),
    Total(i128),
    Member(Value),
    Field(Value, Value),
}

impl EntryRow {
    pub(super) fn all(inspection: &Inspection, map: &ClusterMap) -> Vec<Self> {
        let mut rows = BTreeMap::new();
        let id = |content: &Content, dot: &ClockEntry| (content.clone(), dot.actor, dot.counter);
        for (content, dot, is_visible) in entries(&inspection.merged) {
            let state = if is_visible { "live" } else { "hidden" };
            rows.insert(id(&content, &dot), Self::new(&content, &dot, state, map));
        }
        for replica in &inspection.replicas {
            for (content, dot, _) in replica.stored.iter().flat_map(entries) {
                let row =
                    rows.entry(id(&content, &dot)).or_insert_with(|| Self::new(&content, &dot, "stale", map));
                row.nodes.push(map.name_of(replica.node));
                row.is_on_all = row.nodes.len() == inspection.replicas.len();
            }
        }
        let mut rows: Vec<Self> = rows.into_values().collect();
        disambiguate_incarnations(rows.iter_mut().map(|row| &mut row.dot));
        rows
    }

    fn new(content: &Content, dot: &ClockEntry, state: &'static str, map: &ClusterMap) -> Self {
        let (entry, name, value) = match content.clone() {
            Content::Plain(None) => ("deleted", None, None),
            Content::Plain(value) => ("value", None, value),
            Content::Total(total) => ("total", None, Some(total.to_string().into())),
            Content::Member(member) => ("member", Some(member), None),
            Content::Field(field, value) => ("field", Some(field), Some(value)),
        };
        let json = |bytes: Value| JsonBytes::from(bytes.as_bytes());
        let dot = ClockEntryForm::of(dot, map);
        Self {
            entry,
            name: name.map(json),
            value: value.map(json),
            state,
            dot,
            nodes: Vec::new(),
            is_on_all: false,
        }
    }

    fn content(&self, width: usize) -> String {
        let parts = self.name.iter().chain(&self.value).map(|part| part.bytes().unwrap_or_default());
        preview(&parts.collect::<Vec<_>>().join(&b'='), width)
    }

    fn holders(&self) -> Cell {
        let nodes = match self.nodes.as_slice() {
            _ if self.is_on_all => "all".to_owned(),
            nodes @ ([_] | [_, _]) if self.state == "live" => nodes.join(","),
            [node] => node.clone(),
            nodes => count(nodes.len() as u64, "node"),
        };
        let text = if self.state == "live" { nodes } else { format!("{nodes}, {}", self.state) };
        cell(text).warning_if(!self.is_on_all || self.state != "live")
    }
}

/// The entries of a record, each with its write and whether a reader sees it.
fn entries(stored: &Stored) -> impl Iterator<Item = (Content, ClockEntry, bool)> {
    let is_string = matches!(stored.contents, Contents::Value(..) | Contents::Siblings(_));
    let base = stored.base.iter().map(move |sibling| {
        let dot = ClockEntry { wall_ms: sibling.wall_ms, ..sibling.dot.clone() };
        // The TTL of a typed key overrides that of its plain value.
        let is_unexpired = stored.ttl.is_some() || sibling.expires_ms.is_none_or(|at| at > now_ms());
        (Content::Plain(sibling.value.clone()), dot, sibling.value.is_none() || (is_string && is_unexpired))
    });
    let typed = stored.entries.iter().filter_map(|entry| {
        let (content, data_type) = match entry.element.clone() {
            Element::Total(total) => (Content::Total(total), DataType::Counter),
            Element::Member(member) => (Content::Member(member), DataType::Set),
            Element::Field(field, value) => (Content::Field(field, value), DataType::Map),
            _ => return None,
        };
        // Of concurrent writes to one field, a reader sees only the later.
        let has_lost = matches!((&content, &stored.contents), (
            Content::Field(field, value),
            Contents::Collection(dynamo_types::wire::types::Collection::Map(fields), _),
        ) if fields.get(field) != Some(value));
        Some((content, entry.dot.clone(), stored.data_type == Some(data_type) && !has_lost))
    });
    base.chain(typed)
}

impl Item for EntryRow {
    const KIND: &str = "entry";
    const COLUMNS: &[Column<Self>] = &[
        Column::new("ENTRY", |row| cell(row.entry)),
        Column::new("CONTENT", |row| cell(row.content(ENTRY_WIDTH))),
        Column::new("BY", |row| cell(row.dot.writer())),
        Column::new("WRITTEN", |row| or_unknown(row.dot.written.as_ref())),
        Column::new("HELD BY", Self::holders),
        Column::wide("DOT", |row| cell(row.dot.notation())),
        Column::wide("NODES", |row| cell(row.nodes.join(","))),
    ];
    const OPTIONAL: &[&str] = &["WRITTEN"];

    fn name(&self) -> String {
        self.content(usize::MAX)
    }
}

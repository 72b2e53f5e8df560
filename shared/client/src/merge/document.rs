//! The merged value, with a hole for each row.

use dynamo_types::key::Value;

use super::path::Path;
use super::row::{Role, Row};
use super::verdict::Verdict;
use super::versions::{Lineage, Part, Versions};

#[derive(Debug, Clone)]
pub(super) enum Document {
    Json {
        root: Node,
        /// The text of one sibling, as an example of the layout.
        example: Value,
        /// The byte order mark and whitespace before and after it.
        margins: [Value; 2],
    },
    Lines {
        nodes: Vec<Node>,
        /// The line end that was added to the last line for the merge.
        padding: &'static str,
    },
    Whole {
        root: Node,
        /// Whether any version ends with a newline.
        ends_line: bool,
    },
}

#[derive(Debug, Clone)]
pub(super) enum Node {
    /// What no sibling changed.
    Kept(Option<Value>),
    /// The result of the row with this index.
    Row(usize),
    Container(Box<Container>),
}

/// A JSON array or object.
#[derive(Debug, Clone)]
pub(super) struct Container {
    pub(super) brackets: [&'static str; 2],
    pub(super) spacing: Spacing,
    /// Each value with its name and colon, which are empty in an array.
    pub(super) members: Vec<(Value, Node)>,
}

/// The text around the members of a [`Container`].
#[derive(Debug, Clone, Default)]
pub(super) struct Spacing {
    pub(super) first: String,
    /// It includes the comma.
    pub(super) between: String,
    pub(super) last: String,
}

impl Node {
    /// Adds a row for the verdict, unless nothing changed.
    pub(super) fn of(
        verdict: Verdict,
        path: Path,
        lineage: &Lineage,
        values: &Versions<Value>,
        rows: &mut Vec<Row>,
    ) -> Self {
        let value_of = |sibling: usize| values.siblings().get(sibling).cloned().flatten();
        if verdict.roles.iter().all(|role| *role == Role::Unchanged) {
            return Self::Kept(value_of(0));
        }
        let mut roles = vec![Role::Unchanged; lineage.total].into_boxed_slice();
        for (index, role) in lineage.indices.iter().zip(verdict.roles) {
            if let Some(slot) = roles.get_mut(*index) {
                *slot = role;
            }
        }
        let held = lineage.indices.iter().zip(values.siblings());
        let mut siblings: Vec<_> = held.filter_map(|(index, value)| Some((*index, value.clone()?))).collect();
        siblings.sort_by_key(|(index, _)| *index);
        siblings.shrink_to_fit();
        let ancestor = values.ancestors().first().cloned();
        rows.push(Row { path, ancestor, siblings, roles, result: verdict.winner.map(value_of) });
        Self::Row(rows.len() - 1)
    }

    /// Whether the merged value certainly lacks it.
    pub(super) fn is_absent(&self, rows: &[Row]) -> bool {
        match self {
            Self::Kept(value) => value.is_none(),
            Self::Row(index) => rows.get(*index).is_none_or(|row| row.result == Ok(None)),
            Self::Container(_) => false,
        }
    }

    /// Writes what is decided.
    pub(super) fn write(&self, rows: &[Row], out: &mut Vec<u8>) {
        let value = match self {
            Self::Kept(value) => value.as_ref(),
            Self::Row(index) => rows.get(*index).and_then(|row| row.result().ok().flatten()),
            Self::Container(container) => return container.write(rows, out),
        };
        out.extend_from_slice(value.map_or(&[], Value::as_bytes));
    }
}

impl Container {
    fn write(&self, rows: &[Row], out: &mut Vec<u8>) {
        let [open, close] = self.brackets;
        out.extend_from_slice(open.as_bytes());
        let mut is_empty = true;
        for (label, node) in self.members.iter().filter(|(_, node)| !node.is_absent(rows)) {
            let before = if is_empty { &self.spacing.first } else { &self.spacing.between };
            out.extend_from_slice(before.as_bytes());
            out.extend_from_slice(label.as_bytes());
            node.write(rows, out);
            is_empty = false;
        }
        if !is_empty {
            out.extend_from_slice(self.spacing.last.as_bytes());
        }
        out.extend_from_slice(close.as_bytes());
    }
}

impl Document {
    pub(super) fn json(root: Node, example: Part<'_>) -> Self {
        let source = &example.source.0;
        let end = source.trim_ascii_end().len();
        let margins = [source.slice(..end - example.text.len()), source.slice(end..)].map(Value);
        Self::Json { root, example: example.to_value(), margins }
    }

    pub(super) fn whole(root: Node, values: &Versions<&Value>) -> Self {
        Self::Whole { root, ends_line: values.present().any(|value| value.as_bytes().ends_with(b"\n")) }
    }

    /// The value, once all rows are decided.
    pub(super) fn render(&self, rows: &[Row]) -> Option<Value> {
        let mut out = Vec::new();
        match self {
            Self::Json { root, .. } | Self::Whole { root, .. } if root.is_absent(rows) => return None,
            Self::Json { root, margins: [before, after], .. } => {
                out.extend_from_slice(before.as_bytes());
                root.write(rows, &mut out);
                out.extend_from_slice(after.as_bytes());
            }
            Self::Whole { root, .. } => root.write(rows, &mut out),
            Self::Lines { nodes, padding } => {
                for node in nodes.iter().filter(|node| !node.is_absent(rows)) {
                    // The caller's own lines may lack their end.
                    end_line(&mut out);
                    node.write(rows, &mut out);
                }
                out.truncate(unpadded(&out, padding).len());
            }
        }
        Some(Value::from(out))
    }
}

fn end_line(text: &mut Vec<u8>) {
    if text.last().is_some_and(|last| *last != b'\n') {
        text.push(b'\n');
    }
}

pub(super) fn unpadded<'a>(text: &'a [u8], padding: &str) -> &'a [u8] {
    text.strip_suffix(padding.as_bytes()).or_else(|| text.strip_suffix(b"\n")).unwrap_or(text)
}

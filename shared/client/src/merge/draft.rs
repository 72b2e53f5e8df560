//! The merged value as text for an editor, with markers around what is undecided.

use dynamo_types::key::Value;

use super::document::{Document, Node, unpadded};
use super::layout::{Layout, without_trailing_commas};
use super::row::{Base, Row};
use crate::json::{BYTE_ORDER_MARK, validated};

/// `None` if some part is not text.
pub(super) fn write(
    document: &Document,
    rows: &[Row],
    marker_len: usize,
    label: &dyn Fn(usize) -> String,
) -> Option<String> {
    let mut draft = Draft { rows, marker_len, label, text: String::new() };
    match document {
        Document::Json { root, .. } => draft.json(root, "", 0, "")?,
        Document::Whole { root, .. } => draft.leaf(root, &as_lines)?,
        Document::Lines { nodes, .. } => nodes.iter().try_for_each(|node| draft.leaf(node, &as_lines))?,
    }
    Some(draft.text)
}

pub(super) fn read(document: &Document, edited: &[u8]) -> Value {
    let kept = match document {
        Document::Json { example, margins, .. } => match restored(edited, example, margins) {
            Some(value) => return value,
            None => edited,
        },
        Document::Lines { padding, .. } => unpadded(edited, padding),
        Document::Whole { ends_line, .. } => unpadded(edited, if *ends_line { "" } else { "\n" }),
    };
    Value::from(kept.to_vec())
}

/// Valid JSON in the layout of the example.
fn restored(edited: &[u8], example: &Value, [before, after]: &[Value; 2]) -> Option<Value> {
    let edited = str::from_utf8(edited).ok()?;
    // Removing the last member of a list leaves a comma behind.
    let edited = without_trailing_commas(edited.strip_prefix(BYTE_ORDER_MARK).unwrap_or(edited));
    let mut text = String::new();
    Layout::of(text_of(example)?).write(validated(edited.as_bytes()).ok()?, 0, &mut text);
    Some(Value::from([before.as_bytes(), text.as_bytes(), after.as_bytes()].concat()))
}

fn text_of(value: &Value) -> Option<&str> {
    str::from_utf8(value.as_bytes()).ok()
}

fn as_lines(text: &str, out: &mut String) {
    out.push_str(text);
    if !text.is_empty() && !text.ends_with('\n') {
        out.push('\n');
    }
}

struct Draft<'a> {
    rows: &'a [Row],
    marker_len: usize,
    label: &'a dyn Fn(usize) -> String,
    /// Whole lines.
    text: String,
}

impl Draft<'_> {
    /// Writes a value between its name and its comma.
    fn json(&mut self, node: &Node, name: &str, depth: usize, comma: &str) -> Option<()> {
        let indent = "  ".repeat(depth);
        let Node::Container(container) = node else {
            return self.leaf(node, &|json, out| {
                out.extend([&indent, name]);
                Layout::INDENTED.write(json, depth, out);
                out.extend([comma, "\n"]);
            });
        };
        let [open, close] = container.brackets;
        self.text.extend([&indent, name, open, "\n"]);
        let rows = self.rows;
        let mut members = container.members.iter().filter(|(_, node)| !node.is_absent(rows)).peekable();
        while let Some((label, node)) = members.next() {
            let mut name = String::new();
            Layout::INDENTED.write(text_of(label)?, 0, &mut name);
            if !name.is_empty() {
                name.push(' ');
            }
            self.json(node, &name, depth + 1, if members.peek().is_some() { "," } else { "" })?;
        }
        self.text.extend([&indent, close, comma, "\n"]);
        Some(())
    }

    fn leaf(&mut self, node: &Node, write: &dyn Fn(&str, &mut String)) -> Option<()> {
        let row = match node {
            Node::Kept(value) => return self.value(value.as_ref(), write),
            Node::Row(index) => self.rows.get(*index)?,
            Node::Container(_) => return None,
        };
        if let Ok(result) = row.result() {
            return self.value(result, write);
        }
        for (position, sibling) in row.contenders().into_iter().enumerate() {
            self.marker(if position == 0 { "<" } else { "=" }, &(self.label)(sibling));
            self.value(row.sibling(sibling), write)?;
            if position == 0 && row.ancestor() != Base::Unknown {
                self.marker("|", "ancestor");
                if let Base::Value(ancestor) = row.ancestor() {
                    self.value(Some(ancestor), write)?;
                }
            }
        }
        self.marker(">", "");
        Some(())
    }

    fn value(&mut self, value: Option<&Value>, write: &dyn Fn(&str, &mut String)) -> Option<()> {
        if let Some(value) = value {
            write(text_of(value)?, &mut self.text);
        }
        Some(())
    }

    fn marker(&mut self, sign: &str, words: &str) {
        self.text.extend([format!("{} {words}", sign.repeat(self.marker_len)).trim_end(), "\n"]);
    }
}

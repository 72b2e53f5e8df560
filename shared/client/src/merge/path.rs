//! Names a place in a value, and matches it against a pattern.

use std::fmt;
use std::ops::Range;
use std::sync::Arc;

use crate::json::minimally_escaped;

/// A place in a value, such as `shipping.city`, `items[sku=milk].qty`, `tags[red]` or `lines 3-5`. The root is `.`.
///
/// An unusual name is quoted as in JSON: `prices."a.b"`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Path(Option<Arc<(Path, Step)>>);

#[derive(Debug, PartialEq, Eq)]
enum Step {
    Field(String),
    /// The text between the brackets.
    Item(String),
    /// Counted from 0 in the ancestor.
    Lines(Range<usize>),
}

impl Path {
    fn then(&self, step: Step) -> Self {
        Self(Some(Arc::new((self.clone(), step))))
    }

    pub(super) fn field(&self, quoted_name: &str) -> Self {
        self.then(Step::Field(name(quoted_name)))
    }

    pub(super) fn item(&self, id: String) -> Self {
        self.then(Step::Item(id))
    }

    pub(super) fn lines(lines: Range<usize>) -> Self {
        Self::default().then(Step::Lines(lines))
    }

    /// Whether it is the whole value.
    pub fn is_root(&self) -> bool {
        self.0.is_none()
    }

    /// The form that is the same for all items and lines: `items[*].qty`, or `lines`.
    pub fn general(&self) -> String {
        self.written(Step::general)
    }

    /// Whether the pattern names this path or one that contains it, starting from the root.
    ///
    /// A pattern is written like a path, with an optional leading dot. `[*]` stands for any item, and `*` for any field.
    pub fn matches(&self, pattern: &str) -> bool {
        if pattern == "." {
            return true;
        }
        let dotted = format!(".{}", pattern.strip_prefix('.').unwrap_or(pattern));
        let mut rest = if dotted.starts_with(".[") { dotted.trim_start_matches('.') } else { &dotted };
        for step in self.steps() {
            let wildcard = if let Step::Field(_) = step { ".*".to_owned() } else { step.general() };
            let after = [step.concrete(), wildcard].into_iter().find_map(|form| {
                rest.strip_prefix(&form).filter(|after| after.is_empty() || after.starts_with(['.', '[']))
            });
            match after {
                None => return false,
                Some("") => return true,
                Some(after) => rest = after,
            }
        }
        false
    }

    fn steps(&self) -> impl Iterator<Item = &Step> {
        let upwards = std::iter::successors(self.0.as_deref(), |(parent, _)| parent.0.as_deref());
        Vec::from_iter(upwards.map(|(_, step)| step)).into_iter().rev()
    }

    fn written(&self, form: fn(&Step) -> String) -> String {
        let text: String = self.steps().map(form).collect();
        if text.is_empty() { ".".to_owned() } else { text.strip_prefix('.').unwrap_or(&text).to_owned() }
    }
}

impl fmt::Display for Path {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.written(Step::concrete))
    }
}

impl Step {
    fn concrete(&self) -> String {
        match self {
            Self::Field(name) => format!(".{name}"),
            Self::Item(id) => format!("[{id}]"),
            Self::Lines(lines) if lines.len() <= 1 => format!(".line {}", lines.start + 1),
            Self::Lines(lines) => format!(".lines {}-{}", lines.start + 1, lines.end),
        }
    }

    fn general(&self) -> String {
        match self {
            Self::Field(_) => self.concrete(),
            Self::Item(_) => "[*]".to_owned(),
            Self::Lines(_) => ".lines".to_owned(),
        }
    }
}

/// A field's name, without its quotes if it is plain.
pub(super) fn name(quoted: &str) -> String {
    unquoted(quoted, |name| name.chars().all(|char| char.is_alphanumeric() || "_-$@".contains(char)))
}

/// An identifier's value. A string loses its quotes unless it could be mistaken for something else.
pub(super) fn id(json: &str) -> String {
    unquoted(json, |text| {
        text.chars().all(|char| char.is_alphanumeric() || "_-$@.:/+# ".contains(char))
            && text.trim() == text
            && serde_json::from_str::<serde::de::IgnoredAny>(text).is_err()
    })
}

fn unquoted(json: &str, is_plain: impl Fn(&str) -> bool) -> String {
    let json = minimally_escaped(json);
    let text = json.strip_prefix('"').and_then(|rest| rest.strip_suffix('"'));
    text.filter(|text| !text.is_empty() && is_plain(text)).unwrap_or(&json).to_owned()
}

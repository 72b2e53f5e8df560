//! One sibling of a key: its value, dot, timestamp and the conditions of the write.

use dynamo_types::key::Value;
use dynamo_types::map::{ClusterMap, ConflictPolicy};
use dynamo_types::wire::client::Sibling;
use dynamo_types::wire::conflict::Circumstances;
use serde::Serialize;

use super::clock::{ClockEntryForm, disambiguate_incarnations};
use crate::output::{Column, Item, cell, or_unknown};
use crate::text::{JsonBytes, variant_name};
use crate::units::{finite_expiry, format_bytes, format_duration, format_timestamp, now_ms};

/// The length of a sibling's name, in hexadecimal digits.
const NAME_DIGITS: usize = 6;

/// One of the siblings of a key.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct SiblingForm {
    /// The sibling's number, starting at 1 for the oldest.
    pub sibling: usize,
    /// The name to pass to `conflict resolve --keep`.
    pub keep: String,
    /// Null for a tombstone.
    pub value: Option<JsonBytes>,
    pub deleted: bool,
    pub value_bytes: usize,
    /// Identifies the write that created the sibling.
    pub dot: ClockEntryForm,
    /// The time of the write.
    pub written: String,
    /// `written` as a Unix timestamp.
    pub written_ms: u64,
    /// The expiry as a Unix timestamp. Null if the value does not expire.
    pub expires_ms: Option<u64>,
    /// The policy that it was written under.
    pub policy: ConflictPolicy,
    /// The conditions of the write: `blind`, `apart` and `truncated`.
    #[serde(flatten)]
    pub circumstances: Circumstances,
    /// The nodes that hold the sibling. Null if unknown.
    pub nodes: Option<Vec<String>>,
    /// With replicas per zone, the site that wrote it, if known.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub zone: Option<String>,
    /// The format used to display the value.
    #[serde(skip)]
    pub shown_as: String,
}

impl SiblingForm {
    fn new(number: usize, keep: String, sibling: &Sibling, map: &ClusterMap) -> Self {
        let bytes = sibling.value.as_ref().map(Value::as_bytes);
        Self {
            sibling: number,
            keep,
            value: bytes.map(JsonBytes::from),
            deleted: bytes.is_none(),
            value_bytes: bytes.map_or(0, <[u8]>::len),
            dot: ClockEntryForm::of(&sibling.dot, map),
            written: format_timestamp(sibling.wall_ms),
            written_ms: sibling.wall_ms,
            expires_ms: finite_expiry(sibling.expires_ms),
            policy: sibling.policy,
            circumstances: sibling.circumstances,
            nodes: None,
            zone: None,
            shown_as: String::new(),
        }
    }

    /// Converts all siblings of a key, numbering them from 1.
    pub fn all(siblings: &[Sibling], map: &ClusterMap) -> Vec<Self> {
        let named = (1..).zip(names(siblings)).zip(siblings);
        let mut forms: Vec<Self> =
            named.map(|((number, name), sibling)| Self::new(number, name, sibling, map)).collect();
        disambiguate_incarnations(forms.iter_mut().map(|form| &mut form.dot));
        forms
    }

    /// Describes the conditions of the write.
    pub fn how(&self) -> String {
        let Circumstances { blind, apart, truncated } = self.circumstances;
        let words = [(truncated, "clock truncated"), (apart, "replicas unreachable"), (blind, "no context")];
        let words: Vec<&str> = words.into_iter().filter(|(holds, _)| *holds).map(|(_, word)| word).collect();
        if words.is_empty() { "with context".to_owned() } else { words.join(", ") }
    }
}

/// A short name for each sibling. All names change when any sibling is added or removed, so a valid name
/// proves that the user has seen the siblings that `--keep` discards.
pub fn names(siblings: &[Sibling]) -> Vec<String> {
    let dot = |sibling: &Sibling| (sibling.dot.actor, sibling.dot.counter);
    let mut all: Vec<(u64, u64)> = siblings.iter().map(dot).collect();
    all.sort_unstable();
    let name = |sibling: &Sibling| {
        let mut hasher = blake3::Hasher::new();
        for (actor, counter) in std::iter::once(dot(sibling)).chain(all.iter().copied()) {
            hasher.update(&actor.to_be_bytes()).update(&counter.to_be_bytes());
        }
        hasher.finalize().to_hex().chars().take(NAME_DIGITS).collect()
    };
    siblings.iter().map(name).collect()
}

impl Item for SiblingForm {
    const KIND: &str = "sibling";
    const OPTIONAL: &[&str] = &["FORMAT", "BYTES"];
    const COLUMNS: &[Column<Self>] = &[
        Column::new("#", |row| cell(row.sibling)),
        Column::new("KEEP", |row| cell(&row.keep)),
        Column::wide("DOT", |row| cell(row.dot.notation())),
        Column::new("WRITTEN", |row| cell(&row.written)),
        Column::new("BYTES", |row| cell(format_bytes(row.value_bytes as u64)).dash_if(row.deleted)),
        Column::new("FORMAT", |row| cell(&row.shown_as)),
        Column::narrow("EXPIRES", |row| {
            let left =
                row.expires_ms.map(|ms| format!("in {}", format_duration(ms.saturating_sub(now_ms()))));
            cell(left.as_deref().unwrap_or("never")).dash_if(row.deleted)
        }),
        Column::new("CONDITIONS", |row| cell(row.how())),
        Column::wide("NODES", |row| or_unknown(row.nodes.as_ref().map(|nodes| nodes.join(",")))),
        Column::wide("ACTOR", |row| cell(&row.dot.actor)),
        Column::wide("EXPIRES", |row| {
            cell(row.expires_ms.map_or_else(|| "never".to_owned(), format_timestamp))
        }),
        Column::wide("POLICY", |row| cell(variant_name(&row.policy))),
    ];
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::tests::siblings;

    #[test]
    fn sibling_names_change_only_with_the_sibling_set() {
        let mut siblings = siblings::got(&[Some(b"milk"), Some(b"eggs"), None]).siblings;
        let before = names(&siblings);
        siblings.reverse();
        let same: Vec<String> = names(&siblings).into_iter().rev().collect();
        assert_eq!(same, before, "in whatever order they are told");
        siblings.pop();
        let all: BTreeSet<String> = names(&siblings).into_iter().chain(before).collect();
        assert_eq!(all.len(), 5, "one has gone, and the others are called otherwise");
    }
}

//! How a traced request ended, without the value.

use serde::Serialize;
use shared::key::Value;
use shared::level::Durability;
use shared::wire::conditional::UpdateTrace;
use shared::wire::trace::{Trace, TracedAnswer};
use shared::wire::update::Output;

use crate::units::{bytes_for_people, count};

/// How a traced request ended.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Verdict {
    /// Whether it was done.
    pub ok: bool,
    /// Of a read: whether there is a value.
    pub found: Option<bool>,
    /// How many siblings the key has; deletions are some.
    pub siblings: Option<u32>,
    /// Of a read: how many of them are deletions.
    pub deletions: Option<u32>,
    /// Of a read: how many bytes all values have together.
    pub value_bytes: Option<u64>,
    /// How many replicas counted.
    pub replicas: Option<u8>,
    /// Of a write: how many of them were fallbacks that keep a hint.
    pub fallbacks: Option<u8>,
    /// Of a write: what all of them reached.
    pub durability: Option<Durability>,
    /// The failure's stable name.
    pub code: Option<&'static str>,
    /// What the failure says.
    pub error: Option<String>,
}

impl Verdict {
    /// How this one ended.
    pub fn of(trace: &Trace) -> Self {
        let nothing = Self { ok: trace.result.is_ok(), ..Self::default() };
        match &trace.result {
            Err(failure) => Self::failed(failure.code(), failure.to_string()),
            Ok(TracedAnswer::Got(got)) => {
                let values = || got.siblings.iter().filter_map(|sibling| sibling.value.as_ref());
                let number = |length: usize| u32::try_from(length).unwrap_or(u32::MAX);
                Self {
                    found: Some(values().next().is_some()),
                    siblings: Some(number(got.siblings.len())),
                    deletions: Some(number(got.siblings.len() - values().count())),
                    value_bytes: Some(values().map(Value::len).sum::<usize>() as u64),
                    replicas: Some(got.replicas),
                    ..nothing
                }
            }
            Ok(TracedAnswer::Written(written)) => Self {
                siblings: Some(written.siblings),
                replicas: Some(written.replicas),
                fallbacks: Some(written.fallbacks),
                durability: Some(written.durability),
                ..nothing
            },
        }
    }

    /// How an update with a single get or put ended.
    pub fn of_update(trace: &UpdateTrace) -> Self {
        let done = Self { ok: true, siblings: Some(1), replicas: Some(trace.needed), ..Self::default() };
        let read = |found: bool, bytes: usize| Self {
            found: Some(found),
            siblings: Some(found.into()),
            deletions: Some(0),
            value_bytes: Some(bytes as u64),
            ..done.clone()
        };
        match trace.result.as_ref().map(|updated| updated.results.first()) {
            Err(failure) => Self::failed(failure.code(), failure.to_string()),
            Ok(None) => Self::failed("precondition-failed", "condition not met".to_owned()),
            Ok(Some(Ok(Output::Absent))) => read(false, 0),
            Ok(Some(Ok(Output::Value(value)))) => read(true, value.len()),
            Ok(Some(_)) => Self { fallbacks: Some(0), durability: Some(Durability::Synced), ..done },
        }
    }

    fn failed(code: &'static str, error: String) -> Self {
        Self { code: Some(code), error: Some(error), ..Self::default() }
    }

    /// In one line.
    pub fn line(&self) -> String {
        if let Some(error) = &self.error {
            return format!("failed: {error}");
        }
        let siblings = u64::from(self.siblings.unwrap_or(0));
        let deletions = u64::from(self.deletions.unwrap_or(0));
        let replicas = count(self.replicas.unwrap_or(0).into(), "replica");
        match (self.found, self.durability) {
            (Some(true), _) => {
                let values = count(siblings - deletions, "value");
                let deleted = if deletions > 0 {
                    format!(" and {}", count(deletions, "tombstone"))
                } else {
                    String::new()
                };
                let bytes = bytes_for_people(self.value_bytes.unwrap_or(0));
                format!("found: {values}{deleted}, {bytes}, from {replicas}")
            }
            (Some(false), _) => format!("not found on {replicas}"),
            (None, durability) => {
                let durability = durability.map_or_else(String::new, |durability| format!(", {durability}"));
                let fallbacks = match self.fallbacks {
                    Some(fallbacks) if fallbacks > 0 => format!(", {fallbacks} hinted"),
                    _ => String::new(),
                };
                format!(
                    "written to {replicas}{fallbacks}{durability}; the key has {}",
                    count(siblings, "sibling")
                )
            }
        }
    }
}

//! How a traced request ended, without the value.

use dynamo_types::key::Value;
use dynamo_types::level::Durability;
use dynamo_types::wire::conditional::UpdateTrace;
use dynamo_types::wire::trace::{Trace, TracedAnswer};
use dynamo_types::wire::types::{Collection, DataType};
use dynamo_types::wire::update::{OperationError, Output};
use serde::Serialize;

use crate::problem::Problem;
use crate::units::{count, format_bytes};

/// How a traced request ended.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct TraceOutcome {
    pub ok: bool,
    /// For a read, whether the key has a value.
    pub found: Option<bool>,
    /// The number of siblings, including tombstones.
    pub siblings: Option<u32>,
    /// For a read, the number of tombstones.
    pub deletions: Option<u32>,
    /// For a read, the total size of the values.
    pub value_bytes: Option<u64>,
    /// The replicas that counted towards the quorum.
    pub replicas: Option<u8>,
    /// For a write, how many of those were fallbacks that stored a hint.
    pub fallbacks: Option<u8>,
    /// For a write, the durability that all counted replicas reached.
    pub durability: Option<Durability>,
    /// The stable error code.
    pub code: Option<&'static str>,
    /// The error message.
    pub error: Option<String>,
    /// For a read of a typed key: `counter`, `set`, `map`, or `string` if only its TTL merges.
    #[serde(rename = "type")]
    pub data_type: Option<&'static str>,
    /// For an update of a counter, set or map, whether it changed the key.
    pub written: Option<bool>,
}

impl TraceOutcome {
    /// The outcome of a get or put.
    pub fn of(trace: &Trace) -> Self {
        let base = Self { ok: trace.result.is_ok(), ..Self::default() };
        match &trace.result {
            Err(failure) => Self::failed(failure.code(), failure.to_string()),
            Ok(TracedAnswer::Got(got)) => {
                let values = || got.siblings.iter().filter_map(|sibling| sibling.value.as_ref());
                let collection = got.siblings.iter().find_map(Collection::of);
                let bytes = collection.map_or_else(|| values().map(Value::len).sum(), |held| held.bytes());
                let number = |length: usize| u32::try_from(length).unwrap_or(u32::MAX);
                Self {
                    found: Some(values().next().is_some()),
                    siblings: Some(number(got.siblings.len())),
                    deletions: Some(number(got.siblings.len() - values().count())),
                    value_bytes: Some(bytes as u64),
                    data_type: DataType::of(got).map(DataType::name),
                    replicas: Some(got.replicas),
                    ..base
                }
            }
            Ok(TracedAnswer::Written(written)) => Self {
                siblings: Some(written.siblings),
                replicas: Some(written.replicas),
                fallbacks: Some(written.fallbacks),
                durability: Some(written.durability),
                ..base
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
            Ok(Some(Err(OperationError::WrongType(held)))) => {
                Self { data_type: Some(held.name()), value_bytes: None, ..read(true, 0) }
            }
            Ok(Some(_)) => Self { fallbacks: Some(0), durability: Some(Durability::Synced), ..done },
        }
    }

    /// How an update of a counter, set or map ended.
    pub fn of_typed_update(trace: &UpdateTrace, problem: Option<&Problem>) -> Self {
        if let Some(problem) = problem {
            return Self::failed(problem.code, problem.error.clone());
        }
        let is_written = trace.result.as_ref().is_ok_and(|updated| updated.is_written);
        Self {
            ok: true,
            written: Some(is_written),
            replicas: is_written.then_some(trace.needed),
            ..Self::default()
        }
    }

    fn failed(code: &'static str, error: String) -> Self {
        Self { code: Some(code), error: Some(error), ..Self::default() }
    }

    /// A one-line summary.
    pub fn line(&self) -> String {
        if let Some(error) = &self.error {
            return format!("failed: {error}");
        }
        let siblings = u64::from(self.siblings.unwrap_or(0));
        let deletions = u64::from(self.deletions.unwrap_or(0));
        let replicas = count(self.replicas.unwrap_or(0).into(), "replica");
        match (self.found, self.durability) {
            _ if self.written == Some(true) => format!("written to {replicas}"),
            _ if self.written == Some(false) => "nothing to change".to_owned(),
            (Some(true), _) => {
                let values = self
                    .data_type
                    .map_or_else(|| count(siblings - deletions, "value"), |name| format!("a {name}"));
                let deleted = if deletions > 0 {
                    format!(" and {}", count(deletions, "tombstone"))
                } else {
                    String::new()
                };
                let bytes =
                    self.value_bytes.map_or_else(String::new, |bytes| format!(", {}", format_bytes(bytes)));
                format!("found: {values}{deleted}{bytes}, from {replicas}")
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

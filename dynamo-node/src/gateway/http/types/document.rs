//! The response body for reads of counters, sets and maps. A missing key is zero or empty.

use std::collections::BTreeMap;

use dynamo_types::key;
use dynamo_types::wire::client::Got;
use dynamo_types::wire::types::{Collection, DataType};
use dynamo_types::wire::update::{Contents, OperationError};
use serde::Serialize;
use serde_json::{Map, Value, json};

use super::{Kind, rejected};
use crate::gateway::http::Call;
use crate::gateway::http::render::{self, HttpResponse, Problem, bytes_json, response};

/// The JSON of a typed key.
#[derive(Debug, Serialize)]
pub(in crate::gateway::http) struct Document {
    #[serde(flatten)]
    content: Content,
    expires_ms: Option<u64>,
}

#[derive(Debug, Serialize)]
#[serde(tag = "type", rename_all = "lowercase")]
enum Content {
    /// Merging can take the sum beyond 64 bits.
    Counter {
        value: i128,
    },
    Set {
        members: Vec<Value>,
    },
    Map {
        fields: Map<String, Value>,
        /// JSON object keys must be text, so fields with binary names are sent as pairs.
        #[serde(skip_serializing_if = "Vec::is_empty")]
        binary_fields: Vec<[Value; 2]>,
    },
}

impl Document {
    pub(in crate::gateway::http) fn response(&self) -> HttpResponse {
        response("application/json", serde_json::to_string(self).expect("all names are strings") + "\n")
    }

    fn of(kind: Kind, contents: Contents) -> Result<Self, OperationError> {
        let expires_ms = contents.expires_ms();
        let content = match (kind, contents) {
            (Kind::Counter, Contents::Absent) => Content::Counter { value: 0 },
            (Kind::Counter, Contents::Value(text, _)) => Content::Counter { value: sum(&text)? },
            (Kind::Counter, Contents::Siblings(count)) => return Err(OperationError::Siblings(count)),
            (Kind::Set, Contents::Absent) => Content::Set { members: Vec::new() },
            (Kind::Set, Contents::Collection(Collection::Set(members), _)) => {
                Content::Set { members: members.iter().map(|member| bytes_json(member.as_bytes())).collect() }
            }
            (Kind::Map, Contents::Absent) => map(&BTreeMap::new()),
            (Kind::Map, Contents::Collection(Collection::Map(fields), _)) => map(&fields),
            (_, other) => {
                return Err(OperationError::WrongType(other.data_type().unwrap_or(DataType::String)));
            }
        };
        Ok(Self { content, expires_ms })
    }
}

/// Fails if the key is not of type `kind`. With `None`, it must hold bytes, which have no document.
pub(in crate::gateway::http) fn document(
    call: &Call,
    kind: Option<Kind>,
    got: &Got,
) -> Result<Option<Document>, Problem> {
    let document = match (kind, DataType::of(got)) {
        (Some(kind), _) => Document::of(kind, Contents::of(&got.siblings)).map(Some),
        (None, Some(held)) if held.is_collection() => Err(OperationError::WrongType(held)),
        (None, _) => Ok(None),
    };
    document.map_err(|error| rejected(call, error))
}

/// A key of any type in a bulk read. A collection is an error unless the client asked for it, and so expects it.
pub(in crate::gateway::http) fn line(call: &Call, got: &Got) -> Result<Value, Problem> {
    let kind = if call.query.collections { DataType::of(got).and_then(Kind::from_collection) } else { None };
    let document = document(call, kind, got).map_err(|mut problem| {
        problem.detail += ", or add ?collections";
        problem
    })?;
    Ok(document.map_or_else(
        || render::siblings_json(got),
        |document| render::merged(json!({ "context": got.context.to_string() }), json!(document)),
    ))
}

/// Parses a counter. As for an increment, "+1" and "01" are not integers.
fn sum(value: &key::Value) -> Result<i128, OperationError> {
    str::from_utf8(value.as_bytes())
        .ok()
        .and_then(|text| text.parse().ok().filter(|sum: &i128| sum.to_string() == text))
        .ok_or(OperationError::NotAnInteger)
}

fn map(all: &BTreeMap<key::Value, key::Value>) -> Content {
    let mut fields = Map::new();
    let mut binary_fields = Vec::new();
    for (field, value) in all {
        match [field, value].map(|bytes| bytes_json(bytes.as_bytes())) {
            [Value::String(field), value] => drop(fields.insert(field, value)),
            pair => binary_fields.push(pair),
        }
    }
    Content::Map { fields, binary_fields }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sum_beyond_64_bits_is_shown_in_full() {
        let document = Document::of(Kind::Counter, Contents::Value("-27670116110564327421".into(), Some(9)));
        assert_eq!(
            serde_json::to_string(&document.unwrap()).unwrap(),
            r#"{"type":"counter","value":-27670116110564327421,"expires_ms":9}"#
        );
    }
}

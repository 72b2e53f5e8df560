//! One sibling in an export record: its value, collection or tombstone, expiry, timestamp and coordinator. An import
//! restores the timestamp but not the coordinator.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use dynamo_types::key::Value;
use dynamo_types::map::ClusterMap;
use dynamo_types::wire::client::{RestoredAncestor, Sibling};
use dynamo_types::wire::conflict::Circumstances;
use dynamo_types::wire::types::{Collection, DataType};
use serde::{Deserialize, Serialize};

use super::ancestors::AncestorForm;
use super::collection::{self, FieldOut, FieldsIn};
use crate::text::JsonBytes;
use crate::units::finite_expiry;

/// Expiry times this close count as equal, to allow for clock skew.
const EXPIRY_TOLERANCE_MS: u64 = 60_000;

/// Bytes in the input: `"text"`, `{"utf8": "text"}` or `{"base64": "dGV4dA=="}`.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(untagged, expecting = "expected \"text\", {\"utf8\": \"text\"} or {\"base64\": \"dGV4dA==\"}")]
pub enum InputBytes {
    Plain(String),
    Bytes(JsonBytes),
}

impl InputBytes {
    pub fn into_bytes(self) -> Result<Vec<u8>, String> {
        match self {
            Self::Plain(text) | Self::Bytes(JsonBytes::Utf8(text)) => Ok(text.into_bytes()),
            Self::Bytes(JsonBytes::Base64(text)) => {
                STANDARD.decode(text).map_err(|error| format!("invalid base64: {error}"))
            }
        }
    }
}

/// One version of a key in an exported record.
#[derive(Debug, Default, Serialize)]
pub struct SiblingOut {
    /// Only for a set or a map.
    #[serde(rename = "type", skip_serializing_if = "Option::is_none")]
    data_type: Option<&'static str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    members: Option<Vec<JsonBytes>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    fields: Option<Vec<FieldOut>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    value: Option<JsonBytes>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    deleted: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    expires_ms: Option<u64>,
    written_ms: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    written_by: Option<String>,
    /// Only for a conflict with an ancestor, and in the undo file of `conflict resolve`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) conditions: Option<Conditions>,
}

/// How a sibling came about. Unlike the rest of a record, this may have fields that a reader does not know.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Conditions {
    #[serde(flatten)]
    circumstances: Circumstances,
    /// Those of all siblings. Only the first has them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) ancestors: Vec<AncestorForm>,
}

impl Conditions {
    pub(super) fn of(sibling: &Sibling) -> Self {
        Self { circumstances: sibling.circumstances, ancestors: Vec::new() }
    }
}

impl SiblingOut {
    /// Converts a sibling returned by a get.
    pub fn new(sibling: &Sibling, map: &ClusterMap) -> Self {
        let writer = if DataType::of_sibling(sibling).is_none() { sibling.dot.node } else { None };
        Self { written_by: writer.map(|node| map.name_of(node)), ..Self::without_writer(sibling) }
    }

    /// Also keeps the conditions of the write, so that an undo restores the cause of the conflict.
    pub fn saved(sibling: &Sibling, map: &ClusterMap) -> Self {
        Self { conditions: Some(Conditions::of(sibling)), ..Self::new(sibling, map) }
    }

    /// A value or a tombstone that is not written yet.
    pub fn planned(value: Option<&Value>, expires_ms: Option<u64>, written_ms: u64) -> Self {
        let value = value.map(|value| value.as_bytes().into());
        Self { deleted: value.is_none(), value, expires_ms, written_ms, ..Self::default() }
    }

    /// Omits the coordinator's name, which can become unknown while the value is unchanged.
    pub fn without_writer(sibling: &Sibling) -> Self {
        let data_type = DataType::of_sibling(sibling).filter(|held| held.is_collection());
        let held = Collection::of(sibling);
        Self {
            data_type: data_type.map(DataType::name),
            members: held.as_ref().and_then(collection::members),
            fields: held.as_ref().and_then(collection::fields),
            value: if data_type.is_none() {
                sibling.value.as_ref().map(|value| value.as_bytes().into())
            } else {
                None
            },
            deleted: sibling.value.is_none(),
            expires_ms: finite_expiry(sibling.expires_ms),
            written_ms: sibling.wall_ms,
            written_by: None,
            conditions: None,
        }
    }
}

/// One version of a key in the input, before validation.
#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SiblingIn {
    #[serde(rename = "type")]
    pub(super) data_type: Option<String>,
    pub(super) value: Option<InputBytes>,
    pub(super) members: Option<Vec<InputBytes>>,
    pub(super) fields: Option<FieldsIn>,
    #[serde(default)]
    pub(super) deleted: bool,
    pub(super) expires_ms: Option<u64>,
    pub(super) written_ms: Option<u64>,
    #[serde(rename = "written_by")]
    pub(super) _written_by: Option<String>,
    pub(super) conditions: Option<Conditions>,
}

/// A validated sibling to import.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ImportSibling {
    /// `None` for a collection or a tombstone.
    pub value: Option<Value>,
    /// A set or a map. It is the only version of its key.
    pub collection: Option<Collection>,
    /// The expiry as a Unix timestamp.
    pub expires_ms: Option<u64>,
    /// When it was first written, if the input says so.
    pub written_ms: Option<u64>,
    /// The conditions of that write, if the input has them.
    pub conditions: Option<Circumstances>,
    /// The ancestor that it shares with other siblings.
    pub ancestor: Option<Box<RestoredAncestor>>,
}

impl SiblingIn {
    /// Validates the combination of fields.
    pub fn validate(self) -> Result<ImportSibling, String> {
        let collection = collection::read(self.data_type.as_deref(), self.members, self.fields)?;
        let value = match (self.value, self.deleted) {
            (None, false) if collection.is_some() => None,
            _ if collection.is_some() => {
                return Err("a set or a map cannot have `value` or `deleted`".to_owned());
            }
            (Some(value), false) => Some(Value::from(value.into_bytes()?)),
            (None, true) => None,
            (Some(_), true) => return Err("a sibling must have `value` or `deleted`, not both".to_owned()),
            (None, false) => return Err("a sibling is missing its `value`".to_owned()),
        };
        let Self { expires_ms, written_ms, conditions, .. } = self;
        let conditions = conditions.map(|conditions| conditions.circumstances);
        Ok(ImportSibling { value, collection, expires_ms, written_ms, conditions, ancestor: None })
    }
}

impl ImportSibling {
    /// Whether `found` has the same contents and expiry.
    pub fn is(&self, found: &Sibling) -> bool {
        let same_expiry = match (finite_expiry(self.expires_ms), finite_expiry(found.expires_ms)) {
            (None, None) => true,
            (Some(wanted), Some(found)) => wanted.abs_diff(found) <= EXPIRY_TOLERANCE_MS,
            _ => false,
        };
        same_expiry
            && if DataType::of_sibling(found).is_some_and(DataType::is_collection) {
                self.collection.is_some() && self.collection == Collection::of(found)
            } else {
                self.collection.is_none() && self.value == found.value
            }
    }

    /// Whether it is a tombstone.
    pub fn is_deletion(&self) -> bool {
        self.value.is_none() && self.collection.is_none()
    }

    /// Whether this version is the original write or a restored copy, rather than a later write of the same bytes.
    pub fn is_original(&self, found: &Sibling) -> bool {
        self.is(found) && self.written_ms.is_some_and(|written_ms| found.wall_ms <= written_ms)
    }

    pub fn has_expired(&self, now_ms: u64) -> bool {
        self.expires_ms.is_some_and(|expires_ms| expires_ms <= now_ms)
    }

    /// The size of the value or collection.
    pub fn bytes(&self) -> u64 {
        (self.value.as_ref().map_or(0, Value::len) + self.collection.as_ref().map_or(0, Collection::bytes))
            as u64
    }
}

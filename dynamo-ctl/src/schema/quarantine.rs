//! The output schema of a quarantined record.

use dynamo_types::map::ClusterMap;
use dynamo_types::wire::repair::{Quarantined, QuarantinedValue};
use serde::Serialize;

use crate::dump::collection::{self, FieldOut, noun};
use crate::output::{Column, Item, cell};
use crate::text::{JsonBytes, preview};
use crate::units::{count, finite_expiry, format_bytes, format_timestamp};

/// A record that a node has quarantined.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct QuarantinedForm {
    pub node: String,
    pub bucket: String,
    pub key: JsonBytes,
    pub quarantined: String,
    pub bytes: u64,
    /// Whether the record is corrupt and cannot be decoded.
    pub damaged: bool,
    /// Empty for a set or a map.
    pub values: Vec<ValueForm>,
    pub members: Option<Vec<JsonBytes>>,
    pub fields: Option<Vec<FieldOut>>,
    #[serde(skip)]
    name: String,
    #[serde(skip)]
    preview: String,
}

/// One value of a quarantined record.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct ValueForm {
    /// Null for a tombstone.
    pub value: Option<JsonBytes>,
    /// When it was written.
    pub written: String,
    /// The expiry as a Unix timestamp. Null if the value does not expire.
    pub expires_ms: Option<u64>,
}

impl QuarantinedForm {
    pub fn new(node: &str, record: &Quarantined, map: &ClusterMap) -> Self {
        let value = |one: &QuarantinedValue| ValueForm {
            value: one.value.as_ref().map(|value| value.as_bytes().into()),
            written: format_timestamp(one.wall_ms),
            expires_ms: finite_expiry(one.expires_ms),
        };
        let previews = record.values.iter().map(|one| {
            one.value.as_ref().map_or_else(|| "(deleted)".to_owned(), |value| preview(value.as_bytes(), 40))
        });
        let held = record.collection().map(|(collection, _)| collection);
        let damaged = record.values.is_empty();
        Self {
            node: node.to_owned(),
            bucket: super::conflict::bucket_label(map, record.bucket),
            key: record.key.as_bytes().into(),
            quarantined: format_timestamp(record.at_ms),
            bytes: record.bytes,
            damaged,
            values: if held.is_none() { record.values.iter().map(value).collect() } else { Vec::new() },
            members: held.as_ref().and_then(collection::members),
            fields: held.as_ref().and_then(collection::fields),
            name: preview(record.key.as_bytes(), 80),
            preview: match &held {
                _ if damaged => "(corrupt)".to_owned(),
                Some(held) => {
                    format!("({}, {})", held.data_type(), count(held.len() as u64, noun(held.data_type())))
                }
                None => previews.collect::<Vec<_>>().join(" | "),
            },
        }
    }
}

impl Item for QuarantinedForm {
    const KIND: &str = "quarantined";
    const COLUMNS: &[Column<Self>] = &[
        Column::new("NODE", |row| cell(&row.node)),
        Column::new("BUCKET", |row| cell(&row.bucket)),
        Column::new("KEY", |row| cell(&row.name)),
        Column::new("QUARANTINED", |row: &Self| cell(&row.quarantined)),
        Column::new("BYTES", |row| cell(format_bytes(row.bytes))),
        Column::new("VALUES", |row| cell(&row.preview).bad_if(row.damaged)),
    ];

    fn name(&self) -> String {
        self.name.clone()
    }
}

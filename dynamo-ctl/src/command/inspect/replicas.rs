//! One line for each replica of an inspected key.

use dynamo_client::DataType;
use dynamo_types::wire::inspect::{Replica, Stored};
use dynamo_types::wire::update::Contents;

use crate::dump::collection::noun;
use crate::output::fitted;
use crate::prelude::*;
use crate::schema::clock::ClockEntryForm;
use crate::units::finite_expiry;

/// One node's response.
#[derive(Debug, Serialize)]
pub(super) struct ReplicaRow {
    node: String,
    owner: bool,
    /// `current`, `behind` or `unreachable`.
    state: &'static str,
    error: Option<String>,
    stored: Option<StoredRecord>,
}

/// One stored record, as a read would see it.
#[derive(Debug, Serialize)]
pub(super) struct StoredRecord {
    /// Null if the record has no value.
    #[serde(rename = "type")]
    data_type: Option<&'static str>,
    /// A counter's value.
    value: Option<String>,
    /// The number of entries in a set or a map.
    count: Option<usize>,
    expires_ms: Option<u64>,
    /// The write that last changed the TTL of a typed key.
    ttl_set_by: Option<ClockEntryForm>,
    /// The size of the record, with its metadata.
    bytes: u64,
    clock: Vec<ClockEntryForm>,
    #[serde(skip)]
    pub(super) holds: String,
}

pub(super) fn has_record(stored: &Stored) -> bool {
    !stored.clock.is_empty() || !stored.base.is_empty() || !stored.entries.is_empty()
}

impl ReplicaRow {
    pub(super) fn new(replica: &Replica, map: &ClusterMap) -> Self {
        Self {
            node: map.name_of(replica.node),
            owner: replica.is_owner,
            state: match replica.stored {
                Err(_) => "unreachable",
                Ok(_) if replica.is_current => "current",
                Ok(_) => "behind",
            },
            error: replica.stored.as_ref().err().cloned(),
            stored: replica.stored.as_ref().ok().map(|stored| StoredRecord::new(stored, map)),
        }
    }
}

impl StoredRecord {
    pub(super) fn new(stored: &Stored, map: &ClusterMap) -> Self {
        let mut value = None;
        let mut entries = None;
        let holds = match &stored.contents {
            Contents::Collection(collection, _) => {
                entries = Some(collection.len());
                let data_type = collection.data_type();
                format!("{data_type}, {}", count(collection.len() as u64, noun(data_type)))
            }
            Contents::Value(sum, _) if stored.data_type == Some(DataType::Counter) => {
                format!("counter, {}", value.insert(preview(sum.as_bytes(), 48)))
            }
            Contents::Value(text, _) => format!("string, {}", format_bytes(text.len() as u64)),
            Contents::Siblings(siblings) => count(*siblings as u64, "sibling"),
            _ if has_record(stored) => "deleted or expired".to_owned(),
            _ => "nothing".to_owned(),
        };
        Self {
            data_type: stored.data_type.map(DataType::name),
            value,
            count: entries,
            expires_ms: finite_expiry(stored.contents.expires_ms()),
            ttl_set_by: stored.ttl.as_ref().map(|change| ClockEntryForm::of(&change.dot, map)),
            bytes: stored.bytes,
            clock: stored.clock.iter().map(|entry| ClockEntryForm::of(entry, map)).collect(),
            holds,
        }
    }

    /// Describes the expiry time and the node that set it.
    pub(super) fn expiry(&self) -> Option<String> {
        let by = self.ttl_set_by.as_ref().and_then(|dot| dot.node.as_ref());
        let by = by.map_or_else(String::new, |node| format!(", set by {node}"));
        Some(format!("expires at {}{by}", format_timestamp(self.expires_ms?)))
    }
}

pub(super) fn table(replicas: &[ReplicaRow]) -> Vec<String> {
    let row = |replica: &ReplicaRow| {
        let role = if replica.owner { "owner" } else { "fallback" };
        let mut row = vec![replica.node.clone(), role.to_owned(), replica.state.to_owned()];
        if let Some(stored) = &replica.stored {
            let left = |expires_ms: u64| format_duration(expires_ms.saturating_sub(now_ms()));
            let ttl = stored.expires_ms.map_or_else(|| "-".to_owned(), left);
            row.extend([stored.holds.clone(), format_bytes(stored.bytes), ttl]);
        }
        row
    };
    let heading = ["REPLICA", "ROLE", "STATE", "HOLDS", "SIZE", "TTL"].map(str::to_owned).to_vec();
    fitted(&std::iter::once(heading).chain(replicas.iter().map(row)).collect::<Vec<_>>())
}

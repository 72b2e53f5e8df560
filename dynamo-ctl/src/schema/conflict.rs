//! A key with siblings, as reported by the nodes' conflict indexes.

use dynamo_ops::KnownConflict;
use dynamo_types::id::{BucketId, NodeId};
use dynamo_types::map::ClusterMap;
use dynamo_types::wire::conflict::Cause;
use serde::Serialize;

use crate::output::{Column, Item, cell};
use crate::text::{JsonBytes, KeyEncoding, preview};
use crate::units::{format_bytes, format_duration, format_timestamp};

/// Longest key that a table shows.
const KEY_SHOWN_MAX: usize = 60;

/// A key that has siblings.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct ConflictForm {
    /// The bucket's name, or its id if it was deleted.
    pub bucket: String,
    pub key: JsonBytes,
    /// The number of siblings, including tombstones.
    pub siblings: u32,
    /// The number of tombstones.
    pub deletions: u32,
    /// The total size of the values.
    pub value_bytes: u64,
    /// When the conflict began.
    pub since: String,
    /// `since` as a Unix timestamp.
    pub since_ms: u64,
    /// When the newest sibling was written.
    pub newest: String,
    /// `newest` as a Unix timestamp.
    pub newest_ms: u64,
    /// The cause, inferred from the siblings.
    pub cause: Cause,
    /// The nodes that report the conflict.
    pub nodes: Vec<String>,
    /// How many nodes own the key.
    pub owners: usize,
    /// Whether all their reports are identical.
    pub is_agreed: bool,
    /// The key in the requested encoding.
    #[serde(skip)]
    pub written: Vec<u8>,
    /// The age of the conflict.
    #[serde(skip)]
    pub age_ms: u64,
}

impl ConflictForm {
    /// The node indices in `known` refer to `asked`, the nodes in query order.
    pub fn new(
        known: &KnownConflict,
        map: &ClusterMap,
        asked: &[NodeId],
        encoding: KeyEncoding,
        now_ms: u64,
    ) -> Self {
        let note = known.note;
        let nodes = known.known.iter().filter_map(|(number, _)| asked.get(*number));
        let mut nodes: Vec<String> = nodes.map(|node| map.name_of(*node)).collect();
        nodes.sort_unstable();
        Self {
            bucket: bucket_label(map, known.bucket),
            key: known.key.as_bytes().into(),
            siblings: note.siblings,
            deletions: note.tombstones,
            value_bytes: note.bytes,
            since: format_timestamp(note.since_ms),
            since_ms: note.since_ms,
            newest: format_timestamp(note.newest_ms),
            newest_ms: note.newest_ms,
            cause: note.cause,
            nodes,
            owners: map.owners_of(known.token).len(),
            is_agreed: known.known.iter().all(|(_, reported)| *reported == note),
            written: encoding.encode(known.key.as_bytes()),
            age_ms: now_ms.saturating_sub(note.since_ms),
        }
    }
}

/// The bucket's name, or its id if it was deleted.
pub fn bucket_label(map: &ClusterMap, bucket: BucketId) -> String {
    map.buckets.get(&bucket).map_or_else(|| bucket.to_string(), |known| known.name.to_string())
}

pub fn describe_cause(cause: Cause) -> &'static str {
    match cause {
        Cause::TruncatedClock => "truncated clock",
        Cause::Split => "partition or outage",
        Cause::NoContext => "no context",
        Cause::ConcurrentClients => "concurrent clients",
    }
}

impl Item for ConflictForm {
    const KIND: &str = "conflict";
    const COLUMNS: &[Column<Self>] = &[
        Column::new("BUCKET", |row| cell(&row.bucket)),
        Column::new("KEY", |row| cell(preview(&row.written, KEY_SHOWN_MAX))),
        Column::new("SIBLINGS", |row| cell(row.siblings)),
        Column::new("AGE", |row| cell(format_duration(row.age_ms))),
        Column::new("CAUSE", |row| cell(describe_cause(row.cause))),
        Column::new("BYTES", |row| cell(format_bytes(row.value_bytes))),
        Column::new("REPLICAS", |row| {
            cell(format!("{}/{}", row.nodes.len(), row.owners)).warning_if(row.nodes.len() < row.owners)
        }),
        Column::wide("TOMBSTONES", |row| cell(row.deletions)),
        Column::wide("SINCE", |row| cell(&row.since)),
        Column::wide("NEWEST", |row| cell(&row.newest)),
        Column::wide("IN SYNC", |row| cell(if row.is_agreed { "yes" } else { "no" })),
        Column::wide("NODES", |row| cell(row.nodes.join(","))),
    ];

    fn name(&self) -> String {
        String::from_utf8_lossy(&self.written).into_owned()
    }
}

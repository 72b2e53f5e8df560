//! A key with siblings, as reported by the nodes' conflict indexes.

use dynamo_client::KnownConflict;
use serde::Serialize;
use shared::id::{BucketId, NodeId};
use shared::map::ClusterMap;
use shared::wire::conflict::Cause;

use crate::output::{Column, Item, cell};
use crate::text::{JsonBytes, KeyEncoding, preview};
use crate::units::{bytes_for_people, duration_for_people, moment};

/// Longest key that a table shows.
const KEY_SHOWN_MAX: usize = 60;

/// A key that has siblings.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct ConflictForm {
    /// Its bucket; its id where it has no name any more.
    pub bucket: String,
    /// Which.
    pub key: JsonBytes,
    /// How many siblings it has, deletions included.
    pub siblings: u32,
    /// How many of them are deletions.
    pub deletions: u32,
    /// How many bytes their values have together.
    pub value_bytes: u64,
    /// Since when it has siblings.
    pub since: String,
    /// The same in milliseconds since 1970.
    pub since_ms: u64,
    /// When the newest was written.
    pub newest: String,
    /// The same in milliseconds since 1970.
    pub newest_ms: u64,
    /// Why, as far as the siblings tell.
    pub cause: Cause,
    /// The nodes that know of it.
    pub nodes: Vec<String>,
    /// How many nodes own the key.
    pub owners: usize,
    /// Whether those that know of it say the same of it.
    pub is_agreed: bool,
    /// The key as it was asked to be written.
    #[serde(skip)]
    pub written: Vec<u8>,
    /// For how long it has had siblings.
    #[serde(skip)]
    pub age_ms: u64,
}

impl ConflictForm {
    /// What is known of it, by nodes in the order in which they were asked.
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
            bucket: bucket_for_people(map, known.bucket),
            key: known.key.as_bytes().into(),
            siblings: note.siblings,
            deletions: note.tombstones,
            value_bytes: note.bytes,
            since: moment(note.since_ms),
            since_ms: note.since_ms,
            newest: moment(note.newest_ms),
            newest_ms: note.newest_ms,
            cause: note.cause,
            nodes,
            owners: map.owners_of(known.token).len(),
            is_agreed: known.known.iter().all(|(_, said)| *said == note),
            written: encoding.encode(known.key.as_bytes()),
            age_ms: now_ms.saturating_sub(note.since_ms),
        }
    }
}

/// What a bucket is called, or its id where it is there no more.
pub fn bucket_for_people(map: &ClusterMap, bucket: BucketId) -> String {
    map.buckets.get(&bucket).map_or_else(|| bucket.to_string(), |known| known.name.to_string())
}

/// Why a key has siblings, in words.
pub fn cause_for_people(cause: Cause) -> &'static str {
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
        Column::<Self>::new("AGE", |row| cell(duration_for_people(row.age_ms))).formerly("FOR"),
        Column::new("CAUSE", |row| cell(cause_for_people(row.cause))),
        Column::new("BYTES", |row| cell(bytes_for_people(row.value_bytes))),
        Column::<Self>::new("REPLICAS", |row| {
            cell(format!("{}/{}", row.nodes.len(), row.owners)).warning_if(row.nodes.len() < row.owners)
        })
        .formerly("KNOWN"),
        Column::<Self>::wide("TOMBSTONES", |row| cell(row.deletions)).formerly("DELETIONS"),
        Column::wide("SINCE", |row| cell(&row.since)),
        Column::wide("NEWEST", |row| cell(&row.newest)),
        Column::<Self>::wide("IN SYNC", |row| cell(if row.is_agreed { "yes" } else { "no" }))
            .formerly("AGREED"),
        Column::wide("NODES", |row| cell(row.nodes.join(","))),
    ];

    fn name(&self) -> String {
        String::from_utf8_lossy(&self.written).into_owned()
    }
}

//! Paginates the conflict index and the quarantine.
//!
//! Work per page is bounded whatever the filter, so an empty page can still have a continuation.

use dynamo_types::error::Failure;
use dynamo_types::id::BucketId;
use dynamo_types::key::{Key, VALUE_BYTES_MAX};
use dynamo_types::wire::conflict::{
    CONFLICTS_PAGE_MAX, Conflict, ConflictNote, ConflictsAsked, ConflictsPage,
};
use dynamo_types::wire::repair::{QuarantinePage, Quarantined, QuarantinedValue};
use dynamo_types::wire::types::DataType;

use crate::context::Context;
use crate::record::row::Row;
use crate::record::{Record, Sibling};
use crate::store::{QuarantineEntry, StoreQuery};
use crate::time::Timestamp;
use crate::view::View;

/// The maximum number of index entries that one page scans.
const SCANNED_MAX: usize = 4 * CONFLICTS_PAGE_MAX as usize;

/// The maximum number of quarantined records in a page.
const QUARANTINE_MAX: u32 = 64;

pub(super) fn conflicts_query(
    cx: &Context<'_>,
    view: View<'_>,
    query: &ConflictsAsked,
) -> Result<StoreQuery, Failure> {
    if query.bucket.is_some_and(|bucket| !view.state().buckets.contains_key(&bucket)) {
        return Err(Failure::UnknownBucket);
    }
    // Writes wait during the scan, so keep it short unless a filter may skip many entries.
    let has_filter =
        ConflictsAsked { after: None, limit: CONFLICTS_PAGE_MAX, ..query.clone() } != ConflictsAsked::all();
    let limit = if has_filter { SCANNED_MAX } else { 2 * page_size(query) };
    Ok(StoreQuery::Conflicts { after: query.after.clone().map(row), limit, wall: cx.cluster_time })
}

fn page_size(query: &ConflictsAsked) -> usize {
    query.limit.clamp(1, CONFLICTS_PAGE_MAX) as usize
}

pub(super) fn quarantine_query(after: Option<(BucketId, Key)>, limit: u32) -> StoreQuery {
    StoreQuery::Quarantined { after: after.map(row), limit: limit.clamp(1, QUARANTINE_MAX) as usize }
}

/// The scanned rows that match the filter, up to the page size.
pub(super) fn conflicts_page(
    cx: &Context<'_>,
    view: View<'_>,
    query: &ConflictsAsked,
    rows: Vec<(Row, ConflictNote)>,
    next: Option<&Row>,
) -> ConflictsPage {
    let state = view.state();
    let me = cx.me.node;
    let is_served = |row: &Row| {
        // Skip deleted buckets, and old copies: the current owners report those keys.
        state.buckets.contains_key(&row.bucket()) && view.placed(row).readers().contains(&me)
    };
    let mut page = ConflictsPage {
        conflicts: Vec::new(),
        next: next.map(bucket_and_key),
        uncompared: view.members.replicas.served() - view.members.replicas.caught_up(),
        is_masked: false,
    };
    let mut rows = rows.into_iter().peekable();
    while let Some((row, note)) = rows.next() {
        if !is_served(&row) || !matches_filter(query, &row, &note) {
            continue;
        }
        let (bucket, key) = bucket_and_key(&row);
        page.conflicts.push(Conflict { bucket, key: key.clone(), note });
        if page.conflicts.len() >= page_size(query) {
            let more = rows.peek().is_some() || page.next.is_some();
            page.next = more.then_some((bucket, key));
            break;
        }
    }
    page
}

fn matches_filter(query: &ConflictsAsked, row: &Row, note: &ConflictNote) -> bool {
    query.bucket.is_none_or(|bucket| row.bucket() == bucket)
        && row.key().as_bytes().starts_with(&query.prefix)
        && note.siblings >= query.siblings_min
        && query.since_ms.is_none_or(|since_ms| note.since_ms >= since_ms)
        && query.until_ms.is_none_or(|until_ms| note.since_ms <= until_ms)
}

/// As many records as fit in a message, and at least one.
pub(super) fn quarantine_page(rows: Vec<(Row, QuarantineEntry)>, next: Option<&Row>) -> QuarantinePage {
    let mut page = QuarantinePage { records: Vec::new(), next: next.map(bucket_and_key) };
    let mut bytes = 0;
    for (row, entry) in rows {
        bytes += entry.bytes;
        if bytes > VALUE_BYTES_MAX as u64
            && let Some(last) = page.records.last()
        {
            page.next = Some((last.bucket, last.key.clone()));
            break;
        }
        let (bucket, key) = bucket_and_key(&row);
        page.records.push(Quarantined {
            bucket,
            key,
            at_ms: entry.at.0,
            values: entry.record.as_ref().map_or_else(Vec::new, |record| values_of(record, entry.at)),
            bytes: entry.bytes,
        });
    }
    page
}

/// Never empty, which would mean that the record is corrupt.
fn values_of(record: &Record, wall: Timestamp) -> Vec<QuarantinedValue> {
    let record = record.at(wall);
    let Some(typed) = record.synthetic_sibling(wall) else {
        let deletion = QuarantinedValue { value: None, wall_ms: wall.0, expires_ms: None };
        return if record.siblings.is_empty() {
            vec![deletion]
        } else {
            record.siblings.values().map(value_of).collect()
        };
    };
    let data_type = DataType::of_sibling(&typed);
    let value = QuarantinedValue { value: typed.value, wall_ms: typed.wall_ms, expires_ms: typed.expires_ms };
    match data_type.filter(|data_type| data_type.is_collection()) {
        Some(data_type) => QuarantinedValue::of_collection(data_type, value),
        None => vec![value],
    }
}

fn value_of(sibling: &Sibling) -> QuarantinedValue {
    QuarantinedValue {
        value: sibling.content.value().cloned(),
        wall_ms: sibling.stamp.wall.0,
        expires_ms: sibling.expires.map(|expires| expires.0),
    }
}

fn row((bucket, key): (BucketId, Key)) -> Row {
    Row::new(bucket, key)
}

fn bucket_and_key(row: &Row) -> (BucketId, Key) {
    (row.bucket(), row.key().clone())
}

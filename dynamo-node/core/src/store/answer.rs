//! Executes read-only queries against a store.

use std::sync::Arc;

use dynamo_types::id::NodeId;
use dynamo_types::key::VALUE_BYTES_MAX;
use dynamo_types::token::{PartitionId, Partitions};

use super::change::{leaf_of, short_leaf};
use super::found::{Found, Hint, Purgeable};
use super::op::Purged;
use super::page;
use super::query::{GARBAGE_SCAN_FACTOR, StoreQuery};
use super::scan;
use super::span::Span;
use super::types::{QuarantineEntry, TokenRange};
use super::verify::verify_page;
use super::view::{Corrupt, HintBody, StoreView, held, with_hints};
use crate::record::row::Row;
use crate::record::{Garbage, Record, RecordHash};
use crate::time::Timestamp;

pub fn answer(query: &StoreQuery, store: &impl StoreView) -> Result<Found, Corrupt> {
    Ok(match query {
        StoreQuery::Held { row, partition } => {
            // Read the epoch first: a record's epoch may be too old, but never too new.
            let purge_epoch = store.epoch(*partition).raised;
            Found::Held {
                record: held(store, row)?,
                hash: None,
                leaf: leaf_without_hints(store, row),
                purge_epoch,
            }
        }
        StoreQuery::HeldUnless { row, partition, known, known_leaf } => {
            held_unless(store, row, *partition, *known, *known_leaf)?
        }
        StoreQuery::HeldMany { rows, partition, limit } => {
            let purge_epoch = store.epoch(*partition).raised;
            let (records, damaged) = held_many(store, rows, *limit);
            Found::HeldMany { records, damaged, purge_epoch }
        }
        StoreQuery::Scan { ranges, limit } => Found::Scanned(scan::objects(store, ranges, *limit)?),
        StoreQuery::ScanKeys { ranges, limit, filter, with_records } => {
            Found::Scanned(scan::keys(store, ranges, *limit, filter, with_records)?)
        }
        StoreQuery::ScanHints { range, partitions, limit } => {
            Found::Scanned(scan::hints(store, *range, *partitions, *limit)?)
        }
        StoreQuery::ScanHeld { range, partitions, limit } => {
            Found::Scanned(scan::held(store, *range, *partitions, *limit)?)
        }
        StoreQuery::Hints { owner, after, limit, partitions } => {
            Found::Hints(hints(store, *owner, after.as_ref(), *limit, *partitions)?)
        }
        StoreQuery::HintedOwners => Found::HintedOwners(store.hinted_owners()),
        StoreQuery::Roots { partitions } => {
            let read = |&(partition, arc): &(PartitionId, TokenRange)| {
                let purge_epoch = store.epoch(partition).raised;
                (store.sum(Span::of(arc)), purge_epoch)
            };
            Found::Roots(partitions.iter().map(read).collect())
        }
        StoreQuery::Counts { buckets, partitions } => Found::Counts(
            partitions.iter().map(|&(partition, arc)| store.count(buckets, partition, arc)).collect(),
        ),
        StoreQuery::Sums { spans } => Found::Sums(spans.iter().map(|&span| store.sum(span)).collect()),
        StoreQuery::Leaves { spans } => {
            let leaves = spans.iter().flat_map(|span| span.first..=span.last());
            Found::Leaves(leaves.filter_map(|leaf| Some((leaf, short_leaf(store.leaf(leaf))?))).collect())
        }
        StoreQuery::Listed { spans, after, limit } => listed(store, spans, after.as_ref(), *limit)?,
        StoreQuery::Page { partition, read } => Found::Page(Box::new(page::read(store, *partition, read)?)),
        StoreQuery::Lacking { rows } => Found::Lacking(lacking(store, rows)?),
        StoreQuery::Hashes { arc, after, limit } => {
            let rows = store.hashes(arc.first, arc.last, after.as_ref(), *limit)?;
            let next = continuation(&rows, *limit);
            Found::Hashes { rows, next }
        }
        StoreQuery::Verify { arc, after, limit } => verify_page(store, *arc, after.as_ref(), *limit)?,
        StoreQuery::Conflicts { after, limit, wall } => {
            let mut rows = store.conflicts(after.as_ref(), *limit)?;
            let next = continuation(&rows, *limit);
            rows.retain(|(row, _)| is_read_as_conflict(store, row, *wall));
            Found::Conflicts { rows, next }
        }
        StoreQuery::Garbage { partition, arc, after, limit, wall } => {
            let epoch = store.epoch(*partition).raised;
            let (rows, next) = garbage(store, *arc, after.as_ref(), *limit, *wall, epoch)?;
            Found::Garbage { rows, next }
        }
        StoreQuery::Agreed { partition, rows, wall } => {
            let epoch = store.epoch(*partition);
            let agreed = |(row, hash): &(Row, RecordHash)| {
                let record = store.object(row).ok().flatten()?;
                let what = purgeable(&record, *wall, epoch.raised)?;
                (what.hash_in(store, row, &record) == *hash).then(|| (row.clone(), what))
            };
            Found::Agreed { rows: rows.iter().filter_map(agreed).collect(), epoch }
        }
        StoreQuery::Epochs { partitions } => {
            Found::Epochs(partitions.iter().map(|&partition| store.epoch(partition)).collect())
        }
        StoreQuery::KnownQuarantined { arc, after, limit } => {
            let examined = store.quarantined(after.as_ref(), *limit)?;
            let next = continuation(&examined, *limit);
            let within = examined.into_iter().filter(|(row, _)| arc.contains(row.token()));
            let rows = within.filter(|(row, quarantined)| is_known(store, row, quarantined));
            Found::KnownQuarantined { rows: rows.map(|(row, _)| row).collect(), next }
        }
        StoreQuery::Quarantined { after, limit } => {
            let rows = store.quarantined(after.as_ref(), *limit)?;
            let next = continuation(&rows, *limit);
            Found::Quarantined { rows, next }
        }
    })
}

fn held_unless(
    store: &impl StoreView,
    row: &Row,
    partition: PartitionId,
    known: RecordHash,
    known_leaf: Option<u64>,
) -> Result<Found, Corrupt> {
    let purge_epoch = store.epoch(partition).raised;
    if known_leaf.is_some() && leaf_without_hints(store, row) == known_leaf {
        return Ok(Found::Same { purge_epoch });
    }
    let object = store.object(row)?;
    // The store already knows the hash of a row that it has just read.
    let is_same = object.as_ref().is_some_and(|object| store.fingerprint(row, object).0 == known);
    let record = with_hints(store, row, object.clone())?;
    let is_all = record.as_ref().zip(object.as_ref()).is_some_and(|(all, one)| Arc::ptr_eq(all, one));
    if is_same && is_all {
        return Ok(Found::Same { purge_epoch });
    }
    Ok(Found::Held { record, hash: None, leaf: None, purge_epoch })
}

/// The row's leaf, if that covers all that the store holds for it. No write of the row runs beside this query.
fn leaf_without_hints(store: &impl StoreView, row: &Row) -> Option<u64> {
    let leaf = short_leaf(store.leaf(leaf_of(row.token())))?;
    store.hinted_owners().is_empty().then_some(leaf)
}

/// Whether the live record has seen every write of a quarantined one.
fn is_known(store: &impl StoreView, row: &Row, quarantined: &QuarantineEntry) -> bool {
    let Some(record) = &quarantined.record else { return false };
    let Ok(Some(held)) = store.object(row) else { return false };
    record.dots().all(|dot| held.clock.contains(dot))
}

/// Whether an indexed conflict still has more than one unexpired sibling. The record is read only if the
/// garbage index allows for an expiry. An unreadable record stays listed.
fn is_read_as_conflict(store: &impl StoreView, row: &Row, wall: Timestamp) -> bool {
    let has_expired = match store.garbage_of(row) {
        Ok(Some(Garbage::Dead { from } | Garbage::Expired { from })) => from <= wall,
        Ok(Some(Garbage::Clock)) => true,
        Ok(None) | Err(_) => false,
    };
    if !has_expired {
        return true;
    }
    let Ok(Some(record)) = store.object(row) else { return true };
    record.siblings.values().filter(|sibling| !sibling.is_expired(wall)).count() > 1
}

/// The part of a record that may be purged at `wall`, in this purge epoch.
fn purgeable(record: &Record, wall: Timestamp, epoch: u64) -> Option<Purged> {
    let garbage = record.garbage()?;
    // Pins go first, because an owner with a slow clock would not agree that the record has expired.
    if garbage == Garbage::Clock && !record.pins.is_empty() {
        return Some(Purged::Pins(record.pins.next_floor(epoch)));
    }
    if record.is_purgeable(wall) {
        return Some(Purged::Record);
    }
    match garbage {
        Garbage::Dead { .. } => None,
        Garbage::Clock => Some(Purged::Entries(record.spare_entries().collect())),
        Garbage::Expired { .. } if record.active_typed().is_some() => {
            record.is_expiry_due(wall).then_some(Purged::Expiry)
        }
        Garbage::Expired { from } => (from <= wall).then(|| Purged::Siblings(record.expired(wall))),
    }
}

/// A page of hints ends with the one that reaches this size, so that it does not block other traffic for
/// long.
const HINTS_BYTES_MAX: usize = 4 << 20;

fn garbage(
    store: &impl StoreView,
    arc: TokenRange,
    after: Option<&Row>,
    limit: usize,
    wall: Timestamp,
    epoch: u64,
) -> Result<(Vec<Purgeable>, Option<Row>), Corrupt> {
    let scan_limit = limit.saturating_mul(GARBAGE_SCAN_FACTOR);
    let entries = store.garbage(arc.first, arc.last, after, scan_limit)?;
    let mut next = continuation(&entries, scan_limit);
    let mut found = Vec::new();
    for (row, garbage) in entries {
        if found.len() >= limit {
            next = found.last().map(|last: &Purgeable| last.row.clone());
            break;
        }
        if matches!(garbage, Garbage::Dead { from } | Garbage::Expired { from } if from > wall) {
            continue;
        }
        // Skip a corrupt row until it is repaired, so that it does not block the others.
        let Ok(Some(record)) = store.object(&row) else { continue };
        if let Some(what) = purgeable(&record, wall, epoch) {
            let hash = what.hash_in(store, &row, &record);
            found.push(Purgeable { row, hash, what, is_pending: record.is_pending() });
        }
    }
    Ok((found, next))
}

type Objects = Vec<(Row, Arc<Record>)>;

/// Reads as many rows as fit in one message, and at least one. The requester asks again for the rest. Corrupt
/// rows are returned separately, so that they do not block the others.
fn held_many(store: &impl StoreView, rows: &[Row], limit: usize) -> (Objects, Vec<Row>) {
    let mut found: Objects = Vec::new();
    let mut damaged: Vec<Row> = Vec::new();
    let mut bytes = 0;
    for row in rows {
        let record = match held(store, row) {
            Ok(Some(record)) => record,
            Ok(None) => continue,
            Err(_) => {
                damaged.push(row.clone());
                continue;
            }
        };
        bytes += record.payload_bytes();
        if (bytes > VALUE_BYTES_MAX || found.len() >= limit) && !found.is_empty() {
            break;
        }
        found.push((row.clone(), record));
    }
    (found, damaged)
}

/// Reads a page of hints. A mark resolves to the current object. An unreadable hint yields `None`, so that it
/// does not block the others.
fn hints(
    store: &impl StoreView,
    owner: NodeId,
    after: Option<&Row>,
    limit: usize,
    partitions: Partitions,
) -> Result<Vec<Hint>, Corrupt> {
    let mut found: Vec<Hint> = Vec::new();
    let mut bytes = 0;
    let mut after = after.cloned();
    while found.len() < limit && bytes < HINTS_BYTES_MAX {
        // Estimate how many fit from the average size so far, and at most double the page with each read.
        let each = bytes.checked_div(found.len()).unwrap_or_default().max(1);
        let most = found.len().clamp(1, limit - found.len());
        let fit = ((HINTS_BYTES_MAX - bytes) / each).clamp(1, most);
        let read = store.hints_of(owner, after.as_ref(), fit)?;
        after = read.last().map(|(row, _)| row.clone());
        let is_last = read.len() < fit;
        for (row, body) in read {
            // A record's epoch may be too old, but never too new, so reread the hint after the epoch.
            let purge_epoch = store.epoch(partitions.of(row.token())).raised;
            let record = match store.hint(owner, &row) {
                Ok(Some(HintBody::Full(record))) => Some(record),
                Ok(Some(HintBody::Mark)) => store.object(&row).ok().map(Option::unwrap_or_default),
                // It may have been quarantined, and must not be sent under the new epoch.
                Ok(None) if body.is_some() => continue,
                Ok(None) | Err(_) => None,
            };
            bytes += record.as_ref().map_or(0, |record| record.payload_bytes());
            found.push((row, record, purge_epoch));
            if bytes >= HINTS_BYTES_MAX {
                break;
            }
        }
        if is_last {
            break;
        }
    }
    Ok(found)
}

fn listed(
    store: &impl StoreView,
    spans: &[Span],
    after: Option<&Row>,
    limit: usize,
) -> Result<Found, Corrupt> {
    let mut rows: Vec<(Row, RecordHash)> = Vec::new();
    for span in spans {
        let (first, last) = span.ends();
        if after.is_some_and(|after| last < after.token()) {
            continue;
        }
        rows.extend(store.hashes(first, last, after, limit - rows.len())?);
        if rows.len() >= limit {
            break;
        }
    }
    let next = continuation(&rows, limit);
    Ok(Found::Listed { rows, next })
}

fn lacking(store: &impl StoreView, rows: &[(Row, RecordHash)]) -> Result<Vec<Row>, Corrupt> {
    let mut lacking = Vec::new();
    for (row, hash) in rows {
        if store.hash_of(row)? != Some(*hash) {
            lacking.push(row.clone());
        }
    }
    Ok(lacking)
}

/// The row after which the next page starts, if this one is full.
fn continuation<T>(rows: &[(Row, T)], limit: usize) -> Option<Row> {
    if rows.len() < limit {
        return None;
    }
    rows.last().map(|(row, _)| row.clone())
}

//! The reads that change nothing. Pure: answered from a store.

use std::sync::Arc;

use shared::id::{BucketId, NodeId};
use shared::key::{Key, VALUE_BYTES_MAX};
use shared::token::{PartitionId, Partitions};
use shared::wire::conflict::ConflictNote;

use super::op::Reaped;
use super::span::Span;
use super::types::{QuarantineEntry, ReapEpoch, TokenRange};
use super::verify::read_back;
use super::view::{Damaged, HintBody, StoreView, held, with_hints};
use crate::record::{Garbage, Record, RecordHash};
use crate::row::Row;
use crate::time::Timestamp;

/// What to read.
#[derive(Debug, Clone, PartialEq)]
pub enum Query {
    /// Everything held of a row: the merge of its object and every hint.
    Held {
        /// Which.
        row: Row,
        /// The partition that it lies in.
        partition: PartitionId,
    },
    /// The same, unless the object is all that is held and is what the hash says.
    HeldUnless {
        /// Which.
        row: Row,
        /// The partition that it lies in.
        partition: PartitionId,
        /// The hash of what whoever asks holds.
        known: RecordHash,
    },
    /// Everything held of several rows of one partition.
    HeldMany {
        /// Which.
        rows: Vec<Row>,
        /// The partition that they lie in.
        partition: PartitionId,
        /// At most so many records.
        limit: usize,
    },
    /// The keys of a bucket in an arc that have a visible value.
    Keys {
        /// Where.
        arc: TokenRange,
        /// Whose.
        bucket: BucketId,
        /// Only those after this row.
        after: Option<Row>,
        /// At most so many.
        limit: usize,
        /// What has expired by now is not visible.
        wall: Timestamp,
    },
    /// What is kept for an owner, with the records to deliver.
    Hints {
        /// For whom.
        owner: NodeId,
        /// Only what lies after this row.
        after: Option<Row>,
        /// At most so many.
        limit: usize,
        /// How the ring is cut.
        partitions: Partitions,
    },
    /// For whom anything is kept, and how much.
    HintedOwners,
    /// The Merkle roots of several partitions.
    Roots {
        /// Which, with their arcs.
        partitions: Vec<(PartitionId, TokenRange)>,
    },
    /// The sums of several spans of leaves.
    Sums {
        /// Which.
        spans: Vec<Span>,
    },
    /// The rows of several spans of leaves with their record hashes, without their values being looked at.
    Listed {
        /// Which, in the order of the ring.
        spans: Vec<Span>,
        /// Only those after this row.
        after: Option<Row>,
        /// At most so many.
        limit: usize,
    },
    /// Of these rows, those whose object here is not what the hash says, without their values being looked at. One that is
    /// damaged counts as what it should be: it waits to be refilled, and nothing else does.
    Lacking {
        /// Rows and the hashes of the other side's records.
        rows: Vec<(Row, RecordHash)>,
    },
    /// The hashes of an arc's objects, without their values being looked at.
    Hashes {
        /// Which.
        arc: TokenRange,
        /// Only those after this row.
        after: Option<Row>,
        /// At most so many.
        limit: usize,
    },
    /// Objects read back whole, to see whether they can be, and whether the leaves are their sums.
    Verify {
        /// Which.
        arc: TokenRange,
        /// Only those after this row.
        after: Option<Row>,
        /// At most so many.
        limit: usize,
    },
    /// The conflict index, without those whose siblings have expired but for one: nobody reads a conflict there.
    Conflicts {
        /// Only what lies after this row.
        after: Option<Row>,
        /// At most so many.
        limit: usize,
        /// What has expired by now is no sibling any more.
        wall: Timestamp,
    },
    /// What of an arc could be reaped by now.
    Garbage {
        /// Which.
        arc: TokenRange,
        /// Only what lies after this row.
        after: Option<Row>,
        /// At most so many; [`PASSED_OVER_MAX`] times as many entries of the index are looked at.
        limit: usize,
        /// What has expired by now is dead.
        wall: Timestamp,
    },
    /// Of these rows of one partition, those whose object here is what the hash says, and what of them can be reaped by this node's
    /// clock.
    Agreed {
        /// Which partition.
        partition: PartitionId,
        /// Rows and hashes.
        rows: Vec<(Row, RecordHash)>,
        /// What has expired by now may go.
        wall: Timestamp,
    },
    /// The reap epochs of several partitions.
    Epochs {
        /// Which.
        partitions: Vec<PartitionId>,
    },
    /// Of what was set aside of an arc: the rows that hold nothing but what is held here otherwise, or was replaced by it.
    KnownQuarantined {
        /// Which.
        arc: TokenRange,
        /// Only what lies after this row.
        after: Option<Row>,
        /// Look at so many rows at most.
        limit: usize,
    },
    /// What was set aside.
    Quarantined {
        /// Only what lies after this row.
        after: Option<Row>,
        /// At most so many.
        limit: usize,
    },
}

/// What is kept for an owner: the row, the record to deliver, and the reap epoch before it was read.
pub type Hint = (Row, Option<Arc<Record>>, u64);

/// What was found.
#[derive(Debug, Clone, PartialEq)]
pub enum Found {
    /// To [`Query::HeldUnless`]: what the hash says is held, and nothing else.
    Same {
        /// The reap epoch before it was read.
        stamped: u64,
    },
    /// To [`Query::Held`] and [`Query::HeldUnless`].
    Held {
        /// What.
        record: Option<Arc<Record>>,
        /// Its hash, where the store has it at hand.
        hash: Option<RecordHash>,
        /// The reap epoch before it was read.
        stamped: u64,
    },
    /// To [`Query::HeldMany`]; rows of which nothing is held are left out, and so are the last ones beyond the limit, or if all of them
    /// would not fit into one message.
    HeldMany {
        /// What.
        records: Vec<(Row, Arc<Record>)>,
        /// Those that cannot be read.
        damaged: Vec<Row>,
        /// The reap epoch before they were read.
        stamped: u64,
    },
    /// To [`Query::Keys`]; `next` continues, if the arc was not read to its end.
    Keys {
        /// In the order of the ring.
        keys: Vec<Key>,
        /// The last row looked at.
        next: Option<Row>,
        /// The last key of the bucket that was looked at, visible or not. Clients can only go on after such a one.
        last: Option<Key>,
    },
    /// To [`Query::Hints`], each with the reap epoch before it was read; `None`: it cannot be read. A page ends
    /// early where records are large, and is empty only behind the last.
    Hints(Vec<Hint>),
    /// To [`Query::HintedOwners`].
    HintedOwners(Vec<(NodeId, u64)>),
    /// To [`Query::Roots`], in the same order, each with the reap epoch before it was read.
    Roots(Vec<(u128, u64)>),
    /// To [`Query::Sums`], in the same order.
    Sums(Vec<u128>),
    /// To [`Query::Listed`]; `next` continues, if the spans were not read to their end.
    Listed {
        /// In the order of the ring.
        rows: Vec<(Row, RecordHash)>,
        /// The last row looked at.
        next: Option<Row>,
    },
    /// To [`Query::Lacking`].
    Lacking(Vec<Row>),
    /// To [`Query::Hashes`]; `next` continues, if the arc was not read to its end.
    Hashes {
        /// In the order of the ring.
        rows: Vec<(Row, RecordHash)>,
        /// The last row looked at.
        next: Option<Row>,
    },
    /// To [`Query::Verify`]; `next` continues, if the arc was not read to its end.
    Verified {
        /// How many could be read.
        records: u64,
        /// How many bytes they have.
        bytes: u64,
        /// Those that could not.
        damaged: Vec<Row>,
        /// Leaves that are not the sum of their rows, or may not be: those that were passed, but for those with damaged rows.
        leaves: Vec<u32>,
        /// The last row looked at.
        next: Option<Row>,
    },
    /// To [`Query::Conflicts`]; `next` continues, if the index was not read to its end.
    Conflicts {
        /// In the order of the ring.
        rows: Vec<(Row, ConflictNote)>,
        /// The last row looked at.
        next: Option<Row>,
    },
    /// To [`Query::Garbage`]; `next` continues, if the index was not read to its end.
    Garbage {
        /// In the order of the ring.
        rows: Vec<Reapable>,
        /// The last row looked at.
        next: Option<Row>,
    },
    /// To [`Query::Agreed`].
    Agreed {
        /// Those that agree, and what of each can go.
        rows: Vec<(Row, Reaped)>,
        /// Where the partition stood after they were read.
        epoch: ReapEpoch,
    },
    /// To [`Query::Epochs`], in the same order.
    Epochs(Vec<ReapEpoch>),
    /// To [`Query::KnownQuarantined`]; `next` continues, if not everything was looked at.
    KnownQuarantined {
        /// In the order of the ring.
        rows: Vec<Row>,
        /// The last row looked at.
        next: Option<Row>,
    },
    /// To [`Query::Quarantined`]; `next` continues.
    Quarantined {
        /// In the order of the ring.
        rows: Vec<(Row, QuarantineEntry)>,
        /// The last row looked at.
        next: Option<Row>,
    },
}

/// A row of which something could be reaped.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Reapable {
    /// Which.
    pub row: Row,
    /// The hash of its record.
    pub hash: RecordHash,
    /// What could go.
    pub what: Reaped,
}

/// Answers a query from what the store shows.
pub fn answer<S: StoreView + ?Sized>(query: &Query, store: &S) -> Result<Found, Damaged> {
    Ok(match query {
        Query::Held { row, partition } => {
            // The epoch first: a stamp may be too old, never too new.
            let stamped = store.epoch(*partition).raised;
            Found::Held { record: held(store, row)?, hash: None, stamped }
        }
        Query::HeldUnless { row, partition, known } => {
            let stamped = store.epoch(*partition).raised;
            let object = store.object(row)?;
            // A store knows the hash of what it has just read.
            let is_same = object.as_ref().is_some_and(|object| store.fingerprint(row, object).0 == *known);
            let record = with_hints(store, row, object.clone())?;
            let is_all = record.as_ref().zip(object.as_ref()).is_some_and(|(all, one)| Arc::ptr_eq(all, one));
            if is_same && is_all {
                Found::Same { stamped }
            } else {
                Found::Held { record, hash: None, stamped }
            }
        }
        Query::HeldMany { rows, partition, limit } => {
            let stamped = store.epoch(*partition).raised;
            let (records, damaged) = held_many(store, rows, *limit);
            Found::HeldMany { records, damaged, stamped }
        }
        Query::Keys { arc, bucket, after, limit, wall } => {
            let (mut objects, next) = page_of_bucket(store, *arc, *bucket, after.clone(), *limit)?;
            let last = objects.last().map(|(row, _)| row.key().clone());
            objects.retain(|(_, record)| record.is_visible(*wall));
            Found::Keys { keys: objects.into_iter().map(|(row, _)| row.key().clone()).collect(), next, last }
        }
        Query::Hints { owner, after, limit, partitions } => {
            Found::Hints(hints(store, *owner, after.as_ref(), *limit, *partitions)?)
        }
        Query::HintedOwners => Found::HintedOwners(store.hinted_owners()),
        Query::Roots { partitions } => {
            let read = |&(partition, arc): &(PartitionId, TokenRange)| {
                let stamped = store.epoch(partition).raised;
                (store.sum(Span::of(arc)), stamped)
            };
            Found::Roots(partitions.iter().map(read).collect())
        }
        Query::Sums { spans } => Found::Sums(spans.iter().map(|&span| store.sum(span)).collect()),
        Query::Listed { spans, after, limit } => listed(store, spans, after.as_ref(), *limit)?,
        Query::Lacking { rows } => Found::Lacking(lacking(store, rows)?),
        Query::Hashes { arc, after, limit } => {
            let rows = store.hashes(arc.first, arc.last, after.as_ref(), *limit)?;
            let next = (rows.len() >= *limit).then(|| rows.last().map(|(row, _)| row.clone())).flatten();
            Found::Hashes { rows, next }
        }
        Query::Verify { arc, after, limit } => read_back(store, *arc, after.as_ref(), *limit)?,
        Query::Conflicts { after, limit, wall } => {
            let mut rows = store.conflicts(after.as_ref(), *limit)?;
            let next = (rows.len() >= *limit).then(|| rows.last().map(|(row, _)| row.clone())).flatten();
            rows.retain(|(row, _)| is_read_as_conflict(store, row, *wall));
            Found::Conflicts { rows, next }
        }
        Query::Garbage { arc, after, limit, wall } => {
            let (rows, next) = garbage(store, *arc, after.as_ref(), *limit, *wall)?;
            Found::Garbage { rows, next }
        }
        Query::Agreed { partition, rows, wall } => {
            let agreed = |(row, hash): &(Row, RecordHash)| {
                let record = store
                    .object(row)
                    .ok()
                    .flatten()
                    .filter(|record| store.fingerprint(row, record).0 == *hash)?;
                Some((row.clone(), reapable(&record, *wall)?))
            };
            let rows = rows.iter().filter_map(agreed).collect();
            Found::Agreed { rows, epoch: store.epoch(*partition) }
        }
        Query::Epochs { partitions } => {
            Found::Epochs(partitions.iter().map(|&partition| store.epoch(partition)).collect())
        }
        Query::KnownQuarantined { arc, after, limit } => {
            let looked_at = store.quarantined(after.as_ref(), *limit)?;
            let next = (looked_at.len() >= *limit).then(|| looked_at.last().map(|(row, _)| row.clone()));
            let within = looked_at.into_iter().filter(|(row, _)| arc.contains(row.token()));
            let rows = within.filter(|(row, aside)| is_known(store, row, aside));
            Found::KnownQuarantined { rows: rows.map(|(row, _)| row).collect(), next: next.flatten() }
        }
        Query::Quarantined { after, limit } => {
            let rows = store.quarantined(after.as_ref(), *limit)?;
            let next = (rows.len() >= *limit).then(|| rows.last().map(|(row, _)| row.clone())).flatten();
            Found::Quarantined { rows, next }
        }
    })
}

/// Whether all of a record that was set aside is held, or was seen by what is held.
fn is_known<S: StoreView + ?Sized>(store: &S, row: &Row, aside: &QuarantineEntry) -> bool {
    let Some(record) = &aside.record else { return false };
    let Ok(Some(held)) = store.object(row) else { return false };
    record.siblings.keys().all(|&dot| held.clock.contains(dot))
}

/// Whether a row of the conflict index has more than one sibling that has not expired. Only where the index of what could go says that
/// something has, the record is looked at; one that cannot be read stays listed.
fn is_read_as_conflict<S: StoreView + ?Sized>(store: &S, row: &Row, wall: Timestamp) -> bool {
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

/// What can be reaped of a record by now.
fn reapable(record: &Record, wall: Timestamp) -> Option<Reaped> {
    let garbage = record.garbage()?;
    if record.dead_from().is_some_and(|from| from <= wall) {
        return Some(Reaped::Record);
    }
    match garbage {
        Garbage::Dead { .. } => None,
        Garbage::Clock => Some(Reaped::Entries(record.spare_entries().collect())),
        Garbage::Expired { from } => (from <= wall).then(|| Reaped::Siblings(record.expired(wall))),
    }
}

/// How many entries of the index of what could go are looked at for each that is wanted. Most of them may be of values that
/// expire some day: a look must neither take long nor stop short of what is dead.
pub const PASSED_OVER_MAX: usize = 16;

/// A page of hints ends with the one that reaches so many bytes: what is sent at once holds up nothing else for long.
const HINTS_BYTES_MAX: usize = 4 << 20;

fn garbage<S: StoreView + ?Sized>(
    store: &S,
    arc: TokenRange,
    after: Option<&Row>,
    limit: usize,
    wall: Timestamp,
) -> Result<(Vec<Reapable>, Option<Row>), Damaged> {
    let looks_at = limit.saturating_mul(PASSED_OVER_MAX);
    let entries = store.garbage(arc.first, arc.last, after, looks_at)?;
    let mut next = entries.last().filter(|_| entries.len() >= looks_at).map(|(row, _)| row.clone());
    let mut found = Vec::new();
    for (row, garbage) in entries {
        if found.len() >= limit {
            next = found.last().map(|last: &Reapable| last.row.clone());
            break;
        }
        if matches!(garbage, Garbage::Dead { from } | Garbage::Expired { from } if from > wall) {
            continue;
        }
        // A damaged one waits until it is refilled: it must not hold the others up.
        let Ok(Some(record)) = store.object(&row) else { continue };
        if let Some(what) = reapable(&record, wall) {
            let (hash, _) = store.fingerprint(&row, &record);
            found.push(Reapable { row, hash, what });
        }
    }
    Ok((found, next))
}

type Objects = Vec<(Row, Arc<Record>)>;

/// A page of objects, and the row to go on after if the arc may hold more.
fn page<S: StoreView + ?Sized>(
    store: &S,
    arc: TokenRange,
    after: Option<&Row>,
    limit: usize,
) -> Result<(Objects, Option<Row>), Damaged> {
    let objects = store.objects(arc.first, arc.last, after, limit)?;
    let next = (objects.len() >= limit).then(|| objects.last().map(|(row, _)| row.clone())).flatten();
    Ok((objects, next))
}

/// About so many rows of other buckets are passed over at once: writes wait meanwhile.
const FOREIGN_ROWS_MAX: usize = 128;

/// The same of one bucket.
fn page_of_bucket<S: StoreView + ?Sized>(
    store: &S,
    arc: TokenRange,
    bucket: BucketId,
    mut after: Option<Row>,
    limit: usize,
) -> Result<(Objects, Option<Row>), Damaged> {
    let mut looked_at = 0;
    loop {
        let (mut objects, next) = page(store, arc, after.as_ref(), limit)?;
        looked_at += objects.len();
        objects.retain(|(row, _)| row.bucket() == bucket);
        if next.is_none() || !objects.is_empty() || looked_at >= FOREIGN_ROWS_MAX {
            return Ok((objects, next));
        }
        after = next;
    }
}

/// The first of them, up to what one message should carry, and one in any case: whoever wants the rest asks again. A damaged one
/// must not hold the others up.
fn held_many<S: StoreView + ?Sized>(store: &S, rows: &[Row], limit: usize) -> (Objects, Vec<Row>) {
    let (mut found, mut damaged): (Objects, Vec<Row>) = (Vec::new(), Vec::new());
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
        bytes += record.value_bytes();
        if (bytes > VALUE_BYTES_MAX || found.len() >= limit) && !found.is_empty() {
            break;
        }
        found.push((row.clone(), record));
    }
    (found, damaged)
}

/// A mark stands for the object, as it is now. What cannot be read must not hold the others up.
fn hints<S: StoreView + ?Sized>(
    store: &S,
    owner: NodeId,
    after: Option<&Row>,
    limit: usize,
    partitions: Partitions,
) -> Result<Vec<Hint>, Damaged> {
    let mut found: Vec<Hint> = Vec::new();
    let mut bytes = 0;
    while found.len() < limit && bytes < HINTS_BYTES_MAX {
        // As many as are likely to fit, by those that were read before them, and never more than were read so far.
        let each = bytes.checked_div(found.len()).unwrap_or_default().max(1);
        let most = found.len().clamp(1, limit - found.len());
        let fit = ((HINTS_BYTES_MAX - bytes) / each).clamp(1, most);
        let after = found.last().map(|(row, ..)| row.clone()).or_else(|| after.cloned());
        let read = store.hints_of(owner, after.as_ref(), fit)?;
        let is_last = read.len() < fit;
        for (row, body) in read {
            // The epoch first: a stamp may be too old, never too new. So what was found is read once more.
            let stamped = store.epoch(partitions.of(row.token())).raised;
            let record = match store.hint(owner, &row).map(|now| now.or(body)) {
                Ok(Some(HintBody::Full(record))) => Some(record),
                Ok(Some(HintBody::Mark)) => store.object(&row).ok().map(Option::unwrap_or_default),
                Ok(None) | Err(_) => None,
            };
            bytes += record.as_ref().map_or(0, |record| record.value_bytes());
            found.push((row, record, stamped));
        }
        if is_last {
            break;
        }
    }
    Ok(found)
}

fn listed<S: StoreView + ?Sized>(
    store: &S,
    spans: &[Span],
    after: Option<&Row>,
    limit: usize,
) -> Result<Found, Damaged> {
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
    let next = (rows.len() >= limit).then(|| rows.last().map(|(row, _)| row.clone())).flatten();
    Ok(Found::Listed { rows, next })
}

fn lacking<S: StoreView + ?Sized>(store: &S, rows: &[(Row, RecordHash)]) -> Result<Vec<Row>, Damaged> {
    let mut lacking = Vec::new();
    for (row, hash) in rows {
        if store.hash_of(row)? != Some(*hash) {
            lacking.push(row.clone());
        }
    }
    Ok(lacking)
}

//! The store's reads for a scan: the rows of a token range, or those that the key index selects.

use std::sync::Arc;

use dynamo_types::id::BucketId;
use dynamo_types::token::{Partitions, Token};
use serde::{Deserialize, Serialize};

use super::types::TokenRange;
use super::view::{Corrupt, HintBody, StoreView, Stored};
use crate::record::row::Row;
use crate::record::{Record, Summary};

/// The maximum records in one read.
pub(crate) const CHUNK_RECORDS_MAX: usize = 128;

/// A read of the key index ends with the key that reaches this size.
const CHUNK_KEY_BYTES_MAX: usize = 512 << 10;

/// The buckets and keys of a scan.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScanFilter {
    /// In ascending order.
    pub buckets: Vec<BucketId>,
    /// Only keys with this prefix.
    pub prefix: Vec<u8>,
}

impl ScanFilter {
    pub fn matches(&self, row: &Row) -> bool {
        self.buckets.binary_search(&row.bucket()).is_ok() && row.key().as_bytes().starts_with(&self.prefix)
    }
}

/// Which of the selected keys are read with their records. The others are summarised.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum WithRecords {
    All,
    /// In ascending order.
    Only(Vec<Token>),
}

impl WithRecords {
    fn includes(&self, row: &Row) -> bool {
        match self {
            Self::All => true,
            Self::Only(tokens) => tokens.binary_search(&row.token()).is_ok(),
        }
    }
}

/// A page of the key index.
#[derive(Debug, Clone, PartialEq)]
pub struct IndexedKeys {
    /// In ring order. `None`: only the record can tell.
    pub keys: Vec<(Row, Option<Summary>)>,
    /// The last token that was covered.
    pub until: Token,
}

impl IndexedKeys {
    /// Sorts the keys, and ends the page at `until` or after `limit` of them.
    pub fn new(mut keys: Vec<(Row, Option<Summary>)>, until: Token, limit: usize) -> Self {
        keys.retain(|(row, _)| row.token() <= until);
        keys.sort_by_key(|(row, _)| row.token());
        keys.truncate(limit);
        let until = match keys.last() {
            Some((row, _)) if keys.len() == limit => row.token(),
            _ => until,
        };
        Self { keys, until }
    }
}

/// One node's version of a row.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct ScanEntry {
    pub row: Row,
    /// Its record. The values may have been emptied, so it must never be stored. `None`: the row is corrupt.
    pub record: Option<Arc<Record>>,
    /// For a hint, the purge epoch before the read.
    pub hint_purge_epoch: Option<u64>,
}

/// The result of one short read.
#[derive(Debug, Clone, PartialEq)]
pub struct ScanChunk {
    /// The rows, in token order.
    pub entries: Vec<ScanEntry>,
    /// The rows that were read without their records, in token order.
    pub summaries: Vec<(Row, Summary)>,
    /// The last token that was covered.
    pub until: Token,
    /// How many rows were read, of any bucket.
    pub rows: usize,
    /// Their total size.
    pub bytes: u64,
}

impl ScanChunk {
    fn empty(until: Token) -> Self {
        Self { entries: Vec::new(), summaries: Vec::new(), until, rows: 0, bytes: 0 }
    }

    fn add(&mut self, Stored { row, bytes, record }: Stored) {
        self.rows += 1;
        self.bytes += bytes;
        self.entries.push(ScanEntry { row, record, hint_purge_epoch: None });
    }

    /// Adds a page of the key index, or as much of it as fits.
    fn add_indexed(
        &mut self,
        store: &impl StoreView,
        page: IndexedKeys,
        with: &WithRecords,
    ) -> Result<(), Corrupt> {
        let mut key_bytes = 0;
        if *with != WithRecords::All {
            self.summaries.reserve(page.keys.len());
        }
        for (row, summary) in page.keys {
            self.until = row.token();
            key_bytes += row.key().as_bytes().len();
            if let Some(summary) = summary
                && !with.includes(&row)
            {
                self.rows += 1;
                self.bytes += row.key().as_bytes().len() as u64;
                self.summaries.push((row, summary));
            } else if let Some(stored) = store.stored_row(&row)? {
                self.add(stored);
            }
            if self.entries.len() >= CHUNK_RECORDS_MAX || key_bytes >= CHUNK_KEY_BYTES_MAX {
                return Ok(());
            }
        }
        self.until = page.until;
        Ok(())
    }

    /// Adds objects of any bucket, and summarises them as the key index would.
    fn add_objects(&mut self, objects: Self, filter: &ScanFilter, with: &WithRecords) {
        for entry in objects.entries.into_iter().filter(|entry| filter.matches(&entry.row)) {
            match &entry.record {
                Some(record) if !with.includes(&entry.row) => {
                    self.summaries.push((entry.row, record.summary(|| record.hash())));
                }
                _ => self.entries.push(entry),
            }
        }
        self.rows += objects.rows;
        self.bytes += objects.bytes;
        self.until = objects.until;
    }
}

/// Reads at most `limit` selected keys from ascending ranges. Where the key index cannot serve, the limit counts all objects.
pub(super) fn keys(
    store: &impl StoreView,
    ranges: &[TokenRange],
    limit: usize,
    filter: &ScanFilter,
    with: &WithRecords,
) -> Result<ScanChunk, Corrupt> {
    let mut chunk = ScanChunk::empty(Token(0));
    for (index, &range) in ranges.iter().enumerate() {
        let left = limit - chunk.rows;
        let Some(page) = store.indexed(filter, range, left, *with == WithRecords::All) else {
            let rest = ranges.get(index..).unwrap_or_default();
            chunk.add_objects(objects(store, rest, left.min(CHUNK_RECORDS_MAX))?, filter, with);
            break;
        };
        chunk.add_indexed(store, page, with)?;
        if chunk.until < range.last || chunk.rows >= limit {
            break;
        }
    }
    Ok(chunk)
}

/// Reads at most `limit` objects from ascending ranges.
pub(super) fn objects(
    store: &impl StoreView,
    ranges: &[TokenRange],
    limit: usize,
) -> Result<ScanChunk, Corrupt> {
    let mut chunk = ScanChunk::empty(Token(0));
    let mut bytes = 0;
    for range in ranges {
        for stored in store.stored(range.first, range.last, None, limit - chunk.rows)? {
            bytes += stored.bytes;
            chunk.until = stored.row.token();
            chunk.add(stored);
        }
        if chunk.rows >= limit || bytes >= Stored::PAGE_BYTES as u64 {
            break;
        }
        chunk.until = range.last;
    }
    Ok(chunk)
}

/// Reads at most `limit` hints for each owner.
pub(super) fn hints(
    store: &impl StoreView,
    range: TokenRange,
    partitions: Partitions,
    limit: usize,
) -> Result<ScanChunk, Corrupt> {
    let mut chunk = ScanChunk::empty(range.last);
    for (owner, _) in store.hinted_owners() {
        let hints = store.hints_of(owner, Some(&Row::first_at(range.first)), limit)?;
        chunk.rows += hints.len();
        if let Some((last, _)) = hints.last()
            && hints.len() >= limit
        {
            chunk.until = chunk.until.min(last.token());
        }
        for (row, body) in hints {
            if let Some(HintBody::Full(record)) = &body {
                chunk.bytes += record.value_bytes() as u64;
            }
            if row.token() > chunk.until || body == Some(HintBody::Mark) {
                continue;
            }
            // A record's epoch may be too old, but never too new, so reread the hint after the epoch.
            let hint_purge_epoch = Some(store.epoch(partitions.of(row.token())).raised);
            let record = match store.hint(owner, &row) {
                Ok(Some(HintBody::Full(record))) => Some(record),
                Ok(_) => continue,
                Err(_) => None,
            };
            chunk.entries.push(ScanEntry { row, record, hint_purge_epoch });
        }
    }
    chunk.entries.retain(|entry| entry.row.token() <= chunk.until);
    chunk.entries.sort_by_key(|entry| entry.row.token());
    Ok(chunk)
}

/// Reads at most `limit` objects, and as many hints for each owner. A row can have several entries, which are adjacent.
pub(super) fn held(
    store: &impl StoreView,
    range: TokenRange,
    partitions: Partitions,
    limit: usize,
) -> Result<ScanChunk, Corrupt> {
    let objects = objects(store, &[range], limit)?;
    let mut chunk = hints(store, TokenRange { last: objects.until, ..range }, partitions, limit)?;
    let until = chunk.until;
    chunk.entries.extend(objects.entries.into_iter().filter(|entry| entry.row.token() <= until));
    chunk.entries.sort_by_key(|entry| entry.row.token());
    Ok(chunk)
}

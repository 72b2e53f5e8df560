//! The store's reads for a scan: the rows of a token range, in all buckets.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use shared::token::{Partitions, Token};

use super::types::TokenRange;
use super::view::{Corrupt, HintBody, StoreView, Stored};
use crate::record::Record;
use crate::row::Row;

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
    /// The last token that was covered.
    pub until: Token,
    /// How many rows were read, of any bucket.
    pub rows: usize,
    /// Their total size.
    pub bytes: u64,
}

/// Reads at most `limit` objects from ascending ranges.
pub(super) fn objects(
    store: &impl StoreView,
    ranges: &[TokenRange],
    limit: usize,
) -> Result<ScanChunk, Corrupt> {
    let mut chunk = ScanChunk { entries: Vec::new(), until: Token(0), rows: 0, bytes: 0 };
    for range in ranges {
        for Stored { row, bytes, record } in
            store.stored(range.first, range.last, None, limit - chunk.rows)?
        {
            chunk.until = row.token();
            chunk.rows += 1;
            chunk.bytes += bytes;
            chunk.entries.push(ScanEntry { row, record, hint_purge_epoch: None });
        }
        if chunk.rows >= limit {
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
    let mut chunk = ScanChunk { entries: Vec::new(), until: range.last, rows: 0, bytes: 0 };
    for (owner, _) in store.hinted_owners() {
        let hints = store.hints_of(owner, Some(&Row::first_at(range.first)), limit)?;
        chunk.rows += hints.len();
        if let Some((last, _)) = hints.last().filter(|_| hints.len() >= limit) {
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

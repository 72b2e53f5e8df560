//! Reads a page of records as they are stored, for a peer that streams them.

use dynamo_types::token::PartitionId;
use serde::{Deserialize, Serialize};

use super::span::Span;
use super::view::{Corrupt, StoreView};
use crate::record::row::Row;
use crate::record::{Encoded, RecordHash};

/// A request for one page.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PageRead {
    /// Where to read, in ring order.
    pub spans: Vec<Span>,
    /// Only rows after this one.
    pub after: Option<Row>,
    /// Only rows up to this one, where `known` ends.
    pub until: Option<Row>,
    /// What the receiver holds there, in ring order. Equal records are left out.
    pub known: Vec<(Row, RecordHash)>,
    pub rows_max: usize,
    /// The maximum total size of the page's records.
    pub bytes_max: usize,
}

/// Records in ring order.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct RecordPage {
    /// The records that the receiver lacks.
    pub records: Vec<(Row, Encoded)>,
    /// Rows that the receiver lacks, but that are corrupt at the source.
    pub corrupt: Vec<Row>,
    /// The purge epoch before the read (rule P9).
    pub purge_epoch: u64,
    /// `None`: the spans were read to their end.
    pub next: Option<NextPage>,
}

/// Where the next page starts.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NextPage {
    pub after: Option<Row>,
    /// The size of the record that did not fit, or zero.
    pub bytes_min: usize,
}

pub(super) fn read(
    store: &impl StoreView,
    partition: PartitionId,
    request: &PageRead,
) -> Result<RecordPage, Corrupt> {
    let mut page = RecordPage { purge_epoch: store.epoch(partition).raised, ..RecordPage::default() };
    page.next = fill(store, request, &mut page)?;
    Ok(page)
}

fn fill(
    store: &impl StoreView,
    request: &PageRead,
    page: &mut RecordPage,
) -> Result<Option<NextPage>, Corrupt> {
    let at_until = || request.until.clone().map(|until| NextPage { after: Some(until), bytes_min: 0 });
    let mut after = request.after.clone();
    let mut rows_left = request.rows_max.max(1);
    let mut bytes_left = request.bytes_max.max(1);
    for (first, last) in request.spans.iter().map(|span| span.ends()) {
        if after.as_ref().is_some_and(|after| last < after.token()) {
            continue;
        }
        for (row, encoded) in store.encoded(first, last, after.as_ref(), rows_left, bytes_left)? {
            if request.until.as_ref().is_some_and(|until| row > *until) {
                return Ok(at_until());
            }
            let bytes = encoded.as_ref().map_or(0, |encoded| encoded.bytes().len());
            let known = request.known_hash(&row);
            match encoded {
                Some(encoded) if known == Some(encoded.hash()) => {}
                Some(_) if bytes > bytes_left => return Ok(Some(NextPage { after, bytes_min: bytes })),
                Some(encoded) => page.records.push((row.clone(), encoded)),
                None if known.is_some() && known == store.hash_of(&row)? => {}
                None => page.corrupt.push(row.clone()),
            }
            rows_left -= 1;
            bytes_left = bytes_left.saturating_sub(bytes);
            after = Some(row);
            if rows_left == 0 || bytes_left == 0 {
                return Ok(Some(NextPage { after, bytes_min: 0 }));
            }
        }
    }
    Ok(None)
}

impl PageRead {
    fn known_hash(&self, row: &Row) -> Option<RecordHash> {
        let place = self.known.binary_search_by(|(known, _)| known.cmp(row)).ok()?;
        self.known.get(place).map(|&(_, hash)| hash)
    }
}

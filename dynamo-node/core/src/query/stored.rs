//! Reads this node's own records for an export, whether or not it is still a member.

use dynamo_types::error::Failure;
use dynamo_types::token::Token;
use dynamo_types::wire::control::{Query, QueryResult, Report};
use dynamo_types::wire::scan::{RecordPage, RecordScan, ScannedRecord};

use crate::context::Context;
use crate::coordinator::reading::{Reader, get_response};
use crate::ids::CallId;
use crate::interface::effect::Reply;
use crate::interface::pending::Pending;
use crate::record::Record;
use crate::store::{CHUNK_RECORDS_MAX, Found, ScanChunk, ScanEntry, StoreQuery, TokenRange};
use crate::view::View;

/// A page ends with the record that reaches this size.
const PAGE_BYTES_MAX: usize = 4 << 20;

pub(crate) fn is_for_export(query: &Query) -> bool {
    matches!(query, Query::StoredMap | Query::StoredRecords(_) | Query::PurgeEpochs(()))
}

/// Responds, or starts the store read. `view` has the last metadata that this node stored.
pub(crate) fn handle(cx: &mut Context<'_>, view: View<'_>, call: CallId, query: Query, found: Option<Found>) {
    let result = match (&query, found) {
        (Query::StoredRecords(scan), Some(Found::Scanned(chunk))) => page(cx, view, scan, &chunk),
        (Query::StoredRecords(scan), _) if scan.first > scan.last => {
            Err(Failure::Malformed { reason: "the range of tokens is empty".to_owned() })
        }
        (Query::StoredRecords(scan), _) => {
            let read = StoreQuery::ScanHeld {
                range: TokenRange { first: scan.first, last: scan.last },
                partitions: view.state().partitions,
                limit: (scan.limit as usize).clamp(1, CHUNK_RECORDS_MAX),
            };
            return cx.query(read, Pending::Query(call, Box::new(query)));
        }
        (Query::PurgeEpochs(()), Some(Found::Epochs(epochs))) => {
            Ok(Report::PurgeEpochs(epochs.iter().map(|epoch| epoch.raised).collect()))
        }
        (Query::PurgeEpochs(()), _) => {
            let read = StoreQuery::Epochs { partitions: view.state().partitions.iter().collect() };
            return cx.query(read, Pending::Query(call, Box::new(query)));
        }
        _ => Ok(Report::Map(Box::new(view.state().to_map()))),
    };
    cx.reply(call, Reply::Query(result));
}

fn page(cx: &Context<'_>, view: View<'_>, scan: &RecordScan, chunk: &ScanChunk) -> QueryResult {
    let reader = Reader { wall: cx.cluster_time, reads_collections: true };
    let mut records = Vec::new();
    let mut bytes = 0;
    let mut until = chunk.until;
    for copies in chunk.entries.chunk_by(|one, other| one.row == other.row) {
        let Some(ScanEntry { row, .. }) = copies.first() else { continue };
        if !scan.buckets.contains(&row.bucket()) || !row.key().as_bytes().starts_with(&scan.prefix) {
            continue;
        }
        let got = match merged(copies) {
            Some(record) if !record.is_visible(reader.wall) => continue,
            Some(record) => {
                let got = get_response(cx, view, row, &record, reader, 1)?;
                bytes += record.value_bytes().max(got.value_bytes());
                Some(got)
            }
            None => None,
        };
        records.push(ScannedRecord::new(row.bucket(), row.key().clone(), got));
        if bytes >= PAGE_BYTES_MAX {
            until = row.token();
            break;
        }
    }
    let next = (until < scan.last).then(|| Token(until.0 + 1));
    Ok(Report::StoredRecords(RecordPage::new(records, next)))
}

/// The merge of a row's object and hints. `None` if one of them is corrupt.
fn merged(copies: &[ScanEntry]) -> Option<Record> {
    let mut merged = Record::default();
    for copy in copies {
        merged.merge(copy.record.as_ref()?);
    }
    Some(merged)
}

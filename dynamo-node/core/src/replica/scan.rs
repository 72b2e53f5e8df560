//! The replica side of a scan. A batch is collected in short reads, so that writes can interleave.

use std::sync::Arc;

use shared::id::NodeId;
use shared::key::Value;
use shared::token::{PartitionId, Token};

use crate::context::Context;
use crate::message::{Body, ReadValidity, ReplicaStatus, ScanBatch, ScanDetail, ScanRead, ScanSource};
use crate::pending::{Pending, ScanStep};
use crate::record::{Content, Record};
use crate::store::{Found, Outcome, ScanChunk, StoreFailure, StoreQuery, TokenRange};
use crate::view::View;

/// The maximum rows, and the maximum ranges, in one store read.
const CHUNK_ROWS_MAX: usize = 128;

/// A batch ends at this many entries, or after reading this many rows or bytes from any bucket.
const BATCH_ENTRIES_MAX: usize = 1_024;
const BATCH_ROWS_MAX: usize = 8_192;
const BATCH_BYTES_MAX: u64 = 8 << 20;

/// A batch of records is shorter, because its coordinator merges and encodes it between other requests.
const RECORDS_BYTES: u64 = 512 << 10;

/// A read of unexpectedly large values is truncated at this size.
const CHUNK_VALUE_BYTES_MAX: usize = 4 << 20;

/// The rows in the first read of records, whose size is still unknown, and the factor by which reads grow.
const RECORDS_FIRST: usize = 4;
const RECORDS_GROWTH: usize = 32;

/// Starts a batch. Purge epochs are read before any row (rule P9).
pub(crate) fn read(cx: &mut Context<'_>, view: View<'_>, from: NodeId, asked: ScanRead) {
    if !is_placed_here(cx, view, &asked) {
        return cx.send(from, Body::WrongPlacement { op: asked.op });
    }
    let partitions: Vec<PartitionId> =
        asked.source.partitions().iter().map(|&(partition, _)| partition).collect();
    let status = |&partition: &PartitionId| ReplicaStatus {
        partition,
        validity: ReadValidity::CaughtUp,
        purge_epoch: 0,
        root: None,
    };
    let batch = ScanBatch {
        entries: Vec::new(),
        until: asked.last,
        partitions: partitions.iter().map(status).collect(),
    };
    let mut step = Box::new(ScanStep { to: from, asked, batch, live: 0, rows: 0, bytes: 0 });
    update_validity(view, &mut step.batch);
    let query = if step.asked.detail == ScanDetail::Roots && !partitions.is_empty() {
        StoreQuery::Roots {
            partitions: partitions.iter().map(|&partition| (partition, view.arc(partition))).collect(),
        }
    } else {
        StoreQuery::Epochs { partitions }
    };
    cx.query(query, Pending::Scan(step));
}

/// Continues or ends a batch after a read.
pub(crate) fn applied(cx: &mut Context<'_>, view: View<'_>, mut step: Box<ScanStep>, outcome: Outcome) {
    match outcome {
        Outcome::Query(Found::Epochs(epochs)) => {
            step.batch
                .partitions
                .iter_mut()
                .zip(epochs)
                .for_each(|(status, epoch)| status.purge_epoch = epoch.raised);
        }
        Outcome::Query(Found::Roots(roots)) => {
            for (status, (root, purge_epoch)) in step.batch.partitions.iter_mut().zip(roots) {
                (status.root, status.purge_epoch) = (Some(root), purge_epoch);
            }
            update_validity(view, &mut step.batch);
            return send(cx, view, *step);
        }
        Outcome::Query(Found::Scanned(chunk)) => {
            update_validity(view, &mut step.batch);
            let until = add(cx, &mut step, chunk);
            if until >= step.asked.last || is_full(&step) {
                step.batch.until = until;
                return send(cx, view, *step);
            }
            step.asked.first = Token(until.0 + 1);
        }
        _ => return,
    }
    match next_query(view, &step) {
        Some(query) => cx.query(query, Pending::Scan(step)),
        None => send(cx, view, *step),
    }
}

/// Reports a failed read, which must never look like an empty range (invariant C4).
pub(crate) fn failed(cx: &mut Context<'_>, step: &ScanStep, failure: &StoreFailure) {
    cx.send(step.to, Body::Scanned((step.asked.op, Err(failure.to_string()))));
}

fn send(cx: &mut Context<'_>, view: View<'_>, step: ScanStep) {
    let op = step.asked.op;
    // A partition may have moved away during the read.
    let is_valid = is_placed_here(cx, view, &step.asked);
    cx.send(
        step.to,
        if is_valid { Body::Scanned((op, Ok(Box::new(step.batch)))) } else { Body::WrongPlacement { op } },
    );
}

/// Rule P14: this node serves reads of every partition, and knows no newer placement of any.
fn is_placed_here(cx: &Context<'_>, view: View<'_>, asked: &ScanRead) -> bool {
    let state = view.state();
    let serves = |&(partition, epoch): &(PartitionId, u64)| {
        let placed = state.placed(partition);
        epoch >= placed.epoch && placed.readers().contains(&cx.me.node)
    };
    !asked.filter.buckets.iter().any(|bucket| state.retired.contains_key(bucket))
        && asked.source.partitions().iter().all(serves)
}

fn update_validity(view: View<'_>, batch: &mut ScanBatch) {
    if view.members.caught_up.is_waiting() {
        for status in &mut batch.partitions {
            status.validity = status.validity.max(view.members.caught_up.validity(status.partition));
        }
    }
}

/// Adds the matching rows to the batch. Returns the last token that it now covers.
fn add(cx: &mut Context<'_>, step: &mut ScanStep, chunk: ScanChunk) -> Token {
    step.rows += chunk.rows;
    step.bytes += chunk.bytes;
    let (mut until, mut value_bytes) = (chunk.until, 0);
    for mut entry in chunk.entries {
        if entry.row.token() > until || !step.asked.filter.matches(&entry.row) {
            continue;
        }
        match &mut entry.record {
            Some(record) => {
                if record.votes.is_some() {
                    Arc::make_mut(record).votes = None;
                }
                step.live += usize::from(record.is_visible(cx.now.wall));
                if step.asked.detail != ScanDetail::Values {
                    empty_values(record);
                }
                // Typed entries are always sent, since merging needs their names.
                value_bytes += record.value_bytes();
            }
            None if entry.hint_purge_epoch.is_none() => cx.corrupt_rows.push(entry.row.clone()),
            // Hinted handoff repairs hints.
            None => {}
        }
        if value_bytes >= CHUNK_VALUE_BYTES_MAX {
            until = entry.row.token();
        }
        step.batch.entries.push(entry);
    }
    until
}

/// Merging never looks into a value, so the record still merges like the stored one.
fn empty_values(record: &mut Arc<Record>) {
    for sibling in Arc::make_mut(record).siblings.values_mut() {
        if let Content::Value(value) = &mut sibling.content {
            *value = Value::default();
        }
    }
}

fn is_for_records(step: &ScanStep) -> bool {
    matches!(step.asked.detail, ScanDetail::Versions | ScanDetail::Values)
}

/// How many rows to read next.
fn chunk_rows(step: &ScanStep) -> usize {
    let limit = step.asked.limit as usize;
    // A short page starts with a short read. Reads double while they find too few live keys.
    let rows = if is_for_records(step) {
        let wanted = limit.saturating_sub(step.live).max(step.rows.saturating_sub(step.live));
        let fitting = RECORDS_BYTES.saturating_sub(step.bytes) * step.rows as u64 / step.bytes.max(1);
        let fitting = usize::try_from(fitting).unwrap_or(usize::MAX).min(step.rows * RECORDS_GROWTH);
        wanted.min(fitting + RECORDS_FIRST)
    } else {
        step.rows.max(limit)
    };
    rows.clamp(1, CHUNK_ROWS_MAX)
}

fn is_full(step: &ScanStep) -> bool {
    let counted = if step.asked.source == ScanSource::Hints { step.rows } else { step.live };
    counted >= step.asked.limit as usize
        || step.batch.entries.len() >= BATCH_ENTRIES_MAX
        || step.rows >= BATCH_ROWS_MAX
        || step.bytes >= if is_for_records(step) { RECORDS_BYTES } else { BATCH_BYTES_MAX }
}

/// `None`: nothing is left to read.
fn next_query(view: View<'_>, step: &ScanStep) -> Option<StoreQuery> {
    let ScanRead { first, last, ref source, .. } = step.asked;
    let limit = chunk_rows(step);
    let ScanSource::Objects(owned) = source else {
        let (range, partitions) = (TokenRange { first, last }, view.state().partitions);
        return Some(StoreQuery::ScanHints { range, partitions, limit });
    };
    let mut ranges: Vec<TokenRange> = Vec::new();
    for arc in owned.iter().map(|&(partition, _)| view.arc(partition)) {
        let range = TokenRange { first: arc.first.max(first), last: arc.last.min(last) };
        match ranges.last_mut() {
            _ if range.first > range.last => {}
            Some(before) if before.last.0.checked_add(1) == Some(range.first.0) => before.last = range.last,
            _ => ranges.push(range),
        }
        if ranges.len() >= CHUNK_ROWS_MAX {
            break;
        }
    }
    (!ranges.is_empty()).then_some(StoreQuery::Scan { ranges, limit })
}

//! The replica side of a scan. A batch is collected in short reads, so that writes can interleave.

use std::sync::Arc;

use dynamo_types::id::NodeId;
use dynamo_types::key::Value;
use dynamo_types::token::{PartitionId, Token, leaf_ends, leaf_of};

use crate::context::Context;
use crate::interface::message::{
    Body, ReadValidity, ReplicaStatus, ScanBatch, ScanDetail, ScanRead, ScanSource,
};
use crate::interface::pending::{Pending, ScanStep};
use crate::record::{Content, Record};
use crate::store::{
    CHUNK_RECORDS_MAX, Found, Outcome, ScanChunk, Span, StoreFailure, StoreQuery, TokenRange, WithRecords,
};
use crate::view::View;

/// The maximum summaries, and the maximum ranges, in one store read.
const CHUNK_SUMMARIES_MAX: usize = 2_048;
const CHUNK_RANGES_MAX: usize = 128;

/// A read of the key index covers at most a 16th of the ring, which limits its seeks when few keys match.
const CHUNK_TOKENS_MASK: u128 = u128::MAX >> 4;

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
        keys: None,
    };
    let batch = ScanBatch {
        entries: Vec::new(),
        until: asked.last,
        partitions: partitions.iter().map(status).collect(),
        summaries: Vec::new(),
        leaves: Vec::new(),
    };
    let mut step = Box::new(ScanStep { to: from, asked, batch, live: 0, rows: 0, bytes: 0 });
    update_validity(view, &mut step.batch);
    let wants_roots = matches!(step.asked.detail, ScanDetail::Roots | ScanDetail::Leaves);
    let query = if wants_roots && !partitions.is_empty() {
        StoreQuery::Roots { partitions: arcs(view, &step.asked) }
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
                status.root = Some(root);
                status.purge_epoch = purge_epoch;
            }
            if step.asked.detail == ScanDetail::Leaves {
                let spans = owned_ranges(view, &step.asked).map(Span::of).collect();
                return cx.query(StoreQuery::Leaves { spans }, Pending::Scan(step));
            }
            // The counters include keys whose entries are all hidden, which only sites write (rule P21).
            if step.asked.filter.prefix.is_empty() && !view.state().local_quorums {
                let buckets = step.asked.filter.buckets.clone();
                let partitions = arcs(view, &step.asked);
                return cx.query(StoreQuery::Counts { buckets, partitions }, Pending::Scan(step));
            }
            update_validity(view, &mut step.batch);
            return send(cx, view, *step);
        }
        Outcome::Query(Found::Counts(counts)) => {
            step.batch.partitions.iter_mut().zip(counts).for_each(|(status, keys)| status.keys = keys);
            update_validity(view, &mut step.batch);
            return send(cx, view, *step);
        }
        Outcome::Query(Found::Leaves(leaves)) => {
            step.batch.leaves = leaves;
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
    if view.members.replicas.is_behind() || view.members.replicas.has_refused_writes() {
        for status in &mut batch.partitions {
            status.validity = status.validity.max(view.members.replicas.validity(status.partition));
        }
    }
}

/// Adds the matching rows to the batch. Returns the last token that it now covers.
fn add(cx: &mut Context<'_>, step: &mut ScanStep, chunk: ScanChunk) -> Token {
    step.rows += chunk.rows;
    step.bytes += chunk.bytes;
    let mut until = chunk.until;
    let mut value_bytes = 0;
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
    let mut summaries = chunk.summaries;
    summaries.truncate(summaries.partition_point(|(row, _)| row.token() <= until));
    step.live += summaries.iter().filter(|(_, summary)| summary.is_visible(cx.now.wall)).count();
    step.batch.summaries.append(&mut summaries);
    until
}

/// Merging never looks into a value, so the record still merges like the stored one.
fn empty_values(record: &mut Arc<Record>) {
    for sibling in Arc::make_mut(record).siblings.values_mut() {
        if let Content::Value(value) = &mut sibling.content {
            *value = Value::default();
            sibling.lineage = None;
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
    let wanted = limit.saturating_sub(step.live).max(step.rows.saturating_sub(step.live));
    if step.asked.detail == ScanDetail::Summaries && step.asked.source != ScanSource::Hints {
        return wanted.clamp(1, CHUNK_SUMMARIES_MAX);
    }
    let rows = if is_for_records(step) {
        let fitting = RECORDS_BYTES.saturating_sub(step.bytes) * step.rows as u64 / step.bytes.max(1);
        let fitting = usize::try_from(fitting).unwrap_or(usize::MAX).min(step.rows * RECORDS_GROWTH);
        wanted.min(fitting + RECORDS_FIRST)
    } else {
        step.rows.max(limit)
    };
    rows.clamp(1, CHUNK_RECORDS_MAX)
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
    let asked = &step.asked;
    let limit = chunk_rows(step);
    if asked.source == ScanSource::Hints {
        let range = TokenRange { first: asked.first, last: asked.last };
        let partitions = view.state().partitions;
        return Some(StoreQuery::ScanHints { range, partitions, limit });
    }
    if !asked.leaves.is_empty() {
        // Leaves are short, so reading all their rows costs less than finding some in the key index.
        let ranges = joined(owned_ranges(view, asked).flat_map(|range| within_leaves(range, &asked.leaves)));
        return (!ranges.is_empty()).then_some(StoreQuery::Scan { ranges, limit });
    }
    let end = Token(owned_ranges(view, asked).next()?.first.0 | CHUNK_TOKENS_MASK);
    let near = owned_ranges(view, asked).take_while(|range| range.first <= end);
    let ranges = joined(near.map(|range| TokenRange { last: range.last.min(end), ..range }));
    let with_records = match asked.detail {
        ScanDetail::Summaries => WithRecords::Only(asked.disputed.clone()),
        _ => WithRecords::All,
    };
    Some(StoreQuery::ScanKeys { ranges, limit, filter: asked.filter.clone(), with_records })
}

fn arcs(view: View<'_>, asked: &ScanRead) -> Vec<(PartitionId, TokenRange)> {
    asked.source.partitions().iter().map(|&(partition, _)| (partition, view.arc(partition))).collect()
}

/// What is left to read of each partition.
fn owned_ranges<'a>(view: View<'a>, asked: &'a ScanRead) -> impl Iterator<Item = TokenRange> + 'a {
    let rest = TokenRange { first: asked.first, last: asked.last };
    asked.source.partitions().iter().filter_map(move |&(partition, _)| view.arc(partition).overlap(rest))
}

fn within_leaves(range: TokenRange, leaves: &[(u32, u32)]) -> impl Iterator<Item = TokenRange> + '_ {
    let before = leaves.partition_point(|&(_, last)| last < leaf_of(range.first));
    leaves.iter().skip(before).map_while(move |&(first, last)| {
        range.overlap(TokenRange { first: leaf_ends(first).0, last: leaf_ends(last).1 })
    })
}

/// The first ranges, with adjacent ones joined.
fn joined(all: impl Iterator<Item = TokenRange>) -> Vec<TokenRange> {
    let mut ranges: Vec<TokenRange> = Vec::new();
    for range in all {
        match ranges.last_mut() {
            Some(before) if before.last.0.checked_add(1) == Some(range.first.0) => before.last = range.last,
            _ => ranges.push(range),
        }
        if ranges.len() >= CHUNK_RANGES_MAX {
            break;
        }
    }
    ranges
}

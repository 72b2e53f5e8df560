//! A member's part in a scan: it collects one batch of rows in short reads, so that writes get in between.

use shared::id::NodeId;
use shared::token::{PartitionId, Token};

use crate::context::Context;
use crate::message::{Body, ReplicaStatus, ScanBatch, ScanRead, ScanSource, Standing};
use crate::pending::{Pending, ScanStep};
use crate::store::{Found, Outcome, Query, ScanChunk, StoreFailure, TokenRange};
use crate::view::View;

/// The most rows, and the most ranges, in one read of the store.
const CHUNK_ROWS_MAX: usize = 128;

/// A batch ends once it has so many entries, or has read so many rows or bytes of any bucket.
const BATCH_ENTRIES_MAX: usize = 1_024;
const BATCH_ROWS_MAX: usize = 8_192;
const BATCH_BYTES_MAX: u64 = 8 << 20;

/// Starts a batch. Reap epochs are read before any row (rule P9).
pub(crate) fn read(cx: &mut Context<'_>, view: View<'_>, from: NodeId, asked: ScanRead) {
    if !is_placed_here(cx, view, &asked) {
        return cx.send(from, Body::Misplaced { op: asked.op });
    }
    let partitions: Vec<PartitionId> =
        asked.source.partitions().iter().map(|&(partition, _)| partition).collect();
    let status =
        |&partition: &PartitionId| ReplicaStatus { partition, standing: Standing::Compared, stamped: 0 };
    let batch = ScanBatch {
        entries: Vec::new(),
        until: asked.last,
        partitions: partitions.iter().map(status).collect(),
    };
    let mut step = Box::new(ScanStep { to: from, asked, batch, live: 0, rows: 0, bytes: 0 });
    note_standing(view, &mut step.batch);
    cx.query(Query::Epochs { partitions }, Pending::Scan(step));
}

/// Continues or ends a batch after a read.
pub(crate) fn applied(cx: &mut Context<'_>, view: View<'_>, mut step: Box<ScanStep>, outcome: Outcome) {
    match outcome {
        Outcome::Query(Found::Epochs(epochs)) => {
            step.batch
                .partitions
                .iter_mut()
                .zip(epochs)
                .for_each(|(status, epoch)| status.stamped = epoch.raised);
        }
        Outcome::Query(Found::Scanned(chunk)) => {
            let until = chunk.until;
            note_standing(view, &mut step.batch);
            add(cx, &mut step, chunk);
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
        if is_valid { Body::Scanned((op, Ok(Box::new(step.batch)))) } else { Body::Misplaced { op } },
    );
}

/// Rule P14: this node serves reads of every partition, and knows no newer placement of any.
fn is_placed_here(cx: &Context<'_>, view: View<'_>, asked: &ScanRead) -> bool {
    let state = view.state();
    let serves = |&(partition, epoch): &(PartitionId, u64)| {
        let placed = state.placed(partition);
        epoch >= placed.epoch && placed.readers().contains(&cx.me.node)
    };
    !state.retired.contains_key(&asked.bucket) && asked.source.partitions().iter().all(serves)
}

fn note_standing(view: View<'_>, batch: &mut ScanBatch) {
    if view.members.caught_up.is_waiting() {
        for status in &mut batch.partitions {
            status.standing = status.standing.max(view.members.caught_up.standing(status.partition));
        }
    }
}

fn add(cx: &mut Context<'_>, step: &mut ScanStep, chunk: ScanChunk) {
    for entry in &chunk.entries {
        match &entry.record {
            Some(record) => step.live += usize::from(record.is_visible(cx.now.wall)),
            None if entry.hint_stamped.is_none() => cx.damaged.push(entry.row.clone()),
            // Hinted handoff repairs hints.
            None => {}
        }
    }
    step.rows += chunk.rows;
    step.bytes += chunk.bytes;
    step.batch.entries.extend(chunk.entries);
}

fn is_full(step: &ScanStep) -> bool {
    let counted = if step.asked.source == ScanSource::Hints { step.rows } else { step.live };
    counted >= step.asked.limit as usize
        || step.batch.entries.len() >= BATCH_ENTRIES_MAX
        || step.rows >= BATCH_ROWS_MAX
        || step.bytes >= BATCH_BYTES_MAX
}

/// `None`: nothing is left to read.
fn next_query(view: View<'_>, step: &ScanStep) -> Option<Query> {
    let ScanRead { bucket, first, last, limit, ref source, .. } = step.asked;
    // A short page starts with a short read. Reads double while they find too few live keys.
    let limit = step.rows.max(limit as usize).clamp(1, CHUNK_ROWS_MAX);
    let ScanSource::Objects(owned) = source else {
        let (range, partitions) = (TokenRange { first, last }, view.state().partitions);
        return Some(Query::ScanHints { bucket, range, partitions, limit });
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
    (!ranges.is_empty()).then_some(Query::Scan { bucket, ranges, limit })
}

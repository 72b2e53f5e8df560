//! The replica side of gets and puts.
//!
//! An acknowledgement follows the sync and reports the durability reached (rule P11). A write that cannot be
//! stored is rejected at once, so that the coordinator can try another node.

pub(crate) mod acceptor;
pub(crate) mod scan;

use dynamo_types::id::NodeId;
use dynamo_types::level::Durability;

use crate::context::Context;
use crate::ids::OpId;
use crate::interface::measure::{Kind, Measure};
use crate::interface::message::{Body, Held, Replicate, ReplicateEncoded};
use crate::interface::pending::{Pending, ReplicaStep};
use crate::record::RecordHash;
use crate::record::row::Row;
use crate::store::{Found, HintBody, OpKind, Outcome, StoreFailure, StoreQuery};
use crate::view::View;

/// Stores a replicated record, as an owner or as a hint.
pub(crate) fn store(cx: &mut Context<'_>, view: View<'_>, from: NodeId, request: Replicate) {
    let Replicate { op, row, epoch, record, fallback_for, durability, purge_epoch, fence, resent, .. } =
        request;
    cx.charge_received(op, record.value_bytes());
    let placed = view.placed(&row);
    // A sender with a newer placement knows better whether this node is still an owner.
    let is_holder = placed.is_holder(cx.me.node)
        && (fallback_for.is_none() || epoch <= placed.epoch || flaw!(cx.config, keeps_hints_as_own));
    if let Some(refusal) = refusal(cx, view, op, &row, epoch, is_holder || fallback_for.is_some()) {
        return cx.send(from, refusal);
    }
    let kind = match fallback_for {
        Some(_) if !is_holder && view.state().is_leaving(cx.me.node) => {
            let reason = format!("{} is leaving and accepts no hints", cx.me.name);
            return cx.send(from, Body::NotStored { op, reason });
        }
        Some(_) if !is_holder && view.members.unknown_epochs.contains(view.partition_of(&row)) => {
            let what = "accepts no hints for this partition until it learns its tombstone collection epoch";
            return cx.send(from, Body::NotStored { op, reason: format!("{} {what}", cx.me.name) });
        }
        // An owner stores the record as its own, even if it was addressed as a fallback.
        Some(owner) if !is_holder => {
            cx.note_hints(1);
            OpKind::StoreHint { owner, body: HintBody::Full(record), purge_epoch }
        }
        _ => OpKind::Merge { record, purge_epoch },
    };
    let pending = Pending::Replica(ReplicaStep::Store {
        to: from,
        op,
        row: row.clone(),
        fallback_for,
        outranked_by: None,
        replaced: resent,
        fence,
    });
    cx.update_row(view.row_op(row, durability, kind), pending);
}

/// Stores a pre-encoded record, as an owner.
pub(crate) fn store_encoded(cx: &mut Context<'_>, view: View<'_>, from: NodeId, request: ReplicateEncoded) {
    let ReplicateEncoded { op, row, epoch, encoded, durability, purge_epoch, fence } = request;
    cx.charge_received(op, encoded.bytes().len());
    if let Some(refusal) = refusal(cx, view, op, &row, epoch, view.is_holder(&row, cx.me.node)) {
        return cx.send(from, refusal);
    }
    let pending = Pending::Replica(ReplicaStep::Store {
        to: from,
        op,
        row: row.clone(),
        fallback_for: None,
        outranked_by: None,
        replaced: None,
        fence,
    });
    cx.update_row(view.row_op(row, durability, OpKind::MergeEncoded { encoded, purge_epoch }), pending);
}

/// The rejection of a write, for reasons other than its content. `is_target`: this node is an owner or a
/// fallback.
fn refusal(
    cx: &mut Context<'_>,
    view: View<'_>,
    op: OpId,
    row: &Row,
    epoch: u64,
    is_target: bool,
) -> Option<Body> {
    if view.is_retired(row) {
        // The sender does not know that the bucket was deleted. This response reveals the newer metadata,
        // which ends its retries.
        return Some(Body::WrongPlacement { op });
    }
    // Reject an older placement (rule P14). An owner or fallback may serve a newer one before it has learnt
    // of it.
    let ours = view.placed(row).epoch;
    let is_stale = epoch < ours;
    if is_stale || (epoch > ours && !is_target) {
        cx.counters.misplaced_requests += 1;
        return Some(Body::WrongPlacement { op });
    }
    if cx.pending.is_backlogged(cx.config) {
        return Some(Body::NotStored { op, reason: format!("the disk of {} is overloaded", cx.me.name) });
    }
    (!is_target)
        .then(|| Body::NotStored { op, reason: format!("{} is not a replica of this key", cx.me.name) })
}

/// A coordinator's read request.
pub(crate) struct ReadRequest {
    pub(crate) op: OpId,
    pub(crate) row: Row,
    pub(crate) epoch: u64,
    pub(crate) known: Option<RecordHash>,
    pub(crate) is_poll: bool,
    pub(crate) wants_digest: bool,
    pub(crate) known_leaf: Option<u64>,
}

/// Reads a row for a coordinator. An older placement version is rejected (rule P14).
pub(crate) fn read(cx: &mut Context<'_>, view: View<'_>, from: NodeId, request: ReadRequest) {
    let ReadRequest { op, row, epoch, known, known_leaf, is_poll, wants_digest } = request;
    if view.is_retired(&row) {
        return cx.send(from, Body::WrongPlacement { op });
    }
    let placed = view.placed(&row);
    let is_stale = epoch < placed.epoch;
    // This node is a reader in a placement that it has yet to learn of.
    let is_early = epoch > placed.epoch && !placed.readers().contains(&cx.me.node);
    if is_stale || is_early {
        cx.counters.misplaced_requests += 1;
        return cx.send(from, Body::WrongPlacement { op });
    }
    let validity = view.validity(&row);
    let partition = view.partition_of(&row);
    let step = ReplicaStep::Read { to: from, op, row: row.clone(), known, validity, is_poll, wants_digest };
    let query = match known {
        Some(known) => StoreQuery::HeldUnless { row, partition, known, known_leaf },
        None => StoreQuery::Held { row, partition },
    };
    cx.query(query, Pending::Replica(step));
}

/// Handles a store operation that has completed after `disk_us`.
pub(crate) fn applied(
    cx: &mut Context<'_>,
    view: View<'_>,
    step: &ReplicaStep,
    outcome: Outcome,
    disk_us: u32,
) {
    match (step, outcome) {
        (ReplicaStep::Read { to, op, row, known, validity, wants_digest, .. }, Outcome::Query(found)) => {
            let (held, purge_epoch) = match found {
                Found::Same { purge_epoch } => (Held::Same, purge_epoch),
                Found::Held { record: Some(record), purge_epoch, hash, .. }
                    if known.is_some_and(|known| known == hash.unwrap_or_else(|| record.hash())) =>
                {
                    (Held::Same, purge_epoch)
                }
                // A record that holds only votes is a "not found", which a digest would hide.
                Found::Held { record: Some(record), purge_epoch, hash, .. }
                    if *wants_digest && !record.clock.is_empty() =>
                {
                    (Held::Digest(hash.unwrap_or_else(|| record.hash())), purge_epoch)
                }
                Found::Held { record: Some(record), purge_epoch, .. } => (Held::Record(record), purge_epoch),
                Found::Held { record: None, purge_epoch, .. } => (Held::Nothing, purge_epoch),
                _ => return,
            };
            // Report the worse of the states before and after the read: the store may have lost data in
            // between.
            let validity = view.validity(row).max(*validity);
            let has_refused_writes = view.members.replicas.has_refused_writes();
            cx.send(
                *to,
                Body::ReadReply { op: *op, held, validity, purge_epoch, disk_us, has_refused_writes },
            );
        }
        (ReplicaStep::Store { .. }, Outcome::Row(write_result)) => {
            cx.counters.lww_losses += write_result.losses.lww;
            cx.counters.superseded_overflow += write_result.losses.superseded_overflow;
        }
        _ => {}
    }
}

/// Acknowledges a write once it is durable.
pub(crate) fn synced(
    cx: &mut Context<'_>,
    view: View<'_>,
    step: &ReplicaStep,
    durability: Durability,
    disk_us: u32,
) {
    if let &ReplicaStep::Store { to, op, ref row, fallback_for, outranked_by, replaced, .. } = step {
        // It is measured here because a store need not report an uneventful merge as applied.
        if view.members.is_remote(to) {
            let partition = view.partition_of(row);
            cx.measure(Measure::Served {
                kind: Kind::Put,
                partition,
                node: cx.me.node,
                after_us: disk_us.into(),
            });
        }
        cx.send(
            to,
            Body::Stored {
                op,
                fallback_for,
                durability,
                outranked_by,
                disk_us,
                is_replaced: replaced.is_some(),
            },
        );
    }
}

/// Reports a store failure to the coordinator.
pub(crate) fn failed(cx: &mut Context<'_>, step: &ReplicaStep, failure: &StoreFailure, disk_us: u32) {
    match *step {
        ReplicaStep::Store { to, op, ref row, .. } => {
            if let StoreFailure::Outdated { raised, .. } = *failure {
                cx.counters.outdated_records += 1;
                return cx.send(to, Body::Outdated { op, raised });
            }
            if matches!(failure, StoreFailure::Corrupt(_)) {
                // The row rejects every write until it is repaired.
                cx.corrupt_rows.push(row.clone());
            }
            cx.send(to, Body::NotStored { op, reason: failure.to_string() });
        }
        ReplicaStep::Read { to, op, .. } if matches!(failure, StoreFailure::NoMemory) => {
            cx.send(to, Body::NotStored { op, reason: failure.to_string() });
        }
        ReplicaStep::Read { to, op, validity, .. } => {
            // The epoch is meaningless without a record.
            let held = Held::Unreadable;
            cx.send(
                to,
                Body::ReadReply { op, held, validity, purge_epoch: 0, disk_us, has_refused_writes: false },
            );
        }
    }
}

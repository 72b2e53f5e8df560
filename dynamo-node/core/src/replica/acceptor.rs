//! The acceptor of per-key consensus (rule P17). A proposer asks its own node like any other.

use dynamo_types::error::{BusyCause, Failure};
use dynamo_types::id::NodeId;

use crate::context::Context;
use crate::interface::measure::{Kind, Measure};
use crate::interface::message::{Body, KeyVote, Question, VoteReply, VoteRequest};
use crate::interface::pending::{Pending, VoteKind, VoteStep};
use crate::record::{Encoded, Motion, Record};
use crate::store::{Found, OpKind, Outcome, StoreFailure, StoreQuery, WriteResult};
use crate::view::View;

/// Passes a request to the store, or refuses it.
pub(crate) fn ask(cx: &mut Context<'_>, view: View<'_>, from: NodeId, request: VoteRequest) {
    let VoteRequest { op, serial, row, epoch, purge_epoch, known, question, fence } = request;
    let kind = match question {
        Question::Probe | Question::Read => VoteKind::Read,
        Question::Vote(Motion::Prepare(ballot)) => VoteKind::Prepare(ballot),
        Question::Vote(Motion::Accept(ballot, _)) => VoteKind::Accept(ballot),
        Question::Vote(Motion::Commit(ballot, None)) => VoteKind::BareCommit(ballot),
        Question::Vote(Motion::Commit(..)) => VoteKind::Commit,
    };
    let step = Box::new(VoteStep {
        to: from,
        op,
        serial,
        row: row.clone(),
        epoch,
        known,
        kind,
        fence,
        unsynced: None,
    });
    match (question, refusal(cx, view, &step)) {
        (Question::Probe, _) if view.may_propose(&row) => {
            reply(cx, &step, KeyVote::Granted { record: None, purge_epoch }, 0);
        }
        (Question::Probe, _) => reply(cx, &step, KeyVote::Abstains, 0),
        (_, Some(refusal)) => reply(cx, &step, refusal, 0),
        (Question::Read, None) => {
            let partition = view.partition_of(&row);
            let query = match known {
                Some(known) => StoreQuery::HeldUnless { row, partition, known, known_leaf: None },
                None => StoreQuery::Held { row, partition },
            };
            cx.query(query, Pending::Acceptor(step));
        }
        (Question::Vote(_), None) if cx.pending.is_backlogged(cx.config) => {
            reply(cx, &step, KeyVote::Failed(cx.busy(BusyCause::Store)), 0);
        }
        (Question::Vote(motion), None) => {
            cx.update_row(
                view.synced(row, OpKind::Vote { motion: Box::new(motion), purge_epoch }),
                Pending::Acceptor(step),
            );
        }
    }
}

/// Handles a completed store operation. Returns the vote to send after the sync.
pub(crate) fn applied(
    cx: &mut Context<'_>,
    view: View<'_>,
    step: &VoteStep,
    outcome: Outcome,
    disk_us: u32,
) -> Option<KeyVote> {
    let (record, purge_epoch) = match outcome {
        Outcome::Row(write_result) => return voted(cx, step, write_result),
        Outcome::Query(Found::Same { purge_epoch }) => (None, purge_epoch),
        Outcome::Query(Found::Held { record, purge_epoch, .. }) => {
            (Some(record.unwrap_or_default()), purge_epoch)
        }
        _ => return None,
    };
    grant(cx, view, step, KeyVote::Granted { record, purge_epoch }, disk_us);
    None
}

pub(crate) fn synced(cx: &mut Context<'_>, view: View<'_>, mut step: VoteStep, disk_us: u32) {
    if let Some(vote) = step.unsynced.take() {
        grant(cx, view, &step, vote, disk_us);
    }
}

pub(crate) fn failed(cx: &mut Context<'_>, step: &VoteStep, failure: StoreFailure, disk_us: u32) {
    if matches!(failure, StoreFailure::Corrupt(_)) {
        cx.corrupt_rows.push(step.row.clone());
    }
    let vote = match failure {
        StoreFailure::Outdated { raised, .. } => KeyVote::Outdated(raised),
        StoreFailure::NoMemory => KeyVote::Failed(cx.busy(BusyCause::Memory)),
        StoreFailure::Full(reason) => KeyVote::Failed(Failure::Full { node: cx.name(), reason }),
        failure => KeyVote::Failed(Failure::StoreFailed { node: cx.name(), reason: failure.to_string() }),
    };
    reply(cx, step, vote, disk_us);
}

fn voted(cx: &mut Context<'_>, step: &VoteStep, write_result: WriteResult) -> Option<KeyVote> {
    let record = write_result.record.unwrap_or_default();
    if let Some(rejection) = rejection(cx, step.kind, &record) {
        reply(cx, step, rejection, 0);
        return None;
    }
    let hash = write_result.encoded.as_ref().map(Encoded::hash);
    if step.to == cx.me.node {
        reply(cx, step, KeyVote::Applied(hash), 0);
    }
    let is_wanted = matches!(step.kind, VoteKind::Prepare(_)) && (hash.is_none() || hash != step.known);
    Some(KeyVote::Granted { record: is_wanted.then_some(record), purge_epoch: write_result.purge_epoch })
}

/// Only the promise decides: repair may have brought a copy of a proposal that must not be acknowledged.
fn rejection(cx: &Context<'_>, kind: VoteKind, record: &Record) -> Option<KeyVote> {
    match kind {
        VoteKind::Accept(ballot) if flaw!(cx.config, counts_copies) && record.accepted() == ballot => None,
        VoteKind::Prepare(ballot) | VoteKind::Accept(ballot) if record.promised() != ballot => {
            Some(KeyVote::Preempted(record.promised()))
        }
        VoteKind::BareCommit(ballot) if record.accepted() < ballot || record.is_pending() => {
            Some(KeyVote::Missing)
        }
        _ => None,
    }
}

/// Sends a vote, unless the ring changed or data was lost during the store operation.
fn grant(cx: &mut Context<'_>, view: View<'_>, step: &VoteStep, vote: KeyVote, disk_us: u32) {
    cx.measure(Measure::Served {
        kind: if matches!(step.kind, VoteKind::Read) { Kind::Get } else { Kind::Put },
        partition: view.partition_of(&step.row),
        node: cx.me.node,
        after_us: disk_us.into(),
    });
    let vote = refusal(cx, view, step).unwrap_or(vote);
    reply(cx, step, vote, disk_us);
}

fn refusal(cx: &Context<'_>, view: View<'_>, step: &VoteStep) -> Option<KeyVote> {
    let placed = view.placed(&step.row);
    let is_holder = placed.is_holder(cx.me.node) || flaw!(cx.config, fallback_votes);
    if placed.epoch != step.epoch || !is_holder || view.is_retired(&step.row) {
        return Some(KeyVote::WrongPlacement);
    }
    let is_commit = matches!(step.kind, VoteKind::Commit | VoteKind::BareCommit(_));
    (!is_commit && !view.may_vote(&step.row)).then_some(KeyVote::Abstains)
}

/// `disk_us` is the duration of the finished store operation, if the vote has waited for one.
fn reply(cx: &mut Context<'_>, step: &VoteStep, vote: KeyVote, disk_us: u32) {
    let reply = VoteReply { op: step.op, serial: step.serial, vote, wall: cx.cluster_time, disk_us };
    cx.send(step.to, Body::Voted(Box::new(reply)));
}

//! The common interface of the per-request state machines.

use dynamo_types::error::Failure;
use dynamo_types::wire::rpc::{Request, Stamping, Verb};

use super::confirm::Confirm;
use super::deadline::deadline_of;
use super::dispatch::Holds;
use super::forward::Forward;
use super::get::Get;
use super::inspect::Inspect;
use super::intake::RequestIdentity;
use super::never_retried::NeverRetried;
use super::overtaking::Arrival;
use super::put::Put;
use super::reading::Reader;
use super::refusal::Refusal;
use super::resend::Acknowledgements;
use super::scan::Scan;
use super::trace::TraceLog;
use super::update::{Converge, Delegate, Proposer};
use super::{Event, RequestParams, Step, intake};
use crate::context::{Caller, Context};
use crate::fence::Access;
use crate::ids::OpId;
use crate::interface::measure::Kind;
use crate::record::row::Row;
use crate::time::Instant;
use crate::view::View;

#[derive(Debug)]
pub(super) enum Operation {
    Get(Box<Get>),
    Put(Box<Put>),
    Scan(Box<Scan>),
    Forward(Box<Forward>),
    Confirm(Box<Confirm>),
    Propose(Box<Proposer>),
    Converge(Box<Converge>),
    Delegate(Box<Delegate>),
    Inspect(Box<Inspect>),
}

impl Operation {
    /// The kind and start time of an unanswered get or put.
    pub(super) fn unanswered(&self) -> Option<(Kind, Instant)> {
        match self {
            Self::Get(get) => Some((Kind::Get, get.unanswered_since()?)),
            Self::Put(put) => Some((Kind::Put, put.unanswered_since()?)),
            Self::Forward(forward) => Some((Kind::Put, forward.queued_since()?)),
            Self::Converge(round) => Some((Kind::Put, round.unanswered_since()?)),
            _ => None,
        }
    }

    /// What its own replica has to admit, while it reads or writes under an epoch.
    pub(super) fn access(&self, cx: &Context<'_>, op: OpId) -> Option<Access> {
        let (row, fence) = match self {
            Self::Put(put) => (put.row(), put.fence()),
            Self::Converge(round) => (round.row(), round.fence()),
            _ => return None,
        };
        Some(Access { coordinator: cx.me.node, op, token: row.token(), epoch: fence? })
    }

    /// The row and arrival of a blind put that has just succeeded.
    pub(super) fn take_blind_put(&mut self) -> Option<(&Row, Arrival)> {
        match self {
            Self::Put(put) => put.take_success().map(|arrival| (put.row(), arrival)),
            Self::Propose(proposer) => proposer.take_success().map(|arrival| (proposer.row(), arrival)),
            _ => None,
        }
    }

    /// The number of requests queued in this operation.
    pub(super) fn waiting(&self) -> usize {
        match self {
            Self::Propose(proposer) => proposer.waiting(),
            Self::Converge(round) => round.waiting(),
            _ => 0,
        }
    }

    /// Handles an event. Returns the operation's id, which changes when it restarts, and its next step.
    pub(super) fn on(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        op: OpId,
        event: Event,
        acknowledgements: &Acknowledgements,
    ) -> (OpId, Step) {
        let step = match self {
            Self::Get(get) => return get.handle(cx, view, op, event),
            Self::Put(put) => match put.on(cx, view, op, event, acknowledgements) {
                Step::Restart => return put.restart(cx, view),
                step => step,
            },
            Self::Confirm(confirm) => confirm.on(cx, view, op, &event),
            Self::Scan(scan) => return scan.on(cx, view, event),
            Self::Forward(forward) => match forward.on(cx, view, op, event) {
                Step::Restart => return forward.restart(cx, view),
                step => step,
            },
            Self::Propose(proposer) => proposer.on(cx, view, event),
            Self::Converge(round) => return round.on(cx, view, op, event, acknowledgements),
            Self::Delegate(delegate) => delegate.on(cx, view, op, event),
            Self::Inspect(inspect) => inspect.on(cx, view, event),
        };
        (op, step)
    }

    /// Aborts the operation. Callers get `failure`, or an unknown outcome if a write may have taken effect.
    pub(super) fn end(self, cx: &mut Context<'_>, state_version: u64, failure: &Failure) {
        let (caller, failure) = match self {
            Self::Get(get) => (get.into_caller(), failure.clone()),
            Self::Scan(scan) => (Some(scan.caller()), failure.clone()),
            Self::Confirm(confirm) => (Some(confirm.caller), failure.clone()),
            Self::Inspect(inspect) => (Some(inspect.caller), failure.clone()),
            Self::Put(put) => put.into_caller(),
            Self::Forward(forward) => forward.into_caller(),
            Self::Delegate(delegate) => delegate.into_caller(failure),
            Self::Propose(proposer) => return proposer.end(cx, state_version, failure),
            Self::Converge(round) => return round.end(cx, state_version, failure),
        };
        if let Some(caller) = caller {
            cx.answer(caller, state_version, Err(failure));
        }
    }
}

/// Starts the state machine of a request that this node coordinates. On failure, nothing was started.
pub(super) fn start(
    cx: &mut Context<'_>,
    view: View<'_>,
    op: OpId,
    caller: Caller,
    request: Request,
    holds: &Holds,
    never_retried: &NeverRetried,
) -> Result<(Operation, Step), Refusal> {
    let deadline = deadline_of(cx, &request);
    let mut identity = RequestIdentity::of(cx, &request);
    let Request { sent_ms, verb, options, .. } = request;
    let (verb, log) = TraceLog::of(cx, verb);
    let wall = intake::reads_at(cx.cluster_time, sent_ms);
    let reader = Reader { wall, reads_collections: options.reads_collections };
    let params =
        RequestParams { caller, deadline, reader, log, fence: holds.fence, previous: holds.previous.clone() };
    match verb {
        Verb::Get(asked) => {
            let (get, step) = Get::start(cx, view, op, params, asked, options.is_poll)?;
            Ok((Operation::Get(get), step))
        }
        Verb::Map { known_version } => {
            let mut confirm = Box::new(Confirm::new(cx, &params, known_version));
            let step = confirm.on(cx, view, op, &Event::Timer);
            Ok((Operation::Confirm(confirm), step))
        }
        Verb::Put(asked) => {
            // A trace has no way to ask for a second round.
            if params.log.is_enabled() {
                identity.stamping = Stamping::Coordinator;
            }
            identity.repeats_rounds &= holds.fence.is_some();
            let (put, step) = Put::start(cx, view, op, params, identity, &asked, never_retried)?;
            Ok((Operation::Put(put), step))
        }
        Verb::Inspect(asked) => {
            let (inspect, step) = Inspect::start(cx, view, op, &params, asked)?;
            Ok((Operation::Inspect(inspect), step))
        }
        Verb::Scan(_) | Verb::Records(_) | Verb::Digests(_) => {
            let (scan, step) = Scan::start(cx, view, op, &params, verb)?;
            Ok((Operation::Scan(scan), step))
        }
        _ => Err(Failure::Malformed {
            reason: "internal error: the request reached the wrong handler".to_owned(),
        }
        .into()),
    }
}

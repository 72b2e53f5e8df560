//! Per-key consensus (rule P17), for updates and for all requests in a linearizable bucket.
//!
//! | module | purpose |
//! |---|---|
//! | `delegate`, `duplicates` | bring an update to its proposer at most once |
//! | `waiter`, `trace` | one request at the proposer |
//! | `proposer` | the queue and the rounds of one key |
//! | `poll` | the votes of one phase |
//! | `batch` | evaluates requests into a proposal |
//!
//! The acceptor is `replica::acceptor`, and its state is `record::Votes`.

mod batch;
mod delegate;
mod duplicates;
mod poll;
mod proposer;
mod trace;
mod waiter;

use std::collections::BTreeMap;

use shared::error::Failure;
use shared::id::NodeId;
use shared::wire::rpc::{Request, Verb};

use super::forward::Forward;
use super::operation::{Operation, deadline_of};
use super::{Coordinator, Entry, Event, refuse};
use crate::context::{Caller, Context};
use crate::ids::OpId;
use crate::input::key_of;
use crate::row::Row;
use crate::time::Instant;
use crate::view::View;

pub(super) use delegate::Delegate;
use duplicates::Duplicates;
pub(super) use proposer::Proposer;
pub(super) use waiter::Waiter;

/// An owner that responded this recently gets updates without a probe.
const ALIVE_FOR_MS: u64 = 20;

/// What the proposers of one shard share.
#[derive(Debug, Default)]
pub(super) struct Consensus {
    proposers: BTreeMap<Row, OpId>,
    /// The requests in their queues.
    pub(super) waiting: usize,
    duplicates: Duplicates,
    /// When other nodes last responded to a forwarded request.
    pub(super) responded: BTreeMap<NodeId, Instant>,
}

impl Consensus {
    pub(super) fn proposer_of(&self, row: &Row) -> Option<OpId> {
        self.proposers.get(row).copied()
    }

    /// An operation has ended.
    pub(super) fn forget(&mut self, operation: &Operation) {
        if let Operation::Propose(proposer) = operation {
            self.proposers.remove(proposer.row());
            self.waiting = self.waiting.saturating_sub(proposer.waiting());
        }
    }
}

/// The row of a request that needs consensus. A read that repairs a corrupt row does not.
pub(super) fn row_of(view: View<'_>, caller: Caller, verb: &Verb) -> Option<Row> {
    let (bucket, key) = key_of(verb).filter(|_| caller != Caller::Nobody)?;
    (is_update(verb) || view.state().is_linearizable(bucket)).then(|| Row::new(bucket, key.clone()))
}

fn is_update(verb: &Verb) -> bool {
    matches!(verb, Verb::Update(_) | Verb::TraceUpdate(_))
}

/// The size of a majority of a key's owners.
fn needed(view: View<'_>) -> u8 {
    view.state().key_majority()
}

fn unavailable(view: View<'_>) -> Failure {
    Failure::QuorumNotMet { needed: needed(view), reached: 0, uncompared: 0 }
}

fn unknown(view: View<'_>) -> Failure {
    Failure::OutcomeUnknown { needed: needed(view), reached: 0 }
}

/// The owners that could propose. All nodes prefer the same one, which avoids duels.
fn candidates(view: View<'_>, row: &Row, is_relayed: bool) -> Vec<NodeId> {
    let members = view.members;
    let is_fit =
        |&node: &NodeId| if node == members.me { view.may_propose(row) } else { members.is_not_down(node) };
    let mut owners: Vec<NodeId> = view.placed(row).readers().iter().copied().filter(is_fit).collect();
    owners.sort_by_key(|&node| {
        (is_relayed && node == members.me, !members.is_up(node), members.is_draining(node))
    });
    owners
}

impl Coordinator {
    /// Queues a request here or forwards it. `is_relayed`: this node's store has refused it before.
    pub(super) fn propose(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        caller: Caller,
        (row, request): (Row, Request),
        is_relayed: bool,
    ) {
        if matches!(caller, Caller::Node(_, op) if !self.consensus.duplicates.is_first(cx, op)) {
            return;
        }
        if self.operations.len().max(self.consensus.waiting) >= cx.config.shard_operations_max() {
            return refuse(cx, view, caller);
        }
        if matches!(caller, Caller::Client(_))
            && view.state().has_consensus()
            && view.state().buckets.contains_key(&row.bucket())
        {
            let owners = candidates(view, &row, is_relayed);
            if owners.first().is_some_and(|&first| first != cx.me.node) {
                return self.forward_to(cx, view, caller, (row, request), owners);
            }
        }
        match Waiter::new(cx, view, caller, &row, request) {
            Ok(waiter) => self.enqueue(cx, view, row, waiter),
            Err(failure) => cx.answer(caller, view.state().version, Err(failure)),
        }
    }

    /// Completes an abandoned proposal, which would keep its row from being purged.
    pub(crate) fn finish_round(&mut self, cx: &mut Context<'_>, view: View<'_>, row: Row) {
        if let Ok(waiter) = Waiter::for_nobody(cx, view, &row) {
            self.enqueue(cx, view, row, waiter);
        }
    }

    fn enqueue(&mut self, cx: &mut Context<'_>, view: View<'_>, row: Row, waiter: Waiter) {
        let op = *self.consensus.proposers.entry(row).or_insert_with_key(|row| {
            let op = cx.ids.operation();
            let proposer = Box::new(Proposer::new(op, row.clone()));
            let mut entry = Entry::new(op, Operation::Propose(proposer));
            entry.rounds.begin(cx);
            self.operations.insert(op.number(), entry);
            op
        });
        self.happen(cx, view, op, Event::Submitted(Box::new(waiter)));
    }

    fn forward_to(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        caller: Caller,
        (row, request): (Row, Request),
        owners: Vec<NodeId>,
    ) {
        let (op, deadline) = (cx.ids.operation(), deadline_of(cx, &request));
        let (step, operation) = if is_update(&request.verb) && !cx.config.flaws.resends_after_silence {
            let responded = owners.first().and_then(|first| self.consensus.responded.get(first));
            let is_alive = responded.is_some_and(|&at| cx.now.monotonic.since_ms(at) < ALIVE_FOR_MS);
            let mut delegate = Box::new(Delegate::new(caller, row, request, owners, deadline));
            (delegate.ask_next(cx, view, op, is_alive), Operation::Delegate(delegate))
        } else {
            let mut forward = Box::new(Forward::new(cx, caller, &request, owners, deadline));
            (forward.start(cx, view, op), Operation::Forward(forward))
        };
        self.keep(cx, view, Entry::new(op, operation), step);
    }
}

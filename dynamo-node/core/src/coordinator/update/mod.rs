//! Updates, conditional puts, and all requests in a linearizable bucket. They run by per-key consensus (rule P17) or converge (rule P18).
//!
//! The two kinds take turns on a key, so that neither misses the other's writes while one node coordinates both.
//!
//! | module | purpose |
//! |---|---|
//! | `delegate` | brings an update to its coordinator at most once |
//! | `waiter`, `trace` | one request at that coordinator |
//! | `converge` | a round of convergent updates |
//! | `proposer` | the consensus rounds of one key |
//! | `poll` | the votes of one phase |
//! | `batch` | evaluates requests into a proposal |
//!
//! The acceptor is `replica::acceptor`, and its state is `record::Votes`.

mod batch;
mod converge;
mod delegate;
mod poll;
mod proposer;
mod trace;
mod waiter;

use std::collections::{BTreeMap, VecDeque};

use dynamo_types::error::Failure;
use dynamo_types::id::NodeId;
use dynamo_types::level::Durability;
use dynamo_types::wire::client::Put;
use dynamo_types::wire::rpc::{Request, Verb};
use dynamo_types::wire::update::Convergent;

use super::duplicates::Duplicates;
use super::forward::put_of;
use super::operation::Operation;
use super::{Coordinator, Entry, Event, Step};
use crate::context::{Caller, Context};
use crate::ids::OpId;
use crate::interface::input::key_of;
use crate::interface::message::traffic_by_size;
use crate::record::row::Row;
use crate::ring::phase::majority_of;
use crate::time::Instant;
use crate::view::View;

pub(super) use converge::Converge;
pub(super) use delegate::Delegate;
pub(super) use proposer::Proposer;
pub(super) use waiter::{Mandate, Waiter, copies_value};

/// The maximum requests in one round.
const BATCH_MAX: usize = 128;

const QUEUE_DELAY_MAX_MS: u64 = 1_000;

/// An update that depends on unresponsive nodes reports its unknown outcome after this long.
pub(super) const UNKNOWN_AFTER_MS: u64 = 800;

/// An owner that responded this recently gets updates without a probe.
const ALIVE_FOR_MS: u64 = 20;

/// State shared by the rounds of one shard.
#[derive(Debug, Default)]
pub(super) struct Updates {
    /// The operation that has a key's turn, and queues its other requests.
    pub(super) turns: BTreeMap<Row, OpId>,
    /// The requests in their queues.
    pub(super) waiting: usize,
    pub(super) duplicates: Duplicates,
    /// When other nodes last responded to a forwarded request, and far ones to any.
    pub(super) responded: BTreeMap<NodeId, Instant>,
}

impl Updates {
    pub(super) fn turn_of(&self, row: &Row) -> Option<OpId> {
        self.turns.get(row).copied()
    }

    /// Whether a node can be sent an update without a probe.
    pub(super) fn has_just_responded(&self, cx: &Context<'_>, node: NodeId) -> bool {
        self.responded.get(&node).is_some_and(|&at| cx.now.monotonic.since_ms(at) < ALIVE_FOR_MS)
    }

    /// Updates the id of the operation that holds a key's turn.
    pub(super) fn continues(&mut self, row: &Row, op: OpId) {
        if let Some(turn) = self.turns.get_mut(row) {
            *turn = op;
        }
    }

    /// Releases the turn of a finished operation.
    pub(super) fn forget(&mut self, operation: &Operation) {
        match operation {
            Operation::Propose(proposer) => self.turns.remove(proposer.row()),
            Operation::Converge(round) => self.turns.remove(round.row()),
            _ => return,
        };
        self.waiting = self.waiting.saturating_sub(operation.waiting());
    }
}

/// Whether a request is an update, a conditional put, or a get or put in a linearizable bucket.
pub(super) fn runs_in_rounds(view: View<'_>, verb: &Verb) -> bool {
    is_update(verb)
        || key_of(verb).is_some_and(|(bucket, _)| view.state().is_linearizable(bucket))
        || put_of(verb).is_some_and(|put| is_conditional(view, put))
}

/// Whether a put fails if its context is stale, because its bucket could keep no sibling.
pub(super) fn is_conditional(view: View<'_>, put: &Put) -> bool {
    let state = view.state();
    put.context.is_some()
        && (state.is_linearizable(put.bucket) || (put.protects_unseen && state.is_convergent(put.bucket)))
}

/// The row of a request that runs in rounds. A read that repairs a corrupt row does not.
pub(super) fn row_of(view: View<'_>, caller: Caller, verb: &Verb) -> Option<Row> {
    if caller == Caller::Internal || !runs_in_rounds(view, verb) {
        return None;
    }
    key_of(verb).map(|(bucket, key)| Row::new(bucket, key.clone()))
}

pub(super) fn is_update(verb: &Verb) -> bool {
    matches!(verb, Verb::Update(_) | Verb::TraceUpdate(_))
}

fn may_write(verb: &Verb) -> bool {
    match verb {
        Verb::Update(update) | Verb::TraceUpdate(update) => update.may_write(),
        verb => put_of(verb).is_some(),
    }
}

/// The quorums of an update that runs without consensus.
pub(super) fn convergent(view: View<'_>, verb: &Verb) -> Option<Convergent> {
    let (Verb::Update(update) | Verb::TraceUpdate(update)) = verb else { return None };
    let state = view.state();
    if update.may_converge() && state.is_convergent(update.bucket) {
        return update.convergent;
    }
    let is_local = state.has_local_conditions(update.bucket)
        || (update.is_local && state.merges_across_sites(update.bucket));
    is_local.then(|| {
        // A synced majority of the site, which later conditions and consensus rounds both intersect (rule P21).
        let mut quorums = Convergent::default();
        quorums.r = Some(needed(view));
        quorums.w = Some(needed(view));
        quorums.strict = Some(true);
        quorums.needs_majority = true;
        quorums.durability = Some(Durability::Synced);
        quorums
    })
}

/// The size of the values that a request writes.
pub(super) fn value_bytes(verb: &Verb) -> usize {
    match verb {
        Verb::Update(update) | Verb::TraceUpdate(update) => update.value_bytes(),
        verb => put_of(verb).and_then(|put| put.value.as_ref()).map_or(0, dynamo_types::key::Value::len),
    }
}

/// Whether a consensus round would need an owner behind a full link. A convergent update finds out when it writes.
pub(super) fn needs_full_link(view: View<'_>, row: &Row, verb: &Verb) -> bool {
    if view.members.backlogs.is_empty() || convergent(view, verb).is_some() {
        return false;
    }
    let owners = view.placed(row).readers();
    let bytes = value_bytes(verb);
    let is_full = |&owner: &NodeId| view.members.is_link_full(owner, traffic_by_size(bytes), bytes);
    view.state().by_site(owners).any(|owners| {
        let usable = owners.iter().filter(|owner| view.members.is_responsive(**owner) && !is_full(owner));
        owners.iter().any(is_full) && usable.count() < majority_of(owners.len())
    })
}

/// Whether a key's queue is so long that new requests are refused. At its full timeout, every round would start with
/// requests that are about to expire.
fn is_queue_full(cx: &Context<'_>, queue: &VecDeque<Waiter>) -> bool {
    let waited_ms = queue.front().map_or(0, |oldest| cx.now.monotonic.since_ms(oldest.stopwatch.began));
    queue.len() >= 2 * BATCH_MAX && waited_ms >= QUEUE_DELAY_MAX_MS
}

/// The size of a majority of a key's owners.
fn needed(view: View<'_>) -> u8 {
    view.state().key_majority()
}

pub(super) fn unavailable(view: View<'_>) -> Failure {
    Failure::QuorumNotMet { needed: needed(view), reached: 0, uncompared: 0 }
}

fn unknown(view: View<'_>) -> Failure {
    Failure::OutcomeUnknown { needed: needed(view), reached: 0 }
}

impl Coordinator {
    /// Validates a request, and adds it to a round of its key once it has the turn.
    pub(super) fn queue_update(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        caller: Caller,
        row: Row,
        request: Request,
    ) {
        match Waiter::new(cx, view, caller, &row, request) {
            Ok(waiter) => self.order_update(cx, view, row, waiter),
            Err(failure) => cx.answer(caller, view.state().version, Err(failure)),
        }
    }

    /// Completes an abandoned proposal, which would keep its row from being purged.
    pub(crate) fn finish_round(&mut self, cx: &mut Context<'_>, view: View<'_>, row: Row) {
        if let Ok(waiter) = Waiter::internal_read(cx, view, &row) {
            self.enqueue(cx, view, row, [waiter].into());
        }
    }

    /// Adds requests to the next rounds of their key.
    pub(super) fn enqueue(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        row: Row,
        mut waiters: VecDeque<Waiter>,
    ) {
        while let Some(op) = self.updates.turn_of(&row)
            && let Some(waiter) = waiters.pop_front()
        {
            self.deliver(cx, view, op, Event::Submitted(Box::new(waiter)));
        }
        self.begin_turn(cx, view, row, waiters);
    }

    /// The oldest request decides which kind has the turn.
    fn begin_turn(&mut self, cx: &mut Context<'_>, view: View<'_>, row: Row, waiters: VecDeque<Waiter>) {
        let Some(&Waiter { is_convergent, settings, mandate, .. }) = waiters.front() else { return };
        let op = cx.ids.operation();
        self.updates.turns.insert(row.clone(), op);
        self.updates.waiting += waiters.len();
        let operation = if is_convergent {
            Operation::Converge(Box::new(Converge::new(row, settings, mandate.fence, waiters)))
        } else {
            Operation::Propose(Box::new(Proposer::new(op, row, waiters)))
        };
        self.operations.insert(op.number(), Entry::new(cx, op, operation, cx.mark()));
        self.deliver(cx, view, op, Event::Timer);
    }

    /// Passes a finished operation's turn, if it had one, to the queued requests.
    pub(super) fn end_turn(&mut self, cx: &mut Context<'_>, view: View<'_>, entry: Entry) {
        self.updates.forget(&entry.operation);
        let (row, (waiters, write)) = match entry.operation {
            Operation::Propose(proposer) => (proposer.row().clone(), (proposer.into_queue(), None)),
            Operation::Converge(round) => (round.row().clone(), round.into_rest()),
            _ => return,
        };
        if let Some((put, wake)) = write {
            let rest = Entry::new(cx, entry.op, Operation::Put(put), cx.mark());
            self.keep(cx, view, rest, Step::Wait(wake));
        }
        self.order.changed.push(row.clone());
        self.begin_turn(cx, view, row, waiters);
    }
}

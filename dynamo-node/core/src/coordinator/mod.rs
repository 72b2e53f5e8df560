//! Coordinates client requests (Dynamo §4.5). Each request has its own state machine, as in §5 of the paper.
//! This module owns them and routes responses and timers to them.
//!
//! A new request passes through these modules:
//!
//! | module | purpose |
//! |---|---|
//! | `overload` | admits it, holds it back or refuses it |
//! | `route` | decides where and when it runs, and changes nothing |
//! | `dispatch` | acts on that decision |
//! | `forward`, `update::delegate` | take it to another node, which begins again at `route` |
//! | `order` | makes it wait for its key's turn |
//! | `overtaking` | stops it if it is a late write that could undo a later one |
//! | `get`, `put`, `update`, `scan` | coordinate it |

mod confirm;
pub(crate) mod deadline;
mod dispatch;
mod duplicates;
mod event;
mod forward;
mod get;
mod hedging;
mod inspect;
mod intake;
mod never_retried;
mod operation;
mod order;
mod overload;
mod overtaking;
mod put;
mod ranking;
pub(crate) mod reading;
mod refusal;
mod resend;
mod resent;
mod route;
mod scan;
mod settings;
mod silence;
mod sites;
mod spread;
mod stopwatch;
pub(crate) mod timing;
mod trace;
mod update;

use std::collections::BTreeSet;

use dynamo_types::error::{BusyCause, Failure};
use dynamo_types::id::NodeId;
use dynamo_types::level::Durability;
use dynamo_types::wire::observed::slowlog::Timing;
use dynamo_types::wire::rpc::Answer;

use crate::collections::in_flight::InFlight;
use crate::context::{Caller, Context, Mark};
use crate::fence::Promises;
use crate::ids::OpId;
use crate::interface::effect::Notice;
use crate::interface::measure::Kind;
use crate::interface::message::{Body, Epoch};
use crate::store::{Outcome, StoreFailure};
use crate::time::Instant;
use crate::view::View;

use duplicates::Duplicates;
use event::Event;
use hedging::Hedging;
use never_retried::NeverRetried;
use operation::Operation;
use order::Order;
use overload::Overload;
use overtaking::{RecentWrites, Snapshot};
use reading::Reader;
use resend::Acknowledgements;
use silence::Silence;
use trace::TraceLog;
use update::Updates;

/// The parameters common to all operations.
#[derive(Debug)]
struct RequestParams {
    caller: Caller,
    deadline: Instant,
    reader: Reader,
    /// Empty unless the request is traced.
    log: TraceLog,
    /// The epoch of a write that keeps its key's order, and of the read before it.
    fence: Option<Epoch>,
    /// What a put's previous round has read.
    previous: Option<Snapshot>,
}

impl RequestParams {
    /// For the read or the write of convergent updates.
    fn for_update(cx: &Context<'_>, deadline: Instant, fence: Option<Epoch>, is_traced: bool) -> Self {
        let reader = Reader { wall: cx.cluster_time, reads_collections: true };
        let log = if is_traced { TraceLog::enabled(cx.now) } else { TraceLog::default() };
        Self { caller: Caller::Round, deadline, reader, log, fence, previous: None }
    }
}

/// What the coordinator should do with an operation after an event.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Step {
    /// Keep it, and wake it at this instant.
    Wait(Instant),
    /// Restart it under a new id.
    Restart,
    /// Remove it.
    Done,
}

/// An operation with its id and timer.
#[derive(Debug)]
struct Entry {
    op: OpId,
    operation: Operation,
    wake: Instant,
    /// Whether it counts towards the limit of its kind.
    is_limited: bool,
    /// Whether it is an unanswered put that has its key's turn.
    has_turn: bool,
    rounds: timing::Rounds,
}

impl Entry {
    /// Creates an entry whose timer is not yet set. The operation has produced the effects since `mark`.
    fn new(cx: &Context<'_>, op: OpId, operation: Operation, mark: Mark) -> Self {
        Self {
            op,
            operation,
            wake: Instant::default(),
            is_limited: false,
            has_turn: false,
            rounds: timing::Rounds::begin(cx, mark),
        }
    }
}

/// The in-flight operations of one shard.
#[derive(Debug, Default)]
pub(crate) struct Coordinator {
    /// Keyed by operation number.
    operations: InFlight<Entry>,
    wakes: BTreeSet<(Instant, u64)>,
    overload: Overload,
    never_retried: NeverRetried,
    /// Apart from the updates, which would otherwise be overtaken sooner.
    forwarded_puts: Duplicates,
    hedging: Hedging,
    acknowledgements: Acknowledgements,
    updates: Updates,
    order: Order,
    silence: Silence,
    recent_writes: RecentWrites,
    /// They belong to the replica, which this node's own writes have to pass too.
    pub(crate) promises: Promises,
    /// Get and put latencies, excluding time on far links. The shard drains them.
    pub(crate) answered_us: Vec<u64>,
}

impl Coordinator {
    /// Records the latency of a finished request and frees its slot. `distance_ms` was spent on far links,
    /// and does not indicate load.
    fn release(
        &mut self,
        cx: &Context<'_>,
        unanswered: Option<(Kind, Instant)>,
        is_limited: bool,
        distance_ms: u64,
    ) {
        if let Some((kind, began)) = unanswered {
            // A base round-trip time is a minimum, so a quarter is added for jitter.
            self.answered_us.push(cx.now.monotonic.0.saturating_sub(began.plus_ms(distance_ms * 5 / 4).0));
            if is_limited {
                self.overload.ended(cx, kind, began, distance_ms);
            }
        }
    }

    /// Removes an operation, whether or not it has responded.
    fn remove(&mut self, cx: &Context<'_>, op: OpId) -> Option<Operation> {
        let Entry { operation, wake, is_limited, has_turn, .. } = self.operations.remove(op.number())?;
        self.wakes.remove(&(wake, op.number()));
        self.release(cx, operation.unanswered(), is_limited, 0);
        self.updates.forget(&operation);
        if has_turn && let Operation::Put(put) = &operation {
            self.order.put_aborted(put.row().clone());
        }
        Some(operation)
    }

    /// Handles a completed store read or an applied write.
    pub(crate) fn applied(&mut self, cx: &mut Context<'_>, view: View<'_>, op: OpId, outcome: Outcome) {
        self.deliver(cx, view, op, Event::Applied(outcome));
    }

    pub(crate) fn synced(&mut self, cx: &mut Context<'_>, view: View<'_>, op: OpId, durability: Durability) {
        self.deliver(cx, view, op, Event::Synced(durability));
    }

    pub(crate) fn failed(&mut self, cx: &mut Context<'_>, view: View<'_>, op: OpId, failure: StoreFailure) {
        if let (StoreFailure::Corrupt(_), Some(Entry { operation: Operation::Get(get), .. })) =
            (&failure, self.operations.get(op.number()))
        {
            self.damaged(cx, view, &get.row().clone());
        }
        self.deliver(cx, view, op, Event::StoreFailed(failure));
    }

    /// Ends the in-flight puts of a corrupt row with an unknown outcome. Repair may replace the row from
    /// owners that they have not reached, so they would count a lost copy.
    pub(crate) fn damaged(&mut self, cx: &mut Context<'_>, view: View<'_>, row: &crate::record::row::Row) {
        if let Some(op) = self.updates.turn_of(row) {
            self.deliver(cx, view, op, Event::Corrupt);
        }
        for op in self.matching_ids(|_| true) {
            if let Some(Entry { operation: Operation::Put(put), .. }) = self.operations.get_mut(op.number())
                && !flaw!(cx.config, counts_lost_copy)
                && put.lose_copy(row, cx.now.monotonic)
            {
                self.deliver(cx, view, op, Event::Timer);
            }
        }
    }

    /// Routes a peer's response to its operation. Responses to finished operations are dropped.
    pub(crate) fn on_message(&mut self, cx: &mut Context<'_>, view: View<'_>, from: NodeId, body: Body) {
        self.silence.heard(cx, view, from);
        if let Body::Turn(turn) = body {
            return self.on_turn_message(cx, view, from, turn);
        }
        let reported = timing::reported(from, &body);
        // Any response saves an update its probe, which over a far link is a whole round trip.
        let is_far_reply =
            matches!(body, Body::Stored { .. } | Body::ReadReply { .. }) && view.members.is_far(from);
        if is_far_reply || matches!(body, Body::Forwarded { .. }) {
            self.updates.responded.insert(from, cx.now.monotonic);
        }
        match body {
            Body::Stored { op, .. } => self.acknowledgements.note(from, op, cx.now.monotonic),
            Body::Fenced(fenced) => self.order.on_fenced(cx, view, fenced),
            _ => {}
        }
        if let Some((op, event)) = Event::of(from, body) {
            self.deliver_timed(cx, view, op, event, reported);
        }
    }

    /// Tells every operation to stop waiting for a node.
    pub(crate) fn unreachable(&mut self, cx: &mut Context<'_>, view: View<'_>, node: NodeId) {
        for op in self.matching_ids(|_| true) {
            self.deliver(cx, view, op, Event::Unreachable { node });
        }
    }

    /// Lets the operations that wait for a node resend at once, instead of after their backoff.
    pub(crate) fn connected(&mut self, cx: &mut Context<'_>, view: View<'_>, node: NodeId) {
        use Operation::{Converge, Get, Propose, Put};
        if flaw!(cx.config, ignores_reconnections) {
            return;
        }
        let resends = |operation: &Operation| matches!(operation, Get(_) | Put(_) | Converge(_) | Propose(_));
        for op in self.matching_ids(resends) {
            self.deliver(cx, view, op, Event::Connected { node });
        }
    }

    /// Lets the operations and takeovers that wait for a node go on without it.
    pub(crate) fn unresponsive(&mut self, cx: &mut Context<'_>, view: View<'_>, node: NodeId) {
        use Operation::{Converge, Delegate, Forward, Get, Put};
        let fails_over = |operation: &Operation| {
            matches!(operation, Get(_) | Put(_) | Converge(_) | Forward(_) | Delegate(_))
        };
        for op in self.matching_ids(fails_over) {
            self.deliver(cx, view, op, Event::Unresponsive { node });
        }
        self.hand_over_all(cx, view);
    }

    /// Lets puts go on without the nodes that have just stopped responding.
    fn detect_silence(&mut self, cx: &mut Context<'_>, view: View<'_>) {
        if self.silence.deadline().is_none_or(|due| cx.now.monotonic < due) {
            return;
        }
        let mut silence = std::mem::take(&mut self.silence);
        let is_awaited = |cx: &Context<'_>, node| {
            self.order.recalls(cx, view, node) || self.awaited().any(|awaited| awaited == node)
        };
        let silent = silence.tick(cx, view, is_awaited);
        self.silence = silence;
        for node in silent {
            for op in self.matching_ids(|operation| matches!(operation, Operation::Forward(_))) {
                self.deliver(cx, view, op, Event::Silent { node });
            }
            self.hand_over_all(cx, view);
        }
    }

    /// Applies a change of the cluster metadata to every operation.
    pub(crate) fn metadata_changed(&mut self, cx: &mut Context<'_>, view: View<'_>) {
        self.abort_deleted_buckets(cx, view);
        for op in self.matching_ids(|_| true) {
            self.deliver(cx, view, op, Event::MetadataChanged);
        }
        self.hand_over_all(cx, view);
    }

    /// Ends the operations of deleted buckets, even those with only read repair or hints left: their writes
    /// would be swept anyway.
    fn abort_deleted_buckets(&mut self, cx: &mut Context<'_>, view: View<'_>) {
        let is_retired = |operation: &Operation| match operation {
            Operation::Get(get) => view.is_retired(get.row()),
            Operation::Put(put) => view.is_retired(put.row()),
            _ => false,
        };
        for op in self.matching_ids(is_retired) {
            let Some(operation) = self.remove(cx, op) else { continue };
            let caller = match operation {
                Operation::Get(get) => get.into_caller(),
                Operation::Put(put) => put.into_caller().0,
                _ => None,
            };
            if let Some(caller) = caller {
                cx.answer(caller, view.state().version, Err(Failure::UnknownBucket));
            }
        }
    }

    /// Fails all requests because this node has left the cluster, so that clients try another. Writes are not
    /// rolled back.
    pub(crate) fn abandon(&mut self, cx: &mut Context<'_>) {
        let failure = Failure::Left { node: cx.name() };
        let mut ended = std::mem::take(self);
        ended.overload.abandon(cx, &failure);
        ended.order.abandon(cx, &failure);
        for op in ended.matching_ids(|_| true) {
            if let Some(operation) = ended.remove(cx, op) {
                operation.end(cx, 0, &failure);
            }
        }
    }

    /// The ids of the matching operations, oldest first.
    fn matching_ids(&self, is_wanted: impl Fn(&Operation) -> bool) -> Vec<OpId> {
        let entries = self.operations.iter().map(|(_, entry)| entry);
        entries.filter(|entry| is_wanted(&entry.operation)).map(|entry| entry.op).collect()
    }

    /// Whether an operation is a watch's poll.
    pub(crate) fn is_poll(&self, op: OpId) -> bool {
        matches!(self.operations.get(op.number()), Some(Entry { operation: Operation::Get(get), .. }) if get.is_poll)
    }

    /// The nodes that have yet to answer a forwarded request.
    pub(crate) fn awaited(&self) -> impl Iterator<Item = NodeId> {
        self.operations.iter().filter_map(|(_, entry)| match &entry.operation {
            Operation::Forward(forward) => forward.awaited(),
            _ => None,
        })
    }

    /// The number of running and queued operations.
    pub(crate) fn running(&self) -> usize {
        self.operations.len() + self.order.waiting + self.overload.waiting()
    }

    /// Whether any write has or awaits its key's turn.
    pub(crate) fn has_turns(&self) -> bool {
        !self.order.is_empty() || !self.updates.turns.is_empty()
    }

    /// The number of unfinished writes. A put may still store a hint, and an aborted consensus round has an unknown outcome.
    pub(crate) fn writes_in_flight(&self) -> usize {
        let is_write = |entry: &Entry| match &entry.operation {
            Operation::Converge(round) => round.is_writing(),
            operation => matches!(operation, Operation::Put(_) | Operation::Propose(_)),
        };
        self.operations.iter().filter(|(_, entry)| is_write(entry)).count() + self.order.waiting
    }

    /// Fires the expired timers.
    pub(crate) fn tick(&mut self, cx: &mut Context<'_>, view: View<'_>) {
        self.detect_silence(cx, view);
        self.poll_order(cx, view);
        while let Some(&(wake, number)) = self.wakes.first()
            && wake <= cx.now.monotonic
            && let Some(&Entry { op, .. }) = self.operations.get(number)
        {
            self.deliver(cx, view, op, Event::Timer);
            self.abort_if_spinning(cx, view, op);
        }
    }

    /// Aborts an operation whose timer did not advance when it fired. That is a bug, and failing one request
    /// is better than looping forever.
    fn abort_if_spinning(&mut self, cx: &mut Context<'_>, view: View<'_>, op: OpId) {
        let spins = self.operations.get(op.number()).is_some_and(|entry| entry.wake <= cx.now.monotonic);
        if spins && let Some(operation) = self.remove(cx, op) {
            let what =
                format!("internal error: aborted an operation whose timer did not advance: {operation:?}");
            cx.publish(Notice::Bug(what));
            let failure = Failure::DeadlinePassed { needed: 0, reached: 0, uncompared: 0 };
            operation.end(cx, view.state().version, &failure);
        }
    }

    /// The earliest timer.
    pub(crate) fn deadline(&self) -> Option<Instant> {
        self.wakes
            .first()
            .map(|&(wake, _)| wake)
            .into_iter()
            .chain(self.order.poll_at)
            .chain(self.silence.deadline())
            .chain(self.overload.deadline())
            .min()
    }

    fn deliver(&mut self, cx: &mut Context<'_>, view: View<'_>, op: OpId, event: Event) {
        self.deliver_timed(cx, view, op, event, Timing::default());
    }

    /// Passes an event to its operation, unless this node's own replica has fenced that. `reported` is the timing that
    /// the event's sender has measured.
    fn deliver_timed(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        op: OpId,
        event: Event,
        reported: Timing,
    ) {
        let entry = self.operations.get(op.number()).filter(|entry| entry.op == op);
        if let Some(access) = entry.and_then(|entry| entry.operation.access(cx, op))
            && let Some(Body::Fenced(fenced)) = self.promises.admit(cx, view, access)
        {
            self.order.on_fenced(cx, view, fenced);
            // The key's next round takes the request, if this one ends.
            let is_request = matches!(event, Event::Submitted(_));
            let fenced = Event::Fenced { from: cx.me.node, is_replaced: true, successor: None };
            let events = if is_request { [event, fenced] } else { [fenced, event] };
            return events.into_iter().for_each(|event| self.advance(cx, view, op, event, reported));
        }
        self.advance(cx, view, op, event, reported);
    }

    fn advance(&mut self, cx: &mut Context<'_>, view: View<'_>, op: OpId, event: Event, reported: Timing) {
        // Writes that wait for other sites must leave space for new requests.
        let is_crowded =
            view.members.has_remote() && 2 * self.operations.len() > cx.config.shard_operations_max();
        // An answer to an earlier incarnation of this node may have the same number.
        let Some(entry) = self.operations.get_mut(op.number()).filter(|entry| entry.op == op) else { return };
        let unanswered = entry.operation.unanswered();
        let wake = entry.wake;
        let is_limited = entry.is_limited;
        // A put tolerates early wake-ups and usually ends first, so keeping its timer is cheaper than moving
        // it at each step.
        let keeps_wake = matches!(entry.operation, Operation::Put(_)) && !matches!(event, Event::Timer);
        let timing = entry.rounds.until(cx, view, &event, reported);
        let distance_ms = match entry.operation {
            // The read and write of this round, plus those of the round that its requests queued behind.
            Operation::Converge(_) => 4 * cx.quorum_rtt_ms,
            _ => entry.rounds.distance_ms(),
        };
        if let (Operation::Forward(forward), Event::Forwarded { from, response }) = (&entry.operation, &event)
            && matches!(response.result, Ok(Answer::Outranked(_)))
        {
            self.order.remember_keeper(forward.request_id(), *from);
        }
        if let Operation::Put(put) = &mut entry.operation {
            put.note_later_puts(cx, &self.recent_writes);
        }
        let waited = entry.operation.waiting();
        let mark = cx.mark();
        let (next_op, mut step) = entry.operation.on(cx, view, op, event, &self.acknowledgements);
        if is_crowded
            && let Operation::Put(put) = &mut entry.operation
            && put.stop_awaiting_sites(cx, view)
        {
            step = Step::Done;
        }
        entry.rounds.after(cx, timing, mark);
        cx.check("every queued update is counted", self.updates.waiting >= waited);
        self.updates.waiting = (self.updates.waiting + entry.operation.waiting()).saturating_sub(waited);
        if entry.operation.waiting() < waited {
            // The next batch is timed on its own.
            entry.rounds = timing::Rounds::begin(cx, mark);
        }
        if let Operation::Get(get) = &mut entry.operation
            && let Some(node) = get.take_fast_replica()
        {
            self.hedging.record_fast(node, cx.now.monotonic);
        }
        if let Some((row, arrival)) = entry.operation.take_blind_put() {
            self.recent_writes.put_succeeded(row, arrival);
        }
        let is_answered = entry.operation.unanswered().is_none() || step == Step::Done;
        let ended_turn = match &entry.operation {
            Operation::Put(put) if entry.has_turn && (is_answered || put.is_straggling(cx, view)) => {
                entry.has_turn = false;
                Some((put.row().clone(), put.ending()))
            }
            _ => None,
        };
        match step {
            Step::Wait(next) if keeps_wake && next_op == op && next >= wake => {}
            Step::Wait(next) if next_op == op => {
                if std::mem::replace(&mut entry.wake, next) != next {
                    self.wakes.remove(&(wake, op.number()));
                    self.wakes.insert((next, op.number()));
                }
            }
            _ => {
                self.wakes.remove(&(wake, op.number()));
                if let Some(entry) = self.operations.remove(op.number()) {
                    self.keep(cx, view, Entry { op: next_op, ..entry }, step);
                }
            }
        }
        if is_answered {
            self.release(cx, unanswered, is_limited, distance_ms);
        }
        if let Some((row, ending)) = ended_turn {
            self.put_ended(cx, row, ending);
        }
    }

    fn keep(&mut self, cx: &mut Context<'_>, view: View<'_>, mut entry: Entry, step: Step) {
        match (step, &mut entry.operation) {
            (Step::Wait(wake), operation) => {
                if let Operation::Converge(round) = operation {
                    self.updates.continues(round.row(), entry.op);
                }
                self.wakes.insert((wake, entry.op.number()));
                self.operations.insert(entry.op.number(), Entry { wake, ..entry });
            }
            (_, Operation::Get(get)) => get.send_trace(cx, view),
            (_, Operation::Put(put)) => put.send_trace(cx, view),
            _ => self.end_turn(cx, view, entry),
        }
    }
}

fn refuse(cx: &mut Context<'_>, view: View<'_>, caller: Caller, cause: BusyCause) {
    cx.answer(caller, view.state().version, Err(cx.busy(cause)));
}

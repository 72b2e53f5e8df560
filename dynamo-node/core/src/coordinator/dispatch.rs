//! Admits a request, and sends it along its [`Route`].

use dynamo_types::id::NodeId;
use dynamo_types::wire::rpc::{Answer, Request, Verb};

use super::deadline::{deadline_of, start_clock};
use super::duplicates::Arrival;
use super::forward::{Forward, put_of};
use super::operation::{self, Operation};
use super::overtaking::Snapshot;
use super::route::Route;
use super::{Coordinator, Entry, Step, confirm, trace, update};
use crate::context::{Caller, Context, Mark};
use crate::ids::OpId;
use crate::interface::input::Intake;
use crate::interface::message::Epoch;
use crate::record::row::Row;
use crate::view::View;

/// What an operation holds until it responds.
#[derive(Debug, Default)]
pub(super) struct Holds {
    /// Whether it counts towards the limit on requests of its kind.
    pub(super) is_limited: bool,
    /// The row of a put that has its key's turn.
    pub(super) turn: Option<Row>,
    /// The epoch of that turn.
    pub(super) fence: Option<Epoch>,
    /// What the put's previous round has read, if the turn was kept since.
    pub(super) previous: Option<Snapshot>,
}

impl Coordinator {
    /// Begins a client's request, which another node may have forwarded.
    pub(crate) fn begin(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        caller: Caller,
        mut request: Request,
        intake: Intake,
    ) {
        request.sent_once.drain(..).for_each(|earlier| self.never_retried.was_sent_once(earlier));
        let admitted = match caller {
            Caller::Client(call) => {
                start_clock(cx, view, &mut request);
                self.overload.admit(cx, view, call, request, intake)
            }
            Caller::Node(_, op) if self.is_duplicate(cx, view, op, &request.verb) => None,
            Caller::Node(..) | Caller::Internal | Caller::Round => Some(request),
        };
        if let Some(request) = admitted {
            self.dispatch(cx, view, caller, request, intake);
        }
    }

    /// Tells admission control of the responses among the effects since `mark`.
    pub(crate) fn release_answered(&mut self, cx: &Context<'_>, mark: Mark) {
        self.overload.release_answered(cx, mark);
    }

    /// Begins a request that has waited for admission. Returns whether there was one.
    pub(crate) fn admit_next(&mut self, cx: &mut Context<'_>, view: View<'_>) -> bool {
        let Some(next) = self.overload.next(cx, view) else { return false };
        self.dispatch(cx, view, Caller::Client(next.call), next.request, next.intake);
        true
    }

    /// Records a forwarded request, and returns whether it must be dropped.
    fn is_duplicate(&mut self, cx: &Context<'_>, view: View<'_>, op: OpId, verb: &Verb) -> bool {
        // Unlike an update, an overtaken put may run: it is idempotent, and a large one is easily overtaken.
        if put_of(verb).is_some() && self.forwarded_puts.record(cx, op) == Arrival::Repeated {
            return true;
        }
        update::runs_in_rounds(view, verb) && self.updates.duplicates.record(cx, op) != Arrival::First
    }

    fn dispatch(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        caller: Caller,
        request: Request,
        intake: Intake,
    ) {
        let is_limited = intake != Intake::Bulk;
        // An ordered put is shed where it enters. Refusing it later would only move the partition to the next owner.
        let is_limited_here = is_limited && matches!(caller, Caller::Client(_));
        match self.route(cx, view, caller, &request, intake) {
            Route::Refuse(refusal) => refusal.send(cx, view, caller),
            Route::Map { known_version } => {
                cx.answer(caller, view.state().version, Ok(confirm::map_after(view, known_version)));
            }
            Route::Overtaken(result) => cx.answer(caller, view.state().version, result.map(Answer::Written)),
            Route::Coordinate => {
                self.coordinate(cx, view, caller, request, Holds { is_limited, ..Holds::default() });
            }
            Route::Forward(nodes) => self.forward(cx, view, Forward::new(cx, caller, request, nodes), false),
            Route::ForwardToQueue(nodes) => {
                self.forward(cx, view, Forward::to_queue(cx, caller, request, nodes), is_limited_here);
            }
            Route::Delegate(row, nodes) => self.delegate(cx, view, caller, row, request, nodes),
            Route::QueuePut(row) => self.queue_put(cx, view, caller, row, request, is_limited_here),
            Route::SecondRound(row) => self.continue_put(cx, view, caller, row, request, is_limited_here),
            Route::QueueUpdate(row) => self.queue_update(cx, view, caller, row, request),
        }
    }

    /// Starts a request's state machine on this node.
    pub(super) fn coordinate(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        caller: Caller,
        request: Request,
        holds: Holds,
    ) {
        let op = cx.ids.operation();
        let mark = cx.mark();
        let id = request.id;
        let traced = if let Verb::Trace(traced) = &request.verb { Some(traced.clone()) } else { None };
        let started = operation::start(cx, view, op, caller, request, &holds, &self.never_retried);
        let (mut operation, step) = match (started, traced) {
            (Ok(started), _) => started,
            (Err(refusal), None) => return refusal.send(cx, view, caller),
            (Err(refusal), Some(traced)) => return trace::refuse(cx, view, caller, &traced, refusal),
        };
        match (&mut operation, caller) {
            (Operation::Put(_), Caller::Client(_)) => self.never_retried.coordinates(id),
            (Operation::Get(get), _) if self.hedging.should_hedge(cx.now.monotonic, cx.config) => {
                get.reserve_hedge_targets(cx.me.node, view, &self.hedging);
            }
            _ => {}
        }
        let Holds { is_limited, turn, .. } = holds;
        if let Some(access) = operation.access(cx, op) {
            // If this node has promised a higher epoch, the put ends at its next event.
            _ = self.promises.admit(cx, view, access);
        }
        let entry = Entry { is_limited, has_turn: turn.is_some(), ..Entry::new(cx, op, operation, mark) };
        if let Some(row) = turn {
            self.order.put_started(row);
        }
        self.keep_new(cx, view, entry, step);
    }

    fn forward(&mut self, cx: &mut Context<'_>, view: View<'_>, mut forward: Box<Forward>, is_limited: bool) {
        let op = cx.ids.operation();
        let mark = cx.mark();
        forward.avoid(&self.silence);
        let step = forward.start(cx, view, op);
        forward.watch(cx, view, &mut self.silence);
        let entry = Entry { is_limited, ..Entry::new(cx, op, Operation::Forward(forward), mark) };
        self.keep_new(cx, view, entry, step);
    }

    fn delegate(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        caller: Caller,
        row: Row,
        request: Request,
        nodes: Vec<NodeId>,
    ) {
        let op = cx.ids.operation();
        let mark = cx.mark();
        let deadline = deadline_of(cx, &request);
        // Its connection may have closed since that response.
        let is_alive = nodes.first().is_some_and(|&first| {
            self.updates.has_just_responded(cx, first) && !view.members.responses.is_unconfirmed(first)
        });
        let mut delegate = Box::new(update::Delegate::new(cx, view, caller, row, request, nodes, deadline));
        let step = delegate.try_next(cx, view, op, is_alive);
        self.keep_new(cx, view, Entry::new(cx, op, Operation::Delegate(delegate), mark), step);
    }

    fn keep_new(&mut self, cx: &mut Context<'_>, view: View<'_>, entry: Entry, step: Step) {
        if entry.is_limited
            && let Some((kind, _)) = entry.operation.unanswered()
        {
            self.overload.began(kind);
        }
        self.keep(cx, view, entry, step);
    }
}

//! Admits a request, and chooses between forwarding it, queueing it for its key and starting it.

use dynamo_types::error::Failure;
use dynamo_types::wire::rpc::{Request, Verb};

use super::deadline::{deadline_of, is_late};
use super::duplicates::Arrival;
use super::forward::{Forward, put_of};
use super::operation::{self, Operation};
use super::{Coordinator, Entry, Step, confirm, order, refusal, refuse, sites, trace, update};
use crate::context::busy::Busy;
use crate::context::{Caller, Context};
use crate::interface::input::Intake;
use crate::record::row::Row;
use crate::view::View;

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
            Caller::Client(call) => self.overload.admit(cx, view, call, request, intake),
            // Unlike an update, an overtaken put may run: it is idempotent, and a large one is easily overtaken.
            Caller::Node(_, op) if put_of(&request.verb).is_some() => {
                (self.forwarded_puts.record(cx, op) != Arrival::Repeated).then_some(request)
            }
            _ => Some(request),
        };
        if let Some(request) = admitted {
            self.dispatch(cx, view, caller, request, intake);
        }
    }

    /// Begins a request that has waited for admission. Returns whether there was one.
    pub(crate) fn admit_next(&mut self, cx: &mut Context<'_>, view: View<'_>) -> bool {
        let Some(next) = self.overload.next(cx, view) else { return false };
        // It must not inherit the timing of the request that made way for it.
        (cx.timing, cx.disk_us) = Default::default();
        self.dispatch(cx, view, Caller::Client(next.call), next.request, next.intake);
        true
    }

    fn dispatch(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        caller: Caller,
        request: Request,
        intake: Intake,
    ) {
        if is_late(&request) && !update::is_update(&request.verb) {
            // A forwarded put may be too old to be recognised as a duplicate of one that was written.
            let is_forwarded = matches!(caller, Caller::Node(..));
            let failure = if is_forwarded {
                Failure::OutcomeUnknown { needed: 1, reached: 0 }
            } else {
                Busy::Late.failure(cx)
            };
            return cx.answer(caller, view.state().version, Err(failure));
        }
        // A forwarded request may be a duplicate, which must not report that nothing was written.
        if let (Caller::Client(_), Some(failure)) = (caller, sites::incomplete_site(view, &request.verb)) {
            cx.final_for = Some(caller);
            return cx.answer(caller, view.state().version, Err(failure));
        }
        if let (Caller::Client(_), Some(failure)) = (caller, refusal::of_request(cx, view, &request.verb)) {
            return cx.answer(caller, view.state().version, Err(failure));
        }
        if let Some(row) = update::row_of(view, caller, &request.verb) {
            // Finish the put as a plain write, even though its bucket became linearizable after the first
            // round.
            if self.order.awaits(&row, request.id) {
                return self.start(cx, view, caller, request, false, Some(row));
            }
            return self.propose(cx, view, caller, (row, request), intake);
        }
        if let Some(row) = order::row_of_put(cx, view, &request) {
            return self.order_put(cx, view, caller, (row, request), intake);
        }
        let is_saturated =
            !matches!(caller, Caller::Client(_)) && self.overload.is_saturated(cx, &request.verb);
        if let Some(cause) = self.exhausted(cx, &request.verb).or(is_saturated.then_some(Busy::Requests)) {
            return refuse(cx, view, caller, cause);
        }
        if let Verb::Map { known_version } = request.verb
            && !request.options.confirms_metadata
        {
            return cx.answer(caller, view.state().version, Ok(confirm::map_after(view, known_version)));
        }
        if intake == Intake::Relayed
            && let Some(mut forward) =
                Forward::to_other_owners(cx, view, caller, &request, deadline_of(cx, &request))
        {
            let op = cx.ids.operation();
            let step = forward.start(cx, view, op);
            return self.keep(cx, view, Entry::new(op, Operation::Forward(Box::new(forward))), step);
        }
        self.start(cx, view, caller, request, intake != Intake::Bulk, None);
    }

    /// Starts a request's operation. `turn` is set for a put that holds its key's turn.
    pub(super) fn start(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        caller: Caller,
        request: Request,
        is_limited: bool,
        turn: Option<Row>,
    ) {
        let op = cx.ids.operation();
        let id = request.id;
        let traced = if let Verb::Trace(traced) = &request.verb { Some(traced.clone()) } else { None };
        let started = operation::start(cx, view, op, caller, request, &self.never_retried, turn.is_some());
        match (started, traced) {
            (Ok((mut operation, step)), _) => {
                match (&mut operation, caller) {
                    (Operation::Put(_), Caller::Client(_)) => self.never_retried.coordinates(id),
                    (Operation::Get(get), _) if self.hedging.should_hedge(cx.now.monotonic, cx.config) => {
                        get.reserve_hedge_targets(view, &self.hedging);
                    }
                    _ => {}
                }
                let entry = Entry { is_limited, has_turn: turn.is_some(), ..Entry::new(op, operation) };
                if let Some(row) = turn {
                    self.order.put_started(row);
                }
                self.keep_new(cx, view, entry, step);
            }
            (Err(failure), None) => cx.answer(caller, view.state().version, Err(failure)),
            (Err(failure), Some(traced)) => trace::refuse(cx, view, caller, &traced, failure),
        }
    }

    pub(super) fn keep_new(&mut self, cx: &mut Context<'_>, view: View<'_>, entry: Entry, step: Step) {
        if entry.is_limited
            && let Some((kind, _)) = entry.operation.unanswered()
        {
            self.overload.began(kind);
        }
        self.keep(cx, view, entry, step);
    }

    /// The memory limit that another such request would exceed.
    pub(super) fn exhausted(&self, cx: &Context<'_>, verb: &Verb) -> Option<Busy> {
        if matches!(verb, Verb::Put(_)) && cx.pending.is_backlogged(cx.config) {
            return Some(Busy::Store);
        }
        (self.operations.len() >= cx.config.shard_operations_max()).then_some(Busy::Requests)
    }
}

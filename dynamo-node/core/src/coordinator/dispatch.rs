//! Admits a request, and chooses between forwarding it, queueing it for its key and starting it.

use shared::wire::rpc::{Request, Verb};

use super::forward::Forward;
use super::operation::{self, Operation, deadline_of};
use super::{Coordinator, Entry, Step, confirm, order, refuse, trace, update};
use crate::context::{Caller, Context};
use crate::row::Row;
use crate::view::View;

/// How a request is admitted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Intake {
    /// Subject to load shedding.
    Limited,
    /// Subject only to `operations_max`. It does not count towards the adaptive limit.
    Unlimited,
    /// This node's store has refused it, so another owner should coordinate.
    Relayed,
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
        let is_limited = intake != Intake::Unlimited;
        if (is_limited && self.is_queue_too_long(cx, &request.verb)) || !self.has_capacity(cx, &request.verb)
        {
            return refuse(cx, view, caller);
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
        self.start(cx, view, caller, request, is_limited, None);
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
        let (op, id) = (cx.ids.operation(), request.id);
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
        if let Some((kind, _)) = entry.operation.unanswered().filter(|_| entry.is_limited) {
            self.limiter(kind).began();
        }
        self.keep(cx, view, entry, step);
    }

    pub(super) fn is_queue_too_long(&self, cx: &Context<'_>, verb: &Verb) -> bool {
        match verb {
            Verb::Get(_) => !self.gets.admits(cx.farthest_ms, cx.config),
            Verb::Put(_) => !self.puts.admits(cx.farthest_ms, cx.config),
            _ => false,
        }
    }

    pub(super) fn has_capacity(&self, cx: &Context<'_>, verb: &Verb) -> bool {
        let is_behind = matches!(verb, Verb::Put(_)) && cx.pending.is_backlogged(cx.config);
        !is_behind && self.operations.len() < cx.config.shard_operations_max()
    }
}

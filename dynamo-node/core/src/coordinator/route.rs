//! Decides where and when an admitted request runs. It only reads: `dispatch` acts on the decision.
//!
//! A request is forwarded one hop at most, so only a client's request gets a route to another node.

use dynamo_types::error::{BusyCause, Failure};
use dynamo_types::id::NodeId;
use dynamo_types::wire::client::Written;
use dynamo_types::wire::rpc::{Request, Stamping, Verb};

use super::deadline::is_late;
use super::refusal::{Refusal, out_of_service};
use super::{Coordinator, forward, order, sites, update};
use crate::context::{Caller, Context};
use crate::interface::input::Intake;
use crate::record::row::Row;
use crate::view::View;

/// What becomes of a request on this node. Lists of nodes have the best coordinator first.
#[derive(Debug)]
pub(super) enum Route {
    Refuse(Refusal),
    /// The local metadata answers a request for the cluster map.
    Map {
        known_version: u64,
    },
    /// A late write has been overtaken, and does not run (rule P22).
    Overtaken(Result<Written, Failure>),
    /// This node coordinates it at once.
    Coordinate,
    /// Another node coordinates it. After silence, the next one is tried.
    Forward(Vec<NodeId>),
    /// A put waits for its key's turn on another node.
    ForwardToQueue(Vec<NodeId>),
    /// An update goes to another node, and is never resent after silence.
    Delegate(Row, Vec<NodeId>),
    /// A put waits for its key's turn on this node (rule P19).
    QueuePut(Row),
    /// The second round of a put that has its key's turn. It is a plain write even if its bucket has become linearizable.
    SecondRound(Row),
    /// An update, or any request in a linearizable bucket, waits for a round of its key on this node.
    QueueUpdate(Row),
}

impl Route {
    fn busy(cx: &Context<'_>, cause: BusyCause) -> Self {
        Self::Refuse(cx.busy(cause).into())
    }
}

impl Coordinator {
    pub(super) fn route(
        &self,
        cx: &Context<'_>,
        view: View<'_>,
        caller: Caller,
        request: &Request,
        intake: Intake,
    ) -> Route {
        if let Some(refusal) = refusal_of(cx, view, caller, request) {
            Route::Refuse(refusal)
        } else if let Some(row) = update::row_of(view, caller, &request.verb) {
            self.route_update(cx, view, caller, row, request, intake)
        } else if let Some(row) = order::row_of_put(cx, view, request) {
            self.route_ordered_put(cx, view, caller, row, request, intake)
        } else {
            self.route_unordered(cx, view, caller, request, intake)
        }
    }

    /// Routes an update, or a get or put in a linearizable bucket.
    fn route_update(
        &self,
        cx: &Context<'_>,
        view: View<'_>,
        caller: Caller,
        row: Row,
        request: &Request,
        intake: Intake,
    ) -> Route {
        if self.order.awaits(view, &row, request.id) {
            return Route::SecondRound(row);
        }
        if let Some(result) = self.recent_writes.result_of(cx, view, &row, request) {
            return Route::Overtaken(result);
        }
        if self.operations.len().max(self.updates.waiting) >= cx.config.shard_operations_max() {
            return Route::busy(cx, BusyCause::Requests);
        }
        if is_late(request) {
            return Route::busy(cx, BusyCause::Late);
        }
        let verb = &request.verb;
        if matches!(caller, Caller::Client(_))
            && update::convergent(view, verb).is_none()
            && let Some(failure) = sites::unresponsive_site(cx, view, &row)
        {
            let is_final = sites::unreachable_site(cx, view, &row).is_some();
            return Route::Refuse(Refusal { failure, is_final });
        }
        let gives_way = intake == Intake::Relayed || self.order.yields(cx, view, &row);
        match order::other_coordinators(cx, view, caller, &row, request, gives_way) {
            Err(failure) => Route::Refuse(failure.into()),
            Ok(Some(nodes)) if update::is_update(verb) && !flaw!(cx.config, resends_after_silence) => {
                Route::Delegate(row, nodes)
            }
            Ok(Some(nodes)) => Route::Forward(nodes),
            Ok(None) if update::needs_full_link(view, &row, verb) => Route::busy(cx, BusyCause::Link),
            Ok(None) => Route::QueueUpdate(row),
        }
    }

    /// Routes a put that takes turns with the other writes of its key.
    fn route_ordered_put(
        &self,
        cx: &Context<'_>,
        view: View<'_>,
        caller: Caller,
        row: Row,
        request: &Request,
        intake: Intake,
    ) -> Route {
        if let Some(cause) = self.exhausted(cx, &request.verb) {
            return Route::busy(cx, cause);
        }
        let is_second_round = matches!(request.options.stamping, Stamping::Above(_));
        if is_second_round && self.order.awaits(view, &row, request.id) {
            return Route::SecondRound(row);
        }
        if let Some(result) = self.recent_writes.result_of(cx, view, &row, request) {
            return Route::Overtaken(result);
        }
        let gives_way = intake == Intake::Relayed || self.order.yields(cx, view, &row);
        let mut nodes = match order::other_coordinators(cx, view, caller, &row, request, gives_way) {
            Ok(nodes) => nodes,
            Err(failure) => return Route::Refuse(failure.into()),
        };
        if is_second_round
            && matches!(caller, Caller::Client(_))
            && let Some(keeper) = self.order.keeper_of(request.id)
            && view.members.is_prompt(keeper)
        {
            let nodes = nodes.get_or_insert_with(|| vec![cx.me.node]);
            nodes.retain(|&node| node != keeper);
            nodes.insert(0, keeper);
        }
        nodes.map_or(Route::QueuePut(row), Route::ForwardToQueue)
    }

    /// Routes a request that takes no turn.
    fn route_unordered(
        &self,
        cx: &Context<'_>,
        view: View<'_>,
        caller: Caller,
        request: &Request,
        intake: Intake,
    ) -> Route {
        let verb = &request.verb;
        let is_client = matches!(caller, Caller::Client(_));
        if let Some(cause) = self.exhausted(cx, verb) {
            return Route::busy(cx, cause);
        }
        // A client's request has passed this limit when it was admitted.
        if !is_client && self.overload.is_saturated(cx, verb) {
            return Route::busy(cx, BusyCause::Requests);
        }
        if let Verb::Map { known_version } = *verb
            && !request.options.confirms_metadata
        {
            return Route::Map { known_version };
        }
        if !is_client {
            return Route::Coordinate;
        }
        if intake == Intake::Relayed
            && let Some(owners) = forward::other_owners(view, verb)
        {
            return Route::Forward(owners);
        }
        forward::coordinators(cx, view, verb).map_or(Route::Coordinate, Route::Forward)
    }

    /// The memory limit that another such request would exceed.
    fn exhausted(&self, cx: &Context<'_>, verb: &Verb) -> Option<BusyCause> {
        if matches!(verb, Verb::Put(_)) && cx.pending.is_backlogged(cx.config) {
            return Some(BusyCause::Store);
        }
        (self.operations.len() >= cx.config.shard_operations_max()).then_some(BusyCause::Requests)
    }
}

/// The refusal of a late put, or of a client that this node does not serve.
fn refusal_of(cx: &Context<'_>, view: View<'_>, caller: Caller, request: &Request) -> Option<Refusal> {
    let is_late_put = is_late(request) && !update::is_update(&request.verb);
    match caller {
        // A forwarded put may be too old to be recognised as a duplicate of one that was written.
        Caller::Node(..) if is_late_put => Some(Failure::OutcomeUnknown { needed: 1, reached: 0 }.into()),
        _ if is_late_put => Some(cx.busy(BusyCause::Late).into()),
        Caller::Client(_) => match sites::incomplete_site(view, &request.verb) {
            Some(failure) => Some(Refusal { failure, is_final: true }),
            None => out_of_service(cx, view, &request.verb).map(Refusal::from),
        },
        // A forwarded request may be a duplicate, which must not report that nothing was written.
        Caller::Node(..) | Caller::Internal | Caller::Round => None,
    }
}

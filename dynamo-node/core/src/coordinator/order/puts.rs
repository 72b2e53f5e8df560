//! Gives a put its key's turn, and keeps it from its first round to the end of its second.
//!
//! - If the coordinator holds typed entries that outrank a put's first round, that round changes nothing, since its sender
//!   may never send the second.
//!
//! A put outranks an undecided proposal that its quorum holds (P5), since that may still be decided. A fenced put is
//! retried under its id. A fenced update goes to the next coordinator if it was still reading. Keys that the new
//! coordinator has not used stay open to the former one for two seconds, so a takeover after a brief stall seldom leaves an
//! unknown outcome.

use dynamo_types::id::{NodeId, RequestId};
use dynamo_types::wire::rpc::{Request, Stamping};

use super::candidates::{gives_up_order, has_majority};
use super::handover::{epoch_of, is_fenced};
use super::queue::{Kept, Kind, Outranked, Write};
use super::{COMPLETED_MAX, Order};
use crate::context::{Caller, Context};
use crate::coordinator::Coordinator;
use crate::coordinator::deadline::deadline_of;
use crate::coordinator::dispatch::Holds;
use crate::coordinator::forward::put_of;
use crate::coordinator::overtaking::Arrival;
use crate::coordinator::put::Ending;
use crate::coordinator::settings::{Overrides, Settings};
use crate::interface::message::{Body, Turn};
use crate::record::row::Row;
use crate::view::View;

/// The row of a put that takes turns with updates. With far owners that would cost a round trip, and without a majority its
/// availability. A restored version ranks below concurrent writes anyway.
pub(in crate::coordinator) fn row_of_put(cx: &Context<'_>, view: View<'_>, request: &Request) -> Option<Row> {
    let put = put_of(&request.verb).filter(|put| view.state().is_ordered(put.bucket))?;
    let row = Row::new(put.bucket, put.key.clone());
    let is_exempt = matches!(request.options.stamping, Stamping::Backdated(_))
        || view.has_distant_owner(&row)
        || flaw!(cx.config, puts_skip_queue);
    (!is_exempt && !put_gives_up_order(cx, view, &row, request)).then_some(row)
}

pub(super) fn put_gives_up_order(cx: &Context<'_>, view: View<'_>, row: &Row, request: &Request) -> bool {
    let Some(put) = put_of(&request.verb) else { return false };
    !has_majority(cx, view, view.partition_of(row))
        && Settings::of(view.state(), row.bucket(), Overrides::from(put))
            .ok()
            .is_none_or(|settings| gives_up_order(cx, view, row, settings))
}

impl Order {
    /// Whether the key's turn is kept for the second round of this put.
    pub(in crate::coordinator) fn awaits(&self, view: View<'_>, row: &Row, put: RequestId) -> bool {
        self.outranked(row, put).is_some() && (!is_fenced(view, row) || self.may_continue(view, row))
    }

    fn outranked(&self, row: &Row, put: RequestId) -> Option<&Outranked> {
        self.keys.get(row)?.outranked.iter().find(|outranked| outranked.put == put)
    }

    /// A ring change can take the partition from this node between two rounds.
    fn may_continue(&self, view: View<'_>, row: &Row) -> bool {
        self.running_epoch(view, row).is_some() && view.local_readers_of(row).contains(&view.members.me)
    }

    /// Remembers the coordinator that keeps a forwarded put's turn.
    pub(in crate::coordinator) fn remember_keeper(&mut self, put: RequestId, node: NodeId) {
        self.keepers.truncate(COMPLETED_MAX - 1);
        self.keepers.push_front((put, node));
    }

    pub(in crate::coordinator) fn keeper_of(&self, put: RequestId) -> Option<NodeId> {
        self.keepers.iter().find(|(id, _)| *id == put).map(|&(_, node)| node)
    }
}

impl Coordinator {
    /// Starts a put if its key is free, and queues it otherwise.
    pub(in crate::coordinator) fn queue_put(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        caller: Caller,
        row: Row,
        request: Request,
        is_limited: bool,
    ) {
        if matches!(request.options.stamping, Stamping::Above(_)) {
            // The coordinator of its first round would keep the turn, and with it the partition.
            for node in view.local_members().filter(|&node| view.members.is_up(node)) {
                cx.send(node, Body::Turn(Turn::Completed { row: row.clone(), put: request.id }));
            }
        }
        self.recent_writes.put_began(&row, Arrival::of(cx, &request));
        let permit = self.permit(cx, view, &row);
        if permit.allows(Kind::Put, cx.now.monotonic) && self.is_free(&row, Kind::Put) {
            let fence = epoch_of(view, &row, permit.number());
            let holds = Holds { is_limited, turn: Some(row), fence, previous: None };
            self.coordinate(cx, view, caller, request, holds);
        } else {
            let deadline = deadline_of(cx, &request);
            self.wait(cx, view, row, (Write::Put(caller, Box::new(request)), Kind::Put), deadline);
        }
    }

    /// Starts a second round that has its key's turn. Nothing has come between, so it is the last.
    pub(in crate::coordinator) fn continue_put(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        caller: Caller,
        row: Row,
        mut request: Request,
        is_limited: bool,
    ) {
        request.options.repeats_rounds = false;
        let fence = self.order.running_epoch(view, &row);
        let previous = self.order.outranked(&row, request.id).map(|outranked| outranked.read.clone());
        self.coordinate(cx, view, caller, request, Holds { is_limited, turn: Some(row), fence, previous });
    }

    /// Ends a put's turn after its response, unless a second round will follow.
    pub(in crate::coordinator) fn put_ended(
        &mut self,
        cx: &mut Context<'_>,
        row: Row,
        (id, ending): (RequestId, Ending),
    ) {
        let order = &mut self.order;
        let key = order.keys.get_mut(&row);
        cx.check(
            "a put that ends its turn has one (P19)",
            key.as_ref().is_some_and(|key| key.running_puts > 0),
        );
        let Some(key) = key else { return };
        key.running_puts = key.running_puts.saturating_sub(1);
        // No second round follows a duplicate of a put that has completed.
        let is_duplicate = |is_first_round| is_first_round && order.completed.contains(&id);
        match ending {
            Ending::Outranked { caller, is_first_round, read } if !is_duplicate(is_first_round) => {
                let kept = Kept { since: cx.now.monotonic, caller };
                key.outranked.push(Outranked { put: id, kept, read });
            }
            Ending::Outranked { .. } | Ending::Failed => {}
            Ending::Overtaken => _ = key.complete(id),
            Ending::Written => {
                key.complete(id);
                order.remember_completed(id);
            }
        }
        order.changed.push(row);
    }
}

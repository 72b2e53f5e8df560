//! Gives a put its key's turn, and keeps it from its first round to the end of its second.

use dynamo_types::id::RequestId;
use dynamo_types::wire::rpc::{Request, Stamping};

use super::candidates::has_majority;
use super::queue::{Kept, Kind, Write};
use crate::context::{Caller, Context};
use crate::coordinator::Coordinator;
use crate::coordinator::deadline::deadline_of;
use crate::coordinator::dispatch::Holds;
use crate::coordinator::forward::put_of;
use crate::coordinator::put::Ending;
use crate::interface::message::{Body, Turn};
use crate::record::row::Row;
use crate::view::View;

/// The row of a put that takes turns with updates. With far owners that would cost a round trip, and without a majority its
/// availability. A restored version ranks below concurrent writes anyway.
pub(in crate::coordinator) fn row_of_put(cx: &Context<'_>, view: View<'_>, request: &Request) -> Option<Row> {
    let put = put_of(&request.verb).filter(|put| view.state().is_ordered(put.bucket))?;
    let row = Row::new(put.bucket, put.key.clone());
    let is_exempt = matches!(request.options.stamping, Stamping::Backdated(_))
        || view.local_readers_of(&row).iter().any(|&owner| view.members.is_far(owner))
        || flaw!(cx.config, puts_skip_queue);
    (!is_exempt && has_majority(cx, view, &row)).then_some(row)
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
        if self.is_free(cx, view, &row, Kind::Put) {
            self.coordinate(cx, view, caller, request, Holds { is_limited, turn: Some(row) });
        } else {
            let deadline = deadline_of(cx, &request);
            self.wait(cx, view, row, (Write::Put(caller, Box::new(request)), Kind::Put), deadline);
        }
    }

    /// Ends a put's turn after its response, unless a second round will follow.
    pub(in crate::coordinator) fn put_ended(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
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
        match ending {
            // No second round follows a duplicate of a put that has completed.
            Ending::Outranked(caller)
                if !order.completed.contains(&id) && !flaw!(cx.config, frees_outranked_turn) =>
            {
                key.outranked.push((id, Kept { since: cx.now.monotonic, caller }));
            }
            Ending::Outranked(_) | Ending::Failed => {}
            Ending::Written { is_second_round } => {
                if !key.complete(id) && is_second_round {
                    for node in view.local_members().filter(|&node| view.members.liveness.is_up(node)) {
                        cx.send(node, Body::Turn(Turn::Completed { row: row.clone(), put: id }));
                    }
                }
                order.remember_completed(id);
            }
        }
        order.changed.push(row);
    }
}

//! Brings a put to its key's coordinator, and keeps the turn from its first round to the end of its second.

use dynamo_types::id::RequestId;
use dynamo_types::wire::rpc::{Request, Stamping};

use super::queue::{Kept, Kind, Write};
use super::route::{Route, has_majority, route};
use crate::context::{Caller, Context};
use crate::coordinator::deadline::deadline_of;
use crate::coordinator::forward::{Forward, put_of};
use crate::coordinator::operation::Operation;
use crate::coordinator::put::Ending;
use crate::coordinator::{Coordinator, Entry, refuse};
use crate::interface::input::Intake;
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
    /// Forwards, starts or queues a put.
    pub(in crate::coordinator) fn order_put(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        caller: Caller,
        (row, request): (Row, Request),
        intake: Intake,
    ) {
        // Load is shed where a put enters. Refusing it here would only move the partition to the next owner.
        let is_limited = intake != Intake::Bulk && matches!(caller, Caller::Client(_));
        if let Some(cause) = self.exhausted(cx, &request.verb) {
            return refuse(cx, view, caller, cause);
        }
        let deadline = deadline_of(cx, &request);
        match route(cx, view, caller, (&row, &request), intake) {
            Route::Here => {}
            Route::Refuse(failure) => return cx.answer(caller, view.state().version, Err(failure)),
            Route::Forward(owners) => {
                let op = cx.ids.operation();
                let mut forward = Box::new(Forward::to_queue(cx, caller, &request, owners, deadline));
                let step = forward.start(cx, view, op);
                let entry = Entry { is_limited, ..Entry::new(op, Operation::Forward(forward)) };
                return self.keep_new(cx, view, entry, step);
            }
        }
        // A second round has the turn already, possibly on the previous coordinator.
        if matches!(request.options.stamping, Stamping::Above(_)) || self.is_free(cx, view, &row, Kind::Put) {
            self.start(cx, view, caller, request, is_limited, Some(row));
        } else {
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

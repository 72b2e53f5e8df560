//! The write of a batch of convergent updates. It answers no client, and needs no second round: the read that precedes it
//! orders it after earlier writes.

use dynamo_types::error::{BusyCause, Failure};
use dynamo_types::wire::trace::TraceEvent;
use dynamo_types::wire::update::Update;

use super::super::settings::Settings;
use super::super::spread::Spread;
use super::super::{RequestParams, Step};
use super::{Ending, Put, Response};
use crate::context::Context;
use crate::ids::OpId;
use crate::record::UpdateBatch;
use crate::record::row::Row;
use crate::store::OpKind;
use crate::view::View;

impl Put {
    /// Submits the batch to the store. On failure, nothing was written.
    pub(in crate::coordinator) fn for_update(
        cx: &mut Context<'_>,
        view: View<'_>,
        op: OpId,
        params: RequestParams,
        (row, settings): (&Row, Settings),
        batch: UpdateBatch,
    ) -> Result<(Box<Self>, Step), Failure> {
        if cx.pending.is_backlogged(cx.config) {
            return Err(cx.busy(BusyCause::Store));
        }
        let read_bytes = batch.read.as_ref().map_or(0, |(record, _)| record.value_bytes());
        let bytes = read_bytes + batch.updates.iter().map(Update::value_bytes).sum::<usize>();
        let list = view.preference_list(row);
        let spread = Spread::plan(cx, view, list, settings, Some(bytes))?;
        let mut put = Self::new(cx, view, params, batch.request, (row.clone(), spread, settings), bytes);
        let (fresh, as_owner, absent) = put.prepare_store(cx, view);
        put.submit(cx, view, op, OpKind::Update { batch: Box::new(batch), fresh, as_owner, absent });
        let step = Step::Wait(put.reroute_at.min(put.deadline));
        Ok((put, step))
    }

    pub(in crate::coordinator) fn take_events(&mut self) -> Vec<TraceEvent> {
        self.log.take_events()
    }

    /// Whether the quorum has stored the batch, once that is known.
    pub(in crate::coordinator) fn take_outcome(&mut self) -> Option<Result<(), Failure>> {
        let Response::Ready(outcome) = &self.response else { return None };
        let outcome = outcome.clone();
        let ending = if outcome.is_ok() { Ending::Written } else { Ending::Failed };
        self.response = Response::Sent(ending);
        Some(outcome)
    }
}

//! Drives the takeovers of a shard's partitions, and tells the queues which writes may start.
//!
//! A new coordinator waits for its predecessors only to spare them an unknown outcome. Of two that wait for each other, the
//! lower epoch goes first, and serves the requests that had queued before the other asked. A coordinator with old requests
//! therefore waits briefly to be asked, once its replica has promised a higher epoch. Puts stop waiting once a predecessor
//! is silent or lagging. Updates wait until it is unresponsive, or has lagged for a second. A node that has been on time
//! again for half a second is waited for, whatever its verdict. After any restart, both wait until the predecessor has had
//! the time to connect.
//!
//! During a ring change, an owner that stays coordinates, because a former owner needs every vote to finish a consensus
//! round. The first partition moves after a short delay for the same reason.

use dynamo_types::id::NodeId;
use dynamo_types::token::PartitionId;
use dynamo_types::wire::rpc::LATE_MS;

use super::tenure::{Permit, Tenure, handover_ms};
use super::{Order, needs_tenure, rows_in};
use crate::context::Context;
use crate::coordinator::Coordinator;
use crate::interface::message::{Epoch, Fenced, Turn};
use crate::record::row::Row;
use crate::time::Instant;
use crate::view::View;

impl Order {
    pub(super) fn tenure_of(&mut self, partition: PartitionId) -> &mut Tenure {
        self.tenures.entry(partition).or_insert_with(|| Tenure::new(partition))
    }

    /// Whether this node leaves a row to other owners, because its peers avoid it, or one that it cannot reach has fenced it.
    pub(in crate::coordinator) fn yields(&self, cx: &Context<'_>, view: View<'_>, row: &Row) -> bool {
        view.members.responses.is_avoided
            || self
                .tenures
                .get(&view.partition_of(row))
                .is_some_and(|tenure| cx.now.monotonic < tenure.yields_until)
    }

    /// Whether this node has been the only coordinator of a row since then.
    pub(in crate::coordinator) fn is_held_since(&self, view: View<'_>, row: &Row, since: Instant) -> bool {
        let tenure = self.tenures.get(&view.partition_of(row));
        tenure.is_some_and(|tenure| tenure.number().is_some() && tenure.since <= since)
    }

    /// When this node took a row's partition from a coordinator that did not release it.
    pub(super) fn forced_at(&self, view: View<'_>, row: &Row) -> Option<Instant> {
        let tenure = self.tenures.get(&view.partition_of(row))?;
        tenure.is_forced.then_some(tenure.since)
    }

    /// The epoch under which a write that has its key's turn continues.
    pub(super) fn running_epoch(&self, view: View<'_>, row: &Row) -> Option<Epoch> {
        epoch_of(view, row, self.tenures.get(&view.partition_of(row))?.number())
    }

    /// Whether a takeover waits for a node.
    pub(in crate::coordinator) fn recalls(&self, cx: &Context<'_>, view: View<'_>, node: NodeId) -> bool {
        let mut tenures = self.contested.iter().filter_map(|partition| self.tenures.get(partition));
        tenures.any(|tenure| tenure.awaited(cx, view).any(|awaited| awaited == node))
    }

    pub(in crate::coordinator) fn on_fenced(&mut self, cx: &Context<'_>, view: View<'_>, fenced: Fenced) {
        if let Some(successor) = fenced.successor {
            self.tenure_of(view.state().partitions.of(fenced.token)).on_fenced(cx, view, successor);
        }
    }
}

/// Whether the replicas check the epoch of a row's writes. Consensus needs no fence where nothing else writes.
pub(super) fn is_fenced(view: View<'_>, row: &Row) -> bool {
    view.state().has_epochs() && needs_tenure(view, row) && !view.state().is_linearizable(row.bucket())
}

/// The epoch of a write that starts now. A restart elsewhere changes its era, but not its coordinator.
pub(super) fn epoch_of(view: View<'_>, row: &Row, number: Option<u64>) -> Option<Epoch> {
    let epoch = Epoch { era: view.members.eras.current()?, number: number? };
    is_fenced(view, row).then_some(epoch)
}

impl Coordinator {
    /// Which of a row's writes may start.
    pub(super) fn permit(&self, cx: &Context<'_>, view: View<'_>, row: &Row) -> Permit {
        let partition = view.partition_of(row);
        let state = view.state();
        // Any other node refuses the write, or holds it as a fallback. An incoming owner may just have missed its turn.
        if !needs_tenure(view, row) || (state.has_epochs() && !view.is_holder(row, cx.me.node)) {
            return Permit::Free;
        }
        match self.order.tenures.get(&partition) {
            _ if state.has_epochs() && view.members.eras.current().is_none() => Permit::Nothing,
            _ if flaw!(cx.config, skips_handover) => Permit::All(cx.cluster_time.0),
            Some(tenure) => tenure.permit(cx, view, &self.silence, self.promises.highest(partition)),
            None => Permit::Nothing,
        }
    }

    pub(super) fn take_over(&mut self, cx: &Context<'_>, view: View<'_>, partition: PartitionId) {
        let promised = self.promises.highest(partition);
        let queues = rows_in(&self.order.keys, view, partition);
        let oldest = queues.filter_map(|(_, key)| Some(key.waiting.front()?.since)).min();
        // A successor whose epoch is lower would go first, and overtake these requests.
        let is_pressing = oldest.is_some_and(|oldest| cx.now.monotonic.since_ms(oldest) >= LATE_MS / 2);
        let tenure = self.order.tenure_of(partition);
        if !is_pressing || !tenure.awaits_recall(cx, view, promised) {
            tenure.take_over(cx, view, promised);
        }
        self.order.contested.insert(partition);
    }

    pub(in crate::coordinator) fn on_turn_message(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        from: NodeId,
        turn: Turn,
    ) {
        let partition = view.state().partitions.of(turn.token());
        match turn {
            Turn::Prepare { token, epoch } => return self.promises.prepare(cx, view, from, (token, epoch)),
            Turn::Promise { number, coordinator, predecessors, .. } => {
                self.order.tenure_of(partition).on_promise(
                    cx,
                    view,
                    from,
                    (number, coordinator),
                    predecessors,
                );
            }
            Turn::Recall { number, .. } => self.order.tenure_of(partition).on_recall(cx, from, number),
            Turn::Release { number, .. } => self.order.tenure_of(partition).on_release(view, from, number),
            Turn::Completed { row, put } => {
                self.order.remember_completed(put);
                if self.order.keys.get_mut(&row).is_some_and(|key| key.complete(put)) {
                    self.order.changed.push(row);
                }
            }
        }
        self.hand_over(cx, view, partition);
    }

    pub(crate) fn hand_over_all(&mut self, cx: &mut Context<'_>, view: View<'_>) {
        for partition in self.order.contested.clone() {
            self.hand_over(cx, view, partition);
        }
    }

    /// Advances the takeovers of a partition. One that succeeds gives each key a turn, however many others are waiting.
    pub(super) fn hand_over(&mut self, cx: &mut Context<'_>, view: View<'_>, partition: PartitionId) {
        let queues = rows_in(&self.order.keys, view, partition).filter(|(_, key)| !key.waiting.is_empty());
        let oldest = queues.clone().filter_map(|(_, key)| Some(key.waiting.front()?.since)).min();
        let rows: Vec<Row> = queues.map(|(row, _)| row.clone()).collect();
        let is_running = self.is_writing(view, partition);
        let tenure = self.order.tenure_of(partition);
        let is_writing =
            is_running || oldest.is_some_and(|oldest| tenure.closes_at().is_some_and(|at| oldest <= at));
        if rows.is_empty() {
            tenure.stop_preparing();
        }
        if tenure.is_wanted(cx.me.node) && (tenure.is_overdue(cx) || !is_writing) {
            tenure.release(cx, view);
        }
        let turn = match tenure.pursue(cx, view) {
            Some(number) => Some(Permit::All(number)),
            None => tenure.step_back(cx, view, &self.silence).map(Permit::Puts),
        };
        for row in &rows {
            let permit = turn.unwrap_or_else(|| self.permit(cx, view, row));
            self.next_turn(cx, view, row, permit);
            self.watch_predecessors(cx, view, row);
        }
        if self.order.tenure_of(partition).is_settled() {
            self.order.contested.remove(&partition);
            // What still waits needs another takeover.
            let unpermitted = rows.into_iter().find(|row| self.permit(cx, view, row) == Permit::Nothing);
            self.order.changed.extend(unpermitted);
        } else {
            self.order.contested.insert(partition);
            self.order.poll_soon(cx);
        }
    }

    /// A put does not wait for a predecessor that this node finds silent.
    fn watch_predecessors(&mut self, cx: &mut Context<'_>, view: View<'_>, row: &Row) {
        let since = Instant(cx.now.monotonic.0.saturating_sub(handover_ms(view) * 1_000));
        let is_urgent = self.order.keys.get(row).is_some_and(|key| key.has_urgent_put(since));
        if is_urgent && let Some(tenure) = self.order.tenures.get(&view.partition_of(row)) {
            let awaited: Vec<NodeId> = tenure.awaited(cx, view).collect();
            awaited.into_iter().for_each(|node| self.silence.suspect(cx, view, node, row));
        }
    }

    /// Whether a write is running that the next coordinator would fence.
    fn is_writing(&self, view: View<'_>, partition: PartitionId) -> bool {
        rows_in(&self.order.keys, view, partition).any(|(_, key)| key.has_puts())
            || rows_in(&self.updates.turns, view, partition).any(|(row, _)| needs_tenure(view, row))
    }
}

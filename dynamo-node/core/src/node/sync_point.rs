//! Shares and stores this node's sync point (rule P24).

use dynamo_types::id::NodeId;

use super::{Effects, Node, Now, cx, view};
use crate::durable::{PersistentState, SyncPoint};
use crate::interface::message::Body;
use crate::interface::pending::AfterSync;

impl Node {
    /// Up to when this node is proven to have every acknowledged write of its partitions.
    pub fn sync_point(&self) -> Option<&SyncPoint> {
        self.members.sync.points.get(&self.me.node).map(|point| &**point)
    }

    /// Records a count of this node's hints, for its probe replies.
    pub(super) fn record_hint_count(&mut self) {
        let (Some(view), Some((mut summary, began))) = (view!(self), self.hints.take_summary()) else {
            return;
        };
        let state = view.state();
        if state.transition.is_none() && !self.transfers.may_have_old_copies() {
            summary.settled_at = Some(state.ring_version);
        }
        self.members.sync.record_hints(self.me.node, summary, began);
    }

    pub(super) fn advance_sync_point(&mut self, now: Now, effects: &mut Effects) {
        let Some(metadata) = &self.metadata else { return };
        if !self.members.advance_sync_point(&cx!(self, now, effects), &metadata.state) {
            return;
        }
        let point = self.members.sync.points.get(&self.me.node);
        let stored = self.durable_state.submitted().and_then(|persisted| persisted.sync_point.as_ref());
        // An older one is still true, and each write stores the whole metadata.
        let is_due = point.zip(stored).is_none_or(|(point, stored)| {
            point.basis != stored.basis || point.at.0.abs_diff(stored.at.0) >= self.config.repair_interval_ms
        });
        if is_due && metadata.state.keeps_sync_points() {
            let mut cx = cx!(self, now, effects);
            let store = |persisted: &mut PersistentState| persisted.sync_point = point.cloned();
            self.durable_state.change(&mut cx, store, AfterSync::Nothing);
        }
        for node in self.members.liveness.up().collect::<Vec<_>>() {
            self.send_sync_point(now, node, effects);
        }
    }

    pub(super) fn send_sync_point(&mut self, now: Now, to: NodeId, effects: &mut Effects) {
        if view!(self).is_some_and(|view| view.state().keeps_sync_points()) {
            let point = self.members.sync.points.get(&self.me.node).cloned();
            cx!(self, now, effects).send(to, Body::SyncPoint(point));
        }
    }
}

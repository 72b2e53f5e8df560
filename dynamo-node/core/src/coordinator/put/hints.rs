//! Stores hints for the owners that a write has not reached.

use std::sync::Arc;

use dynamo_types::id::NodeId;

use super::{Phase, Put, Replication};
use crate::context::Context;
use crate::interface::pending::{HandoffStep, Pending};
use crate::store::{HintBody, OpKind};
use crate::view::View;

impl Put {
    /// Stores a local hint for each owner without an acknowledged copy. These hints never count towards W
    /// (rule P8).
    pub(super) fn store_hints(&mut self, cx: &mut Context<'_>, view: View<'_>) {
        let Phase::Replicating(Replication { ref record, purge_epoch, .. }) = self.phase else { return };
        // This node needs no hint for itself: an applied write is synced, or the process exits. If it has
        // since become an owner, the write reaches it from its old copy or its hints.
        let me = cx.me.node;
        self.spread.cover(me);
        self.log.unresponsive(cx.now);
        let missing: Vec<NodeId> = self.spread.uncovered().collect();
        for owner in missing {
            let body = if self.as_owner { HintBody::Mark } else { HintBody::Full(Arc::clone(record)) };
            let kind = OpKind::StoreHint { owner, body, purge_epoch };
            cx.update_row(view.synced(self.row.clone(), kind), Pending::Handoff(HandoffStep::Store));
            cx.note_hints(1);
            self.log.hinted(cx.now, owner);
            self.spread.cover(owner);
        }
    }

    /// Stores hints now if it only waits for other sites. Returns whether that has ended it.
    pub(in crate::coordinator) fn stop_awaiting_sites(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
    ) -> bool {
        let is_done =
            !self.response.is_due() && self.spread.uncovered().all(|owner| view.members.is_remote(owner));
        if is_done {
            self.store_hints(cx, view);
        }
        is_done
    }
}

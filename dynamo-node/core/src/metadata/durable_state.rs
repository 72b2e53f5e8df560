//! Persists the node's own state (cluster metadata, votes, incarnations) as one row.
//!
//! The row is written whole and in order. Each change builds on the last submitted row, not the last synced
//! one, so that a vote cannot undo an adoption still in flight.

use std::sync::Arc;

use crate::context::Context;
use crate::durable::{Farewell, Kept};
use crate::pending::{AfterSync, Origin, Pending};
use crate::state::Declared;
use crate::store::StoreOp;

/// The node state as last submitted to the store, if any.
#[derive(Debug, Default)]
pub(crate) struct DurableState {
    submitted: Option<Kept>,
}

impl DurableState {
    pub(crate) fn new(kept: Option<Kept>) -> Self {
        Self { submitted: kept }
    }

    /// The last submitted state. `None` for a dismissed joiner, which behaves as if it had never been a
    /// member.
    pub(crate) fn submitted(&self) -> Option<&Kept> {
        self.submitted.as_ref().filter(|kept| !matches!(kept.farewell, Some(Farewell::Dismissed { .. })))
    }

    /// The version that dismissed this node. Metadata up to it is ignored, since stale peers may still list
    /// the node as a member.
    pub(crate) fn dismissed_at(&self) -> Option<u64> {
        match self.submitted.as_ref()?.farewell? {
            Farewell::Dismissed { version } => Some(version),
            Farewell::Left => None,
        }
    }

    /// Persists a new metadata version, and discards the vote on the previous one.
    pub(crate) fn adopt(
        &mut self,
        cx: &mut Context<'_>,
        declared: Arc<Declared>,
        lacks_data: bool,
        origin: Origin,
    ) {
        let boot = self.submitted.as_ref().map_or(cx.boot, |kept| kept.boot.max(cx.boot));
        let memory = match (self.submitted(), origin) {
            (Some(kept), _) => kept.memory,
            // An empty node cannot tell whether it is new or was wiped.
            (None, Origin::Decided) => Some(cx.entropy.draw_u64()),
            (None, Origin::Initiator | Origin::Bootstrapped { .. }) => None,
        };
        let mut lives = self.submitted.as_ref().map(|kept| kept.lives.clone()).unwrap_or_default();
        lives.retain(|node, _| declared.state.members.contains_key(node));
        let declared_too = Arc::clone(&declared);
        let kept =
            Kept { declared: declared_too, lacks_data, vote: None, memory, farewell: None, boot, lives };
        self.submit(cx, kept, AfterSync::Adopt { declared, origin });
    }

    /// Modifies and persists the state. Does nothing before the first metadata version.
    pub(crate) fn change(&mut self, cx: &mut Context<'_>, change: impl FnOnce(&mut Kept), step: AfterSync) {
        if let Some(mut kept) = self.submitted.clone() {
            change(&mut kept);
            self.submit(cx, kept, step);
        }
    }

    fn submit(&mut self, cx: &mut Context<'_>, kept: Kept, step: AfterSync) {
        cx.store(StoreOp::Keep(Box::new(kept.clone())), Pending::Keep(Box::new(step)));
        self.submitted = Some(kept);
    }
}

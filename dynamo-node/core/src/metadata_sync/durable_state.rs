//! Persists the node's own state (cluster metadata, votes, incarnations) as one row.
//!
//! The row is written whole and in order. Each change builds on the last submitted row, not the last synced
//! one, so that a vote cannot undo an adoption still in flight.

use std::sync::Arc;

use dynamo_types::id::NodeId;

use super::storage_id;
use crate::context::Context;
use crate::durable::{EvictionNotice, PersistentState};
use crate::interface::pending::{AfterSync, Origin, Pending};
use crate::metadata::{ClusterMetadata, ClusterState};
use crate::store::StoreOp;

/// The node state as last submitted to the store, if any.
#[derive(Debug, Default)]
pub(crate) struct DurableState {
    submitted: Option<PersistentState>,
}

impl DurableState {
    pub(crate) fn new(persisted: Option<PersistentState>) -> Self {
        Self { submitted: persisted }
    }

    /// The last submitted state. `None` for a dismissed joiner, which behaves as if it had never been a
    /// member.
    pub(crate) fn submitted(&self) -> Option<&PersistentState> {
        self.submitted
            .as_ref()
            .filter(|persisted| !matches!(persisted.eviction_notice, Some(EvictionNotice::Dismissed { .. })))
    }

    /// Whether this node may have lost votes on the successor of its stored version.
    pub(crate) fn lacks_votes(&self, me: NodeId) -> bool {
        self.submitted().is_none_or(|persisted| storage_id::may_have_lost_votes(persisted, me))
    }

    /// Whether a version is from before this node's dismissal, so that it must not admit the node again.
    ///
    /// An override continues from what its survivors knew, so its numbers can be lower although it is later.
    pub(crate) fn predates_dismissal(&self, state: &ClusterState) -> bool {
        let Some(persisted) = &self.submitted else { return false };
        let Some(EvictionNotice::Dismissed { version }) = persisted.eviction_notice else { return false };
        state.version <= version && state.ancestors.len() <= persisted.metadata.state.ancestors.len()
    }

    /// Persists a new metadata version, and discards the vote on the previous one.
    pub(crate) fn adopt(
        &mut self,
        cx: &mut Context<'_>,
        metadata: Arc<ClusterMetadata>,
        lacks_data: bool,
        origin: Origin,
    ) {
        let boot = self.submitted.as_ref().map_or(cx.boot, |persisted| persisted.boot.max(cx.boot));
        let storage_id = match (self.submitted(), origin) {
            (Some(persisted), _) => persisted.storage_id,
            // An empty node cannot tell whether it is new or was wiped.
            (None, Origin::Decided | Origin::Restored) => Some(cx.entropy.draw_u64()),
            (None, Origin::Initiator | Origin::Bootstrapped { .. }) => None,
        };
        let mut incarnations =
            self.submitted.as_ref().map_or_default(|persisted| persisted.incarnations.clone());
        incarnations.retain(|node, _| metadata.state.members.contains_key(node));
        let stored = Arc::clone(&metadata);
        let persisted = PersistentState {
            metadata: stored,
            lacks_data,
            vote: None,
            storage_id,
            eviction_notice: None,
            boot,
            incarnations,
            era: self.submitted.as_ref().map_or(0, |persisted| persisted.era),
            sync_point: self.submitted().and_then(|persisted| persisted.sync_point.clone()),
        };
        self.submit(cx, persisted, AfterSync::Adopt { metadata, origin });
    }

    /// Modifies and persists the state. Does nothing before the first metadata version.
    pub(crate) fn change(
        &mut self,
        cx: &mut Context<'_>,
        change: impl FnOnce(&mut PersistentState),
        step: AfterSync,
    ) {
        if let Some(mut persisted) = self.submitted.clone() {
            change(&mut persisted);
            self.submit(cx, persisted, step);
        }
    }

    fn submit(&mut self, cx: &mut Context<'_>, mut persisted: PersistentState, step: AfterSync) {
        if persisted.lacks_data {
            persisted.sync_point = None;
        }
        cx.store(StoreOp::Keep(Box::new(persisted.clone())), Pending::Keep(Box::new(step)));
        self.submitted = Some(persisted);
    }
}

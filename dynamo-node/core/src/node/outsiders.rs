//! Keeps out the nodes that must not take part: those that were removed, and members whose metadata has diverged.

use std::sync::Arc;

use dynamo_types::id::NodeId;

use super::{Effects, Node, Notice, Now, cx, known, metadata_view};
use crate::durable::EvictionNotice;
use crate::interface::effect::Effect;
use crate::interface::message::{Body, Delta, Digest, Envelope};
use crate::interface::pending::Origin;
use crate::metadata::{ClusterMetadata, ClusterState, VersionId};
use crate::metadata_sync::gossip::{self, Gossip, GossipState, Relation};
use crate::metadata_sync::learning::eviction_notice;
use crate::peers::{Rivals, Start};

impl Node {
    /// Whether to drop a message. It then does not show that its sender is alive either.
    pub(super) fn is_shunned(&mut self, now: Now, envelope: &Envelope, effects: &mut Effects) -> bool {
        if self.has_left {
            // It no longer votes, so a member that never learns why must find it down.
            return now.monotonic >= self.responds_until;
        }
        let Some(state) = self.metadata.as_ref().map(|metadata| &metadata.state) else { return false };
        let from = envelope.from;
        if state.is_expelled(from) || state.left.contains_key(&from) {
            let is_shunned = state.is_expelled(from) || is_forked(state, envelope.version_id);
            // It may be the only node that has seen an incarnation which this store has forgotten.
            if let Body::Digest(digest) = &envelope.body {
                self.check_boot_number(now, digest.your_boot, effects);
            }
            self.answer_removed_node(now, envelope, effects);
            return is_shunned;
        }
        state.members.contains_key(&from) && self.has_diverged(now, envelope, effects)
    }

    /// Tells a node that it was removed, and notes if it has decided versions of its own.
    fn answer_removed_node(&mut self, now: Now, envelope: &Envelope, effects: &mut Effects) {
        let Envelope { from, version_id, ref body, .. } = *envelope;
        let Some(view) = metadata_view!(self) else { return };
        let mut cx = cx!(self, now, effects);
        let is_forked = is_forked(view.state(), version_id);
        if let Body::Digest(digest) = body {
            cx.effects.push(Effect::SetAddress(from, digest.sender.address));
        }
        // If its side has moved on, an unconfirmed override is about to be discarded.
        let is_contested = self.learning.is_provisional(view) && (is_forked || view.members.rivals.any());
        if matches!(body, Body::Digest(_) | Body::Probe(_))
            && !is_contested
            && self.learning.may_evict(&cx, view, from)
        {
            cx.send(from, eviction_notice(view.state(), from, version_id));
        }
        if is_forked {
            self.members.rivals.on_forked(&mut cx, from);
        } else {
            self.members.rivals.forget(from);
        }
        if is_forked && matches!(body, Body::EvictionNotice { is_permanent: true, .. }) {
            self.members.rivals.on_eviction_notice(&mut cx, from);
        }
    }

    /// Whether a member's metadata has diverged, so that this message must be dropped.
    fn has_diverged(&mut self, now: Now, envelope: &Envelope, effects: &mut Effects) -> bool {
        let Envelope { from, version_id, ref body, .. } = *envelope;
        let Some(own @ (metadata, _)) = self.metadata.as_ref().zip(self.base) else { return false };
        let mut cx = cx!(self, now, effects);
        let diverged = &mut self.members.diverged;
        match body {
            Body::Digest(digest) => {
                if gossip::compare(Some(own), digest.state, &digest.ancestors) != Relation::Forked {
                    diverged.remove(&from);
                    return false;
                }
                if diverged.insert(from) {
                    cx.publish(Notice::Forked { node: from });
                }
                if is_override_of(&metadata.state, digest) {
                    cx.send(
                        from,
                        Body::Delta(Delta { metadata: Some(Arc::clone(metadata)), actors: Vec::new() }),
                    );
                }
            }
            // These bring the news of an override.
            Body::Delta(_) | Body::EvictionNotice { .. } | Body::Bootstrap(_) => return false,
            _ if !diverged.contains(&from) && !is_forked(&metadata.state, version_id) => return false,
            _ => {}
        }
        // Only digests can tell a fork from an override.
        if let Some(version_id) = version_id {
            self.gossip.catch_up(&mut cx, known!(self), &self.members, from, version_id);
        }
        true
    }

    /// Handles an eviction notice from a node whose metadata is at `theirs`.
    pub(super) fn on_eviction_notice(
        &mut self,
        now: Now,
        (from, theirs): (NodeId, Option<VersionId>),
        version: u64,
        is_permanent: bool,
        effects: &mut Effects,
    ) {
        if self.has_left {
            return;
        }
        let notice = if is_permanent { EvictionNotice::Left } else { EvictionNotice::Dismissed { version } };
        match self.metadata.as_ref().map(|metadata| &metadata.state) {
            None if is_permanent => self.evict(now, notice, effects),
            Some(state) if version > state.version => self.evict(now, notice, effects),
            // This side has decided versions of its own, so only an operator can say which side is right.
            Some(state) if is_permanent && is_forked(state, theirs) => {
                self.members.rivals.on_eviction_notice(&mut cx!(self, now, effects), from);
            }
            _ => {}
        }
    }

    /// Returns to the overridden lineage if this node's override can never be confirmed, because too many of its voters have
    /// continued that lineage instead. Returns whether it does.
    pub(super) fn discard_override(
        &mut self,
        now: Now,
        other: &Arc<ClusterMetadata>,
        effects: &mut Effects,
    ) -> bool {
        let Some(view) = metadata_view!(self).filter(|&view| self.learning.is_provisional(view)) else {
            return false;
        };
        let state = view.state();
        let is_stored = self.durable_state.submitted().is_some_and(|stored| stored.metadata.state == *state);
        let continues = |branch: &VersionId| {
            other.state.lineage == branch.lineage && other.state.version > branch.version
        };
        let remaining = state.voters().filter(|voter| !view.members.diverged.contains(voter)).count();
        if !is_stored
            || !state.ancestors.last().is_some_and(continues)
            || remaining >= state.majority()
            || other.state.is_lost(self.me.node)
        {
            return false;
        }
        // Catch-up may have ended without the members that the override declared lost, so it starts again.
        self.durable_state.adopt(&mut cx!(self, now, effects), Arc::clone(other), true, Origin::Restored);
        true
    }

    /// Rejoins the members of the overridden lineage, whose version is now current.
    pub(super) fn on_override_discarded(&mut self, now: Now, effects: &mut Effects) {
        let Some(metadata) = self.metadata.clone() else { return };
        let me = self.me.node;
        self.members.enter(&metadata.state, Start::DataLoss);
        self.members.diverged.clear();
        self.members.rivals = Rivals::default();
        self.witness.clear();
        // They count this node as diverged until they get its digest.
        for &member in metadata.state.members.keys().filter(|&&member| member != me) {
            Gossip::announce(&mut cx!(self, now, effects), known!(self), &self.members, member);
        }
    }
}

fn is_forked(state: &ClusterState, theirs: Option<VersionId>) -> bool {
    theirs.is_some_and(|theirs| !state.is_related(theirs))
}

/// Whether a peer has an override of this lineage, and no version since.
fn is_override_of(state: &ClusterState, theirs: &Digest) -> bool {
    let (Some(base), Some(branch)) = (theirs.state, theirs.ancestors.last()) else { return false };
    branch.lineage == state.lineage && branch.version + 1 == base.version_id.version
}

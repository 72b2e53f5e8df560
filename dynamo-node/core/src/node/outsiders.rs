//! Keeps out the members that must not take part: those declared lost, and those whose metadata has diverged.

use shared::id::NodeId;

use super::{Effects, Node, Notice, Now, cx, known};
use crate::effect::Effect;
use crate::message::{Body, Envelope};
use crate::metadata::gossip::{self, GossipState, Relation};
use crate::state::VersionId;

impl Node {
    /// Whether this peer has metadata from an override that this node has not adopted. Two sides that have removed each
    /// other do not qualify, or both would stop.
    pub(super) fn is_overridden(&self, peer: NodeId, theirs: VersionId) -> bool {
        self.metadata.as_ref().map(|metadata| &metadata.state).is_some_and(|state| {
            !state.left.contains_key(&peer)
                && theirs.lineage != state.lineage
                && state.ancestors.iter().all(|at| at.lineage != theirs.lineage)
        })
    }

    /// Whether to drop a message. It then does not show that its sender is alive either.
    pub(super) fn is_shunned(&mut self, now: Now, envelope: &Envelope, effects: &mut Effects) -> bool {
        let Envelope { from, version_id, ref body, .. } = *envelope;
        if self.has_left {
            // It no longer votes, so a member that never learns why must find it down.
            return now.monotonic >= self.responds_until;
        }
        let Some(own @ (metadata, _)) = self.metadata.as_ref().zip(self.base) else { return false };
        let state = &metadata.state;
        if !state.members.contains_key(&from) {
            return false;
        }
        let mut cx = cx!(self, now, effects);
        if state.is_expelled(from) {
            if let Body::Digest(digest) = body {
                cx.effects.push(Effect::SetAddress(from, digest.sender.address));
            }
            if matches!(body, Body::Digest(_) | Body::Ping | Body::Probe(_)) {
                cx.send(from, gossip::eviction_notice(state, from));
            }
            return true;
        }
        let diverged = &mut self.members.diverged;
        let is_related = |theirs: VersionId| {
            theirs.lineage == state.lineage
                || state
                    .ancestors
                    .iter()
                    .any(|at| at.lineage == theirs.lineage && at.version >= theirs.version)
        };
        match body {
            Body::Digest(digest) => {
                if gossip::compare(Some(own), digest.state, &digest.ancestors) != Relation::Forked {
                    diverged.remove(&from);
                    return false;
                }
                if diverged.insert(from) {
                    cx.publish(Notice::Forked { node: from });
                }
            }
            // These bring the news of an override.
            Body::Delta(_) | Body::EvictionNotice { .. } | Body::Bootstrap(_) => return false,
            _ if !diverged.contains(&from) && version_id.is_none_or(is_related) => return false,
            _ => {}
        }
        // Only digests can tell a fork from an override.
        if let Some(version_id) = version_id {
            self.gossip.catch_up(&mut cx, known!(self), &self.members, from, version_id);
        }
        true
    }
}

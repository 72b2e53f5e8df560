//! Tracks whether a majority of its voters has stored the current metadata version (rule P12).
//!
//! Until then, the version is *unconfirmed*. The failure of its few holders would leave the previous voters to decide it again, so
//! none of those is evicted yet. An unconfirmed override can even be discarded, because no ordinary round completes it.

use std::net::SocketAddr;

use dynamo_types::id::NodeId;
use dynamo_types::wire::plan::Change;

use crate::context::Context;
use crate::interface::effect::Effect;
use crate::interface::message::{Body, Delta};
use crate::metadata::{ClusterState, VersionId};
use crate::time::Instant;
use crate::view::View;

/// What this node has yet to tell others about the current version.
#[derive(Debug, Default)]
pub(crate) struct Learning {
    /// The last version that was seen on a majority.
    confirmed: Option<VersionId>,
    /// The peer that sent the version which is being stored. It may be waiting for a majority.
    sender: Option<NodeId>,
    /// The nodes that recent versions removed, until they are sent their eviction notice.
    removed: Vec<(NodeId, SocketAddr)>,
    /// When an eviction notice was first withheld under the current version.
    withheld_since: Option<Instant>,
}

impl Learning {
    pub(crate) fn received_from(&mut self, sender: NodeId) {
        self.sender = Some(sender);
    }

    /// Announces a version that this node has just stored. Every message carries its id, so an empty one is enough.
    pub(crate) fn metadata_changed(&mut self, cx: &mut Context<'_>, view: View<'_>, before: &ClusterState) {
        let state = view.state();
        self.withheld_since = None;
        for (&node, member) in &before.members {
            let is_out = !state.members.contains_key(&node) || state.is_expelled(node);
            if is_out && !before.is_expelled(node) {
                self.removed.push((node, member.address));
            }
        }
        let sender = self.sender.take();
        // An override is sent only once it is stored, so that its receiver knows of two holders.
        let metadata = state.is_override().then(|| view.metadata.clone());
        let me = cx.me.node;
        let mut waiting: Vec<NodeId> = sender.into_iter().collect();
        if !self.removed.is_empty() {
            waiting.extend(state.voters().filter(|&voter| voter != me && Some(voter) != sender));
        }
        for node in waiting {
            cx.send(node, Body::Delta(Delta { metadata: metadata.clone(), actors: Vec::new() }));
        }
        self.advance(cx, view);
    }

    /// Notes a new majority, and sends the eviction notices that waited for it.
    pub(crate) fn advance(&mut self, cx: &mut Context<'_>, view: View<'_>) {
        if !self.is_confirmed(view) && view.is_on_majority(view.state().version) {
            self.confirmed = Some(view.base.version_id);
        }
        for (node, address) in std::mem::take(&mut self.removed) {
            let state = view.state();
            if state.members.contains_key(&node) && !state.is_expelled(node) {
                continue;
            }
            if self.must_withhold(view, node) {
                self.removed.push((node, address));
            } else {
                cx.effects.push(Effect::SetAddress(node, address));
                cx.send(node, eviction_notice(state, node, None));
            }
        }
    }

    fn is_confirmed(&self, view: View<'_>) -> bool {
        self.confirmed == Some(view.base.version_id)
    }

    /// Whether the current version is an override that may still be discarded.
    pub(crate) fn is_provisional(&self, view: View<'_>) -> bool {
        view.state().is_override() && !self.is_confirmed(view)
    }

    /// Whether to tell a removed node that has asked. The wait for a majority is bounded, since it keeps serving meanwhile.
    pub(crate) fn may_evict(&mut self, cx: &Context<'_>, view: View<'_>, node: NodeId) -> bool {
        if !self.must_withhold(view, node) {
            return true;
        }
        let now = cx.now.monotonic;
        now >= self.withheld_since.get_or_insert(now).plus_ms(cx.config.down_after_ms)
    }

    /// Whether the node voted on the current version, and may have to do so again.
    fn must_withhold(&self, view: View<'_>, node: NodeId) -> bool {
        let state = view.state();
        let was_voter =
            if state.is_override() { state.is_expelled(node) } else { has_just_left(state, node) };
        was_voter && !self.is_confirmed(view)
    }
}

/// The eviction notice for a node that is not a member, whose metadata is at `theirs`.
///
/// The notice names a version of the receiver's lineage. So it evicts no node that has decided versions of its own.
pub(crate) fn eviction_notice(state: &ClusterState, node: NodeId, theirs: Option<VersionId>) -> Body {
    let version = match theirs {
        Some(theirs) if theirs.lineage != state.lineage => {
            state.branch_from(theirs.lineage).map_or(0, |shared| shared + 1)
        }
        _ => state.version,
    };
    let is_permanent = state.left.contains_key(&node) || state.is_expelled(node);
    Body::EvictionNotice { version, is_permanent }
}

/// Whether this version ends the operation by which a node leaves.
fn has_just_left(state: &ClusterState, node: NodeId) -> bool {
    let (Some(name), Some(ended)) = (state.left.get(&node), state.operations.first()) else { return false };
    let is_last_version = state.transition.is_none() && state.ring_version == state.version;
    is_last_version
        && ended.changes.iter().any(|change| matches!(change, Change::Leave { node } if node == name))
}

//! Tracks the other side of a cluster that an override has split: nodes with diverged metadata, where one side has removed
//! the other (rule P12).

use std::collections::BTreeMap;
use std::net::SocketAddr;

use dynamo_types::id::NodeId;

use crate::context::Context;
use crate::interface::effect::Notice;
use crate::metadata::ClusterState;
use crate::time::Instant;

/// A rival counts only while it is heard from. So stopping one side is all that the other needs.
#[derive(Debug, Default)]
pub(crate) struct Rivals {
    last_heard: BTreeMap<NodeId, Instant>,
    /// When a rival last said that its side has removed this node.
    last_eviction: Option<Instant>,
    /// The lost members of an overridden cluster. They are still contacted, because they may have removed this side too.
    lost: BTreeMap<NodeId, SocketAddr>,
}

impl Rivals {
    pub(crate) fn on_forked(&mut self, cx: &mut Context<'_>, node: NodeId) {
        if self.last_heard.insert(node, cx.now.monotonic).is_none() {
            cx.publish(Notice::Forked { node });
        }
    }

    pub(crate) fn on_eviction_notice(&mut self, cx: &mut Context<'_>, from: NodeId) {
        self.on_forked(cx, from);
        self.last_eviction = Some(cx.now.monotonic);
    }

    /// Forgets a removed node that has no versions of its own, and so will accept its eviction.
    pub(crate) fn forget(&mut self, node: NodeId) {
        self.last_heard.remove(&node);
        self.lost.remove(&node);
    }

    pub(crate) fn metadata_changed(&mut self, before: &ClusterState, state: &ClusterState) {
        if !state.ancestors.is_empty() {
            let removed = before
                .members
                .iter()
                .filter(|(node, _)| before.is_lost(**node) && state.left.contains_key(node));
            self.lost.extend(removed.map(|(&node, member)| (node, member.address)));
        }
        self.lost.retain(|_, address| state.members.values().all(|member| member.address != *address));
    }

    pub(crate) fn tick(&mut self, cx: &Context<'_>) {
        let is_recent = |at: Instant| {
            cx.now.monotonic.since_ms(at) < cx.config.down_after_ms + cx.config.gossip_interval_ms
        };
        self.last_heard.retain(|_, at| is_recent(*at));
        self.last_eviction.take_if(|at| !is_recent(*at));
    }

    pub(crate) fn any(&self) -> bool {
        !self.last_heard.is_empty()
    }

    pub(crate) fn nodes(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.last_heard.keys().copied()
    }

    pub(crate) fn lost(&self) -> impl Iterator<Item = (NodeId, SocketAddr)> + '_ {
        self.lost.iter().map(|(&node, &address)| (node, address))
    }

    /// Whether the other side has removed this node.
    pub(crate) fn have_removed_me(&self) -> bool {
        self.last_eviction.is_some()
    }
}

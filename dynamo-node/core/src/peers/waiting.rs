//! Tracks nodes that have a certificate of this cluster and are waiting to join (Dynamo §4.8.1).
//!
//! They contact their seeds, and members gossip when they were last seen. Entries expire. Only an
//! administrator can admit a node.

use std::collections::BTreeMap;

use dynamo_types::id::NodeId;

use crate::interface::message::NodeInfo;
use crate::time::Instant;

/// An entry expires after this long without contact, which is several gossip rounds.
const EXPIRY_MS: u64 = 15_000;

/// Bounded because every gossip digest carries the list.
const WAITING_MAX: usize = 256;

/// The waiting nodes, and when any member last saw each.
#[derive(Debug, Default)]
pub(crate) struct WaitingNodes {
    nodes: BTreeMap<NodeId, (NodeInfo, Instant)>,
}

impl WaitingNodes {
    /// Records that a waiting node was seen `ago_ms` ago.
    pub(crate) fn record_seen(&mut self, node: NodeId, node_info: NodeInfo, ago_ms: u64, now: Instant) {
        let at = Instant(now.0.saturating_sub(ago_ms.saturating_mul(1_000)));
        self.expire(now);
        let is_newer = self.nodes.get(&node).is_none_or(|(_, known)| *known < at);
        let is_fresh = now.since_ms(at) < EXPIRY_MS;
        let has_room = self.nodes.len() < WAITING_MAX || self.nodes.contains_key(&node);
        if is_newer && is_fresh && has_room {
            self.nodes.insert(node, (node_info, at));
        }
    }

    pub(crate) fn retain(&mut self, waits: impl Fn(NodeId) -> bool) {
        self.nodes.retain(|&node, _| waits(node));
    }

    /// The unexpired entries, each with the milliseconds since it was seen.
    pub(crate) fn iter(&self, now: Instant) -> impl Iterator<Item = (NodeId, &NodeInfo, u64)> {
        let ago = move |at: Instant| now.since_ms(at);
        let all = self.nodes.iter().map(move |(&node, (node_info, at))| (node, node_info, ago(*at)));
        all.filter(|&(_, _, ago_ms)| ago_ms < EXPIRY_MS)
    }

    fn expire(&mut self, now: Instant) {
        self.nodes.retain(|_, (_, at)| now.since_ms(*at) < EXPIRY_MS);
    }
}

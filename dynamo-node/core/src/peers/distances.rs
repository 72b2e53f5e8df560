//! The base round-trip time of each far link, as the runtime reports it. It guides routing and stretches timeouts; no guarantee
//! depends on it.

use std::collections::{BTreeMap, BTreeSet};

use dynamo_types::id::NodeId;
use dynamo_types::wire::rpc::FAR_RTT_US;

/// Bounds every timeout that is derived from a round-trip time.
const ROUND_TRIP_MAX_MS: u64 = 2_000;

#[derive(Debug, Default)]
pub(crate) struct Distances {
    /// A node may be measured before it becomes a member.
    far_ms: BTreeMap<NodeId, u64>,
    farthest_ms: u64,
    quorum_rtt_ms: u64,
    /// The nodes that were measured as near since they started.
    near: BTreeSet<NodeId>,
    /// Measurements that have not been applied.
    reported_us: BTreeMap<NodeId, u64>,
}

impl Distances {
    pub(super) fn report(&mut self, node: NodeId, round_trip_us: u64) {
        self.reported_us.insert(node, round_trip_us);
    }

    /// A node that restarts may have moved.
    pub(super) fn on_restart(&mut self, node: NodeId) {
        self.near.remove(&node);
    }

    /// Applies the measurements, and returns the nodes that have become far. A near node stays near while it may be
    /// impaired, or its fault would pass for distance.
    pub(super) fn apply(&mut self, may_be_impaired: impl Fn(NodeId) -> bool) -> Vec<NodeId> {
        let mut moved = Vec::new();
        self.reported_us.retain(|&node, &mut round_trip_us| {
            if round_trip_us < FAR_RTT_US {
                self.far_ms.remove(&node);
                self.near.insert(node);
            } else if self.near.contains(&node) && may_be_impaired(node) {
                return true;
            } else if self.far_ms.insert(node, (round_trip_us / 1_000).min(ROUND_TRIP_MAX_MS)).is_none() {
                self.near.remove(&node);
                moved.push(node);
            }
            false
        });
        moved
    }

    pub(super) fn find_farthest(&mut self, members: impl Iterator<Item = NodeId>, remote: &BTreeSet<NodeId>) {
        self.farthest_ms = 0;
        self.quorum_rtt_ms = 0;
        for node in members {
            let ms = self.round_trip_ms(node);
            self.farthest_ms = self.farthest_ms.max(ms);
            if !remote.contains(&node) {
                self.quorum_rtt_ms = self.quorum_rtt_ms.max(ms);
            }
        }
    }

    pub(super) fn quorum_rtt_ms(&self) -> u64 {
        self.quorum_rtt_ms
    }

    pub(super) fn round_trip_ms(&self, node: NodeId) -> u64 {
        self.far_ms.get(&node).copied().unwrap_or(0)
    }

    pub(super) fn farthest_ms(&self) -> u64 {
        self.farthest_ms
    }
}

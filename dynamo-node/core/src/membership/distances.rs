//! The base round-trip time of each far link, as the runtime reports it. It guides routing and stretches timeouts; no guarantee
//! depends on it.

use std::collections::BTreeMap;

use shared::id::NodeId;
use shared::wire::rpc::FAR_RTT_US;

/// Bounds every timeout that is derived from a round-trip time.
const ROUND_TRIP_MAX_MS: u64 = 2_000;

/// Empty on a LAN.
#[derive(Debug, Default)]
pub(crate) struct Distances {
    /// A node may be measured before it becomes a member.
    far_ms: BTreeMap<NodeId, u64>,
    farthest_ms: u64,
}

impl Distances {
    pub(super) fn set(&mut self, node: NodeId, round_trip_us: u64) {
        if round_trip_us < FAR_RTT_US {
            self.far_ms.remove(&node);
        } else {
            self.far_ms.insert(node, (round_trip_us / 1_000).min(ROUND_TRIP_MAX_MS));
        }
    }

    pub(super) fn find_farthest(&mut self, members: impl Iterator<Item = NodeId>) {
        self.farthest_ms = members.map(|node| self.round_trip_ms(node)).max().unwrap_or(0);
    }

    pub(super) fn round_trip_ms(&self, node: NodeId) -> u64 {
        self.far_ms.get(&node).copied().unwrap_or(0)
    }

    pub(super) fn farthest_ms(&self) -> u64 {
        self.farthest_ms
    }
}

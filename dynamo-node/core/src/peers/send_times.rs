//! Translates a peer's monotonic time into this node's, to tell how long a message was on its way. Wall clocks may
//! disagree by more than a request's timeout.

use std::collections::BTreeMap;

use dynamo_types::id::NodeId;

use crate::time::Instant;

/// Two clocks drift apart by at most one part in this many.
const DRIFT: u64 = 1_000;

/// The peer's clock read `peer_us` between `asked` and `answered`.
#[derive(Debug, Clone, Copy)]
struct Sample {
    asked: Instant,
    answered: Instant,
    peer_us: u64,
}

impl Sample {
    fn earliest(self, peer_us: u64) -> Instant {
        Instant(self.asked.0.saturating_add(peer_us).saturating_sub(self.peer_us))
    }

    fn error_us(self, now: Instant) -> u64 {
        self.answered.0.saturating_sub(self.asked.0) + now.0.saturating_sub(self.answered.0) / DRIFT
    }
}

/// The most precise sample of each peer.
#[derive(Debug, Default)]
pub(crate) struct SendTimes(BTreeMap<NodeId, Sample>);

impl SendTimes {
    pub(super) fn record(&mut self, node: NodeId, asked: Instant, now: Instant, peer_us: u64) {
        let new = Sample { asked, answered: now, peer_us };
        let best = self.0.entry(node).or_insert(new);
        // A monotonic clock stops during a suspend.
        let has_jumped = best.earliest(peer_us).0.abs_diff(asked.0) > best.error_us(now) + new.error_us(now);
        if has_jumped || new.error_us(now) <= best.error_us(now) {
            *best = new;
        }
    }

    pub(super) fn forget(&mut self, node: NodeId) {
        self.0.remove(&node);
    }

    /// The earliest local time at which a peer's clock could have had this reading.
    pub(crate) fn earliest(&self, node: NodeId, peer_us: u64) -> Option<Instant> {
        self.0.get(&node).map(|sample| sample.earliest(peer_us))
    }
}

//! Hedged reads: a busy shard queries only as many replicas as it needs, preferring the fastest. The others
//! are queried if a response is late, differs or does not count (`get/hedge_targets`).
//!
//! For one millisecond in sixteen, gets query every replica. That updates the ranking and gives the others
//! read repair.
//!
//! Above `lean_from_gets_per_second` (200), a shard queries only the nearest and fastest R-1 other owners, and at least
//! one. Such an owner skips its disk read if its Merkle leaf equals the coordinator's. The shard queries the remaining
//! owners if a response differs, does not count or takes longer than `hedge_after_ms`. While all nodes are slow, it waits
//! up to five times as long. A sample of gets still queries all owners, to rank and repair them. So do traces, repairs and
//! gets with an owner down.

use std::collections::BTreeMap;

use dynamo_types::id::NodeId;

use crate::config::Config;
use crate::time::Instant;

/// The window over which the get rate is measured. A short burst on a quiet cluster still reads all replicas.
const WINDOW_MS: u64 = 1_000;

/// Sampling is by time rather than by count, so that the reads sent to a hedge target share packets.
const FULL_READ_EVERY_MS: u64 = 16;

/// A shard's get rate, and its ranking of replicas by speed.
#[derive(Debug, Default)]
pub(super) struct Hedging {
    window_start: Instant,
    gets: u64,
    /// The rate in the previous window.
    gets_per_second: u64,
    /// When each node was last among the first to respond to a get that queried all replicas.
    last_fast_at: BTreeMap<NodeId, Instant>,
}

impl Hedging {
    /// Counts a get, and returns whether to hedge it.
    pub(super) fn should_hedge(&mut self, now: Instant, config: &Config) -> bool {
        let window_ms = now.since_ms(self.window_start);
        if window_ms >= WINDOW_MS {
            self.gets_per_second = std::mem::take(&mut self.gets) * 1_000 / window_ms;
            self.window_start = now;
        }
        self.gets += 1;
        let queries_all = now.since_ms(Instant::default()).is_multiple_of(FULL_READ_EVERY_MS);
        self.gets_per_second >= config.lean_from_gets_per_second && !queries_all
    }

    /// Records that a node was among the first to respond.
    pub(super) fn record_fast(&mut self, node: NodeId, now: Instant) {
        self.last_fast_at.insert(node, now);
    }

    pub(super) fn last_fast_at(&self, node: NodeId) -> Option<Instant> {
        self.last_fast_at.get(&node).copied()
    }
}

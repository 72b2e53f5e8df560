//! Hedged reads (*lean gets*): a busy shard queries only as many replicas as it needs, preferring the
//! fastest. The others are queried if a response is late, differs or does not count (`get/spares`).
//!
//! For one millisecond in sixteen, gets query every replica. That updates the ranking and gives the others
//! read repair.

use std::collections::BTreeMap;

use shared::id::NodeId;

use crate::config::Config;
use crate::time::Instant;

/// For how long gets are counted, in milliseconds.
const WINDOW_MS: u64 = 100;

/// By time and not by count, so that the questions to a spare share their packets.
const EVERYBODY_EVERY_MS: u64 = 16;

/// How busy a shard is with gets, and who answers them first.
#[derive(Debug, Default)]
pub(super) struct Lean {
    window_began: Instant,
    gets: u64,
    /// How many there were in the window before.
    gets_per_second: u64,
    /// When each node was last among the first of a get that asked everybody.
    was_quick: BTreeMap<NodeId, Instant>,
}

impl Lean {
    /// Counts a get, and says whether it may leave spares.
    pub(super) fn begins(&mut self, now: Instant, config: &Config) -> bool {
        let window_ms = now.since_ms(self.window_began);
        if window_ms >= WINDOW_MS {
            self.gets_per_second = std::mem::take(&mut self.gets) * 1_000 / window_ms;
            self.window_began = now;
        }
        self.gets += 1;
        let asks_everybody = now.since_ms(Instant::default()).is_multiple_of(EVERYBODY_EVERY_MS);
        self.gets_per_second >= config.lean_from_gets_per_second && !asks_everybody
    }

    /// A node has answered while a get still waited, though everybody was asked.
    pub(super) fn is_quick(&mut self, node: NodeId, now: Instant) {
        self.was_quick.insert(node, now);
    }

    /// When that was last so.
    pub(super) fn was_quick(&self, node: NodeId) -> Option<Instant> {
        self.was_quick.get(&node).copied()
    }
}

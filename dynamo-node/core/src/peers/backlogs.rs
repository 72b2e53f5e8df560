//! The send queue to each peer, as the runtime reports it. Like distances, it guides routing and stretches timeouts; no
//! guarantee depends on it.

use std::collections::BTreeMap;

use dynamo_types::id::NodeId;

use crate::interface::message::Backlog;
use crate::time::Instant;

/// A full queue drains as soon as writes avoid it, so the link counts as congested for this long afterwards.
const CONGESTED_MS: u64 = 5_000;

/// Empty while every link keeps up.
#[derive(Debug, Default)]
pub(crate) struct Backlogs {
    current: BTreeMap<NodeId, Backlog>,
    /// When each congested link stops counting as such. `None` while its queue is full.
    congested: BTreeMap<NodeId, Option<Instant>>,
}

impl Backlogs {
    pub(super) fn set(&mut self, node: NodeId, backlog: Backlog, round_trip_ms: u64, now: Instant) {
        if backlog == Backlog::default() {
            self.current.remove(&node);
        } else {
            self.current.insert(node, backlog);
        }
        if backlog.is_full(round_trip_ms) {
            self.congested.insert(node, None);
        } else if let Some(until) = self.congested.get_mut(&node) {
            until.get_or_insert(now.plus_ms(CONGESTED_MS));
        }
    }

    pub(crate) fn tick(&mut self, now: Instant) {
        self.congested.retain(|_, until| until.is_none_or(|until| now < until));
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.current.is_empty()
    }

    pub(super) fn of(&self, node: NodeId) -> Option<Backlog> {
        self.current.get(&node).copied()
    }

    /// Whether the queue to a node is full, or recently was.
    pub(crate) fn is_congested(&self, node: NodeId) -> bool {
        self.congested.contains_key(&node)
    }

    pub(crate) fn is_any_congested(&self) -> bool {
        !self.congested.is_empty()
    }
}

//! Decides when a read or write is resent to a node that has not responded.
//!
//! A message may be dropped, or ignored by a node that has no cluster metadata yet. It may also just be queued
//! on a slow link, where a copy would add to the congestion. Links deliver in order, so a write counts as queued
//! while its link has a backlog, or the node is still acknowledging earlier ones.
//!
//! A put is not resent over a link with a backlog, or to a node that is still acknowledging earlier writes, because copies
//! would add to the congestion. A put to a key with large siblings replicates those too, so it waits longer for responsive
//! owners before it turns to fallbacks.

use std::collections::BTreeMap;

use dynamo_types::id::NodeId;

use crate::context::Context;
use crate::ids::OpId;
use crate::interface::message::transfer_ms;
use crate::time::Instant;
use crate::view::View;

/// The last write that each node has acknowledged to this shard, and when.
#[derive(Debug, Default)]
pub(super) struct Acknowledgements(BTreeMap<NodeId, (u64, Instant)>);

impl Acknowledgements {
    pub(super) fn note(&mut self, from: NodeId, op: OpId, now: Instant) {
        self.0.insert(from, (op.number(), now));
    }

    /// When a node last acknowledged a write, if that was for an operation before this one.
    pub(super) fn before(&self, node: NodeId, op: OpId) -> Option<Instant> {
        let &(number, at) = self.0.get(&node)?;
        (number < op.number()).then_some(at)
    }
}

/// The exponential backoff of one request.
#[derive(Debug, Clone, Copy)]
pub(super) struct ResendTimer {
    pub(super) at: Instant,
    wait_ms: u64,
}

impl ResendTimer {
    pub(super) fn new(since: Instant, wait_ms: u64) -> Self {
        Self { at: since.plus_ms(wait_ms), wait_ms }
    }

    /// For a record of this size that is sent now. Fallbacks are tried before it expires.
    pub(super) fn for_write(cx: &Context<'_>, bytes: usize, delay_ms: u64) -> Self {
        let wait_ms = 2 * (cx.config.reroute_after_ms + transfer_ms(bytes as u64) + delay_ms).max(1);
        Self::new(cx.now.monotonic, wait_ms)
    }

    /// Whether the link has a backlog, or the node has acknowledged an earlier write in the second half of this wait.
    pub(super) fn is_queued_at(
        self,
        cx: &Context<'_>,
        view: View<'_>,
        node: NodeId,
        acknowledged_at: Option<Instant>,
    ) -> bool {
        let is_recent = |at| cx.now.monotonic.since_ms(at) <= self.wait_ms / 2;
        view.members.queueing_ms(node) > 0 || acknowledged_at.is_some_and(is_recent)
    }

    /// The next wait, which is twice as long.
    pub(super) fn doubled(self, now: Instant) -> Self {
        Self::new(now, self.wait_ms.saturating_mul(2))
    }
}

//! Exponential backoff for the timeouts of stalled transfers.
//!
//! With a fixed timeout, a large record on a slow link would be restarted forever.

use std::collections::BTreeMap;

use dynamo_types::id::NodeId;

use crate::config::Config;
use crate::interface::message::transfer_ms;
use crate::view::View;

/// Caps the backoff, so that work whose messages were lost still restarts reasonably soon.
const DOUBLINGS_MAX: u32 = 4;

/// The round trips that a timeout allows for. A congestion window takes several to open.
const ROUND_TRIPS: u64 = 8;

/// How long a node may take to answer before the work is restarted.
pub(crate) fn timeout_ms(view: View<'_>, node: NodeId, config: &Config) -> u64 {
    config.retry_after_ms + ROUND_TRIPS * view.members.round_trip_ms(node)
}

/// Counts consecutive timeouts per node.
#[derive(Debug, Default)]
pub(crate) struct Backoff(BTreeMap<NodeId, u32>);

impl Backoff {
    pub(crate) fn timed_out(&mut self, node: NodeId) {
        let times = self.0.entry(node).or_default();
        *times = (*times + 1).min(DOUBLINGS_MAX);
    }

    pub(crate) fn succeeded(&mut self, node: NodeId) {
        self.0.remove(&node);
    }

    /// How many times a node's timeout has doubled.
    pub(crate) fn doublings(&self, node: NodeId) -> u32 {
        self.0.get(&node).copied().unwrap_or(0)
    }

    /// The current timeout for a node that was sent `bytes`.
    pub(crate) fn wait_ms(&self, view: View<'_>, node: NodeId, bytes: u64, config: &Config) -> u64 {
        let times = if flaw!(config, never_waits_longer) { 0 } else { self.doublings(node) };
        (timeout_ms(view, node, config) + transfer_ms(bytes)) << times
    }
}

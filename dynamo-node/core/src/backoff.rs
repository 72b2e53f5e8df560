//! Exponential backoff for the timeouts of stalled transfers.
//!
//! With a fixed timeout, a large record on a slow link would be restarted forever.

use std::collections::BTreeMap;

use shared::id::NodeId;

use crate::config::Config;
use crate::view::View;

/// The longest wait is so many doublings of the first: what was lost, and is not only slow, has to be begun again soon enough.
const DOUBLINGS_MAX: u32 = 4;

/// A link is taken to carry at least so many bytes a millisecond, about a megabyte a second.
const BYTES_A_MS_MIN: u64 = 1_000;

/// A timeout allows for so many round trips: a congestion window takes several to open.
const ROUND_TRIPS: u64 = 8;

/// How long a node may take to answer before the work is restarted.
pub(crate) fn timeout_ms(view: View<'_>, node: NodeId, config: &Config) -> u64 {
    config.retry_after_ms + ROUND_TRIPS * view.members.round_trip_ms(node)
}

/// How long so many bytes may take on a slow link.
pub(crate) fn transfer_ms(bytes: u64) -> u64 {
    bytes / BYTES_A_MS_MIN
}

/// How often something was given up with each node since it last succeeded.
#[derive(Debug, Default)]
pub(crate) struct Backoff(BTreeMap<NodeId, u32>);

impl Backoff {
    /// It was given up.
    pub(crate) fn gave_up(&mut self, node: NodeId) {
        let times = self.0.entry(node).or_default();
        *times = (*times + 1).min(DOUBLINGS_MAX);
    }

    /// It succeeded.
    pub(crate) fn succeeded(&mut self, node: NodeId) {
        self.0.remove(&node);
    }

    /// How often the wait for a node has doubled.
    pub(crate) fn doublings(&self, node: NodeId) -> u32 {
        self.0.get(&node).copied().unwrap_or(0)
    }

    /// How long to wait now for a node that was sent so many bytes.
    pub(crate) fn wait_ms(&self, view: View<'_>, node: NodeId, bytes: u64, config: &Config) -> u64 {
        let times = if config.flaws.never_waits_longer { 0 } else { self.doublings(node) };
        (timeout_ms(view, node, config) + transfer_ms(bytes)) << times
    }
}

//! Exponential backoff for the timeouts of stalled transfers.
//!
//! With a fixed timeout, a large record on a slow link would be restarted forever.

use std::collections::BTreeMap;

use shared::id::NodeId;

use crate::config::Config;

/// The longest wait is so many doublings of the first: what was lost, and is not only slow, has to be begun again soon enough.
const DOUBLINGS_MAX: u32 = 4;

/// A link is taken to carry at least so many bytes a millisecond, about a megabyte a second.
const BYTES_A_MS_MIN: u64 = 1_000;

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

    /// How long to wait now for a node that was sent so many bytes.
    pub(crate) fn wait_ms(&self, node: NodeId, bytes: u64, config: &Config) -> u64 {
        let times = if config.flaws.never_waits_longer { 0 } else { self.0.get(&node).copied().unwrap_or(0) };
        (config.retry_after_ms + transfer_ms(bytes)) << times
    }
}

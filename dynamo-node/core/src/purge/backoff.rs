//! Backs off tombstone collection in partitions where it found hints or an old copy.
//!
//! Each attempt raises the epoch, which invalidates records in flight. Without backoff, a slow hinted handoff
//! would never finish and would block every round.

use std::collections::BTreeMap;

use dynamo_types::id::NodeId;
use dynamo_types::token::PartitionId;

use crate::time::Instant;

/// The maximum backoff, in doublings of the round interval.
const DOUBLINGS_MAX: u32 = 5;

#[derive(Debug)]
struct Wait {
    times: u32,
    until: Instant,
    /// The blocking node and the reason.
    obstacle: (Option<NodeId>, String),
}

/// The backoff of each blocked partition.
#[derive(Debug, Default)]
pub(super) struct PurgeBackoff(BTreeMap<PartitionId, Wait>);

impl PurgeBackoff {
    /// Doubles a partition's backoff after a round found hints or an old copy.
    pub(super) fn back_off(
        &mut self,
        partition: PartitionId,
        now: Instant,
        interval_ms: u64,
        obstacle: (Option<NodeId>, String),
    ) {
        let times = self.0.get(&partition).map_or(1, |wait| (wait.times + 1).min(DOUBLINGS_MAX));
        self.0.insert(partition, Wait { times, until: now.plus_ms(interval_ms << times), obstacle });
    }

    /// Clears a partition's backoff.
    pub(super) fn reset(&mut self, partition: PartitionId) {
        self.0.remove(&partition);
    }

    pub(super) fn is_backing_off(&self, partition: PartitionId, now: Instant) -> bool {
        self.0.get(&partition).is_some_and(|wait| now < wait.until)
    }

    /// The blocking nodes and their reasons.
    pub(super) fn obstacles(&self) -> impl Iterator<Item = &(Option<NodeId>, String)> {
        self.0.values().map(|wait| &wait.obstacle)
    }

    /// Drops the partitions that this node no longer leads.
    pub(super) fn retain(&mut self, is_led: impl Fn(PartitionId) -> bool) {
        self.0.retain(|&partition, _| is_led(partition));
    }
}

//! Backs off tombstone collection in partitions where it found hints or an old copy.
//!
//! Each attempt raises the epoch, which invalidates records in flight. Without backoff, a slow hinted handoff
//! would never finish and would block every round.

use std::collections::BTreeMap;

use shared::id::NodeId;
use shared::token::PartitionId;

use crate::time::Instant;

/// The longest wait is so many doublings of the time between two rounds.
const DOUBLINGS_MAX: u32 = 5;

#[derive(Debug)]
struct Wait {
    times: u32,
    until: Instant,
    /// Who keeps what is in the way, and what that is.
    obstacle: (Option<NodeId>, String),
}

/// Those partitions, and until when.
#[derive(Debug, Default)]
pub(super) struct HeldBack(BTreeMap<PartitionId, Wait>);

impl HeldBack {
    /// Leftovers were met: the next attempt comes after a while, twice as long as the last time.
    pub(super) fn met(
        &mut self,
        partition: PartitionId,
        now: Instant,
        interval_ms: u64,
        obstacle: (Option<NodeId>, String),
    ) {
        let times = self.0.get(&partition).map_or(1, |wait| (wait.times + 1).min(DOUBLINGS_MAX));
        self.0.insert(partition, Wait { times, until: now.plus_ms(interval_ms << times), obstacle });
    }

    /// An attempt has met none.
    pub(super) fn met_nothing(&mut self, partition: PartitionId) {
        self.0.remove(&partition);
    }

    /// Whether a partition is to be left alone.
    pub(super) fn waits(&self, partition: PartitionId, now: Instant) -> bool {
        self.0.get(&partition).is_some_and(|wait| now < wait.until)
    }

    /// Who holds up what.
    pub(super) fn obstacles(&self) -> impl Iterator<Item = &(Option<NodeId>, String)> {
        self.0.values().map(|wait| &wait.obstacle)
    }

    /// Forgets partitions that others lead by now.
    pub(super) fn retain(&mut self, is_led: impl Fn(PartitionId) -> bool) {
        self.0.retain(|&partition, _| is_led(partition));
    }
}

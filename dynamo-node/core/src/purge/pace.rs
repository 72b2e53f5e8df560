//! Slows tombstone collection down while it starves writes.
//!
//! Each purge outdates the records that are queued on a link, and their senders queue them again. If purges follow each
//! other faster than that queue drains, no record ever arrives in time.

use dynamo_types::wire::status::Counters;

/// The longest pause between rounds, in doublings of their interval.
const DOUBLINGS_MAX: u32 = 5;

/// Every purge under load outdates a few records. More than one for this many puts is a sign of a queue.
const PUTS_PER_REJECTION: u64 = 8;

#[derive(Debug, Default)]
pub(super) struct Pace {
    /// The counters when the last round was due.
    rejections: u64,
    puts: u64,
    doublings: u32,
}

impl Pace {
    /// Whether purges have disturbed writes since the last round was due, or would now.
    pub(super) fn disturbs(&self, counters: &Counters, is_congested: bool) -> bool {
        let rejections = counters.outdated_records.saturating_sub(self.rejections);
        let puts = counters.puts.saturating_sub(self.puts);
        is_congested || rejections.saturating_mul(PUTS_PER_REJECTION) > puts
    }

    /// The time from a round that is due to the next one.
    pub(super) fn next_interval_ms(
        &mut self,
        counters: &Counters,
        is_congested: bool,
        interval_ms: u64,
    ) -> u64 {
        self.doublings = if self.disturbs(counters, is_congested) {
            (self.doublings + 1).min(DOUBLINGS_MAX)
        } else {
            self.doublings.saturating_sub(1)
        };
        self.rejections = counters.outdated_records;
        self.puts = counters.puts;
        interval_ms.saturating_mul(1 << self.doublings)
    }
}

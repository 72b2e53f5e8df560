//! Limits the bytes of admitted, unanswered writes to what the replicas have shown that they take in time.
//!
//! A link reports its backlog only once the values are queued, which is too late for writes that arrive together.

use super::peak::Peak;
use crate::context::Context;
use crate::time::Instant;
use crate::view::View;

/// What a node admits before any write has completed: half a second of 2 Mbit/s between sites, and of 64 Mbit/s in one.
const FAR_BYTES_MIN: u64 = 128 << 10;
const NEAR_BYTES_MIN: u64 = 4 << 20;

/// The window adds the most that was completed in this time and two round trips. While the replicas keep up, it
/// doubles with each round trip.
const PERIOD_MS: u64 = 500;

/// A node that keeps pausing sends for only a part of the time.
const PAUSING_DIVISOR: u64 = 4;

#[derive(Debug, Default)]
pub(super) struct Window {
    in_flight: u64,
    period_began: Instant,
    completed: u64,
    proven: Peak,
}

impl Window {
    /// One write is admitted whatever its size.
    pub(super) fn admits(&mut self, cx: &Context<'_>, view: View<'_>, bytes: u64) -> bool {
        let min =
            if cx.quorum_rtt_ms > 0 { FAR_BYTES_MIN } else { NEAR_BYTES_MIN } / cx.config.shards.get() as u64;
        let wanted = self.in_flight + bytes;
        if self.in_flight == 0 || wanted <= min / PAUSING_DIVISOR || flaw!(cx.config, admits_any_size) {
            return true;
        }
        self.proven.record(cx.now.monotonic, 0);
        wanted <= (min + self.proven.get()) / if view.members.is_pausing(cx) { PAUSING_DIVISOR } else { 1 }
    }

    pub(super) fn began(&mut self, bytes: u64) {
        self.in_flight += bytes;
    }

    pub(super) fn ended(&mut self, cx: &Context<'_>, bytes: u64, is_written: bool) {
        let now = cx.now.monotonic;
        self.in_flight -= bytes;
        if now.since_ms(self.period_began) >= PERIOD_MS + 2 * cx.quorum_rtt_ms {
            self.period_began = now;
            self.completed = 0;
        }
        if is_written {
            self.completed += bytes;
            self.proven.record(now, self.completed);
        }
    }
}

//! What the probes of one peer have measured.

use std::collections::VecDeque;

use crate::time::Instant;

const UNANSWERED_MAX: usize = 64;

/// Longer delays would only make the comparison blind.
const PEAK_MAX_MS: u64 = 1_000;

/// A delay counts as a node's peak for a second or two, and for longer if it recurs in this many of the last seconds.
/// One stall of a healthy node, as at its start, must not hide another node's fault for long.
const RECURRENCES: usize = 3;
const SECONDS: usize = 16;

/// One kind of delay.
#[derive(Debug, Default)]
pub(super) struct Series {
    /// The longest that has not been judged.
    new_ms: u64,
    /// The longest of each second, the current one first.
    seconds: [u64; SECONDS],
    second_began: Instant,
    recurring_ms: u64,
    peak_ms: u64,
}

impl Series {
    pub(super) fn record(&mut self, now: Instant, delay_ms: u64) {
        if now.since_ms(self.second_began) >= 1_000 {
            let mut sorted = self.seconds;
            sorted.sort_unstable();
            self.recurring_ms = sorted[SECONDS - RECURRENCES];
            self.peak_ms = self.seconds[0].max(self.recurring_ms);
            self.seconds.rotate_right(1);
            self.seconds[0] = 0;
            self.second_began = now;
        }
        self.new_ms = self.new_ms.max(delay_ms);
        self.seconds[0] = self.seconds[0].max(delay_ms.min(PEAK_MAX_MS));
        self.peak_ms = self.peak_ms.max(self.seconds[0]);
    }

    pub(super) fn take_new_ms(&mut self, now: Instant) -> u64 {
        self.record(now, 0);
        std::mem::take(&mut self.new_ms)
    }

    pub(super) fn peak_ms(&self) -> u64 {
        self.peak_ms
    }

    pub(super) fn recurring_ms(&self) -> u64 {
        self.recurring_ms
    }
}

/// The shortest delay of the last second or two. A shortage of CPU delays only some replies, and a slow link all of them.
#[derive(Debug, Default)]
pub(super) struct Minimum {
    current_ms: u64,
    previous_ms: u64,
    second_began: Instant,
}

impl Minimum {
    pub(super) fn record(&mut self, now: Instant, delay_ms: u64) {
        if now.since_ms(self.second_began) >= 1_000 {
            *self = Self { current_ms: delay_ms, previous_ms: self.current_ms, second_began: now };
        }
        self.current_ms = self.current_ms.min(delay_ms);
    }

    pub(super) fn ms(&self) -> u64 {
        self.current_ms.min(self.previous_ms)
    }
}

/// When the unanswered probes were sent.
#[derive(Debug, Default)]
pub(super) struct Probes(VecDeque<Instant>);

impl Probes {
    pub(super) fn sent(&mut self, now: Instant) {
        self.0.truncate(UNANSWERED_MAX - 1);
        self.0.push_back(now);
    }

    pub(super) fn oldest(&self) -> Option<Instant> {
        self.0.front().copied()
    }

    /// Ends a probe and all earlier ones. Returns when it was sent, or `None` if it was not awaited.
    pub(super) fn answered(&mut self, sent: Instant) -> Option<Instant> {
        let position = self.0.binary_search(&sent).ok()?;
        self.0.drain(..=position).next_back()
    }
}

//! What the probes of one peer have measured.

use std::collections::VecDeque;

use crate::peak::Peak;
use crate::time::Instant;

const UNANSWERED_MAX: usize = 64;

/// Longer delays would only make the comparison blind.
const PEAK_MAX_MS: u64 = 1_000;

/// One kind of delay.
#[derive(Debug, Default)]
pub(super) struct Series {
    /// The longest that has not been judged.
    new_ms: u64,
    peak: Peak,
}

impl Series {
    pub(super) fn record(&mut self, now: Instant, delay_ms: u64) {
        self.new_ms = self.new_ms.max(delay_ms);
        self.peak.record(now, delay_ms.min(PEAK_MAX_MS));
    }

    pub(super) fn take_new_ms(&mut self, now: Instant) -> u64 {
        self.peak.record(now, 0);
        std::mem::take(&mut self.new_ms)
    }

    pub(super) fn peak_ms(&self) -> u64 {
        self.peak.get()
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

    /// Ends a probe and all earlier ones. Returns when it was sent, or `None` if it was not awaited. A reply that does
    /// not identify its probe ends them all.
    pub(super) fn answered(&mut self, sent: Option<Instant>) -> Option<Instant> {
        let Some(sent) = sent else { return self.0.drain(..).next() };
        let position = self.0.binary_search(&sent).ok()?;
        self.0.drain(..=position).next_back()
    }
}

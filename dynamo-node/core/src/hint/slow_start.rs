//! Limits the hints in flight to a node of another site. All pairs of nodes share that link, and new writes go first, so
//! a full window of each pair would expire in its queue.

const WINDOW_MIN: usize = 8;

/// The window doubles with each round trip until acknowledgements take this long.
const DELAY_MAX_MS: u64 = 2_000;

#[derive(Debug, Default)]
pub(super) struct SlowStart {
    growth: usize,
}

impl SlowStart {
    pub(super) fn acknowledged(&mut self, after_ms: u64, in_flight: usize) {
        self.growth = if after_ms < DELAY_MAX_MS {
            self.growth + 1
        } else {
            self.growth.min(in_flight).saturating_sub(1)
        };
    }

    /// How many more hints may be sent. Zero until they are worth a page.
    pub(super) fn space(&self, in_flight: usize) -> usize {
        let window = WINDOW_MIN + self.growth;
        if 2 * in_flight <= window { window - in_flight } else { 0 }
    }
}

//! Makes promises of epochs safe across a restart without storing each of them (rule P19).
//!
//! A node serves an era only once it has stored its number, and each start ends all eras up to the stored one. Probes
//! spread the highest era, so a restart costs every member one sync.

use crate::time::Instant;

/// The eras that this node knows.
#[derive(Debug)]
pub(crate) struct Eras {
    /// The first that no earlier incarnation can have served.
    first: u32,
    highest: u32,
    stored: u32,
    /// The last attempt to store one.
    submitted: Option<(u32, Instant)>,
}

impl Eras {
    pub(crate) fn new(stored: u32) -> Self {
        let first = stored.saturating_add(1);
        Self { first, highest: first, stored, submitted: None }
    }

    /// The era of new epochs. `None` until this incarnation has stored one.
    pub(crate) fn current(&self) -> Option<u32> {
        (self.stored >= self.first).then_some(self.stored)
    }

    pub(crate) fn has_ended(&self, era: u32) -> bool {
        era < self.first
    }

    pub(crate) fn is_stored(&self, era: u32) -> bool {
        era <= self.stored
    }

    /// When this node learnt of the last restart in the cluster.
    pub(super) fn began(&self) -> Option<Instant> {
        self.submitted.map(|(_, at)| at)
    }

    pub(super) fn highest(&self) -> u32 {
        self.highest
    }

    pub(super) fn learn(&mut self, era: u32) {
        self.highest = self.highest.max(era);
    }

    /// The era that should be stored now, if any. A failed write is repeated.
    pub(crate) fn take_due(&mut self, now: Instant, retry_after_ms: u64) -> Option<u32> {
        let is_pending = |(era, at): (u32, Instant)| era == self.highest && now.since_ms(at) < retry_after_ms;
        if self.is_stored(self.highest) || self.submitted.is_some_and(is_pending) {
            return None;
        }
        self.submitted = Some((self.highest, now));
        Some(self.highest)
    }

    pub(crate) fn on_synced(&mut self, era: u32) {
        self.stored = self.stored.max(era);
    }
}

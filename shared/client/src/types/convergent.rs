//! The options of convergent updates, which one node applies and replicates like a put.

use std::time::Duration;

use dynamo_types::level::Durability;

use crate::options::GetOptions;

/// Options for counters, sets and maps. Unset options default to the bucket's settings.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct ConvergentOptions {
    /// The read quorum. Additions proceed with fewer replicas unless the update is strict; removals fail.
    pub r: Option<u8>,
    /// The write quorum.
    pub w: Option<u8>,
    /// Whether to use strict quorums, in which fallback nodes do not count.
    pub strict: Option<bool>,
    /// The durability that a replica must reach before it acknowledges.
    pub durability: Option<Durability>,
    /// Each update sets the whole key's TTL to this; zero removes it. By default the key keeps its TTL.
    pub time_to_live: Option<Duration>,
    /// Sets [`Self::time_to_live`] only on a key that has none, as for a fixed rate-limit window.
    pub keeps_time_to_live: bool,
    /// The total timeout, including retries.
    pub timeout: Option<Duration>,
}

impl ConvergentOptions {
    /// Sets the read quorum.
    #[must_use]
    pub fn with_r(self, r: u8) -> Self {
        Self { r: Some(r), ..self }
    }

    /// Sets the write quorum.
    #[must_use]
    pub fn with_w(self, w: u8) -> Self {
        Self { w: Some(w), ..self }
    }

    /// Chooses strict or sloppy quorums.
    #[must_use]
    pub fn with_strict(self, strict: bool) -> Self {
        Self { strict: Some(strict), ..self }
    }

    /// Sets the durability.
    #[must_use]
    pub fn with_durability(self, durability: Durability) -> Self {
        Self { durability: Some(durability), ..self }
    }

    /// Sets the TTL.
    #[must_use]
    pub fn with_time_to_live(self, time_to_live: Duration) -> Self {
        Self { time_to_live: Some(time_to_live), keeps_time_to_live: false, ..self }
    }

    /// Sets a TTL that applies only to a key that has none.
    #[must_use]
    pub fn with_initial_time_to_live(self, time_to_live: Duration) -> Self {
        Self { keeps_time_to_live: true, ..self.with_time_to_live(time_to_live) }
    }

    /// Sets the timeout.
    #[must_use]
    pub fn with_timeout(self, timeout: Duration) -> Self {
        Self { timeout: Some(timeout), ..self }
    }

    pub(super) fn for_get(&self) -> GetOptions {
        GetOptions { r: self.r, strict: self.strict, timeout: self.timeout }
    }
}

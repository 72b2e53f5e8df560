//! How a node has served its own clients.
//!
//! Telemetry times a request on its coordinator. These counts are taken where it arrives, so they also include
//! queueing, forwarding and refusals.

use serde::{Deserialize, Serialize};

use super::protocol::InfoSince;
use super::telemetry::{OperationSample, Sample};

/// The Dynamo paper's target is that 99.9% of requests succeed within this time.
pub const TARGET_US: u64 = 300_000;

/// The period that `dynamo-top` and `doctor` judge.
pub const WINDOW_SECONDS: u32 = 60;

/// The period of current rates.
pub const PRESENT_SECONDS: u32 = 5;

/// Requests by how they ended.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Outcomes {
    /// Answered within [`TARGET_US`]. "Not found" and a false condition are answers.
    pub timely: u64,
    /// Answered after that.
    pub late: u64,
    /// Failed or refused.
    pub failed: u64,
}

impl Outcomes {
    /// As a coordinator saw them.
    pub fn of(operations: &OperationSample) -> Self {
        let buckets = operations.latencies.buckets().iter();
        let late = buckets.filter(|(us, _)| u64::from(*us) > TARGET_US).map(|(_, count)| count).sum();
        Self {
            timely: operations.done.saturating_sub(late),
            late,
            failed: operations.failed.saturating_add(operations.unknown),
        }
    }

    /// The requests that were late or failed.
    pub fn missed(&self) -> u64 {
        self.late.saturating_add(self.failed)
    }

    /// All requests.
    pub fn count(&self) -> u64 {
        self.timely.saturating_add(self.missed())
    }

    /// Adds the other's counts.
    pub fn absorb(&mut self, other: &Self) {
        self.timely = self.timely.saturating_add(other.timely);
        self.late = self.late.saturating_add(other.late);
        self.failed = self.failed.saturating_add(other.failed);
    }
}

/// The single-key requests that arrived at one node in some period.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServiceReport {
    /// Gets.
    pub reads: Outcomes,
    /// Puts, deletes and updates.
    pub writes: Outcomes,
    /// How often the node did not run for [`TARGET_US`] or more. It cannot see how long requests waited meanwhile.
    pub stalls: u64,
    /// Gateway connections that were refused at the limit. Their requests never arrived.
    pub refused_connections: u64,
    /// The time since the last miss, stall or refused connection in the period.
    pub calm_ms: Option<u64>,
    /// The reads of the last [`PRESENT_SECONDS`] whole seconds.
    pub present_reads: Outcomes,
    /// The writes of those seconds.
    pub present_writes: Outcomes,
    /// The length of the longest of the `stalls`.
    #[serde(default, with = "InfoSince::<8>")]
    pub longest_stall_ms: u64,
}

impl ServiceReport {
    /// The best estimate from telemetry, for old recordings.
    pub fn of_samples<'a>(samples: impl IntoIterator<Item = &'a Sample>) -> Self {
        let mut report = Self::default();
        for sample in samples {
            report.reads.absorb(&Outcomes::of(&sample.gets));
            report.writes.absorb(&Outcomes::of(&sample.puts));
            report.stalls += u64::from(sample.late_us >= TARGET_US);
        }
        report
    }

    /// Whether any client used the node.
    pub fn has_clients(&self) -> bool {
        self.reads.count() > 0 || self.writes.count() > 0 || self.refused_connections > 0
    }

    /// Adds the other's counts.
    pub fn absorb(&mut self, other: &Self) {
        self.reads.absorb(&other.reads);
        self.writes.absorb(&other.writes);
        self.present_reads.absorb(&other.present_reads);
        self.present_writes.absorb(&other.present_writes);
        self.stalls = self.stalls.saturating_add(other.stalls);
        self.longest_stall_ms = self.longest_stall_ms.max(other.longest_stall_ms);
        self.refused_connections = self.refused_connections.saturating_add(other.refused_connections);
        self.calm_ms = self.calm_ms.into_iter().chain(other.calm_ms).min();
    }
}

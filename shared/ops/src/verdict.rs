//! Whether 99.9% of requests succeeded within 300 ms. `dynamo-top`, `latency` and `doctor` all judge by this.

use std::fmt;

use dynamo_types::wire::service::{Outcomes, ServiceReport, TARGET_US};
use serde::ser::SerializeStruct;
use serde::{Serialize, Serializer};

/// One request in this many may miss the target.
const ONE_MISS_IN: u64 = 1_000;

/// Trouble is over after this long without a miss or a stall.
pub const CALM_MS: u64 = 10_000;

/// The verdict in one word, from best to worst.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Standing {
    /// There were no requests.
    Idle,
    Met,
    /// The counted requests met the target, but others may have missed it.
    Uncertain,
    Missed,
}

/// Why a node's clients may have suffered more than it has counted, from worst to least.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Reason {
    Silent,
    Stalled,
    RefusedConnections,
}

impl Reason {
    /// Follows the name of a node, or a count of nodes.
    pub fn words(self) -> &'static str {
        match self {
            Self::Silent => "not reporting",
            Self::Stalled => "stalled",
            Self::RefusedConnections => "refused connections",
        }
    }
}

/// A node whose counts are incomplete.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Doubt {
    pub reason: Reason,
    pub node: String,
    /// The length of its longest stall, or zero if that is unknown.
    #[serde(skip)]
    pub stall_ms: u64,
}

/// The verdict on reads or on writes.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Verdict {
    pub outcomes: Outcomes,
    /// Sorted.
    pub doubts: Vec<Doubt>,
}

/// The verdicts on all nodes of a cluster.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Verdicts {
    pub reads: Verdict,
    pub writes: Verdict,
}

impl Verdicts {
    /// Adds a node's counts.
    pub fn add(&mut self, node: &str, report: &ServiceReport) {
        self.reads.outcomes.absorb(&report.reads);
        self.writes.outcomes.absorb(&report.writes);
        if report.stalls > 0 && report.has_clients() {
            self.doubt(node, Reason::Stalled);
            let doubts = self.reads.doubts.iter_mut().chain(&mut self.writes.doubts);
            doubts
                .filter(|doubt| doubt.node == node)
                .for_each(|doubt| doubt.stall_ms = report.longest_stall_ms);
        } else if report.refused_connections > 0 {
            self.doubt(node, Reason::RefusedConnections);
        }
    }

    /// Notes that a node's clients may have suffered uncounted. A node keeps only its worst reason.
    pub fn doubt(&mut self, node: &str, reason: Reason) {
        for doubts in [&mut self.reads.doubts, &mut self.writes.doubts] {
            match doubts.iter_mut().find(|doubt| doubt.node == node) {
                Some(known) => known.reason = known.reason.min(reason),
                None => doubts.push(Doubt { reason, node: node.to_owned(), stall_ms: 0 }),
            }
            doubts.sort();
        }
    }
}

impl Verdict {
    pub fn standing(&self) -> Standing {
        if self.outcomes.missed().saturating_mul(ONE_MISS_IN) > self.outcomes.count() {
            Standing::Missed
        } else if !self.doubts.is_empty() {
            Standing::Uncertain
        } else if self.outcomes.count() == 0 {
            Standing::Idle
        } else {
            Standing::Met
        }
    }

    /// The share that succeeded in time, in millionths, rounded down.
    pub fn timely_ppm(&self) -> Option<u64> {
        let ppm = (u128::from(self.outcomes.timely) * 1_000_000).checked_div(self.outcomes.count().into())?;
        ppm.try_into().ok()
    }

    /// That share as `99.97%`. It is rounded down, so that a miss never reads as the target or as 100%.
    pub fn percent(&self) -> Option<String> {
        let hundredths = self.timely_ppm()? / 100;
        let whole = hundredths / 100;
        Some(match hundredths {
            0 | 10_000 => format!("{whole}%"),
            9_900.. => format!("{whole}.{:02}%", hundredths % 100),
            _ => format!("{whole}.{}%", hundredths % 100 / 10),
        })
    }

    /// For example `99.97% within 300 ms`.
    fn share(&self) -> Option<String> {
        Some(format!("{} within {} ms", self.percent()?, TARGET_US / 1_000))
    }

    /// The share, with what the worst doubt leaves of its meaning.
    pub fn qualified_share(&self) -> Option<String> {
        let qualifier = match self.doubts.first().map(|doubt| doubt.reason) {
            None => "",
            Some(Reason::Silent) => "elsewhere ",
            Some(Reason::Stalled | Reason::RefusedConnections) => "at most ",
        };
        Some(format!("{qualifier}{}", self.share()?))
    }

    /// The worst doubt, as `node-3 stalled 0.5 s` or `2 nodes not reporting`.
    pub fn doubt(&self) -> Option<String> {
        let worst = self.doubts.first()?;
        let stall_ms = self.doubts.iter().map(|doubt| doubt.stall_ms).max()?;
        let words = match worst.reason {
            Reason::Stalled if stall_ms > 0 => {
                format!("stalled {}.{} s", stall_ms / 1_000, stall_ms % 1_000 / 100)
            }
            reason => reason.words().to_owned(),
        };
        Some(match self.doubts.iter().filter(|doubt| doubt.reason == worst.reason).count() {
            1 => format!("{} {words}", worst.node),
            count => format!("{count} nodes {words}"),
        })
    }
}

impl Serialize for Verdict {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut fields = serializer.serialize_struct("Verdict", 5)?;
        fields.serialize_field("standing", &self.standing())?;
        fields.serialize_field("timely", &self.outcomes.timely)?;
        fields.serialize_field("late", &self.outcomes.late)?;
        fields.serialize_field("failed", &self.outcomes.failed)?;
        fields.serialize_field("doubts", &self.doubts)?;
        fields.end()
    }
}

impl fmt::Display for Verdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.doubt(), self.qualified_share()) {
            (None, None) => f.write_str("no requests"),
            (None, Some(text)) | (Some(text), None) => f.write_str(&text),
            (Some(doubt), Some(share)) => write!(f, "{doubt}; {share}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn writes(timely: u64, late: u64, failed: u64) -> ServiceReport {
        ServiceReport { writes: Outcomes { timely, late, failed }, ..ServiceReport::default() }
    }

    fn verdict(reports: &[ServiceReport]) -> (Standing, String) {
        let mut verdicts = Verdicts::default();
        for (number, report) in (1..).zip(reports) {
            verdicts.add(&format!("node-{number}"), report);
        }
        (verdicts.writes.standing(), verdicts.writes.to_string())
    }

    #[test]
    fn late_and_failed_requests_are_misses_and_are_never_rounded_away() {
        for (report, standing, text) in [
            (writes(0, 0, 0), Standing::Idle, "no requests"),
            (writes(7, 0, 0), Standing::Met, "100% within 300 ms"),
            (writes(999_999, 1, 0), Standing::Met, "99.99% within 300 ms"),
            (writes(999, 0, 1), Standing::Met, "99.90% within 300 ms"),
            (writes(998, 1, 0), Standing::Missed, "99.89% within 300 ms"),
            (writes(50, 0, 50), Standing::Missed, "50.0% within 300 ms"),
            (writes(0, 0, 9), Standing::Missed, "0% within 300 ms"),
        ] {
            assert_eq!(verdict(&[report]), (standing, text.to_owned()));
        }
    }

    #[test]
    fn a_stall_casts_doubt_only_if_the_node_has_clients() {
        let stalled = |report| ServiceReport { stalls: 1, longest_stall_ms: 520, ..report };
        assert_eq!(verdict(&[writes(9, 0, 0), stalled(writes(0, 0, 0))]).0, Standing::Met);
        assert_eq!(
            verdict(&[writes(9, 0, 0), stalled(writes(9, 0, 0))]),
            (Standing::Uncertain, "node-2 stalled 0.5 s; at most 100% within 300 ms".to_owned())
        );
    }
}

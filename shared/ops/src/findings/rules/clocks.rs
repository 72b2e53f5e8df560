//! Findings about clock skew. Clocks are compared with the cluster median, so the observer's own clock does
//! not matter.

use dynamo_types::id::Name;
use dynamo_types::wire::telemetry::Sample;

use crate::findings::{Check, ClusterSnapshot, Diagnosis, Severity};
use crate::format::time;

/// The average age of the newest sample's timestamp: it marks the start of a second that ended within the
/// last second.
const SAMPLE_AGE_MS: i64 = 1_500;

pub(super) const ADVICE: &str = "synchronize its clock with NTP: clocks decide when values expire, and which write wins \
    if two are concurrent or their quorums do not overlap";

/// A node whose clock is skewed relative to the cluster median.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WrongClock {
    /// The node name.
    pub node: Name,
    /// The node's offset from the observer's clock, in milliseconds. Negative if the node is behind.
    pub ahead_ms: i64,
    /// The median offset of all nodes, in milliseconds.
    pub middle_ms: i64,
}

impl WrongClock {
    /// A one-line description of the skew.
    pub fn what(&self) -> String {
        let difference = self.ahead_ms.saturating_sub(self.middle_ms);
        let way = if difference < 0 { "behind" } else { "ahead of" };
        format!("the clock of {} is about {} {way} the others", self.node, time(difference.unsigned_abs()))
    }
}

/// Estimates a node's offset from the local clock, using its newest sample. Accurate to about two seconds.
pub fn ahead_ms(newest: &Sample, now_ms: u64) -> Option<i64> {
    let now = i64::try_from(now_ms).ok()?;
    Some(i64::try_from(newest.wall_ms).ok()?.checked_add(SAMPLE_AGE_MS)?.saturating_sub(now))
}

/// Returns the clocks that differ from the median by more than `difference_ms`. The offsets in `ahead` must
/// share one reference clock.
pub fn wrong(ahead: &[(Name, i64)], difference_ms: u64) -> Vec<WrongClock> {
    let mut sorted: Vec<i64> = ahead.iter().map(|(_, ahead_ms)| *ahead_ms).collect();
    sorted.sort_unstable();
    let middle_ms = match sorted.get(sorted.len() / 2) {
        Some(&middle_ms) if sorted.len() > 1 => middle_ms,
        _ => return Vec::new(),
    };
    let differs = |ahead_ms: i64| ahead_ms.saturating_sub(middle_ms).unsigned_abs() > difference_ms;
    let wrong = ahead.iter().filter(|(_, ahead_ms)| differs(*ahead_ms));
    wrong.map(|(node, ahead_ms)| WrongClock { node: node.clone(), ahead_ms: *ahead_ms, middle_ms }).collect()
}

pub(super) fn run_checks(snapshot: &ClusterSnapshot, findings: &mut Vec<Diagnosis>) {
    let ahead =
        snapshot.responding().filter_map(|(node, report)| Some((node.name.clone(), report.recent.ahead_ms?)));
    let ahead: Vec<(Name, i64)> = ahead.collect();
    let limit_ms = snapshot.criteria.clock_difference_ms;
    if let [(_, ahead_ms), _, ..] = ahead.as_slice()
        && ahead.iter().all(|(_, other_ms)| {
            other_ms.unsigned_abs() > limit_ms && other_ms.abs_diff(*ahead_ms) <= limit_ms
        })
    {
        let way = if *ahead_ms < 0 { "ahead" } else { "behind" };
        let what = format!("this machine's clock is about {} {way}", time(ahead_ms.unsigned_abs()));
        findings.push(
            Diagnosis::new(Severity::Note, Check::OwnClock, what, "doctor --only own-clock")
                .with_evidence("the clocks of all members agree"),
        );
    }
    findings.extend(wrong(&ahead, snapshot.criteria.clock_difference_ms).into_iter().map(|clock| {
        let WrongClock { node, ahead_ms, middle_ms } = &clock;
        Diagnosis::new(Severity::Warning, Check::Clock, clock.what(), "doctor --only clock")
            .of(node)
            .with_evidence(format!(
                "its offset from this host is {ahead_ms} ms; the cluster median is {middle_ms} ms"
            ))
            .advise(ADVICE)
    }));
}

#[cfg(test)]
mod tests {
    use crate::findings::sample::{healthy, only, report_mut};

    #[test]
    fn reports_clock_that_differs_from_the_median() {
        let mut snapshot = healthy();
        for (number, ahead_ms) in [(1, 60_300), (2, 61_000), (3, 60_900), (4, 90_000)] {
            report_mut(&mut snapshot, number).recent.ahead_ms = Some(ahead_ms);
        }
        let clock = only(&snapshot, "clock");
        assert_eq!(clock.what, "the clock of node-4 is about 29s ahead of the others");
    }
}

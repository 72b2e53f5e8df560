//! Findings about clock skew. Clocks are compared with the cluster median, so the observer's own clock does
//! not matter.

use shared::id::Name;
use shared::wire::telemetry::Sample;

use super::{Check, Diagnosis, Facts, Severity, time};

/// What can be seen of a clock is a second that has ended within the last one: on average so long ago.
const SEEN_AGO_MS: i64 = 1_500;

pub(super) const ADVICE: &str = "synchronize its clock with NTP: clocks decide when values expire, and which write wins \
    if two are concurrent or their quorums do not overlap";

/// A clock that differs from the others.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WrongClock {
    /// Whose.
    pub node: Name,
    /// How far it is ahead of the clock of whoever looks, in milliseconds; negative: behind.
    pub ahead_ms: i64,
    /// The same of the middle of all clocks.
    pub middle_ms: i64,
}

impl WrongClock {
    /// In one line.
    pub fn what(&self) -> String {
        let difference = self.ahead_ms.saturating_sub(self.middle_ms);
        let way = if difference < 0 { "behind" } else { "ahead of" };
        format!("the clock of {} is about {} {way} the others", self.node, time(difference.unsigned_abs()))
    }
}

/// How far a node's clock is ahead of this machine's, by the newest second that the node remembers; right within about two
/// seconds.
pub fn ahead_ms(newest: &Sample, now_ms: u64) -> Option<i64> {
    let now = i64::try_from(now_ms).ok()?;
    Some(i64::try_from(newest.wall_ms).ok()?.checked_add(SEEN_AGO_MS)?.saturating_sub(now))
}

/// Those that are further from the middle than `difference_ms`. `ahead` says how far each is ahead of one and the same clock.
pub fn wrong(ahead: &[(Name, i64)], difference_ms: u64) -> Vec<WrongClock> {
    let mut sorted: Vec<i64> = ahead.iter().map(|(_, ahead_ms)| *ahead_ms).collect();
    sorted.sort_unstable();
    let Some(middle_ms) = sorted.get(sorted.len() / 2).copied().filter(|_| sorted.len() > 1) else {
        return Vec::new();
    };
    let differs = |ahead_ms: i64| ahead_ms.saturating_sub(middle_ms).unsigned_abs() > difference_ms;
    let wrong = ahead.iter().filter(|(_, ahead_ms)| differs(*ahead_ms));
    wrong.map(|(node, ahead_ms)| WrongClock { node: node.clone(), ahead_ms: *ahead_ms, middle_ms }).collect()
}

pub(super) fn look(facts: &Facts, findings: &mut Vec<Diagnosis>) {
    let ahead = facts.told().filter_map(|(node, told)| Some((node.name.clone(), told.recent.ahead_ms?)));
    let ahead: Vec<(Name, i64)> = ahead.collect();
    let limit_ms = facts.thresholds.clock_difference_ms;
    if let [(_, ahead_ms), _, ..] = ahead.as_slice()
        && ahead.iter().all(|(_, other_ms)| {
            other_ms.unsigned_abs() > limit_ms && other_ms.abs_diff(*ahead_ms) <= limit_ms
        })
    {
        let way = if *ahead_ms < 0 { "ahead" } else { "behind" };
        let what = format!("this machine's clock is about {} {way}", time(ahead_ms.unsigned_abs()));
        findings.push(
            Diagnosis::new(Severity::Note, Check::OwnClock, what, "doctor --only own-clock")
                .shown_by("the clocks of all members agree"),
        );
    }
    findings.extend(wrong(&ahead, facts.thresholds.clock_difference_ms).into_iter().map(|clock| {
        let WrongClock { node, ahead_ms, middle_ms } = &clock;
        Diagnosis::new(Severity::Warning, Check::Clock, clock.what(), "doctor --only clock")
            .of(node)
            .shown_by(format!(
                "its offset from this host is {ahead_ms} ms; the cluster median is {middle_ms} ms"
            ))
            .advise(ADVICE)
    }));
}

#[cfg(test)]
mod tests {
    use super::super::sample::{facts, only, told};

    #[test]
    fn a_clock_that_differs_is_told_from_those_that_agree() {
        let mut facts = facts();
        for (number, ahead_ms) in [(1, 60_300), (2, 61_000), (3, 60_900), (4, 90_000)] {
            told(&mut facts, number).recent.ahead_ms = Some(ahead_ms);
        }
        let clock = only(&facts, "clock");
        assert_eq!(clock.what, "the clock of node-4 is about 29s ahead of the others");
    }
}

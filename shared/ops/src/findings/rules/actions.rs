//! Findings about harmful commands that keep succeeding, such as those of a stray job.

use std::collections::BTreeMap;

use super::changes::timeline;
use super::outages::Series;
use crate::findings::action::Action;
use crate::findings::checkup::Checkup;
use crate::findings::{Check, ClusterSnapshot, Diagnosis};

/// Fewer are common while someone tries a command by hand.
const REPEATS_MIN: usize = 5;

/// Entries this close together are one command on several nodes.
const BURST_MS: u64 = 1_000;

pub(super) fn run_checks(snapshot: &ClusterSnapshot, checkup: &Checkup, findings: &mut Vec<Diagnosis>) {
    let mut times = BTreeMap::<_, Vec<u64>>::new();
    for change in timeline(snapshot, &checkup.audited).into_iter().rev() {
        if let Some(who) = change.who
            && let Some(what) = change.action.as_ref().and_then(Action::harm)
            && snapshot.now_ms.saturating_sub(change.at_ms) < snapshot.criteria.outages_within_ms
        {
            times.entry((who, what)).or_default().push(change.at_ms);
        }
    }
    for ((who, what), mut times) in times {
        times.dedup_by(|later, earlier| *later - *earlier < BURST_MS);
        if times.len() < REPEATS_MIN {
            continue;
        }
        let series = Series::recurring(snapshot.now_ms, &snapshot.criteria, times.iter().copied());
        findings.extend(series.map(|series| {
            series
                .finding(
                    snapshot,
                    Check::RepeatedAction,
                    &format!("{who} has run \"{what}\""),
                    "audit list -o wide".into(),
                )
                .advise("if this is not intended, stop the job at the address in the audit log")
        }));
    }
}

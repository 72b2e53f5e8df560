//! Keeps a planned restart from failing `doctor`. `status` and `health` still fail, because scripts wait on them.

use dynamo_types::wire::observed::vitals::{EpisodeKind, LastWords};
use dynamo_types::wire::status::Liveness;

use crate::findings::{Check, ClusterSnapshot, Diagnosis, Member, Severity};

/// A node that stays down for longer is not restarting.
const ABSENCE_MAX_MS: u64 = 30_000;

/// What one node's restart causes.
const EXPECTED: [Check; 8] = [
    Check::Down,
    Check::Unreachable,
    Check::CutOff,
    Check::ZoneDown,
    Check::ZoneIsolated,
    Check::ShortQuorum,
    Check::OldState,
    Check::Hints,
];

/// Turns those findings into notes while only a restarting node is away, and every quorum holds.
pub fn excuse_restart(snapshot: &ClusterSnapshot, findings: &mut [Diagnosis]) {
    let restarting: Vec<_> = snapshot
        .nodes
        .iter()
        .filter(|node| is_restarting(snapshot, node))
        .map(|node| node.name.to_string())
        .collect();
    let is_expected =
        |finding: &Diagnosis| EXPECTED.contains(&finding.code) && finding.severity != Severity::Note;
    let is_worse = |finding: &Diagnosis| {
        finding.code == Check::NoQuorum
            || (is_expected(finding) && finding.node.as_ref().is_some_and(|node| !restarting.contains(node)))
    };
    let away = snapshot.nodes.iter().filter(|node| node.observed.is_err()).count();
    if restarting.is_empty() || away > 1 || findings.iter().flat_map(Diagnosis::with_parts).any(is_worse) {
        return;
    }
    // With one replica missing, the others' latencies are no basis for a comparison. A slow disk has a start time.
    let is_relative = |finding: &Diagnosis| finding.code == Check::SlowReplica && finding.since_ms.is_none();
    for finding in findings.iter_mut().filter(|finding| is_expected(finding) || is_relative(finding)) {
        finding.severity = Severity::Note;
        finding
            .parts
            .iter_mut()
            .filter(|part| is_expected(part))
            .for_each(|part| part.severity = Severity::Note);
    }
}

/// Whether it was shut down cleanly just now, or has just returned from that.
fn is_restarting(snapshot: &ClusterSnapshot, node: &Member) -> bool {
    let known = &node.background;
    let limit_ms = ABSENCE_MAX_MS.min(snapshot.criteria.recent_ms);
    let has_stopped =
        known.machine.as_ref().is_some_and(|machine| machine.last_words == Some(LastWords::Stopped));
    let is_brief = known.heard_ms.is_none_or(|heard_ms| snapshot.now_ms.saturating_sub(heard_ms) < limit_ms);
    let restart = EpisodeKind::Restart { node: node.node, was_stopped: true };
    // Our own request may have timed out just before it returned.
    let has_returned = (node.observed.is_ok() || !snapshot.seen_by(node.node, Liveness::Up).is_empty())
        && snapshot.responding().any(|(_, peer)| peer.ended_recently(restart, snapshot.now_ms));
    let is_rejected = node.observed.as_ref().is_err_and(|why| why.contains("certificate"));
    limit_ms > 0 && !is_rejected && ((has_stopped && is_brief) || has_returned)
}

#[cfg(test)]
mod tests {
    use dynamo_types::wire::observed::vitals::{Episode, Machine};

    use super::*;
    use crate::findings::sample::{NOON_MS, healthy, kill_node, report_mut};

    #[test]
    fn only_a_brief_clean_stop_of_one_node_is_excused() {
        for (last_words, absent_ms, nodes, is_excused) in [
            (Some(LastWords::Stopped), 5_000, 1, true),
            (Some(LastWords::Stopped), 40_000, 1, false),
            (Some(LastWords::Stopped), 5_000, 2, false),
            (None, 5_000, 1, false),
        ] {
            let mut snapshot = healthy();
            for node in 0..nodes {
                kill_node(&mut snapshot, node + 1);
                let known = &mut snapshot.nodes[node].background;
                known.machine = Some(Machine { last_words: last_words.clone(), ..Machine::default() });
                known.heard_ms = Some(NOON_MS - absent_ms);
            }
            let mut findings = snapshot.diagnose();
            excuse_restart(&snapshot, &mut findings);
            assert_eq!(findings.iter().all(|it| it.severity == Severity::Note), is_excused, "{findings:?}");
        }
    }

    #[test]
    fn a_node_that_returns_just_after_our_timeout_is_excused() {
        for was_stopped in [true, false] {
            let mut snapshot = healthy();
            snapshot.nodes[0].observed = Err("timed out".into());
            let kind = EpisodeKind::Restart { node: snapshot.nodes[0].node, was_stopped };
            let restart = Episode { kind, from_ms: NOON_MS - 5_000, until_ms: Some(NOON_MS - 100) };
            report_mut(&mut snapshot, 2).vitals.get_or_insert_default().episodes.push(restart);
            let mut findings = snapshot.diagnose();
            excuse_restart(&snapshot, &mut findings);
            assert_eq!(findings.iter().all(|it| it.severity == Severity::Note), was_stopped, "{findings:?}");
        }
    }
}

//! Resolved findings, which stay visible for the `recent` threshold.

use dynamo_types::wire::node::OutageKind;
use dynamo_types::wire::observed::vitals::{Episode, EpisodeKind};

use crate::findings::{Check, ClusterSnapshot, Diagnosis, Member, Observed, Severity};
use crate::format::time;

pub(super) fn run_checks(snapshot: &ClusterSnapshot, findings: &mut Vec<Diagnosis>) {
    for (node, report) in snapshot.responding() {
        let own =
            recent(snapshot, report).rev().filter_map(|episode| resolved_episode(snapshot, node, episode));
        for finding in restart(snapshot, node).into_iter().chain(own).chain(outage(snapshot, node, report)) {
            // Keep only the newest of each kind, and none if the problem is active again.
            if !findings.iter().any(|known| (known.code, &known.node) == (finding.code, &finding.node)) {
                findings.push(finding);
            }
        }
    }
}

fn recent<'a>(
    snapshot: &'a ClusterSnapshot,
    report: &'a Observed,
) -> impl DoubleEndedIterator<Item = &'a Episode> {
    let is_recent = |until_ms: u64| snapshot.now_ms.saturating_sub(until_ms) < snapshot.criteria.recent_ms;
    report.episodes().filter(move |episode| episode.until_ms.is_some_and(is_recent))
}

fn resolved_episode(snapshot: &ClusterSnapshot, node: &Member, episode: &Episode) -> Option<Diagnosis> {
    let name = &node.name;
    let until_ms = episode.until_ms?;
    let from = snapshot.clock_time(episode.from_ms);
    let until = snapshot.clock_time(until_ms);
    let (code, what) = match episode.kind {
        EpisodeKind::Pause => (Check::Late, format!("{name} stalled from {from} to {until}")),
        EpisodeKind::Refill(loss) => {
            (Check::Refill, format!("{name} {} at {from} and was rebuilt by {until}", loss.words()))
        }
        EpisodeKind::RefusedWrites => {
            (Check::Refuses, format!("{name} rejected writes from {from} to {until}"))
        }
        EpisodeKind::SlowDisk => {
            (Check::SlowReplica, format!("the disk of {name} was slow from {from} to {until}"))
        }
        EpisodeKind::Restart { node: other, .. } if other != node.node => return None,
        EpisodeKind::Restart { was_stopped: true, .. } => {
            (Check::Restarts, format!("{name} was stopped at {from} and was back at {until}"))
        }
        EpisodeKind::Restart { .. } => {
            (Check::Restarts, format!("{name} stopped responding at {from} and was restarted at {until}"))
        }
    };
    Some(resolved(node, code, what, episode.from_ms, until_ms))
}

fn resolved(node: &Member, code: Check, what: String, from_ms: u64, until_ms: u64) -> Diagnosis {
    let finding = Diagnosis::new(Severity::Note, code, what, format!("node show {}", node.name))
        .of(&node.name)
        .since(Some(from_ms))
        .with_evidence(format!("resolved after {}", time(until_ms.saturating_sub(from_ms))));
    Diagnosis { until_ms: Some(until_ms), ..finding }
}

/// Uses the peers' reports, because a node does not know how its previous run ended.
fn restart(snapshot: &ClusterSnapshot, node: &Member) -> Option<Diagnosis> {
    let is_restart = |episode: &&Episode| matches!(episode.kind, EpisodeKind::Restart { node: other, .. } if other == node.node);
    let seen = snapshot
        .responding()
        .map(|(_, reporter)| recent(snapshot, reporter).filter(is_restart).collect::<Vec<_>>())
        .max_by_key(Vec::len)?;
    resolved_episode(snapshot, node, seen.last()?)
}

/// The last network outage that most of its peers saw.
fn outage(snapshot: &ClusterSnapshot, node: &Member, report: &Observed) -> Option<Diagnosis> {
    let seen: Vec<(u64, u64)> = snapshot
        .links_to(node)
        .filter_map(|link| link.outages_of(OutageKind::Unreachable).last())
        .filter_map(|outage| Some((outage.from_ms, outage.until_ms?)))
        .filter(|(_, until_ms)| snapshot.now_ms.saturating_sub(*until_ms) < snapshot.criteria.recent_ms)
        .collect();
    let &(from_ms, until_ms) = seen.iter().max()?;
    let has_stalled = report
        .episodes()
        .any(|episode| episode.kind == EpisodeKind::Pause && episode.until_ms > Some(from_ms));
    if has_stalled || seen.len() * 2 <= snapshot.links_to(node).count() {
        return None;
    }
    let from = snapshot.clock_time(from_ms);
    let until = snapshot.clock_time(until_ms);
    let what = format!("{} was cut off from its peers from {from} to {until}", node.name);
    Some(resolved(node, Check::CutOff, what, from_ms, until_ms))
}

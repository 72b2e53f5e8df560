//! Resolved findings, which stay visible for the `recent` threshold.

use shared::wire::vitals::{Episode, EpisodeKind};

use super::facts::{Facts, NodeFacts, SelfReport};
use super::{Code, Finding, Severity, time};

/// A node that has crashed so often lately, and has not run for so long since, does not stay up.
const CRASHES_LEAST: usize = 3;
const STAYS_UP_MS: u64 = 60_000;

pub(super) fn look(facts: &Facts, findings: &mut Vec<Finding>) {
    for (node, told) in facts.told() {
        let own = recent(facts, told).rev().filter_map(|episode| over(facts, node, episode));
        for finding in restarts(facts, node, told).into_iter().chain(own) {
            // The newest of a kind is enough, and what is back is told as present.
            if !findings.iter().any(|known| (known.code, &known.node) == (finding.code, &finding.node)) {
                findings.push(finding);
            }
        }
    }
}

fn recent<'a>(facts: &'a Facts, told: &'a SelfReport) -> impl DoubleEndedIterator<Item = &'a Episode> {
    let is_recent = |until_ms: u64| facts.now_ms.saturating_sub(until_ms) < facts.thresholds.recent_ms;
    told.episodes().filter(move |episode| episode.until_ms.is_some_and(is_recent))
}

fn over(facts: &Facts, node: &NodeFacts, episode: &Episode) -> Option<Finding> {
    let (name, until_ms) = (&node.name, episode.until_ms?);
    let (from, until) = (facts.clock_time(episode.from_ms), facts.clock_time(until_ms));
    let (code, what) = match episode.kind {
        EpisodeKind::Standstill => (Code::Late, format!("{name} stalled from {from} to {until}")),
        EpisodeKind::Refill(loss) => {
            (Code::Refill, format!("{name} {} at {from} and was rebuilt by {until}", loss.words()))
        }
        EpisodeKind::RefusedWrites => {
            (Code::Refuses, format!("{name} rejected writes from {from} to {until}"))
        }
        EpisodeKind::SlowDisk => {
            (Code::SlowReplica, format!("the disk of {name} was slow from {from} to {until}"))
        }
        EpisodeKind::Restart { node: other, .. } if other != node.node => return None,
        EpisodeKind::Restart { was_stopped: true, .. } => {
            (Code::Restarts, format!("{name} was stopped at {from} and was back at {until}"))
        }
        EpisodeKind::Restart { .. } => {
            (Code::Restarts, format!("{name} stopped responding at {from} and was restarted at {until}"))
        }
    };
    let finding = Finding::new(Severity::Note, code, what, format!("node show {name}"))
        .of(name)
        .since(Some(episode.from_ms))
        .shown_by(format!("resolved after {}", time(until_ms.saturating_sub(episode.from_ms))));
    Some(Finding { until_ms: Some(until_ms), ..finding })
}

/// A node does not know how it ended. The others do.
fn restarts(facts: &Facts, node: &NodeFacts, told: &SelfReport) -> Option<Finding> {
    let is_restart = |episode: &&Episode| matches!(episode.kind, EpisodeKind::Restart { node: other, .. } if other == node.node);
    let seen = facts
        .told()
        .map(|(_, witness)| recent(facts, witness).filter(is_restart).collect::<Vec<_>>())
        .max_by_key(Vec::len)?;
    let crashes = seen
        .iter()
        .filter(|episode| matches!(episode.kind, EpisodeKind::Restart { was_stopped: false, .. }))
        .count();
    if crashes < CRASHES_LEAST || told.uptime_ms >= STAYS_UP_MS {
        return over(facts, node, seen.last()?);
    }
    let (name, since_ms) = (&node.name, Some(seen.first()?.from_ms));
    let what = format!("{name} has crashed {crashes} times{}", facts.since(since_ms));
    let finding = Finding::new(Severity::Warning, Code::Restarts, what, format!("audit list --node {name}"))
        .shown_by(format!("uptime: {}", time(told.uptime_ms)))
        .advise("check its log, and the kernel log for OOM kills");
    Some(finding.of(name).since(since_ms))
}

//! Finds a node that its peers keep routing around. They do so after any hiccup, so their verdict alone is no finding.

use dynamo_types::shell::quoted;
use dynamo_types::wire::cluster::Status;
use dynamo_types::wire::node::{Outlier, PeerLink};
use dynamo_types::wire::observed::vitals::EpisodeKind;
use dynamo_types::wire::status::Liveness;

use crate::findings::rules::reaches;
use crate::findings::{Check, ClusterSnapshot, Diagnosis, Member, Observed, Severity};
use crate::format::{abbreviate, time};

/// The least time from the first late response to the last.
const SPAN_MS_MIN: u64 = 10_000;

/// The least share of that time for which the node was late.
const LATE_PERMILLE_MIN: u64 = 100;

/// From this share on, the ratio of the delays does not matter. It is that of one moment, at which the others may have been busy.
const STEADY_PERMILLE: u64 = 333;

/// A node that has been on time for longer has recovered.
const ON_TIME_MS_MAX: u64 = 5_000;

/// A busy host causes shorter delays.
const DELAY_MS_MIN: u64 = 150;

/// How long a restart or an outage excuses a verdict that includes it.
const EXCUSED_MS: u64 = 60_000;

/// A single observer may be at fault itself.
const OBSERVERS_MIN: usize = 2;

pub(in crate::findings::rules) fn run_checks(snapshot: &ClusterSnapshot, findings: &mut Vec<Diagnosis>) {
    for (node, report) in snapshot.responding().filter(|(node, _)| node.status == Status::Active) {
        let (observers, mut verdicts): (Vec<_>, Vec<_>) = snapshot
            .reports_of(node.node)
            .filter_map(|(observer, link)| {
                let verdict = link.outlier.filter(|verdict| is_lasting(snapshot, verdict))?;
                (!is_excused(snapshot, report, link, &verdict)).then_some((&observer.name, verdict))
            })
            .unzip();
        verdicts.sort_by_key(|verdict| verdict.delay_ms);
        if let Some(median) = verdicts.get(verdicts.len() / 2)
            && observers.len() >= OBSERVERS_MIN
            && !findings.iter().any(|finding| explains(finding, node.name.as_str()))
        {
            findings.push(finding(snapshot, node, median, &abbreviate(&observers)));
        }
    }
}

fn is_lasting(snapshot: &ClusterSnapshot, verdict: &Outlier) -> bool {
    let span_ms = verdict.since_ms.saturating_sub(verdict.last_late_ms);
    span_ms >= SPAN_MS_MIN
        && verdict.last_late_ms <= ON_TIME_MS_MAX
        && reaches(verdict.late_ms, span_ms, LATE_PERMILLE_MIN)
        && verdict.delay_ms >= DELAY_MS_MIN.max(snapshot.criteria.slow_least_ms)
        && (reaches(verdict.delay_ms, verdict.usual_ms, snapshot.criteria.slow_permille)
            || reaches(verdict.late_ms, span_ms, STEADY_PERMILLE))
}

/// Whether the node was absent, or its store has a known reason to be late.
fn is_excused(snapshot: &ClusterSnapshot, report: &Observed, link: &PeerLink, verdict: &Outlier) -> bool {
    let ages =
        link.outages.iter().map(|outage| outage.until_ms.map_or(0, |ms| snapshot.now_ms.saturating_sub(ms)));
    let present_ms = ages.fold(report.uptime_ms, u64::min);
    let is_moving_data = snapshot.operation.is_some() && !report.transfers.is_empty();
    link.liveness == Liveness::Down
        || present_ms < verdict.since_ms.min(EXCUSED_MS)
        || verdict.is_disk
            && (is_moving_data || report.ended_recently(EpisodeKind::SlowDisk, snapshot.now_ms))
}

fn explains(finding: &Diagnosis, node: &str) -> bool {
    use Check::{
        CongestedLink, CutOff, Down, Drained, EmptyMember, Late, LossyLink, MtuBlackHole, Refill, Refuses,
        SlowReplica,
    };
    let is_about_node = match &finding.node {
        Some(named) => named == node,
        None => finding.relations.nodes.iter().any(|named| named == node),
    };
    is_about_node
        && !finding.is_past()
        && matches!(
            finding.code,
            CongestedLink
                | CutOff
                | Down
                | Drained
                | EmptyMember
                | Late
                | LossyLink
                | MtuBlackHole
                | Refill
                | Refuses
                | SlowReplica
        )
}

fn finding(snapshot: &ClusterSnapshot, node: &Member, verdict: &Outlier, observers: &str) -> Diagnosis {
    let name = &node.name;
    let Outlier { delay_ms, usual_ms, .. } = verdict;
    let (subject, advice) = if verdict.is_disk {
        (format!("the store of {name}"), "check its disk, and what else uses it")
    } else {
        (name.to_string(), "check its network, and its host for CPU limits, swapping and VM pauses")
    };
    let what = format!("{subject} is slow: it responds in up to {delay_ms}ms, its peers in {usual_ms}ms");
    let late = time(verdict.late_ms);
    let since = time(verdict.since_ms);
    Diagnosis::new(Severity::Warning, Check::SlowReplica, what, format!("node show {name}"))
        .of(name)
        .with_evidence(format!("late for {late} of the last {since}; {observers} route around it"))
        .advise(advice)
        .with_host_command(snapshot, node, |machine| {
            verdict
                .is_disk
                .then(|| format!("findmnt -T {}; cat /proc/pressure/io", quoted(&machine.data_dir)))
        })
}

#[cfg(test)]
mod tests {
    use dynamo_types::id::NodeId;

    use super::*;
    use crate::findings::sample::{healthy, kill_node, none, only, report_mut};

    /// The first nodes report that node-4 pauses for 0.6 s in every 2 s, unless `change` says otherwise.
    fn reported_by(observers: usize, change: fn(&mut Outlier)) -> ClusterSnapshot {
        let mut snapshot = healthy();
        let mut verdict = Outlier::default();
        verdict.since_ms = 20_000;
        verdict.late_ms = 4_000;
        verdict.last_late_ms = 1_400;
        verdict.delay_ms = 600;
        verdict.usual_ms = 2;
        change(&mut verdict);
        for observer in 1..=observers {
            let peers = &mut report_mut(&mut snapshot, observer).peers;
            peers.iter_mut().find(|peer| peer.node == NodeId(4)).unwrap().outlier = Some(verdict);
        }
        snapshot
    }

    #[test]
    fn names_a_node_that_pauses_or_has_a_slow_network_or_store() {
        let pausing = only(&reported_by(2, |_| ()), "slow-replica");
        assert_eq!(pausing.what, "node-4 is slow: it responds in up to 600ms, its peers in 2ms");
        assert_eq!(pausing.evidence, ["late for 4s of the last 20s; node-1, node-2 route around it"]);
        let far = reported_by(3, |it| {
            it.delay_ms = 200;
            it.late_ms = 9_000;
            it.usual_ms = 56;
        });
        assert_eq!(only(&far, "slow-replica").node.as_deref(), Some("node-4"));
        assert!(only(&reported_by(3, |it| it.is_disk = true), "slow-replica").advice.contains("disk"));
    }

    #[test]
    fn noise_is_no_finding() {
        for (case, snapshot) in [
            ("one stall", reported_by(3, |it| it.since_ms = 5_400)),
            ("rare hiccups", reported_by(3, |it| it.late_ms = 900)),
            ("recovered", reported_by(3, |it| it.last_late_ms = 6_000)),
            ("barely late", reported_by(3, |it| it.delay_ms = 110)),
            ("all are busy", reported_by(3, |it| it.usual_ms = 200)),
            ("one observer", reported_by(1, |_| ())),
        ] {
            assert_eq!(snapshot.diagnose(), [], "{case}");
        }
    }

    #[test]
    fn a_known_cause_is_not_reported_twice() {
        let causes: [fn(&mut ClusterSnapshot); 3] = [
            |snapshot| kill_node(snapshot, 4),
            |snapshot| report_mut(snapshot, 4).uptime_ms = 12_000,
            |snapshot| report_mut(snapshot, 4).recent.sum.late_us = 900_000,
        ];
        for cause in causes {
            let mut snapshot = reported_by(3, |_| ());
            cause(&mut snapshot);
            assert!(none(&snapshot, "slow-replica"), "{:?}", snapshot.diagnose());
        }
    }
}

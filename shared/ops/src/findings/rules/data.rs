//! Findings about data: old hints, siblings, quarantine, overdue repair and blocked tombstone collection.

use std::collections::BTreeMap;

use dynamo_types::id::NodeId;
use dynamo_types::wire::node::PurgeBlocker;
use dynamo_types::wire::repair::{HeldUp, RepairStatus, Round, TaskKind};
use dynamo_types::wire::status::Liveness;

use super::{integrity, network::site_lag, sibling_limit};
use crate::findings::{Check, ClusterSnapshot, Diagnosis, Member, Observed, Risk, Severity};
use crate::format::{SHOWN_MAX, abbreviate, count, time};

const REPAIR_RISK: Risk = Risk::Reversible("extra disk reads on the replicas; client requests take priority");

/// The grace period after a peer returns, during which its missed requests are not reported.
const RETURN_GRACE_MS: u64 = 60_000;

pub(super) fn run_checks(snapshot: &ClusterSnapshot, findings: &mut Vec<Diagnosis>) {
    hints(snapshot, findings);
    findings.extend(sibling_limit::check(snapshot));
    siblings(snapshot, findings);
    for (node, report) in snapshot.responding() {
        findings.extend(integrity::corruption(node, report));
        overdue_repairs(snapshot, node, report, findings);
    }
    quarantine(snapshot, findings);
    reaping(snapshot, findings);
}

/// The hints that other nodes hold for one node.
#[derive(Default)]
struct PendingHints {
    hints: u64,
    age_ms: u64,
    by: Vec<String>,
}

fn hints(snapshot: &ClusterSnapshot, findings: &mut Vec<Diagnosis>) {
    let mut pending: BTreeMap<NodeId, PendingHints> = BTreeMap::new();
    for (holder, report) in snapshot.responding() {
        // Handoff needs time after a long outage.
        let has_returned = |node| {
            up_for_ms(report, node)
                .is_some_and(|up_ms| up_ms < RETURN_GRACE_MS.min(snapshot.criteria.hints_age_ms))
        };
        let peers = report.peers.iter().filter(|peer| !site_lag::is_lag(peer));
        for peer in peers.filter(|peer| peer.hints > 0 && !has_returned(peer.node)) {
            let noted = report.recent.sum.state.iter().flat_map(|state| &state.noted);
            let age_ms = noted.filter(|other| other.node == peer.node).map(|other| other.hints_ms).max();
            let all = pending.entry(peer.node).or_default();
            all.hints += peer.hints;
            all.age_ms = all.age_ms.max(age_ms.unwrap_or(0));
            all.by.push(format!("{} on {}", peer.hints, holder.name));
        }
    }
    let is_old = |(owner, pending): &(NodeId, PendingHints)| {
        pending.age_ms > snapshot.criteria.hints_age_ms && !snapshot.is_given_up(*owner)
    };
    for (owner, PendingHints { hints, age_ms, by }) in pending.into_iter().filter(is_old) {
        let name = snapshot.name_of(owner);
        let is_up = snapshot.nodes.iter().any(|node| node.node == owner && node.observed.is_ok())
            && snapshot.seen_by(owner, Liveness::Down).is_empty();
        let what = format!("{} for {name} are {} old", count(hints, "hint"), time(age_ms));
        let (command, advice) = if is_up {
            (
                format!("node show {name}"),
                "the node is up but is not accepting hints: check its disk space and log; handoff is retried automatically",
            )
        } else {
            (
                format!("hint list --owner {name}"),
                "hinted handoff resumes when the node is back, or once it has been replaced or removed",
            )
        };
        let finding = Diagnosis::new(Severity::Warning, Check::Hints, what, command)
            .of(&name)
            .since(snapshot.now_ms.checked_sub(age_ms))
            .with_evidence(by.join(", "))
            .advise(advice);
        findings.push(finding);
    }
}

fn siblings(snapshot: &ClusterSnapshot, findings: &mut Vec<Diagnosis>) {
    let reports = || snapshot.responding().map(|(_, report)| report);
    let most = reports()
        .max_by_key(|report| report.store.conflicts)
        .map(|report| (report.store.conflicts, report.store.records));
    let holders = snapshot.responding().filter(|(_, report)| report.store.conflicts > 0);
    let by: Vec<String> =
        holders.map(|(node, report)| format!("{} on {}", report.store.conflicts, node.name)).collect();
    // Fall back to the counters: a node with very many conflicts is slow to identify the key.
    let is_unnamed = !findings.iter().any(|finding| finding.code == Check::SiblingLimit);
    let refusing =
        reports().filter(|report| is_unnamed && (report.vitals.is_none() || report.store.conflicts > 1_000));
    let refused: u64 = refusing.map(|report| report.recent.sum.counters.sibling_refusals).sum();
    let truncated: u64 = reports().map(|report| report.recent.sum.counters.truncated_entries).sum();
    let limits = snapshot.buckets.iter().map(|bucket| bucket.siblings_max.unwrap_or(snapshot.siblings_max));
    let least = limits.min().unwrap_or(snapshot.siblings_max);
    let window = time(reports().map(|report| u64::from(report.recent.sum.seconds)).max().unwrap_or(0) * 1000);
    if let Some((conflicts, records)) = most
        && conflicts > 0
        && conflicts >= snapshot.criteria.conflicts_least
        && conflicts.saturating_mul(1000)
            >= records.saturating_mul(snapshot.criteria.conflicts_share_permille)
    {
        let what = format!("{} of {} on one node have siblings", conflicts, count(records, "key"));
        findings.push(
            Diagnosis::new(Severity::Warning, Check::ManySiblings, what, "conflict stats")
                .with_evidence(abbreviate(&by))
                .advise("make clients write with the context they read; find the keys with `conflict list --all-buckets`, and merge them with `conflict resolve --all --bucket BUCKET`"),
        );
    }
    if refused > 0 {
        let what = format!("{} rejected at the sibling limit", count(refused, "write"));
        let command = format!("conflict list --all-buckets --siblings-min {least}");
        findings.push(
            Diagnosis::new(Severity::Critical, Check::SiblingLimit, what, command)
                .with_evidence(format!("in the last {window}"))
                .advise("resolve these keys, and make clients write with the context they read"),
        );
    }
    if truncated > 0 {
        let what = format!(
            "vector clocks were truncated {}, which can create false siblings",
            count(truncated, "time")
        );
        findings.push(
            Diagnosis::new(Severity::Warning, Check::TruncatedClocks, what, "conflict stats")
                .with_evidence(format!("in the last {window}"))
                .advise("this affects keys that many different nodes have coordinated; fewer ring changes mean less truncation"),
        );
    }
}

fn overdue_repairs(
    snapshot: &ClusterSnapshot,
    node: &Member,
    report: &Observed,
    findings: &mut Vec<Diagnosis>,
) {
    let Some(repair) = &report.repair else { return };
    let overdue_ms =
        repair.interval_ms.saturating_mul(snapshot.criteria.comparison_intervals_permille) / 1000;
    let is_up =
        |peer: NodeId| snapshot.nodes.iter().any(|known| known.node == peer && known.observed.is_ok());
    let overdue: Vec<String> = repair
        .rounds
        .iter()
        .filter(|round| round.partitions > 0 && is_up(round.peer))
        .filter(|round| unrepaired_ms(snapshot, report, repair, round) > overdue_ms)
        .map(|round| snapshot.name_of(round.peer))
        .collect();
    if overdue.is_empty() || overdue_ms == 0 {
        return;
    }
    let name = &node.name;
    let what = format!(
        "{name} has had no anti-entropy repair with {} for more than {}",
        abbreviate(&overdue),
        time(overdue_ms)
    );
    let command = format!("repair start --node {name} --wait");
    findings.push(
        Diagnosis::new(Severity::Warning, Check::ComparisonOverdue, what, command)
            .of(name)
            .involving(overdue.iter().take(SHOWN_MAX))
            .with_evidence(format!("the repair interval is {}", time(repair.interval_ms)))
            .with_fix(REPAIR_RISK),
    );
}

/// How long a node has gone without an anti-entropy exchange with a peer, counting only time in which one was
/// possible.
fn unrepaired_ms(snapshot: &ClusterSnapshot, report: &Observed, repair: &RepairStatus, round: &Round) -> u64 {
    let since = |moment_ms: u64| snapshot.now_ms.saturating_sub(moment_ms);
    let scheduled = match round.ended_ms_ago {
        Some(ended_ms_ago) => ended_ms_ago,
        // During a ring change, they may have only just begun to share partitions.
        None if snapshot.operation.is_some() => 0,
        None => report.uptime_ms,
    };
    let requested = repair.tasks.iter().filter(|task| {
        let covers_all = task.scope.bucket.is_none() && task.scope.partition.is_none();
        let is_meant = task.scope.peer.is_none_or(|peer| peer == round.peer);
        task.kind == TaskKind::Repair && task.stalled.is_none() && covers_all && is_meant
    });
    let times = requested.filter_map(|task| task.ended_ms).chain(snapshot.operation_ended_ms);
    times.map(since).fold(scheduled, u64::min)
}

fn quarantine(snapshot: &ClusterSnapshot, findings: &mut Vec<Diagnosis>) {
    let holders: Vec<(&Member, u64)> = snapshot
        .responding()
        .filter(|(_, report)| report.store.quarantined > 0)
        .map(|(node, report)| (node, report.store.quarantined))
        .collect();
    if holders.is_empty() {
        return;
    }
    let all: u64 = holders.iter().map(|(_, records)| records).sum();
    let by: Vec<String> =
        holders.iter().map(|(node, records)| format!("{records} on {}", node.name)).collect();
    let what = format!("{} in quarantine, awaiting review", count(all, "record"));
    findings.push(
        Diagnosis::new(Severity::Warning, Check::Quarantine, what, "repair quarantine list")
            .with_evidence(by.join(", "))
            .advise("these may be the last copies: keep the records you need with `repair quarantine restore KEY`; `repair quarantine drop --all` deletes the rest permanently"),
    );
}

/// How long a node has seen a peer up; `None` if it does not.
fn up_for_ms(report: &Observed, node: NodeId) -> Option<u64> {
    report
        .peers
        .iter()
        .find(|peer| peer.node == node && peer.liveness == Liveness::Up)
        .map(|peer| peer.since_ms)
}

/// A node keeps reporting an obstacle until its next round of tombstone collection, even if the peer is back.
fn is_outdated(report: &Observed, held: &HeldUp) -> bool {
    let peer = report.peers.iter().find(|peer| Some(peer.node) == held.node && peer.liveness == Liveness::Up);
    peer.is_some_and(|peer| match peer.purge_blocker {
        Some(PurgeBlocker::Unreachable) => true,
        Some(PurgeBlocker::NoResponse) => peer.since_ms < RETURN_GRACE_MS,
        _ => false,
    })
}

fn reaping(snapshot: &ClusterSnapshot, findings: &mut Vec<Diagnosis>) {
    let mut known: BTreeMap<(Option<NodeId>, &str), (u64, u64)> = BTreeMap::new();
    for (_, report) in snapshot.responding().filter(|(_, report)| !report.reaping.held_up.is_empty()) {
        for held in report.reaping.held_up.iter().filter(|held| !is_outdated(report, held)) {
            let (rows, waiting_ms) = known.entry((held.node, held.reason.as_str())).or_default();
            *rows += report.reaping.waiting;
            *waiting_ms = (*waiting_ms).max(report.reaping.waiting_ms);
        }
    }
    for ((node, reason), (rows, waiting_ms)) in known {
        let who = node.map(|node| snapshot.name_of(node));
        let command =
            who.as_ref().map_or_else(|| "repair status".to_owned(), |who| format!("node show {who}"));
        let what = format!(
            "{} cannot be purged; the oldest has waited {}",
            count(rows, "tombstone"),
            time(waiting_ms)
        );
        let severity =
            if waiting_ms > snapshot.criteria.reaping_age_ms { Severity::Warning } else { Severity::Note };
        let mut finding = Diagnosis::new(severity, Check::Reaping, what, command).with_evidence(reason);
        finding.node = who;
        findings.push(finding);
    }
}

#[cfg(test)]
mod tests {
    use dynamo_types::wire::repair::{Reaping, Scope, Task};
    use dynamo_types::wire::telemetry::{OtherSample, StateSample};

    use super::*;
    use crate::findings::sample::{healthy, none, only, report_mut, summary_of};

    #[test]
    fn reports_old_hints() {
        let mut snapshot = healthy();
        let here = report_mut(&mut snapshot, 1);
        here.peers[1].hints = 212;
        assert!(none(&snapshot, "hints"), "they have just come");
        let noted = |hints_ms| OtherSample {
            node: NodeId(3),
            liveness: Liveness::Up,
            since_ms: 0,
            hints: 212,
            hints_ms,
            state_version: None,
        };
        let state = StateSample { noted: vec![noted(600_000)], ..StateSample::default() };
        report_mut(&mut snapshot, 1).recent.sum.state = Some(state);
        let hints = only(&snapshot, "hints");
        assert_eq!((hints.what.as_str(), hints.evidence.len()), ("212 hints for node-3 are 10m0s old", 1));
        assert_eq!(hints.command, "node show node-3");
        snapshot.nodes[2].observed = Err("no answer".into());
        assert_eq!(only(&snapshot, "hints").command, "hint list --owner node-3");
    }

    #[test]
    fn reports_many_siblings_rejections_and_truncation() {
        let mut snapshot = healthy();
        report_mut(&mut snapshot, 2).store.conflicts = 99;
        assert!(none(&snapshot, "many-siblings"));
        snapshot.criteria.conflicts_least = 99;
        assert!(!none(&snapshot, "many-siblings"));
        snapshot.criteria.conflicts_share_permille = 100;
        assert!(none(&snapshot, "many-siblings"), "99 of 1000");
        report_mut(&mut snapshot, 2).store.conflicts = 400;
        assert_eq!(only(&snapshot, "many-siblings").what, "400 of 1000 keys on one node have siblings");
        report_mut(&mut snapshot, 3).recent.sum.counters.sibling_refusals = 7;
        report_mut(&mut snapshot, 3).recent.sum.counters.truncated_entries = 1;
        snapshot.buckets[0].siblings_max = Some(8);
        assert_eq!(
            summary_of(&snapshot, "sibling-limit"),
            (Severity::Critical, None, "conflict list --all-buckets --siblings-min 8".into())
        );
        assert_eq!(summary_of(&snapshot, "truncated-clocks").2, "conflict stats");
    }

    #[test]
    fn reports_corruption_and_quarantine() {
        let mut snapshot = healthy();
        report_mut(&mut snapshot, 2).counters.damaged_records = 3;
        report_mut(&mut snapshot, 1).store.quarantined = 2;
        report_mut(&mut snapshot, 4).store.quarantined = 5;
        assert_eq!(summary_of(&snapshot, "damaged-records").2, "repair verify --node node-2 --wait");
        let quarantined = only(&snapshot, "quarantine");
        assert_eq!(quarantined.what, "7 records in quarantine, awaiting review");
        assert_eq!(quarantined.evidence, ["2 on node-1, 5 on node-4"]);
    }

    #[test]
    fn names_node_that_blocks_tombstone_collection() {
        let mut snapshot = healthy();
        let held_up = vec![HeldUp { node: Some(NodeId(3)), reason: "node-3 does not answer".into() }];
        report_mut(&mut snapshot, 1).reaping = Reaping { waiting: 7, waiting_ms: 60_000, held_up };
        assert_eq!(summary_of(&snapshot, "reaping").0, Severity::Note);
        report_mut(&mut snapshot, 1).reaping.waiting_ms = 7_200_000;
        let reaping = only(&snapshot, "reaping");
        assert_eq!(reaping.what, "7 tombstones cannot be purged; the oldest has waited 2h0m");
        assert_eq!((reaping.node.as_deref(), reaping.command.as_str()), (Some("node-3"), "node show node-3"));
    }

    #[test]
    fn reports_overdue_repair_only_for_live_peers() {
        let mut snapshot = healthy();
        let round = |peer, ended_ms_ago| Round {
            peer: NodeId(peer),
            partitions: 4,
            ended_ms_ago,
            differed: 0,
            records: 0,
        };
        let rounds = vec![round(1, Some(60_000)), round(3, Some(3_000_000)), round(4, None)];
        let repair = RepairStatus { interval_ms: 600_000, rounds, ..RepairStatus::default() };
        report_mut(&mut snapshot, 2).repair = Some(repair);
        let overdue = only(&snapshot, "comparison-overdue");
        assert_eq!(
            overdue.what,
            "node-2 has had no anti-entropy repair with node-3, node-4 for more than 30m0s"
        );

        snapshot.operation_ended_ms = Some(snapshot.now_ms - 10_000);
        assert!(none(&snapshot, "comparison-overdue"), "they may share since then only what they share");
        snapshot.operation_ended_ms = Some(snapshot.now_ms - 3_000_000);
        assert!(!none(&snapshot, "comparison-overdue"));
        let task = Task {
            kind: TaskKind::Repair,
            scope: Scope::default(),
            started_ms: snapshot.now_ms - 20_000,
            ended_ms: Some(snapshot.now_ms - 10_000),
            total: 8,
            done: 8,
            records: 0,
            bytes: 0,
            damaged: 0,
            refilled: 0,
            leaves_mended: 0,
            stalled: None,
        };
        let repaired = |snapshot: &mut ClusterSnapshot, task| {
            report_mut(snapshot, 2).repair.as_mut().unwrap().tasks = vec![task];
        };
        repaired(&mut snapshot, task.clone());
        assert!(none(&snapshot, "comparison-overdue"), "the recommended command fixes it");
        repaired(&mut snapshot, Task { stalled: Some("node-3 does not answer".into()), ..task });
        assert!(!none(&snapshot, "comparison-overdue"));

        snapshot.nodes[2].observed = Err("down".into());
        snapshot.nodes[3].observed = Err("down".into());
        assert!(none(&snapshot, "comparison-overdue"), "that they are down is said already");
    }
}

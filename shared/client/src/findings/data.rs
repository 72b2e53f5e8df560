//! Findings about data: old hints, siblings, quarantine, overdue repair and blocked tombstone collection.

use std::collections::BTreeMap;

use shared::id::NodeId;
use shared::wire::look::Liveness;
use shared::wire::repair::{HeldUp, RepairStatus, Round, TaskKind};

use super::facts::{Facts, NodeFacts, SelfReport};
use super::{Check, Details, Diagnosis, Risk, Severity, count, few, integrity, sibling_limit, time};

pub(super) const COMPARING: Risk =
    Risk::Reversible("extra disk reads on the replicas; client requests take priority");

/// The grace period after a peer returns, during which its missed requests are not reported.
const RETURNED_MS: u64 = 60_000;

pub(super) fn look(facts: &Facts, details: &Details<'_>, findings: &mut Vec<Diagnosis>) {
    hints(facts, findings);
    findings.extend(sibling_limit::check(facts));
    siblings(facts, findings);
    for (node, told) in facts.told() {
        findings.extend(integrity::corruption(details, node, told));
        comparisons(facts, node, told, findings);
    }
    quarantine(facts, findings);
    reaping(facts, findings);
}

/// The hints that other nodes hold for one node.
#[derive(Default)]
struct Kept {
    hints: u64,
    age_ms: u64,
    by: Vec<String>,
}

fn hints(facts: &Facts, findings: &mut Vec<Diagnosis>) {
    let mut kept: BTreeMap<NodeId, Kept> = BTreeMap::new();
    for (holder, told) in facts.told() {
        // Handoff needs time after a long outage.
        let has_returned = |node| {
            up_for_ms(told, node).is_some_and(|up_ms| up_ms < RETURNED_MS.min(facts.thresholds.hints_age_ms))
        };
        for peer in told.peers.iter().filter(|peer| peer.hints > 0 && !has_returned(peer.node)) {
            let noted = told.recent.sum.state.iter().flat_map(|state| &state.noted);
            let age_ms = noted.filter(|other| other.node == peer.node).map(|other| other.hints_ms).max();
            let all = kept.entry(peer.node).or_default();
            all.hints += peer.hints;
            all.age_ms = all.age_ms.max(age_ms.unwrap_or(0));
            all.by.push(format!("{} on {}", peer.hints, holder.name));
        }
    }
    let is_old = |(owner, kept): &(NodeId, Kept)| {
        kept.age_ms > facts.thresholds.hints_age_ms && !facts.is_given_up(*owner)
    };
    for (owner, Kept { hints, age_ms, by }) in kept.into_iter().filter(is_old) {
        let name = facts.name_of(owner);
        let is_up = facts.nodes.iter().any(|node| node.node == owner && node.told.is_ok())
            && facts.seen_by(owner, Liveness::Down).is_empty();
        let what = format!("{} for {name} are {} old", count(hints, "hint"), time(age_ms));
        let (command, advice) = if is_up {
            (format!("hint send --owner {name}"), "the node is up but is not accepting hints: check its log")
        } else {
            (
                format!("hint list --owner {name}"),
                "hinted handoff resumes when the node is back; if it is permanently lost, use `node replace` or `node remove`",
            )
        };
        let finding = Diagnosis::new(Severity::Warning, Check::Hints, what, command)
            .of(&name)
            .since(facts.now_ms.checked_sub(age_ms))
            .shown_by(by.join(", "))
            .advise(advice);
        findings.push(if is_up {
            finding.mends(Risk::Reversible("none: a hint is kept until it is delivered"))
        } else {
            finding
        });
    }
}

fn siblings(facts: &Facts, findings: &mut Vec<Diagnosis>) {
    let told = || facts.told().map(|(_, told)| told);
    let most =
        told().max_by_key(|told| told.store.conflicts).map(|told| (told.store.conflicts, told.store.records));
    let holders = facts.told().filter(|(_, told)| told.store.conflicts > 0);
    let by: Vec<String> =
        holders.map(|(node, told)| format!("{} on {}", told.store.conflicts, node.name)).collect();
    // Fall back to the counters: a node with very many conflicts is slow to identify the key, and older
    // releases never do.
    let is_unnamed = !findings.iter().any(|finding| finding.code == Check::SiblingLimit);
    let refusing =
        told().filter(|told| is_unnamed && (told.vitals.is_none() || told.store.conflicts > 1_000));
    let refused: u64 = refusing.map(|told| told.recent.sum.counters.sibling_refusals).sum();
    let cut: u64 = told().map(|told| told.recent.sum.counters.truncated_entries).sum();
    let limits = facts.buckets.iter().map(|bucket| bucket.siblings_max.unwrap_or(facts.siblings_max));
    let least = limits.min().unwrap_or(facts.siblings_max);
    let for_long = time(told().map(|told| u64::from(told.recent.sum.seconds)).max().unwrap_or(0) * 1000);
    if let Some((conflicts, records)) = most
        && conflicts > 0
        && conflicts >= facts.thresholds.conflicts_least
        && conflicts.saturating_mul(1000) >= records.saturating_mul(facts.thresholds.conflicts_share_permille)
    {
        findings.push(
            Diagnosis::new(
                Severity::Warning,
                Check::ManySiblings,
                format!("{} of {} on one node have siblings", conflicts, count(records, "key")),
                "conflict stats",
            )
            .shown_by(few(&by))
            .advise("make clients write with the context they read; merge existing siblings with `conflict resolve`"),
        );
    }
    if refused > 0 {
        findings.push(
            Diagnosis::new(
                Severity::Critical,
                Check::SiblingLimit,
                format!("{} rejected at the sibling limit", count(refused, "write")),
                format!("conflict list --all-buckets --siblings-min {least}"),
            )
            .shown_by(format!("in the last {for_long}"))
            .advise("resolve these keys, and make clients write with the context they read"),
        );
    }
    if cut > 0 {
        findings.push(
            Diagnosis::new(
                Severity::Warning,
                Check::TruncatedClocks,
                format!(
                    "vector clocks were truncated {}, which can create false siblings",
                    count(cut, "time")
                ),
                "conflict stats",
            )
            .shown_by(format!("in the last {for_long}"))
            .advise("this affects keys that many different nodes have coordinated; fewer ring changes mean less truncation"),
        );
    }
}

fn comparisons(facts: &Facts, node: &NodeFacts, told: &SelfReport, findings: &mut Vec<Diagnosis>) {
    let Some(repair) = &told.repair else { return };
    let overdue_ms = repair.interval_ms.saturating_mul(facts.thresholds.comparison_intervals_permille) / 1000;
    let is_up = |peer: NodeId| facts.nodes.iter().any(|known| known.node == peer && known.told.is_ok());
    let overdue: Vec<String> = repair
        .rounds
        .iter()
        .filter(|round| round.partitions > 0 && is_up(round.peer))
        .filter(|round| uncompared_ms(facts, told, repair, round) > overdue_ms)
        .map(|round| facts.name_of(round.peer))
        .collect();
    if overdue.is_empty() || overdue_ms == 0 {
        return;
    }
    let name = &node.name;
    let what = format!(
        "{name} has had no anti-entropy repair with {} for more than {}",
        few(&overdue),
        time(overdue_ms)
    );
    findings.push(
        Diagnosis::new(
            Severity::Warning,
            Check::ComparisonOverdue,
            what,
            format!("repair start --node {name} --wait"),
        )
        .of(name)
        .shown_by(format!("the repair interval is {}", time(repair.interval_ms)))
        .mends(COMPARING),
    );
}

/// How long a node has gone without an anti-entropy exchange with a peer, counting only time in which one was
/// possible.
fn uncompared_ms(facts: &Facts, told: &SelfReport, repair: &RepairStatus, round: &Round) -> u64 {
    let since = |moment_ms: u64| facts.now_ms.saturating_sub(moment_ms);
    let scheduled = match round.ended_ms_ago {
        Some(ended_ms_ago) => ended_ms_ago,
        // During a ring change, they may have only just begun to share partitions.
        None if facts.operation.is_some() => 0,
        None => told.uptime_ms,
    };
    let demanded = repair.tasks.iter().filter(|task| {
        let covers_all = task.scope.bucket.is_none() && task.scope.partition.is_none();
        let is_meant = task.scope.peer.is_none_or(|peer| peer == round.peer);
        task.kind == TaskKind::Repair && task.stalled.is_none() && covers_all && is_meant
    });
    let moments = demanded.filter_map(|task| task.ended_ms).chain(facts.operation_ended_ms);
    moments.map(since).fold(scheduled, u64::min)
}

fn quarantine(facts: &Facts, findings: &mut Vec<Diagnosis>) {
    let holders: Vec<(&NodeFacts, u64)> = facts
        .told()
        .filter(|(_, told)| told.store.quarantined > 0)
        .map(|(node, told)| (node, told.store.quarantined))
        .collect();
    if holders.is_empty() {
        return;
    }
    let all: u64 = holders.iter().map(|(_, records)| records).sum();
    let by: Vec<String> =
        holders.iter().map(|(node, records)| format!("{records} on {}", node.name)).collect();
    findings.push(
        Diagnosis::new(
            Severity::Warning,
            Check::Quarantine,
            format!("{} in quarantine, awaiting review", count(all, "record")),
            "repair quarantine list",
        )
        .shown_by(by.join(", "))
        .advise("restore the records you need and drop the rest"),
    );
}

/// How long a node has seen a peer up; `None` if it does not.
fn up_for_ms(told: &SelfReport, node: NodeId) -> Option<u64> {
    told.peers
        .iter()
        .find(|peer| peer.node == node && peer.liveness == Liveness::Up)
        .map(|peer| peer.since_ms)
}

/// A node keeps reporting an obstacle until its next round of tombstone collection, even if the peer is back.
fn is_outdated(told: &SelfReport, held: &HeldUp) -> bool {
    let up_ms = held.node.and_then(|node| up_for_ms(told, node));
    up_ms.is_some_and(|up_ms| {
        held.reason.ends_with("is unreachable")
            || (held.reason.ends_with("has not responded") && up_ms < RETURNED_MS)
    })
}

fn reaping(facts: &Facts, findings: &mut Vec<Diagnosis>) {
    let mut known: BTreeMap<(Option<NodeId>, &str), (u64, u64)> = BTreeMap::new();
    for (_, told) in facts.told().filter(|(_, told)| !told.reaping.held_up.is_empty()) {
        for held in told.reaping.held_up.iter().filter(|held| !is_outdated(told, held)) {
            let (rows, waiting_ms) = known.entry((held.node, held.reason.as_str())).or_default();
            *rows += told.reaping.waiting;
            *waiting_ms = (*waiting_ms).max(told.reaping.waiting_ms);
        }
    }
    for ((node, reason), (rows, waiting_ms)) in known {
        let who = node.map(|node| facts.name_of(node));
        let command =
            who.as_ref().map_or_else(|| "repair status".to_owned(), |who| format!("node show {who}"));
        let what = format!(
            "{} cannot be purged; the oldest has waited {}",
            count(rows, "tombstone"),
            time(waiting_ms)
        );
        let severity =
            if waiting_ms > facts.thresholds.reaping_age_ms { Severity::Warning } else { Severity::Note };
        let mut finding = Diagnosis::new(severity, Check::Reaping, what, command).shown_by(reason);
        finding.node = who;
        findings.push(finding);
    }
}

#[cfg(test)]
mod tests {
    use shared::wire::repair::{Reaping, Scope, Task};
    use shared::wire::telemetry::{OtherSample, StateSample};

    use super::super::sample::{facts, gist, none, only, told};
    use super::*;

    #[test]
    fn hints_are_said_when_they_age() {
        let mut facts = facts();
        let here = told(&mut facts, 1);
        here.peers[1].hints = 212;
        assert!(none(&facts, "hints"), "they have just come");
        let noted = |hints_ms| OtherSample {
            node: NodeId(3),
            liveness: Liveness::Up,
            since_ms: 0,
            hints: 212,
            hints_ms,
            state_version: None,
        };
        let state = StateSample { noted: vec![noted(600_000)], ..StateSample::default() };
        told(&mut facts, 1).recent.sum.state = Some(state);
        let hints = only(&facts, "hints");
        assert_eq!((hints.what.as_str(), hints.evidence.len()), ("212 hints for node-3 are 10m0s old", 1));
        assert_eq!(hints.command, "hint send --owner node-3");
        facts.nodes[2].told = Err("no answer".into());
        assert_eq!(only(&facts, "hints").command, "hint list --owner node-3");
    }

    #[test]
    fn siblings_are_said_when_they_are_many_refused_or_made_by_cutting() {
        let mut facts = facts();
        told(&mut facts, 2).store.conflicts = 99;
        assert!(none(&facts, "many-siblings"));
        facts.thresholds.conflicts_least = 99;
        assert!(!none(&facts, "many-siblings"));
        facts.thresholds.conflicts_share_permille = 100;
        assert!(none(&facts, "many-siblings"), "99 of 1000");
        told(&mut facts, 2).store.conflicts = 400;
        assert_eq!(only(&facts, "many-siblings").what, "400 of 1000 keys on one node have siblings");
        told(&mut facts, 3).recent.sum.counters.sibling_refusals = 7;
        told(&mut facts, 3).recent.sum.counters.truncated_entries = 1;
        facts.buckets[0].siblings_max = Some(8);
        assert_eq!(
            gist(&facts, "sibling-limit"),
            (Severity::Critical, None, "conflict list --all-buckets --siblings-min 8".into())
        );
        assert_eq!(gist(&facts, "truncated-clocks").2, "conflict stats");
    }

    #[test]
    fn damage_and_what_was_set_aside_name_the_command_that_mends_them() {
        let mut facts = facts();
        told(&mut facts, 2).damaged_records = 3;
        told(&mut facts, 1).store.quarantined = 2;
        told(&mut facts, 4).store.quarantined = 5;
        assert_eq!(gist(&facts, "damaged-records").2, "repair verify --node node-2 --wait");
        let aside = only(&facts, "quarantine");
        assert_eq!(aside.what, "7 records in quarantine, awaiting review");
        assert_eq!(aside.evidence, ["2 on node-1, 5 on node-4"]);
    }

    #[test]
    fn who_holds_up_reaping_is_named_once_it_takes_long() {
        let mut facts = facts();
        let held_up = vec![HeldUp { node: Some(NodeId(3)), reason: "node-3 does not answer".into() }];
        told(&mut facts, 1).reaping = Reaping { waiting: 7, waiting_ms: 60_000, held_up };
        assert_eq!(gist(&facts, "reaping").0, Severity::Note);
        told(&mut facts, 1).reaping.waiting_ms = 7_200_000;
        let reaping = only(&facts, "reaping");
        assert_eq!(reaping.what, "7 tombstones cannot be purged; the oldest has waited 2h0m");
        assert_eq!((reaping.node.as_deref(), reaping.command.as_str()), (Some("node-3"), "node show node-3"));
    }

    #[test]
    fn a_comparison_that_is_overdue_is_said_of_peers_that_are_up() {
        let mut facts = facts();
        let round = |peer, ended_ms_ago| Round {
            peer: NodeId(peer),
            partitions: 4,
            ended_ms_ago,
            differed: 0,
            records: 0,
        };
        let rounds = vec![round(1, Some(60_000)), round(3, Some(3_000_000)), round(4, None)];
        let repair = RepairStatus { interval_ms: 600_000, rounds, ..RepairStatus::default() };
        told(&mut facts, 2).repair = Some(repair);
        let overdue = only(&facts, "comparison-overdue");
        assert_eq!(
            overdue.what,
            "node-2 has had no anti-entropy repair with node-3, node-4 for more than 30m0s"
        );

        facts.operation_ended_ms = Some(facts.now_ms - 10_000);
        assert!(none(&facts, "comparison-overdue"), "they may share since then only what they share");
        facts.operation_ended_ms = Some(facts.now_ms - 3_000_000);
        assert!(!none(&facts, "comparison-overdue"));
        let task = Task {
            kind: TaskKind::Repair,
            scope: Scope::default(),
            started_ms: facts.now_ms - 20_000,
            ended_ms: Some(facts.now_ms - 10_000),
            total: 8,
            done: 8,
            records: 0,
            bytes: 0,
            damaged: 0,
            refilled: 0,
            leaves_mended: 0,
            stalled: None,
        };
        let repaired = |facts: &mut Facts, task| told(facts, 2).repair.as_mut().unwrap().tasks = vec![task];
        repaired(&mut facts, task.clone());
        assert!(none(&facts, "comparison-overdue"), "the command that is named mends it");
        repaired(&mut facts, Task { stalled: Some("node-3 does not answer".into()), ..task });
        assert!(!none(&facts, "comparison-overdue"));

        facts.nodes[2].told = Err("down".into());
        facts.nodes[3].told = Err("down".into());
        assert!(none(&facts, "comparison-overdue"), "that they are down is said already");
    }
}

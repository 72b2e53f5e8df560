//! Findings about unavailable and under-replicated partitions, and quorums that do not overlap.

use std::collections::{BTreeMap, BTreeSet};

use dynamo_types::id::NodeId;
use dynamo_types::map::Bucket;
use dynamo_types::quorum::Quorum;
use dynamo_types::token::PartitionId;

use crate::findings::{Check, ClusterSnapshot, Diagnosis, Severity};
use crate::format::{SHOWN_MAX, abbreviate, count};
use crate::health::{Demand, PartitionHealth, Service};

pub(super) fn run_checks(snapshot: &ClusterSnapshot, findings: &mut Vec<Diagnosis>) {
    let isolated = snapshot.isolated();
    let health = |subject, demand| QuorumHealth {
        subject,
        demand,
        partitions: snapshot.partitions_without(&isolated, demand),
    };
    let all = health(None, snapshot.demand());
    let buckets: Vec<QuorumHealth<'_>> = snapshot
        .buckets
        .iter()
        .filter_map(|bucket| Some(health(Some(bucket), snapshot.demand_of(bucket)?)))
        .collect();
    let unavailable: Vec<&QuorumHealth<'_>> = std::iter::once(&all)
        .chain(&buckets)
        .filter(|health| health.unavailable().next().is_some())
        .collect();
    unavailable.iter().for_each(|health| findings.push(no_quorum(snapshot, health)));
    under_replicated(snapshot, &all, &buckets, findings);
    overlap(snapshot, findings);
}

/// Partition health under the quorum requirements of one bucket, or the cluster's defaults.
struct QuorumHealth<'a> {
    subject: Option<&'a Bucket>,
    demand: Demand,
    partitions: Vec<PartitionHealth>,
}

impl QuorumHealth<'_> {
    /// Partitions whose requests fail.
    fn unavailable(&self) -> impl Iterator<Item = &PartitionHealth> {
        self.partitions.iter().filter(|partition| partition.is_unavailable())
    }

    /// Partitions that are available but under-replicated.
    fn under_replicated(&self) -> impl Iterator<Item = &PartitionHealth> {
        self.partitions.iter().filter(|partition| !partition.is_unavailable() && !partition.is_whole())
    }

    /// The number of under-replicated partitions that one more failure would make unavailable.
    fn at_risk(&self, snapshot: &ClusterSnapshot) -> u64 {
        let sites = snapshot.sites();
        self.under_replicated()
            .map(|partition| sites.weakest(partition))
            .filter(|partition| partition.live() <= needed(snapshot, partition, self.demand))
            .count() as u64
    }

    /// Formats N, R, W and strictness.
    fn numbers(&self, snapshot: &ClusterSnapshot) -> String {
        let Demand { r, w, strict } = self.demand;
        format!("N={} R={r} W={w}{}", snapshot.quorum.n(), if strict { ", strict" } else { "" })
    }
}

/// How many replicas a partition needs for both reads and writes.
fn needed(snapshot: &ClusterSnapshot, partition: &PartitionHealth, demand: Demand) -> usize {
    let Demand { r, w, .. } = snapshot.quorums().demand_of(&partition.owners, demand);
    r.max(w).into()
}

/// For each missing node, the number of partitions that would regain quorum if it returned.
pub(super) fn regained(snapshot: &ClusterSnapshot) -> BTreeMap<NodeId, u64> {
    let demand = snapshot.demand();
    let mut regained = BTreeMap::new();
    let sites = snapshot.sites();
    for partition in snapshot.partitions(demand).iter().filter(|partition| partition.is_unavailable()) {
        let partition = &sites.weakest(partition);
        if partition.live() + 1 >= needed(snapshot, partition, demand) {
            partition.missing.iter().for_each(|&node| *regained.entry(node).or_default() += 1);
        }
    }
    regained
}

fn no_quorum(snapshot: &ClusterSnapshot, health: &QuorumHealth<'_>) -> Diagnosis {
    let unavailable: Vec<&PartitionHealth> = health.unavailable().collect();
    let of = |what: &str, is: &dyn Fn(&PartitionHealth) -> bool| {
        let these: Vec<PartitionId> = unavailable
            .iter()
            .filter(|partition| is(partition))
            .map(|partition| partition.partition)
            .collect();
        format!("{what}: {}", if these.is_empty() { "none".to_owned() } else { few_numbers(&these) })
    };
    let many = format!("{} of {} partitions", unavailable.len(), health.partitions.len());
    let fails = |service: fn(&PartitionHealth) -> Service| {
        unavailable.iter().any(|partition| service(partition) == Service::Refused)
    };
    let effect = match (fails(|partition| partition.reads), fails(|partition| partition.writes)) {
        (true, false) => "reads fail, writes succeed",
        (false, true) => "writes fail, reads succeed",
        _ => "reads and writes fail",
    };
    let (what, command) = match health.subject {
        None => (format!("{many} have no quorum: {effect}"), "health".to_owned()),
        Some(Bucket { name, .. }) => (
            format!("{many} have no quorum for bucket {name} ({}): {effect}", health.numbers(snapshot)),
            format!("health --bucket {name}"),
        ),
    };
    let finding = Diagnosis::new(Severity::Critical, Check::NoQuorum, what, command)
        .in_bucket(health.subject.map(|bucket| &bucket.name))
        .with_evidence(of("reads fail in", &|partition| partition.reads == Service::Refused))
        .with_evidence(of("writes fail in", &|partition| partition.writes == Service::Refused));
    with_missing(finding, snapshot, &unavailable).advise(remedy(&unavailable, snapshot.has_majority()))
}

/// Advice for restoring quorum.
fn remedy(unavailable: &[&PartitionHealth], has_majority: bool) -> &'static str {
    let is_missing = unavailable.iter().any(|partition| !partition.missing.is_empty());
    let is_full = unavailable
        .iter()
        .any(|partition| partition.writes == Service::Refused && !partition.full.is_empty());
    match (is_full, is_missing) {
        (true, false) => {
            "free disk space on the nodes that reject writes, unless their findings name another cause"
        }
        (true, true) if !has_majority => {
            "free disk space on the nodes that reject writes, and bring the missing nodes back"
        }
        (false, _) if !has_majority => {
            "bring the missing nodes back; until then `get --r 1` reads from any live replica"
        }
        (true, true) => {
            "free disk space on the nodes that reject writes, and bring the missing nodes back; use `node replace` for permanently lost nodes"
        }
        (false, _) => {
            "bring the missing nodes back; until then `get --r 1` reads from any live replica; use `node replace` for permanently lost nodes"
        }
    }
}

/// Reports under-replication once, since buckets share their owners, with a line for each bucket whose own
/// quorums are at risk.
fn under_replicated(
    snapshot: &ClusterSnapshot,
    all: &QuorumHealth<'_>,
    buckets: &[QuorumHealth<'_>],
    findings: &mut Vec<Diagnosis>,
) {
    let under_replicated: Vec<&PartitionHealth> = all.under_replicated().collect();
    let sites = snapshot.sites();
    let weakest: Vec<_> = under_replicated.iter().map(|partition| sites.weakest(partition)).collect();
    let Some(worst) = weakest.iter().min_by_key(|partition| partition.live()) else { return };
    let fewest = worst.live();
    let bound = if weakest.iter().all(|partition| partition.live() == fewest) { "" } else { "as few as " };
    // All replicas can be up while some reject writes.
    let n = usize::from(snapshot.quorums().of(&worst.owners).n());
    let site = worst.owners.first().and_then(|&owner| sites.of(owner));
    let site = site.map_or_else(String::new, |site| format!(" in zone {site}"));
    let up = if fewest < n { format!(" ({bound}{fewest} of {n} replicas up{site})") } else { String::new() };
    let what =
        format!("{} of {} partitions are under-replicated{up}", under_replicated.len(), all.partitions.len());
    let would_lose =
        |edge: u64| format!("{} would lose quorum if another replica failed", count(edge, "partition"));
    let mut finding = Diagnosis::new(Severity::Warning, Check::ShortQuorum, what, "health")
        .with_evidence(would_lose(all.at_risk(snapshot)));
    for (health, edge) in
        buckets.iter().map(|health| (health, health.at_risk(snapshot))).filter(|(_, edge)| *edge > 0)
    {
        let name = health.subject.map_or("", |bucket| bucket.name.as_str());
        finding = finding.with_evidence(format!(
            "for bucket {name} ({}): {}",
            health.numbers(snapshot),
            would_lose(edge)
        ));
    }
    findings.push(with_missing(finding, snapshot, &under_replicated));
}

/// Lists the owners of these partitions that are down, rebuilding or rejecting writes.
fn with_missing(
    finding: Diagnosis,
    snapshot: &ClusterSnapshot,
    partitions: &[&PartitionHealth],
) -> Diagnosis {
    let of = |who: fn(&PartitionHealth) -> &Vec<NodeId>, state: &'static str| {
        let nodes: BTreeSet<NodeId> =
            partitions.iter().flat_map(|partition| who(partition)).copied().collect();
        nodes.into_iter().map(move |node| (snapshot.name_of(node), snapshot.name_of(node) + state))
    };
    let (names, labels): (Vec<_>, Vec<_>) = of(|partition| &partition.missing, "")
        .chain(of(|partition| &partition.lacking, " (rebuilding)"))
        .chain(of(|partition| &partition.full, " (rejecting writes)"))
        .unzip();
    let list = if names.is_empty() { "none of the current replicas".to_owned() } else { abbreviate(&labels) };
    finding.with_evidence(format!("missing: {list}")).involving(names.iter().take(SHOWN_MAX))
}

fn few_numbers(partitions: &[PartitionId]) -> String {
    abbreviate(&partitions.iter().map(|partition| partition.0).collect::<Vec<_>>())
}

/// With R+W<=N, a read may miss the latest write even if all nodes are up.
fn overlap(snapshot: &ClusterSnapshot, findings: &mut Vec<Diagnosis>) {
    let of = |subject: String, quorum: Quorum, command: String| {
        let what = format!("{subject} has {quorum}: reads may miss the newest write");
        let sum = u32::from(quorum.r()) + u32::from(quorum.w());
        Diagnosis::new(Severity::Note, Check::NoOverlap, what, command)
            .with_evidence(format!("R+W={sum} does not exceed N={}", quorum.n()))
            .advise("if this is unintended, raise W or R; a higher quorum tolerates fewer failed replicas")
    };
    if !snapshot.quorum.overlaps() {
        let w = snapshot.quorum.n() + 1 - snapshot.quorum.r();
        findings.push(of("the cluster".to_owned(), snapshot.quorum, format!("cluster set --w {w}")));
    }
    for bucket in snapshot.buckets.iter().filter(|bucket| bucket.r.is_some() || bucket.w.is_some()) {
        let Ok(quorum) = snapshot.quorum.with(bucket.r, bucket.w) else { continue };
        if !quorum.overlaps() {
            let w = quorum.n() + 1 - quorum.r();
            let subject = format!("bucket {}", bucket.name);
            findings.push(of(subject, quorum, format!("bucket set {} --w {w}", bucket.name)));
        }
    }
}

#[cfg(test)]
mod tests {
    use dynamo_types::wire::status::Liveness;

    use super::*;
    use crate::findings::sample::{healthy, kill_node, none, only, report_mut, summary_of};

    #[test]
    fn no_quorum_is_critical_and_under_replication_a_warning() {
        let mut snapshot = healthy();
        kill_node(&mut snapshot, 3);
        assert_eq!(summary_of(&snapshot, "short-quorum"), (Severity::Warning, None, "health".into()));
        let under_replicated = only(&snapshot, "short-quorum");
        assert_eq!(under_replicated.what, "6 of 8 partitions are under-replicated (2 of 3 replicas up)");
        assert!(under_replicated.evidence.contains(&"missing: node-3".to_owned()), "{under_replicated:?}");
        assert!(none(&snapshot, "no-quorum"));
        kill_node(&mut snapshot, 4);
        let unavailable = only(&snapshot, "no-quorum");
        assert_eq!((unavailable.severity, unavailable.evidence.len()), (Severity::Critical, 3));
        assert!(unavailable.evidence[0].starts_with("reads fail in: "), "{unavailable:?}");
    }

    #[test]
    fn rebuilding_or_isolated_node_does_not_count_towards_quorum() {
        let mut snapshot = healthy();
        report_mut(&mut snapshot, 3).lacking = (0..8).map(PartitionId).collect();
        let under_replicated = only(&snapshot, "short-quorum");
        assert_eq!(under_replicated.evidence[1], "missing: node-3 (rebuilding)");
        kill_node(&mut snapshot, 4);
        let unavailable = only(&snapshot, "no-quorum");
        assert_eq!(unavailable.evidence[1], "writes fail in: none", "{unavailable:?}");
        report_mut(&mut snapshot, 3).lacking.clear();
        assert!(none(&snapshot, "no-quorum"));
        for observer in [1, 2] {
            let peers = &mut report_mut(&mut snapshot, observer).peers;
            peers.iter_mut().filter(|peer| peer.node.0 == 3).for_each(|peer| peer.liveness = Liveness::Down);
        }
        assert!(only(&snapshot, "no-quorum").evidence[2].contains("node-3"));
    }

    #[test]
    fn advises_freeing_space_when_all_disks_are_full() {
        let mut snapshot = healthy();
        for number in 1..=4 {
            report_mut(&mut snapshot, number).store.refuses_writes = Some("the disk is full".into());
        }
        let unavailable = only(&snapshot, "no-quorum");
        assert!(
            unavailable.advice.starts_with("free disk space") && !unavailable.advice.contains("replace"),
            "{unavailable:?}"
        );
        assert!(
            unavailable.evidence[2].starts_with("missing: node-1 (rejecting writes), node-2 "),
            "{unavailable:?}"
        );
        kill_node(&mut snapshot, 4);
        let both = only(&snapshot, "no-quorum").advice;
        assert!(both.starts_with("free disk space") && both.contains("node replace"), "{both}");
    }

    #[test]
    fn bucket_is_checked_with_its_own_quorums() {
        let mut snapshot = healthy();
        let mut whole = Bucket::plain("whole".parse().unwrap());
        whole.r = Some(3);
        whole.w = Some(1);
        whole.strict = Some(true);
        snapshot.buckets.push(whole);
        assert!(none(&snapshot, "no-quorum"));
        kill_node(&mut snapshot, 3);
        let unavailable = only(&snapshot, "no-quorum");
        assert_eq!(
            unavailable.what,
            "6 of 8 partitions have no quorum for bucket whole (N=3 R=3 W=1, strict): reads fail, writes succeed"
        );
        assert_eq!(unavailable.command, "health --bucket whole");
        assert_eq!(unavailable.evidence[1], "writes fail in: none");
        snapshot.buckets[1].r = Some(2);
        snapshot.buckets[1].w = Some(2);
        let under_replicated = only(&snapshot, "short-quorum");
        assert_eq!(
            under_replicated.evidence,
            [
                "6 partitions would lose quorum if another replica failed",
                "for bucket whole (N=3 R=2 W=2, strict): 6 partitions would lose quorum if another replica failed",
                "missing: node-3"
            ]
        );
        assert!(none(&snapshot, "no-quorum"));
    }

    #[test]
    fn non_overlapping_quorums_are_a_note() {
        let mut snapshot = healthy();
        snapshot.buckets[0].r = Some(1);
        let finding = only(&snapshot, "no-overlap");
        assert_eq!(
            (finding.severity, finding.command.as_str()),
            (Severity::Note, "bucket set default --w 3")
        );
        snapshot.buckets[0].r = None;
        snapshot.quorum = Quorum::new(3, 1, 1).unwrap();
        let finding = only(&snapshot, "no-overlap");
        assert_eq!(finding.command, "cluster set --w 3");
        assert_eq!(finding.evidence, ["R+W=2 does not exceed N=3"]);
    }
}

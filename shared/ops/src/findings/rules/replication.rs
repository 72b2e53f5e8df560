//! Findings about a replication factor that is too low, or that differs between partitions.

use crate::findings::{Check, ClusterSnapshot, Diagnosis, Severity};
use crate::format::count;

/// The lowest replication factor at which a majority survives the loss of a replica.
const RECOMMENDED: u64 = 3;

pub(super) fn run_checks(snapshot: &ClusterSnapshot, findings: &mut Vec<Diagnosis>) {
    findings.extend(mixed(snapshot));
    findings.extend(too_few_members(snapshot).or_else(|| too_low(snapshot)));
}

fn too_few_members(snapshot: &ClusterSnapshot) -> Option<Diagnosis> {
    let n = snapshot.quorum.n();
    let members = snapshot.nodes.len();
    // A single node is deliberate, as below.
    if members >= usize::from(n) || members <= 1 {
        return None;
    }
    let what = format!("the replication factor is {n}, but there are only {members} members");
    Some(
        Diagnosis::new(Severity::Warning, Check::ReplicationFactor, what, "node list")
            .with_evidence(format!("each key has {members} replicas instead of {n}"))
            .advise("start more nodes, which then show as waiting, and join them"),
    )
}

fn mixed(snapshot: &ClusterSnapshot) -> Option<Diagnosis> {
    if snapshot.operation.is_some() {
        return None;
    }
    let report = snapshot.replication.as_ref()?;
    let n = report.quorum.n();
    let others = report.partitions.iter().filter(|(quorum, _)| quorum.n() != n);
    let others: u32 = others.map(|(_, partitions)| partitions).sum();
    // The report and the ring arrive separately. As an operation ends, one of them is out of date.
    let quorums = snapshot.quorums();
    if others == 0 || snapshot.ring.iter().all(|partition| quorums.of(&partition.owners) == snapshot.quorum) {
        return None;
    }
    let what = format!(
        "the replication factor is mixed: {others} of {} partitions do not have N={n}",
        snapshot.ring.len()
    );
    let lines = report
        .partitions
        .iter()
        .map(|(quorum, partitions)| format!("{quorum}: {}", count((*partitions).into(), "partition")));
    Some(Diagnosis::new(Severity::Warning, Check::MixedReplication, what, "plan show").with_all_evidence(lines).advise(
        "a change was cancelled while a node was down; once all nodes are up, `plan show` and `plan commit` restore N",
    ))
}

fn too_low(snapshot: &ClusterSnapshot) -> Option<Diagnosis> {
    let n = u64::from(snapshot.quorum.n());
    let nodes = snapshot.nodes.len() as u64;
    let least = snapshot.criteria.replicas_least;
    let running = snapshot.operation.as_ref().zip(snapshot.replication.as_ref());
    let running = running.and_then(|(operation, report)| report.operations.get(&operation.id));
    // Other sites hold further copies, and N cannot change while they exist.
    if running.is_some_and(|change| change.to > change.from) || snapshot.sites().are_several() {
        return None;
    }
    let (severity, effect) = if n < least {
        // A single node is deliberate, and must not fail scripts that check the exit status.
        let severity = if nodes == 1 { Severity::Note } else { Severity::Warning };
        (severity, format!("losing {} loses data", count(n, "disk")))
    } else if n < RECOMMENDED && nodes >= RECOMMENDED && least > 1 {
        (Severity::Note, "conditional writes fail while a replica is down".to_owned())
    } else {
        return None;
    };
    let wanted = RECOMMENDED.max(least);
    let (command, advice) = if nodes >= wanted {
        (
            format!("cluster set --replicas {wanted}"),
            "stage a higher replication factor, then run `plan show` and `plan commit`; if this is intended, lower the threshold replicas-least",
        )
    } else {
        (
            "node list".to_owned(),
            "add nodes with `node join`, then raise it with `cluster set --replicas 3` and `plan commit`; if this is intended, lower the threshold replicas-least",
        )
    };
    let finding = Diagnosis::new(
        severity,
        Check::ReplicationFactor,
        format!("the replication factor is {n}: {effect}"),
        command,
    );
    Some(
        finding
            .with_evidence(format!(
                "each key is on {n} of {}; adding nodes alone adds no copies",
                count(nodes, "node")
            ))
            .advise(advice),
    )
}

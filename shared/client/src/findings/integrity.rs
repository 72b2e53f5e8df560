//! Findings about missing store files, corruption and data loss.

use shared::wire::node::StoreIntegrity;
use shared::wire::vitals::EpisodeKind;

use super::{Check, Details, Diagnosis, Facts, NodeFacts, SelfReport, Severity, abbreviate, count, time};

fn integrity<'a>(details: &Details<'a>, node: &NodeFacts) -> Option<&'a StoreIntegrity> {
    details.nodes.iter().find(|(other, _)| other.node == node.node).map(|&(_, report)| &report.integrity)
}

pub(super) fn missing_files(
    details: &Details<'_>,
    node: &NodeFacts,
    report: &SelfReport,
) -> Option<Diagnosis> {
    let (name, path) = (&node.name, integrity(details, node)?.missing_path.as_ref()?);
    let what = format!("{name} has lost its data files and is read-only: back up before restarting it");
    let finding = Diagnosis::new(Severity::Critical, Check::Refuses, what, "backup create backups")
        .of(name)
        .since(report.began_ms(EpisodeKind::RefusedWrites))
        .with_evidence(format!("{path} was removed or replaced while the node was running"));
    Some(finding.advise(
        "take a backup now, because deleted files are readable only until the node stops; then move the \
         files back if they still exist, and restart one node at a time, letting each copy its records",
    ))
}

pub(super) fn corruption(details: &Details<'_>, node: &NodeFacts, report: &SelfReport) -> Option<Diagnosis> {
    let (name, total) = (&node.name, report.damaged_records);
    if total == 0 {
        return None;
    }
    let last = integrity(details, node).and_then(|integrity| integrity.last_corruption.as_ref());
    let found = match last {
        Some(_) => format!("corrupt data {}", count(total, "time")),
        None => count(total, "corrupt record"),
    };
    let what = format!("{name} has found {found} since it started");
    let command = format!("repair verify --node {name} --wait");
    let finding = Diagnosis::new(Severity::Warning, Check::DamagedRecords, what, command)
        .of(name)
        .with_evidence(format!("it started {} ago", time(report.uptime_ms)))
        .with_all_evidence(last.cloned());
    Some(finding.advise(
        "check the disk; verification reads all records and restores corrupt ones from other replicas; the \
         count resets on restart",
    ))
}

pub(super) fn losses(facts: &Facts, details: &Details<'_>, findings: &mut Vec<Diagnosis>) {
    for (node, report) in &details.nodes {
        let (name, Some(loss)) = (&node.name, &report.integrity.loss) else { continue };
        let what = format!("{name} may have lost data permanently: no intact replica was left");
        let evidence = match loss.at_ms {
            Some(at_ms) => format!(
                "detected at {} in {}: {}",
                facts.viewpoint.clock_time(at_ms, facts.now_ms),
                count(loss.partitions.len() as u64, "partition"),
                abbreviate(&loss.partitions)
            ),
            None => "its record of the time and the partitions is corrupt".to_owned(),
        };
        let command = format!("repair verify --node {name} --acknowledge-loss --wait");
        let finding = Diagnosis::new(Severity::Critical, Check::DataLoss, what, command);
        findings.push(finding.of(name).since(loss.at_ms).with_evidence(evidence).advise(
            "keys may be missing or outdated; first restore a backup from before the loss with `restore \
             --deleted`, then acknowledge the loss",
        ));
    }
}

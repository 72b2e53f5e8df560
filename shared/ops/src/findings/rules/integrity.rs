//! Findings about missing store files, corruption and data loss.

use dynamo_types::wire::observed::vitals::EpisodeKind;
use dynamo_types::wire::risk::AcceptedRisk;

use crate::findings::{Check, ClusterSnapshot, Diagnosis, Member, Observed, Severity, loss_risk};
use crate::format::{abbreviate, count, time};

pub(super) fn missing_files(node: &Member, report: &Observed) -> Option<Diagnosis> {
    let name = &node.name;
    let path = node.measured()?.integrity.missing_path.as_ref()?;
    let what = format!("{name} has lost its data files and is read-only: back up before restarting it");
    let finding = Diagnosis::new(Severity::Critical, Check::Refuses, what, "backup create backups")
        .of(name)
        .since(report.began_ms(EpisodeKind::RefusedWrites))
        .with_evidence(format!("{path} was removed or replaced while the node was running"));
    Some(finding.advise(
        "take a backup now, because deleted files are readable only until the node stops; then move the \
         files back if they still exist, or else rename the data directory, and restart one node at a time, \
         letting each copy its records",
    ))
}

pub(super) fn corruption(node: &Member, report: &Observed) -> Option<Diagnosis> {
    let name = &node.name;
    let total = report.counters.damaged_records;
    if total == 0 {
        return None;
    }
    let last = node.measured().and_then(|report| report.integrity.last_corruption.as_ref());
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

fn forced_commit(
    snapshot: &ClusterSnapshot,
    AcceptedRisk { operation, at_ms, risk }: &AcceptedRisk,
) -> Diagnosis {
    let time = |at_ms| snapshot.viewpoint.clock_time(at_ms, snapshot.now_ms);
    let what = format!("writes that only {} acknowledged may be lost", abbreviate(&risk.holders));
    Diagnosis::new(Severity::Critical, Check::DataLoss, what, "repair verify --acknowledge-loss --wait")
        .since(Some(*at_ms))
        .with_all_evidence(loss_risk::describe(risk, time))
        .with_evidence(format!("operation {operation} was forced at {}", time(*at_ms)))
        .advise(
            "first repeat the writes of that period or restore them from a backup, then acknowledge the loss",
        )
}

pub(super) fn losses(snapshot: &ClusterSnapshot, findings: &mut Vec<Diagnosis>) {
    findings.extend(snapshot.accepted_risks.iter().map(|accepted| forced_commit(snapshot, accepted)));
    for (node, report) in snapshot.measured() {
        let (name, Some(loss)) = (&node.name, &report.integrity.loss) else { continue };
        let what = format!("{name} may have lost data permanently: no intact replica was left");
        let evidence = match loss.at_ms {
            Some(at_ms) => format!(
                "detected at {} in {}: {}",
                snapshot.viewpoint.clock_time(at_ms, snapshot.now_ms),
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

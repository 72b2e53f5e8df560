//! Findings about ring changes, transfers and repairs.

use dynamo_types::wire::operation::{Operation, OperationState, TransferStage};
use dynamo_types::wire::plan::Change;
use dynamo_types::wire::repair::TaskKind;

use crate::findings::{Check, ClusterSnapshot, Diagnosis, Risk, Severity};
use crate::format::{abbreviate, count};

/// An operation that advanced this recently is not stalled, even if a node is down.
const STEP_MS: u64 = 3_000;

pub(super) fn run_checks(snapshot: &ClusterSnapshot, findings: &mut Vec<Diagnosis>) {
    operation(snapshot, findings);
    if !is_moving(snapshot) {
        transfers(snapshot, findings);
    }
    let replicas = snapshot.replication.as_ref().and_then(|report| report.staged.as_ref());
    let mut staged = changes(replicas.map(|staged| (snapshot.quorum.n(), staged.replicas)), &snapshot.staged);
    let reassignments = snapshot.replication.iter().flat_map(|report| &report.reassignments);
    staged.extend(reassignments.map(|staged| staged.change.to_string()));
    if !staged.is_empty() {
        let what = format!("staged: {}", abbreviate(&staged));
        findings.push(
            Diagnosis::new(Severity::Note, Check::Staged, what, "plan show")
                .with_evidence("no data moves until `plan commit`"),
        );
    }
    repairs(snapshot, findings);
}

/// A change of the replication factor, if any, followed by the changes of members.
fn changes(replicas: Option<(u8, u8)>, members: &[Change]) -> Vec<String> {
    let replicas = replicas.map(|(from, to)| format!("replication factor {from} to {to}"));
    replicas.into_iter().chain(members.iter().map(ToString::to_string)).collect()
}

fn operation(snapshot: &ClusterSnapshot, findings: &mut Vec<Diagnosis>) {
    let Some(operation) = snapshot.operation.as_ref().filter(|operation| !operation.state.is_over()) else {
        return;
    };
    if snapshot.is_paused {
        let what = format!("transfers are paused, blocking operation {}", operation.id);
        findings.push(
            Diagnosis::new(Severity::Warning, Check::Paused, what, "transfer resume")
                .with_evidence(done(operation))
                .with_fix(Risk::Reversible("data starts moving again; undo with `transfer pause`")),
        );
    } else if let Some(why) = operation.stalled.as_ref()
        && !is_moving(snapshot)
    {
        let what = format!("operation {} is stalled", operation.id);
        findings.push(
            Diagnosis::new(Severity::Warning, Check::Stalled, what, format!("op show {}", operation.id))
                .with_evidence(why)
                .involving(
                    snapshot
                        .nodes
                        .iter()
                        .filter(|node| snapshot.stalled_on.contains(&node.node))
                        .map(|node| &node.name),
                )
                .since(stepped_ms(snapshot))
                .with_evidence(done(operation)),
        );
    } else {
        let id = operation.id;
        let permille = operation.progress_permille().unwrap_or(0);
        let state =
            if operation.state == OperationState::Cancelling { "is being cancelled" } else { "is running" };
        let replicas = snapshot.replication.as_ref().and_then(|report| report.operations.get(&id));
        let parts = changes(replicas.map(|change| (change.from, change.to)), &operation.changes);
        let kind = if parts.is_empty() { "rebalancing".to_owned() } else { abbreviate(&parts) };
        let what = format!("operation {id} {state}: {kind}, {}.{}%", permille / 10, permille % 10);
        let finding = Diagnosis::new(Severity::Note, Check::Operation, what, format!("op wait {id}"));
        findings.push(finding.since(Some(operation.started_ms)).with_evidence(done(operation)));
    }
}

/// The time of the operation's last step. Each step creates a metadata version.
fn stepped_ms(snapshot: &ClusterSnapshot) -> Option<u64> {
    snapshot.responding().filter_map(|(_, report)| Some(report.vitals.as_ref()?.adopted_ms)).max()
}

fn is_moving(snapshot: &ClusterSnapshot) -> bool {
    // A node that has just recovered gets the same grace period.
    let returns = snapshot
        .responding()
        .flat_map(|(_, report)| report.episodes())
        .filter_map(|episode| episode.until_ms);
    returns.chain(stepped_ms(snapshot)).any(|at_ms| snapshot.now_ms.saturating_sub(at_ms) < STEP_MS)
        || snapshot.responding().any(|(_, report)| report.recent.sum.counters.transferred_records > 0)
}

fn done(operation: &Operation) -> String {
    let done = if operation.state == OperationState::Cancelling { "back in place" } else { "handed off" };
    format!("{} of {} partitions {done}", operation.partitions_done(), operation.partitions)
}

fn transfers(snapshot: &ClusterSnapshot, findings: &mut Vec<Diagnosis>) {
    let stalled =
        snapshot.responding().flat_map(|(node, report)| report.transfers.iter().map(move |one| (node, one)));
    let stalled: Vec<_> = stalled
        .filter_map(|(node, transfer)| match &transfer.stage {
            TransferStage::Stalled { reason } => Some((node, transfer, reason)),
            _ => None,
        })
        .collect();
    let Some((_, _, reason)) = stalled.first() else { return };
    let places: Vec<String> = stalled
        .iter()
        .map(|(node, transfer, _)| format!("partition {} on {}", transfer.partition.0, node.name))
        .collect();
    let what = format!("{} stalled", count(stalled.len() as u64, "transfer"));
    findings.push(
        Diagnosis::new(Severity::Warning, Check::StalledTransfer, what, "transfer list")
            .with_evidence(abbreviate(&places))
            .with_evidence(reason.as_str()),
    );
}

fn repairs(snapshot: &ClusterSnapshot, findings: &mut Vec<Diagnosis>) {
    for (node, report) in snapshot.responding() {
        let tasks = report.repair.iter().flat_map(|repair| &repair.tasks);
        for task in tasks.filter(|task| task.ended_ms.is_none()) {
            let Some(why) = &task.stalled else { continue };
            let kind = match task.kind {
                TaskKind::Repair => "repair",
                TaskKind::Verify => "verification",
            };
            let what = format!("the {kind} on {} is stalled", node.name);
            findings.push(
                Diagnosis::new(Severity::Warning, Check::StalledRepair, what, "repair status")
                    .of(&node.name)
                    .with_evidence(why)
                    .with_evidence(format!("{} of {} done", task.done, task.total)),
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use dynamo_types::id::{NodeId, OperationId};
    use dynamo_types::token::PartitionId;
    use dynamo_types::wire::operation::{Operation, OperationState, Transfer};
    use dynamo_types::wire::repair::{RepairStatus, Scope, Task};

    use super::*;
    use crate::findings::sample::{healthy, none, only, operation, report_mut, summary_of};

    #[test]
    fn reports_stalled_or_paused_operation() {
        let mut snapshot = healthy();
        snapshot.operation = Some(operation());
        assert!(none(&snapshot, "stalled"));
        snapshot.operation = Some(Operation { stalled: Some("node-3 is down".into()), ..operation() });
        let stalled = only(&snapshot, "stalled");
        assert_eq!(stalled.command, "op show 0000000000000001");
        assert_eq!(stalled.evidence, ["node-3 is down", "2 of 8 partitions handed off"]);
        snapshot.is_paused = true;
        assert_eq!(summary_of(&snapshot, "paused").2, "transfer resume");
        assert!(none(&snapshot, "stalled"), "that it is paused says why");
        snapshot.operation.as_mut().unwrap().state = OperationState::Done;
        assert!(none(&snapshot, "paused") && none(&snapshot, "stalled"));
    }

    #[test]
    fn reports_stalled_transfers_and_repairs() {
        let mut snapshot = healthy();
        report_mut(&mut snapshot, 2).transfers = vec![Transfer {
            partition: PartitionId(3),
            operation: OperationId(1),
            source: Some(NodeId(1)),
            target: NodeId(2),
            stage: TransferStage::Stalled { reason: "node-1 does not answer".into() },
            records: 0,
            bytes: 0,
            bytes_expected: 0,
            stage_ms: 60_000,
        }];
        let task = Task {
            kind: TaskKind::Repair,
            scope: Scope::default(),
            started_ms: 0,
            ended_ms: None,
            total: 8,
            done: 2,
            records: 0,
            bytes: 0,
            damaged: 0,
            refilled: 0,
            leaves_mended: 0,
            stalled: Some("node-4 is down".into()),
        };
        report_mut(&mut snapshot, 3).repair =
            Some(RepairStatus { tasks: vec![task], ..RepairStatus::default() });
        let transfer = only(&snapshot, "stalled-transfer");
        assert_eq!(transfer.evidence, ["partition 3 on node-2", "node-1 does not answer"]);
        let repair = only(&snapshot, "stalled-repair");
        assert_eq!((repair.node.as_deref(), repair.command.as_str()), (Some("node-3"), "repair status"));
    }
}

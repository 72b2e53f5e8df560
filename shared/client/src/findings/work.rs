//! Findings about ring changes, transfers and repairs.

use shared::wire::operation::{Operation, OperationState, TransferStage};
use shared::wire::plan::Change;
use shared::wire::repair::TaskKind;

use super::facts::Facts;
use super::{Check, Details, Diagnosis, Risk, Severity, abbreviate, count};

/// An operation that advanced this recently is not stalled, even if a node is down.
const STEP_MS: u64 = 3_000;

pub(super) fn run_checks(facts: &Facts, details: &Details<'_>, findings: &mut Vec<Diagnosis>) {
    operation(facts, details, findings);
    if !is_moving(facts) {
        transfers(facts, findings);
    }
    let replicas = details.replication.and_then(|report| report.staged.as_ref());
    let staged = changes(replicas.map(|staged| (facts.quorum.n(), staged.replicas)), &facts.staged);
    if !staged.is_empty() {
        let what = format!("staged: {}", abbreviate(&staged));
        findings.push(
            Diagnosis::new(Severity::Note, Check::Staged, what, "plan show")
                .with_evidence("no data moves until `plan commit`"),
        );
    }
    repairs(facts, findings);
}

/// A change of the replication factor, if any, followed by the changes of members.
fn changes(replicas: Option<(u8, u8)>, members: &[Change]) -> Vec<String> {
    let replicas = replicas.map(|(from, to)| format!("replication factor {from} to {to}"));
    replicas.into_iter().chain(members.iter().map(ToString::to_string)).collect()
}

fn operation(facts: &Facts, details: &Details<'_>, findings: &mut Vec<Diagnosis>) {
    let Some(operation) = facts.operation.as_ref().filter(|operation| !operation.state.is_over()) else {
        return;
    };
    if facts.is_paused {
        let what = format!("transfers are paused, blocking operation {}", operation.id);
        findings.push(
            Diagnosis::new(Severity::Warning, Check::Paused, what, "transfer resume")
                .with_evidence(done(operation))
                .with_fix(Risk::Reversible("data starts moving again; undo with `transfer pause`")),
        );
    } else if let Some(why) = operation.stalled.as_ref().filter(|_| !is_moving(facts)) {
        findings.push(
            Diagnosis::new(
                Severity::Warning,
                Check::Stalled,
                format!("operation {} is stalled", operation.id),
                format!("op show {}", operation.id),
            )
            .with_evidence(why)
            .since(stepped_ms(facts))
            .with_evidence(done(operation)),
        );
    } else {
        let (id, permille) = (operation.id, operation.done_permille().unwrap_or(0));
        let state =
            if operation.state == OperationState::Cancelling { "is being cancelled" } else { "is running" };
        let replicas = details.replication.and_then(|report| report.operations.get(&id));
        let mut parts = changes(replicas.map(|change| (change.from, change.to)), &operation.changes);
        if !parts.is_empty() {
            parts = vec![abbreviate(&parts)];
        }
        parts.push(format!("{}.{}%", permille / 10, permille % 10));
        let what = format!("operation {id} {state}: {}", parts.join(", "));
        let finding = Diagnosis::new(Severity::Note, Check::Operation, what, format!("op wait {id}"));
        findings.push(finding.since(Some(operation.started_ms)).with_evidence(done(operation)));
    }
}

/// The time of the operation's last step. Each step creates a metadata version.
fn stepped_ms(facts: &Facts) -> Option<u64> {
    facts.told().filter_map(|(_, report)| Some(report.vitals.as_ref()?.adopted_ms)).max()
}

fn is_moving(facts: &Facts) -> bool {
    // A node that has just recovered gets the same grace period.
    let returns =
        facts.told().flat_map(|(_, report)| report.episodes()).filter_map(|episode| episode.until_ms);
    returns.chain(stepped_ms(facts)).any(|at_ms| facts.now_ms.saturating_sub(at_ms) < STEP_MS)
        || facts.told().any(|(_, report)| report.recent.sum.counters.transferred_records > 0)
}

fn done(operation: &Operation) -> String {
    format!("{} of {} partitions handed off", operation.handed_over + operation.settled, operation.partitions)
}

fn transfers(facts: &Facts, findings: &mut Vec<Diagnosis>) {
    let stalled = facts.told().flat_map(|(node, report)| report.transfers.iter().map(move |one| (node, one)));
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
    findings.push(
        Diagnosis::new(
            Severity::Warning,
            Check::StalledTransfer,
            format!("{} stalled", count(stalled.len() as u64, "transfer")),
            "transfer list",
        )
        .with_evidence(abbreviate(&places))
        .with_evidence(reason.as_str()),
    );
}

fn repairs(facts: &Facts, findings: &mut Vec<Diagnosis>) {
    for (node, report) in facts.told() {
        let tasks = report.repair.iter().flat_map(|repair| &repair.tasks);
        for task in tasks.filter(|task| task.ended_ms.is_none()) {
            let Some(why) = &task.stalled else { continue };
            let what = match task.kind {
                TaskKind::Repair => "repair",
                TaskKind::Verify => "verification",
            };
            findings.push(
                Diagnosis::new(
                    Severity::Warning,
                    Check::StalledRepair,
                    format!("the {what} on {} is stalled", node.name),
                    "repair status",
                )
                .of(&node.name)
                .with_evidence(why)
                .with_evidence(format!("{} of {} done", task.done, task.total)),
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use shared::id::{NodeId, OperationId};
    use shared::token::PartitionId;
    use shared::wire::operation::{Operation, OperationState, Transfer};
    use shared::wire::repair::{RepairStatus, Scope, Task};

    use super::super::sample::{facts, none, only, operation, report_mut, summary_of};
    use super::*;

    #[test]
    fn reports_stalled_or_paused_operation() {
        let mut facts = facts();
        facts.operation = Some(operation());
        assert!(none(&facts, "stalled"));
        facts.operation = Some(Operation { stalled: Some("node-3 is down".into()), ..operation() });
        let stalled = only(&facts, "stalled");
        assert_eq!(stalled.command, "op show 0000000000000001");
        assert_eq!(stalled.evidence, ["node-3 is down", "2 of 8 partitions handed off"]);
        facts.is_paused = true;
        assert_eq!(summary_of(&facts, "paused").2, "transfer resume");
        assert!(none(&facts, "stalled"), "that it is paused says why");
        facts.operation.as_mut().unwrap().state = OperationState::Done;
        assert!(none(&facts, "paused") && none(&facts, "stalled"));
    }

    #[test]
    fn reports_stalled_transfers_and_repairs() {
        let mut facts = facts();
        report_mut(&mut facts, 2).transfers = vec![Transfer {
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
        report_mut(&mut facts, 3).repair =
            Some(RepairStatus { tasks: vec![task], ..RepairStatus::default() });
        let transfer = only(&facts, "stalled-transfer");
        assert_eq!(transfer.evidence, ["partition 3 on node-2", "node-1 does not answer"]);
        let repair = only(&facts, "stalled-repair");
        assert_eq!((repair.node.as_deref(), repair.command.as_str()), (Some("node-3"), "repair status"));
    }
}

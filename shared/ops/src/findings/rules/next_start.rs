//! Findings about a node's next start: whether it would fail, and which settings it would change.

use dynamo_types::id::Name;
use dynamo_types::wire::node::NodeReport;
use dynamo_types::wire::observed::checkup::StartCheck;

use super::logs::failing;
use crate::findings::checkup::Checkup;
use crate::findings::{Check, ClusterSnapshot, Diagnosis, Severity};
use crate::format::abbreviate;

const ADVICE: &str = "fix the cause before the node restarts, or it will not start";

pub(super) fn run_checks(snapshot: &ClusterSnapshot, checkup: &Checkup, findings: &mut Vec<Diagnosis>) {
    for (node, report) in snapshot.responding() {
        let name = &node.name;
        let fatal = || report.failing.iter().filter(|operation| operation.prevents_start);
        findings.extend(fatal().map(|operation| failing(snapshot, name, report, operation).advise(ADVICE)));
        findings.extend(last_reload(name, report));
        let Some(check) = checkup.starts.get(&node.node) else { continue };
        let mut known = fatal().map(|operation| &operation.error).chain(&report.reload_error);
        if known.any(|error| check.error.as_ref() == Some(error)) {
            continue;
        }
        let modified = check
            .modified_ms
            .filter(|at_ms| *at_ms > report.wall_ms.saturating_sub(report.uptime_ms))
            .map(|at_ms| snapshot.clock_time(snapshot.local_ms(report, at_ms)))
            .map(|time| format!("its configuration file was modified at {time}"));
        findings
            .extend(current_files(name, check).map(|finding| finding.of(name).with_all_evidence(modified)));
    }
}

fn current_files(name: &Name, check: &StartCheck) -> Option<Diagnosis> {
    let command = format!("node config {name}");
    if let Some(error) = &check.error {
        let finding = Diagnosis::new(
            Severity::Warning,
            Check::Failing,
            format!("{name} would not start again"),
            command,
        );
        return Some(finding.with_evidence(error).with_all_evidence(check.hint.clone()).advise(ADVICE));
    }
    // Editing the files is the first step of a routine change, but this edit leaves the data behind.
    let (severity, advice) = if check.edited.iter().any(|setting| setting == "data_dir") {
        (
            Severity::Warning,
            "undo the edit, or move the data while the node is stopped; otherwise it starts without its data",
        )
    } else {
        (Severity::Note, "reload or restart the node, or undo the edit")
    };
    (!check.edited.is_empty()).then(|| {
        let what = format!("a restart of {name} would change {}", abbreviate(&check.edited));
        Diagnosis::new(severity, Check::PendingRestart, what, command)
            .with_evidence("the node has not read the new values")
            .advise(advice)
    })
}

fn last_reload(name: &Name, report: &NodeReport) -> Option<Diagnosis> {
    let finding =
        |what, command| Diagnosis::new(Severity::Warning, Check::PendingRestart, what, command).of(name);
    if let Some(error) = &report.reload_error {
        let finding =
            finding(format!("{name} failed to reload its configuration"), format!("node reload {name}"));
        return Some(
            finding
                .with_evidence(error)
                .advise("correct the file on the node and reload it; until then, a restart may fail too"),
        );
    }
    (!report.pending_restart.is_empty()).then(|| {
        finding(
            format!("{name} needs a restart to apply {}", abbreviate(&report.pending_restart)),
            format!("node config {name}"),
        )
        .with_evidence("the last reload found changes that cannot be applied live")
        .advise("drain and restart it, or undo the change and reload")
    })
}

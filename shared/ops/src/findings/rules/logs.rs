//! Findings about trouble that has no rule of its own: failing operations, and log messages that keep repeating.

use dynamo_types::id::Name;
use dynamo_types::wire::node::{FailingOperation, NodeReport};
use dynamo_types::wire::observed::checkup::RepeatedWarning;

use crate::findings::checkup::Checkup;
use crate::findings::{Check, ClusterSnapshot, Diagnosis, Severity};
use crate::format::{count, time};

pub(super) fn run_checks(snapshot: &ClusterSnapshot, checkup: &Checkup, findings: &mut Vec<Diagnosis>) {
    let is_current = |warning: &&RepeatedWarning| {
        warning.quiet_ms < snapshot.criteria.errors_quiet_ms.max(warning.interval_ms.saturating_mul(2))
    };
    for (node, report) in snapshot.responding() {
        for operation in report.failing.iter().filter(|operation| !operation.prevents_start) {
            // Errors of the operating system name no path.
            let dir =
                node.background.machine.iter().map(|it| format!("its data directory is {}", it.data_dir));
            let advice = "fix the cause; this clears when the node's next attempt succeeds";
            findings
                .push(failing(snapshot, &node.name, report, operation).with_all_evidence(dir).advise(advice));
        }
        let warnings = checkup.warnings.get(&node.node).into_iter().flatten().filter(is_current);
        findings.extend(warnings.map(|warning| repeated(snapshot, &node.name, report, warning)));
    }
}

pub(super) fn failing(
    snapshot: &ClusterSnapshot,
    name: &Name,
    report: &NodeReport,
    failing: &FailingOperation,
) -> Diagnosis {
    let what = format!("{name} cannot {}", failing.operation);
    let since_ms = Some(snapshot.local_ms(report, failing.since_ms));
    Diagnosis::new(Severity::Warning, Check::Failing, what, format!("node show {name}"))
        .of(name)
        .since(since_ms)
        .with_evidence(&failing.error)
        .with_evidence(format!("{} failed{}", count(failing.attempts, "attempt"), snapshot.since(since_ms)))
}

fn repeated(
    snapshot: &ClusterSnapshot,
    name: &Name,
    report: &NodeReport,
    warning: &RepeatedWarning,
) -> Diagnosis {
    let RepeatedWarning { message, fields, .. } = warning;
    let (severity, command, advice) = if warning.is_external {
        (
            Severity::Note,
            format!("audit list --node {name}"),
            "if the sender is yours, correct its certificate or addresses, or stop it; otherwise block it in the firewall",
        )
    } else {
        (
            Severity::Warning,
            format!("node show {name}"),
            "fix the cause that the message names; this clears when it stops",
        )
    };
    let since_ms = Some(snapshot.local_ms(report, warning.first_ms));
    let times = count(warning.count, if warning.is_error { "error" } else { "warning" });
    let words: Vec<&str> =
        [message, fields].into_iter().flat_map(|text| text.split([' ', ',', ':', ';', '=', '"'])).collect();
    let named = snapshot.nodes.iter().filter(|node| {
        words.contains(&node.name.as_str()) || words.contains(&node.node.to_string().as_str())
    });
    Diagnosis::new(severity, Check::RepeatedWarning, format!("{name} keeps logging: {message}"), command)
        .of(name)
        .since(since_ms)
        .involving(named.map(|node| &node.name))
        .with_all_evidence((!fields.is_empty()).then(|| fields.clone()))
        .with_evidence(format!(
            "{times}{}, the last {} ago",
            snapshot.since(since_ms),
            time(warning.quiet_ms)
        ))
        .advise(advice)
}

#[cfg(test)]
mod tests {
    use dynamo_types::id::NodeId;

    use super::*;
    use crate::findings::sample::{NOON_MS, healthy, kill_node};

    #[test]
    fn a_repeated_warning_is_a_cause_until_it_stops_or_is_explained() {
        let find = |snapshot: &ClusterSnapshot, quiet_ms, is_external| {
            let message = "no vote from node-3: \x1b[2J".into();
            let first_ms = NOON_MS - 60_000;
            let warning = RepeatedWarning {
                message,
                is_external,
                count: 7,
                first_ms,
                quiet_ms,
                ..RepeatedWarning::default()
            };
            let checkup = Checkup { warnings: [(NodeId(1), vec![warning])].into(), ..Checkup::default() };
            snapshot
                .diagnose_with(&checkup)
                .into_iter()
                .find(|finding| finding.code == Check::RepeatedWarning)
        };
        let mut snapshot = healthy();
        let found = find(&snapshot, 2_000, false).unwrap();
        assert_eq!(found.what, r"node-1 keeps logging: no vote from node-3: \u{1b}[2J");
        assert_eq!(found.evidence, ["7 warnings since 11:59:00, the last 2s ago"]);
        assert_eq!((found.severity, found.is_symptom), (Severity::Warning, false));
        assert_eq!(find(&snapshot, 0, true).unwrap().severity, Severity::Note);
        assert_eq!(find(&snapshot, 40_000, false), None);
        kill_node(&mut snapshot, 3);
        assert!(find(&snapshot, 0, false).unwrap().is_symptom);
    }
}

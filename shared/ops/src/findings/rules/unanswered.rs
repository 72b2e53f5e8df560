//! Findings about checks that got no answer, and so must not count as passed.

use crate::findings::checkup::Checkup;
use crate::findings::{Check, ClusterSnapshot, Diagnosis, Severity};

pub(super) fn run_checks(snapshot: &ClusterSnapshot, checkup: &Checkup, findings: &mut Vec<Diagnosis>) {
    for (node, _) in snapshot.responding() {
        let checks: Vec<_> = checkup.unanswered.iter().filter(|check| check.node == node.node).collect();
        if checks.is_empty() {
            continue;
        }
        let (severity, advice) = if checks.iter().any(|check| check.has_stopped) {
            (Severity::Note, "it stopped responding or restarted meanwhile; run this command again")
        } else {
            (
                Severity::Warning,
                "check the node's log, its disk and its DNS server; if it is only slow, raise --timeout",
            )
        };
        let name = &node.name;
        let subjects: Vec<_> = checks.iter().map(|check| check.subject).collect();
        let what = format!("{name} did not answer the check of {}", subjects.join(", "));
        let errors = checks.iter().map(|check| format!("{}: {}", check.subject, check.error));
        let finding = Diagnosis::new(severity, Check::Failing, what, format!("node show {name}"));
        findings.push(finding.of(name).with_all_evidence(errors).advise(advice));
    }
}

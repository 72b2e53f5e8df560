//! Findings about the resources that hosts give their nodes.

use crate::findings::checkup::Checkup;
use crate::findings::{Check, ClusterSnapshot, Diagnosis, Severity};

pub(super) fn run_checks(snapshot: &ClusterSnapshot, checkup: &Checkup, findings: &mut Vec<Diagnosis>) {
    for (node, _) in snapshot.responding() {
        let name = &node.name;
        for problem in checkup.starts.get(&node.node).into_iter().flat_map(|check| &check.host) {
            let severity = if problem.is_harmful { Severity::Warning } else { Severity::Note };
            let what = format!("{name} {}", problem.what);
            let command = format!("node show {name}");
            findings.push(
                Diagnosis::new(severity, Check::HostResources, what, command)
                    .of(name)
                    .with_evidence(&problem.detail),
            );
        }
    }
}

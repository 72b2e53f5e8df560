//! Findings that nodes report themselves: failing operations, and what they serve.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use shared::id::Name;

use crate::findings::format::{abbreviate, count};
use crate::findings::{Check, ClusterSnapshot, Diagnosis, Severity};

pub(super) fn run_checks(snapshot: &ClusterSnapshot, findings: &mut Vec<Diagnosis>) {
    for (node, report) in snapshot.responding() {
        for failing in &report.failing {
            let what = format!("{} cannot {}", node.name, failing.operation);
            let advice = if failing.prevents_start {
                "fix the cause before the node restarts, or it will not start"
            } else {
                "fix the cause; this clears when the node's next attempt succeeds"
            };
            let since_ms = snapshot.now_ms.saturating_sub(report.wall_ms.saturating_sub(failing.since_ms));
            findings.push(
                Diagnosis::new(Severity::Warning, Check::Failing, what, format!("node show {}", node.name))
                    .of(&node.name)
                    .since(Some(since_ms))
                    .with_evidence(&failing.error)
                    .with_evidence(format!(
                        "{} failed{}",
                        count(failing.attempts, "attempt"),
                        snapshot.since(Some(since_ms))
                    ))
                    .advise(advice),
            );
        }
    }
    let services: BTreeSet<&String> =
        snapshot.responding().flat_map(|(_, report)| report.services.keys()).collect();
    findings.extend(services.into_iter().filter_map(|service| difference(snapshot, service)));
}

/// Compares the nodes that report a service, and names those that differ from the largest group.
fn difference(snapshot: &ClusterSnapshot, service: &str) -> Option<Diagnosis> {
    let mut groups = BTreeMap::<&str, Vec<&Name>>::new();
    for (node, report) in snapshot.responding() {
        if let Some(value) = report.services.get(service) {
            groups.entry(value).or_default().push(&node.name);
        }
    }
    let mut groups = Vec::from_iter(groups);
    groups.sort_by_key(|(_, nodes)| Reverse(nodes.len()));
    let [(usual, most), (value, others), ..] = groups.as_slice() else { return None };
    // Gateways on a few nodes only are probably intended.
    let severity = if *usual == "closed" { Severity::Note } else { Severity::Warning };
    let what = format!("{service} is {value} on {}, but {usual} on {}", abbreviate(others), abbreviate(most));
    let finding = Diagnosis::new(severity, Check::MixedServices, what, "node config")
        .with_all_evidence(groups.iter().map(|(value, nodes)| format!("{value}: {}", abbreviate(nodes))))
        .advise("applications get different results from these nodes; give them the same settings");
    Some(if let [only] = others.as_slice() { finding.of(only) } else { finding })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::findings::sample::{healthy, none, report_mut, summary_of};

    #[test]
    fn a_missing_port_is_a_warning_unless_most_nodes_lack_it() {
        let mut snapshot = healthy();
        let mut set = |values: [&str; 3]| {
            for (node, value) in (1..).zip(values) {
                report_mut(&mut snapshot, node).services.insert("the Redis port".into(), value.into());
            }
            snapshot.clone()
        };
        assert!(none(&set(["open", "open", "open"]), "mixed-services"));
        let (severity, node, _) = summary_of(&set(["open", "closed", "open"]), "mixed-services");
        assert_eq!((severity, node.as_deref()), (Severity::Warning, Some("node-2")));
        assert_eq!(summary_of(&set(["open", "closed", "closed"]), "mixed-services").0, Severity::Note);
    }
}

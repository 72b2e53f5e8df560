//! Adds the causes that [comparison](crate::explain) finds to the findings about slow nodes and requests.

use dynamo_types::shell::printable;

use crate::explain::nodes::{Comparison, Figure};
use crate::explain::{self, Witness};
use crate::findings::{Check, ClusterSnapshot, Diagnosis, Severity};

/// The zone of a node whose configuration names none.
const DEFAULT_ZONE: &str = "default";

/// Must run after the checks of latency, errors and slow nodes.
pub(in crate::findings::rules) fn run_checks(snapshot: &ClusterSnapshot, findings: &mut Vec<Diagnosis>) {
    let witnesses = snapshot.evidence();
    let nodes: Vec<_> = witnesses.iter().map(|node| Comparison::of(*node, &witnesses)).collect();
    lateness(&witnesses, findings);
    unlike_settings(&nodes, findings);
    failure(&witnesses, findings);
    nodes.iter().for_each(|node| slow_node(node, findings));
    findings.extend(uneven_clients(&nodes));
    findings.extend(missing_zone(snapshot));
}

fn current<'a>(findings: &'a mut [Diagnosis], codes: &[Check]) -> Option<&'a mut Diagnosis> {
    let matching = findings.iter_mut().filter(|finding| codes.contains(&finding.code) && !finding.is_past());
    matching.min_by_key(|finding| finding.severity)
}

fn lateness(witnesses: &[Witness<'_>], findings: &mut Vec<Diagnosis>) {
    let Some(finding) = current(findings, &[Check::Objective]) else { return };
    let Some(explanation) = explain::lateness(witnesses) else {
        // The alert threshold is usually below the target, so requests can be slow without being late.
        finding.evidence.splice(..0, explain::costly_requests(witnesses));
        return;
    };
    let symptom = std::mem::replace(&mut finding.what, explanation.to_string());
    finding.evidence.insert(0, symptom);
    finding.command = explanation.cause.command;
    finding.advice = explanation.cause.advice;
    finding.is_explained = true;
    // Such a note names a victim.
    findings.retain(|it| it.code != Check::Objective || it.severity != Severity::Note || it.is_explained);
}

/// A setting that differs is harmless while requests are fast.
fn unlike_settings(nodes: &[Comparison<'_>], findings: &mut [Diagnosis]) {
    let Some(finding) = current(findings, &[Check::Objective]) else { return };
    for node in nodes.iter().filter(|node| node.peers.len() > 1) {
        let clause = node.settings_clause().filter(|clause| !finding.what.contains(clause));
        finding.evidence.extend(clause.map(|clause| format!("{}: {clause}", node.name)));
    }
}

fn failure(witnesses: &[Witness<'_>], findings: &mut [Diagnosis]) {
    let mut about_errors = findings.iter_mut().filter(|finding| finding.command == "client errors");
    // With several kinds of error, the cause may be that of any.
    if let (Some(finding), None) = (about_errors.next(), about_errors.next())
        && let Some(explanation) = explain::failure(witnesses)
    {
        finding.evidence.insert(0, explanation.to_string());
    }
}

fn slow_node(node: &Comparison<'_>, findings: &mut [Diagnosis]) {
    let Some(cause) = node.cause() else { return };
    let is_about_it = |finding: &&mut Diagnosis| {
        matches!(finding.code, Check::SlowReplica | Check::Late)
            && finding.node == cause.node
            && !finding.is_past()
    };
    for finding in findings.iter_mut().filter(is_about_it) {
        finding.evidence.insert(0, cause.text.clone());
        // A finding about a slow disk knows its cause already.
        if finding.code == Check::SlowReplica && finding.since_ms.is_none() {
            finding.advice = cause.advice;
        }
    }
}

/// Several busy nodes may be those of the active site.
fn uneven_clients(nodes: &[Comparison<'_>]) -> Option<Diagnosis> {
    let mut busy = nodes.iter().filter_map(|node| Some((node, node.difference(Figure::Requests)?)));
    let (node, requests) = busy.next().filter(|(node, _)| node.peers.len() > 1 && busy.next().is_none())?;
    let what = printable(&format!("{} {}", node.name, requests.text()));
    let finding = Diagnosis::new(Severity::Note, Check::UnlikePeers, what, "client list")
        .with_evidence("if it fails, most clients have to reconnect");
    Some(finding.of(node.name).advise("spread the clients' connections over all nodes"))
}

fn missing_zone(snapshot: &ClusterSnapshot) -> Option<Diagnosis> {
    let (unzoned, zoned): (Vec<_>, Vec<_>) =
        snapshot.zoned().partition(|(_, zone)| zone.as_str() == DEFAULT_ZONE);
    let [(node, _)] = unzoned[..] else { return None };
    let name = &node.name;
    (zoned.len() > 2).then(|| {
        let what = format!("{name} has no zone, unlike its {} peers", zoned.len());
        Diagnosis::new(Severity::Note, Check::UnlikePeers, what, format!("node show {name}"))
            .of(name)
            .with_evidence("it counts as a zone of its own, so it may share a rack with another replica")
    })
}

#[cfg(test)]
mod tests {
    use dynamo_types::wire::observed::evidence::Evidence;

    use super::*;
    use crate::explain::tests::{calm, delay_shop, lately};
    use crate::findings::sample::{healthy, only, report_mut};

    fn with(cluster: Vec<Evidence>) -> ClusterSnapshot {
        let mut snapshot = healthy();
        for (number, evidence) in (1..).zip(cluster) {
            let report = report_mut(&mut snapshot, number);
            report.service = Some(evidence.service);
            report.evidence = Some(evidence.into());
        }
        snapshot
    }

    #[test]
    fn a_missed_target_is_reported_with_its_cause_and_command() {
        let mut cluster = calm();
        lately(&mut cluster[2], |reading| reading.scheduling_delay_us = 9_000);
        assert_eq!(with(cluster.clone()).diagnose(), [], "no client suffers");
        delay_shop(&mut cluster, &[3]);
        let finding = only(&with(cluster), "objective");
        assert!(
            finding.what.starts_with("1.1% of writes are late: node-3 waits 9.0ms for a CPU"),
            "{finding:?}"
        );
        assert_eq!((finding.severity, finding.command.as_str()), (Severity::Warning, "node show node-3"));
    }

    #[test]
    fn a_large_hot_value_is_named_while_requests_are_slow_but_not_late() {
        let mut cluster = calm();
        let mut large = cluster[0].requests[0].clone();
        large.request.key = Some(b"promo:0".to_vec().into());
        large.request.value_bytes = 900_000;
        large.millirequests = 50_000;
        cluster[0].requests.push(large);
        let mut findings =
            vec![Diagnosis::new(Severity::Warning, Check::Objective, "slow writes", "latency")];
        run_checks(&with(cluster), &mut findings);
        assert!(findings[0].evidence.concat().contains("for `promo:0` move "), "{findings:?}");
    }

    #[test]
    fn a_node_with_all_the_clients_or_without_a_zone_gets_a_note() {
        let mut cluster = calm();
        lately(&mut cluster[0], |reading| reading.requests = 900);
        let busy = only(&with(cluster), "unlike-peers");
        assert_eq!(busy.what, "node-1 receives 900 requests/s (its peers: 0/s; began 30s ago)");
        let mut snapshot = healthy();
        for (node, zone) in snapshot.nodes.iter_mut().zip(["a", "b", "c", DEFAULT_ZONE]) {
            node.zone = zone.parse().ok();
        }
        assert_eq!(only(&snapshot, "unlike-peers").what, "node-4 has no zone, unlike its 3 peers");
    }
}

//! Merges a finding that every node of a zone has: unreachable, drained, flapping, or cut off in the past.

use super::sides::format_zones;
use crate::findings::{Check, ClusterSnapshot, Diagnosis};
use crate::zones::{Topology, Zone};

pub(super) fn merge(snapshot: &ClusterSnapshot, topology: &Topology, findings: &mut Vec<Diagnosis>) {
    if topology.zones.len() < 2 {
        return;
    }
    // On a single site, name the node rather than its single-node zone.
    let is_worth_naming = |zone: &&Zone| zone.nodes.len() > 1 || topology.diameter_us() > 0;
    let all: Vec<&Zone> = topology.zones.iter().filter(is_worth_naming).collect();
    for zone in &all {
        replace(findings, &[zone], Check::Drained, false, |finding, zones| {
            let members =
                snapshot.responding().filter(|(node, _)| zone.nodes.contains(&node.name.to_string()));
            let is_done = members.filter_map(|(_, report)| report.drain).all(|drain| drain.is_drained());
            finding.what = format!("{zones} is {}", if is_done { "drained" } else { "draining" });
            finding.command = format!("node drain --zone {} --undo", zone.name);
        });
    }
    replace(findings, &all, Check::Unreachable, false, |finding, zones| {
        finding.what = format!("this host cannot reach {zones}, but the other zones can");
        finding.advice = "check routes and firewalls from this host";
    });
    replace(findings, &all, Check::Flapping, false, |finding, zones| {
        finding.what = format!("the network of {zones} is flapping{}", snapshot.since(finding.since_ms));
        finding.advice = "check the links between the zones";
        "status".clone_into(&mut finding.command);
    });
    replace(findings, &all, Check::CutOff, true, |finding, zones| {
        let [from, until] =
            [finding.since_ms, finding.until_ms].map(|at_ms| snapshot.clock_time(at_ms.unwrap_or(0)));
        let verb = if finding.zones.len() == 1 { "was" } else { "were" };
        let whom = if finding.zones.len() == topology.zones.len() { "each other" } else { "the other zones" };
        finding.what = format!("{zones} {verb} cut off from {whom} from {from} to {until}");
        finding.code = Check::ZoneIsolated;
        "status".clone_into(&mut finding.command);
    });
}

/// Makes one finding for those of `zones` in which every node has this one. `describe` gets their names.
fn replace(
    findings: &mut Vec<Diagnosis>,
    zones: &[&Zone],
    code: Check,
    is_past: bool,
    describe: impl FnOnce(&mut Diagnosis, &str),
) {
    let is_about = |finding: &Diagnosis, node: &String| {
        (finding.code, finding.is_past()) == (code, is_past) && finding.node.as_ref() == Some(node)
    };
    let is_covered =
        |zone: &&Zone| zone.nodes.iter().all(|node| findings.iter().any(|one| is_about(one, node)));
    let zones: Vec<&Zone> = zones.iter().copied().filter(is_covered).collect();
    let nodes = || zones.iter().flat_map(|zone| &zone.nodes);
    let parts: Vec<Diagnosis> =
        findings.extract_if(.., |one| nodes().any(|node| is_about(one, node))).collect();
    let Some(first) = parts.first().cloned() else { return };
    let mut finding = Diagnosis {
        node: None,
        evidence: parts.iter().map(|part| part.what.clone()).collect(),
        since_ms: parts.iter().filter_map(|part| part.since_ms).min(),
        until_ms: parts.iter().filter_map(|part| part.until_ms).max(),
        zones: zones.iter().map(|zone| zone.name.clone()).collect(),
        parts,
        ..first
    };
    let names = format_zones(&finding.zones);
    describe(&mut finding, &names);
    findings.push(finding);
}

//! Findings about what applications get from the gateways: ports that fail, and nodes that differ.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use dynamo_types::id::Name;
use dynamo_types::wire::observed::clients::Port;

use crate::findings::checkup::{CertificateFault, Checkup, GatewayProbe, ProbeStep};
use crate::findings::{Check, ClusterSnapshot, Diagnosis, Severity};
use crate::format::{SHOWN_MAX, abbreviate};

pub(in crate::findings::rules) fn run_checks(
    snapshot: &ClusterSnapshot,
    checkup: &Checkup,
    findings: &mut Vec<Diagnosis>,
) {
    for (port, label) in [(Port::Http, "HTTP"), (Port::Redis, "Redis")] {
        let probes: Vec<_> = checkup.gateways.iter().filter(|probe| probe.port == port).collect();
        check_port(snapshot, label, &probes, findings);
    }
    let services: BTreeSet<&String> =
        snapshot.responding().flat_map(|(_, report)| report.services.keys()).collect();
    findings.extend(services.into_iter().filter_map(|service| difference(snapshot, service)));
}

fn check_port(
    snapshot: &ClusterSnapshot,
    label: &str,
    probes: &[&GatewayProbe],
    findings: &mut Vec<Diagnosis>,
) {
    let failed: Vec<_> = probes.iter().filter_map(|probe| Some((*probe, probe.failure.as_ref()?))).collect();
    let is_closed =
        failed.iter().all(|(_, (step, _))| matches!(step, ProbeStep::Name | ProbeStep::Connection));
    // What no node passes says more about this host than about the cluster. The name is checked last, so a node
    // that fails only there shows that this host trusts the CA.
    let fails_at = |step: ProbeStep, fault| step == ProbeStep::Certificate(fault);
    let trusts_ca = failed.iter().any(|(_, (step, _))| fails_at(*step, CertificateFault::Name));
    let (common, faults): (Vec<_>, Vec<_>) = failed.iter().copied().partition(|(_, (step, _))| {
        let may_be_own = fails_at(*step, CertificateFault::Name)
            || (!trusts_ca && fails_at(*step, CertificateFault::UnknownIssuer));
        failed.len() == probes.len() && (is_closed || may_be_own)
    });
    if !common.is_empty() {
        let (what, advice) = if is_closed {
            (
                format!("the {label} port is closed to this host on every node"),
                "this is normal if only applications may reach it; to test it, run this command on one of their hosts",
            )
        } else {
            (
                format!("this host cannot verify the certificate of any {label} port"),
                "this is normal if applications use another host name or CA; otherwise append the intermediates to the certificate",
            )
        };
        let errors =
            common.iter().take(SHOWN_MAX).map(|(probe, (_, error))| format!("{}: {error}", probe.address));
        let finding = Diagnosis::new(Severity::Note, Check::Gateway, what, "doctor --only gateway");
        findings.push(finding.with_all_evidence(errors).advise(advice));
    }
    let working = probes.iter().filter(|probe| probe.failure.is_none());
    let working: Vec<String> = working.map(|probe| snapshot.name_of(probe.node)).collect();
    for (probe, (step, error)) in faults {
        let name = snapshot.name_of(probe.node);
        let (problem, advice) = describe(*step);
        let what = format!("the {label} port of {name} {problem}");
        findings.push(
            Diagnosis::new(Severity::Warning, Check::Gateway, what, format!("node config {name}"))
                .of(&name)
                .with_evidence(format!("{}: {error}", probe.address))
                .with_all_evidence(
                    (!working.is_empty()).then(|| format!("it works on {}", abbreviate(&working))),
                )
                .advise(advice),
        );
    }
}

/// The problem and the advice.
fn describe(step: ProbeStep) -> (&'static str, &'static str) {
    match step {
        ProbeStep::Name => {
            ("has a name that does not resolve", "correct its DNS record, or the node's advertise setting")
        }
        ProbeStep::Connection => (
            "accepts no connection from this host",
            "the node is listening: open this TCP port in the firewalls on the way, and check its DNS record and its address in [gateway]",
        ),
        ProbeStep::Tls => (
            "fails the TLS handshake",
            "check that no DNS record, proxy or NAT rule leads to another server, and that the path carries large packets",
        ),
        ProbeStep::Certificate(_) => (
            "has a TLS certificate that clients reject",
            "install a valid certificate for this host name, followed by its intermediates; the node reloads it automatically",
        ),
        ProbeStep::Reply => (
            "does not reply correctly",
            "check the node's log and any proxy in front of it, and that the path carries large packets; restart the node if it has hung",
        ),
    }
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
    use dynamo_types::id::NodeId;

    use super::*;
    use crate::findings::sample::{healthy, none, report_mut, summary_of};

    #[test]
    fn a_port_is_at_fault_unless_this_host_can_use_none() {
        use ProbeStep::{Connection, Name, Reply, Tls};
        use Severity::{Note, Warning};
        let untrusted = ProbeStep::Certificate(CertificateFault::UnknownIssuer);
        for (steps, expected) in [
            ([None, None], &[][..]),
            ([None, Some(Connection)], &[Warning]),
            ([None, Some(untrusted)], &[Warning]),
            ([Some(Name), Some(Connection)], &[Note]),
            ([Some(untrusted), Some(untrusted)], &[Note]),
            ([Some(untrusted), Some(Connection)], &[Warning, Note]),
            ([Some(Tls), Some(Reply)], &[Warning, Warning]),
        ] {
            let probes = (1..).zip(steps).map(|(n, step)| GatewayProbe {
                node: NodeId(n),
                port: Port::Redis,
                address: String::new(),
                failure: step.map(|step| (step, String::new())),
            });
            let found =
                healthy().diagnose_with(&Checkup { gateways: probes.collect(), ..Checkup::default() });
            assert_eq!(
                found.iter().map(|finding| finding.severity).collect::<Vec<_>>(),
                expected,
                "{steps:?}"
            );
        }
    }

    #[test]
    fn a_broken_chain_is_found_among_certificates_that_name_a_load_balancer() {
        let probes =
            (1..).zip([CertificateFault::Name, CertificateFault::UnknownIssuer]).map(|(n, fault)| {
                GatewayProbe {
                    node: NodeId(n),
                    port: Port::Http,
                    address: String::new(),
                    failure: Some((ProbeStep::Certificate(fault), String::new())),
                }
            });
        let found = healthy().diagnose_with(&Checkup { gateways: probes.collect(), ..Checkup::default() });
        assert_eq!((found[0].severity, found[0].node.as_deref()), (Severity::Warning, Some("node-2")));
    }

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

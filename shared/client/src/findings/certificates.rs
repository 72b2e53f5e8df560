//! Findings about certificate expiry.

use super::facts::{CertificateFacts, Facts, NodeFacts};
use super::{Check, Diagnosis, Risk, Severity, Step, date, remedy, time};
use crate::shell::quoted;

pub(super) fn run_checks(facts: &Facts, findings: &mut Vec<Diagnosis>) {
    let thresholds = &facts.thresholds;
    let is_given_up = |certificate: &CertificateFacts| {
        let whose = facts.nodes.iter().find(|node| certificate.node.as_ref() == Some(&node.name));
        whose.is_some_and(|node| facts.is_given_up(node.node))
    };
    for certificate in facts.certificates.iter().filter(|certificate| !is_given_up(certificate)) {
        let left_ms = certificate.until_ms.map(|until_ms| until_ms.saturating_sub(facts.now_ms));
        let (severity, when) = match left_ms {
            None => (Severity::Critical, "has expired, or is not valid yet".to_owned()),
            Some(0) => (
                Severity::Critical,
                format!("expired at {}", facts.clock_time(certificate.until_ms.unwrap_or(0))),
            ),
            Some(left) if left < thresholds.certificate_urgent_ms => {
                (Severity::Critical, format!("expires in {}", time(left)))
            }
            Some(left) if left < thresholds.certificate_ends_ms => {
                (Severity::Warning, format!("expires in {}", time(left)))
            }
            Some(_) => continue,
        };
        let advice = if certificate.node.is_some() {
            "renew it on the CA host, install the new certificate and key on the node, and send SIGHUP"
        } else {
            "renew it on the CA host, and install both the new certificate and the new key"
        };
        let what = format!("the certificate of {} {when}", certificate.whose);
        let shown = certificate.until_ms.map_or_else(
            || "this host rejects it".to_owned(),
            |until_ms| format!("valid until {}", date(until_ms)),
        );
        let finding = Diagnosis::new(severity, Check::CertificateEnds, what, renewal(facts, certificate))
            .since(certificate.is_expired(facts.now_ms).then(|| certificate.until_ms.unwrap_or(facts.now_ms)))
            .with_evidence(shown)
            .advise(advice)
            .with_fix(Risk::Reversible("none: the old certificate and key are kept beside the new ones"));
        let mut finding = match owner(facts, certificate) {
            Some(node) => with_install_steps(facts, node, certificate, finding.of(&node.name)),
            None => finding,
        };
        if facts.viewpoint.authority_dir.is_none() {
            finding.risk = None;
        }
        findings.push(finding);
    }
}

fn owner<'a>(facts: &'a Facts, certificate: &CertificateFacts) -> Option<&'a NodeFacts> {
    facts.nodes.iter().find(|node| certificate.node.as_ref() == Some(&node.name))
}

/// Adds the steps that copy the new certificate and key to the node and reload them.
fn with_install_steps(
    facts: &Facts,
    node: &NodeFacts,
    certificate: &CertificateFacts,
    mut finding: Diagnosis,
) -> Diagnosis {
    let Some(machine) = &node.background.machine else { return finding };
    let is_elsewhere = certificate.file.as_os_str().is_empty();
    let made = if is_elsewhere { format!("{0}/{0}.pem", node.name).into() } else { certificate.file.clone() };
    let here = &facts.viewpoint.host;
    for (from, to) in
        [(made.clone(), &machine.certificate_file), (made.with_extension("key"), &machine.key_file)]
    {
        let from = from.to_string_lossy();
        let (program, to) = if machine.host == *here {
            ("cp", to.clone())
        } else {
            ("scp", format!("{}:{to}", machine.host))
        };
        if from != to {
            finding.steps.push(Step::at(
                &facts.viewpoint,
                here,
                &format!("{program} {} {}", quoted(&from), quoted(&to)),
            ));
        }
    }
    finding.with_host_command(facts, node, |machine| remedy::reload(machine, node.told.is_ok()))
}

/// The command that renews a certificate.
pub(super) fn renewal(facts: &Facts, certificate: &CertificateFacts) -> String {
    renewal_with_ca(facts, certificate, &facts.viewpoint.authority_word())
}

/// The command that renews a certificate with the CA in `dir`. Without a local copy, it issues a new
/// certificate for the same node id.
pub(super) fn renewal_with_ca(facts: &Facts, certificate: &CertificateFacts, dir: &str) -> String {
    match owner(facts, certificate).filter(|_| certificate.file.as_os_str().is_empty()) {
        Some(NodeFacts { name, node, .. }) => {
            format!("cert issue --dir {dir} --role node --name {name} --node-id {node} --out {name}")
        }
        None => format!("cert renew {} --dir {dir}", quoted(&certificate.file.to_string_lossy())),
    }
}

#[cfg(test)]
mod tests {
    use shared::wire::cluster::Status;

    use super::super::sample::{NOON_MS, facts, none, only};
    use super::*;

    const DAY_MS: u64 = 86_400_000;

    #[test]
    fn certificate_expiry_warns_then_becomes_critical() {
        let mut facts = facts();
        let until = |days: u64| CertificateFacts {
            whose: "node-1".into(),
            node: Some("node-1".parse().unwrap()),
            file: "node-1/node-1.pem".into(),
            until_ms: Some(NOON_MS + days * DAY_MS),
            authority: None,
            revoked: None,
        };
        facts.certificates = vec![until(31)];
        assert!(none(&facts, "certificate-ends"));
        facts.certificates = vec![until(10)];
        let soon = only(&facts, "certificate-ends");
        assert_eq!(
            (soon.severity, soon.what.as_str()),
            (Severity::Warning, "the certificate of node-1 expires in 10d0h")
        );
        assert_eq!(soon.evidence, ["valid until 2026-12-02"]);
        assert_eq!(soon.command, "cert renew node-1/node-1.pem --dir authority");
        facts.certificates = vec![until(2)];
        assert_eq!(only(&facts, "certificate-ends").severity, Severity::Critical);
        facts.certificates = vec![CertificateFacts { until_ms: Some(5), ..until(0) }];
        assert!(only(&facts, "certificate-ends").what.ends_with("expired at 1970-01-01 00:00:00"));
        facts.certificates = vec![CertificateFacts { until_ms: None, ..until(0) }];
        let refused = only(&facts, "certificate-ends");
        assert_eq!(refused.severity, Severity::Critical);
        facts.nodes[0].status = Status::Lost;
        assert!(none(&facts, "certificate-ends"), "it never comes back");
        assert!(
            refused.what.contains("has expired") && refused.command.starts_with("cert renew "),
            "{refused:?}"
        );
    }
}

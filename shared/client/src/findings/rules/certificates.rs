//! Findings about certificate expiry.

use shared::wire::node::ValidityPeriod;

use crate::findings::format::{date, time};
use crate::findings::{
    CertificateFacts, Check, ClusterSnapshot, Criteria, Diagnosis, Member, Risk, Severity, Step, remedy,
};
use crate::shell::quoted;

pub(super) fn run_checks(snapshot: &ClusterSnapshot, findings: &mut Vec<Diagnosis>) {
    findings.extend(
        snapshot
            .responding()
            .filter_map(|(node, report)| gateway(snapshot, node, report.gateway_certificate?)),
    );
    let is_given_up = |certificate: &CertificateFacts| {
        owner(snapshot, certificate).is_some_and(|node| snapshot.is_given_up(node.node))
    };
    for certificate in snapshot.certificates.iter().filter(|certificate| !is_given_up(certificate)) {
        // Renewal gains no time for a certificate that ends with its CA, however short-lived it is.
        let validity = validity(snapshot, certificate).filter(|_| !expires_with_ca(snapshot, certificate));
        let Some((severity, when)) = expiry(snapshot, certificate.until_ms, validity) else { continue };
        let advice = if certificate.node.is_some() {
            "renew it on the CA host, and install the new certificate and key on the node; dynamo-authority(7) shows how to renew all nodes at once"
        } else {
            "renew it on the CA host, and install both the new certificate and the new key"
        };
        let what = format!("the certificate of {} {when}", certificate.whose);
        let shown = certificate.until_ms.map_or_else(
            || "this host rejects it".to_owned(),
            |until_ms| format!("valid until {}", date(until_ms)),
        );
        let finding = Diagnosis::new(severity, Check::CertificateEnds, what, renewal(snapshot, certificate))
            .since(
                certificate
                    .is_expired(snapshot.now_ms)
                    .then(|| certificate.until_ms.unwrap_or(snapshot.now_ms)),
            )
            .with_evidence(shown);
        if expires_with_ca(snapshot, certificate) {
            let command = "doctor --only authority-ends,authority-change".to_owned();
            let node = certificate.node.as_ref().map(ToString::to_string);
            let advice = "it expires with its CA, so renewing it gains no time: rotate the CA";
            findings.push(Diagnosis { node, advice, command, ..finding });
            continue;
        }
        let finding = finding
            .advise(advice)
            .with_fix(Risk::Reversible("none: the old certificate and key are kept beside the new ones"));
        let mut finding = match owner(snapshot, certificate) {
            Some(node) => with_install_steps(snapshot, node, certificate, finding.of(&node.name)),
            None => finding,
        };
        if snapshot.viewpoint.authority_dir.is_none() {
            finding.risk = None;
        }
        findings.push(finding);
    }
}

/// The severity and a description, if a certificate has expired or soon will.
fn expiry(
    snapshot: &ClusterSnapshot,
    until_ms: Option<u64>,
    validity: Option<ValidityPeriod>,
) -> Option<(Severity, String)> {
    let Some(until_ms) = until_ms else {
        return Some((Severity::Critical, "has expired, or is not valid yet".to_owned()));
    };
    let (criteria, defaults) = (&snapshot.criteria, Criteria::default());
    // A threshold that the operator has set applies as it is.
    let scaled = |ms: u64, default_ms: u64, scale: fn(ValidityPeriod, u64) -> u64| {
        validity.filter(|_| ms == default_ms).map_or(ms, |validity| scale(validity, ms))
    };
    let severity = match until_ms.saturating_sub(snapshot.now_ms) {
        0 => return Some((Severity::Critical, format!("expired at {}", snapshot.clock_time(until_ms)))),
        left if left
            < scaled(
                criteria.certificate_urgent_ms,
                defaults.certificate_urgent_ms,
                ValidityPeriod::urgent_ms,
            ) =>
        {
            Severity::Critical
        }
        left if left
            < scaled(
                criteria.certificate_ends_ms,
                defaults.certificate_ends_ms,
                ValidityPeriod::warning_ms,
            ) =>
        {
            Severity::Warning
        }
        _ => return None,
    };
    Some((severity, format!("expires in {}", time(until_ms - snapshot.now_ms))))
}

/// A node that is down is assumed to have the longest lifetime among its peers.
fn validity(snapshot: &ClusterSnapshot, certificate: &CertificateFacts) -> Option<ValidityPeriod> {
    let Some(node) = owner(snapshot, certificate) else {
        return snapshot.local_validity.get(&certificate.file).copied();
    };
    match &node.observed {
        Ok(report) => report.certificate,
        Err(_) => snapshot
            .responding()
            .filter_map(|(_, report)| report.certificate)
            .max_by_key(|validity| validity.lifetime_ms()),
    }
}

fn gateway(snapshot: &ClusterSnapshot, node: &Member, validity: ValidityPeriod) -> Option<Diagnosis> {
    let ((severity, when), name) = (expiry(snapshot, Some(validity.until_ms), Some(validity))?, &node.name);
    let what = format!("the gateway certificate of {name} {when}");
    Some(
        Diagnosis::new(severity, Check::CertificateEnds, what, format!("node config {name}"))
            .of(name)
            .with_evidence(format!("valid until {}", date(validity.until_ms)))
            .advise(
                "replace the files that gateway.cert and gateway.key name; the node loads them by itself",
            ),
    )
}

fn expires_with_ca(snapshot: &ClusterSnapshot, certificate: &CertificateFacts) -> bool {
    snapshot.authorities.iter().any(|authority| {
        certificate.authority.as_ref() == Some(&authority.name)
            && certificate.until_ms >= Some(authority.until_ms)
    })
}

fn owner<'a>(snapshot: &'a ClusterSnapshot, certificate: &CertificateFacts) -> Option<&'a Member> {
    snapshot.nodes.iter().find(|node| certificate.node.as_ref() == Some(&node.name))
}

/// Adds the steps that copy the new certificate and key to the node and reload them.
fn with_install_steps(
    snapshot: &ClusterSnapshot,
    node: &Member,
    certificate: &CertificateFacts,
    mut finding: Diagnosis,
) -> Diagnosis {
    let Some(machine) = &node.background.machine else { return finding };
    let is_elsewhere = certificate.file.as_os_str().is_empty();
    let made = if is_elsewhere {
        format!("{}/{}.pem", output_dir(snapshot, node), node.name).into()
    } else {
        certificate.file.clone()
    };
    let here = &snapshot.viewpoint.host;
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
                &snapshot.viewpoint,
                here,
                &format!("{program} {} {}", quoted(&from), quoted(&to)),
            ));
        }
    }
    finding.with_host_command(snapshot, node, |machine| remedy::reload(machine, node.observed.is_ok()))
}

/// The command that renews a certificate.
pub(super) fn renewal(snapshot: &ClusterSnapshot, certificate: &CertificateFacts) -> String {
    renewal_with_ca(snapshot, certificate, &snapshot.viewpoint.authority_word())
}

/// The command that renews a certificate with the CA in `dir`. Without a local copy, it issues a new
/// certificate for the same node id.
pub(super) fn renewal_with_ca(
    snapshot: &ClusterSnapshot,
    certificate: &CertificateFacts,
    dir: &str,
) -> String {
    match owner(snapshot, certificate).filter(|_| certificate.file.as_os_str().is_empty()) {
        Some(member) => reissue(snapshot, member, dir),
        None => format!("cert renew {} --dir {dir}", quoted(&certificate.file.to_string_lossy())),
    }
}

/// The command that issues a certificate with a member's identity.
pub(super) fn reissue(snapshot: &ClusterSnapshot, member: &Member, dir: &str) -> String {
    let (name, id, out) = (&member.name, member.node, output_dir(snapshot, member));
    format!("cert issue --dir {dir} --role node --name {name} --node-id {id} --out {out}")
}

/// `cert issue` overwrites nothing, so it cannot reuse a directory that has a certificate of this name.
fn output_dir(snapshot: &ClusterSnapshot, Member { name, .. }: &Member) -> String {
    let is_taken = snapshot.viewpoint.issued.values().any(|(file, _)| file.starts_with(name.as_str()));
    if is_taken { format!("{name}-{}", date(snapshot.now_ms)) } else { name.to_string() }
}

#[cfg(test)]
mod tests {
    use shared::wire::cluster::Status;

    use super::*;
    use crate::findings::sample::{NOON_MS, healthy, none, only};

    const DAY_MS: u64 = 86_400_000;

    #[test]
    fn warnings_scale_with_the_lifetime_unless_a_threshold_is_set() {
        const HOUR_MS: u64 = 3_600_000;
        let with_hours_left = |hours: u64| {
            let mut snapshot = healthy();
            snapshot.now_ms += 24 * HOUR_MS;
            let until_ms = snapshot.now_ms + hours * HOUR_MS;
            crate::findings::sample::report_mut(&mut snapshot, 1).gateway_certificate =
                Some(ValidityPeriod { since_ms: until_ms - 24 * HOUR_MS, until_ms });
            snapshot
        };
        let severity = |snapshot: &ClusterSnapshot| {
            snapshot
                .diagnose()
                .into_iter()
                .find(|found| found.code == Check::CertificateEnds)
                .map(|found| found.severity)
        };
        let severities = [23, 7, 5, 2, 0].map(|hours| severity(&with_hours_left(hours)));
        assert_eq!(
            severities,
            [None, None, Some(Severity::Warning), Some(Severity::Critical), Some(Severity::Critical)]
        );
        let mut explicit = with_hours_left(11);
        explicit.criteria.certificate_ends_ms = 12 * HOUR_MS;
        assert_eq!(severity(&explicit), Some(Severity::Warning));
    }

    #[test]
    fn certificate_expiry_warns_then_becomes_critical() {
        let mut snapshot = healthy();
        let until = |days: u64| CertificateFacts {
            whose: "node-1".into(),
            node: Some("node-1".parse().unwrap()),
            file: "node-1/node-1.pem".into(),
            until_ms: Some(NOON_MS + days * DAY_MS),
            authority: None,
            revoked: None,
        };
        snapshot.certificates = vec![until(31)];
        assert!(none(&snapshot, "certificate-ends"));
        snapshot.certificates = vec![until(10)];
        let soon = only(&snapshot, "certificate-ends");
        assert_eq!(
            (soon.severity, soon.what.as_str()),
            (Severity::Warning, "the certificate of node-1 expires in 10d0h")
        );
        assert_eq!(soon.evidence, ["valid until 2026-12-02"]);
        assert_eq!(soon.command, "cert renew node-1/node-1.pem --dir authority");
        snapshot.certificates = vec![until(2)];
        assert_eq!(only(&snapshot, "certificate-ends").severity, Severity::Critical);
        snapshot.certificates = vec![CertificateFacts { until_ms: Some(5), ..until(0) }];
        assert!(only(&snapshot, "certificate-ends").what.ends_with("expired at 1970-01-01 00:00:00"));
        snapshot.certificates = vec![CertificateFacts { until_ms: None, ..until(0) }];
        let refused = only(&snapshot, "certificate-ends");
        assert_eq!(refused.severity, Severity::Critical);
        snapshot.nodes[0].status = Status::Lost;
        assert!(none(&snapshot, "certificate-ends"), "it never comes back");
        assert!(
            refused.what.contains("has expired") && refused.command.starts_with("cert renew "),
            "{refused:?}"
        );
    }
}

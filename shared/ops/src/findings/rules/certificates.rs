//! Findings about certificate expiry.

use dynamo_types::wire::node::ValidityPeriod;

use crate::findings::renewal::{Method, Renewal, owner};
use crate::findings::{
    CertificateFacts, Check, ClusterSnapshot, Criteria, Diagnosis, Member, Risk, Severity, remedy,
};
use crate::format::{count, date, time};

pub(super) fn run_checks(snapshot: &ClusterSnapshot, findings: &mut Vec<Diagnosis>) {
    findings.extend(
        snapshot
            .responding()
            .filter_map(|(node, report)| gateway(snapshot, node, report.gateway_certificate?)),
    );
    let is_given_up = |certificate: &CertificateFacts| {
        owner(snapshot, certificate).is_some_and(|node| snapshot.is_given_up(node.node))
    };
    let mut online = Vec::new();
    for certificate in snapshot.certificates.iter().filter(|certificate| !is_given_up(certificate)) {
        // Renewal gains no time for a certificate that ends with its CA, however short-lived it is.
        let validity =
            if expires_with_ca(snapshot, certificate) { None } else { validity(snapshot, certificate) };
        let Some((severity, when)) = expiry(snapshot, certificate.until_ms, validity) else { continue };
        let renewal = Renewal::of(snapshot, certificate);
        let what = format!("the certificate of {} {when}", certificate.whose);
        let shown = certificate.until_ms.map_or_else(
            || "this host rejects it".to_owned(),
            |until_ms| format!("valid until {}", date(until_ms)),
        );
        let finding = Diagnosis::new(severity, Check::CertificateEnds, what, &renewal.command)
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
        let is_online = renewal.method == Method::Online;
        let finding = with_renewal(snapshot, owner(snapshot, certificate), renewal, finding);
        if is_online {
            online.push((certificate.until_ms, when, finding));
        } else {
            findings.push(finding);
        }
    }
    online.sort_by_key(|(until_ms, ..)| *until_ms);
    let first = online.first().map_or_default(|(_, when, _)| when.clone());
    findings.extend(merged(online.into_iter().map(|(.., finding)| finding).collect(), &first));
}

fn with_renewal(
    snapshot: &ClusterSnapshot,
    node: Option<&Member>,
    renewal: Renewal,
    finding: Diagnosis,
) -> Diagnosis {
    let method = renewal.method;
    let (advice, risk) = match method {
        Method::Online => (
            "run this on the CA host; it renews every node that is up, without downtime",
            "none: each node checks its new certificate before it replaces the old one",
        ),
        Method::Bundle => (
            "prepare a new bundle on the CA host, and install it; the node keeps its data",
            "none: no node changes until its bundle is installed",
        ),
        Method::Files => (
            "renew it on the CA host, and install both the new certificate and the new key",
            "none: the old certificate and key are kept beside the new ones",
        ),
    };
    let risk = snapshot.viewpoint.authority_dir.is_some().then_some(Risk::Reversible(risk));
    let finding = Diagnosis { advice, risk, steps: renewal.steps(), ..finding };
    let Some(node) = node else { return finding };
    finding.of(&node.name).with_host_command(snapshot, node, |machine| {
        if method == Method::Files { remedy::reload(machine, node.observed.is_ok()) } else { None }
    })
}

/// One finding for the nodes that one command renews. `when` describes the expiry of the first.
fn merged(mut parts: Vec<Diagnosis>, when: &str) -> Option<Diagnosis> {
    let [first, _, ..] = parts.as_slice() else { return parts.pop() };
    let first = first.clone();
    Some(Diagnosis {
        severity: parts.iter().map(|part| part.severity).min()?,
        node: None,
        what: format!(
            "the certificates of {} need renewal: that of {} {when}",
            count(parts.len() as u64, "node"),
            first.node.as_deref()?
        ),
        parts,
        ..first
    })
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
    let criteria = &snapshot.criteria;
    let defaults = Criteria::default();
    // A threshold that the operator has set applies as it is.
    let scaled = |ms: u64, default_ms: u64, scale: fn(ValidityPeriod, u64) -> u64| match validity {
        Some(validity) if ms == default_ms => scale(validity, ms),
        _ => ms,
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
        return certificate.validity;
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
    let (severity, when) = expiry(snapshot, Some(validity.until_ms), Some(validity))?;
    let name = &node.name;
    let what = format!("the gateway certificate of {name} {when}");
    Some(
        Diagnosis::new(severity, Check::CertificateEnds, what, format!("node config {name}"))
            .of(name)
            .with_evidence(format!("valid until {}", date(validity.until_ms)))
            .advise(
                "on the node, replace the files that gateway.cert and gateway.key name; it loads them by itself",
            ),
    )
}

fn expires_with_ca(snapshot: &ClusterSnapshot, certificate: &CertificateFacts) -> bool {
    snapshot.authorities.iter().any(|authority| {
        certificate.authority.as_ref() == Some(&authority.name)
            && certificate.until_ms >= Some(authority.until_ms)
    })
}

#[cfg(test)]
mod tests {
    use dynamo_types::wire::cluster::Status;
    use dynamo_types::wire::observed::vitals::Machine;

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
    fn an_expired_node_file_is_renewed_in_place_only_in_a_dev_cluster() {
        let steps = |authority: &str, host: &str| {
            let mut snapshot = healthy();
            snapshot.viewpoint.authority_dir = Some(authority.into());
            snapshot.nodes[0].background.machine = Some(Machine {
                host: host.into(),
                pid: 7,
                certificate_file: "/c/n/node.pem".into(),
                key_file: "/c/n/node.key".into(),
                ..Machine::default()
            });
            snapshot.certificates = vec![CertificateFacts {
                whose: "node-1".into(),
                node: Some("node-1".parse().unwrap()),
                file: "/c/n/node.pem".into(),
                until_ms: None,
                validity: None,
                authority: None,
                revoked: None,
            }];
            only(&snapshot, "certificate-ends")
                .steps
                .iter()
                .map(|step| step.prompted("ctl"))
                .collect::<Vec<_>>()
        };
        assert_eq!(
            steps("/c/certificates", ""),
            ["$ ctl cert renew /c/n/node.pem --dir /c/certificates", "$ kill -HUP 7"]
        );
        assert_eq!(
            steps("authority", "a"),
            [
                "$ ctl cert issue --dir authority --role node --name node-1 --node-id 0000000000000001 --out node-1",
                "$ scp node-1/node-1.pem a:/c/n/node.pem",
                "$ scp node-1/node-1.key a:/c/n/node.key",
                "a$ kill -HUP 7",
            ]
        );
    }

    #[test]
    fn certificate_expiry_warns_then_becomes_critical() {
        let mut snapshot = healthy();
        let until = |days: u64| CertificateFacts {
            whose: "node-1".into(),
            node: Some("node-1".parse().unwrap()),
            file: "node-1/node-1.pem".into(),
            until_ms: Some(NOON_MS + days * DAY_MS),
            validity: None,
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
        assert_eq!(soon.command, "cert renew --nodes --dir authority");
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

//! Findings about CA expiry and CA rotation.

use dynamo_types::shell::quoted;

use crate::findings::renewal::Renewal;
use crate::findings::{AuthorityFacts, CertificateFacts, Check, ClusterSnapshot, Diagnosis, Severity};
use crate::format::{abbreviate, date, time};

/// The factor by which the expiry thresholds of a CA exceed those of a certificate. Every certificate must be
/// reissued before its CA expires.
pub const EARLIER: u64 = 3;

/// The most recently created CA. Ties go to the first, because a successor is listed before its predecessors.
pub fn newest<T>(all: &[T], since: impl Fn(&T) -> u64) -> Option<&T> {
    all.iter().rev().max_by_key(|authority| since(authority))
}

pub(super) fn run_checks(snapshot: &ClusterSnapshot, findings: &mut Vec<Diagnosis>) {
    let Some(newest) = newest(&snapshot.authorities, |authority| authority.since_ms) else { return };
    findings.extend(expiry(snapshot, newest));
    let is_other = |authority: &&AuthorityFacts| authority.name != newest.name;
    let before: Vec<&AuthorityFacts> = snapshot.authorities.iter().filter(is_other).collect();
    if !before.is_empty() {
        findings.push(rotation(snapshot, &before));
    }
}

fn expiry(snapshot: &ClusterSnapshot, authority: &AuthorityFacts) -> Option<Diagnosis> {
    let left_ms = authority.until_ms.saturating_sub(snapshot.now_ms);
    let is_within = |threshold_ms: u64| left_ms < threshold_ms.saturating_mul(EARLIER);
    let severity = match &snapshot.criteria {
        criteria if is_within(criteria.certificate_urgent_ms) => Severity::Critical,
        criteria if is_within(criteria.certificate_ends_ms) => Severity::Warning,
        _ => return None,
    };
    let when = if left_ms == 0 { "has expired".to_owned() } else { format!("expires in {}", time(left_ms)) };
    let file = quoted(&authority.file.to_string_lossy());
    let command = format!("cert init --successor-of {file} --dir successor");
    let finding = Diagnosis::new(severity, Check::AuthorityEnds, format!("the cluster CA {when}"), command)
        .with_evidence(format!(
            "valid until {}; all its certificates expire with it",
            date(authority.until_ms)
        ));
    let is_taken = snapshot.viewpoint.authority_word() == "successor";
    Some(finding.advise(if is_taken {
        "first rename the directory `successor` to `authority`; then create a new CA, copy its ca.pem to every node and profile, and reissue every certificate: see dynamo-authority(7)"
    } else {
        "create a new CA, copy its ca.pem to every node and profile, and reissue every certificate: see dynamo-authority(7)"
    }))
}

/// Reports the progress of a CA rotation: which certificates still depend on an older CA.
fn rotation(snapshot: &ClusterSnapshot, before: &[&AuthorityFacts]) -> Diagnosis {
    let is_behind = |certificate: &&CertificateFacts| {
        before.iter().any(|authority| certificate.authority.as_ref() == Some(&authority.name))
    };
    let mut behind: Vec<&CertificateFacts> = snapshot.certificates.iter().filter(is_behind).collect();
    // List the nodes before the observer's own certificates, since other clients wait for the nodes.
    behind.sort_by_key(|certificate| certificate.node.is_none());
    let is_unseen = |name| snapshot.certificate_of(name).is_none_or(|shown| shown.authority.is_none());
    let members = snapshot.nodes.iter().filter(|node| !snapshot.is_given_up(node.node));
    let unseen: Vec<String> =
        members.filter(|node| is_unseen(&node.name)).map(|node| node.name.to_string()).collect();
    let finding = if let Some(first) = behind.first() {
        let whose: Vec<&String> = behind.iter().map(|certificate| &certificate.whose).collect();
        let what =
            format!("CA rotation in progress: the old CA issued the certificate of {}", abbreviate(&whose));
        let command = Renewal::with_ca(snapshot, first, Some("successor".as_ref())).command;
        Diagnosis::new(Severity::Note, Check::AuthorityChange, what, command)
            .advise("once every node has loaded the new ca.pem, reissue these certificates on the CA host")
    } else if unseen.is_empty() {
        let what = "CA rotation is nearly complete: all known certificates are from the new CA";
        Diagnosis::new(Severity::Note, Check::AuthorityChange, what, "cert retire --dir successor").advise(
            "once all other clients have new certificates, retire the old CA, and copy ca.pem to every node and profile",
        )
    } else {
        let what = format!("CA rotation in progress: the certificate of {} is unknown", abbreviate(&unseen));
        Diagnosis::new(Severity::Note, Check::AuthorityChange, what, "status --from all")
            .advise("bring the missing nodes back and give them certificates from the new CA")
    };
    let of_all = snapshot.certificates.len();
    let validity = before.iter().map(|old| format!("{} is valid until {}", old.name, date(old.until_ms)));
    finding
        .with_evidence(format!("{} of {of_all} certificates are from the new CA", of_all - behind.len()))
        .with_all_evidence(validity)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::findings::sample::{NOON_MS, healthy, name, none, only};

    const DAY_MS: u64 = 86_400_000;

    fn authority(name: &str, since: u64, days: u64) -> AuthorityFacts {
        let since_ms = since;
        let until_ms = NOON_MS + days * DAY_MS;
        AuthorityFacts { name: name.into(), file: "ca.pem".into(), since_ms, until_ms }
    }

    fn certificate(node: u64, authority: &str) -> CertificateFacts {
        CertificateFacts {
            whose: name(node).to_string(),
            node: Some(name(node)),
            file: format!("node-{node}/node-{node}.pem").into(),
            until_ms: Some(NOON_MS + 300 * DAY_MS),
            validity: None,
            authority: Some(authority.into()),
            revoked: None,
        }
    }

    #[test]
    fn ca_expiry_warns_earlier_than_certificate_expiry() {
        let mut snapshot = healthy();
        snapshot.authorities = vec![authority("old", 1, 91)];
        assert!(none(&snapshot, "authority-ends"));
        for (days, severity) in [(89, Severity::Warning), (8, Severity::Critical)] {
            snapshot.authorities = vec![authority("old", 1, days)];
            let found = only(&snapshot, "authority-ends");
            assert_eq!(
                (found.severity, found.what),
                (severity, format!("the cluster CA expires in {days}d0h"))
            );
            assert_eq!(found.command, "cert init --successor-of ca.pem --dir successor");
        }
        snapshot.authorities.push(authority("new", 2, 3650));
        assert!(none(&snapshot, "authority-ends"), "it has a successor");
    }

    #[test]
    fn ca_rotation_lists_remaining_certificates() {
        let mut snapshot = healthy();
        snapshot.authorities = vec![authority("new", 2, 3650), authority("old", 1, 300)];
        snapshot.certificates =
            (1..=4).map(|node| certificate(node, if node == 1 { "new" } else { "old" })).collect();
        let found = only(&snapshot, "authority-change");
        assert!(
            found.what.ends_with("the old CA issued the certificate of node-2, node-3, node-4"),
            "{found:?}"
        );
        assert_eq!(found.command, "cert renew --nodes --dir successor");
        assert_eq!(found.evidence[0], "1 of 4 certificates are from the new CA");
        snapshot.certificates = (1..=3).map(|node| certificate(node, "new")).collect();
        assert!(only(&snapshot, "authority-change").what.ends_with("the certificate of node-4 is unknown"));
        snapshot.certificates.push(certificate(4, "new"));
        assert_eq!(only(&snapshot, "authority-change").command, "cert retire --dir successor");
        snapshot.authorities.truncate(1);
        assert!(none(&snapshot, "authority-change"));
    }
}

//! Groups findings by root cause, with the most severe group first.

use std::cmp::Reverse;

use super::{Check, Diagnosis, Severity};

/// Whether `finding` lists the node that `other` is about.
fn mentions(finding: &Diagnosis, other: &Diagnosis) -> bool {
    other.node.as_ref().is_some_and(|node| finding.relations.nodes.contains(node))
}

fn explains(cause: &Diagnosis, symptom: &Diagnosis) -> bool {
    use Check::{
        AllDown, CertificateEnds, ClientErrors, ComparisonOverdue, CongestedLink, Connections, CutOff,
        Descriptors, Disk, Diverged, Down, EmptyMember, Failures, Gateway, Hints, HostResources, HotKey,
        HotRange, Late, LossyLink, ManySiblings, MtuBlackHole, NoQuorum, Objective, OldState, Paused, Quota,
        Reaping, Refill, Refuses, RejectedRequests, RepeatedWarning, Restarts, ShortQuorum, SiblingLimit,
        SiteLag, SlowReplica, Stalled, StalledRepair, StalledTransfer, Twin, Uncompared, Unreachable,
        ZoneDown, ZoneIsolated,
    };
    let is_same_node = cause.node.is_some() && cause.node == symptom.node;
    let is_named = || is_same_node || mentions(symptom, cause);
    if cause.is_past() || symptom.is_past() {
        return is_same_node && (cause.code, symptom.code) == (Refill, Restarts) && symptom.is_past();
    }
    match (cause.code, symptom.code) {
        // `since_ms` is set only if the certificate has already expired.
        (CertificateEnds, Down | Unreachable | CutOff | Gateway) => is_same_node && cause.since_ms.is_some(),
        (
            Down | CutOff | EmptyMember | Refill | Refuses,
            NoQuorum | ShortQuorum | Stalled | Reaping | ComparisonOverdue,
        ) => is_named(),
        (Down | CutOff | Refuses, Hints | OldState | EmptyMember)
        | (Refuses, Disk | RepeatedWarning | Uncompared)
        | (Late, SlowReplica)
        | (HostResources, Late | SlowReplica)
        | (Descriptors, Connections | Gateway | RepeatedWarning)
        | (MtuBlackHole, Down) => is_same_node,
        (MtuBlackHole | CertificateEnds, ZoneDown | ZoneIsolated) => {
            symptom.parts.iter().any(|part| explains(cause, part))
        }
        (Down | CutOff | Twin, RepeatedWarning) => mentions(symptom, cause),
        (MtuBlackHole, CutOff) => symptom.node.is_none() || mentions(cause, symptom),

        // `since_ms` is set only for a slow disk, which packet loss does not explain.
        (LossyLink | CongestedLink, SlowReplica) => symptom.since_ms.is_none() && mentions(cause, symptom),
        (ClientErrors | RejectedRequests, Failures) => cause.severity != Severity::Note,
        (HotKey, ClientErrors) => symptom.relations.is_overload,
        (Quota, Failures) => cause.severity == Severity::Critical,
        (Down | CutOff | ZoneDown | ZoneIsolated, Uncompared) => symptom.severity != Severity::Note,
        (
            Down | CutOff | Refuses | ZoneDown | ZoneIsolated,
            StalledTransfer | StalledRepair | Failures | Objective,
        )
        | (ZoneDown | ZoneIsolated, Stalled)
        | (Diverged, Down | CutOff | OldState | NoQuorum | ShortQuorum | Uncompared | Hints | Failures)
        | (ZoneDown | ZoneIsolated | CongestedLink, SiteLag)
        | (AllDown, Down | NoQuorum)
        | (SiblingLimit, ManySiblings | Failures)
        | (Paused | Stalled, StalledTransfer)
        | (SlowReplica | Late | LossyLink, Objective)
        | (CongestedLink, Objective | Failures | ClientErrors | Hints | StalledRepair | StalledTransfer)
        | (HotKey, HotRange) => true,
        _ => false,
    }
}

/// Places each cause before its symptoms. Groups are sorted by their most severe finding, with resolved ones
/// last.
pub(crate) fn ordered(mut findings: Vec<Diagnosis>) -> Vec<Diagnosis> {
    findings.sort_by_key(|finding| finding.severity);
    let causes: Vec<Option<usize>> =
        findings.iter().map(|symptom| findings.iter().position(|cause| explains(cause, symptom))).collect();
    let mut groups: Vec<Vec<(usize, Diagnosis)>> = vec![Vec::new(); findings.len()];
    for (index, finding) in findings.into_iter().enumerate() {
        let chain = std::iter::successors(Some(index), |index| *causes.get(*index)?).take(causes.len());
        if let Some((depth, root)) = chain.enumerate().last()
            && let Some(group) = groups.get_mut(root)
        {
            group.push((depth, Diagnosis { is_symptom: depth > 0, ..finding }));
        }
    }
    groups.iter_mut().for_each(|group| group.sort_by_key(|(depth, _)| *depth));
    groups.sort_by_key(|group| {
        let ended_ms = group.first().and_then(|(_, cause)| cause.until_ms);
        (ended_ms.map(Reverse), group.iter().map(|(_, finding)| finding.severity).min())
    });
    groups.into_iter().flatten().map(|(_, finding)| finding).collect()
}

#[cfg(test)]
mod tests {
    use dynamo_types::wire::operation::Operation;

    use super::super::sample::{NOON_MS, healthy, kill_node, name, operation, report_mut};
    use super::super::{CertificateFacts, ClusterSnapshot};

    fn outline(snapshot: &ClusterSnapshot) -> Vec<String> {
        snapshot
            .diagnose()
            .iter()
            .map(|finding| format!("{}{}", if finding.is_symptom { "  " } else { "" }, finding.code))
            .collect()
    }

    #[test]
    fn a_dead_node_during_a_join_is_one_cause() {
        let mut snapshot = healthy();
        snapshot.operation =
            Some(Operation { stalled: Some("node-3 is down; start it".into()), ..operation() });
        snapshot.stalled_on = vec![dynamo_types::id::NodeId(3)];
        kill_node(&mut snapshot, 3);
        assert_eq!(outline(&snapshot), ["down", "  short-quorum", "  stalled"]);
    }

    #[test]
    fn a_full_disk_and_an_expired_certificate_are_two_causes() {
        let mut snapshot = healthy();
        report_mut(&mut snapshot, 2).store.refuses_writes = Some("the disk is full".into());
        report_mut(&mut snapshot, 2).store.disk_free_bytes = 1;
        kill_node(&mut snapshot, 4);
        let node = Some(name(4));
        let file = "".into();
        let until_ms = Some(NOON_MS - 1);
        snapshot.certificates.push(CertificateFacts {
            whose: "node-4".into(),
            node,
            file,
            until_ms,
            validity: None,
            authority: None,
            revoked: None,
        });
        assert_eq!(outline(&snapshot), ["refuses", "  disk", "certificate-ends", "  down", "  short-quorum"]);
        assert!(snapshot.diagnose()[2].command.contains("--node-id 0000000000000004"), "no file is invented");
    }

    #[test]
    fn dead_node_that_restores_most_quorums_comes_first() {
        let mut snapshot = healthy();
        snapshot.ring.truncate(3);
        [1, 3, 4].into_iter().for_each(|number| kill_node(&mut snapshot, number));
        assert_eq!(outline(&snapshot), ["down", "  no-quorum", "down", "down"]);
        assert_eq!(snapshot.diagnose()[0].node.as_deref(), Some("node-3"));
    }
}

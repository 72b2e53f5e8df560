//! Adds to each cause the audit entries and restarts from just before it began.

use std::cmp::Reverse;

use dynamo_types::shell::printable;

use crate::findings::action::Action;
use crate::findings::checkup::AuditedChange;
use crate::findings::{Check, ClusterSnapshot, Diagnosis, Severity};
use crate::format::abbreviate;

/// How long before a finding a change is shown.
const BEFORE_MS: u64 = 15 * 60_000;

/// Clocks differ, and a command is logged only when it has finished.
const AFTER_MS: u64 = 2_000;

/// The number shown of commands, and of the nodes' own events, so that neither hides the other.
const SHOWN_EACH: usize = 3;

const TEXT_CHARS_MAX: usize = 200;

/// Whether [`add_changes`] applies to a finding.
pub fn wants_changes(finding: &Diagnosis) -> bool {
    !finding.is_past() && !finding.is_symptom && finding.severity != Severity::Note
}

/// A finding whose start is unknown gets the latest changes.
pub fn add_changes(snapshot: &ClusterSnapshot, audited: &[AuditedChange], findings: &mut [Diagnosis]) {
    let changes = timeline(snapshot, audited);
    for finding in findings.iter_mut().filter(|finding| wants_changes(finding)) {
        let began_ms = finding.since_ms.unwrap_or(snapshot.now_ms);
        let period = began_ms.saturating_sub(BEFORE_MS)..=began_ms.saturating_add(AFTER_MS);
        let mut shown: Vec<(&AuditedChange, Vec<String>)> = Vec::new();
        for change in changes.iter().filter(|change| period.contains(&change.at_ms)) {
            let node = snapshot.name_of(change.node);
            if !concerns(finding, change, &node) {
                continue;
            }
            let alike = shown.iter().filter(|(other, _)| other.who.is_some() == change.who.is_some()).count();
            let is_same = |other: &AuditedChange| {
                (&other.who, &other.what) == (&change.who, &change.what)
                    && other.at_ms - change.at_ms <= AFTER_MS
            };
            match shown.iter_mut().find(|(other, _)| is_same(other)) {
                Some((_, nodes)) => nodes.push(node),
                None if alike < SHOWN_EACH => shown.push((change, vec![node])),
                None => {}
            }
        }
        let when = if finding.since_ms.is_some() { "before it began" } else { "recent change" };
        for (change, mut nodes) in shown.into_iter().rev() {
            nodes.sort();
            nodes.dedup();
            let by = change.who.as_ref().map_or_else(String::new, |who| format!(" by {who}"));
            let time = snapshot.clock_time(change.at_ms);
            let nodes = abbreviate(&nodes);
            let what = &change.what;
            let more = if what.chars().count() > TEXT_CHARS_MAX { " ..." } else { "" };
            finding
                .evidence
                .push(printable(&format!("{when}, {time} on {nodes}{by}: {what:.TEXT_CHARS_MAX$}{more}")));
        }
    }
}

/// Whether a change, logged by `node`, is about the finding's node, its bucket or token, or its topic.
fn concerns(finding: &Diagnosis, change: &AuditedChange, node: &str) -> bool {
    if finding.code == Check::RepeatedAction {
        return false;
    }
    let action = change.action.as_ref();
    let mut subjects: Vec<String> =
        finding.what.split([' ', ',', ':', ';', '`']).map(str::to_owned).collect();
    subjects.extend(finding.relations.bucket.iter().map(ToString::to_string));
    let is_subject = |name: &str| subjects.iter().any(|subject| subject == name);
    let is_local = change.who.is_none() || action.is_some_and(Action::is_local);
    let is_about = |name: &String| {
        change.peer.as_ref() == Some(name)
            || action.is_some_and(|action| action.names_node(name))
            || (is_local && name == node)
    };
    finding.with_parts().flat_map(|part| part.node.iter().chain(&part.relations.nodes)).any(is_about)
        || (is_local && is_subject(node))
        || action.and_then(Action::subject).is_some_and(is_subject)
        || action.is_some_and(|action| may_cause(action, finding.code))
}

/// Whether an action can cause this kind of finding on any node.
fn may_cause(action: &Action, check: Check) -> bool {
    let sets_transfers = matches!(action, Action::Limit {} | Action::Pause { .. });
    match check {
        Check::Paused
        | Check::Stalled
        | Check::StalledTransfer
        | Check::StalledRepair
        | Check::Skew
        | Check::HotRange => sets_transfers || matches!(action, Action::Commit { .. } | Action::Cancel {}),
        Check::Hints | Check::SiteLag | Check::Refill | Check::Uncompared => {
            sets_transfers || matches!(action, Action::SendHints {} | Action::DropHints { .. })
        }
        Check::NoQuorum | Check::ShortQuorum | Check::NoOverlap | Check::Objective | Check::Failures => {
            matches!(action, Action::SetCluster { .. })
        }
        Check::RejectedTokens | Check::CutOff => {
            matches!(action, Action::Revoke { .. } | Action::RevokeToken { .. })
        }
        _ => false,
    }
}

/// The changes by the observer's clock, newest first.
pub(super) fn timeline(snapshot: &ClusterSnapshot, audited: &[AuditedChange]) -> Vec<AuditedChange> {
    let mut changes = Vec::new();
    for (member, report) in snapshot.responding() {
        let node = member.node;
        let known = changes.len();
        let own = audited.iter().rev().filter(|change| change.node == node);
        changes
            .extend(own.map(|it| AuditedChange { at_ms: snapshot.local_ms(report, it.at_ms), ..it.clone() }));
        // Without its audit log, the uptime still tells of the last start.
        if changes.len() == known {
            let at_ms = snapshot.now_ms.saturating_sub(report.uptime_ms);
            let what = "node started".to_owned();
            changes.push(AuditedChange { node, at_ms, who: None, what, action: None, peer: None });
        }
    }
    changes.sort_by_key(|change| Reverse(change.at_ms));
    changes
}

#[cfg(test)]
mod tests {
    use dynamo_types::id::NodeId;

    use super::*;
    use crate::findings::sample::{NOON_MS, healthy, report_mut};

    #[test]
    fn only_related_changes_just_before_a_finding_are_shown() {
        let mut snapshot = healthy();
        report_mut(&mut snapshot, 4).uptime_ms = 11 * 60_000;
        let audited = [
            (1, 60, "send", Action::SendHints {}),
            (2, 12, "send \n", Action::SendHints {}),
            (3, 12, "send \n", Action::SendHints {}),
            (1, 11, "issue token hints", Action::IssueToken { name: "hints".into() }),
            (1, 5, "send", Action::SendHints {}),
        ]
        .map(|(n, minutes, what, action)| AuditedChange {
            node: NodeId(n),
            at_ms: NOON_MS - minutes * 60_000,
            who: Some("ada".into()),
            what: what.into(),
            action: Some(action),
            peer: None,
        });
        let mut findings = [Diagnosis::new(Severity::Warning, Check::Hints, "", "")
            .of(&"node-4")
            .since(Some(NOON_MS - 600_000))];
        add_changes(&snapshot, &audited, &mut findings);
        assert_eq!(
            findings[0].evidence,
            [
                r"before it began, 11:48:00 on node-2, node-3 by ada: send \n",
                "before it began, 11:49:00 on node-4: node started"
            ]
        );
    }
}

//! Reads the latest changes from the nodes' audit logs.

use dynamo_ops::findings::Diagnosis;
use dynamo_ops::findings::action::Action;
use dynamo_ops::findings::checkup::{self, AuditedChange};
use dynamo_types::wire::audit::{AuditEntry, AuditKind, AuditLine};
use dynamo_types::wire::protocol_7::complete_audit_event;
use futures_util::future::join_all;
use serde_json::Value;

use crate::cluster::survey::Survey;
use crate::prelude::*;

/// Adds to the findings what changed before them.
pub(crate) async fn add_changes(members: &Members, survey: &Survey, findings: &mut [Diagnosis]) {
    if !findings.iter().any(checkup::wants_changes) {
        return;
    }
    let reads = survey.responding().map(async |(node, _)| {
        let lines: Vec<AuditLine> =
            members.observer().fetch(node.address, &Query::AuditTail).await.unwrap_or_default();
        lines.iter().filter_map(|line| change(node.node, line)).collect::<Vec<_>>()
    });
    checkup::add_changes(&survey.snapshot, &join_all(reads).await.concat(), findings);
}

pub(super) fn change(node: NodeId, line: &AuditLine) -> Option<AuditedChange> {
    let AuditEntry::<Value> { at_ms, mut event, .. } = serde_json::from_str(&line.text).ok()?;
    complete_audit_event(&mut event);
    let action = event.request.and_then(Action::of);
    let is_change = event.kind == AuditKind::Note || event.outcome.as_deref() == Some("done");
    is_change.then_some(AuditedChange {
        node,
        at_ms,
        who: event.who,
        what: event.what,
        action,
        peer: event.peer,
    })
}

//! Reads the latest changes from the nodes' audit logs.

use dynamo_ops::Observer;
use dynamo_ops::findings::Diagnosis;
use dynamo_ops::findings::checkup::{self, AuditedChange};
use dynamo_types::wire::audit::{AuditEntry, AuditKind, AuditLine};
use futures_util::future::join_all;
use serde_json::Value;
use tokio::time::timeout;

use crate::cluster::survey::{STATUS_TIMEOUT, Survey};
use crate::prelude::*;

const PAGE_LINES: u32 = 1000;

/// Adds to the findings what changed before them.
pub(crate) async fn add_changes(members: &Members, survey: &Survey, findings: &mut [Diagnosis]) {
    if !findings.iter().any(checkup::wants_changes) {
        return;
    }
    let reads = survey.responding().map(async |(node, report)| {
        let lines = if report.whoami.speaks.supports(Feature::Checkups) {
            members.observer().fetch(node.address, &Query::AuditTail).await.ok()
        } else {
            timeout(STATUS_TIMEOUT, last_pages(members.observer(), node)).await.ok().flatten()
        };
        lines.iter().flatten().filter_map(|line| change(node.node, line)).collect::<Vec<_>>()
    });
    checkup::add_changes(&survey.snapshot, &join_all(reads).await.concat(), findings);
}

/// Older releases can only page forwards.
async fn last_pages(observer: &Observer, node: &NodeView) -> Option<Vec<AuditLine>> {
    let mut lines: Vec<AuditLine> = Vec::new();
    loop {
        let after = lines.last().map_or(0, |line| line.sequence);
        let page: Vec<AuditLine> =
            observer.fetch(node.address, &Query::Audit { after, limit: PAGE_LINES }).await.ok()?;
        if page.last().is_none_or(|line| line.sequence <= after) {
            return Some(lines);
        }
        lines.extend(page);
        lines.drain(..lines.len().saturating_sub(PAGE_LINES as usize));
    }
}

pub(super) fn change(node: NodeId, line: &AuditLine) -> Option<AuditedChange> {
    let AuditEntry::<Value> { at_ms, event, .. } = serde_json::from_str(&line.text).ok()?;
    let is_change = event.kind == AuditKind::Note || event.outcome.as_deref() == Some("done");
    is_change.then_some(AuditedChange { node, at_ms, who: event.who, what: event.what })
}

//! Records mass deletions of keys or siblings. Unlike admin requests, they proceed if the log cannot be written: they free a full disk.

use dynamo_types::id::Name;
use dynamo_types::wire::audit::{AuditKind, BulkResolve, MassDeletion};
use serde_json::json;

use super::events::{of_caller, truncated};
use super::writer::{COALESCED, Job};
use super::{AuditError, Auditor, Caller, Event, PendingEntry};

impl Auditor {
    /// Records a deletion that a tool is about to make.
    pub(crate) async fn deletion_starting(
        &self,
        caller: &Caller,
        deletion: &MassDeletion,
    ) -> Result<(), AuditError> {
        let MassDeletion { bucket, prefix, keys, .. } = deletion;
        let prefix = prefix.as_ref().map(|prefix| truncated(prefix.to_string()));
        let selection =
            prefix.as_ref().map_or_else(|| "list".to_owned(), |prefix| format!("prefix `{prefix}`"));
        let what = format!("delete {} from bucket {bucket} by {selection}", count(*keys));
        let request = json!({ "delete_keys": { "bucket": bucket, "prefix": prefix, "keys": keys } });
        let event = Event { request: Some(request), ..of_caller(AuditKind::Note, what, caller) };
        self.write_deletion(bucket, event).await.map(drop)
    }

    /// Records a bulk resolve that a tool is about to make.
    pub(crate) async fn resolve_starting(
        &self,
        caller: &Caller,
        resolve: &BulkResolve,
    ) -> Result<(), AuditError> {
        let BulkResolve { bucket, strategy, keys } = resolve;
        // The default strategy has no option.
        let how = if strategy.as_str() == "three-way" {
            "three-way merge".to_owned()
        } else {
            format!("--{strategy}")
        };
        let what = format!("resolve {} in bucket {bucket} by {how}", count(*keys));
        let request = json!({ "resolve_keys": resolve });
        let event = Event { request: Some(request), ..of_caller(AuditKind::Note, what, caller) };
        self.write_deletion(bucket, event).await.map(drop)
    }

    /// Records FLUSHDB or FLUSHALL before it deletes from a bucket. `None`: it has no entry of its own.
    pub(crate) async fn flush_starting(
        &self,
        caller: &Caller,
        command: &str,
        bucket: &Name,
    ) -> Option<PendingEntry> {
        let what = format!("delete all keys from bucket {bucket} ({command})");
        let request = json!({ "flush": { "bucket": bucket, "command": command } });
        let event = Event { request: Some(request), ..of_caller(AuditKind::Asked, what, caller) };
        let sequence = self.write_deletion(bucket, event.clone()).await.ok()?;
        (sequence != COALESCED).then(|| PendingEntry { sequence, event: Box::new(event) })
    }

    pub(crate) async fn flush_ended(&self, pending: PendingEntry, deleted: u64, error: Option<&str>) {
        let (outcome, detail) = match error {
            None => ("done", format!("{} deleted", count(deleted))),
            Some(error) => ("incomplete", format!("at least {} deleted: {error}", count(deleted))),
        };
        let event = Event {
            kind: AuditKind::Answered,
            of: Some(pending.sequence),
            outcome: Some(outcome.to_owned()),
            detail: Some(detail),
            ..*pending.event
        };
        // The writer logs a failure.
        _ = self.sync(|done| Job::Write { event: Box::new(event), done }).await;
    }

    async fn write_deletion(&self, bucket: &Name, event: Event) -> Result<u64, AuditError> {
        self.sync(|done| Job::Deletion { bucket: bucket.clone(), event: Box::new(event), done }).await
    }
}

fn count(keys: u64) -> String {
    format!("{keys} {}", if keys == 1 { "key" } else { "keys" })
}

//! Records mass deletions. Unlike admin requests, they proceed if the log cannot be written: they free a full disk.

use serde_json::json;
use shared::id::Name;
use shared::wire::audit::{AuditKind, MassDeletion};
use tokio::sync::oneshot;

use super::events::{clipped, of_caller};
use super::writer::{COALESCED, Job};
use super::{Asked, AuditError, Auditor, Caller, Event};

impl Auditor {
    /// Records a deletion that a tool is about to make.
    pub(crate) async fn deletion_starting(
        &self,
        caller: &Caller,
        deletion: &MassDeletion,
    ) -> Result<(), AuditError> {
        let MassDeletion { bucket, prefix, keys, .. } = deletion;
        let prefix = prefix.as_ref().map(|prefix| clipped(prefix.to_string()));
        let selection =
            prefix.as_ref().map_or_else(|| "list".to_owned(), |prefix| format!("prefix `{prefix}`"));
        let what = format!("delete {} from bucket {bucket} by {selection}", count(*keys));
        let request = json!({ "delete_keys": { "bucket": bucket, "prefix": prefix, "keys": keys } });
        let event = Event { request: Some(request), ..of_caller(AuditKind::Note, what, caller) };
        self.write_deletion(bucket, event).await.map(drop)
    }

    /// Records FLUSHDB or FLUSHALL before it deletes from a bucket. `None`: it has no entry of its own.
    pub(crate) async fn flush_starting(
        &self,
        caller: &Caller,
        command: &str,
        bucket: &Name,
    ) -> Option<Asked> {
        let what = format!("delete all keys from bucket {bucket} ({command})");
        let request = json!({ "flush": { "bucket": bucket, "command": command } });
        let event = Event { request: Some(request), ..of_caller(AuditKind::Asked, what, caller) };
        let sequence = self.write_deletion(bucket, event.clone()).await.ok()?;
        (sequence != COALESCED).then(|| Asked { sequence, event: Box::new(event) })
    }

    pub(crate) async fn flush_ended(&self, asked: Asked, deleted: u64, error: Option<&str>) {
        let (outcome, detail) = match error {
            None => ("done", format!("{} deleted", count(deleted))),
            Some(error) => ("incomplete", format!("at least {} deleted: {error}", count(deleted))),
        };
        let event = Event {
            kind: AuditKind::Answered,
            of: Some(asked.sequence),
            outcome: Some(outcome.to_owned()),
            detail: Some(detail),
            ..*asked.event
        };
        let (written, when_written) = oneshot::channel();
        self.write(event, move |result| drop(written.send(result)));
        // The writer logs a failure.
        let _ = when_written.await;
    }

    async fn write_deletion(&self, bucket: &Name, event: Event) -> Result<u64, AuditError> {
        let (written, when_written) = oneshot::channel();
        let done = Box::new(move |result| drop(written.send(result)));
        // A job that cannot be sent closes the channel.
        drop(self.jobs.send(Job::Deletion { bucket: bucket.clone(), event: Box::new(event), done }));
        when_written.await.unwrap_or_else(|_| Err(AuditError("the writer thread has exited".into())))
    }
}

fn count(keys: u64) -> String {
    format!("{keys} {}", if keys == 1 { "key" } else { "keys" })
}

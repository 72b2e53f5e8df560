//! Builds audit events from admin requests, their results, refusals and notes.

use dynamo_core::interface::effect::FinalOutcome;
use dynamo_core::metadata::ClusterState;
use dynamo_types::id::{Boot, Name};
use dynamo_types::wire::admin::{AdminResult, Done};
use dynamo_types::wire::audit::AuditKind;
use dynamo_types::wire::control::Command;

use super::{Caller, Event, PendingEntry, Refusal, describe};

/// A larger request is logged as text only, without JSON. Thousands of staged changes fit.
const REQUEST_BYTES_MAX: usize = 128 * 1024;

/// Longest description of a request, in characters.
const DESCRIPTION_CHARS_MAX: usize = 2048;

fn event(kind: AuditKind, what: String) -> Event {
    Event {
        kind,
        who: None,
        serial: None,
        from: None,
        what,
        request: None,
        of: None,
        state_before: None,
        state_after: None,
        outcome: None,
        detail: None,
        times: None,
        peer: None,
    }
}

pub(super) fn of_caller(kind: AuditKind, what: String, caller: &Caller) -> Event {
    let (who, serial) = caller.known.clone().unzip();
    Event { who, serial, from: Some(caller.from.to_string()), ..event(kind, what) }
}

/// An informational event with no caller.
pub(super) fn note(message: String) -> Event {
    event(AuditKind::Note, message)
}

pub(super) fn started(boot: Boot) -> Event {
    let text = format!("node started (boot {boot}, version {})", env!("CARGO_PKG_VERSION"));
    Event { request: Some(serde_json::json!({ "boot": boot.0 })), ..note(text) }
}

/// The event logged before an admin request runs.
pub(super) fn request(
    caller: &Caller,
    command: &Command,
    state_before: u64,
    state: Option<&ClusterState>,
) -> Event {
    let (what, request) = describe::command(command, state);
    Event {
        request: Some(request).filter(|request| request.to_string().len() <= REQUEST_BYTES_MAX),
        state_before: Some(state_before),
        ..of_caller(AuditKind::Asked, truncated(what), caller)
    }
}

/// What the audit log says of a command. It has no secrets or hashes of them.
pub(crate) fn command_text(command: &Command, state: Option<&ClusterState>) -> String {
    truncated(describe::command(command, state).0)
}

/// What the audit log says of a command's result.
pub(crate) fn result_text(result: &AdminResult) -> String {
    result.as_ref().map_or_else(ToString::to_string, done_text)
}

pub(super) fn truncated(mut message: String) -> String {
    if let Some((end, _)) = message.char_indices().nth(DESCRIPTION_CHARS_MAX) {
        message.truncate(end);
        message.push_str(" ...");
    }
    message
}

/// The event for the result of an admin request.
pub(super) fn result(pending: PendingEntry, result: &AdminResult, state_after: u64) -> Event {
    let (outcome, version) = match result {
        Ok(done) => ("done", version_of(done)),
        Err(failure) => (failure.code(), 0),
    };
    Event {
        kind: AuditKind::Answered,
        of: Some(pending.sequence),
        // If another member made the change, this node may not have the new version yet.
        state_after: Some(state_after.max(version)),
        outcome: Some(outcome.to_owned()),
        detail: Some(result_text(result)),
        ..*pending.event
    }
}

/// The event for the outcome of a request that was answered as unknown.
pub(super) fn outcome(pending: PendingEntry, outcome: &FinalOutcome, state_after: u64) -> Event {
    let (outcome, detail) = match outcome {
        FinalOutcome::Applied(done) => {
            ("done", format!("{}, after its outcome was reported as unknown", done_text(done)))
        }
        FinalOutcome::Discarded => {
            ("discarded", "nothing was changed, and the request can no longer take effect".to_owned())
        }
        FinalOutcome::NotInEffect => (
            "not-in-effect",
            "it was discarded, or undone by a later change, and can no longer take effect".to_owned(),
        ),
    };
    Event {
        kind: AuditKind::Answered,
        of: Some(pending.sequence),
        state_after: Some(state_after),
        outcome: Some(outcome.to_owned()),
        detail: Some(detail),
        ..*pending.event
    }
}

/// The event for a refusal. `times` is the repeat count if it was coalesced.
pub(super) fn refused(refusal: Refusal, from: String, times: Option<u64>) -> Event {
    let Refusal { caller, what, code, reason } = refusal;
    Event {
        from: Some(from),
        outcome: Some(code),
        detail: Some(reason),
        times,
        ..of_caller(AuditKind::Refused, what, &caller)
    }
}

/// The event for refusals that were only counted.
pub(super) fn refused_many(times: u64) -> Event {
    let message = "too many to record individually".to_owned();
    Event {
        outcome: Some("refused".to_owned()),
        detail: Some(message),
        times: Some(times),
        ..event(AuditKind::Refused, "other connections and requests".to_owned())
    }
}

/// Mass deletions that were only counted.
pub(super) fn deleted_often(who: Option<String>, bucket: &Name, times: u64) -> Event {
    Event { who, times: Some(times), ..note(format!("delete many keys from bucket {bucket}")) }
}

/// The cluster metadata version that the request produced, or 0 if it does not change the metadata.
fn version_of(done: &Done) -> u64 {
    match done {
        Done::Initialised { version }
        | Done::Staged { version, .. }
        | Done::Cleared { version, .. }
        | Done::Committed { version, .. }
        | Done::Cancelling { version }
        | Done::Set { version }
        | Done::BucketSet { version, .. }
        | Done::BucketDeleted { version } => *version,
        Done::Begun | Done::Dropped { .. } => 0,
    }
}

fn done_text(done: &Done) -> String {
    match done {
        Done::Initialised { .. } => "cluster created".to_owned(),
        Done::Staged { numbers, .. } => format!("staged as {}", describe::list(numbers)),
        Done::Cleared { numbers, .. } => format!("cleared {}", describe::list(numbers)),
        Done::Committed { operation, .. } => format!("committed as operation {operation}"),
        Done::Cancelling { .. } => "cancellation started".to_owned(),
        Done::Set { .. } => "applied".to_owned(),
        Done::BucketSet { id, is_new: true, .. } => format!("bucket created with id {id}"),
        Done::BucketSet { id, is_new: false, .. } => format!("bucket {id} is up to date"),
        Done::BucketDeleted { .. } => "bucket deleted".to_owned(),
        Done::Begun => "started".to_owned(),
        Done::Dropped { records } => format!("{records} records dropped"),
    }
}

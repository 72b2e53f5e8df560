//! Builds audit events from admin requests, their results, refusals and notes.

use dynamo_core::state::ClusterState;
use shared::error::Failure;
use shared::id::Name;
use shared::wire::admin::{Admin, AdminResult, Done};
use shared::wire::audit::AuditKind;
use shared::wire::control::{AdminRequest, Received};

use super::{Asked, Caller, Event, Refusal, describe};

/// A larger request is logged as text only, without JSON. Thousands of staged changes fit.
const REQUEST_BYTES_MAX: usize = 128 * 1024;

/// Longest description of a request, in characters.
const WORDS_MAX: usize = 2048;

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
    }
}

pub(super) fn of_caller(kind: AuditKind, what: String, caller: &Caller) -> Event {
    let (who, serial) = caller.known.clone().unzip();
    Event { who, serial, from: Some(caller.from.to_string()), ..event(kind, what) }
}

/// An informational event with no caller.
pub(super) fn note(words: String) -> Event {
    event(AuditKind::Note, words)
}

/// An informational event reported by a caller.
pub(super) fn note_by(caller: &Caller, what: String) -> Event {
    of_caller(AuditKind::Note, what, caller)
}

/// The event logged before an admin request runs.
pub(super) fn asked(
    caller: &Caller,
    admin: &AdminRequest,
    state_before: u64,
    state: Option<&ClusterState>,
) -> Event {
    let (what, request) = match admin {
        Received::Base(Admin::DeleteBucket { bucket }) => {
            describe::delete_bucket(*bucket, state.and_then(|state| Some(&state.buckets.get(bucket)?.name)))
        }
        Received::Base(admin) => (describe::text(admin), describe::json(admin)),
        Received::Extension(command) => describe::command(command),
    };
    Event {
        request: Some(request).filter(|request| request.to_string().len() <= REQUEST_BYTES_MAX),
        state_before: Some(state_before),
        ..of_caller(AuditKind::Asked, clipped(what), caller)
    }
}

pub(super) fn clipped(mut words: String) -> String {
    if let Some((end, _)) = words.char_indices().nth(WORDS_MAX) {
        words.truncate(end);
        words.push_str(" ...");
    }
    words
}

/// The event for the result of an admin request.
pub(super) fn answered(asked: Asked, result: &AdminResult, state_after: u64) -> Event {
    let (outcome, detail, version) = match result {
        Ok(done) => ("done", done_text(done), version_of(done)),
        Err(failure) => (Failure::code(failure), failure.to_string(), 0),
    };
    Event {
        kind: AuditKind::Answered,
        of: Some(asked.sequence),
        // If another member made the change, this node may not have the new version yet.
        state_after: Some(state_after.max(version)),
        outcome: Some(outcome.to_owned()),
        detail: Some(detail),
        ..*asked.event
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
    let words = "too many to record individually".to_owned();
    Event {
        outcome: Some("refused".to_owned()),
        detail: Some(words),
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
    let numbers = |numbers: &[u64]| numbers.iter().map(u64::to_string).collect::<Vec<_>>().join(", ");
    match done {
        Done::Initialised { .. } => "cluster created".to_owned(),
        Done::Staged { numbers: staged, .. } => format!("staged as {}", numbers(staged)),
        Done::Cleared { numbers: cleared, .. } => format!("cleared {}", numbers(cleared)),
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

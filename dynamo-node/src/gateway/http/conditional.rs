//! Writes with `If-Match` or `If-None-Match`.

use dynamo_types::error::{Failure, Outcome};
use dynamo_types::key::{Key, Value};
use dynamo_types::wire::update::{Expiry, Operation, Precondition, Update, Updated, Version};
use hyper::HeaderMap;
use hyper::header::{IF_MATCH, IF_NONE_MATCH, IF_UNMODIFIED_SINCE};

use super::Call;
use super::etag::{if_match, if_none_match, is_malformed, precondition_failed, with_etag};
use super::headers::list;
use super::render::{CONTEXT, HttpResponse, Problem, json_response, with_context, written};

/// Empty for a plain write.
pub(super) fn preconditions(call: &Call, headers: &HeaderMap) -> Result<Vec<Precondition>, Problem> {
    let conditions: Vec<_> = if_match(headers).into_iter().chain(if_none_match(headers)).collect();
    let is_empty = |name| headers.contains_key(&name) && list(headers, name).next().is_none();
    let detail = if headers.contains_key(IF_UNMODIFIED_SINCE) && !headers.contains_key(IF_MATCH) {
        "If-Unmodified-Since is not supported; send If-Match with the key's ETag"
    } else if conditions.is_empty() {
        return Ok(conditions);
    } else if is_empty(IF_MATCH) || is_empty(IF_NONE_MATCH) {
        "If-Match and If-None-Match must not be empty; send ETags or *"
    } else if is_malformed(headers) {
        "If-Match or If-None-Match is malformed, so nothing was written; send ETags of this key, or * without quotes"
    } else if headers.contains_key(CONTEXT) {
        "a conditional write replaces all siblings; omit Dynamo-Context"
    } else if call.query.w.or(call.query.r).is_some() {
        "a conditional write always uses a majority; omit r and w"
    } else {
        return Ok(conditions);
    };
    Err(Problem::malformed(detail))
}

/// Writes the value, or deletes if there is none.
pub(super) async fn write(
    call: &Call,
    key: Key,
    value: Option<Value>,
    preconditions: Vec<Precondition>,
) -> Result<HttpResponse, Problem> {
    let expiry = Expiry::from_time_to_live_ms(call.query.ttl_ms);
    let operation = value.map_or(Operation::Delete, |value| Operation::Put(value, expiry));
    let mut update = Update::new(call.bucket.id, key, vec![operation]);
    update.preconditions = preconditions;
    let majority = call.backend.metadata()?.state.key_majority();
    let updated = send(call, update).await?;
    if !updated.is_applied {
        return Ok(condition_failed(updated.version));
    }
    let context = updated.context.as_ref();
    Ok(with_etag(with_context(json_response(&written(context, 1, majority)), context), updated.version))
}

/// Runs an update at most once.
pub(super) async fn send(call: &Call, update: Update) -> Result<Updated, Problem> {
    let is_conditional = !update.preconditions.is_empty();
    call.backend.update(update).await.map_err(|failure| problem(failure, is_conditional))
}

/// A 412 has no context, which would replace a value that the client has not read.
pub(super) fn condition_failed(version: Version) -> HttpResponse {
    let detail = if version.is_absent() {
        "the key has no value; nothing was written"
    } else {
        "the key's current ETag fails the condition; nothing was written: read the key again"
    };
    with_etag(precondition_failed(detail), version)
}

fn problem(failure: Failure, is_conditional: bool) -> Problem {
    let mut problem = Problem::from(failure);
    if problem.outcome == Outcome::Unknown {
        problem.detail += "; the write may still take effect, so read the key: ";
        problem.detail += if is_conditional {
            "a retry could get 412 because of it"
        } else {
            "a retry could apply it twice"
        };
    }
    problem
}

#[cfg(test)]
mod tests {
    use hyper::header::RETRY_AFTER;

    use super::*;

    #[test]
    fn unknown_outcome_has_no_retry_after() {
        let problem = problem(Failure::OutcomeUnknown { needed: 2, reached: 1 }, true);
        assert_eq!((problem.status.as_u16(), problem.outcome), (504, Outcome::Unknown));
        assert!(!problem.into_response().headers().contains_key(RETRY_AFTER));
    }
}

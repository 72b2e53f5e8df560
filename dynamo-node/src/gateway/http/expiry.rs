//! PATCH of one key, which changes its TTL and leaves its value alone.

use dynamo_types::error::ErrorCode;
use dynamo_types::key::Key;
use dynamo_types::wire::update::{Expiry, Operation, Output, TtlCondition, Update};
use hyper::{HeaderMap, StatusCode};
use serde_json::json;

use super::headers::refuse_context;
use super::render::{HttpResponse, Problem, json_response};
use super::upload::Upload;
use super::{Call, conditional, types};

/// Runs like Redis's EXPIRE, so it neither creates a key nor undoes a concurrent write.
pub(super) async fn change(
    call: &Call,
    key: Key,
    headers: &HeaderMap,
    body: Upload,
) -> Result<HttpResponse, Problem> {
    refuse_context(headers)?;
    let preconditions = conditional::preconditions(call, headers)?;
    let (body, _charge) = body.value(call.bucket.value_bytes_max).await?;
    if call.query.ttl_ms.is_none() || !body.as_bytes().is_empty() {
        return Err(Problem::malformed(
            "PATCH changes only the TTL, so nothing was written; send ?ttl=DURATION or ?ttl=never, without a body",
        ));
    }
    let arrival = call.caller.input.start_request();
    let expiry = Expiry::from_time_to_live_ms(call.query.ttl_ms);
    let operations = vec![Operation::Expire(expiry, TtlCondition::Always), Operation::GetExpiry];
    let mut update = Update::new(call.bucket.id, key, operations).or_convergent();
    update.preconditions = preconditions;
    update.allows_resets = true;
    let updated = arrival.scope(conditional::send(call, update)).await?;
    if !updated.is_applied {
        return Ok(conditional::condition_failed(updated.version));
    }
    let outputs: Result<Vec<_>, _> = updated.results.into_iter().collect();
    match outputs.map_err(|error| types::rejected(call, error))?.pop() {
        Some(Output::Expires(expires_ms)) => Ok(json_response(&json!({ "expires_ms": expires_ms }))),
        _ => Ok(Problem::new(StatusCode::NOT_FOUND, ErrorCode::NotFound, "key not found").into_response()),
    }
}

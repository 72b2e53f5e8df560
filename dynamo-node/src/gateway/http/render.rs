//! Response bodies: problem documents (RFC 9457), and keys and values in JSON.

use std::fmt;
use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use dynamo_types::context::Context;
use dynamo_types::error::{ErrorCode, Failure, Outcome};
use dynamo_types::key::Key;
use dynamo_types::wire::client::{Got, Written};
use http_body_util::combinators::UnsyncBoxBody;
use http_body_util::{BodyExt, Full};
use hyper::header::{CONTENT_TYPE, HeaderName, HeaderValue, RETRY_AFTER};
use hyper::{Response, StatusCode};
use serde::de::value::MapAccessDeserializer;
use serde::{Deserialize, Deserializer, de};
use serde_json::{Value, json};

use crate::gateway::access::RateLimited;
use crate::gateway::memory::{Charge, Exhausted, Pool};

pub(super) type HttpResponse = Response<UnsyncBoxBody<Bytes, Exhausted>>;

pub(super) const CONTEXT: HeaderName = HeaderName::from_static("dynamo-context");

/// HTTP clients reject longer headers, so a larger context is sent only in the JSON body.
const HEADER_BYTES_MAX: usize = 12 * 1024;

pub(super) fn response(kind: &str, body: impl Into<Bytes>) -> HttpResponse {
    with_header(Response::new(boxed(Full::new(body.into()))), CONTENT_TYPE, kind)
}

pub(super) fn boxed(body: Full<Bytes>) -> UnsyncBoxBody<Bytes, Exhausted> {
    body.map_err(|never| match never {}).boxed_unsync()
}

/// Wraps `bytes` so that they count against the memory budget until hyper has written them.
pub(super) fn charged(pool: &Arc<Pool>, bytes: Bytes) -> Bytes {
    struct Charged {
        bytes: Bytes,
        _charge: Charge,
    }
    impl AsRef<[u8]> for Charged {
        fn as_ref(&self) -> &[u8] {
            &self.bytes
        }
    }
    let charge = pool.charge();
    charge.set(bytes.len());
    Bytes::from_owner(Charged { bytes, _charge: charge })
}

/// Applies `charged` to the body of a response that is not streamed.
pub(super) async fn charged_response(
    pool: &Arc<Pool>,
    response: HttpResponse,
) -> Result<HttpResponse, Problem> {
    let (head, body) = response.into_parts();
    let bytes = body.collect().await?.to_bytes();
    Ok(HttpResponse::from_parts(head, boxed(Full::new(charged(pool, bytes)))))
}

pub(super) fn json_response(value: &Value) -> HttpResponse {
    response("application/json", format!("{value}\n"))
}

pub(super) fn with_header(mut response: HttpResponse, name: HeaderName, value: &str) -> HttpResponse {
    response.headers_mut().extend(HeaderValue::from_str(value).map(|value| (name, value)));
    response
}

pub(super) fn with_context(response: HttpResponse, context: Option<&Context>) -> HttpResponse {
    let text = context.map(Context::to_string).filter(|text| text.len() <= HEADER_BYTES_MAX);
    text.iter().fold(response, |response, text| with_header(response, CONTEXT, text))
}

pub(super) fn with_status(mut response: HttpResponse, status: StatusCode) -> HttpResponse {
    *response.status_mut() = status;
    response
}

/// An error response. `code` is one that `dynamo-ctl explain` documents.
#[derive(Debug)]
pub(super) struct Problem {
    pub(super) status: StatusCode,
    pub(super) code: ErrorCode,
    pub(super) detail: String,
    pub(super) outcome: Outcome,
}

/// Marks a response as a failure, for accounting.
#[derive(Debug, Clone)]
pub(super) struct Failed(pub(super) ErrorCode, pub(super) String);

pub(super) fn rate_limited(limited: &RateLimited) -> HttpResponse {
    let problem = Problem::new(StatusCode::TOO_MANY_REQUESTS, ErrorCode::RateLimited, limited.to_string());
    with_header(problem.into_response(), RETRY_AFTER, &(limited.wait.as_secs() + 1).to_string())
}

impl Problem {
    /// `None` for problems that are part of normal use.
    pub(super) fn failure(&self) -> Option<Failed> {
        match self.code {
            ErrorCode::NotFound | ErrorCode::Siblings | ErrorCode::PreconditionFailed => None,
            // The body of a 401 keeps the general code `not-authorised`, which applications rely on.
            _ if self.status == StatusCode::UNAUTHORIZED => {
                Some(Failed(ErrorCode::Unauthenticated, self.detail.clone()))
            }
            code => Some(Failed(code, self.detail.clone())),
        }
    }

    pub(super) fn new(status: StatusCode, code: ErrorCode, detail: impl Into<String>) -> Self {
        Self { status, code, detail: detail.into(), outcome: Outcome::Unchanged }
    }

    pub(super) fn malformed(detail: impl Into<String>) -> Self {
        Self::new(StatusCode::BAD_REQUEST, ErrorCode::Malformed, detail)
    }

    pub(super) fn to_json(&self) -> Value {
        json!({
            "type": format!("urn:dynamo:problem:{}", self.code),
            "title": self.code.as_str().replace('-', " "),
            "status": self.status.as_u16(),
            "detail": self.detail,
            "code": self.code.as_str(),
            "outcome": if self.outcome == Outcome::Unknown { "unknown" } else { "unchanged" },
        })
    }

    pub(super) fn into_response(self) -> HttpResponse {
        self.with_members(json!({}))
    }

    /// Builds the response, adding extension members to the problem document.
    pub(super) fn with_members(self, more: Value) -> HttpResponse {
        let mut response = with_status(
            response("application/problem+json", format!("{}\n", merged(self.to_json(), more))),
            self.status,
        );
        if let Some(failed) = self.failure() {
            response.extensions_mut().insert(failed);
        }
        if self.status == StatusCode::SERVICE_UNAVAILABLE {
            with_header(response, RETRY_AFTER, "1")
        } else {
            response
        }
    }
}

impl From<Failure> for Problem {
    fn from(failure: Failure) -> Self {
        let code = failure.kind();
        let status = match code {
            ErrorCode::Malformed
            | ErrorCode::BadQuorum
            | ErrorCode::ContextForged
            | ErrorCode::ContextForeign => StatusCode::BAD_REQUEST,
            ErrorCode::NotAuthorised => StatusCode::FORBIDDEN,
            ErrorCode::UnknownBucket => StatusCode::NOT_FOUND,
            ErrorCode::ValueTooLong => StatusCode::PAYLOAD_TOO_LARGE,
            ErrorCode::Conflict | ErrorCode::TooManySiblings | ErrorCode::SiblingsTooLarge => {
                StatusCode::CONFLICT
            }
            ErrorCode::OutcomeUnknown | ErrorCode::DeadlinePassed => StatusCode::GATEWAY_TIMEOUT,
            ErrorCode::Full | ErrorCode::OverQuota => StatusCode::INSUFFICIENT_STORAGE,
            _ => StatusCode::SERVICE_UNAVAILABLE,
        };
        Self { status, code, detail: failure.to_string(), outcome: failure.outcome() }
    }
}

impl From<Exhausted> for Problem {
    fn from(exhausted: Exhausted) -> Self {
        let (status, code) = match exhausted {
            Exhausted::Busy => (StatusCode::SERVICE_UNAVAILABLE, ErrorCode::Busy),
            Exhausted::TooLarge => (StatusCode::PAYLOAD_TOO_LARGE, ErrorCode::ValueTooLong),
        };
        Self::new(status, code, exhausted.to_string())
    }
}

/// Merges two JSON objects.
pub(super) fn merged(mut one: Value, other: Value) -> Value {
    if let (Value::Object(one), Value::Object(other)) = (&mut one, other) {
        one.extend(other);
    }
    one
}

pub(super) fn key(bytes: Vec<u8>) -> Result<Key, Problem> {
    Key::new(bytes).map_err(|error| Problem::malformed(error.to_string()))
}

/// Encodes UTF-8 as a string and other bytes as `{"base64": ...}`, like `dynamo-ctl`.
pub(super) fn bytes_json(bytes: &[u8]) -> Value {
    str::from_utf8(bytes).map_or_else(|_| json!({ "base64": STANDARD.encode(bytes) }), Value::from)
}

/// Decodes the output of `bytes_json`. Other JSON is rejected at its first byte, since a parsed tree can be
/// many times larger.
pub(super) struct JsonBytes(pub(super) Vec<u8>);

impl<'de> Deserialize<'de> for JsonBytes {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(BytesVisitor).map(Self)
    }
}

struct BytesVisitor;

impl<'de> de::Visitor<'de> for BytesVisitor {
    type Value = Vec<u8>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(r#"a key or value as a string, or as {"base64": "..."}"#)
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<Vec<u8>, E> {
        Ok(text.into())
    }

    fn visit_map<A: de::MapAccess<'de>>(self, map: A) -> Result<Vec<u8>, A::Error> {
        #[derive(Deserialize)]
        struct Encoded {
            base64: Option<String>,
        }
        let Encoded { base64 } = Encoded::deserialize(MapAccessDeserializer::new(map))?;
        base64
            .and_then(|text| STANDARD.decode(text).ok())
            .ok_or_else(|| de::Error::invalid_value(de::Unexpected::Map, &self))
    }
}

/// All siblings with their context and ancestors. Tombstones are included only if there is also a value.
pub(super) fn siblings_json(got: &Got) -> Value {
    let has_value = got.siblings.iter().any(|sibling| sibling.value.is_some());
    let shown = if has_value { got.siblings.as_slice() } else { &[] };
    let siblings = shown.iter().map(|sibling| {
        let value = sibling.value.as_ref().map(|value| bytes_json(value.as_bytes()));
        json!({ "value": value, "written_ms": sibling.wall_ms, "expires_ms": sibling.expires_ms })
    });
    let mut document = json!({ "context": got.context.to_string(), "siblings": siblings.collect::<Value>() });
    if shown.len() > 1
        && let Some(members) = document.as_object_mut()
    {
        let ancestors = got.ancestors.iter().map(|ancestor| {
            let value = bytes_json(ancestor.value.as_bytes());
            json!({ "value": value, "written_ms": ancestor.wall_ms, "pairs": ancestor.pairs })
        });
        members.insert("ancestors".to_owned(), ancestors.collect());
    }
    document
}

pub(super) fn written_json(written: &Written) -> Value {
    self::written(written.context.as_ref(), written.siblings, written.replicas)
}

pub(super) fn written(context: Option<&Context>, siblings: u32, replicas: u8) -> Value {
    json!({ "context": context.map(ToString::to_string), "siblings": siblings, "replicas": replicas })
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::*;

    #[test]
    fn an_array_is_refused_before_its_elements_are_read() {
        let error = serde_json::from_str::<JsonBytes>("[[0], [0], not even JSON").err().unwrap();
        assert!(error.is_data(), "{error}");
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..ProptestConfig::default() })]

        #[test]
        fn bytes_survive_json(bytes in prop_oneof![vec(any::<u8>(), 0..20), ".*".prop_map(String::into_bytes)]) {
            prop_assert_eq!(serde_json::from_str::<JsonBytes>(&bytes_json(&bytes).to_string()).unwrap().0, bytes);
        }
    }
}

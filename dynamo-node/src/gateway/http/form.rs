//! Response bodies: problem documents (RFC 9457), and keys and values in JSON.

use std::fmt;
use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use http_body_util::combinators::UnsyncBoxBody;
use http_body_util::{BodyExt, Full};
use hyper::header::{CONTENT_TYPE, HeaderName, HeaderValue, RETRY_AFTER};
use hyper::{Response, StatusCode};
use serde::de::value::MapAccessDeserializer;
use serde::{Deserialize, Deserializer, de};
use serde_json::{Value, json};
use shared::context::Context;
use shared::error::{Failure, Outcome};
use shared::key::Key;
use shared::wire::client::{Got, Written};
use shared::wire::clients::code;

use crate::clients::error_code;
use crate::gateway::access::RateLimited;
use crate::gateway::memory::{Charge, Exhausted, Pool};

pub(super) type Page = Response<UnsyncBoxBody<Bytes, Exhausted>>;

pub(super) const CONTEXT: HeaderName = HeaderName::from_static("dynamo-context");

/// HTTP clients reject longer headers, so a larger context is sent only in the JSON body.
const HEADER_BYTES_MAX: usize = 12 * 1024;

pub(super) fn page(kind: &str, body: impl Into<Bytes>) -> Page {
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
pub(super) async fn charged_page(pool: &Arc<Pool>, page: Page) -> Result<Page, Problem> {
    let (head, body) = page.into_parts();
    let bytes = body.collect().await?.to_bytes();
    Ok(Page::from_parts(head, boxed(Full::new(charged(pool, bytes)))))
}

pub(super) fn json_page(value: &Value) -> Page {
    page("application/json", format!("{value}\n"))
}

pub(super) fn with_header(mut page: Page, name: HeaderName, value: &str) -> Page {
    page.headers_mut().extend(HeaderValue::from_str(value).map(|value| (name, value)));
    page
}

pub(super) fn with_context(page: Page, context: Option<&Context>) -> Page {
    let text = context.map(Context::to_string).filter(|text| text.len() <= HEADER_BYTES_MAX);
    text.iter().fold(page, |page, text| with_header(page, CONTEXT, text))
}

pub(super) fn with_status(mut page: Page, status: StatusCode) -> Page {
    *page.status_mut() = status;
    page
}

/// An error response. `code` is one that `dynamo-ctl explain` documents.
#[derive(Debug)]
pub(super) struct Problem {
    pub(super) status: StatusCode,
    pub(super) code: &'static str,
    pub(super) detail: String,
    pub(super) outcome: Outcome,
}

/// Marks a response as a failure, for accounting.
#[derive(Debug, Clone, Copy)]
pub(super) struct Failed(pub(super) &'static str);

pub(super) fn rate_limited(limited: &RateLimited) -> Page {
    let problem = Problem::new(StatusCode::TOO_MANY_REQUESTS, code::RATE_LIMITED, limited.to_string());
    with_header(problem.into_page(), RETRY_AFTER, &(limited.wait.as_secs() + 1).to_string())
}

impl Problem {
    /// `None` for problems that are part of normal use.
    pub(super) fn failure(&self) -> Option<Failed> {
        match self.code {
            "not-found" | "siblings" | "precondition-failed" => None,
            _ if self.status == StatusCode::UNAUTHORIZED => Some(Failed(code::UNAUTHENTICATED)),
            code => Some(Failed(code)),
        }
    }

    pub(super) fn new(status: StatusCode, code: &'static str, detail: impl Into<String>) -> Self {
        Self { status, code, detail: detail.into(), outcome: Outcome::Unchanged }
    }

    pub(super) fn malformed(detail: impl Into<String>) -> Self {
        Self::new(StatusCode::BAD_REQUEST, "malformed", detail)
    }

    pub(super) fn to_json(&self) -> Value {
        json!({
            "type": format!("urn:dynamo:problem:{}", self.code),
            "title": self.code.replace('-', " "),
            "status": self.status.as_u16(),
            "detail": self.detail,
            "code": self.code,
            "outcome": if self.outcome == Outcome::Unknown { "unknown" } else { "unchanged" },
        })
    }

    pub(super) fn into_page(self) -> Page {
        self.with_members(json!({}))
    }

    /// Builds the response, adding extension members to the problem document.
    pub(super) fn with_members(self, more: Value) -> Page {
        let mut page = with_status(
            page("application/problem+json", format!("{}\n", merged(self.to_json(), more))),
            self.status,
        );
        if let Some(failed) = self.failure() {
            page.extensions_mut().insert(failed);
        }
        if self.status == StatusCode::SERVICE_UNAVAILABLE {
            with_header(page, RETRY_AFTER, "1")
        } else {
            page
        }
    }
}

impl From<Failure> for Problem {
    fn from(failure: Failure) -> Self {
        let status = match failure {
            Failure::Malformed { .. }
            | Failure::BadQuorum { .. }
            | Failure::ContextForged
            | Failure::ContextForeign => StatusCode::BAD_REQUEST,
            Failure::NotAuthorised { .. } => StatusCode::FORBIDDEN,
            Failure::UnknownBucket | Failure::NoSuchBucket { .. } => StatusCode::NOT_FOUND,
            Failure::ValueTooLong { .. } => StatusCode::PAYLOAD_TOO_LARGE,
            Failure::Conflict { .. } | Failure::TooManySiblings { .. } | Failure::SiblingsTooLarge { .. } => {
                StatusCode::CONFLICT
            }
            Failure::OutcomeUnknown { .. } | Failure::DeadlinePassed { .. } => StatusCode::GATEWAY_TIMEOUT,
            Failure::Full { .. } => StatusCode::INSUFFICIENT_STORAGE,
            _ if failure.is_over_quota() => StatusCode::INSUFFICIENT_STORAGE,
            _ => StatusCode::SERVICE_UNAVAILABLE,
        };
        Self { status, code: error_code(&failure), detail: failure.to_string(), outcome: failure.outcome() }
    }
}

impl From<Exhausted> for Problem {
    fn from(exhausted: Exhausted) -> Self {
        match exhausted {
            Exhausted::Busy => Self::new(StatusCode::SERVICE_UNAVAILABLE, "busy", exhausted.to_string()),
            Exhausted::TooLarge => {
                Self::new(StatusCode::PAYLOAD_TOO_LARGE, "value-too-long", exhausted.to_string())
            }
        }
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
pub(super) fn of_bytes(bytes: &[u8]) -> Value {
    str::from_utf8(bytes).map_or_else(|_| json!({ "base64": STANDARD.encode(bytes) }), Value::from)
}

/// Decodes the output of `of_bytes`. Other JSON is rejected at its first byte, since a parsed tree can be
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

/// All siblings with their context. Tombstones are included only if there is also a value.
pub(super) fn of_got(got: &Got) -> Value {
    let is_there = got.siblings.iter().any(|sibling| sibling.value.is_some());
    let siblings = got.siblings.iter().filter(|_| is_there).map(|sibling| {
        let value = sibling.value.as_ref().map(|value| of_bytes(value.as_bytes()));
        json!({ "value": value, "written_ms": sibling.wall_ms, "expires_ms": sibling.expires_ms })
    });
    json!({ "context": got.context.to_string(), "siblings": siblings.collect::<Value>() })
}

pub(super) fn of_written(written: &Written) -> Value {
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
            prop_assert_eq!(serde_json::from_str::<JsonBytes>(&of_bytes(&bytes).to_string()).unwrap().0, bytes);
        }
    }
}

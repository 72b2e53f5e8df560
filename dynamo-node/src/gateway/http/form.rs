//! The shapes of answers: pages, problem documents (RFC 9457), and keys and values in JSON.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use http_body_util::combinators::UnsyncBoxBody;
use http_body_util::{BodyExt, Full};
use hyper::header::{CONTENT_TYPE, HeaderName, HeaderValue, RETRY_AFTER};
use hyper::{Response, StatusCode};
use serde_json::{Value, json};
use shared::error::{Failure, Outcome};
use shared::key::Key;
use shared::wire::client::{Got, Written};

pub(super) type Page = Response<UnsyncBoxBody<Bytes, std::convert::Infallible>>;

pub(super) const CONTEXT: HeaderName = HeaderName::from_static("dynamo-context");

pub(super) fn page(kind: &str, body: impl Into<Bytes>) -> Page {
    with_header(Response::new(Full::new(body.into()).boxed_unsync()), CONTENT_TYPE, kind)
}

pub(super) fn json_page(value: &Value) -> Page {
    page("application/json", format!("{value}\n"))
}

pub(super) fn with_header(mut page: Page, name: HeaderName, value: &str) -> Page {
    page.headers_mut().extend(HeaderValue::from_str(value).map(|value| (name, value)));
    page
}

pub(super) fn with_status(mut page: Page, status: StatusCode) -> Page {
    *page.status_mut() = status;
    page
}

/// Why a request was not done. `code` is one that `dynamo-ctl explain` knows.
#[derive(Debug)]
pub(super) struct Problem {
    pub(super) status: StatusCode,
    pub(super) code: &'static str,
    pub(super) detail: String,
    pub(super) outcome: Outcome,
}

impl Problem {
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

    /// The page of a problem whose document has more members.
    pub(super) fn with_members(self, more: Value) -> Page {
        let page = with_status(
            page("application/problem+json", format!("{}\n", merged(self.to_json(), more))),
            self.status,
        );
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
            Failure::TooManySiblings { .. } | Failure::SiblingsTooLarge { .. } => StatusCode::CONFLICT,
            Failure::OutcomeUnknown { .. } | Failure::DeadlinePassed { .. } => StatusCode::GATEWAY_TIMEOUT,
            Failure::Full { .. } => StatusCode::INSUFFICIENT_STORAGE,
            _ => StatusCode::SERVICE_UNAVAILABLE,
        };
        Self { status, code: failure.code(), detail: failure.to_string(), outcome: failure.outcome() }
    }
}

/// The members of two objects.
pub(super) fn merged(mut one: Value, other: Value) -> Value {
    if let (Value::Object(one), Value::Object(other)) = (&mut one, other) {
        one.extend(other);
    }
    one
}

pub(super) fn key(bytes: Vec<u8>) -> Result<Key, Problem> {
    Key::new(bytes).map_err(|error| Problem::malformed(error.to_string()))
}

/// Text as a string, anything else as `{"base64": ...}`, as `dynamo-ctl` writes it.
pub(super) fn of_bytes(bytes: &[u8]) -> Value {
    str::from_utf8(bytes).map_or_else(|_| json!({ "base64": STANDARD.encode(bytes) }), Value::from)
}

/// The other way.
pub(super) fn to_bytes(name: &str, value: Value) -> Result<Vec<u8>, Problem> {
    let bytes = match value {
        Value::String(text) => Some(text.into_bytes()),
        other => other.get("base64").and_then(Value::as_str).and_then(|text| STANDARD.decode(text).ok()),
    };
    bytes
        .ok_or_else(|| Problem::malformed(format!("`{name}` has to be a string, or {{\"base64\": \"...\"}}")))
}

/// All siblings with their context. Deletions show only beside a value.
pub(super) fn of_got(got: &Got) -> Value {
    let is_there = got.siblings.iter().any(|sibling| sibling.value.is_some());
    let siblings = got.siblings.iter().filter(|_| is_there).map(|sibling| {
        let value = sibling.value.as_ref().map(|value| of_bytes(value.as_bytes()));
        json!({ "value": value, "written_ms": sibling.wall_ms, "expires_ms": sibling.expires_ms })
    });
    json!({ "context": got.context.to_string(), "siblings": siblings.collect::<Value>() })
}

pub(super) fn of_written(written: &Written) -> Value {
    json!({ "context": written.context.as_ref().map(ToString::to_string), "siblings": written.siblings, "replicas": written.replicas })
}

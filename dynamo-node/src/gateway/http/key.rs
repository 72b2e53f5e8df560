//! GET, PUT and DELETE of one key.

use std::time::Duration;

use http_body_util::{BodyExt, LengthLimitError, Limited};
use hyper::body::{Body, Incoming};
use hyper::header::{ACCEPT, ETAG, HeaderName, IF_MATCH, IF_NONE_MATCH, IF_UNMODIFIED_SINCE};
use hyper::{HeaderMap, StatusCode};
use shared::context::Context;
use shared::error::Failure;
use shared::key::{Key, Value};
use shared::wire::client::{Get, Got, Put, Written};
use tokio::time::{Instant, sleep_until, timeout};
use xxhash_rust::xxh3::xxh3_128;

use super::Call;
use super::form::{self, CONTEXT, Page, Problem, json_page, page, with_header, with_status};
use crate::gateway::access::Access;
use crate::gateway::backend::{Found, now_ms};

/// How long a value, or one line of a stream, may take to arrive.
pub(super) const BODY_MAX: Duration = Duration::from_secs(30);

/// A read that waits is repeated this often. A write may happen at any owner, so only a quorum can tell.
const LOOK_AGAIN: Duration = Duration::from_millis(200);

/// HTTP clients refuse longer headers. Such a context is only in the JSON.
const HEADER_BYTES_MAX: usize = 12 * 1024;

const EXPIRES: HeaderName = HeaderName::from_static("dynamo-expires-ms");

impl Call {
    pub(super) async fn read(&self, key: Key) -> Result<Got, Failure> {
        self.backend.get(Get { r: self.query.r, ..self.bucket.get(key) }).await
    }

    /// A deletion without a context deletes what a read finds now.
    pub(super) async fn write(&self, mut put: Put) -> Result<Written, Failure> {
        if put.value.is_none() && put.context.is_none() {
            put.context = Some(self.read(put.key.clone()).await?.context);
        }
        let time_to_live_ms = put.time_to_live_ms.or(self.query.ttl_ms).filter(|_| put.value.is_some());
        self.backend
            .put(
                self.bucket,
                self.backend.next_id(),
                now_ms(),
                Put { w: self.query.w, time_to_live_ms, ..put },
            )
            .await
    }
}

pub(super) async fn get(call: &Call, key: Key, headers: &HeaderMap) -> Result<Page, Problem> {
    let header = |name| headers.get(name).and_then(|value| value.to_str().ok());
    let until = Instant::now() + call.query.wait.unwrap_or_default();
    let mut got = call.read(key.clone()).await?;
    let known = header(IF_NONE_MATCH).map(str::to_owned).or_else(|| call.query.wait.map(|_| version(&got)));
    let is_known = |got: &Got| known.as_ref().is_some_and(|known| known.contains(&version(got)));
    while is_known(&got) && Instant::now() < until {
        sleep_until(until.min(Instant::now() + LOOK_AGAIN)).await;
        call.may(Access::Read)?;
        got = call.read(key.clone()).await?;
    }
    let page = match Found::of(&got) {
        _ if is_known(&got) => with_status(Page::default(), StatusCode::NOT_MODIFIED),
        Found::One(_) | Found::Several
            if header(ACCEPT).is_some_and(|accept| accept.contains("multipart/mixed")) =>
        {
            multipart(&got)
        }
        _ if call.query.all => json_page(&form::of_got(&got)),
        Found::Nothing => {
            Problem::new(StatusCode::NOT_FOUND, "not-found", "the key has no value").into_page()
        }
        Found::One(sibling) => {
            let page = page(
                "application/octet-stream",
                sibling.value.clone().map(|value| value.0).unwrap_or_default(),
            );
            sibling.expires_ms.iter().fold(page, |page, at_ms| with_header(page, EXPIRES, &at_ms.to_string()))
        }
        // Not 300: `curl -f` and many libraries take that for success, and this document for the value.
        Found::Several => {
            let detail = format!(
                "the key has {} siblings; merge them, and PUT the result with this context",
                got.siblings.len()
            );
            Problem::new(StatusCode::CONFLICT, "siblings", detail).with_members(form::of_got(&got))
        }
    };
    Ok(with_context(with_header(page, ETAG, &format!("\"{}\"", version(&got))), Some(&got.context)))
}

/// Names the versions that a read has found. It is the same at every node, and stays when a deleted key is purged.
fn version(got: &Got) -> String {
    let live = got.siblings.iter().filter(|_| !matches!(Found::of(got), Found::Nothing));
    let dots: Vec<u8> = live
        .flat_map(|sibling| [sibling.dot.actor, sibling.dot.counter])
        .flat_map(u64::to_be_bytes)
        .collect();
    format!("{:032x}", xxh3_128(&dots))
}

fn multipart(got: &Got) -> Page {
    let occurs = |boundary: &str| {
        let mut values = got.siblings.iter().flat_map(|sibling| &sibling.value);
        values
            .any(|value| value.as_bytes().windows(boundary.len()).any(|window| window == boundary.as_bytes()))
    };
    let mut boundary = version(got);
    while occurs(&boundary) {
        boundary = format!("{:032x}", xxh3_128(boundary.as_bytes()));
    }
    let mut body = Vec::new();
    for sibling in &got.siblings {
        let kind = if sibling.value.is_some() {
            "Content-Type: application/octet-stream"
        } else {
            "Dynamo-Deleted: true"
        };
        body.extend(
            format!("--{boundary}\r\n{kind}\r\nDynamo-Written-Ms: {}\r\n\r\n", sibling.wall_ms).bytes(),
        );
        body.extend(sibling.value.as_ref().map_or(&[][..], Value::as_bytes));
        body.extend(b"\r\n");
    }
    body.extend(format!("--{boundary}--\r\n").bytes());
    page(&format!("multipart/mixed; boundary={boundary}"), body)
}

/// Writes the body, or deletes if there is none.
pub(super) async fn put(
    call: &Call,
    key: Key,
    headers: &HeaderMap,
    body: Option<Incoming>,
) -> Result<Page, Problem> {
    if [IF_MATCH, IF_NONE_MATCH, IF_UNMODIFIED_SINCE].iter().any(|name| headers.contains_key(name)) {
        return Err(Problem::malformed(
            "an always-writable store has no conditional writes; send Dynamo-Context, and concurrent writes are both kept",
        ));
    }
    let context =
        headers.get(CONTEXT).map(|value| context(&String::from_utf8_lossy(value.as_bytes()))).transpose()?;
    let value = match body {
        Some(body) => Some(receive(body, call.bucket.value_bytes_max).await?),
        None => None,
    };
    let written = call.write(Put { value, context, ..call.bucket.put(key) }).await?;
    Ok(with_context(json_page(&form::of_written(&written)), written.context.as_ref()))
}

pub(super) fn context(text: &str) -> Result<Context, Problem> {
    text.trim().parse().map_err(|error| {
        Problem::malformed(format!("the context is not one that a read has returned: {error}"))
    })
}

fn with_context(page: Page, context: Option<&Context>) -> Page {
    let text = context.map(Context::to_string).filter(|text| text.len() <= HEADER_BYTES_MAX);
    text.iter().fold(page, |page, text| with_header(page, CONTEXT, text))
}

async fn receive(body: Incoming, max: u64) -> Result<Value, Problem> {
    let bytes = body.size_hint().lower();
    if bytes > max {
        // Many clients read no answer before they have sent everything.
        tokio::spawn(timeout(BODY_MAX, async move {
            let mut body = body;
            while let Some(Ok(_)) = body.frame().await {}
        }));
        return Err(Failure::ValueTooLong { bytes, max }.into());
    }
    match timeout(BODY_MAX, Limited::new(body, usize::try_from(max).unwrap_or(usize::MAX)).collect()).await {
        // A copy, or the store's cache would keep the connection's whole buffer.
        Ok(Ok(whole)) => Ok(Value::from(whole.to_bytes().to_vec())),
        Ok(Err(error)) if error.is::<LengthLimitError>() => Err(Problem::new(
            StatusCode::PAYLOAD_TOO_LARGE,
            "value-too-long",
            format!("the value is longer than the {max} bytes that are allowed"),
        )),
        Ok(Err(error)) => Err(Problem::malformed(format!("the body broke off: {error}"))),
        Err(_) => Err(too_slow()),
    }
}

pub(super) fn too_slow() -> Problem {
    Problem::new(
        StatusCode::REQUEST_TIMEOUT,
        "malformed",
        format!("the body did not arrive within {} seconds", BODY_MAX.as_secs()),
    )
}

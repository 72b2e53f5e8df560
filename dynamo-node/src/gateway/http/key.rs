//! GET, PUT and DELETE of one key.

use std::pin::pin;

use dynamo_core::version::context::open;
use hyper::header::{ETAG, HeaderName, IF_NONE_MATCH};
use hyper::{HeaderMap, StatusCode};
use shared::context::Context;
use shared::error::Failure;
use shared::key::{Key, Value};
use shared::token::Token;
use shared::wire::client::{Get, Got, Put, Written};
use tokio::time::sleep;
use xxhash_rust::xxh3::xxh3_128;

use super::etag::ETag;
use super::form::{self, CONTEXT, Page, Problem, charged_page, json_page, page, with_header, with_status};
use super::headers::{prefers_multipart, refuse_conditions};
use super::upload::Upload;
use super::{Call, watch};
use crate::gateway::access::Access;
use crate::gateway::backend::Found;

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
        self.backend.put(self.bucket, Put { w: self.query.w, time_to_live_ms, ..put }).await
    }
}

/// `hung_up` ends a long poll early.
pub(super) async fn get(
    call: &Call,
    key: Key,
    headers: &HeaderMap,
    hung_up: impl Future<Output = ()>,
) -> Result<Page, Problem> {
    let (got, is_known) = if let Some(wait) = call.query.wait {
        let (timeout, closing) = (sleep(wait), call.backend.lifecycle().closing());
        let end = async {
            tokio::select! { () = timeout => {}, () = closing => {}, () = hung_up => {} }
        };
        Box::pin(await_change(call, key, headers, end)).await?
    } else {
        let got = call.read(key).await?;
        let is_known = ETag::of(&got).is_known(headers);
        (got, is_known)
    };
    let tag = ETag::of(&got);
    // An error takes precedence over a failed precondition.
    let page = match (!is_known).then(|| represent(call, &got, headers)) {
        Some(error) if !error.status().is_success() => error,
        _ if !tag.is_expected(headers) => {
            let detail = "the key's ETag does not match If-Match; read it without that header";
            Problem::new(StatusCode::PRECONDITION_FAILED, "precondition-failed", detail).into_page()
        }
        Some(page) => page,
        None => with_status(Page::default(), StatusCode::NOT_MODIFIED),
    };
    charged_page(&call.backend.memory.buffers, with_context(with_etag(page, tag), Some(&got.context))).await
}

/// Waits for a version that the client does not know, or for `end`. Returns the last read, and whether the client knows it.
async fn await_change(
    call: &Call,
    key: Key,
    headers: &HeaderMap,
    end: impl Future<Output = ()>,
) -> Result<(Got, bool), Failure> {
    let get = Get { r: call.query.r, ..call.bucket.get(key) };
    let (mut end, mut has_ended, mut first) = (pin!(end), false, None);
    loop {
        // A shared poll may be older than this request, so the answer always comes from a read of its own.
        let got = call.backend.poll(get.clone()).await?;
        let tag = ETag::of(&got);
        let is_known = if headers.contains_key(IF_NONE_MATCH) {
            tag.is_known(headers)
        } else {
            *first.get_or_insert(tag) == tag
        };
        if has_ended || !is_known || !tag.is_expected(headers) {
            return Ok((got, is_known));
        }
        drop(got);
        let mut polls = watch::subscribe(&call.backend, &get);
        loop {
            has_ended = tokio::select! {
                polled = polls.changed() => polled.is_err(),
                () = &mut end => true,
            };
            call.may(Access::Read)?;
            if has_ended || *polls.borrow() != Some(tag) {
                break;
            }
        }
    }
}

fn represent(call: &Call, got: &Got, headers: &HeaderMap) -> Page {
    let found = Found::of(got);
    let alternative = match found {
        _ if call.query.all => "application/json",
        Found::One(_) => "application/octet-stream",
        _ => "application/problem+json",
    };
    match found {
        Found::One(_) | Found::Several if prefers_multipart(headers, alternative) => multipart(got),
        _ if call.query.all => json_page(&form::of_got(got)),
        Found::Nothing => Problem::new(StatusCode::NOT_FOUND, "not-found", "key not found").into_page(),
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
            Problem::new(StatusCode::CONFLICT, "siblings", detail).with_members(form::of_got(got))
        }
    }
}

fn multipart(got: &Got) -> Page {
    let occurs = |boundary: &str| {
        let mut values = got.siblings.iter().flat_map(|sibling| &sibling.value);
        values
            .any(|value| value.as_bytes().windows(boundary.len()).any(|window| window == boundary.as_bytes()))
    };
    let mut boundary = ETag::of(got).to_string();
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
    body: Option<Upload>,
) -> Result<Page, Problem> {
    refuse_conditions(headers)?;
    let context =
        headers.get(CONTEXT).map(|value| context(&String::from_utf8_lossy(value.as_bytes()))).transpose()?;
    let (value, _charge) = match body {
        Some(body) => Some(body.value(call.bucket.value_bytes_max).await?).unzip(),
        None => (None, None),
    };
    let token = value.is_some().then(|| Token::of(call.bucket.id, &key));
    let written = call.write(Put { value, context, ..call.bucket.put(key) }).await?;
    let tag = token.and_then(|token| {
        ETag::of_written(&open(&call.backend.declared().ok()?.secret, token, written.context.as_ref()?).ok()?)
    });
    let page = tag.into_iter().fold(json_page(&form::of_written(&written)), with_etag);
    Ok(with_context(page, written.context.as_ref()))
}

fn with_etag(page: Page, tag: ETag) -> Page {
    with_header(page, ETAG, &format!("\"{tag}\""))
}

pub(super) fn context(text: &str) -> Result<Context, Problem> {
    text.trim()
        .parse()
        .map_err(|error| Problem::malformed(format!("invalid context; use one returned by a read: {error}")))
}

fn with_context(page: Page, context: Option<&Context>) -> Page {
    let text = context.map(Context::to_string).filter(|text| text.len() <= HEADER_BYTES_MAX);
    text.iter().fold(page, |page, text| with_header(page, CONTEXT, text))
}

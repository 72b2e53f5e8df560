//! GET, PUT and DELETE of one key.

use std::pin::pin;

use dynamo_core::version::context::open;
use dynamo_types::context::Context;
use dynamo_types::error::{ErrorCode, Failure};
use dynamo_types::key::{Key, Value};
use dynamo_types::map::ConflictPolicy;
use dynamo_types::token::Token;
use dynamo_types::wire::client::{Get, Got, Put, Written};
use dynamo_types::wire::update::Version;
use hyper::header::{HeaderName, IF_NONE_MATCH};
use hyper::{HeaderMap, StatusCode};
use serde_json::json;
use tokio::time::sleep;
use xxhash_rust::xxh3::xxh3_128;

use super::etag::{self, precondition_failed, with_etag};
use super::headers::prefers_multipart;
use super::render::{
    self, CONTEXT, HttpResponse, Problem, charged_response, json_response, response, with_context,
    with_status,
};
use super::types::{self, Kind};
use super::upload::Upload;
use super::{Call, conditional, watch};
use crate::gateway::access::Access;
use crate::gateway::backend::Found;
use crate::observe::clients::Steps;

const EXPIRES: HeaderName = HeaderName::from_static("dynamo-expires-ms");

impl Call {
    pub(super) async fn read(&self, key: Key) -> Result<Got, Failure> {
        self.backend.get(Get { r: self.query.r, ..self.bucket.get(key) }).await
    }

    /// A deletion without a context deletes what a read finds now. A linearizable bucket needs no read for that.
    pub(super) async fn write(&self, mut put: Put) -> Result<Written, Failure> {
        put.protects_unseen = put.context.is_some();
        if put.value.is_none() && put.context.is_none() && !self.backend.is_linearizable(self.bucket) {
            let got = self.read(put.key.clone()).await?;
            self.backend.check_not_overtaken(&got)?;
            put.context = Some(got.context);
        }
        let time_to_live_ms =
            if put.value.is_some() { put.time_to_live_ms.or(self.query.ttl_ms) } else { None };
        self.backend.put(self.bucket, Put { w: self.query.w, time_to_live_ms, ..put }).await
    }
}

/// Reads a key as `kind`, or as bytes if that is `None`. `hung_up` ends a long poll early.
pub(super) async fn get(
    call: &Call,
    key: Key,
    kind: Option<Kind>,
    headers: &HeaderMap,
    hung_up: impl Future<Output = ()>,
) -> Result<HttpResponse, Problem> {
    let (got, is_known) = if let Some(wait) = call.query.wait {
        let timeout = sleep(wait);
        let closing = call.backend.lifecycle().closing_or_shedding();
        let end = async {
            tokio::select! { () = timeout => {}, () = closing => {}, () = hung_up => {} }
        };
        Box::pin(await_change(call, key, kind, headers, end)).await?
    } else {
        let got = match call.read(key).await {
            Ok(got) => got,
            Err(failure) => return failed_read(call, failure.into()),
        };
        let is_known = etag::is_known(Version::of(&got), headers);
        (got, is_known)
    };
    let tag = Version::of(&got);
    // An error takes precedence over a failed precondition.
    let document = match types::document(call, kind, &got) {
        Ok(document) => document,
        // Without a context, which would replace a value that the client has not read.
        Err(problem) => return Ok(with_etag(problem.into_response(), tag)),
    };
    let response = || document.map_or_else(|| represent(call, &got, headers), |document| document.response());
    let response = match (!is_known).then(response) {
        Some(error) if !error.status().is_success() => error,
        _ if !etag::is_expected(tag, headers) => {
            precondition_failed("the key's ETag does not match If-Match; read it without that header")
        }
        Some(response) => response,
        None => with_status(HttpResponse::default(), StatusCode::NOT_MODIFIED),
    };
    charged_response(&call.backend.memory.buffers, with_context(with_etag(response, tag), Some(&got.context)))
        .await
}

/// Tells a client whether it can write without the read, which in any other bucket would replace the value.
fn failed_read(call: &Call, mut problem: Problem) -> Result<HttpResponse, Problem> {
    let keeps_siblings =
        call.bucket.policy == ConflictPolicy::Siblings && !call.backend.is_linearizable(call.bucket);
    if !problem.status.is_server_error() || !keeps_siblings {
        return Err(problem);
    }
    problem.detail += "; to add to the key, read it with ?r=1, or else PUT a sibling without a context";
    Ok(problem.with_members(json!({ "keeps_siblings": true })))
}

/// Waits for a version that the client does not know, or for `end`. Returns the last read, and whether the client knows it.
async fn await_change(
    call: &Call,
    key: Key,
    kind: Option<Kind>,
    headers: &HeaderMap,
    end: impl Future<Output = ()>,
) -> Result<(Got, bool), Failure> {
    let get = Get { r: call.query.r, ..call.bucket.get(key) };
    let mut end = pin!(end);
    let mut has_ended = false;
    let mut first = None;
    loop {
        // A shared poll may predate this request, so the response always comes from a fresh read.
        Steps::restart();
        let got = call.backend.poll(get.clone()).await?;
        let tag = Version::of(&got);
        let is_known = if headers.contains_key(IF_NONE_MATCH) {
            etag::is_known(tag, headers)
        } else {
            *first.get_or_insert(tag) == tag
        };
        let is_refused = || !etag::is_expected(tag, headers) || types::document(call, kind, &got).is_err();
        if has_ended || !is_known || is_refused() {
            return Ok((got, is_known));
        }
        drop(got);
        let mut polls = watch::subscribe(&call.backend, &get);
        loop {
            has_ended = tokio::select! {
                polled = polls.changed() => polled.is_err(),
                () = &mut end => true,
            };
            call.authorise(Access::Read)?;
            if has_ended || *polls.borrow() != Some(tag) {
                break;
            }
        }
    }
}

fn represent(call: &Call, got: &Got, headers: &HeaderMap) -> HttpResponse {
    let found = Found::of(got);
    let alternative = match found {
        _ if call.query.all => "application/json",
        Found::One(_) => "application/octet-stream",
        _ => "application/problem+json",
    };
    match found {
        Found::One(_) | Found::Several if prefers_multipart(headers, alternative) => multipart(got),
        _ if call.query.all => json_response(&render::siblings_json(got)),
        Found::Nothing => {
            Problem::new(StatusCode::NOT_FOUND, ErrorCode::NotFound, "key not found").into_response()
        }
        Found::One(sibling) => {
            let value = sibling.value.clone().map_or_default(|value| value.0);
            let mut response = response("application/octet-stream", value);
            response.headers_mut().extend(sibling.expires_ms.map(|at_ms| (EXPIRES, at_ms.into())));
            response
        }
        // Not 300: `curl -f` and many libraries treat that as success, and would use this document as the
        // value.
        Found::Several => {
            let detail = format!(
                "the key has {} siblings; merge them, and PUT the result with this context",
                got.siblings.len()
            );
            Problem::new(StatusCode::CONFLICT, ErrorCode::Siblings, detail)
                .with_members(render::siblings_json(got))
        }
    }
}

fn multipart(got: &Got) -> HttpResponse {
    let occurs = |boundary: &str| {
        let mut values = got.siblings.iter().flat_map(|sibling| &sibling.value);
        values
            .any(|value| value.as_bytes().windows(boundary.len()).any(|window| window == boundary.as_bytes()))
    };
    let mut boundary = Version::of(got).to_string();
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
    response(&format!("multipart/mixed; boundary={boundary}"), body)
}

/// Writes the body, or deletes if there is none. With a `kind`, it fails if a read finds another type.
pub(super) async fn put(
    call: &Call,
    key: Key,
    kind: Option<Kind>,
    headers: &HeaderMap,
    body: Option<Upload>,
) -> Result<HttpResponse, Problem> {
    let preconditions = conditional::preconditions(call, headers)?;
    let context =
        headers.get(CONTEXT).map(|value| context(&String::from_utf8_lossy(value.as_bytes()))).transpose()?;
    let (value, _charge) = match body {
        Some(body) => Some(body.value(call.bucket.value_bytes_max).await?).unzip(),
        None => (None, None),
    };
    let arrival = call.caller.input.start_request();
    if kind.is_some() {
        types::document(call, kind, &Box::pin(call.read(key.clone())).await?)?;
    }
    if !preconditions.is_empty() {
        return arrival.scope(Box::pin(conditional::write(call, key, value, preconditions))).await;
    }
    let token = value.is_some().then(|| Token::of(call.bucket.id, &key));
    let written = arrival.scope(call.write(Put { value, context, ..call.bucket.put(key) })).await?;
    let tag = token.and_then(|token| {
        etag::written_version(
            &open(&call.backend.metadata().ok()?.secret, token, written.context.as_ref()?).ok()?,
        )
    });
    let response = tag.into_iter().fold(json_response(&render::written_json(&written)), with_etag);
    Ok(with_context(response, written.context.as_ref()))
}

pub(super) fn context(text: &str) -> Result<Context, Problem> {
    // What JavaScript and Python make of the null context that a write returns beside siblings.
    if matches!(text.trim(), "" | "null" | "undefined" | "None") {
        return Err(Problem::malformed(
            "the context is empty or null, so nothing was written; a write that leaves siblings returns no context: \
             read the key again, merge its siblings, and send the context of that read",
        ));
    }
    text.trim()
        .parse()
        .map_err(|error| Problem::malformed(format!("invalid context; use one returned by a read: {error}")))
}

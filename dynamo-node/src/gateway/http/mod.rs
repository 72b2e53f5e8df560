//! The HTTP API, as specified in `openapi.json`.
//!
//! This file serves a connection, authenticates callers and routes requests.
//!
//! | module | purpose |
//! |---|---|
//! | `key`, `etag`, `conditional`, `watch` | one key, its preconditions, conditional writes and long polls |
//! | `expiry` | changes of a TTL |
//! | `types` | counters, sets and maps |
//! | `bulk`, `lines` | bulk requests and their streamed responses |
//! | `query`, `headers`, `upload` | the parts of a request |
//! | `render` | response bodies |
//! | `socket` | detects clients that lag or disconnect |

mod bulk;
mod conditional;
mod etag;
mod expiry;
mod headers;
mod key;
mod lines;
mod query;
mod render;
mod socket;
mod types;
mod upload;
mod watch;

use std::io;
use std::net::IpAddr;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use dynamo_types::error::{ErrorCode, Failure};
use dynamo_types::id::Name;
use hyper::body::Incoming;
use hyper::header::{
    ALLOW, AUTHORIZATION, CACHE_CONTROL, CONNECTION, HOST, ORIGIN, WWW_AUTHENTICATE, X_CONTENT_TYPE_OPTIONS,
};
use hyper::http::uri::Authority;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{HeaderMap, Method, Request, StatusCode};
use hyper_util::rt::{TokioIo, TokioTimer};
use percent_encoding::percent_decode_str;
use serde_json::json;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::time::{interval, sleep};

use self::query::Query;
use self::render::{Failed, HttpResponse, Problem, response, with_header};
use self::socket::Socket;
use self::types::Kind;
use self::upload::Upload;
pub(super) use self::watch::Watches;
use super::access::{Access, Auth, Caller};
use super::backend::{Backend, Bucket};
use super::memory::{CHECK_INTERVAL, EVICTED};
use crate::observe::clients::{Command, ErrorKey, RequestKind, Steps};

const OPENAPI: &str = include_str!("openapi.json");

/// The size limit of the request line and headers. It fits the longest context and the longest key.
const HEAD_BYTES_MAX: usize = 128 * 1024;

/// When the node stops, a new connection has this long to send its request. Clients retry only on a connection that they reused.
const FIRST_REQUEST_GRACE: Duration = Duration::from_secs(1);

/// An authorised request for one bucket.
struct Call {
    backend: Arc<Backend>,
    caller: Caller,
    name: Name,
    bucket: Bucket,
    access: Access,
    query: Query,
}

impl Call {
    async fn new(
        backend: &Arc<Backend>,
        caller: &Caller,
        bucket: &str,
        access: Access,
        query: &str,
        parameters: &[&str],
    ) -> Result<Self, Problem> {
        let name: Name = bucket.parse().map_err(|_| Failure::NoSuchBucket { name: bucket.to_owned() })?;
        caller.authorise(backend, access, &name)?;
        let query = Query::parse(query, parameters)?;
        backend.await_clock().await;
        let bucket = backend.find_bucket(&name).await?;
        Ok(Self { backend: Arc::clone(backend), caller: caller.clone(), name, bucket, access, query })
    }

    /// Counts a part of a streamed response as a request of its own.
    fn count(&self, problem: Option<&Problem>) {
        let failed = problem.and_then(Problem::failure);
        let error = failed
            .as_ref()
            .map(|Failed(code, detail)| ErrorKey::new(*code, Some(self.bucket.id)).with_message(detail));
        self.caller.meter.count(1, error);
        if let Some(Failed(code, _)) = &failed {
            self.caller.meter.count_error(self.access.into(), *code);
        }
    }

    /// Rechecks access during a long request, since the token may have been revoked.
    fn authorise(&self, access: Access) -> Result<(), Failure> {
        self.caller.authorise(&self.backend, access, &self.name)
    }
}

pub(super) async fn serve(
    stream: impl AsyncRead + AsyncWrite + Unpin,
    backend: Arc<Backend>,
    caller: Caller,
) -> io::Result<()> {
    let idle = Duration::from_millis(backend.config.idle_ms);
    let socket = Socket::new(stream, Arc::clone(&caller.meter));
    let is_used = AtomicBool::new(false);
    let service = service_fn(|request: Request<Incoming>| {
        is_used.store(true, Relaxed);
        respond(Arc::clone(&backend), caller.clone(), request, socket.hung_up())
    });
    let mut server = http1::Builder::new();
    server.timer(TokioTimer::new()).header_read_timeout(idle).max_buf_size(HEAD_BYTES_MAX).half_close(true);
    let mut connection = pin!(server.serve_connection(TokioIo::new(&socket), service));
    let mut closing = pin!(async {
        backend.lifecycle().closing_or_shedding().await;
        if !is_used.load(Relaxed) {
            sleep(FIRST_REQUEST_GRACE).await;
        }
    });
    let mut checks = interval(CHECK_INTERVAL);
    let mut is_closing = false;
    loop {
        tokio::select! {
            biased;
            ended = &mut connection => return ended.map_err(io::Error::other),
            () = &mut closing, if !is_closing => {
                is_closing = true;
                connection.as_mut().graceful_shutdown();
            }
            _ = checks.tick() => {
                if socket.unread().is_some_and(|(bytes, since)| backend.memory.buffers.evicts(bytes, since)) {
                    backend.record_refusal(caller.from, ErrorCode::Busy.as_str(), EVICTED);
                    return Err(io::Error::other(EVICTED));
                }
            }
        }
    }
}

/// The whole response to a connection over the limit. Applications retry on `busy`, so only statistics use
/// the more specific `connection-limit`.
pub(super) fn too_many_connections() -> String {
    let detail = "too many connections; try another node, or raise gateway.connections_max";
    let body = Problem::new(StatusCode::SERVICE_UNAVAILABLE, ErrorCode::Busy, detail).to_json().to_string();
    format!(
        "HTTP/1.1 503 Service Unavailable\r\nconnection: close\r\nretry-after: 1\r\n\
         content-type: application/problem+json\r\ncontent-length: {}\r\n\r\n{body}",
        body.len()
    )
}

async fn respond(
    backend: Arc<Backend>,
    caller: Caller,
    request: Request<Incoming>,
    hung_up: impl Future<Output = ()>,
) -> Result<HttpResponse, !> {
    let response = if let Some(response) =
        crate::observe::http::health(backend.lifecycle(), request.method(), request.uri().path())
    {
        response.map(render::boxed)
    } else {
        let meter = Arc::clone(&caller.meter);
        let uri = request.uri().clone();
        let kind = kind_of(request.method(), uri.path());
        let (response, steps) = Steps::of(answer(&backend, caller, request, hung_up)).await;
        let bucket = || backend.clients().bucket_id(uri.path().split('/').nth(3)?);
        let failed = response.extensions().get();
        meter
            .count(1, failed.map(|Failed(code, detail)| ErrorKey::new(*code, bucket()).with_message(detail)));
        let error = failed.map(|Failed(code, _)| *code);
        // The time of an upload is its client's. A bulk request has no steps, since its lines count by themselves.
        if let Some((name, took)) = steps.summary().or(error.map(|_| ("request", Duration::ZERO))) {
            meter.count_command(&Command { name, kind, took, error, steps: &steps });
        }
        backend.clients().http_response(response.status().as_u16());
        // A load balancer can move only a new connection to another node.
        if response.status().is_server_error() && backend.lifecycle().wants_relief() {
            with_header(response, CONNECTION, "close")
        } else {
            response
        }
    };
    Ok(with_header(with_header(response, X_CONTENT_TYPE_OPTIONS, "nosniff"), CACHE_CONTROL, "no-store"))
}

async fn answer(
    backend: &Arc<Backend>,
    caller: Caller,
    request: Request<Incoming>,
    hung_up: impl Future<Output = ()>,
) -> HttpResponse {
    let caller = match admit(backend, caller, request.headers()).await {
        Ok(caller) => caller,
        Err(failure) => return with_header(refusal(failure), CONNECTION, "close"),
    };
    match caller.charge(backend, 1) {
        Ok(()) => {
            Box::pin(route(backend, caller, request, hung_up)).await.unwrap_or_else(Problem::into_response)
        }
        Err(limited) => render::rate_limited(&limited),
    }
}

/// `None` unless the request reads or writes keys by name.
fn kind_of(method: &Method, path: &str) -> Option<RequestKind> {
    let mut segments = path.strip_prefix("/v1/buckets/")?.splitn(3, '/').skip(1);
    match (segments.next()?, segments.next()) {
        ("read", None) => Some(RequestKind::Read),
        ("write", None) => Some(RequestKind::Write),
        (_, None) => None,
        (_, Some(_)) if matches!(*method, Method::GET | Method::HEAD) => Some(RequestKind::Read),
        (_, Some(_)) => Some(RequestKind::Write),
    }
}

/// Only invalid credentials get a 401. A node that cannot check them returns an error to retry on another
/// node.
fn refusal(failure: Failure) -> HttpResponse {
    if !matches!(failure, Failure::NotAuthorised { .. }) {
        return Problem::from(failure).into_response();
    }
    let problem = Problem { status: StatusCode::UNAUTHORIZED, ..failure.into() };
    with_header(problem.into_response(), WWW_AUTHENTICATE, "Bearer")
}

async fn admit(backend: &Backend, caller: Caller, headers: &HeaderMap) -> Result<Caller, Failure> {
    let caller =
        match headers.get(AUTHORIZATION).map(|value| value.as_bytes().split_at_checked("Bearer ".len())) {
            Some(Some((scheme, secret))) if scheme.eq_ignore_ascii_case(b"Bearer ") => {
                caller.with_token(secret.trim_ascii())
            }
            Some(_) => caller.with_token(b""),
            None => caller,
        };
    caller.verify(backend).await?;
    caller.admit(backend)?;
    // A web page can reach loopback too, even under its own host name (DNS rebinding).
    let host = headers.get(HOST).and_then(|host| Authority::try_from(host.as_bytes()).ok());
    let is_loopback = |host: &str| {
        host == "localhost" || host.trim_matches(['[', ']']).parse().is_ok_and(|ip: IpAddr| ip.is_loopback())
    };
    if matches!(caller.auth, Auth::Anonymous)
        && (headers.contains_key(ORIGIN) || host.is_some_and(|host| !is_loopback(host.host())))
    {
        return Err(Failure::NotAuthorised {
            reason:
                "anonymous requests must be addressed to localhost and must not come from a web page; send \
             a token"
                    .to_owned(),
        });
    }
    Ok(caller)
}

async fn route(
    backend: &Arc<Backend>,
    caller: Caller,
    request: Request<Incoming>,
    hung_up: impl Future<Output = ()>,
) -> Result<HttpResponse, Problem> {
    let (head, body) = request.into_parts();
    let body = Upload::new(body, &caller.input, &backend.memory.buffers);
    if matches!(head.method, Method::PUT | Method::POST) {
        headers::require_plain_body(&head.headers)?;
    }
    let path: Vec<&str> = head.uri.path().trim_start_matches('/').splitn(5, '/').collect();
    let query = head.uri.query().unwrap_or_default();
    let call = |bucket, access, parameters: &'static [&'static str]| {
        Call::new(backend, &caller, bucket, access, query, parameters)
    };
    let parse_key = |key: &str| render::key(percent_decode_str(key).collect());
    let method = if head.method == Method::HEAD { "GET" } else { head.method.as_str() };
    if let ["v1", "buckets", bucket, segment, key] = path.as_slice()
        && let Some(kind) = Kind::from_segment(segment)
    {
        return match method {
            "GET" => {
                let call = call(bucket, Access::Read, &["r", "wait"]).await?;
                key::get(&call, parse_key(key)?, Some(kind), &head.headers, hung_up).await
            }
            "POST" => {
                let call = call(bucket, Access::Write, &["r", "w", "ttl", "keep_ttl"]).await?;
                Box::pin(types::update(&call, parse_key(key)?, kind, &head.headers, body)).await
            }
            "DELETE" => {
                let call = call(bucket, Access::Write, &["r", "w"]).await?;
                key::put(&call, parse_key(key)?, Some(kind), &head.headers, None).await
            }
            _ => Ok(not_allowed("GET, HEAD, POST, DELETE")),
        };
    }
    match (method, path.as_slice()) {
        ("GET", ["openapi.json"] | ["v1", "openapi.json"]) => Ok(response("application/json", OPENAPI)),
        ("GET", ["v1", "buckets"]) => buckets(backend, &caller),
        ("GET", ["v1", "buckets", bucket, "keys"]) => {
            let parameters = &["prefix", "after", "limit", "values", "collections", "r"];
            bulk::list(call(bucket, Access::Read, parameters).await?)
        }
        ("POST", ["v1", "buckets", bucket, "read"]) => {
            let call = call(bucket, Access::Read, &["r", "collections"]).await?;
            bulk::process_lines(call, Access::Read, body).await
        }
        ("POST", ["v1", "buckets", bucket, "write"]) => {
            headers::refuse_conditions(&head.headers)?;
            let call = call(bucket, Access::Write, &["w", "ttl"]).await?;
            bulk::process_lines(call, Access::Write, body).await
        }
        ("GET", ["v1", "buckets", bucket, "keys", key]) => {
            let call = call(bucket, Access::Read, &["r", "all", "wait"]).await?;
            key::get(&call, parse_key(key)?, None, &head.headers, hung_up).await
        }
        ("PUT", ["v1", "buckets", bucket, "keys", key]) => {
            let call = call(bucket, Access::Write, &["w", "ttl"]).await?;
            key::put(&call, parse_key(key)?, None, &head.headers, Some(body)).await
        }
        ("DELETE", ["v1", "buckets", bucket, "keys", key]) => {
            let call = call(bucket, Access::Write, &["w", "r"]).await?;
            key::put(&call, parse_key(key)?, None, &head.headers, None).await
        }
        ("PATCH", ["v1", "buckets", bucket, "keys", key]) => {
            let call = call(bucket, Access::Write, &["ttl"]).await?;
            Box::pin(expiry::change(&call, parse_key(key)?, &head.headers, body)).await
        }
        (_, ["v1", "buckets", _, "keys", _]) => Ok(not_allowed("GET, HEAD, PUT, PATCH, DELETE")),
        (_, ["v1", "buckets", _, "read" | "write"]) => Ok(not_allowed("POST")),
        (_, ["openapi.json"] | ["v1", "buckets" | "openapi.json"] | ["v1", "buckets", _, "keys"]) => {
            Ok(not_allowed("GET, HEAD"))
        }
        _ => {
            let detail =
                "unknown path; keys are at /v1/buckets/BUCKET/keys/KEY, and /openapi.json lists all routes";
            Err(Problem::new(StatusCode::NOT_FOUND, ErrorCode::Malformed, detail))
        }
    }
}

fn not_allowed(allowed: &str) -> HttpResponse {
    let detail = format!("method not allowed; this path supports {allowed}");
    let problem = Problem::new(StatusCode::METHOD_NOT_ALLOWED, ErrorCode::Malformed, detail);
    with_header(problem.into_response(), ALLOW, allowed)
}

fn buckets(backend: &Backend, caller: &Caller) -> Result<HttpResponse, Problem> {
    let state = &backend.metadata()?.state;
    let mut visible: Vec<_> =
        state.buckets.iter().filter(|(_, bucket)| caller.can_access(state, &bucket.name)).collect();
    visible.sort_by_key(|(_, bucket)| &bucket.name);
    let buckets: Vec<_> = visible
        .into_iter()
        .map(|(&id, bucket)| {
            let linearizable = state.is_linearizable(id);
            json!({ "name": bucket.name, "conflict_policy": bucket.conflict_policy, "linearizable": linearizable })
        })
        .collect();
    Ok(render::json_response(&json!({ "buckets": buckets })))
}

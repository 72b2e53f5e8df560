//! HTTP for applications. `openapi.json` describes it.
//!
//! This file lets callers in and routes. `key` serves one key, `bulk` streams many, `form` has the shapes, `query` the parameters.

mod bulk;
mod form;
mod key;
mod query;

use std::convert::Infallible;
use std::io;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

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
use shared::error::Failure;
use shared::id::Name;
use shared::order::Order;
use tokio::io::{AsyncRead, AsyncWrite};

use self::form::{Page, Problem, page, with_header};
use self::query::Query;
use super::access::{Access, Caller, Proof};
use super::backend::{Backend, Bucket};

const OPENAPI: &str = include_str!("openapi.json");

/// The longest head of a request: the longest context and the longest key fit.
const HEAD_BYTES_MAX: usize = 128 * 1024;

/// A request for one bucket, from a caller that was let in.
struct Call {
    backend: Arc<Backend>,
    caller: Caller,
    name: Name,
    bucket: Bucket,
    query: Query,
}

impl Call {
    /// What lasts asks again: the token may have been revoked meanwhile.
    fn may(&self, access: Access) -> Result<(), Failure> {
        self.caller.may(&self.backend, access, &self.name)
    }
}

pub(super) async fn serve(
    stream: impl AsyncRead + AsyncWrite + Unpin,
    backend: Arc<Backend>,
    caller: Caller,
) -> io::Result<()> {
    let idle = Duration::from_millis(backend.config.idle_ms);
    let service = service_fn(move |request: Request<Incoming>| {
        let (backend, caller) = (Arc::clone(&backend), caller.clone());
        async move {
            let page = match admit(&backend, caller, request.headers()) {
                Ok(caller) => {
                    Box::pin(route(backend, caller, request)).await.unwrap_or_else(Problem::into_page)
                }
                Err(failure) => {
                    let page = Problem { status: StatusCode::UNAUTHORIZED, ..failure.into() }.into_page();
                    with_header(with_header(page, WWW_AUTHENTICATE, "Bearer"), CONNECTION, "close")
                }
            };
            Ok::<_, Infallible>(with_header(
                with_header(page, X_CONTENT_TYPE_OPTIONS, "nosniff"),
                CACHE_CONTROL,
                "no-store",
            ))
        }
    });
    let mut server = http1::Builder::new();
    server.timer(TokioTimer::new()).header_read_timeout(idle).max_buf_size(HEAD_BYTES_MAX);
    server.serve_connection(TokioIo::new(stream), service).await.map_err(io::Error::other)
}

fn admit(backend: &Backend, caller: Caller, headers: &HeaderMap) -> Result<Caller, Failure> {
    let caller =
        match headers.get(AUTHORIZATION).map(|value| value.as_bytes().split_at_checked("Bearer ".len())) {
            Some(Some((scheme, secret))) if scheme.eq_ignore_ascii_case(b"Bearer ") => {
                caller.with_token(secret.trim_ascii())
            }
            Some(_) => caller.with_token(b""),
            None => caller,
        };
    caller.admit(backend)?;
    // A page in a browser can reach loopback too, and under a host name of its own.
    let host = headers.get(HOST).and_then(|host| Authority::try_from(host.as_bytes()).ok());
    let is_loopback = |host: &str| {
        host == "localhost" || host.trim_matches(['[', ']']).parse().is_ok_and(|ip: IpAddr| ip.is_loopback())
    };
    if matches!(caller.proof, Proof::Nothing)
        && (headers.contains_key(ORIGIN) || host.is_some_and(|host| !is_loopback(host.host())))
    {
        return Err(Failure::NotAuthorised {
            reason: "without a token, only localhost is served, and no web page".to_owned(),
        });
    }
    Ok(caller)
}

async fn route(backend: Arc<Backend>, caller: Caller, request: Request<Incoming>) -> Result<Page, Problem> {
    let (head, body) = request.into_parts();
    let path: Vec<&str> = head.uri.path().trim_start_matches('/').splitn(5, '/').collect();
    let call = |bucket: &str, access, parameters: &[&str]| -> Result<Call, Problem> {
        let name: Name = bucket.parse().map_err(|_| Failure::NoSuchBucket { name: bucket.to_owned() })?;
        caller.may(&backend, access, &name)?;
        let query = Query::parse(head.uri.query().unwrap_or_default(), parameters)?;
        Ok(Call {
            bucket: backend.bucket(&name)?,
            backend: Arc::clone(&backend),
            caller: caller.clone(),
            name,
            query,
        })
    };
    let named = |key: &str| form::key(percent_decode_str(key).collect());
    let method = if head.method == Method::HEAD { "GET" } else { head.method.as_str() };
    let allowed = match (method, path.as_slice()) {
        ("GET", ["openapi.json"] | ["v1", "openapi.json"]) => return Ok(page("application/json", OPENAPI)),
        ("GET", ["v1", "buckets"]) => return buckets(&backend, &caller),
        ("GET", ["v1", "buckets", bucket, "keys"]) => {
            return bulk::list(call(bucket, Access::Read, &["prefix", "after", "limit", "values", "r"])?);
        }
        ("POST", ["v1", "buckets", bucket, "read"]) => {
            return bulk::each_line(call(bucket, Access::Read, &["r"])?, Access::Read, body).await;
        }
        ("POST", ["v1", "buckets", bucket, "write"]) => {
            return bulk::each_line(call(bucket, Access::Write, &["w", "ttl"])?, Access::Write, body).await;
        }
        ("GET", ["v1", "buckets", bucket, "keys", key]) => {
            return key::get(&call(bucket, Access::Read, &["r", "all", "wait"])?, named(key)?, &head.headers)
                .await;
        }
        ("PUT", ["v1", "buckets", bucket, "keys", key]) => {
            return key::put(
                &call(bucket, Access::Write, &["w", "ttl"])?,
                named(key)?,
                &head.headers,
                Some(body),
            )
            .await;
        }
        ("DELETE", ["v1", "buckets", bucket, "keys", key]) => {
            return key::put(&call(bucket, Access::Write, &["w", "r"])?, named(key)?, &head.headers, None)
                .await;
        }
        (_, ["v1", "buckets", _, "keys", _]) => "GET, HEAD, PUT, DELETE",
        (_, ["v1", "buckets", _, "read" | "write"]) => "POST",
        (_, ["openapi.json"] | ["v1", "buckets" | "openapi.json"] | ["v1", "buckets", _, "keys"]) => {
            "GET, HEAD"
        }
        _ => {
            let problem = Problem::malformed(
                "there is no such path; keys are at /v1/buckets/BUCKET/keys/KEY, and /openapi.json has the rest",
            );
            return Err(Problem { status: StatusCode::NOT_FOUND, ..problem });
        }
    };
    let problem = Problem {
        status: StatusCode::METHOD_NOT_ALLOWED,
        ..Problem::malformed(format!("this path takes {allowed}"))
    };
    Ok(with_header(problem.into_page(), ALLOW, allowed))
}

fn buckets(backend: &Backend, caller: &Caller) -> Result<Page, Problem> {
    let state = &backend.declared()?.state;
    let mut seen: Vec<_> = state.buckets.values().filter(|bucket| caller.sees(state, &bucket.name)).collect();
    seen.order_by_key(|bucket| &bucket.name);
    let buckets: Vec<_> = seen
        .iter()
        .map(|bucket| json!({ "name": bucket.name, "conflict_policy": bucket.conflict_policy }))
        .collect();
    Ok(form::json_page(&json!({ "buckets": buckets })))
}

//! Metrics for Prometheus and health checks, over plain HTTP. Off by default. The gateway serves the same health checks.
//!
//! ```text
//! GET /metrics        everything measured, in the text format of Prometheus
//! GET /health/live    200 as long as the node runs; else start it again
//! GET /health/ready   200 if it should be given work, else 503 with the reason in words
//! ```
//!
//! There is no authentication, so nothing here changes anything or reveals data.

use std::collections::VecDeque;
use std::convert::Infallible;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use http_body_util::Full;
use hyper::body::{Bytes, Incoming};
use hyper::header::{ALLOW, CONTENT_TYPE, HeaderValue};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Method, Request, Response, StatusCode};
use hyper_util::rt::{TokioIo, TokioTimer};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::{AbortHandle, JoinHandle};

use crate::lifecycle::Lifecycle;
use crate::telemetry::{ArchiveInput, Asker};

/// Callers at the same time. One more takes the place of the oldest, which has had more time than an answer takes: those
/// that say nothing keep nobody out.
const CALLERS_MAX: usize = 256;

/// How long a caller may take to say what it wants, and how long a connection may last in all.
const HEAD_MAX: Duration = Duration::from_secs(5);
const CONNECTION_MAX: Duration = Duration::from_mins(1);

/// After an error of the socket itself.
const PAUSE: Duration = Duration::from_millis(100);

const METRICS: &str = "text/plain; version=0.0.4; charset=utf-8";
const PLAIN: &str = "text/plain; charset=utf-8";

type Page = Response<Full<Bytes>>;

/// The port, as long as this is kept.
#[derive(Debug)]
pub(crate) struct Http {
    address: SocketAddr,
    accepting: JoinHandle<()>,
}

impl Drop for Http {
    fn drop(&mut self) {
        self.accepting.abort();
    }
}

impl Http {
    /// Listens, and answers from what telemetry knows.
    pub(crate) async fn start(
        address: SocketAddr,
        asker: Asker,
        lifecycle: Arc<Lifecycle>,
    ) -> io::Result<Self> {
        let listener = TcpListener::bind(address).await?;
        let address = listener.local_addr()?;
        Ok(Self { address, accepting: tokio::spawn(accept(listener, asker, lifecycle)) })
    }

    /// Where it listens.
    pub(crate) fn address(&self) -> SocketAddr {
        self.address
    }

    /// Gives the port back, and returns when that is done: an abort alone is carried out some time later.
    pub(crate) async fn stop(mut self) {
        self.accepting.abort();
        // It has ended either way; that it was aborted is no news.
        let _ = (&mut self.accepting).await;
    }
}

async fn accept(listener: TcpListener, asker: Asker, lifecycle: Arc<Lifecycle>) {
    // The oldest first.
    let mut callers: VecDeque<AbortHandle> = VecDeque::new();
    loop {
        match listener.accept().await {
            Ok((stream, _)) => {
                callers.retain(|caller| !caller.is_finished());
                if callers.len() >= CALLERS_MAX
                    && let Some(oldest) = callers.pop_front()
                {
                    oldest.abort();
                }
                callers.push_back(
                    tokio::spawn(serve(stream, asker.clone(), Arc::clone(&lifecycle))).abort_handle(),
                );
            }
            Err(error) => {
                tracing::debug!(%error, "a caller of the HTTP port was lost");
                tokio::time::sleep(PAUSE).await;
            }
        }
    }
}

async fn serve(stream: TcpStream, asker: Asker, lifecycle: Arc<Lifecycle>) {
    let answer = |request: Request<Incoming>| {
        let (asker, lifecycle) = (&asker, &lifecycle);
        async move { Ok::<Page, Infallible>(page(request.method(), request.uri().path(), asker, lifecycle).await) }
    };
    let mut server = http1::Builder::new();
    server.timer(TokioTimer::new()).header_read_timeout(HEAD_MAX);
    let connection = server.serve_connection(TokioIo::new(stream), service_fn(answer));
    if let Ok(Err(error)) = tokio::time::timeout(CONNECTION_MAX, connection).await {
        tracing::debug!(%error, "a caller of the HTTP port was not understood");
    }
}

async fn page(method: &Method, path: &str, asker: &Asker, lifecycle: &Lifecycle) -> Page {
    if path != "/metrics" {
        return health(lifecycle, method, path).unwrap_or_else(|| {
            plain(StatusCode::NOT_FOUND, "there is /metrics, /health/live and /health/ready".to_owned())
        });
    }
    if let Some(refusal) = refuse_method(method) {
        return refusal;
    }
    match asker.ask(ArchiveInput::Exposed).await {
        Some(text) => of(StatusCode::OK, METRICS, text),
        None => plain(StatusCode::SERVICE_UNAVAILABLE, "its telemetry is gone".to_owned()),
    }
}

/// The response to a health check, or `None` for any other path.
pub(crate) fn health(lifecycle: &Lifecycle, method: &Method, path: &str) -> Option<Page> {
    let failure = match path {
        "/health/live" => lifecycle.stalled(),
        "/health/ready" => lifecycle.unready(),
        _ => return None,
    };
    Some(refuse_method(method).unwrap_or_else(|| match failure {
        None => plain(StatusCode::OK, "ok".to_owned()),
        Some(reason) => plain(StatusCode::SERVICE_UNAVAILABLE, reason.to_string()),
    }))
}

fn refuse_method(method: &Method) -> Option<Page> {
    (!matches!(*method, Method::GET | Method::HEAD)).then(|| {
        let mut refused = plain(StatusCode::METHOD_NOT_ALLOWED, "only GET and HEAD are answered".to_owned());
        refused.headers_mut().insert(ALLOW, HeaderValue::from_static("GET, HEAD"));
        refused
    })
}

fn plain(status: StatusCode, text: String) -> Page {
    of(status, PLAIN, text + "\n")
}

fn of(status: StatusCode, kind: &'static str, text: String) -> Page {
    let mut page = Response::new(Full::new(Bytes::from(text)));
    *page.status_mut() = status;
    page.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(kind));
    page
}

//! Serves Prometheus metrics and health checks over plain HTTP. The gateway serves the same health checks.
//!
//! ```text
//! GET /metrics        Prometheus text format
//! GET /health/live    200, or 503 if the node is stalled and should be restarted
//! GET /health/ready   200 if the node should get traffic, or 503 with the reason
//! ```
//!
//! There is no authentication, so no route changes anything or reveals stored data.

use std::collections::VecDeque;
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

use super::archiver::Archiver;
use crate::observe::lifecycle::Lifecycle;

/// The timeouts for the request headers and for the whole connection.
const HEADER_TIMEOUT: Duration = Duration::from_secs(5);
const CONNECTION_TIMEOUT: Duration = Duration::from_mins(1);

/// The backoff after a failed accept.
const ACCEPT_BACKOFF: Duration = Duration::from_millis(100);

const METRICS: &str = "text/plain; version=0.0.4; charset=utf-8";
const PLAIN: &str = "text/plain; charset=utf-8";

type HttpResponse = Response<Full<Bytes>>;

/// The listener. Dropping it closes the port.
#[derive(Debug)]
pub(crate) struct MetricsServer {
    address: SocketAddr,
    accept_task: JoinHandle<()>,
}

impl Drop for MetricsServer {
    fn drop(&mut self) {
        self.accept_task.abort();
    }
}

impl MetricsServer {
    /// Binds the port and starts serving.
    pub(crate) async fn start(
        address: SocketAddr,
        archiver: Archiver,
        lifecycle: Arc<Lifecycle>,
    ) -> io::Result<Self> {
        let listener = TcpListener::bind(address).await?;
        let address = listener.local_addr()?;
        Ok(Self { address, accept_task: tokio::spawn(accept(listener, archiver, lifecycle)) })
    }

    /// The bound address.
    pub(crate) fn address(&self) -> SocketAddr {
        self.address
    }

    /// Closes the port and waits for that, since an abort alone takes effect later.
    pub(crate) async fn stop(mut self) {
        self.accept_task.abort();
        // The error only reports the abort.
        let _ = (&mut self.accept_task).await;
    }
}

async fn accept(listener: TcpListener, archiver: Archiver, lifecycle: Arc<Lifecycle>) {
    // Oldest first.
    let mut connections: VecDeque<AbortHandle> = VecDeque::new();
    loop {
        match listener.accept().await {
            Ok((stream, _)) => {
                connections.retain(|connection| !connection.is_finished());
                // A new connection evicts the oldest, so idle ones cannot lock others out.
                if connections.len() >= crate::observe::descriptors::Budget::current().metrics
                    && let Some(oldest) = connections.pop_front()
                {
                    oldest.abort();
                }
                connections.push_back(
                    tokio::spawn(serve(stream, archiver.clone(), Arc::clone(&lifecycle))).abort_handle(),
                );
            }
            Err(error) => {
                tracing::debug!(%error, "cannot accept a connection on the metrics port");
                tokio::time::sleep(ACCEPT_BACKOFF).await;
            }
        }
    }
}

async fn serve(stream: TcpStream, archiver: Archiver, lifecycle: Arc<Lifecycle>) {
    let respond = async |request: Request<Incoming>| {
        Ok::<_, !>(page(request.method(), request.uri().path(), &archiver, &lifecycle).await)
    };
    let mut server = http1::Builder::new();
    server.timer(TokioTimer::new()).header_read_timeout(HEADER_TIMEOUT);
    let connection = server.serve_connection(TokioIo::new(stream), service_fn(respond));
    if let Ok(Err(error)) = tokio::time::timeout(CONNECTION_TIMEOUT, connection).await {
        tracing::debug!(%error, "connection error on the metrics port");
    }
}

async fn page(method: &Method, path: &str, archiver: &Archiver, lifecycle: &Lifecycle) -> HttpResponse {
    if path != "/metrics" {
        return health(lifecycle, method, path).unwrap_or_else(|| {
            plain(StatusCode::NOT_FOUND, "not found; try /metrics, /health/live or /health/ready".to_owned())
        });
    }
    if let Some(refusal) = refuse_method(method) {
        return refusal;
    }
    let (sender, rendered) = tokio::sync::oneshot::channel();
    archiver.run(|state| _ = sender.send(state.metrics()));
    match rendered.await {
        Ok(text) => response(StatusCode::OK, METRICS, text),
        Err(_) => plain(StatusCode::SERVICE_UNAVAILABLE, "the telemetry thread has exited".to_owned()),
    }
}

/// The response to a health check, or `None` for any other path.
pub(crate) fn health(lifecycle: &Lifecycle, method: &Method, path: &str) -> Option<HttpResponse> {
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

fn refuse_method(method: &Method) -> Option<HttpResponse> {
    (!matches!(*method, Method::GET | Method::HEAD)).then(|| {
        let mut refused = plain(StatusCode::METHOD_NOT_ALLOWED, "only GET and HEAD are allowed".to_owned());
        refused.headers_mut().insert(ALLOW, HeaderValue::from_static("GET, HEAD"));
        refused
    })
}

fn plain(status: StatusCode, text: String) -> HttpResponse {
    response(status, PLAIN, text + "\n")
}

fn response(status: StatusCode, kind: &'static str, text: String) -> HttpResponse {
    let mut page = Response::new(Full::new(Bytes::from(text)));
    *page.status_mut() = status;
    page.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(kind));
    page
}

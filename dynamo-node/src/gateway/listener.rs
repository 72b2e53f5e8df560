//! Accepts, limits and closes connections. An unauthenticated one has ten seconds, and newer ones may evict
//! it.

use std::collections::VecDeque;
use std::fs::File;
use std::io;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Weak};
use std::time::Duration;

use dynamo_transport::Identity;
use dynamo_types::error::ErrorCode;
use dynamo_types::wire::observed::clients::{Credential, Port};
use futures_util::FutureExt;
use rustix::io::Errno;
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::{Instant, sleep, timeout};

use super::access::{Auth, Caller};
use super::arrival::DatedSocket;
use super::backend::{Backend, METER};
use super::{GatewayTls, backlog, http, linger, redis};
use crate::context::pauses::Epoch;
use crate::diagnostics::warnings::HAS_FINDING;
use crate::observe::clients::ErrorKey;
use crate::observe::descriptors::Budget;

const AUTH_TIMEOUT: Duration = Duration::from_secs(10);

/// The TCP user timeout: the kernel closes a connection whose client accepts no data for this long.
#[cfg(target_os = "linux")]
const TCP_USER_TIMEOUT: Duration = Duration::from_mins(1);

/// How long a connection that is about to close waits for bytes in flight.
const GRACE: Duration = Duration::from_secs(1);

/// How long a rejection waits for a descriptor before it replaces the oldest.
const REJECTION_WAIT: Duration = Duration::from_millis(100);

/// How long one rejection may hold the spare descriptor.
const SPARE_TIMEOUT: Duration = Duration::from_millis(400);

const ACCEPT_BACKOFF: Duration = Duration::from_millis(100);

/// The shortest interval between two warnings of one port.
const WARNING_INTERVAL: Duration = Duration::from_secs(10);

/// The first byte of every TLS handshake.
const TLS_RECORD: u8 = 0x16;

/// The protocol served on a port.
#[derive(Debug, Clone, Copy)]
pub(super) enum Protocol {
    Http,
    Redis,
}

impl Protocol {
    fn port(self) -> Port {
        match self {
            Self::Http => Port::Http,
            Self::Redis => Port::Redis,
        }
    }

    fn tls_required(self) -> &'static str {
        match self {
            Self::Http => {
                "HTTP/1.1 400 Bad Request\r\nconnection: close\r\n\r\nthis port requires TLS: use https\n"
            }
            Self::Redis => "-ERR this port requires TLS\r\n",
        }
    }

    fn too_many_connections(self) -> String {
        match self {
            Self::Http => http::too_many_connections(),
            // Client libraries recognise this exact text, and retry.
            Self::Redis => "-ERR max number of clients reached\r\n".to_owned(),
        }
    }
}

/// A TLS or plaintext connection.
trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<S: AsyncRead + AsyncWrite + Send + Unpin> Stream for S {}

/// Serves one gateway port.
#[derive(Clone)]
pub(super) struct Listener {
    pub(super) protocol: Protocol,
    pub(super) backend: Arc<Backend>,
    pub(super) tls: watch::Receiver<GatewayTls>,
    /// No connection in the backlog is older than this.
    pub(super) epoch: Epoch,
}

/// The tasks of one port.
#[derive(Default)]
struct Connections {
    /// Closed to accept and reject a connection when the process has no descriptor left.
    spare: Option<File>,
    served: JoinSet<()>,
    /// Served connections that have not authenticated, oldest first.
    unauthenticated: VecDeque<(Weak<AtomicBool>, AbortHandle)>,
    rejected: JoinSet<()>,
    /// The tasks in `rejected`, oldest first.
    rejection_order: VecDeque<AbortHandle>,
    warned: Option<Instant>,
}

impl Connections {
    /// Returns whether another connection can be served. At the limit, evicts the oldest unauthenticated one.
    async fn make_room(&mut self, limit: usize) -> bool {
        while self.served.try_join_next().is_some() {}
        self.unauthenticated.retain(|(is_authenticated, _)| {
            is_authenticated.upgrade().is_some_and(|is_authenticated| !is_authenticated.load(Relaxed))
        });
        if self.served.len() >= limit {
            let Some((_, oldest)) = self.unauthenticated.pop_front() else { return false };
            oldest.abort();
            self.served.join_next().await;
        }
        true
    }

    /// Rejections take a file descriptor and a TLS handshake each, so they are bounded too.
    async fn spawn_rejection(&mut self, rejection: impl Future<Output = ()> + Send + 'static) {
        while self.rejected.try_join_next().is_some() {}
        self.rejection_order.retain(|task| !task.is_finished());
        if self.rejected.len() >= Budget::current().rejections
            && timeout(REJECTION_WAIT, self.rejected.join_next()).await.is_err()
        {
            if let Some(oldest) = self.rejection_order.pop_front() {
                oldest.abort();
            }
            self.rejected.join_next().await;
        }
        self.rejection_order.push_back(self.rejected.spawn(rejection));
    }

    fn should_warn(&mut self) -> bool {
        let is_due = self.warned.is_none_or(|at| at.elapsed() >= WARNING_INTERVAL);
        if is_due {
            self.warned = Some(Instant::now());
        }
        is_due
    }
}

impl Listener {
    /// Returns when the node is stopping and all connections have closed.
    pub(super) async fn accept(mut self, socket: TcpListener) {
        let clients = self.backend.clients();
        let mut connections = Connections::default();
        clients.listens_on(self.protocol.port());
        let mut closing = pin!(self.backend.lifecycle().closing());
        loop {
            connections.spare = connections.spare.take().or_else(|| File::open("/dev/null").ok());
            let accepted = tokio::select! {
                biased;
                () = &mut closing => break,
                () = self.epoch.ended() => {
                    let next = self.backend.server.pauses.epoch();
                    match backlog::discard(&socket).await {
                        Ok(()) => {
                            self.epoch = next;
                            continue;
                        }
                        Err(error) => Err(error),
                    }
                }
                accepted = socket.accept() => accepted,
            };
            match accepted {
                Ok((stream, from)) => self.dispatch(&mut connections, stream, from).await,
                Err(error) => {
                    if connections.should_warn() {
                        tracing::warn!(name: HAS_FINDING, protocol = ?self.protocol, %error, "the gateway cannot accept connections");
                    }
                    clients.accept_failed(self.protocol.port());
                    let is_exhausted =
                        matches!(Errno::from_io_error(&error), Some(Errno::MFILE | Errno::NFILE));
                    if is_exhausted
                        && connections.spare.take().is_some()
                        && let Some(Ok((stream, from))) = socket.accept().now_or_never()
                    {
                        self.count_rejection(from);
                        _ = timeout(SPARE_TIMEOUT, self.clone().reject(stream, from, SPARE_TIMEOUT / 2))
                            .await;
                    } else {
                        sleep(ACCEPT_BACKOFF).await;
                    }
                }
            }
        }
        // Closing the socket resets connections in its backlog, which their clients consider established.
        let backlog: Vec<_> = std::iter::from_fn(|| socket.accept().now_or_never()?.ok())
            .take(clients.connections_max())
            .collect();
        drop(socket);
        for (stream, from) in backlog {
            self.dispatch(&mut connections, stream, from).await;
        }
        while connections.served.join_next().await.is_some() {}
    }

    async fn dispatch(&self, connections: &mut Connections, stream: TcpStream, from: SocketAddr) {
        let limit = self.backend.clients().connections_max();
        if connections.make_room(limit).await {
            let is_authenticated = Arc::new(AtomicBool::new(false));
            connections.unauthenticated.push_back((
                Arc::downgrade(&is_authenticated),
                connections.served.spawn(self.clone().serve_with_auth_timeout(
                    stream,
                    from,
                    is_authenticated,
                )),
            ));
            return;
        }
        self.count_rejection(from);
        self.backend.record_refusal(
            from,
            ErrorCode::Busy.as_str(),
            "the gateway has reached `connections_max`",
        );
        if connections.should_warn() {
            tracing::warn!(
                name: HAS_FINDING,
                protocol = ?self.protocol, limit, %from,
                "the gateway is at its connection limit and rejects clients; look for a connection leak, or raise \
                 gateway.connections_max and the limit on open files"
            );
        }
        connections
            .spawn_rejection(timeout(AUTH_TIMEOUT, self.clone().reject(stream, from, GRACE)).map(drop))
            .await;
    }

    fn count_rejection(&self, from: SocketAddr) {
        self.backend.clients().refused_connection(self.protocol.port(), from);
        if matches!(self.protocol, Protocol::Http) {
            self.backend.clients().http_response(503);
        }
    }

    /// `grace` is how long the client has to show whether it speaks TLS.
    async fn reject(self, stream: TcpStream, from: SocketAddr, grace: Duration) -> io::Result<()> {
        let is_tls = match timeout(grace, starts_with_tls(&stream)).await {
            Ok(is_tls) => is_tls?,
            Err(_) => !self.backend.config.plain_text,
        };
        let socket = self.dated(stream);
        let stream = if is_tls { self.handshake(&socket, from).await?.0 } else { Box::new(&socket) };
        reply_and_close(stream, &self.protocol.too_many_connections()).await
    }

    async fn serve_with_auth_timeout(
        self,
        stream: TcpStream,
        from: SocketAddr,
        is_authenticated: Arc<AtomicBool>,
    ) {
        let serving = self.epoch.clone().run(self.serve(stream, from, Arc::clone(&is_authenticated)));
        let mut serving = pin!(serving.map(|served| served.unwrap_or(Ok(()))));
        let result = match timeout(AUTH_TIMEOUT, &mut serving).await {
            Ok(result) => result,
            Err(_) if is_authenticated.load(Relaxed) => serving.await,
            Err(_) => Err(io::ErrorKind::TimedOut.into()),
        };
        if let Err(error) = result {
            tracing::debug!(%from, %error, "gateway connection closed");
        }
    }

    async fn serve(
        &self,
        stream: TcpStream,
        from: SocketAddr,
        is_authenticated: Arc<AtomicBool>,
    ) -> io::Result<()> {
        let meter = self.backend.clients().connect(Credential::Anonymous, from, self.protocol.port());
        stream.set_nodelay(true)?;
        #[cfg(target_os = "linux")]
        socket2::SockRef::from(&stream).set_tcp_user_timeout(Some(TCP_USER_TIMEOUT))?;
        let config = &self.backend.config;
        // Pools open Redis connections long before they use them.
        is_authenticated.store(config.anonymous && matches!(self.protocol, Protocol::Redis), Relaxed);
        let is_tls = tokio::select! {
            biased;
            is_tls = timeout(Duration::from_millis(config.idle_ms), starts_with_tls(&stream)) => is_tls??,
            () = self.backend.lifecycle().closing().then(|()| sleep(GRACE)) => return Ok(()),
        };
        if !is_tls && !config.plain_text {
            // A TCP health check closes without sending anything.
            if stream.peek(&mut [0]).await? > 0 {
                meter.count(
                    1,
                    Some(
                        ErrorKey::new(ErrorCode::TlsHandshake, None)
                            .with_message(&"the client does not use TLS"),
                    ),
                );
            }
            return reply_and_close(Box::new(stream), self.protocol.tls_required()).await;
        }
        let socket = self.dated(stream);
        let (mut stream, auth): (Box<dyn Stream>, _) = if is_tls {
            self.handshake(&socket, from).await.inspect_err(|error| {
                // A TCP health check that just disconnects is not a failure.
                if error.kind() == io::ErrorKind::InvalidData {
                    meter.count(1, Some(ErrorKey::new(ErrorCode::TlsHandshake, None).with_message(error)));
                }
            })?
        } else {
            (Box::new(&socket), Auth::Anonymous)
        };
        if let Auth::Certificate { identity, .. } = &auth {
            meter.identify_certificate(&identity.name);
        }
        let backend = Arc::clone(&self.backend);
        let input = Arc::clone(&socket.input);
        let epoch = self.epoch.clone();
        let caller = Caller { from, auth, is_authenticated, meter: Arc::clone(&meter), input, epoch };
        let serving = Box::pin(async {
            match self.protocol {
                Protocol::Http => http::serve(&mut stream, backend, caller).await,
                Protocol::Redis => redis::serve(&mut stream, backend, caller).await,
            }
        });
        let served = METER.scope(Arc::clone(&meter), socket.watch_during(serving)).await;
        served.and(linger::close(&mut stream).await)
    }

    fn dated(&self, stream: TcpStream) -> DatedSocket {
        DatedSocket::new(stream, Arc::clone(&self.backend.server.pauses))
    }

    async fn handshake<'a>(
        &self,
        socket: &'a DatedSocket,
        from: SocketAddr,
    ) -> io::Result<(Box<dyn Stream + 'a>, Auth)> {
        let acceptor = self.tls.borrow().acceptor();
        let stream = acceptor.accept(socket).await.inspect_err(|error| {
            self.backend.record_refusal(from, "not-admitted", &error.to_string());
        })?;
        // No session ticket follows the handshake. A client with Nagle's algorithm would hold its first request until the
        // delayed acknowledgement, 40 ms later.
        #[cfg(target_os = "linux")]
        socket.acknowledge_now()?;
        let certificate = stream.get_ref().1.peer_certificates().and_then(<[_]>::first);
        let identity =
            certificate.map(|der| Identity::with_access(der)).transpose().map_err(io::Error::other)?;
        Ok((
            Box::new(stream),
            identity.map_or(Auth::Anonymous, |(identity, is_reader)| Auth::Certificate {
                identity: Arc::new(identity),
                is_reader,
            }),
        ))
    }
}

async fn starts_with_tls(stream: &TcpStream) -> io::Result<bool> {
    let mut first = [0];
    stream.peek(&mut first).await?;
    Ok(first == [TLS_RECORD])
}

async fn reply_and_close(mut stream: Box<dyn Stream + '_>, reply: &str) -> io::Result<()> {
    stream.write_all(reply.as_bytes()).await?;
    linger::close(&mut stream).await
}

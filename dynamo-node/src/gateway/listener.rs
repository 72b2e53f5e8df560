//! Accepts connections and does TLS. A caller that has not proved who it is has ten seconds, and gives way to newer ones.

use std::collections::VecDeque;
use std::io;
use std::net::SocketAddr;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Weak};
use std::time::Duration;

use dynamo_transport::{Credentials, Identity};
use rustix::process::{Resource, getrlimit};
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::sleep;
use tokio_rustls::TlsAcceptor;

use super::access::{Caller, Proof};
use super::backend::Backend;
use super::{http, redis};

const STRANGER_MAX: Duration = Duration::from_secs(10);

/// The kernel ends a connection whose other end takes nothing for so long.
const UNREAD_MAX: Duration = Duration::from_mins(1);

/// The first byte of every TLS handshake.
const TLS_RECORD: u8 = 0x16;

/// What a port speaks.
#[derive(Debug, Clone, Copy)]
pub(super) enum Protocol {
    Http,
    Redis,
}

/// A connection, with TLS or without.
trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<S: AsyncRead + AsyncWrite + Send + Unpin> Stream for S {}

/// One port.
#[derive(Clone)]
pub(super) struct Listener {
    pub(super) protocol: Protocol,
    pub(super) backend: Arc<Backend>,
    pub(super) credentials: watch::Receiver<Credentials>,
}

impl Listener {
    pub(super) async fn accept(self, socket: TcpListener) {
        let files = getrlimit(Resource::Nofile).current.and_then(|files| usize::try_from(files).ok());
        let most = self.backend.config.connections_max.min(files.unwrap_or(usize::MAX) / 4);
        let mut connections = JoinSet::new();
        let mut strangers: VecDeque<(Weak<AtomicBool>, AbortHandle)> = VecDeque::new();
        loop {
            let Ok((stream, from)) = socket.accept().await else {
                sleep(Duration::from_millis(100)).await;
                continue;
            };
            while connections.try_join_next().is_some() {}
            strangers
                .retain(|(is_known, _)| is_known.upgrade().is_some_and(|is_known| !is_known.load(Relaxed)));
            if connections.len() >= most {
                let Some((_, oldest)) = strangers.pop_front() else {
                    self.backend.note_refusal(
                        from,
                        "busy",
                        "the gateway has as many connections as `connections_max` allows",
                    );
                    continue;
                };
                oldest.abort();
                connections.join_next().await;
            }
            let is_known = Arc::new(AtomicBool::new(false));
            strangers.push_back((
                Arc::downgrade(&is_known),
                connections.spawn(self.clone().attend(stream, from, is_known)),
            ));
        }
    }

    async fn attend(self, stream: TcpStream, from: SocketAddr, is_known: Arc<AtomicBool>) {
        let mut serving = Box::pin(self.serve(stream, from, Arc::clone(&is_known)));
        let ended = match tokio::time::timeout(STRANGER_MAX, &mut serving).await {
            Ok(ended) => ended,
            Err(_) if is_known.load(Relaxed) => serving.await,
            Err(_) => Err(io::ErrorKind::TimedOut.into()),
        };
        if let Err(error) = ended {
            tracing::debug!(%from, %error, "a connection of the gateway has ended");
        }
    }

    async fn serve(
        &self,
        mut stream: TcpStream,
        from: SocketAddr,
        is_known: Arc<AtomicBool>,
    ) -> io::Result<()> {
        stream.set_nodelay(true)?;
        socket2::SockRef::from(&stream).set_tcp_user_timeout(Some(UNREAD_MAX))?;
        let config = &self.backend.config;
        // Pools open Redis connections long before they use them.
        is_known.store(config.anonymous && matches!(self.protocol, Protocol::Redis), Relaxed);
        let mut first = [0];
        tokio::time::timeout(Duration::from_millis(config.idle_ms), stream.peek(&mut first)).await??;
        let (stream, proof): (Box<dyn Stream>, _) = if first == [TLS_RECORD] {
            let tls = self.credentials.borrow().tcp_server().map_err(io::Error::other)?;
            let stream = TlsAcceptor::from(Arc::new(tls)).accept(stream).await.inspect_err(|error| {
                self.backend.note_refusal(from, "not-admitted", &error.to_string());
            })?;
            let shown = stream.get_ref().1.peer_certificates().and_then(<[_]>::first);
            let identity = shown.map(|der| Identity::from_der(der)).transpose().map_err(io::Error::other)?;
            (
                Box::new(stream),
                identity.map_or(Proof::Nothing, |identity| Proof::Certificate(Arc::new(identity))),
            )
        } else if config.plain_text {
            (Box::new(stream), Proof::Nothing)
        } else {
            let refusal = match self.protocol {
                Protocol::Http => {
                    "HTTP/1.1 400 Bad Request\r\nconnection: close\r\n\r\nthis port wants TLS: use https\n"
                }
                Protocol::Redis => "-ERR this port wants TLS\r\n",
            };
            stream.write_all(refusal.as_bytes()).await?;
            stream.shutdown().await?;
            // Closing with unread bytes would reset the connection, and take the answer with it.
            return tokio::io::copy(&mut stream, &mut tokio::io::sink()).await.map(drop);
        };
        let (backend, caller) = (Arc::clone(&self.backend), Caller { from, proof, is_known });
        match self.protocol {
            Protocol::Http => http::serve(stream, backend, caller).await,
            Protocol::Redis => redis::serve(stream, backend, caller).await,
        }
    }
}

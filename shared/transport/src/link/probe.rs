//! Path probes: datagrams of a chosen size that a node echoes on its QUIC port.
//!
//! A QUIC handshake needs 1,200 bytes, so to QUIC a path that drops them looks like a cut. Probes tell the
//! two apart. An echo is as long as its request and is never answered, so it cannot amplify or loop. QUIC
//! sees probes too, and discards them for their unknown connection id.

use std::collections::HashMap;
use std::hash::{BuildHasher, RandomState};
use std::io::{self, IoSliceMut};
use std::net::{IpAddr, SocketAddr};
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, ready};

use quinn::udp::{RecvMeta, Transmit};
use quinn::{AsyncUdpSocket, UdpPoller};
use tokio::sync::oneshot;

/// A probe is one of these, a nonce of eight bytes, and padding.
const REQUEST: &[u8; 8] = b"\0dynamo?";
const ECHO: &[u8; 8] = b"\0dynamo!";

const BYTES_MAX: usize = 1_200;

/// An endpoint's socket, which also handles probes.
#[derive(Debug)]
pub(crate) struct ProbingSocket {
    socket: Arc<dyn AsyncUdpSocket>,
    echoes: bool,
    waiting: Mutex<HashMap<[u8; 8], oneshot::Sender<()>>>,
}

impl ProbingSocket {
    pub(crate) fn new(socket: Arc<dyn AsyncUdpSocket>, echoes: bool) -> Self {
        Self { socket, echoes, waiting: Mutex::default() }
    }

    /// Sends a probe. The result resolves when its echo arrives.
    pub(crate) fn probe(&self, mut to: SocketAddr, bytes: usize) -> oneshot::Receiver<()> {
        if let IpAddr::V4(ip) = to.ip()
            && self.local_addr().is_ok_and(|own| own.is_ipv6())
        {
            to.set_ip(ip.to_ipv6_mapped().into());
        }
        let nonce = RandomState::new().hash_one(to).to_le_bytes();
        let (echoed, echo) = oneshot::channel();
        self.waiting().retain(|_, waiting| !waiting.is_closed());
        self.waiting().insert(nonce, echoed);
        self.send(&[*REQUEST, nonce], bytes, to, None);
        echo
    }

    fn waiting(&self) -> MutexGuard<'_, HashMap<[u8; 8], oneshot::Sender<()>>> {
        self.waiting.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn send(&self, header: &[[u8; 8]; 2], bytes: usize, destination: SocketAddr, src_ip: Option<IpAddr>) {
        let mut contents = header.concat();
        contents.resize(bytes.clamp(contents.len(), BYTES_MAX), 0);
        // A probe that cannot be sent counts as lost.
        _ = self.try_send(&Transmit {
            destination,
            ecn: None,
            contents: &contents,
            segment_size: None,
            src_ip,
        });
    }

    fn inspect(&self, datagram: &[u8], meta: &RecvMeta) {
        let ([kind, nonce, ..], _) = datagram.as_chunks::<8>() else { return };
        if kind == REQUEST && self.echoes {
            self.send(&[*ECHO, *nonce], datagram.len(), meta.addr, meta.dst_ip);
        } else if kind == ECHO
            && let Some(echoed) = self.waiting().remove(nonce)
        {
            _ = echoed.send(());
        }
    }
}

impl AsyncUdpSocket for ProbingSocket {
    fn poll_recv(
        &self,
        cx: &mut Context<'_>,
        buffers: &mut [IoSliceMut<'_>],
        metas: &mut [RecvMeta],
    ) -> Poll<io::Result<usize>> {
        let count = ready!(self.socket.poll_recv(cx, buffers, metas))?;
        for (buffer, meta) in buffers.iter().zip(metas.iter()).take(count) {
            let datagrams = buffer.get(..meta.len).unwrap_or_default().chunks(meta.stride.max(1));
            datagrams.for_each(|datagram| self.inspect(datagram, meta));
        }
        Poll::Ready(Ok(count))
    }

    fn create_io_poller(self: Arc<Self>) -> Pin<Box<dyn UdpPoller>> {
        Arc::clone(&self.socket).create_io_poller()
    }

    fn try_send(&self, transmit: &Transmit<'_>) -> io::Result<()> {
        self.socket.try_send(transmit)
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.socket.local_addr()
    }

    fn max_transmit_segments(&self) -> usize {
        self.socket.max_transmit_segments()
    }

    fn max_receive_segments(&self) -> usize {
        self.socket.max_receive_segments()
    }

    fn may_fragment(&self) -> bool {
        self.socket.may_fragment()
    }
}

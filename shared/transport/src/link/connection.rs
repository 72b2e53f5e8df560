//! An open connection, on which either end can send requests and one-way messages.
//!
//! An end that sends requests must also consume incoming messages, if any can arrive: a reader blocked on a
//! full incoming queue reads no responses.

use std::fmt;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use bytes::Bytes;
use dynamo_types::wire::frame::Kind;
use dynamo_types::wire::{Plane, Protocol};
use tokio::time::{Instant, timeout, timeout_at};

use crate::congestion::base_rtt;
use crate::error::LinkError;
use crate::link::admission::peer_certificate;
use crate::link::batch::MessageBatch;
use crate::link::closing::Close;
use crate::link::incoming::Incoming;
use crate::link::lane::{LaneId, Outgoing, QueueDelay, Urgency};
use crate::link::state::{Link, outgoing};
use crate::link::stream::BATCH_BYTES;
use crate::pki::authority::names_of_der;
use crate::pki::identity::Identity;

/// A connection is retired from the pool for the last 1/N of its maximum age.
const RETIREMENT_DIVISOR: u32 = 100;

/// A connection to a peer. Cheap to clone. Dropping the last clone closes it.
#[derive(Clone)]
pub struct Connection {
    handle: Arc<Handle>,
}

/// Statistics of a connection's network path. Packet counts exclude MTU discovery.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct PathStats {
    /// When the connection was opened, and the counts began.
    pub opened: Instant,
    /// Packets sent.
    pub sent: u64,
    /// Packets lost.
    pub lost: u64,
    /// The largest UDP payload in use.
    pub mtu: u16,
    /// UDP payload sent, MTU discovery included.
    pub sent_bytes: u64,
    /// The round-trip time without queueing. It can include the peer's delay in acknowledging.
    pub base_rtt: Duration,
    /// The smoothed round-trip time, which includes queueing.
    pub rtt: Duration,
    /// Messages, or batches of them, that expired before they could be sent.
    pub expired: u64,
}

/// Closes the connection on drop. Background tasks hold the `Link` instead, so they do not keep it open.
struct Handle {
    link: Arc<Link>,
}

impl Drop for Handle {
    fn drop(&mut self) {
        self.link.close(Close::Done, "no longer needed");
        // Break the reference cycle: each queued request's responder holds the link.
        self.link.inbox.clear();
    }
}

impl fmt::Debug for Connection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let peer = &self.link().peer;
        f.debug_struct("Connection")
            .field("identity", &peer.identity)
            .field("plane", &peer.plane)
            .field("remote_addr", &peer.addr)
            .finish_non_exhaustive()
    }
}

impl Connection {
    pub(crate) fn new(link: Arc<Link>) -> Self {
        Self { handle: Arc::new(Handle { link }) }
    }

    /// Sends a request and waits for the response until the deadline.
    ///
    /// Responses may arrive in any order. Cancellation or a timeout frees the request's slot, but the peer
    /// may still execute it. Payloads over 64 KiB use the bulk stream.
    pub async fn ask(&self, payload: Bytes, deadline: Instant) -> Result<Bytes, LinkError> {
        let addr = self.link().peer.addr;
        timeout_at(deadline, self.ask_without_deadline(payload))
            .await
            .unwrap_or(Err(LinkError::Deadline { addr }))
    }

    /// Like [`Self::ask`], for callers that apply their own timeout.
    pub async fn ask_without_deadline(&self, payload: Bytes) -> Result<Bytes, LinkError> {
        let link = self.link();
        let mut request = link.pending.register().ok_or_else(|| link.close_reason())?;
        link.send(outgoing(Kind::Ask, request.correlation, payload)?, None).await?;
        let outcome = (&mut request.outcome).await.map_err(|_| link.close_reason())?;
        outcome.map_err(|reason| LinkError::Declined { addr: link.peer.addr, reason })
    }

    /// Queues a one-way message without blocking. On [`LinkError::Full`], nothing is queued.
    ///
    /// Messages up to 64 KiB arrive in order. So do longer ones, but short messages may overtake them.
    /// Messages still queued when the connection closes are lost.
    pub fn try_tell(&self, payload: Bytes) -> Result<(), LinkError> {
        self.link().try_queue(outgoing(Kind::Tell, 0, payload)?, None)
    }

    /// Like [`Self::try_tell`], but waits for queue capacity until the deadline.
    pub async fn tell(&self, payload: Bytes, deadline: Instant) -> Result<(), LinkError> {
        let link = self.link();
        match timeout_at(deadline, link.send(outgoing(Kind::Tell, 0, payload)?, None)).await {
            Ok(sent) => sent,
            Err(_) => Err(LinkError::Deadline { addr: link.peer.addr }),
        }
    }

    /// Like [`Self::try_tell`], with a priority and an expiry. Only messages of the same priority stay in order.
    pub fn try_send(&self, payload: Bytes, urgency: Urgency) -> Result<(), LinkError> {
        self.link().try_queue(outgoing(Kind::Tell, 0, payload)?, Some(urgency))
    }

    /// Like [`Self::try_send`], but queues a whole batch or nothing.
    pub fn try_send_all(&self, batch: &MessageBatch, urgency: Urgency) -> Result<(), LinkError> {
        self.link().try_queue(Outgoing::Frames(Bytes::copy_from_slice(batch.frames())), Some(urgency))
    }

    /// Like [`Self::try_send`], but waits for queue capacity until the message expires.
    pub async fn send(&self, payload: Bytes, urgency: Urgency) -> Result<(), LinkError> {
        let link = self.link();
        let sent =
            timeout(urgency.expires_after, link.send(outgoing(Kind::Tell, 0, payload)?, Some(urgency)));
        sent.await.unwrap_or(Err(LinkError::Deadline { addr: link.peer.addr }))
    }

    /// How long a message would wait in its queue, unless it is background traffic. Only for the peer plane.
    pub fn queue_delay(&self) -> QueueDelay {
        let link = self.link();
        let queued = |id| link.lane(id).delay(&link.quinn);
        let buffered = |id| link.lane(id).buffer_delay(&link.quinn);
        let [control, values] = [LaneId::Quick, LaneId::Values].map(|id| queued(id) + buffered(id));
        QueueDelay { control, values: values.max(control), bulk: queued(LaneId::Bulk) }
    }

    /// Whether so little is outstanding that short values can go with control traffic, without delaying it. Only for
    /// the peer plane.
    pub fn is_lightly_loaded(&self) -> bool {
        let outstanding = |id| self.link().lane(id).outstanding();
        outstanding(LaneId::Quick) + outstanding(LaneId::Values) < BATCH_BYTES as u64
    }

    /// Receives the next message. Returns `None` once the connection is closed and drained.
    ///
    /// Unread messages are not dropped. They apply backpressure to the peer.
    pub async fn next_incoming(&self) -> Option<Incoming> {
        self.link().inbox.pop().await
    }

    /// Waits for messages and appends up to about 64 KiB of them to `batch`. Returns false once the
    /// connection is closed and drained.
    pub async fn take_incoming(&self, batch: &mut Vec<Incoming>) -> bool {
        self.link().inbox.take(batch, BATCH_BYTES).await
    }

    /// The peer's identity.
    pub fn identity(&self) -> &Identity {
        &self.link().peer.identity
    }

    /// Whether the peer has a reader's certificate. This parses it.
    pub fn is_reader(&self) -> bool {
        !matches!(super::admission::identity_with_access(&self.link().quinn), Ok((_, false)))
    }

    /// The negotiated plane.
    pub fn plane(&self) -> Plane {
        self.link().peer.plane
    }

    /// The newest protocol version that both sides support. Use it to encode and decode messages.
    pub fn protocol(&self) -> Protocol {
        self.link().peer.protocol
    }

    /// The peer's address.
    pub fn remote_addr(&self) -> SocketAddr {
        self.link().peer.addr
    }

    /// The current round-trip time estimate.
    pub fn rtt(&self) -> Duration {
        self.link().quinn.rtt()
    }

    /// Traffic, packet loss, round-trip times and MTU.
    pub fn path(&self) -> PathStats {
        let quinn::ConnectionStats { path, udp_tx, .. } = self.link().quinn.stats();
        PathStats {
            opened: self.link().opened,
            sent: path.sent_packets.saturating_sub(path.sent_plpmtud_probes),
            lost: path.lost_packets,
            mtu: path.current_mtu,
            sent_bytes: udp_tx.bytes,
            base_rtt: base_rtt(&self.link().quinn),
            rtt: path.rtt,
            expired: LaneId::ALL.iter().map(|&id| self.link().lane(id).expired.load(Relaxed)).sum(),
        }
    }

    /// The host names and IP addresses in the peer's certificate.
    pub fn certificate_names(&self) -> Vec<String> {
        peer_certificate(&self.link().quinn).and_then(|der| names_of_der(&der)).unwrap_or_default()
    }

    /// The number of datagrams received. Peers acknowledge within milliseconds, so if this stops growing
    /// while sending, the peer is down or unreachable.
    pub fn packets_heard(&self) -> u64 {
        self.link().quinn.stats().udp_rx.datagrams
    }

    /// The number of outgoing requests that await a response.
    pub fn asks_under_way(&self) -> usize {
        self.link().pending.len()
    }

    /// Whether the connection is still usable.
    pub fn is_open(&self) -> bool {
        self.link().is_open()
    }

    /// Whether the connection is close to its maximum age and should be replaced.
    pub fn is_ageing(&self) -> bool {
        let link = self.link();
        let age_max = self.link().settings.age_max;
        link.opened.elapsed() >= age_max.saturating_sub(age_max / RETIREMENT_DIVISOR)
    }

    /// Waits until the connection closes, and returns the reason.
    pub async fn closed(&self) -> LinkError {
        self.link().wait_closed().await
    }

    /// Closes the connection immediately and sends `reason` to the peer. Queued and in-flight messages are
    /// lost.
    pub fn close(&self, reason: &str) {
        self.link().close(Close::Done, reason);
    }

    fn link(&self) -> &Arc<Link> {
        &self.handle.link
    }
}

//! An open connection, on which either end can send requests and one-way messages.
//!
//! An end that sends requests must also consume incoming messages, if any can arrive: a reader blocked on a
//! full incoming queue reads no responses.

use std::fmt;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use shared::wire::frame::Kind;
use shared::wire::{Plane, Protocol};
use tokio::time::{Instant, timeout_at};

use crate::error::LinkError;
use crate::link::batch::Tells;
use crate::link::closing::Close;
use crate::link::incoming::Incoming;
use crate::link::state::{Link, Outgoing};
use crate::link::stream::BATCH_BYTES;
use crate::pki::identity::Identity;

/// In the last so-many-th part of its life a connection should no longer be given out.
const LAST_PART_OF_LIFE: u32 = 100;

/// One live link. Cheap to clone; when the last clone is dropped, the connection is closed.
#[derive(Clone)]
pub struct Connection {
    handle: Arc<Handle>,
}

/// What a connection has measured of its network path. MTU discovery is not counted.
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
    /// The lowest round-trip time ever measured. It includes the peer's delay in acknowledging.
    pub min_rtt: Duration,
    /// The smoothed round-trip time, which includes queueing.
    pub rtt: Duration,
}

/// What closes the connection when nobody holds it any more. The tasks hold the link, not this.
struct Handle {
    link: Arc<Link>,
}

impl Drop for Handle {
    fn drop(&mut self) {
        self.link.close(Close::Done, "no longer needed");
        // What nobody will take any more holds the link that holds it.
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

    /// Asks and waits for the answer, until the deadline.
    ///
    /// Asks are answered in any order. Dropping the future, or the passing of the deadline, frees its slot; whether
    /// the other end carries it out is then unknown. A payload over 64 KiB goes by the bulk stream.
    pub async fn ask(&self, payload: Bytes, deadline: Instant) -> Result<Bytes, LinkError> {
        let addr = self.link().peer.addr;
        timeout_at(deadline, self.ask_without_deadline(payload))
            .await
            .unwrap_or(Err(LinkError::Deadline { addr }))
    }

    /// The same, for a caller that has a timer of its own.
    pub async fn ask_without_deadline(&self, payload: Bytes) -> Result<Bytes, LinkError> {
        let link = self.link();
        let mut request = link.pending.register().ok_or_else(|| link.end())?;
        link.send(Kind::Ask, request.correlation, payload).await?;
        let outcome = (&mut request.outcome).await.map_err(|_| link.end())?;
        outcome.map_err(|reason| LinkError::Declined { addr: link.peer.addr, reason })
    }

    /// Queues a message that wants no answer; never waits. [`LinkError::Full`] leaves nothing queued.
    ///
    /// Messages up to 64 KiB arrive in the order they were told, longer ones among themselves; a long one may be
    /// overtaken. Whatever is not written when the connection ends is lost.
    pub fn try_tell(&self, payload: Bytes) -> Result<(), LinkError> {
        self.link().try_send(Kind::Tell, 0, payload)
    }

    /// The same for several, all or none of them.
    pub fn try_tell_all(&self, tells: &Tells) -> Result<(), LinkError> {
        self.link().try_queue(Outgoing::Frames(Bytes::copy_from_slice(tells.frames())))
    }

    /// As [`Self::try_tell`], waiting for capacity in the queue until the deadline.
    pub async fn tell(&self, payload: Bytes, deadline: Instant) -> Result<(), LinkError> {
        let link = self.link();
        match timeout_at(deadline, link.send(Kind::Tell, 0, payload)).await {
            Ok(sent) => sent,
            Err(_) => Err(LinkError::Deadline { addr: link.peer.addr }),
        }
    }

    /// The next message of the other end; `None` once the connection is over and everything was taken.
    ///
    /// What is not taken is not lost: the other end waits.
    pub async fn next_incoming(&self) -> Option<Incoming> {
        self.link().inbox.pop().await
    }

    /// The same for all that wait, up to some tens of KiB, which are appended. `false` once the connection is over.
    pub async fn take_incoming(&self, batch: &mut Vec<Incoming>) -> bool {
        self.link().inbox.take(batch, BATCH_BYTES).await
    }

    /// Who is at the other end.
    pub fn identity(&self) -> &Identity {
        &self.link().peer.identity
    }

    /// Which conversation this is.
    pub fn plane(&self) -> Plane {
        self.link().peer.plane
    }

    /// The newest protocol that both ends speak: messages are encoded and decoded in this one.
    pub fn protocol(&self) -> Protocol {
        self.link().peer.protocol
    }

    /// Where the other end is.
    pub fn remote_addr(&self) -> SocketAddr {
        self.link().peer.addr
    }

    /// The present estimate of the time there and back.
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
            min_rtt: path.min_rtt,
            rtt: path.rtt,
        }
    }

    /// How many packets have come from the other end so far. It confirms what it receives within milliseconds: while
    /// something is sent, a count that stands still means that nobody is there, or that the way is cut.
    pub fn packets_heard(&self) -> u64 {
        self.link().quinn.stats().udp_rx.datagrams
    }

    /// How many asks of this end wait for their answer.
    pub fn asks_under_way(&self) -> usize {
        self.link().pending.len()
    }

    /// Whether it can still be used.
    pub fn is_open(&self) -> bool {
        self.link().is_open()
    }

    /// Whether it is so near its greatest age that a new one should take its place.
    pub fn is_ageing(&self) -> bool {
        let (link, age_max) = (self.link(), self.link().settings.age_max);
        link.opened.elapsed() >= age_max.saturating_sub(age_max / LAST_PART_OF_LIFE)
    }

    /// Waits for its end and says why.
    pub async fn closed(&self) -> LinkError {
        self.link().ended().await
    }

    /// Ends it at once. What is queued or under way is lost; the other end is told the reason.
    pub fn close(&self, reason: &str) {
        self.link().close(Close::Done, reason);
    }

    fn link(&self) -> &Arc<Link> {
        &self.handle.link
    }
}

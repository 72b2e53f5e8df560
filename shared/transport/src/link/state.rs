//! State shared by the tasks of one connection: queues, pending requests and the close reason.
//!
//! Each connection has five tasks: a reader and a writer for each of its two streams, and a supervisor that
//! watches for a close, the maximum age and certificate expiry.

use std::net::SocketAddr;
use std::sync::Arc;

use bytes::Bytes;
use shared::wire::frame::{Frame, Kind, NotAFrame, PAYLOAD_BYTES_MAX};
use shared::wire::{Plane, Protocol};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, watch};
use tokio::time::{Instant, MissedTickBehavior};

use crate::error::LinkError;
use crate::link::closing::{self, Close};
use crate::link::counters::{AtomicCounters, Refusal};
use crate::link::incoming::{Incoming, Responder};
use crate::link::pending::Pending;
use crate::link::queue::{ByteSize, PushError, Queue};
use crate::link::stream::{self, Streams};
use crate::pki::identity::Identity;
use crate::pki::revocation::{RevocationList, Watch};
use crate::settings::{QUICK_PAYLOAD_BYTES_MAX, Settings};

/// An in-flight request takes one permit, plus one for each multiple of this size.
const ASK_BYTES_PER_PERMIT: usize = 16 * 1024;

/// An entry in a send queue.
#[derive(Debug)]
pub(crate) enum Outgoing {
    Frame {
        frame: Frame,
        // A response holds its request's permit until written, so a peer that stops reading responses gets
        // backpressure.
        _permit: Option<OwnedSemaphorePermit>,
    },
    /// Short, pre-encoded frames.
    Frames(Bytes),
}

impl ByteSize for Outgoing {
    fn bytes(&self) -> usize {
        match self {
            Self::Frame { frame, .. } => frame.payload.len() + shared::wire::frame::HEADER_BYTES,
            Self::Frames(frames) => frames.len(),
        }
    }
}

/// The remote side of a connection.
#[derive(Debug)]
pub(crate) struct Peer {
    pub(crate) identity: Identity,
    pub(crate) plane: Plane,
    pub(crate) protocol: Protocol,
    pub(crate) addr: SocketAddr,
    pub(crate) accepted: bool,
}

/// The endpoint state that its connections share.
#[derive(Debug, Clone, Copy)]
pub(crate) struct EndpointContext<'a> {
    pub(crate) settings: &'a Arc<Settings>,
    pub(crate) tallies: &'a Arc<AtomicCounters>,
    pub(crate) revoked: &'a RevocationList,
}

#[derive(Debug)]
pub(crate) struct Link {
    pub(crate) quinn: quinn::Connection,
    pub(crate) peer: Peer,
    pub(crate) opened: Instant,
    pub(crate) settings: Arc<Settings>,
    pub(crate) pending: Pending,
    pub(crate) inbox: Queue<Incoming>,
    pub(crate) quick: Queue<Outgoing>,
    pub(crate) bulk: Queue<Outgoing>,
    in_flight: Arc<Semaphore>,
    in_flight_max: u32,
    end: watch::Sender<Option<LinkError>>,
    tallies: Arc<AtomicCounters>,
}

impl Link {
    /// Spawns the tasks of an admitted connection. `permit` is held until it closes.
    pub(crate) fn start<S: Send + 'static>(
        quinn: quinn::Connection,
        peer: Peer,
        streams: Streams,
        endpoint: EndpointContext<'_>,
        permit: S,
    ) -> Arc<Self> {
        let (settings, tallies) = (Arc::clone(endpoint.settings), Arc::clone(endpoint.tallies));
        let watch = endpoint.revoked.watch();
        let queue_limits = (settings.queue_messages_max, settings.queue_bytes_max);
        let outgoing = || Queue::new(queue_limits.0, queue_limits.1);
        let in_flight_max = u32::try_from(settings.asks_in_flight_max.max(1)).unwrap_or(u32::MAX);
        tallies.opened(peer.accepted);
        let link = Arc::new(Self {
            quinn,
            peer,
            opened: Instant::now(),
            pending: Pending::default(),
            inbox: Queue::new(queue_limits.0, queue_limits.1),
            quick: outgoing(),
            bulk: outgoing(),
            in_flight: Arc::new(Semaphore::new(in_flight_max as usize)),
            in_flight_max,
            end: watch::Sender::new(None),
            tallies,
            settings,
        });
        stream::spawn(&link, streams);
        tokio::spawn(Arc::clone(&link).supervise(watch, permit));
        link
    }

    /// Queues a frame on the stream for its size, or fails if that queue is full.
    pub(crate) fn try_send(&self, kind: Kind, correlation: u64, payload: Bytes) -> Result<(), LinkError> {
        self.try_queue(outgoing(kind, correlation, payload, None)?)
    }

    pub(crate) fn try_queue(&self, outgoing: Outgoing) -> Result<(), LinkError> {
        self.stream_for(&outgoing).try_push(outgoing).map_err(|not_taken| match not_taken {
            PushError::Full(_) => LinkError::Full { addr: self.peer.addr },
            PushError::Closed(_) => self.end(),
        })
    }

    /// Like [`Self::try_send`], but waits for capacity.
    pub(crate) async fn send(&self, kind: Kind, correlation: u64, payload: Bytes) -> Result<(), LinkError> {
        let outgoing = outgoing(kind, correlation, payload, None)?;
        self.stream_for(&outgoing).push(outgoing).await.map_err(|_| self.end())
    }

    /// Queues a response or rejection, which holds the request's permit until written.
    pub(crate) fn respond(&self, kind: Kind, correlation: u64, payload: Bytes, permit: OwnedSemaphorePermit) {
        let bytes = payload.len();
        let (kind, payload) = if bytes <= PAYLOAD_BYTES_MAX {
            (kind, payload)
        } else {
            let words = format!("the response is {bytes} bytes; the limit is {PAYLOAD_BYTES_MAX}");
            (Kind::Refusal, Bytes::from(words))
        };
        let frame = Frame { kind, correlation, payload };
        let outgoing = Outgoing::Frame { frame, _permit: Some(permit) };
        // This fails only if the connection is closed. The permits bound the number of queued responses.
        let _ = self.stream_for(&outgoing).push_anyway(outgoing);
    }

    /// Dispatches a received frame, waiting while limits are reached. Returns false if the connection is
    /// closed.
    pub(crate) async fn receive(self: &Arc<Self>, frame: Frame) -> bool {
        match frame.kind {
            Kind::Answer => self.pending.resolve(frame.correlation, Ok(frame.payload)),
            Kind::Refusal => {
                self.pending.resolve(frame.correlation, Err(closing::plain(&frame.payload)));
            }
            Kind::Tell => return self.inbox.push(Incoming::Tell(frame.payload)).await.is_ok(),
            Kind::Ask => return self.receive_ask(frame).await,
        }
        true
    }

    async fn receive_ask(self: &Arc<Self>, frame: Frame) -> bool {
        self.bulk.room().await;
        let permits = 1 + frame.payload.len() / ASK_BYTES_PER_PERMIT;
        let permits = u32::try_from(permits).unwrap_or(u32::MAX).min(self.in_flight_max);
        // Try without awaiting first, which would use up the task's cooperative budget. Later requests would
        // then wait unread, hidden from overload detection.
        let permit = match Arc::clone(&self.in_flight).try_acquire_many_owned(permits) {
            Ok(permit) => Ok(permit),
            Err(_) => Arc::clone(&self.in_flight).acquire_many_owned(permits).await,
        };
        let Ok(permit) = permit else { return false };
        let responder = Responder::new(Arc::clone(self), frame.correlation, permit);
        self.inbox.push(Incoming::Ask { payload: frame.payload, responder }).await.is_ok()
    }

    /// Closes the connection after an invalid frame, because the next frame boundary is unknown.
    pub(crate) fn malformed(&self, what: NotAFrame) {
        self.tallies.malformed_frame();
        let reason = what.to_string();
        self.shut(
            Close::Malformed,
            &reason,
            LinkError::Malformed { addr: self.peer.addr, reason: reason.clone() },
        );
    }

    /// Closes the connection locally.
    pub(crate) fn close(&self, close: Close, reason: &str) {
        let error = LinkError::Closed { addr: self.peer.addr, reason: format!("closed locally: {reason}") };
        self.shut(close, reason, error);
    }

    /// The close reason. The first one recorded wins.
    pub(crate) fn end(&self) -> LinkError {
        let end = self.end.borrow().clone();
        end.unwrap_or_else(|| LinkError::Closed { addr: self.peer.addr, reason: "shutting down".into() })
    }

    pub(crate) fn is_open(&self) -> bool {
        self.end.borrow().is_none()
    }

    pub(crate) async fn ended(&self) -> LinkError {
        let mut end = self.end.subscribe();
        // The sender lives in `self`, so this resolves with a reason.
        let _ = end.wait_for(Option::is_some).await;
        self.end()
    }

    fn shut(&self, close: Close, reason: &str, error: LinkError) {
        let first = self.end.send_if_modified(|end| {
            let first = end.is_none();
            if first {
                *end = Some(error);
            }
            first
        });
        if !first {
            return;
        }
        closing::close(&self.quinn, close, reason);
        self.in_flight.close();
        self.quick.clear();
        self.bulk.clear();
        self.inbox.close();
        self.pending.close();
    }

    fn stream_for(&self, outgoing: &Outgoing) -> &Queue<Outgoing> {
        match outgoing {
            Outgoing::Frame { frame, .. } if frame.payload.len() > QUICK_PAYLOAD_BYTES_MAX => &self.bulk,
            _ => &self.quick,
        }
    }

    /// Handles connection loss, maximum age, and expiry or revocation of the peer's certificate.
    async fn supervise<S>(self: Arc<Self>, mut watch: Watch, permit: S) {
        let mut look = tokio::time::interval(self.settings.expiry_check);
        look.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let age = tokio::time::sleep_until(self.opened + self.settings.age_max);
        tokio::pin!(age);
        loop {
            tokio::select! {
                error = self.quinn.closed() => {
                    let error = closing::while_open(self.peer.addr, error);
                    if matches!(error, LinkError::Malformed { .. }) {
                        tracing::warn!(%error, "the peer could not decode our message");
                    }
                    self.shut(Close::Done, "", error);
                    break;
                }
                () = &mut age, if self.is_open() => self.close(Close::Aged, "maximum connection age reached"),
                _ = look.tick(), if self.is_open() => self.check_expiry(),
                Some(words) = watch.revoked(&self.peer.identity), if self.is_open() => {
                    self.tallies.refused(Refusal::Revoked);
                    self.close(Close::Refused, &words);
                }
            }
        }
        self.tallies.closed();
        drop(permit);
    }

    fn check_expiry(&self) {
        if self.settings.clock.now() > self.peer.identity.not_after {
            self.tallies.expired();
            self.close(Close::Expired, &format!("the certificate of {} has expired", self.peer.identity));
        }
    }
}

fn outgoing(
    kind: Kind,
    correlation: u64,
    payload: Bytes,
    permit: Option<OwnedSemaphorePermit>,
) -> Result<Outgoing, LinkError> {
    if payload.len() > PAYLOAD_BYTES_MAX {
        return Err(LinkError::TooLong { bytes: payload.len(), bytes_max: PAYLOAD_BYTES_MAX });
    }
    Ok(Outgoing::Frame { frame: Frame { kind, correlation, payload }, _permit: permit })
}

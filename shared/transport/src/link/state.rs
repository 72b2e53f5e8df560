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
use crate::link::counters::{Refusal, SharedCounters};
use crate::link::incoming::{Incoming, Responder};
use crate::link::pending::Pending;
use crate::link::queue::{ByteSize, PushError, Queue};
use crate::link::stream::{self, Streams};
use crate::pki::identity::Identity;
use crate::pki::revocation::{RevocationList, Watch};
use crate::settings::{QUICK_PAYLOAD_BYTES_MAX, Settings};

/// An in-flight request takes one permit, plus one for each multiple of this size.
const REQUEST_BYTES_PER_PERMIT: usize = 16 * 1024;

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
    pub(crate) counters: &'a Arc<SharedCounters>,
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
    close_reason: watch::Sender<Option<LinkError>>,
    counters: Arc<SharedCounters>,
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
        let (settings, counters) = (Arc::clone(endpoint.settings), Arc::clone(endpoint.counters));
        let watch = endpoint.revoked.watch();
        let outgoing = || Queue::new(settings.queue_messages_max, settings.queue_bytes_max);
        let in_flight_max = u32::try_from(settings.asks_in_flight_max.max(1)).unwrap_or(u32::MAX);
        counters.opened(peer.accepted);
        let link = Arc::new(Self {
            quinn,
            peer,
            opened: Instant::now(),
            pending: Pending::default(),
            inbox: Queue::new(settings.queue_messages_max, settings.queue_bytes_max),
            quick: outgoing(),
            bulk: outgoing(),
            in_flight: Arc::new(Semaphore::new(in_flight_max as usize)),
            in_flight_max,
            close_reason: watch::Sender::new(None),
            counters,
            settings,
        });
        stream::spawn(&link, streams);
        tokio::spawn(Arc::clone(&link).supervise(watch, permit));
        link
    }

    pub(crate) fn try_queue(&self, outgoing: Outgoing) -> Result<(), LinkError> {
        self.stream_for(&outgoing).try_push(outgoing).map_err(|error| match error {
            PushError::Full(_) => LinkError::Full { addr: self.peer.addr },
            PushError::Closed(_) => self.close_reason(),
        })
    }

    /// Like [`Self::try_queue`], but waits for capacity.
    pub(crate) async fn send(&self, kind: Kind, correlation: u64, payload: Bytes) -> Result<(), LinkError> {
        let outgoing = outgoing(kind, correlation, payload)?;
        self.stream_for(&outgoing).push(outgoing).await.map_err(|_| self.close_reason())
    }

    /// Queues a response or rejection, which holds the request's permit until written.
    pub(crate) fn respond(&self, kind: Kind, correlation: u64, payload: Bytes, permit: OwnedSemaphorePermit) {
        let bytes = payload.len();
        let (kind, payload) = if bytes <= PAYLOAD_BYTES_MAX {
            (kind, payload)
        } else {
            let message = format!("the response is {bytes} bytes; the limit is {PAYLOAD_BYTES_MAX}");
            (Kind::Refusal, Bytes::from(message))
        };
        let frame = Frame { kind, correlation, payload };
        let outgoing = Outgoing::Frame { frame, _permit: Some(permit) };
        // This fails only if the connection is closed. The permits bound the number of queued responses.
        let _ = self.stream_for(&outgoing).force_push(outgoing);
    }

    /// Dispatches a received frame, waiting while limits are reached. Returns false if the connection is
    /// closed.
    pub(crate) async fn receive(self: &Arc<Self>, frame: Frame) -> bool {
        match frame.kind {
            Kind::Answer => self.pending.resolve(frame.correlation, Ok(frame.payload)),
            Kind::Refusal => {
                self.pending.resolve(frame.correlation, Err(closing::sanitize(&frame.payload)));
            }
            Kind::Tell => return self.inbox.push(Incoming::Tell(frame.payload)).await.is_ok(),
            Kind::Ask => return self.receive_request(frame).await,
        }
        true
    }

    async fn receive_request(self: &Arc<Self>, frame: Frame) -> bool {
        self.bulk.capacity().await;
        let permits = 1 + frame.payload.len() / REQUEST_BYTES_PER_PERMIT;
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
        self.counters.lock().malformed_frames += 1;
        let reason = what.to_string();
        let error = LinkError::Malformed { addr: self.peer.addr, reason: reason.clone() };
        self.terminate(Close::Malformed, &reason, error);
    }

    /// Closes the connection locally.
    pub(crate) fn close(&self, close: Close, reason: &str) {
        let error = LinkError::Closed { addr: self.peer.addr, reason: format!("closed locally: {reason}") };
        self.terminate(close, reason, error);
    }

    /// The close reason. The first one recorded wins.
    pub(crate) fn close_reason(&self) -> LinkError {
        let close_reason = self.close_reason.borrow().clone();
        close_reason
            .unwrap_or_else(|| LinkError::Closed { addr: self.peer.addr, reason: "shutting down".into() })
    }

    pub(crate) fn is_open(&self) -> bool {
        self.close_reason.borrow().is_none()
    }

    pub(crate) async fn wait_closed(&self) -> LinkError {
        let mut close_reason = self.close_reason.subscribe();
        // The sender lives in `self`, so this resolves with a reason.
        let _ = close_reason.wait_for(Option::is_some).await;
        self.close_reason()
    }

    fn terminate(&self, close: Close, reason: &str, error: LinkError) {
        let first = self.close_reason.send_if_modified(|close_reason| {
            let first = close_reason.is_none();
            if first {
                *close_reason = Some(error);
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
        let mut expiry_timer = tokio::time::interval(self.settings.expiry_check);
        expiry_timer.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let age = tokio::time::sleep_until(self.opened + self.settings.age_max);
        tokio::pin!(age);
        loop {
            tokio::select! {
                error = self.quinn.closed() => {
                    let error = closing::close_error(self.peer.addr, error);
                    if matches!(error, LinkError::Malformed { .. }) {
                        tracing::warn!(%error, "the peer could not decode our message");
                    }
                    self.terminate(Close::Done, "", error);
                    break;
                }
                () = &mut age, if self.is_open() => self.close(Close::MaxAge, "maximum connection age reached"),
                _ = expiry_timer.tick(), if self.is_open() => self.check_expiry(),
                Some(message) = watch.revoked(&self.peer.identity), if self.is_open() => {
                    self.counters.refused(Refusal::Revoked);
                    self.close(Close::Refused, &message);
                }
            }
        }
        self.counters.lock().connections_open -= 1;
        drop(permit);
    }

    fn check_expiry(&self) {
        if self.settings.clock.now() > self.peer.identity.not_after {
            self.counters.lock().expired += 1;
            self.close(Close::Expired, &format!("the certificate of {} has expired", self.peer.identity));
        }
    }
}

pub(crate) fn outgoing(kind: Kind, correlation: u64, payload: Bytes) -> Result<Outgoing, LinkError> {
    if payload.len() > PAYLOAD_BYTES_MAX {
        return Err(LinkError::TooLong { bytes: payload.len(), bytes_max: PAYLOAD_BYTES_MAX });
    }
    Ok(Outgoing::Frame { frame: Frame { kind, correlation, payload }, _permit: None })
}

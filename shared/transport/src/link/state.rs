//! State shared by the tasks of one connection: queues, pending requests and the close reason.
//!
//! Each connection has a reader and a writer task for each of its streams, and a supervisor that
//! watches for a close, the maximum age and certificate expiry.

use std::net::SocketAddr;
use std::sync::Arc;

use bytes::Bytes;
use dynamo_types::wire::frame::{Frame, Kind, NotAFrame, PAYLOAD_BYTES_MAX, Traffic};
use dynamo_types::wire::{Plane, Protocol};
use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore, watch};
use tokio::time::{Instant, MissedTickBehavior};

use crate::error::LinkError;
use crate::link::closing::{self, Close};
use crate::link::counters::{Refusal, SharedCounters};
use crate::link::incoming::{Incoming, Responder};
use crate::link::lane::{Lane, LaneId, Outgoing, Queued, Urgency};
use crate::link::pending::Pending;
use crate::link::queue::{PushError, Queue};
use crate::link::stream::{self, Streams};
use crate::pki::identity::Identity;
use crate::pki::revocation::{RevocationList, Watch};
use crate::settings::Settings;

/// An in-flight request takes one permit, plus one for each multiple of this size.
const REQUEST_BYTES_PER_PERMIT: usize = 16 * 1024;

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
    /// Indexed by [`LaneId`].
    lanes: [Lane; 4],
    /// Whether the connection has a stream for every lane, and receipts.
    pub(crate) has_all_lanes: bool,
    pub(crate) receipt_is_due: Notify,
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
        let settings = Arc::clone(endpoint.settings);
        let counters = Arc::clone(endpoint.counters);
        let watch = endpoint.revoked.watch();
        let in_flight_max = u32::try_from(settings.asks_in_flight_max.max(1)).unwrap_or(u32::MAX);
        counters.opened(peer.accepted);
        let link = Arc::new(Self {
            quinn,
            peer,
            opened: Instant::now(),
            pending: Pending::default(),
            inbox: Queue::new(settings.queue_messages_max, settings.queue_bytes_max),
            lanes: LaneId::ALL.map(|_| Lane::new(&settings)),
            has_all_lanes: streams.has_all_lanes(),
            receipt_is_due: Notify::new(),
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

    pub(crate) fn lane(&self, id: LaneId) -> &Lane {
        self.lanes.get(id as usize).expect("there is a lane for each id")
    }

    /// Queues a message without blocking. Without an urgency it is control traffic, and never expires.
    pub(crate) fn try_queue(&self, outgoing: Outgoing, urgency: Option<Urgency>) -> Result<(), LinkError> {
        let (queue, queued) = self.route(outgoing, urgency);
        queue.try_push(queued).map_err(|error| match error {
            PushError::Full(_) => LinkError::Full { addr: self.peer.addr },
            PushError::Closed(_) => self.close_reason(),
        })
    }

    /// Like [`Self::try_queue`], but waits for capacity.
    pub(crate) async fn send(&self, outgoing: Outgoing, urgency: Option<Urgency>) -> Result<(), LinkError> {
        let (queue, queued) = self.route(outgoing, urgency);
        queue.push(queued).await.map_err(|_| self.close_reason())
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
        let (queue, queued) = self.route(Outgoing::Frame { frame, _permit: Some(permit) }, None);
        // This fails only if the connection is closed. The permits bound the number of queued responses.
        let _ = queue.force_push(queued);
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
        self.lane(LaneId::Bulk).queue.capacity().await;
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
        self.lanes.iter().for_each(|lane| lane.queue.clear());
        self.inbox.close();
        self.pending.close();
    }

    fn route(&self, outgoing: Outgoing, urgency: Option<Urgency>) -> (&Queue<Queued>, Queued) {
        let traffic = urgency.map_or(Traffic::Control, |urgency| urgency.traffic);
        let lane = self.lane(LaneId::of(traffic, &outgoing, self.has_all_lanes));
        (&lane.queue, Queued::new(outgoing, urgency.map(|urgency| urgency.expires_after)))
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

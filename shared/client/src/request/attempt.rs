//! One attempt of a call: a request to one node.

use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use dynamo_transport::{Connection, LinkError, Pool};
use dynamo_types::error::Failure;
use dynamo_types::wire::Plane;
use dynamo_types::wire::protocol::{TooOld, decode_from, encode_for};
use dynamo_types::wire::rpc::{Request, Response};
use tokio::task::JoinSet;
use tokio::time::Instant;

use crate::error::AttemptError;
use crate::request::route::Candidate;
use crate::settings::AttemptTimeouts;

/// Subtracted from the node's timeout, so that its error arrives before the client's deadline.
const RESPONSE_MARGIN_MAX: Duration = Duration::from_millis(100);

pub(super) type AttemptResult = Result<Response, AttemptError>;

pub(super) struct InFlight {
    pub(super) candidate: Candidate,
    pub(super) response: Pin<Box<dyn Future<Output = AttemptResult> + Send + Sync>>,
    pub(super) since: Instant,
    /// When to fail over to the next node.
    pub(super) timeouts: AttemptTimeouts,
    /// Whether the request says that it has had an earlier attempt.
    pub(super) is_resent: bool,
    /// Set once the request has been sent.
    sent: Arc<OnceLock<Sent>>,
    /// The count of received packets, and when it last changed.
    received: Option<(u64, Instant)>,
    /// That count at the last [`Self::check`], and how many checks in a row have found it unchanged.
    checked: Option<(u64, u32)>,
}

#[derive(Debug)]
pub(super) struct Sent {
    connection: Connection,
    at: Instant,
    /// The count of packets received from the node by then.
    received: u64,
}

impl InFlight {
    /// Sends the request when it is first polled, and dials first if there is no connection.
    pub(super) fn start(
        pool: &Pool,
        candidate: Candidate,
        request: Request,
        timeouts: AttemptTimeouts,
        (since, deadline): (Instant, Instant),
    ) -> Self {
        let sent = Arc::<OnceLock<Sent>>::default();
        let address = candidate.address;
        let is_resent = request.options.is_resent;
        let response: Pin<Box<dyn Future<Output = AttemptResult> + Send + Sync>> = match pool
            .standing(address, Plane::Client)
        {
            Some(connection) => Box::pin(attempt(connection, request, deadline, Arc::clone(&sent))),
            None => Box::pin(dial_and_attempt(pool.clone(), address, request, deadline, Arc::clone(&sent))),
        };
        Self { candidate, response, since, timeouts, is_resent, sent, received: None, checked: None }
    }

    /// When to try the next node. Each packet received postpones it.
    pub(super) fn failover_at(&mut self, now: Instant) -> Instant {
        let AttemptTimeouts { connect, idle, total } = self.timeouts;
        let Some(sent) = self.sent.get() else { return self.since + connect };
        let packets = sent.connection.packets_heard();
        let (before, at) = self.received.unwrap_or((sent.received, sent.at));
        let at = if packets == before { at } else { now };
        self.received = Some((packets, at));
        (at + idle).min(self.since + total)
    }

    /// Looks for packets since the last check. Returns [`Self::quiet_checks`].
    pub(super) fn check(&mut self) -> u32 {
        let Some(sent) = self.sent.get() else { return 0 };
        let (before, quiet_checks) = self.checked.unwrap_or((sent.received, 0));
        let packets = sent.connection.packets_heard();
        let quiet_checks = if packets == before { quiet_checks + 1 } else { 0 };
        self.checked = Some((packets, quiet_checks));
        quiet_checks
    }

    /// How many checks in a row have found no new packet. Zero if one has arrived since.
    pub(super) fn quiet_checks(&self) -> u32 {
        match (self.sent.get(), self.checked) {
            (Some(sent), Some((packets, checks))) if sent.connection.packets_heard() == packets => checks,
            _ => 0,
        }
    }

    /// The shortest round trip to the node. Zero while it is being dialled.
    pub(super) fn round_trip(&self) -> Duration {
        self.sent.get().map_or_default(|sent| sent.connection.path().base_rtt)
    }

    pub(super) fn sent_at(&self) -> Option<Instant> {
        self.sent.get().map(|sent| sent.at)
    }

    pub(super) fn is_sent(&self) -> bool {
        self.sent.get().is_some()
    }
}

/// Runs in its own task, so that the request is sent even if the caller is not polling when the connection
/// opens.
pub(super) async fn dial_and_attempt(
    pool: Pool,
    address: SocketAddr,
    request: Request,
    deadline: Instant,
    sent: Arc<OnceLock<Sent>>,
) -> AttemptResult {
    // The task ends when the set is dropped.
    let mut task = JoinSet::new();
    task.spawn(async move {
        let connection =
            pool.connection(address, Plane::Client, deadline).await.map_err(AttemptError::Link)?;
        attempt(connection, request, deadline, sent).await
    });
    let ended = task.join_next().await.expect("one was spawned");
    ended.unwrap_or_else(|error| Err(AttemptError::UnexpectedResponse(error.to_string())))
}

/// Sends a request to one node, and waits until it responds or the connection is lost.
async fn attempt(
    connection: Connection,
    mut request: Request,
    deadline: Instant,
    sent: Arc<OnceLock<Sent>>,
) -> AttemptResult {
    let left = deadline.saturating_duration_since(Instant::now());
    request.shorten_to(u32::try_from(left.as_millis()).unwrap_or(u32::MAX));
    let given = left.saturating_sub(RESPONSE_MARGIN_MAX.min(left / 10));
    request.timeout_ms = u32::try_from(given.as_millis()).unwrap_or(u32::MAX).max(1);
    let protocol = connection.protocol();
    let request = encode_for(protocol, &request).map_err(too_old)?;
    let received = connection.packets_heard();
    sent.get_or_init(|| Sent { connection: connection.clone(), at: Instant::now(), received });
    let answer = connection.ask_without_deadline(request).await.map_err(AttemptError::Link)?;
    decode_from(protocol, "response", &answer)
        .map_err(|error| AttemptError::UnexpectedResponse(error.to_string()))
}

/// The node is too old for this request, so nothing was sent.
pub(crate) fn too_old(error: TooOld) -> AttemptError {
    AttemptError::Failure(Failure::Refused { reason: format!("{error}; the request was not sent") })
}

/// Whether the error proves that the request was not executed.
pub(crate) fn is_known_unapplied(error: &LinkError) -> bool {
    !matches!(error, LinkError::Closed { .. } | LinkError::Malformed { .. } | LinkError::Deadline { .. })
}

//! Requests and faults that keep to a schedule, however slowly the cluster responds.

use std::cell::RefCell;
use std::io;
use std::net::SocketAddr;
use std::ops::Range;
use std::time::Duration;

use dynamo_client::{ClientError, Outcome, TypedError};
use futures_util::future::join_all;
use tokio::time::{Instant, sleep_until, timeout};

use crate::BoxError;
use crate::system::redis::WorkerSession;

/// Well above the timeouts of the gateway and the client.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(20);

/// A longer delay of the benchmark itself is reported.
const LAG_MAX: Duration = Duration::from_millis(50);

/// The codes in Redis replies to writes that may have been applied.
const UNKNOWN_CODES: [&str; 2] = ["[outcome-unknown]", "[no-majority]"];

pub(super) struct Sample {
    pub(super) due: Instant,
    /// From when the request was due.
    pub(super) latency: Duration,
    pub(super) error: Option<String>,
    /// Whether the error leaves it open that a write was applied.
    pub(super) is_unknown: bool,
    /// How late the request was sent.
    lag: Duration,
}

pub(super) fn every(interval: Duration, period: Range<Instant>) -> impl Iterator<Item = Instant> {
    std::iter::successors(Some(period.start), move |at| Some(*at + interval))
        .take_while(move |at| *at < period.end)
}

/// Sends a numbered request at each of these times.
pub(super) async fn send<F: Future<Output = Result<(), BoxError>>>(
    times: impl Iterator<Item = Instant>,
    request: impl Fn(usize) -> F,
) -> Vec<Sample> {
    join_all(times.enumerate().map(async |(number, due)| {
        sleep_until(due).await;
        let lag = due.elapsed();
        let result = timeout(REQUEST_TIMEOUT, Box::pin(request(number))).await;
        let no_reply = |_| Err(io::Error::new(io::ErrorKind::TimedOut, "no reply").into());
        let error = result.unwrap_or_else(no_reply).err();
        let is_unknown = error.as_ref().is_some_and(has_unknown_outcome);
        Sample { due, latency: due.elapsed(), error: error.map(|error| error.to_string()), is_unknown, lag }
    }))
    .await
}

/// For errors of the Rust client and of a Redis connection.
fn has_unknown_outcome(error: &BoxError) -> bool {
    if let Some(error) = error.downcast_ref::<ClientError>() {
        return error.outcome() == Outcome::Unknown;
    }
    if let Some(error) = error.downcast_ref::<TypedError>() {
        return error.outcome() == Outcome::Unknown;
    }
    let message = error.to_string();
    error.is::<io::Error>() || UNKNOWN_CODES.iter().any(|code| message.contains(code))
}

/// Holds what `begin` returns for `length` in every `interval`.
pub(super) async fn intermittently<Guard>(
    (length, interval): (Duration, Duration),
    period: Range<Instant>,
    begin: impl Fn() -> Result<Guard, BoxError>,
) -> Result<(), BoxError> {
    for at in every(interval, period.clone()) {
        sleep_until(at).await;
        let _guard = begin()?;
        sleep_until(period.end.min(at + length)).await;
    }
    Ok(())
}

pub(super) fn slowest(samples: &[Sample]) -> String {
    format!("{} ms", samples.iter().map(|sample| sample.latency).max().unwrap_or_default().as_millis())
}

pub(super) fn lag_note<'a>(case: &str, samples: impl IntoIterator<Item = &'a Sample>) -> Option<String> {
    let lag = samples.into_iter().map(|sample| sample.lag).max().filter(|lag| *lag > LAG_MAX)?;
    Some(format!("{case}: this machine was busy, and sent requests up to {} ms late", lag.as_millis()))
}

/// Connections to a Redis port. The pool grows, so that no command waits behind another.
pub(super) struct Pool {
    address: SocketAddr,
    idle: RefCell<Vec<WorkerSession>>,
}

impl Pool {
    pub(super) async fn open(address: SocketAddr, connections: usize) -> Result<Self, BoxError> {
        let mut idle = Vec::new();
        for _ in 0..connections {
            let mut session = WorkerSession::connect(address).await?;
            session.call("PING").await?;
            idle.push(session);
        }
        Ok(Self { address, idle: RefCell::new(idle) })
    }

    /// A nil reply is an error. A connection is not reused after an error, because the node may have closed it.
    pub(super) async fn send(&self, command: Vec<u8>) -> Result<(), BoxError> {
        let idle = self.idle.borrow_mut().pop();
        let mut session = match idle {
            Some(session) => session,
            None => WorkerSession::connect(self.address).await?,
        };
        session.pipeline(&[command]).await?;
        self.idle.borrow_mut().push(session);
        Ok(())
    }
}

//! Records rejected connections in the log and the audit log.
//!
//! Anyone who can reach the port can cause a rejection, so the log lines are rate-limited.

use std::time::Duration;

use dynamo_transport::{Endpoint, TurnedAway};
use tokio::time::Instant;

use crate::audit::{Auditor, Caller, Refusal};
use crate::diagnostics::warnings::EXTERNAL;

/// The maximum number of log lines per [`WINDOW`].
const LINES_MAX: u32 = 30;

const WINDOW: Duration = Duration::from_mins(1);

/// The rate limit on log lines.
#[derive(Debug)]
struct LogLimiter {
    since: Instant,
    written: u32,
    left_out: u64,
}

impl LogLimiter {
    fn new(now: Instant) -> Self {
        Self { since: now, written: 0, left_out: 0 }
    }

    /// Returns whether a line may be logged and, when a window starts, how many the last one suppressed.
    fn may_write(&mut self, now: Instant) -> (bool, u64) {
        let mut suppressed = 0;
        if now.duration_since(self.since) >= WINDOW {
            suppressed = self.left_out;
            *self = Self::new(now);
        }
        let may = self.written < LINES_MAX;
        if may {
            self.written += 1;
        } else {
            self.left_out += 1;
        }
        (may, suppressed)
    }
}

/// Tracks rejections that the transport counted but could not queue a report for.
#[derive(Debug, Default)]
struct Unreported {
    reported: u64,
    counted: u64,
}

impl Unreported {
    /// Returns the rejections unreported as of the previous call. Newer reports may still be queued.
    fn poll(&mut self, counted: u64) -> u64 {
        let unreported = self.counted.saturating_sub(self.reported);
        self.reported += unreported;
        self.counted = counted;
        unreported
    }
}

/// Records rejections until the endpoint is closed.
pub(crate) async fn record(endpoint: Endpoint, auditor: Auditor) {
    let mut unreported = Unreported::default();
    let mut poll = tokio::time::interval(WINDOW);
    let mut limiter = LogLimiter::new(Instant::now());
    loop {
        // Drain the reports first, so that no rejection is counted twice.
        tokio::select! {
            biased;
            rejection = endpoint.next_turned_away() => {
                let Some(rejection) = rejection else { return };
                unreported.reported += 1;
                auditor.refused(refusal(&rejection));
                log(&mut limiter, rejection);
            }
            _ = poll.tick() => {
                let more = unreported.poll(super::refused_connections(&endpoint.counters()));
                if more > 0 {
                    auditor.count_dropped(more);
                }
            }
        }
    }
}

fn refusal(rejection: &TurnedAway) -> Refusal {
    Refusal {
        caller: Caller::new(rejection.identity.as_ref(), rejection.remote_addr),
        what: match rejection.plane {
            Some(plane) => format!("connect to the {} plane", super::plane_name(plane)),
            None => "connect".to_owned(),
        },
        // A broken link leaves an incomplete handshake, which must not be reported as a certificate problem.
        code: if rejection.is_timeout() { "handshake-timeout" } else { "not-admitted" }.to_owned(),
        reason: rejection.reason.clone(),
    }
}

fn log(limiter: &mut LogLimiter, rejection: TurnedAway) {
    let is_timeout = rejection.is_timeout();
    let TurnedAway { remote_addr, identity, plane, reason } = rejection;
    let (may_write, left_out) = limiter.may_write(Instant::now());
    if left_out > 0 {
        tracing::warn!(name: EXTERNAL, left_out, "suppressed log lines for rejected connections");
    }
    if !may_write {
        return;
    }
    // A member behind a one-way cut causes this, and must not look like a stranger to be blocked.
    if is_timeout {
        return tracing::info!(remote = %remote_addr, "incoming handshake timed out");
    }
    let caller = identity.map_or_else(|| "unknown".to_owned(), |identity| identity.to_string());
    let plane = plane.map(super::plane_name);
    tracing::warn!(name: EXTERNAL, remote = %remote_addr, caller, plane, reason, "connection rejected");
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unreported_rejections_are_counted_once() {
        let mut unreported = Unreported { reported: 3, counted: 0 };
        assert_eq!(unreported.poll(5), 0, "two may be on their way");
        unreported.reported += 1;
        assert_eq!(unreported.poll(5), 1);
        assert_eq!(unreported.poll(5), 0);
        assert_eq!(unreported.poll(5), 0);
    }

    #[test]
    fn rejection_logging_is_rate_limited() {
        let start = Instant::now();
        let mut limiter = LogLimiter::new(start);
        let written = (0..1000).filter(|_| limiter.may_write(start).0).count();
        assert_eq!(written, LINES_MAX as usize);
        assert_eq!(limiter.may_write(start + WINDOW), (true, 1000 - u64::from(LINES_MAX)));
        assert_eq!(limiter.may_write(start + WINDOW), (true, 0));
    }
}

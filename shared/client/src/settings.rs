//! Client timeouts and retry settings.

use std::time::Duration;

use dynamo_transport::{Credentials, Endpoint, Pool};

use crate::error::ClientError;

/// A coordinator may be silent for this many round trips: a conditional write is forwarded, and then has three phases.
const ROUND_TRIPS_MAX: u32 = 4;

/// Timeouts, retries and connection limits.
///
/// `attempt_max`, `dial_max` and `quiet_max` apply on a LAN. Over longer distances the client adds four round trips to each.
#[derive(Debug, Clone)]
pub struct Settings {
    /// The default total timeout of a request.
    pub timeout: Duration,
    /// How long to wait for a response before also trying the next node; at most a third of the remaining
    /// time. The first attempt stays open.
    pub attempt_max: Duration,
    /// How long to wait for a connection before also trying the next node.
    pub dial_max: Duration,
    /// How long to wait for any packet from a node before also trying the next. This detects a crashed or
    /// partitioned node sooner than `attempt_max`.
    ///
    /// After two fifths of this time, an unusually slow get or put is also sent to a second node. If that is much faster, the
    /// first is tried last for ten times `avoid_min`, and for as long as it keeps being late. A put leaves a node that sends
    /// nothing at all much sooner. An update gives up on such a node after about three times this time.
    pub quiet_max: Duration,
    /// The maximum number of passes over a key's candidate nodes.
    ///
    /// Under overload, a request queues and retries until its timeout. Set this to 1 to fail fast.
    pub rounds_max: u32,
    /// The initial back-off between passes. It doubles each time.
    pub pause_min: Duration,
    /// How long an unreachable node is tried last. It doubles with each failure. Gets and puts also wait
    /// until the node responds to a probe.
    pub avoid_min: Duration,
    /// The longest that a node is avoided.
    pub avoid_max: Duration,
    /// How long a draining node is tried last.
    pub spare_for: Duration,
    /// The timeouts of connections.
    pub link: LinkSettings,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            timeout: Duration::from_secs(10),
            attempt_max: Duration::from_secs(1),
            dial_max: Duration::from_millis(250),
            quiet_max: Duration::from_millis(250),
            rounds_max: 4,
            pause_min: Duration::from_millis(100),
            avoid_min: Duration::from_millis(500),
            avoid_max: Duration::from_secs(15),
            spare_for: Duration::from_secs(5),
            link: LinkSettings::default(),
        }
    }
}

/// The timeouts of a client's connections.
#[derive(Debug, Clone)]
pub struct LinkSettings {
    /// How long a handshake may take.
    pub handshake_timeout: Duration,
    /// How long a connection may be silent before it is closed.
    pub idle_timeout: Duration,
    /// The interval between keep-alive packets.
    pub keep_alive: Duration,
    /// The first pause before a node is dialled again. It doubles with each failure.
    pub back_off_min: Duration,
    /// The longest such pause.
    pub back_off_max: Duration,
}

impl Default for LinkSettings {
    fn default() -> Self {
        let dynamo_transport::Settings { idle_timeout, keep_alive, back_off_min, back_off_max, .. } =
            dynamo_transport::Settings::default();
        // Fail fast for interactive use: a live node completes a handshake in one or two round trips.
        let handshake_timeout = Duration::from_secs(3);
        Self { handshake_timeout, idle_timeout, keep_alive, back_off_min, back_off_max }
    }
}

impl LinkSettings {
    /// Opens a local socket. Connections are made on demand.
    pub(crate) fn open_pool(&self, credentials: &Credentials) -> Result<Pool, ClientError> {
        let Self { handshake_timeout, idle_timeout, keep_alive, back_off_min, back_off_max } = *self;
        let settings = dynamo_transport::Settings {
            idle_timeout,
            keep_alive,
            handshake_timeout,
            back_off_min,
            back_off_max,
            ..dynamo_transport::Settings::default()
        };
        let endpoint = Endpoint::dialer(credentials, settings);
        endpoint.map(Pool::new).map_err(|error| ClientError::Endpoint(error.to_string()))
    }
}

/// How long one attempt may take before the next node is also tried.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct AttemptTimeouts {
    /// Until the connection is established.
    pub(crate) connect: Duration,
    /// Between any two received packets, once the request is sent.
    pub(crate) idle: Duration,
    /// For the whole attempt.
    pub(crate) total: Duration,
}

impl Settings {
    /// The failover timeouts of one attempt, given the time left until the deadline.
    pub(crate) fn timeouts(&self, left: Duration, round_trip: Duration) -> AttemptTimeouts {
        let stretched = |timeout: Duration| timeout.saturating_add(round_trip * ROUND_TRIPS_MAX);
        let total = stretched(self.attempt_max).min(left / 3);
        AttemptTimeouts {
            connect: stretched(self.dial_max).min(total),
            idle: stretched(self.quiet_max).min(total),
            total,
        }
    }

    /// The back-off before a round. Rounds start at 1.
    pub(crate) fn pause_before(&self, round: u32) -> Duration {
        self.pause_min.saturating_mul(1 << round.saturating_sub(2).min(8))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn attempt_timeout_is_capped_at_a_third_of_remaining_time() {
        let settings = Settings::default();
        let ms = Duration::from_millis;
        let timeouts = |left, round_trip| {
            let AttemptTimeouts { connect, idle, total } = settings.timeouts(left, round_trip);
            (connect, idle, total)
        };
        assert_eq!(timeouts(ms(10_000), ms(0)), (ms(250), ms(250), ms(1000)));
        assert_eq!(timeouts(ms(10_000), ms(300)), (ms(1450), ms(1450), ms(2200)));
        assert_eq!(timeouts(ms(300), ms(0)), (ms(100), ms(100), ms(100)));
    }

    #[test]
    fn backoff_doubles() {
        let settings = Settings::default();
        let pauses: Vec<u128> = (2..5).map(|round| settings.pause_before(round).as_millis()).collect();
        assert_eq!(pauses, [100, 200, 400]);
    }
}

//! Connection limits and timeouts, with their defaults.

use std::fmt;
use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use dynamo_types::wire::frame::SHORT_PAYLOAD_BYTES_MAX;
use dynamo_types::wire::{Plane, Protocol};
use quinn::congestion::CubicConfig;
use quinn::{AckFrequencyConfig, EndpointConfig, IdleTimeout, MtuDiscoveryConfig, TransportConfig, VarInt};
use rustls::pki_types::UnixTime;
use rustls::time_provider::TimeProvider;

use crate::congestion::LossTolerantConfig;

/// The largest payload sent on the quick stream. Larger ones use the lower-priority bulk stream.
pub const QUICK_PAYLOAD_BYTES_MAX: usize = SHORT_PAYLOAD_BYTES_MAX;

/// A source of wall time in Unix seconds, replaceable for tests and simulation.
#[derive(Clone)]
pub struct Clock(Arc<dyn Fn() -> u64 + Send + Sync>);

impl Clock {
    /// The system clock.
    pub fn system() -> Self {
        Self::new(|| SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_secs()))
    }

    /// A custom clock. `now` returns Unix seconds.
    pub fn new(now: impl Fn() -> u64 + Send + Sync + 'static) -> Self {
        Self(Arc::new(now))
    }

    /// The current time in Unix seconds.
    pub fn now(&self) -> u64 {
        (self.0)()
    }
}

impl fmt::Debug for Clock {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Clock").field(&self.now()).finish()
    }
}

impl TimeProvider for Clock {
    fn current_time(&self) -> Option<UnixTime> {
        Some(UnixTime::since_unix_epoch(Duration::from_secs(self.now())))
    }
}

/// Limits and intervals of an endpoint and its connections.
#[derive(Debug, Clone)]
pub struct Settings {
    /// A connection is closed after receiving nothing for this long.
    pub idle_timeout: Duration,
    /// The keep-alive interval of an idle connection. Should be a fraction of `idle_timeout`.
    pub keep_alive: Duration,
    /// The time allowed from the first packet to admission.
    pub handshake_timeout: Duration,
    /// With this many handshakes in progress, new clients must first validate their address with a QUIC
    /// Retry.
    pub handshakes_unproven_max: usize,
    /// The limit on concurrent handshakes.
    pub handshakes_max: usize,
    /// The limit on accepted connections.
    pub connections_max: usize,
    /// The limit on accepted connections per certificate.
    pub connections_per_certificate_max: usize,
    /// The per-connection limit on requests whose response has not been written. Reading pauses at the limit.
    /// A request counts once, plus once per 16 KiB of payload.
    pub asks_in_flight_max: usize,
    /// The message limit of each queue. A connection has one send queue per stream and one receive queue.
    pub queue_messages_max: usize,
    /// The byte limit of each queue.
    pub queue_bytes_max: usize,
    /// Connections are closed at this age, so that a replaced certificate does not stay in use.
    pub age_max: Duration,
    /// How often the peer's certificate is checked for expiry.
    pub expiry_check: Duration,
    /// The initial back-off after a failed dial. It doubles with each failure.
    pub back_off_min: Duration,
    /// The maximum back-off after a failed dial.
    pub back_off_max: Duration,
    /// The clock for checking certificate validity.
    pub clock: Clock,
    /// The newest protocol version to offer. Lower it to test compatibility between releases.
    pub protocol_max: Protocol,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            idle_timeout: Duration::from_secs(10),
            keep_alive: Duration::from_secs(2),
            handshake_timeout: Duration::from_secs(5),
            handshakes_unproven_max: 64,
            handshakes_max: 1024,
            connections_max: 8192,
            connections_per_certificate_max: 1024,
            asks_in_flight_max: 4096,
            queue_messages_max: 64 * 1024,
            queue_bytes_max: 64 * 1024 * 1024,
            age_max: Duration::from_hours(12),
            expiry_check: Duration::from_mins(1),
            back_off_min: Duration::from_millis(50),
            back_off_max: Duration::from_secs(5),
            clock: Clock::system(),
            protocol_max: Protocol::NEWEST,
        }
    }
}

/// The receive window of a stream. A quarter of `SEND_WINDOW_BYTES`, so that the other three lanes together leave
/// capacity for the quick one.
pub(crate) const STREAM_WINDOW_BYTES: u32 = 8 * 1024 * 1024;

/// The receive window of a connection.
const CONNECTION_WINDOW_BYTES: u32 = 32 * 1024 * 1024;

/// The limit on unacknowledged bytes buffered for retransmission, per connection.
const SEND_WINDOW_BYTES: u64 = 32 * 1024 * 1024;

/// The number of streams that the peer may open. At most five long-lived ones are used.
const STREAMS_MAX: u32 = 8;

/// The upper bound for MTU discovery. Ten datagrams are sent per system call, which is limited to 64 KiB.
const DATAGRAM_BYTES_MAX: u16 = 6_400;

/// An ACK is sent after this many packets or 5 ms. With the default of two, half of all datagrams carry only
/// an ACK.
const PACKETS_PER_ACK: u32 = 8;

/// A QUIC configuration that favours fewer, larger packets, because per-packet overhead costs about as much
/// as a kilobyte of payload.
pub fn economical_transport() -> TransportConfig {
    let mut acknowledgements = AckFrequencyConfig::default();
    acknowledgements
        .ack_eliciting_threshold(VarInt::from_u32(PACKETS_PER_ACK - 1))
        .max_ack_delay(Some(Duration::from_millis(5)));
    let mut discovery = MtuDiscoveryConfig::default();
    discovery.upper_bound(DATAGRAM_BYTES_MAX);
    // Make the initial window larger than the ACK threshold, so that a new connection does not wait for a
    // delayed ACK.
    let mut congestion = CubicConfig::default();
    congestion.initial_window(u64::from(PACKETS_PER_ACK + 1) * u64::from(DATAGRAM_BYTES_MAX));
    let mut transport = TransportConfig::default();
    transport
        .ack_frequency_config(Some(acknowledgements))
        .mtu_discovery_config(Some(discovery))
        .congestion_controller_factory(Arc::new(LossTolerantConfig(Arc::new(congestion))));
    transport
}

/// Configures an endpoint to receive the largest datagrams that [`economical_transport`] sends.
///
/// # Panics
/// Never: the size is within QUIC's limits.
pub fn taking_long_datagrams(mut endpoint: EndpointConfig) -> EndpointConfig {
    endpoint.max_udp_payload_size(DATAGRAM_BYTES_MAX).expect("it is between 1,200 and 65,527");
    endpoint
}

impl Settings {
    /// The ALPN identifiers of a plane for each enabled protocol version, newest first.
    pub(crate) fn alpns(&self, plane: Plane) -> impl Iterator<Item = Vec<u8>> {
        let enabled = Protocol::live().filter(|protocol| *protocol <= self.protocol_max);
        enabled.map(move |protocol| plane.alpn(protocol))
    }

    pub(crate) fn transport(&self) -> TransportConfig {
        let mut transport = economical_transport();
        let idle_ms = u32::try_from(self.idle_timeout.as_millis()).unwrap_or(u32::MAX);
        transport
            .max_idle_timeout(Some(IdleTimeout::from(VarInt::from_u32(idle_ms))))
            .keep_alive_interval(Some(self.keep_alive))
            .stream_receive_window(VarInt::from_u32(STREAM_WINDOW_BYTES))
            .receive_window(VarInt::from_u32(CONNECTION_WINDOW_BYTES))
            .send_window(SEND_WINDOW_BYTES)
            .max_concurrent_bidi_streams(VarInt::from_u32(STREAMS_MAX))
            .max_concurrent_uni_streams(VarInt::from_u32(0))
            .datagram_receive_buffer_size(None);
        transport
    }
}

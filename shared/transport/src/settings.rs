//! Connection limits and timeouts, with their defaults.

use std::fmt;
use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use quinn::congestion::CubicConfig;
use quinn::{AckFrequencyConfig, EndpointConfig, IdleTimeout, MtuDiscoveryConfig, TransportConfig, VarInt};
use rustls::pki_types::UnixTime;
use rustls::time_provider::TimeProvider;
use shared::wire::{Plane, Protocol};

/// Longest payload that travels on the quick stream, bytes; a longer one goes by the bulk stream, and never before it.
pub const QUICK_PAYLOAD_BYTES_MAX: usize = 64 * 1024;

/// Wall time, seconds since 1970: the machine's, or another one for those who simulate.
#[derive(Clone)]
pub struct Clock(Arc<dyn Fn() -> u64 + Send + Sync>);

impl Clock {
    /// The machine's clock.
    pub fn system() -> Self {
        Self::new(|| SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_secs()))
    }

    /// A clock of one's own, seconds since 1970.
    pub fn new(now: impl Fn() -> u64 + Send + Sync + 'static) -> Self {
        Self(Arc::new(now))
    }

    /// What it shows, seconds since 1970.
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
    /// A connection from which nothing was heard for so long is lost.
    pub idle_timeout: Duration,
    /// How often a silent connection proves that it lives; several times within `idle_timeout`.
    pub keep_alive: Duration,
    /// From the first packet to an admitted connection.
    pub handshake_timeout: Duration,
    /// From so many handshakes under way, a caller must prove its address first.
    pub handshakes_unproven_max: usize,
    /// More handshakes than this at once are refused.
    pub handshakes_max: usize,
    /// More accepted connections than this are refused.
    pub connections_max: usize,
    /// More accepted connections than this with one and the same certificate are refused.
    pub connections_per_certificate_max: usize,
    /// Asks of one connection that wait for their answer to be written. Beyond it nothing more is read. Long ones
    /// count as many: a whole one for each begun 16 KiB.
    pub asks_in_flight_max: usize,
    /// Messages in one queue of a connection (there is one for each stream, and one for what came in).
    pub queue_messages_max: usize,
    /// Bytes in one queue of a connection.
    pub queue_bytes_max: usize,
    /// A connection is closed at this age, so that nobody stays on an old certificate for ever.
    pub age_max: Duration,
    /// How often the other end's certificate is looked at again.
    pub expiry_check: Duration,
    /// The first pause after a failed dial; doubled with each failure.
    pub back_off_min: Duration,
    /// The longest pause after a failed dial.
    pub back_off_max: Duration,
    /// Wall time, for the validity of certificates.
    pub clock: Clock,
    /// The newest protocol that is spoken: an older one, for those who try how releases get on with each other.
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

/// Unread bytes one stream may have under way. Less than `SEND_WINDOW_BYTES`, so that a full bulk stream leaves capacity
/// for the quick one.
pub(crate) const STREAM_WINDOW_BYTES: u32 = 8 * 1024 * 1024;

/// Unread bytes one connection may have under way.
const CONNECTION_WINDOW_BYTES: u32 = 32 * 1024 * 1024;

/// Unacknowledged bytes one connection keeps for sending again.
const SEND_WINDOW_BYTES: u64 = 32 * 1024 * 1024;

/// Streams that the other end may open: two long-lived ones are used.
const STREAMS_MAX: u32 = 8;

/// Longest datagram, where the path turns out to carry it. Ten are sent at once, and the system takes at most 64 KiB.
const DATAGRAM_BYTES_MAX: u16 = 6_400;

/// Packets are confirmed so many at a time, or after 5 ms. By default every second one is, and half of all datagrams say nothing else.
const PACKETS_CONFIRMED_AT_ONCE: u32 = 8;

/// Few and long packets: each costs about as much as the kilobyte that it usually carries.
pub fn economical_transport() -> TransportConfig {
    let mut acknowledgements = AckFrequencyConfig::default();
    acknowledgements
        .ack_eliciting_threshold(VarInt::from_u32(PACKETS_CONFIRMED_AT_ONCE - 1))
        .max_ack_delay(Some(Duration::from_millis(5)));
    let mut discovery = MtuDiscoveryConfig::default();
    discovery.upper_bound(DATAGRAM_BYTES_MAX);
    // A new connection may have more under way than are confirmed at once, so that it need not wait.
    let mut congestion = CubicConfig::default();
    congestion.initial_window(u64::from(PACKETS_CONFIRMED_AT_ONCE + 1) * u64::from(DATAGRAM_BYTES_MAX));
    let mut transport = TransportConfig::default();
    transport
        .ack_frequency_config(Some(acknowledgements))
        .mtu_discovery_config(Some(discovery))
        .congestion_controller_factory(Arc::new(congestion));
    transport
}

/// Lets an endpoint take the longest datagrams that [`economical_transport`] sends.
///
/// # Panics
/// Never: the length is one that QUIC allows.
pub fn taking_long_datagrams(mut endpoint: EndpointConfig) -> EndpointConfig {
    endpoint.max_udp_payload_size(DATAGRAM_BYTES_MAX).expect("it is between 1,200 and 65,527");
    endpoint
}

impl Settings {
    /// How a plane is called in the handshake, in each protocol that is spoken, the newest first.
    pub(crate) fn alpns(&self, plane: Plane) -> impl Iterator<Item = Vec<u8>> {
        let spoken = Protocol::all().filter(|protocol| *protocol <= self.protocol_max);
        spoken.map(move |protocol| plane.alpn(protocol))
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

//! Congestion control that tells random packet loss from congestion.
//!
//! CUBIC shrinks its window at every loss, so 1% of random loss limits a link with an 80 ms round trip to about
//! 200 kB/s. Congestion also raises the round-trip time, or causes much more loss. As in TCP Veno, a loss without
//! either sign leaves the window alone. On a LAN this is plain CUBIC.
//!
//! quinn's BBR is no alternative: it overruns the bottleneck, and loses almost half of its packets there.

use std::any::Any;
use std::sync::Arc;
use std::time::{Duration, Instant};

use dynamo_types::wire::rpc::FAR_RTT_US;
use quinn::congestion::{Controller, ControllerFactory, ControllerMetrics, CubicConfig};
use quinn_proto::RttEstimator;

use crate::base_rtt::{BaseRtt, Sample};

/// More loss than this is congestion even without delay, as behind a policer or a very short queue.
const RANDOM_LOSS_PERCENT_MAX: u64 = 3;

/// The loss rate is measured over about this many bytes.
const LOSS_WINDOW_BYTES: u64 = 2 << 20;

/// Creates a [`LossTolerant`] controller for each connection.
pub(crate) struct LossTolerantConfig(pub(crate) Arc<CubicConfig>);

impl ControllerFactory for LossTolerantConfig {
    fn build(self: Arc<Self>, now: Instant, mtu: u16) -> Box<dyn Controller> {
        Box::new(LossTolerant { cubic: Arc::clone(&self.0).build(now, mtu), path: Path::default() })
    }
}

/// The connection's base round-trip time, which its controller measures. Use it instead of quinn's `min_rtt`.
pub(crate) fn base_rtt(connection: &quinn::Connection) -> Duration {
    let controller = connection.congestion_state().into_any();
    let base = controller.downcast_ref::<LossTolerant>().and_then(|controller| controller.path.base.get());
    base.unwrap_or_else(|| connection.rtt())
}

struct LossTolerant {
    cubic: Box<dyn Controller>,
    path: Path,
}

/// The evidence of congestion.
#[derive(Debug, Clone, Copy)]
struct Path {
    base: BaseRtt,
    /// QUIC's smoothed round-trip time.
    smoothed: Duration,
    /// When the newest packet in the current acknowledgement was sent.
    newest_sent: Option<Instant>,
    acknowledged_bytes: u64,
    lost_bytes: u64,
}

impl Default for Path {
    /// The initial credit keeps the first loss from looking like a high rate.
    fn default() -> Self {
        Self {
            base: BaseRtt::default(),
            smoothed: Duration::ZERO,
            newest_sent: None,
            acknowledged_bytes: LOSS_WINDOW_BYTES / 8,
            lost_bytes: 0,
        }
    }
}

impl Path {
    fn acknowledged(&mut self, bytes: u64, sent: Instant, smoothed: Duration) {
        self.smoothed = smoothed;
        self.newest_sent = self.newest_sent.max(Some(sent));
        self.acknowledged_bytes += bytes;
        if self.acknowledged_bytes > LOSS_WINDOW_BYTES {
            self.acknowledged_bytes /= 2;
            self.lost_bytes /= 2;
        }
    }

    fn end_acknowledgement(&mut self, now: Instant, in_flight: u64) {
        if let Some(sent) = self.newest_sent.take() {
            self.base.add(now, Sample { rtt: now - sent, smoothed: self.smoothed, in_flight });
        }
    }

    fn is_far_without_queue(&self) -> bool {
        let Some(base) = self.base.get() else { return false };
        base >= Duration::from_micros(FAR_RTT_US) && self.smoothed < base * 3 / 2
    }

    /// Records a loss, and returns whether it was random. An ECN mark has no bytes.
    fn lost(&mut self, bytes: u64) -> bool {
        self.lost_bytes += bytes;
        bytes > 0
            && self.is_far_without_queue()
            && self.lost_bytes * 100 <= self.acknowledged_bytes * RANDOM_LOSS_PERCENT_MAX
    }
}

impl Controller for LossTolerant {
    fn on_sent(&mut self, now: Instant, bytes: u64, last_packet: u64) {
        self.cubic.on_sent(now, bytes, last_packet);
    }

    fn on_ack(&mut self, now: Instant, sent: Instant, bytes: u64, app_limited: bool, rtt: &RttEstimator) {
        self.path.acknowledged(bytes, sent, rtt.get());
        self.cubic.on_ack(now, sent, bytes, app_limited, rtt);
    }

    fn on_end_acks(&mut self, now: Instant, in_flight: u64, app_limited: bool, largest: Option<u64>) {
        // quinn takes `now` before it reads the socket. After a stall in between, that precedes the acknowledgement's
        // arrival, and would give a round trip that is too short. A time taken here can only be too late.
        self.path.end_acknowledgement(tokio::time::Instant::now().into_std(), in_flight);
        self.cubic.on_end_acks(now, in_flight, app_limited, largest);
    }

    fn on_congestion_event(&mut self, now: Instant, sent: Instant, is_persistent: bool, lost_bytes: u64) {
        if is_persistent || !self.path.lost(lost_bytes) {
            self.cubic.on_congestion_event(now, sent, is_persistent, lost_bytes);
        }
    }

    fn on_mtu_update(&mut self, mtu: u16) {
        self.cubic.on_mtu_update(mtu);
    }

    fn window(&self) -> u64 {
        self.cubic.window()
    }

    fn metrics(&self) -> ControllerMetrics {
        self.cubic.metrics()
    }

    fn clone_box(&self) -> Box<dyn Controller> {
        Box::new(Self { cubic: self.cubic.clone_box(), path: self.path })
    }

    fn initial_window(&self) -> u64 {
        self.cubic.initial_window()
    }

    fn into_any(self: Box<Self>) -> Box<dyn Any> {
        self
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Whether the last of many losses counts as random, if one packet in `every` is lost.
    fn is_random(base_ms: u64, rtt_ms: u64, every: u64) -> bool {
        let mut path = Path::default();
        let sent = Instant::now();
        let mut lose = |at| {
            let rtt = Duration::from_millis(if at == 0 { base_ms } else { rtt_ms });
            path.acknowledged((every - 1) * 1_200, sent, rtt);
            path.end_acknowledgement(sent + rtt, 0);
            path.lost(1_200)
        };
        (0..100).for_each(|at| _ = lose(at));
        lose(100)
    }

    #[test]
    fn only_light_loss_without_queueing_on_a_far_link_is_ignored() {
        assert!(is_random(80, 86, 100));
        assert!(!is_random(80, 130, 100), "a queue has built up");
        assert!(!is_random(80, 86, 20), "a policer");
        assert!(!is_random(1, 1, 100), "a LAN");
    }

    #[test]
    fn a_stall_before_the_socket_is_read_does_not_turn_random_loss_into_congestion() {
        let rtt = Duration::from_millis(80);
        let sent = Instant::now().checked_sub(rtt).unwrap();
        let cubic = Arc::new(CubicConfig::default()).build(sent, 1_200);
        let mut controller = LossTolerant { cubic, path: Path::default() };
        for stall_ms in [0, 20, 60, 80] {
            let stale_now = sent + Duration::from_millis(80 - stall_ms);
            controller.path.acknowledged(1_200, sent, rtt);
            controller.on_end_acks(stale_now, 0, false, None);
        }
        assert!(controller.path.base.get() >= Some(rtt));
        controller.on_congestion_event(sent + rtt, sent, false, 1_200);
        assert_eq!(controller.window(), controller.initial_window());
    }
}

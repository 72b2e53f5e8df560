//! Keeps background traffic from filling the queue of a router, where requests would wait behind it whatever their lane.
//!
//! As in LEDBAT, its window shrinks while the round-trip time is raised. That applies only while requests use a far link
//! that has recently dropped packets: a busy processor raises the round-trip time too.

use std::time::Duration;

use dynamo_types::wire::rpc::FAR_RTT_US;
use tokio::time::Instant;

use crate::link::receipts::RECEIPT_BYTES;

/// How long a loss shows that the link is the bottleneck.
const LOSS_MEMORY: Duration = Duration::from_mins(1);

/// How long requests count as present, once they have sent more than probes do.
const REQUEST_MEMORY: Duration = Duration::from_secs(1);
const REQUEST_BYTES_MIN: u64 = 256;

/// The smallest window keeps receipts coming.
const WINDOW_MIN: u64 = 2 * RECEIPT_BYTES;

/// A reading of the connection.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Reading {
    pub(crate) rtt: Duration,
    pub(crate) base_rtt: Duration,
    pub(crate) congestion_window: u64,
    pub(crate) congestion_events: u64,
    /// The bytes written in the other lanes.
    pub(crate) request_bytes: u64,
}

/// The window of the background lane.
#[derive(Debug, Default)]
pub(crate) struct Yielding {
    /// `None` while it does not yield.
    window: Option<u64>,
    last: Option<(Instant, Reading)>,
    lost_at: Option<Instant>,
    requested_at: Option<Instant>,
}

impl Yielding {
    /// The limit on unconfirmed bytes. It changes once per round trip.
    pub(crate) fn window(&mut self, now: Instant, reading: Reading) -> u64 {
        let (since, before) = *self.last.get_or_insert((now, Reading { congestion_events: 0, ..reading }));
        if now - since >= reading.rtt {
            self.last = Some((now, reading));
            if reading.congestion_events > before.congestion_events {
                self.lost_at = Some(now);
            }
            if reading.request_bytes - before.request_bytes >= REQUEST_BYTES_MIN {
                self.requested_at = Some(now);
            }
            self.adjust(now, reading);
        }
        self.window.unwrap_or(u64::MAX)
    }

    fn adjust(&mut self, now: Instant, Reading { rtt, base_rtt, congestion_window, .. }: Reading) {
        let is_within = |at: Option<Instant>, memory| at.is_some_and(|at| now - at < memory);
        let applies = base_rtt >= Duration::from_micros(FAR_RTT_US)
            && is_within(self.lost_at, LOSS_MEMORY)
            && is_within(self.requested_at, REQUEST_MEMORY);
        let is_queueing = rtt > base_rtt + (base_rtt / 4).max(Duration::from_millis(10));
        self.window = match self.window {
            _ if !applies => None,
            window if is_queueing => {
                Some((window.unwrap_or(congestion_window) * 3 / 4).max(congestion_window / 8).max(WINDOW_MIN))
            }
            window => {
                window.map(|window| window + window / 16).filter(|&window| window < 3 * congestion_window)
            }
        };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The window after ten seconds on a link with a base round trip of 80 ms.
    fn window(rtt_ms: u64, congestion_events: u64, request_bytes_per_step: u64) -> u64 {
        let mut yielding = Yielding::default();
        let start = Instant::now();
        let [rtt, base_rtt] = [rtt_ms, 80].map(Duration::from_millis);
        let windows = (0..1_000).map(|step| {
            let request_bytes = step * request_bytes_per_step;
            let reading =
                Reading { rtt, base_rtt, congestion_window: 400_000, congestion_events, request_bytes };
            yielding.window(start + Duration::from_millis(10 * step), reading)
        });
        windows.fold(0, |_, window| window)
    }

    #[test]
    fn background_traffic_yields_only_to_requests_on_a_full_link() {
        assert_eq!(window(160, 1, 100), 50_000);
        assert_eq!(window(85, 1, 100), u64::MAX, "no queue");
        assert_eq!(window(160, 0, 100), u64::MAX, "no loss");
        assert_eq!(window(160, 1, 1), u64::MAX, "only probes");
    }
}

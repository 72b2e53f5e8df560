//! Measures the path to one peer: traffic and packet loss from QUIC's counters, and probes while it looks broken.

use std::collections::VecDeque;
use std::net::SocketAddr;
use std::time::Duration;

use dynamo_transport::Endpoint;
use dynamo_transport::connection::PathStats;
use dynamo_types::wire::node::{PacketLoss, PeerLink, Probe};
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use tokio::task::JoinSet;

const WINDOW_SECONDS: usize = 30;
const RATE_SECONDS: usize = 5;

/// QUIC declares the packets of an outage lost only after it has ended.
const SETTLE_SECONDS: u8 = 3;

const SMALL_BYTES: usize = 16;

/// The minimum datagram size that QUIC requires of a path.
const LARGE_BYTES: usize = 1_200;

/// Random loss must not look like a black hole: it takes twelve large probes lost in a row.
const PROBES_PER_ROUND: usize = 4;
const ROUNDS_MIN: u8 = 3;

const PROBE_TIMEOUT: Duration = Duration::from_millis(900);

#[derive(Debug, Default)]
pub(super) struct Quality {
    /// The last reading of each connection.
    paths: Vec<PathStats>,
    /// Packets sent and lost; `None` during an outage.
    seconds: VecDeque<Option<(u64, u64)>>,
    settling: u8,
    sent_bytes: u64,
    /// Messages that expired before they were sent.
    pub(super) expired: u64,
    recent_bytes: VecDeque<u64>,
    total: PacketLoss,
    rounds: JoinSet<Probe>,
    probe: Option<Probe>,
    small_only_rounds: u8,
}

impl Quality {
    /// Takes one second's readings. Returns whether packets were lost.
    pub(super) fn count(&mut self, paths: Vec<PathStats>, is_down: bool) -> bool {
        let mut sent = 0;
        let mut lost = 0;
        let mut bytes = 0;
        for path in &paths {
            let before = self.paths.iter().find(|before| before.opened == path.opened);
            bytes += path.sent_bytes.saturating_sub(before.map_or(0, |before| before.sent_bytes));
            self.expired += path.expired.saturating_sub(before.map_or(0, |before| before.expired));
            // A connection's first reading includes its handshake, which may have begun during an outage.
            let before = before.unwrap_or(path);
            sent += path.sent.saturating_sub(before.sent);
            lost += path.lost.saturating_sub(before.lost);
        }
        self.paths = paths;
        self.sent_bytes += bytes;
        self.recent_bytes.push_front(bytes);
        self.recent_bytes.truncate(RATE_SECONDS);
        self.add_second(sent, lost, is_down);
        lost > 0
    }

    fn add_second(&mut self, sent: u64, lost: u64, is_down: bool) {
        self.settling = if is_down { SETTLE_SECONDS } else { self.settling.saturating_sub(1) };
        if self.settling == 0 {
            self.total.add_second(sent, lost);
        }
        self.seconds.push_front((self.settling == 0).then_some((sent, lost)));
        self.seconds.truncate(WINDOW_SECONDS);
    }

    /// Collects finished rounds of probes, and starts another while the path is in doubt.
    pub(super) fn probe(&mut self, endpoint: &Endpoint, address: SocketAddr, is_suspect: bool) {
        while let Some(Ok(probe)) = self.rounds.try_join_next() {
            let is_small_only = probe == Probe::SmallOnly;
            self.small_only_rounds = if is_small_only { self.small_only_rounds.saturating_add(1) } else { 0 };
            self.probe = (!is_small_only || self.small_only_rounds >= ROUNDS_MIN).then_some(probe);
        }
        if is_suspect || self.small_only_rounds > 0 {
            self.rounds.spawn(round(endpoint.clone(), address));
        } else {
            self.probe = None;
        }
    }

    pub(super) fn describe(&self, link: &mut PeerLink) {
        self.seconds.iter().flatten().for_each(|&(sent, lost)| link.recent.add_second(sent, lost));
        link.total = self.total;
        link.probe = self.probe;
        link.sent_bytes = self.sent_bytes;
        link.sent_bytes_per_second =
            self.recent_bytes.iter().sum::<u64>() / self.recent_bytes.len().max(1) as u64;
    }
}

async fn round(endpoint: Endpoint, address: SocketAddr) -> Probe {
    if !is_echoed(&endpoint, address, SMALL_BYTES).await {
        Probe::NoAnswer
    } else if is_echoed(&endpoint, address, LARGE_BYTES).await {
        Probe::Passes
    } else {
        Probe::SmallOnly
    }
}

async fn is_echoed(endpoint: &Endpoint, address: SocketAddr, bytes: usize) -> bool {
    let probes: FuturesUnordered<_> =
        (0..PROBES_PER_ROUND).map(|_| endpoint.probe(address, bytes, PROBE_TIMEOUT)).collect();
    probes.any(std::future::ready).await
}

#[cfg(test)]
mod tests {
    use dynamo_types::id::NodeId;

    use super::*;

    fn recent(second: impl Fn(u64) -> (u64, u64, bool)) -> PacketLoss {
        let mut quality = Quality::default();
        let mut link = PeerLink::new(NodeId(1), String::new());
        (0..60).map(second).for_each(|(sent, lost, is_down)| quality.add_second(sent, lost, is_down));
        quality.describe(&mut link);
        link.recent
    }

    #[test]
    fn only_sustained_and_current_loss_makes_a_link_lossy() {
        assert!(recent(|at| (5, at % 2 * 2, false)).is_lossy(), "20% on an idle link");
        assert!(!recent(|_| (50_000, 500, false)).is_lossy(), "congestion control at work");
        assert!(!recent(|at| if at == 50 { (9_000, 4_000, false) } else { (5, 0, false) }).is_lossy());
        assert_eq!(recent(|at| (5, u64::from(at < 30), false)).lost, 0, "it is over");
        assert_eq!(recent(|at| (5, u64::from(at == 51), (40..50).contains(&at))).lost, 0, "an outage");
    }
}

//! The client's failure detector. Recently unreachable nodes are tried last: for a fixed time and, for gets
//! and puts, until they respond to a probe.
//!
//! So are *outliers*, which respond much later than the other nodes. Their fault may be intermittent, so no response clears it:
//! an outlier returns once its requests and probes have been on time for some seconds.
//!
//! It only affects the order of attempts, except that scans skip a node on which a scan has timed out.

use std::cmp::Reverse;
use std::net::SocketAddr;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use foldhash::HashMap;
use tokio::time::Instant;

use crate::settings::Settings;

/// Each time that an outlier is late adds this multiple of [`Settings::avoid_min`] to its time, which is 5 s by default.
const OUTLIER_FACTOR: u32 = 10;

/// How long scans assume that an outage continues, so that they need not rediscover it for every partition.
const SCAN_OUTAGE: Duration = Duration::from_secs(10);

#[derive(Debug, Clone, Copy)]
struct FailureState {
    failures: u32,
    until: Instant,
    /// `None` if the node has responded to a probe since its last failure.
    suspicion: Option<Suspicion>,
    /// Whether a scan has timed out on the node. A merely slow response does not set this.
    has_scan_timeout: bool,
}

impl FailureState {
    fn until(until: Instant) -> Self {
        Self { failures: 0, until, suspicion: None, has_scan_timeout: false }
    }
}

#[derive(Debug, Clone, Copy)]
struct Suspicion {
    since: Instant,
    probe_at: Instant,
}

#[derive(Debug, Clone, Copy)]
struct Outlier {
    /// A response that takes longer is late.
    limit: Duration,
    late_at: Instant,
    until: Instant,
    /// Later than `until`. Probes miss a slow disk, so gets and puts try the node first: unlike updates, they can move on.
    updates_until: Instant,
    probe_at: Instant,
}

#[derive(Debug, Default)]
struct Nodes {
    failing: HashMap<SocketAddr, FailureState>,
    outliers: HashMap<SocketAddr, Outlier>,
    scan_failed_at: Option<Instant>,
}

impl Nodes {
    fn outlier_until(&self, address: SocketAddr, now: Instant, is_update: bool) -> Option<Instant> {
        let outlier = self.outliers.get(&address)?;
        Some(if is_update { outlier.updates_until } else { outlier.until }).filter(|until| *until > now)
    }
}

#[derive(Debug, Default)]
pub(crate) struct FailureDetector(Mutex<Nodes>);

impl FailureDetector {
    /// Records a connection failure or an overdue response.
    pub(crate) fn failed(&self, address: SocketAddr, now: Instant, settings: &Settings) {
        let mut nodes = self.lock();
        let failing = nodes.failing.entry(address).or_insert(FailureState::until(now));
        let pause = settings.avoid_min.saturating_mul(1 << failing.failures.min(16)).min(settings.avoid_max);
        let since = failing.suspicion.map_or(now, |suspicion| suspicion.since);
        failing.failures = failing.failures.saturating_add(1);
        failing.until = now + pause;
        failing.suspicion = Some(Suspicion { since, probe_at: failing.until });
    }

    /// Records that a scan ended without a response from an already failing node.
    pub(crate) fn give_up(&self, address: SocketAddr) {
        self.lock().failing.entry(address).and_modify(|failing| failing.has_scan_timeout = true);
    }

    /// Whether scans should skip the node instead of timing out again.
    pub(crate) fn has_scan_timeout(&self, address: SocketAddr, now: Instant) -> bool {
        self.lock()
            .failing
            .get(&address)
            .is_some_and(|failing| failing.has_scan_timeout && failing.until > now)
    }

    /// Records that a page of a scan failed despite its retries.
    pub(crate) fn scan_failed(&self, now: Instant) {
        self.lock().scan_failed_at = Some(now);
    }

    /// Whether a page has just failed. Further pages then get one attempt, and skip the nodes that timed out.
    pub(crate) fn has_scan_outage(&self, now: Instant) -> bool {
        self.lock().scan_failed_at.is_some_and(|at| now < at + SCAN_OUTAGE)
    }

    /// Deprioritises a draining or overloaded node until the given time.
    pub(crate) fn deprioritise(&self, address: SocketAddr, until: Instant) {
        self.lock().failing.insert(address, FailureState::until(until));
    }

    /// Clears a node's failure history.
    pub(crate) fn answered(&self, address: SocketAddr) {
        self.lock().failing.remove(&address);
    }

    /// Whether other nodes should be tried first.
    pub(crate) fn avoids(&self, address: SocketAddr, now: Instant) -> bool {
        self.lock().failing.get(&address).is_some_and(|failing| failing.until > now)
    }

    /// Whether the node has failed and not responded to a probe since.
    pub(crate) fn suspects(&self, address: SocketAddr) -> bool {
        self.suspected_since(address).is_some()
    }

    pub(crate) fn suspected_since(&self, address: SocketAddr) -> Option<Instant> {
        Some(self.lock().failing.get(&address)?.suspicion?.since)
    }

    /// Whether a probe is due. If so, the caller sends it, and the next is due at `next`.
    pub(crate) fn take_probe(&self, address: SocketAddr, now: Instant, next: Instant) -> bool {
        let mut nodes = self.lock();
        let suspicion = nodes.failing.get_mut(&address).and_then(|failing| failing.suspicion.as_mut());
        suspicion
            .filter(|suspicion| suspicion.probe_at <= now)
            .map(|suspicion| suspicion.probe_at = next)
            .is_some()
    }

    /// Clears the suspicion but keeps the failure count, because a node with a hung disk still responds to
    /// probes.
    pub(crate) fn answered_probe(&self, address: SocketAddr) {
        self.lock().failing.entry(address).and_modify(|failing| {
            failing.suspicion = None;
            failing.has_scan_timeout = false;
        });
    }

    /// Records that a node missed a limit that the others met easily.
    pub(crate) fn was_late(&self, address: SocketAddr, limit: Duration, now: Instant, settings: &Settings) {
        let mut nodes = self.lock();
        nodes.outliers.retain(|_, outlier| outlier.updates_until > now);
        let known = nodes.outliers.get(&address);
        // One stall counts once, however many requests it delayed.
        if known.is_some_and(|known| now - known.late_at < limit) {
            return;
        }
        let (left, probe_at) =
            known.map_or((Duration::ZERO, now), |known| (known.until - now, known.probe_at));
        let step = settings.avoid_min.saturating_mul(OUTLIER_FACTOR).min(settings.avoid_max);
        let until = now + (left + step).min(settings.avoid_max);
        nodes
            .outliers
            .insert(address, Outlier { limit, late_at: now, until, updates_until: until + step, probe_at });
    }

    pub(crate) fn outlier_until(&self, address: SocketAddr, now: Instant) -> Option<Instant> {
        self.lock().outlier_until(address, now, false)
    }

    /// The worst outliers among these nodes. They are at most a third, rounded up, so that false alarms cannot pile the
    /// load on one node.
    pub(crate) fn outliers(
        &self,
        among: impl ExactSizeIterator<Item = SocketAddr>,
        now: Instant,
        is_update: bool,
    ) -> Vec<SocketAddr> {
        let nodes = self.lock();
        let count_max = among.len().div_ceil(3);
        let until = |address: &SocketAddr| nodes.outlier_until(*address, now, is_update);
        let mut outliers: Vec<_> = among.filter(|address| until(address).is_some()).collect();
        outliers.sort_by_key(|address| Reverse(until(address)));
        outliers.truncate(count_max);
        outliers
    }

    pub(crate) fn has_outlier_besides(&self, address: SocketAddr, now: Instant) -> bool {
        self.lock().outliers.iter().any(|(other, outlier)| *other != address && outlier.updates_until > now)
    }

    /// Whether the node is suspected or an outlier.
    pub(crate) fn doubts(&self, address: SocketAddr, now: Instant) -> bool {
        let nodes = self.lock();
        nodes.failing.get(&address).is_some_and(|failing| failing.suspicion.is_some())
            || nodes.outlier_until(address, now, true).is_some()
    }

    /// The limit for a probe of an outlier, if one is due. They are frequent enough to meet each pause of three times the limit.
    pub(crate) fn take_outlier_probe(&self, address: SocketAddr, now: Instant) -> Option<Duration> {
        let mut nodes = self.lock();
        let outlier = nodes
            .outliers
            .get_mut(&address)
            .filter(|outlier| (outlier.probe_at..outlier.updates_until).contains(&now))?;
        outlier.probe_at = now + outlier.limit * 2;
        Some(outlier.limit)
    }

    fn lock(&self) -> MutexGuard<'_, Nodes> {
        // Poisoning is harmless: no method can panic partway through an update.
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LIMIT: Duration = Duration::from_millis(100);

    fn node(port: u16) -> SocketAddr {
        ([127, 0, 0, 1], port).into()
    }

    #[test]
    fn a_node_that_keeps_pausing_stays_an_outlier_and_returns_once() {
        let detector = FailureDetector::default();
        let settings = Settings::default();
        let start = Instant::now();
        detector.was_late(node(1), LIMIT, start, &settings);
        let mut states = Vec::new();
        for ms in (0..90_000).step_by(10) {
            let now = start + Duration::from_millis(ms);
            let is_paused = ms < 60_000 && ms % 2_000 < 600;
            match detector.take_outlier_probe(node(1), now) {
                Some(limit) if is_paused => detector.was_late(node(1), limit, now, &settings),
                _ => detector.answered(node(1)),
            }
            let is_avoided = |is_update| detector.outliers((1..4).map(node), now, is_update) == [node(1)];
            states.push((ms / 1_000, is_avoided(false), is_avoided(true)));
        }
        states.dedup_by_key(|&mut (_, plain, updates)| (plain, updates));
        assert_eq!(states, [(0, true, true), (73, false, true), (78, false, false)]);
    }

    #[test]
    fn one_stall_of_the_others_does_not_displace_a_lasting_outlier() {
        let detector = FailureDetector::default();
        let settings = Settings::default();
        let start = Instant::now();
        (0..3).for_each(|turn| detector.was_late(node(2), LIMIT, start + LIMIT * turn, &settings));
        let now = start + Duration::from_secs(1);
        for port in [1, 3].repeat(50) {
            detector.was_late(node(port), LIMIT, now, &settings);
        }
        assert_eq!(detector.outliers((1..4).map(node), now, false), [node(2)]);
    }

    #[test]
    fn avoidance_backs_off_and_resets_on_response() {
        let detector = FailureDetector::default();
        let settings = Settings::default();
        let address = SocketAddr::from(([127, 0, 0, 1], 1));
        let start = Instant::now();
        assert!(!detector.avoids(address, start));
        detector.failed(address, start, &settings);
        assert!(detector.avoids(address, start));
        let later = start + settings.avoid_min + Duration::from_millis(1);
        assert!(!detector.avoids(address, later));
        detector.failed(address, later, &settings);
        let much_later = later + settings.avoid_min + Duration::from_millis(1);
        assert!(detector.avoids(address, much_later), "the second time is longer");
        detector.answered(address);
        assert!(!detector.avoids(address, much_later));
        detector.deprioritise(address, start + settings.spare_for);
        assert!(detector.avoids(address, start) && !detector.avoids(address, start + settings.spare_for));
    }
}

//! The client's failure detector. Recently unreachable nodes are tried last: for a fixed time and, for gets
//! and puts, until they respond to a probe.
//!
//! It only affects the order of attempts, except that scans skip a node on which a scan has timed out.

use std::net::SocketAddr;
use std::sync::{Mutex, MutexGuard, PoisonError};

use foldhash::HashMap;
use tokio::time::Instant;

use crate::settings::Settings;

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

#[derive(Debug, Default)]
pub(crate) struct FailureDetector(Mutex<HashMap<SocketAddr, FailureState>>);

impl FailureDetector {
    /// Records a connection failure or an overdue response.
    pub(crate) fn failed(&self, address: SocketAddr, now: Instant, settings: &Settings) {
        let mut nodes = self.lock();
        let failing = nodes.entry(address).or_insert(FailureState::until(now));
        let pause = settings.avoid_min.saturating_mul(1 << failing.failures.min(16)).min(settings.avoid_max);
        let since = failing.suspicion.map_or(now, |suspicion| suspicion.since);
        failing.failures = failing.failures.saturating_add(1);
        failing.until = now + pause;
        failing.suspicion = Some(Suspicion { since, probe_at: failing.until });
    }

    /// Records that a scan ended without a response from an already failing node.
    pub(crate) fn give_up(&self, address: SocketAddr) {
        self.lock().entry(address).and_modify(|failing| failing.has_scan_timeout = true);
    }

    /// Whether scans should skip the node instead of timing out again.
    pub(crate) fn has_scan_timeout(&self, address: SocketAddr, now: Instant) -> bool {
        self.lock().get(&address).is_some_and(|failing| failing.has_scan_timeout && failing.until > now)
    }

    /// Deprioritises a draining or overloaded node until the given time.
    pub(crate) fn deprioritise(&self, address: SocketAddr, until: Instant) {
        self.lock().insert(address, FailureState::until(until));
    }

    /// Clears a node's failure history.
    pub(crate) fn answered(&self, address: SocketAddr) {
        self.lock().remove(&address);
    }

    /// Whether other nodes should be tried first.
    pub(crate) fn avoids(&self, address: SocketAddr, now: Instant) -> bool {
        self.lock().get(&address).is_some_and(|failing| failing.until > now)
    }

    /// Whether the node has failed and not responded to a probe since.
    pub(crate) fn suspects(&self, address: SocketAddr) -> bool {
        self.suspected_since(address).is_some()
    }

    pub(crate) fn suspected_since(&self, address: SocketAddr) -> Option<Instant> {
        Some(self.lock().get(&address)?.suspicion?.since)
    }

    /// Whether a probe is due. If so, the caller sends it, and the next is due at `next`.
    pub(crate) fn take_probe(&self, address: SocketAddr, now: Instant, next: Instant) -> bool {
        let mut nodes = self.lock();
        let suspicion = nodes.get_mut(&address).and_then(|failing| failing.suspicion.as_mut());
        suspicion
            .filter(|suspicion| suspicion.probe_at <= now)
            .map(|suspicion| suspicion.probe_at = next)
            .is_some()
    }

    /// Clears the suspicion but keeps the failure count, because a node with a hung disk still responds to
    /// probes.
    pub(crate) fn answered_probe(&self, address: SocketAddr) {
        self.lock()
            .entry(address)
            .and_modify(|failing| (failing.suspicion, failing.has_scan_timeout) = (None, false));
    }

    fn lock(&self) -> MutexGuard<'_, HashMap<SocketAddr, FailureState>> {
        // Poisoning is harmless: no method can panic partway through an update.
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn avoidance_backs_off_and_resets_on_response() {
        let (detector, settings) = (FailureDetector::default(), Settings::default());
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

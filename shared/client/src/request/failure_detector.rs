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
struct Failing {
    failures: u32,
    until: Instant,
    /// `None`: it has answered a probe since it last failed.
    suspicion: Option<Suspicion>,
    /// Whether a listing has waited for it in vain. Being late for a moment is not that.
    is_given_up: bool,
}

impl Failing {
    fn until(until: Instant) -> Self {
        Self { failures: 0, until, suspicion: None, is_given_up: false }
    }
}

#[derive(Debug, Clone, Copy)]
struct Suspicion {
    since: Instant,
    probe_at: Instant,
}

/// What this client remembers of the nodes it has asked.
#[derive(Debug, Default)]
pub(crate) struct FailureDetector(Mutex<HashMap<SocketAddr, Failing>>);

impl FailureDetector {
    /// A node could not be reached, or was silent for too long.
    pub(crate) fn failed(&self, address: SocketAddr, now: Instant, settings: &Settings) {
        let mut nodes = self.lock();
        let failing = nodes.entry(address).or_insert(Failing::until(now));
        let pause = settings.avoid_min.saturating_mul(1 << failing.failures.min(16)).min(settings.avoid_max);
        let until = now + pause;
        let suspicion =
            Suspicion { since: failing.suspicion.map_or(now, |suspicion| suspicion.since), probe_at: until };
        *failing = Failing {
            failures: failing.failures.saturating_add(1),
            until,
            suspicion: Some(suspicion),
            ..*failing
        };
    }

    /// A listing has ended without a word from a node that had failed.
    pub(crate) fn give_up(&self, address: SocketAddr) {
        self.lock().entry(address).and_modify(|failing| failing.is_given_up = true);
    }

    /// Whether the next listing would only wait for it again.
    pub(crate) fn is_given_up(&self, address: SocketAddr, now: Instant) -> bool {
        self.lock().get(&address).is_some_and(|failing| failing.is_given_up && failing.until > now)
    }

    /// A node would rather have others asked for a while.
    pub(crate) fn spare(&self, address: SocketAddr, until: Instant) {
        self.lock().insert(address, Failing::until(until));
    }

    /// A node answered.
    pub(crate) fn answered(&self, address: SocketAddr) {
        self.lock().remove(&address);
    }

    /// Whether others should be asked first.
    pub(crate) fn avoids(&self, address: SocketAddr, now: Instant) -> bool {
        self.lock().get(&address).is_some_and(|failing| failing.until > now)
    }

    /// Whether it has failed, and not answered a probe since.
    pub(crate) fn suspects(&self, address: SocketAddr) -> bool {
        self.suspected_since(address).is_some()
    }

    /// Since when that is so.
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

    /// Its failures still count: a node whose disk hangs answers probes.
    pub(crate) fn answered_probe(&self, address: SocketAddr) {
        self.lock()
            .entry(address)
            .and_modify(|failing| (failing.suspicion, failing.is_given_up) = (None, false));
    }

    fn lock(&self) -> MutexGuard<'_, HashMap<SocketAddr, Failing>> {
        // Nothing in here panics halfway through a change.
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn a_node_is_avoided_longer_each_time_and_at_once_no_more_when_it_answers() {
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
        detector.spare(address, start + settings.spare_for);
        assert!(detector.avoids(address, start) && !detector.avoids(address, start + settings.spare_for));
    }
}

//! Which nodes could not be reached lately: asked last, until some time has passed. Gets and puts also wait until the node
//! has answered a probe, so that none of them pays for finding out that it is still away.
//!
//! An observation of this client alone, and a short one: it orders whom to ask. Listings alone leave a node out, after one of them
//! has waited for it to the end.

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
    doubt: Option<Doubt>,
    /// Whether a listing has waited for it in vain. Being late for a moment is not that.
    is_given_up: bool,
}

impl Failing {
    fn until(until: Instant) -> Self {
        Self { failures: 0, until, doubt: None, is_given_up: false }
    }
}

#[derive(Debug, Clone, Copy)]
struct Doubt {
    since: Instant,
    probe_at: Instant,
}

/// What this client remembers of the nodes it has asked.
#[derive(Debug, Default)]
pub(crate) struct Memory(Mutex<HashMap<SocketAddr, Failing>>);

impl Memory {
    /// A node could not be reached, or was silent for too long.
    pub(crate) fn failed(&self, address: SocketAddr, now: Instant, settings: &Settings) {
        let mut nodes = self.lock();
        let failing = nodes.entry(address).or_insert(Failing::until(now));
        let pause = settings.avoid_min.saturating_mul(1 << failing.failures.min(16)).min(settings.avoid_max);
        let until = now + pause;
        let doubt = Doubt { since: failing.doubt.map_or(now, |doubt| doubt.since), probe_at: until };
        *failing =
            Failing { failures: failing.failures.saturating_add(1), until, doubt: Some(doubt), ..*failing };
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
    pub(crate) fn doubts(&self, address: SocketAddr) -> bool {
        self.doubted_since(address).is_some()
    }

    /// Since when that is so.
    pub(crate) fn doubted_since(&self, address: SocketAddr) -> Option<Instant> {
        Some(self.lock().get(&address)?.doubt?.since)
    }

    /// Whether a probe is due. If so, the caller sends it, and the next is due at `next`.
    pub(crate) fn take_probe(&self, address: SocketAddr, now: Instant, next: Instant) -> bool {
        let mut nodes = self.lock();
        let doubt = nodes.get_mut(&address).and_then(|failing| failing.doubt.as_mut());
        doubt.filter(|doubt| doubt.probe_at <= now).map(|doubt| doubt.probe_at = next).is_some()
    }

    /// Its failures still count: a node whose disk hangs answers probes.
    pub(crate) fn answered_probe(&self, address: SocketAddr) {
        self.lock().entry(address).and_modify(|failing| (failing.doubt, failing.is_given_up) = (None, false));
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
        let (memory, settings) = (Memory::default(), Settings::default());
        let address = SocketAddr::from(([127, 0, 0, 1], 1));
        let start = Instant::now();
        assert!(!memory.avoids(address, start));
        memory.failed(address, start, &settings);
        assert!(memory.avoids(address, start));
        let later = start + settings.avoid_min + Duration::from_millis(1);
        assert!(!memory.avoids(address, later));
        memory.failed(address, later, &settings);
        let much_later = later + settings.avoid_min + Duration::from_millis(1);
        assert!(memory.avoids(address, much_later), "the second time is longer");
        memory.answered(address);
        assert!(!memory.avoids(address, much_later));
        memory.spare(address, start + settings.spare_for);
        assert!(memory.avoids(address, start) && !memory.avoids(address, start + settings.spare_for));
    }
}

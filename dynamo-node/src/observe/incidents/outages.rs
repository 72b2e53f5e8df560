//! One peer's outages and restarts in the last hour, in monotonic milliseconds.

use std::collections::VecDeque;

use dynamo_types::wire::node::{Outage, OutageKind, PeerLink};

use super::HOUR_MS;

const OUTAGES_MAX: usize = 64;

#[derive(Debug, Default)]
pub(super) struct Outages {
    recent: VecDeque<Outage>,
    unreachable: u64,
    crashes: u64,
}

impl Outages {
    /// The peer is down, and was last heard at `from_ms`.
    pub(super) fn down(&mut self, from_ms: u64, was_stopped: bool) {
        if self.recent.back().is_none_or(|last| last.until_ms.is_some()) {
            let kind = if was_stopped { OutageKind::Stopped } else { OutageKind::Unreachable };
            self.add(Outage::new(kind, from_ms, None));
        }
    }

    /// The peer is up. If it `has_restarted`, [`Self::restarted`] follows.
    pub(super) fn up(&mut self, at_ms: u64, has_restarted: bool) {
        if let Some(last) = self.recent.back_mut().filter(|last| last.until_ms.is_none()) {
            last.until_ms = Some(at_ms);
            self.unreachable += u64::from(last.kind == OutageKind::Unreachable && !has_restarted);
        }
    }

    /// A restart explains this silence, whether or not it was long enough to mark the peer down.
    pub(super) fn restarted(&mut self, from_ms: u64, until_ms: u64, was_stopped: bool) {
        self.recent.pop_back_if(|last| last.from_ms == from_ms || last.until_ms.is_none());
        let kind = if was_stopped { OutageKind::Stopped } else { OutageKind::Crash };
        self.crashes += u64::from(!was_stopped);
        self.add(Outage::new(kind, from_ms, Some(until_ms)));
    }

    pub(super) fn describe(&self, at_ms: u64, wall: impl Fn(u64) -> u64, link: &mut PeerLink) {
        let recent =
            self.recent.iter().filter(|outage| outage.until_ms.is_none_or(|end| end + HOUR_MS > at_ms));
        link.outages = recent
            .map(|outage| Outage::new(outage.kind, wall(outage.from_ms), outage.until_ms.map(&wall)))
            .collect();
        link.outages_total = self.unreachable;
        link.crashes_total = self.crashes;
    }

    fn add(&mut self, outage: Outage) {
        if self.recent.len() >= OUTAGES_MAX {
            self.recent.pop_front();
        }
        self.recent.push_back(outage);
    }
}

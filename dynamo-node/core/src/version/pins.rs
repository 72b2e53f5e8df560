//! The request ids of resent writes, kept until none of their duplicates can be left (rule P3).
//!
//! A resent put may have a second dot on an owner that stays cut off for any number of writes, which
//! [`Superseded`](super::superseded::Superseded) would not outlast. A record gets a pin only together with the write, so a
//! pin without a sibling means that the write was replaced.

use std::collections::BTreeMap;

use dynamo_types::id::RequestId;
use dynamo_types::wire::protocol::Protocol;
use serde::{Deserialize, Serialize};

/// Nodes of an older protocol cannot read pins.
pub(crate) fn are_supported(cluster: Protocol) -> bool {
    cluster.number() >= 8
}

/// The pinned request ids of one key. Merging is a join.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Pins {
    /// Each id with the purge epoch in which it was last pinned. Unlike a time, that does not depend on a clock.
    epochs: BTreeMap<RequestId, u64>,
    /// The pins of earlier epochs were released. Owners release one after the other, and the writes of a busy key would
    /// otherwise carry the pins back.
    floor: u64,
}

impl Pins {
    pub fn contains(&self, request: RequestId) -> bool {
        self.epochs.contains_key(&request)
    }

    pub fn len(&self) -> usize {
        self.epochs.len()
    }

    pub fn is_empty(&self) -> bool {
        self.epochs.is_empty()
    }

    pub(crate) fn ids(&self) -> impl Iterator<Item = RequestId> + '_ {
        self.epochs.keys().copied()
    }

    /// Whether nothing was ever pinned, so that there is nothing to store.
    pub(crate) fn is_unused(&self) -> bool {
        self.is_empty() && self.floor == 0
    }

    pub(crate) fn insert(&mut self, request: RequestId, epoch: u64) {
        let latest = self.epochs.entry(request).or_insert(self.floor);
        *latest = epoch.max(*latest);
    }

    pub(crate) fn merge(&mut self, other: &Self) {
        if other.is_unused() {
            return;
        }
        for (&request, &epoch) in &other.epochs {
            let latest = self.epochs.entry(request).or_default();
            *latest = epoch.max(*latest);
        }
        self.release(other.floor);
    }

    /// Drops the pins from before this epoch, for good.
    pub(crate) fn release(&mut self, floor: u64) {
        self.floor = self.floor.max(floor);
        self.epochs.retain(|_, epoch| *epoch >= self.floor);
    }

    /// The ids that were pinned before this epoch.
    pub(crate) fn before(&self, floor: u64) -> impl Iterator<Item = RequestId> + '_ {
        self.epochs.iter().filter(move |(_, epoch)| **epoch < floor).map(|(&request, _)| request)
    }

    /// The floor of the next release, or zero if all pins are of the current epoch, which can still gain more.
    ///
    /// The pins to release must stay the same for a grace period, even while new ones arrive. So they are the oldest
    /// power of two, which changes only when the count doubles.
    pub(crate) fn next_floor(&self, current: u64) -> u64 {
        let mut past: Vec<u64> = self.epochs.values().copied().filter(|&epoch| epoch < current).collect();
        past.sort_unstable();
        let last = past.len().checked_ilog2().and_then(|power| past.get((1 << power) - 1));
        last.map_or(0, |epoch| epoch + 1)
    }

    /// At most `count` pins: those of live writes, then the newest.
    pub(crate) fn foremost(&self, count: usize, is_live: impl Fn(RequestId) -> bool) -> Self {
        if self.len() <= count {
            return self.clone();
        }
        let mut pins: Vec<_> = self.epochs.iter().map(|(&request, &epoch)| (request, epoch)).collect();
        pins.sort_by_cached_key(|&(request, epoch)| (is_live(request), epoch));
        Self { epochs: pins.into_iter().rev().take(count).collect(), floor: self.floor }
    }
}

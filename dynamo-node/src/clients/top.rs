//! A bounded table that keeps its heaviest keys: Space-Saving (Metwally et al.), with eviction in batches and
//! weights that decay. The counts of evicted keys move to a catch-all key, so sums stay exact.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use super::window::{Moment, Sum, Window};

/// At this size, the lighter half is evicted.
pub(super) const TRACKED_MAX: usize = 256;

pub(super) trait Key: Ord + Clone {
    /// The key that takes its counts. There are few of them.
    fn catch_all(&self) -> Self;
}

#[derive(Debug)]
pub(super) struct Top<K, T> {
    tracked: BTreeMap<K, (u64, Window<T>)>,
    evicted: BTreeMap<K, Window<T>>,
    /// The highest weight evicted. A new key starts there, since it may be that one.
    initial_weight: u64,
    slot: u64,
}

impl<K, T> Default for Top<K, T> {
    fn default() -> Self {
        Self { tracked: BTreeMap::new(), evicted: BTreeMap::new(), initial_weight: 0, slot: 0 }
    }
}

impl<K: Key, T: Sum> Top<K, T> {
    pub(super) fn add(&mut self, key: &K, value: &T, weight: u64, now: Moment) {
        self.decay(now.slot());
        if !self.tracked.contains_key(key) {
            if self.tracked.len() >= TRACKED_MAX {
                self.evict();
            }
            self.tracked.insert(key.clone(), (self.initial_weight, Window::default()));
        }
        if let Some((sum, window)) = self.tracked.get_mut(key) {
            *sum += weight;
            window.add(value, now);
        }
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (&K, &Window<T>)> {
        self.tracked.iter().map(|(key, (_, window))| (key, window)).chain(&self.evicted)
    }

    /// Halves all weights with each slot.
    fn decay(&mut self, slot: u64) {
        if slot > self.slot {
            let halvings = (slot - std::mem::replace(&mut self.slot, slot)).min(63);
            self.tracked.values_mut().for_each(|(weight, _)| *weight >>= halvings);
            self.initial_weight >>= halvings;
        }
    }

    fn evict(&mut self) {
        let mut all: Vec<_> = std::mem::take(&mut self.tracked).into_iter().collect();
        all.sort_by_cached_key(|(_, (weight, window))| Reverse((*weight, window.last_ms)));
        for (key, (weight, window)) in all.drain(TRACKED_MAX / 2..) {
            self.initial_weight = self.initial_weight.max(weight);
            self.evicted.entry(key.catch_all()).or_default().absorb(&window);
        }
        self.tracked.extend(all);
    }
}

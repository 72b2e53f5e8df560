//! A bounded table that keeps its heaviest keys: Space-Saving (Metwally et al.), with eviction in batches and
//! weights that decay. The counts of evicted keys move to their group, and those of evicted groups to a catch-all
//! key, so sums stay exact.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use super::window::{Moment, Sum, Window};

/// At this size, including groups, the lighter keys are evicted.
pub(super) const TRACKED_MAX: usize = 256;

const GROUPS_MAX: usize = 32;

type Weighted<K, T> = BTreeMap<K, (u64, Window<T>)>;

pub(super) trait Key: Ord + Clone {
    /// The key shared by related entries, which may be heavy in aggregate.
    fn group(&self) -> Self;

    /// The key that absorbs this group's counts on eviction. There are only a few such keys.
    fn catch_all(&self) -> Self;
}

#[derive(Debug)]
pub(super) struct Top<K, T> {
    tracked: Weighted<K, T>,
    groups: Weighted<K, T>,
    evicted: BTreeMap<K, Window<T>>,
    /// The highest weight evicted. A new key starts with it, since it may be an evicted key returning.
    initial_weight: u64,
    slot: u64,
}

impl<K, T> Default for Top<K, T> {
    fn default() -> Self {
        Self {
            tracked: BTreeMap::new(),
            groups: BTreeMap::new(),
            evicted: BTreeMap::new(),
            initial_weight: 0,
            slot: 0,
        }
    }
}

impl<K: Key, T: Sum> Top<K, T> {
    pub(super) fn add(&mut self, key: &K, value: &T, weight: u64, now: Moment) {
        self.decay(now.slot());
        if !self.tracked.contains_key(key) {
            if self.tracked.len() + self.groups.len() >= TRACKED_MAX {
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
        self.tracked.iter().chain(&self.groups).map(|(key, (_, window))| (key, window)).chain(&self.evicted)
    }

    /// Halves all weights with each slot.
    fn decay(&mut self, slot: u64) {
        if slot > self.slot {
            let halvings = (slot - std::mem::replace(&mut self.slot, slot)).min(63);
            self.tracked
                .values_mut()
                .chain(self.groups.values_mut())
                .for_each(|(weight, _)| *weight >>= halvings);
            self.initial_weight >>= halvings;
        }
    }

    fn evict(&mut self) {
        for (key, (weight, window)) in take_lightest(&mut self.tracked, TRACKED_MAX / 2) {
            self.initial_weight = self.initial_weight.max(weight);
            let (sum, group) = self.groups.entry(key.group()).or_default();
            *sum += weight;
            group.absorb(&window);
        }
        for (key, (_, window)) in take_lightest(&mut self.groups, GROUPS_MAX) {
            self.evicted.entry(key.catch_all()).or_default().absorb(&window);
        }
    }
}

/// Removes all but the `keep` heaviest entries.
fn take_lightest<K: Ord, T>(table: &mut Weighted<K, T>, keep: usize) -> Vec<(K, (u64, Window<T>))> {
    let mut all = Vec::from_iter(std::mem::take(table));
    all.sort_by_cached_key(|(_, (weight, window))| Reverse((*weight, window.last_ms)));
    table.extend(all.drain(..keep.min(all.len())));
    all
}

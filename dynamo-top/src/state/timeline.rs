//! Past versions of a value, in bounded memory. Older versions are thinned first.

use std::collections::VecDeque;
use std::marker::PhantomData;

use dynamo_types::wire;
use serde::Serialize;
use serde::de::DeserializeOwned;

/// The memory budget, in bytes.
const BYTES_MAX: usize = 512 * 1024;

/// The encoded versions of a value, by time.
#[derive(Debug, Clone)]
pub struct Timeline<T> {
    entries: VecDeque<(u64, Box<[u8]>)>,
    value: PhantomData<T>,
}

impl<T> Default for Timeline<T> {
    fn default() -> Self {
        Self { entries: VecDeque::new(), value: PhantomData }
    }
}

impl<T: Serialize + DeserializeOwned> Timeline<T> {
    /// Records a version at a Unix time, unless it equals the previous one.
    pub fn record(&mut self, at_ms: u64, value: &T) {
        let packed = wire::encode(value);
        if self.entries.back().is_some_and(|(_, last)| **last == *packed) {
            return;
        }
        self.entries.push_back((at_ms, Box::from(&*packed)));
        while self.bytes() > BYTES_MAX && self.entries.len() > 2 {
            self.thin();
        }
    }

    /// The version in effect at a Unix time; `None` before the first.
    pub fn at(&self, at_ms: u64) -> Option<T> {
        self.dated(at_ms).map(|(_, value)| value)
    }

    /// Like [`Self::at`], with the time at which the version was recorded.
    pub fn dated(&self, at_ms: u64) -> Option<(u64, T)> {
        let position = self.entries.partition_point(|(entry_ms, _)| *entry_ms <= at_ms).checked_sub(1)?;
        let (entry_ms, packed) = self.entries.get(position)?;
        Some((*entry_ms, wire::decode("timeline entry", packed).ok()?))
    }

    /// All versions that are kept.
    pub fn newest_first(&self) -> impl Iterator<Item = T> {
        self.entries.iter().rev().filter_map(|(_, packed)| wire::decode("timeline entry", packed).ok())
    }

    /// Evicts the version that leaves the smallest gap relative to its age.
    fn thin(&mut self) {
        let at_ms = |position: usize| self.entries.get(position).map_or(0, |(entry_ms, _)| *entry_ms);
        let newest_ms = at_ms(self.entries.len().saturating_sub(1));
        let gap = |position: &usize| {
            let before_ms = at_ms(position - 1);
            let after_ms = at_ms(position + 1);
            after_ms.saturating_sub(before_ms) * 1_000 / newest_ms.saturating_sub(before_ms).max(1)
        };
        if let Some(position) = (1..self.entries.len().saturating_sub(1)).min_by_key(gap) {
            self.entries.remove(position);
        }
    }

    fn bytes(&self) -> usize {
        self.entries.iter().map(|(_, packed)| packed.len()).sum()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn returns_the_version_in_effect() {
        let mut timeline = Timeline::default();
        [(100, 7_u32), (200, 7), (300, 8)].iter().for_each(|(at_ms, value)| timeline.record(*at_ms, value));
        assert_eq!(
            [99, 100, 299, 300, 900].map(|at_ms| timeline.at(at_ms)),
            [None, Some(7), Some(7), Some(8), Some(8)]
        );
        assert_eq!(timeline.entries.len(), 2, "only what is news is kept");
    }

    #[test]
    fn thins_old_versions_to_fit_the_budget() {
        let mut timeline = Timeline::default();
        let value = |at_ms: u64| (at_ms, vec![0_u8; 10_000]);
        (0..1_000).for_each(|at_ms| timeline.record(at_ms, &value(at_ms)));
        assert!(timeline.bytes() <= BYTES_MAX);
        let gap_ms = |at_ms: u64| timeline.at(at_ms).map(|(entry_ms, _)| at_ms - entry_ms);
        assert_eq!([gap_ms(999), gap_ms(990)], [Some(0); 2]);
        assert!(gap_ms(500).is_some_and(|gap_ms| gap_ms < 100), "{:?}", gap_ms(500));
    }
}

//! Earlier values of one thing, in bounded memory. Older moments are kept more sparsely.

use std::collections::VecDeque;
use std::marker::PhantomData;

use serde::Serialize;
use serde::de::DeserializeOwned;
use shared::wire;

/// The most room that it takes, in bytes.
const BYTES_MAX: usize = 512 * 1024;

/// What one thing was, packed.
#[derive(Debug, Clone)]
pub struct Past<T> {
    told: VecDeque<(u64, Box<[u8]>)>,
    what: PhantomData<T>,
}

impl<T> Default for Past<T> {
    fn default() -> Self {
        Self { told: VecDeque::new(), what: PhantomData }
    }
}

impl<T: Serialize + DeserializeOwned> Past<T> {
    /// Keeps what was told at a moment, milliseconds since 1970, if it is news.
    pub fn tell(&mut self, at_ms: u64, what: &T) {
        let packed = wire::encode(what);
        if self.told.back().is_some_and(|(_, last)| **last == *packed) {
            return;
        }
        self.told.push_back((at_ms, Box::from(&*packed)));
        while self.bytes() > BYTES_MAX && self.told.len() > 2 {
            self.thin();
        }
    }

    /// What was last told by a moment, milliseconds since 1970; `None`: nothing is known of then.
    pub fn at(&self, at_ms: u64) -> Option<T> {
        let place = self.told.partition_point(|(told_ms, _)| *told_ms <= at_ms).checked_sub(1)?;
        let (_, packed) = self.told.get(place)?;
        wire::decode("what was told", packed).ok()
    }

    /// Lets go the moment whose loss leaves the smallest gap, beside how long ago that is.
    fn thin(&mut self) {
        let at_ms = |place: usize| self.told.get(place).map_or(0, |(told_ms, _)| *told_ms);
        let newest_ms = at_ms(self.told.len().saturating_sub(1));
        let gap = |place: &usize| {
            let (before_ms, behind_ms) = (at_ms(place - 1), at_ms(place + 1));
            behind_ms.saturating_sub(before_ms) * 1_000 / newest_ms.saturating_sub(before_ms).max(1)
        };
        if let Some(place) = (1..self.told.len().saturating_sub(1)).min_by_key(gap) {
            self.told.remove(place);
        }
    }

    fn bytes(&self) -> usize {
        self.told.iter().map(|(_, packed)| packed.len()).sum()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_moment_knows_what_was_told_before_it() {
        let mut past = Past::default();
        [(100, 7_u32), (200, 7), (300, 8)].iter().for_each(|(at_ms, what)| past.tell(*at_ms, what));
        assert_eq!(
            [99, 100, 299, 300, 900].map(|at_ms| past.at(at_ms)),
            [None, Some(7), Some(7), Some(8), Some(8)]
        );
        assert_eq!(past.told.len(), 2, "only what is news is kept");
    }

    #[test]
    fn its_room_is_bounded_and_what_is_young_is_known_best() {
        let mut past = Past::default();
        let what = |at_ms: u64| (at_ms, vec![0_u8; 10_000]);
        (0..1_000).for_each(|at_ms| past.tell(at_ms, &what(at_ms)));
        assert!(past.bytes() <= BYTES_MAX);
        let gap_ms = |at_ms: u64| past.at(at_ms).map(|(told_ms, _)| at_ms - told_ms);
        assert_eq!([gap_ms(999), gap_ms(990)], [Some(0); 2]);
        assert!(gap_ms(500).is_some_and(|gap_ms| gap_ms < 100), "{:?}", gap_ms(500));
    }
}

//! Derives the causal past of each write, and which writes may have disappeared, from the clients' history.

use crate::history::{History, WriteId, WriteOutcome};
use crate::set::Set;

/// The causal pasts of all writes. The sets identify a write by its index among the writes to its key.
#[derive(Debug)]
pub(super) struct Pasts {
    nth: Vec<usize>,
    of_place: Vec<Vec<WriteId>>,
    past: Vec<Set>,
}

impl Pasts {
    pub(super) fn of(history: &History) -> Self {
        let mut of_place = vec![Vec::new(); history.places.len()];
        let mut nth = Vec::with_capacity(history.writes.len());
        let mut past: Vec<Set> = Vec::with_capacity(history.writes.len());
        for (number, wrote) in history.writes.iter().enumerate() {
            let siblings: &mut Vec<WriteId> = of_place.get_mut(wrote.place).expect("a place of the history");
            nth.push(siblings.len());
            siblings.push(WriteId(number));
            let mut seen = Set::default();
            for parent in &wrote.seen {
                seen.insert(nth.get(parent.0).copied().expect("a write is seen after it was begun"));
                seen.unite(past.get(parent.0).expect("a write is seen after it was begun"));
            }
            past.push(seen);
        }
        Self { nth, of_place, past }
    }

    /// The index of a write among the writes to its key.
    pub(super) fn nth(&self, write: WriteId) -> usize {
        self.nth.get(write.0).copied().expect("a write of the history")
    }

    /// The inverse of [`Self::nth`].
    pub(super) fn at(&self, place: usize, nth: usize) -> Option<WriteId> {
        self.of_place.get(place)?.get(nth).copied()
    }

    /// The writes that this one transitively supersedes, excluding itself.
    pub(super) fn before(&self, write: WriteId) -> &Set {
        self.past.get(write.0).expect("a write of the history")
    }

    /// These writes with their pasts.
    pub(super) fn covered_by(&self, writes: &[WriteId]) -> Set {
        let mut covered = self.overcome_by(writes);
        writes.iter().for_each(|&write| covered.insert(self.nth(write)));
        covered
    }

    /// The writes that any of these supersedes.
    pub(super) fn overcome_by(&self, writes: &[WriteId]) -> Set {
        let mut overcome = Set::default();
        writes.iter().for_each(|&write| overcome.unite(self.before(write)));
        overcome
    }
}

/// Tracks the writes that reads may omit: deletions, expired values and their causal pasts (rule P9). A
/// client cannot tell whether they were purged.
#[derive(Debug)]
pub(super) struct Gone {
    /// Each key's upcoming deletions and expiries with their times, earliest last.
    ahead: Vec<Vec<(u64, WriteId)>>,
    gone: Vec<Set>,
}

impl Gone {
    pub(super) fn of(history: &History) -> Self {
        let mut ahead = vec![Vec::new(); history.places.len()];
        for (number, wrote) in history.writes.iter().enumerate() {
            let hides_us = wrote.hides_us.into_iter().chain(wrote.purged_us).min();
            let ends_us = if wrote.deletes { Some(wrote.at_us) } else { hides_us };
            if let (Some(ends_us), Some(of_place)) = (ends_us, ahead.get_mut(wrote.place))
                && wrote.told != WriteOutcome::Refused
            {
                of_place.push((ends_us, WriteId(number)));
            }
        }
        for of_place in &mut ahead {
            of_place.sort_by_key(|&(ends_us, _)| std::cmp::Reverse(ends_us));
        }
        let gone = vec![Set::default(); ahead.len()];
        Self { ahead, gone }
    }

    /// The writes to a key that may have disappeared by `at_us`. Calls must be in time order.
    pub(super) fn by(&mut self, at_us: u64, place: usize, pasts: &Pasts) -> &Set {
        let ahead = self.ahead.get_mut(place).expect("a place of the history");
        let gone = self.gone.get_mut(place).expect("a place of the history");
        while let Some((_, write)) = ahead.pop_if(|(ends_us, _)| *ends_us <= at_us) {
            gone.insert(pasts.nth(write));
            gone.unite(pasts.before(write));
        }
        gone
    }
}

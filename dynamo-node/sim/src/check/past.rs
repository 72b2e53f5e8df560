//! Derives the causal past of each write, and which writes may have disappeared, from the clients' history.

use crate::history::{History, WriteId, WriteOutcome};
use crate::set::Set;

/// The causal pasts of all writes. The sets identify a write by its index among the writes to its key.
#[derive(Debug)]
pub(super) struct CausalPasts {
    nth: Vec<usize>,
    by_key: Vec<Vec<WriteId>>,
    past: Vec<Set>,
}

impl CausalPasts {
    pub(super) fn of(history: &History) -> Self {
        let mut by_key = vec![Vec::new(); history.test_keys.len()];
        let mut nth = Vec::with_capacity(history.writes.len());
        let mut past: Vec<Set> = Vec::with_capacity(history.writes.len());
        for (number, write_entry) in history.writes.iter().enumerate() {
            let siblings: &mut Vec<WriteId> =
                by_key.get_mut(write_entry.test_key).expect("a place of the history");
            nth.push(siblings.len());
            siblings.push(WriteId(number));
            let mut seen = Set::default();
            for parent in &write_entry.seen {
                seen.insert(nth.get(parent.0).copied().expect("a write is seen after it was begun"));
                seen.union_with(past.get(parent.0).expect("a write is seen after it was begun"));
            }
            past.push(seen);
        }
        Self { nth, by_key, past }
    }

    /// The index of a write among the writes to its key.
    pub(super) fn nth(&self, write: WriteId) -> usize {
        self.nth.get(write.0).copied().expect("a write of the history")
    }

    /// The inverse of [`Self::nth`].
    pub(super) fn at(&self, test_key: usize, nth: usize) -> Option<WriteId> {
        self.by_key.get(test_key)?.get(nth).copied()
    }

    /// The writes that this one transitively supersedes, excluding itself.
    pub(super) fn before(&self, write: WriteId) -> &Set {
        self.past.get(write.0).expect("a write of the history")
    }

    /// These writes with their pasts.
    pub(super) fn covered_by(&self, writes: &[WriteId]) -> Set {
        let mut covered = self.superseded_by(writes);
        writes.iter().for_each(|&write| covered.insert(self.nth(write)));
        covered
    }

    /// The writes that any of these supersedes.
    pub(super) fn superseded_by(&self, writes: &[WriteId]) -> Set {
        let mut superseded = Set::default();
        writes.iter().for_each(|&write| superseded.union_with(self.before(write)));
        superseded
    }
}

/// Tracks the writes that reads may omit: deletions, expired values and their causal pasts (rule P9). A
/// client cannot tell whether they were purged.
#[derive(Debug)]
pub(super) struct Removals {
    /// Each key's upcoming deletions and expiries with their times, earliest last.
    ahead: Vec<Vec<(u64, WriteId)>>,
    gone: Vec<Set>,
}

impl Removals {
    pub(super) fn of(history: &History) -> Self {
        let mut ahead = vec![Vec::new(); history.test_keys.len()];
        for (number, write_entry) in history.writes.iter().enumerate() {
            let expires_us = write_entry.expires_us.into_iter().chain(write_entry.purged_us).min();
            let ends_us = if write_entry.deletes { Some(write_entry.at_us) } else { expires_us };
            if let (Some(ends_us), Some(by_key)) = (ends_us, ahead.get_mut(write_entry.test_key))
                && write_entry.outcome != WriteOutcome::Refused
            {
                by_key.push((ends_us, WriteId(number)));
            }
        }
        for by_key in &mut ahead {
            by_key.sort_by_key(|&(ends_us, _)| std::cmp::Reverse(ends_us));
        }
        let gone = vec![Set::default(); ahead.len()];
        Self { ahead, gone }
    }

    /// The writes to a key that may have disappeared by `at_us`. Calls must be in time order.
    pub(super) fn by(&mut self, at_us: u64, test_key: usize, pasts: &CausalPasts) -> &Set {
        let ahead = self.ahead.get_mut(test_key).expect("a place of the history");
        let gone = self.gone.get_mut(test_key).expect("a place of the history");
        while let Some((_, write)) = ahead.pop_if(|(ends_us, _)| *ends_us <= at_us) {
            gone.insert(pasts.nth(write));
            gone.union_with(pasts.before(write));
        }
        gone
    }
}

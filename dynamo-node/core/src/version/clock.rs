//! The vector clock: which writes of a key have been seen.
//!
//! As in the paper, each entry has the time of its last write. That is used for pruning, never for causality.

use serde::{Deserialize, Serialize};

use super::{Actor, Dot};
use crate::collections::small::SmallMap;
use crate::time::Timestamp;

/// No request waits longer.
pub(crate) const WAIT_MAX_MS: u64 = 60_000;

/// The causal order of two clocks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Order {
    /// The left has seen less.
    Before,
    /// The left has seen more.
    After,
    /// Both have seen the same.
    Equal,
    /// Each has seen something that the other has not.
    Concurrent,
}

/// A list of (actor, counter) pairs (Dynamo §4.4). An entry (x, n) covers all of x's writes to the key up to
/// n.
///
/// Strictly this is a version vector, since it counts updates of one key and not events of a process. The
/// name follows the paper.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize)]
pub struct VectorClock(SmallMap<Actor, Entry, 2>);

/// An actor's highest counter, and the time of that write. A dot has only one time, so entries order by their
/// counters.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize)]
struct Entry {
    counter: u64,
    at: Timestamp,
}

impl VectorClock {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// How many actors have an entry.
    pub fn len(&self) -> usize {
        self.0.len()
    }

    /// The entries, ordered by actor.
    pub fn iter(&self) -> impl Iterator<Item = Dot> + '_ {
        self.0.iter().map(|(&actor, entry)| Dot { actor, counter: entry.counter })
    }

    /// The entries with the time of their last write, ordered by actor.
    pub fn entries(&self) -> impl Iterator<Item = (Dot, Timestamp)> + '_ {
        self.0.iter().map(|(&actor, entry)| (Dot { actor, counter: entry.counter }, entry.at))
    }

    /// The highest counter seen from an actor, or 0.
    pub fn get(&self, actor: Actor) -> u64 {
        self.0.get(&actor).map_or(0, |entry| entry.counter)
    }

    /// Like [`Self::insert`], but a late write keeps the time of the one that overtook it (rule P22). A time that is further
    /// ahead than any request can wait came from a wrong clock.
    pub(crate) fn advance(&mut self, dot: Dot, at: Timestamp) {
        let last = self.0.get(&dot.actor).map_or_default(|entry| entry.at);
        let is_plausible = last.0 <= at.0.saturating_add(WAIT_MAX_MS);
        self.insert(dot, if is_plausible { at.max(last) } else { at });
    }

    /// Whether a write has been seen.
    pub fn contains(&self, dot: Dot) -> bool {
        dot.counter <= self.get(dot.actor)
    }

    /// Marks a write, and with it all earlier ones of its actor, as seen.
    pub fn insert(&mut self, dot: Dot, at: Timestamp) {
        let known = self.0.get(&dot.actor).copied().unwrap_or_default();
        self.0.insert(dot.actor, Entry { counter: dot.counter, at }.max(known));
    }

    /// Removes an actor's entry. This can create a false sibling, unless no older record can still arrive
    /// (rule P6).
    pub fn forget(&mut self, actor: Actor) {
        self.0.remove(&actor);
    }

    /// Takes the least upper bound of the two clocks.
    pub fn merge(&mut self, other: &Self) {
        for (dot, at) in other.entries() {
            self.insert(dot, at);
        }
    }

    /// Whether this clock covers every write that `other` does.
    pub fn descends(&self, other: &Self) -> bool {
        other.iter().all(|dot| self.contains(dot))
    }

    pub fn compare(&self, other: &Self) -> Order {
        match (self.descends(other), other.descends(self)) {
            (true, true) => Order::Equal,
            (true, false) => Order::After,
            (false, true) => Order::Before,
            (false, false) => Order::Concurrent,
        }
    }
}

/// Builds a clock whose entry times are zero.
impl FromIterator<Dot> for VectorClock {
    fn from_iter<I: IntoIterator<Item = Dot>>(dots: I) -> Self {
        let mut clock = Self::default();
        dots.into_iter().for_each(|dot| clock.insert(dot, Timestamp::default()));
        clock
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn clock(entries: &[(u64, u64)]) -> VectorClock {
        entries.iter().map(|&(actor, counter)| Dot { actor: Actor(actor), counter }).collect()
    }

    #[test]
    fn clocks_are_ordered_by_what_they_have_seen() {
        for (left, right, order) in [
            (clock(&[]), clock(&[]), Order::Equal),
            (clock(&[(1, 1)]), clock(&[]), Order::After),
            (clock(&[(1, 1)]), clock(&[(1, 2)]), Order::Before),
            (clock(&[(1, 2), (2, 1)]), clock(&[(1, 2)]), Order::After),
            (clock(&[(1, 2)]), clock(&[(2, 1)]), Order::Concurrent),
            (clock(&[(1, 2), (2, 1)]), clock(&[(1, 1), (2, 2)]), Order::Concurrent),
        ] {
            assert_eq!(left.compare(&right), order, "{left:?} {right:?}");
        }
    }

    #[test]
    fn an_entry_claims_all_earlier_dots_of_its_actor() {
        let seen = clock(&[(1, 3)]);
        assert!(seen.contains(Dot { actor: Actor(1), counter: 2 }));
        assert!(!seen.contains(Dot { actor: Actor(1), counter: 4 }));
        assert!(!seen.contains(Dot { actor: Actor(2), counter: 1 }));
    }
}

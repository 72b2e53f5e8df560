//! The vector clock: which writes of a key have been seen.
//!
//! As in the paper, each entry has the time of its last write. That is used for pruning, never for causality.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::{Actor, Dot};
use crate::time::Timestamp;

/// How two clocks stand to each other.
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

/// Dynamo §4.4: a list of (actor, counter) pairs. An entry (x, n) claims all dots of x up to n for that key.
///
/// Strictly this is a version vector, since it counts updates of one key and not events of a process; the paper's word
/// is kept.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize)]
pub struct VectorClock(BTreeMap<Actor, Entry>);

/// How many writes of one actor have been seen, and when the last of them was made. A dot names one write, and so one time:
/// the greater of two entries is the one with more writes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize)]
struct Entry {
    counter: u64,
    at: Timestamp,
}

impl VectorClock {
    /// Whether nothing has been seen.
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

    /// How many writes of an actor have been seen.
    pub fn get(&self, actor: Actor) -> u64 {
        self.0.get(&actor).map_or(0, |entry| entry.counter)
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

    /// Forgets an actor: from now on nothing of it has been seen. Only where nothing older can arrive any more (rule P6), or
    /// where that is worth a false sibling.
    pub fn forget(&mut self, actor: Actor) {
        self.0.remove(&actor);
    }

    /// Sees everything that the other has seen: the least upper bound.
    pub fn merge(&mut self, other: &Self) {
        for (dot, at) in other.entries() {
            self.insert(dot, at);
        }
    }

    /// Whether everything that the other has seen has been seen here.
    pub fn descends(&self, other: &Self) -> bool {
        other.iter().all(|dot| self.contains(dot))
    }

    /// How this clock stands to another.
    pub fn compare(&self, other: &Self) -> Order {
        match (self.descends(other), other.descends(self)) {
            (true, true) => Order::Equal,
            (true, false) => Order::After,
            (false, true) => Order::Before,
            (false, false) => Order::Concurrent,
        }
    }
}

/// Out of writes whose time does not matter.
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

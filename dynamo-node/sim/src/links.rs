//! Simulates the transport's connections.
//!
//! A connection and its messages are lost when either machine stops or it times out. It is re-established
//! once both run and can reach each other.

use std::collections::BTreeMap;

use crate::rng::Rng;

/// The indexes of two machines, in ascending order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Pair {
    pub low: usize,
    pub high: usize,
}

impl Pair {
    /// The pair of two different machines.
    pub fn of(one: usize, other: usize) -> Self {
        Self { low: one.min(other), high: one.max(other) }
    }

    /// All pairs in a cluster of this size.
    pub fn all(machines: usize) -> impl Iterator<Item = Self> {
        (0..machines).flat_map(move |low| (low + 1..machines).map(move |high| Self { low, high }))
    }
}

/// The incarnations at both ends of a connection, in the order of its pair.
pub type Lives = (u64, u64);

#[derive(Debug, Clone, Copy, Default)]
struct Link {
    standing: Option<Lives>,
    rising: bool,
    falling: bool,
}

/// A pending change to a connection, with its delay in microseconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Turn {
    Rise(u64),
    Fall(u64),
}

#[derive(Debug, Default)]
pub struct Links(BTreeMap<Pair, Link>);

impl Links {
    /// The incarnations that are connected, if any.
    pub fn standing(&self, pair: Pair) -> Option<Lives> {
        self.0.get(&pair).and_then(|link| link.standing)
    }

    /// Starts the change that a connection needs, unless it is already pending. `possible` has the
    /// incarnations that could connect now, if any.
    pub fn turn(&mut self, pair: Pair, possible: Option<Lives>, rng: &mut Rng) -> Option<Turn> {
        let link = self.0.entry(pair).or_default();
        match possible {
            Some(lives) if link.standing != Some(lives) && !link.rising => {
                link.rising = true;
                Some(Turn::Rise(rng.between(5_000, 150_000)))
            }
            None if link.standing.is_some() && !link.falling => {
                link.falling = true;
                // The peer either closed the connection, or the idle timeout has to detect the loss.
                let soon = rng.chance(500);
                Some(Turn::Fall(if soon {
                    rng.between(100, 20_000)
                } else {
                    rng.between(300_000, 2_000_000)
                }))
            }
            _ => None,
        }
    }

    /// Completes a dial. Returns `None` if nothing changed, and otherwise the replaced connection, if any.
    pub fn rise(&mut self, pair: Pair, possible: Option<Lives>) -> Option<Option<Lives>> {
        let link = self.0.entry(pair).or_default();
        link.rising = false;
        let replaced = link.standing;
        if possible.is_none() || replaced == possible {
            return None;
        }
        link.standing = possible;
        Some(replaced)
    }

    /// Closes a connection that is still broken, and returns its incarnations.
    pub fn fall(&mut self, pair: Pair, possible: Option<Lives>) -> Option<Lives> {
        let link = self.0.entry(pair).or_default();
        link.falling = false;
        if possible.is_some() { None } else { link.standing.take() }
    }
}

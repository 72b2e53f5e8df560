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
pub type Incarnations = (u64, u64);

#[derive(Debug, Clone, Copy, Default)]
struct Link {
    established: Option<Incarnations>,
    is_connecting: bool,
    is_disconnecting: bool,
}

/// A pending change to a connection, with its delay in microseconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LinkChange {
    Connect(u64),
    Disconnect(u64),
}

#[derive(Debug, Default)]
pub struct Links(BTreeMap<Pair, Link>);

impl Links {
    /// The incarnations that are connected, if any.
    pub fn established(&self, pair: Pair) -> Option<Incarnations> {
        self.0.get(&pair).and_then(|link| link.established)
    }

    /// Starts the change that a connection needs, unless it is already pending. `possible` has the
    /// incarnations that could connect now, if any.
    pub fn next_change(
        &mut self,
        pair: Pair,
        possible: Option<Incarnations>,
        rng: &mut Rng,
    ) -> Option<LinkChange> {
        let link = self.0.entry(pair).or_default();
        match possible {
            Some(incarnations) if link.established != Some(incarnations) && !link.is_connecting => {
                link.is_connecting = true;
                Some(LinkChange::Connect(rng.between(5_000, 150_000)))
            }
            None if link.established.is_some() && !link.is_disconnecting => {
                link.is_disconnecting = true;
                // The peer either closed the connection, or the idle timeout has to detect the loss.
                let soon = rng.chance(500);
                Some(LinkChange::Disconnect(if soon {
                    rng.between(100, 20_000)
                } else {
                    rng.between(300_000, 2_000_000)
                }))
            }
            _ => None,
        }
    }

    /// Notes that the caller schedules a link's disconnection, so that no earlier one is drawn.
    pub(crate) fn expect_disconnect(&mut self, pair: Pair) {
        self.0.entry(pair).or_default().is_disconnecting = true;
    }

    /// Completes a dial. Returns `None` if nothing changed, and otherwise the replaced connection, if any.
    pub fn connect(&mut self, pair: Pair, possible: Option<Incarnations>) -> Option<Option<Incarnations>> {
        let link = self.0.entry(pair).or_default();
        link.is_connecting = false;
        let replaced = link.established;
        if possible.is_none() || replaced == possible {
            return None;
        }
        link.established = possible;
        Some(replaced)
    }

    /// Closes a connection that is still broken, and returns its incarnations.
    pub fn disconnect(&mut self, pair: Pair, possible: Option<Incarnations>) -> Option<Incarnations> {
        let link = self.0.entry(pair).or_default();
        link.is_disconnecting = false;
        if possible.is_some() { None } else { link.established.take() }
    }
}

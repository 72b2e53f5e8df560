//! A dot identifies one write: an actor and a counter.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::Actor;

/// Identifies one write forever (invariant C1).
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Dot {
    pub actor: Actor,
    /// The actor's sequence number, starting at 1.
    pub counter: u64,
}

impl fmt::Debug for Dot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "({:?}, {})", self.actor, self.counter)
    }
}

//! An actor: the identity of a writer in a vector clock (rule P1).
//!
//! It is random, belongs to one partition in one incarnation of a node, and is replaced whenever the
//! partition may have lost a write. It is never reloaded from disk, so a wiped, restored or truncated store
//! cannot reuse a dot (`riak_kv` #679).

use std::fmt;

use serde::{Deserialize, Serialize};
use shared::id::NodeId;

use super::Dot;

/// One per node, start and partition: 16 bits that tell its node, and 48 random ones.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Actor(pub u64);

/// Only the actors in one key's clock have to differ, and those of two nodes mostly do by their tags.
const RANDOM_BITS: u32 = 48;

impl Actor {
    /// Creates every version that consensus decides. One is enough, since those form a chain (rule P17).
    pub const CONSENSUS: Self = Self(0xca5);

    /// A new actor of a node.
    pub fn of(node: NodeId, random: u64) -> Self {
        Self(Self::tag_of(node) << RANDOM_BITS | random >> (u64::BITS - RANDOM_BITS))
    }

    /// The bits with which all actors of a node begin.
    pub fn tag_of(node: NodeId) -> u64 {
        (node.0 ^ node.0 >> 16 ^ node.0 >> 32 ^ node.0 >> 48) & 0xffff
    }

    /// The bits that tell its node.
    pub fn tag(self) -> u64 {
        self.0 >> RANDOM_BITS
    }
}

impl fmt::Display for Actor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}

impl fmt::Debug for Actor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "a{:08x}", self.0 >> 32)
    }
}

/// An actor and how far it has counted: the minter of one partition, held by its lane.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Minter {
    /// Who mints.
    pub actor: Actor,
    /// The last count it gave; one counter for all keys of the partition.
    pub minted: u64,
}

impl Minter {
    /// An actor that has not minted.
    pub fn new(actor: Actor) -> Self {
        Self { actor, minted: 0 }
    }

    /// The next dot. If more of this actor was `seen` than it has minted, its past was lost, and `fresh` replaces it.
    pub(crate) fn next(&mut self, seen: u64, fresh: Actor) -> Dot {
        if seen > self.minted {
            *self = Self::new(fresh);
        }
        self.minted += 1;
        Dot { actor: self.actor, counter: self.minted }
    }
}

//! An actor: the identity of a writer in a vector clock (rule P1).
//!
//! It is random, belongs to one partition in one incarnation of a node, and is replaced whenever the
//! partition may have lost a write. It is never reloaded from disk, so a wiped, restored or truncated store
//! cannot reuse a dot (`riak_kv` #679).

use std::fmt;

use dynamo_types::id::NodeId;
use serde::{Deserialize, Serialize};

use super::Dot;

/// Unique per node, incarnation and partition: a 16-bit node tag and 48 random bits.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Actor(pub u64);

/// This is enough because only the actors in one key's clock must differ, and different nodes usually have
/// different tags.
const RANDOM_BITS: u32 = 48;

impl Actor {
    /// Creates every version that consensus decides. One is enough, since those form a chain (rule P17).
    pub const CONSENSUS: Self = Self(0xca5);

    /// A new actor of a node.
    pub fn of(node: NodeId, random: u64) -> Self {
        Self(Self::tag_of(node) << RANDOM_BITS | random >> (u64::BITS - RANDOM_BITS))
    }

    /// The prefix of all of a node's actors.
    pub fn tag_of(node: NodeId) -> u64 {
        (node.0 ^ node.0 >> 16 ^ node.0 >> 32 ^ node.0 >> 48) & 0xffff
    }

    /// The bits that identify the actor's node.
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

/// Generates the dots of one partition. It is owned by the partition's store shard.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Minter {
    pub actor: Actor,
    /// The last counter issued, shared by all keys of the partition.
    pub minted: u64,
}

impl Minter {
    pub fn new(actor: Actor) -> Self {
        Self { actor, minted: 0 }
    }

    /// The next dot. If the counter `seen` is ahead of this actor's, it has lost writes, and `fresh` replaces
    /// it.
    pub(crate) fn next(&mut self, seen: u64, fresh: Actor) -> Dot {
        if seen > self.minted {
            *self = Self::new(fresh);
        }
        self.minted += 1;
        Dot { actor: self.actor, counter: self.minted }
    }
}

//! Ids of store operations and of requests between nodes. An id encodes the shard that waits for it.

use std::fmt;

use dynamo_types::token::Token;
use serde::{Deserialize, Serialize};

/// How many shards a node has: from 1 to 8, since the smallest ring has eight partitions.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ShardCount(u8);

impl ShardCount {
    pub const ONE: Self = Self(1);

    const MAX: u8 = 8;

    /// Clamps `wanted` to the valid range.
    pub fn up_to(wanted: usize) -> Self {
        Self(u8::try_from(wanted).unwrap_or(Self::MAX).clamp(1, Self::MAX))
    }

    pub fn get(self) -> usize {
        self.0.into()
    }

    pub fn ids(self) -> impl Iterator<Item = ShardId> {
        (0..self.0).map(ShardId)
    }

    /// The shard of a token, by its eighth of the ring: a partition is never split.
    pub fn of(self, token: Token) -> ShardId {
        ShardId(token.eighth() % self.0)
    }

    /// The shard that issued an id, if this node has that shard.
    fn issuer_of(self, name: u64) -> Option<ShardId> {
        let issuer = u8::try_from(name % ISSUERS).ok()?.checked_sub(1)?;
        (issuer < self.0).then_some(ShardId(issuer))
    }
}

impl Default for ShardCount {
    fn default() -> Self {
        Self::ONE
    }
}

/// One shard of a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct ShardId(u8);

impl ShardId {
    /// The zero-based index.
    pub fn index(self) -> usize {
        self.0.into()
    }
}

/// An id is `count * ISSUERS + issuer`. The issuer is 0 for the node, 1 to 8 for a shard, and 9 to 16 for a
/// shard on behalf of the node.
const ISSUERS: u64 = 32;

/// Identifies a store operation until it completes. Unique within an incarnation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Ticket(pub u64);

impl Ticket {
    /// The sequence number within its issuer.
    pub(crate) fn number(self) -> u64 {
        self.0 / ISSUERS
    }

    /// Whether any shard waits for it.
    pub(crate) fn belongs_to_shard(self) -> bool {
        self.shard(ShardCount(ShardCount::MAX)).is_some()
    }

    /// The shard that waits for this ticket, or `None` if the node does.
    pub fn shard(self, shards: ShardCount) -> Option<ShardId> {
        shards.issuer_of(self.0)
    }
}

/// Identifies a request between nodes. It includes the incarnation, so that a response to an earlier one
/// never counts (rule P2).
///
/// The boot number would not be enough, because it restarts after a wipe.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct OpId {
    /// A random id, drawn at each start of the node.
    pub incarnation: u64,
    pub sequence: u64,
}

impl OpId {
    /// For an id of this node, the shard that runs the operation. `None` if it runs outside the shards.
    pub fn shard(self, shards: ShardCount) -> Option<ShardId> {
        shards.issuer_of(self.sequence)
    }

    /// Whether it runs outside the shards of whichever node issued it, so that no request waits for it.
    pub(crate) fn is_background(self) -> bool {
        self.issuer() == 0
    }

    /// The shard or module that issued this id.
    pub(crate) fn issuer(self) -> u64 {
        self.sequence % ISSUERS
    }

    /// The sequence number within its issuer.
    pub(crate) fn number(self) -> u64 {
        self.sequence / ISSUERS
    }
}

impl fmt::Debug for OpId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "op{:04x}.{}", self.incarnation >> 48, self.sequence)
    }
}

/// The runtime's id for a client, status or admin request that awaits its reply.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct CallId(pub u64);

/// Generates operation ids and tickets.
#[derive(Debug, Clone)]
pub struct Ids {
    incarnation: u64,
    operations: u64,
    tickets: u64,
}

impl Ids {
    /// The node's generator for an incarnation.
    pub fn new(incarnation: u64) -> Self {
        Self { incarnation, operations: 0, tickets: 0 }
    }

    /// A shard's generator.
    pub(crate) fn for_shard(incarnation: u64, shard: ShardId) -> Self {
        let issuer = u64::from(shard.0) + 1;
        Self { incarnation, operations: issuer, tickets: issuer }
    }

    pub fn incarnation(&self) -> u64 {
        self.incarnation
    }

    pub fn operation(&mut self) -> OpId {
        self.operations += ISSUERS;
        OpId { incarnation: self.incarnation, sequence: self.operations }
    }

    pub fn ticket(&mut self) -> Ticket {
        self.tickets += ISSUERS;
        Ticket(self.tickets)
    }

    /// Issues a ticket in a shard whose completions go to the node.
    pub(crate) fn ticket_for_node(&mut self) -> Ticket {
        Ticket(self.ticket().0 + u64::from(ShardCount::MAX))
    }
}

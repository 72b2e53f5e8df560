//! Ids of store operations and of requests between nodes. An id encodes the shard that waits for it.

use std::fmt;

use serde::{Deserialize, Serialize};
use shared::token::Token;

/// How many shards a node has: from 1 to 8, since the smallest ring has eight partitions.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ShardCount(u8);

impl ShardCount {
    /// Everything runs in one.
    pub const ONE: Self = Self(1);

    const MAX: u8 = 8;

    /// As many as are wanted, as far as there can be.
    pub fn up_to(wanted: usize) -> Self {
        Self(u8::try_from(wanted).unwrap_or(Self::MAX).clamp(1, Self::MAX))
    }

    /// How many.
    pub fn get(self) -> usize {
        self.0.into()
    }

    /// All of them.
    pub fn ids(self) -> impl Iterator<Item = ShardId> {
        (0..self.0).map(ShardId)
    }

    /// The shard of a token, by its eighth of the ring: a partition is never split.
    pub fn of(self, token: Token) -> ShardId {
        ShardId(token.eighth() % self.0)
    }

    /// The shard that gave out a name, if this node has it.
    fn giver_of(self, name: u64) -> Option<ShardId> {
        let giver = u8::try_from(name % GIVERS).ok()?.checked_sub(1)?;
        (giver < self.0).then_some(ShardId(giver))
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
    /// Its place among them, from zero.
    pub fn index(self) -> usize {
        self.0.into()
    }
}

/// A name is a count times this, plus who gave it out: 0 for the node, 1 to 8 for a shard, 9 to 16 for a shard on behalf of the node.
const GIVERS: u64 = 32;

/// Names one operation of the store until its completions have come. Never reused within a start.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Ticket(pub u64);

impl Ticket {
    /// The how-manieth of its giver it is.
    pub(crate) fn number(self) -> u64 {
        self.0 / GIVERS
    }

    /// Whether any shard waits for it.
    pub(crate) fn is_of_shard(self) -> bool {
        self.shard(ShardCount(ShardCount::MAX)).is_some()
    }

    /// The shard that waits for it; `None`: the node does.
    pub fn shard(self, shards: ShardCount) -> Option<ShardId> {
        shards.giver_of(self.0)
    }
}

/// One operation of one coordinator, named so that an answer to an earlier incarnation of that node is not counted (rule P2).
///
/// `life` is 64 random bits drawn at each start. The boot number would not do: a wiped disk starts counting again.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct OpId {
    /// Which start of which node.
    pub life: u64,
    /// Which of its operations.
    pub sequence: u64,
}

impl OpId {
    /// The shard that runs it, if it is one of this node's; `None`: another module does.
    pub fn shard(self, shards: ShardCount) -> Option<ShardId> {
        shards.giver_of(self.sequence)
    }

    /// Which shard or module numbered it.
    pub(crate) fn giver(self) -> u64 {
        self.sequence % GIVERS
    }

    /// The how-manieth of its giver it is.
    pub(crate) fn number(self) -> u64 {
        self.sequence / GIVERS
    }
}

impl fmt::Debug for OpId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "op{:04x}.{}", self.life >> 48, self.sequence)
    }
}

/// A call of a client, an onlooker or an administrator that waits for its reply; the runtime's name for it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct CallId(pub u64);

/// Hands out names.
#[derive(Debug, Clone)]
pub struct Ids {
    life: u64,
    operations: u64,
    tickets: u64,
}

impl Ids {
    /// Names for a start with these 64 random bits.
    pub fn new(life: u64) -> Self {
        Self { life, operations: 0, tickets: 0 }
    }

    /// The same for a shard.
    pub(crate) fn of_shard(life: u64, shard: ShardId) -> Self {
        let giver = u64::from(shard.0) + 1;
        Self { life, operations: giver, tickets: giver }
    }

    /// The bits of this start.
    pub fn life(&self) -> u64 {
        self.life
    }

    /// A new operation.
    pub fn operation(&mut self) -> OpId {
        self.operations += GIVERS;
        OpId { life: self.life, sequence: self.operations }
    }

    /// A new ticket.
    pub fn ticket(&mut self) -> Ticket {
        self.tickets += GIVERS;
        Ticket(self.tickets)
    }

    /// A shard's new ticket for work that the node waits for.
    pub(crate) fn ticket_for_node(&mut self) -> Ticket {
        Ticket(self.ticket().0 + u64::from(ShardCount::MAX))
    }
}

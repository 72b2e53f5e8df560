//! Completion: what the store tells of an operation that was submitted.

use dynamo_core::ids::{ShardCount, ShardId};
use dynamo_core::input::Input;
use dynamo_core::store::TokenRange;
use dynamo_core::store::{Outcome, StoreFailure, Ticket};
use shared::level::Durability;

/// What became of an operation; told from the store's own threads.
#[derive(Debug, Clone, PartialEq)]
pub enum Completion {
    /// Reads see it.
    Applied(Ticket, Outcome),
    /// It has reached this durability. Comes after `Applied`, in the order in which a lane applied.
    Synced(Ticket, Durability),
    /// It was not done, and changed nothing.
    Failed(Ticket, StoreFailure),
    /// Objects with tokens in this arc were lost with a damaged block. Comes before anything that is read without them.
    Lost(TokenRange),
    /// The store is of no more use: whatever has not completed never will, and the process has to leave with exit code 5.
    /// Told once.
    Poisoned(String),
}

impl Completion {
    /// The shard that waits for it; `None`: it is for the node.
    pub(crate) fn shard(&self, shards: ShardCount) -> Option<ShardId> {
        match self {
            Self::Applied(ticket, _) | Self::Synced(ticket, _) => ticket.shard(shards),
            Self::Failed(..) | Self::Lost(_) | Self::Poisoned(_) => None,
        }
    }

    /// Whether it is not worth a waking: nothing new was minted that others wait for, and its sync is told soon.
    pub(crate) fn can_wait_for_sync(&self) -> bool {
        matches!(self, Self::Applied(_, Outcome::Lane(effected)) if effected.minted.is_none())
    }

    /// As the core is told it, or why the store is of no more use.
    pub(crate) fn into_input(self) -> Result<Input, String> {
        match self {
            Self::Applied(ticket, outcome) => Ok(Input::Applied(ticket, outcome)),
            Self::Synced(ticket, durability) => Ok(Input::Synced(ticket, durability)),
            Self::Failed(ticket, failure) => Ok(Input::Failed(ticket, failure)),
            Self::Lost(arc) => Ok(Input::Lost(arc)),
            Self::Poisoned(reason) => Err(reason),
        }
    }
}

/// Whom completions are told, as many at once as there are. Must not block and must not call back into the store's
/// [`close`](super::Store::close).
pub type Complete = Box<dyn Fn(Vec<Completion>) + Send + Sync>;

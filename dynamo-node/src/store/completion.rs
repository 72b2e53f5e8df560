//! Completions: the results of submitted operations.

use dynamo_core::ids::{ShardCount, ShardId};
use dynamo_core::interface::input::Input;
use dynamo_core::store::TokenRange;
use dynamo_core::store::{Outcome, StoreFailure, Ticket};
use dynamo_types::level::Durability;

/// The result of an operation, delivered on one of the store's threads.
#[derive(Debug, Clone, PartialEq)]
pub enum Completion {
    /// The operation is visible to reads.
    Applied(Ticket, Outcome),
    /// The operation has reached this durability. Follows `Applied`, in the order of its partition.
    Synced(Ticket, Durability),
    /// The operation failed and changed nothing.
    Failed(Ticket, StoreFailure),
    /// A corrupt block lost objects in this range. Delivered before any read that misses them.
    Lost(TokenRange),
    /// The store has failed. Pending operations never complete, and the process must exit with status 5.
    /// Delivered once.
    Poisoned(String),
}

impl Completion {
    /// The coordinator shard that awaits this, or `None` for the node itself.
    pub(crate) fn shard(&self, shards: ShardCount) -> Option<ShardId> {
        match self {
            Self::Applied(ticket, _) | Self::Synced(ticket, _) => ticket.shard(shards),
            Self::Failed(..) | Self::Lost(_) | Self::Poisoned(_) => None,
        }
    }

    /// Whether delivery can wait for the `Synced` that follows, because no new version has to be replicated.
    pub(crate) fn can_wait_for_sync(&self) -> bool {
        matches!(self, Self::Applied(_, Outcome::Row(write_result)) if write_result.minted.is_none())
    }

    /// Converts this to an input of the core, or returns why the store has failed.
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

/// Receives completions in batches. Must not block or call [`close`](super::Store::close).
pub type Complete = Box<dyn Fn(Vec<Completion>) + Send + Sync>;

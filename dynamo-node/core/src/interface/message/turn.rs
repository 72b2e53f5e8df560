//! The messages by which coordinators take turns (rule P19).

use dynamo_types::id::RequestId;
use dynamo_types::token::Token;
use serde::{Deserialize, Serialize};

use crate::record::row::Row;

/// A step in handing a partition from one coordinator to the next.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Turn {
    /// Requests the right to coordinate a partition's writes. Answered by [`Turn::Grant`].
    Claim {
        /// A token of the partition.
        token: Token,
        /// Exceeds all that the sender has seen. Of concurrent claims, the lowest goes first.
        ticket: u64,
    },
    /// The sender has finished its writes, and will claim the partition before it starts another.
    Grant {
        /// As in the claim.
        token: Token,
        /// As in the claim.
        ticket: u64,
    },
    /// A put has gone on at another coordinator, so the receiver should not await its second round.
    Completed { row: Row, put: RequestId },
}

impl Turn {
    /// Determines its partition and shard.
    pub(crate) fn token(&self) -> Token {
        match self {
            Self::Claim { token, .. } | Self::Grant { token, .. } => *token,
            Self::Completed { row, .. } => row.token(),
        }
    }
}

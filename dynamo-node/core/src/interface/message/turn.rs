//! The messages by which a partition changes its coordinator (rule P19).

use dynamo_types::id::{NodeId, RequestId};
use dynamo_types::token::Token;
use dynamo_types::wire::protocol::MessageSince;
use serde::{Deserialize, Serialize};

use crate::ids::OpId;
use crate::record::row::Row;

/// Orders the coordinators of a partition. Their node ids break ties.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Epoch {
    /// Rises with every restart in the cluster, because promises are kept only in memory.
    pub era: u32,
    /// Rises with every takeover.
    pub number: u64,
}

/// A step in a change of coordinator. Any token of the partition identifies it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Turn {
    /// Asks an earlier coordinator to finish its writes. Answered by [`Turn::Release`].
    Recall {
        token: Token,
        /// The number of the sender's epoch. Of concurrent coordinators, the lowest goes first.
        number: u64,
    },
    /// The sender has finished its writes, and will take the partition over again before it starts another.
    Release {
        token: Token,
        /// As in the recall.
        number: u64,
    },
    /// A put has gone on at another coordinator, so the receiver should not await its second round.
    Completed { row: Row, put: RequestId },
    /// Asks an owner to promise an epoch. Answered by [`Turn::Promise`].
    Prepare {
        #[serde(with = "MessageSince::<8>")]
        token: Token,
        epoch: Epoch,
    },
    /// The highest epoch that the sender has promised, which is a refusal if it belongs to another node.
    Promise {
        #[serde(with = "MessageSince::<8>")]
        token: Token,
        number: u64,
        coordinator: NodeId,
        /// The nodes that may still be writing under lower epochs.
        predecessors: Vec<NodeId>,
    },
}

impl Turn {
    /// Determines its partition and shard.
    pub(crate) fn token(&self) -> Token {
        match self {
            Self::Recall { token, .. }
            | Self::Release { token, .. }
            | Self::Prepare { token, .. }
            | Self::Promise { token, .. } => *token,
            Self::Completed { row, .. } => row.token(),
        }
    }
}

/// A replica's rejection of a read, write or vote for its epoch.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fenced {
    pub op: OpId,
    /// The token of the key.
    pub token: Token,
    /// The number and coordinator of the epoch that has replaced it. `None`: only its era has ended, because the replica
    /// has restarted.
    pub successor: Option<(u64, NodeId)>,
}

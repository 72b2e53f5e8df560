//! The inputs of the per-request state machines.

use dynamo_types::id::NodeId;
use dynamo_types::level::Durability;
use dynamo_types::wire::rpc::Response;

use super::update::Waiter;
use crate::ids::OpId;
use crate::interface::message::{Body, Fenced, Held, KnownVersion, ReadValidity, ScanBatch, VoteReply};
use crate::store::{Outcome, StoreFailure};
use crate::version::Stamp;

/// An input to an operation.
#[derive(Debug)]
pub(super) enum Event {
    Applied(Outcome),
    Synced(Durability),
    StoreFailed(StoreFailure),
    /// A request joins the queue of its key.
    Submitted(Box<Waiter>),
    Voted {
        from: NodeId,
        reply: Box<VoteReply>,
    },
    Stored {
        from: NodeId,
        fallback_for: Option<NodeId>,
        durability: Durability,
        outranked_by: Option<Stamp>,
        is_replaced: bool,
    },
    Version {
        from: NodeId,
        known: KnownVersion,
    },
    NotStored {
        from: NodeId,
        reason: String,
    },
    ReadReply {
        from: NodeId,
        held: Held,
        validity: ReadValidity,
        purge_epoch: u64,
        has_refused_writes: bool,
    },
    Scanned {
        from: NodeId,
        result: Result<Box<ScanBatch>, String>,
    },
    Forwarded {
        from: NodeId,
        response: Box<Response>,
    },
    /// The replica rejected the record's purge epoch. The record must be reread and resent.
    Outdated {
        from: NodeId,
        raised: u64,
    },
    /// The replica has a different placement version. The request must be retried.
    WrongPlacement {
        from: NodeId,
    },
    /// The replica rejected the operation's epoch (rule P19). Unless another has replaced that, the others may accept it.
    Fenced {
        from: NodeId,
        is_replaced: bool,
        /// The number and coordinator of the epoch that the replica has promised.
        successor: Option<(u64, NodeId)>,
    },
    /// The node has just stopped responding to this shard.
    Silent {
        node: NodeId,
    },
    Unreachable {
        node: NodeId,
    },
    /// A connection to the node has opened. What was sent to it without one has been dropped.
    Connected {
        node: NodeId,
    },
    /// The node has missed its failover timeout. It may still respond.
    Unresponsive {
        node: NodeId,
    },
    /// The cluster metadata has changed.
    MetadataChanged,
    /// This node's copy of the row is corrupt.
    Corrupt,
    Timer,
}

impl Event {
    /// The event in a peer's response, and its operation.
    pub(super) fn of(from: NodeId, body: Body) -> Option<(OpId, Self)> {
        Some(match body {
            Body::Stored { op, fallback_for, durability, outranked_by, is_replaced, .. } => {
                (op, Self::Stored { from, fallback_for, durability, outranked_by, is_replaced })
            }
            Body::NotStored { op, reason } => (op, Self::NotStored { from, reason }),
            Body::Version((op, known)) => (op, Self::Version { from, known }),
            Body::WrongPlacement { op } => (op, Self::WrongPlacement { from }),
            Body::Outdated { op, raised } => (op, Self::Outdated { from, raised }),
            Body::Fenced(Fenced { op, successor, .. }) => {
                (op, Self::Fenced { from, is_replaced: successor.is_some(), successor })
            }
            Body::ReadReply { op, held, validity, purge_epoch, has_refused_writes, .. } => {
                (op, Self::ReadReply { from, held, validity, purge_epoch, has_refused_writes })
            }
            Body::Scanned((op, result)) => (op, Self::Scanned { from, result }),
            Body::Forwarded { op, response } => (op, Self::Forwarded { from, response }),
            Body::Voted(reply) => (reply.op, Self::Voted { from, reply }),
            _ => return None,
        })
    }
}

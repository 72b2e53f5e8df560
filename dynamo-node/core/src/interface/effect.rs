//! The core's outputs: actions for the daemon or the simulator to perform.

use std::net::SocketAddr;

use dynamo_types::id::NodeId;
use dynamo_types::wire::admin::{AdminResult, Done};
use dynamo_types::wire::control::QueryResult;
use dynamo_types::wire::rpc::Response;
use dynamo_types::wire::status::Liveness;

use crate::ids::CallId;
use crate::interface::measure::Measure;
use crate::interface::message::Envelope;
use crate::store::{StoreOp, Ticket};

/// An action for the runtime. Effects must be started in the order in which they were pushed.
#[derive(Debug, Clone, PartialEq)]
pub enum Effect {
    /// Registers an address for a node, which the cluster metadata may not have yet.
    SetAddress(NodeId, SocketAddr),
    /// Sends a message if the peer is connected. It may be dropped.
    Send(Envelope),
    /// Submits a store operation.
    Store(Ticket, StoreOp),
    /// Responds to a call.
    Reply(CallId, Reply),
    /// Emits an event for the log.
    Publish(Notice),
    /// Records a metric event.
    Measure(Measure),
}

/// The response to a call.
#[derive(Debug, Clone, PartialEq)]
pub enum Reply {
    Client(Response),
    /// A status response. The runtime fills in the fields that only the store knows.
    Query(QueryResult),
    Command(AdminResult),
}

/// An event for the log.
#[derive(Debug, Clone, PartialEq)]
pub enum Notice {
    /// This node has adopted a metadata version.
    Adopted { version: u64 },
    /// A peer's metadata was rejected: it has an unrelated lineage, or different contents at the same
    /// version.
    Forked { node: NodeId },
    /// What became of a command whose outcome was reported as unknown.
    Outcome { call: CallId, outcome: FinalOutcome },
    /// Describes, for the audit log, what became of a change whose proposer could not finish it.
    Settled(String),
    /// Describes an undecided change that blocks all others, until the next [`Notice::Adopted`].
    Blocked(String),
    /// This member has started or stopped serving clients.
    Service { before: Service, service: Service },
    /// This node's departure has reached another stage.
    Departure(Departure),
    /// The failure detector has changed a peer's status.
    Liveness { node: NodeId, liveness: Liveness },
    /// Every partition has caught up, so this node's "not found" counts towards quorums.
    CaughtUp,
    /// This node lost data in these partitions, and had no intact replica to rebuild them from, or it took them over from
    /// owners that were all lost, or it dropped a corrupt record. Published before the node state stops recording the loss.
    Unrecovered(Vec<dynamo_types::token::PartitionId>),
    /// All hints for a node were delivered.
    HandoffDone { node: NodeId },
    /// This node has been removed from the cluster.
    Left,
    /// This node's join was cancelled, and it is waiting again.
    Dismissed,
    /// This node has started or stopped draining.
    Draining { is_draining: bool },
    /// A problem that an operator should know about.
    Warning(String),
    /// A bug was detected. Its impact is limited to what the message describes.
    Bug(String),
}

/// Whether a member serves clients.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Service {
    #[default]
    Serving,
    /// After a start or a long pause, it asks its peers whether it is still a member.
    Checking,
    /// It reaches a node that has removed it, but whose metadata has diverged from its own.
    Suspended,
    /// Its metadata is too old for this release. It only gossips and votes.
    AwaitingUpgrade,
}

impl Service {
    /// Whether the others may have declared this node lost.
    pub(crate) fn is_membership_in_doubt(self) -> bool {
        matches!(self, Self::Checking | Self::Suspended)
    }
}

/// How far a leaver or a cancelled joiner has got in sending its clients away. It serves those that stay.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Departure {
    /// It stays a member, or still holds partitions.
    #[default]
    Staying,
    /// It fails its readiness check, so that load balancers send it no new connections.
    Draining,
    /// It closes each connection between two requests.
    Closing,
    /// It may be released.
    Drained,
}

/// The outcome of a command, once it can no longer change.
#[derive(Debug, Clone, PartialEq)]
pub enum FinalOutcome {
    Applied(Done),
    Discarded,
    /// The node missed the deciding version, so a later change may have undone the command.
    NotInEffect,
}

impl Notice {
    pub(crate) fn violated(invariant: &str) -> Self {
        Self::Bug(format!("violated the invariant that {invariant}"))
    }
}

/// The effects of handling an input, in order.
#[derive(Debug, Default)]
pub struct Effects(Vec<Effect>);

impl Effects {
    pub fn push(&mut self, effect: Effect) {
        self.0.push(effect);
    }

    pub fn drain(&mut self) -> impl Iterator<Item = Effect> + '_ {
        self.0.drain(..)
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn as_slice(&self) -> &[Effect] {
        &self.0
    }

    pub(crate) fn as_mut_slice(&mut self) -> &mut [Effect] {
        &mut self.0
    }
}

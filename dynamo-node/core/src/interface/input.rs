//! The core's inputs: every event that a node handles.

use dynamo_types::id::{BucketId, NodeId};
use dynamo_types::key::Key;
use dynamo_types::level::Durability;
use dynamo_types::token::Token;
use dynamo_types::wire::control::{Command, Query};
use dynamo_types::wire::plan::Author;
use dynamo_types::wire::rpc::{Request, Verb};
use dynamo_types::wire::trace::Traced;

use crate::ids::{CallId, ShardCount, ShardId};
use crate::interface::load::Load;
use crate::interface::message::{Backlog, Body, Envelope, Replicate, ReplicateEncoded};
use crate::store::{Outcome, StoreFailure, Ticket, TokenRange};

/// How a request is admitted under overload, which depends on what its client does when it is refused or delayed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Intake {
    /// The client backs off and retries, so it is refused early.
    Limited,
    /// A gateway's client does not retry, so it waits out a short overload.
    Single,
    /// One of several requests on a gateway's connection. That client slows down, so it waits as long as it can.
    Pipelined,
    /// Part of a batch. Only its bytes and `operations_max` limit it.
    Bulk,
    /// It was admitted before, but the local store refused it. Another owner coordinates.
    Relayed,
}

/// An event for the node to handle.
#[derive(Debug, Clone, PartialEq)]
pub enum Input {
    /// A client request with [`Intake::Limited`].
    Client(CallId, Request),
    /// A request from any kind of client.
    Request(CallId, Request, Intake),
    /// A status request.
    Query(CallId, Query),
    /// An admin request, with the author from its certificate.
    Command(CallId, Author, Command),
    /// A message from a peer.
    Peer(Envelope),
    /// A store operation was applied. It is visible to reads, and may be replicated.
    Applied(Ticket, Outcome),
    /// A store operation has reached this durability, and may be acknowledged.
    Synced(Ticket, Durability),
    /// A store operation failed, and changed nothing.
    Failed(Ticket, StoreFailure),
    /// Table corruption has destroyed unknown records in this token range. Delivered before any read that
    /// lacks them.
    Lost(TokenRange),
    /// A peer has connected.
    Connected(NodeId),
    /// A peer has disconnected. Messages in flight may have been lost.
    Disconnected(NodeId),
    /// A link's base round-trip time in microseconds, without queueing. A link counts as near until this is
    /// reported.
    RoundTrip(NodeId, u64),
    /// The send queue to a peer has changed. It counts as empty until this is reported.
    Backlog(NodeId, Backlog),
    /// A periodic report of local storage usage.
    Load(Load),
    /// A timer has fired.
    Tick,
}

impl Input {
    /// The shard that handles this input, or `None` if the node does.
    pub fn shard(&self, shards: ShardCount) -> Option<ShardId> {
        match self {
            Self::Client(_, request) | Self::Request(_, request, _) => {
                Some(shard_of_request(request, shards))
            }
            Self::Peer(envelope) => shard_of_body(&envelope.body, shards),
            Self::Applied(ticket, _) | Self::Synced(ticket, _) => ticket.shard(shards),
            _ => None,
        }
    }
}

/// The shard that coordinates a request. Requests without a key go to the first.
pub fn shard_of_request(request: &Request, shards: ShardCount) -> ShardId {
    match &request.verb {
        _ if shards == ShardCount::ONE => ShardId::default(),
        Verb::Scan(scan) => shards.of(scan.first),
        Verb::Records(scan) | Verb::Digests(scan) => shards.of(scan.first),
        verb => key_of(verb).map_or_else(ShardId::default, |(bucket, key)| shards.of(Token::of(bucket, key))),
    }
}

/// The key of a single-key request.
pub(crate) fn key_of(verb: &Verb) -> Option<(BucketId, &Key)> {
    match verb {
        Verb::Get(get) | Verb::Trace(Traced::Get(get)) => Some((get.bucket, &get.key)),
        Verb::Put(put) | Verb::Trace(Traced::Put(put)) => Some((put.bucket, &put.key)),
        Verb::Update(update) | Verb::TraceUpdate(update) => Some((update.bucket, &update.key)),
        _ => None,
    }
}

/// The shard that handles a message, or `None` if the node does.
pub fn shard_of_body(body: &Body, shards: ShardCount) -> Option<ShardId> {
    match body {
        Body::Replicate(Replicate { row, .. })
        | Body::ReplicateEncoded(ReplicateEncoded { row, .. })
        | Body::Read { row, .. } => Some(shards.of(row.token())),
        Body::AskVote(request) => Some(shards.of(request.row.token())),
        Body::Turn(turn) => Some(shards.of(turn.token())),
        Body::Fenced(fenced) => fenced.op.shard(shards),
        Body::Voted(reply) => reply.op.shard(shards),
        Body::Scan(asked) => Some(shards.of(asked.first)),
        Body::Forward { request, .. } => Some(shard_of_request(request, shards)),
        Body::Stored { op, .. }
        | Body::NotStored { op, .. }
        | Body::Version((op, _))
        | Body::WrongPlacement { op }
        | Body::Outdated { op, .. }
        | Body::ReadReply { op, .. }
        | Body::Scanned((op, _))
        | Body::Forwarded { op, .. } => op.shard(shards),
        _ => None,
    }
}

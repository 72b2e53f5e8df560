//! The core's inputs: every event that a node handles.

use shared::id::{BucketId, NodeId};
use shared::key::Key;
use shared::level::Durability;
use shared::token::Token;
use shared::wire::admin::Admin;
use shared::wire::control::Command;
use shared::wire::look::Look;
use shared::wire::plan::Author;
use shared::wire::rpc::{Request, Verb};
use shared::wire::trace::Traced;

use crate::ids::{CallId, ShardCount, ShardId};
use crate::load::Load;
use crate::message::{Body, Envelope, Replicate, ReplicateEncoded};
use crate::store::TokenRange;
use crate::store::{Outcome, StoreFailure, Ticket};

/// One thing that happened.
#[derive(Debug, Clone, PartialEq)]
pub enum Input {
    /// A client asks.
    Client(CallId, Request),
    /// A client that can ask no other node repeats a put that the store here has refused: another owner is to coordinate it.
    Relay(CallId, Request),
    /// A client asks whom a standing queue does not keep out: one of the first release, which cannot be told to wait, or the gateway
    /// for one who has waited there.
    Unlimited(CallId, Request),
    /// An onlooker asks.
    Look(CallId, Look),
    /// An administrator asks, who is known by the certificate.
    Admin(CallId, Author, Admin),
    /// The same for a request of protocol 3 or later.
    Command(CallId, Author, Command),
    /// Another node says something.
    Peer(Envelope),
    /// The store has done it: reads see it, other replicas may be told.
    Applied(Ticket, Outcome),
    /// It has reached this durability: it counts.
    Synced(Ticket, Durability),
    /// The store has not done it, and has changed nothing.
    Failed(Ticket, StoreFailure),
    /// The store could not read a part of a table, and has lost what lay there, somewhere in this arc: it does not know any more what
    /// it held of it. Comes before anything that the store reads without it.
    Lost(TokenRange),
    /// A link to another node stands.
    Linked(NodeId),
    /// It is lost; what was sent may or may not have arrived.
    Unlinked(NodeId),
    /// A link's base round-trip time in microseconds: the distance, without queueing. A link counts as near until this is told.
    RoundTrip(NodeId, u64),
    /// What the store holds, and what room it has; told now and then.
    Load(Load),
    /// Time has passed.
    Tick,
}

impl Input {
    /// The shard that handles it; `None`: the node does.
    pub fn shard(&self, shards: ShardCount) -> Option<ShardId> {
        match self {
            Self::Client(_, request) | Self::Relay(_, request) | Self::Unlimited(_, request) => {
                Some(shard_of_request(request, shards))
            }
            Self::Peer(envelope) => shard_of_body(&envelope.body, shards),
            Self::Applied(ticket, _) | Self::Synced(ticket, _) => ticket.shard(shards),
            _ => None,
        }
    }
}

/// The shard that coordinates a request: that of its key, and the first where it has none.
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

/// The shard that a message is for; `None`: it is for another module.
pub fn shard_of_body(body: &Body, shards: ShardCount) -> Option<ShardId> {
    match body {
        Body::Replicate(Replicate { row, .. })
        | Body::ReplicateEncoded(ReplicateEncoded { row, .. })
        | Body::Read { row, .. } => Some(shards.of(row.token())),
        Body::AskVote(request) => Some(shards.of(request.row.token())),
        Body::Turn(turn) => Some(shards.of(turn.token())),
        Body::Voted(reply) => reply.op.shard(shards),
        Body::Scan(asked) => Some(shards.of(asked.first)),
        Body::Forward { request, .. } => Some(shard_of_request(request, shards)),
        Body::Stored { op, .. }
        | Body::NotStored { op, .. }
        | Body::Version((op, _))
        | Body::Misplaced { op }
        | Body::Outdated { op, .. }
        | Body::Holding { op, .. }
        | Body::Scanned((op, _))
        | Body::Forwarded { op, .. } => op.shard(shards),
        _ => None,
    }
}

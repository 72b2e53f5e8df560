//! The input queues of the node's task and of each shard.
//!
//! An inbox has three queues, so that new work never delays work in flight. Store completions and connection
//! events are unbounded, since each follows from an earlier action. Peer messages and client requests are
//! bounded, which applies backpressure to their senders.

use std::net::SocketAddr;
use std::sync::Arc;

use dynamo_core::effect::Reply;
use dynamo_core::ids::{ShardCount, ShardId};
use dynamo_core::input::{shard_of_body, shard_of_request};
use dynamo_core::message::Envelope;
use dynamo_transport::{Connection, Responder};
use serde::Serialize;
use shared::id::NodeId;
use shared::wire::control::{AdminRequest, Query};
use shared::wire::look::Look;
use shared::wire::plan::Author;
use shared::wire::protocol::encode_for;
use shared::wire::rpc::Request;
use shared::wire::vitals::CertificateSummary;
use tokio::sync::mpsc::{self, Receiver, Sender, UnboundedReceiver, UnboundedSender};

use crate::audit::Asked;
use crate::clients::Operation;
use crate::completions::Completions;
use crate::store::Completion;

/// The maximum number of events fed to the core before its effects are executed.
pub(crate) const BATCH_MAX: usize = 256;

/// The capacity of the peer message queue, in batches.
const SAID_MAX: usize = 1024;

/// The capacity of the request queue, in batches. The core has its own limit on requests in flight.
const CALLS_MAX: usize = 1024;

/// An event for the node's task.
#[derive(Debug)]
pub(crate) enum NodeEvent {
    /// The store has completions for the node.
    Woken,
    /// An outgoing connection was established.
    Linked { node: NodeId, connection: Connection },
    /// The outgoing connection was lost.
    Unlinked(NodeId),
    /// A peer opened an incoming connection.
    Called(NodeId),
    /// The peer sent its first message on an incoming connection, so that is not just a probe.
    Speaks { node: NodeId, connection: Connection },
    /// A node was discovered at a seed address.
    Found { node: NodeId, address: SocketAddr },
    /// Messages from a peer, whose sender and recipient have been validated.
    Said(Vec<Envelope>),
    /// A status or admin request.
    Asked(Box<(Ask, ReplyTo)>),
    /// The node's certificate was reloaded.
    Renewed(CertificateSummary),
    /// The configuration was reloaded.
    Reconfigured(Box<dynamo_core::config::Config>),
    /// The node is about to stop, and should hand its work to other nodes.
    Drain,
    /// Stop accepting work, finish the requests in flight, and exit.
    Stop,
}

/// An event for a shard's task.
#[derive(Debug)]
pub(crate) enum ShardEvent {
    /// The store has completions for the shard, or the node's turn has changed its deadline.
    Woken,
    /// Validated messages from a peer.
    Said(Vec<Envelope>),
    /// Client requests.
    Asked(Vec<ClientAsk>),
}

/// A client request, with the destination of its response.
#[derive(Debug)]
pub(crate) struct ClientAsk {
    pub(crate) request: Request,
    pub(crate) intake: Intake,
    pub(crate) to: ReplyTo,
}

/// How the core admits a request.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Intake {
    /// Subject to load shedding.
    Limited,
    /// Exempt from load shedding.
    Unlimited,
    /// A put that the local store rejected, to be relayed to another owner.
    Relayed,
}

/// The destination of a response.
#[derive(Debug)]
pub(crate) enum ReplyTo {
    /// A caller over QUIC.
    Link(Responder),
    /// A QUIC read or write, which is accounted to its client.
    Client(Responder, Operation),
    /// The task that collects the responses of a batch.
    Batch(tokio::sync::oneshot::Sender<Reply>, Operation),
    /// A gateway task in this process.
    Gateway(tokio::sync::oneshot::Sender<Reply>),
}

impl ReplyTo {
    pub(crate) fn send(self, reply: Reply) {
        match (self, reply) {
            (Self::Client(responder, operation), Reply::Client(mut response)) => {
                let timing = response.timing.take();
                answer_counted(responder, &response, |bytes| {
                    operation.end_request(&response.result, timing, bytes);
                });
            }
            (Self::Batch(task, operation), Reply::Client(response)) => {
                operation.end_request(&response.result, response.timing, 0);
                _ = task.send(Reply::Client(response));
            }
            (Self::Link(responder) | Self::Client(responder, _), reply) => match reply {
                Reply::Client(response) => answer(responder, &response),
                Reply::Look(result) => answer(responder, &result),
                Reply::Admin(result) => answer(responder, &result),
            },
            (Self::Gateway(task) | Self::Batch(task, _), reply) => drop(task.send(reply)),
        }
    }
}

/// Sends a response, encoded in the requester's protocol version.
pub(crate) fn answer<T: Serialize>(responder: Responder, answer: &T) {
    answer_counted(responder, answer, drop);
}

/// Passes the response's encoded size to `count`, then sends it.
pub(crate) fn answer_counted<T: Serialize>(responder: Responder, answer: &T, count: impl FnOnce(usize)) {
    let encoded = encode_for(responder.protocol(), answer);
    count(encoded.as_deref().map_or(0, <[u8]>::len));
    match encoded {
        Ok(payload) => responder.answer(payload),
        Err(too_old) => responder.refuse(&too_old.to_string()),
    }
}

/// A request for the node's task rather than a shard.
#[derive(Debug)]
pub(crate) enum Ask {
    Look(Look),
    Query(Query),
    /// Already recorded in the audit log.
    Admin(Box<(Author, AdminRequest, Asked)>),
}

/// The sending halves of an inbox's three queues.
#[derive(Debug)]
struct Senders<T> {
    done: UnboundedSender<T>,
    said: Sender<T>,
    calls: Sender<T>,
}

/// Routes events to the inboxes of the node and its shards. Cheap to clone.
#[derive(Debug, Clone)]
pub(crate) struct Dispatcher {
    /// The node's unbounded queue, for completions, connection events and control events.
    pub(crate) done: UnboundedSender<NodeEvent>,
    pub(crate) shards: ShardCount,
    pub(crate) completions: Arc<Completions>,
    of_node: Arc<Senders<NodeEvent>>,
    of_shards: Arc<[Senders<ShardEvent>]>,
}

/// The runtime has exited.
#[derive(Debug)]
pub(crate) struct Closed;

/// The receiving side of the [`Dispatcher`].
#[derive(Debug)]
pub(crate) struct Inboxes {
    pub(crate) node: Inbox,
    pub(crate) shards: Vec<(ShardId, Inbox<ShardEvent>)>,
}

/// The receiving halves of one task's queues.
#[derive(Debug)]
pub(crate) struct Inbox<T = NodeEvent> {
    done: UnboundedReceiver<T>,
    said: Receiver<T>,
    calls: Receiver<T>,
}

pub(crate) fn dispatcher(shards: ShardCount) -> (Dispatcher, Inboxes) {
    let (of_node, node) = queues();
    let (of_shards, inboxes): (Vec<_>, Vec<_>) = shards.ids().map(|_| queues()).unzip();
    let dispatcher = Dispatcher {
        done: of_node.done.clone(),
        shards,
        completions: Arc::new(Completions::new(shards)),
        of_node: Arc::new(of_node),
        of_shards: of_shards.into(),
    };
    (dispatcher, Inboxes { node, shards: shards.ids().zip(inboxes).collect() })
}

fn queues<T>() -> (Senders<T>, Inbox<T>) {
    let (done, done_inbox) = mpsc::unbounded_channel();
    let (said, said_inbox) = mpsc::channel(SAID_MAX);
    let (calls, calls_inbox) = mpsc::channel(CALLS_MAX);
    (Senders { done, said, calls }, Inbox { done: done_inbox, said: said_inbox, calls: calls_inbox })
}

impl Dispatcher {
    /// Delivers store completions without blocking.
    pub(crate) fn complete(&self, told: Vec<Completion>) {
        self.completions.add(told, |shard| match shard {
            Some(shard) => self.wake_shard(shard),
            // If the runtime has exited, nothing is waiting for completions.
            None => drop(self.done.send(NodeEvent::Woken)),
        });
    }

    pub(crate) fn wake_shard(&self, shard: ShardId) {
        if let Some(senders) = self.of_shards.get(shard.index()) {
            _ = senders.done.send(ShardEvent::Woken);
        }
    }

    /// Routes peer messages to their shards or the node, waiting for queue space.
    pub(crate) async fn say(&self, envelopes: Vec<Envelope>) -> Result<(), Closed> {
        for (shard, envelopes) in sorted(envelopes, |envelope| shard_of_body(&envelope.body, self.shards)) {
            match shard.and_then(|shard| self.of_shards.get(shard.index())) {
                Some(senders) => senders.said.send(ShardEvent::Said(envelopes)).await.map_err(|_| Closed)?,
                None => self.of_node.said.send(NodeEvent::Said(envelopes)).await.map_err(|_| Closed)?,
            }
        }
        Ok(())
    }

    /// Routes client requests to their shards, waiting for queue space.
    pub(crate) async fn request(&self, asks: Vec<ClientAsk>) -> Result<(), Closed> {
        for (shard, asks) in sorted(asks, |ask| shard_of_request(&ask.request, self.shards)) {
            let senders = self.of_shards.get(shard.index()).ok_or(Closed)?;
            senders.calls.send(ShardEvent::Asked(asks)).await.map_err(|_| Closed)?;
        }
        Ok(())
    }

    /// Queues a request for the node's task, waiting for queue space.
    pub(crate) async fn ask(&self, ask: Ask, to: ReplyTo) -> Result<(), Closed> {
        self.of_node.calls.send(NodeEvent::Asked(Box::new((ask, to)))).await.map_err(|_| Closed)
    }

    /// Whether all request queues are empty.
    pub(crate) fn has_no_calls(&self) -> bool {
        let mut rooms = self.of_shards.iter().map(|senders| senders.calls.capacity());
        self.of_node.calls.capacity() == CALLS_MAX && rooms.all(|room| room == CALLS_MAX)
    }
}

/// Groups items by key, preserving their order. If all share one key, the vector is reused.
fn sorted<T, K: PartialEq>(mut items: Vec<T>, group_of: impl Fn(&T) -> K) -> Vec<(K, Vec<T>)> {
    let Some(first) = items.first().map(&group_of) else { return Vec::new() };
    let same = items.iter().skip(1).take_while(|item| group_of(item) == first).count();
    let rest = items.split_off(1 + same);
    let mut groups = vec![(first, items)];
    for item in rest {
        let group = group_of(&item);
        match groups.iter_mut().find(|(known, _)| *known == group) {
            Some((_, items)) => items.push(item),
            None => groups.push((group, vec![item])),
        }
    }
    groups
}

impl<T> Inbox<T> {
    /// Waits for the next event. Returns `None` once all senders are dropped.
    pub(crate) async fn first(&mut self) -> Option<T> {
        tokio::select! {
            biased;
            happened = self.done.recv() => happened,
            happened = self.said.recv() => happened,
            happened = self.calls.recv() => happened,
        }
    }

    /// Fills `batch` with ready events, taking from the queues round-robin so that none starves.
    pub(crate) fn rest(&mut self, batch: &mut Vec<T>) {
        while batch.len() < BATCH_MAX {
            let before = batch.len();
            batch.extend(self.done.try_recv().ok());
            batch.extend(self.said.try_recv().ok());
            batch.extend(self.calls.try_recv().ok());
            if batch.len() == before {
                break;
            }
        }
    }
}

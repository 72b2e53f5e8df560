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

/// Most entries of the queues that are told to the core before its effects are performed.
pub(crate) const BATCH_MAX: usize = 256;

/// Batches of envelopes of other nodes that wait for the core.
const SAID_MAX: usize = 1024;

/// Batches of requests that wait for the core. How many may be under way inside it is its own limit.
const CALLS_MAX: usize = 1024;

/// One thing that happened, and where its answer goes.
#[derive(Debug)]
pub(crate) enum NodeEvent {
    /// The store has completions for the node.
    Woken,
    /// A dial has succeeded.
    Linked { node: NodeId, connection: Connection },
    /// That connection is lost.
    Unlinked(NodeId),
    /// A node has connected to this one.
    Called(NodeId),
    /// It has begun to speak on that connection, and so means to keep it.
    Speaks { node: NodeId, connection: Connection },
    /// At the address of a seed that node answers.
    Found { node: NodeId, address: SocketAddr },
    /// Another node says something; it was checked that it says it in its own name, and to this node.
    Said(Vec<Envelope>),
    /// An observer or an administrator asks.
    Asked(Box<(Ask, ReplyTo)>),
    /// The node shows another certificate from now on.
    Renewed(CertificateSummary),
    /// The configuration was reloaded.
    Reconfigured(Box<dynamo_core::config::Config>),
    /// The node is about to stop, and leaves its work to others.
    Drain,
    /// No more is to be taken on: what is under way is finished, then the runtime ends.
    Stop,
}

/// One thing that happened to a shard.
#[derive(Debug)]
pub(crate) enum ShardEvent {
    /// The store has completions for it, or the node has changed when it is due.
    Woken,
    /// As [`NodeEvent::Said`].
    Said(Vec<Envelope>),
    /// Clients ask.
    Asked(Vec<ClientAsk>),
}

/// A request of a client.
#[derive(Debug)]
pub(crate) struct ClientAsk {
    pub(crate) request: Request,
    pub(crate) intake: Intake,
    pub(crate) to: ReplyTo,
}

/// How the core takes a request on.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Intake {
    /// Unless it is overloaded.
    Limited,
    /// However long the queue is.
    Unlimited,
    /// By another owner: it is a put that the store here has refused.
    Relayed,
}

/// Who waits for an answer.
#[derive(Debug)]
pub(crate) enum ReplyTo {
    /// A caller over QUIC.
    Link(Responder),
    /// The same for a read or write, which is accounted to its client.
    Client(Responder, Operation),
    /// The task that joins the answers to a batch.
    Batch(tokio::sync::oneshot::Sender<Reply>, Operation),
    /// A task of this process.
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

/// Answers in the protocol of whoever asked.
pub(crate) fn answer<T: Serialize>(responder: Responder, answer: &T) {
    answer_counted(responder, answer, drop);
}

/// The same, after passing the answer's size to `count`.
pub(crate) fn answer_counted<T: Serialize>(responder: Responder, answer: &T, count: impl FnOnce(usize)) {
    let encoded = encode_for(responder.protocol(), answer);
    count(encoded.as_deref().map_or(0, <[u8]>::len));
    match encoded {
        Ok(payload) => responder.answer(payload),
        Err(too_old) => responder.refuse(&too_old.to_string()),
    }
}

/// What the node itself is asked, by plane.
#[derive(Debug)]
pub(crate) enum Ask {
    Look(Look),
    Query(Query),
    /// It is written down already.
    Admin(Box<(Author, AdminRequest, Asked)>),
}

/// The three queues of an inbox, from outside.
#[derive(Debug)]
struct Senders<T> {
    done: UnboundedSender<T>,
    said: Sender<T>,
    calls: Sender<T>,
}

/// Where things that happened are handed in. Cheap to clone.
#[derive(Debug, Clone)]
pub(crate) struct Dispatcher {
    /// For what answers something that the node has asked for.
    pub(crate) done: UnboundedSender<NodeEvent>,
    pub(crate) shards: ShardCount,
    pub(crate) completions: Arc<Completions>,
    of_node: Arc<Senders<NodeEvent>>,
    of_shards: Arc<[Senders<ShardEvent>]>,
}

/// The runtime has ended.
#[derive(Debug)]
pub(crate) struct Closed;

/// The other side of the [`Dispatcher`].
#[derive(Debug)]
pub(crate) struct Inboxes {
    pub(crate) node: Inbox,
    pub(crate) shards: Vec<(ShardId, Inbox<ShardEvent>)>,
}

/// What waits for one task.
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
    /// The store has done something. Never waits.
    pub(crate) fn complete(&self, told: Vec<Completion>) {
        self.completions.add(told, |shard| match shard {
            Some(shard) => self.wake_shard(shard),
            // The runtime is gone: nobody waits for completions any more.
            None => drop(self.done.send(NodeEvent::Woken)),
        });
    }

    pub(crate) fn wake_shard(&self, shard: ShardId) {
        if let Some(senders) = self.of_shards.get(shard.index()) {
            _ = senders.done.send(ShardEvent::Woken);
        }
    }

    /// Hands in what another node says; waits for room.
    pub(crate) async fn say(&self, envelopes: Vec<Envelope>) -> Result<(), Closed> {
        for (shard, envelopes) in sorted(envelopes, |envelope| shard_of_body(&envelope.body, self.shards)) {
            match shard.and_then(|shard| self.of_shards.get(shard.index())) {
                Some(senders) => senders.said.send(ShardEvent::Said(envelopes)).await.map_err(|_| Closed)?,
                None => self.of_node.said.send(NodeEvent::Said(envelopes)).await.map_err(|_| Closed)?,
            }
        }
        Ok(())
    }

    /// Hands in requests of clients; waits for room.
    pub(crate) async fn request(&self, asks: Vec<ClientAsk>) -> Result<(), Closed> {
        for (shard, asks) in sorted(asks, |ask| shard_of_request(&ask.request, self.shards)) {
            let senders = self.of_shards.get(shard.index()).ok_or(Closed)?;
            senders.calls.send(ShardEvent::Asked(asks)).await.map_err(|_| Closed)?;
        }
        Ok(())
    }

    /// Hands in what the node itself is asked; waits for room.
    pub(crate) async fn ask(&self, ask: Ask, to: ReplyTo) -> Result<(), Closed> {
        self.of_node.calls.send(NodeEvent::Asked(Box::new((ask, to)))).await.map_err(|_| Closed)
    }

    /// Whether no request waits.
    pub(crate) fn has_no_calls(&self) -> bool {
        let mut rooms = self.of_shards.iter().map(|senders| senders.calls.capacity());
        self.of_node.calls.capacity() == CALLS_MAX && rooms.all(|room| room == CALLS_MAX)
    }
}

/// In groups, each in its order. Where all belong to one, nothing is moved.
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
    /// Waits for the first thing that happened. `None` once nobody can hand anything in.
    pub(crate) async fn first(&mut self) -> Option<T> {
        tokio::select! {
            biased;
            happened = self.done.recv() => happened,
            happened = self.said.recv() => happened,
            happened = self.calls.recv() => happened,
        }
    }

    /// Takes what else is there. Each queue has its turn, so that none starves.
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

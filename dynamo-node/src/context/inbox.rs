//! The input queues of the node's task and of each shard.
//!
//! An inbox has three queues, so that new work never delays work in flight. Store completions and connection
//! events are unbounded, since each follows from an earlier action. Peer messages and client requests are
//! bounded, which applies backpressure to their senders.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use dynamo_core::ids::{ShardCount, ShardId};
use dynamo_core::interface::effect::Reply;
use dynamo_core::interface::input::{Intake, shard_of_body, shard_of_request};
use dynamo_core::interface::message::Envelope;
use dynamo_core::time::LONG_PAUSE_MS;
use dynamo_transport::{Connection, Responder};
use dynamo_types::id::NodeId;
use dynamo_types::wire::control::{Command, Query, QueryResult};
use dynamo_types::wire::observed::checkup::StartFailure;
use dynamo_types::wire::observed::vitals::CertificateSummary;
use dynamo_types::wire::plan::Author;
use dynamo_types::wire::protocol::{TooOld, encode_for};
use dynamo_types::wire::rpc::{Answer, Request, Response, Verb};
use serde::Serialize;
use tokio::sync::mpsc::{self, Receiver, Sender, UnboundedReceiver, UnboundedSender};

use super::mask::Mask;
use crate::audit::PendingEntry;
use crate::context::store_results::Completions;
use crate::observe::clients::Operation;
use crate::record_memory::RecordMemory;
use crate::store::Completion;

/// The maximum number of events fed to the core before its effects are executed.
pub(crate) const BATCH_MAX: usize = 256;

/// The capacity of the peer message queue, in batches.
const MESSAGES_MAX: usize = 1024;

/// The capacity of the request queue, in batches. The core has its own limit on requests in flight.
const CALLS_MAX: usize = 1024;

/// An event for the node's task.
#[derive(Debug)]
pub(crate) enum NodeEvent {
    /// The store has completions for the node.
    Woken,
    /// An outgoing connection was established.
    Connected { node: NodeId, connection: Connection },
    /// The outgoing connection was lost.
    Disconnected(NodeId),
    /// A peer opened an incoming connection.
    IncomingOpened(NodeId),
    /// The peer sent its first message on an incoming connection, so that is not just a probe.
    IncomingActive { node: NodeId, connection: Connection },
    /// A node was discovered at a seed address.
    SeedDiscovered { node: NodeId, address: SocketAddr },
    /// A process of another node cannot start.
    PeerCannotStart { node: NodeId, remote: IpAddr, failure: StartFailure },
    /// The advertised host name has a new address.
    Moved(SocketAddr),
    /// Messages from a peer, whose sender and recipient have been validated.
    Messages(Vec<Envelope>),
    /// A status or admin request.
    Request(Box<NodeRequest>),
    /// The node's certificate was reloaded.
    CertificateRenewed(CertificateSummary),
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
    Messages(Vec<Envelope>),
    /// Client requests, and when they arrived.
    Request(Vec<ClientCall>, Instant),
}

/// A client request, with the destination of its response.
#[derive(Debug)]
pub(crate) struct ClientCall {
    pub(crate) request: Request,
    pub(crate) intake: Intake,
    pub(crate) to: ReplyTo,
}

impl ClientCall {
    /// Deducts its time in the inbox from its timeout. A write that waited through a long pause has none left.
    pub(crate) fn deduct(&mut self, waited: Duration) {
        let request = &mut self.request;
        let waited_ms = u32::try_from(waited.as_millis()).unwrap_or(u32::MAX);
        let is_abandoned =
            u64::from(waited_ms) >= LONG_PAUSE_MS && matches!(request.verb, Verb::Put(_) | Verb::Update(_));
        request.shorten_to(request.timeout_ms.saturating_sub(waited_ms));
        if is_abandoned {
            request.timeout_ms = 0;
        }
    }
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
    /// Responds to a data request. The gateway accounts for its own replies.
    pub(crate) fn respond(self, mut response: Response, memory: &RecordMemory) {
        match self {
            Self::Client(responder, operation) => {
                let timing = response.timing.take();
                let encoded = encode_for(responder.protocol(), &response);
                operation.end_request(&response.result, timing, encoded.as_deref().map_or(0, <[u8]>::len));
                send_encoded(responder, encoded.map(|payload| memory.charge_reply(payload)));
            }
            Self::Batch(task, operation) => {
                operation.end_request(&response.result, response.timing, 0);
                if let Ok(Answer::Got(got)) = &mut response.result {
                    let siblings = got.siblings.iter_mut().flat_map(|sibling| &mut sibling.value);
                    for value in siblings.chain(got.ancestors.iter_mut().map(|ancestor| &mut ancestor.value))
                    {
                        value.0 = memory.charge_reply(std::mem::take(&mut value.0));
                    }
                }
                _ = task.send(Reply::Client(response));
            }
            other => other.send(Reply::Client(response)),
        }
    }

    pub(crate) fn send(self, reply: Reply) {
        match (self, reply) {
            (Self::Link(responder) | Self::Client(responder, _), reply) => match reply {
                Reply::Client(response) => send_response(responder, &response),
                Reply::Query(result) => send_response(responder, &result),
                Reply::Command(result) => send_response(responder, &result),
            },
            (Self::Gateway(task) | Self::Batch(task, _), reply) => drop(task.send(reply)),
        }
    }
}

/// Sends a response, encoded in the requester's protocol version.
pub(crate) fn send_response<T: Serialize>(responder: Responder, response: &T) {
    send_response_counted(responder, response, drop);
}

/// Passes the response's encoded size to `count`, then sends it.
pub(crate) fn send_response_counted<T: Serialize>(
    responder: Responder,
    response: &T,
    count: impl FnOnce(usize),
) {
    let encoded = encode_for(responder.protocol(), response);
    count(encoded.as_deref().map_or(0, <[u8]>::len));
    send_encoded(responder, encoded);
}

fn send_encoded(responder: Responder, encoded: Result<Bytes, TooOld>) {
    match encoded {
        Ok(payload) => responder.answer(payload),
        Err(too_old) => responder.refuse(&too_old.to_string()),
    }
}

/// A request for the node's task rather than a shard.
#[derive(Debug)]
pub(crate) enum NodeRequest {
    Query(Query, ReportTo),
    Command(Box<AuditedCommand>, ReplyTo),
}

/// A command whose audit entry is on disk.
#[derive(Debug)]
pub(crate) struct AuditedCommand {
    pub(crate) author: Author,
    pub(crate) command: Command,
    pub(crate) entry: PendingEntry,
}

/// The sender of a query.
#[derive(Debug)]
pub(crate) struct ReportTo {
    pub(crate) responder: Responder,
    /// Set if the sender may not read data.
    pub(crate) mask: Option<Mask>,
}

impl ReportTo {
    pub(crate) fn send(self, result: &QueryResult) {
        let Some(mask) = self.mask else { return send_response(self.responder, result) };
        let mut result = result.clone();
        result.iter_mut().for_each(|report| mask.apply(report));
        send_response(self.responder, &result);
    }
}

/// The sending halves of an inbox's three queues.
#[derive(Debug)]
struct Senders<T> {
    control: UnboundedSender<T>,
    messages: Sender<T>,
    calls: Sender<T>,
}

/// Routes events to the inboxes of the node and its shards. Cheap to clone.
#[derive(Debug, Clone)]
pub(crate) struct Dispatcher {
    /// The node's unbounded queue, for completions, connection events and control events.
    pub(crate) control: UnboundedSender<NodeEvent>,
    pub(crate) shards: ShardCount,
    pub(crate) completions: Arc<Completions>,
    node_senders: Arc<Senders<NodeEvent>>,
    shard_senders: Arc<[Senders<ShardEvent>]>,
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
    control: UnboundedReceiver<T>,
    messages: Receiver<T>,
    calls: Receiver<T>,
}

pub(crate) fn dispatcher(shards: ShardCount) -> (Dispatcher, Inboxes) {
    let (node_senders, node) = queues();
    let (shard_senders, inboxes): (Vec<_>, Vec<_>) = shards.ids().map(|_| queues()).unzip();
    let dispatcher = Dispatcher {
        control: node_senders.control.clone(),
        shards,
        completions: Arc::new(Completions::new(shards)),
        node_senders: Arc::new(node_senders),
        shard_senders: shard_senders.into(),
    };
    (dispatcher, Inboxes { node, shards: shards.ids().zip(inboxes).collect() })
}

fn queues<T>() -> (Senders<T>, Inbox<T>) {
    let (control, control_inbox) = mpsc::unbounded_channel();
    let (messages, messages_inbox) = mpsc::channel(MESSAGES_MAX);
    let (calls, calls_inbox) = mpsc::channel(CALLS_MAX);
    (
        Senders { control, messages, calls },
        Inbox { control: control_inbox, messages: messages_inbox, calls: calls_inbox },
    )
}

impl Dispatcher {
    /// Delivers store completions without blocking.
    pub(crate) fn complete(&self, completions: Vec<Completion>) {
        self.completions.add(completions, |shard| match shard {
            Some(shard) => self.wake_shard(shard),
            // If the runtime has exited, nothing is waiting for completions.
            None => drop(self.control.send(NodeEvent::Woken)),
        });
    }

    pub(crate) fn wake_shard(&self, shard: ShardId) {
        if let Some(senders) = self.shard_senders.get(shard.index()) {
            _ = senders.control.send(ShardEvent::Woken);
        }
    }

    /// Routes peer messages to their shards or the node, waiting for queue space.
    pub(crate) async fn deliver(&self, envelopes: Vec<Envelope>) -> Result<(), Closed> {
        for (shard, envelopes) in group_by(envelopes, |envelope| shard_of_body(&envelope.body, self.shards)) {
            let is_sent = match shard.and_then(|shard| self.shard_senders.get(shard.index())) {
                Some(senders) => senders.messages.send(ShardEvent::Messages(envelopes)).await.is_ok(),
                None => self.node_senders.messages.send(NodeEvent::Messages(envelopes)).await.is_ok(),
            };
            is_sent.then_some(()).ok_or(Closed)?;
        }
        Ok(())
    }

    /// Routes client requests to their shards, waiting for queue space.
    pub(crate) async fn request(&self, requests: Vec<ClientCall>) -> Result<(), Closed> {
        let arrived = Instant::now();
        for (shard, requests) in group_by(requests, |call| shard_of_request(&call.request, self.shards)) {
            let senders = self.shard_senders.get(shard.index()).ok_or(Closed)?;
            senders.calls.send(ShardEvent::Request(requests, arrived)).await.map_err(|_| Closed)?;
        }
        Ok(())
    }

    /// Queues a request for the node's task, waiting for queue space.
    pub(crate) async fn request_node(&self, request: NodeRequest) -> Result<(), Closed> {
        self.node_senders.calls.send(NodeEvent::Request(Box::new(request))).await.map_err(|_| Closed)
    }

    /// Whether all request queues are empty.
    pub(crate) fn has_no_queued_requests(&self) -> bool {
        let mut capacities = self.shard_senders.iter().map(|senders| senders.calls.capacity());
        self.node_senders.calls.capacity() == CALLS_MAX && capacities.all(|free| free == CALLS_MAX)
    }
}

/// Groups items by key, preserving their order. If all share one key, the vector is reused.
fn group_by<T, K: PartialEq>(mut items: Vec<T>, group_of: impl Fn(&T) -> K) -> Vec<(K, Vec<T>)> {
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
    pub(crate) async fn recv(&mut self) -> Option<T> {
        tokio::select! {
            biased;
            event = self.control.recv() => event,
            event = self.messages.recv() => event,
            event = self.calls.recv() => event,
        }
    }

    /// Fills `batch` with ready events, taking from the queues round-robin so that none starves.
    pub(crate) fn drain_ready(&mut self, batch: &mut Vec<T>) {
        while batch.len() < BATCH_MAX {
            let before = batch.len();
            batch.extend(self.control.try_recv().ok());
            batch.extend(self.messages.try_recv().ok());
            batch.extend(self.calls.try_recv().ok());
            if batch.len() == before {
                break;
            }
        }
    }
}

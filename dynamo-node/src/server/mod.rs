//! Accepts QUIC connections and decodes their requests for the runtime, with one task per connection.
//!
//! The transport has already checked that the certificate's role may use the plane. Invalid requests are
//! refused and counted here; the runtime sends the other responses.

mod admin;
mod batch;
mod client;
mod look;
pub(crate) mod peer;
pub(crate) mod rejections;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64, Ordering::Relaxed};
use std::time::Instant;

use dynamo_core::state::Declared;
use dynamo_transport::{Accepted, Connection, Counters, Endpoint, Incoming};
use serde::Serialize;
use serde::de::DeserializeOwned;
use shared::error::Failure;
use shared::id::{Name, NodeId};
use shared::wire::audit::MassDeletion;
use shared::wire::control::{AdminRequest, Received, Report};
use shared::wire::plan::Author;
use shared::wire::protocol::decode_from;
use shared::wire::rpc::Request;
use shared::wire::{NotAMessage, Plane, Protocol};
use tokio::sync::watch;

use crate::audit::{Auditor, Caller, Refusal};
use crate::clients::{Clients, ErrorKey, Meter, Operation};
use crate::inbox::{Ask, ClientAsk, Dispatcher, Intake, ReplyTo, answer};
use crate::info::NodeInfo;
use crate::lifecycle::Lifecycle;
use crate::usage::UsageService;

/// The state shared by all connections.
#[derive(Debug)]
pub(crate) struct ServerContext {
    pub(crate) node: NodeId,
    pub(crate) name: Name,
    pub(crate) dispatcher: Dispatcher,
    /// The current cluster metadata version, or 0 if the node has none.
    pub(crate) state_version: AtomicU64,
    /// The current cluster metadata, for the gateway.
    pub(crate) declared: watch::Sender<Option<Arc<Declared>>>,
    /// Cluster time minus this machine's wall clock, in milliseconds.
    pub(crate) clock_correction_ms: AtomicI64,
    /// The round-trip time to the farthest member; zero on a LAN.
    pub(crate) farthest_rtt_ms: AtomicU64,
    /// Requests that were refused before the core saw them.
    pub(crate) refused_requests: AtomicU64,
    pub(crate) is_stopping: AtomicBool,
    pub(crate) lifecycle: Arc<Lifecycle>,
    pub(crate) auditor: Auditor,
    pub(crate) clients: Arc<Clients>,
    pub(crate) info: NodeInfo,
    pub(crate) usage: UsageService,
}

impl ServerContext {
    pub(crate) fn new(node: NodeId, name: Name, dispatcher: Dispatcher, auditor: Auditor) -> Self {
        let declared = watch::Sender::new(None);
        Self {
            clients: Clients::new(name.clone(), declared.subscribe()),
            node,
            name,
            dispatcher,
            state_version: AtomicU64::new(0),
            declared,
            clock_correction_ms: AtomicI64::new(0),
            farthest_rtt_ms: AtomicU64::new(0),
            refused_requests: AtomicU64::new(0),
            is_stopping: AtomicBool::new(false),
            lifecycle: Arc::new(Lifecycle::new()),
            info: NodeInfo::default(),
            usage: UsageService::default(),
            auditor,
        }
    }

    /// Counts a rejected request, and records it in the audit log.
    fn refused(&self, connection: &Connection, what: &str, code: &str, reason: &str) {
        self.refused_requests.fetch_add(1, Relaxed);
        let caller = Caller::new(Some(connection.identity()), connection.remote_addr());
        let (what, code, reason) = (what.to_owned(), code.to_owned(), reason.to_owned());
        self.auditor.refused(Refusal { caller, what, code, reason });
    }

    /// Decodes a request. Fails if it is malformed or the node is stopping.
    fn read<T: Decode>(&self, protocol: Protocol, what: &'static str, payload: &[u8]) -> Result<T, Failure> {
        if self.is_stopping.load(Relaxed) {
            return Err(Failure::Stopping { node: self.name.to_string() });
        }
        T::decode(protocol, what, payload).map_err(|error| Failure::Malformed { reason: error.to_string() })
    }

    /// Records an admin request in the audit log. If that fails, the request must not run.
    pub(crate) async fn audit_request(
        &self,
        caller: &Caller,
        author: Author,
        admin: impl Into<AdminRequest>,
    ) -> Result<Ask, Failure> {
        let admin = admin.into();
        let declared = self.declared.borrow().clone();
        let state = declared.as_ref().map(|declared| &declared.state);
        match self.auditor.asked(caller, &admin, self.state_version.load(Relaxed), state).await {
            Ok(asked) => Ok(Ask::Admin(Box::new((author, admin, asked)))),
            Err(unwritten) => {
                Err(Failure::StoreFailed { node: self.name.to_string(), reason: unwritten.to_string() })
            }
        }
    }
}

/// The total number of connections that the transport has rejected.
pub(crate) fn refused_connections(seen: &Counters) -> u64 {
    seen.refused_no_certificate
        + seen.refused_other_authority
        + seen.refused_out_of_date
        + seen.refused_nobody
        + seen.refused_other_cluster
        + seen.refused_role
        + seen.refused_revoked
        + seen.refused_too_many
        + seen.refused_other
}

/// Accepts connections until the endpoint is closed.
pub(crate) async fn accept(endpoint: Endpoint, server: Arc<ServerContext>) {
    tokio::select! {
        () = accept_connections(endpoint, Arc::clone(&server)) => {}
        () = server.clients.maintain() => {}
    }
}

async fn accept_connections(endpoint: Endpoint, server: Arc<ServerContext>) {
    while let Some(Accepted { identity, plane, remote_addr, connection }) = endpoint.accept().await {
        tracing::debug!(caller = %identity, remote = %remote_addr, ?plane, "connection accepted");
        let server = Arc::clone(&server);
        tokio::spawn(async move {
            match plane {
                Plane::Peer => peer::serve(&connection, &server).await,
                Plane::Client => client::serve(&connection, &server).await,
                // A peer keeps an idle connection for usage queries, which would hold the port of a dropped daemon.
                Plane::Look => tokio::select! {
                    () = look::serve(&connection, &server) => {}
                    true = was_aborted(&server) => {}
                },
                Plane::Admin => admin::serve(&connection, &server).await,
            }
        });
    }
}

/// Waits for the runtime to end. Returns whether it did so without an orderly stop.
async fn was_aborted(server: &ServerContext) -> bool {
    server.dispatcher.done.closed().await;
    !server.is_stopping.load(Relaxed)
}

/// The request type of a plane.
trait Decode: Sized {
    fn decode(protocol: Protocol, what: &'static str, bytes: &[u8]) -> Result<Self, NotAMessage>;
}

impl Decode for Request {
    fn decode(protocol: Protocol, what: &'static str, bytes: &[u8]) -> Result<Self, NotAMessage> {
        decode_from(protocol, what, bytes)
    }
}

impl<B: DeserializeOwned, E: DeserializeOwned> Decode for Received<B, E> {
    fn decode(protocol: Protocol, what: &'static str, bytes: &[u8]) -> Result<Self, NotAMessage> {
        Received::decode(protocol, what, bytes)
    }
}

/// A decoded request, classified by how it is handled.
enum Wanted {
    /// A client request for a shard.
    Request(Request),
    /// A batch of client requests.
    Batch(Request),
    /// A request for the node's task.
    Ask(Ask),
    /// A report that needs nothing from the runtime.
    Report(Box<Report>),
    /// An admin request, which is audited before it goes to the node's task.
    Change(Author, AdminRequest),
    /// An entry for the audit log.
    Deletion(MassDeletion),
    /// A read of the audit log, which does not involve the core.
    Audit { after: u64, limit: u32 },
}

/// Serves requests until the connection closes. `into_wanted` authorises and classifies a request, and
/// `refusal` converts a failure to this plane's response type.
async fn converse<T: Decode, A: Serialize>(
    connection: &Connection,
    server: &ServerContext,
    meter: Option<&Arc<Meter>>,
    what: &'static str,
    into_wanted: impl Fn(T) -> Result<Wanted, Failure>,
    refusal: impl Fn(Failure) -> A,
) {
    let (mut batch, mut is_open) = (Vec::new(), true);
    while is_open && connection.take_incoming(&mut batch).await {
        let (mut asks, arrived, mut bytes) = (Vec::with_capacity(batch.len()), Instant::now(), 0);
        for incoming in batch.drain(..) {
            let Incoming::Ask { payload, responder } = incoming else {
                let reason = "one-way messages are not allowed on this plane";
                server.refused(connection, "send a message", "malformed", reason);
                connection.close(reason);
                is_open = false;
                break;
            };
            bytes += payload.len();
            let ask = match server.read(connection.protocol(), what, &payload).and_then(&into_wanted) {
                Ok(Wanted::Request(request)) => {
                    let can_wait = responder.protocol() > Protocol::FIRST;
                    let intake = if can_wait { Intake::Limited } else { Intake::Unlimited };
                    let to = match meter.and_then(|meter| Operation::begin(meter, &request.verb, arrived)) {
                        Some(operation) => ReplyTo::Client(responder, operation),
                        None => ReplyTo::Link(responder),
                    };
                    asks.push(ClientAsk { request, intake, to });
                    continue;
                }
                Ok(Wanted::Batch(request)) => {
                    if let Some(meter) = meter {
                        batch::split(server, meter, request, responder, &mut asks);
                    }
                    continue;
                }
                Ok(Wanted::Report(report)) => {
                    answer(responder, &Ok::<_, Failure>(report));
                    continue;
                }
                Ok(Wanted::Ask(ask)) => Ok(ask),
                Ok(Wanted::Change(author, admin)) => {
                    let caller = Caller::new(Some(connection.identity()), connection.remote_addr());
                    server.audit_request(&caller, author, admin).await
                }
                Ok(Wanted::Deletion(deletion)) => {
                    answer(responder, &look::record_deletion(connection, server, &deletion).await);
                    continue;
                }
                Ok(Wanted::Audit { after, limit }) => {
                    tokio::spawn(look::show_audit(server.auditor.clone(), after, limit, responder));
                    continue;
                }
                Err(failure) => Err(failure),
            };
            match ask {
                Ok(ask) => is_open &= server.dispatcher.ask(ask, ReplyTo::Link(responder)).await.is_ok(),
                Err(failure) => {
                    tracing::debug!(caller = %connection.identity(), %failure, "request refused");
                    if matches!(failure, Failure::Malformed { .. } | Failure::NotAuthorised { .. }) {
                        server.refused(connection, what, failure.code(), &failure.to_string());
                        if let Some(meter) = meter {
                            meter.count(1, Some(ErrorKey::new(failure.code(), None)));
                        }
                    }
                    answer(responder, &refusal(failure));
                }
            }
        }
        if let Some(meter) = meter {
            meter.received(bytes);
        }
        // A stopping node has no runtime, but still needs the connection to send refusals.
        is_open &= server.dispatcher.request(asks).await.is_ok();
    }
}

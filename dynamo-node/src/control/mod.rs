//! Dispatches every query and command by the rules in `table`.
//!
//! ```text
//! connection's task: decode, check the role, audit ─→ bounded queue ─→ node's task: `Turn::dispatch` ─→ core
//! ```
//!
//! A request stops at the first stage that can serve it. `handlers` has those that do not reach the core.

mod handlers;
mod table;

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use dynamo_core::interface::effect::Reply;
use dynamo_transport::{Connection, Responder, Role};
use dynamo_types::error::Failure;
use dynamo_types::wire::Plane;
use dynamo_types::wire::admin::{AdminResult, Done};
use dynamo_types::wire::control::{Command, Query};
use dynamo_types::wire::envelope::{decode_command, decode_query};
use dynamo_types::wire::node::NodeReport;
use dynamo_types::wire::plan::Author;
use tokio::sync::mpsc::UnboundedSender;

use crate::audit::{Caller, PendingEntry, command_text};
use crate::context::ServerContext;
use crate::context::inbox::{AuditedCommand, NodeRequest, ReplyTo, ReportTo, send_response};
use crate::context::mask::Mask;
use crate::observe::archiver::Archiver;
use crate::store::Store;
pub(crate) use handlers::send_report;
use table::{CommandHandler, QueryHandler};

/// Serves a connection of the status or admin plane until it closes.
pub(crate) async fn serve(connection: &Connection, server: &ServerContext, plane: Plane) {
    let mut received = Vec::new();
    let mut is_open = true;
    while is_open && connection.take_incoming(&mut received).await {
        for incoming in received.drain(..) {
            let Some((payload, responder)) = server.expect_request(connection, incoming) else { return };
            let call = Call { connection, server, responder };
            let request =
                if plane == Plane::Admin { call.command(&payload).await } else { call.query(&payload).await };
            if let Some(request) = request {
                is_open &= server.dispatcher.request_node(request).await.is_ok();
            }
        }
    }
}

/// A request on its connection's task. The methods either respond, or return the request for the node's task.
struct Call<'a> {
    connection: &'a Connection,
    server: &'a ServerContext,
    responder: Responder,
}

impl Call<'_> {
    async fn query(self, payload: &[u8]) -> Option<NodeRequest> {
        let mut query = match self.server.admit(decode_query(self.connection.protocol(), payload)) {
            Ok(query) => query,
            Err(failure) => return self.reject("look", failure),
        };
        let (roles, handler) = table::query(&query);
        if let Err(failure) = roles.check(self.connection.identity().role) {
            return self.reject("look", failure);
        }
        // A peer asks for this to send its Sentinel clients here.
        if matches!(query, Query::Configuration) && self.connection.identity().node.is_some() {
            self.server.lifecycle.expect_sentinel_clients();
        }
        let mask = (self.connection.identity().role == Role::Operator).then(|| Mask {
            cursors: Arc::clone(&self.server.cursors),
            metadata: self.server.metadata.borrow().clone(),
        });
        if let Some(Err(failure)) = mask.as_ref().map(|mask| mask.admit(&mut query)) {
            return self.reject("look", failure);
        }
        let to = ReportTo { responder: self.responder, mask };
        match handler {
            QueryHandler::Connection => handlers::read(self.server, &query, to),
            QueryHandler::Record => to.send(&handlers::record(self.server, self.connection, query).await),
            _ => return Some(NodeRequest::Query(query, to)),
        }
        None
    }

    async fn command(self, payload: &[u8]) -> Option<NodeRequest> {
        let Self { connection, server, .. } = self;
        let audited = async {
            let command = server.admit(decode_command(connection.protocol(), payload))?;
            let caller = connection.identity();
            let remote = connection.remote_addr();
            let admin =
                command_text(&command, server.metadata.borrow().as_ref().map(|metadata| &metadata.state));
            tracing::info!(%caller, serial = caller.serial, %remote, admin, "admin request received");
            let author = Author { name: caller.to_string(), serial: caller.serial.clone() };
            audit(server, &Caller::of(connection), author, command).await
        };
        match audited.await {
            Ok(command) => Some(NodeRequest::Command(command, ReplyTo::Link(self.responder))),
            Err(failure) => self.reject("admin request", failure),
        }
    }

    /// A failure has the same encoding in every kind of response.
    fn reject(self, what: &str, failure: Failure) -> Option<NodeRequest> {
        self.server.rejected(self.connection, what, &failure);
        send_response(self.responder, &Err::<(), _>(failure));
        None
    }
}

/// Syncs a command's entry to the audit log. If that fails, the command cannot be queued.
pub(crate) async fn audit(
    server: &ServerContext,
    caller: &Caller,
    author: Author,
    command: Command,
) -> Result<Box<AuditedCommand>, Failure> {
    let metadata = server.metadata.borrow().clone();
    let state = metadata.as_ref().map(|metadata| &metadata.state);
    let entry = server.auditor.log_request(caller, &command, server.state_version.load(Relaxed), state).await;
    Ok(Box::new(AuditedCommand {
        author,
        command,
        entry: entry.map_err(|error| server.store_failed(&error))?,
    }))
}

/// A command that awaits its result.
#[derive(Debug)]
pub(crate) struct PendingCommand(pub(crate) PendingEntry, pub(crate) ReplyTo);

/// A command for the task that also handles SIGHUP.
pub(crate) type ReloadRequest = (Command, PendingCommand);

impl PendingCommand {
    /// Responds once the result is synced to the audit log.
    pub(crate) fn finish(self, server: &ServerContext, result: &AdminResult) {
        let Self(entry, to) = self;
        let reply = Reply::Command(result.clone());
        server.auditor.log_result(entry, result, server.state_version.load(Relaxed), move || to.send(reply));
    }

    /// Like [`Self::finish`], for a command that left the cluster metadata unchanged.
    pub(crate) fn finish_local(self, server: &ServerContext, result: Result<(), Failure>) {
        self.finish(server, &result.map(|()| Done::Set { version: server.state_version.load(Relaxed) }));
    }
}

/// What the runtime lends to the handlers on the node's task.
pub(crate) struct Turn<'a> {
    pub(crate) server: &'a Arc<ServerContext>,
    pub(crate) store: &'a Store,
    pub(crate) archiver: &'a Archiver,
    pub(crate) reloads: &'a UnboundedSender<ReloadRequest>,
    pub(crate) measure: &'a dyn Fn() -> NodeReport,
    pub(crate) has_left: bool,
}

impl Turn<'_> {
    /// Serves a request, or returns it for the core.
    pub(crate) fn dispatch(&self, request: NodeRequest) -> Option<NodeRequest> {
        let node = self.server.name.to_string();
        match request {
            NodeRequest::Query(query, to) => match table::query(&query).1 {
                QueryHandler::Core => return Some(NodeRequest::Query(query, to)),
                QueryHandler::DaemonUntilLeft if self.has_left => to.send(&Err(Failure::Left { node })),
                _ => self.report(query, to),
            },
            NodeRequest::Command(audited, to) => match table::command(&audited.command) {
                CommandHandler::Reload => {
                    _ = self.reloads.send((audited.command, PendingCommand(audited.entry, to)));
                }
                CommandHandler::AcknowledgeLoss => self.acknowledge_loss(PendingCommand(audited.entry, to)),
                // A node responds once it has stored the change, so this one never would. `Busy` makes tools try
                // the next node.
                CommandHandler::Metadata if self.store.integrity().missing_path.is_some() => {
                    PendingCommand(audited.entry, to)
                        .finish(self.server, &Err(Failure::Busy { node, cause: None }));
                }
                CommandHandler::Metadata | CommandHandler::Local => {
                    return Some(NodeRequest::Command(audited, to));
                }
            },
        }
        None
    }
}

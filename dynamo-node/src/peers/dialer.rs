//! The task that connects to one peer, reads from the connection, and reconnects when it is lost.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use dynamo_transport::{Connection, Endpoint, LinkError};
use dynamo_types::id::NodeId;
use dynamo_types::wire::Plane;
use tokio::sync::{Notify, watch};

use crate::context::ServerContext;
use crate::context::inbox::NodeEvent;
use crate::peers::seeds::backoff;
use crate::server::peer;

/// The maximum backoff between dials. It is shorter than the transport's, so a returning member reconnects
/// quickly.
const BACKOFF_MAX: Duration = Duration::from_secs(1);

/// A connection attempt younger than this is not restarted when the peer dials in. The limit doubles with each
/// restart, or two distant nodes could interrupt each other's handshakes indefinitely.
const RESTART_AFTER: Duration = Duration::from_millis(250);

/// Maintains the outgoing connection to one peer.
pub(super) struct Dialer {
    pub(super) node: NodeId,
    pub(super) endpoint: Endpoint,
    pub(super) addresses: watch::Receiver<SocketAddr>,
    pub(super) redial: Arc<Notify>,
    pub(super) server: Arc<ServerContext>,
    // The last error logged, so that repeated failures produce only one line.
    pub(super) last_error: String,
}

impl Dialer {
    /// Runs until the peer is removed or the runtime exits.
    pub(super) async fn run(mut self) {
        let mut failures = 0;
        let mut restart_after = RESTART_AFTER;
        loop {
            let address = *self.addresses.borrow_and_update();
            let Some(dialled) = self.dial(address, restart_after).await else {
                restart_after = restart_after.saturating_mul(2);
                continue;
            };
            restart_after = RESTART_AFTER;
            match dialled {
                Ok(connection) => {
                    failures = 0;
                    self.last_error = String::new();
                    if !self.serve(connection).await {
                        return;
                    }
                }
                Err(error) => {
                    self.log_failure(&error);
                    let backoff = backoff(&self.endpoint, failures).min(BACKOFF_MAX);
                    failures = failures.saturating_add(1);
                    tokio::select! {
                        () = tokio::time::sleep(backoff) => {}
                        () = self.redial.notified() => {}
                        _ = self.addresses.changed() => {}
                    }
                }
            }
        }
    }

    /// Makes one connection attempt. Returns `None` if it should restart because the peer dialled in or
    /// moved.
    async fn dial(
        &mut self,
        address: SocketAddr,
        restart_after: Duration,
    ) -> Option<Result<Connection, LinkError>> {
        let started = Instant::now();
        let endpoint = self.endpoint.clone();
        let dialled = dial(&endpoint, self.node, address);
        tokio::pin!(dialled);
        loop {
            tokio::select! {
                dialled = &mut dialled => return Some(dialled),
                // A handshake that started while the peer was down has backed off, so a new one is faster.
                () = self.redial.notified() => if started.elapsed() > restart_after { return None },
                _ = self.addresses.changed() => return None,
            }
        }
    }

    /// Reads from the connection until it is lost. Returns `false` if the runtime has exited.
    async fn serve(&mut self, connection: Connection) -> bool {
        let connected = NodeEvent::Connected { node: self.node, connection: connection.clone() };
        if self.server.dispatcher.control.send(connected).is_err() {
            return false;
        }
        let end = async {
            peer::read_messages(&connection, &self.server, self.node, Vec::new()).await;
            connection.closed().await
        };
        tokio::select! {
            end = end => tracing::info!(peer = %self.server.name_of(self.node), %end, "peer connection lost"),
            _ = self.addresses.changed() => connection.close("peer address changed"),
        }
        self.server.dispatcher.control.send(NodeEvent::Disconnected(self.node)).is_ok()
    }

    fn log_failure(&mut self, error: &LinkError) {
        let message = error.to_string();
        if message == self.last_error {
            return;
        }
        match error {
            LinkError::Unreachable { .. } | LinkError::Closed { .. } => {
                tracing::info!(peer = %self.server.name_of(self.node), %error, "peer unreachable");
            }
            _ => tracing::warn!(peer = %self.server.name_of(self.node), %error, "cannot connect to peer"),
        }
        self.last_error = message;
    }
}

/// Connects to `address`, and verifies that the certificate there belongs to `node`.
async fn dial(endpoint: &Endpoint, node: NodeId, address: SocketAddr) -> Result<Connection, LinkError> {
    let connection = endpoint.dial(address, Plane::Peer).await?;
    let found = connection.identity();
    if found.node == Some(node) {
        return Ok(connection);
    }
    let reason = format!("expected node {node}, found {found}");
    connection.close("unexpected node identity");
    Err(LinkError::WrongPeer { addr: address, reason })
}

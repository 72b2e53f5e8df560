//! The task that connects to one peer, reads from the connection, and reconnects when it is lost.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use dynamo_transport::{Connection, Endpoint, LinkError};
use shared::id::NodeId;
use shared::wire::Plane;
use tokio::sync::{Notify, watch};

use crate::inbox::NodeEvent;
use crate::server::{ServerContext, peer};

/// The maximum backoff between dials. It is shorter than the transport's, so a returning member reconnects
/// quickly.
const PAUSE_MAX: Duration = Duration::from_secs(1);

/// A connection attempt younger than this is not restarted when the peer dials in. The limit doubles with each
/// restart, or two distant nodes could interrupt each other's handshakes indefinitely.
const FRESH: Duration = Duration::from_millis(250);

/// Maintains the outgoing connection to one peer.
pub(super) struct Dialer {
    pub(super) node: NodeId,
    pub(super) endpoint: Endpoint,
    pub(super) addresses: watch::Receiver<SocketAddr>,
    pub(super) nudge: Arc<Notify>,
    pub(super) server: Arc<ServerContext>,
    // The last error logged, so that repeated failures produce only one line.
    pub(super) complained: String,
}

impl Dialer {
    /// Runs until the peer is removed or the runtime exits.
    pub(super) async fn keep(mut self) {
        let (mut failures, mut fresh) = (0, FRESH);
        loop {
            let address = *self.addresses.borrow_and_update();
            let Some(dialled) = self.dial(address, fresh).await else {
                fresh = fresh.saturating_mul(2);
                continue;
            };
            fresh = FRESH;
            match dialled {
                Ok(connection) => {
                    (failures, self.complained) = (0, String::new());
                    if !self.tend(connection).await {
                        return;
                    }
                }
                Err(error) => {
                    self.complain(&error);
                    let pause = self.pause(failures);
                    failures = failures.saturating_add(1);
                    tokio::select! {
                        () = tokio::time::sleep(pause) => {}
                        () = self.nudge.notified() => {}
                        _ = self.addresses.changed() => {}
                    }
                }
            }
        }
    }

    /// Makes one connection attempt. Returns `None` if it should restart because the peer dialled in or
    /// moved.
    async fn dial(&mut self, address: SocketAddr, fresh: Duration) -> Option<Result<Connection, LinkError>> {
        let begun = Instant::now();
        let endpoint = self.endpoint.clone();
        let dialled = dial(&endpoint, self.node, address);
        tokio::pin!(dialled);
        loop {
            tokio::select! {
                dialled = &mut dialled => return Some(dialled),
                // A handshake that started while the peer was down has backed off, so a new one is faster.
                () = self.nudge.notified() => if begun.elapsed() > fresh { return None },
                _ = self.addresses.changed() => return None,
            }
        }
    }

    /// Reads from the connection until it is lost. Returns `false` if the runtime has exited.
    async fn tend(&mut self, connection: Connection) -> bool {
        let linked = NodeEvent::Linked { node: self.node, connection: connection.clone() };
        if self.server.dispatcher.done.send(linked).is_err() {
            return false;
        }
        let end = async {
            peer::listen(&connection, &self.server, self.node).await;
            connection.closed().await
        };
        tokio::select! {
            end = end => tracing::info!(peer = %self.node, %end, "peer connection lost"),
            _ = self.addresses.changed() => connection.close("peer address changed"),
        }
        self.server.dispatcher.done.send(NodeEvent::Unlinked(self.node)).is_ok()
    }

    fn complain(&mut self, error: &LinkError) {
        let words = error.to_string();
        if words == self.complained {
            return;
        }
        match error {
            LinkError::Unreachable { .. } | LinkError::Closed { .. } => {
                tracing::info!(peer = %self.node, %error, "peer unreachable");
            }
            _ => tracing::warn!(peer = %self.node, %error, "cannot connect to peer"),
        }
        self.complained = words;
    }

    fn pause(&self, failures: u32) -> Duration {
        let settings = self.endpoint.settings();
        settings.back_off_min.saturating_mul(1 << failures.min(16)).min(settings.back_off_max).min(PAUSE_MAX)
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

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

/// Longest pause between two dials of one node. Shorter than the transport's own: a member that comes back is wanted.
const PAUSE_MAX: Duration = Duration::from_secs(1);

/// A connection attempt younger than this is not restarted when the peer dials in. The limit doubles with each
/// restart, or two distant nodes could interrupt each other's handshakes indefinitely.
const FRESH: Duration = Duration::from_millis(250);

/// What dials one node.
pub(super) struct Dialer {
    pub(super) node: NodeId,
    pub(super) endpoint: Endpoint,
    pub(super) addresses: watch::Receiver<SocketAddr>,
    pub(super) nudge: Arc<Notify>,
    pub(super) server: Arc<ServerContext>,
    // The last failure that was logged: one line for each new kind of failure, not for each dial.
    pub(super) complained: String,
}

impl Dialer {
    /// Until the node is forgotten, or the runtime is gone.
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

    /// One dial; `None` if there is reason to begin anew.
    async fn dial(&mut self, address: SocketAddr, fresh: Duration) -> Option<Result<Connection, LinkError>> {
        let begun = Instant::now();
        let endpoint = self.endpoint.clone();
        let dialled = dial(&endpoint, self.node, address);
        tokio::pin!(dialled);
        loop {
            tokio::select! {
                dialled = &mut dialled => return Some(dialled),
                // A dial that began before the other end was there pauses ever longer between its packets.
                () = self.nudge.notified() => if begun.elapsed() > fresh { return None },
                _ = self.addresses.changed() => return None,
            }
        }
    }

    /// Until the link is lost; `false` once nobody listens.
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

/// A connection to the node that is meant, and to no other that answers at its address.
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

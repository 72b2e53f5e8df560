//! Detects a cloned node at startup.
//!
//! A node may restart at a new address. A clone of its machine looks the same and would displace the running
//! original, so a node whose address has changed first probes the old one.

use std::net::SocketAddr;
use std::time::Duration;

use dynamo_transport::Endpoint;
use shared::id::NodeId;
use tokio::time::timeout;

/// The probe timeout. An abandoned address never responds.
const TIMEOUT: Duration = Duration::from_secs(1);

/// Whether a node with this node's id responds at `address`.
pub(crate) async fn answers_at(endpoint: &Endpoint, me: NodeId, address: SocketAddr) -> bool {
    matches!(timeout(TIMEOUT, crate::seeds::identify(endpoint, address)).await, Ok(Ok(node)) if node == me)
}

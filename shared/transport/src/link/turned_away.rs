//! Details of a rejected connection, for the log and the audit log.

use std::net::SocketAddr;

use dynamo_types::wire::Plane;

use crate::pki::identity::Identity;

/// A rejected incoming connection.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TurnedAway {
    /// The source address. It may be spoofed unless `identity` is set.
    pub remote_addr: SocketAddr,
    /// The peer's identity, if its certificate was trusted and contains one.
    pub identity: Option<Identity>,
    /// The requested plane, if the handshake got that far.
    pub plane: Option<Plane>,
    /// The reason sent to the peer.
    pub reason: String,
}

impl TurnedAway {
    pub(crate) const TIMEOUT: &str = "the handshake timed out";

    /// Whether the peer timed out before it was identified.
    pub fn is_timeout(&self) -> bool {
        self.reason == Self::TIMEOUT || self.reason.ends_with(&quinn::ConnectionError::TimedOut.to_string())
    }
}

//! Details of a rejected connection, for the log and the audit log.

use std::net::SocketAddr;

use shared::wire::Plane;

use crate::pki::identity::Identity;

/// A caller that was not admitted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TurnedAway {
    /// Where it called from. Anybody can write any address on a first packet; only with `identity` is it proven.
    pub remote_addr: SocketAddr,
    /// Who it is, if TLS trusted its certificate and that names somebody.
    pub identity: Option<Identity>,
    /// Which conversation it wanted, if it came far enough to say so.
    pub plane: Option<Plane>,
    /// Why, in the words that it was told.
    pub reason: String,
}

impl TurnedAway {
    pub(crate) const TIMEOUT: &str = "the handshake timed out";

    /// Whether the caller only fell silent before it was known.
    pub fn is_timeout(&self) -> bool {
        self.reason == Self::TIMEOUT || self.reason.ends_with(&quinn::ConnectionError::TimedOut.to_string())
    }
}

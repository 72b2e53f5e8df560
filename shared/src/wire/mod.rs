//! The conversations: which planes there are, what their messages look like, and how messages become bytes.
//!
//! Each plane has an ALPN of its own, so that a certificate of the wrong role fails in the handshake and a plane's
//! messages can get a new version alone. What nodes say to each other on [`Plane::Peer`] is `dynamo-core`'s.

pub mod access;
pub mod admin;
pub mod audit;
pub mod background;
pub mod client;
pub mod clients;
pub mod cluster;
pub mod conditional;
pub mod conflict;
pub mod control;
pub mod frame;
pub mod hint;
pub mod inspect;
pub mod look;
pub mod node;
pub mod operation;
pub mod options;
pub mod plan;
pub mod protocol;
pub mod repair;
pub mod replication;
pub mod rpc;
pub mod scan;
pub mod slowlog;
pub mod telemetry;
pub mod trace;
pub mod types;
pub mod update;
pub mod usage;
pub mod vitals;

use std::cell::Cell;

use bytes::Bytes;
use serde::Serialize;
use serde::de::DeserializeOwned;

pub use protocol::Protocol;

/// A conversation of its own: who may hold it is decided by the role in the certificate.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Plane {
    /// Replication, gossip, comparison: node to node.
    Peer,
    /// get, put, delete, keys.
    Client,
    /// Status and telemetry; changes nothing.
    Look,
    /// What changes the cluster.
    Admin,
}

impl Plane {
    /// All of them.
    pub const ALL: [Self; 4] = [Self::Peer, Self::Client, Self::Look, Self::Admin];

    /// The plane in this protocol, as the TLS handshake names it.
    pub fn alpn(self, protocol: Protocol) -> Vec<u8> {
        let plane = match self {
            Self::Peer => "peer",
            Self::Client => "client",
            Self::Look => "look",
            Self::Admin => "admin",
        };
        format!("dynamo-{plane}/{protocol}").into_bytes()
    }

    /// The plane and the protocol that an ALPN names.
    pub fn from_alpn(alpn: &[u8]) -> Option<(Self, Protocol)> {
        let of = |plane: Self| Protocol::all().map(move |protocol| (plane, protocol));
        Self::ALL.into_iter().flat_map(of).find(|(plane, protocol)| plane.alpn(*protocol) == alpn)
    }
}

/// Bytes that are not the message they should be.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum NotAMessage {
    /// The encoding does not fit the type.
    #[error("malformed {what}: {reason}")]
    Malformed {
        /// Which message was expected.
        what: &'static str,
        /// What the decoder said.
        reason: String,
    },
    /// A whole message, and bytes after it.
    #[error("malformed {what}: {bytes} trailing bytes")]
    Trailing {
        /// Which message was expected.
        what: &'static str,
        /// How many bytes are too many.
        bytes: usize,
    },
}

/// Up to so many bytes a thread keeps of what it encoded a message in: most messages are smaller, and nobody should hold on to
/// the largest.
const SCRATCH_BYTES_MAX: usize = 64 * 1024;

thread_local! {
    /// What messages are encoded in. Fields come a few bytes at a time, and a new vector would grow ten times for each message.
    static SCRATCH: Cell<Vec<u8>> = const { Cell::new(Vec::new()) };
}

/// A message as bytes (postcard: compact, no recursion of its own, the same bytes for the same message), for a reader who speaks the newest
/// protocol: this very program. What others read goes through [`protocol::encode_for`].
///
/// # Panics
/// Never: the newest protocol can say everything.
pub fn encode<T: Serialize>(message: &T) -> Bytes {
    protocol::encode_for(Protocol::NEWEST, message).expect("the newest protocol can say everything")
}

/// The message that the bytes of this very program are, to the last byte.
pub fn decode<T: DeserializeOwned>(what: &'static str, bytes: &[u8]) -> Result<T, NotAMessage> {
    protocol::decode_from(Protocol::NEWEST, what, bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_plane_is_found_by_its_alpn() {
        for plane in Plane::ALL {
            for protocol in Protocol::all() {
                assert_eq!(Plane::from_alpn(&plane.alpn(protocol)), Some((plane, protocol)));
            }
        }
        assert_eq!(Plane::from_alpn(b"dynamo-look/1"), Some((Plane::Look, Protocol::FIRST)));
        assert_eq!(Plane::from_alpn(b"dynamo-look/999"), None);
        assert_eq!(Plane::from_alpn(b"h3"), None);
    }

    #[test]
    fn trailing_bytes_are_refused() {
        let mut bytes = encode(&(1_u8, "x")).to_vec();
        assert!(decode::<(u8, String)>("pair", &bytes).is_ok());
        bytes.push(0);
        assert_eq!(
            decode::<(u8, String)>("pair", &bytes),
            Err(NotAMessage::Trailing { what: "pair", bytes: 1 })
        );
    }
}

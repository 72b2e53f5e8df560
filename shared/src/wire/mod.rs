//! The wire protocol: planes, messages and their encoding.
//!
//! Each plane has its own ALPN identifier, so a certificate with the wrong role fails in the handshake, and
//! planes can be versioned independently. The messages of [`Plane::Peer`] are defined in `dynamo-core`.

pub mod access;
pub mod admin;
pub mod audit;
pub mod balance;
pub mod client;
pub mod cluster;
pub mod conditional;
pub mod conflict;
pub mod control;
pub mod envelope;
pub mod frame;
pub mod hint;
pub mod inspect;
pub mod node;
pub mod observed;
pub mod operation;
pub mod options;
pub mod plan;
pub mod protocol_7;
pub mod repair;
pub mod replication;
pub mod risk;
pub mod rpc;
pub mod scan;
pub mod service;
pub mod settings;
pub mod sorted;
pub mod status;
pub mod telemetry;
pub mod trace;
pub mod types;
pub mod update;
pub mod usage;

use bytes::Bytes;
use serde::Serialize;
use serde::de::DeserializeOwned;

pub use crate::protocol::{self, Never, NotAMessage, Protocol};

/// A class of traffic with its own connections. A certificate's role determines which planes it may use.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Plane {
    /// Node-to-node traffic: replication, gossip and anti-entropy.
    Peer,
    /// Data requests: get, put, delete and key listings.
    Client,
    /// Read-only status and telemetry.
    Status,
    /// Requests that change the cluster.
    Admin,
}

impl Plane {
    /// All planes.
    pub const ALL: [Self; 4] = [Self::Peer, Self::Client, Self::Status, Self::Admin];

    /// The TLS ALPN identifier for this plane and protocol version.
    pub fn alpn(self, protocol: Protocol) -> Vec<u8> {
        let plane = match self {
            Self::Peer => "peer",
            Self::Client => "client",
            Self::Status => "look",
            Self::Admin => "admin",
        };
        format!("dynamo-{plane}/{protocol}").into_bytes()
    }

    /// Parses an ALPN identifier. `None` if it is not supported.
    pub fn from_alpn(alpn: &[u8]) -> Option<(Self, Protocol)> {
        let of = |plane: Self| Protocol::all().map(move |protocol| (plane, protocol));
        Self::ALL.into_iter().flat_map(of).find(|(plane, protocol)| plane.alpn(*protocol) == alpn)
    }
}

/// Encodes a message in the newest protocol, for this program to read. For other readers, use
/// [`protocol::encode_for`].
///
/// The format is postcard, which is compact and deterministic, and adds no recursion of its own.
///
/// # Panics
/// Never: the newest protocol can represent every message.
pub fn encode<T: Serialize>(message: &T) -> Bytes {
    protocol::encode_for(Protocol::NEWEST, message).expect("the newest protocol can say everything")
}

/// Decodes the output of [`encode`]. Trailing bytes are an error.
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
        assert_eq!(Plane::from_alpn(b"dynamo-look/1"), Some((Plane::Status, Protocol::FIRST)));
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

//! Connection errors.
//!
//! They do not say whether a retry is safe: a request that failed after it was sent may have been executed.

use std::fmt;
use std::net::SocketAddr;

use dynamo_types::wire::Protocol;

/// An error from an endpoint or connection.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum LinkError {
    /// The local address is already in use.
    #[error("{addr} is already in use by another process")]
    AddressInUse {
        /// The local address.
        addr: SocketAddr,
    },
    /// The address cannot be bound for another reason.
    #[error("cannot listen on {addr}: {reason}")]
    CannotBind {
        /// The local address.
        addr: SocketAddr,
        /// The operating system or TLS error.
        reason: String,
    },
    /// The peer did not accept a connection in time.
    #[error("{addr} is unreachable: {reason}")]
    Unreachable {
        /// The address that was dialled.
        addr: SocketAddr,
        /// The cause, such as the timeout that expired.
        reason: String,
    },
    /// The TLS handshake failed: a certificate was rejected, or there is no common TLS version or cipher.
    #[error("TLS handshake with {addr} failed: {by} because {cause}{}", in_brackets(.detail))]
    NotAuthorised {
        /// The address that was dialled.
        addr: SocketAddr,
        /// The side that aborted the handshake.
        by: By,
        /// The kind of failure.
        cause: Distrust,
        /// The TLS error text from that side. May be empty.
        detail: String,
    },
    /// The node's release is too old.
    #[error(
        "{addr} has no protocol version in common with this program, which needs release {release} or later; \
         upgrade that node to {release} first, or use a program of its release",
        release = Protocol::OLDEST_LIVE_RELEASE
    )]
    Incompatible {
        /// The address that was dialled.
        addr: SocketAddr,
    },
    /// The peer authenticated this endpoint but denied it access.
    #[error("{addr} refused the connection: {reason}")]
    Refused {
        /// The address that was dialled.
        addr: SocketAddr,
        /// The reason sent by the peer.
        reason: String,
    },
    /// The peer is not a node of this cluster.
    #[error("unexpected peer at {addr}: {reason}")]
    WrongPeer {
        /// The address that was dialled.
        addr: SocketAddr,
        /// How the peer differs from what was expected.
        reason: String,
    },
    /// The connection closed. Requests in flight may or may not have been executed.
    #[error("the connection to {addr} is closed: {reason}")]
    Closed {
        /// The peer's address.
        addr: SocketAddr,
        /// The close reason.
        reason: String,
    },
    /// Either side received an invalid frame and closed the connection.
    #[error("the connection to {addr} was closed after a malformed message: {reason}")]
    Malformed {
        /// The peer's address.
        addr: SocketAddr,
        /// The decoding error.
        reason: String,
    },
    /// The peer rejected this request. The connection remains open.
    #[error("{addr} rejected the request: {reason}")]
    Declined {
        /// The peer's address.
        addr: SocketAddr,
        /// The reason sent by the peer.
        reason: String,
    },
    /// The deadline passed. The request may or may not have been executed.
    #[error("request to {addr} timed out")]
    Deadline {
        /// The peer's address.
        addr: SocketAddr,
    },
    /// The send queue is full. Nothing was queued.
    #[error("the send queue for {addr} is full")]
    Full {
        /// The peer's address.
        addr: SocketAddr,
    },
    /// The payload exceeds the maximum frame size. Nothing was queued.
    #[error("a message of {bytes} bytes is too long: the limit is {bytes_max}")]
    TooLong {
        /// The payload size.
        bytes: usize,
        /// The maximum payload size.
        bytes_max: usize,
    },
    /// Reloaded credentials do not match this endpoint's identity.
    #[error("the new certificate does not match this endpoint: {reason}")]
    NotForThisEndpoint {
        /// A description of the mismatch.
        reason: String,
    },
}

/// The side that aborted a handshake.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum By {
    /// This endpoint rejected the peer's certificate.
    Us,
    /// The peer rejected our certificate.
    Them,
}

impl fmt::Display for By {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Us => "the peer's certificate was rejected",
            Self::Them => "the peer rejected our certificate",
        })
    }
}

/// The cause of a failed TLS handshake.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Distrust {
    /// No certificate was presented.
    NoCertificate,
    /// The certificate is not signed by the cluster's CA.
    OtherAuthority,
    /// The certificate has expired or is not valid yet, or its CA has expired.
    OutOfDate,
    /// The certificate was revoked.
    Revoked,
    /// The certificate is malformed or not valid for this purpose.
    Unusable,
    /// The private key does not match the certificate.
    WrongKey,
    /// The two sides have no protocol version in common.
    NoCommonProtocol,
    /// Any other TLS alert, by number.
    Other(u8),
}

impl Distrust {
    /// Classifies a TLS alert number.
    pub(crate) fn from_alert(alert: u8) -> Self {
        match alert {
            41 | 116 => Self::NoCertificate,
            42 | 43 | 46 | 49 => Self::Unusable,
            44 => Self::Revoked,
            45 => Self::OutOfDate,
            48 => Self::OtherAuthority,
            51 => Self::WrongKey,
            40 | 70 | 120 => Self::NoCommonProtocol,
            other => Self::Other(other),
        }
    }
}

impl fmt::Display for Distrust {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NoCertificate => f.write_str("no certificate was presented"),
            Self::OtherAuthority => f.write_str("it is not signed by the cluster's CA"),
            Self::OutOfDate => f.write_str("it has expired or is not valid yet, or its CA has expired"),
            Self::Revoked => f.write_str("it was revoked"),
            Self::Unusable => f.write_str("it is invalid or unsupported"),
            Self::WrongKey => f.write_str("it does not match the private key"),
            Self::NoCommonProtocol => f.write_str("the two ends have no protocol version in common"),
            Self::Other(alert) => write!(f, "TLS alert {alert} was raised"),
        }
    }
}

fn in_brackets(detail: &str) -> String {
    if detail.is_empty() { String::new() } else { format!(" ({detail})") }
}

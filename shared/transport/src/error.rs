//! Connection errors.
//!
//! They do not say whether a retry is safe: a request that failed after it was sent may have been executed.

use std::fmt;
use std::net::SocketAddr;

/// How a link can fail.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum LinkError {
    /// The address to bind is taken.
    #[error("{addr} is already in use by another process")]
    AddressInUse {
        /// The address that was to be bound.
        addr: SocketAddr,
    },
    /// The address cannot be bound for another reason.
    #[error("cannot listen on {addr}: {reason}")]
    CannotBind {
        /// The address that was to be bound.
        addr: SocketAddr,
        /// What the operating system or TLS said.
        reason: String,
    },
    /// Nobody answers there, or not in time.
    #[error("{addr} is unreachable: {reason}")]
    Unreachable {
        /// The address that was dialled.
        addr: SocketAddr,
        /// What was tried, and for how long.
        reason: String,
    },
    /// One end did not accept the other's certificate, or found no common protocol.
    #[error("TLS handshake with {addr} failed: {by} because {cause}{}", in_brackets(.detail))]
    NotAuthorised {
        /// The address that was dialled.
        addr: SocketAddr,
        /// Which end refused.
        by: By,
        /// What was wrong.
        cause: Distrust,
        /// What the refusing end's TLS said; empty if it said nothing.
        detail: String,
    },
    /// The other end knows who is calling and refuses, in its own words.
    #[error("{addr} refused the connection: {reason}")]
    Refused {
        /// The address that was dialled.
        addr: SocketAddr,
        /// The other end's words.
        reason: String,
    },
    /// Somebody else than a node of this cluster answered.
    #[error("unexpected peer at {addr}: {reason}")]
    WrongPeer {
        /// The address that was dialled.
        addr: SocketAddr,
        /// Who was wanted and who was found.
        reason: String,
    },
    /// The connection is over. An ask that was under way may or may not have been carried out.
    #[error("the connection to {addr} is closed: {reason}")]
    Closed {
        /// The other end.
        addr: SocketAddr,
        /// Why.
        reason: String,
    },
    /// The other end (or this one) received bytes that are no frame; the connection is over.
    #[error("the connection to {addr} was closed after a malformed message: {reason}")]
    Malformed {
        /// The other end.
        addr: SocketAddr,
        /// What was wrong with them.
        reason: String,
    },
    /// The other end did not carry out this one ask and says why; the connection lives on.
    #[error("{addr} rejected the request: {reason}")]
    Declined {
        /// The other end.
        addr: SocketAddr,
        /// The other end's words.
        reason: String,
    },
    /// No answer in time. The ask may or may not have been carried out.
    #[error("request to {addr} timed out")]
    Deadline {
        /// The other end.
        addr: SocketAddr,
    },
    /// The queue towards the other end is full; nothing was queued.
    #[error("the send queue for {addr} is full")]
    Full {
        /// The other end.
        addr: SocketAddr,
    },
    /// The payload is longer than any frame; nothing was queued.
    #[error("a message of {bytes} bytes is too long: the limit is {bytes_max}")]
    TooLong {
        /// How long it is.
        bytes: usize,
        /// How long it may be.
        bytes_max: usize,
    },
    /// New credentials are not for who this endpoint is.
    #[error("the new certificate does not match this endpoint: {reason}")]
    NotForThisEndpoint {
        /// What differs.
        reason: String,
    },
}

/// Which end of a link.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum By {
    /// This end refused the other's certificate.
    Us,
    /// The other end refused ours.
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

/// What one end found wrong with the other during the handshake.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Distrust {
    /// It presented no certificate.
    NoCertificate,
    /// Its certificate is signed by an authority that is not the cluster's.
    OtherAuthority,
    /// Its certificate has expired, or is not valid yet; or the authority that issued it has ended.
    OutOfDate,
    /// Its certificate was revoked.
    Revoked,
    /// Its certificate cannot be read, or is not meant for this use.
    Unusable,
    /// Its key does not belong to its certificate.
    WrongKey,
    /// It speaks no version of the protocol that both know.
    NoCommonProtocol,
    /// TLS failed in another way: the alert's number.
    Other(u8),
}

impl Distrust {
    /// What a TLS alert means here.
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

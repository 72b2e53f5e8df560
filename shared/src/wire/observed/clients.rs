//! Per-client statistics: identity, traffic and errors.

use std::fmt;
use std::net::IpAddr;

use serde::{Deserialize, Serialize};

use crate::id::Name;
use crate::wire::protocol::InfoSince;
use crate::wire::telemetry::Histogram;

/// The protocol that a client uses.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Port {
    /// The native protocol.
    #[default]
    Quic,
    /// The HTTP gateway.
    Http,
    /// The Redis gateway.
    Redis,
}

impl Port {
    /// The lowercase name.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Quic => "quic",
            Self::Http => "http",
            Self::Redis => "redis",
        }
    }
}

/// How a client has authenticated.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Credential {
    /// No credential, or an unknown token.
    Anonymous,
    /// A certificate with this name.
    Certificate(Name),
    /// An access token with this name.
    Token(Name),
    /// A revoked access token with this name.
    RevokedToken(Name),
    /// The sum of the clients that are not tracked individually.
    #[default]
    Other,
}

impl Credential {
    /// `anonymous`, `cert`, `token`, `revoked-token` or `other`.
    pub fn kind(&self) -> &'static str {
        match self {
            Self::Anonymous => "anonymous",
            Self::Certificate(_) => "cert",
            Self::Token(_) => "token",
            Self::RevokedToken(_) => "revoked-token",
            Self::Other => "other",
        }
    }

    /// The name of the certificate or token.
    pub fn name(&self) -> Option<&Name> {
        match self {
            Self::Certificate(name) | Self::Token(name) | Self::RevokedToken(name) => Some(name),
            Self::Anonymous | Self::Other => None,
        }
    }
}

impl fmt::Display for Credential {
    /// For example `token:shop`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.kind())?;
        self.name().map_or(Ok(()), |name| write!(f, ":{name}"))
    }
}

/// A client: all connections with the same credential, address and protocol.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[non_exhaustive]
pub struct ClientId {
    /// The client's credential.
    pub credential: Credential,
    /// The client's IP address. `None` in a sum over addresses.
    pub address: Option<IpAddr>,
    /// The client's protocol.
    pub port: Port,
}

impl ClientId {
    /// Creates a client id.
    pub fn new(credential: Credential, address: Option<IpAddr>, port: Port) -> Self {
        Self { credential, address, port }
    }
}

impl fmt::Display for ClientId {
    /// For example `token:shop at 10.0.0.7 (http)`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.credential)?;
        self.address.map_or(Ok(()), |address| write!(f, " at {address}"))?;
        write!(f, " ({})", self.port.as_str())
    }
}

/// Counts over some period.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Traffic {
    /// Requests, including those that failed. Each key of a bulk request or a multi-key command is one, and so is a refused connection.
    pub requests: u64,
    /// Requests that failed. A missing key, a false condition and a probe are not failures.
    pub errors: u64,
    /// Errors that the gateway returned without running a read or write.
    pub rejected: u64,
    /// Bytes received.
    pub bytes_in: u64,
    /// Bytes sent.
    pub bytes_out: u64,
    /// The estimated CPU time on all nodes in microseconds, for comparing clients. Zero in old recordings.
    #[serde(default, with = "InfoSince::<5>")]
    pub work_us: u64,
    /// Puts and deletes that left their key with siblings. Zero in old recordings.
    #[serde(default, with = "InfoSince::<7>")]
    pub sibling_writes: u64,
    /// Those of `sibling_writes` that had no context.
    #[serde(default, with = "InfoSince::<7>")]
    pub blind_sibling_writes: u64,
}

impl Traffic {
    /// Adds the other's counts.
    pub fn absorb(&mut self, other: &Self) {
        self.requests = self.requests.saturating_add(other.requests);
        self.errors = self.errors.saturating_add(other.errors);
        self.rejected = self.rejected.saturating_add(other.rejected);
        self.bytes_in = self.bytes_in.saturating_add(other.bytes_in);
        self.bytes_out = self.bytes_out.saturating_add(other.bytes_out);
        self.work_us = self.work_us.saturating_add(other.work_us);
        self.sibling_writes = self.sibling_writes.saturating_add(other.sibling_writes);
        self.blind_sibling_writes = self.blind_sibling_writes.saturating_add(other.blind_sibling_writes);
    }
}

/// The statistics of one client.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct ClientStats {
    /// The client.
    pub id: ClientId,
    /// Open connections.
    pub connections: u64,
    /// Traffic since the node began to track the client.
    pub total: Traffic,
    /// Traffic in the last [`ClientsReport::recent_ms`].
    pub recent: Traffic,
    /// The rate of the last 5 to 10 seconds, per 1,000 seconds.
    pub per_kilosecond: Traffic,
    /// Its recent single-key reads and writes. There are ten bounds per decade, at round numbers.
    pub latency: Histogram,
    /// The bucket on which most of that time was spent; an estimate if none has the majority.
    pub bucket: Option<Name>,
    /// The time of its last request, in Unix milliseconds; 0 if there was none.
    pub last_ms: u64,
}

impl ClientStats {
    /// Adds the statistics of `other`.
    pub fn absorb(&mut self, other: &Self) {
        let time = |stats: &Self| -> u128 {
            stats.latency.buckets().iter().map(|&(us, count)| u128::from(us) * u128::from(count)).sum()
        };
        if other.bucket.is_some() && (self.bucket.is_none() || time(other) > time(self)) {
            self.bucket.clone_from(&other.bucket);
        }
        self.connections = self.connections.saturating_add(other.connections);
        self.total.absorb(&other.total);
        self.recent.absorb(&other.recent);
        self.per_kilosecond.absorb(&other.per_kilosecond);
        self.latency.absorb(&other.latency);
        self.last_ms = self.last_ms.max(other.last_ms);
    }
}

/// How often a client got one error.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct ClientErrors {
    /// The client.
    pub client: ClientId,
    /// The name of an [`ErrorCode`](crate::error::ErrorCode).
    pub code: String,
    /// The bucket, if the request named one that exists or was deleted.
    pub bucket: Option<Name>,
    /// The Redis command in lower case; `unknown` for a name that Redis does not have.
    pub command: Option<String>,
    /// The count since the node began to track this error.
    pub total: u64,
    /// The count in the last [`ClientsReport::recent_ms`].
    pub recent: u64,
    /// When it last happened, in Unix milliseconds.
    pub last_ms: u64,
    /// The start of one recent error message. `None` if it might quote a secret or a value.
    #[serde(default, with = "InfoSince::<4>")]
    pub message: Option<String>,
}

/// The connections of one port.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct PortStats {
    /// The port.
    pub port: Port,
    /// Open client connections.
    pub open: u64,
    /// The limit in force; `None` for QUIC.
    pub max: Option<u64>,
    /// Whether the limit on open files sets `max`, rather than `gateway.connections_max`.
    pub is_capped_by_descriptors: bool,
    /// Connections accepted since the node started.
    pub accepted: u64,
    /// Connections refused at the limit, or for lack of file descriptors.
    pub refused: Occurrences,
    /// Failures to accept a connection, usually for lack of file descriptors.
    pub accept_errors: Occurrences,
}

/// An event counter.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Occurrences {
    /// The count since the node started.
    pub total: u64,
    /// The count in the last [`ClientsReport::recent_ms`].
    pub recent: u64,
    /// When it last happened, in Unix milliseconds; 0 if never.
    pub last_ms: u64,
}

/// The clients of one node. The lists are bounded; what they omit is summed under [`Credential::Other`].
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct ClientsReport {
    /// The node's wall clock, in Unix milliseconds.
    pub now_ms: u64,
    /// When the node started counting.
    pub started_ms: u64,
    /// The length of the recent window: about a minute, or the uptime if that is shorter.
    pub recent_ms: u64,
    /// The ports that are open.
    pub ports: Vec<PortStats>,
    /// The busiest clients, and those with the most connections.
    pub clients: Vec<ClientStats>,
    /// The most frequent errors.
    pub errors: Vec<ClientErrors>,
    /// When each token was last used on this node, in Unix milliseconds.
    pub tokens_used: Vec<(Name, u64)>,
}

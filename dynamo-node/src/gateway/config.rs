//! The `[gateway]` table of a node's configuration.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::PathBuf;

use dynamo_types::id::Name;
use serde::{Deserialize, Serialize};

/// Ports for applications: HTTP and the Redis protocol. See `dynamo-applications`(7).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
#[expect(clippy::struct_excessive_bools, reason = "independent settings")]
pub struct GatewayConfig {
    /// TCP address and port for the HTTP API, with TLS.
    ///
    /// Default: none (disabled).
    #[serde(skip_serializing_if = "Option::is_none")]
    pub http_listen: Option<SocketAddr>,
    /// TCP address and port for the Redis protocol, with TLS.
    ///
    /// Default: none (disabled).
    #[serde(skip_serializing_if = "Option::is_none")]
    pub redis_listen: Option<SocketAddr>,
    /// The server certificate for both ports, followed by its intermediates, in PEM: RSA, ECDSA (P-256, P-384) or Ed25519, from any CA.
    ///
    /// Default: the node's own Ed25519 certificate, which browsers do not accept. Reloaded when it changes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cert: Option<PathBuf>,
    /// The private key for `cert`, in PEM, with mode 0640 or stricter.
    ///
    /// Default: none. Required with `cert`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub key: Option<PathBuf>,
    /// Also accept connections without TLS on both ports. Allowed only on loopback addresses.
    ///
    /// Default `false`.
    pub plain_text: bool,
    /// Accept clients without a certificate or token. Allowed only on loopback addresses.
    ///
    /// Default `false`. If enabled, every user of the machine can read and change all data.
    pub anonymous: bool,
    /// Allow PING without a token, for load balancer checks such as HAProxy's `option redis-check`.
    ///
    /// Default `false`: PING fails with NOAUTH, as in Redis.
    pub anonymous_ping: bool,
    /// Start the node even if a gateway port cannot be bound.
    ///
    /// Default `false`.
    pub optional: bool,
    /// The bucket for each Redis database, starting with database 0. Use the same list on all nodes.
    ///
    /// Default: 16 databases, in the last-writer-wins buckets `redis-0` to `redis-15`. Each is created by its
    /// first write.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub databases: Vec<Name>,
    /// Whether a Redis transaction on several keys runs, as a batch that is atomic per key only. `false` also refuses RENAME.
    ///
    /// Default: it runs if it has only reads, blind writes and TTL changes. One with a read-modify-write, or with a removal
    /// from a set or hash, is rejected and writes nothing.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub multi_key_transactions: Option<bool>,
    /// Maximum connections per port. Further clients get 503 or a Redis error.
    ///
    /// Default 4,096: the limit is capped at a quarter of the open file limit, or less if that is under 4,096,
    /// since the store needs the rest.
    pub connections_max: usize,
    /// Memory for the requests, replies and remembered contexts of all connections together. At the limit, requests wait and are then
    /// refused, and clients that do not read their replies are disconnected. Values below 16 MiB count as 16 MiB.
    /// A quarter of it also limits the large records that reads hold, even on a node without these ports.
    ///
    /// Default 256 MiB: enough for a command of 64 MiB. It is reduced under a cgroup memory limit.
    pub memory_bytes_max: u64,
    /// Idle connection timeout.
    ///
    /// Default 600,000: this exceeds the idle timeout of typical connection pools.
    pub idle_ms: u64,
}

impl Default for GatewayConfig {
    fn default() -> Self {
        Self {
            http_listen: None,
            redis_listen: None,
            cert: None,
            key: None,
            plain_text: false,
            anonymous: false,
            anonymous_ping: false,
            optional: false,
            databases: Vec::new(),
            multi_key_transactions: None,
            connections_max: 4_096,
            memory_bytes_max: 256 << 20,
            idle_ms: 600_000,
        }
    }
}

impl GatewayConfig {
    /// What applications would notice if nodes differed in it. The settings of a closed port do not matter.
    pub(super) fn services(&self) -> BTreeMap<String, String> {
        let port = |address: Option<SocketAddr>| if address.is_some() { "open" } else { "closed" }.to_owned();
        let mut services =
            vec![("the HTTP port", port(self.http_listen)), ("the Redis port", port(self.redis_listen))];
        if self.redis_listen.is_some() {
            let updates = if self.multi_key_transactions == Some(true) { "allowed" } else { "refused" };
            services.extend([
                (
                    dynamo_types::redis::DATABASES_SERVICE,
                    dynamo_types::redis::describe_databases(&self.databases),
                ),
                ("gateway.multi_key_transactions", (self.multi_key_transactions != Some(false)).to_string()),
                ("a read-modify-write in a transaction on several keys", updates.to_owned()),
            ]);
        }
        services.into_iter().map(|(name, value)| (name.to_owned(), value)).collect()
    }

    /// The configured listen addresses.
    pub fn addresses(&self) -> impl Iterator<Item = SocketAddr> {
        self.http_listen.into_iter().chain(self.redis_listen)
    }
}

//! Serves applications in any language over HTTP and the Redis protocol.
//!
//! | module | purpose |
//! |---|---|
//! | `config` | the `[gateway]` table |
//! | `listener`, `backlog`, `tls` | accept, limit and close connections |
//! | `linger` | closes a connection without losing the last reply |
//! | `arrival` | the time from which each command counts |
//! | `memory`, `stats` | the budget that all connections share, and counters for INFO |
//! | `access` | authentication and authorisation |
//! | `backend`, `listing`, `queue` | submit gets, puts and scans to the local core |
//! | `endpoints` | the Redis ports of all members, for Sentinel |
//! | `http`, `redis` | the two protocols |

mod access;
mod arrival;
mod backend;
mod backlog;
mod config;
mod endpoints;
mod http;
mod linger;
mod listener;
mod listing;
mod memory;
mod redis;
mod stats;
mod tls;

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use tokio::task::JoinSet;

use self::backend::Backend;
pub use self::config::GatewayConfig;
use self::listener::{Listener, Protocol};
#[cfg(fuzzing)]
pub use self::redis::fuzz;
pub(crate) use self::tls::GatewayTls;
use crate::context::ServerContext;
use crate::observe::lifecycle::Lifecycle;

/// How long connections get to finish when the node stops: a little more than the request timeout.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(6);

/// The open ports. Dropping it closes them and their connections.
#[derive(Debug)]
pub(crate) struct Gateway {
    tls: watch::Sender<GatewayTls>,
    lifecycle: Arc<Lifecycle>,
    backend: Arc<Backend>,
    listeners: JoinSet<()>,
}

impl Gateway {
    /// Opens the ports that are configured. An error names the address.
    pub(crate) fn start(
        config: &GatewayConfig,
        tls: GatewayTls,
        server: &Arc<ServerContext>,
        seed: u64,
    ) -> Result<Self, (SocketAddr, std::io::Error)> {
        let backend = Arc::new(Backend::new(config.clone(), Arc::clone(server), seed));
        server.clients.set_connections_max(config.connections_max);
        let mut gateway = Self {
            tls: watch::Sender::new(tls),
            lifecycle: Arc::clone(&server.lifecycle),
            backend: Arc::clone(&backend),
            listeners: JoinSet::new(),
        };
        for (address, protocol) in
            [(config.http_listen, Protocol::Http), (config.redis_listen, Protocol::Redis)]
        {
            let Some(address) = address else { continue };
            let epoch = server.pauses.epoch();
            match backlog::listen(address) {
                Ok(socket) => {
                    tracing::info!(address = %socket.local_addr().unwrap_or(address), ?protocol, "gateway listening");
                    let listener = Listener {
                        protocol,
                        backend: Arc::clone(&backend),
                        tls: gateway.tls.subscribe(),
                        epoch,
                    };
                    gateway.listeners.spawn(listener.accept(socket));
                }
                Err(error) if config.optional => {
                    let error = format!("{error}; change its address in [gateway], and restart the node");
                    server.failing.failed(&format!("bind an optional gateway port to {address}"), &error);
                }
                Err(error) => return Err((address, error)),
            }
        }
        if !gateway.listeners.is_empty() {
            server.lifecycle.set_refuses_tokens(true);
            tokio::spawn(Arc::clone(&backend).finish_starting());
        }
        gateway.listeners.spawn(redis::seek_relief(backend));
        server.services.get_or_init(|| config.services());
        Ok(gateway)
    }

    /// New connections get this certificate.
    pub(crate) fn reload(&self, tls: GatewayTls) {
        self.tls.send_replace(tls);
    }

    /// Applies reloaded limits.
    pub(crate) fn set_limits(&self, config: &GatewayConfig) {
        self.backend.memory.set_limit(config.memory_bytes_max);
        self.backend.clients().set_connections_max(config.connections_max);
    }

    /// Follows the TLS configuration across reloads.
    pub(crate) fn watch_tls(&self) -> watch::Receiver<GatewayTls> {
        self.tls.subscribe()
    }

    /// Closes the ports, then each connection between two requests. The core must keep serving meanwhile: client libraries reconnect
    /// after a closed connection, but pass an error reply on to the application.
    pub(crate) async fn stop(&mut self) {
        self.lifecycle.close_connections();
        let closed = async { while self.listeners.join_next().await.is_some() {} };
        if tokio::time::timeout(CLOSE_TIMEOUT, closed).await.is_err() {
            tracing::warn!("closing gateway connections that are still busy");
        }
        self.listeners.shutdown().await;
    }
}

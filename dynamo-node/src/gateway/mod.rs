//! The gateway lets applications in any language use the store, over HTTP and over the Redis protocol.
//!
//! | module | purpose |
//! |---|---|
//! | `config` | the table `[gateway]` |
//! | `listener` | accepts connections, does TLS, and bounds what strangers cost |
//! | `access` | who a caller is, and what it may do |
//! | `backend`, `listing`, `queue` | gets, puts and keys, handed to this node's own core |
//! | `http`, `redis` | the two protocols |

mod access;
mod backend;
mod config;
mod http;
mod listener;
mod listing;
mod queue;
mod redis;

use std::net::SocketAddr;
use std::sync::Arc;

use dynamo_transport::Credentials;
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio::task::JoinSet;

use self::backend::Backend;
pub use self::config::GatewayConfig;
use self::listener::{Listener, Protocol};
use crate::server::Reception;

/// The open ports. Dropping it closes them and their connections.
#[derive(Debug)]
pub(crate) struct Gateway {
    credentials: watch::Sender<Credentials>,
    listeners: JoinSet<()>,
}

impl Gateway {
    /// Opens the ports that are configured. An error names the address.
    pub(crate) async fn start(
        config: &GatewayConfig,
        credentials: &Credentials,
        reception: &Arc<Reception>,
        seed: u64,
    ) -> Result<Self, (SocketAddr, std::io::Error)> {
        let backend = Arc::new(Backend::new(config.clone(), Arc::clone(reception), seed));
        let mut gateway =
            Self { credentials: watch::Sender::new(credentials.clone()), listeners: JoinSet::new() };
        for (address, protocol) in
            [(config.http_listen, Protocol::Http), (config.redis_listen, Protocol::Redis)]
        {
            let Some(address) = address else { continue };
            match TcpListener::bind(address).await {
                Ok(socket) => {
                    tracing::info!(address = %socket.local_addr().unwrap_or(address), ?protocol, "applications are served");
                    let listener = Listener {
                        protocol,
                        backend: Arc::clone(&backend),
                        credentials: gateway.credentials.subscribe(),
                    };
                    gateway.listeners.spawn(listener.accept(socket));
                }
                Err(error) if config.optional => {
                    tracing::warn!(%address, ?protocol, %error, "applications are not served; give [gateway] another address");
                }
                Err(error) => return Err((address, error)),
            }
        }
        Ok(gateway)
    }

    /// New connections get this certificate.
    pub(crate) fn reload(&self, credentials: &Credentials) {
        self.credentials.send_replace(credentials.clone());
    }

    /// Returns when the ports are given back.
    pub(crate) async fn stop(&mut self) {
        self.listeners.shutdown().await;
    }
}

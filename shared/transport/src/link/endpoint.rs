//! A QUIC endpoint on one UDP port, with credentials that can be reloaded at run time.
//!
//! Nodes accept and open connections on the same port. Clients only open them.

use std::collections::BTreeSet;
use std::io;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::{Arc, PoisonError, RwLock};
use std::time::Duration;

use dynamo_types::wire::Plane;
use quinn::{EndpointConfig, Runtime, TokioRuntime};
use tokio::sync::{Mutex, mpsc};

use crate::error::LinkError;
use crate::link::admission::{Admission, negotiated_protocol, verify_node};
use crate::link::closing::{self, Close};
use crate::link::connection::Connection;
use crate::link::counters::{Counters, Refusal, SharedCounters};
use crate::link::own_dials::DialMark;
use crate::link::probe::ProbingSocket;
use crate::link::socket;
use crate::link::state::{EndpointContext, Link, Peer};
use crate::link::stream::{StreamSetupError, Streams};
use crate::link::turned_away::TurnedAway;
use crate::pki::credentials::Credentials;
use crate::pki::identity::{Identity, Role};
use crate::pki::revocation::RevocationList;
use crate::pki::tls;
use crate::settings::{self, Settings};

/// The backlog of [`Endpoint::accept`].
const ADMITTED_MAX: usize = 256;

/// The backlog of [`Endpoint::next_turned_away`].
const TURNED_AWAY_MAX: usize = 256;

/// A QUIC endpoint on one UDP port. Cheap to clone. Dropping the last clone closes all its connections.
#[derive(Debug, Clone)]
pub struct Endpoint {
    inner: Arc<Inner>,
}

/// An authenticated and authorised incoming connection.
#[derive(Debug)]
pub struct Accepted {
    /// The peer's identity.
    pub identity: Identity,
    /// The negotiated plane, which the peer's role is allowed to use.
    pub plane: Plane,
    /// The peer's address.
    pub remote_addr: SocketAddr,
    /// The open connection.
    pub connection: Connection,
}

#[derive(Debug)]
struct Inner {
    quinn: quinn::Endpoint,
    socket: Arc<ProbingSocket>,
    local_addr: SocketAddr,
    own: Arc<Identity>,
    client_configs: RwLock<Arc<ClientConfigs>>,
    admitted: Mutex<mpsc::Receiver<Connection>>,
    turned_away: Mutex<mpsc::Receiver<TurnedAway>>,
    settings: Arc<Settings>,
    counters: Arc<SharedCounters>,
    revoked: RevocationList,
    mark: DialMark,
}

/// The client configuration for each plane, replaced atomically on reload.
#[derive(Debug)]
struct ClientConfigs {
    configs: [(Plane, quinn::ClientConfig); 4],
    /// The serial number of the certificate that they present.
    serial: String,
}

impl Endpoint {
    /// Binds an address. The endpoint accepts connections only if `credentials` are a node's.
    ///
    /// Must be called within a tokio runtime.
    pub fn bind(addr: SocketAddr, credentials: &Credentials, settings: Settings) -> Result<Self, LinkError> {
        let unusable = |error: tls::Unusable| LinkError::CannotBind { addr, reason: error.to_string() };
        let bind_error = |error: io::Error| LinkError::CannotBind { addr, reason: error.to_string() };
        let settings = Arc::new(settings);
        let client_configs = ClientConfigs::new(credentials, &settings).map_err(unusable)?;
        let accepts = credentials.identity.role == Role::Node;
        let server = accepts.then(|| tls::server(credentials, &settings)).transpose().map_err(unusable)?;
        let socket = socket::bind(addr).map_err(|error| match error.kind() {
            io::ErrorKind::AddrInUse => LinkError::AddressInUse { addr },
            _ => bind_error(error),
        })?;
        if accepts {
            socket::warn_small_buffers(&socket);
        }
        // Clients need no stable reset key: they restart on a new port, and many may share one private key.
        let config = if accepts { credentials.reset.endpoint_config() } else { EndpointConfig::default() };
        let config = settings::taking_long_datagrams(config);
        let socket = TokioRuntime.wrap_udp_socket(socket.into()).map_err(bind_error)?;
        let socket = Arc::new(ProbingSocket::new(socket, accepts));
        let quinn =
            quinn::Endpoint::new_with_abstract_socket(config, server, socket.clone(), Arc::new(TokioRuntime))
                .map_err(bind_error)?;
        let local_addr = quinn.local_addr().map_err(bind_error)?;
        let counters = Arc::new(SharedCounters::default());
        let (sender, admitted) = mpsc::channel(ADMITTED_MAX);
        let (rejections, turned_away) = mpsc::channel(TURNED_AWAY_MAX);
        let own = Arc::clone(&credentials.identity);
        let revoked = RevocationList::default();
        let admission = Arc::new(Admission {
            own: Arc::clone(&own),
            settings: Arc::clone(&settings),
            counters: Arc::clone(&counters),
            limiter: Arc::default(),
            revoked: revoked.clone(),
            turned_away: rejections,
        });
        let mark = DialMark::new();
        if accepts {
            tokio::spawn(accept_loop(quinn.clone(), mark, admission, sender));
        }
        let client_configs = RwLock::new(Arc::new(client_configs));
        let admitted = Mutex::new(admitted);
        let turned_away = Mutex::new(turned_away);
        let inner = Inner {
            quinn,
            socket,
            local_addr,
            own,
            client_configs,
            admitted,
            turned_away,
            settings,
            counters,
            revoked,
            mark,
        };
        Ok(Self { inner: Arc::new(inner) })
    }

    /// Creates a client endpoint on an ephemeral port, dual-stack if the host supports it.
    pub fn dialer(credentials: &Credentials, settings: Settings) -> Result<Self, LinkError> {
        let v6 = SocketAddr::from((Ipv6Addr::UNSPECIFIED, 0));
        let v4 = SocketAddr::from((Ipv4Addr::UNSPECIFIED, 0));
        Self::bind(v6, credentials, settings.clone()).or_else(|_| Self::bind(v4, credentials, settings))
    }

    /// Waits for the next admitted connection. Returns `None` if the endpoint is closed or is not a node's.
    pub async fn accept(&self) -> Option<Accepted> {
        let connection = self.inner.admitted.lock().await.recv().await?;
        Some(Accepted {
            identity: connection.identity().clone(),
            plane: connection.plane(),
            remote_addr: connection.remote_addr(),
            connection,
        })
    }

    /// Waits for the next rejected connection. Returns `None` if the endpoint is closed or is not a node's.
    ///
    /// Calling this is optional: beyond a backlog of a few hundred, reports are dropped but still counted.
    /// Connections rejected by the handshake limit are only counted.
    pub async fn next_turned_away(&self) -> Option<TurnedAway> {
        self.inner.turned_away.lock().await.recv().await
    }

    /// Connects to a node of this cluster and waits to be admitted, up to the handshake timeout.
    ///
    /// An address that leads back to this endpoint is unreachable.
    pub async fn dial(&self, addr: SocketAddr, plane: Plane) -> Result<Connection, LinkError> {
        let limit = self.inner.settings.handshake_timeout;
        match tokio::time::timeout(limit, self.dial_unbounded(addr, plane)).await {
            Ok(dialled) => dialled,
            Err(_) => Err(LinkError::Unreachable { addr, reason: format!("no response within {limit:?}") }),
        }
    }

    async fn dial_unbounded(&self, addr: SocketAddr, plane: Plane) -> Result<Connection, LinkError> {
        let unreachable = |reason: String| LinkError::Unreachable { addr, reason };
        let inner = &self.inner;
        let mut config = inner.client_configs().config(plane);
        inner.mark.apply(&mut config);
        let connecting = inner
            .quinn
            .connect_with(config, addr, tls::NODE_DNS_NAME)
            .map_err(|error| unreachable(error.to_string()))?;
        let quinn = connecting.await.map_err(|error| closing::dial_error(addr, error))?;
        let identity = verify_node(&quinn, &inner.own, &inner.revoked).map_err(|reason| {
            closing::close(&quinn, Close::Refused, &reason);
            LinkError::WrongPeer { addr, reason }
        })?;
        let (_, protocol) = negotiated_protocol(&quinn).ok_or_else(|| {
            let reason = "no protocol version was negotiated".to_owned();
            LinkError::WrongPeer { addr, reason }
        })?;
        let streams = Streams::open(&quinn, plane).await.map_err(|error| match error {
            StreamSetupError::Lost(error) => closing::dial_error(addr, error),
            StreamSetupError::Protocol(reason) => LinkError::WrongPeer { addr, reason: reason.into() },
        })?;
        let peer = Peer { identity, plane, protocol, addr, accepted: false };
        let settings = &inner.settings;
        let counters = &inner.counters;
        let revoked = &inner.revoked;
        let context = EndpointContext { settings, counters, revoked };
        // A dialled connection keeps its endpoint alive.
        let link = Link::start(quinn, peer, streams, context, self.clone());
        Ok(Connection::new(link))
    }

    /// Whether the node at `addr` echoes one datagram of 16 to 1,200 bytes in time. It needs no connection.
    pub async fn probe(&self, addr: SocketAddr, bytes: usize, timeout: Duration) -> bool {
        matches!(tokio::time::timeout(timeout, self.inner.socket.probe(addr, bytes)).await, Ok(Ok(())))
    }

    /// Uses new credentials for future connections. Open connections are unaffected.
    ///
    /// The cluster, role, name and node id must be the same. On error, nothing changes.
    pub fn reload(&self, credentials: &Credentials) -> Result<(), LinkError> {
        let inner = &self.inner;
        let invalid = |reason: String| LinkError::NotForThisEndpoint { reason };
        let own = &inner.own;
        let new = &credentials.identity;
        if (own.cluster, own.role, own.node, &own.name) != (new.cluster, new.role, new.node, &new.name) {
            return Err(invalid(format!(
                "it is for {new} in cluster {}, but this is {own} in cluster {}",
                new.cluster, own.cluster
            )));
        }
        let client_configs =
            ClientConfigs::new(credentials, &inner.settings).map_err(|error| invalid(error.to_string()))?;
        if own.role == Role::Node {
            let server =
                tls::server(credentials, &inner.settings).map_err(|error| invalid(error.to_string()))?;
            inner.quinn.set_server_config(Some(server));
        }
        *inner.client_configs.write().unwrap_or_else(PoisonError::into_inner) = Arc::new(client_configs);
        Ok(())
    }

    /// The identity from the certificate that the endpoint was created with.
    pub fn identity(&self) -> &Identity {
        &self.inner.own
    }

    /// The serial number of the current certificate, in lower-case hexadecimal.
    pub fn serial(&self) -> String {
        self.inner.client_configs().serial.clone()
    }

    /// Replaces the set of revoked serial numbers. Peers with a revoked certificate are rejected, and their
    /// open connections close immediately.
    pub fn revoke(&self, serials: BTreeSet<String>) {
        self.inner.revoked.set(serials);
    }

    /// The bound address.
    pub fn local_addr(&self) -> SocketAddr {
        self.inner.local_addr
    }

    /// The endpoint's limits and timeouts.
    pub fn settings(&self) -> &Settings {
        &self.inner.settings
    }

    /// A snapshot of the counters since the endpoint was bound.
    pub fn counters(&self) -> Counters {
        *self.inner.counters.lock()
    }

    /// Closes all connections with `reason`, and waits up to `limit` for the peers to be notified.
    pub async fn shutdown(&self, reason: &str, limit: Duration) {
        self.inner.quinn.close(Close::Done.code(), reason.as_bytes());
        // A peer that misses the notification detects the close through its idle timeout.
        let _ = tokio::time::timeout(limit, self.inner.quinn.wait_idle()).await;
    }
}

impl Inner {
    fn client_configs(&self) -> Arc<ClientConfigs> {
        Arc::clone(&self.client_configs.read().unwrap_or_else(PoisonError::into_inner))
    }
}

impl Drop for Inner {
    fn drop(&mut self) {
        self.quinn.close(Close::Done.code(), b"endpoint shut down");
    }
}

impl ClientConfigs {
    fn new(credentials: &Credentials, settings: &Settings) -> Result<Self, tls::Unusable> {
        let config = |plane| Ok((plane, tls::client(credentials, plane, settings)?));
        let [peer, client, look, admin] = Plane::ALL;
        let serial = credentials.identity.serial.clone();
        Ok(Self { configs: [config(peer)?, config(client)?, config(look)?, config(admin)?], serial })
    }

    fn config(&self, wanted: Plane) -> quinn::ClientConfig {
        let [(_, first), ..] = &self.configs;
        let found = self.configs.iter().find(|(plane, _)| *plane == wanted);
        found.map_or(first, |(_, config)| config).clone()
    }
}

/// Spawns an admission task for each incoming connection until the endpoint closes.
async fn accept_loop(
    quinn: quinn::Endpoint,
    mark: DialMark,
    admission: Arc<Admission>,
    admitted: mpsc::Sender<Connection>,
) {
    while let Some(incoming) = quinn.accept().await {
        let in_progress = admission.limiter.handshakes();
        if mark.is_on(&incoming) {
            incoming.refuse();
        } else if in_progress >= admission.settings.handshakes_max {
            admission.counters.refused(Refusal::TooMany);
            incoming.refuse();
        } else if in_progress >= admission.settings.handshakes_unproven_max && incoming.may_retry() {
            // Cannot fail, because `may_retry` is true.
            let _ = incoming.retry();
        } else {
            let handshake = admission.limiter.handshake();
            let admission = Arc::clone(&admission);
            let admitted = admitted.clone();
            tokio::spawn(async move {
                if let Some(link) = admission.admit(incoming).await {
                    // If the receiver is gone, dropping the connection closes it.
                    let _ = admitted.send(Connection::new(link)).await;
                }
                // A connection counts as a handshake until it is queued.
                drop(handshake);
            });
        }
    }
}

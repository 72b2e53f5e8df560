//! A QUIC endpoint on one UDP port, with credentials that can be reloaded at run time.
//!
//! Nodes accept and open connections on the same port. Clients only open them.

use std::collections::BTreeSet;
use std::io;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::{Arc, PoisonError, RwLock};
use std::time::Duration;

use quinn::{EndpointConfig, Runtime, TokioRuntime};
use shared::wire::Plane;
use tokio::sync::{Mutex, mpsc};

use crate::error::LinkError;
use crate::link::admission::{Admission, Handshake, negotiated_protocol, verify_node};
use crate::link::closing::{self, Close};
use crate::link::connection::Connection;
use crate::link::counters::{AtomicCounters, Counters, Refusal};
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
    dialling: RwLock<Arc<Dialling>>,
    admitted: Mutex<mpsc::Receiver<Connection>>,
    turned_away: Mutex<mpsc::Receiver<TurnedAway>>,
    settings: Arc<Settings>,
    tallies: Arc<AtomicCounters>,
    revoked: RevocationList,
}

/// The client configuration for each plane, replaced atomically on reload.
#[derive(Debug)]
struct Dialling {
    configs: [(Plane, quinn::ClientConfig); 4],
    /// The serial number of the certificate that they present.
    serial: String,
}

impl Endpoint {
    /// Binds an address. The endpoint accepts connections only if `credentials` are a node's.
    ///
    /// Must be called within a tokio runtime.
    pub fn bind(addr: SocketAddr, credentials: &Credentials, settings: Settings) -> Result<Self, LinkError> {
        let cannot = |reason: String| LinkError::CannotBind { addr, reason };
        let settings = Arc::new(settings);
        let dialling = Dialling::new(credentials, &settings).map_err(|error| cannot(error.to_string()))?;
        let accepts = credentials.identity.role == Role::Node;
        let server = accepts
            .then(|| tls::server(credentials, &settings))
            .transpose()
            .map_err(|e| cannot(e.to_string()))?;
        let socket = socket::bind(addr).map_err(|error| match error.kind() {
            io::ErrorKind::AddrInUse => LinkError::AddressInUse { addr },
            _ => cannot(error.to_string()),
        })?;
        if accepts {
            socket::warn_small_buffers(&socket);
        }
        // Clients need no stable reset key: they restart on a new port, and many may share one private key.
        let config = if accepts { credentials.reset.endpoint_config() } else { EndpointConfig::default() };
        let config = settings::taking_long_datagrams(config);
        let socket =
            TokioRuntime.wrap_udp_socket(socket.into()).map_err(|error| cannot(error.to_string()))?;
        let socket = Arc::new(ProbingSocket::new(socket, accepts));
        let quinn =
            quinn::Endpoint::new_with_abstract_socket(config, server, socket.clone(), Arc::new(TokioRuntime))
                .map_err(|error| cannot(error.to_string()))?;
        let local_addr = quinn.local_addr().map_err(|error| cannot(error.to_string()))?;
        let tallies = Arc::new(AtomicCounters::default());
        let (sender, admitted) = mpsc::channel(ADMITTED_MAX);
        let (turning, turned_away) = mpsc::channel(TURNED_AWAY_MAX);
        let own = Arc::clone(&credentials.identity);
        let revoked = RevocationList::default();
        let admission = Arc::new(Admission {
            own: Arc::clone(&own),
            settings: Arc::clone(&settings),
            tallies: Arc::clone(&tallies),
            limiter: Arc::default(),
            revoked: revoked.clone(),
            turned_away: turning,
        });
        if accepts {
            tokio::spawn(accept_loop(quinn.clone(), admission, sender));
        }
        let dialling = RwLock::new(Arc::new(dialling));
        let (admitted, turned_away) = (Mutex::new(admitted), Mutex::new(turned_away));
        let inner = Inner {
            quinn,
            socket,
            local_addr,
            own,
            dialling,
            admitted,
            turned_away,
            settings,
            tallies,
            revoked,
        };
        Ok(Self { inner: Arc::new(inner) })
    }

    /// Creates a client endpoint on an ephemeral port, dual-stack if the host supports it.
    pub fn dialer(credentials: &Credentials, settings: Settings) -> Result<Self, LinkError> {
        let (six, four) =
            (SocketAddr::from((Ipv6Addr::UNSPECIFIED, 0)), SocketAddr::from((Ipv4Addr::UNSPECIFIED, 0)));
        Self::bind(six, credentials, settings.clone()).or_else(|_| Self::bind(four, credentials, settings))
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
        let config = inner.dialling().config(plane);
        let connecting = inner
            .quinn
            .connect_with(config, addr, tls::NODE_DNS_NAME)
            .map_err(|error| unreachable(error.to_string()))?;
        let quinn = connecting.await.map_err(|error| closing::while_dialling(addr, error))?;
        let identity = verify_node(&quinn, &inner.own, &inner.revoked).map_err(|reason| {
            closing::close(&quinn, Close::Refused, &reason);
            LinkError::WrongPeer { addr, reason }
        })?;
        let streams = Streams::open(&quinn).await.map_err(|error| match error {
            StreamSetupError::Lost(error) => closing::while_dialling(addr, error),
            StreamSetupError::Protocol(reason) => LinkError::WrongPeer { addr, reason: reason.into() },
        })?;
        let (_, protocol) = negotiated_protocol(&quinn).ok_or_else(|| {
            let reason = "no protocol version was negotiated".to_owned();
            LinkError::WrongPeer { addr, reason }
        })?;
        let peer = Peer { identity, plane, protocol, addr, accepted: false };
        let (settings, tallies, revoked) = (&inner.settings, &inner.tallies, &inner.revoked);
        let context = EndpointContext { settings, tallies, revoked };
        // A dialled connection keeps its endpoint alive.
        let link = Link::start(quinn, peer, streams, context, self.clone());
        Ok(Connection::new(link))
    }

    /// Whether the node at `addr` echoes one datagram of 16 to 1,200 bytes in time. It needs no connection.
    /// Nodes before release 0.3 echo nothing.
    pub async fn probe(&self, addr: SocketAddr, bytes: usize, timeout: Duration) -> bool {
        matches!(tokio::time::timeout(timeout, self.inner.socket.probe(addr, bytes)).await, Ok(Ok(())))
    }

    /// Uses new credentials for future connections. Open connections are unaffected.
    ///
    /// The cluster, role, name and node id must be the same. On error, nothing changes.
    pub fn reload(&self, credentials: &Credentials) -> Result<(), LinkError> {
        let inner = &self.inner;
        let wrong = |reason: String| LinkError::NotForThisEndpoint { reason };
        let (own, new) = (&inner.own, &credentials.identity);
        if (own.cluster, own.role, own.node, &own.name) != (new.cluster, new.role, new.node, &new.name) {
            return Err(wrong(format!(
                "it is for {new} in cluster {}, but this is {own} in cluster {}",
                new.cluster, own.cluster
            )));
        }
        let dialling =
            Dialling::new(credentials, &inner.settings).map_err(|error| wrong(error.to_string()))?;
        if own.role == Role::Node {
            let server =
                tls::server(credentials, &inner.settings).map_err(|error| wrong(error.to_string()))?;
            inner.quinn.set_server_config(Some(server));
        }
        *inner.dialling.write().unwrap_or_else(PoisonError::into_inner) = Arc::new(dialling);
        Ok(())
    }

    /// The identity from the certificate that the endpoint was created with.
    pub fn identity(&self) -> &Identity {
        &self.inner.own
    }

    /// The serial number of the current certificate, in lower-case hexadecimal.
    pub fn serial(&self) -> String {
        self.inner.dialling().serial.clone()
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
        self.inner.tallies.snapshot()
    }

    /// Closes all connections with `reason`, and waits up to `limit` for the peers to be notified.
    pub async fn shutdown(&self, reason: &str, limit: Duration) {
        self.inner.quinn.close(Close::Done.code(), reason.as_bytes());
        // A peer that misses the notification detects the close through its idle timeout.
        let _ = tokio::time::timeout(limit, self.inner.quinn.wait_idle()).await;
    }
}

impl Inner {
    fn dialling(&self) -> Arc<Dialling> {
        Arc::clone(&self.dialling.read().unwrap_or_else(PoisonError::into_inner))
    }
}

impl Drop for Inner {
    fn drop(&mut self) {
        self.quinn.close(Close::Done.code(), b"endpoint shut down");
    }
}

impl Dialling {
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
async fn accept_loop(quinn: quinn::Endpoint, admission: Arc<Admission>, admitted: mpsc::Sender<Connection>) {
    while let Some(incoming) = quinn.accept().await {
        let under_way = admission.limiter.handshakes();
        if under_way >= admission.settings.handshakes_max {
            admission.tallies.refused(Refusal::TooMany);
            incoming.refuse();
        } else if under_way >= admission.settings.handshakes_unproven_max && incoming.may_retry() {
            // Cannot fail, because `may_retry` is true.
            let _ = incoming.retry();
        } else {
            tokio::spawn(accept_connection(
                incoming,
                Arc::clone(&admission),
                admission.limiter.handshake(),
                admitted.clone(),
            ));
        }
    }
}

async fn accept_connection(
    incoming: quinn::Incoming,
    admission: Arc<Admission>,
    handshake: Handshake,
    admitted: mpsc::Sender<Connection>,
) {
    if let Some(link) = admission.admit(incoming).await {
        // If the receiver is gone, dropping the connection closes it.
        let _ = admitted.send(Connection::new(link)).await;
    }
    drop(handshake);
}

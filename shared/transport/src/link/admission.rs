//! Authorises a connection after the TLS handshake, by the cluster and role in the peer's certificate.

use std::collections::HashMap;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, Mutex, PoisonError};

use dynamo_types::wire::{Plane, Protocol};
use quinn::crypto::rustls::HandshakeData;
use rustls::pki_types::CertificateDer;
use tokio::sync::mpsc;

use crate::link::closing::{self, Close};
use crate::link::counters::{Refusal, SharedCounters};
use crate::link::state::{EndpointContext, Link, Peer};
use crate::link::stream::{StreamSetupError, Streams};
use crate::link::turned_away::TurnedAway;
use crate::pki::identity::{Identity, NotAnIdentity, Role};
use crate::pki::revocation::RevocationList;
use crate::settings::Settings;

/// The endpoint state needed to admit connections.
#[derive(Debug)]
pub(crate) struct Admission {
    pub(crate) own: Arc<Identity>,
    pub(crate) settings: Arc<Settings>,
    pub(crate) counters: Arc<SharedCounters>,
    pub(crate) limiter: Arc<ConnectionLimiter>,
    pub(crate) revoked: RevocationList,
    pub(crate) turned_away: mpsc::Sender<TurnedAway>,
}

/// A failed admission: the cause, the message for the peer, and the peer's details if known.
struct Rejection {
    /// `None` if the peer disconnected rather than being rejected.
    refusal: Option<Refusal>,
    message: String,
    plane: Option<Plane>,
    identity: Option<Box<Identity>>,
}

impl Rejection {
    fn new(refusal: Refusal, message: impl Into<String>) -> Self {
        Self { refusal: Some(refusal), message: message.into(), plane: None, identity: None }
    }
}

impl Admission {
    /// Performs the handshake, authorisation and stream setup. Counts and reports a rejection.
    pub(crate) async fn admit(&self, incoming: quinn::Incoming) -> Option<Arc<Link>> {
        let remote_addr = canonical_addr(incoming.remote_address());
        let limit = self.settings.handshake_timeout;
        let rejection = match tokio::time::timeout(limit, self.admit_unbounded(incoming)).await {
            Ok(Ok(link)) => return Some(link),
            Ok(Err(rejection)) => rejection,
            Err(_) => Rejection::new(Refusal::Other, TurnedAway::TIMEOUT),
        };
        let Rejection { refusal, message: reason, plane, identity } = rejection;
        let identity = identity.map(|identity| *identity);
        let Some(refusal) = refusal else {
            tracing::debug!(%remote_addr, reason, "client disconnected");
            return None;
        };
        self.counters.refused(refusal);
        tracing::debug!(%remote_addr, reason, "connection rejected");
        // If the report is dropped because the channel is full or closed, the counters still record it.
        let _ = self.turned_away.try_send(TurnedAway { remote_addr, identity, plane, reason });
        None
    }

    async fn admit_unbounded(&self, incoming: quinn::Incoming) -> Result<Arc<Link>, Rejection> {
        let connection = match incoming.accept() {
            Ok(connecting) => connecting.await,
            Err(error) => Err(error),
        }
        .map_err(|error| failed(&error))?;
        let (peer, permit) = self.authorise(&connection).inspect_err(|rejection| {
            let close =
                if rejection.refusal == Some(Refusal::TooMany) { Close::Busy } else { Close::Refused };
            closing::close(&connection, close, &rejection.message);
        })?;
        let mut streams =
            Streams::accept(&connection, peer.plane).await.map_err(|error| lost(&connection, error))?;
        streams.welcome().await.map_err(|error| lost(&connection, error))?;
        let settings = &self.settings;
        let counters = &self.counters;
        let revoked = &self.revoked;
        Ok(Link::start(connection, peer, streams, EndpointContext { settings, counters, revoked }, permit))
    }

    fn authorise(&self, connection: &quinn::Connection) -> Result<(Peer, Permit), Rejection> {
        let (plane, protocol) = negotiated_protocol(connection)
            .ok_or_else(|| Rejection::new(Refusal::Other, "no ALPN protocol was negotiated"))?;
        let identity = identity_of(connection).map_err(|error| {
            let rejection = Rejection::new(Refusal::NoIdentity, error.to_string());
            Rejection { plane: Some(plane), ..rejection }
        })?;
        match self.permit(&identity, plane, protocol) {
            Ok(permit) => {
                let addr = canonical_addr(connection.remote_address());
                Ok((Peer { identity, plane, protocol, addr, accepted: true }, permit))
            }
            Err((refusal, message)) => {
                let refusal = Some(refusal);
                Err(Rejection { refusal, message, plane: Some(plane), identity: Some(Box::new(identity)) })
            }
        }
    }

    fn permit(
        &self,
        identity: &Identity,
        plane: Plane,
        protocol: Protocol,
    ) -> Result<Permit, (Refusal, String)> {
        if identity.cluster != self.own.cluster {
            let theirs = identity.cluster;
            let ours = self.own.cluster;
            let message = format!("the certificate is for cluster {theirs}, but this is cluster {ours}");
            return Err((Refusal::OtherCluster, message));
        }
        if let Some(message) = self.revoked.check(identity) {
            return Err((Refusal::Revoked, message));
        }
        if !identity.role.may_use(plane) {
            return Err((Refusal::Role, role_error(identity.role, plane)));
        }
        if protocol < Protocol::OLDEST_LIVE {
            let message = format!(
                "the calling program is too old: it speaks protocol {protocol}, and this node needs protocol {}; \
                 upgrade it to release {} or later",
                Protocol::OLDEST_LIVE,
                Protocol::OLDEST_LIVE_RELEASE
            );
            return Err((Refusal::Other, message));
        }
        self.limiter
            .permit(&identity.serial, &self.settings)
            .ok_or_else(|| (Refusal::TooMany, "too many connections".into()))
    }
}

/// Checks that a dialled peer is a node of this cluster with an unrevoked certificate.
pub(crate) fn verify_node(
    connection: &quinn::Connection,
    own: &Identity,
    revoked: &RevocationList,
) -> Result<Identity, String> {
    let identity = identity_of(connection).map_err(|error| error.to_string())?;
    if identity.cluster != own.cluster {
        let theirs = identity.cluster;
        let ours = own.cluster;
        return Err(format!("it belongs to cluster {theirs}, not {ours}"));
    }
    if identity.role != Role::Node {
        return Err(format!("its certificate has the role {}, not node", identity.role));
    }
    if let Some(message) = revoked.check(&identity) {
        return Err(message);
    }
    Ok(identity)
}

fn role_error(role: Role, plane: Plane) -> String {
    let restriction = match plane {
        Plane::Peer => "only nodes may replicate",
        Plane::Client => "only admin and client certificates may read or write data",
        Plane::Status => "it may not read cluster status",
        Plane::Admin => "only admin certificates may change the cluster",
    };
    format!("the certificate's role is {role}: {restriction}")
}

/// The plane and protocol version selected by ALPN.
pub(crate) fn negotiated_protocol(connection: &quinn::Connection) -> Option<(Plane, Protocol)> {
    let data = connection.handshake_data()?.downcast::<HandshakeData>().ok()?;
    Plane::from_alpn(data.protocol.as_deref()?)
}

fn identity_of(connection: &quinn::Connection) -> Result<Identity, NotAnIdentity> {
    Ok(identity_with_access(connection)?.0)
}

pub(crate) fn identity_with_access(
    connection: &quinn::Connection,
) -> Result<(Identity, bool), NotAnIdentity> {
    Identity::with_access(&peer_certificate(connection)?)
}

pub(crate) fn peer_certificate(
    connection: &quinn::Connection,
) -> Result<CertificateDer<'static>, NotAnIdentity> {
    let chain = connection.peer_identity().and_then(|any| any.downcast::<Vec<CertificateDer<'_>>>().ok());
    let own = chain.and_then(|chain| chain.into_iter().next());
    own.ok_or_else(|| NotAnIdentity::Unreadable("no certificate found".into()))
}

/// Converts an IPv4-mapped address from a dual-stack socket back to IPv4.
fn canonical_addr(addr: SocketAddr) -> SocketAddr {
    SocketAddr::new(addr.ip().to_canonical(), addr.port())
}

fn failed(error: &quinn::ConnectionError) -> Rejection {
    let refusal = closing::distrust(error).map_or(Refusal::Other, Refusal::Distrust);
    let refusal = if closing::is_peer_disconnect(error) { None } else { Some(refusal) };
    let message = closing::sanitize(error.to_string().as_bytes());
    Rejection { refusal, message, plane: None, identity: None }
}

fn lost(connection: &quinn::Connection, error: StreamSetupError) -> Rejection {
    match error {
        StreamSetupError::Lost(error) => failed(&error),
        StreamSetupError::Protocol(message) => {
            closing::close(connection, Close::Refused, message);
            Rejection::new(Refusal::Other, message)
        }
    }
}

/// Counts accepted connections per certificate, and handshakes in progress.
#[derive(Debug, Default)]
pub(crate) struct ConnectionLimiter {
    counts: Mutex<ConnectionCounts>,
    handshakes: AtomicUsize,
}

#[derive(Debug, Default)]
struct ConnectionCounts {
    total: usize,
    by_certificate: HashMap<String, usize>,
}

/// A connection slot, released on drop.
#[derive(Debug)]
pub(crate) struct Permit {
    limiter: Arc<ConnectionLimiter>,
    serial: String,
}

/// A handshake slot, released on drop.
pub(crate) struct Handshake(Arc<ConnectionLimiter>);

impl ConnectionLimiter {
    fn permit(self: &Arc<Self>, serial: &str, settings: &Settings) -> Option<Permit> {
        let mut counts = self.counts.lock().unwrap_or_else(PoisonError::into_inner);
        let per_certificate = counts.by_certificate.get(serial).copied().unwrap_or(0);
        if counts.total >= settings.connections_max
            || per_certificate >= settings.connections_per_certificate_max
        {
            return None;
        }
        counts.total += 1;
        counts.by_certificate.insert(serial.to_owned(), per_certificate + 1);
        Some(Permit { limiter: Arc::clone(self), serial: serial.to_owned() })
    }

    pub(crate) fn handshake(self: &Arc<Self>) -> Handshake {
        self.handshakes.fetch_add(1, Relaxed);
        Handshake(Arc::clone(self))
    }

    pub(crate) fn handshakes(&self) -> usize {
        self.handshakes.load(Relaxed)
    }
}

impl Drop for Handshake {
    fn drop(&mut self) {
        self.0.handshakes.fetch_sub(1, Relaxed);
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        let mut counts = self.limiter.counts.lock().unwrap_or_else(PoisonError::into_inner);
        counts.total -= 1;
        if let Some(per_certificate) = counts.by_certificate.get_mut(&self.serial) {
            *per_certificate -= 1;
            if *per_certificate == 0 {
                counts.by_certificate.remove(&self.serial);
            }
        }
    }
}

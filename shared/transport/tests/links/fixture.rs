//! Test CAs, endpoints for each role, and raw QUIC peers that can violate the protocol.

#![allow(clippy::unwrap_used, reason = "a panic here is a finding")]

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use bytes::Bytes;
use dynamo_transport::{
    Authority, Clock, Connection, Credentials, Endpoint, Incoming, Issued, Role, Settings, Subject, Window,
};
use dynamo_types::id::{ClusterId, Name, NodeId};
use dynamo_types::wire::{Plane, Protocol};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use tokio::time::Instant;

pub(crate) const DAY_S: u64 = 24 * 60 * 60;

pub(crate) fn now() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_secs()
}

/// Valid from a year ago until a year from now.
pub(crate) fn long() -> Window {
    Window { not_before: now() - 365 * DAY_S, not_after: now() + 365 * DAY_S }
}

pub(crate) fn name(text: &str) -> Name {
    text.parse().unwrap()
}

pub(crate) fn authority(cluster: u128) -> Authority {
    Authority::create(ClusterId(cluster), long()).unwrap()
}

pub(crate) fn subject(role: Role) -> Subject {
    match role {
        Role::Node => Subject::Node { node: NodeId(1), name: name("node-1") },
        Role::Admin => Subject::Admin(name("alice")),
        Role::Operator => Subject::Operator(name("olga")),
        Role::Client => Subject::Client(name("carl")),
    }
}

pub(crate) fn with(authority: &Authority, issued: &Issued) -> Credentials {
    let pem = authority.certificate_pem();
    Credentials::from_pem(pem, &issued.certificate_pem, &issued.key_pem, &Clock::system()).unwrap()
}

pub(crate) fn credentials(authority: &Authority, role: Role) -> Credentials {
    with(authority, &authority.issue(&subject(role), long()).unwrap())
}

pub(crate) fn loopback() -> SocketAddr {
    "127.0.0.1:0".parse().unwrap()
}

/// A deadline that fails a stuck operation before the test runner times out.
pub(crate) fn deadline() -> Instant {
    Instant::now() + Duration::from_secs(30)
}

pub(crate) fn node_with(authority: &Authority, settings: Settings) -> Endpoint {
    Endpoint::bind(loopback(), &credentials(authority, Role::Node), settings).unwrap()
}

pub(crate) fn node(authority: &Authority) -> Endpoint {
    node_with(authority, Settings::default())
}

pub(crate) fn tool(authority: &Authority, role: Role) -> Endpoint {
    Endpoint::dialer(&credentials(authority, role), Settings::default()).unwrap()
}

/// Accepts all connections, keeps them open and echoes every request.
pub(crate) fn echo(endpoint: &Endpoint) {
    let endpoint = endpoint.clone();
    tokio::spawn(async move {
        while let Some(accepted) = endpoint.accept().await {
            tokio::spawn(echo_on(accepted.connection));
        }
    });
}

pub(crate) async fn echo_on(connection: Connection) {
    while let Some(incoming) = connection.next_incoming().await {
        if let Incoming::Ask { payload, responder } = incoming {
            responder.answer(payload);
        }
    }
}

/// Returns the client and server sides of a new connection.
pub(crate) async fn pair(node: &Endpoint, tool: &Endpoint) -> (Connection, Connection) {
    let (dialled, accepted) = tokio::join!(tool.dial(node.local_addr(), Plane::Client), node.accept());
    (dialled.unwrap(), accepted.unwrap().connection)
}

/// Polls until the value equals `expected`. Panics with the last value on timeout.
pub(crate) async fn eventually<T: PartialEq + std::fmt::Debug>(observe: impl Fn() -> T, expected: T) {
    let give_up_at = deadline();
    while observe() != expected {
        assert!(Instant::now() < give_up_at, "{:?} was expected, {:?} was seen", expected, observe());
        tokio::task::yield_now().await;
    }
}

pub(crate) async fn assert_echoes(connection: &Connection) {
    let request = Bytes::from_static(b"are you there?");
    assert_eq!(connection.ask(request.clone(), deadline()).await, Ok(request));
}

/// Issues a certificate with arbitrary URIs, valid for both client and server use.
pub(crate) fn forged(authority: &Authority, uris: &[&str]) -> Issued {
    let key = rcgen::KeyPair::generate().unwrap();
    let params = rcgen::CertificateParams::new(["dynamo".to_owned()]);
    let mut params = params.unwrap();
    params.subject_alt_names.extend(uris.iter().map(|uri| rcgen::SanType::URI((*uri).try_into().unwrap())));
    let authority_key = rcgen::KeyPair::from_pem(&authority.key_pem()).unwrap();
    let issuer = rcgen::Issuer::from_ca_cert_pem(authority.certificate_pem(), authority_key).unwrap();
    let identity = authority.issue(&subject(Role::Client), long()).unwrap().identity;
    let certificate_pem = params.signed_by(&key, &issuer).unwrap().pem();
    Issued { certificate_pem, key_pem: key.serialize_pem(), identity }
}

fn chain_and_key(issued: &Issued) -> (Vec<CertificateDer<'static>>, PrivateKeyDer<'static>) {
    let certificate = CertificateDer::from_pem_slice(issued.certificate_pem.as_bytes()).unwrap();
    (vec![certificate], PrivateKeyDer::from_pem_slice(issued.key_pem.as_bytes()).unwrap())
}

fn provider() -> Arc<rustls::crypto::CryptoProvider> {
    Arc::new(rustls::crypto::aws_lc_rs::default_provider())
}

/// Opens a raw QUIC connection with an optional certificate and any ALPN identifier.
pub(crate) async fn dial_raw(
    authority: &Authority,
    issued: Option<&Issued>,
    alpn: &[u8],
    addr: SocketAddr,
) -> Result<(quinn::Endpoint, quinn::Connection), quinn::ConnectionError> {
    dial_with(client_tls(provider(), authority, issued), alpn, addr).await
}

pub(crate) fn client_tls(
    provider: Arc<rustls::crypto::CryptoProvider>,
    authority: &Authority,
    issued: Option<&Issued>,
) -> rustls::ClientConfig {
    let mut roots = rustls::RootCertStore::empty();
    roots.add(CertificateDer::from_pem_slice(authority.certificate_pem().as_bytes()).unwrap()).unwrap();
    let builder = rustls::ClientConfig::builder_with_provider(provider)
        .with_protocol_versions(&[&rustls::version::TLS13])
        .unwrap()
        .with_root_certificates(roots);
    match issued.map(chain_and_key) {
        Some((chain, key)) => builder.with_client_auth_cert(chain, key).unwrap(),
        None => builder.with_no_client_auth(),
    }
}

pub(crate) async fn dial_with(
    mut tls: rustls::ClientConfig,
    alpn: &[u8],
    addr: SocketAddr,
) -> Result<(quinn::Endpoint, quinn::Connection), quinn::ConnectionError> {
    tls.alpn_protocols = vec![alpn.to_vec()];
    let crypto = quinn::crypto::rustls::QuicClientConfig::try_from(tls).unwrap();
    let endpoint = quinn::Endpoint::client(loopback()).unwrap();
    let connecting =
        endpoint.connect_with(quinn::ClientConfig::new(Arc::new(crypto)), addr, "dynamo").unwrap();
    Ok((endpoint, connecting.await?))
}

/// A raw QUIC server that presents the given certificate and accepts every client.
pub(crate) fn raw_server(issued: &Issued, protocol: Protocol) -> quinn::Endpoint {
    let (chain, key) = chain_and_key(issued);
    let mut tls = rustls::ServerConfig::builder_with_provider(provider())
        .with_protocol_versions(&[&rustls::version::TLS13])
        .unwrap()
        .with_no_client_auth()
        .with_single_cert(chain, key)
        .unwrap();
    tls.alpn_protocols = Plane::ALL.map(|plane| plane.alpn(protocol)).to_vec();
    let crypto = quinn::crypto::rustls::QuicServerConfig::try_from(tls).unwrap();
    let config = quinn::ServerConfig::with_crypto(Arc::new(crypto));
    let endpoint = quinn::Endpoint::server(config, loopback()).unwrap();
    let accepting = endpoint.clone();
    tokio::spawn(async move {
        while let Some(incoming) = accepting.accept().await {
            if let Ok(connection) = incoming.await {
                connection.closed().await;
            }
        }
    });
    endpoint
}

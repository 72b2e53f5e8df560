//! rustls configurations. QUIC uses mutual TLS 1.3. The application TCP ports also accept TLS 1.2 and clients
//! without a certificate.
//!
//! Every node certificate carries one fixed DNS name for the host name check; the peer's identity is the
//! certificate's URI, checked after the handshake. Tickets, resumption and early data are disabled, because a
//! resumed session would skip client certificate verification.

use std::sync::Arc;

use dynamo_types::wire::{Plane, Protocol};
use quinn::crypto::rustls::{QuicClientConfig, QuicServerConfig};
use rustls::client::Resumption;
use rustls::crypto::CryptoProvider;
use rustls::crypto::aws_lc_rs::{self, cipher_suite, kx_group};
use rustls::server::NoServerSessionStorage;
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::version::{TLS12, TLS13};

use crate::pki::credentials::Credentials;
use crate::pki::server_certificate::ServerCertificate;
use crate::settings::Settings;

/// The DNS name in every node's certificate.
pub(crate) const NODE_DNS_NAME: &str = "dynamo";

/// The limit on connection attempts waiting to be accepted.
const INCOMING_MAX: usize = 4096;

/// The limits on buffered packets for one such attempt and for all of them.
const INCOMING_BYTES_MAX: u64 = 16 * 1024;
const INCOMING_BYTES_MAX_TOTAL: u64 = 16 * 1024 * 1024;

/// The credentials cannot be used in a TLS configuration.
#[derive(Debug, thiserror::Error)]
#[error("TLS cannot use the certificate: {0}")]
pub(crate) struct Unusable(String);

impl Unusable {
    fn because(reason: impl std::fmt::Display) -> Self {
        Self(reason.to_string())
    }
}

/// The fixed set of algorithms for QUIC. AES-128 is preferred, since QUIC requires it anyway. A client sends
/// a key share for both exchanges, so a peer without the post-quantum one needs no further round trip.
pub(crate) fn provider() -> Arc<CryptoProvider> {
    Arc::new(CryptoProvider {
        cipher_suites: vec![
            cipher_suite::TLS13_AES_128_GCM_SHA256,
            cipher_suite::TLS13_AES_256_GCM_SHA384,
            cipher_suite::TLS13_CHACHA20_POLY1305_SHA256,
        ],
        kx_groups: vec![kx_group::X25519MLKEM768, kx_group::X25519],
        ..aws_lc_rs::default_provider()
    })
}

/// A node's server configuration. It offers every plane and protocol version, and the server's newest-first
/// order decides. Roles and retired protocols are rejected after the handshake, so that the rejection can carry a reason.
pub(crate) fn server(
    credentials: &Credentials,
    settings: &Settings,
) -> Result<quinn::ServerConfig, Unusable> {
    let mut tls = rustls::ServerConfig::builder_with_details(provider(), Arc::new(settings.clock.clone()))
        .with_protocol_versions(&[&TLS13])
        .map_err(Unusable::because)?
        .with_client_cert_verifier(credentials.trust.client_verifier())
        .with_cert_resolver(Arc::new(SingleCertAndKey::from(Arc::clone(&credentials.key))));
    tls.alpn_protocols = Plane::ALL.into_iter().flat_map(|plane| settings.alpns(plane)).collect();
    for protocol in Protocol::all().filter(|&protocol| protocol < Protocol::OLDEST_LIVE) {
        tls.alpn_protocols.extend(Plane::ALL.map(|plane| plane.alpn(protocol)));
    }
    tls.send_tls13_tickets = 0;
    tls.session_storage = Arc::new(NoServerSessionStorage {});
    tls.max_early_data_size = 0;
    let crypto = QuicServerConfig::try_from(tls).map_err(Unusable::because)?;
    let mut config = quinn::ServerConfig::with_crypto(Arc::new(crypto));
    config
        .transport_config(Arc::new(settings.transport()))
        .migration(false)
        .max_incoming(INCOMING_MAX)
        .incoming_buffer_size(INCOMING_BYTES_MAX)
        .incoming_buffer_size_total(INCOMING_BYTES_MAX_TOTAL);
    config.validation_token.sent(0);
    Ok(config)
}

impl Credentials {
    /// The TLS configuration for a node's TCP application ports. Client certificates are optional, so the
    /// server must require a token from clients without one.
    pub fn tcp_server(&self) -> rustls::ServerConfig {
        self.tcp_config(&self.key)
    }

    /// Like [`Self::tcp_server`], but presents `certificate` instead of the node's own. Client certificates
    /// are still verified against the cluster's CA.
    pub fn tcp_server_with(&self, certificate: &ServerCertificate) -> rustls::ServerConfig {
        self.tcp_config(&certificate.key)
    }

    fn tcp_config(&self, key: &Arc<CertifiedKey>) -> rustls::ServerConfig {
        let mut tls = rustls::ServerConfig::builder_with_provider(Arc::new(aws_lc_rs::default_provider()))
            .with_protocol_versions(&[&TLS13, &TLS12])
            .expect("the default provider has cipher suites for both versions")
            .with_client_cert_verifier(Arc::new(crate::pki::trust::OptionalClientAuth {
                all: self.trust.client_verifier(),
            }))
            .with_cert_resolver(Arc::new(SingleCertAndKey::from(Arc::clone(key))));
        tls.send_tls13_tickets = 0;
        tls.session_storage = Arc::new(NoServerSessionStorage {});
        tls
    }
}

/// The client configuration for one plane.
pub(crate) fn client(
    credentials: &Credentials,
    plane: Plane,
    settings: &Settings,
) -> Result<quinn::ClientConfig, Unusable> {
    let mut tls = rustls::ClientConfig::builder_with_details(provider(), Arc::new(settings.clock.clone()))
        .with_protocol_versions(&[&TLS13])
        .map_err(Unusable::because)?
        // The custom verifier still performs full verification. See `trust`.
        .dangerous()
        .with_custom_certificate_verifier(credentials.trust.server_verifier())
        .with_client_cert_resolver(Arc::new(SingleCertAndKey::from(Arc::clone(&credentials.key))));
    tls.alpn_protocols = settings.alpns(plane).collect();
    tls.resumption = Resumption::disabled();
    tls.enable_early_data = false;
    let crypto = QuicClientConfig::try_from(tls).map_err(Unusable::because)?;
    let mut config = quinn::ClientConfig::new(Arc::new(crypto));
    config.transport_config(Arc::new(settings.transport()));
    Ok(config)
}

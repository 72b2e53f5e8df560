//! rustls configurations. QUIC uses mutual TLS 1.3. The application TCP ports also accept TLS 1.2 and clients
//! without a certificate.
//!
//! Every node certificate carries one fixed DNS name for the host name check; the peer's identity is the
//! certificate's URI, checked after the handshake. Tickets, resumption and early data are disabled, because a
//! resumed session would skip client certificate verification.

use std::sync::Arc;

use quinn::crypto::rustls::{QuicClientConfig, QuicServerConfig};
use rustls::client::Resumption;
use rustls::crypto::{CryptoProvider, ring};
use rustls::server::NoServerSessionStorage;
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::version::{TLS12, TLS13};
use shared::wire::Plane;

use crate::pki::credentials::Credentials;
use crate::pki::server_certificate::ServerCertificate;
use crate::settings::Settings;

/// The DNS name in every node's certificate.
pub(crate) const NODE_DNS_NAME: &str = "dynamo";

/// Callers whose first packet waits to be looked at.
const INCOMING_MAX: usize = 4096;

/// Packets that are kept for one such caller, and for all of them, bytes.
const INCOMING_BYTES_MAX: u64 = 16 * 1024;
const INCOMING_BYTES_MAX_TOTAL: u64 = 16 * 1024 * 1024;

/// A TLS configuration cannot be made of these credentials; the reason in words.
#[derive(Debug, thiserror::Error)]
#[error("TLS cannot use the certificate: {0}")]
pub(crate) struct Unusable(String);

impl Unusable {
    fn because(reason: impl std::fmt::Display) -> Self {
        Self(reason.to_string())
    }
}

/// The one set of algorithms: AES-128 first (QUIC needs it anyway), one key exchange.
pub(crate) fn provider() -> Arc<CryptoProvider> {
    Arc::new(CryptoProvider {
        cipher_suites: vec![
            ring::cipher_suite::TLS13_AES_128_GCM_SHA256,
            ring::cipher_suite::TLS13_AES_256_GCM_SHA384,
            ring::cipher_suite::TLS13_CHACHA20_POLY1305_SHA256,
        ],
        kx_groups: vec![ring::kx_group::X25519],
        ..ring::default_provider()
    })
}

/// What a node accepts with: every plane in every protocol, the newest first, which is the order that decides; and every role: who may use
/// which plane is decided after the handshake, in words.
pub(crate) fn server(
    credentials: &Credentials,
    settings: &Settings,
) -> Result<quinn::ServerConfig, Unusable> {
    let mut tls = rustls::ServerConfig::builder_with_details(provider(), Arc::new(settings.clock.clone()))
        .with_protocol_versions(&[&TLS13])
        .map_err(Unusable::because)?
        .with_client_cert_verifier(credentials.trust.callers())
        .with_cert_resolver(Arc::new(SingleCertAndKey::from(Arc::clone(&credentials.key))));
    tls.alpn_protocols = Plane::ALL.into_iter().flat_map(|plane| settings.alpns(plane)).collect();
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
    /// What a node accepts applications with over TCP. A caller may come without a certificate, so the server has to ask for a token then.
    pub fn tcp_server(&self) -> Result<rustls::ServerConfig, rustls::Error> {
        self.tcp_config(&self.key)
    }

    /// The same, presenting `certificate` instead of the node's own. Client certificates are still verified against the cluster's CA.
    pub fn tcp_server_with(
        &self,
        certificate: &ServerCertificate,
    ) -> Result<rustls::ServerConfig, rustls::Error> {
        self.tcp_config(&certificate.key)
    }

    fn tcp_config(&self, key: &Arc<CertifiedKey>) -> Result<rustls::ServerConfig, rustls::Error> {
        let mut tls = rustls::ServerConfig::builder_with_provider(Arc::new(ring::default_provider()))
            .with_protocol_versions(&[&TLS13, &TLS12])?
            .with_client_cert_verifier(Arc::new(crate::pki::trust::OptionalClientAuth {
                all: self.trust.callers(),
            }))
            .with_cert_resolver(Arc::new(SingleCertAndKey::from(Arc::clone(key))));
        tls.send_tls13_tickets = 0;
        tls.session_storage = Arc::new(NoServerSessionStorage {});
        Ok(tls)
    }
}

/// What one dials a plane with.
pub(crate) fn client(
    credentials: &Credentials,
    plane: Plane,
    settings: &Settings,
) -> Result<quinn::ClientConfig, Unusable> {
    let mut tls = rustls::ClientConfig::builder_with_details(provider(), Arc::new(settings.clock.clone()))
        .with_protocol_versions(&[&TLS13])
        .map_err(Unusable::because)?
        // Verified all the same; see there.
        .dangerous()
        .with_custom_certificate_verifier(credentials.trust.nodes())
        .with_client_cert_resolver(Arc::new(SingleCertAndKey::from(Arc::clone(&credentials.key))));
    tls.alpn_protocols = settings.alpns(plane).collect();
    tls.resumption = Resumption::disabled();
    tls.enable_early_data = false;
    let crypto = QuicClientConfig::try_from(tls).map_err(Unusable::because)?;
    let mut config = quinn::ClientConfig::new(Arc::new(crypto));
    config.transport_config(Arc::new(settings.transport()));
    Ok(config)
}

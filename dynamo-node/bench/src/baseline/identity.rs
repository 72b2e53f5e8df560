//! The self-signed certificate that all baseline nodes and clients present and trust.

use std::fs;
use std::path::Path;
use std::sync::Arc;

use quinn::VarInt;
use quinn::crypto::rustls::{QuicClientConfig, QuicServerConfig};
use rustls::RootCertStore;
use rustls::crypto::{CryptoProvider, ring};
use rustls::pki_types::{CertificateDer, PrivateKeyDer, PrivatePkcs8KeyDer};
use rustls::server::WebPkiClientVerifier;
use rustls::version::TLS13;

use crate::BoxError;

/// The name in the certificate.
pub(crate) const NAME: &str = "baseline";

/// The same flow control windows as the store's.
const STREAM_WINDOW_BYTES: u32 = 8 * 1024 * 1024;
const CONNECTION_WINDOW_BYTES: u32 = 32 * 1024 * 1024;

/// Generates a certificate and key in `directory`.
pub(crate) fn write(directory: &Path) -> Result<(), BoxError> {
    fs::create_dir_all(directory)?;
    let generated = rcgen::generate_simple_self_signed([NAME.to_owned()])?;
    fs::write(directory.join("cert.der"), generated.cert.der())?;
    fs::write(directory.join("key.der"), generated.signing_key.serialize_der())?;
    Ok(())
}

/// Loads the server and client configurations.
pub(crate) fn read(directory: &Path) -> Result<(quinn::ServerConfig, quinn::ClientConfig), BoxError> {
    let certificate = CertificateDer::from(fs::read(directory.join("cert.der"))?);
    let key = PrivateKeyDer::from(PrivatePkcs8KeyDer::from(fs::read(directory.join("key.der"))?));
    let mut roots = RootCertStore::empty();
    roots.add(certificate.clone())?;
    let roots = Arc::new(roots);
    // The same cipher as the store's.
    let provider = Arc::new(CryptoProvider {
        cipher_suites: vec![ring::cipher_suite::TLS13_AES_128_GCM_SHA256],
        ..ring::default_provider()
    });
    let callers =
        WebPkiClientVerifier::builder_with_provider(Arc::clone(&roots), Arc::clone(&provider)).build()?;
    let server = rustls::ServerConfig::builder_with_provider(Arc::clone(&provider))
        .with_protocol_versions(&[&TLS13])?
        .with_client_cert_verifier(callers)
        .with_single_cert(vec![certificate.clone()], key.clone_key())?;
    let client = rustls::ClientConfig::builder_with_provider(provider)
        .with_protocol_versions(&[&TLS13])?
        .with_root_certificates(roots)
        .with_client_auth_cert(vec![certificate], key)?;
    let mut server = quinn::ServerConfig::with_crypto(Arc::new(QuicServerConfig::try_from(server)?));
    let mut client = quinn::ClientConfig::new(Arc::new(QuicClientConfig::try_from(client)?));
    let mut transport = dynamo_transport::settings::economical_transport();
    transport
        .max_idle_timeout(None)
        .stream_receive_window(VarInt::from_u32(STREAM_WINDOW_BYTES))
        .receive_window(VarInt::from_u32(CONNECTION_WINDOW_BYTES))
        .send_window(u64::from(CONNECTION_WINDOW_BYTES));
    let transport = Arc::new(transport);
    server.transport_config(Arc::clone(&transport));
    client.transport_config(transport);
    Ok((server, client))
}

//! TLS for probes. The certificate is verified after the handshake, because a node would count an aborted one as a
//! client's error. That is safe only because a probe sends no secret.

use std::io;
use std::net::IpAddr;
use std::sync::{Arc, OnceLock};

use dynamo_transport::Identity;
use dynamo_types::id::ClusterId;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::crypto::aws_lc_rs::default_provider;
use rustls::crypto::{WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{CertificateError, ClientConfig, DigitallySignedStruct, Error, RootCertStore, SignatureScheme};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

use crate::prelude::*;

/// The certificate that a port should present.
pub(super) struct Expected {
    /// Its holder, unless the gateway has a certificate of its own.
    pub(super) node: Option<(ClusterId, NodeId)>,
    /// False if applications need no TLS.
    pub(super) is_verified: bool,
}

impl Expected {
    pub(super) fn check_identity(&self, chain: &[CertificateDer<'_>]) -> Result<(), String> {
        let Some((cluster, node)) = self.node else { return Ok(()) };
        match chain.first().and_then(|leaf| Identity::from_der(leaf).ok()) {
            Some(found) if (found.cluster, found.node) == (cluster, Some(node)) => Ok(()),
            Some(found) => Err(format!("another server answers: {found} of cluster {}", found.cluster)),
            None => Err("another server answers, without a node's certificate".to_owned()),
        }
    }
}

/// The CAs of the profile and of this machine.
pub(super) struct Trust {
    cluster: RootCertStore,
    /// Adds the machine's, which are slow to load.
    all: OnceLock<RootCertStore>,
}

impl Trust {
    pub(super) fn new(ca: Option<PathBuf>) -> Self {
        let pem = ca
            .filter(|file| file.is_file())
            .and_then(|file| dynamo_transport::read_pem(&file).ok())
            .unwrap_or_default();
        let mut cluster = RootCertStore::empty();
        cluster
            .add_parsable_certificates(CertificateDer::pem_slice_iter(pem.as_bytes()).map_while(Result::ok));
        Self { cluster, all: OnceLock::new() }
    }

    pub(super) fn verify(
        &self,
        expected: &Expected,
        host: &str,
        chain: &[CertificateDer<'_>],
    ) -> Result<(), Error> {
        if !expected.is_verified {
            return Ok(());
        }
        let (leaf, intermediates) = chain.split_first().ok_or(Error::NoCertificatesPresented)?;
        let leaf = ParsedCertificate::try_from(leaf)?;
        let roots = if expected.node.is_some() { &self.cluster } else { self.all() };
        verify_server_cert_signed_by_trust_anchor(
            &leaf,
            roots,
            intermediates,
            UnixTime::now(),
            algorithms().all,
        )?;
        let name = ServerName::try_from(host).map_err(|_| Error::UnsupportedNameType)?;
        let Err(error) = verify_server_name(&leaf, &name) else { return Ok(()) };
        // Clients know such a node by a name that its certificate lists, and its identity has been checked.
        if expected.node.is_some() && is_address(host) && lists_only_names(&error) {
            return Ok(());
        }
        Err(error)
    }

    fn all(&self) -> &RootCertStore {
        self.all.get_or_init(|| {
            let mut all = self.cluster.clone();
            all.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
            all
        })
    }
}

/// The hosts that a certificate is valid for, if the error is that it lacks another.
pub(super) fn listed_hosts(error: &Error) -> Option<Vec<&str>> {
    /// Every node's certificate has this name, for its peers.
    const PEER_NAME: &str = "dynamo";
    let Error::InvalidCertificate(CertificateError::NotValidForNameContext { presented, .. }) = error else {
        return None;
    };
    // rustls gives the names only in their debug form.
    let hosts = presented.iter().filter_map(|name| {
        let host = name.strip_prefix("DnsName(").or_else(|| name.strip_prefix("IpAddress("))?;
        Some(host.trim_matches(['"', ')']))
    });
    Some(hosts.filter(|host| *host != PEER_NAME).collect())
}

fn lists_only_names(error: &Error) -> bool {
    let hosts = listed_hosts(error).unwrap_or_default();
    !hosts.is_empty() && !hosts.into_iter().any(is_address)
}

fn is_address(host: &str) -> bool {
    host.parse::<IpAddr>().is_ok()
}

pub(super) async fn connect(host: &str, stream: TcpStream) -> io::Result<TlsStream<TcpStream>> {
    let config = ClientConfig::builder_with_provider(Arc::new(default_provider()))
        .with_safe_default_protocol_versions()
        .map_err(io::Error::other)?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(VerifyLater))
        .with_no_client_auth();
    let name = ServerName::try_from(host.to_owned()).map_err(io::Error::other)?;
    stream.set_nodelay(true)?;
    TlsConnector::from(Arc::new(config)).connect(name, stream).await
}

fn algorithms() -> WebPkiSupportedAlgorithms {
    default_provider().signature_verification_algorithms
}

/// Checks only that the server holds the key of its certificate.
#[derive(Debug)]
struct VerifyLater;

impl ServerCertVerifier for VerifyLater {
    fn verify_server_cert(
        &self,
        _: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls12_signature(message, certificate, signature, &algorithms())
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls13_signature(message, certificate, signature, &algorithms())
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        algorithms().supported_schemes()
    }
}

//! The TLS configuration of the gateway's ports.

use std::sync::Arc;

use dynamo_transport::{Credentials, CredentialsError, ServerCertificate};
use tokio_rustls::TlsAcceptor;

use super::GatewayConfig;

/// The certificate that the gateway presents, and the CAs whose client certificates it accepts.
#[derive(Debug, Clone)]
pub(crate) struct GatewayTls {
    credentials: Credentials,
    /// `None`: the node's own certificate is presented.
    pub(crate) certificate: Option<ServerCertificate>,
}

impl GatewayTls {
    pub(crate) fn read(config: &GatewayConfig, credentials: &Credentials) -> Result<Self, CredentialsError> {
        let files = config.cert.as_deref().zip(config.key.as_deref());
        let certificate = files.map(|(cert, key)| ServerCertificate::read(cert, key)).transpose()?;
        Ok(Self { credentials: credentials.clone(), certificate })
    }

    pub(super) fn acceptor(&self) -> TlsAcceptor {
        let config = match &self.certificate {
            Some(certificate) => self.credentials.tcp_server_with(certificate),
            None => self.credentials.tcp_server(),
        };
        Arc::new(config).into()
    }
}

//! An ordinary TLS server certificate (RSA, ECDSA or Ed25519, from any CA) for the ports that applications use.

use std::path::Path;
use std::sync::Arc;

use rustls::sign::CertifiedKey;

use crate::pki::credentials::{self, CredentialsError, malformed, unusable};
use crate::settings::Clock;

/// A certificate chain and its private key. It has no role in the cluster. Cheap to clone.
#[derive(Debug, Clone)]
pub struct ServerCertificate {
    pub(crate) key: Arc<CertifiedKey>,
    subject: String,
    not_before: u64,
    not_after: u64,
}

impl ServerCertificate {
    /// Reads a chain, leaf first, and its key. Checks that they match and that the leaf is valid now; clients verify the rest.
    pub fn read(certificate: &Path, key: &Path) -> Result<Self, CredentialsError> {
        let chain = credentials::certificates(certificate, &credentials::read_pem(certificate)?)?;
        let private = credentials::matching_key(key, &credentials::read_key(key)?, &chain)?;
        let leaf = chain.first().ok_or_else(|| malformed(certificate, "certificate", &"it is empty"))?;
        let (_, leaf) =
            x509_parser::parse_x509_certificate(leaf).map_err(|error| unusable(certificate, &error))?;
        let [not_before, not_after] = [leaf.validity().not_before, leaf.validity().not_after]
            .map(|time| u64::try_from(time.timestamp()).unwrap_or(0));
        credentials::check_validity(certificate, not_before, not_after, Clock::system().now())?;
        let subject = leaf.subject().to_string();
        Ok(Self {
            key: credentials::certified_key(certificate, key, chain, private)?,
            subject,
            not_before,
            not_after,
        })
    }

    /// The start of validity, in Unix seconds.
    pub fn not_before(&self) -> u64 {
        self.not_before
    }

    /// The expiry time, in Unix seconds.
    pub fn not_after(&self) -> u64 {
        self.not_after
    }
}

impl std::fmt::Display for ServerCertificate {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}, valid until {}", self.subject, credentials::date(self.not_after))
    }
}

//! The cluster's private certificate authority (CA) and the certificates it issues.
//!
//! The crypto library generates keys; the caller supplies ids. See `revocation` for revoked certificates.

use std::io;
use std::net::IpAddr;
use std::path::{Path, PathBuf};

use dynamo_types::id::{ClusterId, Name, NodeId};
use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer,
    KeyPair, KeyUsagePurpose, PKCS_ED25519, PublicKeyData, SanType, SignatureAlgorithm,
};
use rustls::pki_types::CertificateDer;
use time::OffsetDateTime;
use x509_parser::extensions::GeneralName;
use x509_parser::prelude::{FromDer, X509Certificate};

use crate::pki::credentials::date;
use crate::pki::identity::{Identity, NotAnIdentity, READER, Role, hexadecimal, uri_of};
use crate::pki::pem;
use crate::pki::renewal::replacement_steps;
use crate::pki::tls::NODE_DNS_NAME;
use crate::settings::Clock;

/// Certificates are backdated by this much to tolerate clock skew.
const CLOCK_SKEW_S: u64 = 60 * 60;

const AUTHORITY_NAME_PREFIX: &str = "dynamo authority ";

/// A certificate's validity period, in Unix seconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Window {
    /// The start, inclusive.
    pub not_before: u64,
    /// The end, inclusive.
    pub not_after: u64,
}

impl Window {
    /// A period that ends `days` after `now` (Unix seconds). It starts an hour early to tolerate clock skew.
    pub fn days_from(now: u64, days: u32) -> Self {
        Self {
            not_before: now.saturating_sub(CLOCK_SKEW_S),
            not_after: now.saturating_add(u64::from(days) * 24 * 60 * 60),
        }
    }
}

/// The holder of a certificate to be issued.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Subject {
    /// A node.
    Node {
        /// The node id: new, or carried over from the certificate being replaced.
        node: NodeId,
        /// The node's name.
        name: Name,
    },
    /// An administrator.
    Admin(Name),
    /// An operator with read-only access to cluster status.
    Operator(Name),
    /// An application or user that reads and writes data.
    Client(Name),
}

impl Subject {
    /// The role that the certificate grants.
    pub fn role(&self) -> Role {
        match self {
            Self::Node { .. } => Role::Node,
            Self::Admin(_) => Role::Admin,
            Self::Operator(_) => Role::Operator,
            Self::Client(_) => Role::Client,
        }
    }

    fn name(&self) -> &Name {
        match self {
            Self::Node { name, .. } | Self::Admin(name) | Self::Operator(name) | Self::Client(name) => name,
        }
    }

    fn node(&self) -> Option<NodeId> {
        match self {
            Self::Node { node, .. } => Some(*node),
            _ => None,
        }
    }
}

/// An error from creating, loading or using a CA.
#[derive(Debug, thiserror::Error)]
pub enum AuthorityError {
    /// A file cannot be read or written.
    #[error("cannot {verb} {}: {source}", .path.display())]
    File {
        /// The operation: `read` or `write`.
        verb: &'static str,
        /// The file's path.
        path: PathBuf,
        /// The underlying I/O error.
        source: io::Error,
    },
    /// The CA key is accessible to users other than its owner.
    #[error("the CA key {path} is readable by other users (mode {mode:04o}): run `chmod 600 {path}`", path = .path.display())]
    KeyExposed {
        /// The key file.
        path: PathBuf,
        /// Its permission bits.
        mode: u32,
    },
    /// The input is not a cluster CA certificate.
    #[error("not a cluster CA certificate: {0}")]
    NotAnAuthority(String),
    /// The input is not a valid private key.
    #[error("cannot read the CA key: {0}")]
    Key(String),
    /// The validity period is empty or cannot be represented in a certificate.
    #[error("invalid validity period: Unix time {} to {}", .0.not_before, .0.not_after)]
    NoSuchWindow(Window),
    /// The CA has expired, so a new certificate would not be trusted.
    #[error("the CA expired on {}, so its certificates are no longer trusted", date(*.not_after))]
    Ended {
        /// The CA's expiry time, in Unix seconds.
        not_after: u64,
    },
    /// Key generation or signing failed.
    #[error("cannot create the certificate: {0}")]
    Signing(#[from] rcgen::Error),
    /// The issued certificate has no parsable identity.
    #[error("cannot create the certificate: {0}")]
    NotAnIdentity(#[from] NotAnIdentity),
}

/// A cluster's certificate authority, including its private key.
pub struct Authority {
    cluster: ClusterId,
    window: Window,
    /// This CA's certificate, followed by its predecessors' during a rotation.
    certificate_pem: String,
    issuer: Issuer<'static, KeyPair>,
}

impl std::fmt::Debug for Authority {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Authority").field("cluster", &self.cluster).finish_non_exhaustive()
    }
}

impl Authority {
    /// Creates a self-signed CA for a new cluster.
    pub fn create(cluster: ClusterId, window: Window) -> Result<Self, AuthorityError> {
        let key = KeyPair::generate_for(&PKCS_ED25519)?;
        let mut params = params(window, &format!("{AUTHORITY_NAME_PREFIX}{cluster}"))?;
        params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
        // Give each CA a unique subject, so that the old and new ones are distinguishable during a rotation.
        let fingerprint = hexadecimal(params.key_identifier(&key).get(..8).unwrap_or_default());
        params.distinguished_name.push(DnType::OrganizationalUnitName, fingerprint);
        let certificate_pem = params.self_signed(&key)?.pem();
        Ok(Self { cluster, window, certificate_pem, issuer: Issuer::new(params, key) })
    }

    /// Creates a successor to the CAs in a PEM bundle. Its bundle includes those that have not expired, so
    /// they stay trusted. Their keys are not needed, since one may have been lost.
    pub fn succeed(previous_pem: &str, window: Window, clock: &Clock) -> Result<Self, AuthorityError> {
        let (cluster, _) = describe(previous_pem)?;
        let mut successor = Self::create(cluster, window)?;
        for (der, before) in authorities_in(previous_pem)? {
            if cluster_in(&der)? != cluster {
                let reason = "the file contains CAs of several clusters".to_owned();
                return Err(AuthorityError::NotAnAuthority(reason));
            }
            if clock.now() <= before.not_after {
                successor.certificate_pem.push_str(&pem::encode_certificate(&der));
            }
        }
        Ok(successor)
    }

    /// Returns the details and PEM of the most recently created CA in a bundle.
    pub fn newest_in(pem: &str) -> Result<(AuthorityInfo, String), AuthorityError> {
        // On a tie, pick the first, because a successor precedes its predecessors.
        let newest = authorities_in(pem)?.into_iter().rev().max_by_key(|(_, info)| info.not_before);
        let (der, info) =
            newest.ok_or_else(|| AuthorityError::NotAnAuthority("no certificate found".into()))?;
        cluster_in(&der)?;
        Ok((info, pem::encode_certificate(&der)))
    }

    /// Loads a CA from its PEM certificate and private key.
    pub fn from_pem(certificate_pem: &str, key_pem: &str) -> Result<Self, AuthorityError> {
        let key = KeyPair::try_from(&pem::private_key(key_pem).map_err(AuthorityError::Key)?)?;
        let invalid = |reason: &str| AuthorityError::NotAnAuthority(reason.into());
        let all = authorities_in(certificate_pem)?;
        // In a bundle, use the certificate that matches the key.
        let matches_key = |(der, _): &&(CertificateDer<'static>, AuthorityInfo)| {
            let read = X509Certificate::from_der(der);
            read.is_ok_and(|(_, read)| {
                read.public_key().subject_public_key.data.as_ref() == key.public_key_raw()
            })
        };
        let own = all.iter().find(matches_key);
        let (der, own) = own.ok_or_else(|| invalid("the key does not match the certificate"))?;
        let cluster = cluster_in(der)?;
        let window = Window { not_before: own.not_before, not_after: own.not_after };
        let issuer = Issuer::from_ca_cert_der(der, key)?;
        Ok(Self { cluster, window, certificate_pem: certificate_pem.to_owned(), issuer })
    }

    /// Loads a CA from files. Rejects a key that other users can access.
    pub fn read(certificate: &Path, key: &Path) -> Result<Self, AuthorityError> {
        let failed = |path: &Path| {
            let path = path.to_owned();
            move |source| AuthorityError::File { verb: "read", path, source }
        };
        if let Some(mode) = dynamo_files::exposed_mode(key).map_err(failed(key))? {
            return Err(AuthorityError::KeyExposed { path: key.to_owned(), mode });
        }
        let certificate_pem = pem::read_pem(certificate).map_err(failed(certificate))?;
        let key_pem = pem::read_pem(key).map_err(failed(key))?;
        Self::from_pem(&certificate_pem, &key_pem)
    }

    /// The cluster that this CA issues certificates for.
    pub fn cluster(&self) -> ClusterId {
        self.cluster
    }

    /// The CA's validity period.
    pub fn window(&self) -> Window {
        self.window
    }

    /// The CA bundle that every node and client needs. During a rotation it includes the previous CA.
    pub fn certificate_pem(&self) -> &str {
        &self.certificate_pem
    }

    /// The private key, which should never leave the administrator's machine.
    pub fn key_pem(&self) -> String {
        pem::encode_key(self.issuer.key().serialized_der())
    }

    /// Writes the certificate (mode 0644) and key (0600), creating missing directories (0700).
    pub fn write(&self, certificate: &Path, key: &Path) -> Result<(), AuthorityError> {
        write_pair(certificate, &self.certificate_pem, key, &self.key_pem())
    }

    /// Like [`Self::write`], with a caller-supplied encoding of the key, such as an encrypted one.
    pub fn write_with_key(
        &self,
        certificate: &Path,
        key: &Path,
        key_pem: &str,
    ) -> Result<(), AuthorityError> {
        write_pair(certificate, &self.certificate_pem, key, key_pem)
    }

    /// Generates a key and issues a certificate for it, which expires no later than the CA.
    pub fn issue(&self, subject: &Subject, window: Window) -> Result<Issued, AuthorityError> {
        self.issue_for(subject, window, &[])
    }

    /// Like [`Self::issue`], adding host names and IP addresses as subject alternative names. The cluster
    /// itself does not check them.
    pub fn issue_for(
        &self,
        subject: &Subject,
        window: Window,
        names: &[String],
    ) -> Result<Issued, AuthorityError> {
        self.issue_as(subject.role().as_str(), subject, window, names)
    }

    /// Like [`Self::issue_for`], for a client that may not write.
    pub fn issue_reader(
        &self,
        name: Name,
        window: Window,
        names: &[String],
    ) -> Result<Issued, AuthorityError> {
        self.issue_as(READER, &Subject::Client(name), window, names)
    }

    /// Like [`Self::issue_for`], for the Ed25519 public key of a [`NewKey`](super::renewal::NewKey). Returns the certificate.
    pub fn certify(
        &self,
        subject: &Subject,
        window: Window,
        names: &[String],
        public_key: &[u8],
    ) -> Result<String, AuthorityError> {
        self.sign(subject.role().as_str(), subject, window, names, &Ed25519PublicKey(public_key))
    }

    fn issue_as(
        &self,
        role: &str,
        subject: &Subject,
        window: Window,
        names: &[String],
    ) -> Result<Issued, AuthorityError> {
        let key = KeyPair::generate_for(&PKCS_ED25519)?;
        let certificate_pem = self.sign(role, subject, window, names, &key)?;
        let identity = Identity::from_pem(&certificate_pem)?;
        Ok(Issued { certificate_pem, key_pem: pem::encode_key(key.serialized_der()), identity })
    }

    fn sign(
        &self,
        role: &str,
        subject: &Subject,
        window: Window,
        names: &[String],
        key: &impl PublicKeyData,
    ) -> Result<String, AuthorityError> {
        let ends = self.window.not_after;
        if window.not_before >= ends {
            return Err(AuthorityError::Ended { not_after: ends });
        }
        let window = Window { not_after: window.not_after.min(ends), ..window };
        let mut params = params(window, subject.name().as_str())?;
        let uri = uri_of(self.cluster, role, subject.node(), subject.name());
        params.subject_alt_names = vec![SanType::URI(uri.try_into()?)];
        params.is_ca = IsCa::ExplicitNoCa;
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth];
        if subject.role() == Role::Node {
            params.subject_alt_names.push(SanType::DnsName(NODE_DNS_NAME.try_into()?));
            params.extended_key_usages.push(ExtendedKeyUsagePurpose::ServerAuth);
        }
        for name in names {
            params.subject_alt_names.push(subject_alt_name(name)?);
        }
        params.use_authority_key_identifier_extension = true;
        Ok(params.signed_by(key, &self.issuer)?.pem())
    }
}

struct Ed25519PublicKey<'a>(&'a [u8]);

impl PublicKeyData for Ed25519PublicKey<'_> {
    fn der_bytes(&self) -> &[u8] {
        self.0
    }

    fn algorithm(&self) -> &'static SignatureAlgorithm {
        &PKCS_ED25519
    }
}

/// A newly issued certificate with its private key.
pub struct Issued {
    /// The certificate.
    pub certificate_pem: String,
    /// Its private key.
    pub key_pem: String,
    /// The identity in the certificate.
    pub identity: Identity,
}

impl std::fmt::Debug for Issued {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Issued").field("identity", &self.identity).finish_non_exhaustive()
    }
}

impl Issued {
    /// Writes the certificate (mode 0644) and key (0600), creating missing directories (0700). If it replaces a pair, a crash
    /// leaves a usable one.
    pub fn write(&self, certificate: &Path, key: &Path) -> Result<(), AuthorityError> {
        replacement_steps(certificate, &self.certificate_pem, key, &self.key_pem)
            .iter()
            .try_for_each(|(path, contents, mode)| write(path, contents, *mode))
    }
}

fn write_pair(
    certificate: &Path,
    certificate_pem: &str,
    key: &Path,
    key_pem: &str,
) -> Result<(), AuthorityError> {
    write(key, key_pem, 0o600)?;
    write(certificate, certificate_pem, 0o644)
}

fn write(path: &Path, contents: &str, mode: u32) -> Result<(), AuthorityError> {
    dynamo_files::write(path, contents, mode).map_err(|source| AuthorityError::File {
        verb: "write",
        path: path.to_owned(),
        source,
    })
}

/// Converts a host name or IP address to a subject alternative name.
fn subject_alt_name(name: &str) -> Result<SanType, AuthorityError> {
    Ok(match name.parse() {
        Ok(address) => SanType::IpAddress(address),
        Err(_) => SanType::DnsName(name.try_into()?),
    })
}

/// The host names and IP addresses among a PEM certificate's subject alternative names.
pub fn names_of(certificate_pem: &str) -> Result<Vec<String>, NotAnIdentity> {
    names_of_der(&pem::certificate(certificate_pem).map_err(NotAnIdentity::Unreadable)?)
}

pub(crate) fn names_of_der(der: &[u8]) -> Result<Vec<String>, NotAnIdentity> {
    let unreadable = NotAnIdentity::Unreadable;
    let (_, certificate) = X509Certificate::from_der(der).map_err(|error| unreadable(error.to_string()))?;
    let named = certificate.subject_alternative_name().map_err(|error| unreadable(error.to_string()))?;
    let names = named.iter().flat_map(|names| &names.value.general_names);
    Ok(names
        .filter_map(|name| match name {
            GeneralName::DNSName(name) if *name != NODE_DNS_NAME => Some((*name).to_owned()),
            GeneralName::IPAddress(bytes) => address(bytes).map(|address| address.to_string()),
            _ => None,
        })
        .collect())
}

fn address(bytes: &[u8]) -> Option<IpAddr> {
    let four = <[u8; 4]>::try_from(bytes).map(IpAddr::from);
    four.or_else(|_| <[u8; 16]>::try_from(bytes).map(IpAddr::from)).ok()
}

/// The subject and validity period of a CA certificate.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AuthorityInfo {
    /// The subject, which equals [`Identity::issuer`] of the certificates that it signed.
    pub name: String,
    /// The start of validity, in Unix seconds.
    pub not_before: u64,
    /// The expiry time, in Unix seconds.
    pub not_after: u64,
}

impl AuthorityInfo {
    /// Parses every certificate in a PEM bundle, in order.
    pub fn all_in(pem: &str) -> Result<Vec<Self>, AuthorityError> {
        Ok(authorities_in(pem)?.into_iter().map(|(_, info)| info).collect())
    }

    pub(crate) fn from_der(der: &[u8]) -> Result<Self, AuthorityError> {
        let (_, certificate) = X509Certificate::from_der(der)
            .map_err(|error| AuthorityError::NotAnAuthority(error.to_string()))?;
        let seconds = |time: i64| u64::try_from(time).unwrap_or(0);
        Ok(Self {
            name: certificate.subject().to_string(),
            not_before: seconds(certificate.validity().not_before.timestamp()),
            not_after: seconds(certificate.validity().not_after.timestamp()),
        })
    }
}

fn authorities_in(pem: &str) -> Result<Vec<(CertificateDer<'static>, AuthorityInfo)>, AuthorityError> {
    let all = pem::certificates(pem).map_err(AuthorityError::NotAnAuthority)?;
    all.into_iter().map(|der| AuthorityInfo::from_der(&der).map(|info| (der, info))).collect()
}

/// The cluster and validity period of the first CA in a PEM bundle.
pub fn describe(certificate_pem: &str) -> Result<(ClusterId, Window), AuthorityError> {
    let der = pem::certificate(certificate_pem).map_err(AuthorityError::NotAnAuthority)?;
    let AuthorityInfo { not_before, not_after, .. } = AuthorityInfo::from_der(&der)?;
    Ok((cluster_in(&der)?, Window { not_before, not_after }))
}

fn params(window: Window, common_name: &str) -> Result<CertificateParams, AuthorityError> {
    let mut params = CertificateParams::default();
    (params.not_before, params.not_after) = dates(window).ok_or(AuthorityError::NoSuchWindow(window))?;
    params.distinguished_name = DistinguishedName::new();
    params.distinguished_name.push(DnType::CommonName, common_name);
    Ok(params)
}

fn dates(window: Window) -> Option<(OffsetDateTime, OffsetDateTime)> {
    let date = |second: u64| OffsetDateTime::from_unix_timestamp(i64::try_from(second).ok()?).ok();
    let from = date(window.not_before)?;
    let until = date(window.not_after)?;
    (from < until).then_some((from, until))
}

fn cluster_in(der: &[u8]) -> Result<ClusterId, AuthorityError> {
    let invalid = |reason: String| AuthorityError::NotAnAuthority(reason);
    let (_, certificate) = X509Certificate::from_der(der).map_err(|error| invalid(error.to_string()))?;
    let name = certificate.subject().iter_common_name().next().and_then(|name| name.as_str().ok());
    let cluster = name.and_then(|name| name.strip_prefix(AUTHORITY_NAME_PREFIX));
    match cluster.and_then(|cluster| cluster.parse().ok()) {
        Some(cluster) if certificate.is_ca() => Ok(cluster),
        _ => Err(invalid("its subject has no cluster id".into())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn subject_alt_names_round_trip() {
        let window = Window::days_from(1_700_000_000, 30);
        let authority = Authority::create(ClusterId(7), window).unwrap();
        let name: Name = "node-1".parse().unwrap();
        let subject = Subject::Node { node: NodeId(1), name };
        let names = ["n1.example", "192.0.2.1", "2001:db8::1"].map(str::to_owned);
        let issued = authority.issue_for(&subject, window, &names).unwrap();
        assert_eq!(names_of(&issued.certificate_pem).unwrap(), names);
        assert_eq!(issued.identity.node, Some(NodeId(1)));
        let plain = authority.issue(&subject, window).unwrap();
        assert_eq!(names_of(&plain.certificate_pem).unwrap(), [""; 0]);
        assert!(authority.issue_for(&subject, window, &["käse".to_owned()]).is_err());
        assert_eq!(describe(authority.certificate_pem()).unwrap(), (ClusterId(7), window));
        assert!(describe(&issued.certificate_pem).is_err());
    }
}

//! The cluster's private certificate authority (CA) and the certificates it issues.
//!
//! The crypto library generates keys; the caller supplies ids. See `revocation` for revoked certificates.

use std::io;
use std::net::IpAddr;
use std::path::{Path, PathBuf};

use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer,
    KeyPair, KeyUsagePurpose, PKCS_ED25519, SanType,
};
use rustls::pki_types::CertificateDer;
use shared::id::{ClusterId, Name, NodeId};
use time::OffsetDateTime;
use x509_parser::extensions::GeneralName;
use x509_parser::prelude::{FromDer, X509Certificate};

use crate::files;
use crate::pki::credentials::date;
use crate::pki::identity::{Identity, NotAnIdentity, Role, hexadecimal, uri_of};
use crate::pki::pem;
use crate::pki::tls::NODE_DNS_NAME;
use crate::settings::Clock;

/// How much earlier than asked a certificate becomes valid, so that a clock that is a little behind accepts it.
const CLOCKS_DIFFER_BY_S: u64 = 60 * 60;

const AUTHORITY_NAME_PREFIX: &str = "dynamo authority ";

/// From when until when a certificate is valid, seconds since 1970.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Window {
    /// The first second.
    pub not_before: u64,
    /// The last second.
    pub not_after: u64,
}

impl Window {
    /// So many days from now (seconds since 1970), begun an hour ago for clocks that differ.
    pub fn days_from(now: u64, days: u32) -> Self {
        Self {
            not_before: now.saturating_sub(CLOCKS_DIFFER_BY_S),
            not_after: now.saturating_add(u64::from(days) * 24 * 60 * 60),
        }
    }
}

/// Whom a certificate is for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Subject {
    /// A node.
    Node {
        /// Its id, drawn for this certificate or kept from the one it replaces.
        node: NodeId,
        /// Its name.
        name: Name,
    },
    /// An administrator of that name.
    Admin(Name),
    /// Somebody of that name who may only look.
    Operator(Name),
    /// A program or person of that name who uses data.
    Client(Name),
}

impl Subject {
    /// The role it gets.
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

/// A certificate authority cannot be made, read or used.
#[derive(Debug, thiserror::Error)]
pub enum AuthorityError {
    /// A file of it cannot be read or written.
    #[error("cannot {verb} {}: {source}", .path.display())]
    File {
        /// What was tried.
        verb: &'static str,
        /// Which file.
        path: PathBuf,
        /// What the operating system said.
        source: io::Error,
    },
    /// Others than its owner may read its key.
    #[error("the CA key {path} is readable by other users (mode {mode:04o}): run `chmod 600 {path}`", path = .path.display())]
    KeyExposed {
        /// Which file.
        path: PathBuf,
        /// Its mode.
        mode: u32,
    },
    /// What was read is not the certificate of a cluster's authority.
    #[error("not a cluster CA certificate: {0}")]
    NotAnAuthority(String),
    /// What was read is not its private key.
    #[error("cannot read the CA key: {0}")]
    Key(String),
    /// The window ends before it begins, or lies beyond what certificates can say.
    #[error("invalid validity period: Unix time {} to {}", .0.not_before, .0.not_after)]
    NoSuchWindow(Window),
    /// It has ended; whatever it issued would be trusted by nobody.
    #[error("the CA expired on {}, so its certificates are no longer trusted", date(*.not_after))]
    Ended {
        /// Its last second, since 1970.
        not_after: u64,
    },
    /// Making a key or a certificate failed.
    #[error("cannot create the certificate: {0}")]
    Signing(#[from] rcgen::Error),
    /// What was issued cannot be read back.
    #[error("cannot create the certificate: {0}")]
    NotAnIdentity(#[from] NotAnIdentity),
}

/// A cluster's certificate authority, key included.
pub struct Authority {
    cluster: ClusterId,
    window: Window,
    /// Its own first, and that of the one before it while both are trusted.
    certificate_pem: String,
    issuer: Issuer<'static, KeyPair>,
}

impl std::fmt::Debug for Authority {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Authority").field("cluster", &self.cluster).finish_non_exhaustive()
    }
}

impl Authority {
    /// A new authority for a new cluster.
    pub fn create(cluster: ClusterId, window: Window) -> Result<Self, AuthorityError> {
        let key = KeyPair::generate_for(&PKCS_ED25519)?;
        let mut params = params(window, &format!("{AUTHORITY_NAME_PREFIX}{cluster}"))?;
        params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
        // Two authorities of one cluster, the old and the new, are told apart by name as well as by key.
        let fingerprint = hexadecimal(params.key_identifier(&key).get(..8).unwrap_or_default());
        params.distinguished_name.push(DnType::OrganizationalUnitName, fingerprint);
        let certificate_pem = params.self_signed(&key)?.pem();
        Ok(Self { cluster, window, certificate_pem, issuer: Issuer::new(params, key) })
    }

    /// A new authority for the cluster of those in this file, PEM, which goes on trusting them as long as they last. Their keys are
    /// not needed: one may be lost.
    pub fn succeed(before_pem: &str, window: Window, clock: &Clock) -> Result<Self, AuthorityError> {
        let (cluster, _) = describe(before_pem)?;
        let mut successor = Self::create(cluster, window)?;
        for (der, before) in authorities_in(before_pem)? {
            if cluster_in(&der)? != cluster {
                let reason = "the file contains CAs of several clusters".to_owned();
                return Err(AuthorityError::NotAnAuthority(reason));
            }
            if clock.now() <= before.not_after {
                successor.certificate_pem.push_str(&pem::written_certificate(&der));
            }
        }
        Ok(successor)
    }

    /// The authority in a file, PEM, that was made last, and the file as it is without the others.
    pub fn newest_in(pem: &str) -> Result<(Believed, String), AuthorityError> {
        // Of two of one second it is the first: a successor stands before those that it follows.
        let newest = authorities_in(pem)?.into_iter().rev().max_by_key(|(_, said)| said.not_before);
        let (der, said) =
            newest.ok_or_else(|| AuthorityError::NotAnAuthority("no certificate found".into()))?;
        cluster_in(&der)?;
        Ok((said, pem::written_certificate(&der)))
    }

    /// The authority whose certificate and key these are, PEM.
    pub fn from_pem(certificate_pem: &str, key_pem: &str) -> Result<Self, AuthorityError> {
        let key = KeyPair::try_from(&pem::private_key(key_pem).map_err(AuthorityError::Key)?)?;
        let wrong = |reason: &str| AuthorityError::NotAnAuthority(reason.into());
        let all = authorities_in(certificate_pem)?;
        // Of several in the file it is the one whose key this is.
        let is_its_own = |(der, _): &&(CertificateDer<'static>, Believed)| {
            let read = X509Certificate::from_der(der);
            read.is_ok_and(|(_, read)| {
                read.public_key().subject_public_key.data.as_ref() == key.public_key_raw()
            })
        };
        let own = all.iter().find(is_its_own);
        let (der, own) = own.ok_or_else(|| wrong("the key does not match the certificate"))?;
        let cluster = cluster_in(der)?;
        let window = Window { not_before: own.not_before, not_after: own.not_after };
        let issuer = Issuer::from_ca_cert_der(der, key)?;
        Ok(Self { cluster, window, certificate_pem: certificate_pem.to_owned(), issuer })
    }

    /// The authority in these files. A key that others may read is refused.
    pub fn read(certificate: &Path, key: &Path) -> Result<Self, AuthorityError> {
        let failed = |path: &Path| {
            let path = path.to_owned();
            move |source| AuthorityError::File { verb: "read", path, source }
        };
        if let Some(mode) = files::exposed(key).map_err(failed(key))? {
            return Err(AuthorityError::KeyExposed { path: key.to_owned(), mode });
        }
        let certificate_pem = files::read_pem(certificate).map_err(failed(certificate))?;
        let key_pem = files::read_pem(key).map_err(failed(key))?;
        Self::from_pem(&certificate_pem, &key_pem)
    }

    /// The cluster it signs for.
    pub fn cluster(&self) -> ClusterId {
        self.cluster
    }

    /// From when until when it is valid.
    pub fn window(&self) -> Window {
        self.window
    }

    /// Its certificate, which everybody in the cluster needs; with that of the authority before it, while both are trusted.
    pub fn certificate_pem(&self) -> &str {
        &self.certificate_pem
    }

    /// Its private key, which never leaves the administrator's machine.
    pub fn key_pem(&self) -> String {
        pem::written_key(self.issuer.key().serialized_der())
    }

    /// Puts certificate (0644) and key (0600) on disk; missing folders are made with mode 0700.
    pub fn write(&self, certificate: &Path, key: &Path) -> Result<(), AuthorityError> {
        write_pair(certificate, &self.certificate_pem, key, &self.key_pem())
    }

    /// The same, with the key in a form of the caller's own, such as an encrypted one.
    pub fn write_with_key(
        &self,
        certificate: &Path,
        key: &Path,
        key_pem: &str,
    ) -> Result<(), AuthorityError> {
        write_pair(certificate, &self.certificate_pem, key, key_pem)
    }

    /// A new key and the certificate for it, which ends with the authority at the latest.
    pub fn issue(&self, subject: &Subject, window: Window) -> Result<Issued, AuthorityError> {
        self.issue_for(subject, window, &[])
    }

    /// The same; the certificate also carries these names and addresses of machines. Nobody in the cluster looks at them.
    pub fn issue_for(
        &self,
        subject: &Subject,
        window: Window,
        names: &[String],
    ) -> Result<Issued, AuthorityError> {
        let ends = self.window.not_after;
        if window.not_before >= ends {
            return Err(AuthorityError::Ended { not_after: ends });
        }
        let window = Window { not_after: window.not_after.min(ends), ..window };
        let key = KeyPair::generate_for(&PKCS_ED25519)?;
        let mut params = params(window, subject.name().as_str())?;
        let uri = uri_of(self.cluster, subject.role(), subject.node(), subject.name());
        params.subject_alt_names = vec![SanType::URI(uri.try_into()?)];
        params.is_ca = IsCa::ExplicitNoCa;
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth];
        if subject.role() == Role::Node {
            params.subject_alt_names.push(SanType::DnsName(NODE_DNS_NAME.try_into()?));
            params.extended_key_usages.push(ExtendedKeyUsagePurpose::ServerAuth);
        }
        for name in names {
            params.subject_alt_names.push(alternative(name)?);
        }
        params.use_authority_key_identifier_extension = true;
        let certificate_pem = params.signed_by(&key, &self.issuer)?.pem();
        let identity = Identity::from_pem(&certificate_pem)?;
        Ok(Issued { certificate_pem, key_pem: pem::written_key(key.serialized_der()), identity })
    }
}

/// A certificate, the key it is for, and what it says.
pub struct Issued {
    /// The certificate.
    pub certificate_pem: String,
    /// Its private key.
    pub key_pem: String,
    /// Whom it speaks for.
    pub identity: Identity,
}

impl std::fmt::Debug for Issued {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Issued").field("identity", &self.identity).finish_non_exhaustive()
    }
}

impl Issued {
    /// Puts certificate (0644) and key (0600) on disk; missing folders are made with mode 0700.
    pub fn write(&self, certificate: &Path, key: &Path) -> Result<(), AuthorityError> {
        write_pair(certificate, &self.certificate_pem, key, &self.key_pem)
    }
}

fn write_pair(
    certificate: &Path,
    certificate_pem: &str,
    key: &Path,
    key_pem: &str,
) -> Result<(), AuthorityError> {
    let write = |path: &Path, contents: &str, mode| {
        files::write(path, contents, mode).map_err(|source| AuthorityError::File {
            verb: "write",
            path: path.to_owned(),
            source,
        })
    };
    write(key, key_pem, 0o600)?;
    write(certificate, certificate_pem, 0o644)
}

/// A name or an address of a machine, as it stands in a certificate.
fn alternative(name: &str) -> Result<SanType, AuthorityError> {
    Ok(match name.parse() {
        Ok(address) => SanType::IpAddress(address),
        Err(_) => SanType::DnsName(name.try_into()?),
    })
}

/// The names and addresses of machines that a certificate, PEM, carries beside whom it speaks for.
pub fn names_of(certificate_pem: &str) -> Result<Vec<String>, NotAnIdentity> {
    let unreadable = |error: String| NotAnIdentity::Unreadable(error);
    let der = pem::certificate(certificate_pem).map_err(unreadable)?;
    let (_, certificate) = X509Certificate::from_der(&der).map_err(|error| unreadable(error.to_string()))?;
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

/// What the certificate of an authority says of it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Believed {
    /// Its name, as it stands in what it issued: [`Identity::issuer`].
    pub name: String,
    /// Its first second, since 1970.
    pub not_before: u64,
    /// Its last second, since 1970.
    pub not_after: u64,
}

impl Believed {
    /// Every authority in a file, PEM, in its order.
    pub fn all_in(pem: &str) -> Result<Vec<Self>, AuthorityError> {
        Ok(authorities_in(pem)?.into_iter().map(|(_, said)| said).collect())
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

fn authorities_in(pem: &str) -> Result<Vec<(CertificateDer<'static>, Believed)>, AuthorityError> {
    let all = pem::certificates(pem).map_err(AuthorityError::NotAnAuthority)?;
    all.into_iter().map(|der| Believed::from_der(&der).map(|said| (der, said))).collect()
}

/// Which cluster an authority's certificate, PEM, is for, and from when until when it is valid. Of several it is the first.
pub fn describe(certificate_pem: &str) -> Result<(ClusterId, Window), AuthorityError> {
    let der = pem::certificate(certificate_pem).map_err(AuthorityError::NotAnAuthority)?;
    let Believed { not_before, not_after, .. } = Believed::from_der(&der)?;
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
    let (from, until) = (date(window.not_before)?, date(window.not_after)?);
    (from < until).then_some((from, until))
}

fn cluster_in(der: &[u8]) -> Result<ClusterId, AuthorityError> {
    let wrong = |reason: String| AuthorityError::NotAnAuthority(reason);
    let (_, certificate) = X509Certificate::from_der(der).map_err(|error| wrong(error.to_string()))?;
    let name = certificate.subject().iter_common_name().next().and_then(|name| name.as_str().ok());
    name.and_then(|name| name.strip_prefix(AUTHORITY_NAME_PREFIX))
        .and_then(|cluster| cluster.parse().ok())
        .filter(|_| certificate.is_ca())
        .ok_or_else(|| wrong("its subject has no cluster id".into()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_of_machines_are_carried_and_read_back() {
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

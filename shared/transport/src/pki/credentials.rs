//! A process's certificate, private key and trusted CAs.
//!
//! They are validated on load, so that a problem is reported with its file name and not in a later handshake.

use std::fmt;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use rustls::CertificateError;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::sign::CertifiedKey;

use crate::pki::authority::AuthorityInfo;
use crate::pki::identity::{Identity, NotAnIdentity, Role};
use crate::pki::pem;
use crate::pki::reset_keys::ResetSecrets;
use crate::pki::tls;
use crate::pki::trust::Trust;
use crate::settings::Clock;

/// An error from loading or validating credentials.
#[derive(Debug, thiserror::Error)]
pub enum CredentialsError {
    /// A file is missing or cannot be read.
    #[error("cannot read {}: {source}", .path.display())]
    Unreadable {
        /// The file's path.
        path: PathBuf,
        /// The underlying I/O error.
        source: io::Error,
    },
    /// A file lacks the expected PEM section.
    #[error("{} contains no PEM {what}: {reason}", .path.display())]
    Malformed {
        /// The file's path.
        path: PathBuf,
        /// The expected content, such as `certificate`.
        what: &'static str,
        /// The parse error.
        reason: String,
    },
    /// The key is accessible to all users, or writable by its group.
    #[error("the private key {path} is readable by other users (mode {mode:04o}): run `chmod 600 {path}`", path = .path.display())]
    KeyExposed {
        /// The key file.
        path: PathBuf,
        /// Its permission bits.
        mode: u32,
    },
    /// The key does not match the certificate.
    #[error("the key {} does not match the certificate {}", .key.display(), .certificate.display())]
    Mismatch {
        /// The certificate file.
        certificate: PathBuf,
        /// The key file.
        key: PathBuf,
    },
    /// The certificate has expired.
    #[error("the certificate {} expired on {}", .path.display(), date(*.not_after))]
    Expired {
        /// The certificate file.
        path: PathBuf,
        /// The expiry time, in Unix seconds.
        not_after: u64,
    },
    /// The certificate is not valid yet.
    #[error("the certificate {} is not valid until {}; check the system clock", .path.display(), date(*.not_before))]
    NotYetValid {
        /// The certificate file.
        path: PathBuf,
        /// The start of validity, in Unix seconds.
        not_before: u64,
    },
    /// The certificate is not signed by a trusted CA.
    #[error("the certificate {} is not signed by the CA {}: {reason}", .path.display(), .authority.display())]
    OtherAuthority {
        /// The certificate file.
        path: PathBuf,
        /// The CA file.
        authority: PathBuf,
        /// The verification error.
        reason: String,
    },
    /// The CA has expired, so its certificates are not trusted.
    #[error("the CA {} expired on {}, so its certificates are no longer trusted", .path.display(), date(*.not_after))]
    AuthorityEnded {
        /// The CA file.
        path: PathBuf,
        /// The CA's expiry time, in Unix seconds.
        not_after: u64,
    },
    /// The certificate contains no valid identity.
    #[error("{}: {source}", .path.display())]
    Nobody {
        /// The certificate file.
        path: PathBuf,
        /// The parse error.
        source: NotAnIdentity,
    },
    /// The TLS library rejected a key or certificate for another reason.
    #[error("{} cannot be used: {reason}", .path.display())]
    Unusable {
        /// The rejected file.
        path: PathBuf,
        /// The library's error.
        reason: String,
    },
}

/// A certificate, its private key and the trusted CAs. Cheap to clone.
#[derive(Clone)]
pub struct Credentials {
    pub(crate) identity: Arc<Identity>,
    authorities: Arc<[String]>,
    issuers: Arc<[String]>,
    expired: Arc<[String]>,
    pub(crate) trust: Trust,
    pub(crate) key: Arc<CertifiedKey>,
    pub(crate) reset: ResetSecrets,
}

impl fmt::Debug for Credentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Credentials").field("identity", &self.identity).finish_non_exhaustive()
    }
}

/// File names for error messages.
struct Paths<'a> {
    authority: &'a Path,
    certificate: &'a Path,
    key: &'a Path,
}

impl Paths<'_> {
    fn in_memory() -> Self {
        Self {
            authority: Path::new("(authority)"),
            certificate: Path::new("(certificate)"),
            key: Path::new("(key)"),
        }
    }
}

impl Credentials {
    /// Loads and validates the CA bundle, the certificate with any intermediates, and the private key.
    pub fn read(authority: &Path, certificate: &Path, key: &Path) -> Result<Self, CredentialsError> {
        let authority_pem = read_pem(authority)?;
        let certificate_pem = read_pem(certificate)?;
        let paths = Paths { authority, certificate, key };
        Self::validate(&paths, &authority_pem, &certificate_pem, &read_key(key)?, &Clock::system())
    }

    /// Like [`Self::read`], from PEM strings. Validity periods are checked against `clock`.
    pub fn from_pem(
        authority_pem: &str,
        certificate_pem: &str,
        key_pem: &str,
        clock: &Clock,
    ) -> Result<Self, CredentialsError> {
        Self::validate(&Paths::in_memory(), authority_pem, certificate_pem, key_pem, clock)
    }

    /// The identity in the certificate.
    pub fn identity(&self) -> &Identity {
        &self.identity
    }

    /// The subject and expiry date of each trusted CA.
    pub fn authorities(&self) -> &[String] {
        &self.authorities
    }

    /// The subject of each trusted CA, as in [`Identity::issuer`].
    pub fn trusted_issuers(&self) -> &[String] {
        &self.issuers
    }

    /// The certificate and its intermediates.
    pub fn certificate_pem(&self) -> String {
        self.key.cert.iter().map(|der| pem::encode_certificate(der)).collect()
    }

    /// The subject and expiry date of each expired CA in the bundle. These are not trusted.
    pub fn ended_authorities(&self) -> &[String] {
        &self.expired
    }

    fn validate(
        paths: &Paths<'_>,
        authority_pem: &str,
        certificate_pem: &str,
        key_pem: &str,
        clock: &Clock,
    ) -> Result<Self, CredentialsError> {
        let authorities = authorities(paths.authority, authority_pem)?;
        let expired = |(_, authority): &&(_, AuthorityInfo)| clock.now() > authority.not_after;
        let (expired, unexpired): (Vec<_>, Vec<_>) = authorities.iter().partition(expired);
        if let (Some((_, last)), []) =
            (expired.iter().max_by_key(|(_, authority)| authority.not_after), &unexpired[..])
        {
            let path = paths.authority.to_owned();
            return Err(CredentialsError::AuthorityEnded { path, not_after: last.not_after });
        }
        for (_, authority) in &expired {
            let file = paths.authority.display();
            let authority = describe_authority(authority);
            tracing::warn!(%file, authority, "a CA has expired and is no longer trusted: remove it from the file");
        }
        let describe_all = |some: &[&(_, AuthorityInfo)]| {
            some.iter().map(|(_, authority)| describe_authority(authority)).collect()
        };
        let trusted = describe_all(&unexpired);
        let expired = describe_all(&expired);
        let trust = trust(paths.authority, &authorities)?;
        let chain = certificates(paths.certificate, certificate_pem)?;
        let key = matching_key(paths.key, key_pem, &chain)?;
        let identity = verify_chain(paths, &authorities, &trust, &chain, clock)?;
        if identity.role == Role::Node {
            verify_server(paths.certificate, &trust, &chain, clock)?;
        }
        let reset = ResetSecrets::of(key.secret_der());
        let key = certified_key(paths.certificate, paths.key, chain, key)?;
        let issuers = unexpired.iter().map(|(_, authority)| authority.name.clone()).collect();
        Ok(Self { identity: Arc::new(identity), authorities: trusted, issuers, expired, trust, key, reset })
    }
}

/// Verifies a certificate without its key, and returns its identity.
pub fn verify(
    authority_pem: &str,
    certificate_pem: &str,
    clock: &Clock,
) -> Result<Identity, CredentialsError> {
    let paths = Paths::in_memory();
    let authorities = authorities(paths.authority, authority_pem)?;
    let trust = trust(paths.authority, &authorities)?;
    verify_chain(&paths, &authorities, &trust, &certificates(paths.certificate, certificate_pem)?, clock)
}

/// Includes expired CAs, so that their certificates are rejected as expired rather than unknown.
fn trust(
    path: &Path,
    authorities: &[(CertificateDer<'static>, AuthorityInfo)],
) -> Result<Trust, CredentialsError> {
    let anchors = authorities.iter().map(|(der, authority)| (der.clone(), authority.not_after)).collect();
    Trust::new(anchors).map_err(|error| unusable(path, &error))
}

/// Checks a node's certificate as its peers and clients will. Another CA may have left out what they need.
fn verify_server(
    path: &Path,
    trust: &Trust,
    chain: &[CertificateDer<'static>],
    clock: &Clock,
) -> Result<(), CredentialsError> {
    let Some((leaf, intermediates)) = chain.split_first() else { return Ok(()) };
    let name = ServerName::try_from(tls::NODE_DNS_NAME).map_err(|error| unusable(path, &error))?;
    let now = UnixTime::since_unix_epoch(std::time::Duration::from_secs(clock.now()));
    let Err(error) = trust.server_verifier().verify_server_cert(leaf, intermediates, &name, &[], now) else {
        return Ok(());
    };
    let lacks = match error {
        rustls::Error::InvalidCertificate(
            CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. },
        ) => {
            format!("the subject alternative name DNS:{}", tls::NODE_DNS_NAME)
        }
        rustls::Error::InvalidCertificate(
            CertificateError::InvalidPurpose | CertificateError::InvalidPurposeContext { .. },
        ) => "the extended key usage serverAuth".to_owned(),
        other => return Err(unusable(path, &other)),
    };
    Err(unusable(path, &format!("a node certificate needs {lacks}; see dynamo-authority(7)")))
}

/// The key of a certificate, or else the first. While a pair is being replaced, its key file has both keys.
pub(crate) fn matching_key(
    path: &Path,
    text: &str,
    chain: &[CertificateDer<'static>],
) -> Result<PrivateKeyDer<'static>, CredentialsError> {
    let mut keys = pem::private_keys(text).map_err(|reason| malformed(path, "private key", &reason))?;
    let matches = |key: &PrivateKeyDer<'static>| {
        CertifiedKey::from_der(chain.to_vec(), key.clone_key(), &tls::provider()).is_ok()
    };
    let index = if keys.len() > 1 { keys.iter().position(matches) } else { None };
    Ok(keys.swap_remove(index.unwrap_or(0)))
}

pub(crate) fn read_pem(path: &Path) -> Result<String, CredentialsError> {
    pem::read_pem(path).map_err(|source| CredentialsError::Unreadable { path: path.to_owned(), source })
}

/// The group may read a key: that is how Kubernetes and Debian's `ssl-cert` group hand one to a service.
pub(crate) fn read_key(path: &Path) -> Result<String, CredentialsError> {
    match dynamo_files::exposed_mode(path) {
        Err(source) => Err(CredentialsError::Unreadable { path: path.to_owned(), source }),
        Ok(Some(mode)) if !dynamo_files::is_shared_with_group_only(mode) => {
            Err(CredentialsError::KeyExposed { path: path.to_owned(), mode })
        }
        Ok(_) => read_pem(path),
    }
}

/// Pairs a chain with its private key. The paths are for errors.
pub(crate) fn certified_key(
    certificate: &Path,
    key: &Path,
    chain: Vec<CertificateDer<'static>>,
    private: PrivateKeyDer<'static>,
) -> Result<Arc<CertifiedKey>, CredentialsError> {
    CertifiedKey::from_der(chain, private, &tls::provider()).map(Arc::new).map_err(|error| match error {
        rustls::Error::InconsistentKeys(_) => {
            CredentialsError::Mismatch { certificate: certificate.to_owned(), key: key.to_owned() }
        }
        rustls::Error::InvalidCertificate(_) => unusable(certificate, &error),
        other => unusable(key, &other),
    })
}

pub(crate) fn check_validity(
    path: &Path,
    not_before: u64,
    not_after: u64,
    now: u64,
) -> Result<(), CredentialsError> {
    if now > not_after {
        return Err(CredentialsError::Expired { path: path.to_owned(), not_after });
    }
    if now < not_before {
        return Err(CredentialsError::NotYetValid { path: path.to_owned(), not_before });
    }
    Ok(())
}

/// Verifies the chain and its validity periods, and returns the leaf's identity.
fn verify_chain(
    paths: &Paths<'_>,
    authorities: &[(CertificateDer<'static>, AuthorityInfo)],
    trust: &Trust,
    chain: &[CertificateDer<'static>],
    clock: &Clock,
) -> Result<Identity, CredentialsError> {
    let path = || paths.certificate.to_owned();
    let Some((leaf, intermediates)) = chain.split_first() else {
        return Err(malformed(paths.certificate, "certificate", &"it is empty"));
    };
    let identity =
        Identity::from_der(leaf).map_err(|source| CredentialsError::Nobody { path: path(), source })?;
    let now = clock.now();
    check_validity(paths.certificate, identity.not_before, identity.not_after, now)?;
    let issuer = authorities.iter().find(|(_, authority)| authority.name == identity.issuer);
    if let Some((_, authority)) = issuer.filter(|(_, authority)| now > authority.not_after) {
        let path = paths.authority.to_owned();
        let not_after = authority.not_after;
        return Err(CredentialsError::AuthorityEnded { path, not_after });
    }
    let now = UnixTime::since_unix_epoch(std::time::Duration::from_secs(now));
    trust.client_verifier().verify_client_cert(leaf, intermediates, now).map_err(|error| {
        CredentialsError::OtherAuthority {
            path: path(),
            authority: paths.authority.to_owned(),
            reason: error.to_string(),
        }
    })?;
    Ok(identity)
}

/// Parses every certificate in a CA bundle.
fn authorities(
    path: &Path,
    text: &str,
) -> Result<Vec<(CertificateDer<'static>, AuthorityInfo)>, CredentialsError> {
    let with_info = |der: CertificateDer<'static>| {
        let info = AuthorityInfo::from_der(&der).map_err(|error| unusable(path, &error))?;
        Ok((der, info))
    };
    certificates(path, text)?.into_iter().map(with_info).collect()
}

/// Formats a CA's subject and expiry date.
fn describe_authority(authority: &AuthorityInfo) -> String {
    format!("{}, valid until {}", authority.name, date(authority.not_after))
}

/// Parses the certificates in `text`, requiring at least one.
pub(crate) fn certificates(
    path: &Path,
    text: &str,
) -> Result<Vec<CertificateDer<'static>>, CredentialsError> {
    pem::certificates(text).map_err(|reason| malformed(path, "certificate", &reason))
}

pub(crate) fn malformed(path: &Path, what: &'static str, reason: &dyn fmt::Display) -> CredentialsError {
    CredentialsError::Malformed { path: path.to_owned(), what, reason: reason.to_string() }
}

pub(crate) fn unusable(path: &Path, reason: &dyn fmt::Display) -> CredentialsError {
    CredentialsError::Unusable { path: path.to_owned(), reason: reason.to_string() }
}

/// Formats Unix seconds as a UTC date and time.
pub(crate) fn date(second: u64) -> String {
    let date =
        i64::try_from(second).ok().and_then(|second| time::OffsetDateTime::from_unix_timestamp(second).ok());
    match date {
        Some(date) => {
            let (hour, minute, second) = date.to_hms();
            format!("{} {hour:02}:{minute:02}:{second:02} UTC", date.date())
        }
        None => format!("Unix time {second}"),
    }
}

//! A process's certificate, private key and trusted CAs.
//!
//! They are validated on load, so that a problem is reported with its file name and not in a later handshake.

use std::fmt;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use rustls::pki_types::{CertificateDer, PrivateKeyDer, UnixTime};
use rustls::sign::CertifiedKey;

use crate::files;
use crate::pki::authority::Believed;
use crate::pki::identity::{Identity, NotAnIdentity};
use crate::pki::pem;
use crate::pki::reset_keys::ResetSecrets;
use crate::pki::tls;
use crate::pki::trust::Trust;
use crate::settings::Clock;

/// Files that are no usable credentials.
#[derive(Debug, thiserror::Error)]
pub enum CredentialsError {
    /// A file is missing or cannot be read.
    #[error("cannot read {}: {source}", .path.display())]
    Unreadable {
        /// Which file.
        path: PathBuf,
        /// What the operating system said.
        source: io::Error,
    },
    /// A file does not hold what it should.
    #[error("{} contains no PEM {what}: {reason}", .path.display())]
    Malformed {
        /// Which file.
        path: PathBuf,
        /// What was looked for.
        what: &'static str,
        /// What was found wrong.
        reason: String,
    },
    /// The key is accessible to all users, or writable by its group.
    #[error("the private key {path} is readable by other users (mode {mode:04o}): run `chmod 600 {path}`", path = .path.display())]
    KeyExposed {
        /// Which file.
        path: PathBuf,
        /// Its mode.
        mode: u32,
    },
    /// Key and certificate are not a pair.
    #[error("the key {} does not match the certificate {}", .key.display(), .certificate.display())]
    Mismatch {
        /// The file of the certificate.
        certificate: PathBuf,
        /// The file of the key.
        key: PathBuf,
    },
    /// The certificate is no longer valid.
    #[error("the certificate {} expired on {}", .path.display(), date(*.not_after))]
    Expired {
        /// Which file.
        path: PathBuf,
        /// Its last second, since 1970.
        not_after: u64,
    },
    /// The certificate is not valid yet.
    #[error("the certificate {} is not valid until {}; check the system clock", .path.display(), date(*.not_before))]
    NotYetValid {
        /// Which file.
        path: PathBuf,
        /// Its first second, since 1970.
        not_before: u64,
    },
    /// The certificate was not signed by that authority.
    #[error("the certificate {} is not signed by the CA {}: {reason}", .path.display(), .authority.display())]
    OtherAuthority {
        /// The file of the certificate.
        path: PathBuf,
        /// The file of the authority.
        authority: PathBuf,
        /// What verification said.
        reason: String,
    },
    /// The CA has expired: what it issued is no longer trusted.
    #[error("the CA {} expired on {}, so its certificates are no longer trusted", .path.display(), date(*.not_after))]
    AuthorityEnded {
        /// The file of the authority.
        path: PathBuf,
        /// Its last second, since 1970.
        not_after: u64,
    },
    /// The certificate speaks for nobody.
    #[error("{}: {source}", .path.display())]
    Nobody {
        /// Which file.
        path: PathBuf,
        /// What is missing.
        source: NotAnIdentity,
    },
    /// Cryptography refuses the key or the authority for another reason.
    #[error("{} cannot be used: {reason}", .path.display())]
    Unusable {
        /// Which file.
        path: PathBuf,
        /// What it said.
        reason: String,
    },
}

/// A certificate with its key, and the authority that is trusted. Cheap to clone.
#[derive(Clone)]
pub struct Credentials {
    pub(crate) identity: Arc<Identity>,
    authorities: Arc<[String]>,
    ended: Arc<[String]>,
    pub(crate) trust: Trust,
    pub(crate) key: Arc<CertifiedKey>,
    pub(crate) reset: ResetSecrets,
}

impl fmt::Debug for Credentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Credentials").field("identity", &self.identity).finish_non_exhaustive()
    }
}

/// The three files, as the errors name them.
struct Paths<'a> {
    authority: &'a Path,
    certificate: &'a Path,
    key: &'a Path,
}

impl Credentials {
    /// Reads the authority's certificate, the own certificate (with any chain below the authority), and its key.
    pub fn read(authority: &Path, certificate: &Path, key: &Path) -> Result<Self, CredentialsError> {
        let (authority_pem, certificate_pem) = (read_pem(authority)?, read_pem(certificate)?);
        let paths = Paths { authority, certificate, key };
        Self::checked(&paths, &authority_pem, &certificate_pem, &read_key(key)?, &Clock::system())
    }

    /// The same from memory, with the time to check the certificate's validity against.
    pub fn from_pem(
        authority_pem: &str,
        certificate_pem: &str,
        key_pem: &str,
        clock: &Clock,
    ) -> Result<Self, CredentialsError> {
        let paths = Paths {
            authority: Path::new("(authority)"),
            certificate: Path::new("(certificate)"),
            key: Path::new("(key)"),
        };
        Self::checked(&paths, authority_pem, certificate_pem, key_pem, clock)
    }

    /// Whom the certificate speaks for.
    pub fn identity(&self) -> &Identity {
        &self.identity
    }

    /// Every authority that is trusted: its subject, and until when its certificate is valid.
    pub fn authorities(&self) -> &[String] {
        &self.authorities
    }

    /// Those in the same file that have ended, and are no longer trusted.
    pub fn ended_authorities(&self) -> &[String] {
        &self.ended
    }

    fn checked(
        paths: &Paths<'_>,
        authority_pem: &str,
        certificate_pem: &str,
        key_pem: &str,
        clock: &Clock,
    ) -> Result<Self, CredentialsError> {
        let authorities = authorities(paths.authority, authority_pem)?;
        let ended = |(_, authority): &&(_, Believed)| clock.now() > authority.not_after;
        let (ended, lasting): (Vec<_>, Vec<_>) = authorities.iter().partition(ended);
        if let (Some((_, last)), []) =
            (ended.iter().max_by_key(|(_, authority)| authority.not_after), &lasting[..])
        {
            let path = paths.authority.to_owned();
            return Err(CredentialsError::AuthorityEnded { path, not_after: last.not_after });
        }
        for (_, authority) in &ended {
            let (file, authority) = (paths.authority.display(), described(authority));
            tracing::warn!(%file, authority, "a CA has expired and is no longer trusted: remove it from the file");
        }
        let told = |some: &[&(_, Believed)]| some.iter().map(|(_, authority)| described(authority)).collect();
        let (believed, ended) = (told(&lasting), told(&ended));
        // Those that have ended too: whoever comes with their certificates is told why they are refused.
        let trust = authorities.iter().map(|(der, authority)| (der.clone(), authority.not_after)).collect();
        let trust = Trust::new(trust).map_err(|error| unusable(paths.authority, &error))?;
        let chain = certificates(paths.certificate, certificate_pem)?;
        let key = pem::private_key(key_pem).map_err(|reason| malformed(paths.key, "private key", &reason))?;
        let identity = verified(paths, &authorities, &trust, &chain, clock)?;
        let reset = ResetSecrets::of(key.secret_der());
        let key = certified_key(paths.certificate, paths.key, chain, key)?;
        Ok(Self { identity: Arc::new(identity), authorities: believed, ended, trust, key, reset })
    }
}

pub(crate) fn read_pem(path: &Path) -> Result<String, CredentialsError> {
    files::read_pem(path).map_err(|source| CredentialsError::Unreadable { path: path.to_owned(), source })
}

/// The group may read a key: that is how Kubernetes and Debian's `ssl-cert` group hand one to a service.
pub(crate) fn read_key(path: &Path) -> Result<String, CredentialsError> {
    match files::exposed(path) {
        Err(source) => Err(CredentialsError::Unreadable { path: path.to_owned(), source }),
        Ok(Some(mode)) if !files::is_shared_with_group_only(mode) => {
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

/// Whom the certificate speaks for, once the authority and the clock agree to it.
fn verified(
    paths: &Paths<'_>,
    authorities: &[(CertificateDer<'static>, Believed)],
    trust: &Trust,
    chain: &[CertificateDer<'static>],
    clock: &Clock,
) -> Result<Identity, CredentialsError> {
    let path = || paths.certificate.to_owned();
    let Some((own, intermediates)) = chain.split_first() else {
        return Err(malformed(paths.certificate, "certificate", &"it is empty"));
    };
    let identity =
        Identity::from_der(own).map_err(|source| CredentialsError::Nobody { path: path(), source })?;
    let now = clock.now();
    check_validity(paths.certificate, identity.not_before, identity.not_after, now)?;
    let issuer = authorities.iter().find(|(_, authority)| authority.name == identity.issuer);
    if let Some((_, authority)) = issuer.filter(|(_, authority)| now > authority.not_after) {
        let (path, not_after) = (paths.authority.to_owned(), authority.not_after);
        return Err(CredentialsError::AuthorityEnded { path, not_after });
    }
    let now = UnixTime::since_unix_epoch(std::time::Duration::from_secs(now));
    trust.callers().verify_client_cert(own, intermediates, now).map_err(|error| {
        CredentialsError::OtherAuthority {
            path: path(),
            authority: paths.authority.to_owned(),
            reason: error.to_string(),
        }
    })?;
    Ok(identity)
}

/// Every authority in a file, with what it says of itself.
fn authorities(
    path: &Path,
    text: &str,
) -> Result<Vec<(CertificateDer<'static>, Believed)>, CredentialsError> {
    let described = |der: CertificateDer<'static>| {
        let said = Believed::from_der(&der).map_err(|error| unusable(path, &error))?;
        Ok((der, said))
    };
    certificates(path, text)?.into_iter().map(described).collect()
}

/// Whose certificate it is, and until when it is valid.
fn described(authority: &Believed) -> String {
    format!("{}, valid until {}", authority.name, date(authority.not_after))
}

/// At least one certificate.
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

/// A second since 1970, for people.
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

//! The observer's local state: host name, time zone and certificate files.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use dynamo_transport::authority::Believed;
use dynamo_transport::{Identity, files};
use shared::id::{Name, NodeId};
use shared::wire::vitals::CertificateSummary;

use super::facts::{AuthorityFacts, CertificateFacts};
use crate::acquaintances::LastSeen;
use crate::profile::{Pair, Profile};
use crate::shell::quoted;

/// Maximum number of entries in the working directory to search for node certificates.
const ENTRIES_MAX: usize = 1_000;

/// The local state of the host that runs the diagnosis.
#[derive(Debug, Clone, Default)]
pub struct Viewpoint {
    /// This machine's host name.
    pub host: String,
    /// How far the observer's time zone is ahead of UTC.
    pub utc_offset_s: i32,
    /// The directory with the CA key, if one was found locally.
    pub authority_dir: Option<PathBuf>,
    /// The certificates of the profile.
    pub certificates: Vec<CertificateFacts>,
    /// The CAs that the profile trusts.
    pub authorities: Vec<AuthorityFacts>,
    /// Node certificates in the working directory, where `cert issue --out NAME` writes them.
    pub issued: BTreeMap<NodeId, (PathBuf, CertificateSummary)>,
    /// Member details from the peer cache.
    pub last_seen: Vec<LastSeen>,
}

impl Viewpoint {
    /// Reads a profile's certificates. Unreadable files are skipped, since the code that uses them reports
    /// the error.
    pub fn read(name: &Name, profile: &Profile, utc_offset_s: i32) -> Self {
        let roles = [("admin", &profile.admin), ("operator", &profile.operator), ("client", &profile.client)];
        let own = |(role, pair): (&str, &Option<Pair>)| {
            let file = pair.as_ref()?.cert.clone();
            let CertificateSummary { issuer, until_ms, .. } = summary(&identity(&file)?);
            let whose = format!("the {role} in profile {name}");
            Some(CertificateFacts {
                whose,
                node: None,
                file,
                until_ms: Some(until_ms),
                authority: Some(issuer),
                revoked: None,
            })
        };
        let trusted = files::read_pem(&profile.ca).ok().and_then(|pem| Believed::all_in(&pem).ok());
        let authority = |authority: Believed| AuthorityFacts {
            name: authority.name,
            file: profile.ca.clone(),
            since_ms: authority.not_before.saturating_mul(1000),
            until_ms: authority.not_after.saturating_mul(1000),
        };
        let mut folders = [Some(Path::new("authority")), profile.ca.parent()].into_iter().flatten();
        Self {
            host: host_name(),
            utc_offset_s,
            authority_dir: folders.find(|folder| folder.join("ca.key").exists()).map(Path::to_owned),
            certificates: roles.into_iter().filter_map(own).collect(),
            authorities: trusted.unwrap_or_default().into_iter().map(authority).collect(),
            issued: issued(),
            last_seen: Vec::new(),
        }
    }

    /// The CA directory as a shell argument, or the placeholder `CA_DIR`.
    pub fn authority_word(&self) -> String {
        self.authority_dir.as_ref().map_or_else(|| "CA_DIR".to_owned(), |dir| quoted(&dir.to_string_lossy()))
    }

    /// Formats a time in the observer's time zone. Includes the date if it is at least 12 hours from
    /// `now_ms`.
    pub fn clock_time(&self, at_ms: u64, now_ms: u64) -> String {
        let local_ms = at_ms.saturating_add_signed(i64::from(self.utc_offset_s) * 1000);
        let seconds = local_ms / 1000;
        let time = format!("{:02}:{:02}:{:02}", seconds / 3600 % 24, seconds / 60 % 60, seconds % 60);
        if now_ms.abs_diff(at_ms) < 12 * 3_600_000 {
            time
        } else {
            format!("{} {time}", super::date(local_ms))
        }
    }
}

/// This machine's host name.
pub fn host_name() -> String {
    fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_default().trim().to_owned()
}

/// Extracts the certificate fields that the checks use.
pub fn summary(identity: &Identity) -> CertificateSummary {
    CertificateSummary {
        serial: identity.serial.clone(),
        issuer: identity.issuer.clone(),
        until_ms: identity.not_after.saturating_mul(1000),
    }
}

fn identity(file: &Path) -> Option<Identity> {
    Identity::from_pem(&files::read_pem(file).ok()?).ok()
}

fn issued() -> BTreeMap<NodeId, (PathBuf, CertificateSummary)> {
    let entries = fs::read_dir(".").into_iter().flatten().flatten().take(ENTRIES_MAX);
    let found = entries.filter_map(|entry| {
        let file = PathBuf::from(format!("{0}/{0}.pem", entry.file_name().to_str()?));
        let identity = identity(file.is_file().then_some(&file)?)?;
        Some((identity.node?, (file, summary(&identity))))
    });
    found.collect()
}

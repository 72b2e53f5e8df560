//! The observer's local state: host name, time zone and certificate files.

use std::collections::BTreeMap;
use std::path::PathBuf;

use dynamo_types::id::NodeId;
use dynamo_types::shell::quoted;
use dynamo_types::wire::observed::vitals::CertificateSummary;

use super::facts::{AuthorityFacts, CertificateFacts};
use crate::peer_cache::LastSeen;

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
            format!("{} {time}", crate::format::date(local_ms))
        }
    }
}

//! Reads the local certificates that a diagnosis considers.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use dynamo_client::{Pair, Profile};
use dynamo_files::host_name;
use dynamo_transport::Identity;
use dynamo_transport::authority::AuthorityInfo;
use dynamo_types::id::{Name, NodeId};
use dynamo_types::wire::node::ValidityPeriod;
use dynamo_types::wire::observed::vitals::CertificateSummary;

use super::{AuthorityFacts, CertificateFacts, Viewpoint};

/// Maximum number of entries in the working directory to search for node certificates.
const ENTRIES_MAX: usize = 1_000;

impl Viewpoint {
    /// Reads a profile's certificates. Unreadable files are skipped, since the code that uses them reports
    /// the error.
    pub fn read(name: &Name, profile: &Profile, utc_offset_s: i32) -> Self {
        let roles = [("admin", &profile.admin), ("operator", &profile.operator), ("client", &profile.client)];
        let own = |(role, pair): (&str, &Option<Pair>)| {
            let file = pair.as_ref()?.cert.clone();
            let identity = identity(&file)?;
            let CertificateSummary { issuer, until_ms, .. } = identity.summary();
            let whose = format!("the {role} in profile {name}");
            Some(CertificateFacts {
                whose,
                node: None,
                file,
                until_ms: Some(until_ms),
                validity: Some(ValidityPeriod::from_seconds(identity.not_before, identity.not_after)),
                authority: Some(issuer),
                revoked: None,
            })
        };
        let trusted = authorities_in(&profile.ca);
        let authority = |authority: AuthorityInfo| AuthorityFacts {
            name: authority.name,
            file: profile.ca.clone(),
            since_ms: authority.not_before.saturating_mul(1000),
            until_ms: authority.not_after.saturating_mul(1000),
        };
        let mut dirs = ["authority", "successor"].into_iter().map(Path::new).chain(profile.ca.parent());
        Self {
            host: host_name(),
            utc_offset_s,
            authority_dir: dirs.find(|dir| can_sign(dir, &trusted)).map(Path::to_owned),
            certificates: roles.into_iter().filter_map(own).collect(),
            authorities: trusted.into_iter().map(authority).collect(),
            issued: issued(),
            last_seen: Vec::new(),
        }
    }
}

fn authorities_in(file: &Path) -> Vec<AuthorityInfo> {
    dynamo_transport::read_pem(file).ok().and_then(|pem| AuthorityInfo::all_in(&pem).ok()).unwrap_or_default()
}

/// Whether a directory has the key of a trusted CA. A certificate from a retired one would lock its holder out.
fn can_sign(dir: &Path, trusted: &[AuthorityInfo]) -> bool {
    // The key belongs to the first CA. The others are its predecessors.
    let signer = authorities_in(&dir.join("ca.pem")).into_iter().next();
    dir.join("ca.key").exists() && signer.is_some_and(|signer| trusted.contains(&signer))
}

fn identity(file: &Path) -> Option<Identity> {
    Identity::from_pem(&dynamo_transport::read_pem(file).ok()?).ok()
}

fn issued() -> BTreeMap<NodeId, (PathBuf, CertificateSummary)> {
    let entries = fs::read_dir(".").into_iter().flatten().flatten().take(ENTRIES_MAX);
    let found = entries.filter_map(|entry| {
        let file = PathBuf::from(format!("{0}/{0}.pem", entry.file_name().to_str()?));
        let identity = identity(file.is_file().then_some(&file)?)?;
        Some((identity.node?, (file, identity.summary())))
    });
    found.collect()
}

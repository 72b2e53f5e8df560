//! Caches completion candidates under the XDG cache directory, one file per profile and subject.
//!
//! I/O errors count as cache misses.

use std::collections::BTreeMap;
use std::fs;
use std::path::PathBuf;
use std::time::{Duration, SystemTime};

use dynamo_client::Profile;
use dynamo_types::id::Name;
use etcetera::BaseStrategy;
use serde::{Deserialize, Serialize};

use crate::completion::Subject;
use crate::text::variant_name;

/// How long an entry is used without querying the cluster: enough to type one command line.
const FRESH_TTL: Duration = Duration::from_secs(5);

/// How long a stale entry serves as a fallback when the cluster does not respond.
const STALE_TTL: Duration = Duration::from_hours(1);

/// Names and their descriptions, by kind.
pub(super) type Names = BTreeMap<String, Vec<(String, String)>>;

/// The cache entry for one profile and subject.
pub(super) struct Cache {
    path: Option<PathBuf>,
    addresses: Vec<String>,
    query: String,
}

#[derive(Serialize, Deserialize)]
struct CacheFile {
    /// The profile's addresses. The entry is ignored if they change, since it may describe another cluster.
    addresses: Vec<String>,
    /// The bucket and prefix of a list of keys. The entry is ignored for any other.
    query: String,
    names: Names,
}

impl Cache {
    pub(super) fn of(name: &Name, profile: &Profile, subject: Subject, query: String) -> Self {
        let dir = etcetera::choose_base_strategy().ok().map(|base| base.cache_dir());
        let file = format!("{name}-{}.json", variant_name(&subject));
        let path = dir.map(|dir| dir.join("dynamo").join("completion").join(file));
        Self { path, addresses: profile.addresses.clone(), query }
    }

    /// The names, if they are recent enough to skip the query.
    pub(super) fn fresh(&self) -> Option<Names> {
        self.read(FRESH_TTL)
    }

    /// The names, if they are recent enough to serve as a fallback.
    pub(super) fn stale(&self) -> Option<Names> {
        self.read(STALE_TTL)
    }

    pub(super) fn store(&self, names: &Names) {
        // On failure, the next completion queries the cluster again.
        let _ = self.write(names);
    }

    fn read(&self, age_max: Duration) -> Option<Names> {
        let path = self.path.as_ref()?;
        let written = fs::metadata(path).ok()?.modified().ok()?;
        // A modification time in the future is a cache miss.
        let age = SystemTime::now().duration_since(written).ok()?;
        let cached: CacheFile = serde_json::from_slice(&fs::read(path).ok()?).ok()?;
        (age <= age_max && cached.addresses == self.addresses && cached.query == self.query)
            .then_some(cached.names)
    }

    fn write(&self, names: &Names) -> Option<()> {
        let path = self.path.as_ref()?;
        let cached =
            CacheFile { addresses: self.addresses.clone(), query: self.query.clone(), names: names.clone() };
        dynamo_files::write_cache(path, &serde_json::to_vec(&cached).ok()?).ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cache_entries_expire_and_are_tied_to_their_cluster() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("cache/dev-cluster.json");
        let cache = |address: &str| Cache {
            path: Some(path.clone()),
            addresses: vec![address.to_owned()],
            query: String::new(),
        };
        let names: Names = [("member".to_owned(), vec![("node-1".to_owned(), "up".to_owned())])].into();
        assert_eq!(cache("a").stale(), None);
        cache("a").store(&names);
        assert_eq!(cache("a").fresh(), Some(names.clone()));
        assert_eq!(cache("b").fresh(), None, "another cluster");
        assert_eq!(Cache { query: "other".to_owned(), ..cache("a") }.fresh(), None);
        let set = |at: SystemTime| fs::File::open(&path).unwrap().set_modified(at).unwrap();
        set(SystemTime::now() - FRESH_TTL - Duration::from_secs(1));
        assert_eq!((cache("a").fresh(), cache("a").stale()), (None, Some(names)));
        set(SystemTime::now() - STALE_TTL - Duration::from_secs(1));
        assert_eq!(cache("a").stale(), None);
        fs::write(&path, "nonsense").unwrap();
        assert_eq!(cache("a").stale(), None);
        assert_eq!(Cache { path: None, ..cache("a") }.fresh(), None);
    }
}

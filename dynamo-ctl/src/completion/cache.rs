//! Caches completion candidates under the XDG cache directory, one file per profile and subject.
//!
//! I/O errors count as cache misses.

use std::collections::BTreeMap;
use std::fs::{self, DirBuilder};
use std::os::unix::fs::DirBuilderExt;
use std::path::PathBuf;
use std::time::{Duration, SystemTime};

use dynamo_client::Profile;
use etcetera::BaseStrategy;
use serde::{Deserialize, Serialize};
use shared::id::Name;

use crate::completion::Subject;
use crate::text::variant_name;

/// For so long nobody is asked again: long enough for the keys that are pressed on one line.
const FRESH: Duration = Duration::from_secs(5);

/// For so long the names are better than none when nobody answers.
const OLD: Duration = Duration::from_hours(1);

/// Names by kind, each with what it is.
pub(super) type Names = BTreeMap<String, Vec<(String, String)>>;

/// What was told of one subject through one profile.
pub(super) struct Cache {
    path: Option<PathBuf>,
    addresses: Vec<String>,
}

/// The file.
#[derive(Serialize, Deserialize)]
struct Kept {
    /// Whom the profile began with: of another cluster under the same name, nothing is believed.
    addresses: Vec<String>,
    names: Names,
}

impl Cache {
    /// The cache of a profile.
    pub(super) fn of(name: &Name, profile: &Profile, subject: Subject) -> Self {
        let folder = etcetera::choose_base_strategy().ok().map(|base| base.cache_dir());
        let file = format!("{name}-{}.json", variant_name(&subject));
        let path = folder.map(|folder| folder.join("dynamo").join("completion").join(file));
        Self { path, addresses: profile.addresses.clone() }
    }

    /// What was told a moment ago.
    pub(super) fn fresh(&self) -> Option<Names> {
        self.read(FRESH)
    }

    /// What was told some time ago.
    pub(super) fn old(&self) -> Option<Names> {
        self.read(OLD)
    }

    /// Keeps what was just told.
    pub(super) fn keep(&self, names: &Names) {
        // The next key asks again where this does not succeed.
        let _ = self.write(names);
    }

    fn read(&self, age_max: Duration) -> Option<Names> {
        let path = self.path.as_ref()?;
        let written = fs::metadata(path).ok()?.modified().ok()?;
        // What comes from the future is not believed either.
        let age = SystemTime::now().duration_since(written).ok()?;
        let kept: Kept = serde_json::from_slice(&fs::read(path).ok()?).ok()?;
        (age <= age_max && kept.addresses == self.addresses).then_some(kept.names)
    }

    fn write(&self, names: &Names) -> Option<()> {
        let path = self.path.as_ref()?;
        let folder = path.parent()?;
        DirBuilder::new().recursive(true).mode(0o700).create(folder).ok()?;
        let kept = Kept { addresses: self.addresses.clone(), names: names.clone() };
        // Two keys may be pressed in two terminals: each writes a file of its own, and the last name stands.
        let beside = folder.join(format!(".{}.new", std::process::id()));
        fs::write(&beside, serde_json::to_vec(&kept).ok()?).ok()?;
        fs::rename(&beside, path).ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_kept_for_a_while_and_for_their_cluster_only() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("cache/dev-cluster.json");
        let cache = |address: &str| Cache { path: Some(path.clone()), addresses: vec![address.to_owned()] };
        let names: Names = [("member".to_owned(), vec![("node-1".to_owned(), "up".to_owned())])].into();
        assert_eq!(cache("a").old(), None);
        cache("a").keep(&names);
        assert_eq!(cache("a").fresh(), Some(names.clone()));
        assert_eq!(cache("b").fresh(), None, "another cluster");
        let set = |at: SystemTime| fs::File::open(&path).unwrap().set_modified(at).unwrap();
        set(SystemTime::now() - FRESH - Duration::from_secs(1));
        assert_eq!((cache("a").fresh(), cache("a").old()), (None, Some(names)));
        set(SystemTime::now() - OLD - Duration::from_secs(1));
        assert_eq!(cache("a").old(), None);
        fs::write(&path, "nonsense").unwrap();
        assert_eq!(cache("a").old(), None);
        assert_eq!(Cache { path: None, addresses: Vec::new() }.fresh(), None);
    }
}

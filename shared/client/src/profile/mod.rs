//! Connection profiles: the addresses and credentials of each cluster, in one TOML file that all tools share.
//!
//! ```toml
//! current = "dev"
//!
//! [profile.dev]
//! addresses = ["127.0.0.1:7401", "127.0.0.1:7402"]
//! ca = "dev/ca.pem"
//! zone = "eu-west"  # optional: see `Profiles::preferred_zone`
//! admin = { cert = "dev/admin.pem", key = "dev/admin.key" }
//! client = { cert = "dev/client.pem", key = "dev/client.key" }
//!
//! [thresholds]
//! hints-age = "10m"
//! ```
//!
//! The [thresholds](crate::findings::thresholds) apply to every profile. Paths are relative to the file's
//! directory. The file holds no secrets, and loading it does not contact the cluster.

mod edit;
mod entry;
mod viewpoint;

use std::collections::BTreeMap;
use std::fs;
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use dynamo_transport::{Credentials, CredentialsError, Role};
use dynamo_types::error::Failure;
use dynamo_types::id::Name;
use dynamo_types::wire::Plane;
use etcetera::BaseStrategy;
use serde::{Deserialize, Serialize};

use self::entry::Entry;
use crate::findings::Adjustments;

/// The environment variable that overrides the path of the profiles file.
pub const CONFIG_VARIABLE: &str = "DYNAMO_CONFIG";

/// The environment variable that overrides the current profile.
pub const PROFILE_VARIABLE: &str = "DYNAMO_PROFILE";

/// The environment variable that names the zone whose nodes a client prefers.
pub const ZONE_VARIABLE: &str = "DYNAMO_ZONE";

/// The zone that [`ZONE_VARIABLE`] names, unless it is unset or empty.
pub(crate) fn zone_from_environment() -> Result<Option<Name>, Failure> {
    let zone = std::env::var_os(ZONE_VARIABLE).filter(|zone| !zone.is_empty());
    zone.map(|zone| zone.to_string_lossy().parse()).transpose().map_err(|error| Failure::Refused {
        reason: format!("{ZONE_VARIABLE}: {error}; correct or unset it"),
    })
}

/// The profiles cannot be read, written or used.
#[derive(Debug, thiserror::Error)]
pub enum ProfileError {
    /// The home directory is unknown.
    #[error("cannot find the home directory; specify a file with --config or {CONFIG_VARIABLE}")]
    NoHome,
    /// The file cannot be read or written.
    #[error("cannot {verb} {}: {source}", .path.display())]
    File {
        /// The failed action: `read` or `write`.
        verb: &'static str,
        /// The profiles file.
        path: PathBuf,
        /// The I/O error.
        source: io::Error,
    },
    /// The file is invalid.
    #[error("{}, {place}: {reason}", .path.display())]
    Malformed {
        /// The profiles file.
        path: PathBuf,
        /// The line and column, if known.
        place: String,
        /// The parser's error message.
        reason: String,
    },
    /// The profile name in the environment is invalid.
    #[error("{PROFILE_VARIABLE}: {0}")]
    BadName(#[from] dynamo_types::id::NotAName),
    /// No profile is selected.
    #[error("{}", no_current_message(.path, *.is_there))]
    NoneCurrent {
        /// The profiles file.
        path: PathBuf,
        /// Whether the file exists.
        is_there: bool,
        /// The available profiles.
        names: Vec<Name>,
    },
    /// No profile has that name.
    #[error("profile `{name}` not found in {}{}", .path.display(), known(.names))]
    Unknown {
        /// The requested name.
        name: Name,
        /// The profiles file.
        path: PathBuf,
        /// The available profiles.
        names: Vec<Name>,
    },
    /// The profile has no certificate with a suitable role.
    #[error("the profile has no certificate for {wanted}: the role must be {}", join_roles(.roles))]
    NoCertificate {
        /// A description of the attempted action.
        wanted: &'static str,
        /// The roles that permit it.
        roles: &'static [Role],
    },
    /// The profile's credentials cannot be used.
    #[error(transparent)]
    Credentials(#[from] CredentialsError),
}

fn no_current_message(path: &Path, is_there: bool) -> String {
    let path = path.display();
    if is_there {
        format!("no current profile is set in {path}")
    } else {
        format!("no current profile: {path} does not exist")
    }
}

fn known(names: &[Name]) -> String {
    let names: Vec<&str> = names.iter().map(Name::as_str).collect();
    if names.is_empty() { String::new() } else { format!("; available profiles: {}", names.join(", ")) }
}

fn join_roles(roles: &[Role]) -> String {
    roles.iter().map(|role| role.as_str()).collect::<Vec<_>>().join(" or ")
}

/// The paths of a certificate and its key.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Pair {
    /// The certificate, PEM.
    pub cert: PathBuf,
    /// Its private key, PEM; readable by its owner only.
    pub key: PathBuf,
}

/// The addresses and credentials for one cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Profile {
    /// Seed nodes, as `host:port`. The other nodes are discovered from them.
    pub addresses: Vec<String>,
    /// The cluster's CA certificate, PEM.
    pub ca: PathBuf,
    /// Whether tools change this cluster only when the profile is named on the command line.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub protected: bool,
    /// An administrator's certificate.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub admin: Option<Pair>,
    /// An operator's certificate, for monitoring.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub operator: Option<Pair>,
    /// A client certificate, for reading and writing data.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub client: Option<Pair>,
}

impl Profile {
    /// The least privileged certificate that may use a plane.
    pub fn pair_for(&self, plane: Plane) -> Result<&Pair, ProfileError> {
        let (wanted, roles): (_, &'static [Role]) = match plane {
            Plane::Client => ("reading and writing data", &[Role::Client, Role::Admin]),
            Plane::Status => ("reading cluster status", &[Role::Operator, Role::Admin, Role::Client]),
            Plane::Admin => ("changing the cluster", &[Role::Admin]),
            Plane::Peer => ("replicating", &[Role::Node]),
        };
        let found = roles.iter().find_map(|role| self.pair_of(*role));
        found.ok_or(ProfileError::NoCertificate { wanted, roles })
    }

    /// The credentials for a plane, read from their files.
    pub fn credentials(&self, plane: Plane) -> Result<Credentials, ProfileError> {
        let pair = self.pair_for(plane)?;
        Ok(Credentials::read(&self.ca, &pair.cert, &pair.key)?)
    }

    fn pair_of(&self, role: Role) -> Option<&Pair> {
        match role {
            Role::Admin => self.admin.as_ref(),
            Role::Operator => self.operator.as_ref(),
            Role::Client => self.client.as_ref(),
            Role::Node => None,
        }
    }

    /// Resolves all paths against `folder`, and expands a leading `~` to the home directory.
    fn resolve_paths(mut self, folder: &Path) -> Self {
        let absolute = |path: &Path| match (path.strip_prefix("~"), std::env::home_dir()) {
            (Ok(below), Some(home)) if !folder.join("~").exists() => home.join(below),
            _ => folder.join(path),
        };
        self.ca = absolute(&self.ca);
        for pair in [&mut self.admin, &mut self.operator, &mut self.client].into_iter().flatten() {
            pair.cert = absolute(&pair.cert);
            pair.key = absolute(&pair.key);
        }
        self
    }
}

/// The schema of the profiles file.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
struct Contents {
    current: Option<Name>,
    #[serde(default)]
    thresholds: Adjustments,
    #[serde(default)]
    profile: BTreeMap<Name, Entry>,
}

/// The profiles in one file. Equality ignores formatting.
#[derive(Debug, Clone)]
pub struct Profiles {
    path: PathBuf,
    contents: Contents,
    /// The original text and its parsed form, against which `save` computes its edits.
    text: String,
    read: Contents,
}

impl PartialEq for Profiles {
    fn eq(&self, other: &Self) -> bool {
        (&self.path, &self.contents) == (&other.path, &other.contents)
    }
}

impl Eq for Profiles {}

impl Profiles {
    /// `DYNAMO_CONFIG`, or `dynamo/config.toml` in the XDG configuration directory.
    pub fn default_path() -> Result<PathBuf, ProfileError> {
        if let Some(path) = std::env::var_os(CONFIG_VARIABLE).filter(|path| !path.is_empty()) {
            return Ok(path.into());
        }
        let base = etcetera::choose_base_strategy().map_err(|_| ProfileError::NoHome)?;
        Ok(base.config_dir().join("dynamo").join("config.toml"))
    }

    /// Loads a file, by default [`Profiles::default_path`]. A missing file is treated as empty.
    pub fn load(path: Option<&Path>) -> Result<Self, ProfileError> {
        let path = path.map_or_else(Self::default_path, |path| Ok(path.to_owned()))?;
        match dynamo_files::read_text(&path) {
            Ok(text) => Self::parse(path, &text),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Self::parse(path, ""),
            Err(source) => Err(ProfileError::File { verb: "read", path, source }),
        }
    }

    fn parse(path: PathBuf, text: &str) -> Result<Self, ProfileError> {
        match toml::from_str::<Contents>(text) {
            Ok(contents) => Ok(Self { path, text: text.to_owned(), read: contents.clone(), contents }),
            Err(error) => {
                let place =
                    error.span().map_or_else(|| "somewhere".to_owned(), |span| place(text, span.start));
                Err(ProfileError::Malformed { path, place, reason: error.message().to_owned() })
            }
        }
    }

    /// Writes the file atomically with mode 0600, creating directories with mode 0700. Unchanged parts keep
    /// their formatting.
    ///
    /// This overwrites changes made since the file was loaded, so load and save close together.
    pub fn save(&self) -> Result<(), ProfileError> {
        let failed = |source| ProfileError::File { verb: "write", path: self.path.clone(), source };
        let text = edit::apply_changes(&self.text, &self.read, &self.contents)
            .map_err(|error| failed(io::Error::other(error)))?;
        // Follow a symlink instead of replacing it.
        let target = fs::canonicalize(&self.path).unwrap_or_else(|_| self.path.clone());
        write_atomically(&target, &edit::with_original_encoding(&target, text)).map_err(failed)
    }

    /// The path of the profiles file.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// The name of the file's current profile.
    pub fn current(&self) -> Option<&Name> {
        self.contents.current.as_ref()
    }

    /// The file's threshold overrides.
    pub fn thresholds(&self) -> &Adjustments {
        &self.contents.thresholds
    }

    /// Makes a profile the current one.
    pub fn set_current(&mut self, name: Name) -> Result<(), ProfileError> {
        if !self.contents.profile.contains_key(&name) {
            return Err(self.unknown(name));
        }
        self.contents.current = Some(name);
        Ok(())
    }

    /// Adds a profile, or replaces an existing one and keeps its zone. It becomes current if no other profile
    /// is.
    pub fn set(&mut self, name: Name, profile: Profile) {
        self.contents.current.get_or_insert_with(|| name.clone());
        let zone = self.contents.profile.remove(&name).and_then(|entry| entry.zone);
        self.contents.profile.insert(name, Entry { profile, zone });
    }

    /// The zone to pass to [`Client::prefer_zone`](crate::Client::prefer_zone): the one that `DYNAMO_ZONE` names, else the
    /// profile's `zone`. [`Profile`] does not carry it, so `Client::connect` alone honours only the variable.
    pub fn preferred_zone(&self, name: &Name) -> Option<Name> {
        zone_from_environment().ok().flatten().or_else(|| self.contents.profile.get(name)?.zone.clone())
    }

    /// Removes a profile. If it was current, no profile is current afterwards.
    pub fn remove(&mut self, name: &Name) -> Result<(), ProfileError> {
        if self.contents.profile.remove(name).is_none() {
            return Err(self.unknown(name.clone()));
        }
        self.contents.current.take_if(|current| current == name);
        Ok(())
    }

    /// Looks up a profile by name, with its paths resolved.
    pub fn get(&self, name: &Name) -> Result<Profile, ProfileError> {
        match self.contents.profile.get(name) {
            Some(entry) => Ok(entry.profile.clone().resolve_paths(self.folder())),
            None => Err(self.unknown(name.clone())),
        }
    }

    /// Selects a profile: the given name, else `DYNAMO_PROFILE`, else the current one.
    pub fn choose(&self, requested: Option<&Name>) -> Result<(Name, Profile), ProfileError> {
        let name = match (requested, std::env::var(PROFILE_VARIABLE)) {
            (Some(name), _) => name.clone(),
            (None, Ok(name)) if !name.is_empty() => name.parse()?,
            _ => self.current().cloned().ok_or_else(|| self.none_current())?,
        };
        let profile = self.get(&name)?;
        Ok((name, profile))
    }

    /// All profiles in name order, with their paths resolved.
    pub fn iter(&self) -> impl Iterator<Item = (&Name, Profile)> {
        let folder = self.folder();
        self.contents
            .profile
            .iter()
            .map(move |(name, entry)| (name, entry.profile.clone().resolve_paths(folder)))
    }

    fn folder(&self) -> &Path {
        self.path.parent().unwrap_or_else(|| Path::new("."))
    }

    fn names(&self) -> Vec<Name> {
        self.contents.profile.keys().cloned().collect()
    }

    fn none_current(&self) -> ProfileError {
        let path = self.path.clone();
        let names = self.names();
        ProfileError::NoneCurrent { is_there: path.exists(), path, names }
    }

    fn unknown(&self, name: Name) -> ProfileError {
        ProfileError::Unknown { name, path: self.path.clone(), names: self.names() }
    }
}

fn place(text: &str, at: usize) -> String {
    let before = text.get(..at).unwrap_or(text);
    let line = before.matches('\n').count() + 1;
    let column = before.chars().rev().take_while(|&character| character != '\n').count() + 1;
    format!("line {line}, column {column}")
}

fn write_atomically(path: &Path, text: &str) -> io::Result<()> {
    if let Some(folder) = path.parent() {
        dynamo_files::create_directory(folder, 0o700)?;
    }
    dynamo_files::replace(path, 0o600, dynamo_files::Writers::Several, |file| file.write_all(text.as_bytes()))
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::MetadataExt;

    use super::*;

    fn name(text: &str) -> Name {
        text.parse().unwrap()
    }

    fn pair(stem: &str) -> Pair {
        Pair { cert: format!("{stem}.pem").into(), key: format!("{stem}.key").into() }
    }

    fn profile() -> Profile {
        Profile {
            addresses: vec!["127.0.0.1:7401".into()],
            ca: "ca.pem".into(),
            protected: false,
            admin: Some(pair("admin")),
            operator: None,
            client: Some(pair("/elsewhere/client")),
        }
    }

    /// Users edit this file, with any editor.
    #[test]
    fn edits_preserve_formatting() {
        const FILE: &str = "# my notes\ncurrent = 'one' # for now\n\n[thresholds]\nhints-age = \"1h30m\"\n\n\
            [profile.two]  # the other\nca = \"two.pem\"\naddresses = [\n  \"10.0.0.1:7000\", # the first\n]\n\n\
            [profile.one]\naddresses = []\nca = 'one.pem'\nprotected = false\n[profile.one.client]\nkey = 'k'\ncert = 'c'\n";
        let home = tempfile::tempdir().unwrap();
        let path = home.path().join("config.toml");
        for (mark, line_end) in [("", "\n"), ("\u{feff}", "\r\n")] {
            let saved = |text: &str| mark.to_owned() + &text.replace('\n', line_end);
            let after = |change: &dyn Fn(&mut Profiles)| {
                fs::write(&path, saved(FILE)).unwrap();
                let mut profiles = Profiles::load(Some(&path)).unwrap();
                change(&mut profiles);
                profiles.save().unwrap();
                assert_eq!(Profiles::load(Some(&path)).unwrap().contents, profiles.contents);
                fs::read_to_string(&path).unwrap()
            };
            assert_eq!(after(&|_| ()), saved(FILE));
            let used = after(&|profiles| profiles.set_current(name("two")).unwrap());
            assert_eq!(used, saved(&FILE.replace("'one' #", "\"two\" #")));
            let added = after(&|profiles| profiles.set(name("three"), profile()));
            assert!(added.starts_with(&saved(FILE)) && added.contains("[profile.three]"), "{added}");
            let renewed = after(&|profiles| {
                let one = profiles.contents.profile[&name("one")].profile.clone();
                profiles.set(name("one"), Profile { ca: "new.pem".into(), ..one });
            });
            assert_eq!(renewed, saved(&FILE.replace("'one.pem'", "\"new.pem\"")));
            let removed = after(&|profiles| profiles.remove(&name("one")).unwrap());
            assert!(removed.contains("# my notes") && removed.contains("# the first"), "{removed}");
        }
    }

    #[test]
    fn tilde_expands_to_home_directory() {
        let folder = tempfile::tempdir().unwrap();
        let found = Profile { ca: "~/ca.pem".into(), ..profile() }.resolve_paths(folder.path());
        assert_eq!(found.ca, std::env::home_dir().unwrap().join("ca.pem"));
    }

    #[test]
    fn saving_keeps_existing_profiles() {
        let home = tempfile::tempdir().unwrap();
        let path = home.path().join("new/folder/config.toml");
        let mut profiles = Profiles::load(Some(&path)).unwrap();
        assert_eq!(profiles.current(), None);
        profiles.set(name("dev"), profile());
        profiles.save().unwrap();

        let mut again = Profiles::load(Some(&path)).unwrap();
        again.set(name("prod"), Profile { admin: None, ..profile() });
        again.set_current(name("prod")).unwrap();
        again.save().unwrap();

        let both = Profiles::load(Some(&path)).unwrap();
        assert_eq!(both, again);
        assert_eq!(both.iter().map(|(name, _)| name.as_str()).collect::<Vec<_>>(), ["dev", "prod"]);
        assert_eq!(both.current(), Some(&name("prod")));
        assert_eq!(fs::metadata(&path).unwrap().mode() & 0o777, 0o600);
        assert_eq!(fs::read_dir(path.parent().unwrap()).unwrap().count(), 1, "nothing is left beside it");
    }

    #[test]
    fn thresholds_of_a_file_are_kept_when_a_profile_is_added() {
        let home = tempfile::tempdir().unwrap();
        let path = home.path().join("config.toml");
        fs::write(&path, "[thresholds]\nhints-age = \"10m\"\nhot-rate = 5\n").unwrap();
        let mut profiles = Profiles::load(Some(&path)).unwrap();
        profiles.set(name("dev"), profile());
        profiles.save().unwrap();
        let again = Profiles::load(Some(&path)).unwrap();
        let wanted: Vec<_> = again.thresholds().iter().map(|one| (one.knob.name, one.value)).collect();
        assert_eq!(wanted, [("hints-age", 600_000), ("hot-rate", 5)]);
        assert!(again.get(&name("dev")).is_ok());
    }

    #[test]
    fn a_zone_outlasts_a_renewal_of_its_profile_but_not_a_removal() {
        let home = tempfile::tempdir().unwrap();
        let path = home.path().join("config.toml");
        fs::write(&path, "[profile.dev]\naddresses = []\nca = 'x'\nzone = 'west'\n").unwrap();
        let zone_after = |is_removed: bool| {
            let mut profiles = Profiles::load(Some(&path)).unwrap();
            if is_removed {
                profiles.remove(&name("dev")).unwrap();
            }
            profiles.set(name("dev"), profile());
            profiles.save().unwrap();
            Profiles::load(Some(&path)).unwrap().contents.profile[&name("dev")].zone.clone()
        };
        assert_eq!([false, true].map(zone_after), [Some(name("west")), None]);
    }

    #[test]
    fn paths_are_relative_to_the_file() {
        let mut profiles = Profiles::parse("/etc/dynamo/config.toml".into(), "").unwrap();
        profiles.set(name("dev"), profile());
        let dev = profiles.get(&name("dev")).unwrap();
        assert_eq!(dev.ca, Path::new("/etc/dynamo/ca.pem"));
        assert_eq!(dev.client.unwrap().key, Path::new("/elsewhere/client.key"));
    }

    #[test]
    fn saving_preserves_symlink() {
        let home = tempfile::tempdir().unwrap();
        let link = home.path().join("config.toml");
        let real = home.path().join("real.toml");
        fs::write(&real, "").unwrap();
        std::os::unix::fs::symlink(&real, &link).unwrap();
        let mut profiles = Profiles::load(Some(&link)).unwrap();
        profiles.set(name("dev"), profile());
        profiles.save().unwrap();
        assert!(fs::symlink_metadata(&link).unwrap().is_symlink());
        assert!(fs::read_to_string(&real).unwrap().contains("[profile.dev]"));
    }

    #[test]
    fn each_plane_gets_the_least_powerful_certificate_that_may_use_it() {
        let all = Profile { operator: Some(pair("operator")), client: Some(pair("client")), ..profile() };
        let pair_for = |profile: &Profile, plane| profile.pair_for(plane).ok().cloned();
        assert_eq!(pair_for(&all, Plane::Client), Some(pair("client")));
        assert_eq!(pair_for(&all, Plane::Status), Some(pair("operator")));
        assert_eq!(pair_for(&all, Plane::Admin), Some(pair("admin")));
        let client_only = Profile { admin: None, operator: None, client: Some(pair("client")), ..profile() };
        assert_eq!(pair_for(&client_only, Plane::Status), Some(pair("client")));
        let error = client_only.pair_for(Plane::Admin).unwrap_err().to_string();
        assert_eq!(error, "the profile has no certificate for changing the cluster: the role must be admin");
    }

    #[test]
    fn parse_errors_give_the_line() {
        let refused = |text| Profiles::parse("config.toml".into(), text).unwrap_err().to_string();
        let unknown = refused("current = \"dev\"\n[profile.dev]\naddresses = []\nca = \"x\"\ncolour = 1\n");
        assert!(unknown.starts_with("config.toml, line 5, column 1: unknown field `colour`"), "{unknown}");
        assert!(refused("current = \n").starts_with("config.toml, line 1, column "), "no value");
        assert!(refused("[profile.\"a b\"]\naddresses=[]\nca=\"x\"\n").contains("`a b` is not a valid name"));
        assert!(refused("[profile.dev]\naddresses = []\n").contains("missing field `ca`"));
        let threshold = refused("[thresholds]\nlate = \"1s\"\nhint-age = \"1s\"\n");
        assert!(
            threshold.starts_with("config.toml, line 3, column 1: unknown threshold `hint-age`"),
            "{threshold}"
        );
        let value = refused("[thresholds]\nlate = 5\n");
        assert!(value.starts_with("config.toml, line 2, column 8: invalid value `5` for late"), "{value}");
    }

    #[test]
    fn unknown_profile_error_lists_available_profiles() {
        let mut profiles = Profiles::parse("config.toml".into(), "").unwrap();
        profiles.set(name("dev"), profile());
        let error = profiles.get(&name("prod")).unwrap_err().to_string();
        assert_eq!(error, "profile `prod` not found in config.toml; available profiles: dev");
        assert!(profiles.set_current(name("prod")).is_err());
        assert_eq!(profiles.current(), Some(&name("dev")), "the first profile is the current one");
    }
}

//! Connection profiles: the addresses and credentials of each cluster, in one TOML file that all tools share.

mod entry;

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};

use dynamo_transport::{Credentials, CredentialsError, Role};
use dynamo_types::error::Failure;
use dynamo_types::id::Name;
use dynamo_types::wire::Plane;
use etcetera::BaseStrategy;
use serde::de::{DeserializeOwned, IgnoredAny};
use serde::{Deserialize, Serialize};

use self::entry::Entry;

/// The environment variable that overrides the path of the profiles file.
const CONFIG_VARIABLE: &str = "DYNAMO_CONFIG";

/// The environment variable that overrides the current profile.
const PROFILE_VARIABLE: &str = "DYNAMO_PROFILE";

/// The environment variable that names the zone whose nodes a client prefers.
const ZONE_VARIABLE: &str = "DYNAMO_ZONE";

/// The zone that `DYNAMO_ZONE` names, unless it is unset or empty.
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
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Profile {
    /// Seed nodes, as `host:port`. The other nodes are discovered from them.
    pub addresses: Vec<String>,
    /// The cluster's CA certificate, PEM.
    pub ca: PathBuf,
    /// Whether tools change this cluster only when the profile is named on the command line.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub protected: bool,
    /// An administrator's certificate.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub admin: Option<Pair>,
    /// An operator's certificate, for monitoring.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub operator: Option<Pair>,
    /// A client certificate, for reading and writing data.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub client: Option<Pair>,
}

impl Profile {
    /// The least privileged certificate that may use a plane.
    pub(crate) fn pair_for(&self, plane: Plane) -> Result<&Pair, ProfileError> {
        let (wanted, roles): (_, &'static [Role]) = match plane {
            Plane::Client => ("reading and writing data", &[Role::Client, Role::Admin]),
            Plane::Status => ("reading cluster status", &[Role::Operator, Role::Admin, Role::Client]),
            Plane::Admin => ("changing the cluster", &[Role::Admin]),
            Plane::Peer => ("replicating", &[Role::Node]),
        };
        let found = roles.iter().find_map(|role| self.pair_of(*role));
        found.ok_or(ProfileError::NoCertificate { wanted, roles })
    }

    /// Reads the credentials for [`Client::connect_with`](crate::Client::connect_with): the client certificate, or else the administrator's.
    pub fn client_credentials(&self) -> Result<Credentials, ProfileError> {
        self.credentials(Plane::Client)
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
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
struct Contents {
    current: Option<Name>,
    #[serde(default, rename = "thresholds")]
    _thresholds: IgnoredAny,
    #[serde(default)]
    profile: BTreeMap<Name, Entry>,
}

/// The profiles file, which `dynamo-ctl profile` manages.
///
/// ```toml
/// current = "dev"
///
/// [profile.dev]
/// addresses = ["127.0.0.1:7401", "127.0.0.1:7402"]
/// ca = "dev/ca.pem"
/// zone = "eu-west"  # optional: see `Profiles::preferred_zone`
/// client = { cert = "dev/client.pem", key = "dev/client.key" }
/// ```
///
/// Paths are relative to the file's directory. The file holds no secrets, and loading it does not contact the cluster.
#[derive(Debug, Clone)]
pub struct Profiles {
    path: PathBuf,
    contents: Contents,
    pub(crate) text: String,
}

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
        let contents = parse_toml(&path, text)?;
        Ok(Self { path, contents, text: text.to_owned() })
    }

    /// The path of the profiles file.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// The name of the file's current profile.
    pub fn current(&self) -> Option<&Name> {
        self.contents.current.as_ref()
    }

    /// The zone to pass to [`Client::prefer_zone`](crate::Client::prefer_zone): the one that `DYNAMO_ZONE` names, else the
    /// profile's `zone`. [`Profile`] does not carry it, so `Client::connect` alone honours only the variable.
    pub fn preferred_zone(&self, name: &Name) -> Option<Name> {
        zone_from_environment().ok().flatten().or_else(|| self.contents.profile.get(name)?.zone.clone())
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

pub(crate) fn parse_toml<T: DeserializeOwned>(path: &Path, text: &str) -> Result<T, ProfileError> {
    toml::from_str(text).map_err(|error| {
        let place = error.span().map_or_else(|| "somewhere".to_owned(), |span| place(text, span.start));
        ProfileError::Malformed { path: path.to_owned(), place, reason: error.message().to_owned() }
    })
}

fn place(text: &str, at: usize) -> String {
    let before = text.get(..at).unwrap_or(text);
    let line = before.matches('\n').count() + 1;
    let column = before.chars().rev().take_while(|&character| character != '\n').count() + 1;
    format!("line {line}, column {column}")
}

#[cfg(test)]
mod tests {
    use super::*;

    const FILE: &str = "[thresholds]\nlate = '1s'\n\
        [profile.dev]\naddresses = []\nca = 'ca.pem'\nclient = { cert = 'client.pem', key = '/elsewhere/client.key' }\n";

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

    #[test]
    fn tilde_expands_to_home_directory() {
        let folder = tempfile::tempdir().unwrap();
        let found = Profile { ca: "~/ca.pem".into(), ..profile() }.resolve_paths(folder.path());
        assert_eq!(found.ca, std::env::home_dir().unwrap().join("ca.pem"));
    }

    #[test]
    fn paths_are_relative_to_the_file() {
        let profiles = Profiles::parse("/etc/dynamo/config.toml".into(), FILE).unwrap();
        let dev = profiles.get(&name("dev")).unwrap();
        assert_eq!(dev.ca, Path::new("/etc/dynamo/ca.pem"));
        assert_eq!(dev.client.unwrap().key, Path::new("/elsewhere/client.key"));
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
    }

    #[test]
    fn unknown_profile_error_lists_available_profiles() {
        let profiles = Profiles::parse("config.toml".into(), FILE).unwrap();
        let error = profiles.get(&name("prod")).unwrap_err().to_string();
        assert_eq!(error, "profile `prod` not found in config.toml; available profiles: dev");
    }
}

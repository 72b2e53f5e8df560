//! The directory layout of a development cluster.
//!
//! ```text
//! DIR/dev.toml                           the manifest; --clean deletes nothing without it
//! DIR/lock                               pid file of `dev`
//! DIR/control                            with zones: the socket for `dev cut` and `dev heal`
//! DIR/certificates/ca.pem ca.key         the CA
//! DIR/certificates/admin.pem admin.key   likewise operator, client
//! DIR/node-1/node.toml node.pem node.key pid log data/
//! DIR/node-4/keeper                      pid file of the `dev --join` that runs an extra node
//! ```

use std::collections::BTreeSet;
use std::env;
use std::fs::{self, DirBuilder};
use std::io;
use std::net::SocketAddr;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

use dynamo_client::Pair;
use dynamo_transport::Role;
use dynamo_types::id::Name;
use etcetera::BaseStrategy;

use super::args::DevArgs;
use super::error::DevError;
use crate::config::Config;
use crate::daemon::advertised;
use crate::daemon::pid_file::{self, Pid};

/// The manifest, which marks a directory as created by `dynamo-node dev`.
pub(super) const MARKER: &str = crate::config::DEV_MARKER;

/// A development cluster's directory and name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Layout {
    /// An absolute path.
    pub(super) directory: PathBuf,
    /// The name of both the profile and the cluster.
    pub(super) profile: Name,
}

impl Layout {
    /// Uses `--dir` and `--name`, or their defaults.
    pub(super) fn of(args: &DevArgs) -> Result<Self, DevError> {
        let profile = profile(args)?;
        let directory = match &args.dir {
            Some(directory) => directory.clone(),
            None => state_home()?.join("dynamo").join(profile.as_str()),
        };
        let directory = std::path::absolute(&directory).map_err(DevError::file("find", &directory))?;
        Ok(Self { directory, profile })
    }

    /// Creates the directory with mode 0700. An existing one must be empty or have the marker.
    pub(super) fn prepare(&self) -> Result<(), DevError> {
        if !self.marker().exists() && !is_empty(&self.directory)? {
            return Err(DevError::Occupied { directory: self.directory.clone() });
        }
        create_dir(&self.directory)
    }

    /// Deletes the directory's contents, except the lock. Fails if there is no marker.
    pub(super) fn clean(&self) -> Result<(), DevError> {
        if is_empty(&self.directory)? {
            return Ok(());
        }
        if !self.marker().is_file() {
            return Err(DevError::NotDevDirectory { directory: self.directory.clone() });
        }
        // Remove the marker last, so that an interrupted clean can be retried.
        for entry in fs::read_dir(&self.directory).map_err(DevError::file("read", &self.directory))? {
            let path = entry.map_err(DevError::file("read", &self.directory))?.path();
            if path != self.marker() && path != self.lock() {
                remove(&path).map_err(DevError::file("remove", &path))?;
            }
        }
        fs::remove_file(self.marker()).map_err(DevError::file("remove", &self.marker()))
    }

    pub(super) fn marker(&self) -> PathBuf {
        self.directory.join(MARKER)
    }

    pub(super) fn lock(&self) -> PathBuf {
        self.directory.join("lock")
    }

    /// The paths of the CA's certificate and key.
    pub(super) fn authority(&self) -> Pair {
        self.pair("ca")
    }

    /// The paths of the user certificate and key for `role`.
    pub(super) fn user(&self, role: Role) -> Pair {
        self.pair(role.as_str())
    }

    /// The directory of a node. Numbers start at 1.
    pub(super) fn node(&self, number: usize) -> NodeDir {
        NodeDir { number, path: self.directory.join(node_name(number)) }
    }

    /// The existing node directories, sorted by number.
    pub(super) fn nodes(&self) -> Result<Vec<NodeDir>, DevError> {
        let entries = fs::read_dir(&self.directory).map_err(DevError::file("read", &self.directory))?;
        let numbers = entries.flatten().filter_map(|entry| node_number(entry.file_name().to_str()?));
        let numbers: BTreeSet<usize> = numbers.collect();
        Ok(numbers.into_iter().map(|number| self.node(number)).collect())
    }

    fn pair(&self, stem: &str) -> Pair {
        let dir = self.directory.join("certificates");
        Pair { cert: dir.join(format!("{stem}.pem")), key: dir.join(format!("{stem}.key")) }
    }
}

/// The paths of one node's files.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct NodeDir {
    /// Starts at 1.
    pub(super) number: usize,
    pub(super) path: PathBuf,
}

impl NodeDir {
    pub(super) fn name(&self) -> String {
        node_name(self.number)
    }

    pub(super) fn config(&self) -> PathBuf {
        self.path.join("node.toml")
    }

    pub(super) fn pid(&self) -> PathBuf {
        self.path.join("pid")
    }

    pub(super) fn running_pid(&self) -> Option<Pid> {
        pid_file::holder(&self.pid()).ok().flatten()
    }

    pub(super) fn log(&self) -> PathBuf {
        self.path.join("log")
    }

    pub(super) fn data(&self) -> PathBuf {
        self.path.join("data")
    }

    /// The pid file of the `dev --join` that runs this node.
    pub(super) fn supervisor_lock(&self) -> PathBuf {
        self.path.join("keeper")
    }

    pub(super) fn read_config(&self) -> Result<Config, DevError> {
        Config::read(&self.config())
            .map_err(|error| DevError::InvalidFile { path: self.config(), reason: error.to_string() })
    }

    /// The advertised address, or `None` without a valid configuration file.
    pub(super) fn address(&self) -> Option<SocketAddr> {
        let config = self.read_config().ok()?;
        advertised(config.advertise.as_ref(), config.listen).ok()
    }

    /// The address that the node binds. It differs from [`Self::address`] behind the relay.
    pub(super) fn listen(&self) -> Option<SocketAddr> {
        self.read_config().ok().map(|config| config.listen)
    }

    pub(super) fn certificate(&self) -> Pair {
        Pair { cert: self.path.join("node.pem"), key: self.path.join("node.key") }
    }
}

pub(super) fn parse_name(text: &str) -> Result<Name, DevError> {
    text.parse().map_err(|error: dynamo_types::id::NotAName| DevError::Usage(error.to_string()))
}

fn node_name(number: usize) -> String {
    format!("node-{number}")
}

/// Parses the number in a canonical node name such as `node-4`.
pub(super) fn node_number(name: &str) -> Option<usize> {
    let number = name.strip_prefix("node-")?.parse().ok()?;
    (number > 0 && node_name(number) == name).then_some(number)
}

pub(super) fn write_toml(path: &Path, comment: &str, value: &impl serde::Serialize) -> Result<(), DevError> {
    let text = toml::to_string(value)
        .map_err(|error| DevError::InvalidFile { path: path.to_owned(), reason: error.to_string() })?;
    dynamo_files::write(path, &format!("# {comment}\n{text}"), 0o644).map_err(DevError::file("write", path))
}

/// Creates a directory and its parents with mode 0700.
pub(super) fn create_dir(path: &Path) -> Result<(), DevError> {
    DirBuilder::new().recursive(true).mode(0o700).create(path).map_err(DevError::file("create", path))
}

/// The profile name: `dev`, or `dev-` followed by `--name` or the last component of `--dir`.
fn profile(args: &DevArgs) -> Result<Name, DevError> {
    let name = match (&args.name, &args.dir) {
        (Some(name), _) => name.to_string(),
        (None, None) => return profile_name("dev"),
        (None, Some(directory)) => {
            let absolute = std::path::absolute(directory).map_err(DevError::file("find", directory))?;
            absolute.file_name().map_or_default(|name| name.to_string_lossy().into_owned())
        }
    };
    profile_name(&format!("dev-{name}"))
}

fn profile_name(name: &str) -> Result<Name, DevError> {
    name.parse().map_err(|error| DevError::Usage(format!("{error}; choose a cluster name with --name")))
}

fn state_home() -> Result<PathBuf, DevError> {
    if let Some(path) = env::var_os("XDG_STATE_HOME").map(PathBuf::from).filter(|path| path.is_absolute()) {
        return Ok(path);
    }
    let home = etcetera::choose_base_strategy()
        .map_err(|_| DevError::Usage("no home directory found; specify --dir".to_owned()))?;
    Ok(home.state_dir().unwrap_or_else(|| home.home_dir().join(".local/state")))
}

/// Whether a directory is empty or missing. Ignores the lock file, which is created first.
fn is_empty(dir: &Path) -> Result<bool, DevError> {
    let entries = match fs::read_dir(dir) {
        Ok(entries) => entries,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(true),
        Err(error) => return Err(DevError::file("read", dir)(error)),
    };
    Ok(entries.flatten().all(|entry| entry.file_name() == "lock"))
}

fn remove(path: &Path) -> io::Result<()> {
    if fs::symlink_metadata(path)?.is_dir() { fs::remove_dir_all(path) } else { fs::remove_file(path) }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn layout_in(path: &Path) -> Layout {
        Layout::of(&DevArgs { dir: Some(path.to_owned()), ..DevArgs::default() }).unwrap()
    }

    #[test]
    fn profile_name_derives_from_name_or_directory() {
        let profile_name = |name: Option<&str>, dir: Option<&str>| {
            let name = name.map(|name| name.parse().unwrap());
            profile(&DevArgs { name, dir: dir.map(PathBuf::from), ..DevArgs::default() })
                .map(|name| name.to_string())
        };
        assert_eq!(profile_name(None, None).unwrap(), "dev");
        assert_eq!(profile_name(Some("a"), Some("/tmp/b")).unwrap(), "dev-a");
        assert_eq!(profile_name(None, Some("/tmp/b/")).unwrap(), "dev-b");
        assert!(profile_name(None, Some("/tmp/a b")).unwrap_err().to_string().contains("--name"));
    }

    #[test]
    fn clean_requires_the_marker() {
        let home = tempfile::tempdir().unwrap();
        let directory = home.path().join("x");
        let layout = layout_in(&directory);
        layout.clean().unwrap();
        fs::create_dir(&directory).unwrap();
        fs::write(directory.join("thesis.tex"), "").unwrap();
        assert!(matches!(layout.clean(), Err(DevError::NotDevDirectory { .. })));
        assert!(matches!(layout.prepare(), Err(DevError::Occupied { .. })));
        assert!(directory.join("thesis.tex").exists());

        fs::write(layout.marker(), "").unwrap();
        fs::create_dir_all(layout.node(1).data()).unwrap();
        layout.clean().unwrap();
        assert_eq!(fs::read_dir(&directory).unwrap().count(), 0);
        layout.prepare().unwrap();
    }

    #[test]
    fn node_directories_are_sorted_numerically() {
        let home = tempfile::tempdir().unwrap();
        let layout = layout_in(home.path());
        for dir in ["node-10", "node-2", "node-02", "node-", "node-0", "certificates", "node-x"] {
            fs::create_dir(home.path().join(dir)).unwrap();
        }
        let numbers: Vec<_> = layout.nodes().unwrap().iter().map(|node| node.number).collect();
        assert_eq!(numbers, [2, 10]);
    }

    #[test]
    fn directory_has_mode_0700() {
        use std::os::unix::fs::MetadataExt;
        let home = tempfile::tempdir().unwrap();
        let layout = layout_in(&home.path().join("a/b"));
        layout.prepare().unwrap();
        assert_eq!(fs::metadata(&layout.directory).unwrap().mode() & 0o777, 0o700);
    }
}

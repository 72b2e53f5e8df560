//! The errors of `dynamo-node dev`, with their hints and exit statuses.

use std::io;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use dynamo_client::ProfileError;
use dynamo_transport::AuthorityError;

use crate::daemon::fatal::{Exit, FatalError};
use crate::daemon::pid_file::Pid;

#[derive(Debug, thiserror::Error)]
pub(super) enum DevError {
    /// The arguments are invalid or inconsistent.
    #[error("{0}")]
    Usage(String),
    /// A flag conflicts with the cluster's saved settings.
    #[error("{} was created with {flag} {saved}, which conflicts with {flag} {requested}", .directory.display())]
    FlagConflict { directory: PathBuf, flag: &'static str, saved: String, requested: String },
    /// Another `dev` process has locked the directory.
    #[error("the cluster in {} is already running (pid {pid}, profile `{profile}`)", .directory.display())]
    Running { pid: Pid, directory: PathBuf, profile: String },
    /// The directory given to `--clean` has no manifest.
    #[error("refusing to delete {}: it was not created by `dynamo-node dev` (no {})", .directory.display(), super::layout::MARKER)]
    NotDevDirectory { directory: PathBuf },
    /// The directory holds unrelated files.
    #[error("{} is not empty and was not created by `dynamo-node dev` (no {})", .directory.display(), super::layout::MARKER)]
    Occupied { directory: PathBuf },
    /// The manifest or a node's configuration cannot be parsed.
    #[error("{} is invalid: {reason}", .path.display())]
    InvalidFile { path: PathBuf, reason: String },
    /// Another existing cluster uses the profile name.
    #[error("the profile `{profile}` belongs to the cluster in {}", .other.display())]
    ProfileTaken {
        profile: String,
        /// The location of the other cluster's CA.
        other: PathBuf,
    },
    #[error("{address} is already in use")]
    PortTaken { address: SocketAddr },
    #[error("no free ports were found")]
    NoPorts,
    /// A file cannot be read or written.
    #[error("cannot {verb} {}: {source}", .path.display())]
    File { verb: &'static str, path: PathBuf, source: io::Error },
    /// Certificates cannot be created.
    #[error(transparent)]
    Authority(#[from] AuthorityError),
    /// The profile cannot be written or used.
    #[error(transparent)]
    Profile(#[from] ProfileError),
    /// A system call unrelated to files failed.
    #[error("cannot {verb}: {source}")]
    System { verb: &'static str, source: io::Error },
    /// There is no cluster to add a node to.
    #[error("there is no development cluster in {}", .directory.display())]
    NoCluster { directory: PathBuf },
    /// The command needs a cluster with zones.
    #[error("the development cluster in {} was created without --zones", .directory.display())]
    NoZones { directory: PathBuf },
    /// The cluster exists, but is stopped.
    #[error("the development cluster in {} is not running", .directory.display())]
    NotRunning { directory: PathBuf },
    /// The node given to `--join` is already running.
    #[error("{node} is already running{}", pid_suffix(*.pid))]
    NodeRunning {
        node: String,
        /// `None` if the node's pid file names no process.
        pid: Option<Pid>,
    },
    /// The node given to `--join` is a former member.
    #[error("{node} has left the cluster, and its name cannot be reused")]
    HasLeft { node: String },
    /// The port of an existing extra node is in use.
    #[error("{node} cannot listen on {address}: the address is already in use")]
    NodePortTaken { address: SocketAddr, node: String },
    /// An extra node exited unexpectedly.
    #[error("{node} {how}; see {}", .log.display())]
    ExtraNodeExited { node: String, how: String, log: PathBuf },
    /// A node exited before the cluster was ready.
    #[error("node-{number} {how} before the cluster was ready; see {}", .log.display())]
    NodeExited { number: usize, how: String, log: PathBuf },
    /// The nodes did not become ready in time.
    #[error("the cluster was not ready within {limit_s} s: {waiting_for}")]
    NotReady { limit_s: u64, waiting_for: String },
    /// The nodes refused to create the cluster.
    #[error("the nodes started, but cluster bootstrap failed: {0}")]
    NotInitialised(String),
}

impl DevError {
    /// Returns a `map_err` closure for an I/O error on `path`.
    pub(super) fn file(verb: &'static str, path: &Path) -> impl FnOnce(io::Error) -> Self {
        let path = path.to_owned();
        move |source| Self::File { verb, path, source }
    }

    fn hint(&self) -> &'static str {
        match self {
            Self::FlagConflict { .. } => {
                "omit the flag to reuse the cluster, or recreate it with --clean (deletes its data)"
            }
            Self::Running { .. } => "use that cluster, stop it first, or start another one with --name",
            Self::NotDevDirectory { .. } | Self::Occupied { .. } => "choose another directory with --dir",
            Self::ProfileTaken { .. } => "give this cluster another name with --name",
            Self::PortTaken { .. } | Self::NoPorts => {
                "choose other ports with --base-port; --base-port 0 picks free ones"
            }
            Self::NoCluster { .. } => {
                "start one with `dynamo-node dev`, or select another with --name or --dir"
            }
            Self::NoZones { .. } => {
                "start another with `dynamo-node dev --zones 3 --name NAME --base-port 0`, or recreate this one with \
                 --clean --zones 3 (deletes its data)"
            }
            Self::NotRunning { .. } => "start it first, in another terminal, with `dynamo-node dev`",
            Self::NodeRunning { .. } => "stop it first, or omit the name to add another node",
            Self::HasLeft { .. } => "add another node with --join --new",
            Self::NodePortTaken { .. } => {
                "stop the process that uses the port, or change `listen` in the node's node.toml"
            }
            Self::ExtraNodeExited { .. } => "check the log, then run the same command to restart the node",
            Self::InvalidFile { .. }
            | Self::NodeExited { .. }
            | Self::NotReady { .. }
            | Self::NotInitialised(_) => {
                "check the node logs, or recreate the cluster with --clean (deletes its data)"
            }
            _ => "see `dynamo-node dev --help`",
        }
    }

    fn exit(&self) -> Exit {
        match self {
            Self::Usage(_)
            | Self::FlagConflict { .. }
            | Self::ProfileTaken { .. }
            | Self::HasLeft { .. }
            | Self::NoZones { .. }
            | Self::Profile(_) => Exit::Configuration,
            Self::Running { .. }
            | Self::NotDevDirectory { .. }
            | Self::Occupied { .. }
            | Self::NoCluster { .. }
            | Self::NodeRunning { .. }
            | Self::InvalidFile { .. }
            | Self::File { .. } => Exit::DataDirectory,
            Self::PortTaken { .. } | Self::NodePortTaken { .. } | Self::NoPorts => Exit::Address,
            _ => Exit::Failed,
        }
    }
}

fn pid_suffix(pid: Option<Pid>) -> String {
    pid.map_or_default(|pid| format!(" (pid {pid})"))
}

impl DevError {
    /// Converts the error, with `summary` as its first line.
    pub(super) fn into_fatal(self, summary: &str) -> FatalError {
        FatalError::new(self.exit(), summary, &self, self.hint())
    }
}

impl From<DevError> for FatalError {
    fn from(error: DevError) -> Self {
        error.into_fatal("cannot start the development cluster")
    }
}

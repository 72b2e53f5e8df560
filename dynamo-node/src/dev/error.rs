//! The errors of `dynamo-node dev`, with their hints and exit statuses.

use std::io;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use dynamo_client::ProfileError;
use dynamo_transport::AuthorityError;

use crate::fatal::{Exit, FatalError};
use crate::pid_file::Pid;

/// Why there is no cluster.
#[derive(Debug, thiserror::Error)]
pub(super) enum DevError {
    /// The command line contradicts itself.
    #[error("{0}")]
    Usage(String),
    /// The command line contradicts what the directory was made with.
    #[error("{} was created with {flag} {saved}, which conflicts with {flag} {asked}", .directory.display())]
    Contradiction {
        /// The directory.
        directory: PathBuf,
        /// Which flag.
        flag: &'static str,
        /// What it was made with.
        saved: String,
        /// What is asked for now.
        asked: String,
    },
    /// Another `dev` has the directory.
    #[error("the cluster in {} is already running (pid {pid}, profile `{profile}`)", .directory.display())]
    Running {
        /// Its process.
        pid: Pid,
        /// The directory.
        directory: PathBuf,
        /// Its profile.
        profile: String,
    },
    /// What is to be cleaned is not ours.
    #[error("refusing to delete {}: it was not created by `dynamo-node dev` (no {})", .directory.display(), super::layout::MARKER)]
    NotOurs {
        /// The directory.
        directory: PathBuf,
    },
    /// The directory holds other things.
    #[error("{} is not empty and was not created by `dynamo-node dev` (no {})", .directory.display(), super::layout::MARKER)]
    Occupied {
        /// The directory.
        directory: PathBuf,
    },
    /// What the directory was made with cannot be understood.
    #[error("{} is invalid: {reason}", .path.display())]
    InvalidFile {
        /// Which file.
        path: PathBuf,
        /// What is wrong with it.
        reason: String,
    },
    /// The profile's name belongs to another cluster that is still there.
    #[error("the profile `{profile}` belongs to the cluster in {}", .other.display())]
    ProfileTaken {
        /// The profile.
        profile: String,
        /// Where that one's CA lies.
        other: PathBuf,
    },
    /// A port is not free.
    #[error("{address} is already in use")]
    PortTaken {
        /// Which address.
        address: SocketAddr,
    },
    /// No port is free.
    #[error("no free ports were found")]
    NoPorts,
    /// A file cannot be read or written.
    #[error("cannot {verb} {}: {source}", .path.display())]
    File {
        /// What was tried.
        verb: &'static str,
        /// Which file or directory.
        path: PathBuf,
        /// What the operating system said.
        source: io::Error,
    },
    /// No certificates can be made.
    #[error(transparent)]
    Authority(#[from] AuthorityError),
    /// The profile cannot be written or used.
    #[error(transparent)]
    Profile(#[from] ProfileError),
    /// The operating system refuses something of the process itself.
    #[error("cannot {verb}: {source}")]
    System {
        /// What was tried.
        verb: &'static str,
        /// What it said.
        source: io::Error,
    },
    /// There is no cluster to add a node to.
    #[error("there is no development cluster in {}", .directory.display())]
    NoCluster {
        /// The directory.
        directory: PathBuf,
    },
    /// The command needs a cluster with zones.
    #[error("the development cluster in {} was created without --zones", .directory.display())]
    NoZones {
        /// The directory.
        directory: PathBuf,
    },
    /// There is one, and it does not run.
    #[error("the development cluster in {} is not running", .directory.display())]
    NotRunning {
        /// The directory.
        directory: PathBuf,
    },
    /// The node that is named runs already.
    #[error("{node} is already running{}", as_process(*.pid))]
    RunsAlready {
        /// Which node.
        node: String,
        /// Its process, where it says which.
        pid: Option<Pid>,
    },
    /// The node that is named was a member.
    #[error("{node} has left the cluster, and its name cannot be reused")]
    HasLeft {
        /// Which node.
        node: String,
    },
    /// The port of a node that was added before is not free.
    #[error("{node} cannot listen on {address}: the address is already in use")]
    NodePortTaken {
        /// Which address.
        address: SocketAddr,
        /// Which node.
        node: String,
    },
    /// A node that was added has ended by itself.
    #[error("{node} {how}; see {}", .log.display())]
    AddedEnded {
        /// Which one.
        node: String,
        /// How it ended.
        how: String,
        /// Its log.
        log: PathBuf,
    },
    /// A node ended before the cluster was ready.
    #[error("node-{number} {how} before the cluster was ready; see {}", .log.display())]
    NodeEnded {
        /// Which one.
        number: usize,
        /// How it ended.
        how: String,
        /// Its log.
        log: PathBuf,
    },
    /// The nodes did not become ready in time.
    #[error("the cluster was not ready within {limit_s} s: {waiting_for}")]
    NotReady {
        /// How long was waited, seconds.
        limit_s: u64,
        /// What was still missing.
        waiting_for: String,
    },
    /// The nodes refused to create the cluster.
    #[error("the nodes started, but cluster bootstrap failed: {0}")]
    NotInitialised(String),
}

impl DevError {
    /// A file that cannot be read or written, for `map_err`.
    pub(super) fn file(verb: &'static str, path: &Path) -> impl FnOnce(io::Error) -> Self {
        let path = path.to_owned();
        move |source| Self::File { verb, path, source }
    }

    /// What to try.
    fn hint(&self) -> &'static str {
        match self {
            Self::Contradiction { .. } => {
                "omit the flag to reuse the cluster, or recreate it with --clean (deletes its data)"
            }
            Self::Running { .. } => "use that cluster, stop it first, or start another one with --name",
            Self::NotOurs { .. } | Self::Occupied { .. } => "choose another directory with --dir",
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
            Self::RunsAlready { .. } => "stop it first, or omit the name to add another node",
            Self::HasLeft { .. } => "add another node with --join --new",
            Self::NodePortTaken { .. } => {
                "stop the process that uses the port, or change `listen` in the node's node.toml"
            }
            Self::AddedEnded { .. } => "check the log, then run the same command to restart the node",
            Self::InvalidFile { .. }
            | Self::NodeEnded { .. }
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
            | Self::Contradiction { .. }
            | Self::ProfileTaken { .. }
            | Self::HasLeft { .. }
            | Self::NoZones { .. }
            | Self::Profile(_) => Exit::Configuration,
            Self::Running { .. }
            | Self::NotOurs { .. }
            | Self::Occupied { .. }
            | Self::NoCluster { .. }
            | Self::RunsAlready { .. }
            | Self::InvalidFile { .. }
            | Self::File { .. } => Exit::DataDirectory,
            Self::PortTaken { .. } | Self::NodePortTaken { .. } | Self::NoPorts => Exit::Address,
            _ => Exit::Failed,
        }
    }
}

fn as_process(pid: Option<Pid>) -> String {
    pid.map(|pid| format!(" (pid {pid})")).unwrap_or_default()
}

impl DevError {
    /// Converts the error, with `summary` as its first line.
    pub(super) fn into_fatal(self, summary: &str) -> FatalError {
        FatalError {
            exit: self.exit(),
            error: summary.to_owned(),
            cause: self.to_string(),
            hint: self.hint().to_owned(),
        }
    }
}

impl From<DevError> for FatalError {
    fn from(error: DevError) -> Self {
        error.into_fatal("cannot start the development cluster")
    }
}

//! Why a node cannot start, or has to stop.

use std::net::SocketAddr;
use std::path::PathBuf;

use dynamo_transport::{CredentialsError, Identity, LinkError};
use dynamo_types::id::Name;

use crate::config::Advertise;
use crate::daemon::fatal::{Exit, FatalError};
use crate::store::{OpenError, files};

/// A startup failure. Any resources already opened are released.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The node's certificate, key or CA cannot be used.
    #[error(transparent)]
    Credentials(#[from] CredentialsError),
    /// The gateway's certificate or key cannot be used.
    #[error(transparent)]
    GatewayCertificate(CredentialsError),
    /// The advertised host name has no usable address.
    #[error("cannot advertise {name}: {source}")]
    Advertise { name: Advertise, source: std::io::Error },
    /// The certificate is valid, but was not issued to a node.
    #[error("{path} is not a node certificate: it was issued to {identity}", path = .path.display())]
    NotANode { path: PathBuf, identity: Box<Identity> },
    /// The listen address cannot be bound.
    #[error(transparent)]
    Address(#[from] LinkError),
    /// Another process of this node already holds the listen address.
    #[error("{source}: {name} is already running (pid {pid})")]
    Running {
        name: Name,
        /// The process that has locked the data directory.
        pid: u32,
        source: LinkError,
    },
    /// The data directory cannot be used.
    #[error(transparent)]
    Store(#[from] OpenError),
    /// The audit log cannot be written.
    #[error("cannot write the audit log in {path}: {source}", path = .path.display())]
    Audit {
        /// The data directory.
        path: PathBuf,
        source: std::io::Error,
    },
    /// The address for metrics and health checks cannot be bound.
    #[error("cannot listen for HTTP on {address}: {source}")]
    Http { address: SocketAddr, source: std::io::Error },
    /// A gateway address cannot be bound.
    #[error("cannot bind the gateway to {address}: {source}")]
    Gateway { address: SocketAddr, source: std::io::Error },
    /// A node with the same id is running at another address.
    #[error(
        "node {name} is already running at {address}; this machine is a clone, or has a copy of its \
         certificate and data"
    )]
    Cloned {
        name: Name,
        /// The address of the other instance.
        address: SocketAddr,
    },
    /// The operating system's random number generator failed.
    #[error("cannot get random bytes from the operating system: {0}")]
    NoEntropy(#[from] getrandom::Error),
    /// A thread died during startup.
    #[error("startup was interrupted: {0}")]
    Interrupted(String),
}

/// A fatal error in a running node.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Fault {
    /// The whole store has failed. Acknowledged writes are on disk.
    #[error("the store has failed: {0}")]
    Store(String),
    /// An internal task panicked or exited unexpectedly.
    #[error("internal error: {0}")]
    Defect(String),
}

impl From<StartError> for FatalError {
    fn from(error: StartError) -> Self {
        let (exit, hint) = match &error {
            StartError::Credentials(CredentialsError::Expired { .. }) => (
                Exit::Configuration,
                "if the clock is right, run `dynamo-ctl cluster prepare` on the CA host, and install this \
                 node's new bundle, which keeps its data; without a cluster file, see dynamo-authority(7)",
            ),
            StartError::Credentials(_) | StartError::NotANode { .. } => (
                Exit::Configuration,
                "check [tls] in the configuration; `dynamo-ctl cert` issues certificates on the CA host",
            ),
            StartError::GatewayCertificate(_) => (
                Exit::Configuration,
                "check `cert` and `key` in [gateway], or remove both to use the node's certificate",
            ),
            StartError::Advertise { .. } => {
                (Exit::Address, "check DNS and /etc/hosts, or advertise an IP address")
            }
            StartError::Address(LinkError::AddressInUse { .. }) => {
                (Exit::Address, "stop the other process, or change `listen`")
            }
            StartError::Running { .. } => (
                Exit::Address,
                "if it is suspended, resume it with `kill -CONT`; if it is hung, `kill -9` it and \
                 restart it",
            ),
            StartError::Address(_) => (Exit::Address, "set `listen` to an address of this machine"),
            StartError::Gateway { .. } => (Exit::Address, "change or remove the address in [gateway]"),
            StartError::Http { .. } => (Exit::Address, "change or remove `listen` in [http]"),
            StartError::Store(error) if error.is_out_of_files() => {
                (Exit::DataDirectory, files::EXHAUSTED_ADVICE)
            }
            StartError::Audit { source, .. } if files::are_exhausted(source) => {
                (Exit::DataDirectory, files::EXHAUSTED_ADVICE)
            }
            StartError::Store(_) | StartError::Audit { .. } => {
                (Exit::DataDirectory, "check `data_dir` in the configuration")
            }
            StartError::Cloned { .. } => (
                Exit::Address,
                "to move the node here, stop the other instance first; to run both, give this one \
                 another `data_dir`, and its own certificate (`dynamo-ctl cert issue` on the CA host)",
            ),
            StartError::NoEntropy(_) | StartError::Interrupted(_) => (Exit::Failed, "restart the node"),
        };
        Self::new(exit, "the node cannot start", &error, hint)
    }
}

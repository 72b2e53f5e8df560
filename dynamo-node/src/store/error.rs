//! Errors from opening a store.

use std::io;
use std::path::{Path, PathBuf};

use dynamo_cli::sandbox;

use super::files;

/// The store could not be opened. No data was deleted.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    /// Another process has it open.
    #[error("{} is in use by process {pid}: stop that process, or use another data directory", dir.display())]
    InUse {
        dir: PathBuf,
        /// The process id from the lock file.
        pid: String,
    },
    /// The directory is not empty and holds no store.
    #[error(
        "{} is not empty and holds no store (no FORMAT file): keep its files, and use another data directory",
        dir.display()
    )]
    NotAStore { dir: PathBuf },
    /// The directory holds a database but no `FORMAT` file.
    #[error(
        "{} holds a database but no FORMAT file: keep the directory. Only if it was written under the node id \
         of this certificate, write the lines {lines} to that file and restart the node; otherwise install its \
         own certificate, or use another data directory",
        dir.display()
    )]
    NoFormat {
        dir: PathBuf,
        /// The expected contents of `FORMAT`.
        lines: String,
    },
    /// This release does not support the store's format.
    #[error(
        "{} holds a store of format `{found}`, but this release supports up to `{newest}`: run the release \
         that wrote it, or a later one. If no other release has run here, FORMAT is corrupt: copy the \
         directory, then set that file's first line to `{first}`",
        dir.display()
    )]
    OtherFormat {
        dir: PathBuf,
        /// What its FORMAT file says.
        found: String,
        /// The newest supported format.
        newest: String,
        /// The first line to write if the file is corrupt.
        first: String,
    },
    /// It belongs to another cluster, or to another node.
    #[error(
        "{} belongs to {what} {found}, but this node's certificate says {expected}: keep the directory \
         as it is. Check that it is the right one, or install a certificate for that {what}; see \
         dynamo-authority(7)",
        dir.display()
    )]
    Foreign {
        dir: PathBuf,
        /// `cluster` or `node`.
        what: &'static str,
        /// The id in the `FORMAT` file.
        found: String,
        /// The id in the certificate.
        expected: String,
    },
    /// The database in it cannot be read.
    #[error(
        "the database in {} cannot be read ({reason}). Keep the directory: it may hold the last copy of \
         some data. If `dynamo-ctl doctor` on your workstation shows that the other replicas are healthy, \
         rename it and restart the node to rebuild from them. Otherwise recover their disks or restore a backup first",
        dir.display()
    )]
    Unreadable {
        dir: PathBuf,
        /// The storage engine's error.
        reason: String,
    },
    /// A system call failed.
    #[error("{}: {source}: {}", path.display(), sandbox::remedy("dynamo-node", path, source).as_deref().unwrap_or(advice(source)))]
    Io {
        /// The file or directory.
        path: PathBuf,
        source: io::Error,
    },
}

/// The suggested fix for an I/O error.
fn advice(error: &io::Error) -> &'static str {
    match error.kind() {
        _ if files::are_exhausted(error) => files::EXHAUSTED_ADVICE,
        io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => {
            "free up space on that disk, outside the data directory, and restart the node"
        }
        io::ErrorKind::PermissionDenied => "give the node's user read and write access, and restart the node",
        io::ErrorKind::ReadOnlyFilesystem => "remount that file system read-write, and restart the node",
        _ => {
            "restart the node; if the error persists, check the system log for disk errors and move the data \
         directory to a healthy disk"
        }
    }
}

impl OpenError {
    pub(crate) fn is_out_of_files(&self) -> bool {
        match self {
            Self::Io { source, .. } => files::are_exhausted(source),
            Self::Unreadable { reason, .. } => files::mentions_exhaustion(reason),
            _ => false,
        }
    }

    /// Attaches a path to an I/O error.
    pub(super) fn at(path: &Path) -> impl FnOnce(io::Error) -> Self + '_ {
        move |source| Self::Io { path: path.to_owned(), source }
    }
}

//! The data directory: its lock, its identity, and the small files beside the database.
//!
//! `shared/docs/internals/storage.md` lists the files.

mod copy_detection;
pub(super) mod lock;
mod migration;
pub(super) mod reserve;
pub(super) mod salvage;
pub(super) mod unrecovered;
pub(super) mod watermark;

use std::fs::{self, Metadata};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU16, Ordering::Relaxed};

use dynamo_core::durable::PersistentState;
use dynamo_files::Writers;
use dynamo_types::id::{Boot, ClusterId, NodeId};
use dynamo_types::wire::Protocol;

use super::engine::EngineError;
use super::error::OpenError;
use super::format::encoding;
use lock::Lock;
use migration::{format_of, is_other_format};
use salvage::Salvage;
use watermark::{SyncWatermark, Watermark};

/// A directory with only these counts as empty. They remain after a crash during the first start, or are written
/// by a node whose directory was emptied while it ran.
const LEFTOVERS: [&str; 7] =
    ["LOCK", "FORMAT.new", "lost+found", "RESERVE", "USAGE", "COLLECTIONS", "backups.json"];

/// A data directory, locked by this process.
pub(crate) struct DataDir {
    path: PathBuf,
    /// The cluster and node lines of `FORMAT`.
    owner: String,
    /// The protocol that `FORMAT` requires.
    protocol: AtomicU16,
    pub(crate) watermark: SyncWatermark,
    /// Released on drop, or when the process dies.
    _lock: Lock,
}

impl DataDir {
    /// Locks a directory, creating it if needed, and checks that it belongs to this node.
    pub(crate) fn take(path: &Path, cluster: ClusterId, node: NodeId) -> Result<Self, OpenError> {
        dynamo_files::create_directory(path, 0o700).map_err(OpenError::at(path))?;
        let owner = format!("cluster {cluster}\nnode {node}\n");
        let protocol = AtomicU16::new(Protocol::FIRST.number());
        let watermark = SyncWatermark::default();
        let directory = Self { path: path.to_owned(), owner, protocol, watermark, _lock: Lock::take(path)? };
        let found = directory.read("FORMAT")?;
        let is_ours = |protocol: &Protocol| found.as_ref() == Some(&directory.identity(*protocol));
        if let Some(protocol) = Protocol::all().find(is_ours) {
            directory.protocol.store(protocol.number(), Relaxed);
            return Ok(directory);
        }
        if directory.last_watermark()?.is_some() && !found.as_deref().is_some_and(is_other_format) {
            tracing::warn!(found, "FORMAT is corrupt; restoring it from WITNESS");
        } else if let Some(text) = found {
            let format = text.lines().next().unwrap_or_default();
            if !Protocol::all().any(|protocol| format == format_of(protocol)) {
                return Err(other_format(path, format));
            }
            check_owner(path, &text, cluster, node)?;
            return Ok(directory);
        } else {
            directory.check_empty()?;
            directory.protocol.store(Protocol::OLDEST_LIVE.number(), Relaxed);
        }
        // Recovery raises a restored format to that of the node state.
        directory.replace("FORMAT", directory.identity(directory.protocol()))?;
        Ok(directory)
    }

    /// The contents of `FORMAT` for a protocol.
    fn identity(&self, protocol: Protocol) -> String {
        format!("{}\n{}", format_of(protocol), self.owner)
    }

    /// The engine's directory.
    pub(crate) fn database(&self) -> PathBuf {
        self.path.join("db")
    }

    /// Where unusable files are preserved.
    pub(crate) fn salvage(&self) -> Salvage {
        Salvage::of(&self.path)
    }

    /// Creates the engine's directory with mode 0700.
    pub(crate) fn make_database(&self) -> Result<(), OpenError> {
        let path = self.database();
        dynamo_files::create_directory(&path, 0o700).map_err(OpenError::at(&path))
    }

    /// The last recorded incarnation.
    pub(crate) fn boot(&self) -> Result<Option<Boot>, OpenError> {
        let noted = self.read("BOOT")?.map(|text| text.trim().parse().map(Boot).map_err(|_| text));
        if let Some(Err(text)) = &noted {
            tracing::warn!(found = text, "BOOT is corrupt; rewriting it");
        }
        Ok(noted.and_then(Result::ok).max(self.last_watermark()?.map(|watermark| watermark.start)))
    }

    /// Records this incarnation.
    pub(crate) fn write_boot(&self, boot: Boot) -> Result<(), OpenError> {
        self.replace("BOOT", format!("{boot}\n"))
    }

    /// The watermark left by this node's last incarnation.
    pub(crate) fn last_watermark(&self) -> Result<Option<Watermark>, OpenError> {
        Ok(self
            .read("WITNESS")?
            .and_then(|text| Watermark::parse(text.strip_prefix(&self.identity(Protocol::FIRST))?)))
    }

    /// Starts the watermark of this incarnation.
    pub(crate) fn write_watermark(&self, watermark: Watermark) -> Result<(), OpenError> {
        let text = format!("{}{watermark}", self.identity(Protocol::FIRST));
        self.replace("WITNESS", &text)?;
        let path = self.path.join("WITNESS");
        self.watermark.begin(&path, text.len(), watermark).map_err(OpenError::at(&path))
    }

    /// The backup of the node state from the last start, if it is readable.
    pub(crate) fn persisted(&self) -> Option<PersistentState> {
        encoding::decode_state(&fs::read(self.path.join("KEPT")).ok()?)
    }

    /// Raises the format to that of the node state, and saves a copy of the state outside the database. A node without a
    /// cluster has no reason to keep an old format.
    pub(crate) fn adopt_state(&self, persisted: Option<&PersistentState>) -> Result<(), OpenError> {
        let raise = |protocol| self.raise_format(protocol).map_err(OpenError::at(&self.path.join("FORMAT")));
        let Some(persisted) = persisted else { return raise(Protocol::OLDEST_LIVE) };
        let (protocol, row) = encoding::encode_state(persisted);
        raise(protocol)?;
        self.replace("KEPT", row)
    }

    /// The data loss recorded by an interrupted recovery.
    pub(crate) fn recorded_loss(&self) -> Result<Option<String>, OpenError> {
        self.read("LOSS")
    }

    /// Records data loss, before recovery changes any file.
    pub(crate) fn record_loss(&self, extent: &str) -> Result<(), OpenError> {
        self.replace("LOSS", format!("{extent}\n"))
    }

    /// Call this once the incarnation number shows the loss.
    pub(crate) fn clear_loss(&self) -> Result<(), OpenError> {
        self.remove("LOSS")
    }

    /// Journal numbers and expected lengths, left by an interrupted recovery of an earlier release.
    pub(crate) fn journals(&self) -> Result<Vec<(u64, u64)>, OpenError> {
        let text = self.read("JOURNALS")?.unwrap_or_default();
        let parse = |line: &str| {
            let (number, bytes) = line.split_once(' ')?;
            Some((number.parse().ok()?, bytes.parse().ok()?))
        };
        // A corrupt line counts as a truncated journal.
        Ok(text.lines().map(|line| parse(line).unwrap_or((0, u64::MAX))).collect())
    }

    /// Call this once the journals are validated.
    pub(crate) fn forget_journals(&self) -> Result<(), OpenError> {
        self.remove("JOURNALS")
    }

    /// The error for an unreadable database.
    pub(crate) fn unreadable(&self, reason: String) -> OpenError {
        OpenError::Unreadable { dir: self.path.clone(), reason }
    }

    /// Distinguishes operating system failures from unreadable data.
    pub(crate) fn open_error(&self, error: EngineError) -> OpenError {
        match (error.is_os_failure(), error) {
            (true, EngineError::Io(source)) => OpenError::Io { path: self.database(), source },
            (_, error) => self.unreadable(error.to_string()),
        }
    }

    fn check_empty(&self) -> Result<(), OpenError> {
        let dir = self.path.clone();
        if self.database().join("keyspaces").exists() {
            let identity = self.identity(Protocol::FIRST);
            let lines = identity.lines().map(|line| format!("`{line}`")).collect::<Vec<_>>().join(", ");
            return Err(OpenError::NoFormat { dir, lines });
        }
        for entry in fs::read_dir(&self.path).map_err(OpenError::at(&self.path))? {
            let name = entry.map_err(OpenError::at(&self.path))?.file_name();
            if !LEFTOVERS.iter().any(|leftover| name == *leftover) {
                return Err(OpenError::NotAStore { dir });
            }
        }
        Ok(())
    }

    /// Reads a small file, if it exists.
    pub(crate) fn read(&self, name: &str) -> Result<Option<String>, OpenError> {
        let path = self.path.join(name);
        match fs::read(&path) {
            Ok(text) => Ok(Some(String::from_utf8_lossy(&text).into_owned())),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(source) => Err(OpenError::Io { path, source }),
        }
    }

    /// The metadata of a small file, if it exists.
    pub(crate) fn metadata(&self, name: &str) -> Result<Option<Metadata>, OpenError> {
        let path = self.path.join(name);
        match fs::metadata(&path) {
            Ok(found) => Ok(Some(found)),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(source) => Err(OpenError::Io { path, source }),
        }
    }

    /// Replaces a small file atomically.
    fn replace(&self, name: &str, text: impl AsRef<[u8]>) -> Result<(), OpenError> {
        self.replace_by(name, |_| text)
    }

    /// Replaces a small file atomically, with contents derived from the new file's metadata.
    pub(crate) fn replace_by<T: AsRef<[u8]>>(
        &self,
        name: &str,
        text: impl FnOnce(&Metadata) -> T,
    ) -> Result<(), OpenError> {
        self.write(name, text).map_err(OpenError::at(&self.path.join(name)))
    }

    fn write<T: AsRef<[u8]>>(&self, name: &str, text: impl FnOnce(&Metadata) -> T) -> io::Result<()> {
        dynamo_files::replace(&self.path.join(name), 0o600, Writers::One, |file| {
            file.write_all(text(&file.metadata()?).as_ref())
        })
    }

    fn remove(&self, name: &str) -> Result<(), OpenError> {
        let path = self.path.join(name);
        match fs::remove_file(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            removed => {
                removed.and_then(|()| dynamo_files::sync_directory(&self.path)).map_err(OpenError::at(&path))
            }
        }
    }
}

/// Checks the format and owner of a directory without modifying it.
pub fn check(path: &Path, cluster: ClusterId, node: NodeId) -> Result<(), OpenError> {
    let text = match fs::read(path.join("FORMAT")) {
        Ok(text) => String::from_utf8_lossy(&text).into_owned(),
        // A new directory, or a case for recovery.
        Err(_) => return Ok(()),
    };
    let owner = format!("cluster {cluster}\nnode {node}\n");
    if is_other_format(&text) {
        return Err(other_format(path, text.lines().next().unwrap_or_default()));
    }
    // A malformed file is left to recovery.
    let is_clear = text.lines().count() == 3 && text.contains("\ncluster ") && text.contains("\nnode ");
    if is_clear && !text.ends_with(&owner) { check_owner(path, &text, cluster, node) } else { Ok(()) }
}

fn other_format(path: &Path, found: &str) -> OpenError {
    OpenError::OtherFormat {
        dir: path.to_owned(),
        found: found.to_owned(),
        newest: format_of(Protocol::NEWEST),
        first: format_of(Protocol::FIRST),
    }
}

/// Checks the cluster and node lines of `FORMAT`.
fn check_owner(path: &Path, text: &str, cluster: ClusterId, node: NodeId) -> Result<(), OpenError> {
    let mut lines = text.lines().skip(1);
    let mut whose = |what: &'static str, expected: String| {
        let line = lines.next().unwrap_or_default();
        let found = line.strip_prefix(what).map_or(line, str::trim).to_owned();
        let dir = path.to_owned();
        if found == expected { Ok(()) } else { Err(OpenError::Foreign { dir, what, found, expected }) }
    };
    whose("cluster", cluster.to_string())?;
    whose("node", node.to_string())
}

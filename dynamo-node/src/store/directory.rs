//! The data directory: who may use it, whose it is, and how often it was opened.
//!
//! Small files beside the database. `LOCK` is locked while the store is open and names the process. `FORMAT` says in
//! text which form the store has and whose it is. `BOOT` repeats the number of the last start, so that a database that
//! was rolled back is found out. `WITNESS` says both once more, and how far the database had come (`witness`). `LOSS` is there
//! from when something was found missing until that can be seen in `BOOT`. `KEPT` repeats what the last start found that the node
//! keeps of itself, its cluster first of all. `PLACE` tells whether the directory is a copy (`copied`). What could not be used lies in
//! `damaged`.

use std::fs::{self, DirBuilder, File, Metadata, OpenOptions, TryLockError};
use std::io::{self, Read, Seek, Write};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU16, Ordering::Relaxed};

use dynamo_core::durable::Kept;
use shared::id::{Boot, ClusterId, NodeId};
use shared::wire::Protocol;

use super::damaged::Damaged;
use super::engine::Unopened;
use super::error::OpenError;
use super::form;
use super::witness::{Seen, Witness};

/// The form of everything below a data directory in the first protocol, and for ever in the note of whose it is (`WITNESS`). The number
/// grows with the protocol that it takes to read what is there. Whoever changes the layout in another way counts this up.
const FIRST_FORMAT: u16 = 4;

/// A data directory that this process has for itself.
pub(super) struct Directory {
    path: PathBuf,
    /// Whose it is, as `FORMAT` says it behind its first line.
    owner: String,
    /// The protocol that it takes to read what is there, as `FORMAT` says.
    protocol: AtomicU16,
    pub(super) witness: Witness,
    /// Locked until dropped; the system unlocks it too when the process dies.
    _lock: Lock,
}

impl Directory {
    /// Takes a directory, creating it if it is not there, and checks that it is this node's.
    pub(super) fn take(path: &Path, cluster: ClusterId, node: NodeId) -> Result<Self, OpenError> {
        DirBuilder::new().recursive(true).mode(0o700).create(path).map_err(OpenError::at(path))?;
        let owner = format!("cluster {cluster}\nnode {node}\n");
        let (protocol, witness) = (AtomicU16::new(Protocol::FIRST.number()), Witness::default());
        let directory = Self { path: path.to_owned(), owner, protocol, witness, _lock: lock(path)? };
        let found = directory.read("FORMAT")?;
        let is_ours = |protocol: &Protocol| found.as_ref() == Some(&directory.identity(*protocol));
        if let Some(protocol) = Protocol::all().find(is_ours) {
            directory.protocol.store(protocol.number(), Relaxed);
            return Ok(directory);
        }
        if directory.seen()?.is_some() && !found.as_deref().is_some_and(is_other_format) {
            tracing::warn!(found, "FORMAT is damaged, and is written anew: WITNESS says whose the store is");
        } else if let Some(text) = found {
            directory.check(&text, cluster, node)?;
            return Ok(directory);
        } else {
            directory.check_empty()?;
        }
        directory.replace("FORMAT", directory.identity(Protocol::FIRST))?;
        Ok(directory)
    }

    /// What `FORMAT` says where it takes this protocol to read what is there.
    fn identity(&self, protocol: Protocol) -> String {
        format!("{}\n{}", format_of(protocol), self.owner)
    }

    /// Has `FORMAT` say that it takes at least this protocol to read what is there, before the first such row is written. An older release
    /// refuses the directory from then on, and touches nothing in it.
    pub(super) fn raise_format(&self, protocol: Protocol) -> io::Result<()> {
        if protocol.number() <= self.protocol.load(Relaxed) {
            return Ok(());
        }
        self.write("FORMAT", |_| self.identity(protocol))?;
        self.protocol.store(protocol.number(), Relaxed);
        tracing::debug!(format = format_of(protocol), "older releases cannot open this store any more");
        Ok(())
    }

    /// The protocol that it takes to read what is there.
    pub(super) fn protocol(&self) -> Protocol {
        Protocol::numbered(self.protocol.load(Relaxed))
    }

    /// Where the database lies.
    pub(super) fn database(&self) -> PathBuf {
        self.path.join("db")
    }

    /// Where what cannot be used is kept.
    pub(super) fn damaged(&self) -> Damaged {
        Damaged::of(&self.path)
    }

    /// Makes the directory that the database lies in, for this user alone.
    pub(super) fn make_database(&self) -> Result<(), OpenError> {
        let path = self.database();
        DirBuilder::new().recursive(true).mode(0o700).create(&path).map_err(OpenError::at(&path))
    }

    /// The number of the last start that was completed, if there was one that anybody knows of.
    pub(super) fn boot(&self) -> Result<Option<Boot>, OpenError> {
        let noted = self.read("BOOT")?.map(|text| text.trim().parse().map(Boot).map_err(|_| text));
        if let Some(Err(text)) = &noted {
            tracing::warn!(found = text, "BOOT is damaged, and is written anew");
        }
        Ok(noted.and_then(Result::ok).max(self.seen()?.map(|seen| seen.start)))
    }

    /// Notes the number of this start.
    pub(super) fn note_boot(&self, boot: Boot) -> Result<(), OpenError> {
        self.replace("BOOT", format!("{boot}\n"))
    }

    /// What the last start left word of, if this node's store was there.
    pub(super) fn seen(&self) -> Result<Option<Seen>, OpenError> {
        Ok(self
            .read("WITNESS")?
            .and_then(|text| Seen::parse(text.strip_prefix(&self.identity(Protocol::FIRST))?)))
    }

    /// Leaves word of this start.
    pub(super) fn bear_witness(&self, seen: Seen) -> Result<(), OpenError> {
        let text = format!("{}{seen}", self.identity(Protocol::FIRST));
        self.replace("WITNESS", &text)?;
        let path = self.path.join("WITNESS");
        self.witness.begin(&path, text.len(), seen).map_err(OpenError::at(&path))
    }

    /// What the node kept of itself when the last start began, if that can be read.
    pub(super) fn kept(&self) -> Option<Kept> {
        form::decode_kept(&fs::read(self.path.join("KEPT")).ok()?)
    }

    /// Repeats what the node keeps of itself.
    pub(super) fn repeat_kept(&self, kept: &Kept) -> Result<(), OpenError> {
        let (protocol, row) = form::encode_kept(kept);
        self.raise_format(protocol).map_err(OpenError::at(&self.path.join("FORMAT")))?;
        self.replace("KEPT", row)
    }

    /// What an opening that was not finished noted of a loss.
    pub(super) fn noted_loss(&self) -> Result<Option<String>, OpenError> {
        self.read("LOSS")
    }

    /// Notes a loss before anything is changed because of it.
    pub(super) fn note_loss(&self, extent: &str) -> Result<(), OpenError> {
        self.replace("LOSS", format!("{extent}\n"))
    }

    /// The database is open, and what it has lost can be seen by the number of this start.
    pub(super) fn forget_loss(&self) -> Result<(), OpenError> {
        self.remove("LOSS")
    }

    /// How much of each journal should be left, by its number, where a release before this one had begun to open the database.
    pub(super) fn journals(&self) -> Result<Vec<(u64, u64)>, OpenError> {
        let text = self.read("JOURNALS")?.unwrap_or_default();
        let parse = |line: &str| {
            let (number, bytes) = line.split_once(' ')?;
            Some((number.parse().ok()?, bytes.parse().ok()?))
        };
        // A damaged line is one that nobody can keep to.
        Ok(text.lines().map(|line| parse(line).unwrap_or((0, u64::MAX))).collect())
    }

    /// The journals are as this program wants them.
    pub(super) fn forget_journals(&self) -> Result<(), OpenError> {
        self.remove("JOURNALS")
    }

    /// The error of a database in here that cannot be read.
    pub(super) fn unreadable(&self, reason: String) -> OpenError {
        OpenError::Unreadable { dir: self.path.clone(), reason }
    }

    /// The error of a database in here that was not opened.
    pub(super) fn unopened(&self, unopened: Unopened) -> OpenError {
        match unopened {
            Unopened::Refused(source) => OpenError::Io { path: self.database(), source },
            Unopened::Unreadable(reason) => self.unreadable(reason),
        }
    }

    fn check(&self, text: &str, cluster: ClusterId, node: NodeId) -> Result<(), OpenError> {
        let found = text.lines().next().unwrap_or_default();
        if !Protocol::all().any(|protocol| found == format_of(protocol)) {
            return Err(other_format(&self.path, found));
        }
        check_owner(&self.path, text, cluster, node)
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
            // The lock is ours, and an unfinished FORMAT is what a crash of the very first start leaves.
            if name != "LOCK" && name != "FORMAT.new" && name != "lost+found" {
                return Err(OpenError::NotAStore { dir });
            }
        }
        Ok(())
    }

    /// What a small file says; `None`: there is none.
    pub(super) fn read(&self, name: &str) -> Result<Option<String>, OpenError> {
        let path = self.path.join(name);
        match fs::read(&path) {
            Ok(text) => Ok(Some(String::from_utf8_lossy(&text).into_owned())),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(source) => Err(OpenError::Io { path, source }),
        }
    }

    /// What the file system knows of a small file; `None`: there is none.
    pub(super) fn metadata(&self, name: &str) -> Result<Option<Metadata>, OpenError> {
        let path = self.path.join(name);
        match fs::metadata(&path) {
            Ok(found) => Ok(Some(found)),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(source) => Err(OpenError::Io { path, source }),
        }
    }

    /// Replaces a small file whole: after a crash it holds either the old text or the new one.
    fn replace(&self, name: &str, text: impl AsRef<[u8]>) -> Result<(), OpenError> {
        self.replace_by(name, |_| text)
    }

    /// Replaces a small file whole by what follows from the file that it will be.
    pub(super) fn replace_by<T: AsRef<[u8]>>(
        &self,
        name: &str,
        text: impl FnOnce(&Metadata) -> T,
    ) -> Result<(), OpenError> {
        self.write(name, text).map_err(OpenError::at(&self.path.join(name)))
    }

    fn write<T: AsRef<[u8]>>(&self, name: &str, text: impl FnOnce(&Metadata) -> T) -> io::Result<()> {
        let fresh = self.path.join(format!("{name}.new"));
        let mut file = OpenOptions::new().write(true).create(true).truncate(true).mode(0o600).open(&fresh)?;
        file.write_all(text(&file.metadata()?).as_ref())?;
        file.sync_all()?;
        fs::rename(&fresh, self.path.join(name))?;
        File::open(&self.path)?.sync_all()
    }

    fn remove(&self, name: &str) -> Result<(), OpenError> {
        let path = self.path.join(name);
        match fs::remove_file(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            removed => {
                removed.and_then(|()| File::open(&self.path)?.sync_all()).map_err(OpenError::at(&path))
            }
        }
    }
}

/// Whether a folder could be this node's store, as far as can be told without touching it.
pub(super) fn check(path: &Path, cluster: ClusterId, node: NodeId) -> Result<(), OpenError> {
    let text = match fs::read(path.join("FORMAT")) {
        Ok(text) => String::from_utf8_lossy(&text).into_owned(),
        // Nothing is there yet, or a start finds out what is to be done.
        Err(_) => return Ok(()),
    };
    let owner = format!("cluster {cluster}\nnode {node}\n");
    if is_other_format(&text) {
        return Err(other_format(path, text.lines().next().unwrap_or_default()));
    }
    // What says nothing clearly is damaged, which a start can put right.
    let is_clear = text.lines().count() == 3 && text.contains("\ncluster ") && text.contains("\nnode ");
    if is_clear && !text.ends_with(&owner) { check_owner(path, &text, cluster, node) } else { Ok(()) }
}

/// Which process has a store open, as it says itself; `None`: nobody who lives.
pub(super) fn holder(path: &Path) -> Option<u32> {
    let pid = fs::read_to_string(path.join("LOCK")).ok()?.trim().parse().ok()?;
    Path::new(&format!("/proc/{pid}")).exists().then_some(pid)
}

fn other_format(path: &Path, found: &str) -> OpenError {
    OpenError::OtherFormat {
        dir: path.to_owned(),
        found: found.to_owned(),
        newest: format_of(Protocol::NEWEST),
        first: format_of(Protocol::FIRST),
    }
}

/// Whose a store is, by the lines of `FORMAT` behind the first.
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

/// The first line of `FORMAT` where it takes this protocol to read what is there.
fn format_of(protocol: Protocol) -> String {
    format!("dynamo-store {}", FIRST_FORMAT + protocol.number() - Protocol::FIRST.number())
}

/// Whether a text of `FORMAT` names a form that is not known here.
fn is_other_format(text: &str) -> bool {
    let line = text.lines().next().unwrap_or_default();
    let number = line.strip_prefix("dynamo-store ").and_then(|number| number.parse::<u32>().ok());
    number.is_some() && !Protocol::all().any(|protocol| line == format_of(protocol))
}

/// The locked file.
#[derive(Debug)]
struct Lock(File);

impl Drop for Lock {
    /// Closing is not enough: a child that was just forked shares the lock until it runs its program.
    fn drop(&mut self) {
        _ = self.0.unlock();
    }
}

/// Locks the directory and writes this process into the lock file.
fn lock(dir: &Path) -> Result<Lock, OpenError> {
    let path = dir.join("LOCK");
    let open = OpenOptions::new().read(true).write(true).create(true).truncate(false).mode(0o600).open(&path);
    let mut file = open.map_err(OpenError::at(&path))?;
    match file.try_lock() {
        Ok(()) => {}
        Err(TryLockError::WouldBlock) => {
            let mut pid = String::new();
            let read = file.read_to_string(&mut pid);
            let known = read.is_ok() && !pid.trim().is_empty();
            let pid = if known { pid.trim().to_owned() } else { "unknown".to_owned() };
            return Err(OpenError::InUse { dir: dir.to_owned(), pid });
        }
        Err(TryLockError::Error(source)) => return Err(OpenError::Io { path, source }),
    }
    let mut sign = || {
        file.set_len(0)?;
        file.rewind()?;
        writeln!(file, "{}", std::process::id())
    };
    sign().map_err(OpenError::at(&path))?;
    Ok(Lock(file))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lock_is_released_though_a_forked_child_still_has_its_file() {
        let dir = tempfile::tempdir().unwrap();
        let held = lock(dir.path()).unwrap();
        let _inherited = held.0.try_clone().unwrap();
        assert!(matches!(lock(dir.path()), Err(OpenError::InUse { .. })));
        drop(held);
        assert!(lock(dir.path()).is_ok());
    }
}

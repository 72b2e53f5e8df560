//! Lists what a disk may hold after a crash at each file operation of a store's start.
//!
//! The start runs in a child process, which `stepper.c` stops before each operation.

use std::collections::{BTreeMap, HashMap};
use std::ffi::OsString;
use std::fs::{self, File};
use std::io::{Read, Write};
use std::os::fd::OwnedFd;
use std::os::unix::fs::MetadataExt;
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::Arc;

use tempfile::TempDir;

use super::faults::failed_sync::preloaded_library;
use super::{CLUSTER, NODE, fresh_dir, one_by_one, unlimited};
use crate::store::Store;

const DIR: &str = "DYNAMO_STORE_STEPPED_DIR";

/// `PLACE` would report that an image is a copy. The others hold nothing that recovery reads.
const LEFT_OUT: [&str; 3] = ["PLACE", "LOCK", "RESERVE"];

/// More than any file here holds. Only the zeros of a preallocated journal are cut off.
const FILE_BYTES_MAX: u64 = 256 * 1024;

type Inode = u64;

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Entry {
    Directory,
    File(Arc<[u8]>),
}

/// The files of a data directory.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Image(BTreeMap<PathBuf, Entry>);

impl Image {
    pub(super) fn of(dir: &Path) -> Self {
        let mut disk = Disk::default();
        let root = disk.scan(dir).unwrap();
        Self::from(root, &disk.cached, &disk.cached)
    }

    fn from(root: Inode, names: &Inodes, contents: &Inodes) -> Self {
        let mut image = Self::default();
        let mut pending = vec![(PathBuf::new(), root)];
        while let Some((dir, inode)) = pending.pop() {
            for (name, &(inode, is_directory)) in names.directories.get(&inode).into_iter().flatten() {
                if is_directory {
                    pending.push((dir.join(name), inode));
                    image.0.insert(dir.join(name), Entry::Directory);
                } else {
                    let bytes = contents.files.get(&inode).cloned().unwrap_or_default();
                    image.0.insert(dir.join(name), Entry::File(bytes));
                }
            }
        }
        image
    }

    pub(super) fn unpack(&self) -> TempDir {
        let dir = fresh_dir();
        for (path, entry) in &self.0 {
            match entry {
                Entry::Directory => fs::create_dir(dir.path().join(path)).unwrap(),
                Entry::File(bytes) => fs::write(dir.path().join(path), bytes).unwrap(),
            }
        }
        dir
    }

    /// The image without temporary and preserved files, which no start reads.
    pub(super) fn essence(&self) -> Self {
        let is_unread = |path: &Path| {
            let text = path.to_str().unwrap();
            text.contains(".new") || text.contains(".tmp") || path.starts_with("damaged")
        };
        Self(self.0.clone().into_iter().filter(|(path, _)| !is_unread(path)).collect())
    }

    /// The paths and sizes, for a failure's message.
    pub(super) fn listing(&self) -> String {
        let line = |(path, entry): (&PathBuf, &Entry)| match entry {
            Entry::Directory => format!("{}/\n", path.display()),
            Entry::File(bytes) => format!("{} {}\n", path.display(), bytes.len()),
        };
        self.0.iter().map(line).collect()
    }
}

#[derive(Clone, Default)]
struct Inodes {
    /// Each entry says whether it is a directory.
    directories: HashMap<Inode, BTreeMap<OsString, (Inode, bool)>>,
    files: HashMap<Inode, Arc<[u8]>>,
}

#[derive(Default)]
struct Disk {
    cached: Inodes,
    synced: Inodes,
    /// Keeps the file system from using an inode's number again.
    open: HashMap<Inode, File>,
}

impl Disk {
    /// Reads a file or directory into the cache. The engine renames its temporary files unobserved, so one may vanish.
    fn scan(&mut self, path: &Path) -> Option<Inode> {
        let file = File::open(path).ok()?;
        let metadata = file.metadata().unwrap();
        if metadata.is_dir() {
            let mut entries = BTreeMap::new();
            for entry in fs::read_dir(path).unwrap().map(Result::unwrap) {
                if !LEFT_OUT.iter().any(|name| entry.file_name() == *name)
                    && let Some(inode) = self.scan(&entry.path())
                {
                    entries.insert(entry.file_name(), (inode, self.cached.directories.contains_key(&inode)));
                }
            }
            self.cached.directories.insert(metadata.ino(), entries);
        } else {
            let mut bytes = Vec::new();
            (&file).take(FILE_BYTES_MAX).read_to_end(&mut bytes).unwrap();
            if self.cached.files.get(&metadata.ino()).is_none_or(|known| **known != bytes) {
                self.cached.files.insert(metadata.ino(), bytes.into());
            }
        }
        self.open.insert(metadata.ino(), file);
        Some(metadata.ino())
    }

    fn sync(&mut self, inode: Inode) {
        self.synced
            .directories
            .extend(self.cached.directories.get(&inode).map(|entries| (inode, entries.clone())));
        self.synced.files.extend(self.cached.files.get(&inode).map(|bytes| (inode, Arc::clone(bytes))));
    }

    /// What is left by a power cut if only syncs persist names, by one after the file system has committed
    /// them, and by a killed process.
    fn images(&self, root: Inode) -> [Image; 3] {
        [
            Image::from(root, &self.synced, &self.synced),
            Image::from(root, &self.cached, &self.synced),
            Image::from(root, &self.cached, &self.cached),
        ]
    }
}

/// Starts stores step by step.
pub(super) struct Stepper {
    library: PathBuf,
    _lab: TempDir,
}

impl Stepper {
    pub(super) fn new() -> Self {
        let lab = fresh_dir();
        Self { library: preloaded_library("stepper", lab.path()), _lab: lab }
    }

    /// Starts a store from an image, and returns the images that a crash can leave, in order. Of those with the
    /// same essence only the last is kept, which has the most leftovers.
    pub(super) fn crashes(&self, before: &Image) -> Vec<Image> {
        let dir = before.unpack();
        let mut disk = Disk::default();
        let root = disk.scan(dir.path()).unwrap();
        disk.synced = disk.cached.clone();

        let (mut steps, theirs) = UnixStream::pair().unwrap();
        let name = concat!(module_path!(), "::child").strip_prefix("dynamo_node::").unwrap();
        let child = Command::new(std::env::current_exe().unwrap())
            .args(["--ignored", "--exact", name])
            .env(DIR, dir.path())
            .env("LD_PRELOAD", &self.library)
            .stdin(OwnedFd::from(theirs))
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        let mut images = Vec::new();
        let mut synced = [0; 8];
        while steps.read_exact(&mut synced).is_ok() {
            disk.scan(dir.path());
            images.extend(disk.images(root));
            disk.sync(Inode::from_ne_bytes(synced));
            // The child may have ended while another of its threads waited.
            _ = steps.write_all(b"!");
        }
        let ended = child.wait_with_output().unwrap();
        assert!(ended.status.success(), "{}\n{}", String::from_utf8_lossy(&ended.stdout), before.listing());
        assert!(!images.is_empty(), "no operation was observed");
        disk.scan(dir.path());
        images.extend(disk.images(root));

        images.dedup();
        let last: BTreeMap<Image, usize> = images.iter().map(Image::essence).zip(0..).collect();
        let mut kept: Vec<usize> = last.into_values().collect();
        kept.sort_unstable();
        kept.into_iter().map(|position| images[position].clone()).collect()
    }
}

#[test]
#[ignore = "the child process of a test"]
fn child() {
    let dir = std::env::var(DIR).unwrap();
    let _opened = Store::open(dir.as_ref(), CLUSTER, NODE, unlimited(), one_by_one(|_| {})).unwrap();
    std::process::exit(0);
}

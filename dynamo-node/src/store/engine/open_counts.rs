//! Counts the open descriptors of the engine's files, in all processes, from inotify's events.
//!
//! A count needs the file's whole history, so only files that were created in a watched directory have one. The
//! kernel merges an event with an identical one just before it. So each file also has a watch of its own, whose
//! events alternate with those of its directory. Opens through a hard link in another directory can still be merged.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::fs::File;
use std::io;
use std::mem::MaybeUninit;
use std::os::fd::OwnedFd;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};

use rustix::fs::inotify::{self, CreateFlags, Event, ReadFlags, WatchFlags};
use rustix::io::Errno;

const OPEN_AND_CLOSE: WatchFlags = WatchFlags::OPEN.union(WatchFlags::CLOSE);

type Watch = i32;

pub(super) struct OpenCounts {
    inotify: Result<OwnedFd, Errno>,
    watches: Mutex<Watches>,
}

#[derive(Default)]
struct Watches {
    directories: BTreeMap<Watch, PathBuf>,
    files: BTreeMap<Watch, Counted>,
}

struct Counted {
    inode: u64,
    descriptors: u32,
}

/// A file whose own watch is new, so that its events may have been merged.
struct NewFile {
    watch: Watch,
    events: u32,
}

impl OpenCounts {
    pub(super) fn new() -> Self {
        Self {
            inotify: inotify::init(CreateFlags::CLOEXEC | CreateFlags::NONBLOCK),
            watches: Mutex::default(),
        }
    }

    /// Counts for the files that are created in `directory` from now on.
    pub(super) fn watch(&self, directory: &Path) -> io::Result<()> {
        let inotify = self.inotify.as_ref().map_err(|error| *error)?;
        let mut watches = self.lock();
        let watch = inotify::add_watch(inotify, directory, OPEN_AND_CLOSE | WatchFlags::CREATE)?;
        watches.directories.insert(watch, directory.to_owned());
        Ok(())
    }

    /// How often the file is open, including through `file`. `None` if that is not known.
    pub(super) fn descriptors(&self, file: &File) -> Option<u32> {
        let inode = file.metadata().ok()?.ino();
        self.update();
        let watches = self.lock();
        watches.files.values().find(|counted| counted.inode == inode).map(|counted| counted.descriptors)
    }

    /// Reads the waiting events. A new file has a count only if its creator alone has opened it so far.
    pub(super) fn update(&self) {
        let Ok(inotify) = &self.inotify else { return };
        let mut watches = self.lock();
        let mut new_files = BTreeMap::new();
        let mut buffer = [MaybeUninit::uninit(); 4096];
        let mut reader = inotify::Reader::new(inotify, &mut buffer);
        loop {
            match reader.next() {
                Ok(event) => watches.apply(inotify, &event, &mut new_files),
                Err(Errno::AGAIN) => break,
                Err(_) => return watches.forget_all(inotify),
            }
        }
        for new in new_files.values().filter(|new| new.events > 1) {
            watches.forget(inotify, new.watch);
        }
    }

    fn lock(&self) -> MutexGuard<'_, Watches> {
        self.watches.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Watches {
    fn apply(&mut self, inotify: &OwnedFd, event: &Event<'_>, new_files: &mut BTreeMap<PathBuf, NewFile>) {
        let flags = event.events();
        if flags.contains(ReadFlags::QUEUE_OVERFLOW) {
            self.forget_all(inotify);
        } else if let Some(counted) = self.files.get_mut(&event.wd()) {
            if flags.contains(ReadFlags::OPEN) {
                counted.descriptors += 1;
            } else if flags.contains(ReadFlags::IGNORED) || counted.descriptors == 0 {
                // The file is gone, or its count was wrong.
                self.forget(inotify, event.wd());
            } else {
                counted.descriptors -= 1;
            }
        } else if let Some(directory) = self.directories.get(&event.wd())
            && let Some(name) = event.file_name()
            && !flags.contains(ReadFlags::ISDIR)
        {
            let path = directory.join(OsStr::from_bytes(name.to_bytes()));
            if let Some(new) = new_files.get_mut(&path) {
                new.events += 1;
            } else if flags.contains(ReadFlags::CREATE)
                && let Ok(watch) = self.add_file(inotify, &path)
            {
                new_files.insert(path, NewFile { watch, events: 0 });
            }
        }
    }

    fn add_file(&mut self, inotify: &OwnedFd, path: &Path) -> io::Result<Watch> {
        let inode = path.metadata()?.ino();
        let watch = inotify::add_watch(inotify, path, OPEN_AND_CLOSE)?;
        // If the creator's open is still to be reported, the count is too high, which is safe.
        self.files.insert(watch, Counted { inode, descriptors: 1 });
        Ok(watch)
    }

    fn forget(&mut self, inotify: &OwnedFd, watch: Watch) {
        self.files.remove(&watch);
        _ = inotify::remove_watch(inotify, watch);
    }

    fn forget_all(&mut self, inotify: &OwnedFd) {
        for watch in std::mem::take(&mut self.files).into_keys() {
            _ = inotify::remove_watch(inotify, watch);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn watching(directory: &Path) -> OpenCounts {
        let counts = OpenCounts::new();
        counts.watch(directory).unwrap();
        counts
    }

    #[test]
    fn every_descriptor_counts_by_any_name_and_after_deletion() {
        let dir = tempfile::tempdir().unwrap();
        let elsewhere = tempfile::tempdir().unwrap();
        let counts = watching(dir.path());
        let path = dir.path().join("table");
        let link = elsewhere.path().join("snapshot");
        let file = File::create(&path).unwrap();
        assert_eq!(counts.descriptors(&file), Some(1));

        let readers: Vec<_> = (0..3).map(|_| File::open(&path).unwrap()).collect();
        assert_eq!(counts.descriptors(&file), Some(4));
        std::fs::hard_link(&path, &link).unwrap();
        let _linked = File::open(&link).unwrap();
        assert_eq!(counts.descriptors(&file), Some(5));
        std::fs::remove_file(&path).unwrap();
        drop(readers);
        assert_eq!(counts.descriptors(&file), Some(2));
    }

    #[test]
    fn a_file_whose_history_is_incomplete_has_no_count() {
        let dir = tempfile::tempdir().unwrap();
        let older = File::create(dir.path().join("older")).unwrap();
        let counts = watching(dir.path());
        assert_eq!(counts.descriptors(&older), None);

        let path = dir.path().join("opened early");
        let file = File::create(&path).unwrap();
        dir.path().read_dir().unwrap();
        let _readers = [File::open(&path).unwrap(), File::open(&path).unwrap()];
        assert_eq!(counts.descriptors(&file), None);
    }

    #[test]
    fn counts_end_when_events_are_lost() {
        let dir = tempfile::tempdir().unwrap();
        let counts = watching(dir.path());
        let path = dir.path().join("table");
        let file = File::create(&path).unwrap();
        assert_eq!(counts.descriptors(&file), Some(1));
        let limit = std::fs::read_to_string("/proc/sys/fs/inotify/max_queued_events").unwrap();
        for _ in 0..limit.trim().parse::<u32>().unwrap() {
            File::open(&path).unwrap();
        }
        assert_eq!(counts.descriptors(&file), None);
    }
}

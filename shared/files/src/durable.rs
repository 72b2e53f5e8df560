//! Changes of files that survive a power cut.
//!
//! A rename does not persist a file's contents, and a sync of the file does not persist its name. So shipped
//! code changes files through this module, and `.clippy.toml` forbids the shortcuts.

use std::fs::{self, DirBuilder, File, OpenOptions, Permissions};
use std::io::{self, ErrorKind, Write};
use std::os::unix::fs::{DirBuilderExt, MetadataExt, OpenOptionsExt, PermissionsExt, fchown};
use std::path::{Path, PathBuf};

use super::{GROUP_READ, is_shared_with_group_only};

/// How many processes may replace a file at once.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Writers {
    /// The temporary file is `NAME.new`, so the next write removes what a crash has left.
    One,
    /// Each has its own temporary file, and the last to finish wins.
    Several,
}

impl Writers {
    fn temp_path(self, path: &Path) -> PathBuf {
        match self {
            Self::One => path.with_added_extension("new"),
            Self::Several => path.with_added_extension(format!("{}.new", std::process::id())),
        }
    }
}

/// Creates or replaces a file with what `fill` writes. A crash leaves either the old or the new contents, and
/// only the new ones once this has returned. The umask applies to `mode`.
pub fn replace(
    path: &Path,
    mode: u32,
    writers: Writers,
    fill: impl FnOnce(&mut File) -> io::Result<()>,
) -> io::Result<()> {
    let temp_path = writers.temp_path(path);
    // A leftover may have another owner or mode.
    match fs::remove_file(&temp_path) {
        Err(error) if error.kind() != ErrorKind::NotFound => return Err(error),
        _ => {}
    }
    let mut file = OpenOptions::new().write(true).create_new(true).mode(mode).open(&temp_path)?;
    let replaced = fill(&mut file).and_then(|()| file.sync_all()).and_then(|()| take_place(&temp_path, path));
    if replaced.is_err() {
        // The first error is the one to report.
        _ = fs::remove_file(&temp_path);
    }
    replaced
}

/// Like [`replace`], but keeps the file's owner, and creates missing directories with mode 0700.
pub fn write(path: &Path, contents: &str, mode: u32) -> io::Result<()> {
    create_directory(parent_dir(path), 0o700)?;
    replace(path, mode, Writers::One, |file| {
        // A key that root renews must stay readable by the node. Other users may fail here, and keep the file.
        if let Ok(old) = fs::symlink_metadata(path)
            && fchown(&*file, Some(old.uid()), Some(old.gid())).is_ok()
            && is_shared_with_group_only(old.mode())
        {
            file.set_permissions(Permissions::from_mode(mode | GROUP_READ))?;
        }
        file.write_all(contents.as_bytes())
    })
}

/// Like [`replace`], with the contents and mode of another file.
pub fn copy(from: &Path, to: &Path) -> io::Result<()> {
    let mut source = File::open(from)?;
    replace(to, 0o600, Writers::One, |file| {
        file.set_permissions(source.metadata()?.permissions())?;
        io::copy(&mut source, file).map(drop)
    })
}

/// Replaces a file without any sync, so that a slow disk delays no tool. A crash may leave it empty, which
/// its readers must tolerate. Missing directories are created with mode 0700.
#[expect(clippy::disallowed_methods, reason = "a cache may be lost")]
pub fn write_cache(path: &Path, contents: &[u8]) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(parent_dir(path))?;
    let temp_path = Writers::Several.temp_path(path);
    fs::write(&temp_path, contents)?;
    fs::rename(&temp_path, path)
}

/// Durably renames an already synced file over `path`. A crash leaves either the old or the new file.
#[expect(clippy::disallowed_methods, reason = "this is the synced rename")]
pub fn take_place(temp_path: &Path, path: &Path) -> io::Result<()> {
    fs::rename(temp_path, path)?;
    sync_directory(parent_dir(path))
}

/// Durably creates a directory and its missing parents.
pub fn create_directory(path: &Path, mode: u32) -> io::Result<()> {
    let is_missing = |dir: &&Path| !dir.as_os_str().is_empty() && !dir.exists();
    let missing: Vec<&Path> = path.ancestors().take_while(is_missing).collect();
    DirBuilder::new().recursive(true).mode(mode).create(path)?;
    missing.into_iter().try_for_each(|dir| match sync_directory(parent_dir(dir)) {
        // A directory that may be written but not read cannot be synced.
        Err(error) if error.kind() == ErrorKind::PermissionDenied => Ok(()),
        synced => synced,
    })
}

/// Makes a directory's entries durable. Some network and FUSE file systems do not support that, which is not an error.
pub fn sync_directory(path: &Path) -> io::Result<()> {
    match File::open(path)?.sync_all() {
        Err(error) if matches!(error.kind(), ErrorKind::InvalidInput | ErrorKind::Unsupported) => Ok(()),
        synced => synced,
    }
}

fn parent_dir(path: &Path) -> &Path {
    path.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_that_is_replaced_keeps_its_owner() {
        let home = tempfile::tempdir().unwrap();
        let path = home.path().join("node.key");
        write(&path, "old", 0o600).unwrap();
        // This succeeds only as root, the only case in which ownership could be lost.
        _ = std::os::unix::fs::chown(&path, Some(4321), Some(4321));
        let before = fs::metadata(&path).unwrap();
        write(&path, "new", 0o600).unwrap();
        let after = fs::metadata(&path).unwrap();
        assert_eq!((after.uid(), after.gid(), after.mode()), (before.uid(), before.gid(), before.mode()));
        for (old, new) in [(0o640, 0o640), (0o644, 0o600)] {
            fs::set_permissions(&path, Permissions::from_mode(old)).unwrap();
            write(&path, "renewed", 0o600).unwrap();
            assert_eq!(fs::metadata(&path).unwrap().mode() & 0o777, new);
        }
    }

    #[test]
    fn a_failed_replacement_leaves_only_the_old_file() {
        let home = tempfile::tempdir().unwrap();
        let path = home.path().join("ca.pem");
        write(&path, "old", 0o644).unwrap();
        for writers in [Writers::One, Writers::Several] {
            let fails_halfway =
                |file: &mut File| file.write_all(b"ne").and(Err(ErrorKind::StorageFull.into()));
            assert_eq!(
                replace(&path, 0o644, writers, fails_halfway).unwrap_err().kind(),
                ErrorKind::StorageFull
            );
            assert_eq!(fs::read_to_string(&path).unwrap(), "old");
            assert_eq!(fs::read_dir(home.path()).unwrap().count(), 1);
        }
    }

    #[test]
    fn a_copy_has_the_mode_of_its_source() {
        let home = tempfile::tempdir().unwrap();
        let from = home.path().join("node.key");
        let to = home.path().join("node.key.old");
        fs::write(&from, "secret").unwrap();
        for mode in [0o644, 0o600] {
            fs::set_permissions(&from, Permissions::from_mode(mode)).unwrap();
            copy(&from, &to).unwrap();
            assert_eq!(fs::metadata(&to).unwrap().mode() & 0o777, mode);
            assert_eq!(fs::read_to_string(&to).unwrap(), "secret");
        }
    }
}

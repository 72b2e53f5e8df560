//! Size-limited reads of configuration, certificate and key files, and atomic writes and permission checks
//! for private files.

pub(crate) mod pem;
mod text_reader;

use std::fs::{self, DirBuilder, File, OpenOptions, Permissions};
use std::io::{self, ErrorKind, Read, Write};
use std::os::unix::fs::{DirBuilderExt, MetadataExt, OpenOptionsExt, PermissionsExt, fchown};
use std::path::Path;

use shared::text;

pub use self::text_reader::TextReader;

/// The size limit for configuration, certificate and key files, far above their normal size.
pub const TEXT_BYTES_MAX: usize = 1024 * 1024;

/// The permission bits for group and others.
const GROUP_AND_OTHERS: u32 = 0o077;
const GROUP_READ: u32 = 0o040;

/// Reads a configuration file in any encoding that [`shared::text`] supports. Fails as soon as the size limit
/// is exceeded, because the file may be an endless stream.
pub fn read_text(path: &Path) -> io::Result<String> {
    read_text_from(File::open(path)?)
}

/// Like [`read_text`], from a stream.
#[doc(hidden)]
pub fn read_text_from(source: impl Read) -> io::Result<String> {
    text::decode(&read(source)?).map_err(|error| io::Error::new(ErrorKind::InvalidData, error))
}

/// Reads a PEM file and normalizes its line breaks. Errors never include the file's contents.
pub fn read_pem(path: &Path) -> io::Result<String> {
    pem::read(&read(File::open(path)?)?).map_err(|reason| io::Error::new(ErrorKind::InvalidData, reason))
}

fn read(source: impl Read) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    source.take(TEXT_BYTES_MAX as u64 + 1).read_to_end(&mut bytes)?;
    if bytes.len() > TEXT_BYTES_MAX {
        let reason = format!("the file exceeds the limit of {TEXT_BYTES_MAX} bytes");
        return Err(io::Error::new(ErrorKind::FileTooLarge, reason));
    }
    Ok(bytes)
}

/// Atomically creates or replaces a file with the given mode. Missing directories are created with mode 0700.
///
/// Writes and syncs a temporary file before renaming it, so a crash leaves either the old or the new
/// contents.
#[doc(hidden)]
pub fn write(path: &Path, contents: &str, mode: u32) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(parent_dir(path))?;
    let mut temp_path = path.as_os_str().to_owned();
    temp_path.push(".new");
    let temp_path = Path::new(&temp_path);
    match fs::remove_file(temp_path) {
        Err(error) if error.kind() != ErrorKind::NotFound => return Err(error),
        _ => {}
    }
    let mut file = OpenOptions::new().write(true).create_new(true).mode(mode).open(temp_path)?;
    if let Ok(old) = fs::symlink_metadata(path) {
        // Preserve ownership, so that a key renewed by root stays readable by the node. For other users this
        // may fail, and they keep the file.
        if fchown(&file, Some(old.uid()), Some(old.gid())).is_ok() && is_shared_with_group_only(old.mode()) {
            file.set_permissions(Permissions::from_mode(mode | GROUP_READ))?;
        }
    }
    file.write_all(contents.as_bytes())?;
    file.sync_all()?;
    take_place(temp_path, path)
}

/// Durably renames an already synced file over `path`. A crash leaves either the old or the new file.
pub fn take_place(temp_path: &Path, path: &Path) -> io::Result<()> {
    fs::rename(temp_path, path)?;
    sync_directory(parent_dir(path))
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

/// Returns a file's mode if group or others have any access to it.
pub(crate) fn exposed_mode(path: &Path) -> io::Result<Option<u32>> {
    let mode = fs::metadata(path)?.mode() & 0o7777;
    Ok((mode & GROUP_AND_OTHERS != 0).then_some(mode))
}

/// Whether the only access besides the owner's is read access for the group.
pub(crate) fn is_shared_with_group_only(mode: u32) -> bool {
    mode & GROUP_AND_OTHERS == GROUP_READ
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
    fn rejects_oversized_and_endless_files() {
        let home = tempfile::tempdir().unwrap();
        let path = home.path().join("file");
        fs::write(&path, "x".repeat(TEXT_BYTES_MAX)).unwrap();
        assert_eq!(read_text(&path).unwrap().len(), TEXT_BYTES_MAX);
        fs::write(&path, "x".repeat(TEXT_BYTES_MAX + 1)).unwrap();
        for endless in [path.as_path(), Path::new("/dev/zero")] {
            let error = read_text(endless).unwrap_err();
            assert!(error.to_string().contains("exceeds the limit of 1048576 bytes"), "{error}");
        }
    }
}

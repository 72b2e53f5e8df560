//! Size-limited reads of configuration, certificate and key files, durable writes, and permission checks for
//! private files.

#![cfg_attr(not(test), warn(clippy::disallowed_methods))]

mod durable;
pub mod text;

use std::fs::{self, File};
use std::io::{self, ErrorKind, Read};
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::Path;

pub use self::durable::{
    Writers, copy, create_directory, replace, sync_directory, take_place, write, write_cache,
};

/// The size limit for configuration, certificate and key files, far above their normal size.
pub const TEXT_BYTES_MAX: usize = 1024 * 1024;

/// The permission bits for group and others.
const GROUP_AND_OTHERS: u32 = 0o077;
const GROUP_READ: u32 = 0o040;

/// Reads a configuration file in any encoding that [`text`] supports. Fails as soon as the size limit
/// is exceeded, because the file may be an endless stream.
pub fn read_text(path: &Path) -> io::Result<String> {
    read_text_from(File::open(path)?)
}

/// Like [`read_text`], from a stream.
pub fn read_text_from(source: impl Read) -> io::Result<String> {
    Ok(text::decode(&read(source)?)?)
}

/// Reads a stream of up to [`TEXT_BYTES_MAX`] bytes.
pub fn read(source: impl Read) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    source.take(TEXT_BYTES_MAX as u64 + 1).read_to_end(&mut bytes)?;
    if bytes.len() > TEXT_BYTES_MAX {
        let reason = format!("the file exceeds the limit of {TEXT_BYTES_MAX} bytes");
        return Err(io::Error::new(ErrorKind::FileTooLarge, reason));
    }
    Ok(bytes)
}

/// This machine's host name, or an empty string if it is unknown.
pub fn host_name() -> String {
    fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_default().trim().to_owned()
}

/// Returns a file's mode if group or others have any access to it.
pub fn exposed_mode(path: &Path) -> io::Result<Option<u32>> {
    let mode = fs::metadata(path)?.mode() & 0o7777;
    Ok((mode & GROUP_AND_OTHERS != 0).then_some(mode))
}

/// Whether the only access besides the owner's is read access for the group.
pub fn is_shared_with_group_only(mode: u32) -> bool {
    mode & GROUP_AND_OTHERS == GROUP_READ
}

/// Removes all access by other users from a regular file. A pipe or a device is left alone.
pub fn make_private(file: &File) -> io::Result<()> {
    let metadata = file.metadata()?;
    let mode = metadata.mode();
    if metadata.is_file() && mode & GROUP_AND_OTHERS != 0 {
        file.set_permissions(fs::Permissions::from_mode(mode & !GROUP_AND_OTHERS))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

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

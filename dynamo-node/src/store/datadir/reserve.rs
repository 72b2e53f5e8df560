//! Emergency disk space, held in a preallocated file.
//!
//! A write to a full disk is fatal to the engine. Client writes stop at the low-water mark, but the node must
//! still persist votes and epochs. The reserve is released in pieces, so that whatever is filling the disk
//! cannot take all of it at once.

use std::fs::{File, OpenOptions};
use std::io;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use rustix::fs::{FallocateFlags, fallocate};

const MIB: u64 = 1024 * 1024;

/// Enough for one flush of the replayed journals.
const BYTES: u64 = 64 * MIB;

/// A piece is released when less than this is free.
pub(crate) const FREE_BYTES_MIN: u64 = 8 * MIB;

/// The size of that piece.
const PIECE_BYTES: u64 = 16 * MIB;

pub(crate) struct Reserve {
    path: PathBuf,
}

impl Reserve {
    pub(crate) fn of(dir: &Path) -> Self {
        Self { path: dir.join("RESERVE") }
    }

    /// Releases the whole reserve if the disk is full, since recovery may have to write tables.
    pub(crate) fn release_for_start(&self, free_bytes: u64) -> io::Result<()> {
        if free_bytes >= BYTES || !self.path.try_exists()? {
            return Ok(());
        }
        tracing::warn!(free_bytes, "the disk is full; releasing the reserved space to start");
        std::fs::remove_file(&self.path)
    }

    /// Allocates the reserve when space is plentiful, and releases a piece when the disk is nearly full, or
    /// if that helps to reach one of the `needs`: the free bytes for deletes, and for the compaction of deleted rows.
    pub(crate) fn balance(&self, free_bytes: u64, needs: &[u64], wanted_free_bytes: u64) -> io::Result<()> {
        let held = match self.path.metadata() {
            Ok(file) => file.len(),
            Err(error) if error.kind() == io::ErrorKind::NotFound => 0,
            Err(error) => return Err(error),
        };
        let meets_need =
            needs.iter().any(|&bytes| free_bytes < bytes && free_bytes.saturating_add(held) >= bytes);
        if (free_bytes < FREE_BYTES_MIN || meets_need) && held > 0 {
            tracing::warn!(
                free_bytes,
                left_bytes = held.saturating_sub(PIECE_BYTES),
                "the disk is full; releasing reserved space"
            );
            return File::options().write(true).open(&self.path)?.set_len(held.saturating_sub(PIECE_BYTES));
        }
        if held < BYTES
            && free_bytes >= needs.iter().copied().fold(wanted_free_bytes, u64::max).saturating_add(2 * BYTES)
        {
            let file =
                OpenOptions::new().write(true).create(true).truncate(false).mode(0o600).open(&self.path)?;
            match fallocate(&file, FallocateFlags::empty(), 0, BYTES) {
                // Some file systems cannot preallocate.
                Err(rustix::io::Errno::OPNOTSUPP) => {}
                taken => taken?,
            }
        }
        Ok(())
    }
}

/// Fails if the file system is about to run out of inodes. Some file systems have no limit, and report none.
pub(crate) fn check_inodes(dir: &Path) -> Result<(), &'static str> {
    match rustix::fs::statvfs(dir) {
        Ok(disk) if disk.f_favail < (disk.f_files / 20).min(10_000) => {
            Err("the file system of the data directory has almost no free inodes; see `df -i`")
        }
        _ => Ok(()),
    }
}

/// The free space of the file system that holds `dir`.
pub(crate) fn free_bytes(dir: &Path) -> rustix::io::Result<u64> {
    let disk = rustix::fs::statvfs(dir)?;
    Ok(disk.f_bavail.saturating_mul(disk.f_frsize))
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::MetadataExt;

    use super::*;

    #[test]
    fn enough_of_the_reserve_is_released_for_deletes() {
        let dir = tempfile::tempdir().unwrap();
        let reserve = Reserve::of(dir.path());
        let released = || BYTES - dir.path().join("RESERVE").metadata().unwrap().len();
        reserve.balance(3 * BYTES, &[0], BYTES).unwrap();
        reserve.balance(FREE_BYTES_MIN, &[2 * BYTES], BYTES).unwrap();
        assert_eq!(released(), 0, "all of it would not be enough");
        for _ in 0..4 {
            reserve.balance(released().saturating_sub(4096), &[PIECE_BYTES], BYTES).unwrap();
        }
        assert_eq!(released(), 2 * PIECE_BYTES);
    }

    #[test]
    fn the_reserve_is_released_in_pieces_on_a_full_disk() {
        let dir = tempfile::tempdir().unwrap();
        let reserve = Reserve::of(dir.path());
        let held = || dir.path().join("RESERVE").metadata().map_or(0, |file| file.blocks() * 512);
        reserve.balance(BYTES, &[0], 0).unwrap();
        assert_eq!(held(), 0, "there is not enough to take any");
        reserve.balance(3 * BYTES, &[0], BYTES).unwrap();
        assert!(held() >= BYTES, "{}", held());
        reserve.balance(FREE_BYTES_MIN, &[0], BYTES).unwrap();
        assert!(held() >= BYTES);
        for pieces in (0..BYTES / PIECE_BYTES).rev() {
            reserve.balance(0, &[0], BYTES).unwrap();
            assert!(held().abs_diff(pieces * PIECE_BYTES) < MIB, "{} instead of {pieces} pieces", held());
        }
        reserve.balance(0, &[0], BYTES).unwrap();
        reserve.balance(3 * BYTES, &[0], BYTES).unwrap();
        reserve.release_for_start(BYTES).unwrap();
        assert!(held() >= BYTES);
        reserve.release_for_start(BYTES - 1).unwrap();
        assert_eq!(held(), 0);
    }
}

//! Asks the kernel whether any other program has a file open.

use std::fs::File;

/// Whether `file` is the only descriptor or mapping of its inode. `false` if that is not known.
#[cfg(target_os = "linux")]
pub(super) fn is_only_user(file: &File) -> bool {
    /// The `libc` crate lacks it.
    const F_SETSIG: i32 = 10;
    // Only a sole user gets a write lease. An open before it ends would raise SIGIO and stop the process, so it raises
    // SIGURG instead, which is ignored.
    sees_all_users(file)
        && fcntl(file, F_SETSIG, libc::SIGURG)
        && fcntl(file, libc::F_SETLEASE, libc::F_WRLCK)
        && fcntl(file, libc::F_SETLEASE, libc::F_UNLCK)
}

#[cfg(not(target_os = "linux"))]
pub(super) fn is_only_user(_: &File) -> bool {
    false
}

/// On a stacked or network file system, such as overlayfs, a file has users that its lease does not count.
#[cfg(target_os = "linux")]
pub(super) fn sees_all_users(file: &File) -> bool {
    const LOCAL: [rustix::fs::FsWord; 5] = [
        libc::EXT4_SUPER_MAGIC,
        libc::XFS_SUPER_MAGIC,
        libc::BTRFS_SUPER_MAGIC,
        libc::F2FS_SUPER_MAGIC,
        libc::TMPFS_MAGIC,
    ];
    rustix::fs::fstatfs(file).is_ok_and(|system| LOCAL.contains(&system.f_type))
}

/// Returns whether it succeeded.
#[cfg(target_os = "linux")]
#[expect(unsafe_code, reason = "neither rustix nor nix has file leases")]
fn fcntl(file: &File, command: i32, argument: i32) -> bool {
    // SAFETY: the descriptor stays open while `file` is borrowed. Both commands take an integer, so the kernel
    // accesses none of our memory.
    unsafe { libc::fcntl(std::os::fd::AsRawFd::as_raw_fd(file), command, argument) == 0 }
}

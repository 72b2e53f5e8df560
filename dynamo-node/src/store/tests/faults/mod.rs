//! The store with corrupt or missing files, and on a failing disk.

pub(super) mod corrupt_blocks;
pub(super) mod corrupt_levels;
pub(super) mod corruption;
pub(super) mod disk_full;
pub(super) mod every_file;
pub(super) mod failed_sync;
pub(super) mod missing_files;
pub(super) mod stalled_sync;

//! Warns of a backup directory that does not outlast its container or a reboot.

use std::fs;
use std::os::unix::fs::MetadataExt;

use crate::prelude::*;

// From linux/magic.h.
const OVERLAY: u32 = 0x794c_7630;
const FUSE: u32 = 0x6573_5546;
const TMPFS: u32 = 0x0102_1994;

pub(super) fn warn(output: &mut Output, dir: &Path) {
    if let Some(risk) = risk(dir) {
        output.note(&format!("{} is {risk}: back up to a volume, a disk or S3 instead", dir.display()));
    }
}

/// `None` also for a URL.
fn risk(dir: &Path) -> Option<&'static str> {
    const IN_CONTAINER: &str = "in the container's own file system, and is deleted with the container";
    let device = |path: &Path| fs::metadata(path).map(|metadata| metadata.dev()).ok();
    match u32::try_from(rustix::fs::statfs(dir).ok()?.f_type).ok()? {
        OVERLAY => Some(IN_CONTAINER),
        // All FUSE file systems have one type. As the root, it is fuse-overlayfs.
        FUSE if device(dir) == device(Path::new("/")) => Some(IN_CONTAINER),
        TMPFS => Some("in memory, and is deleted by a reboot"),
        _ => None,
    }
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;

    #[test]
    fn memory_is_a_risk_and_object_storage_is_not() {
        assert_eq!(risk(Path::new("/dev/shm")), Some("in memory, and is deleted by a reboot"));
        assert_eq!(risk(Path::new("s3://backups/dynamo")), None);
    }
}

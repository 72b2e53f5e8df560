//! Gives a test small file systems that it can fill.

use std::path::Path;
use std::process::Command;

/// Set in the child process.
const VARIABLE: &str = "DYNAMO_TEST_IN_NAMESPACE";

/// Runs the current test again in a user and mount namespace of its own, and calls `test` there. It must be an
/// ignored test.
///
/// # Panics
///
/// If the test fails, or namespaces are not available.
pub fn in_mount_namespace(test: impl FnOnce()) {
    if std::env::var_os(VARIABLE).is_some() {
        return test();
    }
    let thread = std::thread::current();
    let ended = Command::new("unshare")
        .args(["--map-root-user", "--mount"])
        .arg(std::env::current_exe().expect("the test program has a path"))
        .args(["--ignored", "--exact", thread.name().expect("a test's thread has its name")])
        .env(VARIABLE, "1")
        .output()
        .expect("unshare is installed");
    let output = String::from_utf8_lossy(&[ended.stdout, ended.stderr].concat()).into_owned();
    assert!(ended.status.success() && output.contains(" 1 passed"), "{output}");
}

/// Mounts an empty file system of this size, within [`in_mount_namespace`].
///
/// # Panics
///
/// If that fails.
pub fn mount_tmpfs(dir: &Path, mib: u32) {
    let options = format!("size={mib}m,mode=700");
    let mounted = Command::new("mount").args(["-t", "tmpfs", "-o", &options, "tmpfs"]).arg(dir).output();
    assert!(mounted.as_ref().is_ok_and(|mounted| mounted.status.success()), "{mounted:?}");
}

/// Detaches a file system, so that its directory can be removed.
///
/// # Panics
///
/// If that fails.
pub fn unmount(dir: &Path) {
    let unmounted = Command::new("umount").arg("--lazy").arg(dir).output();
    assert!(unmounted.as_ref().is_ok_and(|unmounted| unmounted.status.success()), "{unmounted:?}");
}

//! Emulates a processor count and disk latency with the preloaded library `machine.c`. `dynamo-bench` uses it too.

use std::path::Path;
use std::process::Command;
use std::time::Duration;
use std::{fs, io};

const SLOW_MARKER: &str = "slow-disk";

/// The machine that a program sees. A field that is zero changes nothing.
#[derive(Debug, Clone, Copy, Default)]
pub struct Machine {
    /// A node fits its threads to this only if it does not belong to `dynamo-node dev`.
    pub processors: u32,
    /// Added to each block read while the disk is slow. Even before that, the page cache appears to be empty.
    pub read_latency: Duration,
    /// Added to each `fsync`, as of tables and manifests, while the disk is slow.
    pub sync_latency: Duration,
    /// Added to each `fdatasync`, as of commits, while the disk is slow.
    pub commit_latency: Duration,
}

impl Machine {
    /// Builds the library in `directory`, and returns the variables that put a program on this machine.
    pub fn environment(self, directory: &Path) -> io::Result<Vec<(&'static str, String)>> {
        let source = directory.join("machine.c");
        let library = directory.join("machine.so");
        if !library.exists() {
            fs::write(&source, include_str!("machine.c"))?;
            let built = Command::new("cc")
                .args(["-std=gnu23", "-shared", "-fPIC", "-O1", "-o"])
                .args([&library, &source])
                .status();
            if !built.is_ok_and(|status| status.success()) {
                return Err(io::Error::other("cannot build machine.c; it needs cc and the Linux headers"));
            }
        }
        Ok(vec![
            ("LD_PRELOAD", library.display().to_string()),
            ("MACHINE_PROCESSORS", self.processors.to_string()),
            ("MACHINE_READ_US", self.read_latency.as_micros().to_string()),
            ("MACHINE_SYNC_US", self.sync_latency.as_micros().to_string()),
            ("MACHINE_COMMIT_US", self.commit_latency.as_micros().to_string()),
            ("MACHINE_SLOW_WHILE", directory.join(SLOW_MARKER).display().to_string()),
        ])
    }
}

/// Switches the latencies of the machines in `directory` on or off. They begin off, so that nodes start quickly.
pub fn set_disk_slow(directory: &Path, is_slow: bool) -> io::Result<()> {
    let marker = directory.join(SLOW_MARKER);
    if is_slow { fs::write(marker, "") } else { fs::remove_file(marker) }
}

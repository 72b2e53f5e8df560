//! Reads the process's memory and descriptor use. This still works when descriptors have run out.

use std::fs::{self, File};
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::LazyLock;

use rustix::io::Errno;
use rustix::process::{Resource, getrlimit};
use shared::wire::node::NodeReport;

use crate::config::cgroup_limit;

const DESCRIPTORS: &str = "/proc/self/fd";

static STATUS: LazyLock<Option<File>> = LazyLock::new(|| File::open("/proc/self/status").ok());

static MEMORY_LIMIT: LazyLock<Option<u64>> = LazyLock::new(|| {
    let machine = fs::read_to_string("/proc/meminfo").ok().and_then(|text| bytes_of(&text, "MemTotal:"));
    machine.into_iter().chain(cgroup_limit(Path::new("/"))).min()
});

/// Opens the `/proc` files early, while descriptors are still available.
pub(crate) fn prepare() {
    LazyLock::force(&STATUS);
    LazyLock::force(&MEMORY_LIMIT);
}

/// Adds memory and descriptors to a report. Before Linux 6.2, this can take milliseconds.
pub(crate) fn measure(report: &mut NodeReport) {
    report.memory_bytes = resident_bytes();
    report.memory_limit_bytes = *MEMORY_LIMIT;
    report.descriptors_limit = getrlimit(Resource::Nofile).current;
    report.descriptors_open = match fs::metadata(DESCRIPTORS) {
        // From Linux 6.2 on, the size is the count.
        Ok(directory) if directory.len() > 0 => Some(directory.len()),
        _ => match fs::read_dir(DESCRIPTORS) {
            Ok(entries) => Some(entries.skip(1).count() as u64),
            Err(error) if Errno::from_io_error(&error) == Some(Errno::MFILE) => report.descriptors_limit,
            Err(_) => None,
        },
    };
}

/// Resident memory, if the system reports it.
pub(crate) fn resident_bytes() -> Option<u64> {
    let mut status = [0; 8192];
    let length = STATUS.as_ref()?.read_at(&mut status, 0).ok()?;
    bytes_of(&String::from_utf8_lossy(status.get(..length)?), "VmRSS:")
}

fn bytes_of(text: &str, field: &str) -> Option<u64> {
    let kibibytes = text.lines().find_map(|line| line.strip_prefix(field))?;
    kibibytes.trim().strip_suffix("kB")?.trim().parse::<u64>().ok()?.checked_mul(1024)
}

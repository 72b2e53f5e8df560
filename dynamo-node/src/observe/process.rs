//! Reads the process's memory and descriptor use. This still works when descriptors have run out.

use std::fs::{self, File};
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::LazyLock;

use rustix::io::Errno;
use rustix::process::{Resource, getrlimit};
use shared::wire::node::NodeReport;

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

/// The lowest limit of this process's cgroup and its ancestors, under cgroup v2 or v1. `root` is `/` except in tests.
pub(crate) fn cgroup_limit(root: &Path) -> Option<u64> {
    let cgroups = fs::read_to_string(root.join("proc/self/cgroup")).ok()?;
    let limits = cgroups.lines().filter_map(|line| {
        let (controllers, group) = line.split_once(':')?.1.split_once(":/")?;
        let (mount, file) = match controllers {
            "" => ("sys/fs/cgroup", "memory.max"),
            "memory" => ("sys/fs/cgroup/memory", "memory.limit_in_bytes"),
            _ => return None,
        };
        let limit =
            |group| fs::read_to_string(root.join(mount).join(group).join(file)).ok()?.trim().parse().ok();
        Path::new(group).ancestors().filter_map(limit).min()
    });
    limits.min()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn limit(cgroups: &str, files: &[(&str, &str)]) -> Option<u64> {
        let root = tempfile::tempdir().unwrap();
        let files = files.iter().map(|(name, text)| (format!("sys/fs/cgroup/{name}"), *text));
        for (name, text) in files.chain([("proc/self/cgroup".to_owned(), cgroups)]) {
            let path = root.path().join(name);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
        }
        cgroup_limit(root.path())
    }

    #[test]
    fn lowest_ancestor_cgroup_limit_applies() {
        assert_eq!(limit("0::/\n", &[("memory.max", "max\n")]), None);
        assert_eq!(limit("0::/\n", &[("memory.max", "5\n")]), Some(5));
        assert_eq!(limit("0::/a/b\n", &[("a/memory.max", "5\n"), ("a/b/memory.max", "9\n")]), Some(5));
        // Under v1, a container sees the host's path but has its own group mounted.
        assert_eq!(
            limit("3:cpu:/x\n2:memory:/docker/x\n", &[("memory/memory.limit_in_bytes", "7\n")]),
            Some(7)
        );
    }

    #[cfg(target_os = "linux")]
    #[test]
    fn reads_resident_memory() {
        assert!(resident_bytes().unwrap() > 1024 * 1024);
    }
}

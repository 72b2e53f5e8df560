//! Reads the process's CPU, disk, memory and descriptor use. This still works when descriptors have run out.

use std::collections::VecDeque;
use std::fs::{self, File};
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::{LazyLock, Mutex, PoisonError};
use std::time::Instant;

use dynamo_types::wire::node::{NodeReport, ProcessUsage};
use procfs_core::process::{Io, Schedstat, Stat};
use procfs_core::{FromRead, ProcessCGroup, ProcessCGroups};
use rustix::io::Errno;
use rustix::process::{Resource, getrlimit};

const DESCRIPTORS: &str = "/proc/self/fd";

/// The unit of CPU times in `/proc`: `USER_HZ` is 100.
const TICK_US: u64 = 10_000;

/// The number of one-second intervals that rates cover.
const RATE_INTERVALS: usize = 5;

/// Recent results of [`totals`], newest first.
static READINGS: Mutex<VecDeque<(Instant, ProcessUsage)>> = Mutex::new(VecDeque::new());

static STAT: LazyLock<Option<File>> = LazyLock::new(|| File::open("/proc/self/stat").ok());
static IO: LazyLock<Option<File>> = LazyLock::new(|| File::open("/proc/self/io").ok());
static STATUS: LazyLock<Option<File>> = LazyLock::new(|| File::open("/proc/self/status").ok());

/// The last reading of [`memory_limit`].
static MEMORY_LIMIT: Mutex<Option<u64>> = Mutex::new(None);

/// The cgroup's limit, or else the machine's memory. Either may change while the node runs.
pub(crate) fn memory_limit() -> Option<u64> {
    let cgroup = cgroup_limit(Path::new("/"));
    let machine = machine_memory();
    let mut last = MEMORY_LIMIT.lock().unwrap_or_else(PoisonError::into_inner);
    // Without a free descriptor nothing could be read, and the last reading stays.
    if let Some(machine) = machine {
        *last = Some(machine.min(cgroup.unwrap_or(u64::MAX)));
    }
    *last
}

pub(crate) fn machine_memory() -> Option<u64> {
    bytes_of(&fs::read_to_string("/proc/meminfo").ok()?, "MemTotal:")
}

/// Opens the `/proc` files early, while descriptors are still available.
pub(crate) fn prepare() {
    LazyLock::force(&STATUS);
    memory_limit();
    sample();
}

/// Takes a reading for the rates. Call it once a second.
pub(crate) fn sample() {
    let reading = (Instant::now(), totals());
    let mut readings = READINGS.lock().unwrap_or_else(PoisonError::into_inner);
    readings.truncate(RATE_INTERVALS);
    readings.push_front(reading);
}

/// Usage since the process started.
pub(super) fn totals() -> ProcessUsage {
    let stat: Option<Stat> = parse(STAT.as_ref());
    let io: Option<Io> = parse(IO.as_ref());
    let mut usage = ProcessUsage::default();
    usage.cpu_us = stat.map(|stat| (stat.utime + stat.stime) * TICK_US);
    usage.disk_read_bytes = io.map(|io| io.read_bytes);
    usage.disk_write_bytes = io.map(|io| io.write_bytes);
    usage
}

/// How often the threads have run, and how many microseconds they have waited for a processor.
pub(super) fn scheduling() -> (u64, u64) {
    let threads = fs::read_dir("/proc/self/task").into_iter().flatten().flatten();
    let stats = threads.filter_map(|thread| Schedstat::from_file(thread.path().join("schedstat")).ok());
    stats.fold((0, 0), |(runs, delay_us), stat| (runs + stat.pcount, delay_us + stat.run_delay / 1_000))
}

fn per_second(readings: &VecDeque<(Instant, ProcessUsage)>) -> ProcessUsage {
    let rate = |field: fn(&ProcessUsage) -> Option<u64>| {
        let (end, new) = readings.front()?;
        let (start, old) = readings.back()?;
        let used = u128::from(field(new)?.checked_sub(field(old)?)?);
        (used * 1000).checked_div(end.duration_since(*start).as_millis())?.try_into().ok()
    };
    let mut rates = ProcessUsage::default();
    rates.cpu_us = rate(|usage| usage.cpu_us);
    rates.disk_read_bytes = rate(|usage| usage.disk_read_bytes);
    rates.disk_write_bytes = rate(|usage| usage.disk_write_bytes);
    rates
}

/// Adds the resource use to a report. Before Linux 6.2, this can take milliseconds.
pub(crate) fn measure(report: &mut NodeReport) {
    report.process = per_second(&READINGS.lock().unwrap_or_else(PoisonError::into_inner));
    report.memory_bytes = resident_bytes();
    report.memory_limit_bytes = memory_limit();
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
    bytes_of(&read(STATUS.as_ref())?, "VmRSS:")
}

pub(crate) fn swapped_bytes() -> Option<u64> {
    bytes_of(&read(STATUS.as_ref())?, "VmSwap:")
}

fn read(file: Option<&File>) -> Option<String> {
    let mut bytes = [0; 8192];
    let length = file?.read_at(&mut bytes, 0).ok()?;
    Some(String::from_utf8_lossy(bytes.get(..length)?).into_owned())
}

fn parse<T: FromRead>(file: Option<&File>) -> Option<T> {
    T::from_read(read(file)?.as_bytes()).ok()
}

/// Reads one size. The parsers of `procfs` fail if any other field is missing, as some are under gVisor.
fn bytes_of(text: &str, field: &str) -> Option<u64> {
    let kibibytes = text.lines().find_map(|line| line.strip_prefix(field))?;
    kibibytes.trim().strip_suffix("kB")?.trim().parse::<u64>().ok()?.checked_mul(1024)
}

/// The cgroups of this process. `root` is `/` except in tests.
pub(crate) fn cgroups(root: &Path) -> Vec<ProcessCGroup> {
    ProcessCGroups::from_file(root.join("proc/self/cgroup")).map_or_default(|groups| groups.0)
}

/// The lowest limit of this process's cgroup and its ancestors, under cgroup v2 or v1.
pub(crate) fn cgroup_limit(root: &Path) -> Option<u64> {
    let limits = cgroups(root).into_iter().filter_map(|group| {
        let (mount, files) = match group.controllers.join(",").as_str() {
            "" => ("sys/fs/cgroup", ["memory.max", "memory.high"]),
            // The statistics include the limits of ancestors that a container cannot see.
            "memory" => ("sys/fs/cgroup/memory", ["memory.limit_in_bytes", "memory.stat"]),
            _ => return None,
        };
        let limit = |file| {
            let text = fs::read_to_string(root.join(mount).join(file)).ok()?;
            text.lines().find_map(|line| line.trim_start_matches("hierarchical_memory_limit ").parse().ok())
        };
        Path::new(group.pathname.trim_start_matches('/'))
            .ancestors()
            .flat_map(|group| files.map(|file| group.join(file)))
            .filter_map(limit)
            .min()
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
        assert_eq!(limit("0::/\n", &[("memory.max", "9\n"), ("memory.high", "5\n")]), Some(5));
        assert_eq!(
            limit("2:memory:/x\n", &[("memory/memory.stat", "rss 1\nhierarchical_memory_limit 7\n")]),
            Some(7)
        );
        // Under v1, a container sees the host's path but has its own group mounted.
        assert_eq!(
            limit("3:cpu:/x\n2:memory:/docker/x\n", &[("memory/memory.limit_in_bytes", "7\n")]),
            Some(7)
        );
    }

    #[test]
    fn rates_need_two_readings() {
        let start = Instant::now();
        let reading = |second: u64| {
            let mut usage = ProcessUsage::default();
            usage.cpu_us = Some(second * 250_000);
            usage.disk_write_bytes = Some(second * 4096);
            (start + std::time::Duration::from_secs(second), usage)
        };
        assert_eq!(per_second(&[reading(1)].into()), ProcessUsage::default());
        let rates = per_second(&[reading(5), reading(1)].into());
        assert_eq!(
            (rates.cpu_us, rates.disk_read_bytes, rates.disk_write_bytes),
            (Some(250_000), None, Some(4096))
        );
    }

    #[cfg(target_os = "linux")]
    #[test]
    fn reads_resident_memory_and_processor_time() {
        assert!(totals().cpu_us.is_some());
        assert!(resident_bytes().unwrap() > 1024 * 1024);
    }
}

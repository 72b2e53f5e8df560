//! Reads the resource usage of processes from `/proc`.

use std::fs;
use std::time::{Duration, Instant};

use procfs_core::FromRead;
use procfs_core::process::{Io, Stat, Status};

use crate::report::print_error;

const POLL_INTERVAL_MIN: Duration = Duration::from_millis(50);
const POLL_INTERVAL_MAX: Duration = Duration::from_millis(250);
const SETTLE_TIMEOUT: Duration = Duration::from_mins(3);

/// A throttled compaction pauses, so one idle poll is not enough.
const IDLE_POLLS: u32 = 2;

/// Between two polls, idle servers use at most a fifth of a CPU and write at most `IDLE_BYTES_MAX`.
const IDLE_CPU_DIVISOR: u32 = 5;
const IDLE_BYTES_MAX: u64 = 256 * 1024;

/// The combined resource usage of some processes since they started.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Cost {
    /// User and system time.
    pub(crate) cpu: Duration,
    /// Bytes written to disk.
    pub(crate) written_bytes: u64,
    /// Read calls on files, and their bytes, whether or not the page cache had them.
    pub(crate) reads: u64,
    pub(crate) read_bytes: u64,
    /// The current resident set size.
    pub(crate) memory_bytes: u64,
}

impl Cost {
    /// Sums the usage of these processes and their children, such as Redis' log rewrite. Only the parents' memory counts, which
    /// a fork shares. A process that has exited counts as zero.
    pub(crate) fn of(processes: &[u32]) -> Self {
        processes.iter().fold(Self::default(), |sum, pid| {
            let file = |name: &str| format!("/proc/{pid}/{name}");
            let io = Io::from_file(file("io")).ok();
            let stat = Stat::from_file(file("stat")).ok();
            let resident_kib = Status::from_file(file("status")).ok().and_then(|status| status.vmrss);
            let children = fs::read_to_string(file(&format!("task/{pid}/children"))).unwrap_or_default();
            let children = Self::of(&children.split_whitespace().flat_map(str::parse).collect::<Vec<_>>());
            Self {
                cpu: sum.cpu + children.cpu + stat.as_ref().map_or_default(cpu),
                written_bytes: sum.written_bytes + children.written_bytes + io.map_or(0, |io| io.write_bytes),
                reads: sum.reads + io.map_or(0, |io| io.syscr),
                read_bytes: sum.read_bytes + io.map_or(0, |io| io.rchar),
                memory_bytes: sum.memory_bytes + 1024 * resident_kib.unwrap_or(0),
            }
        })
    }

    /// The usage since `before`. Memory stays an absolute figure.
    pub(crate) fn since(self, before: Self) -> Self {
        Self {
            cpu: self.cpu.saturating_sub(before.cpu),
            written_bytes: self.written_bytes.saturating_sub(before.written_bytes),
            reads: self.reads.saturating_sub(before.reads),
            read_bytes: self.read_bytes.saturating_sub(before.read_bytes),
            ..self
        }
    }

    /// Waits for the processes to become idle, and returns their usage. Flushes and
    /// compactions that outlast a turn are part of its cost, and would slow the next system down.
    pub(crate) async fn when_idle(cost: impl Fn() -> Self, turn: Duration) -> Self {
        let poll_interval = (turn / 6).clamp(POLL_INTERVAL_MIN, POLL_INTERVAL_MAX);
        let began = Instant::now();
        let mut last = cost();
        let mut idle_polls = 0;
        while idle_polls < IDLE_POLLS {
            tokio::time::sleep(poll_interval).await;
            let now = cost();
            let used = now.since(std::mem::replace(&mut last, now));
            let is_idle =
                used.cpu <= poll_interval / IDLE_CPU_DIVISOR && used.written_bytes <= IDLE_BYTES_MAX;
            idle_polls = if is_idle { idle_polls + 1 } else { 0 };
            if began.elapsed() > SETTLE_TIMEOUT {
                print_error("the servers are still busy, so the next figures include their background work");
                break;
            }
        }
        last
    }
}

/// The CPU of the programs that this process has run to their end.
pub(crate) fn reaped_cpu() -> Duration {
    let ticks = Stat::from_file("/proc/self/stat").map_or(0, |stat| stat.cutime + stat.cstime);
    Duration::from_millis(10 * ticks.unsigned_abs())
}

/// The largest resident set size that a process has had.
pub(crate) fn peak_memory_bytes(pid: u32) -> std::io::Result<u64> {
    let status = Status::from_file(format!("/proc/{pid}/status")).map_err(std::io::Error::other)?;
    Ok(1024 * status.vmhwm.unwrap_or(0))
}

/// Includes reaped children. Assumes 100 clock ticks per second, as on all common Linux platforms.
fn cpu(stat: &Stat) -> Duration {
    Duration::from_millis(10 * (stat.utime + stat.stime).saturating_add_signed(stat.cutime + stat.cstime))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn background_work_after_a_turn_is_counted() {
        let at = |cpu_ms, written_mib: u64| Cost {
            cpu: Duration::from_millis(cpu_ms),
            written_bytes: written_mib << 20,
            ..Cost::default()
        };
        // A compaction uses CPU, pauses, writes and ends. Later usage belongs to the next turn.
        let seen = std::cell::RefCell::new(
            [at(0, 0), at(30, 0), at(30, 0), at(30, 8), at(30, 8), at(30, 8), at(90, 9)].into_iter(),
        );
        let cost = || seen.borrow_mut().next().unwrap();
        assert_eq!(Cost::when_idle(cost, Duration::from_millis(6)).await, at(30, 8));
    }

    #[test]
    fn exited_process_has_zero_usage() {
        assert!(Cost::of(&[std::process::id()]).memory_bytes > 0);
        assert_eq!(Cost::of(&[u32::MAX]), Cost::default());
    }
}

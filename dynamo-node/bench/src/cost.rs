//! Reads the resource usage of processes from `/proc`.

use std::fs;
use std::time::{Duration, Instant};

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
            let read = |file: &str| fs::read_to_string(format!("/proc/{pid}/{file}")).unwrap_or_default();
            let io = read("io");
            let children: Vec<u32> =
                read(&format!("task/{pid}/children")).split_whitespace().flat_map(str::parse).collect();
            let children = Self::of(&children);
            Self {
                cpu: sum.cpu + children.cpu + cpu(&read("stat")),
                written_bytes: sum.written_bytes + children.written_bytes + number_after(&io, "write_bytes:"),
                reads: sum.reads + number_after(&io, "syscr:"),
                read_bytes: sum.read_bytes + number_after(&io, "rchar:"),
                memory_bytes: sum.memory_bytes + 1024 * number_after(&read("status"), "VmRSS:"),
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

/// The largest resident set size that a process has had.
pub(crate) fn peak_memory_bytes(pid: u32) -> std::io::Result<u64> {
    Ok(1024 * number_after(&fs::read_to_string(format!("/proc/{pid}/status"))?, "VmHWM:"))
}

/// Includes reaped children. Assumes 100 clock ticks per second, as on all common Linux platforms.
fn cpu(stat: &str) -> Duration {
    // The process name may contain parentheses and spaces, so fields are counted from the last `)`.
    let after_name = stat.rsplit(')').next().unwrap_or_default();
    let ticks = after_name.split_whitespace().skip(11).take(4).flat_map(str::parse::<u64>);
    Duration::from_millis(10 * ticks.sum::<u64>())
}

pub(crate) fn number_after(text: &str, name: &str) -> u64 {
    // `cancelled_write_bytes` ends like `write_bytes`.
    let line = text.lines().find_map(|line| line.strip_prefix(name));
    line.and_then(|rest| rest.split_whitespace().next()?.parse().ok()).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_proc_files() {
        let stat = "7 (a (b) c) S 1 7 7 0 -1 4194560 100 0 0 0 250 50 0 0 20 0 1 0 100 1000 10";
        assert_eq!(cpu(stat), Duration::from_secs(3));
        let io = "wchar: 5\nwrite_bytes: 4096\ncancelled_write_bytes: 7\n";
        assert_eq!(number_after(io, "write_bytes:"), 4096);
        assert_eq!(number_after("VmRSS:\t  12 kB\n", "VmRSS:"), 12);
    }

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

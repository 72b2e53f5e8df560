//! Reads the resource usage of processes from `/proc`.

use std::fs;
use std::time::Duration;

/// How many times per turn duration the servers are polled for idleness.
const POLLS_PER_TURN: u32 = 6;

/// Between two polls, idle servers use at most 1/25 of a CPU and write at most `IDLE_BYTES_MAX`.
const IDLE_CPU_DIVISOR: u32 = 25;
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
    /// Sums the usage of these processes. One that has exited counts as zero.
    pub(crate) fn of(processes: &[u32]) -> Self {
        processes.iter().fold(Self::default(), |sum, pid| {
            let read = |file: &str| fs::read_to_string(format!("/proc/{pid}/{file}")).unwrap_or_default();
            let io = read("io");
            Self {
                cpu: sum.cpu + cpu(&read("stat")),
                written_bytes: sum.written_bytes + number_after(&io, "write_bytes:"),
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

    /// Waits up to three turns for the processes to become idle, and returns their usage. Flushes and
    /// compactions that outlast a turn are part of its cost, and would slow the next system down.
    pub(crate) async fn when_idle(cost: impl Fn() -> Self, turn: Duration) -> Self {
        let (poll_interval, mut last) = (turn / POLLS_PER_TURN, cost());
        for _ in 0..3 * POLLS_PER_TURN {
            tokio::time::sleep(poll_interval).await;
            let now = cost();
            let used = now.since(std::mem::replace(&mut last, now));
            if used.cpu <= poll_interval / IDLE_CPU_DIVISOR && used.written_bytes <= IDLE_BYTES_MAX {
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

/// Assumes 100 clock ticks per second, as on all common Linux platforms.
fn cpu(stat: &str) -> Duration {
    // The process name may contain parentheses and spaces, so fields are counted from the last `)`.
    let after_name = stat.rsplit(')').next().unwrap_or_default();
    let ticks = after_name.split_whitespace().skip(11).take(2).flat_map(str::parse::<u64>);
    Duration::from_millis(10 * ticks.sum::<u64>())
}

fn number_after(text: &str, name: &str) -> u64 {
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
        // A compaction uses CPU, then writes, then ends. Later usage belongs to the next turn.
        let seen =
            std::cell::RefCell::new([at(0, 0), at(30, 0), at(30, 8), at(30, 8), at(90, 9)].into_iter());
        let cost = || seen.borrow_mut().next().unwrap();
        assert_eq!(Cost::when_idle(cost, Duration::from_millis(6)).await, at(30, 8));
    }

    #[test]
    fn exited_process_has_zero_usage() {
        assert!(Cost::of(&[std::process::id()]).memory_bytes > 0);
        assert_eq!(Cost::of(&[u32::MAX]), Cost::default());
    }
}

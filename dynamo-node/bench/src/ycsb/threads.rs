//! The usage of a store's writer and background threads, which are recognised by name.

use std::collections::HashMap;
use std::fs;
use std::ops::Range;
use std::path::PathBuf;
use std::time::{Duration, SystemTime};

use procfs_core::FromRead;
use procfs_core::process::{Io, Schedstat};

/// A flush has a thread of its own, whose counters vanish when it ends.
const SAMPLE_INTERVAL: Duration = Duration::from_millis(50);

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Role {
    Writer,
    Flush,
    Compaction,
    Deletion,
}

/// Background work between two samples.
pub(super) struct Activity {
    pub(super) period: Range<SystemTime>,
    pub(super) role: Role,
}

/// Totals of all nodes. They are zero for other systems.
#[derive(Debug, Default, Clone, Copy)]
pub(super) struct ThreadUsage {
    pub(super) writer_cpu: Duration,
    /// Of flushes, compactions and deletions.
    pub(super) table_cpu: Duration,
    pub(super) compacted_bytes: u64,
    pub(super) flushes: u64,
}

impl ThreadUsage {
    pub(super) fn add(&mut self, other: Self) {
        self.writer_cpu += other.writer_cpu;
        self.table_cpu += other.table_cpu;
        self.compacted_bytes += other.compacted_bytes;
        self.flushes += other.flushes;
    }
}

#[derive(Default)]
struct Thread {
    role: Option<Role>,
    samples: u64,
    cpu_ns: u64,
    written_bytes: u64,
}

#[derive(Default)]
pub(super) struct Threads {
    processes: Vec<u32>,
    seen: HashMap<PathBuf, Thread>,
    sampled_at: Option<SystemTime>,
    /// While this is set, all background threads are sampled under load too.
    pub(super) activities: Option<Vec<Activity>>,
}

impl Threads {
    pub(super) fn of(processes: &[u32]) -> Self {
        Self { processes: processes.to_vec(), ..Self::default() }
    }

    /// Runs `work`, and returns what the threads used meanwhile.
    pub(super) async fn during<T>(&mut self, work: impl Future<Output = T>) -> (T, ThreadUsage) {
        self.sample(true);
        let mut work = Box::pin(work);
        let mut used = ThreadUsage::default();
        loop {
            let ended = tokio::time::timeout(SAMPLE_INTERVAL, &mut work).await;
            used.add(self.sample(ended.is_ok()));
            if let Ok(result) = ended {
                return (result, used);
            }
        }
    }

    /// The usage since the last sample. Under load only flushes are sampled, to leave the processors to the nodes.
    fn sample(&mut self, is_complete: bool) -> ThreadUsage {
        let mut used = ThreadUsage::default();
        let now = SystemTime::now();
        let period = self.sampled_at.replace(now).unwrap_or(now)..now;
        let tasks = self.processes.iter().flat_map(|pid| fs::read_dir(format!("/proc/{pid}/task")));
        for task in tasks.flatten().flatten() {
            let thread = self.seen.entry(task.path()).or_default();
            thread.samples += 1;
            // A new thread has its parent's name at first.
            if thread.role.is_none() && thread.samples <= 3 {
                thread.role = role(fs::read_to_string(task.path().join("comm")).unwrap_or_default().trim());
                used.flushes += u64::from(thread.role == Some(Role::Flush));
            }
            let Some(role) = thread.role else { continue };
            let is_traced = self.activities.is_some() && role != Role::Writer;
            if !is_complete && !is_traced && role != Role::Flush {
                continue;
            }
            let cpu_ns =
                Schedstat::from_file(task.path().join("schedstat")).map_or(0, |stat| stat.sum_exec_runtime);
            let written_bytes = Io::from_file(task.path().join("io")).map_or(0, |io| io.write_bytes);
            let cpu = Duration::from_nanos(advance(&mut thread.cpu_ns, cpu_ns));
            let bytes = advance(&mut thread.written_bytes, written_bytes);
            let is_active = match role {
                Role::Writer => false,
                Role::Flush => true,
                // These threads also wake only to look for work.
                Role::Compaction => bytes > 0,
                Role::Deletion => cpu > Duration::from_micros(100),
            };
            if is_active && let Some(activities) = &mut self.activities {
                activities.push(Activity { period: period.clone(), role });
            }
            let none = ThreadUsage::default();
            used.add(match role {
                Role::Writer => ThreadUsage { writer_cpu: cpu, ..none },
                Role::Flush | Role::Deletion => ThreadUsage { table_cpu: cpu, ..none },
                Role::Compaction => ThreadUsage { table_cpu: cpu, compacted_bytes: bytes, ..none },
            });
        }
        used
    }
}

fn role(name: &str) -> Option<Role> {
    match name {
        "store-writer" => Some(Role::Writer),
        "store-flush" => Some(Role::Flush),
        "store-compact" | "store-reclaim" | "fjall:worker" => Some(Role::Compaction),
        "store-delete" => Some(Role::Deletion),
        _ => None,
    }
}

/// Returns the increase. A thread that has just ended reads as zero.
fn advance(counter: &mut u64, now: u64) -> u64 {
    let increase = now.saturating_sub(*counter);
    *counter += increase;
    increase
}

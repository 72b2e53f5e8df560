//! Counters of the Redis port, for `INFO`.

use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};

use xxhash_rust::xxh3::xxh3_128;

#[derive(Debug)]
pub(super) struct Stats {
    pub(super) started: Instant,
    /// Tools detect a restart by a change of this.
    pub(super) run_id: String,
    pub(super) commands: AtomicU64,
    pub(super) errors: AtomicU64,
    /// Reads that found their key, and those that did not.
    pub(super) hits: AtomicU64,
    pub(super) misses: AtomicU64,
    /// Connections that were closed to free memory.
    pub(super) evicted: AtomicU64,
    /// The slow log's cursor at the last `SLOWLOG RESET`.
    pub(super) slow_log_reset: AtomicU64,
    /// In the order of the command table.
    pub(super) by_command: Vec<CommandStats>,
}

#[derive(Debug, Default)]
pub(super) struct CommandStats {
    pub(super) calls: AtomicU64,
    pub(super) micros: AtomicU64,
    pub(super) rejected: AtomicU64,
    pub(super) failed: AtomicU64,
}

impl Stats {
    pub(super) fn new(command_count: usize, seed: u64) -> Self {
        // As long as that of Redis.
        let run_id = format!("{:040x}", xxh3_128(&seed.to_le_bytes()));
        let [commands, errors, hits, misses, evicted, slow_log_reset] = Default::default();
        let by_command = (0..command_count).map(|_| CommandStats::default()).collect();
        Self {
            started: Instant::now(),
            run_id,
            commands,
            errors,
            hits,
            misses,
            evicted,
            slow_log_reset,
            by_command,
        }
    }

    pub(super) fn count_lookup(&self, is_hit: bool) {
        let counter = if is_hit { &self.hits } else { &self.misses };
        counter.fetch_add(1, Relaxed);
    }
}

impl CommandStats {
    /// As in Redis, a command that is rejected before it runs is not a call.
    pub(super) fn record(&self, took: Duration, is_rejected: bool, has_failed: bool) {
        if is_rejected {
            self.rejected.fetch_add(1, Relaxed);
            return;
        }
        self.calls.fetch_add(1, Relaxed);
        self.micros.fetch_add(u64::try_from(took.as_micros()).unwrap_or(0), Relaxed);
        if has_failed {
            self.failed.fetch_add(1, Relaxed);
        }
    }
}

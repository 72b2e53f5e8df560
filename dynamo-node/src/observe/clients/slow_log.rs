//! The latest slow requests, and the slowest of each earlier second, so that a burst does not erase the history.

use std::cmp::Reverse;
use std::collections::VecDeque;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex};

use dynamo_types::wire::observed::slowlog::{SlowLogPage, SlowLogQuery, SlowRequest};

use super::lock;

const LATEST_MAX: usize = 1_024;

/// Beyond this many in one second, a request is recorded only if it is among that second's slowest. This
/// bounds the cost on an overloaded node.
const PER_SECOND_MAX: usize = 128;

/// The history keeps `SLOWEST_MAX` entries for each of the last `SECONDS_MAX` seconds that had any.
const SLOWEST_MAX: usize = 3;
const SECONDS_MAX: usize = 900;

pub(crate) const ENTRIES_MAX: usize = LATEST_MAX + SLOWEST_MAX * SECONDS_MAX;

#[derive(Debug)]
pub(crate) struct SlowLog {
    threshold_us: AtomicU64,
    entries: Mutex<Entries>,
}

#[derive(Debug, Default)]
struct Entries {
    last_id: u64,
    total: u64,
    latest: VecDeque<Arc<SlowRequest>>,
    history: VecDeque<Second>,
}

#[derive(Debug, Default)]
struct Second {
    at: u64,
    count: usize,
    /// Slowest first.
    slowest: Vec<Arc<SlowRequest>>,
}

impl SlowLog {
    /// Ids start at the time in microseconds, so a cursor stays valid across a restart.
    pub(super) fn new(now_ms: u64) -> Self {
        let entries = Entries { last_id: now_ms.saturating_mul(1_000), ..Entries::default() };
        Self { threshold_us: AtomicU64::new(100_000), entries: Mutex::new(entries) }
    }

    pub(crate) fn set_threshold_ms(&self, ms: u64) {
        self.threshold_us.store(ms.saturating_mul(1_000), Relaxed);
    }

    pub(crate) fn threshold_us(&self) -> u64 {
        self.threshold_us.load(Relaxed)
    }

    pub(super) fn total(&self) -> u64 {
        lock(&self.entries).total
    }

    pub(super) fn add(&self, at_ms: u64, total_us: u64, describe: impl FnOnce() -> SlowRequest) {
        let Entries { last_id, total, latest, history } = &mut *lock(&self.entries);
        *total += 1;
        if history.back().is_none_or(|second| second.at != at_ms / 1_000) {
            push(history, Second { at: at_ms / 1_000, ..Second::default() }, SECONDS_MAX);
        }
        let Some(Second { count, slowest, .. }) = history.back_mut() else { return };
        *count += 1;
        if *count > PER_SECOND_MAX && slowest.last().is_some_and(|least| least.total_us >= total_us) {
            return;
        }
        *last_id += 1;
        let mut entry = describe();
        entry.id = *last_id;
        entry.at_ms = at_ms;
        entry.total_us = total_us;
        let entry = Arc::new(entry);
        slowest.push(Arc::clone(&entry));
        slowest.sort_by_key(|entry| Reverse(entry.total_us));
        slowest.truncate(SLOWEST_MAX);
        push(latest, entry, LATEST_MAX);
    }

    pub(crate) fn page(&self, query: &SlowLogQuery) -> SlowLogPage {
        let mut page = SlowLogPage::default();
        let times = query.from_ms..query.to_ms.unwrap_or(u64::MAX);
        let mut found: Vec<_> = {
            let entries = lock(&self.entries);
            page.cursor = entries.last_id;
            page.total = entries.total;
            page.threshold_us = self.threshold_us();
            let all = entries.history.iter().flat_map(|second| &second.slowest).chain(&entries.latest);
            all.filter(|entry| entry.id > query.after && times.contains(&entry.at_ms)).cloned().collect()
        };
        found.sort_by_key(|entry| entry.id);
        found.dedup_by_key(|entry| entry.id);
        let excess = query.limit.map_or(0, |limit| found.len().saturating_sub(limit as usize));
        page.entries = found.into_iter().skip(excess).map(Arc::unwrap_or_clone).collect();
        page
    }
}

fn push<T>(queue: &mut VecDeque<T>, item: T, max: usize) {
    if queue.len() >= max {
        queue.pop_front();
    }
    queue.push_back(item);
}

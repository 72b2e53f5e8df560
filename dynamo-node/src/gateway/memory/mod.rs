//! One memory budget for all connections of both ports. It has three shares, so that no use can crowd out another:
//!
//! | share | holds | when it is full |
//! |---|---|---|
//! | 5/8, `buffers` | input, queued and running requests, unread replies | see [`Priority`] |
//! | 1/4, `records` | large records, also those of other clients | see [`RecordMemory`] |
//! | 1/8, `contexts` | the contexts that Redis connections remember | connections forget their oldest |
//!
//! There is no deadlock: every wait has a timeout, a running get waits for no memory, and a result that does not fit is read again. If replies
//! overdraw `buffers`, new gets wait. A lasting wait declares a shortage, and connections whose clients lag then free what they hold.

mod buffer;
mod pipeline;

use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use dynamo_types::error::Failure;
use dynamo_types::wire::client::Got;
use tokio::sync::Semaphore;
use tokio::time::{Instant, sleep, timeout_at};

pub(super) use self::buffer::Buffer;
pub(super) use self::pipeline::{CONCURRENCY_MAX, Claim, Job, Pipeline};
use crate::record_memory::{LARGE_BYTES, RecordMemory};

/// A request of this size is never refused, and no connection is evicted for holding this much.
pub(super) const SMALL_BYTES: usize = 16 << 10;

/// A connection that holds more gets [`Priority::Low`] for optional allocations.
const FAIR_BYTES: usize = 256 << 10;

/// The gets that read again at once after their results did not fit.
const REREADS_MAX: usize = 4;

const BUDGET_BYTES_MIN: usize = 16 << 20;

/// How often a connection checks its timeouts and [`Pool::evicts`].
pub(super) const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// How often a waiting request tries again. Waking all waiters at every release would cost more.
pub(super) const RETRY_INTERVAL: Duration = Duration::from_millis(25);

/// A shorter wait is ordinary backpressure, and causes no evictions.
const SHORTAGE_AFTER: Duration = Duration::from_millis(500);

/// During a shortage, a client has this long to finish a request or to read its replies.
const LAG_MAX: Duration = Duration::from_secs(2);

/// Longer than an eviction takes.
const WAIT_MAX: Duration = Duration::from_secs(4);

/// The reason that the audit log gives for an eviction.
pub(super) const EVICTED: &str = "the client left replies unread while the gateway was at `memory_bytes_max`";

#[derive(Debug)]
pub(super) struct Memory {
    pub(super) buffers: Arc<Pool>,
    pub(super) contexts: Arc<Pool>,
    records: Arc<RecordMemory>,
    rereads: Semaphore,
    limit: AtomicUsize,
}

impl Memory {
    pub(super) fn new(bytes: u64, records: Arc<RecordMemory>) -> Self {
        let memory = Self {
            buffers: Pool::new(0),
            contexts: Pool::new(0),
            records,
            rereads: Semaphore::new(REREADS_MAX),
            limit: AtomicUsize::new(0),
        };
        memory.set_limit(bytes);
        memory
    }

    pub(super) fn limit(&self) -> usize {
        self.limit.load(Relaxed)
    }

    /// Changes the budget. Memory in use above a lower one is not handed out again.
    pub(super) fn set_limit(&self, bytes: u64) {
        let limit = usize::try_from(bytes).unwrap_or(usize::MAX).max(BUDGET_BYTES_MIN);
        self.buffers.limit.store(limit / 8 * 5, Relaxed);
        self.contexts.limit.store(limit / 8, Relaxed);
        self.records.set_limit(limit / 4);
        self.limit.store(limit, Relaxed);
    }

    pub(super) fn used(&self) -> usize {
        self.buffers.used() + self.contexts.used() + self.records.used()
    }

    /// Runs a get once its reply fits; `None` after a timeout. A caller that keeps the result charges it to `buffers`.
    pub(super) async fn read<F>(&self, get: impl Fn() -> F) -> Option<Result<Got, Failure>>
    where
        F: Future<Output = Result<Got, Failure>>,
    {
        let mut bytes = 0;
        let mut since = None;
        let mut turn = None;
        loop {
            while !self.fits(bytes) {
                self.buffers.keep_waiting(*since.get_or_insert_with(Instant::now)).ok()?;
                sleep(RETRY_INTERVAL).await;
            }
            let result = get().await;
            bytes = result.as_ref().map_or(0, Got::value_bytes);
            if bytes < LARGE_BYTES || self.fits(bytes) {
                return Some(result);
            }
            drop(result);
            let since = *since.get_or_insert_with(Instant::now);
            self.buffers.keep_waiting(since).ok()?;
            if turn.is_none() {
                turn = Some(timeout_at(since + WAIT_MAX, self.rereads.acquire()).await.ok()?);
            }
        }
    }

    /// Large replies leave space for small ones, and for their own encoding.
    pub(super) fn fits(&self, bytes: usize) -> bool {
        let buffers = &self.buffers;
        buffers.used() + 2 * bytes <= buffers.limit.load(Relaxed) || buffers.has_space(Priority::Low)
    }
}

/// How full a pool may be for an allocation to succeed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Priority {
    /// Up to one half. For optimisations, such as running ahead of a client that has unread replies.
    Low,
    /// Up to seven eighths. The rest is reserved for small requests and replies.
    Normal,
}

impl Priority {
    /// The priority of optional memory, for a connection that would then hold this much.
    pub(super) fn for_held_bytes(bytes: usize) -> Self {
        if bytes > FAIR_BYTES { Self::Low } else { Self::Normal }
    }
}

/// Why a request got no memory.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(super) enum Exhausted {
    #[error(
        "the gateway is at its memory limit, so the request was not executed; retry, or raise \
         gateway.memory_bytes_max"
    )]
    Busy,
    #[error(
        "the request is too large for the node's memory budget and was not executed; split it, or raise gateway.memory_bytes_max"
    )]
    TooLarge,
}

/// A share of the budget.
#[derive(Debug)]
pub(super) struct Pool {
    limit: AtomicUsize,
    used: AtomicUsize,
    shortage_until: Mutex<Instant>,
}

impl Pool {
    pub(super) fn new(limit: usize) -> Arc<Self> {
        Arc::new(Self {
            limit: limit.into(),
            used: AtomicUsize::new(0),
            shortage_until: Mutex::new(Instant::now()),
        })
    }

    /// Creates an empty charge against this pool.
    pub(super) fn charge(self: &Arc<Self>) -> Charge {
        Charge { pool: Arc::clone(self), bytes: AtomicUsize::new(0) }
    }

    pub(super) fn used(&self) -> usize {
        self.used.load(Relaxed)
    }

    pub(super) fn has_space(&self, priority: Priority) -> bool {
        self.used() < self.limit_for(priority)
    }

    /// Whether a connection must free `held` bytes. `since` is when it started waiting for its client.
    pub(super) fn evicts(&self, held: usize, since: Instant) -> bool {
        held > SMALL_BYTES
            && since.elapsed() > LAG_MAX
            && Instant::now() < *self.shortage_until.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Reports a request that started waiting for memory at `since`. Fails once the wait has timed out.
    pub(super) fn keep_waiting(&self, since: Instant) -> Result<(), Exhausted> {
        if since.elapsed() > SHORTAGE_AFTER {
            self.declare_shortage();
        }
        if since.elapsed() > WAIT_MAX { Err(Exhausted::Busy) } else { Ok(()) }
    }

    fn declare_shortage(&self) {
        let now = Instant::now();
        let mut until = self.shortage_until.lock().unwrap_or_else(PoisonError::into_inner);
        if std::mem::replace(&mut *until, now + CHECK_INTERVAL) < now {
            tracing::warn!(
                used_bytes = self.used(),
                "the gateway has reached memory_bytes_max; slow clients are being evicted"
            );
        }
    }

    fn limit_for(&self, priority: Priority) -> usize {
        match priority {
            Priority::Low => self.limit.load(Relaxed) / 2,
            Priority::Normal => self.limit.load(Relaxed) / 8 * 7,
        }
    }
}

/// Bytes that count against a pool until this is dropped.
#[derive(Debug)]
pub(super) struct Charge {
    pool: Arc<Pool>,
    bytes: AtomicUsize,
}

impl Charge {
    pub(super) fn bytes(&self) -> usize {
        self.bytes.load(Relaxed)
    }

    /// Accounts for memory that is already allocated, even beyond the limit.
    pub(super) fn set(&self, bytes: usize) {
        let before = self.bytes.swap(bytes, Relaxed);
        if bytes != before {
            self.pool.used.fetch_add(bytes.wrapping_sub(before), Relaxed);
        }
    }

    /// Adds optional bytes, if the pool has them.
    pub(super) fn try_add(&self, bytes: usize, priority: Priority) -> bool {
        self.add_within(bytes, self.pool.limit_for(priority))
    }

    /// Adds bytes that a request needs. The caller may wait and try again.
    pub(super) fn try_grow(&self, bytes: usize) -> Result<(), Exhausted> {
        let total = self.bytes().saturating_add(bytes);
        let limit = if total <= SMALL_BYTES { usize::MAX } else { self.pool.limit_for(Priority::Normal) };
        if total > limit {
            return Err(Exhausted::TooLarge);
        }
        self.add_within(bytes, limit).then_some(()).ok_or(Exhausted::Busy)
    }

    /// Like `try_grow`, for a caller that cannot wait. A failure evicts slow clients, so that a retry can
    /// succeed.
    pub(super) fn grow(&self, bytes: usize) -> Result<(), Exhausted> {
        let result = self.try_grow(bytes);
        if result == Err(Exhausted::Busy) {
            self.pool.declare_shortage();
        }
        result
    }

    /// Like `try_grow`, but waits for memory.
    pub(super) async fn reserve(&self, bytes: usize) -> Result<(), Exhausted> {
        let since = Instant::now();
        loop {
            match self.try_grow(bytes) {
                Err(Exhausted::Busy) => self.pool.keep_waiting(since)?,
                result => return result,
            }
            sleep(RETRY_INTERVAL).await;
        }
    }

    fn add_within(&self, bytes: usize, limit: usize) -> bool {
        let add = |used: usize| used.checked_add(bytes).filter(|sum| *sum <= limit);
        let fits = self.pool.used.try_update(Relaxed, Relaxed, add).is_ok();
        if fits {
            self.bytes.fetch_add(bytes, Relaxed);
        }
        fits
    }
}

impl Drop for Charge {
    fn drop(&mut self) {
        self.set(0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: usize = 1 << 20;

    #[test]
    fn optional_use_leaves_space_for_requests_and_small_ones_always_fit() {
        let pool = Pool::new(8 * MIB);
        let ahead = pool.charge();
        let request = pool.charge();
        assert!(ahead.try_add(4 * MIB, Priority::Low) && !ahead.try_add(1, Priority::Low));
        assert_eq!(request.try_grow(3 * MIB), Ok(()));
        assert_eq!(request.try_grow(1), Err(Exhausted::Busy));
        assert_eq!(request.try_grow(5 * MIB), Err(Exhausted::TooLarge));
        ahead.set(20 * MIB);
        assert_eq!(pool.charge().try_grow(SMALL_BYTES), Ok(()));
        drop((ahead, request));
        assert_eq!(pool.used(), 0);
    }

    #[test]
    fn eviction_needs_a_shortage_and_waits_time_out() {
        let pool = Pool::new(MIB);
        let long_ago = Instant::now() - 2 * WAIT_MAX;
        assert!(!pool.evicts(MIB, long_ago));
        assert_eq!(pool.keep_waiting(long_ago), Err(Exhausted::Busy));
        assert!(!pool.evicts(SMALL_BYTES, long_ago));
    }
}

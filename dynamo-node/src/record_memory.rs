//! Bounds the memory of the large records that requests have loaded, whichever interface they came through.
//!
//! A record's size is known only once it is loaded, so the store asks here, and the request fails as `busy` if too
//! much is in use. It does not wait, since it would hold a slot that requests for other keys need.

use std::any::Any;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicUsize};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::{Duration, Instant};

use bytes::Bytes;
use dynamo_core::record::Record;
use dynamo_types::token::Token;

/// Smaller records are bounded by the number of requests in flight.
pub(crate) const LARGE_BYTES: usize = 64 << 10;

/// A stalled peer or client must not block the others. Its connection's own limit applies after this time.
const LEASE_MAX: Duration = Duration::from_secs(3);

/// How many refused rows are remembered, so that their retries load nothing.
const REFUSED_MAX: usize = 1_024;

/// Each use has its own limit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Use {
    /// A read that begins. It also gives way to replies.
    Read,
    /// A replica's differing record, or an encoded response. Waiting for the reads that need it could deadlock.
    Reply,
    /// A put that replicates other siblings along with its value.
    Write,
}

#[derive(Debug)]
struct Lease {
    holder: Weak<dyn Any + Send + Sync>,
    purpose: Use,
    row: Option<Token>,
    bytes: usize,
    since: Instant,
}

#[derive(Debug, Default)]
struct Leases {
    all: Vec<Lease>,
    refused: foldhash::HashSet<Token>,
}

#[derive(Debug, Default)]
pub(crate) struct RecordMemory {
    /// For each [`Use`]. One record is admitted whatever its size.
    limit: AtomicUsize,
    /// Keeps ordinary requests off the lock.
    has_refused: AtomicBool,
    leases: Mutex<Leases>,
}

impl RecordMemory {
    pub(crate) fn set_limit(&self, bytes: usize) {
        self.limit.store(bytes, Relaxed);
    }

    pub(crate) fn used(&self) -> usize {
        self.leases().all.iter().map(|lease| lease.bytes).sum()
    }

    /// Whether a row that was refused before would be refused again.
    pub(crate) fn still_refuses(&self, purpose: Use, row: Token) -> bool {
        self.has_refused.load(Relaxed) && {
            let leases = self.leases();
            leases.refused.contains(&row) && self.is_full(&leases, purpose, row)
        }
    }

    /// Whether a request may use a large record.
    pub(crate) fn admits(&self, purpose: Use, row: Token) -> bool {
        let mut leases = self.leases();
        let is_full = self.is_full(&leases, purpose, row);
        if is_full {
            if leases.refused.len() >= REFUSED_MAX {
                leases.refused.clear();
            }
            leases.refused.insert(row);
            self.has_refused.store(true, Relaxed);
        }
        !is_full
    }

    /// Counts a record until its request drops it.
    pub(crate) fn charge(&self, purpose: Use, row: Token, record: &mut Arc<Record>) {
        // The cache may outlive the request. The copy shares its values.
        Arc::make_mut(record);
        self.add(Arc::downgrade(record) as _, purpose, Some(row), record.payload_bytes());
    }

    /// Counts a large part of a response until it is sent.
    pub(crate) fn charge_reply(&self, bytes: Bytes) -> Bytes {
        struct Charged(Arc<Bytes>);
        impl AsRef<[u8]> for Charged {
            fn as_ref(&self) -> &[u8] {
                &self.0
            }
        }
        if bytes.len() < LARGE_BYTES {
            return bytes;
        }
        let bytes = Arc::new(bytes);
        self.add(Arc::downgrade(&bytes) as _, Use::Reply, None, bytes.len());
        Bytes::from_owner(Charged(bytes))
    }

    fn add(&self, holder: Weak<dyn Any + Send + Sync>, purpose: Use, row: Option<Token>, bytes: usize) {
        self.leases().all.push(Lease { holder, purpose, row, bytes, since: Instant::now() });
    }

    /// One row gets half of the limit, so that other large ones are still served.
    fn is_full(&self, leases: &Leases, purpose: Use, row: Token) -> bool {
        let counts =
            |lease: &&Lease| lease.purpose == purpose || (purpose, lease.purpose) == (Use::Read, Use::Reply);
        let weight = |lease: &Lease| if lease.row == Some(row) { 2 * lease.bytes } else { lease.bytes };
        leases.all.iter().filter(counts).map(weight).sum::<usize>() > self.limit.load(Relaxed)
    }

    fn leases(&self) -> MutexGuard<'_, Leases> {
        let mut leases = self.leases.lock().unwrap_or_else(PoisonError::into_inner);
        let now = Instant::now();
        leases.all.retain(|lease| lease.holder.strong_count() > 0 && now - lease.since < LEASE_MAX);
        self.has_refused.store(!leases.all.is_empty() && !leases.refused.is_empty(), Relaxed);
        leases
    }
}

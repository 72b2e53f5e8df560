//! The clients' requests and responses, in order. All times are simulated.
//!
//! Each write has a unique value and lists the writes that its client had seen, so checks need not trust any
//! clock. In runs that change N, replica counts are *normalised* to N=3; see `world::quorums`.

use std::collections::BTreeSet;

use dynamo_core::version::Dot;
use dynamo_types::id::{BucketId, RequestId};
use dynamo_types::key::Key;
use dynamo_types::level::Durability;
use dynamo_types::wire::client::Ancestor;

/// An index into `History::writes`, in start order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct WriteId(pub usize);

/// An index into `History::reads`, in start order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ReadId(pub usize);

/// A key that clients use.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TestKey {
    pub bucket: BucketId,
    pub key: Key,
    /// False for last-writer-wins, where losing concurrent values is not a violation.
    pub keeps_siblings: bool,
    /// Whether its vector clock was truncated, so that a superseded write may reappear as a sibling (rule P6,
    /// which counts this).
    pub was_truncated: bool,
    /// Whether its record dropped superseded request ids, so that a late duplicate may reappear (rule P3,
    /// which bounds and counts this).
    pub dropped_request_ids: bool,
}

/// The result that a writer received.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WriteOutcome {
    /// The write may or may not have taken effect.
    Unknown,
    /// Nothing was written.
    Refused,
    /// The write was acknowledged.
    Done {
        replicas: u8,
        /// The normalised number of owners among `replicas`.
        owners: u8,
        durability: Durability,
    },
}

#[derive(Debug, Clone)]
#[expect(clippy::struct_excessive_bools, reason = "independent facts about a write")]
pub struct WriteEntry {
    /// Only reads in this site must see it at once.
    pub site: usize,
    pub at_us: u64,
    /// An index into `History::test_keys`.
    pub test_key: usize,
    /// The request id of the first attempt.
    pub request: RequestId,
    /// Whether independent coordinators gave it more than one dot.
    pub has_duplicates: bool,
    /// Whether a retry of it was acknowledged while its key still had every request id since it began (rule P3).
    pub is_pinned: bool,
    /// The most copies of its key that were lost together after it began.
    pub lost_copies: u8,
    /// Whether a member still had it after others were destroyed.
    pub has_survived: bool,
    pub deletes: bool,
    /// When its value expires, if clocks are correct.
    pub expires_us: Option<u64>,
    /// When it may have been purged as expired. That is earlier only if the clocks of all owners were ahead.
    pub purged_us: Option<u64>,
    /// The writes that its writer had seen and replaced.
    pub seen: Vec<WriteId>,
    pub outcome: WriteOutcome,
}

/// A sibling that a read returned.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SeenSibling {
    /// The write that produced the value. `None` if no write of this run did.
    pub write: Option<WriteId>,
    pub dot: Dot,
    /// Whether it is a tombstone, whose write is known from its dot only.
    pub is_tombstone: bool,
}

#[derive(Debug, Clone)]
pub struct Read {
    pub at_us: u64,
    pub client: usize,
    pub site: usize,
    /// An index into `History::test_keys`.
    pub test_key: usize,
    /// The normalised R.
    pub r: u8,
    /// Whether no fallback can have counted.
    pub owners_only: bool,
    /// Whether it is a final read, after healing.
    pub is_final: bool,
    /// The time of the last crash or data loss before the response.
    pub stable_since_us: u64,
    /// Empty until the read succeeds.
    pub siblings: Vec<SeenSibling>,
    /// The common ancestors that it returned.
    pub ancestors: Vec<Ancestor>,
}

/// One listing of a whole bucket.
#[derive(Debug, Clone)]
pub struct Listing {
    pub at_us: u64,
    pub bucket: BucketId,
    /// The normalised R.
    pub r: u8,
    /// Empty until the listing succeeds.
    pub keys: BTreeSet<Key>,
}

/// An event that a client observed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ClientEvent {
    Acknowledged(WriteId),
    ReadBegan(ReadId),
    ReadEnded(ReadId),
    /// The listing with this index began.
    ListingBegan(usize),
    /// The listing succeeded.
    ListingEnded(usize),
}

/// All client operations, in time order.
#[derive(Debug, Default)]
pub struct History {
    pub test_keys: Vec<TestKey>,
    pub writes: Vec<WriteEntry>,
    pub reads: Vec<Read>,
    /// Every listing. They do not overlap.
    pub listings: Vec<Listing>,
    /// The events, with their times in microseconds.
    pub events: Vec<(u64, ClientEvent)>,
}

impl History {
    pub fn begin_write(&mut self, write_entry: WriteEntry) -> WriteId {
        self.writes.push(write_entry);
        WriteId(self.writes.len() - 1)
    }

    /// Records a write's outcome. An acknowledgement is final.
    pub fn end_write(&mut self, at_us: u64, write: WriteId, outcome: WriteOutcome) {
        let Some(write_entry) = self.writes.get_mut(write.0) else { return };
        if matches!(write_entry.outcome, WriteOutcome::Done { .. }) {
            return;
        }
        write_entry.outcome = outcome;
        if matches!(outcome, WriteOutcome::Done { .. }) {
            self.events.push((at_us, ClientEvent::Acknowledged(write)));
        }
    }

    pub fn begin_read(&mut self, read: Read) -> ReadId {
        let at_us = read.at_us;
        self.reads.push(read);
        let read = ReadId(self.reads.len() - 1);
        self.events.push((at_us, ClientEvent::ReadBegan(read)));
        read
    }

    /// Records a successful read's result.
    pub fn end_read(
        &mut self,
        at_us: u64,
        stable_since_us: u64,
        read: ReadId,
        r: u8,
        siblings: Vec<SeenSibling>,
        ancestors: Vec<Ancestor>,
    ) {
        if let Some(begun) = self.reads.get_mut(read.0) {
            begun.r = r;
            begun.stable_since_us = stable_since_us;
            begun.siblings = siblings;
            begun.ancestors = ancestors;
            self.events.push((at_us, ClientEvent::ReadEnded(read)));
        }
    }
}

/// The value of a write: its number as text.
pub fn value_of(write: WriteId) -> String {
    format!("w{}", write.0)
}

/// The inverse of [`value_of`].
pub fn write_of(value: &[u8]) -> Option<WriteId> {
    std::str::from_utf8(value).ok()?.strip_prefix('w')?.parse().ok().map(WriteId)
}

//! The clients' requests and responses, in order.
//!
//! Each write has a unique value and lists the writes that its client had seen, so checks need not trust any
//! clock. Replicas are counted on the scale of the cluster's N, or of N=3 in runs that change it.

use std::collections::BTreeSet;

use dynamo_core::version::Dot;
use shared::id::{BucketId, RequestId};
use shared::key::Key;
use shared::level::Durability;

/// A write, by the order in which writes were begun.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct WriteId(pub usize);

/// A read, by the order in which reads were begun.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ReadId(pub usize);

/// A key that clients use.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Place {
    /// Its bucket.
    pub bucket: BucketId,
    /// The key.
    pub key: Key,
    /// Whether concurrent values are kept; if not, the last writer wins and losing values is no fault.
    pub keeps_siblings: bool,
    /// Whether its clock grew so long that entries were cut off, so that what a write had seen may stand beside it (rule P6:
    /// counted).
    pub was_cut: bool,
    /// Whether its record forgot ids of replaced requests, so that a late twin may have come back (rule P3: bounded, and counted).
    pub forgot_requests: bool,
}

/// What a writer was told.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WriteOutcome {
    /// Nothing that settles it: the write may or may not have been done.
    Unknown,
    /// That nothing was changed.
    Refused,
    /// That it is done.
    Done {
        /// By how many replicas.
        replicas: u8,
        /// How many of those were owners, on the scale of the history.
        owners: u8,
        /// How durably.
        durability: Durability,
    },
}

/// One write.
#[derive(Debug, Clone)]
pub struct Wrote {
    /// When it was begun, in microseconds of the world.
    pub at_us: u64,
    /// The position of its place.
    pub place: usize,
    /// The request that its first attempt had.
    pub request: RequestId,
    /// Whether it was given more than one dot, by coordinators who did not know of each other.
    pub has_twins: bool,
    /// Whether it deleted.
    pub deletes: bool,
    /// When its value expires, in microseconds of the world, if clocks are right.
    pub hides_us: Option<u64>,
    /// When it may have been purged as expired. That is earlier only if the clocks of all owners were ahead.
    pub purged_us: Option<u64>,
    /// The writes that its writer had seen and replaced.
    pub seen: Vec<WriteId>,
    /// What its writer was told.
    pub told: WriteOutcome,
}

/// A sibling, as a reader saw it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SeenSibling {
    /// The write that its value names; `None`: no write of this run.
    pub write: Option<WriteId>,
    /// The dot that it came with.
    pub dot: Dot,
    /// Whether it is a tombstone, whose write is known from its dot only.
    pub is_tombstone: bool,
}

/// One read.
#[derive(Debug, Clone)]
pub struct Read {
    /// When it was begun, in microseconds of the world.
    pub at_us: u64,
    /// Whose it is.
    pub client: usize,
    /// The position of its place.
    pub place: usize,
    /// R, on the scale of the history.
    pub r: u8,
    /// Whether no fallback can have counted.
    pub owners_only: bool,
    /// Whether it was made after everything was healed.
    pub is_last: bool,
    /// Since when no process had ended and no disk had lost anything when it was answered, in microseconds of the world.
    pub calm_since_us: u64,
    /// What it saw, once it was answered.
    pub siblings: Vec<SeenSibling>,
}

/// One listing of a whole bucket.
#[derive(Debug, Clone)]
pub struct Listing {
    /// When it began, in microseconds of the world.
    pub at_us: u64,
    /// The bucket.
    pub bucket: BucketId,
    /// R, on the scale of the history.
    pub r: u8,
    /// Whether all nodes send versions. A stale node of an older release may list a deleted key.
    pub has_versions: bool,
    /// What it found, once it has succeeded.
    pub keys: BTreeSet<Key>,
}

/// Something that happened at a client.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Moment {
    /// It was told that a write is done.
    Acknowledged(WriteId),
    /// It began a read.
    ReadBegan(ReadId),
    /// The read was answered.
    ReadEnded(ReadId),
    /// It began the listing at this position.
    ListingBegan(usize),
    /// The listing succeeded.
    ListingEnded(usize),
}

/// Everything, in the order of the world's time.
#[derive(Debug, Default)]
pub struct History {
    /// Every place that is used.
    pub places: Vec<Place>,
    /// Every write.
    pub writes: Vec<Wrote>,
    /// Every read.
    pub reads: Vec<Read>,
    /// Every listing. They do not overlap.
    pub listings: Vec<Listing>,
    /// What happened, with the time in microseconds.
    pub moments: Vec<(u64, Moment)>,
}

impl History {
    /// A write begins.
    pub fn begin_write(&mut self, wrote: Wrote) -> WriteId {
        self.writes.push(wrote);
        WriteId(self.writes.len() - 1)
    }

    /// A write was answered, or given up.
    pub fn end_write(&mut self, at_us: u64, write: WriteId, told: WriteOutcome) {
        let Some(wrote) = self.writes.get_mut(write.0) else { return };
        if matches!(wrote.told, WriteOutcome::Done { .. }) {
            return;
        }
        wrote.told = told;
        if matches!(told, WriteOutcome::Done { .. }) {
            self.moments.push((at_us, Moment::Acknowledged(write)));
        }
    }

    /// A read begins.
    pub fn begin_read(&mut self, read: Read) -> ReadId {
        let at_us = read.at_us;
        self.reads.push(read);
        let read = ReadId(self.reads.len() - 1);
        self.moments.push((at_us, Moment::ReadBegan(read)));
        read
    }

    /// A read was answered.
    pub fn end_read(
        &mut self,
        at_us: u64,
        calm_since_us: u64,
        read: ReadId,
        r: u8,
        siblings: Vec<SeenSibling>,
    ) {
        if let Some(begun) = self.reads.get_mut(read.0) {
            begun.r = r;
            begun.calm_since_us = calm_since_us;
            begun.siblings = siblings;
            self.moments.push((at_us, Moment::ReadEnded(read)));
        }
    }
}

/// The value of a write: its number as text.
pub fn value_of(write: WriteId) -> String {
    format!("w{}", write.0)
}

/// The write that a value names.
pub fn write_of(value: &[u8]) -> Option<WriteId> {
    std::str::from_utf8(value).ok()?.strip_prefix('w')?.parse().ok().map(WriteId)
}

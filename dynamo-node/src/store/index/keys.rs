//! The state of the key index: how much of it is complete, and a cache of sorted segments.
//!
//! Entries are written in the batch of their objects. Whatever changes objects in another way must commit [`invalidation`] first.
//!
//! - An entry is written in the batch of its object, and only if it changes. Overwriting a plain value without a TTL leaves
//!   it alone.
//! - Export and backup look up the records of the selected keys. If those are a large share of all keys, they read the
//!   objects in order.
//! - If the index is missing, or it or the objects are corrupt, a thread builds it, with pauses that leave the disk to
//!   requests. It resumes after a restart. Listings read the objects of the segments that it has not reached.
//! - A listing reads and sorts a whole segment at once. A segment has a thousand keys for each million in the bucket.

use std::collections::VecDeque;
use std::ops::Range;
use std::sync::atomic::Ordering::SeqCst;
use std::sync::atomic::{AtomicU16, AtomicU64};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use byteview::ByteView;
use dynamo_core::record::Summary;
use dynamo_core::record::row::Row;
use dynamo_types::id::BucketId;
use dynamo_types::token::Token;

use crate::store::engine::RowWrite;
use crate::store::format::layout::{self, SEGMENTS, Space};

/// The cache has a segment for each listing in progress. The newest stays even if it is larger.
const CACHED_SEGMENTS_MAX: usize = 64;
const CACHED_BYTES_MAX: usize = 16 << 20;

/// The next step of building the index.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Build {
    /// Deletes the entries after this one, since their objects may be gone.
    Clear(Option<ByteView>),
    /// Writes the entries of the objects from this token on.
    Fill(Token),
    Done,
}

/// The committed keys of one bucket and prefix in a segment.
pub(crate) struct Segment {
    pub(crate) bucket: BucketId,
    pub(crate) prefix: Vec<u8>,
    pub(crate) number: u16,
    /// [`KeyIndex::commits`] before it was read.
    pub(crate) read_at: u64,
    /// In ring order.
    pub(crate) keys: Vec<(Row, Option<Summary>)>,
}

/// What a batch changes in the index.
#[derive(Default)]
pub(crate) struct IndexChanges {
    segments: Vec<u16>,
    built: Option<u16>,
}

pub(crate) struct KeyIndex {
    /// The segments before this one are complete and committed.
    built: AtomicU16,
    build: Mutex<Build>,
    /// Counts the commits that changed entries, and holds the last such count of each segment.
    commits: AtomicU64,
    changed_at: Box<[AtomicU64]>,
    /// Oldest first, with their sizes.
    cache: Mutex<VecDeque<(Arc<Segment>, usize)>>,
}

/// The row that makes the store rebuild the index.
pub(crate) fn invalidation() -> RowWrite {
    ((Space::Index, layout::KEYS_BUILT.into()), None)
}

/// The row that records how many segments are complete.
pub(crate) fn progress(built: u16) -> RowWrite {
    ((Space::Index, layout::KEYS_BUILT.into()), Some(built.to_be_bytes().into()))
}

pub(crate) fn decode_progress(value: &[u8]) -> Option<u16> {
    value.try_into().ok().map(u16::from_be_bytes).filter(|&built| built <= SEGMENTS)
}

impl IndexChanges {
    pub(crate) fn of(rows: &[RowWrite]) -> Self {
        let mut changes = Self::default();
        for ((_, key), value) in rows.iter().filter(|((space, _), _)| *space == Space::Index) {
            if **key == *layout::KEYS_BUILT {
                changes.built = value.as_deref().and_then(decode_progress);
            }
            changes.segments.extend(layout::split_key_entry(key).map(|(segment, _)| segment));
        }
        changes
    }
}

impl KeyIndex {
    /// `built` is the stored progress, if there is any.
    pub(crate) fn new(built: Option<u16>) -> Self {
        let build = match built {
            None => Build::Clear(None),
            Some(SEGMENTS) => Build::Done,
            Some(built) => Build::Fill(layout::segment_start(built)),
        };
        Self {
            built: built.unwrap_or(0).into(),
            build: Mutex::new(build),
            commits: AtomicU64::new(0),
            changed_at: (0..SEGMENTS).map(|_| AtomicU64::new(0)).collect(),
            cache: Mutex::default(),
        }
    }

    /// Whether the index is complete up to this token.
    pub(crate) fn covers(&self, token: Token) -> bool {
        layout::segment_of(token) < self.built.load(SeqCst)
    }

    pub(crate) fn build(&self) -> MutexGuard<'_, Build> {
        self.build.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Starts a new build. Shards must be paused.
    pub(crate) fn reset(&self) {
        self.built.store(0, SeqCst);
        *self.build() = Build::Clear(None);
        self.cache().clear();
    }

    pub(crate) fn commits(&self) -> u64 {
        self.commits.load(SeqCst)
    }

    /// Called after a commit, and before its rows leave the overlays.
    pub(crate) fn committed(&self, changes: &IndexChanges) {
        if !changes.segments.is_empty() {
            let commit = self.commits.fetch_add(1, SeqCst) + 1;
            let changed =
                changes.segments.iter().filter_map(|&number| self.changed_at.get(usize::from(number)));
            changed.for_each(|at| at.store(commit, SeqCst));
        }
        if let Some(built) = changes.built {
            self.built.store(built, SeqCst);
        }
    }

    /// A segment that has not changed since it was cached.
    pub(crate) fn cached(&self, bucket: BucketId, prefix: &[u8], number: u16) -> Option<Arc<Segment>> {
        let changed_at = self.changed_at.get(usize::from(number))?.load(SeqCst);
        let cache = self.cache();
        let (segment, _) = cache.iter().rfind(|(segment, _)| segment.is(bucket, prefix, number))?;
        (changed_at <= segment.read_at).then(|| Arc::clone(segment))
    }

    /// Caches a segment, so that the next page need not read and sort it again.
    pub(crate) fn keep(&self, segment: Arc<Segment>) {
        let key_bytes: usize = segment.keys.iter().map(|(row, _)| row.key().as_bytes().len()).sum();
        let bytes = size_of_val(segment.keys.as_slice()) + key_bytes;
        let mut cache = self.cache();
        cache.retain(|(other, _)| !other.is(segment.bucket, &segment.prefix, segment.number));
        let mut total = bytes + cache.iter().map(|(_, bytes)| bytes).sum::<usize>();
        while (total > CACHED_BYTES_MAX || cache.len() >= CACHED_SEGMENTS_MAX)
            && let Some((_, evicted)) = cache.pop_front()
        {
            total -= evicted;
        }
        cache.push_back((segment, bytes));
    }

    fn cache(&self) -> MutexGuard<'_, VecDeque<(Arc<Segment>, usize)>> {
        self.cache.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Segment {
    /// Some of its keys. They are copied only if the segment is cached.
    pub(crate) fn take(segment: Arc<Self>, range: Range<usize>) -> Vec<(Row, Option<Summary>)> {
        match Arc::try_unwrap(segment) {
            Ok(Self { mut keys, .. }) => {
                keys.truncate(range.end);
                keys.drain(..range.start);
                keys
            }
            Err(cached) => cached.keys.get(range).unwrap_or_default().to_vec(),
        }
    }

    fn is(&self, bucket: BucketId, prefix: &[u8], number: u16) -> bool {
        (self.number, self.bucket) == (number, bucket) && self.prefix == prefix
    }
}

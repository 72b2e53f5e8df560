//! Keeps fjall deleting its old journals.
//!
//! fjall deletes a journal once each keyspace has a table whose sequence number has reached that keyspace's
//! last write in it. A compaction that drops the newest rows with their tombstones takes that number back. If
//! the keyspace gets no more writes, as that of hints after a handoff, this journal and all later ones stay
//! forever.
//!
//! So such a keyspace is given a tombstone for a key that no row has, and the next flush makes a table that
//! is new enough. Unlike a permanent row, a tombstone is invisible to scans, including those of older
//! releases.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};

use byteview::ByteView;
use fjall::SeqNo;

use crate::store::format::layout::{self, Space};

/// The last write to each keyspace, in the order of [`Space::ALL`].
pub(crate) struct JournalGc([Watermark; 3]);

struct Watermark {
    /// Above the sequence number of every earlier write, and at most that of the last one.
    written: AtomicU64,
    needs_tombstone: AtomicBool,
}

impl JournalGc {
    /// Recovered journals may wait for any sequence number below `next`.
    pub(crate) fn new(next: SeqNo) -> Self {
        Self(Space::ALL.map(|_| Watermark { written: next.into(), needs_tombstone: false.into() }))
    }

    /// A batch was committed to these keyspaces. `next` was the next sequence number just before.
    pub(crate) fn committed(&self, spaces: &[Space], next: SeqNo) {
        for (_, watermark) in self.each().filter(|(space, _)| spaces.contains(space)) {
            watermark.written.store(next, Relaxed);
        }
    }

    /// Asks for a tombstone in each keyspace whose last write is in no memtable or table any more.
    pub(crate) fn check(&self, highest: impl Fn(Space) -> Option<SeqNo>) {
        for (space, watermark) in self.each() {
            let written = watermark.written.load(Relaxed);
            watermark.needs_tombstone.store(highest(space) < Some(written), Relaxed);
        }
    }

    /// The keys to delete in the writer's next batch. No other thread may commit them: the sync watermark
    /// relies on a single writer.
    pub(crate) fn take_tombstones(&self) -> impl Iterator<Item = (Space, ByteView)> {
        let due = self.each().filter(|(_, watermark)| watermark.needs_tombstone.swap(false, Relaxed));
        due.map(|(space, _)| (space, ByteView::from(layout::UNUSED)))
    }

    fn each(&self) -> impl Iterator<Item = (Space, &Watermark)> {
        Space::ALL.into_iter().zip(&self.0)
    }
}

//! Tracks how long the dead records of one partition have been dead.
//!
//! The garbage index is read in passes, page by page. A record may be purged once a pass finds it unchanged after the grace
//! period. The index also lists records that have yet to expire, so a pass may span several rounds.

use crate::record::row::Row;
use crate::store::Purgeable;
use crate::time::Instant;

/// A backlog of this many records is read again only a few times per grace period.
const LARGE_BACKLOG: usize = 64;
const PASSES_PER_GRACE_PERIOD: u64 = 4;

/// A digest of a record and its key, and when it was first seen dead.
type Sighting = (u64, Instant);

/// The dead records of a partition.
#[derive(Debug, Default)]
pub(super) struct DeadRecords {
    /// What the last complete pass found, sorted.
    previous: Vec<Sighting>,
    previous_ended: Instant,
    /// What the running pass has found.
    current: Vec<Sighting>,
    oldest: Option<Instant>,
    /// The running pass continues after this row.
    after: Option<Row>,
}

/// A page of the garbage index.
#[derive(Debug)]
pub(super) struct GarbagePage {
    /// Candidates, in ring order.
    pub(super) rows: Vec<Purgeable>,
    /// The last row that was read; `None` at the end of the partition.
    pub(super) next: Option<Row>,
    /// The pass ends early once it tracks this many records.
    pub(super) tracked_max: usize,
}

impl DeadRecords {
    pub(super) fn after(&self) -> Option<Row> {
        self.after.clone()
    }

    /// The number of records known to await purging.
    pub(super) fn count(&self) -> u64 {
        self.previous.len().max(self.current.len()) as u64
    }

    /// When the oldest of them was first seen.
    pub(super) fn oldest(&self) -> Option<Instant> {
        self.oldest
    }

    /// Whether this round should read the partition.
    pub(super) fn is_due(&self, now: Instant, grace_ms: u64) -> bool {
        self.previous.len() < LARGE_BACKLOG
            || now >= self.previous_ended.plus_ms(grace_ms / PASSES_PER_GRACE_PERIOD)
    }

    /// Records a page, and returns the rows that may be purged. Siblings and clock entries need no grace
    /// period: a retry is recognised by the rest of the record, or has expired like its original.
    pub(super) fn add_page(&mut self, page: GarbagePage, now: Instant, grace_ms: u64) -> Vec<Purgeable> {
        let GarbagePage { mut rows, next, tracked_max } = page;
        rows.retain(|purgeable| {
            let hash = ((purgeable.hash.0 ^ purgeable.row.token().0) >> 64) as u64;
            let at = self.previous.binary_search_by_key(&hash, |&(hash, _)| hash).ok();
            let seen = at.and_then(|at| self.previous.get(at)).map_or(now, |&(_, seen)| seen);
            self.current.push((hash, seen));
            self.oldest.get_or_insert(seen);
            now >= seen.plus_ms(grace_ms) || !purgeable.what.needs_grace_period()
        });
        self.after = if self.current.len() < tracked_max { next } else { None };
        if self.after.is_none() {
            self.end_pass(now);
        }
        rows
    }

    fn end_pass(&mut self, now: Instant) {
        self.previous = std::mem::take(&mut self.current);
        self.previous.sort_unstable();
        self.previous.shrink_to_fit();
        self.previous_ended = now;
        self.oldest = self.previous.iter().map(|&(_, seen)| seen).min();
    }
}

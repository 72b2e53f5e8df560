//! Dead: what of one partition could go, since when it has been seen so, and where to look on.
//!
//! The index of what could go also names what will only expire, be it years from now. A look passes over so many entries and no
//! more, and the next one begins where it ended: what is dead is found, however much lives beside it, and goes, however much
//! beside it does not, since an owner's clock is behind, say. Of so many rows it is remembered since when they are dead, and no
//! more: then the looks begin again, and what was seen first has ripened meanwhile.
//!
//! Deliberately absent: who has to agree. That is `lead`'s.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use crate::record::RecordHash;
use crate::row::Row;
use crate::store::{Reapable, Reaped};
use crate::time::Instant;
use shared::order::InsertAll;

/// What is known of a partition.
#[derive(Debug, Default)]
pub(super) struct Dead {
    /// Since when a record has been seen dead, as it is.
    since: BTreeMap<Row, (RecordHash, Instant)>,
    /// The earliest of these.
    oldest: Option<Instant>,
    /// The next look begins after this row.
    after: Option<Row>,
}

/// What a look has found.
#[derive(Debug)]
pub(super) struct Looked {
    /// What could go, in the order of the ring.
    pub(super) rows: Vec<Reapable>,
    /// The last row looked at; `None`: there is nothing behind it.
    pub(super) next: Option<Row>,
    /// How many rows of a partition a round looks at.
    pub(super) limit: usize,
}

/// So many rounds' rows are remembered: with a round each half minute, they are looked at again after some minutes.
const LOOKS_REMEMBERED: usize = 16;

impl Dead {
    /// After which row to look.
    pub(super) fn after(&self) -> Option<Row> {
        self.after.clone()
    }

    /// How much waits, as far as it was seen.
    pub(super) fn count(&self) -> u64 {
        self.since.len() as u64
    }

    /// Since when what has waited longest has been seen dead.
    pub(super) fn oldest(&self) -> Option<Instant> {
        self.oldest
    }

    /// Takes in a look; gives what has been dead for so long, and parts of records, which need not wait: a retry is known by what is
    /// left, or has expired with what it repeats.
    pub(super) fn looked(&mut self, looked: Looked, now: Instant, for_ms: u64) -> Vec<Reapable> {
        let Looked { rows, next, limit } = looked;
        let is_looked_at = |row: &Row| {
            let is_behind = self.after.as_ref().is_none_or(|after| row > after);
            is_behind && next.as_ref().is_none_or(|next| row <= next)
        };
        let mut before: BTreeMap<Row, (RecordHash, Instant)> =
            self.since.extract_if(.., |row, _| is_looked_at(row)).insert_all();
        let mut ripe = Vec::new();
        for reapable in rows {
            let seen = match before.entry(reapable.row.clone()) {
                Entry::Occupied(seen) if seen.get().0 == reapable.hash => seen.remove().1,
                _ => now,
            };
            self.since.insert(reapable.row.clone(), (reapable.hash, seen));
            if now >= seen.plus_ms(for_ms) || reapable.what != Reaped::Record {
                ripe.push(reapable);
            }
        }
        self.oldest = self.since.values().map(|&(_, seen)| seen).min();
        let has_room = self.since.len() < limit.saturating_mul(LOOKS_REMEMBERED);
        self.after = next.filter(|_| has_room);
        ripe
    }
}

//! Derives a record's conflict index entry. It depends only on the record, so all replicas agree.

use dynamo_types::wire::conflict::{Cause, ConflictNote};

use super::{Content, Record};

impl Record {
    /// The record's conflict index entry. `None` if it has at most one sibling.
    pub fn conflict(&self) -> Option<ConflictNote> {
        if !self.is_conflict() {
            return None;
        }
        let mut stamps: Vec<u64> = self.siblings.values().map(|sibling| sibling.stamp.wall.0).collect();
        stamps.sort_unstable();
        let count = |count: usize| u32::try_from(count).unwrap_or(u32::MAX);
        let deleted = self.siblings.values().filter(|sibling| sibling.content == Content::Tombstone);
        Some(ConflictNote {
            siblings: count(self.siblings.len()),
            tombstones: count(deleted.count()),
            bytes: self.value_bytes() as u64,
            since_ms: stamps.get(1).copied().unwrap_or_default(),
            newest_ms: stamps.last().copied().unwrap_or_default(),
            cause: Cause::of(self.siblings.values().map(|sibling| sibling.circumstances)),
        })
    }
}

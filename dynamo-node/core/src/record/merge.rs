//! Merges two replicas' records of one key.
//!
//! There are two independent joins. Ordinary siblings are ordered by the vector clock, and last-writer-wins
//! versions by their stamps alone. If the clock could drop those too, two replicas could each drop the
//! other's winner.

use std::collections::BTreeMap;

use dynamo_types::id::RequestId;
use dynamo_types::map::ConflictPolicy;

use super::{Content, Record, Sibling, Siblings};
use crate::version::{Dot, VectorClock};

/// Counts of what a write or merge discarded, for metrics.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Losses {
    /// Concurrent values that last-writer-wins dropped.
    pub lww: u64,
    /// Request ids evicted before they aged out.
    pub superseded_overflow: u64,
    /// Entries truncated from an oversized clock.
    pub truncated_entries: u64,
}

impl Record {
    /// Merges another replica's record of the same key into this one.
    ///
    /// A sibling is dropped only if:
    ///
    /// - the other side has seen its dot and no longer holds it, so a surviving write had seen it (invariant
    ///   C4);
    /// - its request was replaced under another dot;
    /// - it duplicates a sibling with a smaller dot; or
    /// - it loses under last-writer-wins.
    pub fn merge(&mut self, other: &Self) -> Losses {
        let reused = other.votes.as_ref().and_then(|votes| {
            self.merge_votes(votes);
            self.greater_of_same_dot(other)
        });
        let replaced = self.replaced_pins(other);
        self.merge_typed(other);
        self.siblings
            .retain(|&dot, sibling| sibling.is_under_lww() || survives(dot, &other.clock, &other.siblings));
        let new = other
            .siblings
            .iter()
            .filter(|&(&dot, sibling)| sibling.is_under_lww() || !self.clock.contains(dot));
        self.siblings.extend(new.map(|(&dot, sibling)| (dot, sibling.clone())));
        self.siblings.extend(reused);
        if !replaced.is_empty() {
            self.siblings.retain(|_, sibling| sibling.is_under_lww() || !replaced.contains(&sibling.request));
        }
        self.pins.merge(&other.pins);
        self.clock.merge(&other.clock);
        self.retirements = self.retirements.max(other.retirements);
        self.lww_floor = self.lww_floor.max(other.lww_floor);
        let superseded_overflow = self.superseded.merge(&other.superseded);
        let lww = self.settle();
        self.apply_truncation();
        Losses { lww, superseded_overflow, truncated_entries: 0 }
    }

    /// Removes the clock entries that a live sibling has truncated. Truncation is decided once and stored in
    /// the write: if each replica decided for itself, or merging restored entries, replicas would never
    /// converge (riak_core #613).
    ///
    /// A record with a tombstone or a typed part keeps its whole clock, which alone prevents resurrection
    /// (rule P6).
    pub(super) fn apply_truncation(&mut self) {
        if self.needs_whole_clock() {
            return;
        }
        let cut: Vec<Dot> = self.siblings.values().flat_map(|sibling| sibling.cut.iter().copied()).collect();
        for dot in cut {
            let owns = self.siblings.keys().any(|live| live.actor == dot.actor);
            if !owns && self.clock.get(dot.actor) <= dot.counter {
                self.clock.forget(dot.actor);
            }
        }
    }

    pub(super) fn needs_whole_clock(&self) -> bool {
        self.typed.is_some() || self.siblings.values().any(|sibling| sibling.content == Content::Tombstone)
    }

    /// Restores the record's invariants. Returns how many values last-writer-wins dropped.
    pub(super) fn settle(&mut self) -> u64 {
        let superseded = &self.superseded;
        self.siblings.retain(|_, sibling| sibling.is_under_lww() || !superseded.contains(sibling.request));
        self.drop_duplicates();
        let losses = self.keep_last_writer();
        self.drop_reset_entries();
        losses
    }

    /// Keeps only the last-writer-wins version with the greatest (stamp, dot), and only if it is above
    /// `lww_floor` (rule P5).
    fn keep_last_writer(&mut self) -> u64 {
        let candidates = self.siblings.iter().filter(|(_, sibling)| sibling.is_under_lww());
        let winner = candidates.map(|(&dot, sibling)| (sibling.stamp, dot)).max();
        let winner = if winner > self.lww_floor { winner.map(|(_, dot)| dot) } else { None };
        let before = self.siblings.len();
        self.siblings.retain(|&dot, sibling| !sibling.is_under_lww() || Some(dot) == winner);
        (before - self.siblings.len()) as u64
    }

    /// Among duplicates of one request, keeps the one with the smallest dot (rule P3).
    fn drop_duplicates(&mut self) {
        if self.siblings.len() < 2 {
            return;
        }
        let mut first: BTreeMap<RequestId, Dot> = BTreeMap::new();
        self.siblings.retain(|&dot, sibling| {
            sibling.is_under_lww() || *first.entry(sibling.request).or_insert(dot) == dot
        });
    }
}

impl Sibling {
    pub(super) fn is_under_lww(&self) -> bool {
        self.policy == ConflictPolicy::Lww
    }
}

/// Whether a local dot survives a merge with this clock and these siblings.
fn survives(dot: Dot, clock: &VectorClock, siblings: &Siblings) -> bool {
    siblings.contains_key(&dot) || !clock.contains(dot)
}

//! Finds the parts of a record that can be collected (rules P9, P6). `purge` decides when that is safe.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::{Content, Record, Sibling};
use crate::time::Timestamp;
use crate::version::{Actor, Dot};

/// Clock entries without a live sibling are collected only above this count, at which they take a few hundred
/// bytes.
pub const SPARE_ENTRIES_MAX: usize = 8;

/// A last-writer-wins write that is older than this by its coordinator's clock gets a new stamp (rule P5).
pub const STAMP_AGE_MAX_MS: u64 = 5_000;

/// The collectable part of a record.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Garbage {
    /// The whole record, once it has no visible value.
    Dead {
        /// When its last value expires. Zero if it has only tombstones.
        from: Timestamp,
    },
    /// Pins, or obsolete vector clock entries.
    Clock,
    /// Siblings that expire before the others, or a typed key with a deadline.
    Expired {
        /// The earliest expiry.
        from: Timestamp,
    },
}

impl Record {
    /// The record's garbage index entry. It depends only on the record.
    pub fn garbage(&self) -> Option<Garbage> {
        let first = match self.active_typed() {
            Some(_) => self.hidden_until().map(|(stamp, _)| stamp.wall).or_else(|| self.expires()),
            None => self.expiring_siblings().map(|(_, from)| from).min(),
        };
        let is_long =
            self.clock.len() > SPARE_ENTRIES_MAX && self.spare_entries().count() > SPARE_ENTRIES_MAX;
        let has_leftovers = is_long || !self.pins.is_empty();
        match self.dead_from() {
            // A value with a TTL may be renewed forever.
            from if has_leftovers && from != Some(Timestamp(0)) => Some(Garbage::Clock),
            Some(from) if first.is_none_or(|first| first >= from) => Some(Garbage::Dead { from }),
            _ => first.map(|from| Garbage::Expired { from }),
        }
    }

    /// The time from which the record has no visible value. `None` if a value never expires. A record without
    /// siblings is always dead.
    ///
    /// A typed key is dead only once its expiry is stored. Owners purge one after the other, and if the key
    /// were recreated meanwhile, its new TTL would revive the entries of the last copy.
    pub fn dead_from(&self) -> Option<Timestamp> {
        if self.active_typed().is_some() && (self.has_value() || self.expires().is_some()) {
            return None;
        }
        let hidden_from = |sibling: &Sibling| match sibling.content {
            Content::Tombstone => Some(Timestamp(0)),
            Content::Value(_) => sibling.expires,
        };
        self.siblings.values().map(hidden_from).try_fold(Timestamp(0), |last, from| Some(last.max(from?)))
    }

    /// Whether the whole record may be purged at this time.
    ///
    /// Owners purge one after the other. A stamp from a fast clock has to stay until every new write exceeds it, or the last copy would
    /// defeat a write that the other owners have acknowledged.
    pub fn is_purgeable(&self, wall: Timestamp) -> bool {
        self.dead_from().is_some_and(|from| from <= wall)
            && self.lww_stamp().is_none_or(|stamp| stamp.wall.0.saturating_add(STAMP_AGE_MAX_MS) < wall.0)
    }

    /// Whether tombstone collection may store the expiry of a typed key at this time. Every new write must exceed its stamp.
    pub fn is_expiry_due(&self, wall: Timestamp) -> bool {
        self.active_typed().is_some()
            && self.expiry_stamp().is_some_and(|stamp| stamp.wall.0.saturating_add(STAMP_AGE_MAX_MS) < wall.0)
    }

    /// The record after its next deadline.
    #[must_use]
    pub fn after_expiry(&self) -> Self {
        let mut record = self.clone();
        if let Some(at) = self.expires() {
            record.expire(at);
        }
        record
    }

    /// The siblings that have expired by `wall`. Their dots stay in the clock, so they cannot return once
    /// removed.
    pub fn expired(&self, wall: Timestamp) -> Vec<Dot> {
        self.expiring_siblings().filter(|&(_, from)| from <= wall).map(|(dot, _)| dot).collect()
    }

    /// The siblings with a TTL, and their expiry. Last-writer-wins versions are omitted, since the clock
    /// would not keep them out.
    fn expiring_siblings(&self) -> impl Iterator<Item = (Dot, Timestamp)> + '_ {
        let causal_siblings = self.siblings.iter().filter(|(_, sibling)| !sibling.is_under_lww());
        causal_siblings.filter_map(|(&dot, sibling)| Some((dot, sibling.expires?)))
    }

    /// The record without these siblings. Their dots stay in the clock.
    #[must_use]
    pub fn without_siblings(&self, dots: &[Dot]) -> Self {
        let mut record = self.clone();
        record.siblings.retain(|dot, _| !dots.contains(dot));
        record
    }

    /// The actors in the clock that own no sibling or typed entry. The consensus actor is excluded, since its
    /// entry is its counter.
    pub fn spare_entries(&self) -> impl Iterator<Item = Actor> + '_ {
        let owners = self.owning_actors();
        let actors = self.clock.iter().map(|dot| dot.actor);
        actors.filter(move |actor| !owners.contains(actor) && *actor != Actor::CONSENSUS)
    }

    fn owning_actors(&self) -> BTreeSet<Actor> {
        let mut owners = BTreeSet::new();
        let of_sites = self.typed.iter().flat_map(|typed| typed.cross_site.dots());
        owners.extend(self.dots().chain(of_sites).map(|dot| dot.actor));
        owners
    }

    /// The record without these entries of its clock; those that own a sibling or a typed entry stay.
    #[must_use]
    pub fn without_entries(&self, actors: &[Actor]) -> Self {
        let mut record = self.clone();
        let owners = self.owning_actors();
        for &actor in actors {
            if !owners.contains(&actor) {
                record.clock.forget(actor);
            }
        }
        if record.clock != self.clock && self.has_lineage() {
            record.retirements += 1;
        }
        record
    }
}

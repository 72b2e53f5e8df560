//! Finds the parts of a record that can be collected (rules P9, P6). `reap` decides when that is safe.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::{Content, Record, Sibling};
use crate::time::Timestamp;
use crate::version::{Actor, Dot};

/// How many clock entries that own no live sibling a record may have before they are worth a reaping: a clock of so many
/// entries is some hundred bytes.
pub const SPARE_ENTRIES_MAX: usize = 8;

/// A last-writer-wins write that is older than this by its coordinator's clock gets a new stamp (rule P5).
pub const STAMP_AGE_MAX_MS: u64 = 5_000;

/// What could go.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Garbage {
    /// The whole record: from this time on nobody reads a value in it.
    Dead {
        /// When its last value hides; zero: it has none.
        from: Timestamp,
    },
    /// Entries of its clock.
    Clock,
    /// Siblings that hide before others do, or a typed key with a deadline: from this time on the first of them.
    Expired {
        /// When it hides.
        from: Timestamp,
    },
}

impl Record {
    /// What could go; a function of the record alone.
    pub fn garbage(&self) -> Option<Garbage> {
        let first = match self.active_typed() {
            Some(_) => self.expires(),
            None => self.passing().map(|(_, from)| from).min(),
        };
        let is_long = self.clock.len() > SPARE_ENTRIES_MAX;
        match self.dead_from() {
            Some(from) if first.is_none_or(|first| first >= from) => Some(Garbage::Dead { from }),
            _ if is_long && self.spare_entries().count() > SPARE_ENTRIES_MAX => Some(Garbage::Clock),
            _ => first.map(|from| Garbage::Expired { from }),
        }
    }

    /// From when on nobody reads a value in it; `None`: one of them stays. Without any sibling there is a clock, and nothing that it
    /// could be read for.
    ///
    /// A typed key is dead only once its expiry is stored. Owners purge one after the other, and if the key were recreated
    /// meanwhile, its new TTL would revive the entries of the last copy.
    pub fn dead_from(&self) -> Option<Timestamp> {
        if self.active_typed().is_some() && (self.has_value() || self.expires().is_some()) {
            return None;
        }
        let hides = |sibling: &Sibling| match sibling.content {
            Content::Tombstone => Some(Timestamp(0)),
            Content::Value(_) => sibling.expires,
        };
        self.siblings.values().map(hides).try_fold(Timestamp(0), |last, from| Some(last.max(from?)))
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

    /// Siblings that have expired by then. A clock that has seen them keeps them from coming back.
    pub fn expired(&self, wall: Timestamp) -> Vec<Dot> {
        self.passing().filter(|&(_, from)| from <= wall).map(|(dot, _)| dot).collect()
    }

    /// Siblings that hide some day, and when. Those under last-writer-wins are left out: no clock keeps them from coming back.
    fn passing(&self) -> impl Iterator<Item = (Dot, Timestamp)> + '_ {
        let side_by_side = self.siblings.iter().filter(|(_, sibling)| !sibling.is_under_lww());
        side_by_side.filter_map(|(&dot, sibling)| Some((dot, sibling.expires?)))
    }

    /// The record without these siblings. It has seen them all the same.
    #[must_use]
    pub fn without_siblings(&self, dots: &[Dot]) -> Self {
        let mut record = self.clone();
        record.siblings.retain(|dot, _| !dots.contains(dot));
        record
    }

    /// The actors of the clock that own no sibling or typed entry. Consensus needs its entry to count on.
    pub fn spare_entries(&self) -> impl Iterator<Item = Actor> + '_ {
        let owners = self.owning_actors();
        let actors = self.clock.iter().map(|dot| dot.actor);
        actors.filter(move |actor| !owners.contains(actor) && *actor != Actor::CONSENSUS)
    }

    fn owning_actors(&self) -> BTreeSet<Actor> {
        let mut owners = BTreeSet::new();
        owners.extend(self.dots().map(|dot| dot.actor));
        owners
    }

    /// The record without these entries of its clock; those that own a sibling or a typed entry stay.
    #[must_use]
    pub fn without_entries(&self, actors: &[Actor]) -> Self {
        let (mut record, owners) = (self.clone(), self.owning_actors());
        for &actor in actors {
            if !owners.contains(&actor) {
                record.clock.forget(actor);
            }
        }
        record
    }
}

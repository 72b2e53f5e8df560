//! A typed key expires as if it were deleted at its deadline.
//!
//! Every node derives the same reset stamp from the deadline, so none erases what another added after it. Readers
//! apply it to a copy, and the next update or tombstone collection stores it.
//!
//! - Readers apply that reset to a copy, and the next update stores it. Entries that are added while the key lives are
//!   stamped no later.
//! - An update that has not read R owners does not store the reset of a set or map, whose TTL they may have extended. It
//!   adds its entries after the deadline, or fails if it needs the TTL register or another type.
//! - Tombstone collection first stores the reset, once it is 5 s old, and purges in a later round. Otherwise A could purge
//!   an expired set and recreate it with a new TTL while C still holds the old entries. Merging would revive them under
//!   that TTL.
//! - For the same reason, a TTL change overrides the expiry only of a base that it has seen.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::sync::Arc;

use dynamo_types::key::Value;

use super::super::{Content, Record};
use crate::time::Timestamp;
use crate::version::{Dot, Stamp};

/// When a key expires, and the reset that this amounts to.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Deadline {
    at: Timestamp,
    reset: (Stamp, Dot),
}

impl Deadline {
    /// A write from a fast clock may be stamped after its own deadline.
    fn new(at: Timestamp, written: Stamp, dot: Dot) -> Self {
        Self { at, reset: (Stamp::at(at).max(written), dot) }
    }
}

impl Record {
    /// When the key next expires. Entries that were added after that, without seeing it, outlive it. It is zero
    /// while entries are hidden.
    pub fn expires(&self) -> Option<Timestamp> {
        self.deadline().map(|deadline| deadline.at)
    }

    /// Like [`Self::expires`], for the entries that are not hidden.
    pub fn visible_until(&self) -> Option<Timestamp> {
        self.at(Timestamp(0)).expires()
    }

    /// The deadline that leaves a typed key without a value; zero if it has none now.
    pub(crate) fn last_deadline(&self) -> Option<Timestamp> {
        let mut record = Cow::Borrowed(self);
        let mut last = Timestamp(0);
        while record.has_value() {
            let Deadline { at, reset } = record.deadline()?;
            last = last.max(at);
            // The usual case needs no copy.
            if record.entries().iter().all(|entry| entry.stamp < reset.0) {
                break;
            }
            record.to_mut().reset_to(reset);
        }
        Some(last)
    }

    /// The stamp that the key is reset to when it next expires.
    pub(crate) fn expiry_stamp(&self) -> Option<Stamp> {
        self.deadline().map(|deadline| deadline.reset.0)
    }

    /// The record as a reader finds it at this time. A plain record keeps its expired siblings.
    pub fn at(&self, wall: Timestamp) -> Cow<'_, Self> {
        let mut record = Cow::Borrowed(self);
        if self.active_typed().is_some() && self.expires().is_some_and(|at| at <= wall) {
            record.to_mut().expire(wall);
        }
        record
    }

    /// Stores the resets of all deadlines up to this time. Returns whether there were any.
    pub fn expire(&mut self, wall: Timestamp) -> bool {
        let mut has_expired = false;
        while let Some(deadline) = self.deadline().filter(|deadline| deadline.at <= wall) {
            self.reset_to(deadline.reset);
            has_expired = true;
        }
        has_expired
    }

    /// Brings back what expiring `before` has dropped, except the entries with these names, which were changed since. Readers
    /// still hide it, unless a merge extends the TTL.
    pub(super) fn undo_expiry(&mut self, before: &Self, names: &BTreeSet<Value>) {
        let reset = self.reset_stamp();
        let expired = before.entries().iter().filter(|entry| {
            Some(entry.stamp) <= reset && entry.item.name().is_none_or(|name| !names.contains(name))
        });
        let typed = Arc::make_mut(self.typed.get_or_insert_default());
        typed.entries.extend(expired.cloned());
        typed.entries.sort_by(|one, other| one.id().cmp(&other.id()));
        if let Some(before) = &before.typed {
            typed.ttl = typed.ttl.max(before.ttl);
            typed.add_offsets(before.cross_site.offsets.iter().copied());
        }
        *self = Self { clock: self.clock.clone(), typed: self.typed.take(), ..before.clone() };
    }

    /// Drops the base, and the entries up to this stamp.
    pub(crate) fn reset_to(&mut self, reset: (Stamp, Dot)) {
        self.remove_siblings(|_| true);
        self.lww_floor = self.lww_floor.max(Some(reset));
        self.drop_reset_entries();
    }

    fn deadline(&self) -> Option<Deadline> {
        if let Some(reset) = self.hidden_until() {
            return Some(Deadline { at: Timestamp(0), reset });
        }
        let ttl = self.typed.as_ref().and_then(|typed| typed.ttl);
        let of_ttl = ttl.and_then(|ttl| Some(Deadline::new(ttl.expires?, ttl.stamp, ttl.dot)));
        of_ttl.into_iter().chain(self.base_deadline()).min()
    }

    /// Whether a TTL change has replaced the expiry of the base.
    pub(super) fn is_base_overridden(&self) -> bool {
        let overrides = self.typed.as_ref().and_then(|typed| typed.ttl?.overrides);
        self.siblings.values().all(|sibling| Some(sibling.stamp) <= overrides)
    }

    /// It resets to a stamp above the base, which leaves space for the entries that expire with it.
    fn base_deadline(&self) -> Option<Deadline> {
        let values = || self.siblings.iter().filter(|(_, sibling)| sibling.content != Content::Tombstone);
        let (&dot, _) = values().next_back()?;
        if self.is_base_overridden() {
            return None;
        }
        let at = values().try_fold(Timestamp(0), |last, (_, sibling)| Some(last.max(sibling.expires?)))?;
        Some(Deadline::new(at, self.reset_stamp()?.next_update(), dot))
    }
}

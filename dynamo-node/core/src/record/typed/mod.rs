//! The typed part of a record: a counter, a set or a map (rule P18).
//!
//! The record's siblings are the *base*. The *reset stamp* is the highest stamp of the base and of what it replaced.
//! Merging has two rules, and reads neither the time nor any setting:
//!
//! 1. An entry survives unless the other side has seen its dot and no longer holds it.
//! 2. Whatever is stamped at or below the reset stamp is dropped, so a plain put resets any type.
//!
//! | module | purpose |
//! |---|---|
//! | `batch` | evaluates convergent updates |
//! | `apply` | writes the effect of an update |
//! | `expiry` | turns a deadline into a reset |
//! | `lifetime` | hides expired entries that another site may have renewed |
//! | `take` | collects a counter that another site is incrementing |
//! | `value` | what a reader finds |
//!
//! Totals are not folded automatically, because an actor may have later increments that only a hint holds. A hot key's
//! obsolete clock entries stay until it is unchanged for one round of P9. A key that a fast clock wrote is hidden at its
//! deadline, but stays on disk until that clock's stamp has passed, like a tombstone.

mod apply;
mod batch;
mod expiry;
mod lifetime;
mod take;
mod value;

use std::cmp::Ordering;
use std::sync::Arc;

use dynamo_types::key::Value;
use dynamo_types::wire::protocol::DemandSince;
use dynamo_types::wire::types::DataType;
use serde::{Deserialize, Serialize};

use super::Record;
use crate::time::Timestamp;
use crate::version::{Dot, Stamp, VectorClock};

pub(crate) use apply::Author;
pub use batch::{Applied, Read, SiteContext, UpdateBatch};

/// The approximate size of an entry, excluding its name and value.
const ENTRY_BYTES: usize = 24;

/// The typed part of a record. It is kept when empty to prevent clock truncation, since only the clock keeps
/// removed entries out.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Typed {
    /// In ascending order of type, name and dot, which together are unique.
    pub entries: Vec<Entry>,
    /// The latest TTL change.
    pub ttl: Option<Ttl>,
    /// The time of the latest update. It only serves to display and to tell versions apart.
    pub changed: Stamp,
    #[serde(with = "DemandSince::<6>")]
    pub(super) cross_site: CrossSite,
}

/// What only clusters with several sites write (rule P21).
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct CrossSite {
    lifetimes: Vec<lifetime::Lifetime>,
    offsets: Vec<take::Offset>,
}

impl CrossSite {
    pub(super) fn is_empty(&self) -> bool {
        self.lifetimes.is_empty() && self.offsets.is_empty()
    }

    /// The dots that merging looks up in the clock.
    pub(super) fn dots(&self) -> impl Iterator<Item = Dot> {
        self.lifetimes.iter().map(|lifetime| lifetime.dot)
    }
}

/// One contribution to a typed key.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Entry {
    pub item: Item,
    /// The update that wrote it.
    pub dot: Dot,
    /// Orders it against resets, and against concurrent values of its field. A total keeps its first stamp.
    pub stamp: Stamp,
}

/// The content of an [`Entry`]. Between concurrently created types, the first of these wins.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Item {
    /// The sum of one actor's increments.
    Total(i128),
    /// A map field and its value.
    Field(Value, Value),
    /// A set member.
    Member(Value),
}

/// A last-writer-wins register for the deadline of a typed key.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Ttl {
    /// Above everything that its update saw.
    pub stamp: Stamp,
    /// The update that wrote it.
    pub dot: Dot,
    /// `None`: the key does not expire.
    pub expires: Option<Timestamp>,
    /// It overrides the expiry only of a base up to this stamp. Any other may have expired and been partly purged.
    pub overrides: Option<Stamp>,
}

impl Item {
    fn data_type(&self) -> DataType {
        match self {
            Self::Total(_) => DataType::Counter,
            Self::Field(..) => DataType::Map,
            Self::Member(_) => DataType::Set,
        }
    }

    fn name(&self) -> Option<&Value> {
        match self {
            Self::Total(_) => None,
            Self::Field(name, _) | Self::Member(name) => Some(name),
        }
    }
}

impl Entry {
    fn id(&self) -> (DataType, Option<&Value>, Dot) {
        (self.item.data_type(), self.item.name(), self.dot)
    }

    fn bytes(&self) -> usize {
        ENTRY_BYTES
            + match &self.item {
                Item::Total(_) => 0,
                Item::Field(field, value) => field.len() + value.len(),
                Item::Member(member) => member.len(),
            }
    }
}

impl Typed {
    /// Whether it has no effect on the base.
    pub fn is_empty(&self) -> bool {
        self.entries.is_empty() && self.ttl.is_none() && self.cross_site.is_empty()
    }

    /// The highest stamp, which a put must exceed to reset everything.
    pub(crate) fn latest(&self) -> Option<(Stamp, Dot)> {
        self.stamps().max()
    }

    fn stamps(&self) -> impl Iterator<Item = (Stamp, Dot)> {
        let entries = self.entries.iter().map(|entry| (entry.stamp, entry.dot));
        let lifetimes = self.cross_site.lifetimes.iter().map(|lifetime| (lifetime.stamp, lifetime.dot));
        let offsets = self.cross_site.offsets.iter().map(|offset| (offset.stamp, offset.dot));
        entries.chain(self.ttl.map(|ttl| (ttl.stamp, ttl.dot))).chain(lifetimes).chain(offsets)
    }

    /// The approximate size of the entries.
    pub(super) fn bytes(&self) -> usize {
        self.entries.iter().map(Entry::bytes).sum()
    }

    pub(super) fn broken_invariant(&self, clock: &VectorClock) -> Option<&'static str> {
        if !self.entries.is_sorted_by(|one, next| one.id() < next.id()) {
            return Some("typed entries are out of order");
        }
        let is_covered = self.entries.iter().all(|entry| clock.contains(entry.dot));
        (!is_covered).then_some("a typed entry's dot is not in the clock")
    }
}

impl Record {
    /// The typed part, unless there is none or it is empty.
    pub fn active_typed(&self) -> Option<&Typed> {
        self.typed.as_deref().filter(|typed| !typed.is_empty())
    }

    /// The members or fields of a set or map, and their size as the limits count it.
    pub fn collection_size(&self) -> Option<(u64, u64)> {
        let mut entries = 0;
        let mut bytes = 0;
        let hidden = self.hidden_until().map(|(stamp, _)| stamp);
        // Concurrent writes of one name are adjacent.
        for same in self.entries().chunk_by(|one, next| one.item.name() == next.item.name()) {
            bytes += match &same.last()?.item {
                _ if same.iter().all(|entry| Some(entry.stamp) <= hidden) => continue,
                Item::Total(_) => continue,
                Item::Field(field, value) => field.len() + value.len(),
                Item::Member(member) => member.len(),
            };
            entries += 1;
        }
        (entries > 0).then_some((entries, bytes as u64))
    }

    /// The entries of the typed part.
    pub fn entries(&self) -> &[Entry] {
        self.typed.as_ref().map_or(&[], |typed| &typed.entries)
    }

    fn reset_stamp(&self) -> Option<Stamp> {
        let base = self.siblings.values().map(|sibling| sibling.stamp).max();
        base.max(self.lww_floor.map(|(stamp, _)| stamp))
    }

    /// Applies the first merge rule. Must run before the clocks are merged.
    pub(super) fn merge_typed(&mut self, other: &Self) {
        if self.typed == other.typed {
            return;
        }
        let parts = || self.typed.iter().chain(&other.typed);
        let entries = merged_entries(self, other);
        let ttl = parts().filter_map(|typed| typed.ttl).max();
        let changed = parts().map(|typed| typed.changed).max().unwrap_or_default();
        let cross_site = CrossSite { lifetimes: lifetime::merged(self, other), offsets: Vec::new() };
        let mut merged = Typed { entries, ttl, changed, cross_site };
        merged.add_offsets(parts().flat_map(|typed| &typed.cross_site.offsets).copied());
        self.typed = Some(Arc::new(merged));
    }

    /// Applies the second merge rule.
    pub(super) fn drop_reset_entries(&mut self) {
        let Some(typed) = &self.typed else { return };
        let reset = self.reset_stamp();
        let is_reset = |stamp: Stamp| Some(stamp) <= reset;
        let has_reset = typed.stamps().any(|(stamp, _)| is_reset(stamp));
        if has_reset && let Some(typed) = self.typed.as_mut().map(Arc::make_mut) {
            typed.entries.retain(|entry| !is_reset(entry.stamp));
            typed.ttl.take_if(|ttl| is_reset(ttl.stamp));
            typed.cross_site.lifetimes.retain(|lifetime| !is_reset(lifetime.stamp));
            typed.cross_site.offsets.retain(|offset| !is_reset(offset.stamp));
        }
    }
}

fn merged_entries(left: &Record, right: &Record) -> Vec<Entry> {
    let mut merged = Vec::with_capacity(left.entries().len().max(right.entries().len()));
    let mut lefts = left.entries().iter().peekable();
    let mut rights = right.entries().iter().peekable();
    loop {
        let order = match (lefts.peek(), rights.peek()) {
            (Some(ours), Some(theirs)) => ours.id().cmp(&theirs.id()),
            (Some(_), None) => Ordering::Less,
            (None, Some(_)) => Ordering::Greater,
            (None, None) => return merged,
        };
        let survivor = match order {
            Ordering::Less => lefts.next().filter(|entry| !right.clock.contains(entry.dot)),
            Ordering::Greater => rights.next().filter(|entry| !left.clock.contains(entry.dot)),
            // They differ only if consensus has reused a dot after an accepted data loss.
            Ordering::Equal => lefts.next().max(rights.next()),
        };
        merged.extend(survivor.cloned());
    }
}

#[cfg(test)]
mod laws;
#[cfg(test)]
mod site_tests;
#[cfg(test)]
mod tests;

//! With several sites, an expiry hides entries instead of dropping them, since another site may have renewed the key
//! (rule P21).
//!
//! Tombstone collection and consensus read every site, so they store the reset. Collection skips busy keys, whose hidden
//! entries would then accumulate. So when such a key expires again, it drops the entries of its earlier lifetimes, if they
//! are large and no site is known to be behind. During a cut it keeps the oldest ones, up to a limit, because the other
//! site can have renewed only those.

use std::collections::BTreeSet;
use std::sync::Arc;

use dynamo_types::key::Value;
use serde::{Deserialize, Serialize};

use super::super::{Content, Record};
use super::{Entry, Item};
use crate::time::Timestamp;
use crate::version::{Dot, Stamp};

/// Tombstone collection skips busy keys. While no site is behind, their earlier lifetimes are dropped above this size.
const EARLIER_BYTES_MAX: usize = 2 << 10;

/// What a counter keeps hidden during a cut: a few hundred totals.
const COUNTER_BYTES_MAX: usize = 8 << 10;

/// For how long the key lives, as one write saw it. It replaces those that the write had seen.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct Lifetime {
    pub(super) dot: Dot,
    pub(super) stamp: Stamp,
    /// The expiry that it follows, unless that is stored.
    after: Option<Lapse>,
    until: Option<Timestamp>,
}

/// An expiry that has passed, but is not stored as a reset.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
struct Lapse {
    reset: (Stamp, Dot),
    /// The stamp of the base that expired.
    base: Option<Stamp>,
}

/// How much a record may keep hidden.
#[derive(Debug, Clone, Copy)]
pub(super) struct Retention {
    pub(super) are_sites_in_sync: bool,
    pub(super) collection_bytes_max: u64,
}

impl Record {
    pub(super) fn lifetimes(&self) -> &[Lifetime] {
        self.typed.as_ref().map_or(&[], |typed| &typed.cross_site.lifetimes)
    }

    /// The reset that readers apply at any time: the latest expiry that no concurrent write has outlived.
    pub(crate) fn hidden_until(&self) -> Option<(Stamp, Dot)> {
        let mut lapse = self.lifetimes().iter().map(|lifetime| lifetime.after).max()??;
        loop {
            let outlives = |until: Option<Timestamp>| until.is_none_or(|until| until > lapse.reset.0.wall);
            let is_replaced = self.siblings.values().any(|base| {
                base.content != Content::Tombstone && Some(base.stamp) > lapse.base && outlives(base.expires)
            });
            if is_replaced || Some(lapse.reset.0) <= self.reset_stamp() {
                return None;
            }
            let renewals =
                self.lifetimes().iter().filter(|other| other.after < Some(lapse) && outlives(other.until));
            match renewals.map(|renewal| renewal.after).min() {
                Some(earlier) => lapse = earlier?,
                None => return Some(lapse.reset),
            }
        }
    }

    /// Records that all the entries live until the current deadline.
    pub(super) fn begin_lifetime(&mut self, dot: Dot, stamp: Stamp) {
        let lifetime = Lifetime { dot, stamp, after: None, until: self.expires() };
        Arc::make_mut(self.typed.get_or_insert_default()).cross_site.lifetimes = vec![lifetime];
    }

    /// After a write on the expired copy of `before`: brings back what has expired, but hidden.
    pub(super) fn hide_expired(
        &mut self,
        before: &Self,
        names: &BTreeSet<Value>,
        dot: Dot,
        retention: Retention,
    ) {
        let (Some(reset), Some(stamp)) = (self.lww_floor, self.lww_stamp()) else { return };
        let base = before.siblings.values().map(|sibling| sibling.stamp).max();
        let lifetime = Lifetime { dot, stamp, after: Some(Lapse { reset, base }), until: self.expires() };
        self.undo_expiry(before, names);
        let typed = Arc::make_mut(self.typed.get_or_insert_default());
        typed.cross_site.lifetimes = vec![lifetime];
        if let Some((earlier, _)) = before.hidden_until().filter(|&earlier| earlier < reset) {
            retention.limit(&mut typed.entries, earlier, reset.0);
        }
    }
}

impl Retention {
    /// Runs when a key that has hidden entries up to `earlier` expires again.
    fn limit(self, entries: &mut Vec<Entry>, earlier: Stamp, reset: Stamp) {
        let bytes: usize = entries.iter().filter(|entry| entry.stamp <= earlier).map(Entry::bytes).sum();
        let is_full = if entries.iter().all(|entry| matches!(entry.item, Item::Total(_))) {
            bytes > COUNTER_BYTES_MAX
        } else {
            bytes as u64 > self.collection_bytes_max
        };
        if self.are_sites_in_sync && bytes > EARLIER_BYTES_MAX {
            entries.retain(|entry| entry.stamp > earlier);
        } else if is_full {
            // The oldest stay, because a site that is cut off can have renewed only those.
            entries.retain(|entry| entry.stamp <= earlier || entry.stamp > reset);
        }
    }
}

/// Lifetimes merge by their dots, as entries do.
pub(super) fn merged(left: &Record, right: &Record) -> Vec<Lifetime> {
    let mut merged = Vec::new();
    for (one, other) in [(left, right), (right, left)] {
        let survives = |lifetime: &&Lifetime| {
            !other.clock.contains(lifetime.dot)
                || other.lifetimes().iter().any(|held| held.dot == lifetime.dot)
        };
        merged.extend(one.lifetimes().iter().filter(survives));
    }
    merged.sort_unstable();
    merged.dedup();
    merged
}

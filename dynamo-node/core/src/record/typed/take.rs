//! With several sites, GETSET and GETDEL subtract the totals that they return. A reset would also drop the increments
//! that are still crossing the link (rule P21).

use std::sync::Arc;

use dynamo_types::wire::update::{Contents, Operation, Precondition, SetCondition, Update};
use serde::{Deserialize, Serialize};

use super::super::{Losses, Record};
use super::{Author, Entry, Item, Typed};
use crate::record::update::{Change, number};
use crate::time::Timestamp;
use crate::version::{Dot, Stamp};

/// Adjusts the total that has this actor and stamp. Only the latest of each actor is kept.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct Offset {
    pub(super) dot: Dot,
    pub(super) stamp: Stamp,
    kind: Kind,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
enum Kind {
    /// The new value of the GETSET that created the total. It is no part of it, or concurrent ones would add up.
    Start(i64),
    /// This much was returned. The total is gone, unless its actor has increased it concurrently.
    Taken(i128),
}

impl Record {
    /// Whether an update collects a counter: it has read a number, and leaves a number or nothing.
    pub(crate) fn is_taken_by(&self, update: &Update, change: &Change, wall: Timestamp) -> bool {
        let is_swap = |operation: &Operation| {
            *operation == Operation::TAKE
                || matches!(
                    operation,
                    Operation::Set { returns_old: true, condition: SetCondition::Always, .. }
                )
        };
        // RENAME and scripts delete the version that they have read.
        let deletes_version = update.operations == [Operation::Delete]
            && matches!(update.preconditions.as_slice(), [Precondition::OneOf(_)])
            && !self.entries().is_empty();
        let is_count = |contents: &Contents| *contents == Contents::Absent || integer(contents).is_some();
        change.is_reset
            && (deletes_version || update.operations.iter().any(is_swap))
            && is_count(&change.contents)
            && is_count(&self.contents(wall))
    }

    /// Applies such an update without raising the reset stamp.
    pub(crate) fn take(&mut self, change: Change, author: Author) -> Losses {
        let start = integer(&change.contents);
        self.remove_siblings(|_| true);
        let typed = Arc::make_mut(self.typed.get_or_insert_default());
        let taken = std::mem::take(&mut typed.entries).into_iter().filter_map(|entry| match entry.item {
            Item::Total(total) => {
                Some(Offset { dot: entry.dot, stamp: entry.stamp, kind: Kind::Taken(total) })
            }
            _ => None,
        });
        typed.add_offsets(taken);
        let losses = self.apply(Change { is_reset: false, increment: start.map(|_| 0), ..change }, author);
        let typed = Arc::make_mut(self.typed.get_or_insert_default());
        let total = typed.entries.first().zip(start);
        typed.add_offsets(total.map(|(total, start)| Offset {
            dot: total.dot,
            stamp: total.stamp,
            kind: Kind::Start(start),
        }));
        losses
    }
}

impl Typed {
    pub(super) fn add_offsets(&mut self, new: impl IntoIterator<Item = Offset>) {
        let offsets = &mut self.cross_site.offsets;
        offsets.extend(new);
        offsets.sort_unstable_by(|one, other| other.cmp(one));
        offsets.dedup_by_key(|offset| offset.dot.actor);
    }

    /// Whether the new value of a GETSET takes the place of the base.
    pub(in crate::record) fn hides_base(&self) -> bool {
        let is_start = |entry| matches!(self.offset_of(entry), Some(Kind::Start(_)));
        self.entries.iter().any(is_start)
    }

    fn offset_of(&self, entry: &Entry) -> Option<Kind> {
        let applies = |offset: &&Offset| (offset.dot.actor, offset.stamp) == (entry.dot.actor, entry.stamp);
        self.cross_site.offsets.iter().find(applies).map(|offset| offset.kind)
    }

    /// The value of the counter with this base. `None` without totals.
    pub(super) fn count(&self, base: i64) -> Option<i128> {
        let mut sum = None;
        let mut start = None;
        for entry in &self.entries {
            let Item::Total(mut total) = entry.item else { break };
            match self.offset_of(entry) {
                Some(Kind::Start(value)) => start = start.max(Some((entry.stamp, value))),
                Some(Kind::Taken(taken)) => total = total.saturating_sub(taken),
                None => {}
            }
            sum = Some(total.saturating_add(sum.unwrap_or(0)));
        }
        Some(sum?.saturating_add(start.map_or(base, |(_, value)| value).into()))
    }
}

fn integer(contents: &Contents) -> Option<i64> {
    if let Contents::Value(value, _) = contents { number::integer(value.as_bytes()).ok() } else { None }
}

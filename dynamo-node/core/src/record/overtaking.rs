//! Tells from a record's timestamps whether a late write would undo a later one (rule P22).

use dynamo_types::error::Failure;
use dynamo_types::wire::rpc::LATE_MS;
use dynamo_types::wire::update::{Operation, TtlCondition, Update};
use serde::{Deserialize, Serialize};

use super::{Entry, Item, Record};
use crate::time::Timestamp;
use crate::version::{Actor, Dot, Stamp, WAIT_MAX_MS};

/// A write that has waited for [`LATE_MS`] or more.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Late {
    arrived: Timestamp,
    age_ms: u64,
    /// Whether its coordinator knows that nothing was removed from the key meanwhile. A record does not show that.
    pub(crate) has_no_removals: bool,
    /// Whether no later write of any kind has reached its coordinator.
    pub(crate) is_last: bool,
}

impl Late {
    pub(crate) fn new(now: Timestamp, age_ms: u64) -> Self {
        Self {
            arrived: Timestamp(now.0.saturating_sub(age_ms)),
            age_ms,
            has_no_removals: false,
            is_last: false,
        }
    }

    /// Whether a write of this time began so much later that it must stand.
    pub(crate) fn precedes(self, written: Timestamp) -> bool {
        written.0 > self.arrived.0.saturating_add(LATE_MS)
    }

    /// Whether a time is from a clock that was once wrong. It would otherwise refuse the key's slow updates until then.
    fn rules_out(self, written: Timestamp) -> bool {
        let is_implausible = written.0 > self.arrived.0.saturating_add(self.age_ms + WAIT_MAX_MS);
        is_implausible && self.has_no_removals && self.is_last
    }

    /// Like [`Self::precedes`], for a stamp. Consensus dates its own back (rule P17).
    fn precedes_stamp(self, stamp: Stamp, dot: Dot) -> bool {
        let lag_ms = if dot.actor == Actor::CONSENSUS { LATE_MS } else { 0 };
        self.precedes(Timestamp(stamp.wall.0.saturating_add(lag_ms)))
    }

    pub(crate) fn failure(self) -> Failure {
        Failure::Overtaken { waited_ms: u32::try_from(self.age_ms).unwrap_or(u32::MAX) }
    }

    /// Whether a later write has set one of the fields that an operation sets.
    fn would_replace(self, operation: &Operation, entry: &Entry) -> bool {
        let (Operation::SetFields(fields), Item::Field(name, _)) = (operation, &entry.item) else {
            return false;
        };
        self.precedes_stamp(entry.stamp, entry.dot) && fields.iter().any(|(field, _)| field == name)
    }
}

/// Whether an update only adds to what the key holds. It may also set a TTL, as rate limiters do.
pub(crate) fn is_additive(update: &Update) -> bool {
    use Operation::{Append, Expire, IncrementField, IncrementFieldFloat, IncrementFloat};
    let adds = |operation: &Operation| {
        operation.is_addition()
            || matches!(
                operation,
                Append(_) | IncrementFloat(_) | IncrementField(..) | IncrementFieldFloat(..)
            )
    };
    let mut writes = update.operations.iter().filter(|operation| operation.may_write());
    writes.clone().any(adds) && writes.all(|operation| adds(operation) || matches!(operation, Expire(..)))
}

fn replaces_ttl(update: &Update) -> bool {
    let replaces = |operation: &Operation| matches!(operation, Operation::Expire(_, condition) if *condition != TtlCondition::HasNoTtl);
    update.operations.iter().any(replaces)
}

impl Record {
    /// Whether the key has a write that began well after the late one.
    pub(crate) fn has_overtaken(&self, late: Late) -> bool {
        self.has_overtaken_since(None, late)
    }

    /// Like [`Self::has_overtaken`], but the writes in `earlier` do not count, whatever their timestamps.
    pub(crate) fn has_overtaken_since(&self, earlier: Option<&Self>, late: Late) -> bool {
        let is_new = |dot| earlier.is_none_or(|earlier| !earlier.clock.contains(dot));
        let written = self.clock.entries().filter(|&(dot, _)| is_new(dot)).map(|(_, at)| at);
        let is_typed_unchanged = earlier.is_some_and(|earlier| earlier.typed == self.typed);
        let typed = if is_typed_unchanged { None } else { self.typed.as_ref() };
        let written = written.chain(typed.map(|typed| typed.changed.wall));
        written.filter(|&at| !late.rules_out(at)).any(|at| late.precedes(at))
    }

    /// Whether such a write has replaced the whole value, so that the late one would have left no trace.
    /// After a clock has gone back, an earlier put seems later too, but its stamp is below `own`.
    pub(crate) fn has_later_put(&self, late: Late, own: Option<Stamp>) -> bool {
        let mut puts = self.siblings.iter().filter(|(dot, _)| dot.actor != Actor::CONSENSUS);
        puts.any(|(_, put)| late.precedes(put.stamp.wall) && Some(put.stamp) > own)
    }

    /// Whether a late update could undo such a write.
    pub(crate) fn would_be_undone(&self, update: &Update, late: Late) -> bool {
        if !update.may_write() || !self.has_overtaken(late) {
            return false;
        }
        if !is_additive(update) || (replaces_ttl(update) && self.has_later_ttl(late)) {
            return true;
        }
        let replaces = |operation| self.entries().iter().any(|entry| late.would_replace(operation, entry));
        if late.has_no_removals {
            return update.operations.iter().any(replaces);
        }
        // Only a reset removes increments.
        let is_increment =
            |operation: &Operation| !operation.may_write() || matches!(operation, Operation::Increment(_));
        !update.operations.iter().all(is_increment) || !self.has_value() || self.may_have_later_reset(late)
    }

    /// A string has its TTL in its sibling.
    fn has_later_ttl(&self, late: Late) -> bool {
        let typed = self.typed.as_ref().and_then(|typed| typed.ttl);
        typed.is_some_and(|ttl| late.precedes_stamp(ttl.stamp, ttl.dot))
            || self
                .siblings
                .iter()
                .any(|(&dot, base)| base.expires.is_some() && late.precedes_stamp(base.stamp, dot))
    }

    /// Consensus stores a number that it sets like one that it increments.
    fn may_have_later_reset(&self, late: Late) -> bool {
        let bases = self.siblings.iter().map(|(&dot, base)| (base.stamp, dot));
        let decided = self.entries().iter().filter(|entry| entry.dot.actor == Actor::CONSENSUS);
        let mut resets = bases.chain(self.lww_floor).chain(decided.map(|entry| (entry.stamp, entry.dot)));
        resets.any(|(stamp, dot)| late.precedes_stamp(stamp, dot))
    }
}

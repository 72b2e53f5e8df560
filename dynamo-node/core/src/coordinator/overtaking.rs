//! Keeps a delayed write from undoing a later one (rule P22).
//!
//! The record's timestamps show the later writes of all coordinators (`record::overtaking`). Those that this shard has
//! coordinated itself are known better: by kind, and without clocks.
//!
//! | Overtaken write | Result |
//! |---|---|
//! | A blind put, after a blind put that the same node coordinated | It succeeds without a write, as if it had run just before that put. |
//! | A put in a bucket with siblings | It becomes a sibling, even of a tombstone. |
//! | An increment | It is applied, unless the key was reset later. That of a field also fails if any field was set later. |
//! | Another addition | It is applied if one node has coordinated the key throughout, and has seen no later reset, removal or write of the same field. |
//! | An increment or addition that also replaces the TTL | It fails if the TTL was set later. |
//! | A script or transaction that has only lost to others | It reads again as usual. It counts as late only if a step failed, or its gateway was cut off, paused or avoided for being slow. |
//! | Any other | It changes nothing, gets no second round, and fails. |
//!
//! The timestamps come from different nodes' clocks. Where these differ by over 0.1 s, the excess adds to the promised half
//! second for puts and additions. Other updates go by the earliest clock, and may fail needlessly instead.
//!
//! An update ignores a timestamp that is over a minute ahead only if its coordinator has held the key throughout,
//! and has seen no later write. A put's second round ignores the writes that its first round read in time.

use std::sync::Arc;

use dynamo_types::error::Failure;
use dynamo_types::wire::client::{Put, Written};
use dynamo_types::wire::rpc::{LATE_MS, Request, Stamping, Verb};
use dynamo_types::wire::update::{Operation, Update};

use super::settings::{Overrides, Settings};
use crate::context::Context;
use crate::record::row::Row;
use crate::record::{Late, Record, STAMP_AGE_MAX_MS, is_additive};
use crate::time::{Instant, Timestamp};
use crate::view::View;

/// The table size per shard. A collision forgets the other key, for which the timestamps remain.
const SLOTS: usize = 1 << 14;

/// When a node first received a write, by this node's clock.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Arrival {
    age_ms: u32,
    /// When it had that age.
    seen: Instant,
    /// An earlier wait, which does not make it late. The commands behind it have waited as long.
    queued_ms: u32,
}

impl Arrival {
    pub(super) fn of(cx: &Context<'_>, request: &Request) -> Self {
        Self { age_ms: request.options.age_ms, seen: cx.now.monotonic, queued_ms: request.options.queued_ms }
    }

    pub(super) fn instant(self) -> Instant {
        Instant(self.seen.0.saturating_sub(u64::from(self.age_ms) * 1_000))
    }

    /// The time by which it overtakes other writes.
    fn began(self) -> Instant {
        Instant(self.instant().0.saturating_sub(u64::from(self.queued_ms) * 1_000))
    }

    /// The write must not undo one that arrived after this.
    pub(super) fn cutoff(self) -> Instant {
        self.instant().plus_ms(LATE_MS)
    }

    pub(super) fn age_ms(self, cx: &Context<'_>) -> u64 {
        u64::from(self.age_ms) + cx.now.monotonic.since_ms(self.seen)
    }

    pub(super) fn is_late(self, cx: &Context<'_>) -> bool {
        self.age_ms(cx) >= LATE_MS && !flaw!(cx.config, ignores_age)
    }

    /// `None` unless the write is late. `now` is the clock that stamps the key's writes.
    pub(super) fn late(self, cx: &Context<'_>, now: Timestamp) -> Option<Late> {
        self.is_late(cx).then(|| Late::new(now, self.age_ms(cx)))
    }

    /// The time of an update's stamp. With that of its execution, an update that had queued would seem to have overtaken
    /// those behind it. A much older one could lose to a tombstone that is being purged (rule P5).
    pub(super) fn wall(self, cx: &Context<'_>, now: Timestamp) -> Timestamp {
        let waited_ms = self.age_ms(cx) + u64::from(self.queued_ms);
        Timestamp(now.0.saturating_sub(waited_ms.min(STAMP_AGE_MAX_MS)))
    }
}

/// A key's record, as a round of a put has read it.
#[derive(Debug, Clone)]
pub(super) struct Snapshot {
    pub(super) record: Arc<Record>,
    /// When the round asked the store for it.
    pub(super) taken: Instant,
}

impl Snapshot {
    /// The record, if it cannot hold a later write. `arrival` is that of the next round, because a round's age can lack
    /// its own time in the network.
    pub(super) fn if_in_time(&self, arrival: Arrival) -> Option<Arc<Record>> {
        (self.taken <= arrival.cutoff()).then(|| Arc::clone(&self.record))
    }
}

/// The latest arrivals among the writes of one key.
#[derive(Debug, Clone, Copy, Default)]
struct Slot {
    key: u64,
    /// Of the blind puts that have succeeded.
    put: Instant,
    /// Of the puts and updates that have begun, unless they only add.
    begun: Instant,
    /// Of those that set fields. A record does not show whether a field's number was set or incremented.
    fields_set: Instant,
    /// Of all writes that have begun, also for the keys that had this slot before.
    any: Instant,
}

impl Slot {
    /// The latest arrival of a write that this update could undo.
    fn latest_rival_of(&self, update: &Update) -> Instant {
        let increments_field = update.operations.iter().any(|operation| {
            matches!(operation, Operation::IncrementField(..) | Operation::IncrementFieldFloat(..))
        });
        let latest = self.put.max(self.begun);
        if increments_field { latest.max(self.fields_set) } else { latest }
    }
}

/// The keys that one shard has written recently, in a direct-mapped table.
#[derive(Default)]
pub(super) struct RecentWrites(Vec<Slot>);

impl RecentWrites {
    pub(super) fn put_succeeded(&mut self, row: &Row, arrival: Arrival) {
        if let Some(slot) = self.claim(row) {
            slot.put = slot.put.max(arrival.instant());
        }
    }

    pub(super) fn put_began(&mut self, row: &Row, arrival: Arrival) {
        if let Some(slot) = self.claim(row) {
            slot.begun = slot.begun.max(arrival.began());
            slot.any = slot.any.max(arrival.instant());
        }
    }

    /// Notes a write that takes the turn of an update. It evicts no other key.
    pub(super) fn write_began(&mut self, row: &Row, arrival: Arrival) {
        if let Some(slot) = self.slots().get_mut(position_of(row).0) {
            slot.any = slot.any.max(arrival.instant());
        }
    }

    /// Whether it is certain that no write has arrived well after this one.
    pub(super) fn is_last(&self, row: &Row, arrival: Arrival) -> bool {
        self.0.get(position_of(row).0).is_none_or(|slot| slot.any <= arrival.cutoff())
    }

    pub(super) fn update_began(&mut self, row: &Row, update: &Update, arrival: Arrival) {
        let sets_fields = |operation: &Operation| matches!(operation, Operation::SetFields(_));
        if update.may_write() && !is_additive(update) {
            if let Some(slot) = self.claim(row) {
                slot.begun = slot.begun.max(arrival.began());
            }
        } else if update.operations.iter().any(sets_fields)
            && let Some(slot) = self.claim(row)
        {
            slot.fields_set = slot.fields_set.max(arrival.began());
        }
    }

    /// Whether a blind put has succeeded that arrived well after this one.
    pub(super) fn has_replaced(&self, row: &Row, arrival: Arrival) -> bool {
        self.slot_of(row).is_some_and(|slot| slot.put > arrival.cutoff())
    }

    /// Whether a write that does not only add has arrived well after this one. In the key's queue, it may have passed it.
    pub(super) fn has_later_write(&self, row: &Row, arrival: Arrival) -> bool {
        self.slot_of(row).is_some_and(|slot| slot.put.max(slot.begun) > arrival.cutoff())
    }

    /// The result of a write that must not run, because a later one has. A put that a later put would have replaced
    /// anyway succeeds.
    pub(super) fn result_of(
        &self,
        cx: &Context<'_>,
        view: View<'_>,
        row: &Row,
        request: &Request,
    ) -> Option<Result<Written, Failure>> {
        let arrival = Arrival::of(cx, request);
        if !arrival.is_late(cx) {
            return None;
        }
        let slot = self.slot_of(row)?;
        match &request.verb {
            Verb::Put(_) if matches!(request.options.stamping, Stamping::Backdated(_)) => None,
            Verb::Put(put) if is_blind(view, put) && slot.put > arrival.cutoff() => Some(replaced(view, row)),
            Verb::Update(update) if update.may_write() && slot.latest_rival_of(update) > arrival.cutoff() => {
                Some(Err(Failure::Overtaken { waited_ms: request.options.age_ms }))
            }
            _ => None,
        }
    }

    fn slot_of(&self, row: &Row) -> Option<&Slot> {
        let (at, key) = position_of(row);
        self.0.get(at).filter(|slot| slot.key == key)
    }

    fn slots(&mut self) -> &mut [Slot] {
        if self.0.is_empty() {
            self.0 = vec![Slot::default(); SLOTS];
        }
        &mut self.0
    }

    fn claim(&mut self, row: &Row) -> Option<&mut Slot> {
        let (at, key) = position_of(row);
        let slot = self.slots().get_mut(at)?;
        if slot.key != key {
            *slot = Slot { key, any: slot.any, ..Slot::default() };
        }
        Some(slot)
    }
}

impl std::fmt::Debug for RecentWrites {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("RecentWrites")
    }
}

/// Whether a put replaces anything, with its bucket's own quorum.
pub(super) fn is_blind(view: View<'_>, put: &Put) -> bool {
    (put.context.is_none() || (view.state().is_convergent(put.bucket) && !put.protects_unseen))
        && put.w.is_none()
        && put.strict.is_none()
        && put.durability.is_none()
}

fn replaced(view: View<'_>, row: &Row) -> Result<Written, Failure> {
    let settings = Settings::of(view.state(), row.bucket(), Overrides::default())?;
    Ok(Written {
        context: None,
        siblings: 1,
        siblings_max: settings.siblings_max,
        replicas: settings.quorums.nominal().w(),
        fallbacks: 0,
        durability: settings.durability,
    })
}

/// The high bits of a token choose its shard, so the low ones choose its slot.
fn position_of(row: &Row) -> (usize, u64) {
    let token = row.token().0;
    (usize::try_from(token % SLOTS as u128).unwrap_or_default(), (token >> u64::BITS) as u64)
}

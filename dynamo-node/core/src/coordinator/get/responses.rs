//! Merges the replicas' responses, and decides which count towards R.

use std::sync::Arc;

use dynamo_types::id::NodeId;

use super::super::trace::TracedRead;
use super::Get;
use crate::context::Context;
use crate::interface::message::{Held, ReadValidity};
use crate::record::{Record, RecordHash};
use crate::store::StoreFailure;
use crate::view::View;

/// A record that holds only votes is a "not found".
pub(super) fn is_found(held: &Held) -> bool {
    matches!(held, Held::Same | Held::Digest(_))
        || matches!(held, Held::Record(record) if !record.clock.is_empty())
}

pub(super) struct ReadResponse {
    pub(super) held: Held,
    /// The record's hash, if already computed.
    pub(super) hash: Option<RecordHash>,
    pub(super) validity: ReadValidity,
    pub(super) purge_epoch: u64,
}

impl Get {
    /// A local read error is never treated as "not found" (invariant C4).
    pub(super) fn local_read_failed(&mut self, cx: &mut Context<'_>, failure: &StoreFailure) {
        if matches!(failure, StoreFailure::Corrupt(_)) {
            self.attempt.unreadable.insert(cx.me.node);
        }
        self.log.failed(cx.now, cx.me.node, failure);
        self.attempt.tally.discount(cx.me.node);
    }

    /// Handles a replica's response. One that is more than one purge epoch behind another comes from a
    /// restored store, and is ignored (rule P9).
    ///
    /// Returns true if this exposes a response that was already merged, so that the read must restart.
    pub(super) fn on_response(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        from: NodeId,
        response: ReadResponse,
    ) -> bool {
        let ReadResponse { held, hash, validity, purge_epoch } = response;
        if held == Held::Unreadable {
            self.answered(cx, view, from, &held, hash, validity);
            return false;
        }
        let oldest_epoch = self.attempt.purge_epoch.unwrap_or(purge_epoch);
        self.newest_epoch = self.newest_epoch.max(purge_epoch);
        if purge_epoch + 1 < self.newest_epoch {
            cx.counters.outdated_records += 1;
            self.attempt.tally.discount(from);
            self.attempt.uncompared += 1;
            let traced_read =
                TracedRead { held: &held, validity, same: false, counts: false, is_outdated: true };
            self.log.answered(cx.now, view, from, &traced_read);
            return false;
        }
        self.attempt.purge_epoch = Some(oldest_epoch.min(purge_epoch));
        self.answered(cx, view, from, &held, hash, validity);
        oldest_epoch + 1 < self.newest_epoch
    }

    fn answered(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        from: NodeId,
        held: &Held,
        hash: Option<RecordHash>,
        validity: ReadValidity,
    ) {
        let hash = match held {
            Held::Record(record) => hash.or_else(|| Some(record.hash())),
            Held::Same => self.attempt.known,
            Held::Digest(hash) => Some(*hash),
            Held::Nothing | Held::Unreadable => None,
        };
        if let Held::Record(record) = held {
            self.merge(record);
        }
        let is_readable = *held != Held::Unreadable;
        let counts = is_readable && self.may_count(is_found(held), validity);
        if is_readable {
            self.attempt.answers.insert(from, hash);
        } else {
            self.attempt.unreadable.insert(from);
        }
        if is_readable && matches!(validity, ReadValidity::CaughtUp | ReadValidity::CatchingUp) {
            self.attempt.intact_owners.insert(from);
        }
        let same = is_readable && self.attempt.answers.get(&cx.me.node) == Some(&hash);
        let traced_read = TracedRead { held, validity, same, counts, is_outdated: false };
        self.log.answered(cx.now, view, from, &traced_read);
        if counts {
            // Rank the fastest remote replica even if R is 1.
            let is_early = self.attempt.tally.reached() < self.attempt.tally.needed().max(2);
            let is_fast = is_early && self.hedge.targets.is_empty() && from != cx.me.node;
            self.fast_replica = is_fast.then_some(from);
            self.attempt.tally.count(from);
            self.stopwatch.counted(cx, from, self.attempt.tally.verdict());
            return;
        }
        self.attempt.tally.discount(from);
        if is_readable {
            // A fallback's "not found" never counts, so it is not reported as catching up.
            self.attempt.uncompared += u8::from(validity != ReadValidity::Fallback);
            cx.counters.uncompared_answers += 1;
        }
    }

    /// Whether a response counts towards R. "Not found" counts only from a replica that has caught up (rule
    /// P7).
    fn may_count(&self, found: bool, validity: ReadValidity) -> bool {
        match validity {
            ReadValidity::CaughtUp => true,
            ReadValidity::CatchingUp => found,
            ReadValidity::LostData => false,
            ReadValidity::Fallback => found && !self.settings.strict,
        }
    }

    fn merge(&mut self, record: &Arc<Record>) {
        match &mut self.attempt.merged {
            None => self.attempt.merged = Some(Arc::clone(record)),
            Some(merged) if merged != record => {
                Arc::make_mut(merged).merge(record);
            }
            Some(_) => {}
        }
    }
}

//! Decides whose turn it is on one key. Puts run together, and so do updates, but never both at once.
//!
//! - Redis DEL, EXPIRE, GETEX and SET KEEPTTL are convergent updates. A DEL writes a tombstone even for a missing key, to
//!   beat a write that is still a hint. A TTL change of a string that consensus wrote is decided by consensus.
//! - The first owner refuses such an update once it is 5 s old. The gateway has given up by then, and the update could
//!   erase later writes.
//! - If a script's commit fails because the key has changed, its next attempt reserves the key from its read to its commit.
//!   This applies in any bucket.
//! - RENAME reserves both its keys, in key order, each from its read to its write.

use std::collections::VecDeque;

use dynamo_types::id::RequestId;
use dynamo_types::wire::rpc::{LATE_MS, Request};

use super::tenure::handover_ms;
use crate::context::{Caller, Context};
use crate::coordinator::overtaking::Snapshot;
use crate::coordinator::update::Waiter;
use crate::time::Instant;
use crate::view::View;

/// A request that needs its key's turn.
#[derive(Debug)]
pub(super) enum Write {
    Put(Caller, Box<Request>),
    Update(Box<Waiter>),
}

/// Requests of the same kind share a turn.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    Put,
    Update,
    /// The read of a script, which keeps the turn until its commit.
    Reserve(u64),
}

#[derive(Debug)]
pub(super) struct Queued {
    pub(super) write: Write,
    pub(super) kind: Kind,
    pub(super) since: Instant,
    pub(super) deadline: Instant,
}

impl Queued {
    pub(super) fn caller(&self) -> Caller {
        match &self.write {
            Write::Put(caller, _) => *caller,
            Write::Update(waiter) => waiter.caller,
        }
    }
}

/// A turn that is kept for a caller's next request.
#[derive(Debug, Clone, Copy)]
pub(super) struct Kept {
    pub(super) since: Instant,
    pub(super) caller: Caller,
}

/// A put that awaits its second round.
#[derive(Debug)]
pub(super) struct Outranked {
    pub(super) put: RequestId,
    pub(super) kept: Kept,
    pub(super) read: Snapshot,
}

/// The puts and the reservation that have a key's turn, and the requests that wait for it.
#[derive(Debug, Default)]
pub(super) struct KeyQueue {
    pub(super) running_puts: usize,
    /// An update between their rounds would see them applied twice.
    pub(super) outranked: Vec<Outranked>,
    pub(super) reservation: Option<(u64, Kept)>,
    pub(super) waiting: VecDeque<Queued>,
}

impl KeyQueue {
    pub(super) fn has_puts(&self) -> bool {
        self.running_puts > 0 || !self.outranked.is_empty()
    }

    /// Whether a put waits that has given up on another coordinator, or has waited since then.
    pub(super) fn has_urgent_put(&self, since: Instant) -> bool {
        self.waiting.iter().any(|queued| match &queued.write {
            Write::Put(_, request) => request.options.has_failed_over || queued.since <= since,
            Write::Update(_) => false,
        })
    }

    /// Whether anything in it can time out.
    pub(super) fn needs_polling(&self) -> bool {
        !self.waiting.is_empty() || !self.outranked.is_empty() || self.reservation.is_some()
    }

    /// Whether a request of this kind may run beside those that have the turn.
    pub(super) fn admits(&self, kind: Kind, has_updates: bool) -> bool {
        self.reservation.is_none()
            && (kind == Kind::Put || !self.has_puts())
            && (kind == Kind::Update || !has_updates)
    }

    /// Stops waiting for a put's second round. Returns whether it was awaited.
    pub(super) fn complete(&mut self, put: RequestId) -> bool {
        self.outranked.extract_if(.., |outranked| outranked.put == put).count() > 0
    }

    /// Revokes the turns of second rounds and script commits that have timed out. `is_recalled`: another
    /// coordinator waits, and under its epoch a second round can queue again.
    pub(super) fn expire(&mut self, cx: &Context<'_>, view: View<'_>, is_recalled: bool) {
        // A script's read and commit take up to four round trips between sites.
        let waited_ms = |since| cx.now.monotonic.since_ms(since).saturating_sub(4 * cx.farthest_ms);
        let is_over = |since| waited_ms(since) >= cx.config.suspect_after_ms;
        let has_lapsed = |Kept { since, caller }| {
            let is_slow = matches!(caller, Caller::Node(node, _) if !view.members.is_prompt(node));
            let has_restarted = matches!(caller, Caller::Node(node, op)
                if view.members.incarnations.of(node).is_some_and(|(_, current)| current != op.incarnation));
            is_over(since) || ((is_slow || has_restarted) && waited_ms(since) >= handover_ms(view))
        };
        let holds_up =
            |since| is_recalled && waited_ms(since) >= handover_ms(view) + cx.config.reroute_after_ms / 3;
        self.outranked.retain(|&Outranked { kept, .. }| !has_lapsed(kept) && !holds_up(kept.since));
        // Consecutive reservations must not add up.
        let delays = self.waiting.iter().find(|queued| !matches!(queued.kind, Kind::Reserve(_)));
        self.reservation
            .take_if(|(_, kept)| has_lapsed(*kept) || delays.is_some_and(|next| is_over(next.since)));
    }

    /// Removes and returns the requests of a kind, unless they would overtake another by too much (rule P22). A successor
    /// has had one since `recalled`.
    pub(super) fn take_turn(&mut self, kind: Kind, recalled: Instant) -> VecDeque<Queued> {
        let passed = self.waiting.iter().find(|queued| queued.kind != kind);
        let until = passed.map_or(recalled, |passed| passed.since.min(recalled)).plus_ms(LATE_MS / 2);
        self.take(|queued| queued.kind == kind && queued.since <= until)
    }

    /// Removes and returns the matching requests.
    pub(super) fn take(&mut self, is_taken: impl Fn(&Queued) -> bool) -> VecDeque<Queued> {
        let taken;
        (taken, self.waiting) = self.waiting.drain(..).partition(is_taken);
        taken
    }
}

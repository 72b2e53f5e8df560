//! Decides whose turn it is on one key. Puts run together, and so do updates, but never both at once.

use std::collections::VecDeque;

use shared::id::RequestId;
use shared::wire::rpc::Request;

use crate::config::Config;
use crate::context::Caller;
use crate::coordinator::update::Waiter;
use crate::time::Instant;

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

/// The puts and the reservation that have a key's turn, and the requests that wait for it.
#[derive(Debug, Default)]
pub(super) struct KeyQueue {
    pub(super) running_puts: usize,
    /// Puts that await their second round, and since when. An update in between would see them applied twice.
    pub(super) outranked: Vec<(RequestId, Instant)>,
    pub(super) reservation: Option<(u64, Instant)>,
    pub(super) waiting: VecDeque<Queued>,
}

impl KeyQueue {
    pub(super) fn has_puts(&self) -> bool {
        self.running_puts > 0 || !self.outranked.is_empty()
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
        self.outranked.extract_if(.., |(id, _)| *id == put).count() > 0
    }

    /// Revokes the turns of second rounds and script commits that have timed out.
    pub(super) fn expire(&mut self, now: Instant, config: &Config, allowance_ms: u64) {
        let is_over = |since| now.since_ms(since) >= config.suspect_after_ms + allowance_ms;
        self.outranked.retain(|&(_, since)| !is_over(since));
        // Consecutive reservations must not add up.
        let delays = self.waiting.iter().find(|queued| !matches!(queued.kind, Kind::Reserve(_)));
        self.reservation
            .take_if(|(_, since)| is_over(*since) || delays.is_some_and(|next| is_over(next.since)));
    }

    /// Removes and returns the matching requests.
    pub(super) fn take(&mut self, is_taken: impl Fn(&Queued) -> bool) -> VecDeque<Queued> {
        let taken;
        (taken, self.waiting) = self.waiting.drain(..).partition(is_taken);
        taken
    }
}

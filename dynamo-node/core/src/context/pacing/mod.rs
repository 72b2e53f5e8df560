//! Admission control for background work (Dynamo §6.5).
//!
//! Background jobs advance page by page. At a full share their reads start at once. Below it, pages are shorter and are read one at
//! a time with a pause after each, and work that restores redundancy goes first.
//!
//! Only reads wait here: a delayed write might meet a ring that has changed.
//!
//! The background share rises steadily while requests meet the pacing target, and halves when they miss it. Watches and
//! scans are not sampled. A lower share means shorter pages with pauses, but never stops tombstone collection. A read that
//! fails because a replica is behind briefly lifts the throttle. A transfer limit allows bursts of two seconds' traffic,
//! and is divided equally among the nodes that deliver hints.

mod controller;
mod latencies;

use std::collections::VecDeque;

use dynamo_types::wire::observed::background::BackgroundSettings;

use crate::interface::effect::{Effect, Effects};
use crate::store::{StoreOp, StoreQuery, Ticket};
use crate::time::Instant;

use controller::Controller;
pub(crate) use controller::{Limit, Throttle};

/// Page size in records: per percent of the share, and the minimum.
const PAGE_RECORDS_PER_PERCENT: usize = 4;
const PAGE_RECORDS_MIN: usize = 8;

/// The estimated cost of sending, merging and syncing a record, on all nodes together.
const RECORD_US: u64 = 50;

/// How long the guaranteed share outlasts the last page that it applied to.
const RESTORING_MS: u64 = 1_000;

/// The class of a background read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Priority {
    /// Rebuild, hinted handoff, transfers and anti-entropy.
    Redundancy,
    /// Verification, and the removal of old copies and deleted buckets.
    Maintenance,
}

/// The queue of background reads.
#[derive(Debug)]
pub(crate) struct Admission {
    controller: Controller,
    waiting: VecDeque<QueuedRead>,
    /// The read that was admitted last, until it completes.
    running: Option<(Ticket, Instant)>,
    pause_until: Instant,
    restoring_until: Option<Instant>,
}

#[derive(Debug)]
struct QueuedRead {
    ticket: Ticket,
    query: StoreQuery,
    priority: Priority,
    since: Instant,
}

impl Admission {
    pub(crate) fn new(node_min_percent: u8) -> Self {
        Self {
            controller: Controller::new(node_min_percent),
            waiting: VecDeque::new(),
            running: None,
            pause_until: Instant::default(),
            restoring_until: None,
        }
    }

    pub(crate) fn set_node_min_percent(&mut self, percent: u8) {
        self.controller.node_min_percent = percent;
    }

    pub(crate) fn configure(&mut self, settings: BackgroundSettings) {
        self.controller.settings = settings;
    }

    pub(crate) fn throttle(&self) -> Throttle {
        self.controller.throttle(self.restoring_until.is_some())
    }

    /// Caps a page's record count by the current share. Requests queue behind a whole page, here and at its
    /// receiver.
    pub(crate) fn page_records(&self, wanted: usize) -> usize {
        match self.controller.throttle(true).percent {
            100 => wanted,
            percent => wanted.min((usize::from(percent) * PAGE_RECORDS_PER_PERCENT).max(PAGE_RECORDS_MIN)),
        }
    }

    /// Records the latency of a request, or of the store's part in one.
    pub(crate) fn answered(&mut self, latency_us: u64) {
        self.controller.record(latency_us);
    }

    /// Briefly lifts the throttle after a read failed because an owner has not caught up. Slow responses are
    /// better than none.
    pub(crate) fn lift_throttle(&mut self, now: Instant) {
        self.controller.suspend(now);
    }

    /// Queues the read of a page.
    pub(crate) fn ask(&mut self, now: Instant, ticket: Ticket, query: StoreQuery, priority: Priority) {
        if priority == Priority::Redundancy {
            self.restoring_until = Some(now.plus_ms(RESTORING_MS));
        }
        self.waiting.push_back(QueuedRead { ticket, query, priority, since: now });
    }

    /// Accounts for a completed store operation, if it is the admitted read.
    pub(crate) fn ended(&mut self, now: Instant, ticket: Ticket) {
        if let Some((_, began)) = self.running.take_if(|(running, _)| *running == ticket) {
            self.spend(began, now.0.saturating_sub(began.0));
        }
    }

    /// Accounts for sending or changing the records of a page.
    pub(crate) fn charge(&mut self, now: Instant, records: usize) {
        self.spend(now, records as u64 * RECORD_US);
    }

    fn spend(&mut self, began: Instant, work_us: u64) {
        let percent = u64::from(self.throttle().percent);
        if percent < 100 {
            let period_us = work_us.saturating_mul(100) / percent;
            self.pause_until = Instant(self.pause_until.max(began).0.saturating_add(period_us));
        }
    }

    /// Starts the reads that are due. None waits longer than `wait_ms_max`, so every job ends and no peer times out.
    pub(crate) fn admit(&mut self, now: Instant, wait_ms_max: u64, effects: &mut Effects) {
        self.controller.adjust(now);
        self.restoring_until.take_if(|until| *until <= now);
        while self.deadline(wait_ms_max).is_some_and(|due| due <= now || self.throttle().percent == 100) {
            let next = self.waiting.iter().position(|read| {
                read.priority == Priority::Redundancy || read.since.plus_ms(wait_ms_max) <= now
            });
            let Some(QueuedRead { ticket, query, .. }) = self.waiting.remove(next.unwrap_or(0)) else {
                break;
            };
            // The rest of an interrupted pause is dropped, or the debt would grow without bound.
            self.running = Some((ticket, now));
            self.pause_until = now;
            effects.push(Effect::Store(ticket, StoreOp::Query(query)));
        }
    }

    /// When the next read is due.
    pub(crate) fn deadline(&self, wait_ms_max: u64) -> Option<Instant> {
        let latest = self.waiting.front()?.since.plus_ms(wait_ms_max);
        Some(if self.running.is_none() { self.pause_until.min(latest) } else { latest })
    }
}

#[cfg(test)]
mod tests;

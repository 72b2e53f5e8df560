//! Admission: how much of the store background work may have (Dynamo §6.5).
//!
//! Hand-off and comparisons, transfers among them, go on from page to page. Reading the next one waits here for its turn: one at a time,
//! with a pause after each, so that only a share of the time is theirs. The share follows what the foreground feels: how long
//! requests take beside that work, against how long they take in its lulls. A small share also makes pages short.
//!
//! Whatever waits gets its turn before long in any case, so that every job ends. Where there are hardly any requests, nothing waits.
//! Only reads do: a change that came late might meet a ring that has changed meanwhile.

mod latencies;
mod window;

use std::collections::VecDeque;

use crate::effect::{Effect, Effects};
use crate::lull;
use crate::store::{Query, StoreOp, Ticket};
use crate::time::{Instant, Now};

pub(crate) use window::Took;
use window::{Verdict, Window};

/// All of the time, in thousandths: nothing waits.
const WHOLE: u32 = 1_000;

/// The share with which background work begins beside a foreground.
const FIRST: u32 = 20;

/// It has at most this much as long as there is a foreground, unless the least is set higher.
const MOST: u32 = 700;

/// How often the share is judged, in milliseconds.
const JUDGE_EVERY_MS: u64 = 1_000;

/// Fewer requests than this in the last seconds are no foreground, or too few to tell how slow the slowest are.
const REQUESTS_MIN: u32 = 200;

/// No more are remembered, so that six seconds without any end a foreground, however heavy it was.
const REQUESTS_MAX: u32 = 2 * REQUESTS_MIN;

/// Beside requests, a page's records are the share divided by this: 25 at a tenth of the time.
const SHARE_A_RECORD: u32 = 4;

/// The shortest page. Below it, round trips cost more than records.
const PAGE_RECORDS_MIN: u32 = 8;

/// About what it takes to send, merge and sync a record, on all nodes together. That is many times what reading it takes.
const RECORD_US: u64 = 100;

/// A job counts as running for so long after a page: the page is still being sent, merged and synced, or the next one waits.
const AFTER_PAGE_MS: u64 = 1_000;

/// For so long after a read has failed for want of a comparison, nothing waits.
const HURRY_MS: u64 = 2_000;

/// How background work shares the store with requests.
#[derive(Debug)]
pub(crate) struct Admission {
    share: u32,
    least: u32,
    waiting: VecDeque<Waiting>,
    /// The read whose turn it is, and since when.
    turn: Option<(Ticket, Instant)>,
    /// When the pause after the last turn ends.
    pause_until: Instant,
    judged: Instant,
    /// How many requests there were lately; each second an eighth is forgotten.
    requests: u32,
    window: Window,
    /// When the present lull ends.
    lull_until: Option<Instant>,
    /// Whether the store flushes or merges tables. It keeps to the share by itself.
    is_merging: bool,
    /// Until when a job counts as running.
    job_until: Option<Instant>,
    /// Until when nothing waits, whatever the share.
    hurry_until: Option<Instant>,
}

#[derive(Debug)]
struct Waiting {
    ticket: Ticket,
    query: Query,
    since: Instant,
}

impl Admission {
    /// Background work never has less than so many percent of the time.
    pub(crate) fn new(least_percent: u8) -> Self {
        Self {
            share: WHOLE,
            least: u32::from(least_percent.clamp(1, 100)) * 10,
            waiting: VecDeque::new(),
            turn: None,
            pause_until: Instant::default(),
            judged: Instant::default(),
            requests: 0,
            window: Window::default(),
            lull_until: None,
            is_merging: false,
            job_until: None,
            hurry_until: None,
        }
    }

    /// How much of the time background work may have, in percent.
    pub(crate) fn percent(&self) -> u8 {
        u8::try_from(self.share.div_ceil(10)).unwrap_or(100)
    }

    /// How many records a page may have, of so many that are wanted. Requests wait behind a whole page, here and where it is sent.
    pub(crate) fn page_records(&self, wanted: usize) -> usize {
        if self.is_unlimited() {
            return wanted;
        }
        wanted.min((self.share / SHARE_A_RECORD).max(PAGE_RECORDS_MIN) as usize)
    }

    /// A read has failed because an owner has not caught up. Slow answers are better than none.
    pub(crate) fn hurry(&mut self, now: Instant) {
        self.hurry_until = Some(now.plus_ms(HURRY_MS));
    }

    /// The store begins or ceases to flush or merge tables.
    pub(crate) fn note_merging(&mut self, is_merging: bool) {
        self.is_merging = is_merging;
    }

    fn is_unlimited(&self) -> bool {
        self.share == WHOLE || self.hurry_until.is_some()
    }

    /// A page is to be read.
    pub(crate) fn ask(&mut self, now: Instant, ticket: Ticket, query: Query) {
        self.waiting.push_back(Waiting { ticket, query, since: now });
    }

    /// The store is done with background work.
    pub(crate) fn ended(&mut self, now: Instant, ticket: Ticket) {
        if let Some((_, began)) = self.turn.take_if(|(turn, _)| *turn == ticket) {
            self.pause_for(now, now.0.saturating_sub(began.0));
        }
    }

    /// So many records of a page are sent on or changed: the next turn waits for that work, too.
    pub(crate) fn charge(&mut self, now: Instant, records: usize) {
        self.pause_for(now, records as u64 * RECORD_US);
    }

    fn pause_for(&mut self, now: Instant, worked_us: u64) {
        self.pause_until = Instant(self.pause_until.max(now).0.saturating_add(self.pause_us(worked_us)));
    }

    /// How long to pause after so much work, to keep to the share.
    pub(crate) fn pause_us(&self, worked_us: u64) -> u64 {
        let pause_us = worked_us.saturating_mul(u64::from(WHOLE - self.share)) / u64::from(self.share);
        lull::shorten_pause_us(pause_us, worked_us, self.percent())
    }

    /// A request, or the store's part of one, was answered.
    pub(crate) fn answered(&mut self, took: Took) {
        self.requests = (self.requests + 1).min(REQUESTS_MAX);
        self.window.add(took);
        // Not only when the share is judged next: a second at full speed spoils the tail of many.
        if self.share == WHOLE && self.requests >= REQUESTS_MIN {
            self.share = FIRST.max(self.least);
        }
    }

    /// Lets in whose turn it is. `longest_ms`: after how long everybody's has come, unless there is a lull.
    pub(crate) fn admit(&mut self, now: Now, longest_ms: u64, effects: &mut Effects) {
        let Now { monotonic: now, wall } = now;
        self.judge(now);
        self.job_until.take_if(|until| *until <= now);
        self.hurry_until.take_if(|until| *until <= now);
        self.lull_until = lull::left_ms(wall, self.percent()).map(|left_ms| now.plus_ms(left_ms));
        while self.deadline(longest_ms).is_some_and(|due| due <= now || self.is_unlimited()) {
            let Some(Waiting { ticket, query, .. }) = self.waiting.pop_front() else { break };
            // A pause that was cut short is not made up for: such debts would grow without end.
            (self.turn, self.pause_until) = (Some((ticket, now)), now);
            self.job_goes_on(now);
            effects.push(Effect::Store(ticket, StoreOp::Query(query)));
        }
    }

    /// A job runs now, whether it reads pages here or not.
    pub(crate) fn job_goes_on(&mut self, now: Instant) {
        // What the share grew to beside merges says nothing of this job.
        if self.job_until.replace(now.plus_ms(AFTER_PAGE_MS)).is_none() && self.share != WHOLE {
            self.share = self.share.min(FIRST).max(self.least);
        }
    }

    /// When somebody's turn may come without anything else happening.
    pub(crate) fn deadline(&self, longest_ms: u64) -> Option<Instant> {
        let latest = self.waiting.front()?.since.plus_ms(longest_ms);
        let due = if self.turn.is_none() { self.pause_until.min(latest) } else { latest };
        // A wall clock that stands still in a lull holds nobody up for good.
        Some(self.lull_until.map_or(due, |until| due.max(until.min(latest.plus_ms(longest_ms / 2)))))
    }

    /// Finds the share that leaves the foreground as it is.
    fn judge(&mut self, now: Instant) {
        if now.since_ms(self.judged) < JUDGE_EVERY_MS {
            return;
        }
        self.judged = now;
        let share = match self.window.end_if_telling() {
            _ if self.requests < REQUESTS_MIN => WHOLE,
            // Requests that meet no work say nothing of how much they could bear.
            _ if self.job_until.is_none() && !self.is_merging => self.share.min(FIRST),
            None => self.share,
            Some(Verdict::Undisturbed) => (self.share + self.share / 3 + 1).min(MOST),
            Some(Verdict::Slowed) => self.share / 2,
        };
        self.share = share.max(self.least);
        self.requests -= self.requests.div_ceil(8);
    }
}

#[cfg(test)]
mod tests;

//! Admission: how much of the store background work may have (Dynamo §6.5).
//!
//! Hand-off and comparisons, transfers among them, go on from page to page. Reading the next one waits here for its turn: one at a time,
//! with a pause after each, so that only a share of the time is theirs. The share follows what the foreground feels: how long
//! requests take now, against how long they took while no job ran. A small share also makes pages short.
//! A long job steps back for a second now and then, to see whether requests have become faster than that.
//!
//! Whatever waits gets its turn before long in any case, so that every job ends. Where there are hardly any requests, nothing waits.
//! Only reads do: a change that came late might meet a ring that has changed meanwhile.

mod latencies;

use std::collections::{BTreeSet, VecDeque};

use crate::effect::{Effect, Effects};
use crate::store::{Query, StoreOp, Ticket};
use crate::time::{Instant, Timestamp};

use latencies::{Latencies, Tail};
use shared::order::Order;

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

/// By how many percent the percentiles of the foreground may be above what they are without background work.
const SLOWER_PERCENT_MAX: u64 = 10;

/// What is usual is taken from so many windows: one stall does not raise it.
const USUAL_WINDOWS: usize = 8;

/// In so many milliseconds of the wall clock, a job has the least share for the first so many. So all nodes step back together.
const LULL_EVERY_MS: u64 = 5_000;
const LULL_MS: u64 = 1_000;

/// By how many percent the p90 may be above that of the last lulls. They are short, and a tighter bound would keep every job at the least.
const SLOWER_THAN_LULL_PERCENT_MAX: u64 = 20;

/// A window with more than so many times the requests of the present one says nothing of what is usual now.
const HEAVIER_TIMES_MAX: u32 = 2;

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
    /// Background work that the store has at this moment.
    under_way: BTreeSet<Ticket>,
    /// The read whose turn it is, and since when.
    turn: Option<(Ticket, Instant)>,
    /// When the pause after the last turn ends.
    pause_until: Instant,
    judged: Instant,
    /// How many requests there were lately; each second an eighth is forgotten.
    requests: u32,
    /// How many there were since the share was last judged.
    requests_now: u32,
    /// How long they took since that was last judged.
    always: Latencies,
    /// The same while no job ran.
    undisturbed: Latencies,
    /// The last such windows. They are remembered for as long as a job runs.
    usual: VecDeque<Window>,
    /// Whether it is the time of a lull, should a job run.
    is_lull_due: bool,
    /// How long requests took in lulls since that was last judged.
    lull: Latencies,
    /// The p90s of the last two such windows of the present job.
    lulls_p90_us: [Option<u64>; 2],
    /// Until when a job counts as running.
    job_until: Option<Instant>,
    /// Until when nothing waits, whatever the share.
    hurry_until: Option<Instant>,
}

#[derive(Debug)]
struct Window {
    requests: u32,
    tail: Tail,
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
            under_way: BTreeSet::new(),
            turn: None,
            pause_until: Instant::default(),
            judged: Instant::default(),
            always: Latencies::default(),
            undisturbed: Latencies::default(),
            requests: 0,
            requests_now: 0,
            usual: VecDeque::new(),
            is_lull_due: false,
            lull: Latencies::default(),
            lulls_p90_us: [None; 2],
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
        wanted.min((self.present_share() / SHARE_A_RECORD).max(PAGE_RECORDS_MIN) as usize)
    }

    /// A read has failed because an owner has not caught up. Slow answers are better than none.
    pub(crate) fn hurry(&mut self, now: Instant) {
        self.hurry_until = Some(now.plus_ms(HURRY_MS));
    }

    /// Wall clocks that differ only make lulls tell less.
    pub(crate) fn read_wall_clock(&mut self, wall: Timestamp) {
        self.is_lull_due = wall.0 % LULL_EVERY_MS < LULL_MS;
    }

    fn is_lull(&self) -> bool {
        self.is_lull_due && self.job_until.is_some() && !self.is_unlimited()
    }

    fn present_share(&self) -> u32 {
        if self.is_lull() { self.least } else { self.share }
    }

    fn is_unlimited(&self) -> bool {
        self.share == WHOLE || self.hurry_until.is_some()
    }

    /// A page is to be read.
    pub(crate) fn ask(&mut self, now: Instant, ticket: Ticket, query: Query) {
        self.waiting.push_back(Waiting { ticket, query, since: now });
    }

    /// The store is given other background work.
    pub(crate) fn begins(&mut self, ticket: Ticket) {
        self.under_way.insert(ticket);
    }

    /// The store is done with background work.
    pub(crate) fn ended(&mut self, now: Instant, ticket: Ticket) {
        self.under_way.remove(&ticket);
        if let Some((_, began)) = self.turn.take_if(|(turn, _)| *turn == ticket) {
            self.pause_for(now, now.0.saturating_sub(began.0));
        }
    }

    /// So many records of a page are sent on or changed: the next turn waits for that work, too.
    pub(crate) fn charge(&mut self, now: Instant, records: usize) {
        self.pause_for(now, records as u64 * RECORD_US);
    }

    fn pause_for(&mut self, now: Instant, worked_us: u64) {
        let share = self.present_share();
        let pause_us = worked_us.saturating_mul(u64::from(WHOLE - share)) / u64::from(share);
        self.pause_until = Instant(self.pause_until.max(now).0.saturating_add(pause_us));
    }

    /// Whether the store has background work of the node at this moment.
    pub(crate) fn is_under_way(&self) -> bool {
        !self.under_way.is_empty()
    }

    /// A request, or the store's part of one, was answered after so long, beside background work or not.
    pub(crate) fn answered(&mut self, took_us: u64, is_disturbed: bool) {
        self.requests = (self.requests + 1).min(REQUESTS_MAX);
        self.requests_now = self.requests_now.saturating_add(1);
        if self.is_lull() { &mut self.lull } else { &mut self.always }.add(took_us);
        // Not only when the share is judged next: a second at full speed spoils the tail of many.
        if self.share == WHOLE && self.requests >= REQUESTS_MIN {
            self.share = FIRST.max(self.least);
        }
        // What is left at the least share is not the job's doing. So a load that has grown does not hold a job back for good.
        if !is_disturbed && (self.job_until.is_none() || self.share == self.least) {
            self.undisturbed.add(took_us);
        }
    }

    /// Lets in whose turn it is. `longest_ms`: after how long everybody's has come.
    pub(crate) fn admit(&mut self, now: Instant, longest_ms: u64, effects: &mut Effects) {
        self.judge(now);
        if self.job_until.take_if(|until| *until <= now).is_some() {
            self.lulls_p90_us = [None; 2];
        }
        self.hurry_until.take_if(|until| *until <= now);
        while let Some(first) = self.waiting.front() {
            let is_free = self.is_unlimited() || (self.turn.is_none() && now >= self.pause_until);
            if !is_free && now < first.since.plus_ms(longest_ms) {
                break;
            }
            let Some(Waiting { ticket, query, .. }) = self.waiting.pop_front() else { break };
            // A pause that was cut short is not made up for: such debts would grow without end.
            (self.turn, self.pause_until) = (Some((ticket, now)), now);
            self.job_goes_on(now);
            self.under_way.insert(ticket);
            effects.push(Effect::Store(ticket, StoreOp::Query(query)));
        }
    }

    /// A job runs now, whether it reads pages here or not: how long requests take says nothing of how long they should.
    pub(crate) fn job_goes_on(&mut self, now: Instant) {
        // What the share grew to while no job ran says nothing of this one.
        if self.job_until.replace(now.plus_ms(AFTER_PAGE_MS)).is_none() && self.share != WHOLE {
            self.share = self.share.min(FIRST).max(self.least);
        }
    }

    /// When somebody's turn may come without anything else happening.
    pub(crate) fn deadline(&self, longest_ms: u64) -> Option<Instant> {
        let latest = self.waiting.front()?.since.plus_ms(longest_ms);
        Some(if self.turn.is_none() { self.pause_until.min(latest) } else { latest })
    }

    /// Finds the share that leaves the foreground as it is.
    fn judge(&mut self, now: Instant) {
        if now.since_ms(self.judged) < JUDGE_EVERY_MS {
            return;
        }
        self.judged = now;
        if let Some(tail) = self.lull.end_window() {
            self.lulls_p90_us = [self.lulls_p90_us[1], Some(tail.p90_us)];
        }
        let share = match (self.always.end_window(), self.longest_tail()) {
            _ if self.requests < REQUESTS_MIN => WHOLE,
            (None, _) => self.share,
            (Some(tail), Some(longest)) if tail.p90_us <= longest.p90_us && tail.p99_us <= longest.p99_us => {
                (self.share + self.share / 4 + 1).min(MOST)
            }
            (Some(_), _) => self.share / 2,
        };
        self.share = share.max(self.least);
        self.requests -= self.requests.div_ceil(8);
        let requests = std::mem::take(&mut self.requests_now);
        self.usual.extend(self.undisturbed.end_window().map(|tail| Window { requests, tail }));
        if self.usual.len() > USUAL_WINDOWS {
            self.usual.pop_front();
        }
    }

    /// How slow requests may be. The p99 of one second varies widely, so its bound is lax, and would let a job raise it by half. The p90 is
    /// steady, and shows a job much sooner.
    fn longest_tail(&self) -> Option<Tail> {
        let is_like_now = |window: &&Window| window.requests / HEAVIER_TIMES_MAX <= self.requests_now;
        let usual_us = |percentile: fn(&Tail) -> u64, quartile: usize| {
            let mut all_us: Vec<u64> =
                self.usual.iter().filter(is_like_now).map(|window| percentile(&window.tail)).collect();
            all_us.order_by_key(|us| *us);
            all_us.get(all_us.len().saturating_sub(1) * quartile / 4).copied()
        };
        let (p90_us, p99_us) = (usual_us(|tail| tail.p90_us, 2)?, usual_us(|tail| tail.p99_us, 3)?);
        // Lulls only lower the bound: the job of a node whose clock differs goes on in them. One alone may be fast by chance.
        let [older, newer] = self.lulls_p90_us;
        let lull_us = older
            .zip(newer)
            .map(|(older, newer)| plus_percent(older.max(newer), SLOWER_THAN_LULL_PERCENT_MAX));
        Some(Tail {
            p90_us: plus_percent(p90_us, SLOWER_PERCENT_MAX).min(lull_us.unwrap_or(u64::MAX)),
            p99_us: plus_percent(p99_us, SLOWER_PERCENT_MAX),
        })
    }
}

fn plus_percent(us: u64, percent: u64) -> u64 {
    us + us * percent / 100
}

#[cfg(test)]
mod tests;

//! Decides when a put ends, and responds to its caller.

use dynamo_types::error::{BusyCause, Failure};
use dynamo_types::id::NodeId;
use dynamo_types::wire::client::Written;
use dynamo_types::wire::rpc::{self, Answer, Stamping};

use super::super::Step;
use super::super::intake::bounds;
use super::super::order::POLL_MS;
use super::super::ranking::SecondRound;
use super::super::update::UNKNOWN_AFTER_MS;
use super::Put;
use super::phase::{Ending, Phase, Replication, Response, Round};
use crate::context::{Caller, Context};
use crate::store::StoreFailure;
use crate::tally::Verdict;
use crate::time::Instant;
use crate::version::context;
use crate::view::View;

impl Put {
    /// Fails the put after the local store rejected it. This round wrote and sent nothing.
    pub(super) fn store_failed(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        failure: StoreFailure,
    ) -> Step {
        let node = cx.name();
        self.log.failed(cx.now, cx.me.node, &failure);
        if matches!(failure, StoreFailure::Corrupt(_)) {
            cx.corrupt_rows.push(self.row.clone());
        }
        let failure = match failure {
            _ if matches!(self.round, Round::Second) || self.phase.is_replicating() => {
                Failure::OutcomeUnknown { needed: self.spread.needed(), reached: 0 }
            }
            StoreFailure::NoMemory => cx.busy(BusyCause::Memory),
            StoreFailure::Full(reason) => Failure::Full { node, reason },
            StoreFailure::Corrupt(reason) | StoreFailure::Broken(reason) => {
                Failure::StoreFailed { node, reason }
            }
            StoreFailure::RecordTooLarge { bytes, is_too_large: true, .. } => {
                cx.counters.sibling_refusals += 1;
                Failure::SiblingsTooLarge { bytes, max: bounds(cx, view, self.settings).bytes_max }
            }
            StoreFailure::RecordTooLarge { siblings, .. } => {
                cx.counters.sibling_refusals += 1;
                Failure::TooManySiblings { siblings, max: self.settings.siblings_max }
            }
            failure @ (StoreFailure::Outdated { .. } | StoreFailure::Behind { .. }) => {
                Failure::StoreFailed { node, reason: failure.to_string() }
            }
        };
        self.fail(cx, view, failure);
        Step::Done
    }

    /// Ends a put that has lost its place in the key's order. A fallback must not complete it, so its sender retries it.
    pub(super) fn fenced(&mut self, cx: &mut Context<'_>, view: View<'_>, from: NodeId, is_replaced: bool) {
        let reason =
            if is_replaced { "has promised a later coordinator" } else { "restarted since this write began" };
        self.log.failed(cx.now, from, &reason);
        self.spread.discount(from);
        if is_replaced || !self.spread.may_reach_majority() {
            self.fail(cx, view, self.unknown());
        }
    }

    fn unknown(&self) -> Failure {
        Failure::OutcomeUnknown { needed: self.spread.needed(), reached: self.spread.reached() }
    }

    pub(super) fn fail(&mut self, cx: &mut Context<'_>, view: View<'_>, failure: Failure) {
        self.respond(cx, view, Err(failure), Ending::Failed);
    }

    fn respond(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        result: Result<Answer, Failure>,
        ending: Ending,
    ) {
        match self.response.caller() {
            Some(Caller::Round) => self.response = Response::Ready(result.map(drop)),
            Some(caller) => {
                self.response = Response::Sent(ending);
                self.stopwatch.answered(cx, &self.row, self.value_bytes, result.as_ref());
                self.log.answer(cx, caller, rpc::Response::new(view.state().version, result));
            }
            None => {}
        }
    }

    /// Responds once the quorum is decided, and returns the next step.
    pub(super) fn conclude(&mut self, cx: &mut Context<'_>, view: View<'_>) -> Step {
        // Fail fast on a lost quorum. A retry under the same id may still reach it.
        let is_lost = self.spread.verdict() == Verdict::Lost && self.phase.is_replicating();
        let is_over = is_lost || cx.now.monotonic >= self.deadline;
        if self.spread.verdict() == Verdict::Reached && (is_over || !self.awaits_owner(cx, view)) {
            match self.end_first_round(cx) {
                None => self.answer(cx, view),
                Some(SecondRound::BySender(rival)) => {
                    let is_first_round = !matches!(self.stamping, Stamping::Above(_));
                    let ending = match (self.response.caller(), self.phase.replication()) {
                        (Some(caller), Some(replication)) => {
                            Ending::Outranked { caller, is_first_round, read: replication.snapshot() }
                        }
                        _ => Ending::Failed,
                    };
                    self.respond(cx, view, Ok(Answer::Outranked(rival.into())), ending);
                }
                Some(SecondRound::Never { is_merged, .. }) if self.may_lose(is_merged) => {
                    self.answer(cx, view);
                }
                Some(SecondRound::Never { failure, .. }) => {
                    self.respond(cx, view, Err(failure.unwrap_or_else(|| self.unknown())), Ending::Overtaken);
                }
                Some(SecondRound::Here(write)) => {
                    self.round = Round::Outranked(write);
                    return Step::Restart;
                }
            }
        } else if is_over
            || (self.doubts_at().is_some_and(|at| cx.now.monotonic >= at) && self.spread.is_stalled(view))
        {
            self.fail(cx, view, self.unknown());
        }
        let is_covered = self.spread.uncovered().next().is_none();
        if !self.response.is_due() && is_covered {
            return Step::Done;
        }
        if cx.now.monotonic >= self.deadline {
            self.send_trace(cx, view);
        }
        Step::Wait(self.next_wake(cx, is_covered))
    }

    /// A fallback must not overtake a healthy owner: the next read of two owners could miss the write, and both copies
    /// could be at one site.
    fn awaits_owner(&self, cx: &Context<'_>, view: View<'_>) -> bool {
        cx.now.monotonic < self.reroute_at && self.spread.awaits_owner(cx, view)
    }

    /// Whether an overtaken put succeeds all the same. Where write quorums need not overlap, the clocks decide anyway.
    fn may_lose(&self, is_merged: bool) -> bool {
        self.is_replaced || (is_merged && 2 * self.spread.needed() <= self.settings.quorums.nominal().n())
    }

    /// When updates stop waiting for unresponsive nodes. A put waits on, because it could only be retried.
    fn doubts_at(&self) -> Option<Instant> {
        (self.response.caller() == Some(Caller::Round))
            .then(|| self.stopwatch.began.plus_ms(UNKNOWN_AFTER_MS))
    }

    fn end_first_round(&mut self, cx: &Context<'_>) -> Option<SecondRound> {
        if !self.response.is_due() {
            return None;
        }
        let replication = self.phase.replication()?;
        match std::mem::take(&mut self.round) {
            Round::First(round) => {
                round.end(cx, &replication.record, replication.read_at, self.log.is_enabled())
            }
            round => {
                self.round = round;
                None
            }
        }
    }

    fn next_wake(&self, cx: &Context<'_>, is_covered: bool) -> Instant {
        let now = cx.now.monotonic;
        let hint_at = if is_covered { None } else { Some(self.hint_at) };
        let replication = self.phase.replication();
        let reroute_at = self.response.is_due().then_some(self.reroute_at);
        let resend_at = match replication {
            Some(replication) if self.response.is_due() => Some(replication.resend.at),
            _ => None,
        };
        let retry_at = replication.and_then(|replication| replication.retry_at);
        let doubts_at = self.doubts_at().map(|at| at.max(now.plus_ms(POLL_MS)));
        let timers = [reroute_at, resend_at, hint_at, retry_at, doubts_at, Some(self.deadline)];
        let ahead = timers.into_iter().flatten().filter(|&wake| wake > now);
        // All timers are in the past only if the last wake-up left work undone, so retry shortly.
        ahead.min().unwrap_or(now.plus_ms(cx.config.retry_after_ms))
    }

    fn answer(&mut self, cx: &mut Context<'_>, view: View<'_>) {
        if !self.response.is_due() {
            return;
        }
        let Phase::Replicating(Replication { record, .. }) = &self.phase else { return };
        // Count the siblings that a reader would see.
        let live = || record.siblings.values().filter(|sibling| !sibling.is_expired(self.reads_at));
        let is_alone = live().count() == 1
            && live().all(|sibling| sibling.request == self.request)
            && record.active_typed().is_none();
        let seal = || context::seal(&view.metadata.secret, self.row.token(), record.past()).ok();
        let written = Written {
            context: if is_alone { seal() } else { None },
            siblings: u32::try_from(live().count()).unwrap_or(u32::MAX),
            siblings_max: self.settings.siblings_max,
            replicas: self.spread.reached(),
            fallbacks: u8::try_from(self.spread.fallbacks()).unwrap_or(u8::MAX),
            durability: self.settings.durability,
        };
        self.respond(cx, view, Ok(Answer::Written(written)), Ending::Written);
    }
}

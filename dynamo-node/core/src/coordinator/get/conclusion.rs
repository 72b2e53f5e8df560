//! Decides when a get responds, and when it ends.

use dynamo_types::error::Failure;
use dynamo_types::id::NodeId;
use dynamo_types::wire::rpc::{Answer, Response};

use super::super::Step;
use super::super::reading::{Reader, get_response};
use super::super::refusal::Refusal;
use super::Get;
use super::phase::{Collection, Phase};
use crate::context::{Caller, Context};
use crate::ids::OpId;
use crate::record::Record;
use crate::tally::Verdict;
use crate::time::Instant;
use crate::view::View;

impl Get {
    /// Responds once the quorum is decided, then waits briefly for the remaining replicas and runs read
    /// repair.
    pub(super) fn conclude(&mut self, cx: &mut Context<'_>, view: View<'_>, op: OpId) -> Step {
        let now = cx.now.monotonic;
        if let Phase::Collecting(Collection { caller, reader, deadline, .. }) = self.phase {
            match self.attempt.tally.verdict() {
                Verdict::Pending if now < deadline => return Step::Wait(self.next_wake()),
                Verdict::Lost if now < deadline && self.may_count_refusing_owners() => {
                    return Step::Wait(self.next_wake());
                }
                Verdict::Reached if let Some(until) = self.awaits_owner(cx, view, deadline) => {
                    return Step::Wait(self.next_wake().min(until));
                }
                _ if caller == Caller::Round => return Step::Done,
                Verdict::Reached => self.answer(cx, view, reader),
                Verdict::Lost => self.give_up(cx, view, false),
                Verdict::Pending => self.give_up(cx, view, true),
            }
        }
        let repair_at = self.next_wake();
        if self.attempt.tally.is_complete() || now >= repair_at {
            self.repair(cx, view, op);
            return Step::Done;
        }
        Step::Wait(repair_at)
    }

    /// Until when a quorum that depends on a fallback or a full owner waits for responsive owners, which may have a
    /// newer record.
    fn awaits_owner(&self, cx: &Context<'_>, view: View<'_>, deadline: Instant) -> Option<Instant> {
        let tally = &self.attempt.tally;
        let owners = || self.list.readers.iter().copied();
        let is_current =
            |&owner: &NodeId| tally.has_counted(owner) && !self.attempt.refusing.contains(&owner);
        let counted = owners().filter(is_current).count();
        let is_awaited = |owner| tally.awaits(owner) && view.members.may_answer_soon(cx, owner);
        if counted >= usize::from(tally.needed()) || !owners().any(is_awaited) {
            return None;
        }
        let wait_ms = cx.config.reroute_after_ms + self.measured_delay_ms(view);
        let until = self.stopwatch.began.plus_ms(wait_ms).min(deadline);
        (cx.now.monotonic < until).then_some(until)
    }

    fn answer(&mut self, cx: &mut Context<'_>, view: View<'_>, reader: Reader) {
        let nothing = Record::default();
        let record = self.attempt.merged.as_deref().unwrap_or(&nothing);
        let got = get_response(cx, view, &self.row, record, reader, self.attempt.tally.reached());
        self.respond(cx, view, got.map(Answer::Got).map_err(Refusal::from));
    }

    fn give_up(&mut self, cx: &mut Context<'_>, view: View<'_>, is_late: bool) {
        let needed = self.attempt.tally.needed();
        let reached = self.attempt.tally.reached();
        let uncompared = self.attempt.uncompared;
        let failure = if is_late {
            Failure::DeadlinePassed { needed, reached, uncompared }
        } else {
            Failure::QuorumNotMet { needed, reached, uncompared }
        };
        self.respond(cx, view, Err(Refusal { failure, is_final: self.is_hopeless(view) }));
    }

    /// Retries wait for failure detection, so they are useless once too many owners are down.
    pub(super) fn is_hopeless(&self, view: View<'_>) -> bool {
        let owners = self.list.readers.iter().filter(|&&owner| view.members.is_not_down(owner)).count();
        owners < usize::from(self.attempt.tally.needed())
    }

    /// Ends the collecting phase.
    pub(super) fn respond(&mut self, cx: &mut Context<'_>, view: View<'_>, result: Result<Answer, Refusal>) {
        let Phase::Collecting(Collection { caller, deadline, .. }) = self.phase else { return };
        let until = cx.now.monotonic.plus_ms(cx.config.repair_linger_ms + self.allowance_ms(view));
        // A trace is sent only when the get ends.
        let until = if self.log.is_enabled() { until.min(deadline) } else { until };
        self.phase = Phase::Repairing { until };
        if caller == Caller::Round {
            return;
        }
        let is_final = result.as_ref().is_err_and(|refusal| refusal.is_final);
        let mut response = Response::new(view.state().version, result.map_err(|refusal| refusal.failure));
        response.is_final = is_final;
        let bytes = self.attempt.merged.as_ref().map_or(0, |record| record.value_bytes());
        self.stopwatch.answered(cx, &self.row, bytes, response.result.as_ref());
        self.log.answer(cx, caller, response);
    }
}

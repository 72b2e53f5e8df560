//! Runs the rounds of one key: prepare, accept and commit. Requests that arrive meanwhile share the next round.
//!
//! A round starts by reading the local record. A majority read replaces the prepare if nothing is to be written, or if
//! this node's last ballot still stands.
//!
//! If a read of a majority shows no unfinished round, the proposer can save syncs:
//!
//! - It skips the prepare if the last ballot was its own. No rival's ballot can lie between that and its next one, so the
//!   promises still hold.
//! - It skips all three phases if nothing is to be written, the records are equal, and the last proposer is among those
//!   read. That node is needed because, having skipped a prepare, it alone may hold a newer proposal.
//! - A proposal lists the last ballot of each of the eight latest proposers. From that, a preempted one learns whether a
//!   rival completed its requests.
//! - Plain puts may be resent, so a proposal lists the ids of recent ones: the last 8, and up to 256 from the last 10 s. If
//!   a put was first sent no later than one that has dropped off that list, it could be a duplicate. It is not applied, and
//!   its outcome is unknown.
//! - The proposer applies a prepare or accept before it asks others, and always waits for its own sync. So it holds every
//!   vote that it may still count.
//! - A proposer that loses the partition runs further rounds only for the requests that it has already proposed. Each phase
//!   then needs every owner, because none would recover a lost vote from a former owner.
//! - New owners are asked only after a majority of the old ones has voted. A wiped joiner cannot tell that it has voted
//!   before, but its transfer brings those votes back. So a joiner that has quarantined leftovers (P9) also votes once its
//!   transfer is complete.

use std::collections::VecDeque;

use dynamo_types::error::{BusyCause, Failure};
use dynamo_types::id::NodeId;
use dynamo_types::wire::conditional::{RoundPhase, RoundStep};

use super::batch::{Draft, would_write};
use super::poll::{Poll, Status};
use super::waiter::{Evaluated, Waiter};
use super::{BATCH_MAX, is_queue_full, needed, trace, unavailable};
use crate::context::Context;
use crate::coordinator::order::POLL_MS;
use crate::coordinator::overtaking::Arrival;
use crate::coordinator::{Event, Step, sites};
use crate::ids::OpId;
use crate::interface::message::{Epoch, KeyVote, Question, VoteReply, VoteRequest};
use crate::interface::pending::{HandoffStep, Pending};
use crate::record::row::Row;
use crate::record::{Ballot, Motion, Record};
use crate::store::{HintBody, OpKind};
use crate::time::Instant;
use crate::view::View;

/// Bounds on the duration of a phase, as the unit of backoff, in microseconds. Between sites it is a round trip at least.
const PHASE_US_MIN: u64 = 1_000;
const PHASE_US_MAX: u64 = 50_000;

/// A request that may have written survives this many rounds without a majority, to learn its outcome.
const STALLS_MAX: u32 = 4;
const STALL_US: u64 = 100_000;

/// The longest that a winner's response waits for those of the losers, besides their round trip between sites.
const HOLD_MS_MAX: u64 = 50;

#[derive(Debug, Default)]
enum State {
    #[default]
    Idle,
    Paused(Instant),
    Polling(Box<Poll>),
}

/// The proposer of one key. It exists until it has no request, or a convergent one is next.
#[derive(Debug)]
pub(in crate::coordinator) struct Proposer {
    op: OpId,
    row: Row,
    state: State,
    batch: Vec<Waiter>,
    queue: VecDeque<Waiter>,
    /// Decided requests whose responses wait for the next round, or until `held_until`.
    held: Vec<(Waiter, Evaluated)>,
    held_until: Instant,
    /// The earliest deadline of any request.
    deadline: Instant,
    /// Numbers the phases, so that late votes are ignored.
    serial: u64,
    /// The highest ballot and purge epoch seen.
    highest: Ballot,
    purge_epoch: u64,
    /// The placement version and the count of local data losses that the round depends on.
    basis: (u64, u64),
    /// Rounds since the last decision that were preempted, and that found no majority.
    preemptions: u32,
    stalls: u32,
    phase_us: u64,
    /// The latest arrival among the blind puts that have just succeeded (rule P22).
    succeeded: Option<Arrival>,
}

impl Proposer {
    pub(super) fn new(op: OpId, row: Row, queue: VecDeque<Waiter>) -> Self {
        let deadline = queue.iter().map(|waiter| waiter.deadline).min().unwrap_or(Instant(u64::MAX));
        Self {
            op,
            row,
            state: State::Idle,
            batch: Vec::new(),
            queue,
            held: Vec::new(),
            held_until: Instant(u64::MAX),
            deadline,
            serial: 0,
            highest: Ballot::default(),
            purge_epoch: 0,
            basis: (0, 0),
            preemptions: 0,
            stalls: 0,
            phase_us: PHASE_US_MIN,
            succeeded: None,
        }
    }

    pub(in crate::coordinator) fn row(&self) -> &Row {
        &self.row
    }

    pub(in crate::coordinator) fn take_success(&mut self) -> Option<Arrival> {
        self.succeeded.take()
    }

    /// The requests that still wait after its turn.
    pub(super) fn into_queue(self) -> VecDeque<Waiter> {
        self.queue
    }

    /// The number of batched and queued requests.
    pub(in crate::coordinator) fn waiting(&self) -> usize {
        self.batch.len() + self.queue.len()
    }

    /// Fails all undecided requests.
    pub(in crate::coordinator) fn end(&self, cx: &mut Context<'_>, state_version: u64, failure: &Failure) {
        for (caller, failure) in self.batch.iter().chain(&self.queue).map(|waiter| waiter.ending(failure)) {
            cx.answer(caller, state_version, Err(failure));
        }
        for (waiter, evaluated) in &self.held {
            cx.answer(waiter.caller, state_version, evaluated.result.clone());
        }
    }

    pub(in crate::coordinator) fn on(&mut self, cx: &mut Context<'_>, view: View<'_>, event: Event) -> Step {
        // The votes so far may be invalid.
        if self.basis != self.basis_in(view) || view.is_retired(&self.row) || matches!(event, Event::Corrupt)
        {
            self.state = State::Idle;
        }
        match (event, std::mem::take(&mut self.state)) {
            (Event::Submitted(waiter), state) if is_queue_full(cx, &self.queue) => {
                self.state = state;
                waiter.fail(cx, view, &self.row, &cx.busy(BusyCause::Key));
            }
            (Event::Submitted(mut waiter), state) => {
                waiter.was_queued = self.waiting() > 0;
                self.deadline = self.deadline.min(waiter.deadline);
                self.state = state;
                self.queue.push_back(*waiter);
            }
            (Event::Voted { from, reply }, State::Polling(poll))
                if reply.serial == self.serial && poll.awaits(from) =>
            {
                self.state = self.voted(cx, view, poll, from, *reply);
            }
            (Event::Unreachable { node }, State::Polling(mut poll)) if poll.awaits(node) => {
                trace::note(cx, &mut self.batch, node, poll.phase(), || {
                    RoundStep::Failed("became unreachable".to_owned())
                });
                poll.set(node, Status::Failed);
                self.state = State::Polling(poll);
            }
            // It answers a message of an earlier batch, since this one runs under that very epoch.
            (Event::Fenced { successor: Some((number, node)), .. }, state)
                if node == cx.me.node && self.fence().is_some_and(|own| own.number >= number) =>
            {
                self.state = state;
            }
            // The next coordinator's plain writes may have missed a proposal, so its result no longer holds (rule P19).
            (Event::Fenced { is_replaced: true, .. }, _) => self.fail(cx, view, &unavailable(view), |_| true),
            (Event::Fenced { from, .. }, State::Polling(mut poll)) if poll.awaits(from) => {
                poll.set(from, Status::Failed);
                self.state = State::Polling(poll);
            }
            (Event::WrongPlacement { from }, State::Polling(mut poll))
                if poll.awaits(from) && from != cx.me.node =>
            {
                poll.retry_soon(cx, from);
                self.state = State::Polling(poll);
            }
            (Event::Connected { node }, State::Polling(mut poll)) if poll.awaits(node) => {
                poll.set(node, Status::Asked(cx.now.monotonic));
                self.state = State::Polling(poll);
            }
            (_, state) => self.state = state,
        }
        self.expire(cx, view);
        let step = self.advance(cx, view);
        match step {
            Step::Wait(wake) if cx.now.monotonic < self.held_until => Step::Wait(wake.min(self.held_until)),
            _ => {
                self.release(cx, view);
                step
            }
        }
    }

    /// Takes every step that needs no further response.
    fn advance(&mut self, cx: &mut Context<'_>, view: View<'_>) -> Step {
        while !self.batch.is_empty() || self.queue.front().is_some_and(|next| !next.is_convergent) {
            self.state = match std::mem::take(&mut self.state) {
                State::Paused(until) if cx.now.monotonic < until => {
                    self.state = State::Paused(until);
                    return Step::Wait(until.min(self.deadline));
                }
                State::Idle | State::Paused(_) => self.begin(cx, view),
                State::Polling(poll) if poll.is_won() => self.won(cx, view, *poll),
                State::Polling(_) if sites::unreachable_site(cx, view, &self.row).is_some() => State::Idle,
                State::Polling(poll) if poll.is_lost() => self.stall(cx, view, &poll, &poll.failure(view)),
                State::Polling(poll) if poll.is_stalled(cx, view) => {
                    self.fail(cx, view, &poll.failure(view), |_| true);
                    State::Idle
                }
                State::Polling(mut poll) => {
                    poll.ask(cx, view, &mut self.batch);
                    let doubts_at = poll.doubts_at(cx).map(|at| at.max(cx.now.monotonic.plus_ms(POLL_MS)));
                    let wakes = [poll.wake(), doubts_at, Some(self.deadline)];
                    let wake = wakes.into_iter().flatten().min().unwrap_or(self.deadline);
                    self.state = State::Polling(poll);
                    return Step::Wait(wake);
                }
            };
        }
        Step::Done
    }

    fn basis_in(&self, view: View<'_>) -> (u64, u64) {
        (view.placed(&self.row).epoch, view.members.replicas.losses())
    }

    /// Requests join only here, so that everything they see was read after they arrived.
    fn begin(&mut self, cx: &mut Context<'_>, view: View<'_>) -> State {
        let mut skipped = Vec::new();
        while let Some(waiter) = self.queue.pop_front_if(|_| self.batch.len() < BATCH_MAX) {
            if waiter.is_convergent || !waiter.may_pass(skipped.first()) {
                skipped.push(waiter);
            } else {
                self.batch.push(waiter);
            }
        }
        skipped.into_iter().rev().for_each(|waiter| self.queue.push_front(waiter));
        Waiter::sort_late_first(cx, &mut self.batch);
        self.basis = self.basis_in(view);
        let failure = if view.is_retired(&self.row) {
            Failure::UnknownBucket
        } else if let Some(failure) = sites::unreachable_site(cx, view, &self.row) {
            failure
        } else if view.may_propose(&self.row) {
            return State::Polling(self.poll(cx, view, Question::Read));
        } else {
            return self.step_down(cx, view);
        };
        self.fail(cx, view, &failure, |_| true);
        State::Idle
    }

    /// Fails the requests that another owner can retry. If the partition has moved away, the rest get further rounds,
    /// since only this node can recognise their proposals.
    fn step_down(&mut self, cx: &mut Context<'_>, view: View<'_>) -> State {
        let has_moved =
            !view.placed(&self.row).readers().contains(&cx.me.node) && !flaw!(cx.config, abandons_rounds);
        let uncompared = u8::from(!view.may_vote(&self.row));
        let failure = Failure::QuorumNotMet { needed: needed(view), reached: 0, uncompared };
        self.fail(cx, view, &failure, |waiter| !has_moved || !waiter.may_have_written());
        if self.batch.is_empty() { State::Idle } else { self.prepare(cx, view) }
    }

    /// A request that has written under an earlier epoch may have been missed, however high the others' are.
    fn fence(&self) -> Option<Epoch> {
        self.batch.iter().filter_map(|waiter| waiter.mandate.fence).min()
    }

    fn poll(&mut self, cx: &Context<'_>, view: View<'_>, question: Question) -> Box<Poll> {
        self.serial += 1;
        let Self { op, serial, purge_epoch, basis: (epoch, _), .. } = *self;
        let fence = self.fence();
        let request = VoteRequest {
            op,
            serial,
            row: self.row.clone(),
            epoch,
            purge_epoch,
            known: None,
            question,
            fence,
        };
        let poll = Box::new(Poll::new(cx, view, request));
        for node in poll.with(|status| status == Status::Failed) {
            trace::note(cx, &mut self.batch, node, poll.phase(), || {
                RoundStep::Failed("down; not contacted".to_owned())
            });
        }
        poll
    }

    fn voted(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        mut poll: Box<Poll>,
        from: NodeId,
        reply: VoteReply,
    ) -> State {
        let is_own = from == cx.me.node;
        let phase = poll.phase();
        if !matches!(reply.vote, KeyVote::Applied(_)) {
            trace::note(cx, &mut self.batch, from, phase, || trace::step_of(view, &reply.vote));
            if phase == RoundPhase::Accept && !poll.is_released {
                // The local store has refused the proposal, so it exists nowhere.
                self.batch.iter_mut().for_each(|waiter| _ = waiter.attempts.pop());
            }
        }
        match reply.vote {
            KeyVote::Applied(hash) if !poll.is_released => {
                poll.is_released = true;
                poll.request.known = hash;
            }
            KeyVote::Applied(_) => {}
            KeyVote::Granted { record, purge_epoch } => {
                self.highest =
                    record.as_ref().map_or(self.highest, |record| record.promised().max(self.highest));
                poll.set(from, Status::Granted);
                poll.found.add(record, reply.wall);
                if phase == RoundPhase::Read {
                    return self.read(cx, view, poll, purge_epoch);
                }
            }
            KeyVote::Preempted(ballot) => {
                self.highest = self.highest.max(ballot);
                return self.back_off(cx, phase);
            }
            KeyVote::Outdated(raised)
                if phase == RoundPhase::Accept && poll.is_released && flaw!(cx.config, restamps_accept) =>
            {
                self.purge_epoch = raised;
                poll.request.purge_epoch = raised;
                poll.set(from, Status::Unasked);
            }
            // Promises of an earlier epoch may have been purged.
            KeyVote::Outdated(raised) => {
                self.purge_epoch = self.purge_epoch.max(raised);
                return self.prepare(cx, view);
            }
            KeyVote::Failed(failure) if is_own => return self.stall(cx, view, &poll, &failure),
            _ if is_own => return self.stall(cx, view, &poll, &unavailable(view)),
            KeyVote::Missing => {
                poll.have_proposal.retain(|node| *node != from);
                poll.set(from, Status::Unasked);
            }
            KeyVote::WrongPlacement => poll.retry_soon(cx, from),
            KeyVote::Abstains => poll.set(from, Status::Abstains),
            KeyVote::Failed(_) => poll.set(from, Status::Failed),
        }
        State::Polling(poll)
    }

    /// Handles a record read in the given purge epoch. The local one comes first, and decides whether to read
    /// the others.
    fn read(&mut self, cx: &mut Context<'_>, view: View<'_>, mut poll: Box<Poll>, purge_epoch: u64) -> State {
        let is_same_epoch =
            if poll.is_released { purge_epoch == self.purge_epoch } else { purge_epoch >= self.purge_epoch };
        self.purge_epoch = self.purge_epoch.max(purge_epoch);
        let record = poll.found.record.clone().unwrap_or_default();
        if !record.is_settled() && record.promised().node != cx.me.node && self.preemptions == 0 {
            // Another proposer may be about to finish.
            return self.back_off(cx, RoundPhase::Read);
        }
        if !is_same_epoch || !record.is_settled() {
            return self.prepare(cx, view);
        }
        if !poll.is_released {
            if !self.still_leads(cx, &record) && would_write(cx, view, &self.row, &self.batch, &record) {
                return self.prepare(cx, view);
            }
            poll.is_released = true;
            poll.request.known = Some(record.hash());
        }
        State::Polling(poll)
    }

    /// Whether the last decision was this incarnation's. Its next ballot then needs no prepare, as no other lies between.
    fn still_leads(&self, cx: &Context<'_>, settled: &Record) -> bool {
        let last = settled.accepted();
        last == self.highest
            && (last.node, last.op.incarnation, last.epoch)
                == (cx.me.node, cx.ids.incarnation(), self.purge_epoch)
    }

    fn prepare(&mut self, cx: &mut Context<'_>, view: View<'_>) -> State {
        self.purge_epoch = self.purge_epoch.max(self.highest.epoch);
        let epoch = if flaw!(cx.config, ballot_without_epoch) { 0 } else { self.purge_epoch };
        let round = self.highest.round.saturating_add(1);
        self.highest = Ballot { epoch, round, node: cx.me.node, op: cx.ids.operation() };
        State::Polling(self.poll(cx, view, Question::Vote(Motion::Prepare(self.highest))))
    }

    fn won(&mut self, cx: &mut Context<'_>, view: View<'_>, poll: Poll) -> State {
        trace::note(cx, &mut self.batch, cx.me.node, poll.phase(), || RoundStep::Majority);
        if poll.phase() != RoundPhase::Read {
            self.phase_us = cx.now.monotonic.0.saturating_sub(poll.began.0).clamp(PHASE_US_MIN, PHASE_US_MAX);
        }
        let others = poll.granted().filter(|&node| node != cx.me.node).collect();
        match poll.request.question {
            Question::Probe | Question::Read => self.evaluate(cx, view, &poll, None),
            Question::Vote(Motion::Prepare(ballot)) => self.evaluate(cx, view, &poll, Some(ballot)),
            Question::Vote(Motion::Accept(ballot, proposal)) => {
                let mut commit = self.poll(cx, view, Question::Vote(Motion::Commit(ballot, Some(proposal))));
                commit.have_proposal = others;
                State::Polling(commit)
            }
            Question::Vote(Motion::Commit(..)) => {
                self.store_hints(cx, view, &poll);
                let last = self.batch.iter_mut().filter_map(|waiter| waiter.attempts.pop());
                let results = last.map(|(_, evaluated)| evaluated).collect();
                self.answer(cx, view, results)
            }
        }
    }

    /// Applies the batch to the majority's record. Without a `promised` ballot, the record came from a read,
    /// and has no unfinished round.
    fn evaluate(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        poll: &Poll,
        promised: Option<Ballot>,
    ) -> State {
        let mut draft = match Draft::new(cx, view, &self.row, &poll.found, self.purge_epoch) {
            Ok(draft) => draft,
            Err(failure) => return self.stall(cx, view, poll, &failure),
        };
        let results: Vec<Evaluated> = self.batch.iter().map(|waiter| draft.apply(cx, waiter)).collect();
        let record = poll.found.record.clone().unwrap_or_default();
        let ballot = match promised {
            Some(ballot) => ballot,
            None if !draft.is_changed && self.is_final(poll, &record) => {
                return self.answer(cx, view, results);
            }
            None if self.still_leads(cx, &record) => Ballot { op: cx.ids.operation(), ..self.highest },
            None => return self.prepare(cx, view),
        };
        self.highest = self.highest.max(ballot);
        self.batch
            .iter_mut()
            .zip(results)
            .for_each(|(waiter, evaluated)| waiter.attempts.push((ballot, evaluated)));
        State::Polling(self.poll(
            cx,
            view,
            Question::Vote(Motion::Accept(ballot, draft.into_proposal(ballot))),
        ))
    }

    /// Whether a read needs no round. The last proposer must be among the responses, as only it may hold its next proposal.
    fn is_final(&self, poll: &Poll, settled: &Record) -> bool {
        !poll.found.records_differ
            && (settled.votes.is_none() || poll.granted().any(|node| node == settled.accepted().node))
            && !self.batch.iter().any(Waiter::may_have_written)
    }

    /// Responds to the batch. For fairness, a compare-and-swap winner gets its response after the losers,
    /// including queued ones. Otherwise it would learn the new version first and win every round.
    fn answer(&mut self, cx: &mut Context<'_>, view: View<'_>, results: Vec<Evaluated>) -> State {
        let mut winners = Vec::new();
        for (waiter, evaluated) in self.batch.drain(..).zip(results) {
            if evaluated.result.is_ok() && waiter.is_blind_put() {
                self.succeeded = self
                    .succeeded
                    .into_iter()
                    .chain([waiter.arrival()])
                    .max_by_key(|arrival| arrival.instant());
            }
            if evaluated.writes && waiter.is_swap() {
                winners.push((waiter, evaluated));
            } else {
                waiter.answer(cx, view, &self.row, evaluated, 0);
            }
        }
        self.release(cx, view);
        let is_contended = !winners.is_empty() && self.queue.iter().any(Waiter::is_swap);
        self.held = winners;
        self.held_until = cx.now.monotonic.plus_ms(HOLD_MS_MAX + cx.farthest_ms);
        if !is_contended || self.deadline <= self.held_until {
            self.release(cx, view);
        }
        self.preemptions = 0;
        self.stalls = 0;
        State::Idle
    }

    fn release(&mut self, cx: &mut Context<'_>, view: View<'_>) {
        self.held.drain(..).for_each(|(waiter, evaluated)| waiter.answer(cx, view, &self.row, evaluated, 0));
        self.held_until = Instant(u64::MAX);
    }

    /// Owners that miss the commit get the record by hinted handoff.
    fn store_hints(&self, cx: &mut Context<'_>, view: View<'_>, poll: &Poll) {
        let unresponsive =
            poll.with(|status| matches!(status, Status::Asked(_))).filter(|&node| !view.members.is_up(node));
        for owner in poll.with(|status| status == Status::Failed).chain(unresponsive) {
            let kind = OpKind::StoreHint { owner, body: HintBody::Mark, purge_epoch: self.purge_epoch };
            cx.update_row(view.synced(self.row.clone(), kind), Pending::Handoff(HandoffStep::Store));
            cx.note_hints(1);
        }
    }

    /// Leaves a rival the time for its remaining phases, plus a random share that doubles with each preemption.
    fn back_off(&mut self, cx: &mut Context<'_>, phase: RoundPhase) -> State {
        self.preemptions += 1;
        self.batch.iter_mut().for_each(|waiter| waiter.retries += 1);
        let round_trip_us = cx.farthest_ms * 1_000;
        let phase_us = self.phase_us.max(round_trip_us);
        let spread_us = (phase_us << self.preemptions.min(8)).min(8 * PHASE_US_MAX + 2 * round_trip_us);
        let pause_us = 2 * phase_us + cx.entropy.draw_u64() % spread_us;
        self.pause(cx, phase, pause_us)
    }

    /// Handles a round that cannot reach a majority.
    fn stall(&mut self, cx: &mut Context<'_>, view: View<'_>, poll: &Poll, failure: &Failure) -> State {
        self.stalls += 1;
        let gives_up = self.stalls > STALLS_MAX;
        self.fail(cx, view, failure, |waiter| gives_up || !waiter.may_have_written());
        if self.batch.is_empty() {
            self.stalls = 0;
            return State::Idle;
        }
        self.pause(cx, poll.phase(), STALL_US)
    }

    fn pause(&mut self, cx: &Context<'_>, phase: RoundPhase, pause_us: u64) -> State {
        trace::note(cx, &mut self.batch, cx.me.node, phase, || RoundStep::Retry(pause_us));
        State::Paused(Instant(cx.now.monotonic.0.saturating_add(pause_us)))
    }

    fn fail(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        failure: &Failure,
        is_failed: impl Fn(&Waiter) -> bool,
    ) {
        self.batch
            .extract_if(.., |waiter| is_failed(waiter))
            .for_each(|waiter| waiter.fail(cx, view, &self.row, failure));
    }

    fn expire(&mut self, cx: &mut Context<'_>, view: View<'_>) {
        let now = cx.now.monotonic;
        if now < self.deadline {
            return;
        }
        let failure =
            if let State::Polling(poll) = &self.state { poll.failure(view) } else { unavailable(view) };
        let (late, queue): (VecDeque<_>, _) = self.queue.drain(..).partition(|waiter| waiter.deadline <= now);
        self.queue = queue;
        self.batch.extend(late);
        self.fail(cx, view, &failure, |waiter| waiter.deadline <= now);
        let deadlines = self.batch.iter().chain(&self.queue).map(|waiter| waiter.deadline);
        self.deadline = deadlines.min().unwrap_or(Instant(u64::MAX));
    }
}

//! One round of convergent updates on a key: a quorum read, then one write for the whole batch (rule P18).
//!
//! Requests that arrive meanwhile wait for the next round, so a hot key costs one read and one sync per batch.

use std::collections::VecDeque;

use dynamo_types::error::{BusyCause, Failure};
use dynamo_types::wire::conditional::{RoundPhase, RoundStep};
use dynamo_types::wire::rpc::Answer;
use dynamo_types::wire::update::{Operation, Update, Updated};

use super::waiter::{Evaluated, Waiter, Writers, copies_value};
use super::{BATCH_MAX, is_queue_full, trace, unavailable};
use crate::context::Context;
use crate::coordinator::get::Get;
use crate::coordinator::put::Put;
use crate::coordinator::resend::Acknowledgements;
use crate::coordinator::settings::Settings;
use crate::coordinator::{Event, RequestParams, Step};
use crate::ids::OpId;
use crate::interface::message::Epoch;
use crate::record::row::Row;
use crate::record::{Read, SiteContext, UpdateBatch};
use crate::store::{Outcome, StoreFailure, WriteResult};
use crate::time::Instant;
use crate::view::View;

#[derive(Debug)]
enum Phase {
    Idle,
    Read(Box<Get>),
    Write(Box<Put>),
}

/// A round, and the requests that wait for the key.
#[derive(Debug)]
pub(in crate::coordinator) struct Converge {
    row: Row,
    /// Shared by every request in the batch.
    settings: Settings,
    fence: Option<Epoch>,
    phase: Phase,
    batch: Vec<Waiter>,
    queue: VecDeque<Waiter>,
    /// Whether the store has applied the batch.
    is_applied: bool,
    /// Whether the read has reached a majority of the owners.
    has_read_majority: bool,
    /// The size of the collection, which the batch rewrites once.
    entries: usize,
    /// The timer of the current read or write.
    wake: Instant,
    /// The earliest deadline of any request.
    deadline: Instant,
}

impl Converge {
    /// The batch is the convergent requests that have these settings and this epoch.
    pub(super) fn new(row: Row, settings: Settings, fence: Option<Epoch>, waiters: VecDeque<Waiter>) -> Self {
        let deadline = waiters.iter().map(|waiter| waiter.deadline).min().unwrap_or(Instant(u64::MAX));
        let mut batch = Vec::new();
        let mut queue = VecDeque::new();
        for waiter in waiters {
            if waiter.is_convergent
                && (waiter.settings, waiter.mandate.fence) == (settings, fence)
                && batch.len() < BATCH_MAX
                && waiter.may_pass(queue.front())
            {
                batch.push(waiter);
            } else {
                queue.push_back(waiter);
            }
        }
        Self {
            row,
            settings,
            fence,
            phase: Phase::Idle,
            batch,
            queue,
            is_applied: false,
            has_read_majority: false,
            entries: 0,
            wake: deadline,
            deadline,
        }
    }

    pub(in crate::coordinator) fn row(&self) -> &Row {
        &self.row
    }

    /// The epoch of the round, until it has responded.
    pub(in crate::coordinator) fn fence(&self) -> Option<Epoch> {
        if self.batch.is_empty() { None } else { self.fence }
    }

    /// The number of batched and queued requests.
    pub(in crate::coordinator) fn waiting(&self) -> usize {
        self.batch.len() + self.queue.len()
    }

    /// When the oldest unanswered request of the batch began.
    pub(in crate::coordinator) fn unanswered_since(&self) -> Option<Instant> {
        self.batch.first().map(|waiter| waiter.stopwatch.began)
    }

    /// Whether the round is in its write phase, and so may still store a hint.
    pub(in crate::coordinator) fn is_writing(&self) -> bool {
        matches!(self.phase, Phase::Write(_))
    }

    /// After the round: the requests that still wait, and the write if it has yet to reach some owners.
    pub(super) fn into_rest(self) -> (VecDeque<Waiter>, Option<(Box<Put>, Instant)>) {
        (self.queue, if let Phase::Write(put) = self.phase { Some((put, self.wake)) } else { None })
    }

    /// Fails all requests.
    pub(in crate::coordinator) fn end(&self, cx: &mut Context<'_>, state_version: u64, failure: &Failure) {
        for (caller, failure) in self.batch.iter().chain(&self.queue).map(|waiter| waiter.ending(failure)) {
            cx.answer(caller, state_version, Err(failure));
        }
    }

    /// Handles an event, and returns the operation's id. Each phase has its own, so that late responses do
    /// not count.
    pub(in crate::coordinator) fn on(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        op: OpId,
        event: Event,
        acknowledgements: &Acknowledgements,
    ) -> (OpId, Step) {
        self.expire(cx, view);
        let is_starting = matches!(self.phase, Phase::Idle);
        let (op, step) = match event {
            Event::Submitted(waiter) if is_queue_full(cx, &self.queue) => {
                waiter.fail(cx, view, &self.row, &cx.busy(BusyCause::Key));
                (op, Step::Wait(self.wake))
            }
            Event::Submitted(waiter) => {
                self.deadline = self.deadline.min(waiter.deadline);
                self.queue.push_back(*waiter);
                (op, Step::Wait(self.wake))
            }
            _ if view.is_retired(&self.row) => (op, self.fail(cx, view, &Failure::UnknownBucket)),
            // Nothing was written, so the requests can go to the next coordinator, or to the next era.
            Event::Fenced { is_replaced, .. }
                if !self.is_writing() && (is_replaced || self.lacks_spare_owner(view)) =>
            {
                (op, self.fail(cx, view, &unavailable(view)))
            }
            // A tombstone collection came between the read and the write, so nothing was applied.
            Event::StoreFailed(StoreFailure::Outdated { .. }) if !self.is_applied => self.read(cx, view),
            Event::Applied(Outcome::Row(WriteResult { needs_reread: true, .. })) => self.read(cx, view),
            _ if is_starting => self.read(cx, view),
            event => self.advance(cx, view, op, event, acknowledgements),
        };
        match step {
            Step::Wait(wake) => {
                self.wake = wake;
                (op, if self.batch.is_empty() { Step::Done } else { Step::Wait(wake.min(self.deadline)) })
            }
            _ => (op, Step::Done),
        }
    }

    fn advance(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        op: OpId,
        mut event: Event,
        acknowledgements: &Acknowledgements,
    ) -> (OpId, Step) {
        match std::mem::replace(&mut self.phase, Phase::Idle) {
            Phase::Idle => (op, Step::Done),
            Phase::Read(mut get) => {
                let next = get.handle(cx, view, op, event);
                self.after_read(cx, view, get, next)
            }
            Phase::Write(mut put) => {
                match &mut event {
                    Event::Applied(Outcome::Row(WriteResult { updated, record, .. })) => {
                        self.applied(std::mem::take(updated));
                        if record.is_none() {
                            // The key does not exist, and the updates have not created it.
                            self.answer(cx, view);
                            return (op, Step::Done);
                        }
                    }
                    Event::Corrupt => _ = put.lose_copy(&self.row, cx.now.monotonic),
                    _ => {}
                }
                let step = put.on(cx, view, op, event, acknowledgements);
                (op, self.after_write(cx, view, put, step))
            }
        }
    }

    fn read(&mut self, cx: &mut Context<'_>, view: View<'_>) -> (OpId, Step) {
        self.batch.iter_mut().for_each(|waiter| waiter.slot = None);
        self.phase = Phase::Idle;
        if flaw!(cx.config, skips_read) || self.batch.is_empty() {
            return self.write(cx, view, None, None);
        }
        // Additions proceed without the read, so it must leave them time.
        let is_likely = self.lack_of_owners(view).is_none();
        let half_ms = self.latest_deadline().since_ms(cx.now.monotonic).div_ceil(2);
        let wait_ms =
            if is_likely { half_ms } else { half_ms.min(cx.config.reroute_after_ms + cx.quorum_rtt_ms) };
        let op = cx.ids.operation();
        let deadline = cx.now.monotonic.plus_ms(wait_ms.max(1));
        let params = RequestParams::for_update(cx, deadline, self.fence, self.is_traced());
        let settings =
            Settings { strict: self.settings.strict || self.settings.needs_majority, ..self.settings };
        let (get, step) = Get::for_update(cx, view, op, params, &self.row, settings);
        self.after_read(cx, view, get, (op, step))
    }

    /// Whether an owner has failed, so that a majority may need each of the others.
    fn lacks_spare_owner(&self, view: View<'_>) -> bool {
        view.local_readers_of(&self.row).iter().any(|&owner| !view.members.is_responsive(owner))
    }

    /// The failure to report if fewer than R owners are up.
    fn lack_of_owners(&self, view: View<'_>) -> Option<Failure> {
        let owners = view.local_readers_of(&self.row);
        let needed = self.settings.quorums.for_list(view.state(), owners).r();
        let reached = owners.iter().map(|&owner| u8::from(view.members.is_up(owner))).sum();
        (reached < needed).then_some(Failure::QuorumNotMet { needed, reached, uncompared: 0 })
    }

    fn after_read(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        mut get: Box<Get>,
        next: (OpId, Step),
    ) -> (OpId, Step) {
        trace::note_steps(cx, &mut self.batch, RoundPhase::Read, get.take_events());
        if next.1 != Step::Done {
            self.phase = Phase::Read(get);
            return next;
        }
        if get.lacks_memory() {
            return (next.0, self.fail(cx, view, &cx.busy(BusyCause::Memory)));
        }
        self.has_read_majority = get.has_read_majority(view);
        let (read, failure) = get.into_read();
        let seems_expired =
            read.as_ref().and_then(|(record, _)| record.expires()).is_some_and(|at| at <= cx.cluster_time);
        // The update would store that expiry, on the word of one clock (rule P5).
        if seems_expired && !view.members.clocks.are_compared(view.state()) {
            return (next.0, self.fail(cx, view, &unavailable(view)));
        }
        self.entries = read.as_ref().map_or(0, |(record, _)| record.entries().len());
        match &failure {
            None => trace::note(cx, &mut self.batch, cx.me.node, RoundPhase::Read, || RoundStep::Majority),
            // What this node stored alone would merge with later writes.
            Some(failure) if !self.settings.has_responsive_quorum(view, &self.row) => {
                return (next.0, self.fail(cx, view, failure));
            }
            Some(failure) => self
                .batch
                .extract_if(.., |waiter| waiter.needs_read())
                .for_each(|waiter| waiter.fail(cx, view, &self.row, failure)),
        }
        let state = view.state();
        let bucket = self.row.bucket();
        if !state.has_local_conditions(bucket) {
            let is_decided =
                read.as_ref().is_some_and(|(record, _)| record.is_decided_string(cx.cluster_time));
            // A former coordinator's proposal may have been decided, so consensus has to complete it first (rule P19).
            let is_pending = self.fence.is_some()
                && failure.is_none()
                && !state.merges_across_sites(bucket)
                && view.may_propose(&self.row)
                && read.as_ref().is_some_and(|(record, _)| record.is_pending());
            // The setting or the sites may have changed while a conditional update waited.
            let needs_consensus = |update: &Update| {
                let stays_local =
                    update.may_converge() || (update.is_local && state.merges_across_sites(bucket));
                !stays_local || is_pending || (is_decided && copies_value(update))
            };
            self.defer_to_consensus(needs_consensus);
        }
        self.write(cx, view, read, failure.or_else(|| self.lack_of_owners(view)))
    }

    /// Returns the matching requests to the front of the queue, with those that must not pass them.
    fn defer_to_consensus(&mut self, needs_consensus: impl Fn(&Update) -> bool) {
        let mut deferred = Vec::new();
        let mut at = 0;
        while let Some(waiter) = self.batch.get_mut(at) {
            waiter.is_convergent = !waiter.update().is_some_and(&needs_consensus);
            if waiter.is_convergent && waiter.may_pass(deferred.first()) {
                at += 1;
            } else {
                deferred.push(self.batch.remove(at));
            }
        }
        deferred.into_iter().rev().for_each(|waiter| self.queue.push_front(waiter));
    }

    fn write(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        read: Option<Read>,
        read_failure: Option<Failure>,
    ) -> (OpId, Step) {
        let op = cx.ids.operation();
        Waiter::sort_late_first(cx, &mut self.batch);
        let Some(first) = self.batch.first() else { return (op, Step::Done) };
        let has_sites =
            view.state().merges_across_sites(self.row.bucket()) && !flaw!(cx.config, updates_as_one_site);
        let mut updates = Vec::with_capacity(self.batch.len());
        updates.extend(self.batch.iter().filter_map(Waiter::update).cloned());
        let arrivals = self.batch.iter().map(|waiter| waiter.arrival().wall(cx, cx.cluster_time));
        let late = self.batch.iter().enumerate().filter_map(|(at, waiter)| {
            let now = cx.cluster_time;
            let writers = if waiter.mandate.is_unbroken { Writers::ThisNode(now) } else { Writers::Any(now) };
            Some((at, waiter.late(cx, view, writers)?))
        });
        // An update that has given up the order can still reach a majority, and then it counts as part of the order.
        let is_ordered = view.state().has_epochs() && view.state().is_ordered(self.row.bucket());
        let is_in_order = (self.fence.is_some() || (is_ordered && self.has_read_majority))
            && read_failure.is_none()
            && read.as_ref().is_none_or(|(record, _)| view.is_from_own_site(record));
        let batch = UpdateBatch {
            updates,
            arrived: arrivals.max().unwrap_or(cx.cluster_time),
            late: late.collect(),
            confirms_put: is_in_order && read.is_some(),
            // Puts that take no turns could keep an update reading.
            rereads_after_put: is_in_order && !view.has_distant_owner(&self.row),
            takeover: first.takeover(cx),
            read,
            read_failure,
            request: first.identity.id,
            environment: first.environment(view, &self.row, cx.cluster_time),
            sites: has_sites.then(|| SiteContext {
                are_in_sync: view.members.are_sites_in_sync(cx.now.monotonic),
                secret: view.metadata.secret.clone(),
                token: self.row.token(),
            }),
            #[cfg(feature = "flaws")]
            flaws: cx.config.flaws,
        };
        let params = RequestParams::for_update(cx, self.latest_deadline(), self.fence, self.is_traced());
        let step = match Put::for_update(cx, view, op, params, (&self.row, self.settings), batch) {
            Ok((put, step)) => {
                self.batch.iter_mut().enumerate().for_each(|(slot, waiter)| waiter.slot = Some(slot));
                self.after_write(cx, view, put, step)
            }
            Err(failure) => self.fail(cx, view, &failure),
        };
        (op, step)
    }

    fn after_write(&mut self, cx: &mut Context<'_>, view: View<'_>, mut put: Box<Put>, step: Step) -> Step {
        trace::note_steps(cx, &mut self.batch, RoundPhase::Replicate, put.take_events());
        match put.take_outcome() {
            Some(Ok(())) => {
                trace::note(cx, &mut self.batch, cx.me.node, RoundPhase::Replicate, || RoundStep::Majority);
                self.answer(cx, view);
            }
            Some(Err(failure)) => self.write_failed(cx, view, failure),
            None => {}
        }
        if step != Step::Done {
            self.phase = Phase::Write(put);
        }
        step
    }

    /// Gives each request its result. Some may have expired meanwhile.
    fn applied(&mut self, results: Vec<Result<Updated, Failure>>) {
        let mut results = results.into_iter().enumerate();
        for waiter in &mut self.batch {
            let slot = waiter.slot.take();
            // Deleting a missing key leaves a tombstone, which can still remove a write that this node has missed.
            let deletes =
                waiter.update().is_some_and(|update| update.operations.contains(&Operation::Delete));
            waiter.applied = results.find(|&(at, _)| Some(at) == slot).map(|(_, result)| Evaluated {
                writes: result
                    .as_ref()
                    .is_ok_and(|updated| updated.is_written || (deletes && updated.is_applied)),
                result: result.map(Answer::Updated),
            });
        }
        self.is_applied = true;
    }

    fn answer(&mut self, cx: &mut Context<'_>, view: View<'_>) {
        let merged_items = self.entries / self.batch.len().max(1);
        for mut waiter in self.batch.drain(..) {
            if let Some(evaluated) = waiter.applied.take() {
                waiter.answer(cx, view, &self.row, evaluated, merged_items);
            }
        }
    }

    /// The outcome is unknown only for an update that has changed the local record, or still may.
    fn write_failed(&mut self, cx: &mut Context<'_>, view: View<'_>, mut failure: Failure) {
        if let Failure::OutcomeUnknown { needed, reached } = failure {
            failure = Failure::QuorumNotMet { needed, reached, uncompared: 0 };
        } else {
            self.batch.iter_mut().for_each(|waiter| waiter.slot = None);
        }
        self.fail(cx, view, &failure);
    }

    fn fail(&mut self, cx: &mut Context<'_>, view: View<'_>, failure: &Failure) -> Step {
        self.batch.drain(..).for_each(|waiter| waiter.fail(cx, view, &self.row, failure));
        self.phase = Phase::Idle;
        Step::Done
    }

    fn expire(&mut self, cx: &mut Context<'_>, view: View<'_>) {
        let now = cx.now.monotonic;
        if now < self.deadline {
            return;
        }
        let (mut late, queue): (VecDeque<_>, _) =
            self.queue.drain(..).partition(|waiter| waiter.deadline <= now);
        self.queue = queue;
        late.extend(self.batch.extract_if(.., |waiter| waiter.deadline <= now));
        let needed = self.settings.quorums.for_list(view.state(), view.local_readers_of(&self.row)).w();
        let failure = Failure::QuorumNotMet { needed, reached: 0, uncompared: 0 };
        late.into_iter().for_each(|waiter| waiter.fail(cx, view, &self.row, &failure));
        let deadlines = self.batch.iter().chain(&self.queue).map(|waiter| waiter.deadline);
        self.deadline = deadlines.min().unwrap_or(Instant(u64::MAX));
    }

    fn latest_deadline(&self) -> Instant {
        self.batch.iter().map(|waiter| waiter.deadline).max().unwrap_or(self.deadline)
    }

    fn is_traced(&self) -> bool {
        self.batch.iter().any(|waiter| waiter.events.is_some())
    }
}

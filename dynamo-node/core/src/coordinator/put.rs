//! Coordinates a quorum write (Dynamo §4.5, §4.6): creates the version locally, replicates the merged record
//! once it is applied, and counts durable acknowledgements.
//!
//! After responding, it continues until every owner has the write or a hint is stored for it.

mod for_update;
mod hints;

use std::sync::Arc;

use shared::error::Failure;
use shared::id::{NodeId, RequestId};
use shared::level::Durability;
use shared::token::PartitionId;
use shared::wire::Feature;
use shared::wire::client::{self, Written};
use shared::wire::rpc::{Answer, Stamping};
use smallvec::SmallVec;

use super::intake::{RequestIdentity, bounds, check_length, write_of};
use super::never_retried::NeverRetried;
use super::ranking::{FirstRound, SecondRound};
use super::resend::ResendTimer;
use super::settings::{Overrides, Settings};
use super::spread::Spread;
use super::stopwatch::Stopwatch;
use super::trace::TraceLog;
use super::{Event, RequestParams, Step};
use crate::busy::Busy;
use crate::context::{Caller, Context};
use crate::ids::OpId;
use crate::measure::Kind;
use crate::message::{Body, Replicate, ReplicateEncoded, transfer_ms};
use crate::pending::Pending;
use crate::record::{Encoded, Record, Write};
use crate::ring::preference::Target;
use crate::row::Row;
use crate::store::{Found, OpKind, Outcome, StoreFailure, StoreQuery, WriteResult};
use crate::tally::Verdict;
use crate::time::{Instant, Timestamp};
use crate::version::{Actor, Dot, context};
use crate::view::View;

/// The result reported to a put's sender.
#[derive(Debug, Clone, Copy)]
pub(super) enum Ending {
    Written {
        is_second_round: bool,
    },
    /// This caller will send a second round.
    Outranked(Caller),
    Failed,
}

/// The state of one put.
#[derive(Debug)]
pub(super) struct Put {
    /// `None` once the response is sent.
    caller: Option<Caller>,
    request: RequestId,
    row: Row,
    partition: PartitionId,
    settings: Settings,
    as_owner: bool,
    spread: Spread,
    first_round: Option<FirstRound>,
    /// The write for the second round.
    second_write: Option<Box<Write>>,
    /// Whether an earlier round was written, which makes the outcome of any failure unknown.
    is_repeated: bool,
    /// The local record, once the write is applied.
    record: Option<Arc<Record>>,
    /// The write's dot, if this operation created the version.
    minted: Option<Dot>,
    /// The purge epoch in which `record` was read (rule P9).
    purge_epoch: u64,
    /// Whether a replica rejected that epoch, so that the record must be reread before it is resent.
    is_outdated: bool,
    stopwatch: Stopwatch,
    log: TraceLog,
    value_bytes: usize,
    reroute_at: Instant,
    hint_at: Instant,
    /// When to retry the nodes that reported a placement or epoch mismatch.
    retry_at: Option<Instant>,
    /// Runs once the record has been sent.
    resend: Option<ResendTimer>,
    deadline: Instant,
    reads_at: Timestamp,
    /// For [`Caller::Round`], until it is collected.
    outcome: Option<Result<(), Failure>>,
    stamping: Stamping,
    ending: Ending,
}

/// The retry delay after a placement mismatch, during which the stale side can fetch newer metadata.
const PLACEMENT_RETRY_MS: u64 = 25;

impl Put {
    /// Validates the request and submits it to the store. On failure, nothing was written.
    pub(super) fn start(
        cx: &mut Context<'_>,
        view: View<'_>,
        op: OpId,
        params: RequestParams,
        identity: RequestIdentity,
        request: &client::Put,
        never_retried: &NeverRetried,
    ) -> Result<(Box<Self>, Step), Failure> {
        let state = view.state();
        let overrides =
            Overrides { w: request.w, strict: request.strict, durability: request.durability, r: None };
        let settings = Settings::of(state, request.bucket, overrides)?;
        let value_bytes = request.value.as_ref().map_or(0, shared::key::Value::len);
        check_length(value_bytes, settings.value_bytes_max)?;
        let row = Row::new(request.bucket, request.key.clone());
        let list = view.preference_list(&row);
        let mut write = write_of(cx, view, &row, view.placed(&row).readers(), identity, request, settings)?;
        // Release 0.1 does not age request ids on writes that leave no id, so its replicas would never
        // converge with ours.
        if state.protocol.supports(Feature::NeverRetriedWrites) {
            write.never_retried = never_retried.among(&write.past.requests);
        }
        let is_first_round = !matches!(identity.stamping, Stamping::Above(_));
        let spread = Spread::plan(cx, view, list, settings, is_first_round.then_some(value_bytes))?;
        let mut put = Self::new(cx, view, params, identity.id, (row, spread, settings), value_bytes);
        (put.first_round, put.stamping) = (FirstRound::of(cx, identity, &write), identity.stamping);
        put.store(cx, view, op, write);
        cx.counters.puts += 1;
        let step = Step::Wait(put.reroute_at.min(put.deadline));
        Ok((put, step))
    }

    fn new(
        cx: &Context<'_>,
        view: View<'_>,
        params: RequestParams,
        request: RequestId,
        (row, spread, settings): (Row, Spread, Settings),
        value_bytes: usize,
    ) -> Box<Self> {
        let RequestParams { caller, deadline, reader, log } = params;
        let as_owner = spread.list.readers.contains(&cx.me.node);
        let holders = spread.list.holders.iter().copied();
        // Allow for the transfer time, or a large value still in flight would be sent again as a hint.
        let (transfer_ms, delay_ms) =
            (transfer_ms(value_bytes as u64), view.members.measured_delay_ms(holders.clone()));
        let hint_after_ms =
            cx.config.hint_after_ms + view.members.measured_delay_ms(spread.list.all_holders()) + transfer_ms;
        // Over a far link it needs several round trips to open the congestion window.
        let is_far = view.members.allowance_ms(holders) > 0;
        let reroute_after_ms = cx.config.reroute_after_ms + delay_ms + if is_far { transfer_ms } else { 0 };
        let partition = view.partition_of(&row);
        Box::new(Self {
            caller: Some(caller),
            request,
            partition,
            row,
            settings,
            as_owner,
            spread,
            first_round: None,
            second_write: None,
            is_repeated: false,
            record: None,
            minted: None,
            purge_epoch: 0,
            is_outdated: false,
            stopwatch: Stopwatch::start(cx, Kind::Put, partition),
            log,
            value_bytes,
            reroute_at: cx.now.monotonic.plus_ms(reroute_after_ms),
            hint_at: cx.now.monotonic.plus_ms(hint_after_ms),
            retry_at: None,
            resend: None,
            deadline,
            reads_at: reader.wall,
            outcome: None,
            stamping: Stamping::Coordinator,
            ending: Ending::Failed,
        })
    }

    /// Runs the second round under a new operation id, so that acknowledgements of the first do not count.
    pub(super) fn restart(&mut self, cx: &mut Context<'_>, view: View<'_>) -> (OpId, Step) {
        let (op, list) = (cx.ids.operation(), view.preference_list(&self.row));
        let as_owner = list.readers.contains(&cx.me.node);
        let (Some(write), Ok(spread)) =
            (self.second_write.take(), Spread::plan(cx, view, list, self.settings, None))
        else {
            self.store_hints(cx, view);
            self.respond(cx, view, Err(Failure::OutcomeUnknown { needed: self.spread.needed(), reached: 0 }));
            return (op, Step::Done);
        };
        (self.spread, self.as_owner, self.is_repeated) = (spread, as_owner, true);
        (self.record, self.retry_at, self.resend, self.is_outdated) = (None, None, None, false);
        self.store(cx, view, op, *write);
        (op, self.conclude(cx, view))
    }

    /// The caller, and the failure to report on abort: the put may have been written.
    pub(super) fn into_caller(self) -> (Option<Caller>, Failure) {
        let (needed, reached) = (self.spread.needed(), self.spread.reached());
        (self.caller.or(self.log.into_caller()), Failure::OutcomeUnknown { needed, reached })
    }

    /// The start time, if the put is unanswered.
    pub(super) fn unanswered_since(&self) -> Option<Instant> {
        self.caller.map(|_| self.stopwatch.began)
    }

    pub(super) fn row(&self) -> &Row {
        &self.row
    }

    /// Whether other writes should go on without this one, as when W is N and one owner is slow.
    pub(super) fn is_straggling(&self, cx: &Context<'_>, view: View<'_>) -> bool {
        self.spread.awaits_only_slow_nodes(cx, view)
    }

    pub(super) fn ending(&self) -> (RequestId, Ending) {
        (self.request, self.ending)
    }

    /// Expires this put if it counts the lost local copy of `row`. Returns whether it did.
    pub(super) fn lose_copy(&mut self, row: &Row, now: Instant) -> bool {
        let is_affected = self.row == *row && self.record.is_some() && self.caller.is_some();
        if is_affected {
            self.deadline = now;
        }
        is_affected
    }

    /// Sends the trace, if one was requested. Called when the put ends or its deadline passes.
    pub(super) fn send_trace(&mut self, cx: &mut Context<'_>, view: View<'_>) {
        if self.log.is_enabled() {
            let owners: Vec<NodeId> = self.spread.list.all_holders().collect();
            self.log.respond(cx, view, &owners, self.spread.needed());
        }
    }

    /// Has the local store create the new version.
    fn store(&mut self, cx: &mut Context<'_>, view: View<'_>, op: OpId, write: Write) {
        let (fresh, as_owner, absent) = self.prepare_store(cx, view);
        let mut bounds = bounds(cx, view, self.settings);
        // The sender of a first round may never send the second.
        bounds.is_all_or_nothing =
            matches!(self.stamping, Stamping::At(_)) && view.state().is_ordered(self.row.bucket());
        self.submit(
            cx,
            view,
            op,
            OpKind::Coordinate { write: Box::new(write), fresh, as_owner, absent, bounds },
        );
    }

    fn submit(&self, cx: &mut Context<'_>, view: View<'_>, op: OpId, kind: OpKind) {
        cx.lane(view.lane(self.row.clone(), self.settings.durability, kind), Pending::Coordinator(op));
    }

    /// Returns a fresh actor, whether this node is an owner, and the owners that are skipped, or absent without a
    /// fallback. The store marks those in the same batch.
    fn prepare_store(&mut self, cx: &mut Context<'_>, view: View<'_>) -> (Actor, bool, Vec<NodeId>) {
        self.log.absent(cx.now, view, &self.spread.list.holders);
        self.log.absent(cx.now, view, &self.spread.list.remote);
        self.log.asked(cx.now, cx.me.node, self.spread.own_hinted_owner());
        let absent: Vec<NodeId> = if self.as_owner {
            let unseen = |&owner: &NodeId| {
                self.spread.is_skipped(owner)
                    || (!view.members.is_up(owner) && !self.spread.has_fallback_for(owner))
            };
            self.spread.uncovered().filter(unseen).collect()
        } else {
            cx.counters.fallback_puts += 1;
            self.spread.own_hinted_owner().into_iter().collect()
        };
        cx.note_hints(absent.len());
        absent.iter().for_each(|&owner| self.spread.cover(owner));
        (Actor::of(cx.me.node, cx.entropy.draw_u64()), self.as_owner, absent)
    }

    pub(super) fn on(&mut self, cx: &mut Context<'_>, view: View<'_>, op: OpId, event: Event) -> Step {
        match event {
            Event::Applied(Outcome::Lane(write_result)) => self.applied(cx, view, op, write_result),
            Event::Applied(Outcome::Query(Found::Held { record, purge_epoch, .. })) => {
                self.on_reread(cx, op, record, purge_epoch);
            }
            Event::Synced(durability) => self.confirmed(cx, cx.me.node, None, durability),
            Event::StoreFailed(failure) => return self.store_failed(cx, view, failure),
            Event::Stored { from, fallback_for, durability, outranked_by } => {
                if let Some(round) = &mut self.first_round {
                    round.note(outranked_by);
                }
                self.confirmed(cx, from, fallback_for, durability);
            }
            Event::NotStored { from, reason } => {
                self.log.failed(cx.now, from, &reason);
                self.spread.discount(from);
                self.reroute(cx, view, op);
            }
            Event::Unreachable { node } => {
                self.log.unreachable(cx.now, node);
                self.spread.discount(node);
                self.reroute(cx, view, op);
            }
            Event::Connected { node } if self.caller.is_some() => {
                let missing = self.spread.unresponsive().filter(|target| target.node == node).collect();
                self.send(cx, op, missing);
            }
            Event::Unresponsive { .. } => self.reroute(cx, view, op),
            Event::WrongPlacement { from } if self.spread.mark_for_retry(from) => {
                self.log.failed(cx.now, from, &"ring version mismatch; retrying");
                self.retry_at = Some(cx.now.monotonic.plus_ms(PLACEMENT_RETRY_MS));
            }
            Event::Outdated { from, raised } if self.spread.mark_for_retry(from) => {
                self.log.failed(cx.now, from, &"the record was read before a tombstone collection; retrying");
                cx.follow_epoch(view.raise(self.partition, raised));
                self.is_outdated = true;
                self.retry_at = Some(cx.now.monotonic.plus_ms(PLACEMENT_RETRY_MS));
            }
            Event::MetadataChanged => self.metadata_changed(cx, view, op),
            Event::Timer => self.on_timer(cx, view, op),
            _ => {}
        }
        self.conclude(cx, view)
    }

    /// Replicates the record once it is applied locally, in parallel with the local sync (rule P2).
    fn applied(&mut self, cx: &mut Context<'_>, view: View<'_>, op: OpId, write_result: WriteResult) {
        let Some(record) = write_result.record else { return };
        cx.counters.lww_losses += write_result.losses.lww;
        cx.counters.superseded_overflow += write_result.losses.superseded_overflow;
        cx.counters.truncated_entries += write_result.losses.truncated_entries;
        (self.purge_epoch, self.minted) = (write_result.purge_epoch, write_result.minted);
        match write_result.minted {
            None if self.caller == Some(Caller::Round) => {}
            None => cx.counters.duplicate_requests += 1,
            Some(_) if record.is_conflict() => cx.counters.siblings_made += 1,
            Some(_) => {}
        }
        self.log.minted(cx.now, view, write_result.minted, &record);
        if self.as_owner {
            self.spread.covered().for_each(|owner| self.log.hinted(cx.now, owner));
        }
        self.record = Some(record);
        let bytes = write_result.encoded.as_ref().map_or(self.value_bytes, |encoded| encoded.bytes().len());
        let delay_ms = view.members.measured_delay_ms(self.spread.list.holders.iter().copied());
        self.resend = Some(ResendTimer::for_write(cx, bytes, delay_ms));
        self.allow_for_siblings(bytes);
        // Release 0.1 does not accept pre-encoded records.
        let encoded =
            write_result.encoded.filter(|_| view.state().protocol.supports(Feature::EncodedRecords));
        let targets: SmallVec<[Target; 4]> = self.spread.targets().collect();
        targets.into_iter().for_each(|target| self.send_to(cx, op, target, encoded.as_ref()));
    }

    /// The whole record is replicated. While the owners store a large one, copies for fallbacks would only slow them
    /// down. Fallbacks are still asked well before local hints cover the owners.
    fn allow_for_siblings(&mut self, record_bytes: usize) {
        let extra_ms = transfer_ms(record_bytes.saturating_sub(self.value_bytes) as u64);
        let spare_ms = self.hint_at.min(self.deadline).since_ms(self.reroute_at) / 2;
        self.reroute_at = self.reroute_at.plus_ms(extra_ms.min(spare_ms));
    }

    /// Resends the record after rereading it in the current purge epoch.
    ///
    /// If the record does not cover the write, the write was either replaced and purged, or quarantined with
    /// a restored store. Acknowledgements of that record would not make the write durable, so the targets
    /// count as failed.
    fn on_reread(&mut self, cx: &mut Context<'_>, op: OpId, record: Option<Arc<Record>>, purge_epoch: u64) {
        let targets = self.spread.take_misplaced();
        let knows = |record: &Arc<Record>| {
            record.knows(self.request) || self.minted.is_some_and(|dot| record.clock.contains(dot))
        };
        if let Some(record) = record.filter(knows) {
            (self.record, self.purge_epoch) = (Some(record), purge_epoch);
            self.send(cx, op, targets);
            return;
        }
        for target in targets {
            self.log.failed(cx.now, target.node, &"the coordinator no longer has the write; not retried");
            self.spread.discount(target.node);
            self.spread.cover(target.node);
        }
    }

    fn send(&mut self, cx: &mut Context<'_>, op: OpId, targets: Vec<Target>) {
        targets.into_iter().for_each(|target| self.send_to(cx, op, target, None));
    }

    /// `encoded` is the record as stored locally, which saves an owner from encoding and hashing it.
    fn send_to(&mut self, cx: &mut Context<'_>, op: OpId, target: Target, encoded: Option<&Encoded>) {
        let Target { node, fallback_for } = target;
        let Some(record) = self.record.as_ref().filter(|_| node != cx.me.node) else { return };
        let (row, epoch) = (self.row.clone(), self.spread.list.epoch);
        let (durability, purge_epoch) = (self.settings.durability, self.purge_epoch);
        let body = if let Some(encoded) = encoded.filter(|_| fallback_for.is_none()).cloned() {
            Body::ReplicateEncoded(ReplicateEncoded { op, row, epoch, encoded, durability, purge_epoch })
        } else {
            let (record, refills) = (Arc::clone(record), false);
            Body::Replicate(Replicate {
                op,
                row,
                epoch,
                record,
                fallback_for,
                durability,
                refills,
                purge_epoch,
            })
        };
        self.log.asked(cx.now, node, fallback_for);
        cx.send(node, body);
    }

    /// Handles an acknowledgement. It counts only if it has the requested durability (rule P11).
    fn confirmed(
        &mut self,
        cx: &mut Context<'_>,
        from: NodeId,
        fallback_for: Option<NodeId>,
        durability: Durability,
    ) {
        let counts = durability >= self.settings.durability && self.spread.confirm(from, fallback_for);
        let fallback_for = fallback_for.or(self.spread.hinted_owner_of(from));
        self.log.stored(cx.now, from, fallback_for, durability, counts);
        if counts {
            self.stopwatch.counted(cx, from, self.spread.verdict());
        }
    }

    /// Switches to the new replica lists if the partition's placement has changed.
    fn metadata_changed(&mut self, cx: &mut Context<'_>, view: View<'_>, op: OpId) {
        let list = view.preference_list(&self.row);
        if list.epoch != self.spread.list.epoch {
            let targets = self.spread.move_to(view, list);
            self.retry_at = None;
            self.send(cx, op, targets);
        }
    }

    /// Sends the record to more nodes if an owner has failed or is late.
    fn reroute(&mut self, cx: &mut Context<'_>, view: View<'_>, op: OpId) {
        if self.record.is_some() {
            let more = self.spread.more_targets(view, cx.now.monotonic >= self.reroute_at);
            self.send(cx, op, more);
        }
    }

    fn on_timer(&mut self, cx: &mut Context<'_>, view: View<'_>, op: OpId) {
        let now = cx.now.monotonic;
        if self.retry_at.is_some_and(|retry_at| now >= retry_at) {
            self.retry_at = None;
            if std::mem::take(&mut self.is_outdated) {
                let query = StoreQuery::Held { row: self.row.clone(), partition: self.partition };
                cx.query(query, Pending::Coordinator(op));
            } else {
                let targets = self.spread.take_misplaced();
                self.send(cx, op, targets);
            }
        }
        if self.caller.is_some() && now < self.deadline {
            self.resend_if_due(cx, view, op);
        }
        if now >= self.reroute_at {
            self.reroute(cx, view, op);
        }
        if now >= self.hint_at.min(self.deadline) {
            self.store_hints(cx, view);
        }
    }

    /// Merging a record twice changes nothing, so this is safe for an increment too.
    fn resend_if_due(&mut self, cx: &mut Context<'_>, view: View<'_>, op: OpId) {
        let Some(timer) = self.resend.filter(|timer| cx.now.monotonic >= timer.at) else { return };
        let missing =
            self.spread.unresponsive().filter(|target| !timer.is_queued_at(cx, view, target.node)).collect();
        self.resend = Some(timer.doubled(cx.now.monotonic));
        self.send(cx, op, missing);
    }

    /// Fails the put after the local store rejected it. This round wrote and sent nothing.
    fn store_failed(&mut self, cx: &mut Context<'_>, view: View<'_>, failure: StoreFailure) -> Step {
        let node = cx.name();
        self.log.failed(cx.now, cx.me.node, &failure);
        if matches!(failure, StoreFailure::Corrupt(_)) {
            cx.corrupt_rows.push(self.row.clone());
        }
        let failure = match failure {
            _ if self.is_repeated || self.record.is_some() => {
                Failure::OutcomeUnknown { needed: self.spread.needed(), reached: 0 }
            }
            StoreFailure::NoMemory => Busy::Memory.failure(cx),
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
        self.respond(cx, view, Err(failure));
        Step::Done
    }

    fn respond(&mut self, cx: &mut Context<'_>, view: View<'_>, result: Result<Answer, Failure>) {
        match self.caller.take() {
            Some(Caller::Round) => self.outcome = Some(result.map(drop)),
            Some(caller) => {
                self.stopwatch.answered(cx, &self.row, self.value_bytes, result.as_ref());
                self.log.answer(cx, view, caller, result);
            }
            None => {}
        }
    }

    /// Responds once the quorum is decided, and returns the next step.
    fn conclude(&mut self, cx: &mut Context<'_>, view: View<'_>) -> Step {
        // Fail fast on a lost quorum. A retry under the same id may still reach it.
        let is_lost = self.spread.verdict() == Verdict::Lost && self.record.is_some();
        let is_over = is_lost || cx.now.monotonic >= self.deadline;
        if self.spread.verdict() == Verdict::Reached && (is_over || !self.awaits_owner(cx, view)) {
            match self.end_first_round(cx) {
                None => self.answer(cx, view),
                Some(SecondRound::BySender(rival)) => {
                    self.ending = self.caller.map_or(Ending::Failed, Ending::Outranked);
                    self.respond(cx, view, Ok(Answer::Outranked(rival.into())));
                }
                Some(SecondRound::Here(write)) => {
                    self.second_write = Some(write);
                    return Step::Restart;
                }
            }
        } else if is_over {
            let (needed, reached) = (self.spread.needed(), self.spread.reached());
            self.respond(cx, view, Err(Failure::OutcomeUnknown { needed, reached }));
        }
        let is_answered = self.caller.is_none();
        let is_covered = self.spread.uncovered().next().is_none();
        if is_answered && is_covered {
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
        cx.now.monotonic < self.reroute_at && self.spread.awaits_owner(view)
    }

    fn end_first_round(&mut self, cx: &Context<'_>) -> Option<SecondRound> {
        let record = self.record.as_ref().filter(|_| self.caller.is_some())?;
        self.first_round.take()?.end(cx, record, self.log.is_enabled())
    }

    fn next_wake(&self, cx: &Context<'_>, is_covered: bool) -> Instant {
        let now = cx.now.monotonic;
        let hint_at = if is_covered { None } else { Some(self.hint_at) };
        let reroute_at = self.caller.map(|_| self.reroute_at);
        let resend_at = self.caller.and(self.resend).map(|timer| timer.at);
        let ahead = [reroute_at, resend_at, hint_at, self.retry_at, Some(self.deadline)];
        let ahead = ahead.into_iter().flatten().filter(|&wake| wake > now);
        // All timers are in the past only if the last wake-up left work undone, so retry shortly.
        ahead.min().unwrap_or(now.plus_ms(cx.config.retry_after_ms))
    }

    fn answer(&mut self, cx: &mut Context<'_>, view: View<'_>) {
        let (Some(record), Some(_)) = (&self.record, self.caller) else { return };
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
        self.ending = Ending::Written { is_second_round: matches!(self.stamping, Stamping::Above(_)) };
        self.respond(cx, view, Ok(Answer::Written(written)));
    }
}

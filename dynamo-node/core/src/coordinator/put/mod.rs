//! Coordinates a quorum write (Dynamo §4.5, §4.6): creates the version locally, replicates the merged record
//! once it is applied, and counts durable acknowledgements.
//!
//! After responding, it continues until every owner has the write or a hint is stored for it.

mod conclusion;
mod for_update;
mod hints;
mod phase;

use std::sync::Arc;

use dynamo_types::error::Failure;
use dynamo_types::id::{NodeId, RequestId};
use dynamo_types::level::Durability;
use dynamo_types::map::ConflictPolicy;
use dynamo_types::token::PartitionId;
use dynamo_types::wire::client;
use dynamo_types::wire::rpc::Stamping;
use smallvec::SmallVec;

pub(super) use self::phase::Ending;
use self::phase::{Phase, Replication, Response, Round};
use super::intake::{RequestIdentity, bounds, check_length, write_of};
use super::never_retried::NeverRetried;
use super::overtaking::{Arrival, RecentWrites, is_blind};
use super::ranking::FirstRound;
use super::resend::{Acknowledgements, ResendTimer};
use super::settings::{Overrides, Settings};
use super::spread::Spread;
use super::stopwatch::Stopwatch;
use super::trace::TraceLog;
use super::{Event, RequestParams, Step};
use crate::context::{Caller, Context};
use crate::ids::OpId;
use crate::interface::measure::Kind;
use crate::interface::message::{Body, Epoch, Replicate, ReplicateEncoded, transfer_ms};
use crate::interface::pending::Pending;
use crate::record::row::Row;
use crate::record::{Bounds, Encoded, Record, Write};
use crate::ring::preference::Target;
use crate::store::{Found, OpKind, Outcome, StoreQuery, WriteResult};
use crate::time::{Instant, Timestamp};
use crate::version::Actor;
use crate::view::View;

/// The state of one put.
#[derive(Debug)]
pub(super) struct Put {
    phase: Phase,
    round: Round,
    response: Response,
    request: RequestId,
    row: Row,
    partition: PartitionId,
    settings: Settings,
    stamping: Stamping,
    fence: Option<Epoch>,
    /// The arrival of a blind last-writer-wins put, until its success has been noted (rule P22).
    blind: Option<Arrival>,
    /// Whether a later blind put has succeeded since this one began.
    is_replaced: bool,
    /// Whether this node is an owner. Otherwise it coordinates as a fallback.
    as_owner: bool,
    spread: Spread,
    value_bytes: usize,
    stopwatch: Stopwatch,
    log: TraceLog,
    /// When an owner that has not acknowledged is late, so that a fallback gets the record too.
    reroute_at: Instant,
    /// When this node stores hints for the owners that still lack the write.
    hint_at: Instant,
    deadline: Instant,
    /// The time by which the response judges whether a sibling has expired.
    reads_at: Timestamp,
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
        let settings = Settings::of(state, request.bucket, Overrides::from(request))?;
        let value_bytes = request.value.as_ref().map_or(0, dynamo_types::key::Value::len);
        check_length(value_bytes, settings.value_bytes_max)?;
        let row = Row::new(request.bucket, request.key.clone());
        let list = view.preference_list(&row);
        let mut write = write_of(cx, view, &row, view.placed(&row).readers(), identity, request, settings)?;
        if let Stamping::Backdated(origin) = identity.stamping {
            // Not in `write_of`: a linearizable bucket must know whether this request has a context.
            write.circumstances = origin.circumstances.unwrap_or(write.circumstances);
        }
        write.never_retried = never_retried.among(&write.past.requests);
        let is_first_round = !matches!(identity.stamping, Stamping::Above(_));
        let spread = Spread::plan(cx, view, list, settings, is_first_round.then_some(value_bytes))?;
        let earlier = params.previous.as_ref().and_then(|read| read.if_in_time(identity.arrival));
        let mut put = Self::new(cx, view, params, identity.id, (row, spread, settings), value_bytes);
        let mut bounds = bounds(cx, view, settings);
        // The sender of this round may never send the next.
        let may_be_repeated = match identity.stamping {
            Stamping::At(_) => true,
            Stamping::Above(_) => identity.repeats_rounds,
            _ => false,
        };
        bounds.is_all_or_nothing = may_be_repeated && state.is_ordered(request.bucket);
        let arrived = identity.arrival.wall(cx, cx.cluster_time);
        if let Stamping::Backdated(origin) = identity.stamping {
            // Unlike a restored version, a TTL change is a new write, which a late one must not undo.
            let is_new = origin.policy == ConflictPolicy::Siblings && origin.circumstances.is_none();
            bounds.arrived = is_new.then_some(arrived);
        } else {
            bounds.arrived = Some(arrived);
            bounds.late = identity.arrival.late(cx, cx.cluster_time);
            bounds.earlier = earlier;
            put.blind = (put.fence.is_some() && is_blind(view, request)).then_some(identity.arrival);
        }
        put.round = FirstRound::of(cx, identity, &write, bounds.late).map_or(Round::Only, Round::First);
        put.stamping = identity.stamping;
        put.store(cx, view, op, write, bounds);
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
        let RequestParams { caller, deadline, reader, log, fence, .. } = params;
        let as_owner = spread.list.readers.contains(&cx.me.node);
        let holders = spread.list.holders.iter().copied();
        // Allow for the transfer time, or a large value still in flight would be sent again as a hint.
        let transfer_ms = transfer_ms(value_bytes as u64);
        let delay_ms = view.members.measured_delay_ms(holders.clone());
        let hint_after_ms =
            cx.config.hint_after_ms + view.members.measured_delay_ms(spread.list.all_holders()) + transfer_ms;
        // Over a far link it needs several round trips to open the congestion window.
        let is_far = view.members.allowance_ms(holders) > 0;
        let slow_start_ms = if is_far { transfer_ms } else { 0 };
        let reroute_after_ms = cx.config.reroute_after_ms + delay_ms + slow_start_ms;
        let partition = view.partition_of(&row);
        Box::new(Self {
            phase: Phase::Storing,
            round: Round::Only,
            response: Response::Due(caller),
            request,
            partition,
            row,
            settings,
            stamping: Stamping::Coordinator,
            fence,
            blind: None,
            is_replaced: false,
            as_owner,
            spread,
            stopwatch: Stopwatch::start(cx, Kind::Put, partition),
            log,
            value_bytes,
            reroute_at: cx.now.monotonic.plus_ms(reroute_after_ms),
            hint_at: cx.now.monotonic.plus_ms(hint_after_ms),
            deadline,
            reads_at: reader.wall,
        })
    }

    /// Runs the second round under a new operation id, so that acknowledgements of the first do not count.
    pub(super) fn restart(&mut self, cx: &mut Context<'_>, view: View<'_>) -> (OpId, Step) {
        let op = cx.ids.operation();
        let list = view.preference_list(&self.row);
        let as_owner = list.readers.contains(&cx.me.node);
        let round = std::mem::replace(&mut self.round, Round::Second);
        let spread = Spread::plan(cx, view, list, self.settings, None);
        let (Round::Outranked(write), Ok(spread)) = (round, spread) else {
            self.store_hints(cx, view);
            self.fail(cx, view, Failure::OutcomeUnknown { needed: self.spread.needed(), reached: 0 });
            return (op, Step::Done);
        };
        self.phase = Phase::Storing;
        self.spread = spread;
        self.as_owner = as_owner;
        self.store(cx, view, op, *write, bounds(cx, view, self.settings));
        (op, self.conclude(cx, view))
    }

    /// The caller, and the failure to report on abort: the put may have been written.
    pub(super) fn into_caller(self) -> (Option<Caller>, Failure) {
        let needed = self.spread.needed();
        let reached = self.spread.reached();
        (self.response.caller().or(self.log.into_caller()), Failure::OutcomeUnknown { needed, reached })
    }

    /// The start time, if the put is unanswered.
    pub(super) fn unanswered_since(&self) -> Option<Instant> {
        self.response.is_due().then_some(self.stopwatch.began)
    }

    pub(super) fn row(&self) -> &Row {
        &self.row
    }

    /// The epoch of the put, until it has responded.
    pub(super) fn fence(&self) -> Option<Epoch> {
        if self.response.is_due() { self.fence } else { None }
    }

    pub(super) fn note_later_puts(&mut self, cx: &Context<'_>, recent: &RecentWrites) {
        self.is_replaced |=
            self.blind.is_some_and(|arrival| arrival.is_late(cx) && recent.has_replaced(&self.row, arrival));
    }

    /// The arrival of a blind put that has just succeeded.
    pub(super) fn take_success(&mut self) -> Option<Arrival> {
        if matches!(self.response, Response::Sent(Ending::Written)) { self.blind.take() } else { None }
    }

    /// Whether other writes should go on without this one, as when W is N and one owner is slow.
    pub(super) fn is_straggling(&self, cx: &Context<'_>, view: View<'_>) -> bool {
        self.spread.awaits_only_slow_nodes(cx, view)
    }

    pub(super) fn ending(&self) -> (RequestId, Ending) {
        match &self.response {
            Response::Sent(ending) => (self.request, ending.clone()),
            Response::Due(_) | Response::Ready(_) => (self.request, Ending::Failed),
        }
    }

    /// Expires this put if it counts the lost local copy of `row`. Returns whether it did.
    pub(super) fn lose_copy(&mut self, row: &Row, now: Instant) -> bool {
        let is_affected = self.row == *row && self.phase.is_replicating() && self.response.is_due();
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
    fn store(&mut self, cx: &mut Context<'_>, view: View<'_>, op: OpId, write: Write, bounds: Bounds) {
        let (fresh, as_owner, absent) = self.prepare_store(cx, view);
        let kind = OpKind::Coordinate { write: Box::new(write), fresh, as_owner, absent, bounds };
        self.submit(cx, view, op, kind);
    }

    fn submit(&self, cx: &mut Context<'_>, view: View<'_>, op: OpId, kind: OpKind) {
        cx.update_row(
            view.row_op(self.row.clone(), self.settings.durability, kind),
            Pending::Coordinator(op),
        );
    }

    /// Returns a fresh actor, whether this node is an owner, and the owners that are skipped, or absent without a
    /// fallback. The store marks those in the same batch.
    fn prepare_store(&mut self, cx: &mut Context<'_>, view: View<'_>) -> (Actor, bool, Vec<NodeId>) {
        self.log.absent(cx.now, view, &self.spread.list.holders);
        self.log.absent(cx.now, view, &self.spread.list.remote);
        self.log.asked(cx.now, cx.me.node, self.spread.own_hinted_owner());
        let absent: Vec<NodeId> = if self.as_owner {
            let needs_hint = |&owner: &NodeId| {
                self.spread.is_skipped(owner)
                    || (!view.members.is_up(owner) && !self.spread.has_fallback_for(owner))
            };
            self.spread.uncovered().filter(needs_hint).collect()
        } else {
            cx.counters.fallback_puts += 1;
            self.spread.own_hinted_owner().into_iter().collect()
        };
        cx.note_hints(absent.len());
        absent.iter().for_each(|&owner| self.spread.cover(owner));
        let fresh = Actor::of(cx.me.node, cx.entropy.draw_u64());
        (fresh, self.as_owner, absent)
    }

    pub(super) fn on(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        op: OpId,
        event: Event,
        acknowledgements: &Acknowledgements,
    ) -> Step {
        match event {
            // Updates of a missing key have outlived their round, and stored nothing.
            Event::Applied(Outcome::Row(WriteResult { record: None, .. })) => return Step::Done,
            Event::Applied(Outcome::Row(write_result)) => self.applied(cx, view, op, write_result),
            Event::Applied(Outcome::Query(Found::Held { record, purge_epoch, .. })) => {
                self.on_reread(cx, op, record, purge_epoch);
            }
            Event::Synced(durability) => self.confirmed(cx, cx.me.node, None, durability),
            Event::StoreFailed(failure) => return self.store_failed(cx, view, failure),
            Event::Stored { from, fallback_for, durability, outranked_by, is_replaced } => {
                match &mut self.round {
                    // Another round would bring it back.
                    Round::First(_) if is_replaced => self.round = Round::Only,
                    Round::First(round) => round.note(outranked_by),
                    _ => {}
                }
                self.confirmed(cx, from, fallback_for, durability);
            }
            Event::NotStored { from, reason } => {
                self.log.failed(cx.now, from, &reason);
                self.spread.discount(from);
                self.reroute(cx, view, op);
            }
            Event::Fenced { from, is_replaced, .. } => self.fenced(cx, view, from, is_replaced),
            Event::Unreachable { node } => {
                self.log.unreachable(cx.now, node);
                self.spread.discount(node);
                self.reroute(cx, view, op);
            }
            Event::Connected { node } if self.response.is_due() => {
                let missing = self.spread.unresponsive().filter(|target| target.node == node).collect();
                self.send(cx, op, missing);
            }
            Event::Unresponsive { .. } => self.reroute(cx, view, op),
            Event::WrongPlacement { from } if self.spread.mark_for_retry(from) => {
                self.log.failed(cx.now, from, &"ring version mismatch; retrying");
                self.retry_soon(cx, false);
            }
            Event::Outdated { from, raised } if self.spread.mark_for_retry(from) => {
                self.log.failed(cx.now, from, &"the record was read before a tombstone collection; retrying");
                cx.follow_epoch(view.raise(self.partition, raised));
                self.retry_soon(cx, true);
            }
            Event::MetadataChanged => self.metadata_changed(cx, view, op),
            Event::Timer => self.on_timer(cx, view, op, acknowledgements),
            _ => {}
        }
        self.conclude(cx, view)
    }

    fn retry_soon(&mut self, cx: &Context<'_>, is_outdated: bool) {
        if let Some(replication) = self.phase.replication_mut() {
            replication.retry_at = Some(cx.now.monotonic.plus_ms(PLACEMENT_RETRY_MS));
            replication.is_outdated |= is_outdated;
        }
    }

    /// Replicates the record once it is applied locally, in parallel with the local sync (rule P2).
    fn applied(&mut self, cx: &mut Context<'_>, view: View<'_>, op: OpId, write_result: WriteResult) {
        let Some(record) = write_result.record else { return };
        cx.counters.lww_losses += write_result.losses.lww;
        cx.counters.superseded_overflow += write_result.losses.superseded_overflow;
        cx.counters.truncated_entries += write_result.losses.truncated_entries;
        match write_result.minted {
            None if self.response.caller() == Some(Caller::Round) => {}
            None => cx.counters.duplicate_requests += 1,
            Some(_) if record.is_conflict() => cx.counters.siblings_made += 1,
            Some(_) => {}
        }
        self.log.minted(cx.now, view, write_result.minted, &record);
        if self.as_owner {
            self.spread.covered().for_each(|owner| self.log.hinted(cx.now, owner));
        }
        let bytes = write_result.encoded.as_ref().map_or(self.value_bytes, |encoded| encoded.bytes().len());
        let delay_ms = view.members.measured_delay_ms(self.spread.list.holders.iter().copied());
        self.phase = Phase::Replicating(Replication {
            record,
            read_at: self.stopwatch.began,
            minted: write_result.minted,
            purge_epoch: write_result.purge_epoch,
            is_outdated: false,
            retry_at: None,
            resend: ResendTimer::for_write(cx, bytes, delay_ms),
        });
        self.allow_for_siblings(bytes);
        let targets: SmallVec<Target, 4> = self.spread.targets().collect();
        targets.into_iter().for_each(|target| self.send_to(cx, op, target, write_result.encoded.as_ref()));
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
        let Some(replication) = self.phase.replication_mut() else { return };
        let targets = self.spread.take_misplaced();
        let covers_write = |record: &Arc<Record>| {
            record.knows(self.request) || replication.minted.is_some_and(|dot| record.clock.contains(dot))
        };
        if let Some(record) = record.filter(covers_write) {
            replication.record = record;
            replication.read_at = cx.now.monotonic;
            replication.purge_epoch = purge_epoch;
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
        let Phase::Replicating(Replication { ref record, purge_epoch, .. }) = self.phase else { return };
        if node == cx.me.node {
            return;
        }
        let row = self.row.clone();
        let epoch = self.spread.list.epoch;
        let durability = self.settings.durability;
        let fence = if self.spread.is_local_owner(node) { self.fence() } else { None };
        let is_resent = fence.is_some() && matches!(&self.round, Round::First(round) if round.is_resent());
        let resent = is_resent.then_some(self.request);
        let body = if let (Some(encoded), None, None) = (encoded, fallback_for, resent) {
            let encoded = encoded.clone();
            Body::ReplicateEncoded(ReplicateEncoded {
                op,
                row,
                epoch,
                encoded,
                durability,
                purge_epoch,
                fence,
            })
        } else {
            Body::Replicate(Replicate {
                op,
                row,
                epoch,
                record: Arc::clone(record),
                fallback_for,
                durability,
                refills: false,
                purge_epoch,
                fence,
                resent,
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
            if let Some(replication) = self.phase.replication_mut() {
                replication.retry_at = None;
            }
            self.send(cx, op, targets);
        }
    }

    /// Sends the record to more nodes if an owner has failed or is late.
    fn reroute(&mut self, cx: &mut Context<'_>, view: View<'_>, op: OpId) {
        if self.phase.is_replicating() {
            let is_late = cx.now.monotonic >= self.reroute_at;
            let more = self.spread.more_targets(view, is_late);
            self.send(cx, op, more);
        }
    }

    fn on_timer(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        op: OpId,
        acknowledgements: &Acknowledgements,
    ) {
        let now = cx.now.monotonic;
        if let Some(replication) = self.phase.replication_mut()
            && replication.retry_at.take_if(|retry_at| now >= *retry_at).is_some()
        {
            if std::mem::take(&mut replication.is_outdated) {
                let query = StoreQuery::Held { row: self.row.clone(), partition: self.partition };
                cx.query(query, Pending::Coordinator(op));
            } else {
                let targets = self.spread.take_misplaced();
                self.send(cx, op, targets);
            }
        }
        if self.response.is_due() && now < self.deadline {
            self.resend_if_due(cx, view, op, acknowledgements);
        }
        if now >= self.reroute_at {
            self.reroute(cx, view, op);
        }
        if now >= self.hint_at.min(self.deadline) {
            self.store_hints(cx, view);
        }
    }

    /// Merging a record twice changes nothing, so this is safe for an increment too.
    fn resend_if_due(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        op: OpId,
        acknowledgements: &Acknowledgements,
    ) {
        let Some(replication) = self.phase.replication_mut() else { return };
        let timer = replication.resend;
        if cx.now.monotonic < timer.at {
            return;
        }
        let is_queued = |node| timer.is_queued_at(cx, view, node, acknowledgements.before(node, op));
        let missing = self.spread.unresponsive().filter(|target| !is_queued(target.node)).collect();
        replication.resend = timer.doubled(cx.now.monotonic);
        self.send(cx, op, missing);
    }
}

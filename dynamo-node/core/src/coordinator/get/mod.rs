//! Coordinates a quorum read (Dynamo §4.5, §5): responds after R replicas with all concurrent siblings, then
//! runs read repair in the background. A busy node queries only the R fastest replicas at first.

mod digests;
mod for_update;
mod hedge_targets;
mod memory;
mod repair;
mod responses;

use std::sync::Arc;

use dynamo_types::error::Failure;
use dynamo_types::id::NodeId;
use dynamo_types::wire::client;
use dynamo_types::wire::rpc::Answer;
use smallvec::SmallVec;

use self::digests::Digests;
use self::hedge_targets::hedge_after_ms;
use self::responses::{ReadResponse, is_found};
use super::reading::{Reader, get_response};
use super::resend::ResendTimer;
use super::settings::{Overrides, Settings};
use super::stopwatch::Stopwatch;
use super::trace::TraceLog;
use super::{Event, RequestParams, Step};
use crate::collections::small::{NodeMap, NodeSet};
use crate::context::{Caller, Context};
use crate::ids::OpId;
use crate::interface::measure::Kind;
use crate::interface::message::{Body, Held};
use crate::interface::pending::Pending;
use crate::record::row::Row;
use crate::record::{Record, RecordHash};
use crate::ring::preference::{PreferenceList, Target};
use crate::store::{Found, Outcome, StoreFailure, StoreQuery};
use crate::tally::{Tally, Verdict};
use crate::time::Instant;
use crate::view::View;

/// The nodes to query, usually three.
type Targets = SmallVec<Target, 3>;

/// The state of one get.
#[derive(Debug)]
pub(super) struct Get {
    /// `None` once the response is sent.
    caller: Option<Caller>,
    /// Whether the get has no caller, and runs only for its read repair.
    is_for_repair: bool,
    /// Whether this is a watch's poll, which does not count as foreground load.
    pub(super) is_poll: bool,
    row: Row,
    settings: Settings,
    list: PreferenceList,
    /// The remote owners and fallbacks to query.
    others: Targets,
    /// Owners that are queried only if needed, at `hedge_targets_at` at the latest.
    hedge_targets: Targets,
    hedge_targets_at: Instant,
    /// Whether it began with hedge targets.
    is_hedged: bool,
    /// A replica that responded early when all were queried. The coordinator takes it to rank replicas.
    fast_replica: Option<NodeId>,
    tally: Tally,
    /// How many responses did not count towards R (rule P7).
    uncompared: u8,
    /// The hash of each responding replica's record. `None`: not found.
    answers: NodeMap<Option<RecordHash>>,
    /// Owners that failed to read the row.
    unreadable: NodeSet,
    /// Owners without data loss that have responded, with or without a record.
    intact_owners: NodeSet,
    /// The hash of the local record, once it is part of `merged`.
    known: Option<RecordHash>,
    /// Its Merkle leaf, if the record came from disk.
    known_leaf: Option<u64>,
    digests: Digests,
    /// The merge of all responses.
    merged: Option<Arc<Record>>,
    /// The oldest purge epoch of those responses, which is the epoch of the merge.
    purge_epoch: Option<u64>,
    /// The newest purge epoch in any response.
    newest_epoch: u64,
    stopwatch: Stopwatch,
    log: TraceLog,
    /// The nodes that reported a placement mismatch or had no memory, and when to retry them.
    misplaced: NodeSet,
    retry_at: Option<Instant>,
    memory_refusals: u8,
    /// The nodes that were asked again because of their silence.
    resent: Vec<NodeId>,
    /// When to query the other replicas without waiting for the local read. `None`: already done.
    hedge_at: Option<Instant>,
    resend: ResendTimer,
    deadline: Instant,
    linger_until: Instant,
    reader: Reader,
}

/// The retry delay after a placement mismatch, during which the stale side can fetch newer metadata.
const PLACEMENT_RETRY_MS: u64 = 25;

impl Get {
    /// Validates the request and starts reading. Fails if too few replicas are reachable.
    pub(super) fn start(
        cx: &mut Context<'_>,
        view: View<'_>,
        op: OpId,
        params: RequestParams,
        asked: client::Get,
        is_poll: bool,
    ) -> Result<(Box<Self>, Step), Failure> {
        let overrides = Overrides { r: asked.r, strict: asked.strict, ..Overrides::default() };
        let settings = Settings::of(view.state(), asked.bucket, overrides)?;
        let mut get = Self::new(cx, view, params, Row::new(asked.bucket, asked.key), settings);
        get.is_poll = is_poll;
        get.ask(cx, view, op)?;
        cx.counters.gets += 1;
        let step = Step::Wait(get.next_wake());
        Ok((get, step))
    }

    fn new(
        cx: &Context<'_>,
        view: View<'_>,
        params: RequestParams,
        row: Row,
        settings: Settings,
    ) -> Box<Self> {
        let RequestParams { caller, deadline, reader, log } = params;
        let list = list_for(view, &row, caller == Caller::Internal);
        let mut needed = settings.quorums.for_list(view.state(), &list.readers).r();
        if caller == Caller::Internal {
            // A repair has to read whoever is left.
            let survivors = list.readers.iter().filter(|&&owner| !view.state().is_lost(owner)).count();
            needed = needed.min(u8::try_from(survivors).unwrap_or(u8::MAX)).max(1);
        }
        let tally = Tally::new(needed);
        let stopwatch = Stopwatch::start(cx, Kind::Get, view.partition_of(&row));
        Box::new(Self {
            caller: Some(caller),
            is_for_repair: caller == Caller::Internal,
            is_poll: false,
            list,
            row,
            settings,
            others: Targets::new(),
            hedge_targets: Targets::new(),
            hedge_targets_at: cx.now.monotonic.plus_ms(hedge_after_ms(cx, view)),
            is_hedged: false,
            fast_replica: None,
            tally,
            uncompared: 0,
            answers: NodeMap::default(),
            unreadable: NodeSet::default(),
            intact_owners: NodeSet::default(),
            known: None,
            known_leaf: None,
            digests: Digests::default(),
            merged: None,
            purge_epoch: None,
            newest_epoch: 0,
            stopwatch,
            log,
            misplaced: NodeSet::default(),
            retry_at: None,
            memory_refusals: 0,
            resent: Vec::new(),
            hedge_at: None,
            resend: ResendTimer::new(deadline, 0),
            deadline,
            linger_until: deadline,
            reader,
        })
    }

    pub(super) fn into_caller(self) -> Option<Caller> {
        self.caller.or(self.log.into_caller())
    }

    /// The start time, if the get is unanswered and counts as load.
    pub(super) fn unanswered_since(&self) -> Option<Instant> {
        (self.caller.is_some() && !self.is_poll).then_some(self.stopwatch.began)
    }

    pub(super) fn row(&self) -> &Row {
        &self.row
    }

    /// Sends the trace, if one was requested.
    pub(super) fn send_trace(&mut self, cx: &mut Context<'_>, view: View<'_>) {
        self.log.respond(cx, view, &self.list.readers, self.tally.needed());
    }

    /// Chooses the replicas and queries them, starting with the local one.
    fn ask(&mut self, cx: &mut Context<'_>, view: View<'_>, op: OpId) -> Result<(), Failure> {
        let me = cx.me.node;
        let asked = read_targets(view, &self.list, self.settings.strict);
        asked.iter().for_each(|target| self.tally.await_node(target.node));
        self.log.absent(cx.now, view, &self.list.readers);
        if self.tally.verdict() == Verdict::Lost {
            let needed = self.tally.needed();
            self.discourage_retry(cx, view);
            return Err(Failure::QuorumNotMet { needed, reached: 0, uncompared: 0 });
        }
        let own = asked.iter().copied().find(|target| target.node == me);
        self.others = asked;
        self.hedge_targets.clear();
        self.others.retain(|target| target.node != me);
        self.resend =
            ResendTimer::new(cx.now.monotonic, cx.config.forward_after_ms + self.measured_delay_ms(view));
        self.hedge_at = Some(cx.now.monotonic.plus_ms(hedge_after_ms(cx, view)));
        if let Some(own) = own {
            self.log.asked(cx.now, me, own.fallback_for);
            let query = StoreQuery::Held { row: self.row.clone(), partition: view.partition_of(&self.row) };
            cx.query(query, Pending::Coordinator(op));
        } else {
            self.read_remote(cx, view, op);
        }
        Ok(())
    }

    /// Handles an event, and returns the operation's id. A restart uses a new id, so that earlier responses
    /// do not count.
    pub(super) fn handle(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        op: OpId,
        event: Event,
    ) -> (OpId, Step) {
        if matches!(event, Event::MetadataChanged) && self.caller.is_some() {
            let list = list_for(view, &self.row, self.is_for_repair);
            if list.epoch != self.list.epoch {
                self.list = list;
                return self.restart(cx, view);
            }
        }
        match self.on(cx, view, op, event) {
            Step::Restart => self.restart(cx, view),
            step => (op, step),
        }
    }

    /// Restarts the read under a new operation id.
    fn restart(&mut self, cx: &mut Context<'_>, view: View<'_>) -> (OpId, Step) {
        self.tally = Tally::new(self.settings.quorums.for_list(view.state(), &self.list.readers).r());
        self.uncompared = 0;
        self.answers.clear();
        self.unreadable.clear();
        self.intact_owners.clear();
        self.known = None;
        self.digests = Digests::default();
        self.merged = None;
        self.purge_epoch = None;
        self.misplaced.clear();
        self.retry_at = None;
        let op = cx.ids.operation();
        let step = match self.ask(cx, view, op) {
            Ok(()) => Step::Wait(self.next_wake()),
            Err(failure) => {
                self.respond(cx, view, Err(failure));
                Step::Done
            }
        };
        (op, step)
    }

    /// Sends the local record's hash to the other replicas, which return their record only if it differs
    /// (rule P10).
    fn read_remote(&mut self, cx: &mut Context<'_>, view: View<'_>, op: OpId) {
        if self.hedge_at.take().is_some() {
            self.choose_source(cx, view);
            self.send_reads(cx, view, op, |_| true);
        }
    }

    /// Resends the read to the replicas that have not responded.
    fn resend(&mut self, cx: &mut Context<'_>, view: View<'_>, op: OpId) {
        self.resend = self.resend.doubled(cx.now.monotonic);
        self.digests.give_up_on_source();
        let awaited: Vec<NodeId> =
            self.others.iter().map(|target| target.node).filter(|node| self.tally.awaits(*node)).collect();
        self.resent.clone_from(&awaited);
        self.offer_known_hash(cx.me.node);
        self.send_reads(cx, view, op, |node| awaited.contains(&node));
    }

    /// Fires all expired timers. After a pause, several may be due together.
    fn on_timer(&mut self, cx: &mut Context<'_>, view: View<'_>, op: OpId) {
        let now = cx.now.monotonic;
        if self.hedge_at.is_some_and(|hedge_at| now >= hedge_at) {
            self.read_remote(cx, view, op);
        }
        if self.retry_at.is_some_and(|retry_at| now >= retry_at) {
            self.retry_at = None;
            self.offer_known_hash(cx.me.node);
            let misplaced = std::mem::take(&mut self.misplaced);
            self.send_reads(cx, view, op, |node| misplaced.contains(&node));
        }
        if self.caller.is_some() && now >= self.resend.at {
            self.resend(cx, view, op);
        }
    }

    /// The extra timeout for far replicas.
    fn allowance_ms(&self, view: View<'_>) -> u64 {
        view.members.allowance_ms(self.others.iter().map(|target| target.node))
    }

    fn measured_delay_ms(&self, view: View<'_>) -> u64 {
        view.members.measured_delay_ms(self.others.iter().map(|target| target.node))
    }

    /// The earliest timer.
    fn next_wake(&self) -> Instant {
        let soonest = self.resend.at.min(self.deadline);
        let hedge_targets_at = (!self.hedge_targets.is_empty()).then_some(self.hedge_targets_at);
        [self.retry_at, self.hedge_at, hedge_targets_at, self.digests.fetch_at()]
            .into_iter()
            .flatten()
            .fold(soonest, Instant::min)
    }

    fn send_reads(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        op: OpId,
        wanted: impl Fn(NodeId) -> bool,
    ) {
        for target in self.others.iter().filter(|target| wanted(target.node)) {
            let row = self.row.clone();
            let epoch = self.list.epoch;
            self.log.asked(cx.now, target.node, target.fallback_for);
            let known = self.known;
            let is_poll = self.is_poll;
            let wants_digest = self.wants_digest(view, target.node);
            // Only a hedged read saves the replica its disk read. The others also find corrupt copies.
            let known_leaf = if self.is_hedged && known.is_some() { self.known_leaf } else { None };
            cx.send(target.node, Body::Read { op, row, epoch, known, is_poll, wants_digest, known_leaf });
        }
    }

    fn on(&mut self, cx: &mut Context<'_>, view: View<'_>, op: OpId, event: Event) -> Step {
        let me = cx.me.node;
        match event {
            Event::Applied(Outcome::Query(Found::Held { record, hash, leaf, purge_epoch })) => {
                self.known_leaf = leaf;
                let held = record.map_or(Held::Nothing, Held::Record);
                let validity = view.validity(&self.row);
                let is_found = is_found(&held);
                if self.on_response(cx, view, me, ReadResponse { held, hash, validity, purge_epoch }) {
                    return self.start_over();
                }
                // A rejected local record was not merged, so replicas with the same hash must still send
                // theirs.
                self.known = if is_found { self.answers.get(&me).copied().flatten() } else { None };
                self.read_remote(cx, view, op);
            }
            Event::StoreFailed(StoreFailure::NoMemory) => return self.refuse_for_memory(cx, view),
            Event::NotStored { from, .. } if self.caller.is_none() => self.tally.discount(from),
            Event::NotStored { from, reason } if self.tally.awaits(from) => {
                self.log.failed(cx.now, from, &reason);
                if !self.ask_again_later(cx, view, from) {
                    return self.refuse_for_memory(cx, view);
                }
            }
            Event::StoreFailed(failure) => {
                self.local_read_failed(cx, &failure);
                self.read_remote(cx, view, op);
            }
            Event::ReadReply { from, held: Held::Digest(hash), validity, purge_epoch } => {
                self.digests.add(from, hash, validity, purge_epoch);
            }
            Event::ReadReply { from, held, validity, purge_epoch } if self.tally.awaits(from) => {
                let response = ReadResponse { held, hash: None, validity, purge_epoch };
                if self.on_response(cx, view, from, response) {
                    return self.start_over();
                }
            }
            Event::Unreachable { node } => {
                self.log.unreachable(cx.now, node);
                self.tally.discount(node);
            }
            // Until `hedge_at` is taken, nothing has been sent.
            Event::Connected { node }
                if self.caller.is_some() && self.hedge_at.is_none() && self.tally.awaits(node) =>
            {
                self.offer_known_hash(me);
                self.send_reads(cx, view, op, |target| target == node);
            }
            Event::WrongPlacement { from } if self.tally.awaits(from) => {
                self.log.failed(cx.now, from, &"ring version mismatch; retrying");
                self.misplaced.insert(from);
                self.retry_at = Some(cx.now.monotonic.plus_ms(PLACEMENT_RETRY_MS));
            }
            Event::Timer => self.on_timer(cx, view, op),
            _ => {}
        }
        if self.match_digests(cx, view, op) {
            return self.start_over();
        }
        self.hedge_if_needed(cx, view, op);
        self.conclude(cx, view, op)
    }

    /// Restarts because a merged response came from a restored store. Without a caller the get just ends,
    /// since the merge is unfit for read repair.
    fn start_over(&self) -> Step {
        if self.caller.is_some() { Step::Restart } else { Step::Done }
    }

    /// Responds once the quorum is decided, then waits briefly for the remaining replicas and runs read
    /// repair.
    fn conclude(&mut self, cx: &mut Context<'_>, view: View<'_>, op: OpId) -> Step {
        let now = cx.now.monotonic;
        let verdict = self.tally.verdict();
        if verdict == Verdict::Reached
            && let Some(until) = self.awaits_owner(cx, view)
        {
            return Step::Wait(self.next_wake().min(until));
        }
        if self.caller == Some(Caller::Round) && (verdict != Verdict::Pending || now >= self.deadline) {
            return Step::Done;
        }
        match verdict {
            Verdict::Reached => {
                if self.caller.is_some() {
                    self.linger(cx, view);
                    self.answer(cx, view);
                }
            }
            Verdict::Lost => self.give_up(cx, view, false),
            Verdict::Pending if now >= self.deadline => self.give_up(cx, view, true),
            Verdict::Pending => return Step::Wait(self.next_wake()),
        }
        if self.tally.is_complete() || now >= self.linger_until {
            self.repair(cx, view, op);
            return Step::Done;
        }
        Step::Wait(self.linger_until)
    }

    /// Until when a quorum that depends on a fallback waits for responsive owners. A fallback's hint may be older than
    /// what they have.
    fn awaits_owner(&self, cx: &Context<'_>, view: View<'_>) -> Option<Instant> {
        let owners = || self.list.readers.iter().copied();
        let counted = owners().filter(|&owner| self.tally.has_counted(owner)).count();
        let is_awaited = |owner| self.tally.awaits(owner) && view.members.may_answer_soon(cx, owner);
        let has_owner_quorum = counted >= usize::from(self.tally.needed());
        if self.caller.is_none() || has_owner_quorum || !owners().any(is_awaited) {
            return None;
        }
        let wait_ms = cx.config.reroute_after_ms + self.measured_delay_ms(view);
        let until = self.stopwatch.began.plus_ms(wait_ms).min(self.deadline);
        (cx.now.monotonic < until).then_some(until)
    }

    /// Sets how long to wait for late responses. A traced get never waits past its deadline.
    fn linger(&mut self, cx: &Context<'_>, view: View<'_>) {
        let until = cx.now.monotonic.plus_ms(cx.config.repair_linger_ms + self.allowance_ms(view));
        self.linger_until = if self.log.is_enabled() { until.min(self.deadline) } else { until };
    }

    fn respond(&mut self, cx: &mut Context<'_>, view: View<'_>, result: Result<Answer, Failure>) {
        if let Some(caller) = self.caller.take()
            && caller != Caller::Round
        {
            let bytes = self.merged.as_ref().map_or(0, |record| record.value_bytes());
            self.stopwatch.answered(cx, &self.row, bytes, result.as_ref());
            self.log.answer(cx, view, caller, result);
        }
    }

    fn answer(&mut self, cx: &mut Context<'_>, view: View<'_>) {
        let nothing = Record::default();
        let record = self.merged.as_deref().unwrap_or(&nothing);
        let got = get_response(cx, view, &self.row, record, self.reader, self.tally.reached());
        self.respond(cx, view, got.map(Answer::Got));
    }

    fn give_up(&mut self, cx: &mut Context<'_>, view: View<'_>, is_late: bool) {
        if self.caller.is_none() {
            return;
        }
        let needed = self.tally.needed();
        let reached = self.tally.reached();
        let uncompared = self.uncompared;
        let failure = if is_late {
            Failure::DeadlinePassed { needed, reached, uncompared }
        } else {
            Failure::QuorumNotMet { needed, reached, uncompared }
        };
        self.linger(cx, view);
        self.discourage_retry(cx, view);
        self.respond(cx, view, Err(failure));
    }

    /// Retries wait for failure detection, so they are useless once too many owners are down.
    fn discourage_retry(&self, cx: &mut Context<'_>, view: View<'_>) {
        let owners = self.list.readers.iter().filter(|&&owner| view.members.is_not_down(owner)).count();
        let is_hopeless = owners < usize::from(self.tally.needed());
        cx.final_for = if is_hopeless { self.caller } else { None };
    }
}

/// The repair of a corrupt row reads every site, because it must recover the row's votes too.
fn list_for(view: View<'_>, row: &Row, is_for_repair: bool) -> PreferenceList {
    if is_for_repair { view.whole_list(row) } else { view.preference_list(row) }
}

/// The owners that are not down and, unless the request is strict, fallbacks for those that are not up.
fn read_targets(view: View<'_>, list: &PreferenceList, strict: bool) -> Targets {
    let may_answer = |node: &NodeId| view.members.is_not_down(*node);
    let owners = list.readers.iter().copied().filter(may_answer);
    let mut asked: Targets = owners.map(|node| Target { node, fallback_for: None }).collect();
    if !strict && !list.readers.iter().all(|&owner| view.members.is_up(owner)) {
        let ring = &view.state().ring;
        let is_up = |node| {
            view.members.is_up(node) && (!view.members.is_remote(node) || list.readers.contains(&node))
        };
        let rank = |owner, node| view.fallback_rank(owner, node);
        let targets = list.sloppy_targets(&list.readers, ring, is_up, rank);
        asked.extend(targets.into_iter().filter(|target| target.fallback_for.is_some()));
    }
    asked
}

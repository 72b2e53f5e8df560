//! Coordinates a quorum read (Dynamo §4.5, §5): responds after R replicas with all concurrent siblings, then
//! runs read repair in the background. A busy node queries only the R fastest replicas at first.

mod digests;
mod for_update;
mod repair;
mod spares;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use shared::error::Failure;
use shared::id::NodeId;
use shared::wire::client;
use shared::wire::rpc::Answer;
use smallvec::SmallVec;

use self::digests::Digests;
use super::order::is_worth_waiting;
use super::reading::{Reader, got_of};
use super::resend::ResendTimer;
use super::settings::{Own, Settings};
use super::stopwatch::Stopwatch;
use super::trace::{Log, Said};
use super::{Charge, Event, Step};
use crate::context::{Caller, Context};
use crate::ids::OpId;
use crate::measure::Kind;
use crate::message::{Body, Held, Standing};
use crate::pending::Pending;
use crate::record::{Record, RecordHash};
use crate::ring::preference::{PreferenceList, Target};
use crate::row::Row;
use crate::store::{Found, Outcome, Query, StoreFailure};
use crate::tally::{Tally, Verdict};
use crate::time::Instant;
use crate::view::View;

/// The nodes to query, usually three.
type Targets = SmallVec<[Target; 3]>;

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
    /// Owners that are queried only if needed, at `spares_at` at the latest.
    spares: Targets,
    spares_at: Instant,
    /// A replica that responded early when all were queried. The coordinator takes it to rank replicas.
    quick: Option<NodeId>,
    tally: Tally,
    /// How many responses did not count towards R (rule P7).
    uncompared: u8,
    /// The hash of each responding replica's record. `None`: not found.
    answers: BTreeMap<NodeId, Option<RecordHash>>,
    /// Owners that failed to read the row.
    unreadable: BTreeSet<NodeId>,
    /// Owners without data loss that have responded, with or without a record.
    witnesses: BTreeSet<NodeId>,
    /// The hash of the local record, once it is part of `merged`.
    known: Option<RecordHash>,
    digests: Digests,
    /// The merge of all responses.
    merged: Option<Arc<Record>>,
    /// The oldest purge epoch of those responses, which is the epoch of the merge.
    stamped: Option<u64>,
    /// The newest purge epoch in any response.
    newest_stamp: u64,
    stopwatch: Stopwatch,
    log: Log,
    /// The nodes that reported a placement mismatch, and when to retry them.
    misplaced: BTreeSet<NodeId>,
    again_at: Option<Instant>,
    /// When to query the other replicas without waiting for the local read. `None`: already done.
    hedge_at: Option<Instant>,
    resend: ResendTimer,
    deadline: Instant,
    linger_until: Instant,
    reader: Reader,
}

/// The retry delay after a placement mismatch, during which the stale side can fetch newer metadata.
const MISPLACED_AGAIN_MS: u64 = 25;

impl Get {
    /// Validates the request and starts reading. Fails if too few replicas are reachable.
    pub(super) fn start(
        cx: &mut Context<'_>,
        view: View<'_>,
        op: OpId,
        charge: Charge,
        asked: client::Get,
        is_poll: bool,
    ) -> Result<(Box<Self>, Step), Failure> {
        let own = Own { r: asked.r, strict: asked.strict, ..Own::default() };
        let settings = Settings::of(view.state(), asked.bucket, own)?;
        let mut get = Self::new(cx, view, charge, Row::new(asked.bucket, asked.key), settings);
        get.is_poll = is_poll;
        get.ask(cx, view, op)?;
        cx.counters.gets += 1;
        let step = Step::Wait(get.next_wake());
        Ok((get, step))
    }

    fn new(cx: &Context<'_>, view: View<'_>, charge: Charge, row: Row, settings: Settings) -> Box<Self> {
        let Charge { caller, deadline, reader, log } = charge;
        let list = view.preference_list(&row);
        let tally = Tally::new(settings.quorums.for_list(view.state(), &list.readers).r());
        Box::new(Self {
            caller: Some(caller),
            is_for_repair: caller == Caller::Nobody,
            is_poll: false,
            list,
            row,
            settings,
            others: Targets::new(),
            spares: Targets::new(),
            spares_at: cx.now.monotonic.plus_ms(cx.config.hedge_after_ms),
            quick: None,
            tally,
            uncompared: 0,
            answers: BTreeMap::default(),
            unreadable: BTreeSet::default(),
            witnesses: BTreeSet::default(),
            known: None,
            digests: Digests::default(),
            merged: None,
            stamped: None,
            newest_stamp: 0,
            stopwatch: Stopwatch::start(cx, Kind::Get),
            log,
            misplaced: BTreeSet::default(),
            again_at: None,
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
        self.caller.filter(|_| !self.is_poll).map(|_| self.stopwatch.began)
    }

    pub(super) fn row(&self) -> &Row {
        &self.row
    }

    /// Sends the trace, if one was requested.
    pub(super) fn account(&mut self, cx: &mut Context<'_>, view: View<'_>) {
        self.log.tell(cx, view, &self.list.readers, self.tally.needed());
    }

    /// Chooses the replicas and queries them, starting with the local one.
    fn ask(&mut self, cx: &mut Context<'_>, view: View<'_>, op: OpId) -> Result<(), Failure> {
        let me = cx.me.node;
        let asked = whom_to_ask(view, &self.list, self.settings.strict);
        asked.iter().for_each(|target| self.tally.await_node(target.node));
        self.log.absent(cx.now, view, &self.list.readers);
        if self.tally.verdict() == Verdict::Lost {
            let needed = self.tally.needed();
            return Err(Failure::QuorumNotMet { needed, reached: 0, uncompared: 0 });
        }
        let own = asked.iter().copied().find(|target| target.node == me);
        self.others = asked;
        self.spares.clear();
        self.others.retain(|target| target.node != me);
        self.resend =
            ResendTimer::new(cx.now.monotonic, cx.config.forward_after_ms + self.allowance_ms(view));
        self.hedge_at = Some(cx.now.monotonic.plus_ms(cx.config.hedge_after_ms));
        if let Some(own) = own {
            self.log.asked(cx.now, me, own.stands_in_for);
            let query = Query::Held { row: self.row.clone(), partition: view.partition_of(&self.row) };
            cx.query(query, Pending::Coordinator(op));
        } else {
            self.ask_others(cx, view, op);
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
        if matches!(event, Event::Moved) && self.caller.is_some() {
            let list = view.preference_list(&self.row);
            if list.epoch != self.list.epoch {
                self.list = list;
                return self.again(cx, view);
            }
        }
        match self.on(cx, view, op, event) {
            Step::Again => self.again(cx, view),
            step => (op, step),
        }
    }

    /// Restarts the read under a new operation id.
    fn again(&mut self, cx: &mut Context<'_>, view: View<'_>) -> (OpId, Step) {
        self.tally = Tally::new(self.settings.quorums.for_list(view.state(), &self.list.readers).r());
        self.uncompared = 0;
        self.answers.clear();
        self.unreadable.clear();
        self.witnesses.clear();
        self.known = None;
        self.digests = Digests::default();
        self.merged = None;
        self.stamped = None;
        self.misplaced.clear();
        self.again_at = None;
        let op = cx.ids.operation();
        let step = match self.ask(cx, view, op) {
            Ok(()) => Step::Wait(self.next_wake()),
            Err(failure) => {
                self.tell(cx, view, Err(failure));
                Step::Done
            }
        };
        (op, step)
    }

    /// Sends the local record's hash to the other replicas, which return their record only if it differs
    /// (rule P10).
    fn ask_others(&mut self, cx: &mut Context<'_>, view: View<'_>, op: OpId) {
        if self.hedge_at.take().is_some() {
            self.choose_source(cx, view);
            self.read_at(cx, view, op, |_| true);
        }
    }

    /// Resends the read to the replicas that have not responded.
    fn resend(&mut self, cx: &mut Context<'_>, view: View<'_>, op: OpId) {
        self.resend = self.resend.doubled(cx.now.monotonic);
        self.digests.give_up_on_source();
        let awaited: Vec<NodeId> =
            self.others.iter().map(|target| target.node).filter(|node| self.tally.awaits(*node)).collect();
        self.read_at(cx, view, op, |node| awaited.contains(&node));
    }

    /// Fires all expired timers. After a pause, several may be due together.
    fn woken(&mut self, cx: &mut Context<'_>, view: View<'_>, op: OpId) {
        let now = cx.now.monotonic;
        if self.hedge_at.is_some_and(|hedge_at| now >= hedge_at) {
            self.ask_others(cx, view, op);
        }
        if self.again_at.is_some_and(|again_at| now >= again_at) {
            self.again_at = None;
            let misplaced = std::mem::take(&mut self.misplaced);
            self.read_at(cx, view, op, |node| misplaced.contains(&node));
        }
        if self.caller.is_some() && now >= self.resend.at {
            self.resend(cx, view, op);
        }
    }

    /// The extra timeout for far replicas.
    fn allowance_ms(&self, view: View<'_>) -> u64 {
        view.members.allowance_ms(self.others.iter().map(|target| target.node))
    }

    /// The earliest timer.
    fn next_wake(&self) -> Instant {
        let soonest = self.resend.at.min(self.deadline);
        let spares_at = (!self.spares.is_empty()).then_some(self.spares_at);
        [self.again_at, self.hedge_at, spares_at, self.digests.fetch_at()]
            .into_iter()
            .flatten()
            .fold(soonest, Instant::min)
    }

    fn read_at(&mut self, cx: &mut Context<'_>, view: View<'_>, op: OpId, wanted: impl Fn(NodeId) -> bool) {
        for target in self.others.iter().filter(|target| wanted(target.node)) {
            let (row, epoch) = (self.row.clone(), self.list.epoch);
            self.log.asked(cx.now, target.node, target.stands_in_for);
            let (known, is_poll, wants_digest) =
                (self.known, self.is_poll, self.wants_digest(view, target.node));
            cx.send(target.node, Body::Read { op, row, epoch, known, is_poll, wants_digest });
        }
    }

    fn on(&mut self, cx: &mut Context<'_>, view: View<'_>, op: OpId, event: Event) -> Step {
        let me = cx.me.node;
        match event {
            Event::Applied(Outcome::Query(Found::Held { record, hash, stamped })) => {
                let held = record.map_or(Held::Nothing, Held::Record);
                let (standing, is_found) = (view.standing(&self.row), is_found(&held));
                if self.hear(cx, view, me, Heard { held, hash, standing, stamped }) {
                    return self.start_over();
                }
                // A rejected local record was not merged, so replicas with the same hash must still send
                // theirs.
                self.known = self.answers.get(&me).copied().flatten().filter(|_| is_found);
                self.ask_others(cx, view, op);
            }
            Event::StoreFailed(failure) => {
                self.local_read_failed(cx, &failure);
                self.ask_others(cx, view, op);
            }
            Event::Holding { from, held: Held::Digest(hash), standing, stamped } => {
                self.digests.add(from, hash, standing, stamped);
            }
            Event::Holding { from, held, standing, stamped } if self.tally.awaits(from) => {
                let is_late_to_know =
                    self.hear(cx, view, from, Heard { held, hash: None, standing, stamped });
                if is_late_to_know {
                    return self.start_over();
                }
            }
            Event::Unreachable { node } => {
                self.log.unreachable(cx.now, node);
                self.tally.discount(node);
            }
            Event::Misplaced { from } if self.tally.awaits(from) => {
                self.log.failed(cx.now, from, &"ring version mismatch; retrying");
                self.misplaced.insert(from);
                self.again_at = Some(cx.now.monotonic.plus_ms(MISPLACED_AGAIN_MS));
            }
            Event::Woken => self.woken(cx, view, op),
            _ => {}
        }
        if self.match_digests(cx, view, op) {
            return self.start_over();
        }
        self.consider_spares(cx, view, op);
        self.conclude(cx, view, op)
    }

    /// Restarts because a merged response came from a restored store. Without a caller the get just ends,
    /// since the merge is unfit for read repair.
    fn start_over(&self) -> Step {
        if self.caller.is_some() { Step::Again } else { Step::Done }
    }

    /// A local read error is never treated as "not found" (invariant C4).
    fn local_read_failed(&mut self, cx: &mut Context<'_>, failure: &StoreFailure) {
        if matches!(failure, StoreFailure::Damaged(_)) {
            self.unreadable.insert(cx.me.node);
        }
        self.log.failed(cx.now, cx.me.node, failure);
        self.tally.discount(cx.me.node);
    }

    /// Handles a replica's response. One that is more than one purge epoch behind another comes from a
    /// restored store, and is ignored (rule P9).
    ///
    /// Returns true if this exposes a response that was already merged, so that the read must restart.
    fn hear(&mut self, cx: &mut Context<'_>, view: View<'_>, from: NodeId, heard: Heard) -> bool {
        let Heard { held, hash, standing, stamped } = heard;
        if held == Held::Unreadable {
            self.answered(cx, view, from, &held, hash, standing);
            return false;
        }
        let least = self.stamped.unwrap_or(stamped);
        self.newest_stamp = self.newest_stamp.max(stamped);
        if stamped + 1 < self.newest_stamp {
            cx.counters.outdated_records += 1;
            self.tally.discount(from);
            self.uncompared += 1;
            let said = Said { held: &held, standing, same: false, counts: false, is_outdated: true };
            self.log.answered(cx.now, view, from, &said);
            return false;
        }
        self.stamped = Some(least.min(stamped));
        self.answered(cx, view, from, &held, hash, standing);
        least + 1 < self.newest_stamp
    }

    fn answered(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        from: NodeId,
        held: &Held,
        hash: Option<RecordHash>,
        standing: Standing,
    ) {
        let hash = match held {
            Held::Record(record) => hash.or_else(|| Some(record.hash())),
            Held::Same => self.known,
            Held::Digest(hash) => Some(*hash),
            Held::Nothing | Held::Unreadable => None,
        };
        if let Held::Record(record) = held {
            self.merge(record);
        }
        let is_readable = *held != Held::Unreadable;
        let counts = is_readable && self.may_count(is_found(held), standing);
        if is_readable {
            self.answers.insert(from, hash);
        } else {
            self.unreadable.insert(from);
        }
        if is_readable && matches!(standing, Standing::Compared | Standing::Uncompared) {
            self.witnesses.insert(from);
        }
        let same = is_readable && self.answers.get(&cx.me.node) == Some(&hash);
        let said = Said { held, standing, same, counts, is_outdated: false };
        self.log.answered(cx.now, view, from, &said);
        if counts {
            // Rank the fastest remote replica even if R is 1.
            let is_early = self.tally.reached() < self.tally.needed().max(2);
            self.quick = Some(from).filter(|_| is_early && self.spares.is_empty() && from != cx.me.node);
            self.tally.count(from);
            self.stopwatch.counted(cx, from, self.tally.verdict());
            return;
        }
        self.tally.discount(from);
        if is_readable {
            // A fallback's "not found" never counts, so it is not reported as catching up.
            self.uncompared += u8::from(standing != Standing::Fallback);
            cx.counters.uncompared_answers += 1;
        }
    }

    /// Whether a response counts towards R. "Not found" counts only from a replica that has caught up (rule
    /// P7).
    fn may_count(&self, found: bool, standing: Standing) -> bool {
        match standing {
            Standing::Compared => true,
            Standing::Uncompared => found,
            Standing::LostData => false,
            Standing::Fallback => found && !self.settings.strict,
        }
    }

    fn merge(&mut self, record: &Arc<Record>) {
        match &mut self.merged {
            None => self.merged = Some(Arc::clone(record)),
            Some(merged) if merged != record => {
                Arc::make_mut(merged).merge(record);
            }
            Some(_) => {}
        }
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

    /// Until when a quorum that includes a fallback waits for the owners. A fallback's hint may be older than what the owners have.
    fn awaits_owner(&self, cx: &Context<'_>, view: View<'_>) -> Option<Instant> {
        let until = self.stopwatch.began.plus_ms(cx.config.reroute_after_ms).min(self.deadline);
        let is_awaited =
            |&node: &NodeId| self.tally.awaits(node) && is_worth_waiting(cx, view, &self.row, node);
        let has_fallback = self.answers.keys().any(|node| !self.list.readers.contains(node));
        (has_fallback
            && self.caller.is_some()
            && cx.now.monotonic < until
            && self.list.readers.iter().any(is_awaited))
        .then_some(until)
    }

    /// Sets how long to wait for late responses. A traced get never waits past its deadline.
    fn linger(&mut self, cx: &Context<'_>, view: View<'_>) {
        let until = cx.now.monotonic.plus_ms(cx.config.repair_linger_ms + self.allowance_ms(view));
        self.linger_until = if self.log.is_kept() { until.min(self.deadline) } else { until };
    }

    fn tell(&mut self, cx: &mut Context<'_>, view: View<'_>, result: Result<Answer, Failure>) {
        if let Some(caller) = self.caller.take().filter(|&caller| caller != Caller::Round) {
            let bytes = self.merged.as_ref().map_or(0, |record| record.value_bytes());
            self.stopwatch.answered(cx, &self.row, bytes, result.as_ref());
            self.log.answer(cx, view, caller, result);
        }
    }

    fn answer(&mut self, cx: &mut Context<'_>, view: View<'_>) {
        let nothing = Record::default();
        let record = self.merged.as_deref().unwrap_or(&nothing);
        let got = got_of(cx, view, &self.row, record, self.reader, self.tally.reached());
        self.tell(cx, view, got.map(Answer::Got));
    }

    fn give_up(&mut self, cx: &mut Context<'_>, view: View<'_>, is_late: bool) {
        if self.caller.is_none() {
            return;
        }
        let (needed, reached, uncompared) = (self.tally.needed(), self.tally.reached(), self.uncompared);
        let failure = if is_late {
            Failure::DeadlinePassed { needed, reached, uncompared }
        } else {
            Failure::QuorumNotMet { needed, reached, uncompared }
        };
        self.linger(cx, view);
        self.tell(cx, view, Err(failure));
    }
}

/// The owners that are not down and, unless the request is strict, fallbacks for those that are not up.
fn whom_to_ask(view: View<'_>, list: &PreferenceList, strict: bool) -> Targets {
    let may_answer = |node: &NodeId| view.members.is_not_down(*node);
    let owners = list.readers.iter().copied().filter(may_answer);
    let mut asked: Targets = owners.map(|node| Target { node, stands_in_for: None }).collect();
    if !strict && !list.readers.iter().all(|&owner| view.members.is_up(owner)) {
        let ring = &view.state().ring;
        let (is_up, spared) = (|node| view.members.is_up(node), |node| view.members.is_draining(node));
        let targets = list.sloppy_targets(&list.readers, ring, is_up, spared);
        asked.extend(targets.into_iter().filter(|target| target.stands_in_for.is_some()));
    }
    asked
}

/// A record that holds only votes is a "not found".
fn is_found(held: &Held) -> bool {
    matches!(held, Held::Same | Held::Digest(_))
        || matches!(held, Held::Record(record) if !record.clock.is_empty())
}

struct Heard {
    held: Held,
    /// The record's hash, if already computed.
    hash: Option<RecordHash>,
    standing: Standing,
    stamped: u64,
}

//! Coordinates a quorum read (Dynamo §4.5, §5): responds after R replicas with all concurrent siblings, then
//! runs read repair in the background. A busy node queries only the R fastest replicas at first.

mod attempt;
mod conclusion;
mod digests;
mod for_update;
mod hedge_targets;
mod memory;
mod phase;
mod reads;
mod refusing;
mod repair;
mod responses;

use dynamo_types::id::NodeId;
use dynamo_types::wire::client;
use smallvec::SmallVec;

use self::attempt::Attempt;
use self::hedge_targets::Hedge;
use self::phase::{Collection, Phase};
use self::responses::{ReadResponse, is_found};
use super::refusal::Refusal;
use super::resend::ResendTimer;
use super::settings::{Overrides, Settings};
use super::stopwatch::Stopwatch;
use super::trace::TraceLog;
use super::{Event, RequestParams, Step};
use crate::context::{Caller, Context};
use crate::ids::OpId;
use crate::interface::measure::Kind;
use crate::interface::message::{Epoch, Held};
use crate::record::row::Row;
use crate::ring::preference::{PreferenceList, Target};
use crate::store::{Found, Outcome, StoreFailure};
use crate::time::Instant;
use crate::view::View;

/// The nodes to query, usually three.
type Targets = SmallVec<Target, 3>;

/// The state of one get.
#[derive(Debug)]
pub(super) struct Get {
    phase: Phase,
    attempt: Attempt,
    hedge: Hedge,
    /// Whether the get has no caller, and runs only for its read repair.
    is_for_repair: bool,
    /// Whether this is a watch's poll, which does not count as foreground load.
    pub(super) is_poll: bool,
    row: Row,
    settings: Settings,
    fence: Option<Epoch>,
    list: PreferenceList,
    /// A replica that responded early when all were queried. The coordinator takes it to rank replicas.
    fast_replica: Option<NodeId>,
    /// The newest purge epoch in any response, in any attempt.
    newest_epoch: u64,
    memory_refusals: u8,
    stopwatch: Stopwatch,
    log: TraceLog,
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
    ) -> Result<(Box<Self>, Step), Refusal> {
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
        let RequestParams { caller, deadline, reader, log, fence, .. } = params;
        let list = list_for(view, &row, caller == Caller::Internal);
        let mut needed = settings.quorums.for_list(view.state(), &list.readers).r();
        if caller == Caller::Internal {
            // A repair has to read whoever is left.
            let survivors = list.readers.iter().filter(|&&owner| !view.state().is_lost(owner)).count();
            needed = needed.min(u8::try_from(survivors).unwrap_or(u8::MAX)).max(1);
        }
        let stopwatch = Stopwatch::start(cx, Kind::Get, view.partition_of(&row));
        let resend = ResendTimer::new(deadline, 0);
        Box::new(Self {
            phase: Phase::Collecting(Collection { caller, reader, deadline, resend, resent: Vec::new() }),
            attempt: Attempt::new(needed),
            hedge: Hedge::new(cx, view),
            is_for_repair: caller == Caller::Internal,
            is_poll: false,
            list,
            row,
            settings,
            fence,
            fast_replica: None,
            newest_epoch: 0,
            memory_refusals: 0,
            stopwatch,
            log,
        })
    }

    pub(super) fn into_caller(self) -> Option<Caller> {
        match self.phase {
            Phase::Collecting(collection) => Some(collection.caller),
            Phase::Repairing { .. } => self.log.into_caller(),
        }
    }

    /// The start time, if the get is unanswered and counts as load.
    pub(super) fn unanswered_since(&self) -> Option<Instant> {
        (self.phase.is_collecting() && !self.is_poll).then_some(self.stopwatch.began)
    }

    pub(super) fn row(&self) -> &Row {
        &self.row
    }

    /// Sends the trace, if one was requested.
    pub(super) fn send_trace(&mut self, cx: &mut Context<'_>, view: View<'_>) {
        self.log.respond(cx, view, &self.list.readers, self.attempt.tally.needed());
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
        if matches!(event, Event::MetadataChanged) && self.phase.is_collecting() {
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
        self.attempt = Attempt::new(self.settings.quorums.for_list(view.state(), &self.list.readers).r());
        let op = cx.ids.operation();
        let step = match self.ask(cx, view, op) {
            Ok(()) => Step::Wait(self.next_wake()),
            Err(refusal) => {
                self.respond(cx, view, Err(refusal));
                Step::Done
            }
        };
        (op, step)
    }

    fn on(&mut self, cx: &mut Context<'_>, view: View<'_>, op: OpId, event: Event) -> Step {
        let me = cx.me.node;
        if let Event::ReadReply { from, has_refused_writes: true, .. } = event {
            self.attempt.refusing.insert(from);
        }
        match event {
            Event::Applied(Outcome::Query(Found::Held { record, hash, leaf, purge_epoch })) => {
                self.attempt.known_leaf = leaf;
                let held = record.map_or(Held::Nothing, Held::Record);
                let validity = view.validity(&self.row);
                let is_found = is_found(&held);
                if view.members.replicas.has_refused_writes() {
                    self.attempt.refusing.insert(me);
                }
                if self.on_response(cx, view, me, ReadResponse { held, hash, validity, purge_epoch }) {
                    return self.start_over();
                }
                // A rejected local record was not merged, so replicas with the same hash must still send
                // theirs.
                self.attempt.known =
                    if is_found { self.attempt.answers.get(&me).copied().flatten() } else { None };
                self.read_remote(cx, view, op);
            }
            Event::StoreFailed(StoreFailure::NoMemory) => return self.refuse_for_memory(cx, view),
            Event::NotStored { from, .. } if !self.phase.is_collecting() => self.attempt.tally.discount(from),
            Event::NotStored { from, reason } if self.attempt.tally.awaits(from) => {
                self.log.failed(cx.now, from, &reason);
                if !self.ask_again_later(cx, view, from) {
                    return self.refuse_for_memory(cx, view);
                }
            }
            Event::StoreFailed(failure) => {
                self.local_read_failed(cx, &failure);
                self.read_remote(cx, view, op);
            }
            Event::ReadReply { from, held: Held::Digest(hash), validity, purge_epoch, .. } => {
                self.attempt.digests.add(from, hash, validity, purge_epoch);
            }
            Event::ReadReply { from, held, validity, purge_epoch, .. } if self.attempt.tally.awaits(from) => {
                let response = ReadResponse { held, hash: None, validity, purge_epoch };
                if self.on_response(cx, view, from, response) {
                    return self.start_over();
                }
            }
            Event::Fenced { from, .. } => {
                self.log.failed(cx.now, from, &"restarted since this read began");
                self.attempt.tally.discount(from);
            }
            Event::Unreachable { node } => {
                self.log.unreachable(cx.now, node);
                self.attempt.tally.discount(node);
            }
            // Until `remote_reads_at` is taken, nothing has been sent.
            Event::Connected { node }
                if self.phase.is_collecting()
                    && self.attempt.remote_reads_at.is_none()
                    && self.attempt.tally.awaits(node) =>
            {
                self.offer_known_hash(me);
                self.send_reads(cx, view, op, |target| target == node);
            }
            Event::WrongPlacement { from } if self.attempt.tally.awaits(from) => {
                self.log.failed(cx.now, from, &"ring version mismatch; retrying");
                self.attempt.misplaced.insert(from);
                self.attempt.retry_at = Some(cx.now.monotonic.plus_ms(PLACEMENT_RETRY_MS));
            }
            Event::Timer => self.on_timer(cx, view, op),
            _ => {}
        }
        if self.match_digests(cx, view, op) {
            return self.start_over();
        }
        self.hedge_if_needed(cx, view, op);
        self.count_refusing_owners();
        self.conclude(cx, view, op)
    }

    /// Restarts because a merged response came from a restored store. Without a caller the get just ends,
    /// since the merge is unfit for read repair.
    fn start_over(&self) -> Step {
        if self.phase.is_collecting() { Step::Restart } else { Step::Done }
    }
}

/// The repair of a corrupt row reads every site, because it must recover the row's votes too.
fn list_for(view: View<'_>, row: &Row, is_for_repair: bool) -> PreferenceList {
    if is_for_repair { view.whole_list(row) } else { view.preference_list(row) }
}

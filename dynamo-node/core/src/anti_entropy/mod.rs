//! Anti-entropy repair with Merkle trees (Dynamo §4.7). It runs:
//!
//! - after a restart, until this node's "not found" counts (rule P7);
//! - on a new owner until it is complete, and again before an old copy is deleted (rule P14);
//! - periodically, when a peer returns, and when a peer reports a difference (`schedule`);
//! - on demand (`repair`).
//!
//! Replicas compare roots, descend where they differ (`descent`), and transfer only differing records. Each
//! side pulls for itself and notifies the other of differences. Results go to `peers/replicas`,
//! `transfer` and `repair`.

mod answer;
mod catch_up;
mod descent;
mod exchange;
mod hinting;
mod parallel;
mod schedule;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use dynamo_types::id::NodeId;
use dynamo_types::level::Durability;
use dynamo_types::token::PartitionId;
use dynamo_types::wire::repair::{Comparison, Round};

use crate::context::Context;
use crate::flow_control::backoff::Backoff;
use crate::flow_control::in_transit::InTransit;
use crate::flow_control::rate_limit::TokenBucket;
use crate::ids::OpId;
use crate::interface::exchange::{
    Compared, ExchangeProgress, ExchangeRequest, ExchangeResult, Purpose, RepairRequest, Report,
};
use crate::interface::message::{AntiEntropyMessage, Body};
use crate::interface::pending::{ExchangeStep, Pending};
use crate::store::{Outcome, StoreFailure, StoreOp};
use crate::time::Instant;
use crate::view::View;

use exchange::{Exchange, Plan, Timeouts};
use hinting::HintBatches;
use schedule::Schedule;

/// The byte budget for streamed pages between request and sync. A larger record is sent alone. Far links add
/// their bytes in flight, up to the maximum.
const STREAM_BYTES: usize = 8 << 20;
const STREAM_BYTES_MAX: usize = 32 << 20;

/// The running exchanges. Each peer has at most one repair exchange, plus those split off from it.
#[derive(Debug, Default)]
pub(crate) struct AntiEntropy {
    exchanges: BTreeMap<OpId, Exchange>,
    schedule: Schedule,
    hint_batches: HintBatches,
    /// Peers whose scheduled exchanges are deferred.
    defer: BTreeSet<NodeId>,
    /// Per-peer timeouts. A repair that finds equal roots must not reset those of a transfer from a slow peer.
    backoff: BTreeMap<Purpose, Backoff>,
    /// Peers whose last catch-up exchange failed. No partitions are reserved for them.
    stalled: BTreeSet<NodeId>,
    /// Peers that are known to stream. Only their pages are bounded in bytes, so only they serve several partitions of a rebuild at once.
    streaming: BTreeSet<NodeId>,
    bytes_in_transit: InTransit,
    /// The transfer limit, which all background traffic into this node shares.
    rate_limit: TokenBucket,
    /// Unreported catch-up progress.
    received: ExchangeProgress,
    /// Unreported transfer progress.
    taken: Vec<(NodeId, PartitionId, Purpose, ExchangeProgress)>,
    /// Unreported results of operator-requested repairs.
    reports: BTreeMap<NodeId, Report>,
}

impl AntiEntropy {
    /// Starts catch-up and scheduled exchanges, and aborts stalled ones, which their requesters retry.
    pub(crate) fn tick(&mut self, cx: &mut Context<'_>, view: View<'_>) {
        let now = cx.now.monotonic;
        let is_stuck = |exchange: &Exchange| {
            let is_alive = exchange.is_held() || now < exchange.deadline();
            !is_alive || !view.members.is_not_down(exchange.peer)
        };
        let exchanges = self.exchanges.values();
        let stuck: Vec<OpId> =
            exchanges.filter(|exchange| is_stuck(exchange)).map(|exchange| exchange.id).collect();
        for id in stuck {
            // Back off only on a timeout: a local store failure says nothing about the peer. Concurrent
            // timeouts double the wait only once.
            if let Some(exchange) = self.exchanges.get(&id).filter(|exchange| exchange.backs_off())
                && let backoff = self.backoff.entry(exchange.purpose).or_default()
                && exchange.timeouts.doublings >= backoff.doublings(exchange.peer)
            {
                backoff.timed_out(exchange.peer);
            }
            self.abort(cx, id);
        }
        let peers = self.schedule.peers(view, cx.me.node);
        let peers: Vec<NodeId> = peers.filter(|&peer| view.members.is_up(peer)).collect();
        let repairing = self.exchanges.values().filter(|exchange| exchange.purpose.is_repair());
        let repairing: BTreeSet<NodeId> = repairing.map(|exchange| exchange.peer).collect();
        // Active transfers take priority over scheduled exchanges.
        let is_transferring =
            self.exchanges.values().any(|exchange| exchange.purpose.is_transfer() && !exchange.is_held());
        self.catch_up(cx, view, &peers);
        self.release(cx, view, false);
        for peer in peers {
            let waits = is_transferring || repairing.contains(&peer) || self.defer.contains(&peer);
            if !waits && self.schedule.may_start(now, peer) {
                self.start_scheduled(cx, view, peer);
            }
        }
    }

    /// Schedules an immediate round with a peer that is up again, unless the peer is deferred.
    pub(crate) fn returned(&mut self, peer: NodeId) {
        self.backoff.values_mut().for_each(|backoff| backoff.succeeded(peer));
        self.schedule.expedite(peer);
        self.streaming.remove(&peer);
    }

    /// Defers scheduled rounds with peers that are receiving their hints. A round would find differences
    /// almost everywhere.
    pub(crate) fn defer(&mut self, peers: impl Iterator<Item = NodeId>) {
        self.defer = peers.collect();
    }

    /// Briefly postpones a partition's scheduled exchanges with far owners, which would copy its tombstones back.
    pub(crate) fn purged(&mut self, cx: &Context<'_>, partition: PartitionId) {
        self.schedule.purging_until.insert(partition, cx.now.monotonic.plus_ms(cx.config.retry_after_ms));
    }

    /// Starts an exchange for another module, unless it is already running.
    pub(crate) fn begin(&mut self, cx: &mut Context<'_>, view: View<'_>, request: ExchangeRequest) {
        if !self.is_running(request) {
            let ExchangeRequest { peer, partition, purpose, .. } = request;
            let partitions = vec![partition];
            self.start(cx, view, Plan { peer, purpose, partitions, request: Some(request), bucket: None });
        }
    }

    /// Starts an operator-requested exchange. The caller checks [`Self::is_free`] first.
    pub(crate) fn demand(&mut self, cx: &mut Context<'_>, view: View<'_>, demand: RepairRequest) {
        let RepairRequest { peer, partitions, bucket } = demand;
        self.start(cx, view, Plan { peer, purpose: Purpose::Demanded, partitions, request: None, bucket });
    }

    /// Whether a repair exchange with this peer may start.
    pub(crate) fn is_free(&self, now: Instant, view: View<'_>, peer: NodeId) -> bool {
        let is_busy = |exchange: &Exchange| exchange.peer == peer && exchange.purpose.is_repair();
        view.members.liveness.is_up(peer)
            && self.schedule.may_start(now, peer)
            && !self.exchanges.values().any(is_busy)
    }

    pub(crate) fn has_reports(&self) -> bool {
        !self.reports.is_empty()
    }

    /// Takes the results of operator-requested repairs, by peer.
    pub(crate) fn reports(&mut self) -> BTreeMap<NodeId, Report> {
        std::mem::take(&mut self.reports)
    }

    /// The results of the latest scheduled rounds.
    pub(crate) fn rounds(&self, now: Instant) -> Vec<Round> {
        self.schedule.status(now)
    }

    /// The running exchanges, oldest first.
    pub(crate) fn running(&self, now: Instant) -> Vec<Comparison> {
        let mut all: Vec<Comparison> = self.exchanges.values().map(|exchange| exchange.status(now)).collect();
        all.sort_by_key(|comparison| Reverse(comparison.age_ms));
        all
    }

    pub(crate) fn is_running(&self, request: ExchangeRequest) -> bool {
        self.exchanges.values().any(|exchange| exchange.request() == Some(request))
    }

    /// Whether a store operation merges a record for a ring change.
    pub(crate) fn is_transfer(&self, step: &ExchangeStep) -> bool {
        let ExchangeStep::Merge { exchange, .. } = step else { return false };
        self.exchanges.get(exchange).is_some_and(|exchange| exchange.purpose.is_transfer())
    }

    /// Cancels the requested exchanges that match the predicate.
    pub(crate) fn give_up(&mut self, is_obsolete: impl Fn(ExchangeRequest) -> bool) {
        self.exchanges.retain(|_, exchange| !exchange.request().is_some_and(&is_obsolete));
    }

    /// Invalidates pending results for a partition that is being quarantined (rule P9).
    pub(crate) fn forget(&mut self, partition: PartitionId) {
        self.exchanges.values_mut().for_each(|exchange| exchange.forget(partition));
    }

    /// Charges the transfer limit for bytes that came as hints.
    pub(crate) fn charge(&mut self, bytes: u64) {
        self.rate_limit.spend(bytes);
    }

    /// Whether the transfer limit is holding requests back.
    pub(crate) fn is_rate_limited(&self) -> bool {
        self.rate_limit.is_empty()
    }

    /// Lets exchanges request records, oldest first, while their pages fit in memory and in the transfer limit.
    /// Those of a ring change also need `may_transfer`.
    pub(crate) fn release(&mut self, cx: &mut Context<'_>, view: View<'_>, may_transfer: bool) {
        let bytes_per_second = view.state().limits.bytes_per_second;
        self.exchanges.values_mut().for_each(|exchange| exchange.bytes_per_second = bytes_per_second);
        if !self.rate_limit.may_request(cx.now.monotonic, bytes_per_second) {
            return;
        }
        let running = self.exchanges.values().filter(|exchange| !exchange.is_held());
        let mut bytes: usize = running.map(Exchange::page_bytes).fold(0, usize::saturating_add);
        let mut window = self.bytes_in_transit.window(cx.now.monotonic, STREAM_BYTES, STREAM_BYTES_MAX);
        if bytes_per_second > 0 {
            // Pages are charged when they arrive, so those in flight overdraw the limit.
            window = window.min(usize::try_from(bytes_per_second).unwrap_or(usize::MAX));
        }
        for exchange in self.exchanges.values_mut().filter(|exchange| exchange.is_held()) {
            if exchange.purpose.is_transfer() && !may_transfer {
                continue;
            }
            let total = bytes.saturating_add(exchange.page_bytes());
            if bytes > 0 && total > window {
                break;
            }
            bytes = total;
            exchange.release(cx);
        }
    }

    /// Returns the catch-up progress since the last call.
    pub(crate) fn take_received(&mut self) -> ExchangeProgress {
        std::mem::take(&mut self.received)
    }

    /// Returns the transfer progress since the last call, by peer and partition.
    pub(crate) fn taken(&mut self) -> Vec<(NodeId, PartitionId, Purpose, ExchangeProgress)> {
        for exchange in self.exchanges.values_mut() {
            if let Some(ExchangeRequest { peer, partition, purpose, .. }) = exchange.request() {
                let progress = exchange.take_progress();
                if progress != ExchangeProgress::default() {
                    self.taken.push((peer, partition, purpose, progress));
                }
            }
        }
        std::mem::take(&mut self.taken)
    }

    /// The earliest timeout of any exchange.
    pub(crate) fn deadline(&self) -> Option<Instant> {
        let moving = self.exchanges.values().filter(|exchange| !exchange.is_held());
        moving.map(Exchange::deadline).min()
    }

    /// Handles a peer's request, response or invitation.
    pub(crate) fn on_message(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        from: NodeId,
        message: AntiEntropyMessage,
        has_complete_copy: impl Fn(PartitionId) -> bool,
    ) -> Vec<ExchangeResult> {
        let Some(message) = answer::handle_request(cx, view, from, message, &has_complete_copy) else {
            return Vec::new();
        };
        if let AntiEntropyMessage::Invite { partitions } = message {
            self.schedule.invite(view, cx.me.node, from, partitions);
            self.tick(cx, view);
            return Vec::new();
        }
        if let AntiEntropyMessage::KeepAsHints { op, partition, rows } = message {
            if has_complete_copy(partition) && rows.iter().all(|row| view.partition_of(row) == partition) {
                self.hint_batches.begin(cx, view, from, op, rows);
            }
            return Vec::new();
        }
        let op = message.op();
        let asked = |exchange: &&mut Exchange| exchange.peer == from && Some(exchange.op) == op;
        let Some(exchange) = self.exchanges.values_mut().find(asked) else { return Vec::new() };
        let id = exchange.id;
        let op = exchange.op;
        let has_records = matches!(message, AntiEntropyMessage::Records { .. } | AntiEntropyMessage::Page(_));
        let compared = exchange.on_message(cx, view, message);
        if has_records {
            // Records arrive in order, so the later requests to this peer are queued, not lost.
            let is_behind =
                |other: &&mut Exchange| other.peer == from && other.op > op && other.awaits_records();
            self.exchanges.values_mut().filter(is_behind).for_each(|other| other.extend(cx.now.monotonic));
        }
        self.record_progress(cx, view, id, compared)
    }

    /// Handles the result of a store query.
    pub(crate) fn applied(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        step: ExchangeStep,
        outcome: Outcome,
    ) -> Vec<ExchangeResult> {
        match (step, outcome) {
            (ExchangeStep::Answer { to, op, about }, Outcome::Query(found)) => {
                answer::found(cx, view, to, op, about, found);
                Vec::new()
            }
            (ExchangeStep::Own { exchange: id }, Outcome::Query(found)) => {
                let Some(exchange) = self.exchanges.get_mut(&id) else { return Vec::new() };
                let compared = exchange.found(cx, view, found);
                self.record_progress(cx, view, id, compared)
            }
            _ => Vec::new(),
        }
    }

    /// Handles a store sync. Returns `None` if no exchange advanced, as for all but the last record of a
    /// page.
    pub(crate) fn synced(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        step: &ExchangeStep,
        durability: Durability,
    ) -> Option<Vec<ExchangeResult>> {
        let id = match *step {
            ExchangeStep::Merge { exchange, .. } if durability >= Durability::Synced => exchange,
            ExchangeStep::Barrier { equal: result } => return Some(vec![result]),
            ExchangeStep::KeepAsHint { batch } => {
                self.hint_batches.synced(cx, batch);
                return None;
            }
            _ => return None,
        };
        let exchange = self.exchanges.get_mut(&id)?;
        let compared = exchange.merged(cx.now.monotonic).then(|| exchange.all_merged(cx, view))?;
        Some(self.record_progress(cx, view, id, compared))
    }

    /// Handles a store failure: a local exchange is retried later, and a requesting peer gets an error.
    ///
    /// A corrupt local record does not block the exchange. It never reads as absent, and is repaired
    /// separately. But its stale copy may become readable again, so the exchange is repeated if it has to bring
    /// writes that quorums expect here: in a transfer or a rebuild.
    pub(crate) fn failed(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        step: ExchangeStep,
        failure: &StoreFailure,
    ) -> Vec<ExchangeResult> {
        match (step, failure) {
            (step @ ExchangeStep::Merge { .. }, StoreFailure::Corrupt(_)) => {
                if let ExchangeStep::Merge { exchange, row } = &step {
                    cx.corrupt_rows.push(row.clone());
                    let partition = view.partition_of(row);
                    let is_rebuilding = view.members.replicas.state(partition).lacks_votes();
                    if let Some(exchange) = self.exchanges.get_mut(exchange)
                        && (is_rebuilding || exchange.purpose.is_transfer())
                        && !flaw!(cx.config, skips_unreadable_rows)
                    {
                        exchange.miss_record(partition);
                    }
                }
                return self.synced(cx, view, &step, Durability::Synced).unwrap_or_default();
            }
            (ExchangeStep::Own { exchange } | ExchangeStep::Merge { exchange, .. }, _) => {
                self.abort(cx, exchange);
            }
            (ExchangeStep::Answer { to, op, .. }, failure) => {
                let reason = failure.to_string();
                cx.send(to, Body::AntiEntropy(AntiEntropyMessage::Unavailable { op, reason }));
            }
            (ExchangeStep::KeepAsHint { batch }, _) => self.hint_batches.failed(batch),
            (ExchangeStep::Barrier { .. }, _) => {}
        }
        Vec::new()
    }

    fn start_scheduled(&mut self, cx: &mut Context<'_>, view: View<'_>, peer: NodeId) {
        let max = roots_per_message(cx);
        if let Some((purpose, partitions)) = self.schedule.due(cx, view, peer, max) {
            self.start(cx, view, Plan { peer, purpose, partitions, request: None, bucket: None });
        }
    }

    fn start(&mut self, cx: &mut Context<'_>, view: View<'_>, plan: Plan) {
        cx.counters.exchanges += u64::from(plan.purpose.is_repair());
        self.open(cx, view, plan);
    }

    fn open(&mut self, cx: &mut Context<'_>, view: View<'_>, plan: Plan) {
        let backoff = self.backoff.entry(plan.purpose).or_default();
        let wait_ms = backoff.wait_ms(view, plan.peer, 0, cx.config);
        let timeouts = Timeouts { wait_ms, doublings: backoff.doublings(plan.peer) };
        let exchange = Exchange::begin(cx, view, plan, timeouts);
        self.exchanges.insert(exchange.id, exchange);
    }

    /// Reports an exchange's progress, and removes the exchange if it is complete.
    fn record_progress(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        id: OpId,
        compared: Vec<Compared>,
    ) -> Vec<ExchangeResult> {
        let Some(exchange) = self.exchanges.get_mut(&id) else { return Vec::new() };
        let peer = exchange.peer;
        let purpose = exchange.purpose;
        if purpose.is_repair() {
            let progress = exchange.take_progress();
            cx.counters.repaired_records += progress.records;
            if purpose == Purpose::Demanded {
                self.reports.entry(peer).or_default().note(&compared, progress);
            } else {
                self.schedule.record_progress(peer, purpose, &compared, progress);
            }
        }
        self.rate_limit.spend(std::mem::take(&mut exchange.received_bytes));
        self.streaming.extend(exchange.streams.then_some(peer));
        let completed_bytes = std::mem::take(&mut exchange.completed_bytes);
        self.bytes_in_transit.completed(cx.now.monotonic, view.members.round_trip_ms(peer), completed_bytes);
        if purpose == Purpose::CatchUp {
            let progress = exchange.take_progress();
            self.received.records += progress.records;
            self.received.bytes += progress.bytes;
        }
        let result = compared.into_iter().filter_map(|compared| exchange.proof(compared)).collect();
        if exchange.is_done() {
            self.end(cx, id);
        }
        self.parallelise(cx, view);
        self.release(cx, view, false);
        sync_transfers(cx, view, result)
    }

    /// Removes a completed exchange, keeping a transfer's progress for the next report.
    fn end(&mut self, cx: &mut Context<'_>, id: OpId) {
        let Some(mut exchange) = self.exchanges.remove(&id) else { return };
        let peer = exchange.peer;
        self.backoff.entry(exchange.purpose).or_default().succeeded(peer);
        if let Some(ExchangeRequest { peer, partition, purpose, .. }) = exchange.request() {
            self.taken.push((peer, partition, purpose, exchange.take_progress()));
        }
        if exchange.purpose == Purpose::CatchUp {
            self.stalled.remove(&peer);
        }
        if !self.exchanges.values().any(|other| (other.peer, other.purpose) == (peer, exchange.purpose)) {
            self.schedule.ended(cx.now.monotonic, peer, exchange.purpose);
        }
        let partitions = exchange.differed.clone();
        if exchange.purpose.invites() && !exchange.is_partial() && !partitions.is_empty() {
            cx.send(peer, Body::AntiEntropy(AntiEntropyMessage::Invite { partitions }));
        }
    }

    /// Aborts a stalled or failed exchange. Retrying is up to its requester.
    fn abort(&mut self, cx: &mut Context<'_>, id: OpId) {
        let Some(exchange) = self.exchanges.remove(&id) else { return };
        // Concurrent failures count as one attempt.
        let is_last =
            !self.exchanges.values().any(|other| other.peer == exchange.peer && other.purpose.is_repair());
        if exchange.purpose.is_repair() {
            let not_before = cx.now.monotonic.plus_ms(cx.config.retry_after_ms);
            self.schedule.timed_out(
                not_before,
                exchange.peer,
                exchange.purpose,
                exchange.remaining(),
                is_last,
            );
        }
        if exchange.purpose == Purpose::CatchUp {
            self.stalled.insert(exchange.peer);
        }
        if exchange.purpose == Purpose::Demanded {
            self.reports.entry(exchange.peer).or_default().given_up += u32::from(is_last);
        }
    }
}

fn roots_per_message(cx: &Context<'_>) -> usize {
    cx.config.compare_window * 16
}

/// Delays transfer results until a sync barrier completes, and returns the others.
///
/// Other nodes act on a transfer result, so it must survive a power loss, but rows that arrived another way
/// may have matched while unsynced. Catch-up and repair results are recomputed after a restart.
fn sync_transfers(cx: &mut Context<'_>, view: View<'_>, result: Vec<ExchangeResult>) -> Vec<ExchangeResult> {
    let (later, immediate): (Vec<ExchangeResult>, Vec<ExchangeResult>) =
        result.into_iter().partition(|result| result.purpose.is_transfer());
    for result in later {
        let first = view.arc(result.partition).first;
        let barrier = StoreOp::Barrier { partition: result.partition, first };
        cx.store(barrier, Pending::Exchange(ExchangeStep::Barrier { equal: result }));
    }
    immediate
}

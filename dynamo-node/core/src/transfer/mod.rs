//! This node's part in a ring change (Dynamo §4.9, rule P14): receiving partitions (`fill`), cleaning up
//! (`old_copy`), and reporting progress to `admin/rebalance`.
//!
//! Nothing is persisted. After a crash on either side, the work is derived from the cluster metadata and the
//! store's contents.
//!
//! - A repair ends with a sync barrier, because rows that arrived another way may be unsynced. If the source has an
//!   unreadable record, the transfer waits for its repair.
//! - A transfer's timeout doubles while its source does not respond in time. Retries would otherwise keep a slow source
//!   overloaded.
//! - A node whose store refuses a transfer's records requests no more until it has space, and reports a stall.

mod fill;
mod old_copy;
mod space;

use std::collections::BTreeMap;

use dynamo_types::id::NodeId;
use dynamo_types::token::PartitionId;
use dynamo_types::wire::operation::{Transfer as Shown, TransferStage};
use dynamo_types::wire::protocol::Protocol;

use crate::context::Context;
use crate::ids::OpId;
use crate::interface::effect::Notice;
use crate::interface::exchange::{ExchangeProgress, ExchangeRequest, ExchangeResult, Purpose};
use crate::interface::message::{Body, Progress, Transfer};
use crate::interface::pending::Pending;
use crate::metadata::ClusterState;
use crate::store::{StoreQuery, Swept};
use crate::time::Instant;
use crate::view::View;

use fill::{Fill, FillOptions};
use old_copy::{CopyState, OldCopy};
use space::Space;

/// The tick interval while transfers are active.
const TICK_MS: u64 = 100;

/// The old copies that are verified or deleted concurrently. Each needs an exchange at every owner, and too
/// many would all time out.
const VERIFYING_MAX: usize = 8;

/// This node's incoming transfers and old copies.
#[derive(Debug, Default)]
pub(crate) struct Transfers {
    fills: BTreeMap<PartitionId, Fill>,
    copies: BTreeMap<PartitionId, OldCopy>,
    /// Former owners' requests to repair from their old copies: the id to respond to, and the time of the
    /// last attempt.
    verifications: BTreeMap<(NodeId, PartitionId), (OpId, Option<Instant>)>,
    /// Whether the search for old copies is still running.
    is_searching: bool,
    space: Space,
    last_tick: Option<Instant>,
}

impl Transfers {
    /// Searches the store for old copies after a start.
    pub(crate) fn search(&mut self, cx: &mut Context<'_>, view: View<'_>) {
        let me = cx.me.node;
        let state = view.state();
        let foreign = |partition: &PartitionId| !state.placed(*partition).is_holder(me);
        let partitions: Vec<PartitionId> = state.partitions.iter().filter(foreign).collect();
        if !partitions.is_empty() {
            let arcs = partitions.iter().map(|&partition| (partition, view.arc(partition))).collect();
            self.is_searching = true;
            cx.query(StoreQuery::Roots { partitions: arcs }, Pending::Leftovers(partitions));
        }
    }

    /// Registers each partition with a non-zero Merkle root as an old copy.
    pub(crate) fn found(
        &mut self,
        cx: &Context<'_>,
        view: View<'_>,
        partitions: &[PartitionId],
        roots: &[u128],
    ) {
        self.is_searching = false;
        let non_empty = partitions.iter().zip(roots).filter(|(_, root)| **root != 0);
        for (&partition, _) in non_empty {
            self.note_copy(cx, view, partition);
        }
    }

    /// Retries the search after a store failure.
    pub(crate) fn not_found(&mut self, cx: &mut Context<'_>, view: View<'_>) {
        self.search(cx, view);
    }

    /// Whether the partition's current transfer has completed since this node started.
    pub(crate) fn is_whole(&self, partition: PartitionId) -> bool {
        self.fills.get(&partition).is_some_and(|fill| fill.is_whole)
    }

    /// Starts a partition's transfer over, because the store has lost what it had received.
    pub(crate) fn restart(&mut self, now: Instant, partition: PartitionId) {
        if let Some(fill) = self.fills.get_mut(&partition) {
            *fill = Fill::new(fill.epoch, now);
        }
    }

    /// Records that the store had no space for a transfer's records.
    pub(crate) fn refused(&mut self, now: Instant) {
        self.space = Space::refused(now);
    }

    /// Whether the local copy is complete: this node is an established owner, or has an old copy whose
    /// deletion has not begun.
    pub(crate) fn has_complete_copy(&self, state: &ClusterState, me: NodeId, partition: PartitionId) -> bool {
        let placed = state.placed(partition);
        placed.readers().contains(&me)
            || placed.current.contains(&me)
            || self.copies.get(&partition).is_some_and(|copy| copy.stage == CopyState::Verifying)
    }

    /// Updates the transfers and old copies after a metadata change. `before` is the previous version.
    pub(crate) fn metadata_changed(
        &mut self,
        cx: &Context<'_>,
        view: View<'_>,
        before: Option<&ClusterState>,
    ) {
        let state = view.state();
        let me = cx.me.node;
        let now = cx.now.monotonic;
        self.space = Space::default();
        self.fills.retain(|&partition, fill| {
            let placed = state.placed(partition);
            placed.must_fill(me) && placed.epoch == fill.epoch
        });
        self.copies.retain(|&partition, _| !state.placed(partition).is_holder(me));
        let mut before = before.into_iter().flat_map(ClusterState::all_placed);
        for (partition, placed) in state.all_placed() {
            if placed.must_fill(me) {
                self.fills.entry(partition).or_insert_with(|| Fill::new(placed.epoch, now));
            }
            let was_holder = before.next().is_some_and(|(_, before)| before.is_holder(me));
            if was_holder && !placed.is_holder(me) {
                self.note_copy(cx, view, partition);
            }
        }
    }

    /// Advances all transfers, and returns the exchanges to start.
    pub(crate) fn tick(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        is_running: impl Fn(ExchangeRequest) -> bool,
    ) -> Vec<ExchangeRequest> {
        self.last_tick = Some(cx.now.monotonic);
        let state = view.state();
        let mut requests = self.fill(cx, view, &is_running);
        requests.extend(self.verify(cx, view, &is_running));
        let mut busy = 0;
        for (&partition, copy) in &mut self.copies {
            let placed = state.placed(partition);
            copy.advance(cx, view, partition, &placed);
            // A copy that waits for a down owner uses no slot.
            let can_end = placed.lists().flatten().all(|&owner| view.members.is_not_down(owner));
            busy += usize::from(can_end || copy.stage != CopyState::Verifying);
            if busy == VERIFYING_MAX {
                break;
            }
        }
        requests
    }

    pub(crate) fn may_have_old_copies(&self) -> bool {
        self.is_searching || !self.copies.is_empty()
    }

    pub(crate) fn is_active(&self) -> bool {
        !(self.fills.is_empty() && self.copies.is_empty() && self.verifications.is_empty())
    }

    /// When this module needs its next tick.
    pub(crate) fn deadline(&self) -> Option<Instant> {
        if !self.is_active() {
            return None;
        }
        self.last_tick.map(|last_tick| last_tick.plus_ms(TICK_MS))
    }

    /// Whether the transfer or verification that requested an exchange has ended.
    pub(crate) fn is_obsolete(&self, request: ExchangeRequest) -> bool {
        match request.purpose {
            Purpose::Fill => {
                let fill = self.fills.get(&request.partition);
                fill.is_none_or(|fill| fill.is_whole || fill.epoch != request.epoch)
            }
            Purpose::Verify => !self.verifications.contains_key(&(request.peer, request.partition)),
            _ => false,
        }
    }

    /// Accounts for the records that an exchange received.
    pub(crate) fn record_progress(
        &mut self,
        cx: &mut Context<'_>,
        peer: NodeId,
        partition: PartitionId,
        purpose: Purpose,
        progress: ExchangeProgress,
    ) {
        cx.counters.transferred_records += progress.records;
        cx.counters.transferred_bytes += progress.bytes;
        if purpose == Purpose::Fill
            && let Some(fill) = self.fills.get_mut(&partition)
        {
            fill.record_progress(peer, progress);
        }
    }

    /// Handles a completed exchange.
    pub(crate) fn compared(&mut self, cx: &mut Context<'_>, result: ExchangeResult) {
        let ExchangeResult { partition, peer, purpose, epoch, .. } = result;
        match purpose {
            Purpose::Fill => {
                if let Some(fill) = self.fills.get_mut(&partition).filter(|fill| fill.epoch == epoch) {
                    fill.compared_with(peer);
                }
            }
            Purpose::Verify => {
                if let Some((op, _)) = self.verifications.remove(&(peer, partition)) {
                    cx.send(peer, Body::Transfer(Transfer::Verified { op }));
                }
            }
            _ => {}
        }
    }

    /// Handles a former owner's request to repair from its old copy. It is ignored unless this node's
    /// metadata agrees that this node holds the partition and the sender does not.
    pub(crate) fn verify_for(
        &mut self,
        cx: &Context<'_>,
        view: View<'_>,
        from: NodeId,
        op: OpId,
        partition: PartitionId,
    ) {
        let placed = view.state().placed(partition);
        if placed.is_holder(cx.me.node) && !placed.is_holder(from) {
            self.verifications.entry((from, partition)).or_insert((op, None)).0 = op;
        }
    }

    /// Handles an owner's confirmation that it has all records of an old copy.
    pub(crate) fn verified(&mut self, from: NodeId, op: OpId) {
        for copy in self.copies.values_mut() {
            if copy.verified(from, op) {
                break;
            }
        }
    }

    /// Handles the end of an old copy's sync barrier.
    pub(crate) fn barrier_ended(&mut self, partition: PartitionId, epoch: u64, has_passed: bool) {
        self.copies.get_mut(&partition).into_iter().for_each(|copy| copy.barrier_ended(epoch, has_passed));
    }

    /// Runs the admitted deletion step of an old copy, if that still exists.
    pub(crate) fn has_turn(&mut self, cx: &mut Context<'_>, partition: PartitionId) {
        self.copies.get_mut(&partition).into_iter().for_each(|copy| copy.has_turn(cx));
    }

    /// Handles a finished deletion step. `None`: the store failed.
    pub(crate) fn swept(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        partition: PartitionId,
        swept: Option<Swept>,
    ) {
        // This node holds the partition again, so the deletion stops.
        let Some(copy) = self.copies.get_mut(&partition) else { return };
        match swept {
            Some(swept) => copy.swept(cx, view, partition, swept),
            None => copy.failed(cx.now.monotonic),
        }
        self.copies.retain(|_, copy| copy.stage != CopyState::Gone);
    }

    /// The progress to report to the rebalance coordinator. `hints` is the number of hints that this node
    /// holds.
    pub(crate) fn progress(&self, view: View<'_>, hints: u64) -> Progress {
        let waits = |(partition, copy): &(&PartitionId, &OldCopy)| {
            let owners = view.state().placed(**partition).holders();
            copy.stage == CopyState::Verifying && owners.iter().any(|&owner| !view.members.is_not_down(owner))
        };
        let whole = self.fills.iter().filter(|(_, fill)| fill.is_whole);
        let stalled = self.fills.iter().find_map(|(partition, fill)| match &fill.stage {
            TransferStage::Stalled { reason } => {
                Some((format!("partition {partition}: {reason}"), fill.stalled_on.clone()))
            }
            _ => None,
        });
        let (stalled, stalled_on) = stalled.or_else(|| self.full_owner(view)).unzip();
        Progress {
            filled: whole.map(|(&partition, fill)| (partition, fill.epoch)).collect(),
            copies: u32::try_from(self.copies.len()).unwrap_or(u32::MAX) + u32::from(self.is_searching),
            copies_waiting: u32::try_from(self.copies.iter().filter(waits).count()).unwrap_or(u32::MAX),
            hints,
            stalled,
            storage_id: None,
            stalled_on: stalled_on.unwrap_or_default(),
        }
    }

    /// The status of each partition. `expected` is a partition's size in bytes, estimated from other members'
    /// reports.
    pub(crate) fn show(&self, view: View<'_>, me: NodeId, now: Instant, expected: u64) -> Vec<Shown> {
        let operation = view.state().transition.as_ref().map(|transition| transition.operation);
        let operation = operation.unwrap_or(dynamo_types::id::OperationId(0));
        let fills = self.fills.iter().map(|(&partition, fill)| Shown {
            partition,
            operation,
            source: fill.source,
            target: me,
            stage: fill.stage.clone(),
            records: fill.received.records,
            bytes: fill.received.bytes,
            bytes_expected: expected.max(fill.received.bytes),
            stage_ms: now.since_ms(fill.since),
        });
        let copies = self.copies.iter().map(|(&partition, copy)| Shown {
            partition,
            operation,
            source: Some(me),
            target: view.state().placed(partition).readers().first().copied().unwrap_or(me),
            stage: match copy.stage {
                CopyState::Verifying => TransferStage::Verifying,
                CopyState::Dropping | CopyState::Gone => TransferStage::Dropping,
            },
            records: copy.rows,
            bytes: copy.bytes,
            bytes_expected: expected.max(copy.bytes),
            stage_ms: now.since_ms(copy.since),
        });
        fills.chain(copies).collect()
    }

    /// Why an old copy cannot be deleted, if an owner with a full disk holds it up.
    fn full_owner(&self, view: View<'_>) -> Option<(String, Vec<NodeId>)> {
        let now = self.last_tick?;
        let mut overdue = self.copies.values().flat_map(|copy| copy.overdue_owners(now));
        let owner = overdue.find(|&owner| view.members.is_disk_full(owner))?;
        let name = view.state().name_of(owner);
        let reason =
            format!("it has records that {name} lacks, whose disk is full; delete data or enlarge that disk");
        Some((reason, vec![owner]))
    }

    fn note_copy(&mut self, cx: &Context<'_>, view: View<'_>, partition: PartitionId) {
        let placed = view.state().placed(partition);
        if !placed.is_holder(cx.me.node) {
            let now = cx.now.monotonic;
            self.copies.entry(partition).or_insert_with(|| OldCopy::new(placed.epoch, now));
        }
    }

    fn fill(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        is_running: &impl Fn(ExchangeRequest) -> bool,
    ) -> Vec<ExchangeRequest> {
        let state = view.state();
        let options = FillOptions {
            now: cx.now.monotonic,
            is_paused: state.limits.is_paused,
            lacks_space: self.space.is_lacking(view, cx.now.monotonic),
            #[cfg(feature = "flaws")]
            flaws: cx.config.flaws,
        };
        let mut slots = cx.config.fills_at_once;
        let mut requests = Vec::new();
        let mut without_source = Vec::new();
        for (&partition, fill) in self.fills.iter_mut().filter(|(_, fill)| !fill.is_whole) {
            if slots == 0 {
                fill.queue(options.now);
                continue;
            }
            let placed = state.placed(partition);
            requests.extend(fill.advance(view, partition, &placed, options, is_running));
            // Transfers that wait for other nodes use no slot.
            slots -= usize::from(fill.stage == TransferStage::Filling);
            if fill.is_whole && placed.current.iter().all(|&owner| state.is_lost(owner)) {
                without_source.push(partition);
            }
        }
        if !without_source.is_empty() {
            cx.publish(Notice::Unrecovered(without_source));
        }
        requests
    }

    fn verify(
        &mut self,
        cx: &Context<'_>,
        view: View<'_>,
        is_running: &impl Fn(ExchangeRequest) -> bool,
    ) -> Vec<ExchangeRequest> {
        let state = view.state();
        let now = cx.now.monotonic;
        let wants_hints = self.space.is_lacking(view, now) && state.protocol >= Protocol::numbered(8);
        let me = cx.me.node;
        self.verifications.retain(|(from, partition), _| {
            let placed = state.placed(*partition);
            placed.is_holder(me) && !placed.is_holder(*from)
        });
        let mut busy = BTreeMap::<NodeId, usize>::new();
        let mut waiting = Vec::new();
        for (&(peer, partition), (_, tried)) in &mut self.verifications {
            let epoch = state.placed(partition).epoch;
            let request = ExchangeRequest { peer, partition, purpose: Purpose::Verify, epoch, wants_hints };
            if tried.is_some_and(|tried| now < tried.plus_ms(5 * TICK_MS))
                || is_running(request)
                || is_running(ExchangeRequest { wants_hints: !wants_hints, ..request })
            {
                *busy.entry(peer).or_default() += 1;
            } else {
                waiting.push((tried, request));
            }
        }
        // While another owner is down, a peer requests all its copies at once. Serve them in turn, or retries
        // would overload it.
        waiting.sort_by_key(|(tried, _)| **tried);
        let mut requests = Vec::new();
        for (tried, request) in waiting {
            let busy = busy.entry(request.peer).or_default();
            if *busy < VERIFYING_MAX || flaw!(cx.config, verifies_all_at_once) {
                *busy += 1;
                *tried = Some(now);
                requests.push(request);
            }
        }
        requests
    }
}

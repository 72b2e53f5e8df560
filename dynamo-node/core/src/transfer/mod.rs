//! This node's part in a ring change (Dynamo §4.9, rule P14): receiving partitions (`fill`), cleaning up
//! (`old_copy`), and reporting progress to `admin/rebalance`.
//!
//! Nothing is persisted. After a crash on either side, the work is derived from the cluster metadata and the
//! store's contents.

mod fill;
mod old_copy;
mod pace;

use std::collections::BTreeMap;

use shared::id::NodeId;
use shared::token::PartitionId;
use shared::wire::operation::{Transfer as Shown, TransferStage};

use crate::comparison::{Course, Equal, Purpose, Want};
use crate::context::Context;
use crate::ids::OpId;
use crate::message::{Body, Progress, Transfer};
use crate::pending::Pending;
use crate::state::ClusterState;
use crate::store::{Query, Swept};
use crate::time::Instant;
use crate::view::View;

use fill::{Fill, Rules};
use old_copy::{CopyState, OldCopy};
use pace::Pace;

/// How often this module looks while there is something to do, in milliseconds.
const LOOK_MS: u64 = 100;

/// How many old copies are verified or deleted at once: each is a comparison at every one of its owners, and with too many none ends in time.
const VERIFYING_MAX: usize = 8;

/// Everything on the move here.
#[derive(Debug, Default)]
pub(crate) struct Transfers {
    fills: BTreeMap<PartitionId, Fill>,
    copies: BTreeMap<PartitionId, OldCopy>,
    /// Former owners that want to be compared with, and what they wait to hear.
    verifications: BTreeMap<(NodeId, PartitionId), (OpId, Option<Instant>)>,
    pace: Pace,
    /// Whether the store was asked what lies in it that others hold, and has not answered.
    is_searching: bool,
    looked: Option<Instant>,
}

impl Transfers {
    /// This node has started: what lies here of partitions that others hold?
    pub(crate) fn search(&mut self, cx: &mut Context<'_>, view: View<'_>) {
        let me = cx.me.node;
        let state = view.state();
        let foreign = |partition: &PartitionId| !state.placed(*partition).is_holder(me);
        let partitions: Vec<PartitionId> = state.partitions.iter().filter(foreign).collect();
        if !partitions.is_empty() {
            let arcs = partitions.iter().map(|&partition| (partition, view.arc(partition))).collect();
            self.is_searching = true;
            cx.query(Query::Roots { partitions: arcs }, Pending::Leftovers(partitions));
        }
    }

    /// The store has answered: a root that is not zero has something under it.
    pub(crate) fn found(
        &mut self,
        cx: &Context<'_>,
        view: View<'_>,
        partitions: &[PartitionId],
        roots: &[u128],
    ) {
        self.is_searching = false;
        let something = partitions.iter().zip(roots).filter(|(_, root)| **root != 0);
        for (&partition, _) in something {
            self.note_copy(cx, view, partition);
        }
    }

    /// The store could not answer; it is asked again.
    pub(crate) fn not_found(&mut self, cx: &mut Context<'_>, view: View<'_>) {
        self.search(cx, view);
    }

    /// Whether everything of a partition was brought here since this node started, and is still here.
    pub(crate) fn is_whole(&self, partition: PartitionId) -> bool {
        self.fills.get(&partition).is_some_and(|fill| fill.is_whole)
    }

    /// Whether what lies here of a partition is everything: it is owned and not being filled, or was owned and is not being
    /// deleted yet.
    pub(crate) fn has_whole_copy(&self, state: &ClusterState, me: NodeId, partition: PartitionId) -> bool {
        let placed = state.placed(partition);
        placed.readers().contains(&me)
            || placed.current.contains(&me)
            || self.copies.get(&partition).is_some_and(|copy| copy.stage == CopyState::Verifying)
    }

    /// Another version is in force. `before`: the one until now.
    pub(crate) fn moved(&mut self, cx: &Context<'_>, view: View<'_>, before: Option<&ClusterState>) {
        let (state, me) = (view.state(), cx.me.node);
        let now = cx.now.monotonic;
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

    /// Goes on with everything; returns the comparisons that are wanted.
    pub(crate) fn tick(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        is_under_way: impl Fn(Want) -> bool,
    ) -> Vec<Want> {
        self.looked = Some(cx.now.monotonic);
        let state = view.state();
        let mut wants = self.fill(cx, view, &is_under_way);
        wants.extend(self.verify(cx, state, &is_under_way));
        let mut busy = 0;
        for (&partition, copy) in &mut self.copies {
            let placed = state.placed(partition);
            copy.go_on(cx, view, partition, &placed);
            // One that waits for an owner who is down takes no turn.
            let can_end = placed.lists().flatten().all(|&owner| view.members.is_not_down(owner));
            busy += usize::from(can_end || copy.stage != CopyState::Verifying);
            if busy == VERIFYING_MAX {
                break;
            }
        }
        wants
    }

    /// Whether anything moves here.
    pub(crate) fn is_active(&self) -> bool {
        !(self.fills.is_empty() && self.copies.is_empty() && self.verifications.is_empty())
    }

    /// When this module needs its next tick.
    pub(crate) fn deadline(&self) -> Option<Instant> {
        self.looked.filter(|_| self.is_active()).map(|looked| looked.plus_ms(LOOK_MS))
    }

    /// Whether a comparison is of no more use, as what it was for is not under way any more.
    pub(crate) fn is_useless(&self, want: Want) -> bool {
        match want.purpose {
            Purpose::Fill => {
                let fill = self.fills.get(&want.partition);
                fill.is_none_or(|fill| fill.is_whole || fill.epoch != want.epoch)
            }
            Purpose::Verify => !self.verifications.contains_key(&(want.peer, want.partition)),
            _ => false,
        }
    }

    /// Whether more records may be asked for.
    pub(crate) fn may_go(&mut self, now: Instant, state: &ClusterState) -> bool {
        !state.limits.is_paused && self.pace.may_go(now, state.limits.bytes_per_second)
    }

    /// A comparison took records in.
    pub(crate) fn took(
        &mut self,
        cx: &mut Context<'_>,
        peer: NodeId,
        partition: PartitionId,
        purpose: Purpose,
        course: Course,
    ) {
        self.pace.spend(course.bytes);
        cx.counters.transferred_records += course.records;
        cx.counters.transferred_bytes += course.bytes;
        if let Some(fill) = self.fills.get_mut(&partition).filter(|_| purpose == Purpose::Fill) {
            fill.took(peer, course);
        }
    }

    /// A comparison has come to its end.
    pub(crate) fn compared(&mut self, cx: &mut Context<'_>, equal: Equal) {
        let Equal { partition, peer, purpose, epoch, .. } = equal;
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

    /// A former owner wants to be compared with before its copy goes. Refused by silence as long as this node believes that
    /// the other holds the partition, or that it does not hold it itself.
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

    /// An owner has everything that lies here of an old copy.
    pub(crate) fn verified(&mut self, from: NodeId, op: OpId) {
        for copy in self.copies.values_mut() {
            if copy.verified(from, op) {
                break;
            }
        }
    }

    /// The deletion of an old copy may go on, if there still is one.
    pub(crate) fn has_turn(&mut self, cx: &mut Context<'_>, partition: PartitionId) {
        self.copies.get_mut(&partition).into_iter().for_each(|copy| copy.has_turn(cx));
    }

    /// The store has deleted a part of an old copy; or could not.
    pub(crate) fn swept(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        partition: PartitionId,
        swept: Option<Swept>,
    ) {
        // No copy: this node holds the partition again, and goes no further.
        let Some(copy) = self.copies.get_mut(&partition) else { return };
        match swept {
            Some(swept) => copy.swept(cx, view, partition, swept),
            None => copy.failed(cx.now.monotonic),
        }
        self.copies.retain(|_, copy| copy.stage != CopyState::Gone);
    }

    /// How far this node is. `hints`: what it keeps for others.
    pub(crate) fn progress(&self, view: View<'_>, hints: u64) -> Progress {
        let waits = |(partition, copy): &(&PartitionId, &OldCopy)| {
            let owners = view.state().placed(**partition).holders();
            copy.stage == CopyState::Verifying && owners.iter().any(|&owner| !view.members.is_not_down(owner))
        };
        let whole = self.fills.iter().filter(|(_, fill)| fill.is_whole);
        let stalled = self.fills.iter().find_map(|(partition, fill)| match &fill.stage {
            TransferStage::Stalled { reason } => Some(format!("partition {partition}: {reason}")),
            _ => None,
        });
        Progress {
            filled: whole.map(|(&partition, fill)| (partition, fill.epoch)).collect(),
            copies: u32::try_from(self.copies.len()).unwrap_or(u32::MAX) + u32::from(self.is_searching),
            copies_waiting: u32::try_from(self.copies.iter().filter(waits).count()).unwrap_or(u32::MAX),
            hints,
            stalled,
            memory: None,
        }
    }

    /// What an operator may see of it, by partition. `expected`: bytes of a partition, by the reports of the others.
    pub(crate) fn show(&self, view: View<'_>, me: NodeId, now: Instant, expected: u64) -> Vec<Shown> {
        let operation = view.state().transition.as_ref().map(|transition| transition.operation);
        let operation = operation.unwrap_or(shared::id::OperationId(0));
        let fills = self.fills.iter().map(|(&partition, fill)| Shown {
            partition,
            operation,
            source: fill.source,
            target: me,
            stage: fill.stage.clone(),
            records: fill.taken.records,
            bytes: fill.taken.bytes,
            bytes_expected: expected.max(fill.taken.bytes),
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

    fn note_copy(&mut self, cx: &Context<'_>, view: View<'_>, partition: PartitionId) {
        let placed = view.state().placed(partition);
        if !placed.is_holder(cx.me.node) {
            let now = cx.now.monotonic;
            self.copies.entry(partition).or_insert_with(|| OldCopy::new(placed.epoch, now));
        }
    }

    fn fill(&mut self, cx: &Context<'_>, view: View<'_>, is_under_way: &impl Fn(Want) -> bool) -> Vec<Want> {
        let state = view.state();
        let rules = Rules {
            now: cx.now.monotonic,
            is_paused: state.limits.is_paused,
            fills_nothing: cx.config.flaws.fills_nothing,
            skips_fence: cx.config.flaws.skips_fence,
            stayers_skip_filling: cx.config.flaws.stayers_skip_filling,
        };
        let mut at_once = cx.config.fills_at_once;
        let mut wants = Vec::new();
        for (&partition, fill) in self.fills.iter_mut().filter(|(_, fill)| !fill.is_whole) {
            if at_once == 0 {
                fill.queue(rules.now);
                continue;
            }
            let placed = state.placed(partition);
            wants.extend(fill.go_on(view, partition, &placed, rules, is_under_way));
            // Those that wait for others take no turn.
            at_once -= usize::from(fill.stage == TransferStage::Filling);
        }
        wants
    }

    fn verify(
        &mut self,
        cx: &Context<'_>,
        state: &ClusterState,
        is_under_way: &impl Fn(Want) -> bool,
    ) -> Vec<Want> {
        let (now, me) = (cx.now.monotonic, cx.me.node);
        self.verifications.retain(|(from, partition), _| {
            let placed = state.placed(*partition);
            placed.is_holder(me) && !placed.is_holder(*from)
        });
        let (mut busy, mut waiting) = (BTreeMap::<NodeId, usize>::new(), Vec::new());
        for (&(peer, partition), (_, tried)) in &mut self.verifications {
            let epoch = state.placed(partition).epoch;
            let want = Want { peer, partition, purpose: Purpose::Verify, epoch };
            if tried.is_some_and(|tried| now < tried.plus_ms(5 * LOOK_MS)) || is_under_way(want) {
                *busy.entry(peer).or_default() += 1;
            } else {
                waiting.push((tried, want));
            }
        }
        // While another owner is down, a peer asks for all its copies at once. They take turns, or retries would bury it.
        waiting.sort_by_key(|(tried, _)| **tried);
        let mut wants = Vec::new();
        for (tried, want) in waiting {
            let busy = busy.entry(want.peer).or_default();
            if *busy < VERIFYING_MAX || cx.config.flaws.verifies_all_at_once {
                *busy += 1;
                *tried = Some(now);
                wants.push(want);
            }
        }
        wants
    }
}

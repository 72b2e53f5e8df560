//! Tombstone collection (rule P9). It also removes expired siblings, obsolete vector clock entries (rule
//! P6) and pins (rule P3).
//!
//! A tombstone is purged only when no older version can arrive. That takes every member, not just a timer, so
//! an unreachable member blocks collection and is named in the status.
//!
//! The first live owner of a partition runs the protocol (`lead`). A store more than one epoch behind was
//! restored from a copy: it is quarantined (`quarantine`) and rebuilt. `store/epoch` enforces the epochs.

mod backoff;
mod dead;
mod lead;
mod member;
mod pace;
mod quarantine;

use std::collections::BTreeMap;

use dynamo_types::id::NodeId;
use dynamo_types::token::PartitionId;
use dynamo_types::wire::node::PurgeBlocker;
use dynamo_types::wire::repair::{HeldUp, Reaping};

use crate::context::Context;
use crate::interface::message::PurgeMessage;
use crate::interface::pending::{Pending, PurgeStep};
use crate::record::row::Row;
use crate::store::{Found, Outcome, Raised, StoreOp, WriteResult};
use crate::time::Instant;
use crate::view::View;

use backoff::PurgeBackoff;
use dead::{DeadRecords, GarbagePage};
use lead::{Lead, Obstacle, Page};
use pace::Pace;
use quarantine::Quarantining;

/// The purge rounds that this node leads, and its pending quarantines.
#[derive(Debug, Default)]
pub(crate) struct Purger {
    leads: BTreeMap<PartitionId, Lead>,
    /// The partitions left in this round, in reverse order.
    remaining: Vec<PartitionId>,
    next_round: Option<Instant>,
    partitions_led: usize,
    /// The dead records of each partition that this node leads.
    dead: BTreeMap<PartitionId, DeadRecords>,
    /// What blocks this round, and its description. A ring change has neither a node nor an obstacle.
    held_up: BTreeMap<Option<NodeId>, (Option<Obstacle>, String)>,
    backoff: PurgeBackoff,
    pace: Pace,
    quarantining: Quarantining,
    /// Rows that are purgeable except for a pending proposal. The node drains them and completes their
    /// rounds.
    pub(crate) unfinished: Vec<Row>,
}

/// How many partitions are purged at once, at a full background share and at the least. Collection never pauses: it has to keep up
/// with deletes, and its batches grow when it falls behind.
const LEADS_MAX: usize = 16;
const LEADS_MIN: usize = 2;

/// Pages are short and are read one at a time, because writes wait behind them.
const PAGE_ROWS: usize = 128;

/// How many dead records a node tracks, at 16 bytes each.
const TRACKED_MAX: usize = 8 << 20;

impl Purger {
    /// Advances the running purges, and starts the next round when it is due.
    pub(crate) fn tick(&mut self, cx: &mut Context<'_>, view: View<'_>) {
        let now = cx.now.monotonic;
        let retry_after_ms = cx.config.retry_after_ms;
        for lead in self.leads.values_mut() {
            lead.tick(cx, retry_after_ms);
        }
        self.sweep(cx, view);
        let is_due = self.next_round.is_none_or(|next| now >= next);
        if is_due && self.is_between_rounds() {
            let is_congested = view.members.backlogs.is_any_congested();
            let interval_ms =
                self.pace.next_interval_ms(cx.counters, is_congested, cx.config.reap_interval_ms);
            // Delay the first round by one interval, since a starting node is busy.
            if self.next_round.replace(now.plus_ms(interval_ms)).is_some() {
                self.begin_round(cx, view);
                self.sweep(cx, view);
            }
        }
    }

    /// When this module needs its next tick.
    pub(crate) fn deadline(&self, retry_after_ms: u64) -> Option<Instant> {
        let leads = self.leads.values().map(|lead| lead.sent_at().plus_ms(retry_after_ms));
        let next_round = if self.is_between_rounds() { self.next_round } else { None };
        leads.chain(next_round).chain(self.should_read(LEADS_MIN).then_some(Instant::default())).min()
    }

    fn is_between_rounds(&self) -> bool {
        self.leads.is_empty() && self.remaining.is_empty()
    }

    fn should_read(&self, leads_max: usize) -> bool {
        let may_begin = self.leads.len() < leads_max && !self.remaining.is_empty();
        !self.leads.values().any(Lead::is_reading) && (may_begin || self.leads.values().any(Lead::is_paused))
    }

    /// Aborts all purges after a metadata change, which invalidates their agreements.
    pub(crate) fn metadata_changed(&mut self, view: View<'_>, me: NodeId) {
        self.leads.clear();
        self.remaining.clear();
        let leads = |partition: &PartitionId| leads(view, *partition, me);
        self.dead.retain(|partition, _| leads(partition));
    }

    /// The backlog and whatever blocks it, for status reports.
    pub(crate) fn show(&self, now: Instant) -> Reaping {
        let waiting: u64 = self.dead.values().map(DeadRecords::count).sum();
        let oldest = self.dead.values().filter_map(DeadRecords::oldest).min();
        let backoff = self.backoff.obstacles().map(|(node, reason)| (*node, reason));
        let mut held_up: BTreeMap<Option<NodeId>, &String> =
            backoff.chain(self.held_up.iter().map(|(&node, (_, reason))| (node, reason))).collect();
        if waiting == 0 {
            held_up.clear();
        }
        Reaping {
            waiting,
            waiting_ms: oldest.map_or(0, |oldest| now.since_ms(oldest)),
            held_up: held_up
                .into_iter()
                .map(|(node, reason)| HeldUp { node, reason: reason.clone() })
                .collect(),
        }
    }

    /// How a peer's absence holds up the backlog, if there is one.
    pub(crate) fn blocker(&self, node: NodeId) -> Option<PurgeBlocker> {
        let blocker = match self.held_up.get(&Some(node))?.0? {
            Obstacle::Unreachable => PurgeBlocker::Unreachable,
            Obstacle::NoResponse => PurgeBlocker::NoResponse,
            Obstacle::Restored | Obstacle::Leftovers => return None,
        };
        self.dead.values().any(|dead| dead.count() > 0).then_some(blocker)
    }

    /// Handles a leader's request or a member's response.
    pub(crate) fn on_message(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        from: NodeId,
        message: PurgeMessage,
    ) {
        let Some(message) = member::ask(cx, view, from, message) else { return };
        let (op, partition) = match &message {
            PurgeMessage::RaiseReply { op, epochs, behind } => {
                let first = epochs.first().map(|(partition, _)| *partition).or(behind.first().copied());
                let Some(partition) = first else { return };
                (*op, partition)
            }
            PurgeMessage::Agreed { op, partition, .. } | PurgeMessage::Deleted { op, partition } => {
                (*op, *partition)
            }
            PurgeMessage::Raise { .. } | PurgeMessage::Agree { .. } | PurgeMessage::Delete { .. } => return,
        };
        if let Some(lead) = self.leads.get_mut(&partition).filter(|lead| lead.awaits(op)) {
            lead.on_message(cx, view, from, message);
            self.sweep(cx, view);
        }
    }

    /// Handles a completed store operation. If the store is too far behind in a partition, returns it with
    /// the peers' epoch.
    pub(crate) fn applied(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        step: PurgeStep,
        outcome: Outcome,
    ) -> Option<(PartitionId, u64)> {
        match (step, outcome) {
            (PurgeStep::Follow { partition, heard }, Outcome::Raised(Raised { is_behind: true, .. })) => {
                return Some((partition, heard));
            }
            (PurgeStep::Garbage { partition, limit }, Outcome::Query(Found::Garbage { rows, next })) => {
                let is_full = rows.len() >= limit;
                let tracked_max = TRACKED_MAX / self.partitions_led.max(1);
                self.found(cx, view, partition, GarbagePage { rows, next, tracked_max }, is_full);
            }
            (PurgeStep::Agree { to, op, partition }, Outcome::Query(Found::Agreed { rows, epoch })) => {
                member::agreed(cx, view, PurgeStep::AgreeSynced { to, op, partition, rows, epoch });
            }
            (PurgeStep::Delete { records, entries }, Outcome::Row(WriteResult { removed: true, .. })) => {
                cx.counters.reaped_records += records;
                cx.counters.retired_entries += entries;
            }
            (
                PurgeStep::PruneQuarantine { partition },
                Outcome::Query(Found::KnownQuarantined { rows, next }),
            ) => {
                for row in rows {
                    cx.store(StoreOp::DeleteQuarantined { row }, Pending::Ignored);
                }
                if next.is_some() {
                    quarantine::prune(cx, view, partition, next);
                }
            }
            (PurgeStep::Quarantine { partition }, Outcome::QuarantineProgress(put)) => {
                cx.counters.quarantined_records += put.records;
                self.quarantining.put(cx, view, partition, put);
            }
            _ => {}
        }
        None
    }

    /// Saves the result of an epoch raise in its step. The result is known when applied, but sent only when
    /// synced.
    pub(crate) fn record_epoch(step: &mut PurgeStep, outcome: &Outcome) {
        if let (PurgeStep::RaiseEpoch { epoch, .. }, Outcome::Raised(raised)) = (step, outcome) {
            *epoch = (!raised.is_behind).then_some(raised.epoch);
        }
    }

    /// The partition that this step quarantines, if any.
    pub(crate) fn quarantines(step: &PurgeStep) -> Option<PartitionId> {
        if let PurgeStep::Quarantine { partition } = step { Some(*partition) } else { None }
    }

    pub(crate) fn synced(cx: &mut Context<'_>, step: PurgeStep) {
        member::synced(cx, step);
    }

    /// Handles a store failure.
    pub(crate) fn failed(&mut self, step: &PurgeStep) {
        match step {
            PurgeStep::Garbage { partition, .. } => _ = self.leads.remove(partition),
            PurgeStep::Quarantine { partition } => self.quarantining.failed(*partition),
            _ => {}
        }
    }

    /// Schedules the quarantine of a partition whose epoch is too far behind. Returns false if it already
    /// was.
    pub(crate) fn behind(&mut self, partition: PartitionId, heard: u64) -> bool {
        self.quarantining.note(partition, heard)
    }

    /// Starts the scheduled quarantines. The data loss must be durably recorded first.
    pub(crate) fn quarantine(&mut self, cx: &mut Context<'_>, view: View<'_>) {
        self.quarantining.begin(cx, view);
    }

    /// After a rebuild, deletes the quarantined records that the other replicas had too.
    pub(crate) fn refilled(cx: &mut Context<'_>, view: View<'_>, partition: PartitionId) {
        quarantine::prune(cx, view, partition, None);
    }

    /// Whether a quarantine of the partition is pending or running.
    pub(crate) fn is_quarantining(&self, partition: PartitionId) -> bool {
        self.quarantining.contains(partition)
    }

    fn begin_round(&mut self, cx: &mut Context<'_>, view: View<'_>) {
        self.held_up.clear();
        let state = view.state();
        let me = cx.me.node;
        if let Some(transition) = &state.transition {
            let reason = format!("a ring change is in progress (operation {})", transition.operation);
            self.held_up.insert(None, (None, reason));
        }
        for &node in state.members.keys() {
            if node != me && !view.members.is_up(node) && !flaw!(cx.config, purges_per_site) {
                self.hold_up(view, node, Obstacle::Unreachable);
            }
        }
        self.dead.retain(|partition, _| leads(view, *partition, me));
        self.backoff.retain(|partition| leads(view, partition, me));
        let now = cx.now.monotonic;
        self.remaining = state.partitions.iter().filter(|&partition| leads(view, partition, me)).collect();
        self.partitions_led = self.remaining.len();
        self.remaining.retain(|partition| {
            let is_due =
                self.dead.get(partition).is_none_or(|dead| dead.is_due(now, cx.config.reap_after_ms));
            is_due && !self.backoff.is_backing_off(*partition, now)
        });
        self.remaining.reverse();
    }

    fn hold_up(&mut self, view: View<'_>, node: NodeId, obstacle: Obstacle) {
        self.held_up.insert(Some(node), (Some(obstacle), obstacle.describe(view, node)));
    }

    /// Removes finished purges, and reads the next page if there is capacity.
    fn sweep(&mut self, cx: &mut Context<'_>, view: View<'_>) {
        let ended: Vec<PartitionId> =
            self.leads.iter().filter(|(_, lead)| lead.is_done()).map(|(&partition, _)| partition).collect();
        for partition in ended {
            let Some(lead) = self.leads.remove(&partition) else { continue };
            match lead.obstacle() {
                Some((node, Obstacle::Leftovers)) => {
                    let obstacle = (Some(node), Obstacle::Leftovers.describe(view, node));
                    let interval_ms = cx.config.reap_interval_ms;
                    self.backoff.back_off(partition, cx.now.monotonic, interval_ms, obstacle);
                }
                Some((node, obstacle)) => self.hold_up(view, node, obstacle),
                None => {
                    // A round also ends if the owners disagree on its rows, which says nothing about hints.
                    if lead.has_passed_fence()
                        || self.dead.get(&partition).is_none_or(|dead| dead.count() == 0)
                    {
                        self.backoff.reset(partition);
                    }
                    if lead.has_more()
                        && !self.pace.disturbs(cx.counters, view.members.backlogs.is_any_congested())
                    {
                        self.remaining.push(partition);
                    }
                }
            }
        }
        if self.should_read((LEADS_MAX * usize::from(cx.background_percent()) / 100).max(LEADS_MIN)) {
            self.read_page(cx, view);
        }
    }

    /// Reads the next page of a paused partition, or starts the next partition.
    fn read_page(&mut self, cx: &mut Context<'_>, view: View<'_>) {
        if !self.leads.values().any(Lead::is_paused)
            && let Some(partition) = self.remaining.pop()
        {
            self.leads.insert(partition, Lead::new(cx, view, partition));
        }
        let Some((partition, lead)) = self.leads.iter_mut().find(|(_, lead)| lead.is_paused()) else {
            return;
        };
        lead.read_page(cx, view, self.dead.get(partition).and_then(DeadRecords::after), PAGE_ROWS);
    }

    /// Handles a page of candidates. Those past the grace period join the batch, unless collection is
    /// blocked.
    fn found(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        partition: PartitionId,
        page: GarbagePage,
        is_full: bool,
    ) {
        let dead = self.dead.entry(partition).or_default();
        let mut purgeable = dead.add_page(page, cx.now.monotonic, cx.config.reap_after_ms);
        if !self.held_up.is_empty() && !flaw!(cx.config, purges_on_a_timer) {
            purgeable.clear();
        }
        let pending =
            purgeable.extract_if(.., |purgeable| purgeable.is_pending && !flaw!(cx.config, purges_pending));
        self.unfinished.extend(pending.map(|purgeable| purgeable.row));
        // A page of an abandoned batch must not add rows to one that the owners have agreed on.
        if let Some(lead) = self.leads.get_mut(&partition).filter(|lead| lead.is_reading()) {
            lead.found(cx, view, Page { purgeable, has_more: is_full && dead.after().is_some() });
        }
        self.sweep(cx, view);
    }
}

/// Whether this node leads a partition's purges: it is the first live owner, and the partition is not moving.
///
/// Nothing is purged while an owner is down, but a leader is still needed to report that. If two nodes lead
/// at once, one of them aborts.
fn leads(view: View<'_>, partition: PartitionId, me: NodeId) -> bool {
    let placed = view.state().placed(partition);
    let first = placed.readers().iter().find(|&&owner| view.members.is_up(owner));
    placed.next.is_none() && first == Some(&me)
}

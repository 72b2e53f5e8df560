//! Tombstone collection (rule P9). It also removes expired siblings and obsolete vector clock entries (rule
//! P6).
//!
//! A tombstone is purged only when no older version can arrive. That takes every member, not just a timer, so
//! an unreachable member blocks collection and is named in the status.
//!
//! The first live owner of a partition runs the protocol (`lead`). A store more than one epoch behind was
//! restored from a copy: it is quarantined (`quarantine`) and rebuilt. `store/epoch` enforces the epochs.

mod dead;
mod held_back;
mod lead;
mod member;
mod quarantine;

use std::collections::BTreeMap;

use shared::id::NodeId;
use shared::token::PartitionId;
use shared::wire::repair::{HeldUp, Reaping};

use crate::context::Context;
use crate::message::Reap;
use crate::pending::{Pending, ReapStep};
use crate::row::Row;
use crate::store::{Effected, Found, Outcome, Raised, StoreOp};
use crate::time::Instant;
use crate::view::View;

use dead::{Dead, Looked};
use held_back::HeldBack;
use lead::{Lead, Page};
use quarantine::Quarantining;

/// The purge rounds that this node leads, and its pending quarantines.
#[derive(Debug, Default)]
pub(crate) struct Reaper {
    leads: BTreeMap<PartitionId, Lead>,
    /// The partitions left in this round, in reverse order.
    ahead: Vec<PartitionId>,
    next_round: Option<Instant>,
    partitions_led: usize,
    /// The dead records of each partition that this node leads.
    dead: BTreeMap<PartitionId, Dead>,
    held_up: BTreeMap<Option<NodeId>, String>,
    held_back: HeldBack,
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

impl Reaper {
    /// Advances the running purges, and starts the next round when it is due.
    pub(crate) fn tick(&mut self, cx: &mut Context<'_>, view: View<'_>) {
        let now = cx.now.monotonic;
        let retry_after_ms = cx.config.retry_after_ms;
        for lead in self.leads.values_mut() {
            lead.tick(cx, view, retry_after_ms);
        }
        self.sweep(cx, view);
        let is_due = self.next_round.is_none_or(|next| now >= next);
        if is_due && self.is_between_rounds() {
            let interval_ms = cx.config.reap_interval_ms;
            // Delay the first round by one interval, since a starting node is busy.
            if self.next_round.replace(now.plus_ms(interval_ms)).is_some() {
                self.begin_round(cx, view);
                self.sweep(cx, view);
            }
        }
    }

    /// When this module needs its next tick.
    pub(crate) fn deadline(&self, retry_after_ms: u64) -> Option<Instant> {
        let leads = self.leads.values().map(|lead| lead.asked_at().plus_ms(retry_after_ms));
        let next_round = self.next_round.filter(|_| self.is_between_rounds());
        leads.chain(next_round).chain(self.wants_look(LEADS_MIN).then_some(Instant::default())).min()
    }

    fn is_between_rounds(&self) -> bool {
        self.leads.is_empty() && self.ahead.is_empty()
    }

    fn wants_look(&self, leads_max: usize) -> bool {
        let may_begin = self.leads.len() < leads_max && !self.ahead.is_empty();
        !self.leads.values().any(Lead::is_reading) && (may_begin || self.leads.values().any(Lead::is_paused))
    }

    /// Aborts all purges after a metadata change, which invalidates their agreements.
    pub(crate) fn moved(&mut self, view: View<'_>, me: NodeId) {
        self.leads.clear();
        self.ahead.clear();
        let leads = |partition: &PartitionId| leads(view, *partition, me);
        self.dead.retain(|partition, _| leads(partition));
    }

    /// The backlog and whatever blocks it, for status reports.
    pub(crate) fn show(&self, now: Instant) -> Reaping {
        let waiting: u64 = self.dead.values().map(Dead::count).sum();
        let oldest = self.dead.values().filter_map(Dead::oldest).min();
        let held_back = self.held_back.obstacles().map(|(node, reason)| (*node, reason));
        let held_up: BTreeMap<Option<NodeId>, &String> =
            held_back.chain(self.held_up.iter().map(|(&node, reason)| (node, reason))).collect();
        let held_up = held_up.into_iter().filter(|_| waiting > 0);
        Reaping {
            waiting,
            waiting_ms: oldest.map_or(0, |oldest| now.since_ms(oldest)),
            held_up: held_up.map(|(node, reason)| HeldUp { node, reason: reason.clone() }).collect(),
        }
    }

    /// Handles a leader's request or a member's response.
    pub(crate) fn hear(&mut self, cx: &mut Context<'_>, view: View<'_>, from: NodeId, said: Reap) {
        let Some(said) = member::ask(cx, view, from, said) else { return };
        let (op, partition) = match &said {
            Reap::Stand { op, epochs, behind } => {
                let first = epochs.first().map(|(partition, _)| *partition).or(behind.first().copied());
                let Some(partition) = first else { return };
                (*op, partition)
            }
            Reap::Agreed { op, partition, .. } | Reap::Gone { op, partition } => (*op, *partition),
            Reap::Raise { .. } | Reap::Agree { .. } | Reap::Go { .. } => return,
        };
        if let Some(lead) = self.leads.get_mut(&partition).filter(|lead| lead.is_asking(op)) {
            lead.hear(cx, view, from, said);
            self.sweep(cx, view);
        }
    }

    /// Handles a completed store operation. If the store is too far behind in a partition, returns it with
    /// the peers' epoch.
    pub(crate) fn applied(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        step: ReapStep,
        outcome: Outcome,
    ) -> Option<(PartitionId, u64)> {
        match (step, outcome) {
            (ReapStep::Follow { partition, heard }, Outcome::Raised(Raised { is_behind: true, .. })) => {
                return Some((partition, heard));
            }
            (ReapStep::Garbage { partition, limit }, Outcome::Query(Found::Garbage { rows, next })) => {
                let is_full = rows.len() >= limit;
                let tracked_max = TRACKED_MAX / self.partitions_led.max(1);
                self.found(cx, view, partition, Looked { rows, next, tracked_max }, is_full);
            }
            (ReapStep::Agree { to, op, partition }, Outcome::Query(Found::Agreed { rows, epoch })) => {
                member::agreed(cx, view, ReapStep::AgreeSynced { to, op, partition, rows, epoch });
            }
            (ReapStep::Go { records, entries }, Outcome::Lane(Effected { removed: true, .. })) => {
                cx.counters.reaped_records += records;
                cx.counters.retired_entries += entries;
            }
            (ReapStep::Sift { partition }, Outcome::Query(Found::KnownQuarantined { rows, next })) => {
                for row in rows {
                    cx.store(StoreOp::ForgetQuarantined { row }, Pending::Nobody);
                }
                if next.is_some() {
                    quarantine::sift(cx, view, partition, next);
                }
            }
            (ReapStep::Quarantine { partition }, Outcome::QuarantineProgress(put)) => {
                cx.counters.quarantined_records += put.records;
                self.quarantining.put(cx, view, partition, put);
            }
            _ => {}
        }
        None
    }

    /// Saves the result of an epoch raise in its step. The result is known when applied, but sent only when
    /// synced.
    pub(crate) fn stands(step: &mut ReapStep, outcome: &Outcome) {
        if let (ReapStep::Stand { epoch, .. }, Outcome::Raised(raised)) = (step, outcome) {
            *epoch = (!raised.is_behind).then_some(raised.epoch);
        }
    }

    /// The partition that this step quarantines, if any.
    pub(crate) fn quarantines(step: &ReapStep) -> Option<PartitionId> {
        if let ReapStep::Quarantine { partition } = step { Some(*partition) } else { None }
    }

    pub(crate) fn synced(cx: &mut Context<'_>, step: ReapStep) {
        member::synced(cx, step);
    }

    /// Handles a store failure.
    pub(crate) fn failed(&mut self, step: &ReapStep) {
        match step {
            ReapStep::Garbage { partition, .. } => _ = self.leads.remove(partition),
            ReapStep::Quarantine { partition } => self.quarantining.failed(*partition),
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
        quarantine::sift(cx, view, partition, None);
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
            self.held_up.insert(None, reason);
        }
        for (&node, member) in &state.members {
            if node != me && !view.members.is_up(node) {
                self.held_up.insert(Some(node), format!("{} is unreachable", member.name));
            }
        }
        self.dead.retain(|partition, _| leads(view, *partition, me));
        self.held_back.retain(|partition| leads(view, partition, me));
        let now = cx.now.monotonic;
        self.ahead = state.partitions.iter().filter(|&partition| leads(view, partition, me)).collect();
        self.partitions_led = self.ahead.len();
        self.ahead.retain(|partition| {
            let is_due =
                self.dead.get(partition).is_none_or(|dead| dead.is_due(now, cx.config.reap_after_ms));
            is_due && !self.held_back.waits(*partition, now)
        });
        self.ahead.reverse();
    }

    /// Removes finished purges, and reads the next page if there is capacity.
    fn sweep(&mut self, cx: &mut Context<'_>, view: View<'_>) {
        let ended: Vec<PartitionId> =
            self.leads.iter().filter(|(_, lead)| lead.is_over()).map(|(&partition, _)| partition).collect();
        for partition in ended {
            let Some(lead) = self.leads.remove(&partition) else { continue };
            let (met_leftovers, has_more) = (lead.met_leftovers(), lead.has_more());
            match lead.into_obstacle(view) {
                Some(obstacle) if met_leftovers => {
                    let interval_ms = cx.config.reap_interval_ms;
                    self.held_back.met(partition, cx.now.monotonic, interval_ms, obstacle);
                }
                Some((node, reason)) => _ = self.held_up.insert(node, reason),
                None => {
                    self.held_back.met_nothing(partition);
                    self.ahead.extend(has_more.then_some(partition));
                }
            }
        }
        if self.wants_look((LEADS_MAX * usize::from(cx.background_percent()) / 100).max(LEADS_MIN)) {
            self.look(cx, view);
        }
    }

    /// Reads the next page of a paused partition, or starts the next partition.
    fn look(&mut self, cx: &mut Context<'_>, view: View<'_>) {
        if !self.leads.values().any(Lead::is_paused)
            && let Some(partition) = self.ahead.pop()
        {
            self.leads.insert(partition, Lead::new(cx, view, partition));
        }
        let Some((partition, lead)) = self.leads.iter_mut().find(|(_, lead)| lead.is_paused()) else {
            return;
        };
        lead.look(cx, view, self.dead.get(partition).and_then(Dead::after), PAGE_ROWS);
    }

    /// Handles a page of candidates. Those past the grace period join the batch, unless collection is
    /// blocked.
    fn found(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        partition: PartitionId,
        looked: Looked,
        is_full: bool,
    ) {
        let dead = self.dead.entry(partition).or_default();
        let mut ripe = dead.looked(looked, cx.now.monotonic, cx.config.reap_after_ms);
        if !self.held_up.is_empty() && !cx.config.flaws.reaps_on_a_timer {
            ripe.clear();
        }
        let pending = ripe.extract_if(.., |reapable| reapable.is_pending && !cx.config.flaws.reaps_pending);
        self.unfinished.extend(pending.map(|reapable| reapable.row));
        // A page of an abandoned batch must not add rows to one that the owners have agreed on.
        if let Some(lead) = self.leads.get_mut(&partition).filter(|lead| lead.is_reading()) {
            lead.found(cx, view, Page { ripe, has_more: is_full && dead.after().is_some() });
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

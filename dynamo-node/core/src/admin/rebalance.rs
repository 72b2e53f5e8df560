//! The rebalance coordinator: polls the participants of a ring change and proposes its next step (rule P14).
//!
//! The first voter that is up has this role. If two nodes assume it, consensus picks one proposal. It stores
//! nothing, so a successor just polls again.

use std::collections::{BTreeMap, BTreeSet};

use dynamo_types::id::NodeId;
use dynamo_types::token::PartitionId;
use dynamo_types::wire::cluster::Phase;

use super::readmission::Readmission;
use super::stall::Stalls;
use crate::context::Context;
use crate::interface::message::{Body, Progress, Transfer};
use crate::metadata::ClusterState;
use crate::metadata::transition::{Cleanup, Participants};
use crate::time::Instant;
use crate::view::View;

/// Bounds of the interval between two polls, in milliseconds. It doubles while nothing advances.
const POLL_MS_MIN: u64 = 10;
const POLL_MS_MAX: u64 = 250;

/// The participants' progress reports, and the polling schedule.
#[derive(Debug, Default)]
pub(crate) struct Rebalance {
    /// Each node's last report, with the metadata version that it had stored at the time.
    reports: BTreeMap<NodeId, (u64, Progress)>,
    polled: Option<Instant>,
    /// Polls since the last step or new report.
    idle_polls: u32,
    /// The minimum interval between two steps.
    step_ms: u64,
    readmission: Readmission,
    pub(crate) stalls: Stalls,
}

impl Rebalance {
    /// Whether this node is the rebalance coordinator.
    pub(crate) fn is_coordinator(view: View<'_>, me: NodeId) -> bool {
        let mut voters = view.state().voters();
        voters.find(|&voter| view.members.is_up(voter)) == Some(me)
    }

    /// Records a progress report.
    pub(crate) fn on_message(
        &mut self,
        cx: &Context<'_>,
        view: View<'_>,
        from: NodeId,
        mut progress: Progress,
    ) {
        self.stalls.on_report(cx.now.monotonic, from, &progress);
        let version = view.version_of(from);
        // A late report may belong to an earlier admission. Recording its storage id would invalidate the
        // node's votes.
        let is_late = version < view.state().version;
        let is_newest = self
            .reports
            .get(&from)
            .is_some_and(|(known, last)| *known <= version && last.storage_id.is_some());
        if is_late
            && !is_newest
            && !flaw!(cx.config, trusts_late_reports)
            && let Some(&recorded) = view.state().storage_ids.get(&from)
            && progress.storage_id.take().is_some_and(|reported| reported != recorded)
            && !flaw!(cx.config, hands_over_without_id)
        {
            // A handover must record the store that received the partition (rule P7).
            progress.filled.clear();
        }
        let report = (version, progress);
        if self.reports.get(&from) != Some(&report) {
            self.idle_polls = 0;
        }
        self.reports.insert(from, report);
    }

    /// Polls the participants, and drafts the next step if one is due. `own_progress` returns this node's progress.
    pub(crate) fn tick(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        own_progress: impl FnOnce() -> Progress,
    ) -> Option<ClusterState> {
        let state = view.state();
        self.readmission.watch(view);
        let is_coordinator = Self::is_coordinator(view, cx.me.node);
        if state.transition.is_none() || !is_coordinator {
            self.reports.clear();
            self.polled = None;
            self.idle_polls = 0;
            return if is_coordinator { self.readmission.tick(cx, view) } else { None };
        }
        let now = cx.now.monotonic;
        if self.deadline(state).is_some_and(|due| now < due) {
            return None;
        }
        // Owners that are about to lose a partition get the time to finish their rounds (rule P19).
        if self.polled.replace(now).is_none() {
            self.step_ms = POLL_MS_MAX;
            return None;
        }
        // Every member stores each version whole, so under load fewer and larger steps are taken.
        let throttled_ms = state.pause_ms() * 100 / u64::from(cx.background_percent());
        self.step_ms = throttled_ms.min(POLL_MS_MAX).max(state.pause_ms());
        let mut participants = participants(state);
        participants.extend(self.silent_joiners(cx, view));
        for node in participants.into_iter().filter(|&node| node != cx.me.node) {
            cx.send(node, Body::Transfer(Transfer::Ask));
        }
        self.reports.insert(cx.me.node, (state.version, own_progress()));
        let next = self.step(cx, view);
        self.idle_polls = if next.is_some() { 0 } else { self.idle_polls.saturating_add(1) };
        next
    }

    /// When to poll next.
    pub(crate) fn deadline(&self, state: &ClusterState) -> Option<Instant> {
        state.transition.as_ref()?;
        let backoff_ms = POLL_MS_MIN.saturating_mul(2_u64.saturating_pow(self.idle_polls)).min(POLL_MS_MAX);
        Some(self.polled?.plus_ms(backoff_ms.max(self.step_ms)))
    }

    /// The joiners that get no partition and have yet to report the storage id that they need to vote.
    fn silent_joiners(&self, cx: &Context<'_>, view: View<'_>) -> impl Iterator<Item = NodeId> {
        let state = view.state();
        let transition = state.transition.as_ref().filter(|transition| !transition.is_cancelled);
        let transition = if flaw!(cx.config, ignores_idle_joiners) { None } else { transition };
        let targets = transition.into_iter().flat_map(|transition| transition.target.keys().copied());
        targets.filter(move |node| {
            is_idle_joiner(state, *node)
                && (view.members.is_not_down(*node) || !state.storage_ids.contains_key(node))
                && self.reports.get(node).is_none_or(|(_, progress)| progress.storage_id.is_none())
        })
    }

    fn step(&self, cx: &mut Context<'_>, view: View<'_>) -> Option<ClusterState> {
        let state = view.state();
        let filled: BTreeSet<(NodeId, PartitionId)> = self
            .reports
            .iter()
            .flat_map(|(&node, (_, progress))| progress.filled.iter().map(move |filled| (node, filled)))
            .filter(|(_, (partition, epoch))| state.placed(*partition).epoch == *epoch)
            .map(|(node, (partition, _))| (node, *partition))
            .collect();
        let cleanup = |node: NodeId, since: u64| {
            let is_leaving = state.is_leaving(node);
            let report = self.reports.get(&node).filter(|(version, _)| *version >= since);
            match report {
                Some((_, progress)) if progress.hints > 0 && is_leaving => {
                    let are_copies_done = progress.copies == progress.copies_waiting;
                    let is_stuck = are_copies_done && progress.stalled.is_some();
                    if is_stuck { Cleanup::UndeliverableHints } else { Cleanup::Pending }
                }
                Some((_, progress)) if progress.copies == 0 => Cleanup::Done,
                Some((_, progress)) if progress.copies == progress.copies_waiting => Cleanup::AwaitingOwners,
                _ => Cleanup::Pending,
            }
        };
        let participants = Participants {
            is_filled: &|partition, node| filled.contains(&(node, partition)),
            version_of: &|node| view.version_of(node),
            cleanup: &cleanup,
            is_down: &|node| !view.members.is_not_down(node),
            wall_ms: cx.now.wall.0,
        };
        let mut next = state.successor(view.base.hash);
        if !next.advance(&participants)
            || (next.transition.is_none() && self.silent_joiners(cx, view).next().is_some())
        {
            return None;
        }
        for (&node, (_, progress)) in &self.reports {
            if let Some(storage_id) = progress.storage_id
                && next.members.contains_key(&node)
            {
                next.set_storage_id(node, storage_id);
            }
        }
        let is_done =
            next.transition.is_none() && state.transition.as_ref().is_some_and(|change| !change.is_cancelled);
        let is_new = |&node: &NodeId| is_done && state.is_joining(node);
        cx.check(
            "a new voter's storage id is recorded (P12)",
            next.voters().filter(is_new).all(|node| next.storage_ids.contains_key(&node)),
        );
        Some(next)
    }
}

/// Whether the node joins without getting a partition.
pub(super) fn is_idle_joiner(state: &ClusterState, node: NodeId) -> bool {
    let mut moves = state.transition.iter().flat_map(|transition| transition.moves.values());
    state.is_joining(node)
        && !moves.any(|moving| moving.next.contains(&node))
        && state.held_by(node).next().is_none()
}

/// The nodes to poll: new owners that are receiving data, and nodes with old copies to drop.
fn participants(state: &ClusterState) -> BTreeSet<NodeId> {
    let Some(transition) = &state.transition else { return BTreeSet::new() };
    let joint = transition.moves.values().filter(|moving| moving.phase == Phase::Joint);
    let filling = joint.flat_map(|moving| moving.next.iter().copied());
    filling.chain(transition.dropping.keys().copied()).collect()
}

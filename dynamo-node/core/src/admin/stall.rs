//! Says for which nodes the running operation waits, why, and what ends the wait. Every tool shows this text.

use std::collections::{BTreeMap, BTreeSet};

use dynamo_types::id::NodeId;
use dynamo_types::wire::cluster::Phase;

use super::rebalance::is_idle_joiner;
use super::recovery::{Recovery, has_majority};
use super::upgrade;
use crate::context::Context;
use crate::interface::message::{Body, Integrity, Progress, Transfer};
use crate::metadata::transition::Transition;
use crate::time::{Instant, Now};
use crate::view::View;

/// How often a stalled node tells the others, and for how long they believe it.
const ANNOUNCE_MS: u64 = 1_000;
const REMEMBER_MS: u64 = 3 * ANNOUNCE_MS;

/// The reasons that only a participant can know, such as a corrupt row.
#[derive(Debug, Default)]
pub(crate) struct Stalls {
    reported: BTreeMap<NodeId, Reported>,
    next_announcement: Instant,
}

#[derive(Debug)]
struct Reported {
    at: Instant,
    reason: String,
    stalled_on: Vec<NodeId>,
}

impl Stalls {
    pub(crate) fn on_report(&mut self, now: Instant, from: NodeId, progress: &Progress) {
        self.reported.retain(|&node, report| node != from && now.since_ms(report.at) < REMEMBER_MS);
        if let Some(reason) = progress.stalled.clone() {
            self.reported.insert(from, Reported { at: now, reason, stalled_on: progress.stalled_on.clone() });
        }
    }

    /// Tells the members why this node is stalled, if it is. The rebalance coordinator polls for that.
    pub(crate) fn tick(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        own_progress: impl FnOnce() -> Progress,
    ) {
        let now = cx.now.monotonic;
        if view.state().transition.is_none() || now < self.next_announcement {
            return;
        }
        self.next_announcement = now.plus_ms(ANNOUNCE_MS);
        // It has no storage id, so it must not complete a transfer (rule P7).
        let progress = Progress { filled: Vec::new(), ..own_progress() };
        self.on_report(now, cx.me.node, &progress);
        if progress.stalled.is_some() {
            let coordinator = view.state().voters().find(|&voter| view.members.is_up(voter));
            for peer in view.members.liveness.up().filter(|&peer| Some(peer) != coordinator) {
                cx.send(peer, Body::Transfer(Transfer::Progress(progress.clone())));
            }
        }
    }

    pub(crate) fn describe(&self, view: View<'_>, now: Now) -> Option<String> {
        let state = view.state();
        let transition = state.transition.as_ref()?;
        if state.limits.is_paused && has_majority(view) {
            return Some("transfers are paused; run `dynamo-ctl transfer resume` to continue".to_owned());
        }
        let reported =
            self.current(now).map(|(&node, report)| format!("{}: {}", state.name_of(node), report.reason));
        let down = down_members(view);
        let why = match (need_for(view, transition, &down), reported) {
            (Some(need), Some(reported)) => format!("{need} ({reported})"),
            (Some(need), None) => need.to_owned(),
            (None, Some(reported)) => reported,
            (None, None) => return upgrade::outdated_member(view),
        };
        let Some(recovery) = Recovery::of(view, now) else { return Some(why) };
        let mut names: Vec<String> = down.iter().map(|&node| state.name_of(node)).collect();
        names.sort();
        let (are, them) = if down.len() == 1 { ("is", "it") } else { ("are", "them") };
        let may_cancel = !transition.is_cancelled
            && recovery.has_majority
            && down.iter().all(|&node| state.is_joining(node))
            && !state.members.keys().any(|&node| state.is_lost(node));
        let way_out = if may_cancel {
            format!("run `dynamo-ctl op cancel {}`", transition.operation)
        } else {
            format!("if lost for good, {recovery}")
        };
        Some(format!("{} {are} down, and {why}; start {them}, or {way_out}", names.join(", ")))
    }

    /// The nodes that [`Self::describe`] blames, if it gives a reason.
    pub(crate) fn stalled_on(&self, view: View<'_>, now: Now) -> Vec<NodeId> {
        let mut nodes = BTreeSet::from_iter(down_members(view));
        if let Some((&node, report)) = self.current(now) {
            nodes.insert(node);
            nodes.extend(&report.stalled_on);
        }
        let outdated =
            view.members.programs.iter().filter(|(_, program)| program.speaks < view.state().protocol);
        nodes.extend(outdated.map(|(&node, _)| node));
        nodes.into_iter().collect()
    }

    fn current(&self, now: Now) -> Option<(&NodeId, &Reported)> {
        self.reported.iter().find(|(_, report)| now.monotonic.since_ms(report.at) < REMEMBER_MS)
    }
}

fn down_members(view: View<'_>) -> Vec<NodeId> {
    let state = view.state();
    let is_down = |node: &NodeId| !view.members.is_not_down(*node) && !state.is_expelled(*node);
    state.members.keys().copied().filter(is_down).collect()
}

/// Why the operation cannot end without these members.
fn need_for(view: View<'_>, transition: &Transition, down: &[NodeId]) -> Option<&'static str> {
    let state = view.state();
    if down.is_empty() {
        return None;
    }
    if !has_majority(view) {
        return Some("too few members are left to agree on the next step");
    }
    for &partition in transition.moves.keys() {
        let placed = state.placed(partition);
        let can_fence = |node| !down.contains(&node) || view.version_of(node) >= placed.epoch;
        let lacks_sources =
            placed.phase == Phase::Joint && !state.has_sources(placed.current, |node| !down.contains(&node));
        if down.iter().any(|&node| placed.must_fill(node)) {
            return Some("a new owner has yet to receive its partitions");
        }
        if lacks_sources
            || (placed.phase != Phase::Old && !state.has_fence(Some(transition), placed.current, can_fence))
        {
            return Some("too few old owners are left to hand a partition over");
        }
        let has_lost_data = |&node: &NodeId| {
            !down.contains(&node)
                && !state.is_lost(node)
                && view.members.integrity_of(node) != Integrity::Intact
        };
        if placed.phase == Phase::Joint
            && placed.current.iter().any(has_lost_data)
            && placed.current.iter().any(|node| down.contains(node))
        {
            return Some("an old owner that lost its data has to hear from all others before it streams any");
        }
    }
    let is_unconfirmed = |node: &NodeId| {
        transition.target.contains_key(node)
            && is_idle_joiner(state, *node)
            && !state.storage_ids.contains_key(node)
    };
    if !transition.is_cancelled && down.iter().any(is_unconfirmed) {
        return Some("a new member has yet to confirm that it has joined");
    }
    let is_down = |node| !view.members.is_not_down(node);
    let is_awaited = |node| {
        (state.is_leaving(node) || state.may_hold_last_copy(node, |owner| down.contains(&owner)))
            && !(transition.is_cancelled && state.may_dismiss_unseen(node, is_down))
    };
    let mut leavers = transition.dropping.keys().filter(|&&node| is_awaited(node));
    leavers
        .any(|node| down.contains(node) || transition.moves.is_empty())
        .then_some("a former owner has yet to hand all its data to the new ones")
}

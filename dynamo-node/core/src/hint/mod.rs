//! Hinted handoff (Dynamo §4.6). `replica` and `coordinator/put` store hints; this module delivers them.
//!
//! An acknowledged hint counts as a replica (rule P8), so it never expires and is never evicted. It is
//! deleted only when its target has synced exactly that record or, after a ring change, when W current owners
//! have.

mod discard;
mod handoff;
mod slow_start;
mod task;

use std::collections::{BTreeMap, BTreeSet};

use shared::id::NodeId;
use shared::level::Durability;

use crate::backoff::Backoff;
use crate::context::Context;
use crate::effect::Notice;
use crate::ids::OpId;
use crate::membership::BACKLOG_MIN;
use crate::message::Body;
use crate::pending::{HandoffStep, Pending};
use crate::state::ClusterState;
use crate::store::{Found, Outcome, StoreQuery};
use crate::time::{Instant, Now};
use crate::view::View;

use discard::Discard;
use handoff::Handoff;

/// A restarted site stops waiting for hints that this many passes have failed to deliver.
const PASSES_MAX: u8 = 3;

/// The hinted handoff state of a node.
#[derive(Debug, Default)]
pub(crate) struct Hints {
    /// Owners for which this node may hold hints.
    hinted_owners: BTreeSet<NodeId>,
    handoffs: BTreeMap<NodeId, Handoff>,
    /// Per-owner acknowledgement timeouts.
    backoff: Backoff,
    /// Owners that are up again, until their first handoff ends.
    returned: BTreeSet<NodeId>,
    /// Members to notify when no hints for them remain.
    asked: BTreeSet<NodeId>,
    /// The result of [`routing_version`] at each owner's last complete pass.
    last_pass: BTreeMap<NodeId, (u64, usize)>,
    /// The total number of hints, counted under the current metadata. `None`: not counted yet, or hints were
    /// added since.
    count: Option<u64>,
    /// On a leaving node, the hints per owner that the last pass could not hand off.
    undeliverable: BTreeMap<NodeId, u64>,
    /// The `hints_kept` counter when the last count started.
    kept_at_count: u64,
    /// Whether the running count started before the last metadata change.
    is_count_stale: bool,
    counted_at: Option<Instant>,
    is_counting: bool,
    /// Since when each owner has continuously had hints here, and whether they predate this node's start.
    kept_since: BTreeMap<NodeId, (Instant, bool)>,
    /// The last finished `hint drop` for each owner.
    finished_drops: BTreeMap<NodeId, Discard>,
    has_counted: bool,
    /// The passes since each owner's start that ended or got nowhere. A whole one counts as [`PASSES_MAX`].
    passes: BTreeMap<NodeId, u8>,
    /// When the writes that were in flight at an owner's restart will have become hints.
    hinted_by: BTreeMap<NodeId, Instant>,
}

impl Hints {
    /// Asks the store for its hint counts. After a start, nothing else would reveal the stored hints (riak_kv
    /// #847).
    pub(crate) fn refresh_counts(&mut self, cx: &mut Context<'_>) {
        self.counted_at = Some(cx.now.monotonic);
        if !self.is_counting {
            self.is_counting = true;
            self.kept_at_count = cx.counters.hints_kept;
            cx.query(StoreQuery::HintedOwners, Pending::Handoff(HandoffStep::Owners));
        }
    }

    /// Handles a member's query for the number of its hints.
    pub(crate) fn asked_by(&mut self, cx: &mut Context<'_>, member: NodeId) {
        self.asked.insert(member);
        self.refresh_counts(cx);
    }

    /// Handles a completed store operation.
    pub(crate) fn applied(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        step: HandoffStep,
        outcome: Outcome,
    ) {
        match (step, outcome) {
            (HandoffStep::Owners, Outcome::Query(Found::HintedOwners(owners))) => {
                self.found(cx, view, &owners);
            }
            // The last count may have missed this hint.
            (HandoffStep::Store, _) => self.recount(),
            (HandoffStep::Page { owner }, Outcome::Query(Found::Hints(hints))) => {
                if let Some(handoff) = self.handoffs.get_mut(&owner) {
                    cx.charge(hints.len());
                    handoff.page(cx, view, hints);
                    self.advance(cx, view, owner);
                }
            }
            (HandoffStep::Delete { owner, row }, Outcome::Lane(write_result)) => {
                let was_dropped = view.is_retired(&row);
                let counters = &mut *cx.counters;
                let forgotten =
                    if was_dropped { &mut counters.dropped_records } else { &mut counters.hints_delivered };
                *forgotten += u64::from(write_result.forgot);
                if let Some(handoff) = self.handoffs.get_mut(&owner) {
                    handoff.forgotten(&row, write_result.forgot);
                    self.advance(cx, view, owner);
                }
            }
            _ => {}
        }
    }

    /// Handles a store failure. The handoff is retried later.
    pub(crate) fn failed(&mut self, now: Now, step: &HandoffStep) {
        match step {
            HandoffStep::Owners => self.is_counting = false,
            HandoffStep::Store => {}
            HandoffStep::Page { owner }
            | HandoffStep::Delete { owner, .. }
            | HandoffStep::Merge { owner, .. } => {
                self.count_passes(*owner, 1);
                self.end(now, *owner, Some("the store failed to read or write some hints"));
            }
        }
    }

    /// Removes an owner's handoff. `reason` explains an early end.
    fn end(&mut self, now: Now, owner: NodeId, reason: Option<&str>) {
        self.returned.remove(&owner);
        let finished_drops = self.handoffs.remove(&owner).and_then(|handoff| handoff.finish(now, reason));
        self.finished_drops.extend(finished_drops.map(|finished_drops| (owner, finished_drops)));
    }

    /// On a slow link, the hints of an earlier pass or of another handoff are ahead of a handoff's own. Another pass would only
    /// lengthen that queue, so any response to them is progress.
    fn note_response(&mut self, now: Instant, from: NodeId, op: OpId) {
        if op.is_background() {
            let waiting = self.handoffs.values_mut().filter(|handoff| handoff.sends_to(from));
            waiting.for_each(|handoff| handoff.last_progress_at = now);
        }
    }

    /// Handles an acknowledgement. Returns whether it was a synced one for a handoff.
    pub(crate) fn stored(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        from: NodeId,
        op: OpId,
        durability: Durability,
    ) -> bool {
        self.note_response(cx.now.monotonic, from, op);
        let delivering = self.handoffs.values_mut().find(|handoff| handoff.is_delivering(op));
        let Some(handoff) = delivering.filter(|_| durability >= Durability::Synced) else { return false };
        handoff.confirmed(cx, view, from, op);
        true
    }

    /// Handles a rejection by a node at a later purge epoch. The store advances and the hint is resent,
    /// unless the store turns out to be a restored copy. Returns whether `op` belongs to a handoff.
    pub(crate) fn outdated(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        from: NodeId,
        op: OpId,
        raised: u64,
    ) -> bool {
        self.note_response(cx.now.monotonic, from, op);
        let delivering = self.handoffs.iter_mut().find(|(_, handoff)| handoff.is_delivering(op));
        let Some((&owner, handoff)) = delivering else { return false };
        if let Some(row) = handoff.outdated(cx.now.monotonic, op) {
            cx.follow_epoch(view.raise(view.partition_of(&row), raised));
        }
        self.advance(cx, view, owner);
        true
    }

    /// Counts the local sync of a hint that was rerouted to this node.
    pub(crate) fn synced(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        step: &HandoffStep,
        durability: Durability,
    ) {
        if let &HandoffStep::Merge { op, .. } = step {
            let me = cx.me.node;
            self.stored(cx, view, me, op, durability);
        }
    }

    /// The total number of hints under the current metadata. `None`: unknown or stale.
    ///
    /// `begun` is the current `hints_kept` counter. A leaving node must not trust a count that started before
    /// its latest hint.
    pub(crate) fn count(&self, begun: u64) -> Option<u64> {
        self.count.filter(|_| self.kept_at_count == begun)
    }

    /// Explains why this node cannot finish leaving: too few nodes can take its hints. `None` while any of
    /// them may still be handed off.
    pub(crate) fn held_up(&self, view: View<'_>, begun: u64) -> Option<String> {
        let count =
            self.count(begun).filter(|&count| count > 0 && count == self.undeliverable.values().sum())?;
        let owners = self.undeliverable.iter().filter(|(_, undeliverable)| **undeliverable > 0);
        let names: Vec<String> = owners.map(|(&owner, _)| view.state().name_of(owner)).collect();
        let names = names.join(", ");
        Some(format!(
            "it holds {count} hints for {names}, and too few other nodes are reachable to take them"
        ))
    }

    /// Invalidates the count, because hints may have been added.
    pub(crate) fn recount(&mut self) {
        self.count = None;
    }

    /// Recounts after a metadata change, which may reroute hints.
    pub(crate) fn metadata_changed(&mut self, cx: &mut Context<'_>) {
        self.count = None;
        self.undeliverable.clear();
        self.is_count_stale = self.is_counting;
        self.refresh_counts(cx);
    }

    /// Resets the backoff of an owner that is up again.
    pub(crate) fn returned(&mut self, owner: NodeId) {
        self.backoff.succeeded(owner);
        self.returned.insert(owner);
        self.passes.remove(&owner);
        // Hints may have been stored since the last count.
        self.counted_at = None;
    }

    /// The owners whose first handoff since their return is running. It terminates even if hints keep
    /// arriving.
    pub(crate) fn first_handoffs(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.handoffs.keys().copied().filter(|owner| self.returned.contains(owner))
    }

    /// An owner in another site is unready until a pass has covered all its hints. After a short outage, the writes that it
    /// missed are still waiting for its acknowledgement.
    pub(crate) fn restarted(&mut self, cx: &Context<'_>, owner: NodeId, delay_ms: u64) {
        // Half as long again allows for large values, and for storing the hints.
        self.hinted_by.insert(owner, cx.now.monotonic.plus_ms(cx.config.hint_after_ms * 3 / 2 + delay_ms));
    }

    /// Starts over for the restarted owners that have all their hints by now.
    fn begin_awaited_passes(&mut self, now: Instant) {
        for (owner, _) in self.hinted_by.extract_if(.., |_, at| now >= *at) {
            self.passes.remove(&owner);
            self.handoffs.retain(|&node, handoff| node != owner || handoff.discard().is_some());
        }
    }

    fn count_passes(&mut self, owner: NodeId, count: u8) {
        let passes = self.passes.entry(owner).or_default();
        *passes = passes.saturating_add(count);
    }

    /// Whether a member should wait for this node's hints. Those for its whole site count, since it reads from all of it.
    fn is_awaited_by(&self, view: View<'_>, member: NodeId) -> bool {
        let is_behind = |&owner: &NodeId| {
            view.state().site_of(owner) == view.state().site_of(member)
                && (owner == member || view.members.is_up(owner))
                && self.passes.get(&owner).is_none_or(|&passes| passes < PASSES_MAX)
        };
        view.members.is_remote(member)
            && (self.hinted_by.contains_key(&member) || self.hinted_owners.iter().any(is_behind))
            && view.members.can_stand_in_for(view.state(), member)
    }

    /// Aborts stalled handoffs, refreshes the counts, and starts the handoffs that can proceed.
    pub(crate) fn tick(&mut self, cx: &mut Context<'_>, view: View<'_>) {
        let now = cx.now.monotonic;
        let retry_after_ms = cx.config.retry_after_ms;
        // An idle handoff is waiting for the transfer limit.
        let mut paced = Vec::new();
        for (&owner, handoff) in self.handoffs.iter_mut().filter(|(_, handoff)| handoff.is_idle()) {
            handoff.last_progress_at = now;
            paced.push(owner);
        }
        paced.into_iter().for_each(|owner| self.advance(cx, view, owner));
        let is_stuck = |owner: NodeId, handoff: &Handoff| {
            now >= handoff.last_progress_at.plus_ms(self.backoff.wait_ms(
                view,
                owner,
                handoff.bytes_sent as u64,
                cx.config,
            ))
        };
        let stuck = self.handoffs.iter().filter(|(owner, handoff)| is_stuck(**owner, handoff));
        for owner in stuck.map(|(&owner, _)| owner).collect::<Vec<_>>() {
            self.backoff.timed_out(owner);
            if self.handoffs.get(&owner).is_some_and(|handoff| handoff.is_at_end || handoff.delivered == 0) {
                self.count_passes(owner, 1);
            }
            self.end(cx.now, owner, Some("timed out waiting for other replicas to acknowledge"));
        }
        if self.counted_at.is_none_or(|counted| now >= counted.plus_ms(retry_after_ms)) {
            self.refresh_counts(cx);
        }
        let ready: Vec<NodeId> = self
            .hinted_owners
            .iter()
            .copied()
            .filter(|owner| self.may_deliver(view, *owner, cx.me.node) && !self.handoffs.contains_key(owner))
            .collect();
        for owner in ready {
            let handoff = Handoff::new(owner, view, None, cx);
            self.handoffs.insert(owner, handoff);
        }
    }

    /// When this module needs its next tick.
    pub(crate) fn deadline(&self, retry_after_ms: u64) -> Option<Instant> {
        self.counted_at.map(|counted| counted.plus_ms(retry_after_ms))
    }

    /// Whether a pass over an owner's hints could deliver or delete any: the owner is up or lost, this node
    /// is leaving, or the ring or the set of deleted buckets has changed since the last pass.
    fn may_deliver(&self, view: View<'_>, owner: NodeId, me: NodeId) -> bool {
        let state = view.state();
        view.members.is_up(owner)
            || state.is_lost(owner)
            || state.is_leaving(me)
            || self.last_pass.get(&owner) != Some(&routing_version(state))
    }

    fn found(&mut self, cx: &mut Context<'_>, view: View<'_>, owners: &[(NodeId, u64)]) {
        self.is_counting = false;
        self.hinted_owners = owners.iter().map(|&(owner, _)| owner).collect();
        self.update_ages(cx.now.monotonic);
        self.begin_awaited_passes(cx.now.monotonic);
        self.count = (!self.is_count_stale).then(|| owners.iter().map(|&(_, count)| count).sum());
        self.is_count_stale = false;
        let is_behind = |&&(owner, count): &&(NodeId, u64)| {
            count >= BACKLOG_MIN && view.members.is_remote(owner) && view.members.is_up(owner)
        };
        self.asked.extend(owners.iter().filter(is_behind).map(|&(owner, _)| owner));
        let asked: Vec<NodeId> = self.asked.iter().copied().collect();
        for member in asked {
            let count = owners.iter().find(|(owner, _)| *owner == member).map_or(0, |&(_, count)| count);
            let your_incarnation = if flaw!(cx.config, hides_rollback) {
                view.members.incarnations.of(member)
            } else {
                view.members.incarnations.report_for(member, view.members.liveness.boot_of(member))
            };
            let is_awaited = self.is_awaited_by(view, member);
            cx.send(member, Body::HintsHeld { count, your_incarnation, is_awaited });
            if count == 0 && !is_awaited {
                self.asked.remove(&member);
            }
        }
        if !self.hinted_owners.is_empty() {
            self.tick(cx, view);
        }
    }

    /// Reads the next page, or ends a handoff that is complete.
    fn advance(&mut self, cx: &mut Context<'_>, view: View<'_>, owner: NodeId) {
        let Some(handoff) = self.handoffs.get_mut(&owner) else { return };
        if handoff.is_at_end && handoff.is_idle() {
            let is_whole = !handoff.needs_another_pass;
            let (delivered_any, is_delivered) =
                (handoff.delivered > 0, handoff.discard().is_none() && is_whole);
            let undeliverable = handoff.undeliverable;
            self.end(cx.now, owner, None);
            if view.members.is_up(owner) {
                self.count_passes(owner, if is_delivered && delivered_any { PASSES_MAX } else { 1 });
            }
            if is_delivered {
                self.undeliverable.insert(owner, undeliverable);
                self.last_pass.insert(owner, routing_version(view.state()));
                self.hinted_owners.remove(&owner);
            }
            self.backoff.succeeded(owner);
            if delivered_any && is_delivered {
                cx.publish(Notice::HandoffDone { node: owner });
            }
            if delivered_any || !is_delivered {
                // Hints may have been added behind the cursor.
                self.refresh_counts(cx);
            }
        } else if handoff.has_space(cx, view) {
            handoff.read_next_page(cx, view);
        }
    }
}

/// The metadata that routing depends on while an owner is down: the ring version and the number of deleted
/// buckets.
fn routing_version(state: &ClusterState) -> (u64, usize) {
    (state.ring_version, state.retired.len())
}

//! Hinted handoff (Dynamo §4.6). `replica` and `coordinator/put` store hints; this module delivers them.
//!
//! An acknowledged hint counts as a replica (rule P8), so it never expires and is never evicted. It is
//! deleted only when its target has synced exactly that record or, after a ring change, when W current owners
//! have.

mod count;
mod discard;
mod handoff;
mod owner;
mod slow_start;
mod task;

use std::collections::BTreeMap;

use dynamo_types::id::NodeId;
use dynamo_types::level::Durability;

use crate::context::{Context, HintGeneration};
use crate::flow_control::backoff::Backoff;
use crate::ids::OpId;
use crate::interface::effect::Notice;
use crate::interface::message::{Body, HintSummary};
use crate::interface::pending::HandoffStep;
use crate::peers::BACKLOG_MIN;
use crate::store::{Found, Outcome};
use crate::time::{Instant, Now};
use crate::view::View;

use count::HintCount;
use discard::Discard;
use handoff::Handoff;
use owner::{OwnerHints, PASSES_MAX, Routing};

/// The hinted handoff state of a node.
#[derive(Debug, Default)]
pub(crate) struct Hints {
    owners: BTreeMap<NodeId, OwnerHints>,
    count: HintCount,
    /// Per-owner acknowledgement timeouts.
    backoff: Backoff,
}

impl Hints {
    fn of(&mut self, owner: NodeId) -> &mut OwnerHints {
        self.owners.entry(owner).or_default()
    }

    /// The running passes, with their owners.
    fn handoffs(&mut self) -> impl Iterator<Item = (NodeId, &mut Handoff)> {
        self.owners.iter_mut().filter_map(|(&owner, hints)| Some((owner, hints.handoff.as_mut()?)))
    }

    /// Asks the store for its hint counts. After a start, nothing else would reveal the stored hints (riak_kv
    /// #847).
    pub(crate) fn refresh_counts(&mut self, cx: &mut Context<'_>) {
        self.count.refresh(cx);
    }

    /// Handles a member's query for the number of its hints.
    pub(crate) fn asked_by(&mut self, cx: &mut Context<'_>, member: NodeId) {
        self.of(member).wants_reports = true;
        self.count.refresh(cx);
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
                if let Some(handoff) = &mut self.of(owner).handoff {
                    cx.charge(hints.len());
                    handoff.page(cx, view, hints);
                    self.advance(cx, view, owner);
                }
            }
            (HandoffStep::Delete { owner, row }, Outcome::Row(write_result)) => {
                let was_dropped = view.is_retired(&row);
                let counters = &mut *cx.counters;
                let forgotten =
                    if was_dropped { &mut counters.dropped_records } else { &mut counters.hints_delivered };
                *forgotten += u64::from(write_result.forgot);
                self.of(owner).stranded = 0;
                if let Some(handoff) = &mut self.of(owner).handoff {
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
            HandoffStep::Owners => self.count.failed(),
            HandoffStep::Store => {}
            HandoffStep::Page { owner }
            | HandoffStep::Delete { owner, .. }
            | HandoffStep::Merge { owner, .. } => {
                let hints = self.of(*owner);
                hints.count_passes(1);
                hints.end_pass(now, Some("the store failed to read or write some hints"));
            }
        }
    }

    /// On a slow link, the hints of an earlier pass or of another handoff are ahead of a handoff's own. Another pass would only
    /// lengthen that queue, so any response to them is progress.
    fn note_response(&mut self, now: Instant, from: NodeId, op: OpId) {
        if op.is_background() {
            let waiting = self.handoffs().filter(|(_, handoff)| handoff.sends_to(from));
            waiting.for_each(|(_, handoff)| handoff.last_progress_at = now);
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
        if durability < Durability::Synced {
            return false;
        }
        let Some((_, handoff)) = self.handoffs().find(|(_, handoff)| handoff.is_delivering(op)) else {
            return false;
        };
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
        let delivering = self.handoffs().find(|(_, handoff)| handoff.is_delivering(op));
        let Some((owner, handoff)) = delivering else { return false };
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

    /// The total number of hints under the current metadata. `None`: unknown, or counted before this generation.
    pub(crate) fn count(&self, generation: HintGeneration) -> Option<u64> {
        self.count.total(generation)
    }

    /// The result of a count that has just ended, and when it began.
    pub(crate) fn take_summary(&mut self) -> Option<(HintSummary, Instant)> {
        self.count.take_summary()
    }

    /// Explains why this node cannot finish leaving: too few nodes can take its hints. `None` while any of
    /// them may still be handed off.
    pub(crate) fn held_up(
        &self,
        view: View<'_>,
        generation: HintGeneration,
    ) -> Option<(String, Vec<NodeId>)> {
        let count = self.count(generation)?;
        if count == 0 || count != self.owners.values().map(|hints| hints.undeliverable).sum() {
            return None;
        }
        let owners = self.owners.iter().filter(|(_, hints)| hints.undeliverable > 0);
        let owners: Vec<NodeId> = owners.map(|(&owner, _)| owner).collect();
        let names: Vec<String> = owners.iter().map(|&owner| view.state().name_of(owner)).collect();
        let names = names.join(", ");
        let reason =
            format!("it holds {count} hints for {names}, and too few other nodes are reachable to take them");
        Some((reason, owners))
    }

    /// Explains why this node cannot finish leaving, if a full owner has refused its hints and no fallback has taken them.
    pub(crate) fn refused_by_full_owner(&self, view: View<'_>) -> Option<(String, Vec<NodeId>)> {
        let state = view.state();
        if !state.is_leaving(view.members.me) {
            return None;
        }
        let has_refused = |(owner, hints): &(&NodeId, &OwnerHints)| {
            hints.may_exist && hints.passes > 0 && view.members.is_disk_full(**owner)
        };
        let (&owner, _) = self.owners.iter().find(has_refused)?;
        let name = state.name_of(owner);
        Some((
            format!("it holds hints for {name}, whose disk is full; delete data or enlarge that disk"),
            vec![owner],
        ))
    }

    /// Invalidates the count, because hints may have been added.
    pub(crate) fn recount(&mut self) {
        self.count.invalidate();
    }

    /// Recounts after a metadata change, which may reroute hints.
    pub(crate) fn metadata_changed(&mut self, cx: &mut Context<'_>, view: View<'_>) {
        self.handoffs().for_each(|(_, handoff)| handoff.metadata_changed(view));
        for hints in self.owners.values_mut() {
            hints.undeliverable = 0;
            hints.stranded = 0;
        }
        self.count.metadata_changed(cx);
    }

    /// Resets the backoff of an owner that is up again.
    pub(crate) fn returned(&mut self, owner: NodeId) {
        self.backoff.succeeded(owner);
        let hints = self.of(owner);
        hints.has_returned = true;
        hints.passes = 0;
        // Hints may have been stored since the last count.
        self.count.hurry();
    }

    /// The owners whose first handoff since their return is running. It terminates even if hints keep
    /// arriving.
    pub(crate) fn first_handoffs(&self) -> impl Iterator<Item = NodeId> + '_ {
        let first = self.owners.iter().filter(|(_, hints)| hints.has_returned && hints.handoff.is_some());
        first.map(|(&owner, _)| owner)
    }

    /// An owner in another site is unready until a pass has covered all its hints. After a short outage, the writes that it
    /// missed are still waiting for its acknowledgement.
    pub(crate) fn restarted(&mut self, cx: &Context<'_>, owner: NodeId, delay_ms: u64) {
        // Half as long again allows for large values, and for storing the hints.
        self.of(owner).hinted_by = Some(cx.now.monotonic.plus_ms(cx.config.hint_after_ms * 3 / 2 + delay_ms));
    }

    /// Whether a member should wait for this node's hints. Those for its whole site count, since it reads from all of it.
    fn is_awaited_by(&self, view: View<'_>, member: NodeId) -> bool {
        let is_behind = |(&owner, hints): (&NodeId, &OwnerHints)| {
            let is_pending = hints.may_exist
                && hints.passes < PASSES_MAX
                && view.state().site_of(owner) == view.state().site_of(member)
                && (owner == member || view.members.is_up(owner));
            is_pending || (owner == member && hints.hinted_by.is_some())
        };
        view.members.is_remote(member)
            && self.owners.iter().any(is_behind)
            && view.members.can_stand_in_for(view.state(), member)
    }

    /// Aborts stalled handoffs, refreshes the counts, and starts the handoffs that can proceed.
    pub(crate) fn tick(&mut self, cx: &mut Context<'_>, view: View<'_>) {
        let now = cx.now.monotonic;
        // An idle handoff is waiting for the transfer limit.
        let mut paced = Vec::new();
        for (owner, handoff) in self.handoffs().filter(|(_, handoff)| handoff.is_idle()) {
            handoff.last_progress_at = now;
            paced.push(owner);
        }
        paced.into_iter().for_each(|owner| self.advance(cx, view, owner));
        self.end_stalled_passes(cx, view);
        if self.deadline(cx.config.retry_after_ms).is_none_or(|deadline| now >= deadline) {
            self.count.refresh(cx);
        }
        for (&owner, hints) in &mut self.owners {
            if hints.needs_pass(view, owner) {
                let mut handoff = Handoff::new(owner, view, None, cx);
                handoff.stranded = hints.wants_reports.then_some(0);
                hints.handoff = Some(handoff);
            }
        }
    }

    fn end_stalled_passes(&mut self, cx: &Context<'_>, view: View<'_>) {
        for (&owner, hints) in &mut self.owners {
            let Some(handoff) = &hints.handoff else { continue };
            let timeout_ms = self.backoff.wait_ms(view, owner, handoff.bytes_sent as u64, cx.config);
            if cx.now.monotonic < handoff.last_progress_at.plus_ms(timeout_ms) {
                continue;
            }
            self.backoff.timed_out(owner);
            if handoff.is_at_end || handoff.delivered == 0 {
                hints.count_passes(1);
            }
            hints.end_pass(cx.now, Some("timed out waiting for other replicas to acknowledge"));
        }
    }

    /// When this module needs its next tick.
    pub(crate) fn deadline(&self, retry_after_ms: u64) -> Option<Instant> {
        self.count.deadline(retry_after_ms)
    }

    /// Handles the store's counts, which name only the owners that have hints.
    fn found(&mut self, cx: &mut Context<'_>, view: View<'_>, counts: &[(NodeId, u64)]) {
        let is_first = self.count.found(counts);
        for &(owner, count) in counts {
            let is_behind =
                count >= BACKLOG_MIN && view.members.is_remote(owner) && view.members.is_up(owner);
            self.of(owner).wants_reports |= is_behind;
        }
        let count_of = |owner| counts.iter().find(|&&(of, _)| of == owner).map(|&(_, count)| count);
        let mut asking = Vec::new();
        for (&owner, hints) in &mut self.owners {
            hints.counted(cx.now.monotonic, count_of(owner).is_some(), is_first);
            if hints.wants_reports {
                asking.push(owner);
            }
        }
        for member in asking {
            let count = count_of(member).unwrap_or(0).saturating_sub(self.of(member).stranded);
            self.report(cx, view, member, count);
        }
        if !counts.is_empty() {
            self.tick(cx, view);
        }
    }

    /// Tells a member how many hints this node holds for it.
    fn report(&mut self, cx: &mut Context<'_>, view: View<'_>, member: NodeId, count: u64) {
        let your_incarnation = if flaw!(cx.config, hides_rollback) {
            view.members.incarnations.of(member)
        } else {
            view.members.incarnations.report_for(member, view.members.liveness.boot_of(member))
        };
        let is_awaited = self.is_awaited_by(view, member);
        cx.send(member, Body::HintsHeld { count, your_incarnation, is_awaited });
        self.of(member).wants_reports = count > 0 || is_awaited;
    }

    /// Reads the next page, or ends a handoff that is complete.
    fn advance(&mut self, cx: &mut Context<'_>, view: View<'_>, owner: NodeId) {
        let hints = self.of(owner);
        let Some(handoff) = &mut hints.handoff else { return };
        if !handoff.is_at_end || !handoff.is_idle() {
            if handoff.has_space(cx, view) {
                handoff.read_next_page(cx, view);
            }
            return;
        }
        let delivered_any = handoff.delivered > 0;
        let is_delivered = handoff.discard().is_none() && !handoff.needs_another_pass;
        if is_delivered {
            hints.undeliverable = handoff.undeliverable;
            hints.stranded = handoff.stranded.unwrap_or(0);
            hints.last_pass = (hints.stranded == 0).then(|| Routing::of(view.state()));
            hints.may_exist = false;
        }
        hints.end_pass(cx.now, None);
        if view.members.is_up(owner) {
            hints.count_passes(if is_delivered && delivered_any { PASSES_MAX } else { 1 });
        }
        self.backoff.succeeded(owner);
        if delivered_any && is_delivered {
            cx.publish(Notice::HandoffDone { node: owner });
        }
        if delivered_any || !is_delivered {
            // Hints may have been added behind the cursor.
            self.count.refresh(cx);
        }
    }
}

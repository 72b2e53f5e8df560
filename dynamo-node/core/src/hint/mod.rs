//! Hinted handoff (Dynamo §4.6). `replica` and `coordinator/put` store hints; this module delivers them.
//!
//! An acknowledged hint counts as a replica (rule P8), so it never expires and is never evicted. It is
//! deleted only when its target has synced exactly that record or, after a ring change, when W current owners
//! have.

mod discard;
mod handoff;
mod task;

use std::collections::{BTreeMap, BTreeSet};

use shared::id::NodeId;
use shared::level::Durability;

use crate::backoff::Backoff;
use crate::context::Context;
use crate::effect::Notice;
use crate::ids::OpId;
use crate::message::Body;
use crate::pending::{HandoffStep, Pending};
use crate::state::ClusterState;
use crate::store::{Found, Outcome, Query};
use crate::time::{Instant, Now};
use crate::view::View;

use discard::Discard;
use handoff::Handoff;

/// All deliveries.
#[derive(Debug, Default)]
pub(crate) struct Hints {
    /// Owners for whom something is, or may be, kept here.
    owed: BTreeSet<NodeId>,
    handoffs: BTreeMap<NodeId, Handoff>,
    /// For how long to wait for each owner to confirm.
    backoff: Backoff,
    /// Owners that have returned, until a delivery to them ends.
    returned: BTreeSet<NodeId>,
    /// Members that want to hear when nothing is kept for them any more.
    asked: BTreeSet<NodeId>,
    /// With which ring, and how many deleted buckets, everything kept for an owner was last looked through.
    looked_through: BTreeMap<NodeId, (u64, usize)>,
    /// How much is kept here, by a look that was begun after the state in force came into it; `None`: not looked yet, or more was
    /// kept since.
    count: Option<u64>,
    /// How much of what is kept for each owner nobody could take when it was last looked through, if this node is to go.
    untaken: BTreeMap<NodeId, u64>,
    /// How many hints this node had ever begun to keep when the look was begun.
    begun_by_then: u64,
    /// Whether the look that is under way was begun before that.
    is_old_look: bool,
    looked_at: Option<Instant>,
    is_looking: bool,
    /// Since when something has been kept for whom, without a break; and whether it was there at the start.
    kept_since: BTreeMap<NodeId, (Instant, bool)>,
    /// What administrators have had given up, for each owner the last time.
    given_up: BTreeMap<NodeId, Discard>,
    has_looked: bool,
}

impl Hints {
    /// Looks for whom something is kept: after a start, nothing else says so (riak_kv #847).
    pub(crate) fn look(&mut self, cx: &mut Context<'_>) {
        self.looked_at = Some(cx.now.monotonic);
        if !self.is_looking {
            self.is_looking = true;
            self.begun_by_then = cx.counters.hints_kept;
            cx.query(Query::HintedOwners, Pending::Handoff(HandoffStep::Owners));
        }
    }

    /// A member asks whether anything is kept for it.
    pub(crate) fn asked_by(&mut self, cx: &mut Context<'_>, member: NodeId) {
        self.asked.insert(member);
        self.look(cx);
    }

    /// The store has read, or forgotten.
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
            // It may not have been there yet when the store was asked.
            (HandoffStep::Kept, _) => self.recount(),
            (HandoffStep::Page { owner }, Outcome::Query(Found::Hints(hints))) => {
                if let Some(handoff) = self.handoffs.get_mut(&owner) {
                    cx.charge(hints.len());
                    handoff.page(cx, view, hints);
                    self.go_on(cx, view, owner);
                }
            }
            (HandoffStep::Forget { owner, row }, Outcome::Lane(effected)) => {
                let was_dropped = view.is_retired(&row);
                let counters = &mut *cx.counters;
                let forgotten =
                    if was_dropped { &mut counters.dropped_records } else { &mut counters.hints_delivered };
                *forgotten += u64::from(effected.forgot);
                if let Some(handoff) = self.handoffs.get_mut(&owner) {
                    handoff.forgotten(&row, effected.forgot);
                    self.go_on(cx, view, owner);
                }
            }
            _ => {}
        }
    }

    /// The store could not; the delivery is begun again later.
    pub(crate) fn failed(&mut self, now: Now, step: &HandoffStep) {
        match step {
            HandoffStep::Owners => self.is_looking = false,
            HandoffStep::Kept => {}
            HandoffStep::Page { owner }
            | HandoffStep::Forget { owner, .. }
            | HandoffStep::Merge { owner, .. } => {
                self.end(now, *owner, Some("the store failed to read or write some hints"));
            }
        }
    }

    /// A delivery is over, or is begun again later. `reason`: why it is before everything was looked at.
    fn end(&mut self, now: Now, owner: NodeId, reason: Option<&str>) {
        self.returned.remove(&owner);
        let given_up = self.handoffs.remove(&owner).and_then(|handoff| handoff.into_given_up(now, reason));
        self.given_up.extend(given_up.map(|given_up| (owner, given_up)));
    }

    /// A node has synced what was delivered under this operation. True if it was one of ours.
    pub(crate) fn stored(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        from: NodeId,
        op: OpId,
        durability: Durability,
    ) -> bool {
        let delivering = self.handoffs.values_mut().find(|handoff| handoff.is_delivering(op));
        let Some(handoff) = delivering.filter(|_| durability >= Durability::Synced) else { return false };
        handoff.confirmed(cx, view, from, op);
        true
    }

    /// Whoever was sent this stands at a later reap epoch than it was read in: it is read and sent again from there, if this store
    /// can follow; if not, it was brought back from a copy, and finds that out. True if it was one of ours.
    pub(crate) fn outdated(&mut self, cx: &mut Context<'_>, view: View<'_>, op: OpId, raised: u64) -> bool {
        let delivering = self.handoffs.iter_mut().find(|(_, handoff)| handoff.is_delivering(op));
        let Some((&owner, handoff)) = delivering else { return false };
        if let Some(row) = handoff.outdated(cx.now.monotonic, op) {
            cx.follow_epoch(view.raise(view.partition_of(&row), raised));
        }
        self.go_on(cx, view, owner);
        true
    }

    /// This node has synced what it had kept for an owner that is none any more.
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

    /// How much is kept here for others, since the state in force came into it; `None`: not known yet, or no longer. `begun`: how
    /// many hints this node ever began to keep. Who leaves must not go by a look that a hint of its own came after.
    pub(crate) fn count(&self, begun: u64) -> Option<u64> {
        self.count.filter(|_| self.begun_by_then == begun)
    }

    /// Why this node, which is to go, cannot: too few others could take what it keeps. `None` as long as any of it may get away.
    pub(crate) fn held_up(&self, view: View<'_>, begun: u64) -> Option<String> {
        let count = self.count(begun).filter(|&count| count > 0 && count == self.untaken.values().sum())?;
        let owners = self.untaken.iter().filter(|(_, untaken)| **untaken > 0);
        let names: Vec<String> = owners.map(|(&owner, _)| view.state().name_of(owner)).collect();
        let names = names.join(", ");
        Some(format!(
            "it holds {count} hints for {names}, and too few other nodes are reachable to take them; \
             start {names}, or if permanently lost, cancel the operation and stage `node remove`"
        ))
    }

    /// More may be kept now: what was counted holds no longer.
    pub(crate) fn recount(&mut self) {
        self.count = None;
    }

    /// Another version is in force: whose hints are whose has to be looked at again.
    pub(crate) fn moved(&mut self, cx: &mut Context<'_>) {
        self.count = None;
        self.untaken.clear();
        self.is_old_look = self.is_looking;
        self.look(cx);
    }

    /// An owner is back: how slow it was before says nothing of now.
    pub(crate) fn returned(&mut self, owner: NodeId) {
        self.backoff.succeeded(owner);
        self.returned.insert(owner);
        // Hints may have been kept since the last look.
        self.looked_at = None;
    }

    /// The owners to whom the first delivery since their return is under way. That ends, even if hints keep coming.
    pub(crate) fn on_their_way(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.handoffs.keys().copied().filter(|owner| self.returned.contains(owner))
    }

    /// Begins what can begin, begins again what does not move, and gives up on those that do not answer.
    pub(crate) fn tick(&mut self, cx: &mut Context<'_>, view: View<'_>) {
        let now = cx.now.monotonic;
        let retry_after_ms = cx.config.retry_after_ms;
        let is_stuck = |owner: NodeId, handoff: &Handoff| {
            now >= handoff.moved.plus_ms(self.backoff.wait_ms(
                view,
                owner,
                handoff.bytes_sent as u64,
                cx.config,
            ))
        };
        let stuck = self.handoffs.iter().filter(|(owner, handoff)| is_stuck(**owner, handoff));
        for owner in stuck.map(|(&owner, _)| owner).collect::<Vec<_>>() {
            self.backoff.gave_up(owner);
            self.end(cx.now, owner, Some("timed out waiting for other replicas to acknowledge"));
        }
        if self.looked_at.is_none_or(|looked| now >= looked.plus_ms(retry_after_ms)) {
            self.look(cx);
        }
        let ready: Vec<NodeId> = self
            .owed
            .iter()
            .copied()
            .filter(|owner| self.may_go(view, *owner, cx.me.node) && !self.handoffs.contains_key(owner))
            .collect();
        for owner in ready {
            let handoff = Handoff::new(owner, view.state().partitions, None, cx);
            self.handoffs.insert(owner, handoff);
        }
    }

    /// When this module needs its next tick.
    pub(crate) fn deadline(&self, retry_after_ms: u64) -> Option<Instant> {
        self.looked_at.map(|looked| looked.plus_ms(retry_after_ms))
    }

    /// Whether something of what is kept for an owner can go: it is there; or it is no member, or this node is leaving; or
    /// the ring has changed, or a bucket was deleted, since everything was last looked through, and some of it may be others' by
    /// now, or nobody's.
    fn may_go(&self, view: View<'_>, owner: NodeId, me: NodeId) -> bool {
        let state = view.state();
        view.members.is_up(owner)
            || state.is_lost(owner)
            || state.is_leaving(me)
            || self.looked_through.get(&owner) != Some(&routes_by(state))
    }

    fn found(&mut self, cx: &mut Context<'_>, view: View<'_>, owners: &[(NodeId, u64)]) {
        self.is_looking = false;
        self.owed = owners.iter().map(|&(owner, _)| owner).collect();
        self.note_since(cx.now.monotonic);
        self.count = (!self.is_old_look).then(|| owners.iter().map(|&(_, count)| count).sum());
        self.is_old_look = false;
        let asked: Vec<NodeId> = self.asked.iter().copied().collect();
        for member in asked {
            let count = owners.iter().find(|(owner, _)| *owner == member).map_or(0, |&(_, count)| count);
            let your_start = view.members.incarnations.of(member);
            cx.send(member, Body::HintsHeld { count, your_start });
            if count == 0 {
                self.asked.remove(&member);
            }
        }
        if !self.owed.is_empty() {
            self.tick(cx, view);
        }
    }

    /// Reads on, or ends a delivery that has come to the end of what is kept.
    fn go_on(&mut self, cx: &mut Context<'_>, view: View<'_>, owner: NodeId) {
        let Some(handoff) = self.handoffs.get_mut(&owner) else { return };
        if handoff.is_at_end && handoff.is_idle() {
            let is_whole = !handoff.met_outdated;
            let (delivered_any, brought_home) =
                (handoff.delivered > 0, handoff.discard().is_none() && is_whole);
            let untaken = handoff.untaken;
            self.end(cx.now, owner, None);
            if brought_home {
                self.untaken.insert(owner, untaken);
                self.looked_through.insert(owner, routes_by(view.state()));
                self.owed.remove(&owner);
            }
            self.backoff.succeeded(owner);
            if delivered_any && brought_home {
                cx.publish(Notice::HandoffDone { node: owner });
            }
            if delivered_any || !brought_home {
                // Something may have come behind the cursor meanwhile.
                self.look(cx);
            }
        } else if handoff.has_space(cx) {
            handoff.read_on(cx);
        }
    }
}

/// What decides where the hints of owners that are away may go: the ring's version, and how many buckets were deleted.
fn routes_by(state: &ClusterState) -> (u64, usize) {
    (state.ring_version, state.retired.len())
}

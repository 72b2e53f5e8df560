//! Tracks a write's targets, acknowledgements and quorum, over two replica lists while the partition moves
//! (rule P14).
//!
//! - A fallback creates a version only if it sees no live owner. The first three fallbacks are tried in order, since one
//!   may be full or may not know the purge epoch yet (P9).
//! - If the link to an owner is full, the coordinator stores a mark for it too, provided that the other owners make W.
//!   Otherwise it refuses the write.
//! - While a partition moves, a node that is on only one of its lists can be a fallback for the other. A member without
//!   partitions, such as a new joiner, is a fallback only if the quorum needs it.

use dynamo_types::error::{BusyCause, Failure};
use dynamo_types::id::NodeId;
use dynamo_types::wire::frame::Traffic;
use smallvec::SmallVec;

use super::settings::Settings;
use crate::collections::small::{NodeMap, NodeSet};
use crate::context::Context;
use crate::metadata::ClusterState;
use crate::metadata::quorums::Quorums;
use crate::ring::Nodes;
use crate::ring::phase::majority_of;
use crate::ring::preference::{PreferenceList, Target};
use crate::tally::{Tallies, Verdict};
use crate::view::View;

/// The replication options of a write.
#[derive(Debug, Clone, Copy)]
struct SpreadOptions {
    me: NodeId,
    quorums: Quorums,
    /// Whether a joining node takes part. It may be dismissed while unreachable, losing data that only it
    /// holds. So the write needs at least the minimum configured W, whatever the client requested.
    has_joiner: bool,
    strict: bool,
    needs_majority: bool,
    /// The size of the value. `None` if the write must be sent even over a full link.
    bytes: Option<usize>,
    #[cfg(feature = "flaws")]
    flaws: crate::flaws::Flaws,
}

impl SpreadOptions {
    /// The W of a replica list.
    fn w(self, state: &ClusterState, list: &[NodeId]) -> u8 {
        if flaw!(self, one_write_quorum) {
            return self.quorums.nominal().w();
        }
        let quorum = self.quorums.for_list(state, list);
        if self.has_joiner { quorum.w().max(state.min_write_quorum(list)) } else { quorum.w() }
    }

    /// Whether the owners that count make W in every list.
    fn is_quorum(self, view: View<'_>, list: &PreferenceList, counts: impl Fn(NodeId) -> bool) -> bool {
        list.lists.iter().all(|owners| {
            owners.iter().filter(|&&owner| counts(owner)).count() >= usize::from(self.w(view.state(), owners))
        })
    }
}

/// The replication state of one write.
#[derive(Debug)]
pub(super) struct Spread {
    options: SpreadOptions,
    pub(super) list: PreferenceList,
    tallies: Tallies,
    /// The nodes that were sent the record. A fallback maps to the owner that it covers.
    asked: NodeMap<Option<NodeId>>,
    /// The nodes that have acknowledged, and the owner that each counts for.
    confirmed: NodeMap<NodeId>,
    /// Owners that have the write or a hint for it.
    covered: NodeSet,
    /// Nodes to retry after a placement or epoch mismatch.
    misplaced: NodeSet,
    /// Nodes that rejected the write or became unreachable.
    refused: NodeSet,
    /// Owners behind a full link. They get a hint, and the record only if the quorum comes to need them.
    skipped: Vec<NodeId>,
}

impl Spread {
    /// Plans a write of a value with this size, or with `None` one that has begun and may not be refused as busy.
    pub(super) fn plan(
        cx: &Context<'_>,
        view: View<'_>,
        list: PreferenceList,
        settings: Settings,
        bytes: Option<usize>,
    ) -> Result<Self, Failure> {
        let me = cx.me.node;
        let state = view.state();
        if flaw!(cx.config, refuses_for_remote_backlog)
            && list.remote.iter().any(|&node| view.members.is_link_full(node, Traffic::Values, 0))
        {
            return Err(cx.busy(BusyCause::Link));
        }
        let options = SpreadOptions {
            me,
            quorums: settings.quorums,
            has_joiner: state.is_joining(me) || list.holders.iter().any(|&node| state.is_joining(node)),
            strict: settings.strict,
            needs_majority: settings.needs_majority,
            bytes,
            #[cfg(feature = "flaws")]
            flaws: cx.config.flaws,
        };
        Self::choose(cx, view, list, options)
    }

    /// Chooses the targets: the first reachable nodes, plus owners that are only suspect. Fails up front if
    /// they cannot form a quorum, or if that needs a node behind a full link.
    fn choose(
        cx: &Context<'_>,
        view: View<'_>,
        list: PreferenceList,
        options: SpreadOptions,
    ) -> Result<Self, Failure> {
        let mut targets = targets(view, &list, options);
        if !list.readers.contains(&options.me) {
            join_as_fallback(view, &list, options, &mut targets)?;
        }
        let mut spread = Self::empty(view, list, options);
        let is_full =
            |node| options.bytes.is_some_and(|bytes| view.members.is_link_full(node, Traffic::Values, bytes));
        let mut has_skipped = false;
        for target in targets {
            if is_full(target.node) {
                has_skipped = true;
                spread.skipped.extend(target.fallback_for.is_none().then_some(target.node));
            } else {
                spread.await_target(target);
            }
        }
        // A fallback would hide the overload, and weaken the quorum.
        let is_usable = |owner| view.members.is_responsive(owner) && !spread.skipped.contains(&owner);
        let needs_skipped = !spread.skipped.is_empty() && !options.is_quorum(view, &spread.list, is_usable);
        if has_skipped && (needs_skipped || spread.tallies.verdict() == Verdict::Lost) {
            return Err(cx.busy(BusyCause::Link));
        }
        if spread.tallies.verdict() == Verdict::Lost
            && !options.strict
            && !flaw!(options, lists_share_no_nodes)
        {
            spread.tallies.borrow_nodes();
        }
        if spread.verdict() == Verdict::Lost {
            return Err(Failure::QuorumNotMet { needed: spread.needed(), reached: 0, uncompared: 0 });
        }
        remote_targets(view, &spread.list, options)
            .into_iter()
            .for_each(|target| spread.await_target(target));
        Ok(spread)
    }

    fn empty(view: View<'_>, list: PreferenceList, options: SpreadOptions) -> Self {
        let tallies = Tallies::new(&list.lists, |list| options.w(view.state(), list));
        #[cfg(feature = "flaws")]
        let tallies = tallies.with_flaws(options.flaws);
        Self {
            tallies,
            options,
            list,
            asked: NodeMap::default(),
            confirmed: NodeMap::default(),
            covered: NodeSet::default(),
            misplaced: NodeSet::default(),
            refused: NodeSet::default(),
            skipped: Vec::new(),
        }
    }

    /// Switches to a new placement: recounts the acknowledgements against its lists, and awaits its new
    /// owners. Returns the targets to send the record to.
    pub(super) fn move_to(&mut self, view: View<'_>, list: PreferenceList) -> Vec<Target> {
        let before = std::mem::replace(self, Self::empty(view, list, self.options));
        self.covered = before.covered;
        self.refused = before.refused;
        for (&node, &fallback_for) in &before.asked {
            if !before.confirmed.contains_key(&node) && before.tallies.awaits(node) {
                self.await_target(Target { node, fallback_for });
            } else {
                self.asked.insert(node, fallback_for);
            }
        }
        for (&node, &owner) in &before.confirmed {
            self.tallies.count(node, owner);
            self.confirmed.insert(node, owner);
        }
        let restart: Vec<Target> = before.misplaced.iter().filter_map(|node| self.target_of(*node)).collect();
        let mut new = targets(view, &self.list, self.options);
        new.extend(remote_targets(view, &self.list, self.options));
        let new: Vec<Target> =
            new.into_iter().filter(|target| !self.asked.contains_key(&target.node)).collect();
        for target in &new {
            self.await_target(*target);
        }
        restart.into_iter().chain(new).filter(|target| target.node != self.options.me).collect()
    }

    /// All targets, including this node.
    pub(super) fn targets(&self) -> impl Iterator<Item = Target> + '_ {
        self.asked.iter().map(|(&node, &fallback_for)| Target { node, fallback_for })
    }

    /// The targets that could still count, and have not responded.
    pub(super) fn unresponsive(&self) -> impl Iterator<Item = Target> + '_ {
        self.targets()
            .filter(|target| self.tallies.awaits(target.node) && !self.misplaced.contains(&target.node))
    }

    /// The owner that this node covers as a fallback.
    pub(super) fn own_hinted_owner(&self) -> Option<NodeId> {
        self.hinted_owner_of(self.options.me)
    }

    /// The owner that a target covers as a fallback.
    pub(super) fn hinted_owner_of(&self, node: NodeId) -> Option<NodeId> {
        self.asked.get(&node).copied().flatten()
    }

    /// Whether an owner has a fallback that has not failed.
    pub(super) fn has_fallback_for(&self, owner: NodeId) -> bool {
        self.asked
            .iter()
            .any(|(node, hinted_owner)| *hinted_owner == Some(owner) && !self.refused.contains(node))
    }

    /// Whether an owner was left out because of its link.
    pub(super) fn is_skipped(&self, owner: NodeId) -> bool {
        self.skipped.contains(&owner)
            || (self.list.remote.contains(&owner) && !self.asked.contains_key(&owner))
    }

    /// Whether the quorum depends on a fallback, although a healthy owner may still acknowledge.
    pub(super) fn awaits_owner(&self, cx: &Context<'_>, view: View<'_>) -> bool {
        self.fallbacks() > 0
            && !self.options.is_quorum(view, &self.list, |owner| self.confirmed.contains_key(&owner))
            && self
                .list
                .holders
                .iter()
                .any(|&owner| self.tallies.awaits(owner) && view.members.may_answer_soon(cx, owner))
    }

    /// Whether most owners have the write, and its quorum depends on nodes that are not prompt.
    pub(super) fn awaits_only_slow_nodes(&self, cx: &Context<'_>, view: View<'_>) -> bool {
        let has_write = |owner: &&NodeId| self.confirmed.contains_key(owner);
        2 * self.list.readers.iter().filter(has_write).count() > self.list.readers.len()
            && !self
                .targets()
                .filter(|target| {
                    !(flaw!(cx.config, frees_turn_when_misplaced) && self.misplaced.contains(&target.node))
                })
                .any(|Target { node, .. }| self.tallies.awaits(node) && view.members.is_prompt(node))
    }

    /// Marks an owner as needing no further hint.
    pub(super) fn cover(&mut self, owner: NodeId) {
        self.covered.insert(owner);
    }

    pub(super) fn covered(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.covered.iter().copied()
    }

    /// Owners that have neither the write nor a hint for it.
    pub(super) fn uncovered(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.list.all_holders().filter(|owner| !self.covered.contains(owner))
    }

    /// Records an acknowledgement from an owner or fallback. Returns whether it counted.
    pub(super) fn confirm(&mut self, from: NodeId, fallback_for: Option<NodeId>) -> bool {
        let Some(&hinted_owner) = self.asked.get(&from) else { return false };
        self.misplaced.remove(&from);
        let is_owner = self.list.all_holders().any(|owner| owner == from);
        let owner = if is_owner { Some(from) } else { fallback_for.or(hinted_owner) };
        let Some(owner) = owner else { return false };
        self.covered.insert(owner);
        if !is_owner && self.options.strict {
            return false;
        }
        self.confirmed.insert(from, owner);
        self.tallies.count(from, owner)
    }

    /// The number of owners for which only a fallback has acknowledged.
    pub(super) fn fallbacks(&self) -> usize {
        let mut owners = NodeSet::default();
        self.confirmed
            .values()
            .copied()
            .chain(self.tallies.counted_by_borrowing())
            .filter(|&owner| !self.confirmed.contains_key(&owner) && owners.insert(owner))
            .count()
    }

    /// Marks a node as failed.
    pub(super) fn discount(&mut self, node: NodeId) {
        self.misplaced.remove(&node);
        self.refused.insert(node);
        self.tallies.discount(node);
    }

    /// Marks a node for a retry. Returns false if it is not awaited, or is already marked.
    pub(super) fn mark_for_retry(&mut self, node: NodeId) -> bool {
        let is_asked = self.asked.contains_key(&node) && !self.confirmed.contains_key(&node);
        is_asked && self.misplaced.insert(node)
    }

    /// Takes the targets that are marked for a retry.
    pub(super) fn take_misplaced(&mut self) -> Vec<Target> {
        let misplaced = std::mem::take(&mut self.misplaced);
        misplaced.iter().filter_map(|&node| self.target_of(node)).collect()
    }

    /// Adds targets for a quorum that is in doubt: the skipped owners, and a fallback for each uncovered owner that has
    /// failed or is late.
    pub(super) fn more_targets(&mut self, view: View<'_>, is_late: bool) -> Vec<Target> {
        if self.tallies.verdict() == Verdict::Reached {
            return Vec::new();
        }
        let members = view.members;
        let may_count = |owner| {
            self.confirmed.contains_key(&owner)
                || (self.tallies.awaits(owner) && members.is_responsive(owner))
        };
        let lacks_owners = !self.options.is_quorum(view, &self.list, may_count);
        let mut more =
            if self.options.strict { Vec::new() } else { self.fallbacks_for(view, is_late, lacks_owners) };
        if lacks_owners {
            more.extend(self.skipped.drain(..).map(|node| Target { node, fallback_for: None }));
        }
        for target in &more {
            self.await_target(*target);
        }
        more
    }

    fn fallbacks_for(&self, view: View<'_>, is_late: bool, lacks_owners: bool) -> Vec<Target> {
        let members = view.members;
        let has_fallback = |owner| {
            let mut fallbacks = self.targets().filter(|target| target.fallback_for == Some(owner));
            fallbacks.any(|Target { node, .. }| !self.refused.contains(&node) && members.is_responsive(node))
        };
        let wants = |&owner: &NodeId| {
            !self.covered.contains(&owner)
                && !has_fallback(owner)
                && (is_late || !self.tallies.awaits(owner) || (lacks_owners && !members.is_responsive(owner)))
        };
        // A fallback whose owner has since acknowledged can cover another.
        let is_idle = |node: NodeId| match self.asked.get(&node) {
            None => true,
            Some(Some(hinted_owner)) => {
                node != self.options.me
                    && self.confirmed.contains_key(hinted_owner)
                    && !self.refused.contains(&node)
            }
            Some(None) => false,
        };
        let is_free = |node: NodeId| is_idle(node) && can_take(view, &self.list, node);
        // The owner's whole site may be cut off, so a near fallback is the better one here.
        let rank = |_, node| view.fallback_rank(node, node) + u8::from(members.is_far(node));
        let owners = self.list.holders.iter().copied().filter(wants);
        self.list.assign_fallbacks(owners, &view.state().ring, is_free, rank)
    }

    /// The acknowledgements in the list that is furthest from its quorum.
    pub(super) fn reached(&self) -> u8 {
        self.tallies.reached()
    }

    /// The W of that list.
    pub(super) fn needed(&self) -> u8 {
        self.tallies.needed()
    }

    pub(super) fn verdict(&self) -> Verdict {
        let verdict = self.tallies.verdict();
        if !self.options.needs_majority || self.is_majority(|owner| self.confirmed.contains_key(&owner)) {
            verdict
        } else if verdict != Verdict::Lost && self.may_reach_majority() {
            Verdict::Pending
        } else {
            Verdict::Lost
        }
    }

    pub(super) fn may_reach_majority(&self) -> bool {
        self.is_majority(|owner| self.may_count(owner))
    }

    /// Whether the quorum depends on nodes that have stopped responding.
    pub(super) fn is_stalled(&self, view: View<'_>) -> bool {
        let responds = |node| self.confirmed.contains_key(&node) || view.members.is_responsive(node);
        let usable = self.targets().filter(|target| self.may_count(target.node) && responds(target.node));
        usable.count() < usize::from(self.needed())
            || (self.options.needs_majority && !self.is_majority(responds))
    }

    /// Whether a node is an owner that decides the order, unlike a fallback or an owner in another site.
    pub(super) fn is_local_owner(&self, node: NodeId) -> bool {
        self.list.holders.contains(&node)
    }

    fn may_count(&self, node: NodeId) -> bool {
        self.confirmed.contains_key(&node) || self.tallies.awaits(node)
    }

    fn is_majority(&self, counts: impl Fn(NodeId) -> bool) -> bool {
        let is_met = |owners: &Nodes| {
            owners.iter().filter(|&&owner| counts(owner)).count() >= majority_of(owners.len())
        };
        self.list.lists.iter().all(is_met)
    }

    fn target_of(&self, node: NodeId) -> Option<Target> {
        self.asked.get(&node).map(|&fallback_for| Target { node, fallback_for })
    }

    fn await_target(&mut self, target: Target) {
        let Target { node, fallback_for } = target;
        self.asked.insert(node, fallback_for);
        self.tallies.await_node(node, fallback_for.unwrap_or(node));
    }
}

fn targets(view: View<'_>, list: &PreferenceList, options: SpreadOptions) -> SmallVec<Target, 4> {
    // An unresponsive owner gets a fallback before it is suspected only if the quorum needs one.
    let has_quorum = options.is_quorum(view, list, |owner| view.members.is_responsive(owner));
    let is_trusted = |node| has_quorum || view.members.is_responsive(node) || !list.holders.contains(&node);
    if has_quorum && list.holders.iter().all(|&owner| view.members.is_up(owner)) {
        return list.holders.iter().map(|&node| Target { node, fallback_for: None }).collect();
    }
    let mut targets: SmallVec<Target, 4> = if options.strict {
        SmallVec::new()
    } else {
        let takes = |node| can_take(view, list, node) && is_trusted(node);
        let rank = |owner, node| view.fallback_rank(owner, node);
        list.sloppy_targets(&list.holders, &view.state().ring, takes, rank).into()
    };
    for &node in list.holders.iter().filter(|&&owner| view.members.is_not_down(owner)) {
        if !targets.iter().any(|target| target.node == node) {
            targets.push(Target { node, fallback_for: None });
        }
    }
    if !options.strict {
        let spares = fallbacks_outside_ring(view, list, options, &targets);
        targets.extend(spares);
    }
    targets
}

/// Members without partitions, such as joiners, stand in only as far as the quorum needs them.
fn fallbacks_outside_ring(
    view: View<'_>,
    list: &PreferenceList,
    options: SpreadOptions,
    targets: &[Target],
) -> Vec<Target> {
    let state = view.state();
    let usable = || targets.iter().filter(|target| view.members.is_responsive(target.node));
    let needed = list.lists.iter().map(|owners| options.w(state, owners)).max().unwrap_or(0);
    let is_absent =
        |&owner: &NodeId| usable().all(|target| target.fallback_for.unwrap_or(target.node) != owner);
    let is_spare = |&node: &NodeId| {
        can_take(view, list, node)
            && view.members.is_responsive(node)
            && !list.holders.contains(&node)
            && targets.iter().all(|target| target.node != node)
    };
    let pairs =
        state.members.keys().copied().filter(is_spare).zip(list.holders.iter().copied().filter(is_absent));
    let missing = usize::from(needed).saturating_sub(usable().count());
    pairs.take(missing).map(|(node, owner)| Target { node, fallback_for: Some(owner) }).collect()
}

/// The owners in other sites that can take the write now. The rest get a hint, and no fallback.
fn remote_targets(view: View<'_>, list: &PreferenceList, options: SpreadOptions) -> SmallVec<Target, 4> {
    let members = view.members;
    let bytes = options.bytes.unwrap_or(0);
    let takes = |&node: &NodeId| {
        members.is_up(node)
            && members.is_responsive(node)
            && !members.is_link_full(node, Traffic::Values, bytes)
    };
    list.remote.iter().copied().filter(takes).map(|node| Target { node, fallback_for: None }).collect()
}

/// Whether a node can accept the write: it is up in this site, and is an owner or may store hints.
fn can_take(view: View<'_>, list: &PreferenceList, node: NodeId) -> bool {
    let keeps_hints =
        || !view.state().is_leaving(node) && (node != view.members.me || knows_purge_epoch(view, list));
    view.members.is_up(node)
        && !view.members.is_remote(node)
        && (list.holders.contains(&node) || keeps_hints())
}

/// Whether this node knows the partition's purge epoch, which it needs to store hints.
fn knows_purge_epoch(view: View<'_>, list: &PreferenceList) -> bool {
    !view.members.unknown_epochs.contains(list.partition)
}

/// Makes a coordinator that is not an owner one of the fallbacks. This is allowed only if no owner is up.
fn join_as_fallback(
    view: View<'_>,
    list: &PreferenceList,
    options: SpreadOptions,
    targets: &mut [Target],
) -> Result<(), Failure> {
    let needed = options.w(view.state(), &list.readers);
    let refused = Failure::QuorumNotMet { needed, reached: 0, uncompared: 0 };
    // During a move, an incoming owner may not coordinate yet, and an outgoing one no longer.
    let cannot_store_hints = !view.state().may_mint_for_others(options.me) || !knows_purge_epoch(view, list);
    let is_barred = list.holders.contains(&options.me) || cannot_store_hints;
    if options.strict || is_barred || list.readers.iter().any(|&owner| view.members.is_up(owner)) {
        return Err(refused);
    }
    if !targets.iter().any(|target| target.node == options.me) {
        let last = targets.iter().rposition(|target| target.fallback_for.is_some());
        let place = last.and_then(|last| targets.get_mut(last)).ok_or(refused)?;
        place.node = options.me;
    }
    Ok(())
}

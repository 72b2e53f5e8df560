//! Tracks a write's targets, acknowledgements and quorum, over two replica lists while the partition moves
//! (rule P14).

use std::collections::{BTreeMap, BTreeSet};

use shared::error::Failure;
use shared::id::NodeId;
use smallvec::SmallVec;

use crate::ring::preference::{PreferenceList, Target};
use crate::state::ClusterState;
use crate::state::quorums::Quorums;
use crate::tally::{Tallies, Verdict};
use crate::view::View;

/// The replication options of a write.
#[derive(Debug, Clone, Copy)]
#[expect(clippy::struct_excessive_bools, reason = "two are flaws for the simulator")]
pub(super) struct Manner {
    pub(super) me: NodeId,
    pub(super) quorums: Quorums,
    /// Whether a joining node takes part. It may be dismissed while unreachable, losing data that only it
    /// holds. So the write needs at least the minimum configured W, whatever the client requested.
    pub(super) has_joiner: bool,
    pub(super) strict: bool,
    pub(super) counts_joiners: bool,
    pub(super) one_write_quorum: bool,
}

impl Manner {
    /// The W of a replica list.
    fn w(self, state: &ClusterState, list: &[NodeId]) -> u8 {
        let quorum =
            if self.one_write_quorum { self.quorums.nominal() } else { self.quorums.for_list(state, list) };
        if self.has_joiner && !self.one_write_quorum {
            quorum.w().max(state.write_quorum_least(list))
        } else {
            quorum.w()
        }
    }
}

/// The replication state of one write.
#[derive(Debug)]
pub(super) struct Spread {
    manner: Manner,
    pub(super) list: PreferenceList,
    tallies: Tallies,
    /// The nodes that were sent the record. A fallback maps to the owner that it covers.
    asked: BTreeMap<NodeId, Option<NodeId>>,
    /// The nodes that have acknowledged, and the owner that each counts for.
    confirmed: BTreeMap<NodeId, NodeId>,
    /// Owners that have the write or a hint for it.
    covered: BTreeSet<NodeId>,
    /// Nodes to retry after a placement or epoch mismatch.
    misplaced: BTreeSet<NodeId>,
    /// Nodes that rejected the write or became unreachable.
    refused: BTreeSet<NodeId>,
}

impl Spread {
    /// Chooses the targets: the first reachable nodes, plus owners that are only suspect. Fails up front if
    /// they cannot form a quorum.
    pub(super) fn choose(view: View<'_>, list: PreferenceList, manner: Manner) -> Result<Self, Failure> {
        let mut targets = targets(view, &list, manner);
        if !list.readers.contains(&manner.me) {
            take_a_place(view, &list, manner, &mut targets)?;
        }
        let mut spread = Self::empty(view, list, manner);
        for target in targets {
            spread.await_target(target);
        }
        if spread.tallies.verdict() == Verdict::Lost {
            return Err(Failure::QuorumNotMet { needed: spread.needed(), reached: 0, uncompared: 0 });
        }
        Ok(spread)
    }

    fn empty(view: View<'_>, list: PreferenceList, manner: Manner) -> Self {
        Self {
            tallies: Tallies::new(&list.lists, |list| manner.w(view.state(), list), manner.counts_joiners),
            manner,
            list,
            asked: BTreeMap::default(),
            confirmed: BTreeMap::default(),
            covered: BTreeSet::default(),
            misplaced: BTreeSet::default(),
            refused: BTreeSet::default(),
        }
    }

    /// Switches to a new placement: recounts the acknowledgements against its lists, and awaits its new
    /// owners. Returns the targets to send the record to.
    pub(super) fn move_to(&mut self, view: View<'_>, list: PreferenceList) -> Vec<Target> {
        let before = std::mem::replace(self, Self::empty(view, list, self.manner));
        self.covered = before.covered;
        self.refused = before.refused;
        for (&node, &stands_in_for) in &before.asked {
            if !before.confirmed.contains_key(&node) && before.tallies.awaits(node) {
                self.await_target(Target { node, stands_in_for });
            } else {
                self.asked.insert(node, stands_in_for);
            }
        }
        for (&node, &owner) in &before.confirmed {
            self.tallies.count(node, owner);
            self.confirmed.insert(node, owner);
        }
        let again: Vec<Target> = before.misplaced.iter().filter_map(|node| self.target_of(*node)).collect();
        let new = targets(view, &self.list, self.manner);
        let new: Vec<Target> =
            new.into_iter().filter(|target| !self.asked.contains_key(&target.node)).collect();
        for target in &new {
            self.await_target(*target);
        }
        again.into_iter().chain(new).filter(|target| target.node != self.manner.me).collect()
    }

    /// All targets, including this node.
    pub(super) fn targets(&self) -> impl Iterator<Item = Target> + '_ {
        self.asked.iter().map(|(&node, &stands_in_for)| Target { node, stands_in_for })
    }

    /// The targets that could still count, and have not responded.
    pub(super) fn silent(&self) -> impl Iterator<Item = Target> + '_ {
        self.targets()
            .filter(|target| self.tallies.awaits(target.node) && !self.misplaced.contains(&target.node))
    }

    /// The owner that this node covers as a fallback.
    pub(super) fn own_ward(&self) -> Option<NodeId> {
        self.ward_of(self.manner.me)
    }

    /// The owner that a target covers as a fallback.
    pub(super) fn ward_of(&self, node: NodeId) -> Option<NodeId> {
        self.asked.get(&node).copied().flatten()
    }

    /// Whether an owner has a fallback that has not failed.
    pub(super) fn is_stood_for(&self, owner: NodeId) -> bool {
        self.asked.iter().any(|(node, ward)| *ward == Some(owner) && !self.refused.contains(node))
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
        self.list.holders.iter().copied().filter(|owner| !self.covered.contains(owner))
    }

    /// Records an acknowledgement from an owner or fallback. Returns whether it counted.
    pub(super) fn confirm(&mut self, from: NodeId, stands_in_for: Option<NodeId>) -> bool {
        let Some(&ward) = self.asked.get(&from) else { return false };
        self.misplaced.remove(&from);
        let is_owner = self.list.holders.contains(&from);
        let owner = if is_owner { Some(from) } else { stands_in_for.or(ward) };
        let Some(owner) = owner else { return false };
        self.covered.insert(owner);
        if !is_owner && self.manner.strict {
            return false;
        }
        self.confirmed.insert(from, owner);
        self.tallies.count(from, owner)
    }

    /// The number of owners for which only a fallback has acknowledged.
    pub(super) fn fallbacks(&self) -> usize {
        let mut owners = BTreeSet::default();
        self.confirmed
            .values()
            .filter(|&&owner| !self.confirmed.contains_key(&owner) && owners.insert(owner))
            .count()
    }

    /// Marks a node as failed.
    pub(super) fn discount(&mut self, node: NodeId) {
        self.misplaced.remove(&node);
        self.refused.insert(node);
        self.tallies.discount(node);
    }

    /// Marks a node for a retry. Returns false if it is not awaited, or is already marked.
    pub(super) fn misplace(&mut self, node: NodeId) -> bool {
        let is_asked = self.asked.contains_key(&node) && !self.confirmed.contains_key(&node);
        is_asked && self.misplaced.insert(node)
    }

    /// Takes the targets that are marked for a retry.
    pub(super) fn take_misplaced(&mut self) -> Vec<Target> {
        let misplaced = std::mem::take(&mut self.misplaced);
        misplaced.iter().filter_map(|&node| self.target_of(node)).collect()
    }

    /// Adds a fallback for each uncovered owner that has failed or is late.
    pub(super) fn more_fallbacks(&mut self, view: View<'_>, is_slow: bool) -> Vec<Target> {
        if self.manner.strict || self.tallies.verdict() == Verdict::Reached {
            return Vec::new();
        }
        let wants = |owner: &NodeId| {
            !self.covered.contains(owner)
                && !self.is_stood_for(*owner)
                && (is_slow || !self.tallies.awaits(*owner))
        };
        let owners: Vec<NodeId> = self.list.holders.iter().copied().filter(wants).collect();
        // A fallback whose owner has since acknowledged can cover another.
        let is_idle = |node: NodeId| match self.asked.get(&node) {
            None => true,
            Some(Some(ward)) => {
                node != self.manner.me && self.confirmed.contains_key(ward) && !self.refused.contains(&node)
            }
            Some(None) => false,
        };
        let is_free = |node: NodeId| is_idle(node) && can_take(view, &self.list, node);
        let spared = |node: NodeId| view.members.is_draining(node);
        let fallbacks = self.list.standing_in(&view.state().ring, &is_free, &spared);
        let pair = |(owner, node)| Target { node, stands_in_for: Some(owner) };
        let more: Vec<Target> = owners.into_iter().zip(fallbacks).map(pair).collect();
        for target in &more {
            self.await_target(*target);
        }
        more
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
        self.tallies.verdict()
    }

    fn target_of(&self, node: NodeId) -> Option<Target> {
        self.asked.get(&node).map(|&stands_in_for| Target { node, stands_in_for })
    }

    fn await_target(&mut self, target: Target) {
        let Target { node, stands_in_for } = target;
        self.asked.insert(node, stands_in_for);
        self.tallies.await_node(node, stands_in_for.unwrap_or(node));
    }
}

fn targets(view: View<'_>, list: &PreferenceList, manner: Manner) -> SmallVec<[Target; 4]> {
    if list.holders.iter().all(|&owner| view.members.is_up(owner)) {
        return list.holders.iter().map(|&node| Target { node, stands_in_for: None }).collect();
    }
    let mut targets: SmallVec<[Target; 4]> = if manner.strict {
        SmallVec::new()
    } else {
        let (takes, spared) = (|node| can_take(view, list, node), |node| view.members.is_draining(node));
        list.sloppy_targets(&list.holders, &view.state().ring, takes, spared).into()
    };
    for &node in list.holders.iter().filter(|&&owner| view.members.is_not_down(owner)) {
        if !targets.iter().any(|target| target.node == node) {
            targets.push(Target { node, stands_in_for: None });
        }
    }
    targets
}

/// Whether a node can accept the write: it is up, and is an owner or may store hints.
fn can_take(view: View<'_>, list: &PreferenceList, node: NodeId) -> bool {
    let keeps_hints = || !view.state().is_leaving(node) && (node != view.members.me || has_heard(view, list));
    view.members.is_up(node) && (list.holders.contains(&node) || keeps_hints())
}

/// Whether this node knows the partition's purge epoch, which it needs to store hints.
fn has_heard(view: View<'_>, list: &PreferenceList) -> bool {
    !view.members.unheard.contains(list.partition)
}

/// Makes a coordinator that is not an owner one of the fallbacks. This is allowed only if no owner is up.
fn take_a_place(
    view: View<'_>,
    list: &PreferenceList,
    manner: Manner,
    targets: &mut [Target],
) -> Result<(), Failure> {
    let needed = manner.w(view.state(), &list.readers);
    let refused = Failure::QuorumNotMet { needed, reached: 0, uncompared: 0 };
    // During a move, an incoming owner may not coordinate yet, and an outgoing one no longer.
    let keeps_nothing = !view.state().may_mint_for_others(manner.me) || !has_heard(view, list);
    let is_barred = list.holders.contains(&manner.me) || keeps_nothing;
    if manner.strict || is_barred || list.readers.iter().any(|&owner| view.members.is_up(owner)) {
        return Err(refused);
    }
    if !targets.iter().any(|target| target.node == manner.me) {
        let last = targets.iter().rposition(|target| target.stands_in_for.is_some());
        let place = last.and_then(|last| targets.get_mut(last)).ok_or(refused)?;
        place.node = manner.me;
    }
    Ok(())
}

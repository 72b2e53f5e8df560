//! Which old owners a moving partition has to wait for (rule P14).
//!
//! Quorums are counted within each site, so fences and sources are too. Nobody waits for a member that was declared
//! lost, because the others no longer listen to it.

use dynamo_types::id::NodeId;

use super::transition::Transition;
use super::{ClusterState, Status};
use crate::ring::phase::Placed;

impl ClusterState {
    /// Whether enough old owners have stored the present phase of a partition.
    pub fn is_fenced(&self, placed: &Placed<'_>, version_of: impl Fn(NodeId) -> u64) -> bool {
        self.has_fence(self.transition.as_ref(), placed.current, |node| version_of(node) >= placed.epoch)
    }

    /// Whether the owners that count leave a stale coordinator neither R nor W.
    pub(crate) fn has_fence(
        &self,
        transition: Option<&Transition>,
        list: &[NodeId],
        counts: impl Fn(NodeId) -> bool,
    ) -> bool {
        self.intersects(transition, list, self.min_quorum(list), counts)
    }

    /// Whether the owners that count hold every write that W of the list hold.
    pub(crate) fn has_sources(&self, list: &[NodeId], counts: impl Fn(NodeId) -> bool) -> bool {
        self.intersects(self.transition.as_ref(), list, self.min_write_quorum(list), counts)
    }

    /// Whether every `quorum` owners of a site include one that counts, or else all its survivors count.
    fn intersects(
        &self,
        transition: Option<&Transition>,
        list: &[NodeId],
        quorum: u8,
        counts: impl Fn(NodeId) -> bool,
    ) -> bool {
        self.serving_sites(transition, list).all(|owners| {
            let survivors = || owners.iter().copied().filter(|&node| !self.is_lost(node));
            let needed = (owners.len() + 1).saturating_sub(quorum.into()).max(1);
            survivors().filter(|&node| counts(node)).count() >= needed.min(survivors().count())
        })
    }

    /// Whether the owners that match are a write quorum in some site.
    pub(crate) fn is_write_quorum(&self, list: &[NodeId], matches: impl Fn(NodeId) -> bool) -> bool {
        self.serving_sites(self.transition.as_ref(), list).any(|owners| {
            owners.iter().filter(|&&node| matches(node)).count()
                >= owners.len().min(self.min_write_quorum(list).into())
        })
    }

    /// Whether a joiner's old copies must reach the owners before its operation ends, because a write quorum is down.
    pub(crate) fn may_hold_last_copy(&self, node: NodeId, is_down: impl Fn(NodeId) -> bool) -> bool {
        self.is_joining(node) && self.ring.lists().iter().any(|list| self.is_write_quorum(list, &is_down))
    }

    /// Whether a cancellation dismisses this node: it is a joiner without partitions, or was dismissed before.
    pub(crate) fn is_leaving_joiner(&self, node: NodeId) -> bool {
        let is_member = self.members.contains_key(&node);
        !is_member || (self.is_joining(node) && !self.ring.lists().iter().any(|list| list.contains(&node)))
    }

    /// Whether a cancellation may end without such a joiner, because it is down. It waits if the joiner may have
    /// acknowledged a write together with members that are down too.
    pub(crate) fn may_dismiss_unseen(&self, node: NodeId, is_down: impl Fn(NodeId) -> bool) -> bool {
        let is_local = |other: &NodeId| self.site_of(*other) == self.site_of(node);
        let down = || self.members.keys().copied().filter(is_local).filter(|&other| is_down(other));
        let write_quorum = self.ring.lists().iter().map(|list| self.min_write_quorum(list)).min();
        // Joiners alone acknowledge no write.
        let may_share_last_copies = self.is_joining(node)
            && down().any(|other| !self.is_joining(other))
            && down().count() >= write_quorum.unwrap_or(1).into();
        self.is_leaving_joiner(node) && is_down(node) && !may_share_last_copies
    }

    /// The owners of each site, except one that is being added. That has served no request yet.
    fn serving_sites<'a>(
        &self,
        transition: Option<&Transition>,
        list: &'a [NodeId],
    ) -> impl Iterator<Item = &'a [NodeId]> {
        self.by_site(list)
            .filter(move |owners| !owners.iter().any(|&node| self.is_in_new_site(transition, node)))
    }

    /// Whether a member's site is being added.
    pub(crate) fn is_in_new_site(&self, transition: Option<&Transition>, node: NodeId) -> bool {
        let site = self.site_of(node).zip(transition);
        site.is_some_and(|(site, transition)| transition.origin.values().all(|member| member.zone != *site))
    }

    /// Whether a node was declared lost, or is not a member.
    pub fn is_lost(&self, node: NodeId) -> bool {
        self.members.get(&node).is_none_or(|member| member.status == Status::Lost)
    }

    /// Whether a member may never act again. Only releases before 0.6 could cancel its removal.
    pub(crate) fn is_expelled(&self, node: NodeId) -> bool {
        self.transition.as_ref().is_some_and(|transition| !transition.is_cancelled)
            && self.members.get(&node).is_some_and(|member| member.status == Status::Lost)
    }
}

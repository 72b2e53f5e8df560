//! The sites of a cluster with local quorums (rule P20).
//!
//! Each zone is a site. A replica list has N owners from every site, grouped in the order of the zones' names. Without
//! local quorums, the whole cluster is one site.
//!
//! - A round is refused, or ends, as soon as another site lacks a responsive majority. It would otherwise hold the key's
//!   turn against plain writes.
//! - A site that is missing from any current or planned list refuses its clients' data requests. Every plan keeps one
//!   complete site, if one survives.
//! - Cancelling the addition of a site removes it from every list, even if it is unreachable, so its nodes never vote.
//! - A coordinator can crash before it stores a hint. Anti-entropy then delivers the write, so hints do not bound what a
//!   lost site takes with it.
//! - The receiver of a handoff between sites postpones scheduled anti-entropy with other sites, which would send the same
//!   records.

use dynamo_types::id::{BucketId, Name, NodeId};

use super::ClusterState;

impl ClusterState {
    /// A member's zone. `None` without local quorums.
    pub fn site_of(&self, node: NodeId) -> Option<&Name> {
        self.local_quorums.then(|| self.members.get(&node)).flatten().map(|member| &member.zone)
    }

    /// Whether there is more than one site.
    pub fn has_sites(&self) -> bool {
        self.local_quorums && self.has_several_zones()
    }

    /// Whether several sites update the bucket's keys without waiting for each other, by rule P21.
    pub fn merges_across_sites(&self, bucket: BucketId) -> bool {
        self.has_sites() && self.is_convergent(bucket)
    }

    /// Whether each site evaluates the bucket's conditions by itself. A single site keeps using consensus.
    pub fn has_local_conditions(&self, bucket: BucketId) -> bool {
        self.local_conditions.contains(&bucket) && self.merges_across_sites(bucket)
    }

    pub(crate) fn has_several_zones(&self) -> bool {
        !self.members.values().is_sorted_by(|one, other| one.zone == other.zone)
    }

    /// Splits a replica list into the owners of each site.
    pub fn by_site<'a>(&self, list: &'a [NodeId]) -> impl Iterator<Item = &'a [NodeId]> {
        list.chunk_by(|&one, &other| self.site_of(one) == self.site_of(other))
    }

    /// The sites of a replica list.
    pub(crate) fn sites_in(&self, list: &[NodeId]) -> impl Iterator<Item = &Name> {
        self.by_site(list).filter_map(|owners| self.site_of(*owners.first()?))
    }

    /// The owners on a list that are in a member's site.
    pub fn in_site_of<'a>(&self, node: NodeId, list: &'a [NodeId]) -> &'a [NodeId] {
        let Some(site) = self.site_of(node) else { return list };
        let is_local =
            |owners: &&[NodeId]| owners.first().and_then(|&first| self.site_of(first)) == Some(site);
        self.by_site(list).find(is_local).unwrap_or_default()
    }

    /// Whether a member's site is being added, lacks a partition, or is about to lose one. It then refuses data requests.
    pub fn is_site_incomplete(&self, node: NodeId) -> bool {
        let moves = self.transition.iter().flat_map(|transition| transition.moves.values());
        let mut lists = self.ring.lists().iter().chain(moves.map(|moving| &moving.next));
        self.has_sites()
            && (self.is_in_new_site(self.transition.as_ref(), node)
                || lists.any(|list| self.in_site_of(node, list).is_empty()))
    }
}

//! Availability with local quorums, where N, R and W apply within each zone (rule P20).

use std::collections::{BTreeMap, BTreeSet};

use dynamo_types::id::{Name, NodeId};
use dynamo_types::map::ClusterMap;
use dynamo_types::token::PartitionId;
use dynamo_types::wire::cluster::PartitionView;

use super::{Demand, PartitionHealth, Presence, Quorums, Service};

/// The site of each member. Without local quorums, or with one zone, the whole cluster is one unnamed site.
#[derive(Debug, Clone, Default)]
pub struct Sites(BTreeMap<NodeId, Name>);

impl Sites {
    pub(crate) fn new<'a>(local_quorums: bool, zones: impl Iterator<Item = (NodeId, &'a Name)>) -> Self {
        if !local_quorums {
            return Self::default();
        }
        let sites = Self(zones.map(|(node, zone)| (node, zone.clone())).collect());
        if sites.names().len() > 1 { sites } else { Self::default() }
    }

    /// The sites of a map's members.
    pub fn of_map(local_quorums: bool, map: &ClusterMap) -> Self {
        Self::new(local_quorums, map.members.iter().map(|(&node, member)| (node, &member.zone)))
    }

    /// Whether there is more than one site.
    pub fn are_several(&self) -> bool {
        !self.0.is_empty()
    }

    /// Empty unless there are several.
    pub fn names(&self) -> BTreeSet<&Name> {
        self.0.values().collect()
    }

    /// A member's site.
    pub fn of(&self, node: NodeId) -> Option<&Name> {
        self.0.get(&node)
    }

    /// Splits a replica list into the owners of each site.
    pub fn split<'a>(&self, list: &'a [NodeId]) -> impl Iterator<Item = &'a [NodeId]> {
        list.chunk_by(|&one, &other| self.of(one) == self.of(other))
    }

    /// Those of the nodes that are in a site.
    pub fn nodes_in(&self, site: Option<&Name>, nodes: &[NodeId]) -> Vec<NodeId> {
        nodes.iter().copied().filter(|&node| self.of(node) == site).collect()
    }

    /// The ring as the requests of one site use it.
    pub fn ring_in(&self, site: Option<&Name>, ring: &[PartitionView]) -> Vec<PartitionView> {
        let local = |partition: &PartitionView| PartitionView {
            owners: self.nodes_in(site, &partition.owners),
            next: partition.next.as_ref().map(|next| self.nodes_in(site, next)),
            phase: partition.phase,
        };
        ring.iter().map(local).collect()
    }

    /// Like [`Quorums::partitions`], with the reads and writes of the site that serves them worst. A site that is
    /// entirely down, or is being added or removed, has no clients and is left out.
    pub fn partitions(
        &self,
        quorums: Quorums,
        ring: &[PartitionView],
        members: &[NodeId],
        presence: impl Fn(NodeId) -> Presence,
        lacks: impl Fn(NodeId, PartitionId) -> bool,
        demand: Demand,
    ) -> Vec<PartitionHealth> {
        let mut all = quorums.partitions(ring, members, &presence, &lacks, demand);
        if !self.are_several() {
            return all;
        }
        let serve = |site| {
            let ring = self.ring_in(Some(site), ring);
            let members = self.nodes_in(Some(site), members);
            let mut lists =
                ring.iter().flat_map(|partition| partition.next.iter().chain([&partition.owners]));
            (!lists.any(Vec::is_empty) && members.iter().any(|&node| presence(node) != Presence::Down))
                .then(|| quorums.partitions(&ring, &members, &presence, &lacks, demand))
        };
        let serving: Vec<_> = self.names().into_iter().filter_map(serve).collect();
        for (index, partition) in all.iter_mut().enumerate() {
            let local = || serving.iter().filter_map(|site| site.get(index));
            partition.reads = local().map(|local| local.reads).max().unwrap_or(Service::Refused);
            partition.writes = local().map(|local| local.writes).max().unwrap_or(Service::Refused);
        }
        all
    }

    /// Whether every site has the majority that a conditional write needs.
    pub fn has_majority(&self, partition: &PartitionHealth) -> bool {
        self.parts(partition).all(|part| part.has_majority())
    }

    /// A partition's replicas in the site that has the fewest live ones, but at least one if any site does.
    pub fn weakest(&self, partition: &PartitionHealth) -> PartitionHealth {
        let weakest = self.parts(partition).min_by_key(|part| (part.live() == 0, part.live()));
        weakest.unwrap_or_else(|| partition.clone())
    }

    fn parts(&self, partition: &PartitionHealth) -> impl Iterator<Item = PartitionHealth> {
        self.split(&partition.owners).map(move |owners| {
            let [missing, lacking, full] = [&partition.missing, &partition.lacking, &partition.full]
                .map(|nodes| nodes.iter().copied().filter(|node| owners.contains(node)).collect());
            PartitionHealth { owners: owners.to_vec(), missing, lacking, full, ..*partition }
        })
    }
}

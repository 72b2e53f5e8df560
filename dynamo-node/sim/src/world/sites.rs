//! The sites of a run with local quorums, by where the machines are rather than by the metadata.
//!
//! Site 0 is never removed. Clients whose checks need one site's guarantees stay there.

use dynamo_types::id::NodeId;

use super::World;

impl World {
    pub(crate) fn members_in(&self, site: usize) -> Vec<usize> {
        self.members().into_iter().filter(|&at| self.setup.site_of(at) == site).collect()
    }

    /// A site's owners on a list.
    pub(crate) fn owners_in(&self, site: usize, list: &[NodeId]) -> Vec<NodeId> {
        let is_there = |node: &NodeId| self.position_of(*node).map_or(0, |at| self.setup.site_of(at)) == site;
        list.iter().copied().filter(is_there).collect()
    }

    /// A list's owners by site.
    pub(crate) fn by_site(&self, list: &[NodeId]) -> Vec<Vec<NodeId>> {
        let sites = 0..self.setup.zones.max(1);
        sites.map(|site| self.owners_in(site, list)).filter(|owners| !owners.is_empty()).collect()
    }

    /// The groups of owners that must each have a site's writes: its own, or all others once it is removed.
    pub(crate) fn responsible_for(&self, site: usize, list: &[NodeId]) -> Vec<Vec<NodeId>> {
        let own = self.owners_in(site, list);
        if own.is_empty() { self.by_site(list) } else { vec![own] }
    }
}

//! The links between members, as measured at one end. Old recordings have no measurements.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use dynamo_types::id::Name;
use dynamo_types::wire::node::PeerLink;

use crate::findings::{ClusterSnapshot, Member};

/// A link between members, as `from` sees it.
pub(in crate::findings::rules) struct Link<'a> {
    pub(in crate::findings::rules) from: &'a Member,
    pub(in crate::findings::rules) to: &'a Member,
    pub(in crate::findings::rules) state: &'a PeerLink,
}

impl Link<'_> {
    pub(in crate::findings::rules) fn ends(&self) -> [&Name; 2] {
        [&self.from.name, &self.to.name]
    }

    pub(in crate::findings::rules) fn touches(&self, node: &Member) -> bool {
        [self.from.node, self.to.node].contains(&node.node)
    }
}

/// The text is the same in both directions.
impl fmt::Display for Link<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let from = &self.from.name;
        let to = &self.to.name;
        write!(f, "{} and {}", from.min(to), from.max(to))
    }
}

pub(in crate::findings::rules) fn distinct_pairs(links: &[Link<'_>]) -> Vec<String> {
    links.iter().map(ToString::to_string).collect::<BTreeSet<_>>().into_iter().collect()
}

impl ClusterSnapshot {
    /// Sorted by the names of both ends.
    pub(in crate::findings::rules) fn links_where(
        &self,
        is_wanted: impl Fn(&PeerLink) -> bool,
    ) -> Vec<Link<'_>> {
        let members: BTreeMap<_, _> = self.nodes.iter().map(|node| (node.node, node)).collect();
        let mut links = Vec::new();
        for (from, report) in self.measured() {
            let wanted = report.peers.iter().filter(|state| is_wanted(state));
            links
                .extend(wanted.filter_map(|state| Some(Link { from, to: members.get(&state.node)?, state })));
        }
        links.sort_by(|one, other| one.ends().cmp(&other.ends()));
        links
    }

    /// A node as each of its peers sees it.
    pub(in crate::findings::rules) fn links_to(&self, node: &Member) -> impl Iterator<Item = &PeerLink> {
        self.measured().filter_map(|(_, report)| report.peers.iter().find(|link| link.node == node.node))
    }
}

pub(in crate::findings::rules) fn is_black_hole(one: &Member, other: &Member) -> bool {
    [(one, other), (other, one)].iter().any(|(from, to)| {
        let mut links = from.measured().into_iter().flat_map(|report| &report.peers);
        links.any(|link| link.node == to.node && link.is_mtu_black_hole())
    })
}

//! The inputs of checks that [`Facts`](super::Facts) lacks. Nodes before release 0.3 contribute none.

use std::collections::BTreeSet;
use std::fmt;

use shared::id::NodeId;
use shared::wire::clients::ClientsReport;
use shared::wire::node::{NodeReport, PeerLink};
use shared::wire::replication::ReplicationReport;
use shared::wire::usage::BucketUsage;

use super::{Criteria, NodeFacts};
use crate::zones::Topology;

/// The reports of the members that respond.
pub(super) struct Details<'a> {
    pub(super) criteria: &'a Criteria,
    /// Their times are on the observer's clock.
    pub(super) nodes: Vec<(&'a NodeFacts, &'a NodeReport)>,
    pub(super) links: Vec<Link<'a>>,
    /// Their times are on the node's clock.
    pub(super) clients: Vec<(&'a NodeFacts, &'a ClientsReport)>,
    pub(super) buckets: &'a [BucketUsage],
    /// The cluster's `--latency-objective`.
    pub(super) cluster_objective_ms: Option<u64>,
    pub(super) replication: Option<&'a ReplicationReport>,
    pub(super) topology: Topology,
    /// Members that respond, in zones that are cut off from the largest part of the cluster.
    pub(super) isolated: BTreeSet<NodeId>,
}

impl<'a> Details<'a> {
    pub(super) fn new(criteria: &'a Criteria) -> Self {
        Self {
            criteria,
            nodes: Vec::new(),
            links: Vec::new(),
            clients: Vec::new(),
            buckets: &[],
            cluster_objective_ms: None,
            replication: None,
            topology: Topology::default(),
            isolated: BTreeSet::new(),
        }
    }

    /// A node as each of its peers sees it.
    pub(super) fn links_to(&self, node: &NodeFacts) -> impl Iterator<Item = &PeerLink> {
        self.links.iter().map(|link| link.state).filter(|link| link.node == node.node)
    }

    pub(super) fn is_black_hole(&self, one: &NodeFacts, other: &NodeFacts) -> bool {
        self.links
            .iter()
            .any(|link| link.state.is_mtu_black_hole() && link.touches(one) && link.touches(other))
    }

    /// Whether an error that last happened at `last_ms` is still current.
    pub(super) fn is_current(&self, report: &ClientsReport, recent: u64, last_ms: u64) -> bool {
        recent > 0 && report.now_ms.saturating_sub(last_ms) < self.criteria.errors_quiet_ms
    }
}

/// A link between members, as `from` sees it.
pub(super) struct Link<'a> {
    pub(super) from: &'a NodeFacts,
    pub(super) to: &'a NodeFacts,
    pub(super) state: &'a PeerLink,
}

impl Link<'_> {
    pub(super) fn touches(&self, node: &NodeFacts) -> bool {
        [self.from.node, self.to.node].contains(&node.node)
    }
}

/// The text is the same in both directions.
impl fmt::Display for Link<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (from, to) = (&self.from.name, &self.to.name);
        write!(f, "{} and {}", from.min(to), from.max(to))
    }
}

pub(super) fn distinct_pairs(links: &[&Link<'_>]) -> Vec<String> {
    links.iter().map(ToString::to_string).collect::<BTreeSet<_>>().into_iter().collect()
}

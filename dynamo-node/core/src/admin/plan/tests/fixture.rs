//! A small test cluster, `n1` to `nX`: all up, balanced, and by default in separate zones.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use dynamo_types::id::{BucketId, ClusterId, Name, NodeId, OperationId};
use dynamo_types::map::Bucket;
use dynamo_types::quorum::Quorum;
use dynamo_types::wire::balance::{PartitionLoad, Reassignment};
use dynamo_types::wire::cluster::TransferLimits;
use dynamo_types::wire::plan::{Change, Plan, Share};
use dynamo_types::wire::status::Liveness;

use super::super::{ListRules, Observed, PlannerInput, Target, WaitingNode, make};
use crate::admin::plan::Evidence;
use crate::interface::load::Load;
use crate::interface::message::Integrity;
use crate::metadata::{Member, Status};
use crate::ring::Ring;

#[derive(Debug, Clone)]
pub(super) struct Fixture {
    pub(super) quorum: Quorum,
    pub(super) replicas: Option<u8>,
    pub(super) reassignments: Vec<Reassignment>,
    pub(super) load: Vec<PartitionLoad>,
    pub(super) buckets: BTreeMap<BucketId, Bucket>,
    pub(super) evidence: Evidence,
    pub(super) ring: Ring,
    pub(super) members: BTreeMap<NodeId, Member>,
    pub(super) left: BTreeMap<NodeId, Name>,
    pub(super) waiting: BTreeMap<NodeId, WaitingNode>,
    pub(super) observed: BTreeMap<NodeId, Observed>,
    pub(super) limits: TransferLimits,
    pub(super) moving: Option<OperationId>,
}

impl Fixture {
    /// Places partition p on the p-th node and the N-1 that follow it.
    pub(super) fn of(nodes: u64, partitions: u64, quorum: (u8, u8, u8)) -> Self {
        let n = u64::from(quorum.0).min(nodes);
        let list = |p: u64| (0..n).map(|at| NodeId((p + at) % nodes + 1)).collect();
        let member = |node| {
            let zone = name(&format!("z{node}"));
            (
                NodeId(node),
                Member {
                    name: node_name(node),
                    address: address(node),
                    zone,
                    weight: 1,
                    status: Status::Active,
                },
            )
        };
        let observed = Observed { liveness: Liveness::Up, load: None, integrity: Integrity::Intact };
        Self {
            quorum: Quorum::new(quorum.0, quorum.1, quorum.2).unwrap(),
            ring: Ring::new((0..partitions).map(list).collect()),
            members: (1..=nodes).map(member).collect(),
            left: BTreeMap::new(),
            waiting: BTreeMap::new(),
            observed: (1..=nodes).map(|node| (NodeId(node), observed)).collect(),
            limits: TransferLimits { bytes_per_second: 0, partitions_at_once: 4, is_paused: false },
            moving: None,
            replicas: None,
            reassignments: Vec::new(),
            load: Vec::new(),
            buckets: BTreeMap::new(),
            evidence: Evidence::default(),
        }
    }

    /// Adds a waiting node that is configured for `zone`.
    pub(super) fn with_waiting(mut self, node: u64, zone: &str) -> Self {
        self.waiting.insert(
            NodeId(node),
            WaitingNode { name: node_name(node), address: address(node), zone: name(zone) },
        );
        self
    }

    /// Adds a former member.
    pub(super) fn has_left(mut self, node: u64) -> Self {
        self.left.insert(NodeId(node), node_name(node));
        self
    }

    pub(super) fn seen(mut self, node: u64, liveness: Liveness) -> Self {
        self.observed
            .entry(NodeId(node))
            .or_insert(Observed { liveness, load: None, integrity: Integrity::Intact })
            .liveness = liveness;
        self
    }

    pub(super) fn rebuilding(mut self, node: u64) -> Self {
        self.observed.get_mut(&NodeId(node)).unwrap().integrity = Integrity::Rebuilding;
        self
    }

    pub(super) fn down(self, node: u64) -> Self {
        self.seen(node, Liveness::Down)
    }

    pub(super) fn reports(mut self, node: u64, stored_bytes: u64, free_bytes: u64) -> Self {
        let unseen = Observed { liveness: Liveness::Up, load: None, integrity: Integrity::Intact };
        let load = Some(Load { stored_bytes, free_bytes, free_bytes_min: 0 });
        self.observed.entry(NodeId(node)).or_insert(unseen).load = load;
        self
    }

    pub(super) fn with_low_water_mark(mut self, bytes: u64) -> Self {
        self.observed
            .values_mut()
            .flat_map(|seen| &mut seen.load)
            .for_each(|load| load.free_bytes_min = bytes);
        self
    }

    pub(super) fn in_zone(mut self, node: u64, zone: &str) -> Self {
        self.members.get_mut(&NodeId(node)).unwrap().zone = name(zone);
        self
    }

    pub(super) fn with_weight(mut self, node: u64, weight: u32) -> Self {
        self.members.get_mut(&NodeId(node)).unwrap().weight = weight;
        self
    }

    pub(super) fn input(&self) -> PlannerInput<'_> {
        let rules = ListRules { n: self.quorum.n(), min_write_quorum: self.quorum.w() };
        PlannerInput {
            superseded: None,
            cluster: ClusterId(7),
            ring_version: 3,
            quorum: self.quorum,
            replicas: self.replicas,
            reassignments: self.reassignments.iter().collect(),
            partition_load: &self.load,
            local_quorums: false,
            no_primary_zones: std::collections::BTreeSet::new(),
            lists: self.ring.lists().iter().map(|list| (list.len(), rules)).collect(),
            buckets: &self.buckets,
            ring: &self.ring,
            members: &self.members,
            left: &self.left,
            dismissed: std::collections::BTreeSet::new(),
            evidence: &self.evidence,
            waiting: &self.waiting,
            observed: &self.observed,
            limits: self.limits,
            moving: self.moving,
        }
    }

    pub(super) fn target(&self, changes: &[Change]) -> Target {
        make(&self.input(), changes).unwrap()
    }

    pub(super) fn plan(&self, changes: &[Change]) -> Plan {
        self.target(changes).plan
    }
}

pub(super) fn share(plan: &Plan, node: u64) -> &Share {
    plan.shares.iter().find(|share| share.node == NodeId(node)).unwrap()
}

pub(super) fn name(text: &str) -> Name {
    text.parse().unwrap()
}

pub(super) fn node_name(node: u64) -> Name {
    name(&format!("n{node}"))
}

fn address(node: u64) -> SocketAddr {
    SocketAddr::from(([127, 0, 0, 1], 4000 + u16::try_from(node).unwrap()))
}

pub(super) fn join(node: u64) -> Change {
    Change::Join { node: node_name(node), weight: 1, zone: None }
}

pub(super) fn leave(node: u64) -> Change {
    Change::Leave { node: node_name(node) }
}

pub(super) fn replace(node: u64, by: u64) -> Change {
    Change::Replace { node: node_name(node), by: node_name(by) }
}

pub(super) fn remove(node: u64) -> Change {
    Change::Remove { node: node_name(node) }
}

pub(super) fn set_weight(node: u64, weight: u32) -> Change {
    Change::Weight { node: node_name(node), weight }
}

pub(super) fn rezone(node: u64, zone: &str, is_new: bool) -> Change {
    Change::Zone { node: node_name(node), zone: name(zone), is_new }
}

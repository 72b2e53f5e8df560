//! The released input of the rules, as a subset of [`ClusterSnapshot`].

use std::collections::BTreeSet;

use dynamo_types::id::{BucketId, Name, NodeId};
use dynamo_types::map::Bucket;
use dynamo_types::quorum::Quorum;
use dynamo_types::token::PartitionId;
use dynamo_types::wire::Protocol;
use dynamo_types::wire::cluster::{PartitionView, Program, Revoked, Status};
use dynamo_types::wire::look::{DrainStatus, Liveness, PeerStatus, StoreStatus};
use dynamo_types::wire::node::NodeReport;
use dynamo_types::wire::operation::{Operation, Transfer};
use dynamo_types::wire::plan::Change;
use dynamo_types::wire::repair::{Reaping, RepairStatus};
use dynamo_types::wire::vitals::Vitals;

use super::findings::Thresholds;
use crate::findings::facts::{AuthorityFacts, Background, CertificateFacts, Recent};
use crate::findings::{ClusterSnapshot, Criteria, Member, Observed, Viewpoint};
use crate::health::{Demand, PartitionHealth, Presence, Quorums};

/// A snapshot of cluster state, which is the input of the checks.
#[derive(Debug, Clone)]
pub struct Facts {
    /// The observer's time, in Unix milliseconds.
    pub now_ms: u64,
    /// The thresholds for findings.
    pub thresholds: Thresholds,
    /// The default sibling limit per key. Buckets can override it.
    pub siblings_max: u32,
    /// N, R and W.
    pub quorum: Quorum,
    /// Whether quorums are strict by default. Buckets can override it.
    pub strict: bool,
    /// The newest metadata version on any node.
    pub state_version: u64,
    /// The placement of each partition, indexed by partition id.
    pub ring: Vec<PartitionView>,
    /// Every bucket.
    pub buckets: Vec<Bucket>,
    /// Every member.
    pub nodes: Vec<NodeFacts>,
    /// Nodes waiting to join: their names, or their ids if the name is ambiguous.
    pub waiting: Vec<Name>,
    /// Names of former members.
    pub former: Vec<Name>,
    /// The ring change in progress.
    pub operation: Option<Operation>,
    /// When the last known ring change ended, in Unix milliseconds.
    pub operation_ended_ms: Option<u64>,
    /// Whether transfers are paused.
    pub is_paused: bool,
    /// The certificates whose expiry is known.
    pub certificates: Vec<CertificateFacts>,
    /// The CAs that the observer trusts.
    pub authorities: Vec<AuthorityFacts>,
    /// The protocol version that every member must support.
    pub protocol: Protocol,
    /// The ids of `buckets`, in the same order.
    pub bucket_ids: Vec<BucketId>,
    /// Staged ring changes.
    pub staged: Vec<Change>,
    /// The observer's local state.
    pub viewpoint: Viewpoint,
}

/// The known state of one member.
#[derive(Debug, Clone)]
pub struct NodeFacts {
    /// The node id.
    pub node: NodeId,
    /// The node name.
    pub name: Name,
    /// The membership status in the cluster metadata.
    pub status: Status,
    /// The number of partition replicas that the node holds.
    pub replicas: u32,
    /// The number of replicas that its weight implies, in thousandths.
    pub ideal_millireplicas: u64,
    /// The node's own report, or the reason why there is none.
    pub told: Result<Box<SelfReport>, String>,
    /// Information that is available even if the node does not respond.
    pub background: Background,
}

/// The name of [`SelfReport`] in release 0.1.
#[deprecated(note = "renamed to `SelfReport`")]
pub type Told = SelfReport;

/// A node's report of its own state.
#[derive(Debug, Clone, Default)]
pub struct SelfReport {
    /// The release that the node runs, if reported.
    pub program: Option<Program>,
    /// The node's metadata version. `None` if it is uninitialised, with an empty store.
    pub state_version: Option<u64>,
    /// Uptime in milliseconds.
    pub uptime_ms: u64,
    /// The node's view of its peers.
    pub peers: Vec<PeerStatus>,
    /// The number of partitions that the node replicates.
    pub partitions_owned: u32,
    /// The number of those that have caught up, so that a "not found" counts towards R.
    pub partitions_compared: u32,
    /// Partitions that lost data and have not been rebuilt yet.
    pub lacking: Vec<PartitionId>,
    /// The tombstone collection backlog.
    pub reaping: Reaping,
    /// Storage statistics.
    pub store: StoreStatus,
    /// Corrupt records found since the node started.
    pub damaged_records: u64,
    /// Drain progress, if the node is draining.
    pub drain: Option<DrainStatus>,
    /// The repair status, if it was queried.
    pub repair: Option<RepairStatus>,
    /// Incoming and outgoing partition transfers.
    pub transfers: Vec<Transfer>,
    /// Recent measurements.
    pub recent: Recent,
    /// Host details and recent events, with times on the observer's clock. `None` for older releases.
    pub vitals: Option<Vitals>,
}

/// Converts between [`Facts`] and [`ClusterSnapshot`], given the fields in which they differ.
macro_rules! convert_cluster {
    ($from:ident => $to:ident { $($rest:tt)* }) => {
        convert!($from => $to { now_ms, siblings_max, quorum, strict, state_version, ring, buckets, waiting, former,
            operation, operation_ended_ms, is_paused, certificates, authorities, protocol, bucket_ids, staged,
            viewpoint; nodes: $from.nodes.into_iter().map(Into::into).collect(), $($rest)* })
    };
}

impl From<ClusterSnapshot> for Facts {
    fn from(snapshot: ClusterSnapshot) -> Self {
        convert_cluster!(snapshot => Self { thresholds: Thresholds::from(&snapshot.criteria) })
    }
}

impl From<Member> for NodeFacts {
    fn from(member: Member) -> Self {
        let told = member.observed.map(|observed| {
            let Observed { report, program, state_version, repair, transfers, recent, .. } = *observed;
            let peers = report.peers.iter().map(PeerStatus::from).collect();
            let damaged_records = report.counters.damaged_records;
            let vitals = report.vitals.map(|all| *all);
            Box::new(convert!(report => SelfReport { uptime_ms, partitions_owned, partitions_compared, lacking,
                reaping, store, drain; program, state_version, repair, transfers, recent, peers, damaged_records,
                vitals }))
        });
        convert!(member => Self { node, name, status, replicas, ideal_millireplicas, background; told })
    }
}

impl From<NodeFacts> for Member {
    fn from(facts: NodeFacts) -> Self {
        let observed = facts.told.map(|told| {
            let mut report = NodeReport::default();
            report.peers = told.peers.iter().map(|peer| peer.to_link(&[], &told.reaping)).collect();
            report.partitions_owned = told.partitions_owned;
            report.partitions_compared = told.partitions_compared;
            report.counters.damaged_records = told.damaged_records;
            report.vitals = told.vitals.map(Box::new);
            report.uptime_ms = told.uptime_ms;
            report.drain = told.drain;
            report.lacking = told.lacking;
            report.reaping = told.reaping;
            report.store = told.store;
            Box::new(convert!(told => Observed { program, state_version, repair, transfers, recent; report,
                ..Observed::default() }))
        });
        convert!(facts => Self { node, name, status, replicas, ideal_millireplicas, background; observed, zone: None })
    }
}

impl Facts {
    /// `criteria` supplies the thresholds that release 0.2 did not have.
    pub(crate) fn to_snapshot(&self, criteria: &Criteria) -> ClusterSnapshot {
        let facts = self.clone();
        let criteria = self.thresholds.completed_by(criteria);
        convert_cluster!(facts => ClusterSnapshot { criteria, usage: Vec::new(), cluster_objective_ms: None,
            replication: None, local_validity: std::collections::BTreeMap::new() })
    }

    pub(super) fn snapshot(&self) -> ClusterSnapshot {
        self.to_snapshot(&Criteria::default())
    }

    /// A node's name, or its id if it is not a known member.
    pub fn name_of(&self, node: NodeId) -> String {
        let known = self.nodes.iter().find(|known| known.node == node);
        known.map_or_else(|| node.to_string(), |known| known.name.to_string())
    }

    /// The responding members, with their reports.
    pub fn told(&self) -> impl Iterator<Item = (&NodeFacts, &SelfReport)> {
        self.nodes.iter().filter_map(|node| node.told.as_deref().ok().map(|report| (node, report)))
    }

    /// A node's availability for reads and writes.
    pub fn presence(&self, node: NodeId) -> Presence {
        self.snapshot().presence(node)
    }

    /// Whether a responding node is cut off from all its peers, or has a revoked certificate.
    pub fn is_shut_out(&self, node: &NodeFacts) -> bool {
        self.snapshot().is_shut_out(&node.clone().into())
    }

    /// A node's certificate, if known.
    pub fn certificate_of(&self, node: &Name) -> Option<&CertificateFacts> {
        self.certificates.iter().find(|certificate| certificate.node.as_ref() == Some(node))
    }

    /// The revocation of a node's certificate, if it is revoked.
    pub fn revocation_of(&self, node: &Name) -> Option<&Revoked> {
        self.certificate_of(node)?.revoked.as_ref()
    }

    /// Whether an administrator has declared the node lost, so that other nodes are taking over its replicas.
    pub fn is_given_up(&self, node: NodeId) -> bool {
        self.nodes.iter().any(|known| known.node == node && known.status == Status::Lost)
    }

    /// The replicas that lost data and have not been rebuilt yet.
    pub fn lacking(&self) -> impl Iterator<Item = (NodeId, PartitionId)> {
        self.told().flat_map(|(node, report)| report.lacking.iter().map(|&partition| (node.node, partition)))
    }

    /// The cluster's default quorum requirements.
    pub fn demand(&self) -> Demand {
        Demand { r: self.quorum.r(), w: self.quorum.w(), strict: self.strict }
    }

    /// A bucket's quorum requirements, or `None` if they equal the cluster's.
    pub fn demand_of(&self, bucket: &Bucket) -> Option<Demand> {
        self.snapshot().demand_of(bucket)
    }

    /// The quorums of the replica lists.
    pub fn quorums(&self) -> Quorums {
        self.snapshot().quorums()
    }

    /// The health of every partition under the given quorum requirements.
    pub fn partitions(&self, demand: Demand) -> Vec<PartitionHealth> {
        self.snapshot().partitions(demand)
    }

    /// Like [`Self::partitions`], assuming that the nodes in `down` have also failed.
    pub fn partitions_without(&self, down: &BTreeSet<NodeId>, demand: Demand) -> Vec<PartitionHealth> {
        self.snapshot().partitions_without(down, demand)
    }

    /// The names of the members that report this liveness for `node`.
    pub fn seen_by(&self, node: NodeId, liveness: Liveness) -> Vec<&Name> {
        self.witnesses(node, liveness).map(|reporter| &reporter.name).collect()
    }

    /// The members that report this liveness for `node`.
    pub fn witnesses(&self, node: NodeId, liveness: Liveness) -> impl Iterator<Item = &NodeFacts> {
        let sees = move |report: &SelfReport| {
            report.peers.iter().any(|peer| peer.node == node && peer.liveness == liveness)
        };
        self.told().filter(move |(_, report)| sees(report)).map(|(reporter, _)| reporter)
    }
}

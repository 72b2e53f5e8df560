//! A healthy cluster for tests: four members, three replicas, eight partitions.

use dynamo_types::id::{BucketId, Name, NodeId, OperationId, PlanId};
use dynamo_types::map::Bucket;
use dynamo_types::quorum::Quorum;
use dynamo_types::wire::Protocol;
use dynamo_types::wire::cluster::{PartitionView, Phase, Program, Status};
use dynamo_types::wire::node::PeerLink;
use dynamo_types::wire::operation::{Operation, OperationState};
use dynamo_types::wire::plan::Author;
use dynamo_types::wire::status::{Liveness, StoreStatus};

use super::facts::Background;
use super::{ClusterSnapshot, Criteria, Diagnosis, Member, Observed, Severity, Viewpoint};

/// 2026-11-22T12:00:00Z.
pub(crate) const NOON_MS: u64 = 1_795_348_800_000;

pub(crate) fn name(number: u64) -> Name {
    format!("node-{number}").parse().unwrap()
}

fn peer(number: u64) -> PeerLink {
    let mut link = PeerLink::new(NodeId(number), name(number).to_string());
    link.since_ms = 60_000;
    link.state_version = Some(7);
    link
}

fn node(number: u64) -> Member {
    let mut report =
        Observed { program: Some(Program::this()), state_version: Some(7), ..Observed::default() };
    report.uptime_ms = 3_600_000;
    report.partitions_owned = 6;
    report.partitions_compared = 6;
    report.peers = (1..=4).filter(|other| *other != number).map(peer).collect();
    report.store = StoreStatus {
        records: 1000,
        stored_bytes: 100 << 20,
        disk_used_bytes: 1 << 30,
        disk_free_bytes: 9 << 30,
        ..StoreStatus::default()
    };
    Member {
        node: NodeId(number),
        name: name(number),
        status: Status::Active,
        replicas: 6,
        ideal_millireplicas: 6000,
        zone: None,
        observed: Ok(Box::new(report)),
        background: Background::default(),
    }
}

/// A healthy cluster.
pub(crate) fn healthy() -> ClusterSnapshot {
    let owners = |first: u64| (0..3).map(|step| NodeId((first + step) % 4 + 1)).collect();
    ClusterSnapshot {
        now_ms: NOON_MS,
        usage: Vec::new(),
        cluster_objective_ms: None,
        replication: None,
        criteria: Criteria::default(),
        siblings_max: 64,
        quorum: Quorum::DEFAULT,
        strict: false,
        state_version: 7,
        ring: (0..8)
            .map(|first| PartitionView { owners: owners(first), next: None, phase: Phase::Old })
            .collect(),
        buckets: vec![Bucket::plain("default".parse().unwrap())],
        nodes: (1..=4).map(node).collect(),
        waiting: Vec::new(),
        waiting_service: Vec::new(),
        former: Vec::new(),
        operation: None,
        operation_ended_ms: None,
        stalled_on: Vec::new(),
        accepted_risks: Vec::new(),
        recovery: None,
        is_paused: false,
        certificates: Vec::new(),
        authorities: Vec::new(),
        protocol: Protocol::NEWEST,
        bucket_ids: vec![BucketId(1)],
        staged: Vec::new(),
        viewpoint: Viewpoint { authority_dir: Some("authority".into()), ..Viewpoint::default() },
    }
}

/// A running ring change.
pub(crate) fn operation() -> Operation {
    Operation {
        id: OperationId(1),
        plan: PlanId(2),
        changes: Vec::new(),
        author: Author { name: "alice".into(), serial: "5e".into() },
        started_ms: 0,
        ended_ms: None,
        state: OperationState::Running,
        partitions: 8,
        waiting: 4,
        joint: 2,
        handed_over: 1,
        settled: 1,
        dropping: Vec::new(),
        stalled: None,
    }
}

/// The report of a node. Numbers start at 1.
pub(crate) fn report_mut(snapshot: &mut ClusterSnapshot, number: usize) -> &mut Observed {
    snapshot.nodes[number - 1].observed.as_mut().unwrap()
}

/// Makes a node unreachable for the observer and all its peers.
pub(crate) fn kill_node(snapshot: &mut ClusterSnapshot, number: usize) {
    snapshot.nodes[number - 1].observed = Err("no answer".into());
    let peers =
        snapshot.nodes.iter_mut().flat_map(|node| &mut node.observed).flat_map(|report| &mut report.peers);
    peers.filter(|peer| peer.node.0 == number as u64).for_each(|peer| peer.liveness = Liveness::Down);
}

/// Returns the finding with this code, asserting that there is exactly one.
pub(crate) fn only(snapshot: &ClusterSnapshot, code: &str) -> Diagnosis {
    let mut found: Vec<Diagnosis> =
        snapshot.diagnose().into_iter().filter(|finding| finding.code.as_str() == code).collect();
    assert_eq!(found.len(), 1, "{code}: {found:?} of {:?}", snapshot.diagnose());
    found.remove(0)
}

/// Whether no finding has this code.
pub(crate) fn none(snapshot: &ClusterSnapshot, code: &str) -> bool {
    snapshot.diagnose().iter().all(|finding| finding.code.as_str() != code)
}

/// Severity, node and command of the only finding of that code.
pub(crate) fn summary_of(snapshot: &ClusterSnapshot, code: &str) -> (Severity, Option<String>, String) {
    let Diagnosis { severity, node, command, .. } = only(snapshot, code);
    (severity, node, command)
}

//! A healthy cluster for tests: four members, three replicas, eight partitions.

use shared::id::{BucketId, Name, NodeId, OperationId, PlanId};
use shared::map::Bucket;
use shared::quorum::Quorum;
use shared::wire::Protocol;
use shared::wire::cluster::{PartitionView, Phase, Program, Status};
use shared::wire::look::{Liveness, PeerStatus, StoreStatus};
use shared::wire::operation::{Operation, OperationState};
use shared::wire::plan::Author;

use super::facts::{Background, Facts, NodeFacts, SelfReport};
use super::{Criteria, Details, Diagnosis, Severity, Thresholds, Viewpoint};

/// 2026-11-22T12:00:00Z.
pub(super) const NOON_MS: u64 = 1_795_348_800_000;

pub(super) fn name(number: u64) -> Name {
    format!("node-{number}").parse().unwrap()
}

fn peer(number: u64) -> PeerStatus {
    PeerStatus {
        node: NodeId(number),
        liveness: Liveness::Up,
        since_ms: 60_000,
        hints: 0,
        state_version: Some(7),
        machines: None,
    }
}

fn node(number: u64) -> NodeFacts {
    let report = SelfReport {
        program: Some(Program::this()),
        state_version: Some(7),
        uptime_ms: 3_600_000,
        peers: (1..=4).filter(|other| *other != number).map(peer).collect(),
        partitions_owned: 6,
        partitions_compared: 6,
        store: StoreStatus {
            records: 1000,
            stored_bytes: 100 << 20,
            disk_used_bytes: 1 << 30,
            disk_free_bytes: 9 << 30,
            ..StoreStatus::default()
        },
        ..SelfReport::default()
    };
    NodeFacts {
        node: NodeId(number),
        name: name(number),
        status: Status::Active,
        replicas: 6,
        ideal_millireplicas: 6000,
        told: Ok(Box::new(report)),
        background: Background::default(),
    }
}

/// The facts of a healthy cluster.
pub(super) fn facts() -> Facts {
    let owners = |first: u64| (0..3).map(|step| NodeId((first + step) % 4 + 1)).collect();
    Facts {
        now_ms: NOON_MS,
        thresholds: Thresholds::default(),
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
        former: Vec::new(),
        operation: None,
        operation_ended_ms: None,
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
pub(super) fn operation() -> Operation {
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
pub(super) fn report_mut(facts: &mut Facts, number: usize) -> &mut SelfReport {
    facts.nodes[number - 1].told.as_mut().unwrap()
}

/// Makes a node unreachable for the observer and all its peers.
pub(super) fn kill_node(facts: &mut Facts, number: usize) {
    facts.nodes[number - 1].told = Err("no answer".into());
    let peers = facts.nodes.iter_mut().flat_map(|node| &mut node.told).flat_map(|report| &mut report.peers);
    peers.filter(|peer| peer.node.0 == number as u64).for_each(|peer| peer.liveness = Liveness::Down);
}

/// The findings without any reports.
pub(super) fn findings(facts: &Facts) -> Vec<Diagnosis> {
    super::causes::ordered(super::unordered(facts, &Details::new(&Criteria::from(&facts.thresholds))))
}

/// Returns the finding with this code, asserting that there is exactly one.
pub(super) fn only(facts: &Facts, code: &str) -> Diagnosis {
    let mut found: Vec<Diagnosis> =
        findings(facts).into_iter().filter(|finding| finding.code.as_str() == code).collect();
    assert_eq!(found.len(), 1, "{code}: {found:?} of {:?}", findings(facts));
    found.remove(0)
}

/// Whether no finding has this code.
pub(super) fn none(facts: &Facts, code: &str) -> bool {
    findings(facts).iter().all(|finding| finding.code.as_str() != code)
}

/// Severity, node and command of the only finding of that code.
pub(super) fn summary_of(facts: &Facts, code: &str) -> (Severity, Option<String>, String) {
    let Diagnosis { severity, node, command, .. } = only(facts, code);
    (severity, node, command)
}

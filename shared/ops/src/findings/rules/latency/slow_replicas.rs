//! Finds a replica that responds much more slowly than the others. The round trip between zones is subtracted
//! first, so that distance does not count against a node.

use std::collections::BTreeMap;

use dynamo_types::id::NodeId;
use dynamo_types::wire::observed::vitals::EpisodeKind;
use dynamo_types::wire::telemetry::{AnswerSample, Histogram, PeerSample};

use crate::findings::{Check, ClusterSnapshot, Diagnosis, Observed, Severity};
use crate::format::ms;
use crate::zones::Topology;

/// A replica's median response time.
struct Median {
    node: NodeId,
    /// Excludes the round trip between zones.
    us: u32,
    responses: u64,
    /// The delay that the links to it can explain; zero if it was measured only from its own zone.
    jitter_us: u64,
}

type Answers = fn(&PeerSample) -> &AnswerSample;

pub(in crate::findings::rules) fn run_checks(
    snapshot: &ClusterSnapshot,
    topology: &Topology,
    findings: &mut Vec<Diagnosis>,
) {
    let known = findings.iter().filter(|finding| finding.code == Check::SlowReplica);
    let known: Vec<String> = known.filter_map(|finding| finding.node.clone()).collect();
    let kinds: [(&str, Answers); 2] = [("gets", |peer| &peer.gets), ("puts", |peer| &peer.puts)];
    for (requests, answers) in kinds {
        let medians = medians(snapshot, topology, answers);
        let slow = medians
            .iter()
            .filter_map(|median| Some((median, exceeded(snapshot, topology, median, &medians)?)));
        let Some((slowest, usual_us)) = slow.max_by_key(|(median, _)| median.us) else { continue };
        let Some((node, _)) = snapshot
            .responding()
            .find(|(node, report)| node.node == slowest.node && !is_explained(snapshot, report))
            .filter(|(node, _)| !known.contains(&node.name.to_string()))
        else {
            continue;
        };
        let what = format!("{} serves {requests} more slowly than its peers", node.name);
        let net = if slowest.jitter_us > 0 { ", not counting the round trip between zones" } else { "" };
        findings.push(
            Diagnosis::new(Severity::Warning, Check::SlowReplica, what, "latency --by replica")
                .of(&node.name)
                .with_evidence(format!(
                    "median {}, compared with {} on its peers{net}",
                    ms(slowest.us),
                    ms(usual_us)
                ))
                .advise("check its disk, CPU and network, and what else runs on its host"),
        );
    }
}

/// Leaves out responses from other zones whose distance is unknown.
fn medians(snapshot: &ClusterSnapshot, topology: &Topology, answers: Answers) -> Vec<Median> {
    let mut replicas = BTreeMap::<NodeId, (Histogram, u64)>::new();
    for (coordinator, report) in snapshot.responding() {
        for peer in report.recent.sum.peers.iter().filter(|peer| !answers(peer).latencies.is_empty()) {
            let Some(net) = topology.without_distance(coordinator.node, peer.node, &answers(peer).latencies)
            else {
                continue;
            };
            let (times, jitter) = replicas.entry(peer.node).or_default();
            times.absorb(&net);
            *jitter = jitter_us(topology, coordinator.node, peer.node).max(*jitter);
        }
    }
    let median = |(node, (times, jitter_us)): (NodeId, (Histogram, u64))| {
        Some(Median { node, us: times.quantile_us(500_000)?, responses: times.count(), jitter_us })
    };
    replicas.into_iter().filter_map(median).collect()
}

/// A quarter of the distance, and twice the link's current queueing delay, which is an average that lags.
fn jitter_us(topology: &Topology, from: NodeId, to: NodeId) -> u64 {
    let queueing_us = topology.queueing_us(from, to).unwrap_or(0);
    (topology.distance_us(from, to).unwrap_or(0) / 4).saturating_add(queueing_us.saturating_mul(2))
}

/// The usual response time, if this replica is far above it.
fn exceeded(
    snapshot: &ClusterSnapshot,
    topology: &Topology,
    replica: &Median,
    all: &[Median],
) -> Option<u32> {
    let criteria = &snapshot.criteria;
    let us = u64::from(replica.us);
    let is_measured = |median: &&Median| median.responses >= criteria.slow_answers_least;
    if !is_measured(&replica) || us < criteria.slow_least_ms.saturating_mul(1000).max(replica.jitter_us) {
        return None;
    }
    let others = || all.iter().filter(|other| other.node != replica.node);
    let mut times: Vec<u32> = others().filter(is_measured).map(|other| other.us).collect();
    times.sort_unstable();
    // A congested link between sites delays all nodes behind it alike.
    let is_neighbour =
        |other: &&Median| replica.jitter_us > 0 && topology.distance_us(replica.node, other.node) == Some(0);
    let neighbour_us = others().filter(is_neighbour).map(|other| other.us).min();
    let usual_us = neighbour_us.unwrap_or(0).max(*times.get(times.len() / 2)?);
    (us.saturating_mul(1000) >= u64::from(usual_us).saturating_mul(criteria.slow_permille))
        .then_some(usual_us)
}

/// Whether another finding gives the reason.
fn is_explained(snapshot: &ClusterSnapshot, report: &Observed) -> bool {
    report.began_ms(EpisodeKind::SlowDisk).is_some()
        || [EpisodeKind::SlowDisk, EpisodeKind::Pause]
            .iter()
            .any(|kind| report.ended_recently(*kind, snapshot.now_ms))
}

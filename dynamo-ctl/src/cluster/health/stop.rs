//! Whether nodes can be stopped together without losing a quorum.

use dynamo_ops::health::{Demand, PartitionHealth, Presence, Service};
use dynamo_types::wire::cluster::RingView;

use crate::cluster::health::{facts, partition_health, voters};
use crate::cluster::survey::Survey;
use crate::prelude::*;

/// Why the nodes cannot be stopped now.
pub(crate) struct QuorumLoss {
    /// Which requests would fail.
    pub(crate) effect: String,
    /// The other members that cannot be relied on, such as "node-3 is down".
    pub(crate) causes: Vec<String>,
    /// Whether the risk clears once restarted members have caught up.
    pub(crate) is_transient: bool,
}

/// Checks the quorums of the cluster and of every bucket. Draining members count as stopped, because they may stop at any moment.
pub(crate) fn if_stopped(survey: &Survey, stopping: &[NodeId], needs_majorities: bool) -> Option<QuorumLoss> {
    // The nodes are in one zone, and no other site serves its clients.
    let sites = survey.snapshot.sites();
    let site = stopping.first().and_then(|&node| sites.of(node));
    let ring = &sites.ring_in(site, &survey.snapshot.ring);
    if ring.is_empty() {
        let effect = "its quorums are unknown, because no member returned the ring".to_owned();
        return Some(QuorumLoss { effect, causes: Vec::new(), is_transient: true });
    }
    let draining = survey
        .snapshot
        .nodes
        .iter()
        .filter(|other| other.observed.as_ref().is_ok_and(|status| status.drain.is_some()));
    let draining: Vec<NodeId> =
        draining.map(|other| other.node).filter(|other| !stopping.contains(other)).collect();
    let mut nodes = facts(survey, &draining);
    nodes.retain(|node| sites.of(node.view.node) == site);
    // A site that is cut off from the others still serves.
    for node in nodes.iter_mut().filter(|node| site.is_some() && !node.is_lost) {
        node.presence = survey.snapshot.presence(node.view.node);
    }
    let place = site.map_or_default(|site| format!(" in zone {site}"));
    let members: Vec<NodeId> = nodes.iter().map(|member| member.view.node).collect();
    let member = |id| nodes.iter().find(|member| member.view.node == id);

    let effect = |assume_caught_up: bool| {
        // A restarted member's "not found" does not count yet, and its status does not say in which partitions.
        let lacks = |id, partition| {
            member(id).is_some_and(|member| {
                member.lacking.contains(&partition) || (member.uncompared > 0 && !assume_caught_up)
            })
        };
        demands(&survey.map).into_iter().find_map(|(bucket, demand)| {
            let [before, after] = [&[], stopping].map(|stopped| {
                let presence = |id| {
                    if stopped.contains(&id) {
                        return Presence::Down;
                    }
                    member(id).map_or(Presence::Down, |member| member.presence)
                };
                survey.snapshot.quorums().partitions(ring, &members, presence, lacks, demand)
            });
            let (requests, failing) = failures(stopping, &before, &after)?;
            let scope = bucket.map_or_default(|name| format!(" of bucket {name}"));
            Some(format!(
                "{requests} would fail in {failing} of {} partitions{scope}{place} (N={} R={} W={})",
                ring.len(),
                survey.map.quorum.n(),
                demand.r,
                demand.w
            ))
        })
    };
    let causes = nodes.iter().filter(|other| !stopping.contains(&other.view.node)).filter_map(|other| {
        let state = match other.presence {
            _ if other.is_lost => "is draining",
            Presence::Down => "is down",
            Presence::Full => "is rejecting writes",
            Presence::Up if other.uncompared > 0 || !other.lacking.is_empty() => "is catching up",
            Presence::Up => return None,
        };
        Some(format!("{} {state}", other.view.name))
    });
    let majority = needs_majorities.then(|| majority_loss(survey, stopping, &draining)).flatten();
    Some(QuorumLoss {
        is_transient: effect(true).is_none() && majority.is_none(),
        effect: effect(false).or(majority)?,
        causes: causes.collect(),
    })
}

/// Conditional writes and metadata changes need majorities, whatever R and W are.
fn majority_loss(survey: &Survey, stopping: &[NodeId], draining: &[NodeId]) -> Option<String> {
    let nodes = facts(survey, &[stopping, draining].concat());
    let ring = RingView { ring_version: 0, partitions: survey.snapshot.ring.clone() };
    let sites = survey.snapshot.sites();
    let all = partition_health(&ring, &nodes, &sites, survey.snapshot.quorums(), survey.snapshot.demand());
    let (up, voters) = voters(&nodes);
    match all.iter().filter(|partition| !sites.has_majority(partition)).count() {
        0 if up * 2 > voters => None,
        0 => Some(format!("metadata changes would fail, with {up} of {voters} voting members up")),
        failing => Some(format!("conditional writes would fail in {failing} of {} partitions", all.len())),
    }
}

/// The cluster's quorum settings, followed by each distinct bucket override.
fn demands(map: &ClusterMap) -> Vec<(Option<&Name>, Demand)> {
    let cluster = Demand { r: map.quorum.r(), w: map.quorum.w(), strict: map.strict };
    let mut demands = vec![(None, cluster)];
    for bucket in map.buckets.values() {
        let demand = Demand {
            r: bucket.r.unwrap_or(cluster.r),
            w: bucket.w.unwrap_or(cluster.w),
            strict: bucket.strict.unwrap_or(cluster.strict),
        };
        if demands.iter().all(|(_, known)| *known != demand) {
            demands.push((Some(&bucket.name), demand));
        }
    }
    demands
}

/// What fails without these nodes, and in how many partitions. An outage that they have no part in is left out.
fn failures(
    stopping: &[NodeId],
    before: &[PartitionHealth],
    after: &[PartitionHealth],
) -> Option<(&'static str, usize)> {
    let mut reads = false;
    let mut writes = false;
    let mut failing = 0;
    for (before, after) in before.iter().zip(after) {
        let is_owner = after.owners.iter().any(|owner| stopping.contains(owner));
        let loses_reads = after.reads == Service::Refused && is_owner;
        let loses_writes =
            after.writes == Service::Refused && (is_owner || before.writes != Service::Refused);
        reads |= loses_reads;
        writes |= loses_writes;
        failing += usize::from(loses_reads || loses_writes);
    }
    let requests = match (reads, writes) {
        (true, true) => "reads and writes",
        (true, false) => "reads",
        (false, true) => "writes",
        (false, false) => return None,
    };
    Some((requests, failing))
}

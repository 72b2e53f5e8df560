//! Predicts which requests will fail after a change of settings, for `bucket set`, `cluster set` and `apply`.

use std::collections::BTreeSet;

use dynamo_ops::health::sites::Sites;
use dynamo_ops::health::{Demand, PartitionHealth, Presence, Quorums, Service};
use dynamo_types::wire::cluster::{RingView, Status};
use dynamo_types::wire::settings::{BucketConfig, ClusterConfig};
use dynamo_types::wire::status::Liveness;
use dynamo_types::wire::usage::UsageReport;

use crate::prelude::*;

/// A bucket's settings, and those of the cluster that it inherits.
#[derive(Clone, Copy)]
pub(crate) struct Settings<'a>(pub(crate) &'a ClusterConfig, pub(crate) &'a BucketConfig);

impl Settings<'_> {
    fn demand(self, n: u8) -> Demand {
        let Self(cluster, bucket) = self;
        if bucket.linearizable {
            return Demand { r: n / 2 + 1, w: n / 2 + 1, strict: true };
        }
        Demand {
            r: bucket.r.unwrap_or(cluster.r),
            w: bucket.w.unwrap_or(cluster.w),
            strict: bucket.strict.unwrap_or(cluster.strict),
        }
    }

    /// Each limit, with the writes that it refuses.
    fn limits(self) -> [(u64, String); 4] {
        let Self(cluster, bucket) = self;
        let value = bucket.value_bytes_max.unwrap_or(cluster.value_bytes_max);
        let siblings = bucket.siblings_max.unwrap_or(cluster.siblings_max).into();
        let entries = bucket.collection_limits.entries_max();
        let bytes = bucket.collection_limits.bytes_max(u64::MAX);
        [
            (value, format!("writes of values over {}", format_bytes(value))),
            (siblings, format!("writes that add a sibling to a key with {}", count(siblings, "sibling"))),
            (entries, format!("additions to a set or map with {}", count(entries, "element"))),
            (bytes, format!("additions that make a set or map larger than {}", format_bytes(bytes))),
        ]
    }
}

/// The effects of changing each bucket from its first settings to its second. Buckets with the same effect share a line.
pub(crate) async fn of(members: &Members, changes: &[[Settings<'_>; 2]]) -> Vec<String> {
    let mut effects = Vec::<(String, Vec<&Name>)>::new();
    // Most buckets share their quorums, and each evaluation visits the ring once per node.
    let mut by_quorums = Vec::<((Demand, Demand), Vec<String>)>::new();
    for &[before, after] in changes {
        let lowered =
            before.limits().into_iter().zip(after.limits()).filter(|((old, _), (new, _))| new < old);
        let mut found: Vec<String> = lowered.map(|(_, (_, writes))| format!("{writes} will fail")).collect();
        if let Some(ms) = after.1.time_to_live_ms
            && before.1.time_to_live_ms != after.1.time_to_live_ms
        {
            found.push(format!(
                "new values will expire after {}, unless they have their own TTL",
                format_duration(ms)
            ));
        }
        if after.1.quota != before.1.quota && after.1.quota.is_set() {
            found.extend(of_quota(members, after.1).await);
        }
        if after.1.linearizable
            && !before.1.linearizable
            && members.sites().await.is_ok_and(|sites| sites.are_several())
        {
            found.push("reads and writes will fail while any site is cut off".to_owned());
        }
        if before.1.local_conditions && !after.1.local_conditions {
            found.push("conditional writes and scripts will fail while any site is cut off".to_owned());
        }
        let [old, new] = [before, after].map(|settings| settings.demand(members.view.quorum.n()));
        match by_quorums.iter().find(|(known, _)| *known == (old, new)) {
            Some((_, known)) => found.extend_from_slice(known),
            None => found
                .extend_from_slice(&by_quorums.push_mut(((old, new), of_quorums(members, old, new).await)).1),
        }
        for effect in found {
            match effects.iter_mut().find(|(known, _)| *known == effect) {
                Some((_, buckets)) => buckets.push(&after.1.name),
                None => effects.push((effect, vec![&after.1.name])),
            }
        }
    }
    let line = |(effect, buckets): (String, Vec<&Name>)| {
        let noun = if buckets.len() == 1 { "bucket" } else { "buckets" };
        format!("{noun} {}: {effect}", join_truncated(&buckets, 5))
    };
    effects.into_iter().map(line).collect()
}

async fn of_quota(members: &Members, bucket: &BucketConfig) -> Option<String> {
    let Ok(report) = members.fetch::<UsageReport>(&Query::BucketUsage).await else {
        return Some("its usage is unknown, and writes will fail if that exceeds the quota".to_owned());
    };
    let usage = report.buckets.iter().find(|known| known.name == bucket.name)?.usage;
    let about = if report.is_estimate { "about " } else { "" };
    let held = format!("it holds {about}{} in {}", format_bytes(usage.bytes), count(usage.keys, "key"));
    Some(match bucket.quota.check(&bucket.name, usage) {
        Ok(()) => format!("{held}, which is within the new quota"),
        Err(_) => format!("{held}, which is over the new quota, so writes will fail"),
    })
}

/// Like `health --if-lost`, for the current members. A failed query must not block a change that restores service.
async fn of_quorums(members: &Members, before: Demand, after: Demand) -> Vec<String> {
    if after.r <= before.r && after.w <= before.w && (before.strict || !after.strict) {
        return Vec::new();
    }
    let (Ok(ring), Ok(sites)) = (members.ring().await, members.sites().await) else {
        return vec!["the effect of the new quorums is unknown; see `dynamo-ctl health`".to_owned()];
    };
    let cluster = Availability { members, ring, sites };
    let reads = cluster.describe("reads", |partition| partition.reads, before, after);
    reads.into_iter().chain(cluster.describe("writes", |partition| partition.writes, before, after)).collect()
}

struct Availability<'a> {
    members: &'a Members,
    ring: RingView,
    sites: Sites,
}

impl Availability<'_> {
    /// The smallest outage in which more of these requests would fail than before.
    fn describe(
        &self,
        requests: &str,
        service: fn(&PartitionHealth) -> Service,
        before: Demand,
        after: Demand,
    ) -> Option<String> {
        let failing = |demand, lost: &[NodeId]| {
            self.partitions(demand, lost)
                .iter()
                .filter(|partition| service(partition) == Service::Refused)
                .count()
        };
        let newly_failing = |lost: &[NodeId]| {
            let partitions =
                Some(failing(after, lost)).filter(|&partitions| partitions > failing(before, lost))?;
            Some(format!("{requests} will fail in {partitions} of {} partitions", self.ring.partitions.len()))
        };
        if let Some(effect) = newly_failing(&[]) {
            return Some(format!("{effect} at once, because too few nodes are up"));
        }
        let nodes = || self.members.members();
        let of_node = |node: &NodeView| {
            Some(format!("{} if one node is lost, such as {}", newly_failing(&[node.node])?, node.name))
        };
        let of_zone = |zone: &Name| {
            let lost: Vec<_> = nodes().filter(|node| node.zone == *zone).map(|node| node.node).collect();
            Some(format!("{} if zone {zone} is lost", newly_failing(&lost)?))
        };
        nodes()
            .find_map(of_node)
            .or_else(|| nodes().map(|node| &node.zone).collect::<BTreeSet<_>>().into_iter().find_map(of_zone))
    }

    fn partitions(&self, demand: Demand, lost: &[NodeId]) -> Vec<PartitionHealth> {
        let nodes = || self.members.members();
        let is_up = |node: &&NodeView| node.liveness != Some(Liveness::Down) && !lost.contains(&node.node);
        let up: BTreeSet<NodeId> = nodes().filter(is_up).map(|node| node.node).collect();
        let presence = |node| if up.contains(&node) { Presence::Up } else { Presence::Down };
        let quorums = Quorums::new(
            self.members.view.quorum,
            nodes().filter(|node| node.status != Status::Joining).count(),
        );
        let all: Vec<NodeId> = nodes().map(|node| node.node).collect();
        self.sites.partitions(quorums, &self.ring.partitions, &all, presence, |_, _| false, demand)
    }
}

//! Which requests one side of a split cluster can serve by itself.

use std::collections::BTreeMap;
use std::fmt;

use dynamo_types::id::NodeId;

use super::sides::Side;
use crate::findings::{ClusterSnapshot, Member};
use crate::health::{self, PartitionHealth, Presence};

/// The numbers of partitions in which each kind of request fails, at the cluster's default quorums.
pub(super) struct Service {
    partitions: usize,
    reads: usize,
    writes: usize,
    conditional_writes: usize,
    without_replica: usize,
    pub(super) has_metadata_majority: bool,
}

impl Service {
    pub(super) fn on(snapshot: &ClusterSnapshot, side: &Side<'_>) -> Self {
        // `ClusterSnapshot::presence` takes the view of the whole cluster, in which a node that is cut off is down.
        let presence = |node: &Member| match &node.observed {
            Ok(report) if report.store.refuses_writes.is_some() => Presence::Full,
            Ok(report) if report.state_version.is_some() => Presence::Up,
            Err(_) if node.background.is_heard_by_others => Presence::Up,
            _ => snapshot.presence(node.node),
        };
        let presences: BTreeMap<_, _> = side.nodes.iter().map(|node| (node.node, presence(node))).collect();
        let is_up = |node: &NodeId| presences.get(node).is_some_and(|presence| *presence != Presence::Down);
        let all = snapshot.partitions_among(&presences, snapshot.demand());
        let count =
            |fails: fn(&PartitionHealth) -> bool| all.iter().filter(|partition| fails(partition)).count();
        let lacks_majority =
            |list: &[NodeId]| list.iter().filter(|node| is_up(node)).count() * 2 <= list.len();
        let sites = snapshot.sites();
        let conditional = all.iter().zip(&snapshot.ring).filter(|(health, partition)| {
            !sites.has_majority(health)
                || partition.next.iter().flat_map(|next| sites.split(next)).any(lacks_majority)
        });
        Self {
            partitions: all.len(),
            reads: count(|partition| partition.reads == health::Service::Refused),
            writes: count(|partition| partition.writes == health::Service::Refused),
            conditional_writes: conditional.count(),
            without_replica: count(|partition| partition.live() == 0),
            has_metadata_majority: snapshot.is_metadata_quorum(|node| is_up(&node)),
        }
    }

    /// Advice for reading the partitions that lack a read quorum.
    pub(super) fn workaround(&self) -> Option<String> {
        let Self { partitions, without_replica, .. } = self;
        match without_replica {
            0 => (self.reads > 0).then(|| "reads with R=1 work, but may miss recent writes".to_owned()),
            _ => Some(format!("{without_replica} of {partitions} partitions have no reachable replica")),
        }
    }
}

/// For example, `writes still work; reads and conditional writes fail in 3 of 8 partitions; metadata changes fail`.
impl fmt::Display for Service {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let metadata = if self.has_metadata_majority { 0 } else { self.partitions };
        let mut by_failures = BTreeMap::<usize, Vec<&str>>::new();
        for (requests, failures) in [
            ("reads", self.reads),
            ("writes", self.writes),
            ("conditional writes", self.conditional_writes),
            ("metadata changes", metadata),
        ] {
            by_failures.entry(failures).or_default().push(requests);
        }
        let clause = |(failures, mut requests): (usize, Vec<&str>)| {
            let last = requests.pop().unwrap_or_default();
            let list = if requests.is_empty() {
                last.to_owned()
            } else {
                format!("{} and {last}", requests.join(", "))
            };
            match failures {
                0 => format!("{list} still work"),
                _ if failures == self.partitions => format!("{list} fail"),
                _ => format!("{list} fail in {failures} of {} partitions", self.partitions),
            }
        };
        f.write_str(&by_failures.into_iter().map(clause).collect::<Vec<_>>().join("; "))
    }
}

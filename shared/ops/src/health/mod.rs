//! Computes which partitions have a quorum, given which nodes are up.
//!
//! A read needs R replicas; a fallback's "not found" never counts. A write needs W, including fallbacks under
//! a sloppy quorum. While a partition moves, a write needs W in both the old and the new preference list.

pub mod sites;

use dynamo_types::id::NodeId;
use dynamo_types::quorum::Quorum;
use dynamo_types::token::PartitionId;
use dynamo_types::wire::cluster::PartitionView;
use dynamo_types::wire::status::Liveness;

/// A node's availability for reads and writes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Presence {
    /// The node serves reads and writes.
    Up,
    /// The node serves reads but rejects writes.
    Full,
    /// The node does not respond, or is cut off from its peers.
    Down,
}

/// Quorum requirements.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Demand {
    /// The read quorum.
    pub r: u8,
    /// The write quorum.
    pub w: u8,
    /// Whether the quorum is strict, so that fallback nodes do not count.
    pub strict: bool,
}

/// The availability of reads or writes in a partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Service {
    /// Enough owners are available.
    Owners,
    /// The quorum is met only with fallback nodes.
    Fallbacks,
    /// Requests fail.
    Refused,
}

/// The availability of one partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PartitionHealth {
    /// The partition.
    pub partition: PartitionId,
    /// The replicas that serve reads.
    pub owners: Vec<NodeId>,
    /// Owners that are down.
    pub missing: Vec<NodeId>,
    /// Owners that are rebuilding after data loss. Their responses do not count towards R.
    pub lacking: Vec<NodeId>,
    /// Owners that are up but reject writes.
    pub full: Vec<NodeId>,
    /// Read availability.
    pub reads: Service,
    /// Write availability.
    pub writes: Service,
}

impl PartitionHealth {
    /// The number of owners that are up and have the data.
    pub fn live(&self) -> usize {
        self.owners.len().saturating_sub(self.missing.len() + self.lacking.len())
    }

    /// Whether all owners are live, and they meet both quorums without fallbacks.
    pub fn is_whole(&self) -> bool {
        self.live() == self.owners.len() && self.reads == Service::Owners && self.writes == Service::Owners
    }

    /// Whether a majority of its owners can vote on a conditional write.
    pub fn has_majority(&self) -> bool {
        self.live().saturating_sub(self.full.len()) * 2 > self.owners.len()
    }

    /// Whether reads or writes fail.
    pub fn is_unavailable(&self) -> bool {
        self.reads == Service::Refused || self.writes == Service::Refused
    }
}

/// The quorums of replica lists. While the replication factor changes, and after a cancelled change, lists
/// differ in length, and each has the R and W of its own length.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Quorums {
    cluster: Quorum,
    members: usize,
}

impl Quorums {
    /// `members` does not count nodes that are still joining.
    pub fn new(cluster: Quorum, members: usize) -> Self {
        Self { cluster, members }
    }

    /// The cluster's N, R and W.
    pub fn cluster(self) -> Quorum {
        self.cluster
    }

    /// The default quorum of a list. One that is short for lack of members keeps the cluster's.
    pub fn of(self, list: &[NodeId]) -> Quorum {
        let n = usize::from(self.cluster.n());
        if list.len() <= n && self.members < n {
            return self.cluster;
        }
        let len = u8::try_from(list.len()).ok();
        len.and_then(|len| self.cluster.resized(len).ok()).unwrap_or(self.cluster)
    }

    /// Adapts quorum requirements to a replica list. The cluster's R and W scale with its length; other
    /// values are only capped.
    pub fn demand_of(self, list: &[NodeId], demand: Demand) -> Demand {
        let cluster = self.cluster;
        let own = self.of(list);
        let convert = |count: u8, default: fn(Quorum) -> u8| {
            if count == default(cluster) { default(own) } else { count.min(own.n()) }
        };
        Demand { r: convert(demand.r, Quorum::r), w: convert(demand.w, Quorum::w), ..demand }
    }

    /// Like [`partitions`], but evaluates each list with its own quorum.
    pub fn partitions(
        self,
        ring: &[PartitionView],
        members: &[NodeId],
        presence: impl Fn(NodeId) -> Presence,
        lacks: impl Fn(NodeId, PartitionId) -> bool,
        demand: Demand,
    ) -> Vec<PartitionHealth> {
        evaluate(ring, members, presence, lacks, |list| self.demand_of(list, demand))
    }
}

/// The health of every partition, assuming that all replica lists have the same quorum.
///
/// `members` are the possible fallbacks. `lacks` says whether a node has lost its data for a partition.
pub fn partitions(
    ring: &[PartitionView],
    members: &[NodeId],
    presence: impl Fn(NodeId) -> Presence,
    lacks: impl Fn(NodeId, PartitionId) -> bool,
    demand: Demand,
) -> Vec<PartitionHealth> {
    evaluate(ring, members, presence, lacks, |_| demand)
}

fn evaluate(
    ring: &[PartitionView],
    members: &[NodeId],
    presence: impl Fn(NodeId) -> Presence,
    lacks: impl Fn(NodeId, PartitionId) -> bool,
    demand: impl Fn(&[NodeId]) -> Demand,
) -> Vec<PartitionHealth> {
    let takes_writes = |node: &NodeId| presence(*node) == Presence::Up;
    let of = |(index, partition): (usize, &PartitionView)| {
        let id = PartitionId(u32::try_from(index).unwrap_or(u32::MAX));
        let lists = std::iter::once(&partition.owners).chain(&partition.next);
        let fallbacks = |list: &[NodeId]| {
            members.iter().filter(|node| !list.contains(node) && takes_writes(node)).count()
        };
        let writes = lists.map(|list| writes(list, takes_writes, fallbacks(list), demand(list))).max();
        // A new owner lacks the partition's records, so it cannot coordinate.
        let others = members.iter().filter(|node| !partition.next.iter().any(|next| next.contains(node)));
        let has_coordinator = partition.owners.iter().chain(others).any(takes_writes);
        let (missing, present): (Vec<NodeId>, Vec<NodeId>) =
            partition.owners.iter().partition(|node| presence(**node) == Presence::Down);
        let lacking: Vec<NodeId> = present.iter().copied().filter(|&node| lacks(node, id)).collect();
        let counted = present.len() - lacking.len();
        let full = present.iter().copied().filter(|&node| presence(node) == Presence::Full).collect();
        PartitionHealth {
            partition: id,
            owners: partition.owners.clone(),
            missing,
            lacking,
            full,
            reads: if counted >= demand(&partition.owners).r.into() {
                Service::Owners
            } else {
                Service::Refused
            },
            writes: if has_coordinator { writes.unwrap_or(Service::Refused) } else { Service::Refused },
        }
    };
    ring.iter().enumerate().map(of).collect()
}

/// Whether a member is cut off from its peers: `seen` has its liveness according to each of them, is not
/// empty, and is all `Down`.
pub fn is_cut_off(seen: impl IntoIterator<Item = Liveness>) -> bool {
    let mut seen = seen.into_iter().peekable();
    seen.peek().is_some() && seen.all(|liveness| liveness == Liveness::Down)
}

/// Each unavailable owner can be replaced by one fallback.
fn writes(list: &[NodeId], takes: impl Fn(&NodeId) -> bool, fallbacks: usize, demand: Demand) -> Service {
    let live = list.iter().filter(|node| takes(node)).count();
    let substitutes = fallbacks.min(list.len() - live);
    match usize::from(demand.w) {
        w if live >= w => Service::Owners,
        w if !demand.strict && live + substitutes >= w => Service::Fallbacks,
        _ => Service::Refused,
    }
}

#[cfg(test)]
mod tests {
    use dynamo_types::wire::cluster::Phase;

    use super::*;

    const DEMAND: Demand = Demand { r: 2, w: 2, strict: false };

    fn nodes(numbers: &[u64]) -> Vec<NodeId> {
        numbers.iter().copied().map(NodeId).collect()
    }

    fn partition(owners: &[u64]) -> PartitionView {
        PartitionView { owners: nodes(owners), next: None, phase: Phase::Old }
    }

    fn one(partition: PartitionView, members: &[u64], down: &[u64], demand: Demand) -> PartitionHealth {
        let presence = |node: NodeId| if down.contains(&node.0) { Presence::Down } else { Presence::Up };
        partitions(&[partition], &nodes(members), presence, |_, _| false, demand).remove(0)
    }

    #[test]
    fn availability_degrades_as_owners_fail() {
        let of = |down: &[u64], demand| one(partition(&[1, 2, 3]), &[1, 2, 3, 4, 5], down, demand);
        assert!(of(&[4], DEMAND).is_whole());
        let short = of(&[3], DEMAND);
        assert_eq!((short.live(), short.is_whole(), short.is_unavailable()), (2, false, false));
        let by_fallbacks = of(&[2, 3], DEMAND);
        assert_eq!((by_fallbacks.reads, by_fallbacks.writes), (Service::Refused, Service::Fallbacks));
        let strict = of(&[2, 3], Demand { strict: true, ..DEMAND });
        assert_eq!(strict.writes, Service::Refused);
        let reads_one = of(&[2, 3], Demand { r: 1, ..DEMAND });
        assert_eq!(reads_one.reads, Service::Owners);
        assert_eq!(of(&[2, 3, 4, 5], DEMAND).writes, Service::Refused, "nobody is left to stand in");
    }

    #[test]
    fn full_node_serves_only_reads() {
        let presence = |node: NodeId| if node.0 < 3 { Presence::Full } else { Presence::Up };
        let health = partitions(&[partition(&[1, 2, 3])], &nodes(&[1, 2, 3]), presence, |_, _| false, DEMAND)
            .remove(0);
        assert_eq!(
            (health.reads, health.writes, health.missing.len()),
            (Service::Owners, Service::Refused, 0)
        );
        assert_eq!(health.full, nodes(&[1, 2]));
    }

    #[test]
    fn rebuilding_owner_counts_only_for_writes() {
        let of = |down: &[u64]| {
            let presence = |node: NodeId| if down.contains(&node.0) { Presence::Down } else { Presence::Up };
            let ring = [partition(&[1, 2, 3])];
            let members = nodes(&[1, 2, 3]);
            partitions(&ring, &members, presence, |node, _| node == NodeId(3), DEMAND).remove(0)
        };
        let refilling = of(&[]);
        assert_eq!((refilling.reads, refilling.writes), (Service::Owners, Service::Owners));
        assert_eq!((refilling.live(), refilling.is_whole()), (2, false));
        let refused = of(&[1]);
        assert_eq!((refused.reads, refused.writes), (Service::Refused, Service::Owners));
    }

    #[test]
    fn each_list_has_the_quorum_of_its_length() {
        let ring = [partition(&[1]), partition(&[1, 2, 3]), partition(&[1, 2, 3, 4, 5])];
        let reads = |members, down: &[u64]| {
            let presence = |node: NodeId| if down.contains(&node.0) { Presence::Down } else { Presence::Up };
            let all =
                Quorums::new(Quorum::DEFAULT, members).partitions(&ring, &[], presence, |_, _| false, DEMAND);
            all.iter().map(|partition| partition.reads == Service::Owners).collect::<Vec<_>>()
        };
        assert_eq!(reads(5, &[]), [true, true, true]);
        assert_eq!(reads(5, &[3, 4, 5]), [true, true, false], "five replicas need three");
        assert!(!reads(1, &[])[0], "a cluster with too few members keeps its R");
    }

    #[test]
    fn node_is_cut_off_if_all_peers_report_it_down() {
        assert!(is_cut_off([Liveness::Down, Liveness::Down]));
        assert!(!is_cut_off([Liveness::Down, Liveness::Suspect]));
        assert!(!is_cut_off([]), "alone, it is what there is");
    }

    #[test]
    fn a_joiner_stands_in_for_an_owner_but_does_not_coordinate() {
        let writes = |next: &[u64], down: &[u64]| {
            let moving =
                PartitionView { next: Some(nodes(next)), phase: Phase::Joint, ..partition(&[1, 2, 3]) };
            one(moving, &[1, 2, 3, 4, 5], down, DEMAND).writes
        };
        assert_eq!(writes(&[1, 2, 4], &[2, 3, 5]), Service::Fallbacks);
        assert_eq!(writes(&[1, 4, 5], &[1, 2, 3]), Service::Refused);
    }

    #[test]
    fn a_moving_partition_needs_a_quorum_of_both_lists_to_write() {
        let moving =
            PartitionView { next: Some(nodes(&[1, 4, 5])), phase: Phase::Joint, ..partition(&[1, 2, 3]) };
        let health = one(moving, &[1, 2, 3, 4, 5], &[4, 5], Demand { strict: true, ..DEMAND });
        assert_eq!((health.reads, health.writes), (Service::Owners, Service::Refused));
    }
}

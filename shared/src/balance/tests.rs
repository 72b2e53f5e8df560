use std::collections::BTreeSet;

use super::Measure::{Coordinated, Served, Stored};
use super::*;

const MIB: u64 = 1 << 20;

/// A ring with N=3, where partition `p` is on node `p` and the two that follow.
struct Cluster {
    nodes: Vec<Node>,
    ring: Vec<Vec<NodeId>>,
    load: Vec<PartitionLoad>,
    pinned: BTreeMap<(PartitionId, NodeId), Pinned>,
    moves_max: u32,
    random: u64,
}

impl Cluster {
    fn new(nodes: u64, zones: u64, partitions: u64, seed: u64) -> Self {
        let node = |number: u64| Node {
            id: NodeId(number),
            zone: format!("z{}", number % zones).parse().unwrap(),
            share: 1,
            spare_bytes: u64::MAX,
            nearby_permille: 0,
            may_be_primary: true,
        };
        let ring: Vec<_> =
            (0..partitions).map(|p| (p..p + 3).map(|at| NodeId(at % nodes)).collect()).collect();
        let load = vec![PartitionLoad { bytes: MIB, ..PartitionLoad::default() }; ring.len()];
        let nodes = (0..nodes).map(node).collect();
        let pinned = BTreeMap::new();
        Self { nodes, ring, load, pinned, moves_max: u32::MAX, random: seed }
    }

    fn pick(&mut self, is_wanted: impl Fn(&[NodeId]) -> bool) -> usize {
        loop {
            self.random = xxhash_rust::xxh3::xxh3_64(&self.random.to_le_bytes());
            let partition = usize::try_from(self.random >> 40).unwrap() % self.ring.len();
            if is_wanted(&self.ring[partition]) {
                return partition;
            }
        }
    }

    fn request(&mut self, partition: usize, requests: u64) {
        self.load[partition].requests += requests;
        self.load[partition].responses += 3 * requests;
    }

    fn with_hot_keys(mut self) -> Self {
        (0..self.ring.len()).for_each(|partition| self.request(partition, 10));
        for _ in 0..30 {
            let partition = self.pick(|list| list.contains(&NodeId(0)));
            self.request(partition, 1_000);
        }
        self
    }

    fn with_zipf_traffic(mut self) -> Self {
        for rank in 1..=1_000 {
            let partition = self.pick(|_| true);
            self.request(partition, 20_000 / rank);
        }
        self
    }

    fn with_large_values(mut self) -> Self {
        for _ in 0..36 {
            let partition = self.pick(|list| list.contains(&NodeId(2)));
            self.load[partition].bytes += 40 * MIB;
        }
        self
    }

    fn balance(&self) -> Outcome {
        let Self { nodes, ring, load, pinned, moves_max, .. } = self;
        let measures = &Measure::ALL;
        let moves_max = *moves_max;
        let effort = FULL_EFFORT;
        balance(&Input { nodes, current: ring, start: ring, load, pinned, measures, moves_max, effort })
            .unwrap()
    }

    /// The target and size of each replica that moves.
    fn moves(&self, outcome: &Outcome) -> Vec<(NodeId, u64)> {
        let lists = outcome.lists.iter().zip(&self.ring).zip(&self.load);
        let moves = lists.flat_map(|((after, before), load)| {
            after.iter().filter(|node| !before.contains(node)).map(|&node| (node, load.bytes))
        });
        moves.collect()
    }

    /// The busiest node in thousandths of the mean, computed without the model.
    fn peak(&self, ring: &[Vec<NodeId>], measure: Measure) -> u64 {
        let mut sums = BTreeMap::<NodeId, u64>::new();
        for (list, load) in ring.iter().zip(&self.load) {
            for &node in &list[..if measure == Coordinated { 1 } else { 3 }] {
                *sums.entry(node).or_default() += if measure == Stored { load.bytes } else { load.requests };
            }
        }
        sums.values().max().unwrap() * 1_000 * self.nodes.len() as u64 / sums.values().sum::<u64>().max(1)
    }
}

#[test]
fn one_run_removes_skew_and_a_second_changes_nothing() {
    let both: fn(Cluster) -> Cluster = |cluster| cluster.with_hot_keys().with_large_values();
    let workloads = [Cluster::with_hot_keys, Cluster::with_zipf_traffic, Cluster::with_large_values, both];
    for (number, workload) in workloads.iter().enumerate() {
        for seed in 0..30 {
            let mut cluster = workload(Cluster::new(5, 1, 64 << (seed % 3 * 2), seed));
            let outcome = cluster.balance();
            for measure in Measure::ALL {
                let peak = cluster.peak(&outcome.lists, measure);
                assert!(peak <= 1_100, "workload {number}, seed {seed}: {measure:?} is {peak}");
                let predicted = outcome.after.iter().map(|node| node.permille(measure)).max().unwrap();
                assert!(predicted.abs_diff(peak) <= 1, "{measure:?}: {predicted} for {peak}");
            }
            let percent = cluster.moves(&outcome).len() * 100 / (3 * cluster.ring.len());
            assert!(percent < 15, "workload {number}, seed {seed}: {percent}% of the replicas move");
            cluster.ring = outcome.lists;
            assert!(cluster.balance().lists == cluster.ring, "workload {number}, seed {seed}");
        }
    }
}

#[test]
fn uneven_primaries_move_no_data() {
    let mut cluster = Cluster::new(5, 1, 250, 0);
    (0..250).for_each(|partition| cluster.request(partition, 500));
    cluster.ring.iter_mut().for_each(|list| list.sort());
    let outcome = cluster.balance();
    assert!(
        cluster.peak(&cluster.ring, Coordinated) > 2_000 && cluster.peak(&outcome.lists, Coordinated) < 1_050
    );
    assert_eq!(cluster.moves(&outcome), []);
}

#[test]
fn sampling_noise_changes_nothing() {
    for seed in 0..60 {
        let mut cluster = Cluster::new(5, 1, 250, seed);
        for _ in 0..5 << (seed % 12) {
            let partition = cluster.pick(|_| true);
            cluster.request(partition, 1);
        }
        assert!(cluster.balance().lists == cluster.ring, "seed {seed}");
    }
}

#[test]
fn zones_disks_and_the_move_limit_hold() {
    for seed in 0..40 {
        let zones = [2, 3, 4, 6][usize::try_from(seed % 4).unwrap()];
        let mut cluster = Cluster::new(12, zones, 240, seed).with_hot_keys().with_large_values();
        cluster.moves_max = 1 + u32::try_from(seed).unwrap() * 2;
        cluster.nodes[6].spare_bytes = 0;
        cluster.nodes[7].spare_bytes = 50 * MIB;
        let outcome = cluster.balance();
        let moves = cluster.moves(&outcome);
        assert!((1..=cluster.moves_max as usize).contains(&moves.len()), "seed {seed}: {}", moves.len());
        for node in &cluster.nodes {
            let received: u64 = moves.iter().filter(|(to, _)| *to == node.id).map(|(_, bytes)| bytes).sum();
            assert!(received <= node.spare_bytes, "seed {seed}: {node:?} receives {received}");
        }
        for list in &outcome.lists {
            let distinct =
                |modulus| list.iter().map(|node| node.0 % modulus).collect::<BTreeSet<_>>().len() as u64;
            assert_eq!((distinct(12), distinct(zones)), (3, zones.min(3)), "seed {seed}: {list:?}");
        }
    }
}

#[test]
fn load_follows_the_shares() {
    let mut cluster = Cluster::new(8, 1, 256, 1).with_zipf_traffic();
    cluster.nodes[0].share = 2;
    let after = cluster.balance().after;
    assert!(after[0].amount(Served) * 10 > after[1].amount(Served) * 16, "{after:?}");
}

#[test]
fn a_key_that_is_too_hot_moves_no_cold_data() {
    let mut cluster = Cluster::new(5, 1, 250, 0);
    (0..250).for_each(|partition| cluster.request(partition, 10));
    cluster.request(7, 20_000);
    let outcome = cluster.balance();
    assert_eq!((cluster.moves(&outcome), outcome.uneven), (vec![], vec![Served, Coordinated]));
}

#[test]
fn a_single_gateway_is_not_mistaken_for_uneven_primaries() {
    let mut cluster = Cluster::new(3, 1, 30, 0);
    for partition in 0..30 {
        cluster.request(partition as usize, 1_000);
        cluster.pinned.insert((PartitionId(partition), NodeId(0)), Pinned { as_owner: 1_000, local: 0 });
    }
    let outcome = cluster.balance();
    assert_eq!((outcome.before[0].permille(Coordinated), outcome.lists), (3_000, cluster.ring));
}

#[test]
fn gateways_keep_their_reads_wherever_a_partition_is() {
    let mut cluster = Cluster::new(5, 1, 250, 0).with_hot_keys();
    for (partition, load) in (0..).map(PartitionId).zip(&mut cluster.load) {
        // Hedged reads, spread over all gateways.
        load.responses = 2 * load.requests;
        let reads = Pinned { as_owner: 0, local: load.requests / 5 };
        cluster.pinned.extend((0..5).map(|node| ((partition, NodeId(node)), reads)));
    }
    let outcome = cluster.balance();
    let responses: u64 = cluster.load.iter().map(|load| load.responses).sum();
    for loads in [&outcome.before, &outcome.after] {
        assert!(loads.iter().all(|node| node.permille(Coordinated) == 1_000), "{loads:?}");
        assert!(loads.iter().map(|node| node.amount(Served)).sum::<u64>().abs_diff(responses) < 5);
    }
    assert!(cluster.peak(&cluster.ring, Served) > 1_500 && cluster.peak(&outcome.lists, Served) < 1_100);
}

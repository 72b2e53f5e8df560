//! Predicts each node's load on a ring, and how one step changes it.

use std::collections::{BTreeMap, BTreeSet};

use super::{Input, Measure, NodeLoad, Pinned};
use crate::id::NodeId;
use crate::quorum::Quorum;

/// The search leaves a node alone that is at most this far above its share.
const TOLERANCE: f64 = 0.02;

/// The smallest relative gain that is worth a ring change, even without noise.
const GAIN_MIN: f64 = 0.04;

/// Noise beyond this widens the tolerance, so that a trickle of requests does not steer the search.
const NOISE_ORDINARY: f64 = 0.15;

/// Smaller differences in stored bytes are noise.
const NOISE_BYTES: f64 = 131_072.0;

/// `to` takes the position of `from` in a list. If `to` is already an owner, they swap.
#[derive(Debug, Clone, Copy)]
pub(super) struct Step {
    pub(super) partition: usize,
    pub(super) from: usize,
    pub(super) to: usize,
}

impl Step {
    pub(super) fn inverse(self) -> Self {
        Self { from: self.to, to: self.from, ..self }
    }

    fn apply_to(self, list: &mut [usize]) {
        for node in list.iter_mut().filter(|node| [self.from, self.to].contains(node)) {
            *node = self.from + self.to - *node;
        }
    }
}

#[derive(Debug, Clone)]
pub(super) struct NodeState {
    pub(super) partitions: BTreeSet<usize>,
    zone: usize,
    /// Its part of the cluster, from 0 to 1.
    share: f64,
    /// These three are indexed by [`Measure`].
    load: [f64; 3],
    fair: [f64; 3],
    /// The relative error of a measurement: three standard deviations of a count.
    noise: [f64; 3],
    bytes_in: u128,
}

impl NodeState {
    pub(super) fn ratio(&self, measure: Measure) -> f64 {
        self.load[measure as usize] / self.fair[measure as usize]
    }

    /// The penalty if the load changed by `delta`. It is quadratic, so that the highest peaks fall first.
    pub(super) fn penalty(&self, measure: Measure, delta: f64) -> f64 {
        let at = measure as usize;
        let limit = 1.0 + TOLERANCE.max(self.noise[at] - NOISE_ORDINARY);
        let excess = ((self.load[at] + delta) / self.fair[at] - limit).max(0.0);
        self.share * excess * excess
    }

    fn is_clearly_above(&self, measure: Measure, ratio: f64) -> bool {
        self.ratio(measure) > ratio.max(1.0) * (1.0 + GAIN_MIN + self.noise[measure as usize])
    }
}

/// A ring with its loads. Nodes are numbered in the order of the input.
#[derive(Debug, Clone)]
pub(super) struct Model<'a> {
    pub(super) input: &'a Input<'a>,
    pub(super) nodes: Vec<NodeState>,
    pub(super) lists: Vec<Vec<usize>>,
    /// The nodes that already have each partition's data.
    pub(super) holders: Vec<Vec<usize>>,
    /// The load of an average replica.
    pub(super) average: [f64; 3],
    pub(super) moves: u32,
    /// By partition, and sorted by node id.
    pinned: Vec<Vec<(NodeId, Pinned)>>,
    /// The requests of each partition that are not [`Pinned::local`].
    routed: Vec<u64>,
}

impl<'a> Model<'a> {
    pub(super) fn new(input: &'a Input<'a>) -> Option<Self> {
        let numbers: BTreeMap<NodeId, usize> = input.nodes.iter().map(|node| node.id).zip(0..).collect();
        let known =
            |list: &Vec<NodeId>| list.iter().filter_map(|id| numbers.get(id).copied()).collect::<Vec<_>>();
        let lists: Vec<_> = input.start.iter().map(known).collect();
        let is_valid = |(list, ids): (&Vec<usize>, &Vec<NodeId>)| {
            list.len() == ids.len() && (1..=usize::from(Quorum::N_MAX)).contains(&list.len())
        };
        if [input.current.len(), input.load.len()] != [lists.len(); 2]
            || !lists.iter().zip(input.start).all(is_valid)
        {
            return None;
        }
        let mut pinned = vec![Vec::new(); lists.len()];
        let mut routed: Vec<u64> = input.load.iter().map(|load| load.requests).collect();
        let mut local = BTreeMap::<NodeId, f64>::new();
        for (&(partition, node), &requests) in input.pinned {
            let partition = partition.0 as usize;
            pinned.get_mut(partition)?.push((node, requests));
            routed[partition] = routed[partition].saturating_sub(requests.local);
            *local.entry(node).or_default() += requests.local as f64;
        }
        let mut total = [0.0; 3];
        for (load, list) in input.load.iter().zip(&lists) {
            total[Measure::Served as usize] += load.responses as f64;
            total[Measure::Coordinated as usize] += load.requests as f64;
            total[Measure::Stored as usize] += load.bytes as f64 * list.len() as f64;
        }
        let shares: f64 = input.nodes.iter().map(|node| node.share.max(1) as f64).sum();
        let primaries = input.nodes.iter().filter(|node| node.may_be_primary);
        let primary_shares: f64 = primaries.map(|node| node.share.max(1) as f64).sum();
        let nodes = input.nodes.iter().map(|node| {
            let share = node.share.max(1) as f64 / shares;
            let mut fair = total.map(|total| total.max(1.0) * share);
            if node.may_be_primary {
                fair[Measure::Coordinated as usize] *= shares / primary_shares;
            }
            let [served, coordinated, stored] = fair;
            let noise = [3.0 / served.sqrt(), 3.0 / coordinated.sqrt(), NOISE_BYTES / stored];
            let zone = input.nodes.iter().take_while(|other| other.zone != node.zone).count();
            let load = [0.0, local.get(&node.id).copied().unwrap_or(0.0), 0.0];
            NodeState { partitions: BTreeSet::new(), zone, share, load, fair, noise, bytes_in: 0 }
        });
        let replicas: usize = lists.iter().map(Vec::len).sum();
        let average = total.map(|total| total.max(1.0) / replicas as f64);
        let holders = input.current.iter().map(known).collect();
        let mut model =
            Self { input, nodes: nodes.collect(), lists, holders, average, moves: 0, pinned, routed };
        for partition in 0..model.lists.len() {
            model.add_load(partition, 1.0);
            (0..model.lists[partition].len())
                .for_each(|at| model.add_owner(partition, model.lists[partition][at]));
        }
        Some(model)
    }

    /// The load that a partition with this list puts on a node, beyond what that coordinates on any ring.
    fn load_on(&self, partition: usize, list: &[usize], node: usize) -> [f64; 3] {
        if !list.contains(&node) {
            return [0.0; 3];
        }
        let load = self.input.load[partition];
        let pinned = &self.pinned[partition];
        let requests = load.requests as f64;
        let responses = load.responses as f64;
        let owners = list.len() as f64;
        let routed = self.routed[partition] as f64;
        let pinned_to = |node: usize| {
            let found = pinned.binary_search_by_key(&self.input.nodes[node].id, |(id, _)| *id);
            found.map_or_else(|_| Pinned::default(), |at| pinned[at].1)
        };
        let as_secondary = |&node: &usize| {
            let nearby = routed * self.input.nodes[node].nearby_permille as f64 / 1_000.0;
            (pinned_to(node).as_owner as f64 + nearby).min(routed)
        };
        let coordinated = if list[0] == node {
            (routed - list[1..].iter().map(as_secondary).sum::<f64>()).max(0.0)
        } else {
            as_secondary(&node)
        };
        // A hedged read always uses the coordinator's replica, if it has one, and only some of the others.
        let served = if requests < responses && responses < requests * owners {
            let own = coordinated + pinned_to(node).local as f64;
            let each = responses / requests;
            let of_owners = routed + list.iter().map(|&owner| pinned_to(owner).local as f64).sum::<f64>();
            own + (of_owners - own) * (each - 1.0) / (owners - 1.0) + (requests - of_owners) * each / owners
        } else {
            responses / owners
        };
        [served, coordinated, load.bytes as f64]
    }

    fn add_load(&mut self, partition: usize, sign: f64) {
        for &node in &self.lists[partition] {
            let load = self.load_on(partition, &self.lists[partition], node);
            self.nodes[node].load.iter_mut().zip(load).for_each(|(sum, load)| *sum += sign * load);
        }
    }

    fn add_owner(&mut self, partition: usize, node: usize) {
        self.nodes[node].partitions.insert(partition);
        if !self.holders[partition].contains(&node) {
            self.moves += 1;
            self.nodes[node].bytes_in += u128::from(self.input.load[partition].bytes);
        }
    }

    fn remove_owner(&mut self, partition: usize, node: usize) {
        self.nodes[node].partitions.remove(&partition);
        if !self.holders[partition].contains(&node) {
            self.moves -= 1;
            self.nodes[node].bytes_in -= u128::from(self.input.load[partition].bytes);
        }
    }

    pub(super) fn apply(&mut self, step: Step) {
        self.add_load(step.partition, -1.0);
        if !self.lists[step.partition].contains(&step.to) {
            self.remove_owner(step.partition, step.from);
            self.add_owner(step.partition, step.to);
        }
        step.apply_to(&mut self.lists[step.partition]);
        self.add_load(step.partition, 1.0);
    }

    /// Whether a step leaves the partition with a primary that is allowed, or with the same one.
    pub(super) fn allows_primary(&self, Step { partition, from, to }: Step) -> bool {
        self.lists[partition][0] != from || self.input.nodes[to].may_be_primary
    }

    /// Whether a replica fits on the target's disk, and keeps or improves the zone spread.
    pub(super) fn may_move(&self, Step { partition, from, to }: Step) -> bool {
        let list = &self.lists[partition];
        let zone = |node: usize| self.nodes[node].zone;
        let in_zone_of = |node| list.iter().filter(|&&owner| zone(owner) == zone(node)).count();
        let bytes_in = self.nodes[to].bytes_in + u128::from(self.input.load[partition].bytes);
        !list.contains(&to)
            && (zone(from) == zone(to) || in_zone_of(to) < in_zone_of(from))
            && (self.holders[partition].contains(&to)
                || bytes_in < u128::from(self.input.nodes[to].spare_bytes))
    }

    pub(super) fn moves_after(&self, step: Step) -> u32 {
        let is_new = |node| u32::from(!self.holders[step.partition].contains(&node));
        let is_swap = self.lists[step.partition].contains(&step.to);
        if is_swap { self.moves } else { self.moves + is_new(step.to) - is_new(step.from) }
    }

    /// How much a step lowers the penalty of the whole cluster, and that of its source.
    pub(super) fn gains(&self, step: Step, measures: &[Measure]) -> (f64, f64) {
        let before = &self.lists[step.partition];
        let mut buffer = [0; Quorum::N_MAX as usize];
        let after = &mut buffer[..before.len()];
        after.copy_from_slice(before);
        step.apply_to(after);
        let gain = |node: usize| -> f64 {
            let old = self.load_on(step.partition, before, node);
            let new = self.load_on(step.partition, after, node);
            let node = &self.nodes[node];
            let gain =
                |&of: &Measure| node.penalty(of, 0.0) - node.penalty(of, new[of as usize] - old[of as usize]);
            measures.iter().map(gain).sum()
        };
        // The primary coordinates what the others do not.
        let of_primary = if [step.from, step.to].contains(&before[0]) { 0.0 } else { gain(before[0]) };
        let of_source = gain(step.from);
        (of_source + gain(step.to) + of_primary, of_source)
    }

    /// The nodes from the least to the most loaded.
    pub(super) fn ranking(&self, measure: Measure) -> Vec<usize> {
        let mut nodes: Vec<usize> = (0..self.nodes.len()).collect();
        nodes.sort_by(|&one, &other| {
            self.nodes[one].ratio(measure).total_cmp(&self.nodes[other].ratio(measure))
        });
        nodes
    }

    /// Whether a peak fell by more than the noise. Ranks are compared, so a peak that only moved is no gain.
    pub(super) fn gains_over(&self, earlier: &Self, measure: Measure) -> bool {
        let mut ranks = earlier.ranking(measure).into_iter().zip(self.ranking(measure));
        ranks.any(|(was, is)| earlier.nodes[was].is_clearly_above(measure, self.nodes[is].ratio(measure)))
    }

    pub(super) fn is_uneven(&self, measure: Measure) -> bool {
        self.nodes.iter().any(|node| node.is_clearly_above(measure, 1.0 + TOLERANCE))
    }

    pub(super) fn loads(&self) -> Vec<NodeLoad> {
        let load =
            |node: &NodeState| NodeLoad { amounts: node.load, ratios: Measure::ALL.map(|of| node.ratio(of)) };
        self.nodes.iter().map(load).collect()
    }

    /// The lists, without changes that only reorder the secondaries.
    pub(super) fn ring(&self) -> Vec<Vec<NodeId>> {
        let list = |(list, start): (&Vec<usize>, &Vec<NodeId>)| {
            let list: Vec<NodeId> = list.iter().map(|&node| self.input.nodes[node].id).collect();
            let is_same = list[0] == start[0] && list.iter().all(|node| start.contains(node));
            if is_same { start.clone() } else { list }
        };
        self.lists.iter().zip(self.input.start).map(list).collect()
    }
}

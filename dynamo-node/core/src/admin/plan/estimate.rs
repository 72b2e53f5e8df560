//! Estimates which replicas move where, and their size.
//!
//! Nodes gossip only total bytes, so a replica is assumed to have the average size on its owners, unless a staged
//! change gives its size. Without any report it counts as zero.

use std::collections::BTreeMap;

use dynamo_types::id::NodeId;
use dynamo_types::token::PartitionId;
use dynamo_types::wire::plan::{Move, Pair, Share};

use super::draft::Draft;
use super::input::PlannerInput;
use crate::ring::Ring;

/// The data movement of a plan.
#[derive(Debug, Clone, Default)]
pub(super) struct Movement {
    /// Partitions whose replica list changes, in ring order.
    pub(super) moves: Vec<Move>,
    tallies: BTreeMap<NodeId, NodeMovement>,
    pairs: BTreeMap<(NodeId, NodeId), (u32, u64)>,
}

/// One node's replica counts and transfer volume.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct NodeMovement {
    /// Replicas held before.
    pub(super) before: u32,
    /// Replicas held after.
    pub(super) after: u32,
    /// Replicas received.
    pub(super) replicas_in: u32,
    /// Replicas given up.
    pub(super) replicas_out: u32,
    pub(super) bytes_in: u64,
    pub(super) bytes_out: u64,
}

impl Movement {
    /// Computes the movement from the current ring to `after`.
    pub(super) fn between(input: &PlannerInput<'_>, draft: &Draft<'_>, after: &Ring) -> Self {
        let sizes = Sizes::reported(input);
        let assigned = input.reassignments.iter().flat_map(|change| &change.lists);
        let measured: BTreeMap<_, _> =
            assigned.filter_map(|list| Some((list.partition, list.bytes?))).collect();
        let mut movement = Self::default();
        for (partition, (before, after)) in (0..).zip(input.ring.lists().iter().zip(after.lists())) {
            before.iter().for_each(|&node| movement.tally(node).before += 1);
            after.iter().for_each(|&node| movement.tally(node).after += 1);
            if before != after {
                let partition = PartitionId(partition);
                movement.moves.push(Move { partition, before: before.clone(), after: after.clone() });
                let bytes = measured.get(&partition).copied().unwrap_or_else(|| sizes.replica_bytes(before));
                movement.transfer(input, draft, before, after, bytes);
            }
        }
        movement
    }

    pub(super) fn of(&self, node: NodeId) -> NodeMovement {
        self.tallies.get(&node).copied().unwrap_or_default()
    }

    pub(super) fn replicas_moved(&self) -> u32 {
        self.tallies.values().map(|tally| tally.replicas_in).sum()
    }

    /// The lower bound on moves for reaching these shares (rule P13).
    pub(super) fn replicas_moved_least(&self) -> u32 {
        self.tallies.values().map(|tally| tally.after.saturating_sub(tally.before)).sum()
    }

    /// The duration at this rate limit per receiving node. `None` if the rate is 0, which means unlimited.
    pub(super) fn time_ms(&self, bytes_per_second: u64) -> Option<u64> {
        let most = self.tallies.values().map(|tally| tally.bytes_in).max().unwrap_or(0);
        let ms = (u128::from(most) * 1_000).div_ceil(u128::from(bytes_per_second).max(1));
        (bytes_per_second > 0).then(|| u64::try_from(ms).unwrap_or(u64::MAX))
    }

    /// The volume for each pair of source and target.
    pub(super) fn pairs(&self) -> Vec<Pair> {
        let pair = |(&(source, target), &(partitions, bytes)): (&(NodeId, NodeId), &(u32, u64))| Pair {
            source,
            target,
            partitions,
            bytes,
        };
        self.pairs.iter().map(pair).collect()
    }

    /// The share of every current or future member, sorted by name.
    pub(super) fn shares(&self, input: &PlannerInput<'_>, draft: &Draft<'_>) -> Vec<Share> {
        let before = input.members.iter().filter(|(node, _)| !draft.members.contains_key(node));
        let all = draft.members.iter().chain(before);
        let mut shares: Vec<Share> = all
            .map(|(&node, member)| {
                let tally = self.of(node);
                let weight = |members: &BTreeMap<NodeId, crate::metadata::Member>| {
                    members.get(&node).map_or(0, |member| member.weight)
                };
                let load = input.load(node);
                Share {
                    node,
                    name: member.name.clone(),
                    zone: member.zone.clone(),
                    weight_before: weight(input.members),
                    weight_after: weight(&draft.members),
                    replicas_before: tally.before,
                    replicas_after: tally.after,
                    replicas_in: tally.replicas_in,
                    replicas_out: tally.replicas_out,
                    bytes_in: tally.bytes_in,
                    bytes_out: tally.bytes_out,
                    disk_peak_bytes: load.map(|load| load.stored_bytes.saturating_add(tally.bytes_in)),
                    disk_free_bytes: load.map(|load| load.free_bytes),
                }
            })
            .collect();
        shares.sort_by(|one, other| one.name.cmp(&other.name));
        shares
    }

    fn tally(&mut self, node: NodeId) -> &mut NodeMovement {
        self.tallies.entry(node).or_default()
    }

    /// Pairs new owners with departing ones: a replacement with the node that it replaces, and the others in
    /// order.
    fn transfer(
        &mut self,
        input: &PlannerInput<'_>,
        draft: &Draft<'_>,
        before: &[NodeId],
        after: &[NodeId],
        bytes: u64,
    ) {
        let mut departing: Vec<NodeId> =
            before.iter().copied().filter(|node| !after.contains(node)).collect();
        for &node in &departing {
            let tally = self.tally(node);
            tally.replicas_out += 1;
            tally.bytes_out = tally.bytes_out.saturating_add(bytes);
        }
        departing.retain(|node| {
            draft.replacements.get(node).is_none_or(|replacement| !after.contains(replacement))
        });
        let mut departing = departing.into_iter();
        for &target in after.iter().filter(|node| !before.contains(node)) {
            let tally = self.tally(target);
            tally.replicas_in += 1;
            tally.bytes_in = tally.bytes_in.saturating_add(bytes);
            let is_replaced_by_target = |lost: &NodeId| draft.replacements.get(lost) == Some(&target);
            let departing_owner =
                if before.iter().any(is_replaced_by_target) { None } else { departing.next() };
            if let Some(source) = source(input, draft, departing_owner, before, after) {
                let pair = self.pairs.entry((source, target)).or_default();
                *pair = (pair.0 + 1, pair.1.saturating_add(bytes));
            }
        }
    }
}

/// Chooses the source of a transfer: the departing owner, unless it is lost or down. Otherwise the first live
/// old owner, preferring those that stay. `None` if every copy is lost.
fn source(
    input: &PlannerInput<'_>,
    draft: &Draft<'_>,
    departing_owner: Option<NodeId>,
    before: &[NodeId],
    after: &[NodeId],
) -> Option<NodeId> {
    let has_copy = |node: &NodeId| !draft.lost.contains(node);
    let is_alive = |node: &NodeId| has_copy(node) && input.is_not_down(*node);
    let stays = before.iter().filter(|node| after.contains(node));
    let any = stays.chain(before).copied();
    departing_owner
        .filter(is_alive)
        .or_else(|| any.clone().find(is_alive))
        .or(departing_owner.filter(has_copy))
        .or_else(|| any.clone().find(has_copy))
}

/// Replica sizes, estimated from the owners' reports.
struct Sizes {
    /// The average replica size on each node, in bytes.
    by_node: BTreeMap<NodeId, u64>,
    /// The average over all reporting nodes.
    overall: u64,
}

impl Sizes {
    fn reported(input: &PlannerInput<'_>) -> Self {
        let held = input.ring.replica_counts();
        let reported: Vec<(NodeId, u64, u64)> = held
            .iter()
            .filter_map(|(&node, &held)| Some((node, held, input.load(node)?.stored_bytes)))
            .collect();
        let replicas: u64 = reported.iter().map(|(_, held, _)| held).sum();
        let bytes: u128 = reported.iter().map(|&(_, _, stored)| u128::from(stored)).sum();
        Self {
            by_node: reported.iter().map(|&(node, held, stored)| (node, stored / held)).collect(),
            overall: u64::try_from(bytes / u128::from(replicas.max(1))).unwrap_or(u64::MAX),
        }
    }

    fn replica_bytes(&self, owners: &[NodeId]) -> u64 {
        let known = || owners.iter().filter_map(|owner| self.by_node.get(owner));
        let total: u128 = known().map(|&bytes| u128::from(bytes)).sum();
        let count = known().count() as u128;
        let average = total.checked_div(count).map(|bytes| u64::try_from(bytes).unwrap_or(u64::MAX));
        average.unwrap_or(self.overall)
    }
}

//! Computes alternative weights for the members, and the changes that set them.
//!
//! Weights are relative integers. Calculations use millionths and round at the end.

use std::collections::BTreeMap;

use dynamo_types::id::{Name, NodeId};
use dynamo_types::wire::plan::Change;

use super::draft::{Draft, WEIGHT_MAX};
use super::input::PlannerInput;

const MICRO: u64 = 1_000_000;

/// A weight for every member, in millionths.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Weights(BTreeMap<NodeId, u64>);

impl Weights {
    /// The weights after the staged changes.
    pub(super) fn staged(draft: &Draft<'_>) -> Self {
        Self(draft.members.iter().map(|(&node, member)| (node, micro(member.weight))).collect())
    }

    /// The current weights of the final members. Joiners have 0, and a replacement has the weight that it
    /// inherits.
    pub(super) fn now(input: &PlannerInput<'_>, draft: &Draft<'_>) -> Self {
        let inherits = |node| draft.replacements.values().any(|&replacement| replacement == node);
        let now = |(&node, member): (&NodeId, &crate::metadata::Member)| {
            let before = input.members.get(&node).map_or(0, |before| before.weight);
            (node, micro(if inherits(node) { member.weight } else { before }))
        };
        Self(draft.members.iter().map(now).collect())
    }

    /// Interpolates `step / steps` of the way to `other`.
    pub(super) fn interpolate(&self, other: &Self, step: u64, steps: u64) -> Self {
        let between = |(&node, &from): (&NodeId, &u64)| {
            let to = other.0.get(&node).copied().unwrap_or(from);
            (node, (from * (steps - step) + to * step) / steps)
        };
        Self(self.0.iter().map(between).collect())
    }

    /// Weights by disk capacity, stored plus free bytes. `None` if a node has not reported, or the weights
    /// are already within 10%.
    pub(super) fn by_disk(&self, input: &PlannerInput<'_>) -> Option<Self> {
        let capacity = |&node: &NodeId| {
            let load = input.load(node)?;
            Some((node, load.stored_bytes.saturating_add(load.free_bytes)))
        };
        let capacities: BTreeMap<NodeId, u64> = self.0.keys().map(capacity).collect::<Option<_>>()?;
        let most = capacities.values().copied().max().filter(|&most| most > 0)?;
        // Round to hundredths of the largest disk. Disks of the same nominal size differ by less.
        let hundredths = |capacity: u64| (u128::from(capacity) * 100 / u128::from(most)).max(1);
        let capacities: BTreeMap<NodeId, u128> =
            capacities.into_iter().map(|(node, capacity)| (node, hundredths(capacity))).collect();
        let weights = self.0.values().map(|&weight| u128::from(weight)).sum::<u128>();
        let all = capacities.values().sum::<u128>();
        let share = |capacity: u128| u64::try_from(weights * capacity / all).unwrap_or(u64::MAX);
        let wanted = Self(capacities.into_iter().map(|(node, capacity)| (node, share(capacity))).collect());
        let ratios = self.0.iter().filter_map(|(node, &weight)| ratio(*wanted.0.get(node)?, weight));
        differ(ratios).then_some(wanted)
    }

    /// Combines the staged changes with those that set these weights, replacing any staged weights. A
    /// replacement's weight cannot change in the same plan, so weights are not rescaled if there is one.
    pub(super) fn changes(
        &self,
        input: &PlannerInput<'_>,
        draft: &Draft<'_>,
        staged: &[Change],
    ) -> Vec<Change> {
        let whole = self.whole(draft.replacements.is_empty());
        let weight_of = |name: &Name| {
            let (node, _) = draft.members.iter().find(|(_, member)| member.name == *name)?;
            whole.get(node).copied()
        };
        let kept = staged.iter().filter(|change| !matches!(change, Change::Weight { .. }));
        let kept = kept.map(|change| match change {
            Change::Join { node, weight, zone } => Change::Join {
                node: node.clone(),
                weight: weight_of(node).unwrap_or(*weight),
                zone: zone.clone(),
            },
            other => other.clone(),
        });
        let stays = input.members.iter().filter(|(node, _)| draft.members.contains_key(node));
        let weighed = stays.filter_map(|(node, member)| {
            let weight = whole.get(node).copied().filter(|&weight| weight != member.weight)?;
            Some(Change::Weight { node: member.name.clone(), weight })
        });
        kept.chain(weighed).collect()
    }

    /// Rounds to integers. Fractional weights are first scaled so that the largest is the maximum, then
    /// reduced to lowest terms.
    fn whole(&self, may_scale: bool) -> BTreeMap<NodeId, u32> {
        let most = self.0.values().copied().max().unwrap_or(0).max(1);
        let is_whole =
            self.0.values().all(|weight| weight % MICRO == 0 && *weight > 0) && most <= micro(WEIGHT_MAX);
        let (unit, max) = if is_whole || !may_scale { (MICRO, 1) } else { (most, WEIGHT_MAX) };
        let whole = |weight: u64| {
            let whole = (u128::from(weight) * u128::from(max) + u128::from(unit) / 2) / u128::from(unit);
            u32::try_from(whole).unwrap_or(WEIGHT_MAX).clamp(1, WEIGHT_MAX)
        };
        let mut weights: BTreeMap<NodeId, u32> =
            self.0.iter().map(|(&node, &weight)| (node, whole(weight))).collect();
        if max > 1 {
            let divisor = weights.values().copied().fold(0, greatest_common_divisor).max(1);
            weights.values_mut().for_each(|weight| *weight /= divisor);
        }
        weights
    }
}

fn micro(weight: u32) -> u64 {
    u64::from(weight) * MICRO
}

/// `one / other`, in millionths.
fn ratio(one: u64, other: u64) -> Option<u128> {
    (u128::from(one) * u128::from(MICRO)).checked_div(u128::from(other))
}

/// Whether the largest is more than a tenth above the smallest.
fn differ(values: impl Iterator<Item = u128> + Clone) -> bool {
    let least = values.clone().min().unwrap_or(0);
    values.max().unwrap_or(0) > least + least / 10
}

fn greatest_common_divisor(one: u32, other: u32) -> u32 {
    if other == 0 { one } else { greatest_common_divisor(other, one % other) }
}

//! Reorders replica lists so that certain nodes are not first. It moves no data.

use std::collections::BTreeMap;

use dynamo_types::id::NodeId;

use super::Ring;

impl Ring {
    /// Gives each partition whose primary is excluded the eligible owner that is first in the fewest lists. A
    /// partition without one keeps its primary.
    #[must_use]
    pub(crate) fn without_primaries(&self, is_excluded: impl Fn(NodeId) -> bool) -> Self {
        let mut lists = self.lists().to_vec();
        let mut counts = BTreeMap::<NodeId, usize>::new();
        lists
            .iter()
            .filter_map(|list| list.first())
            .for_each(|&first| *counts.entry(first).or_default() += 1);
        for list in lists.iter_mut().filter(|list| list.first().is_some_and(|&first| is_excluded(first))) {
            let eligible = list.iter().copied().enumerate().filter(|&(_, owner)| !is_excluded(owner));
            if let Some((place, owner)) = eligible.min_by_key(|(_, owner)| counts.get(owner).copied()) {
                list.swap(0, place);
                *counts.entry(owner).or_default() += 1;
            }
        }
        Self::new(lists)
    }

    /// Makes nodes that are eligible again first in their share of lists.
    #[must_use]
    pub(crate) fn with_primaries(&self, returns: impl Fn(NodeId) -> bool) -> Self {
        let mut lists = self.lists().to_vec();
        let mut counts = BTreeMap::<NodeId, usize>::new();
        lists
            .iter()
            .filter_map(|list| list.first())
            .for_each(|&first| *counts.entry(first).or_default() += 1);
        let replicas = self.replica_counts();
        for list in &mut lists {
            // The primaries that a node has beyond its share, times the length of a list.
            let excess = |node: NodeId| {
                let led = (counts.get(&node).copied().unwrap_or(0) * list.len()) as i128;
                led - i128::from(replicas.get(&node).copied().unwrap_or(0))
            };
            let Some(&first) = list.first().filter(|&&first| excess(first) > 0) else { continue };
            let returning = list.iter().copied().enumerate().filter(|&(_, owner)| returns(owner));
            let lacking = returning.filter(|&(_, owner)| excess(owner) < 0);
            if let Some((place, owner)) = lacking.min_by_key(|&(_, owner)| excess(owner)) {
                list.swap(0, place);
                *counts.entry(owner).or_default() += 1;
                *counts.entry(first).or_default() -= 1;
            }
        }
        Self::new(lists)
    }
}

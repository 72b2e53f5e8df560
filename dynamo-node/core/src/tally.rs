//! Counts responses towards a quorum, which is reached, still possible or impossible.

use dynamo_types::id::NodeId;
use smallvec::SmallVec;

use crate::collections::small::{NodeMap, NodeSet};
use crate::ring::Nodes;

/// The state of a quorum.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Verdict {
    /// Not reached yet, but still possible.
    Pending,
    Reached,
    /// Too few responses are outstanding to reach it.
    Lost,
}

/// Counts distinct nodes towards a quorum.
///
/// Invariant: `awaited` and `counted` are disjoint.
#[derive(Debug, Clone)]
pub(crate) struct Tally {
    needed: u8,
    awaited: NodeSet,
    counted: NodeSet,
}

impl Tally {
    pub(crate) fn new(needed: u8) -> Self {
        Self { needed, awaited: NodeSet::default(), counted: NodeSet::default() }
    }

    /// Expects a response from a node, unless it has already counted.
    pub(crate) fn await_node(&mut self, node: NodeId) {
        if !self.counted.contains(&node) {
            self.awaited.insert(node);
        }
    }

    /// Counts a node's response.
    pub(crate) fn count(&mut self, node: NodeId) {
        self.awaited.remove(&node);
        self.counted.insert(node);
    }

    /// Stops waiting for a node whose response does not count or will not arrive.
    pub(crate) fn discount(&mut self, node: NodeId) {
        self.awaited.remove(&node);
    }

    /// Whether a node's response is outstanding.
    pub(crate) fn awaits(&self, node: NodeId) -> bool {
        self.awaited.contains(&node)
    }

    pub(crate) fn has_counted(&self, node: NodeId) -> bool {
        self.counted.contains(&node)
    }

    /// Whether no response is outstanding.
    pub(crate) fn is_complete(&self) -> bool {
        self.awaited.is_empty()
    }

    pub(crate) fn needed(&self) -> u8 {
        self.needed
    }

    /// The number of responses counted.
    pub(crate) fn reached(&self) -> u8 {
        u8::try_from(self.counted.len()).unwrap_or(u8::MAX)
    }

    pub(crate) fn verdict(&self) -> Verdict {
        let needed = usize::from(self.needed);
        if self.counted.len() >= needed {
            Verdict::Reached
        } else if self.counted.len() + self.awaited.len() >= needed {
            Verdict::Pending
        } else {
            Verdict::Lost
        }
    }
}

/// Counts owners towards a write quorum.
///
/// An owner and its fallback count only once, because the hint is deleted after delivery and one copy remains
/// (rule P8).
#[derive(Debug, Clone)]
struct OwnerTally {
    needed: u8,
    /// Maps each awaited node to the owner that it represents.
    awaited: NodeMap<NodeId>,
    /// Owners that have responded, directly or through a fallback.
    counted: NodeSet,
    /// Nodes that store the write for the other list, and the absent owner that each represents in this one.
    borrowed: Vec<(NodeId, NodeId)>,
}

impl OwnerTally {
    fn new(needed: u8) -> Self {
        Self { needed, awaited: NodeMap::default(), counted: NodeSet::default(), borrowed: Vec::new() }
    }

    fn await_node(&mut self, node: NodeId, owner: NodeId) {
        if !self.counted.contains(&owner) {
            self.awaited.insert(node, owner);
        }
    }

    fn count(&mut self, node: NodeId, owner: NodeId) {
        // The fallback may have been reassigned to another owner.
        if self.awaited.get(&node) == Some(&owner) {
            self.awaited.remove(&node);
        }
        self.counted.insert(owner);
    }

    fn reached(&self) -> u8 {
        u8::try_from(self.counted.len()).unwrap_or(u8::MAX)
    }

    fn verdict(&self) -> Verdict {
        let needed = usize::from(self.needed);
        if self.counted.len() >= needed {
            return Verdict::Reached;
        }
        let mut possible = self.counted.len();
        for (at, owner) in self.awaited.values().enumerate() {
            let is_duplicate = self.awaited.values().take(at).any(|before| before == owner);
            possible += usize::from(!is_duplicate && !self.counted.contains(owner));
        }
        if possible >= needed { Verdict::Pending } else { Verdict::Lost }
    }
}

/// One tally per replica list that needs a quorum: two while the partition moves (rule P14).
#[derive(Debug, Clone)]
pub(crate) struct Tallies {
    lists: SmallVec<(Nodes, OwnerTally), 1>,
    #[cfg(feature = "flaws")]
    flaws: crate::flaws::Flaws,
}

impl Tallies {
    /// `needed` returns each list's quorum.
    pub(crate) fn new(lists: &[Nodes], needed: impl Fn(&[NodeId]) -> u8) -> Self {
        let tally = |list: &Nodes| (list.clone(), OwnerTally::new(needed(list)));
        Self {
            lists: lists.iter().map(tally).collect(),
            #[cfg(feature = "flaws")]
            flaws: crate::flaws::Flaws::default(),
        }
    }

    #[cfg(feature = "flaws")]
    pub(crate) fn with_flaws(self, flaws: crate::flaws::Flaws) -> Self {
        Self { flaws, ..self }
    }

    /// Expects a response from `node`, which is `owner` or its fallback.
    pub(crate) fn await_node(&mut self, node: NodeId, owner: NodeId) {
        self.of(node, owner).for_each(|(tally, owner)| tally.await_node(node, owner));
    }

    /// Lets each list that lacks a quorum count the other's nodes as fallbacks, each for one absent owner.
    pub(crate) fn borrow_nodes(&mut self) {
        let nodes: Nodes =
            self.lists.iter().flat_map(|(_, tally)| tally.awaited.iter().map(|(&node, _)| node)).collect();
        for (list, tally) in self.lists.iter_mut().filter(|(_, tally)| tally.verdict() == Verdict::Lost) {
            let spare = nodes.iter().filter(|node| !tally.awaited.contains_key(node));
            let absent = list.iter().filter(|owner| tally.awaited.values().all(|other| other != *owner));
            tally.borrowed = spare.copied().zip(absent.copied()).collect();
            tally.borrowed.clone().into_iter().for_each(|(node, owner)| tally.await_node(node, owner));
        }
    }

    /// The owners that a borrowed node has been counted for.
    pub(crate) fn counted_by_borrowing(&self) -> impl Iterator<Item = NodeId> {
        self.lists.iter().flat_map(|(_, tally)| {
            tally.borrowed.iter().map(|&(_, owner)| owner).filter(|owner| tally.counted.contains(owner))
        })
    }

    /// Counts a response for `owner`. Returns true if it is the first for that owner.
    pub(crate) fn count(&mut self, node: NodeId, owner: NodeId) -> bool {
        let before = self.counted();
        self.of(node, owner).for_each(|(tally, owner)| tally.count(node, owner));
        self.counted() > before
    }

    /// Stops waiting for a node whose response does not count or will not arrive.
    pub(crate) fn discount(&mut self, node: NodeId) {
        for (_, tally) in &mut self.lists {
            tally.awaited.remove(&node);
        }
    }

    /// Whether a node's response is outstanding.
    pub(crate) fn awaits(&self, node: NodeId) -> bool {
        self.lists.iter().any(|(_, tally)| tally.awaited.contains_key(&node))
    }

    /// The quorum of the list that is furthest from reaching it.
    pub(crate) fn needed(&self) -> u8 {
        self.furthest().map_or(0, |tally| tally.needed)
    }

    /// The responses counted in the list that is furthest from its quorum.
    pub(crate) fn reached(&self) -> u8 {
        self.furthest().map_or(0, OwnerTally::reached)
    }

    /// The worst verdict of any list.
    pub(crate) fn verdict(&self) -> Verdict {
        self.lists.iter().fold(Verdict::Reached, |worst, (_, tally)| match (worst, tally.verdict()) {
            (Verdict::Lost, _) | (_, Verdict::Reached) => worst,
            (_, verdict) => verdict,
        })
    }

    fn furthest(&self) -> Option<&OwnerTally> {
        let tallies = self.lists.iter().map(|(_, tally)| tally);
        tallies.min_by_key(|tally| i16::from(tally.reached()) - i16::from(tally.needed))
    }

    fn counted(&self) -> usize {
        self.lists.iter().map(|(_, tally)| tally.counted.len()).sum()
    }

    /// The tallies in which a node's response for `owner` counts, and for whom.
    fn of(&mut self, node: NodeId, owner: NodeId) -> impl Iterator<Item = (&mut OwnerTally, NodeId)> {
        let everywhere = flaw!(self, counts_joiners) || flaw!(self, counts_remote_acknowledgements);
        self.lists.iter_mut().filter_map(move |(list, tally)| {
            let borrowed = tally.borrowed.iter().find(|(borrowed, _)| *borrowed == node);
            let owner = borrowed.map_or(owner, |&(_, absent)| absent);
            (everywhere || list.contains(&owner)).then_some((tally, owner))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_moving_partition_needs_a_quorum_of_both_lists() {
        let [old, new] = [[1, 2, 3], [1, 4, 5]].map(|list| Nodes::from(list.map(NodeId)));
        let mut tallies = Tallies::new(&[old, new], |_| 2);
        for node in 1..=5 {
            tallies.await_node(NodeId(node), NodeId(node));
        }
        tallies.count(NodeId(2), NodeId(2));
        tallies.count(NodeId(3), NodeId(3));
        assert_eq!(
            (tallies.reached(), tallies.verdict()),
            (0, Verdict::Pending),
            "two of the old list alone"
        );
        tallies.count(NodeId(9), NodeId(4));
        assert_eq!(tallies.verdict(), Verdict::Pending, "9 stands in for 4");
        tallies.count(NodeId(1), NodeId(1));
        assert_eq!(tallies.verdict(), Verdict::Reached, "1 is in both");
    }

    #[test]
    fn the_verdict_is_reached_as_early_as_possible() {
        let mut tally = Tally::new(2);
        for node in 1..=3 {
            tally.await_node(NodeId(node));
        }
        assert_eq!(tally.verdict(), Verdict::Pending);
        tally.discount(NodeId(1));
        assert_eq!(tally.verdict(), Verdict::Pending);
        tally.count(NodeId(2));
        tally.count(NodeId(2));
        assert_eq!((tally.reached(), tally.verdict()), (1, Verdict::Pending), "a node counts once");
        tally.discount(NodeId(3));
        assert_eq!(tally.verdict(), Verdict::Lost);
        tally.count(NodeId(3));
        assert_eq!(tally.verdict(), Verdict::Reached, "a late answer counts all the same");
    }
}

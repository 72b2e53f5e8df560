//! Decides whether a node has caught up in a partition (rule P7), given whose data it holds.

use dynamo_types::id::NodeId;

/// A partition's owners at some time.
#[derive(Debug, Clone, Copy)]
pub struct Owners<'a> {
    pub nodes: &'a [NodeId],
    /// Its write quorum.
    pub w: usize,
}

/// A node's claim to have caught up in one partition.
#[derive(Debug, Clone, Copy)]
pub struct Claim<'a> {
    pub node: NodeId,
    /// Whether it has lost writes that it had acknowledged.
    pub lost_data: bool,
    /// The peers whose data, as of this node's start, it holds in full.
    pub sources: &'a [NodeId],
    /// The members that were declared lost. Writes that only they held were given up.
    pub lost: &'a [NodeId],
    /// The owners when it started.
    pub at_start: Owners<'a>,
    /// The owners in the ring. During a handover they are the old ones, of which writes still need W.
    pub in_ring: Owners<'a>,
    /// The owners that serve reads.
    pub readers: Owners<'a>,
}

impl Claim<'_> {
    /// Whether its sources include a holder of every acknowledged write.
    pub fn is_true(&self) -> bool {
        let sources =
            |owners: Owners<'_>| owners.nodes.iter().filter(|node| self.sources.contains(node)).count();
        let spare = |owners: Owners<'_>| owners.nodes.len() - owners.w;
        let has_all_survivors = |owners: Owners<'_>| {
            let mut others = owners.nodes.iter().filter(|&&node| node != self.node);
            others.all(|node| self.sources.contains(node) || self.lost.contains(node))
        };
        let is_enough = |owners: Owners<'_>| {
            let needed = (spare(owners) + usize::from(self.lost_data)).min(owners.nodes.len() - 1);
            owners.nodes.contains(&self.node) && (sources(owners) >= needed || has_all_survivors(owners))
        };
        // A partition that it has gained since its start comes from N-W+1 old owners (rule P14).
        let is_transferred =
            sources(self.at_start) > spare(self.at_start) || has_all_survivors(self.at_start);
        // A move may have advanced or ended while the node was catching up in other partitions.
        is_transferred || [self.at_start, self.in_ring, self.readers].into_iter().any(is_enough)
    }
}

//! Assigns replicas to nodes (rule P13). The result is deterministic and independent of the members' order.
//!
//! Each list has N distinct nodes in as many zones as possible, and a minority in every zone if the zones allow
//! it. Subject to that, each node holds its weighted share to within one replica.
//!
//! These steps look for the valid ring with the fewest moves:
//!
//! 1. `quota` computes each member's share.
//! 2. `layout` keeps the previous assignments that are still valid.
//! 3. `fill` gives empty slots to members below quota.
//! 4. `shed` moves replicas from members above quota to members below.
//! 5. `chain` moves replicas through intermediaries where zones forbid a direct move.
//! 6. `leaders` balances the primaries, which moves no data.
//!
//! Steps 3 to 5 solve a minimum-cost flow by shortest paths, the first of which need no search.
//!
//! Placement looks for the valid ring with the fewest moves. The sum of all nodes' net gains, max(0, new share - old
//! holding), is a lower bound for them. The zone rule can make that bound unreachable, and the search is not exact: its
//! tests allow 5% more moves than the best valid ring needs, or up to four more if that is larger.

mod chain;
mod fill;
mod layers;
mod layout;
mod leaders;
mod members;
mod queue;
mod quota;
mod shed;
mod table;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use dynamo_types::id::{Name, NodeId};
use dynamo_types::quorum::Quorum;
use dynamo_types::token::Partitions;

use super::Ring;
use layout::Layout;
use members::{Members, NO_MEMBER};
use quota::Quotas;
use table::Table;

/// A member, as input to placement.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Candidate {
    pub node: NodeId,
    pub zone: Name,
    /// Its share relative to the others'; at least 1.
    pub weight: u32,
}

/// Why the members cannot form a ring.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum NoPlacement {
    /// Fewer nodes than replicas.
    #[error("replication factor {n} needs {n} distinct nodes, found {nodes}")]
    TooFewNodes { n: u8, nodes: usize },
    #[error("{n} replicas per zone need {n} nodes in each zone, and zone {zone} would have {nodes}")]
    SmallSite { zone: Name, n: u8, nodes: usize },
    #[error("{sites} zones with {n} replicas each exceed the limit of {} replicas", Quorum::N_MAX)]
    TooManySites { n: u8, sites: usize },
    /// A member that would hold nothing.
    #[error("node {0} has weight 0: must be at least 1")]
    NoWeight(NodeId),
}

/// Creates the initial ring of Q partitions with N replicas each.
pub fn place(candidates: &[Candidate], partitions: Partitions, n: u8) -> Result<Ring, NoPlacement> {
    let empty = Ring::new(vec![Vec::new(); partitions.count() as usize]);
    Ok(rearrange(&empty, candidates, n)?.ring)
}

/// Each member's ideal share, in thousandths of a replica. It is proportional to weight, subject to the zone
/// and distinct-node constraints.
pub fn ideal_millireplicas(
    ring: &Ring,
    candidates: &[Candidate],
    n: u8,
) -> Result<BTreeMap<NodeId, u64>, NoPlacement> {
    let members = Members::new(candidates, n)?;
    let ideals = Quotas::ideal_millireplicas(&members, ring.lists().len(), usize::from(n));
    Ok(members.nodes().iter().copied().zip(ideals).collect())
}

/// The constraints of rule P13 on a single list.
#[derive(Debug)]
pub struct ListRule {
    members: Members,
    n: usize,
    zone_max: usize,
}

impl ListRule {
    pub fn new(candidates: &[Candidate], n: u8) -> Result<Self, NoPlacement> {
        let members = Members::new(candidates, n)?;
        let n = usize::from(n);
        Ok(Self { zone_max: members.zone_replicas_max(n), members, n })
    }

    pub fn allows(&self, list: &[NodeId]) -> bool {
        let owners: BTreeSet<usize> = list.iter().map(|&node| self.members.number(node)).collect();
        if [list.len(), owners.len()] != [self.n; 2] || owners.contains(&NO_MEMBER) {
            return false;
        }
        let mut zones = BTreeMap::<usize, usize>::new();
        owners.into_iter().for_each(|member| *zones.entry(self.members.zone(member)).or_default() += 1);
        zones.len() == self.n.min(self.members.by_zone().len())
            && zones.values().all(|&held| held <= self.zone_max)
    }
}

/// A target ring, and the cost of reaching it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Placement {
    pub ring: Ring,
    /// The number of replicas assigned to a new node.
    pub replicas_moved: u32,
    /// The lower bound on moves for these shares: the sum of all nodes' net gains (rule P13).
    pub replicas_moved_least: u32,
    /// Each node's weighted share of the Q*N replicas, in thousandths of a replica.
    pub ideal_millireplicas: BTreeMap<NodeId, u64>,
    /// The shares rounded to whole replicas. They sum to Q*N.
    pub quotas: BTreeMap<NodeId, u32>,
}

/// Computes the ring for a new set of members, with few moves from `before`.
pub fn rearrange(before: &Ring, candidates: &[Candidate], n: u8) -> Result<Placement, NoPlacement> {
    rearrange_at_most(before, candidates, n, u32::MAX)
}

/// Like [`rearrange`], with at most `moves_max` moves.
///
/// Mandatory moves, off former members and out of invalid lists, come first and may exceed the limit. The
/// rest are those that improve balance most.
pub fn rearrange_at_most(
    before: &Ring,
    candidates: &[Candidate],
    n: u8,
    moves_max: u32,
) -> Result<Placement, NoPlacement> {
    let members = Members::new(candidates, n)?;
    let n = usize::from(n);
    let moves_max = moves_max as usize;
    let held = held(before, &members);
    let quotas = Quotas::new(&members, before.lists().len(), n, &held);
    let mut layout = Layout::from_previous(&members, before, n, &held, &quotas);
    fill::fill(&mut layout, &quotas);
    chain::apply_chains(&mut layout, &quotas, moves_max, 0);
    shed::shed(&mut layout, &quotas, moves_max);
    chain::apply_chains(&mut layout, &quotas, moves_max, usize::MAX);
    layout.restore_orders();
    let gained = |member: usize| layout.load(member).saturating_sub(held.at(member));
    let number = |count: usize| u32::try_from(count).unwrap_or(u32::MAX);
    let nodes = || members.nodes().iter().copied();
    Ok(Placement {
        ring: ring(&layout, &leaders::balanced(&layout)),
        replicas_moved: number(layout.moved()),
        replicas_moved_least: number((0..members.len()).map(gained).sum()),
        ideal_millireplicas: nodes().zip(quotas.ideal_millireplicas.iter().copied()).collect(),
        quotas: nodes().zip(quotas.replicas.iter().map(number)).collect(),
    })
}

/// How many partitions each member holds a replica of.
fn held(ring: &Ring, members: &Members) -> Table<usize> {
    let mut held = Table::filled(0, members.len());
    for list in ring.lists() {
        for (position, &node) in list.iter().enumerate() {
            let member = members.number(node);
            if member != NO_MEMBER && !list.iter().take(position).any(|&earlier| earlier == node) {
                held.set(member, held.at(member) + 1);
            }
        }
    }
    held
}

/// Builds the ring from a layout, moving each partition's primary to the front of its list.
fn ring(layout: &Layout<'_>, leaders: &Table<usize>) -> Ring {
    let list = |(partition, head): (usize, usize)| {
        let others = layout.list(partition).iter().copied().filter(|&member| member != head);
        std::iter::once(head).chain(others).filter_map(|member| layout.members().node(member)).collect()
    };
    Ring::new(leaders.iter().enumerate().map(list).collect())
}

//! Plans by measured load, for `rebalance` and `plan propose`. The search runs here, so that it stalls no node.

use std::collections::{BTreeMap, BTreeSet};

use dynamo_types::balance::{FULL_EFFORT, Input, Measure, Node, NodeLoad, Outcome, balance};
use dynamo_types::wire::balance::{Assignment, PartitionLoad, Reassignment};
use dynamo_types::wire::plan::Share;
use dynamo_types::wire::replication::PlanQuery;

use crate::prelude::*;
use crate::schema::plan::PlanFile;
use crate::staging::measurements::Measurements;
use crate::staging::{Base, plan_with, reassignment_base, staged};
use crate::text::becomes;

/// A partition's reads are hedged if it has under this percentage of a response from each owner.
const HEDGED_BELOW_PERCENT: u64 = 95;

/// Hedging is partial unless it affects this percentage of the requests.
const WHOLE_FROM_PERCENT: u64 = 90;

pub(crate) struct Rebalancing {
    pub(crate) base: Base,
    pub(crate) measurements: Measurements,
    /// Sorted by name, like the loads of `outcome`.
    pub(crate) nodes: Vec<Node>,
    pub(crate) outcome: Outcome,
    /// Whether served requests are counted as if no read were hedged.
    pub(crate) ignores_hedging: bool,
    /// What to stage. `None` if nothing gains more than the noise.
    pub(crate) change: Option<PlanQuery>,
    /// The plan of that and the staged changes.
    pub(crate) plan: PlanFile,
}

pub(crate) async fn plan(
    app: &mut App,
    members: &Members,
    measures: &[Measure],
    moves_max: Option<u32>,
) -> Result<Rebalancing, Problem> {
    let base = reassignment_base(members).await?;
    let replication = members.replication().await?;
    let staged = staged(&members.view, &replication);
    let has_sites =
        replication.local_quorums && !base.plan.shares.is_sorted_by(|one, other| one.zone == other.zone);
    // The model of requests has one primary per partition, but each site has its own.
    if has_sites && !measures.contains(&Measure::Stored) {
        return Err(Problem::refused(
            "a cluster with several sites cannot be balanced by requests; nothing was changed",
        )
        .with_hint("use --by bytes, or move a partition within its zone with `dynamo-ctl ring move`"));
    }
    let measures = if has_sites { &[Measure::Stored] } else { measures };
    let by_requests = measures.contains(&Measure::Served);
    let measurements = Measurements::collect(&mut app.output, members, by_requests).await?;
    let mut load = measurements.by_partition(base.lists.len());
    let no_primary_zones = members.settings().await?.no_primary_zones.unwrap_or_default();
    let node = |share: &Share| {
        let keeps_share = staged.changes.is_empty() && staged.replicas.is_none();
        let member = members.members().find(|member| keeps_share && member.node == share.node);
        let spare = measurements.reports.get(&share.node).map(|report| report.spare_bytes);
        Node {
            id: share.node,
            zone: share.zone.clone(),
            share: member.map_or(share.replicas_after.into(), |member| member.ideal_millireplicas),
            // The other half is for compaction and new writes.
            spare_bytes: spare.or(share.disk_free_bytes).unwrap_or(0) / 2,
            nearby_permille: measurements.nearby_permille(share.node, &base.map),
            may_be_primary: !no_primary_zones.contains(&share.zone),
        }
    };
    let nodes: Vec<Node> = base.plan.shares.iter().filter(|share| share.weight_after > 0).map(node).collect();
    let ignores_hedging = by_requests && ignore_partial_hedging(&mut load, &base.map.replicas, &nodes);
    let search = if has_sites { balance_each_zone } else { balance };
    let outcome = search(&Input {
        nodes: &nodes,
        current: &base.map.replicas,
        start: &base.lists,
        load: &load,
        pinned: &measurements.pinned(),
        measures,
        moves_max: moves_max.unwrap_or(u32::MAX),
        effort: FULL_EFFORT,
    })
    .ok_or_else(unexpected_response)?;
    let lists = assignments(&base, &outcome, &load);
    if !by_requests {
        load.iter_mut().for_each(|load| {
            load.requests = 0;
            load.responses = 0;
        });
    }
    let change = (!lists.is_empty()).then(|| PlanQuery::reassigning(Reassignment { lists, load }));
    let plan = match change.clone() {
        Some(change) => plan_with(members, change).await?,
        None => PlanFile::of_cluster(&base.plan, &members.view, &staged),
    };
    if plan.plan.base_ring_version != members.view.ring_version {
        let error = "the ring changed during planning; nothing was staged";
        return Err(Problem::new(Exit::Conflict, "stale-plan", error).with_hint("try again"));
    }
    Ok(Rebalancing { base, measurements, nodes, outcome, ignores_hedging, change, plan })
}

/// Counts a response from every owner if only some partitions' reads are hedged, and returns whether it did.
///
/// Only busy coordinators hedge. Their partitions look cheap, but stop being so once the plan has relieved them.
fn ignore_partial_hedging(load: &mut [PartitionLoad], lists: &[Vec<NodeId>], nodes: &[Node]) -> bool {
    let unhedged =
        |load: &PartitionLoad, owners: &[NodeId]| load.requests.saturating_mul(owners.len() as u64);
    let is_hedged = |(load, owners): &(&PartitionLoad, &Vec<NodeId>)| {
        load.responses.saturating_mul(100) < unhedged(load, owners).saturating_mul(HEDGED_BELOW_PERCENT)
    };
    let hedged: Vec<_> = load.iter().zip(lists).filter(is_hedged).collect();
    let all: u64 = load.iter().map(|load| load.requests).sum();
    let percent = hedged.iter().map(|(load, _)| load.requests).sum::<u64>().saturating_mul(100) / all.max(1);
    // An idle node would take over reads, and not hedge them.
    let hedges = |node: &Node| hedged.iter().any(|(_, owners)| owners.first() == Some(&node.id));
    let is_whole =
        percent >= WHOLE_FROM_PERCENT && nodes.iter().filter(|node| node.may_be_primary).all(hedges);
    if percent == 0 || is_whole {
        return false;
    }
    for (load, owners) in load.iter_mut().zip(lists) {
        load.responses = load.responses.max(unhedged(load, owners));
    }
    true
}

/// Balances the zones one after the other, in the order that replica lists have. They share the limit on moves.
fn balance_each_zone(input: &Input<'_>) -> Option<Outcome> {
    let zones: BTreeSet<&Name> = input.nodes.iter().map(|node| &node.zone).collect();
    let mut lists = vec![Vec::new(); input.start.len()];
    let mut loads = BTreeMap::new();
    let mut uneven = Vec::new();
    let mut moves_max = input.moves_max;
    let pinned = &BTreeMap::new();
    for zone in zones {
        let nodes: Vec<Node> = input.nodes.iter().filter(|node| node.zone == *zone).cloned().collect();
        let local = |list: &Vec<NodeId>| -> Vec<NodeId> {
            list.iter().copied().filter(|&owner| nodes.iter().any(|node| node.id == owner)).collect()
        };
        let [current, start] =
            &[input.current, input.start].map(|all| all.iter().map(local).collect::<Vec<_>>());
        let site = balance(&Input { nodes: &nodes, current, start, pinned, moves_max, ..*input })?;
        for ((list, before), after) in lists.iter_mut().zip(current).zip(site.lists) {
            let moves = after.iter().map(|owner| u32::from(!before.contains(owner))).sum();
            moves_max = moves_max.saturating_sub(moves);
            list.extend(after);
        }
        loads.extend(nodes.iter().map(|node| node.id).zip(site.before.into_iter().zip(site.after)));
        uneven.extend(site.uneven);
    }
    uneven.dedup();
    let (before, after) = input.nodes.iter().filter_map(|node| loads.remove(&node.id)).unzip();
    Some(Outcome { lists, before, after, uneven })
}

fn assignments(base: &Base, outcome: &Outcome, load: &[PartitionLoad]) -> Vec<Assignment> {
    let all = base.map.partitions.iter().zip(load).zip(base.lists.iter().zip(&outcome.lists));
    all.filter(|(_, (before, after))| before != after)
        .map(|((partition, load), (_, after))| Assignment {
            partition,
            owners: base.names(after),
            bytes: Some(load.bytes),
        })
        .collect()
}

impl Rebalancing {
    /// The measures with any load.
    pub(crate) fn measures(&self) -> impl Iterator<Item = Measure> {
        let has_load = |measure| self.outcome.before.iter().any(|node| node.amount(measure) > 0);
        Measure::ALL.into_iter().filter(move |&measure| measure == Measure::Stored || has_load(measure))
    }

    /// What was measured.
    pub(crate) fn window(&self) -> String {
        match (self.measures().count(), self.measurements.seconds) {
            (1, 0) => "stored bytes".to_owned(),
            (1, seconds) => format!("stored bytes (no requests in the last {seconds}s)"),
            (_, seconds) => format!("stored bytes and the requests of the last {seconds}s"),
        }
    }

    /// The busiest node's load, now and as predicted.
    pub(crate) fn peaks(&self) -> String {
        let describe = |measure| {
            let peak = |loads: &[NodeLoad]| {
                ratio(loads.iter().map(|node| node.permille(measure)).max().unwrap_or(0))
            };
            format!(
                "{} {}",
                variant_name(&measure),
                becomes(&peak(&self.outcome.before), &peak(&self.outcome.after))
            )
        };
        format!("peaks: {}", self.measures().map(describe).collect::<Vec<_>>().join(", "))
    }
}

/// Formats thousandths with two decimals.
pub(crate) fn ratio(permille: u64) -> String {
    let percent = permille.saturating_add(5) / 10;
    format!("{}.{:02}", percent / 100, percent % 100)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Ten seconds of the guide's load: twelve keys, each read 50 times a second. A node that coordinates four of them hedges.
    fn measured(ring: &[Vec<NodeId>]) -> Vec<PartitionLoad> {
        let load = |list: &Vec<NodeId>| {
            let hedges = ring.iter().filter(|other| other[0] == list[0]).count() >= 4;
            PartitionLoad { requests: 500, responses: if hedges { 1_050 } else { 1_500 }, bytes: 1_000 }
        };
        ring.iter().map(load).collect()
    }

    fn rebalanced(ring: &[Vec<NodeId>]) -> Vec<Vec<NodeId>> {
        let node = |id| Node {
            id: NodeId(id),
            zone: "a".parse().unwrap(),
            share: 1,
            spare_bytes: 1 << 40,
            nearby_permille: 0,
            may_be_primary: true,
        };
        let mut load = measured(ring);
        let nodes = &[0, 1, 2, 3].map(node);
        ignore_partial_hedging(&mut load, ring, nodes);
        let input = Input {
            nodes,
            current: ring,
            start: ring,
            load: &load,
            pinned: &BTreeMap::new(),
            measures: &Measure::ALL,
            moves_max: u32::MAX,
            effort: FULL_EFFORT,
        };
        balance(&input).unwrap().lists
    }

    #[test]
    fn a_second_run_has_nothing_to_do_although_hedging_has_stopped() {
        let mut unsettled = Vec::new();
        for seed in 0..200_u32 {
            let list = |byte: &u8| {
                let mut nodes = vec![NodeId(0), NodeId(1), NodeId(2), NodeId(3)];
                [byte % 4, byte / 4 % 3, byte / 12 % 2].map(|place| nodes.remove(place.into())).to_vec()
            };
            let ring: Vec<_> = blake3::hash(&seed.to_le_bytes()).as_bytes()[..12].iter().map(list).collect();
            let first = rebalanced(&ring);
            if rebalanced(&first) != first {
                unsettled.push(seed);
            }
        }
        assert_eq!(unsettled, [0; 0]);
    }

    #[test]
    fn replicas_move_only_within_their_site_and_the_limit() {
        let node = |id| Node {
            id: NodeId(id),
            zone: if id % 2 == 0 { "a" } else { "b" }.parse().unwrap(),
            share: 1,
            spare_bytes: 1 << 40,
            nearby_permille: 0,
            may_be_primary: true,
        };
        let ring = vec![vec![NodeId(2), NodeId(1)]; 8];
        let load = vec![PartitionLoad { bytes: 1 << 30, ..PartitionLoad::default() }; 8];
        let outcome = balance_each_zone(&Input {
            nodes: &[1, 2, 3, 4].map(node),
            current: &ring,
            start: &ring,
            load: &load,
            pinned: &BTreeMap::new(),
            measures: &[Measure::Stored],
            moves_max: 6,
            effort: FULL_EFFORT,
        })
        .unwrap();
        assert!(outcome.lists.iter().all(|list| list.iter().map(|node| node.0 % 2).eq([0, 1])));
        let stored: Vec<u64> = outcome.after.iter().map(|load| load.amount(Measure::Stored) >> 30).collect();
        assert_eq!(stored, [6, 4, 2, 4]);
    }
}

//! Plans rebalances with the real planner, for a load that is drawn instead of measured.

use std::collections::BTreeMap;

use dynamo_core::metadata::Member;
use dynamo_types::balance::{FULL_EFFORT, Input, Measure, Node, balance};
use dynamo_types::id::NodeId;
use dynamo_types::token::PartitionId;
use dynamo_types::wire::balance::{Assignment, PartitionLoad, Reassignment};

use crate::world::World;

/// Balances a load in which `hot`, and some other partitions of one member, are busy or large.
pub(crate) fn draw(world: &mut World, hot: &[PartitionId]) -> Option<Reassignment> {
    let members = world.current_state().members.clone();
    let ring = world.current_state().ring.clone();
    let node = |(&id, member): (&NodeId, &Member)| Node {
        id,
        zone: member.zone.clone(),
        share: member.weight.into(),
        spare_bytes: u64::MAX,
        nearby_permille: 0,
        may_be_primary: true,
    };
    let nodes: Vec<Node> = members.iter().map(node).collect();
    let rng = &mut world.rng;
    let busy = rng.pick(&nodes).id;
    let lists = || (0..).map(PartitionId).zip(ring.lists());
    let load = lists().map(|(partition, list)| {
        let mut factor =
            || if hot.contains(&partition) || (list.contains(&busy) && rng.chance(500)) { 20 } else { 1 };
        let requests = 1_000 * factor();
        PartitionLoad { requests, responses: requests * list.len() as u64, bytes: factor() << 20 }
    });
    let load: Vec<PartitionLoad> = load.collect();
    let outcome = balance(&Input {
        nodes: &nodes,
        current: ring.lists(),
        start: ring.lists(),
        load: &load,
        pinned: &BTreeMap::new(),
        measures: &Measure::ALL,
        moves_max: rng.pick(&[0, 2, u32::MAX, u32::MAX]),
        effort: FULL_EFFORT,
    })?;
    let changed = lists().zip(outcome.lists).filter_map(|((partition, before), mut after)| {
        // Like `ring move`, so that requests always meet a change.
        if hot.contains(&partition) && after == *before {
            after.rotate_left(1);
        }
        let owners = after.iter().filter_map(|node| Some(members.get(node)?.name.clone())).collect();
        (after != *before).then_some(Assignment { partition, owners, bytes: None })
    });
    Some(Reassignment { lists: changed.collect(), load })
}

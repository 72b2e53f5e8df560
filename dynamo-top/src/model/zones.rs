//! The zones, and the links between them.

use dynamo_ops::zones::{Observation, Topology};
use dynamo_types::wire::cluster::{NodeView, Status};

use crate::model::scene::Scene;
use crate::state::reports::Resources;

/// The topology at the displayed time.
pub fn of(scene: &Scene<'_>) -> Topology {
    let view = scene.cluster.as_deref().or(scene.app.state.latest.cluster.as_deref());
    let is_member =
        |node: &&NodeView| matches!(node.status, Status::Joining | Status::Active | Status::Leaving);
    let nodes: Vec<&NodeView> = view.iter().flat_map(|view| &view.nodes).filter(is_member).collect();
    // The links of a large cluster are costly to copy for every frame.
    let has_zones = nodes.iter().any(|node| Some(&node.zone) != nodes.first().map(|first| &first.zone));
    let resources = if has_zones { scene.resources().1 } else { Resources::new() };
    let mut members = Vec::new();
    for node in nodes {
        let mut member = Observation::new(node.node, &node.name, &node.zone);
        member.is_up = scene.serves(node.node) && !scene.is_diagnosed_down(node.node);
        if scene.is_live(node.node) {
            member.links = resources.get(&node.address).map_or(&[], |report| &report.peers);
            member.state = scene.moment.state_of(node.node);
        }
        members.push(member);
    }
    Topology::of(&members)
}

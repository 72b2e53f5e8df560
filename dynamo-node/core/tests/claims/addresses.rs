//! Members that restart at a new address advertise it, and the metadata is updated.

use std::net::SocketAddr;

use crate::fixture::Fixture;
use dynamo_types::id::NodeId;
use dynamo_types::wire::admin::Done;
use dynamo_types::wire::control::Command;
use dynamo_types::wire::plan::Change;

fn new_address(node: u64) -> SocketAddr {
    ([10, 0, 0, 1], 9000 + u16::try_from(node).unwrap()).into()
}

fn restart_at_new_address(fixture: &mut Fixture, nodes: &[u64]) {
    for &node in nodes {
        fixture.moved.insert(node, new_address(node));
        fixture.stop(node);
    }
    nodes.iter().for_each(|&node| fixture.start(node));
}

fn recorded_address(fixture: &Fixture, by: u64, node: u64) -> SocketAddr {
    fixture.metadata(by).unwrap().state.members[&NodeId(node)].address
}

#[test]
fn a_new_address_is_recorded_in_the_metadata() {
    let mut fixture = Fixture::of(4);
    restart_at_new_address(&mut fixture, &[4]);
    fixture.run_for(6_000);
    for by in 1..=4 {
        assert_eq!(recorded_address(&fixture, by, 4), new_address(4), "as node {by} has it");
    }
    let version = fixture.metadata(1).unwrap().state.version;
    fixture.run_for(10_000);
    assert_eq!(fixture.metadata(1).unwrap().state.version, version, "nothing is left to say");
}

#[test]
fn all_members_may_move_at_once() {
    let mut fixture = Fixture::of(5);
    fixture.put(1, "cart", "milk");
    restart_at_new_address(&mut fixture, &[1, 2, 3, 4, 5]);
    fixture.run_for(10_000);
    for (by, node) in (1..=5).flat_map(|by| (1..=5).map(move |node| (by, node))) {
        assert_eq!(
            recorded_address(&fixture, by, node),
            new_address(node),
            "node {node} as node {by} has it"
        );
    }
    assert_eq!(fixture.get(2, "cart"), ["milk"]);
}

#[test]
fn a_member_may_move_while_the_ring_changes() {
    let mut fixture = Fixture::of(4);
    fixture.put(1, "cart", "milk");
    assert!(matches!(fixture.admin(1, Command::Pause { pause: true }), Ok(Done::Set { .. })));
    let operation = fixture.change(1, &[Change::Leave { node: "node-3".parse().unwrap() }]);
    restart_at_new_address(&mut fixture, &[2]);
    fixture.run_for(6_000);
    assert_eq!(recorded_address(&fixture, 1, 2), new_address(2));
    assert!(matches!(fixture.admin(1, Command::Pause { pause: false }), Ok(Done::Set { .. })));
    fixture.wait(1, operation);
    fixture.run_for(1_000);
    assert_eq!(
        recorded_address(&fixture, 4, 2),
        new_address(2),
        "the end of the change does not bring the old one back"
    );
}

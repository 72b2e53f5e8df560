//! How fallbacks are chosen and counted in sloppy quorums (Dynamo §4.6).

use crate::fixture::{Fixture, RequestOptions};
use crate::ring::{assert_readable, join};
use dynamo_core::interface::message::{Body, Envelope};
use dynamo_core::store::HintBody;
use dynamo_types::id::{Boot, NodeId};
use dynamo_types::level::Durability;
use dynamo_types::quorum::Quorum;
use dynamo_types::wire::control::Command;
use dynamo_types::wire::operation::OperationState;
use dynamo_types::wire::plan::Change;
use dynamo_types::wire::rpc::{Answer, Verb};

fn leave(node: u64) -> Change {
    Change::Leave { node: format!("node-{node}").parse().unwrap() }
}

/// Counts the nodes that store a key as an object or a hint.
fn copies(fixture: &Fixture, nodes: u64, key: &str) -> usize {
    let row = fixture.row(key);
    let is_kept = |node: &u64| {
        let mut kept = fixture.store(*node).hints.values();
        kept.any(|rows| matches!(rows.get(&row), Some(HintBody::Full(_))))
    };
    (1..=nodes).filter(|node| fixture.object(*node, key).is_some() || is_kept(node)).count()
}

/// The hint is deleted after delivery, so the two are one copy, whichever responds first.
#[test]
fn an_owner_and_its_fallback_count_once() {
    let mut fixture = Fixture::with(4, Quorum::new(3, 1, 3).unwrap());
    let owners = fixture.owners("cart");
    let coordinator = owners[0];
    let slow = owners[1];
    let dead = owners[2];
    fixture.stop(dead);
    fixture.lose(slow, coordinator);
    let put = fixture.put_of("cart", Some("milk"), &RequestOptions::default());
    let call = fixture.begin(4_000, coordinator, None, Verb::Put(put));
    fixture.run_for(500);
    // Deliver the slow owner's acknowledgement.
    let asked = fixture.delivered.iter().find_map(|envelope| match &envelope.body {
        Body::ReplicateEncoded(asked) if envelope.to == NodeId(slow) => Some(asked.op),
        _ => None,
    });
    fixture.heal();
    let body = Body::Stored {
        disk_us: 0,
        is_replaced: false,
        op: asked.unwrap(),
        fallback_for: None,
        durability: Durability::Synced,
        outranked_by: None,
    };
    let version_id = fixture.metadata(slow).map(|metadata| metadata.state.version_id());
    let from = NodeId(slow);
    let to = NodeId(coordinator);
    fixture.inject(Envelope { from, boot: Boot(1), to, version_id, is_draining: false, body });
    fixture.run_for(4_000);
    let Some(Ok(Answer::Written(written))) = fixture.take_result(call) else {
        panic!("the fourth node can stand in for the dead one instead")
    };
    assert_eq!((written.replicas, written.fallbacks), (3, 1));
    assert_eq!(copies(&fixture, 4, "cart"), 3);
}

/// One node is down and one is leaving, so only one fallback is eligible.
#[test]
fn a_fallback_that_refuses_is_replaced() {
    let mut fixture = Fixture::with(5, Quorum::new(3, 1, 3).unwrap());
    fixture.stop(5);
    fixture.run_for(6_000);
    fixture.change(1, &[leave(4)]);
    fixture.run_for(60_000);
    let keys: Vec<String> = (0..60).map(|key| format!("key-{key}")).collect();
    let held: Vec<&String> = keys.iter().filter(|key| fixture.owners(key).contains(&5)).collect();
    assert!(held.len() > 20, "the dead one owns {} of the keys", held.len());
    for key in held {
        let through = fixture.owners(key).into_iter().find(|owner| *owner < 4).unwrap();
        fixture.put(through, key, "value");
    }
}

/// All owners are down and the first fallback is leaving, so the second takes the write.
#[test]
fn a_leaving_node_is_skipped_as_a_fallback() {
    let mut fixture = Fixture::of(7);
    fixture.stop(7);
    fixture.run_for(6_000);
    fixture.change(1, &[leave(6)]);
    fixture.run_for(30_000);
    let metadata = fixture.metadata(1).unwrap();
    let owners_of = |fixture: &Fixture, key: &String| {
        let partition = metadata.state.partitions.of(fixture.row(key).token());
        let holders = metadata.state.placed(partition).holders();
        let next = metadata.state.ring.clockwise(partition).find(|node| !holders.contains(node));
        (holders.len() == 3 && next == Some(NodeId(6))).then_some(holders)
    };
    let mut keys = (0..400).map(|key| format!("key-{key}"));
    let (key, owners) =
        keys.find_map(|key| Some((owners_of(&fixture, &key)?, key))).map(|(o, k)| (k, o)).unwrap();
    owners.iter().filter(|owner| owner.0 != 7).for_each(|owner| fixture.stop(owner.0));
    fixture.run_for(6_000);
    for through in (1..=6).filter(|node| !owners.contains(&NodeId(*node))) {
        fixture.put(through, &key, "value");
    }
}

/// A wiped node stores no hints until an owner has told it the purge epoch. It may be the first fallback of a key.
#[test]
fn a_fallback_that_cannot_store_hints_yet_blocks_no_write() {
    for (nodes, quorum) in [(3, Quorum::new(1, 1, 1).unwrap()), (6, Quorum::DEFAULT)] {
        for wiped in 0..2 {
            let mut fixture = Fixture::with(nodes, quorum);
            let owners = fixture.owners("cart");
            let others: Vec<u64> = (1..=nodes).filter(|node| !owners.contains(node)).collect();
            let state = fixture.metadata(1).unwrap().state.clone();
            let partition = state.partitions.of(fixture.row("cart").token());
            let mut fallbacks = state.ring.clockwise(partition).filter(|node| others.contains(&node.0));
            let wiped = fallbacks.nth(wiped).unwrap().0;
            owners.iter().for_each(|&owner| fixture.stop(owner));
            fixture.stop(wiped);
            fixture.wipe(wiped);
            fixture.start(wiped);
            fixture.run_for(9_000);
            for &through in &others {
                let written = fixture.put_with(through, "cart", Some("milk"), &RequestOptions::default());
                assert!(written.is_ok(), "{quorum}, through {through}, with {wiped} wiped: {written:?}");
            }
        }
    }
}

#[test]
fn a_wiped_node_stands_in_for_owners_that_are_all_down() {
    let mut fixture = Fixture::of(5);
    let owners = fixture.owners("cart");
    let others: Vec<u64> = (1..=5).filter(|node| !owners.contains(node)).collect();
    fixture.put(1, "cart", "milk");
    fixture.delete(1, "cart");
    while fixture.object(owners[0], "cart").is_some() {
        fixture.run_for(60_000);
    }
    owners.iter().for_each(|&owner| fixture.stop(owner));
    fixture.stop(others[0]);
    fixture.wipe(others[0]);
    fixture.start(others[0]);
    fixture.connect(others[0]);
    fixture.run_for(12_000);
    fixture.put(others[1], "cart", "tea");

    // Hints under a wrong epoch would be quarantined.
    fixture.stop(others[1]);
    owners.iter().for_each(|&owner| fixture.start(owner));
    fixture.run_for(20_000);
    assert_eq!(fixture.get(owners[0], "cart"), ["tea"]);
}

#[test]
fn a_member_and_a_joiner_without_partitions_accept_every_write() {
    let mut fixture = Fixture::of(4);
    fixture.add_node(5);
    fixture.admin(1, Command::Pause { pause: true }).unwrap();
    let operation = fixture.change(1, &[join(5)]);
    fixture.run_for(3_000);
    (2..=4).for_each(|node| fixture.stop(node));
    fixture.run_for(6_000);
    for key in 0..100 {
        fixture.put([1, 5][key % 2], &format!("key-{key}"), &format!("value-{key}"));
    }
    (2..=4).for_each(|node| fixture.start(node));
    fixture.run_for(8_000);
    fixture.admin(1, Command::Cancel { operation }).unwrap();
    assert_eq!(fixture.wait(1, operation), OperationState::Cancelled);
    fixture.run_for(8_000);
    assert_readable(&mut fixture, 2, 100);
}

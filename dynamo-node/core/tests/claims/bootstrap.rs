//! Cluster bootstrap, and messages that race with it.

use crate::fixture::Fixture;
use dynamo_core::interface::message::{Body, BootstrapMessage, Delta, Envelope};
use dynamo_core::metadata::ClusterMetadata;
use dynamo_types::error::Failure;
use dynamo_types::id::NodeId;
use dynamo_types::level::Durability;
use dynamo_types::quorum::Quorum;
use dynamo_types::token::Partitions;
use dynamo_types::wire::admin::{Done, Init, InitMember};
use dynamo_types::wire::control::Command;

/// Captures the two bootstrap requests to node 3, then wipes and isolates it so that they can be replayed.
fn capture_bootstrap() -> (Fixture, Envelope, Envelope) {
    let mut fixture = Fixture::of(3);
    let delivered = |wanted: fn(&Body) -> bool| {
        let mut delivered = fixture.delivered.iter();
        delivered.find(|delivered| delivered.to == NodeId(3) && wanted(&delivered.body)).unwrap().clone()
    };
    let ask = delivered(|body| matches!(body, Body::Bootstrap(BootstrapMessage::Ask { .. })));
    let adopt = delivered(|body| matches!(body, Body::Bootstrap(BootstrapMessage::Adopt { .. })));
    fixture.stop(3);
    fixture.wipe(3);
    fixture.split(1, 3);
    fixture.split(2, 3);
    fixture.start(3);
    (fixture, ask, adopt)
}

/// Converts the initiator's metadata message into gossip from another member.
fn gossiped(adopt: &Envelope) -> Envelope {
    let Body::Bootstrap(BootstrapMessage::Adopt { metadata, .. }) = &adopt.body else { panic!("{adopt:?}") };
    let delta =
        Delta { metadata: Some(std::sync::Arc::new(ClusterMetadata::clone(metadata))), actors: Vec::new() };
    Envelope { from: NodeId(2), body: Body::Delta(delta), ..adopt.clone() }
}

/// A new node that took its first metadata from gossip would consider itself wiped. After a restart it would
/// need both peers to catch up, so one failure would block reads.
#[test]
fn gossip_during_bootstrap_does_not_mark_a_node_as_wiped() {
    let (mut fixture, ask, adopt) = capture_bootstrap();
    fixture.inject(ask);
    fixture.inject(gossiped(&adopt));
    assert!(fixture.metadata(3).is_none(), "its founder brings it");
    fixture.inject(adopt);
    assert_eq!(fixture.lacks_data(3), Some(false));
}

#[test]
fn gossip_delivers_metadata_after_the_initiator_crashes() {
    let (mut fixture, ask, adopt) = capture_bootstrap();
    fixture.inject(ask);
    fixture.run_for(25_000);
    fixture.inject(gossiped(&adopt));
    assert!(fixture.metadata(3).is_some());
    assert_eq!(fixture.lacks_data(3), Some(true), "nobody can tell it from a wiped one any more");
}

/// The administrator can reach all nodes, but two of them cannot reach each other.
#[test]
fn a_failed_bootstrap_names_unreachable_nodes_and_can_be_retried() {
    let mut fixture = Fixture::of(3);
    (1..=3).for_each(|node| fixture.stop(node));
    (4..=6).for_each(|node| fixture.add_node(node));
    fixture.split(4, 6);
    let member = |node: u64| InitMember {
        node: NodeId(node),
        name: format!("node-{node}").parse().unwrap(),
        address: ([127, 0, 0, 1], 7000 + u16::try_from(node).unwrap()).into(),
        zone: "zone".parse().unwrap(),
        weight: 1,
    };
    let init = |members: &[u64]| {
        let n = u8::try_from(members.len()).unwrap();
        Command::Init(Init {
            name: "second".parse().unwrap(),
            quorum: Quorum::majority(n).unwrap(),
            partitions: Partitions::new(16).unwrap(),
            strict: false,
            durability: Durability::Synced,
            value_bytes_max: 1024,
            buckets: Vec::new(),
            members: members.iter().map(|&node| member(node)).collect(),
        })
    };
    let refused = fixture.admin(4, init(&[4, 5, 6]));
    assert!(
        matches!(&refused, Err(Failure::Refused { reason })
            if reason.contains("node-4 cannot reach node-6 (127.0.0.1:7006): no cluster was created")),
        "{refused:?}"
    );
    assert!(matches!(fixture.admin(5, init(&[5, 4])), Ok(Done::Initialised { .. })));
}

//! Cluster bootstrap, and messages that race with it.

use crate::fixture::Fixture;
use dynamo_core::message::{Body, Delta, Envelope, Founding};
use dynamo_core::state::Declared;
use shared::error::Failure;
use shared::id::NodeId;
use shared::level::Durability;
use shared::quorum::Quorum;
use shared::token::Partitions;
use shared::wire::admin::{Admin, Done, Init, InitMember};

/// Captures the two bootstrap requests to node 3, then wipes and isolates it so that they can be replayed.
fn waiting_again() -> (Fixture, Envelope, Envelope) {
    let mut fixture = Fixture::of(3);
    let heard = |wanted: fn(&Body) -> bool| {
        let mut heard = fixture.heard.iter();
        heard.find(|heard| heard.to == NodeId(3) && wanted(&heard.body)).unwrap().clone()
    };
    let ask = heard(|body| matches!(body, Body::Founding(Founding::Ask { .. })));
    let adopt = heard(|body| matches!(body, Body::Founding(Founding::Adopt { .. })));
    fixture.stop(3);
    fixture.wipe(3);
    fixture.split(1, 3);
    fixture.split(2, 3);
    fixture.start(3);
    (fixture, ask, adopt)
}

/// Converts the initiator's metadata message into gossip from another member.
fn gossiped(adopt: &Envelope) -> Envelope {
    let Body::Founding(Founding::Adopt { declared, .. }) = &adopt.body else { panic!("{adopt:?}") };
    let delta = Delta { declared: Some(std::sync::Arc::new(Declared::clone(declared))), actors: Vec::new() };
    Envelope { from: NodeId(2), body: Body::Delta(delta), ..adopt.clone() }
}

/// A new node that took its first metadata from gossip would consider itself wiped. After a restart it would
/// need both peers to catch up, so one failure would block reads.
#[test]
fn gossip_that_overtakes_the_founder_does_not_make_a_new_node_a_wiped_one() {
    let (mut fixture, ask, adopt) = waiting_again();
    fixture.say(ask);
    fixture.say(gossiped(&adopt));
    assert!(fixture.declared(3).is_none(), "its founder brings it");
    fixture.say(adopt);
    assert_eq!(fixture.lacks_data(3), Some(false));
}

#[test]
fn a_promise_to_a_founder_that_died_ends_and_gossip_brings_the_state() {
    let (mut fixture, ask, adopt) = waiting_again();
    fixture.say(ask);
    fixture.pass(25_000);
    fixture.say(gossiped(&adopt));
    assert!(fixture.declared(3).is_some());
    assert_eq!(fixture.lacks_data(3), Some(true), "nobody can tell it from a wiped one any more");
}

/// The administrator can reach all nodes, but two of them cannot reach each other.
#[test]
fn a_founder_names_whom_it_does_not_reach_and_a_corrected_attempt_is_taken_at_once() {
    let mut fixture = Fixture::of(3);
    (1..=3).for_each(|node| fixture.stop(node));
    (4..=6).for_each(|node| fixture.arrive(node));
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
        Admin::Init(Init {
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

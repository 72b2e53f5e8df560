//! Rolling upgrades: a mixed cluster keeps serving and can roll back. New features wait until an
//! administrator finishes the upgrade.

use crate::fixture::{Fixture, RequestOptions};
use dynamo_core::interface::input::Input;
use dynamo_core::interface::message::Body;
use dynamo_types::error::Failure;
use dynamo_types::id::NodeId;
use dynamo_types::wire::admin::{Commit, Done};
use dynamo_types::wire::cluster::Program;
use dynamo_types::wire::control::Command;
use dynamo_types::wire::operation::OperationState;
use dynamo_types::wire::plan::Change;
use dynamo_types::wire::protocol::Protocol;

pub(crate) fn previous_release() -> Program {
    Program { version: "0.7.0".to_owned(), speaks: Protocol::OLDEST_LIVE }
}

/// Restarts a node on another release, and waits for peers to learn of it.
fn install(fixture: &mut Fixture, node: u64, program: Program) {
    fixture.program = program;
    fixture.stop(node);
    fixture.start(node);
    fixture.run_for(6_000);
}

fn protocols(fixture: &Fixture) -> Vec<Protocol> {
    (1..=3).map(|node| fixture.metadata(node).unwrap().state.protocol).collect()
}

fn finish(fixture: &mut Fixture) -> Result<Done, Failure> {
    let finished = fixture.admin(1, Command::FinishUpgrade(Protocol::NEWEST));
    fixture.run_for(2_000);
    finished
}

#[test]
fn a_cluster_is_upgraded_node_by_node_and_back_while_it_serves() {
    let mut fixture = Fixture::of_release(previous_release());
    fixture.put(1, "cart", "milk");
    let there = [1, 2, 3].map(|node| (node, Program::this()));
    let back = [3, 1, 2].map(|node| (node, previous_release()));
    for (step, (node, program)) in there.clone().into_iter().chain(back).chain(there).enumerate() {
        install(&mut fixture, node, program);
        for asked in 1..=3 {
            let key = format!("{step}-{asked}");
            fixture.put(asked, &key, "eggs");
            assert_eq!(fixture.get(asked % 3 + 1, &key), ["eggs"]);
            assert_eq!(fixture.get(asked, "cart"), ["milk"]);
        }
        assert_eq!(protocols(&fixture), [Protocol::OLDEST_LIVE; 3]);
    }
    assert!(matches!(finish(&mut fixture), Ok(Done::Set { .. })));
    assert_eq!(protocols(&fixture), [Protocol::NEWEST; 3]);
    assert_eq!(fixture.cluster(2).protocol, Protocol::NEWEST);
}

#[test]
fn ancestors_are_kept_only_after_the_upgrade_is_finished() {
    let mut fixture = Fixture::of_release(previous_release());
    (1..=3).for_each(|node| install(&mut fixture, node, Program::this()));
    fixture.put(1, "cart", "milk");
    fixture.update(1, "cart", "milk, eggs");
    assert!(fixture.object(1, "cart").unwrap().siblings.values().all(|sibling| sibling.lineage.is_none()));
    finish(&mut fixture).unwrap();
    let read = RequestOptions { context: Some(fixture.context(1, "cart")), ..RequestOptions::default() };
    fixture.put_with(1, "cart", Some("eggs"), &read).unwrap();
    fixture.put_with(2, "cart", Some("milk, 2 eggs"), &read).unwrap();
    let got = fixture.get_with(3, "cart", &RequestOptions::default()).unwrap();
    assert_eq!(got.ancestors[0].value, "milk, eggs".into());
}

#[test]
fn an_upgrade_is_finished_only_when_every_member_is_known_to_be_upgraded() {
    let mut fixture = Fixture::of_release(previous_release());
    install(&mut fixture, 1, Program::this());
    install(&mut fixture, 2, Program::this());
    let Err(Failure::Blocked { reasons }) = finish(&mut fixture) else { panic!("one of three is old") };
    assert!(
        matches!(reasons.as_slice(), [old] if old.starts_with("node-3 runs release 0.7.0")),
        "{reasons:?}"
    );
    assert_eq!(protocols(&fixture), [Protocol::OLDEST_LIVE; 3]);

    install(&mut fixture, 3, Program::this());
    fixture.stop(3);
    install(&mut fixture, 1, Program::this());
    let Err(Failure::Blocked { reasons }) = finish(&mut fixture) else { panic!("one was not heard of") };
    assert!(
        matches!(reasons.as_slice(), [silent] if silent.starts_with("node-3 has not reported")),
        "{reasons:?}"
    );
    install(&mut fixture, 3, Program::this());
    assert!(finish(&mut fixture).is_ok());
    let again = finish(&mut fixture);
    assert!(
        matches!(&again, Err(Failure::Refused { reason }) if reason.contains("no upgrade to finish")),
        "{again:?}"
    );
}

/// The member could not read the metadata afterwards, and would block every ring change.
#[test]
fn the_release_of_a_member_before_its_restart_does_not_finish_an_upgrade() {
    let mut fixture = Fixture::of_release(previous_release());
    (1..=3).for_each(|node| install(&mut fixture, node, Program::this()));
    fixture.is_lost = |body| matches!(body, Body::Digest(_));
    install(&mut fixture, 3, previous_release());
    let blocked = finish(&mut fixture);
    assert!(matches!(blocked, Err(Failure::Blocked { .. })), "{blocked:?}");
    assert_eq!(protocols(&fixture), [Protocol::OLDEST_LIVE; 3]);
}

#[test]
fn an_upgrade_can_be_finished_as_soon_as_the_last_member_has_reconnected() {
    for restarted in [1, 3] {
        let mut fixture = Fixture::of_release(previous_release());
        (1..=3).for_each(|node| install(&mut fixture, node, Program::this()));
        fixture.stop(restarted);
        fixture.start(restarted);
        for other in (1..=3).filter(|&other| other != restarted) {
            fixture.enqueue(restarted, Input::Connected(NodeId(other)));
            fixture.enqueue(other, Input::Connected(NodeId(restarted)));
        }
        fixture.settle();
        finish(&mut fixture).unwrap();
    }
}

#[test]
fn an_older_release_cannot_join_a_cluster_that_has_finished_its_upgrade() {
    let mut fixture = Fixture::of(3);
    assert_eq!(
        protocols(&fixture),
        [Protocol::NEWEST; 3],
        "whoever begins with one release has nothing to finish"
    );
    fixture.program = previous_release();
    fixture.add_node(4);
    let join = |name: &str| {
        let change = Change::Join { node: name.parse().unwrap(), weight: 1, zone: None };
        Command::stage(vec![change], None)
    };
    let refused = fixture.admin(1, join("node-4"));
    assert!(
        matches!(&refused, Err(Failure::Refused { reason }) if reason.contains("node-4 runs release 0.7.0")),
        "{refused:?}"
    );
    fixture.program = Program::this();
    fixture.add_node(5);
    assert!(matches!(fixture.admin(1, join("node-5")), Ok(Done::Staged { .. })));
}

fn stage_join(fixture: &mut Fixture) {
    let join = Change::Join { node: "node-4".parse().unwrap(), weight: 1, zone: None };
    fixture.admin(1, Command::stage(vec![join], None)).unwrap();
}

fn commit(fixture: &mut Fixture) -> Result<Done, Failure> {
    let plan = fixture.plan(1).id;
    fixture.admin(1, Command::Commit(Commit { plan, insist: true, without_majority: None }))
}

/// Such a node cannot decode the metadata, so neither its join nor a cancellation would end.
#[test]
fn an_older_release_that_was_staged_before_the_upgrade_finished_is_not_admitted() {
    let mut fixture = Fixture::of_release(previous_release());
    fixture.add_node(4);
    stage_join(&mut fixture);
    (1..=3).for_each(|node| install(&mut fixture, node, Program::this()));
    finish(&mut fixture).unwrap();
    let refused = commit(&mut fixture);
    assert!(
        matches!(&refused, Err(Failure::Refused { reason }) if reason.contains("node-4 runs release 0.7.0")),
        "{refused:?}"
    );

    fixture.stop(4);
    fixture.add_node(4);
    let Ok(Done::Committed { operation, .. }) = commit(&mut fixture) else { panic!("node-4 is upgraded") };
    assert_eq!(fixture.wait(1, operation), OperationState::Done);
}

#[test]
fn a_joiner_that_was_downgraded_unnoticed_is_named_with_the_way_out() {
    let mut fixture = Fixture::of(3);
    fixture.add_node(4);
    stage_join(&mut fixture);
    fixture.stop(4);
    let Ok(Done::Committed { operation, .. }) = commit(&mut fixture) else { panic!("node-4 seemed fine") };
    install(&mut fixture, 4, previous_release());
    let stall = |fixture: &mut Fixture| fixture.cluster(1).operations.remove(0).stalled.unwrap_or_default();
    assert!(stall(&mut fixture).starts_with("node-4 runs release 0.7.0"), "{}", stall(&mut fixture));

    fixture.admin(1, Command::Cancel { operation }).unwrap();
    fixture.run_for(6_000);
    assert!(stall(&mut fixture).ends_with("upgrade it, or stop it"), "{}", stall(&mut fixture));
    fixture.stop(4);
    assert_eq!(fixture.wait(1, operation), OperationState::Cancelled);
}

#[test]
fn a_member_that_was_downgraded_unnoticed_is_named_when_it_blocks_a_ring_change() {
    let mut fixture = Fixture::of(3);
    fixture.add_node(4);
    install(&mut fixture, 3, previous_release());
    let join = Change::Join { node: "node-4".parse().unwrap(), weight: 1, zone: None };
    let operation = fixture.change(1, &[join]);
    fixture.run_for(6_000);
    let stall = fixture.cluster(1).operations.remove(0).stalled.unwrap_or_default();
    assert!(stall.starts_with("node-3 runs release 0.7.0") && stall.ends_with("upgrade it"), "{stall}");

    install(&mut fixture, 3, Program::this());
    assert_eq!(fixture.wait(1, operation), OperationState::Done);
}

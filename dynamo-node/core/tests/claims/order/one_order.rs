//! Puts, updates and scripts take turns on a key (rule P19).

use dynamo_core::ids::CallId;
use dynamo_core::interface::input::Input;
use dynamo_core::interface::message::{Body, Turn};
use dynamo_core::version::Actor;
use dynamo_types::error::Failure;
use dynamo_types::id::{NodeId, RequestId};
use dynamo_types::wire::admin::BucketExpects;
use dynamo_types::wire::cluster::Phase;
use dynamo_types::wire::control::Command;
use dynamo_types::wire::plan::Change;
use dynamo_types::wire::rpc::{Answer, Request, Stamping, Verb};
use dynamo_types::wire::update::{Contents, Expiry, Operation, Output, SetCondition, TtlCondition, Update};

use crate::consensus::updated;
use crate::fixture::{Fixture, RequestOptions};
use crate::types::{KEY, cluster, contents, get, run, send, split, update};

const INCR: Operation = Operation::Increment(1);

fn plain(fixture: &Fixture, operation: Operation) -> Update {
    let mut update = update(fixture, vec![operation]);
    update.allows_resets = true;
    update
}

fn set_nx(value: &'static str) -> Operation {
    Operation::Set {
        value: value.into(),
        expiry: Some(Expiry::Never),
        condition: SetCondition::Absent,
        returns_old: false,
    }
}

fn submit(fixture: &mut Fixture, node: u64, operation: Operation) -> CallId {
    fixture.submit(4_000, node, None, Verb::Update(plain(fixture, operation)))
}

fn output(fixture: &mut Fixture, call: CallId) -> Output {
    fixture.settle();
    updated(fixture.await_reply(call)).unwrap().results.remove(0).unwrap()
}

fn execute(fixture: &mut Fixture, node: u64, operation: Operation) -> Output {
    let call = submit(fixture, node, operation);
    output(fixture, call)
}

/// Sends the first round of a put from a slow clock, and returns its second.
fn outranked_put(fixture: &mut Fixture, node: u64, value: &str) -> Request {
    let put = Verb::Put(fixture.put_of(KEY, Some(value), &RequestOptions::default()));
    let mut request = Request::new(RequestId(u128::MAX), fixture.now_ms, 4_000, put);
    request.options.stamping = Stamping::At((fixture.now_ms - 500) * 1_000);
    let Ok(Answer::Outranked(rank)) = fixture.send(node, request.clone()) else { panic!("not outranked") };
    request.options.stamping = Stamping::Above(rank);
    request
}

#[test]
fn a_put_survives_a_concurrent_set_nx_at_every_offset() {
    let (mut fixture, [a, b, c, _]) = cluster();
    for offset in 0..60 {
        execute(&mut fixture, a, Operation::Delete);
        fixture.run_for(50);
        let conditional = submit(&mut fixture, b, set_nx("stale"));
        (0..offset).for_each(|_| fixture.step());
        fixture.put(c, KEY, "fresh");
        output(&mut fixture, conditional);
        assert_eq!(fixture.get(a, KEY), ["fresh"], "offset {offset}");
    }
}

#[test]
fn one_of_several_deletes_wins() {
    let (mut fixture, nodes) = cluster();
    fixture.put(nodes[3], KEY, "token");
    let calls = nodes.map(|node| submit(&mut fixture, node, Operation::Delete));
    assert_eq!(calls.into_iter().filter(|&call| output(&mut fixture, call) == Output::Flag(true)).count(), 1);
}

#[test]
fn nodes_that_disagree_on_the_coordinator_take_turns() {
    let (mut fixture, [a, b, ..]) = cluster();
    run(&mut fixture, a, INCR).unwrap();
    // Only the drained node knows of its drain, so the two forward to each other.
    fixture.lose(a, b);
    fixture.admin(a, Command::Drain { drain: true }).unwrap();
    fixture.heal();
    let calls = [a, b, a, b].map(|node| submit(&mut fixture, node, INCR));
    let counts = calls.map(|call| output(&mut fixture, call));
    assert!((2..=5).all(|count| counts.contains(&Output::Integer(count))), "{counts:?}");
}

#[test]
fn a_stable_cluster_takes_a_partition_over_once() {
    let (mut fixture, nodes) = cluster();
    fixture.put(nodes[0], KEY, "0");
    fixture.delivered.clear();
    for node in nodes {
        fixture.run_for(3_000);
        fixture.put(node, KEY, "1");
        assert_eq!(execute(&mut fixture, node, INCR), Output::Integer(2));
    }
    assert_eq!(fixture.count_delivered(|body| matches!(body, Body::Turn(_))), 0);
}

#[test]
fn no_update_runs_between_the_rounds_of_a_put_even_across_a_drain() {
    for drain in [false, true] {
        let (mut fixture, [a, b, c, _]) = cluster();
        run(&mut fixture, a, INCR).unwrap();
        let second_round = outranked_put(&mut fixture, c, "100");
        fixture.admin(a, Command::Drain { drain }).unwrap();
        let increment = submit(&mut fixture, b, INCR);
        fixture.run_for(100);
        fixture.send(c, second_round).unwrap();
        assert_eq!(
            updated(fixture.take_result(increment).unwrap()).unwrap().results,
            [Ok(Output::Integer(101))]
        );
    }
}

#[test]
fn a_second_round_follows_its_partition_to_the_new_owners() {
    let (mut fixture, [a, b, ..]) = cluster();
    run(&mut fixture, a, INCR).unwrap();
    let second_round = outranked_put(&mut fixture, a, "100");
    fixture.change(b, &[Change::Leave { node: crate::ring::name(a) }]);
    let is_reader = |fixture: &Fixture| {
        let state = &fixture.metadata(a).unwrap().state;
        state.placed(state.partitions.of(fixture.row(KEY).token())).readers().contains(&NodeId(a))
    };
    while is_reader(&fixture) {
        fixture.advance(1);
    }
    assert!(matches!(fixture.send(a, second_round), Ok(Answer::Written(_))));
    assert_eq!(fixture.get(b, KEY), ["100"]);
}

#[test]
fn a_sender_that_dies_between_its_rounds_neither_blocks_nor_changes_the_key() {
    let (mut fixture, [a, b, c, _]) = cluster();
    run(&mut fixture, a, INCR).unwrap();
    outranked_put(&mut fixture, c, "100");
    assert_eq!(execute(&mut fixture, b, INCR), Output::Integer(2));
}

#[test]
fn a_put_succeeds_behind_an_update_that_has_no_majority() {
    let (mut fixture, [a, b, c, _]) = cluster();
    fixture.put(a, KEY, "old");
    [b, c].into_iter().for_each(|node| fixture.stop(node));
    let blocked = submit(&mut fixture, a, Operation::Append("er".into()));
    assert_eq!(fixture.put(a, KEY, "new").fallbacks, 1);
    assert!(fixture.await_reply(blocked).is_err());
}

#[test]
fn writes_go_on_when_the_coordinator_dies_or_recalls_are_lost() {
    let (mut fixture, [a, b, c, d]) = cluster();
    fixture.put(a, KEY, "1");
    fixture.run_for(50);
    fixture.stop(a);
    fixture.is_lost = |body| matches!(body, Body::Turn(Turn::Recall { .. }));
    fixture.put(c, KEY, "2");
    assert_eq!(execute(&mut fixture, d, INCR), Output::Integer(3));
    assert_eq!(fixture.get(b, KEY), ["3"]);
}

#[test]
fn a_delete_that_reaches_a_thawed_coordinator_erases_no_later_write() {
    let (mut fixture, [a, b, ..]) = cluster();
    execute(&mut fixture, b, Operation::Delete);
    let mut late = fixture
        .delivered
        .iter()
        .rfind(|delivered| matches!(delivered.body, Body::Forward { .. }))
        .unwrap()
        .clone();
    if let Body::Forward { op, .. } = &mut late.body {
        // Under another id it is no duplicate.
        op.incarnation ^= 1;
    }
    fixture.run_for(5_000);
    fixture.put(b, KEY, "later");
    fixture.inject(late);
    fixture.run_for(100);
    assert_eq!(fixture.get(a, KEY), ["later"]);
}

#[test]
fn a_fallback_does_not_overtake_a_responsive_owner() {
    let (mut fixture, [a, b, c, _]) = cluster();
    fixture.stop(a);
    fixture.run_for(6_000);
    fixture.put(b, KEY, "old");
    for is_read in [false, true] {
        fixture.heal();
        fixture.run_for(2_000);
        fixture.lose(c, b);
        let verb = if is_read {
            Verb::Get(get(&fixture))
        } else {
            Verb::Put(fixture.put_of(KEY, Some("new"), &RequestOptions::default()))
        };
        let call = fixture.begin(4_000, b, None, verb);
        assert_eq!(fixture.take_result(call), None);
        fixture.await_reply(call).unwrap();
    }
}

#[test]
fn an_owner_that_leaves_stops_coordinating_before_its_partitions_move() {
    let (mut fixture, [a, b, c, _]) = cluster();
    let node = fixture.metadata(b).unwrap().state.members[&NodeId(a)].name.clone();
    fixture.change(b, &[Change::Leave { node }]);
    execute(&mut fixture, c, set_nx("lock"));
    assert_eq!(fixture.object(c, KEY).unwrap().accepted().node, NodeId(b));
    let transition = fixture.metadata(b).unwrap().state.transition.clone().unwrap();
    assert!(transition.moves.values().all(|moving| moving.phase == Phase::Old));
}

#[test]
fn deleting_a_missing_key_beats_an_earlier_write_on_the_other_side() {
    let (mut fixture, [a, b, c, d]) = cluster();
    split(&mut fixture, &[a, b], &[c, d]);
    fixture.put(c, KEY, "session");
    fixture.run_for(50);
    assert_eq!(execute(&mut fixture, a, Operation::Delete), Output::Flag(false));
    fixture.heal();
    fixture.run_for(10_000);
    assert_eq!(contents(&mut fixture, c), Contents::Absent);
}

#[test]
fn a_ttl_change_loses_to_an_unseen_put_and_keeps_a_lock_under_consensus() {
    let (mut fixture, [a, b, c, d]) = cluster();
    let expire = || Operation::Expire(Expiry::After(60_000), TtlCondition::Always);
    execute(&mut fixture, a, set_nx("lock"));
    assert_eq!(execute(&mut fixture, b, expire()), Output::Flag(true));
    assert!(fixture.object(a, KEY).unwrap().dots().all(|dot| dot.actor == Actor::CONSENSUS));

    fixture.put(a, KEY, "old");
    split(&mut fixture, &[a, b], &[c, d]);
    fixture.put(c, KEY, "new");
    fixture.run_for(50);
    assert_eq!(execute(&mut fixture, a, expire()), Output::Flag(true));
    fixture.heal();
    fixture.run_for(10_000);
    assert_eq!(contents(&mut fixture, a), Contents::Value("new".into(), None));
}

#[test]
fn a_reservation_holds_back_writers_until_its_commit_or_a_timeout() {
    let (mut fixture, [a, b, c, _]) = cluster();
    let mut read = update(&fixture, Vec::new());
    read.returns_contents = true;
    read.reservation = Some(7);
    let version = send(&mut fixture, b, read.clone()).unwrap().version;
    let increment = submit(&mut fixture, c, INCR);
    fixture.run_for(100);
    let mut commit = update(&fixture, vec![Operation::Increment(10)]).only_if(version.into());
    commit.reservation = Some(7);
    assert!(send(&mut fixture, b, commit).unwrap().is_applied);
    assert_eq!(output(&mut fixture, increment), Output::Integer(11));

    send(&mut fixture, b, read).unwrap();
    assert_eq!(execute(&mut fixture, a, INCR), Output::Integer(12));
}

#[test]
fn a_late_plain_write_does_not_return_in_a_converted_bucket() {
    let (mut fixture, [a, b, c, d]) = cluster();
    let convert = Command::ConfigureBucket {
        name: "b".parse().unwrap(),
        expects: BucketExpects::Present,
        patch: patch!(linearizable: Some(true)).into(),
    };
    split(&mut fixture, &[4], &[1, 2, 3]);
    assert!(matches!(fixture.admin(1, convert.clone()), Err(Failure::Refused { .. })));
    fixture.heal();
    fixture.run_for(2_000);

    // The write reaches one owner, and stays there until the key is deleted.
    split(&mut fixture, &[a, b, d], &[c]);
    fixture
        .put_with(c, KEY, Some("late"), &RequestOptions { w: Some(1), ..RequestOptions::default() })
        .unwrap();
    fixture.is_lost =
        |body| matches!(body, Body::Replicate(_) | Body::ReplicateEncoded(_) | Body::AntiEntropy(_));
    fixture.heal();
    fixture.run_for(2_000);
    fixture.admin(1, convert).unwrap();
    fixture.run_for(2_000);
    split(&mut fixture, &[a, b, d], &[c]);
    fixture.put_with(a, KEY, None, &RequestOptions::default()).unwrap();
    fixture.is_lost = |_| false;
    fixture.heal();
    fixture.run_for(30_000);
    assert_eq!(contents(&mut fixture, c), Contents::Absent);
}

/// As during a ring change. An update that passed it would outrank it, and be undone by its second round.
#[test]
fn a_put_keeps_its_turn_while_a_replica_fetches_newer_metadata() {
    let (mut fixture, [a, b, c, _]) = cluster();
    fixture.put(a, KEY, "1");
    fixture.run_for(500);
    let mut refusal = fixture
        .delivered
        .iter()
        .rfind(|sent| (sent.from, sent.to) == (NodeId(c), NodeId(a)))
        .unwrap()
        .clone();
    fixture.lose(a, c);
    let put = fixture.put_of(KEY, Some("10"), &RequestOptions { w: Some(3), ..RequestOptions::default() });
    let put = fixture.begin(4_000, a, None, Verb::Put(put));
    let op = fixture.delivered.iter().rev().find_map(|sent| match sent.body {
        Body::Stored { op, .. } if sent.from == NodeId(b) => Some(op),
        _ => None,
    });
    fixture.heal();
    refusal.body = Body::WrongPlacement { op: op.unwrap() };
    fixture.enqueue(a, Input::Peer(refusal));

    assert_eq!(execute(&mut fixture, a, INCR), Output::Integer(11));
    fixture.await_reply(put).unwrap();
    assert_eq!(execute(&mut fixture, a, INCR), Output::Integer(12));
}

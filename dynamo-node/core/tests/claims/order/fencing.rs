//! Replicas fence a former coordinator, so that a failover is both quick and in order (rule P19).

use std::collections::BTreeSet;

use dynamo_core::gateway::{Next, Retries};
use dynamo_core::ids::CallId;
use dynamo_core::interface::input::Input;
use dynamo_core::interface::message::{Body, Question, Turn};
use dynamo_core::record::Motion;
use dynamo_types::error::{Failure, Outcome};
use dynamo_types::id::{NodeId, RequestId};
use dynamo_types::map::ConflictPolicy;
use dynamo_types::wire::admin::BucketExpects;
use dynamo_types::wire::control::Command;
use dynamo_types::wire::rpc::{Answer, Request, Stamping, Verb};
use dynamo_types::wire::update::{Contents, Expiry, Operation, Output, SetCondition, Update};

use crate::consensus::{updated, with_bucket};
use crate::fixture::{Fixture, RequestOptions};
use crate::ring::join;
use crate::types::{KEY, cluster, run, split, update};

const INCR: Operation = Operation::Increment(1);

/// Starts an update as the Redis gateway sends it.
fn begin(fixture: &mut Fixture, node: u64, key: &str, operation: Operation) -> CallId {
    let mut update =
        Update::new(fixture.bucket(), fixture.row(key).key().clone(), vec![operation]).or_convergent();
    update.allows_resets = true;
    update.convergent.iter_mut().for_each(|quorums| quorums.needs_majority = true);
    fixture.begin(4_000, node, None, Verb::Update(update))
}

fn stamped_put(fixture: &Fixture, value: &str) -> Request {
    let put = Verb::Put(fixture.put_of(KEY, Some(value), &RequestOptions::default()));
    let mut request = Request::new(RequestId(u128::from(u64::MAX)), fixture.now_ms, 4_000, put);
    request.options.stamping = Stamping::At(fixture.now_ms * 1_000);
    request
}

fn finish(fixture: &mut Fixture, call: CallId) -> Result<Output, Failure> {
    Ok(updated(fixture.await_reply(call))?.results.remove(0).unwrap())
}

fn exact(fixture: &mut Fixture, node: u64, operation: Operation) -> Result<Output, Failure> {
    let call = begin(fixture, node, KEY, operation);
    finish(fixture, call)
}

/// Leaves the first owner with an update that it has applied, but not replicated, and cuts it off.
fn interrupt(fixture: &mut Fixture, [a, b, c, d]: [u64; 4], key: &str, operation: Operation) -> CallId {
    fixture.is_lost = |body| matches!(body, Body::Replicate(_) | Body::ReplicateEncoded(_));
    let call = begin(fixture, a, key, operation);
    [b, c, d].into_iter().for_each(|other| fixture.split(a, other));
    fixture.is_lost = |_| false;
    call
}

/// Advances time by single milliseconds until a call completes.
fn time(fixture: &mut Fixture, call: CallId) -> (u64, Result<Answer, Failure>) {
    for waited_ms in 0..5_000 {
        if let Some(result) = fixture.take_result(call) {
            return (waited_ms, result);
        }
        fixture.advance(1);
    }
    panic!("no reply at all");
}

#[test]
fn a_former_coordinator_cannot_finish_an_update_that_its_successor_has_missed() {
    for (operation, reply) in [(INCR, Output::Integer(2)), (Operation::Delete, Output::Flag(true))] {
        let (mut fixture, nodes @ [a, b, ..]) = cluster();
        exact(&mut fixture, a, INCR).unwrap();
        let interrupted = interrupt(&mut fixture, nodes, KEY, operation.clone());
        assert_eq!(exact(&mut fixture, b, operation), Ok(reply));
        fixture.heal();
        assert!(matches!(finish(&mut fixture, interrupted), Err(Failure::OutcomeUnknown { .. })));
    }
}

#[test]
fn an_interrupted_delete_of_a_missing_key_has_an_unknown_outcome() {
    let (mut fixture, nodes @ [a, ..]) = cluster();
    exact(&mut fixture, a, Operation::Delete).unwrap();
    let interrupted = interrupt(&mut fixture, nodes, KEY, Operation::Delete);
    assert!(matches!(finish(&mut fixture, interrupted), Err(Failure::OutcomeUnknown { .. })));
}

#[test]
fn a_promise_outlasts_a_restart() {
    let (mut fixture, nodes @ [a, b, c, _]) = cluster();
    exact(&mut fixture, a, INCR).unwrap();
    let interrupted = interrupt(&mut fixture, nodes, KEY, INCR);
    assert_eq!(exact(&mut fixture, b, INCR), Ok(Output::Integer(2)));
    fixture.stop(c);
    fixture.heal();
    fixture.split(a, b);
    fixture.start_serving(&[c]);
    assert!(matches!(finish(&mut fixture, interrupted), Err(Failure::OutcomeUnknown { .. })));
}

#[test]
fn a_read_from_before_a_restart_does_not_wait_for_the_next_owner_that_restarts() {
    let (mut fixture, [a, b, c, _]) = cluster();
    exact(&mut fixture, a, INCR).unwrap();
    fixture.stop(c);
    fixture.run_for(2_000);
    fixture.stop(b);
    fixture.delay_links(&[[a, b]], 20);
    let call = begin(&mut fixture, a, KEY, INCR);
    fixture.start_serving(&[b]);
    let (waited_ms, result) = time(&mut fixture, call);
    let is_certain = result.as_ref().err().is_none_or(|failure| failure.outcome() != Outcome::Unknown);
    assert!(waited_ms <= 500 && is_certain, "{result:?} after {waited_ms} simulated ms");
}

#[test]
fn a_former_coordinator_finishes_its_updates_of_other_keys() {
    let (mut fixture, nodes @ [a, b, ..]) = cluster();
    let partitions = fixture.metadata(a).unwrap().state.partitions;
    let partition_of = |key: &str| partitions.of(fixture.row(key).token());
    let mut keys = (0..1_000).map(|number| format!("key-{number}"));
    let neighbour = keys.find(|key| partition_of(key) == partition_of(KEY)).unwrap();
    exact(&mut fixture, a, INCR).unwrap();
    let interrupted = interrupt(&mut fixture, nodes, &neighbour, INCR);
    assert_eq!(exact(&mut fixture, b, INCR), Ok(Output::Integer(2)));
    fixture.heal();
    assert_eq!(finish(&mut fixture, interrupted), Ok(Output::Integer(1)));
}

#[test]
fn owners_that_cannot_reach_each_other_never_repeat_a_number() {
    let (mut fixture, [a, b, ..]) = cluster();
    split(&mut fixture, &[a], &[b]);
    let mut counts = Vec::new();
    for _ in 0..10 {
        let calls = [a, b].map(|node| (node, begin(&mut fixture, node, KEY, INCR)));
        for (node, call) in calls {
            // A gateway retries what has written nothing.
            let count = match finish(&mut fixture, call) {
                Err(Failure::QuorumNotMet { .. }) => exact(&mut fixture, node, INCR),
                result => result,
            };
            counts.push(count.unwrap());
        }
    }
    assert!((1..=20).all(|count| counts.contains(&Output::Integer(count))), "{counts:?}");
}

#[test]
fn only_an_exact_reply_needs_a_majority() {
    let (mut fixture, [a, b, c, d]) = cluster();
    exact(&mut fixture, a, INCR).unwrap();
    split(&mut fixture, &[a, d], &[b, c]);
    assert_eq!(exact(&mut fixture, b, INCR), Ok(Output::Integer(2)));
    for operation in [INCR, Operation::Delete] {
        assert!(matches!(exact(&mut fixture, a, operation), Err(Failure::QuorumNotMet { .. })));
    }
    assert_eq!(run(&mut fixture, a, Operation::Increment(10)), Ok(Output::Integer(11)));
    fixture.heal();
    fixture.run_for(10_000);
    assert_eq!(exact(&mut fixture, c, INCR), Ok(Output::Integer(13)));
}

#[test]
fn a_bucket_with_a_lower_r_counts_without_a_majority() {
    let (mut fixture, [a, b, c, d]) = cluster();
    let patch = patch!(r: Some(Some(1))).into();
    let lower =
        Command::ConfigureBucket { name: "b".parse().unwrap(), expects: BucketExpects::Present, patch };
    fixture.admin(a, lower).unwrap();
    split(&mut fixture, &[a, d], &[b, c]);
    assert_eq!(exact(&mut fixture, a, INCR), Ok(Output::Integer(1)));
}

#[test]
fn a_node_that_reaches_nobody_stores_no_update() {
    let (mut fixture, [a, b, c, d]) = cluster();
    run(&mut fixture, a, INCR).unwrap();
    [b, c, d].into_iter().for_each(|other| fixture.split(a, other));
    assert!(matches!(run(&mut fixture, a, INCR), Err(Failure::QuorumNotMet { .. })));
    fixture.heal();
    fixture.run_for(10_000);
    assert_eq!(fixture.get(b, KEY), ["1"]);
}

#[test]
fn an_owner_that_first_regains_a_fallback_waits_for_the_other_owners() {
    let (mut fixture, [a, b, c, d]) = cluster();
    [a, c, d].into_iter().for_each(|other| fixture.split(b, other));
    fixture.run_for(6_000);
    exact(&mut fixture, a, INCR).unwrap();
    // The fallback misses the second increment.
    [a, c].into_iter().for_each(|other| fixture.split(d, other));
    assert_eq!(exact(&mut fixture, a, INCR), Ok(Output::Integer(2)));
    fixture.heal();
    [a, c].into_iter().for_each(|other| fixture.split(b, other));
    fixture.is_lost = |body| matches!(body, Body::Stored { .. });
    fixture.connect(b);
    fixture.settle();
    fixture.is_lost = |_| false;
    let update = Update::new(fixture.bucket(), fixture.row(KEY).key().clone(), vec![INCR]).or_convergent();
    let call = fixture.begin(4_000, b, None, Verb::Update(update));
    fixture.advance(10);
    fixture.heal();
    fixture.connect(b);
    assert_eq!(finish(&mut fixture, call), Ok(Output::Integer(3)));
}

#[test]
fn a_put_leaves_a_dead_coordinator_within_milliseconds() {
    for position in 1..4 {
        let (mut fixture, nodes @ [a, b, ..]) = cluster();
        fixture.put(a, KEY, "old");
        // The fixture's usual steps would count as delays of every node.
        (0..18_000).for_each(|_| fixture.advance(1));
        fixture.stop(a);
        let put = Verb::Put(fixture.put_of(KEY, Some("new"), &RequestOptions::default()));
        let call = fixture.begin(4_000, nodes[position], None, put);
        let (waited_ms, result) = time(&mut fixture, call);
        assert!(waited_ms <= 30 && result.is_ok(), "{result:?} after {waited_ms} simulated ms");
        assert_eq!(fixture.get(b, KEY), ["new"]);
    }
}

#[test]
fn a_put_does_not_fence_the_updates_of_a_coordinator_for_one_slow_round_trip() {
    let (mut fixture, [a, b, c, _]) = cluster();
    exact(&mut fixture, a, INCR).unwrap();
    (0..18_000).for_each(|_| fixture.advance(1));
    fixture.delay_links(&[[a, b], [a, c]], 8);
    let put = Verb::Put(fixture.put_of(KEY, Some("100"), &RequestOptions::default()));
    let mut calls = vec![begin(&mut fixture, a, KEY, INCR)];
    calls.push(fixture.begin(4_000, b, None, put));
    for call in calls {
        time(&mut fixture, call).1.unwrap();
    }
}

#[test]
fn a_coordinator_that_is_steadily_a_little_slow_keeps_its_puts() {
    let (mut fixture, [a, b, c, d]) = cluster();
    fixture.put(a, KEY, "old");
    fixture.delay_links(&[[a, b], [a, c], [a, d]], 14);
    (0..18_000).for_each(|_| fixture.advance(1));
    let takeovers =
        |fixture: &Fixture| fixture.count_delivered(|body| matches!(body, Body::Turn(Turn::Prepare { .. })));
    let before = takeovers(&fixture);
    let put = Verb::Put(fixture.put_of(KEY, Some("new"), &RequestOptions::default()));
    let call = fixture.begin(4_000, b, None, put);
    time(&mut fixture, call).1.unwrap();
    assert_eq!(takeovers(&fixture), before);
}

#[test]
fn a_coordinator_is_not_fenced_for_a_delay_that_has_ended() {
    for is_put in [true, false] {
        let (mut fixture, [a, b, ..]) = cluster();
        (0..18_000).for_each(|_| fixture.advance(1));
        fixture.delay_links(&[[a, b]], 600);
        (0..3_000).for_each(|_| fixture.advance(1));
        fixture.set_delay(0);
        (0..2_000).for_each(|_| fixture.advance(1));
        exact(&mut fixture, a, INCR).unwrap();
        fixture.is_lost = |body| matches!(body, Body::Replicate(_) | Body::ReplicateEncoded(_));
        let running = begin(&mut fixture, a, KEY, INCR);
        fixture.is_lost = |_| false;
        let next = if is_put {
            let put = Verb::Put(fixture.put_of(KEY, Some("100"), &RequestOptions::default()));
            fixture.begin(4_000, b, None, put)
        } else {
            begin(&mut fixture, b, KEY, INCR)
        };
        for call in [running, next] {
            time(&mut fixture, call).1.unwrap();
        }
    }
}

#[test]
fn an_update_waits_for_a_coordinator_whose_delay_has_ended() {
    let (mut fixture, [a, b, c, d]) = cluster();
    (0..18_000).for_each(|_| fixture.advance(1));
    // The delay has to meet a probe.
    let probes = |fixture: &Fixture| {
        let from_b = fixture.delivered.iter().filter(|sent| (sent.from, sent.to) == (NodeId(b), NodeId(a)));
        from_b.filter(|sent| matches!(sent.body, Body::Probe(_))).count()
    };
    fixture.delivered.clear();
    while probes(&fixture) == 0 {
        fixture.advance(1);
    }
    (10..fixture.config.ping_interval_ms).for_each(|_| fixture.advance(1));
    exact(&mut fixture, b, INCR).unwrap();
    fixture.is_lost = |body| matches!(body, Body::Replicate(_) | Body::ReplicateEncoded(_));
    let call = begin(&mut fixture, b, KEY, INCR);
    fixture.delay_links(&[[a, b], [a, c], [a, d]], 260);
    (0..140).for_each(|_| fixture.advance(1));
    fixture.set_delay(0);
    (0..760).for_each(|_| fixture.advance(1));
    assert!(fixture.status(b).peers.iter().any(|peer| peer.node == NodeId(a) && peer.outlier.is_some()));
    fixture.is_lost = |_| false;
    time(&mut fixture, call).1.unwrap();
}

#[test]
fn a_restarted_owner_does_not_fence_its_substitute_before_they_connect() {
    let (mut fixture, [a, b, c, _]) = cluster();
    fixture.stop(a);
    fixture.run_for(5_000);
    exact(&mut fixture, b, INCR).unwrap();
    fixture.split(a, b);
    fixture.start_serving(&[a]);
    fixture.delay_links(&[[b, c]], 80);
    let update = begin(&mut fixture, b, KEY, INCR);
    let put = Verb::Put(fixture.put_of(KEY, Some("100"), &RequestOptions::default()));
    let put = fixture.begin(4_000, a, None, put);
    (0..100).for_each(|_| fixture.advance(1));
    fixture.heal();
    for call in [update, put] {
        time(&mut fixture, call).1.unwrap();
    }
}

#[test]
fn a_restarted_owner_is_not_fenced_by_one_that_it_has_yet_to_connect_to() {
    let (mut fixture, [a, b, ..]) = cluster();
    fixture.stop(a);
    fixture.run_for(6_000);
    fixture.split(a, b);
    fixture.start(a);
    assert_eq!(exact(&mut fixture, a, INCR), Ok(Output::Integer(1)));
    fixture.run_for_precisely(100);
    fixture.is_lost = |body| matches!(body, Body::Replicate(_) | Body::ReplicateEncoded(_));
    let first = begin(&mut fixture, a, KEY, INCR);
    fixture.is_lost = |_| false;
    let second = begin(&mut fixture, b, KEY, INCR);
    fixture.run_for_precisely(100);
    fixture.heal();
    for (call, expected) in [(first, 2), (second, 3)] {
        assert_eq!(updated(time(&mut fixture, call).1).unwrap().results, [Ok(Output::Integer(expected))]);
    }
}

#[test]
fn an_update_that_reached_a_dying_coordinator_is_unknown_within_a_second() {
    for (policy, is_linearizable) in [(ConflictPolicy::Lww, false), (ConflictPolicy::Siblings, true)] {
        let mut fixture = with_bucket(policy, is_linearizable);
        let [a, b, _] = fixture.owners(KEY).try_into().unwrap();
        exact(&mut fixture, b, INCR).unwrap();
        fixture.stop(a);
        let call = begin(&mut fixture, b, KEY, INCR);
        let (waited_ms, result) = time(&mut fixture, call);
        assert!(matches!(result, Err(Failure::OutcomeUnknown { .. })), "{result:?}");
        assert!(waited_ms <= 1_000, "{waited_ms} simulated ms");
    }
}

#[test]
fn the_read_of_a_script_is_retried_after_it_reached_a_dying_coordinator() {
    for is_linearizable in [false, true] {
        let mut fixture = with_bucket(ConflictPolicy::Lww, is_linearizable);
        let [a, b, _] = fixture.owners(KEY).try_into().unwrap();
        exact(&mut fixture, b, INCR).unwrap();
        let mut read = Update::new(fixture.bucket(), fixture.row(KEY).key().clone(), Vec::new());
        read.returns_contents = true;
        read.reservation = Some(1);
        let request = Request::new(RequestId(1_000), fixture.now_ms, 5_000, Verb::Update(read));
        let mut retries = Retries::new(request);
        fixture.stop(a);

        let first = fixture.send(b, retries.request(5_000));
        let next = retries.next(first, 4_000);
        assert!(matches!(next, Next::Again(_)), "{is_linearizable}: {next:?}");
        let found = updated(fixture.send(b, retries.request(4_000))).unwrap();
        assert_eq!(found.contents, Some(Contents::Value("1".into(), None)));
    }
}

#[test]
fn an_update_is_sent_over_a_new_connection_only_after_a_probe() {
    let (mut fixture, [a, b, c, d]) = cluster();
    exact(&mut fixture, d, INCR).unwrap();
    fixture.is_lost = |body| matches!(body, Body::ProbeReply(_));
    [a, b, c].into_iter().for_each(|owner| fixture.enqueue(d, Input::Connected(NodeId(owner))));
    fixture.lose(d, a);
    let call = begin(&mut fixture, d, KEY, INCR);
    fixture.is_lost = |_| false;
    fixture.heal();
    assert_eq!(finish(&mut fixture, call), Ok(Output::Integer(2)));
}

#[test]
fn an_update_that_waits_for_the_hung_disk_of_its_coordinator_is_unknown_within_a_second() {
    let (mut fixture, [a, b, ..]) = cluster();
    exact(&mut fixture, b, INCR).unwrap();
    fixture.hang_disk(a);
    let call = begin(&mut fixture, b, KEY, INCR);
    let (waited_ms, result) = time(&mut fixture, call);
    assert!(matches!(result, Err(Failure::OutcomeUnknown { .. })), "{result:?}");
    assert!(waited_ms <= 1_000, "{waited_ms} simulated ms");
}

#[test]
fn an_owner_that_was_slow_earlier_does_not_prolong_the_wait_for_a_hung_disk() {
    let (mut fixture, [a, b, c, d]) = cluster();
    fixture.run_for_precisely(18_000);
    fixture.delay_links(&[[c, a], [c, b], [c, d]], 600);
    fixture.run_for_precisely(3_000);
    fixture.set_delay(0);
    fixture.run_for_precisely(1_500);
    exact(&mut fixture, b, INCR).unwrap();
    assert!(fixture.status(b).peers.iter().any(|peer| peer.node == NodeId(c) && peer.outlier.is_some()));
    fixture.hang_disk(a);
    let call = begin(&mut fixture, b, KEY, INCR);
    let (waited_ms, result) = time(&mut fixture, call);
    assert!(waited_ms <= 1_000, "{waited_ms} simulated ms: {result:?}");
}

#[test]
fn a_put_from_a_slow_clock_outlasts_an_undecided_conditional_write() {
    let (mut fixture, [a, b, c, _]) = cluster();
    let expiry = Some(Expiry::Never);
    let create =
        Operation::Set { value: "old".into(), expiry, condition: SetCondition::Absent, returns_old: false };
    let sent_us = (fixture.now_ms - 50) * 1_000;
    fixture.is_lost = |body| matches!(body, Body::AskVote(request) if matches!(request.question, Question::Vote(Motion::Commit(..))));
    begin(&mut fixture, a, KEY, create);
    fixture.stop(a);
    fixture.is_lost = |_| false;
    let put = Verb::Put(fixture.put_of(KEY, Some("new"), &RequestOptions::default()));
    let mut request = Request::new(RequestId(u128::from(u64::MAX)), fixture.now_ms, 4_000, put);
    request.options.stamping = Stamping::At(sent_us);
    if let Answer::Outranked(rank) = fixture.send(b, request.clone()).unwrap() {
        request.options.stamping = Stamping::Above(rank);
        fixture.send(b, request).unwrap();
    }
    exact(&mut fixture, b, Operation::Append("!".into())).unwrap();
    assert_eq!(fixture.get(c, KEY), ["new!"]);
}

#[test]
fn a_put_that_is_resent_after_an_update_has_seen_it_is_not_applied_again() {
    let (mut fixture, [a, b, c, _]) = cluster();
    let request = stamped_put(&fixture, "100");
    fixture.send(a, request.clone()).unwrap();
    fixture.stop(a);
    assert_eq!(exact(&mut fixture, b, INCR), Ok(Output::Integer(101)));
    assert!(matches!(fixture.send(c, request), Ok(Answer::Written(_))));
    assert_eq!(exact(&mut fixture, b, INCR), Ok(Output::Integer(102)));
}

#[test]
fn a_put_that_arrives_while_an_update_reads_is_not_applied_again() {
    let (mut fixture, [a, b, c, _]) = cluster();
    let mut request = stamped_put(&fixture, "100");
    fixture.is_lost = |body| matches!(body, Body::Replicate(_) | Body::ReplicateEncoded(_));
    fixture.send(a, request.clone()).unwrap_err();
    let hint = fixture.object(a, KEY).unwrap();
    fixture.stop(a);
    fixture.is_lost = |_| false;
    fixture.run_for(5_000);
    let replace = Operation::Set {
        value: "other".into(),
        expiry: None,
        condition: SetCondition::Present,
        returns_old: false,
    };
    assert_eq!(exact(&mut fixture, b, replace), Ok(Output::Flag(false)));

    fixture.delay_links(&[[b, c]], 4);
    let call = begin(&mut fixture, b, KEY, INCR);
    fixture.insert_record(b, KEY, &hint);
    assert_eq!(updated(time(&mut fixture, call).1).unwrap().results, [Ok(Output::Integer(101))]);
    fixture.delay_links(&[], 0);

    request.options.is_resent = true;
    let answer = fixture.send(b, request);
    assert!(matches!(answer, Ok(Answer::Written(_))), "{answer:?}");
    assert_eq!(exact(&mut fixture, b, INCR), Ok(Output::Integer(102)));
}

#[test]
fn a_put_that_an_update_has_only_reported_gets_no_second_round() {
    let (mut fixture, [a, b, ..]) = cluster();
    let mut request = stamped_put(&fixture, "text");
    fixture.send(a, request.clone()).unwrap();
    let call = begin(&mut fixture, a, KEY, INCR);
    assert!(updated(fixture.await_reply(call)).unwrap().results[0].is_err());
    fixture.advance(1);
    fixture.put(a, KEY, "later");
    fixture.stop(a);
    request.options.is_resent = true;
    let answer = fixture.send(b, request);
    assert!(matches!(answer, Ok(Answer::Written(_))), "{answer:?}");
    assert_eq!(fixture.get(b, KEY), ["later"]);
}

#[test]
fn a_put_that_a_failed_condition_has_reported_after_a_takeover_gets_no_second_round() {
    let (mut fixture, [a, b, c, _]) = cluster();
    let mut request = stamped_put(&fixture, "text");
    fixture.send(a, request.clone()).unwrap();
    fixture.stop(a);
    let create = Operation::Set {
        value: "other".into(),
        expiry: None,
        condition: SetCondition::Absent,
        returns_old: false,
    };
    assert_eq!(exact(&mut fixture, b, create), Ok(Output::Flag(false)));
    fixture.advance(1);
    fixture.put(b, KEY, "later");
    request.options.is_resent = true;
    let answer = fixture.send(c, request);
    assert!(matches!(answer, Ok(Answer::Written(_))), "{answer:?}");
    assert_eq!(fixture.get(b, KEY), ["later"]);
}

#[test]
fn a_coordinator_that_has_missed_a_deleted_put_does_not_bring_it_back() {
    let (mut fixture, [a, b, c, _]) = cluster();
    let mut request = stamped_put(&fixture, "token");
    fixture.lose(a, b);
    fixture.send(a, request.clone()).unwrap();
    assert_eq!(exact(&mut fixture, a, Operation::Delete), Ok(Output::Flag(true)));
    fixture.stop(a);
    request.options.is_resent = true;
    assert!(matches!(fixture.send(b, request), Ok(Answer::Written(_))));
    assert_eq!(exact(&mut fixture, c, Operation::Delete), Ok(Output::Flag(false)));
}

#[test]
fn a_new_owner_takes_a_partition_over_even_before_it_learns_of_its_turn() {
    let mut fixture = with_bucket(ConflictPolicy::Lww, false);
    fixture.add_node(5);
    fixture.delay_links(&[[1, 5], [2, 5], [3, 5], [4, 5]], 10);
    fixture.change(1, &[join(5)]);
    let first_reader = |fixture: &Fixture, node, key: &str| {
        let state = &fixture.metadata(node)?.state;
        Some(state.placed(state.partitions.of(fixture.row(key).token())).readers()[0])
    };
    let keys: Vec<String> = (0..100).map(|number| format!("key-{number}")).collect();
    let is_moved = |fixture: &Fixture, key: &str| first_reader(fixture, 1, key) == Some(NodeId(5));
    fixture.time_until(|fixture| keys.iter().any(|key| is_moved(fixture, key)));
    let key = keys.iter().find(|key| is_moved(&fixture, key)).unwrap();
    fixture.stall_disk(5);
    fixture.delivered.clear();
    let update = Update::new(fixture.bucket(), fixture.row(key).key().clone(), vec![INCR]).or_convergent();
    let call = fixture.begin(4_000, 1, None, Verb::Update(update));
    fixture.run_for_precisely(18);
    assert_ne!(first_reader(&fixture, 5, key), Some(NodeId(5)));
    fixture.resume_disk(5);

    assert_eq!(updated(time(&mut fixture, call).1).unwrap().results, [Ok(Output::Integer(1))]);
    let writes = fixture.delivered.iter().filter_map(|sent| match &sent.body {
        Body::ReplicateEncoded(write) => Some((sent.from, write.fence.is_some())),
        _ => None,
    });
    assert_eq!(writes.collect::<BTreeSet<_>>(), [(NodeId(5), true)].into());
}

#[test]
fn an_incoming_owner_can_name_the_coordinator_that_took_over_during_the_move() {
    let mut fixture = with_bucket(ConflictPolicy::Lww, false);
    fixture.add_node(5);
    fixture.is_lost = |body| matches!(body, Body::AntiEntropy(_));
    fixture.change(1, &[join(5)]);
    fixture.run_for(1_000);
    let state = &fixture.metadata(1).unwrap().state;
    let placed = |key: &str| state.placed(state.partitions.of(fixture.row(key).token()));
    let mut keys = (0..100).map(|number| format!("key-{number}"));
    let key = keys.find(|key| placed(key).is_filling(NodeId(5))).unwrap();
    let first = placed(&key).readers()[0].0;

    // It is the only replica that a successor on the new list is sure to ask, if that replaces all owners.
    let call = begin(&mut fixture, first, &key, Operation::Delete);
    finish(&mut fixture, call).unwrap();
    let mut promises =
        fixture.delivered.iter().filter(|sent| matches!(sent.body, Body::Turn(Turn::Promise { .. })));
    assert!(promises.any(|sent| sent.from == NodeId(5)));
}

#[test]
fn a_turn_that_ends_between_a_promise_and_a_recall_still_passes_to_the_oldest_write() {
    // The reservation lapses after a second.
    for takeover_ms in (970..1_030).step_by(10) {
        let (mut fixture, [a, b, c, _]) = cluster();
        let mut read = update(&fixture, Vec::new());
        read.returns_contents = true;
        read.reservation = Some(7);
        fixture.ask_within(4_000, a, None, Verb::Update(read)).unwrap();
        let put = Verb::Put(fixture.put_of(KEY, Some("100"), &RequestOptions::default()));
        let queued = fixture.begin(4_000, a, None, put);
        let queued_ms = fixture.now_ms;
        fixture.admin(a, Command::Drain { drain: true }).unwrap();
        fixture.run_for_precisely(queued_ms + takeover_ms - fixture.now_ms);
        fixture.delay_links(&[[a, b], [b, c]], 20);

        let later = begin(&mut fixture, b, KEY, INCR);
        let results = updated(time(&mut fixture, later).1).unwrap().results;
        assert_eq!(results, [Ok(Output::Integer(101))], "{takeover_ms}");
        time(&mut fixture, queued).1.unwrap();
    }
}

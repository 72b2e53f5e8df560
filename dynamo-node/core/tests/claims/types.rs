//! Counters, sets and maps (rule P18).

use dynamo_core::ids::CallId;
use dynamo_core::interface::message::Body;
use dynamo_types::error::Failure;
use dynamo_types::id::{NodeId, RequestId};
use dynamo_types::map::ConflictPolicy;
use dynamo_types::wire::client::{self, Got};
use dynamo_types::wire::conditional::{RoundPhase, RoundStep};
use dynamo_types::wire::inspect::Element;
use dynamo_types::wire::rpc::{Answer, Request, Stamping, Verb};
use dynamo_types::wire::types::{Collection, DataType};
use dynamo_types::wire::update::{
    Contents, Expiry, Operation, OperationError, Output, SetCondition, TtlCondition, Update, Updated, Version,
};

use crate::consensus::{updated, with_bucket};
use crate::fixture::{Fixture, RequestOptions};

pub(crate) const KEY: &str = "cart";

/// A cluster, the key's three owners, and its fallback.
pub(crate) fn cluster() -> (Fixture, [u64; 4]) {
    let fixture = with_bucket(ConflictPolicy::Lww, false);
    let mut nodes = fixture.owners(KEY);
    nodes.extend((1..=4).filter(|node| !fixture.owners(KEY).contains(node)));
    (fixture, nodes.try_into().unwrap())
}

pub(crate) fn update(fixture: &Fixture, operations: Vec<Operation>) -> Update {
    Update::new(fixture.bucket(), fixture.row(KEY).key().clone(), operations).or_convergent()
}

pub(crate) fn send(fixture: &mut Fixture, node: u64, update: Update) -> Result<Updated, Failure> {
    updated(fixture.ask_within(4_000, node, None, Verb::Update(update)))
}

pub(crate) fn run(fixture: &mut Fixture, node: u64, operation: Operation) -> Result<Output, Failure> {
    Ok(send(fixture, node, update(fixture, vec![operation]))?.results.remove(0).unwrap())
}

pub(crate) fn get(fixture: &Fixture) -> client::Get {
    client::Get { bucket: fixture.bucket(), key: fixture.row(KEY).key().clone(), r: None, strict: None }
}

pub(crate) fn read(fixture: &mut Fixture, node: u64) -> Got {
    let mut request = Request::new(RequestId(0), fixture.now_ms, 4_000, Verb::Get(get(fixture)));
    request.options.reads_collections = true;
    let Ok(Answer::Got(got)) = fixture.send(node, request) else { panic!("no read") };
    got
}

pub(crate) fn contents(fixture: &mut Fixture, node: u64) -> Contents {
    Contents::of(&read(fixture, node).siblings)
}

fn set_of(members: &[&'static str]) -> Contents {
    Contents::Collection(Collection::Set(members.iter().map(|&member| member.into()).collect()), None)
}

fn add(member: &'static str) -> Operation {
    Operation::AddMembers(vec![member.into()])
}

fn remove(member: &'static str) -> Operation {
    Operation::RemoveMembers(vec![member.into()])
}

pub(crate) fn split(fixture: &mut Fixture, left: &[u64], right: &[u64]) {
    left.iter().for_each(|&one| right.iter().for_each(|&other| fixture.split(one, other)));
    fixture.run_for(6_000);
}

#[test]
fn a_cart_is_writable_on_both_sides_and_merges() {
    let (mut fixture, [a, b, c, d]) = cluster();
    run(&mut fixture, d, Operation::AddMembers(vec!["milk".into(), "eggs".into()])).unwrap();
    split(&mut fixture, &[a, b], &[c, d]);
    assert_eq!(run(&mut fixture, b, remove("eggs")), Ok(Output::Integer(1)));
    assert!(matches!(run(&mut fixture, d, remove("milk")), Err(Failure::QuorumNotMet { .. })));
    assert_eq!(run(&mut fixture, d, add("bread")), Ok(Output::Integer(1)));
    fixture.heal();
    fixture.run_for(10_000);
    for node in [a, b, c, d] {
        assert_eq!(contents(&mut fixture, node), set_of(&["bread", "milk"]));
    }
    assert!([b, c].iter().all(|&node| fixture.object(node, KEY) == fixture.object(a, KEY)));
}

#[test]
fn a_request_chooses_what_happens_without_a_read_quorum() {
    let (mut fixture, [a, b, c, d]) = cluster();
    run(&mut fixture, a, add("milk")).unwrap();
    split(&mut fixture, &[a, b], &[c, d]);
    let [mut strict, mut lone] =
        [add("tea"), remove("milk")].map(|operation| update(&fixture, vec![operation]));
    strict.convergent.as_mut().unwrap().strict = Some(true);
    assert!(matches!(send(&mut fixture, c, strict), Err(Failure::QuorumNotMet { .. })));
    lone.convergent.as_mut().unwrap().r = Some(1);
    assert!(send(&mut fixture, c, lone).unwrap().is_written);
    fixture.heal();
    fixture.run_for(10_000);
    assert_eq!(contents(&mut fixture, a), Contents::Absent);
}

#[test]
fn a_hot_counter_is_batched_and_each_increment_has_its_own_result() {
    let (mut fixture, nodes) = cluster();
    let writes =
        |fixture: &Fixture| fixture.count_delivered(|body| matches!(body, Body::ReplicateEncoded(_)));
    let calls: Vec<CallId> = (0..200)
        .map(|n| {
            let verb = Verb::Update(update(&fixture, vec![Operation::Increment(1)]));
            fixture.submit(4_000, nodes[n % 4], None, verb)
        })
        .collect();
    fixture.settle();
    let mut results: Vec<_> =
        calls.iter().map(|&call| updated(fixture.await_reply(call)).unwrap().results).collect();
    results.sort_by_key(|results| if let [Ok(Output::Integer(sum))] = results[..] { sum } else { 0 });
    assert_eq!(results, (1..=200).map(|sum| [Ok(Output::Integer(sum))]).collect::<Vec<_>>());
    assert!((1..20).contains(&writes(&fixture)), "{} replicated writes", writes(&fixture));
}

#[test]
fn a_conditional_read_and_reset_loses_no_concurrent_increment() {
    let (mut fixture, nodes) = cluster();
    let take = Operation::Set {
        value: "0".into(),
        expiry: None,
        condition: SetCondition::Always,
        returns_old: true,
    };
    let mut calls = Vec::new();
    for n in 0..120 {
        let operation = if n % 6 == 5 { take.clone() } else { Operation::Increment(1) };
        calls.push(fixture.submit(
            4_000,
            nodes[n % 4],
            None,
            Verb::Update(update(&fixture, vec![operation])),
        ));
        (0..n % 9).for_each(|_| fixture.step());
    }
    fixture.settle();
    let number = |value: &[u8]| String::from_utf8_lossy(value).parse::<u64>().unwrap();
    let taken = calls.iter().map(|&call| match &updated(fixture.await_reply(call)).unwrap().results[..] {
        [Ok(Output::Value(value))] => number(value.as_bytes()),
        _ => 0,
    });
    assert_eq!(taken.sum::<u64>() + number(fixture.get(nodes[0], KEY)[0].as_bytes()), 100);
}

#[test]
fn a_conditional_increment_keeps_those_of_the_other_side() {
    let (mut fixture, [a, b, c, d]) = cluster();
    run(&mut fixture, c, Operation::Increment(1)).unwrap();
    split(&mut fixture, &[a, b], &[c, d]);
    run(&mut fixture, c, Operation::Increment(2)).unwrap();
    fixture.run_for(100);
    let mut exact = update(&fixture, vec![Operation::Increment(4)]);
    exact.convergent = None;
    assert_eq!(send(&mut fixture, a, exact).unwrap().results, [Ok(Output::Integer(5))]);
    fixture.heal();
    fixture.run_for(10_000);
    assert_eq!(fixture.get(b, KEY), ["7"]);
}

#[test]
fn an_increment_without_a_quorum_is_unknown_and_counts_once() {
    let (mut fixture, [a, ..]) = cluster();
    fixture.is_lost = |body| matches!(body, Body::Stored { .. });
    assert!(matches!(run(&mut fixture, a, Operation::Increment(1)), Err(Failure::OutcomeUnknown { .. })));
    let wrong_type = run(&mut fixture, a, add("milk"));
    assert!(matches!(wrong_type, Err(Failure::QuorumNotMet { .. })), "it wrote nothing: {wrong_type:?}");
    fixture.is_lost = |_| false;
    assert_eq!(fixture.get(a, KEY), ["1"]);
}

#[test]
fn a_put_from_a_slow_clock_is_told_to_exceed_the_entries() {
    let (mut fixture, [a, ..]) = cluster();
    run(&mut fixture, a, add("milk")).unwrap();
    let put = Verb::Put(fixture.put_of(KEY, None, &RequestOptions::default()));
    let mut request = Request::new(RequestId(1 << 40), fixture.now_ms, 4_000, put);
    request.options.stamping = Stamping::At((fixture.now_ms - 500) * 1_000);
    let Ok(Answer::Outranked(rank)) = fixture.send(a, request.clone()) else { panic!("it would be ignored") };
    request.options.stamping = Stamping::Above(rank);
    assert!(matches!(fixture.send(a, request), Ok(Answer::Written(_))));
    assert_eq!(contents(&mut fixture, a), Contents::Absent);
}

#[test]
fn a_plain_get_reads_a_counter_and_is_refused_a_collection() {
    for linearizable in [false, true] {
        let mut fixture = with_bucket(ConflictPolicy::Lww, linearizable);
        run(&mut fixture, 1, Operation::Increment(7)).unwrap();
        assert_eq!(fixture.get(2, KEY), ["7"]);
        fixture.delete(2, KEY);
        run(&mut fixture, 3, add("milk")).unwrap();
        let refusal = fixture.get_with(4, KEY, &RequestOptions::default()).unwrap_err();
        assert!(refusal.to_string().contains("holds a set") && !refusal.is_worth_retrying(), "{refusal}");
        fixture.run_for(10);
        fixture.put(1, KEY, "text");
        assert_eq!(fixture.get(2, KEY), ["text"]);
    }
}

#[test]
fn a_bucket_with_siblings_counts_by_consensus_and_refuses_collections() {
    let mut fixture = with_bucket(ConflictPolicy::Siblings, false);
    let addition = update(&fixture, vec![add("milk")]);
    let refused = send(&mut fixture, 1, addition).unwrap();
    assert_eq!(refused.results, [Err(OperationError::BucketKeepsSiblings)]);
    assert_eq!(run(&mut fixture, 1, Operation::Increment(2)), Ok(Output::Integer(2)));
    assert_eq!(DataType::of(&read(&mut fixture, 2)), None);
}

#[test]
fn an_all_or_nothing_update_sets_no_ttl_on_the_wrong_type() {
    let (mut fixture, [a, ..]) = cluster();
    run(&mut fixture, a, add("milk")).unwrap();
    let expire = Operation::Expire(Expiry::After(1_000), TtlCondition::Always);
    let mut mistake = update(&fixture, vec![Operation::Increment(1), expire]);
    mistake.is_all_or_nothing = true;
    let updated = send(&mut fixture, a, mistake).unwrap();
    assert_eq!(
        (updated.is_written, updated.results[0].clone()),
        (false, Err(OperationError::WrongType(DataType::Set)))
    );
    assert_eq!(contents(&mut fixture, a), set_of(&["milk"]));
}

#[test]
fn the_version_of_a_collection_never_returns() {
    for linearizable in [false, true] {
        let mut fixture = with_bucket(ConflictPolicy::Lww, linearizable);
        run(&mut fixture, 1, add("milk")).unwrap();
        let seen = Version::of(&read(&mut fixture, 2));
        let swap = update(&fixture, vec![add("tea")]).only_if(seen.into());
        assert!(send(&mut fixture, 3, swap.clone()).unwrap().is_applied);
        run(&mut fixture, 4, remove("tea")).unwrap();
        assert!(!send(&mut fixture, 3, swap).unwrap().is_applied);
    }
}

#[test]
fn expired_and_emptied_keys_leave_no_rows_and_live_ones_stay() {
    for linearizable in [false, true] {
        let expire = Operation::Expire(Expiry::After(1_000), TtlCondition::Always);
        for (last, rows) in [(expire, 0), (remove("milk"), 0), (add("tea"), 3)] {
            let mut fixture = with_bucket(ConflictPolicy::Lww, linearizable);
            run(&mut fixture, 1, add("milk")).unwrap();
            run(&mut fixture, 2, last).unwrap();
            fixture.run_for(40_000);
            assert_eq!((1..=4).map(|node| fixture.objects(node)).sum::<usize>(), rows);
        }
    }
}

#[test]
fn an_inspection_shows_each_replica_and_who_contributed() {
    let (mut fixture, [a, b, c, d]) = cluster();
    run(&mut fixture, a, Operation::Increment(1)).unwrap();
    fixture.stop(a);
    fixture.run_for(6_000);
    fixture.is_lost = |body| matches!(body, Body::ReplicateEncoded(_));
    run(&mut fixture, c, Operation::Increment(2)).unwrap();
    let Ok(Answer::Inspected(found)) = fixture.ask_within(4_000, d, None, Verb::Inspect(get(&fixture)))
    else {
        panic!("no inspection")
    };
    let replicas: Vec<_> = (found.replicas.iter())
        .map(|replica| {
            (replica.node.0, replica.is_current, replica.stored.as_ref().ok().map(|held| held.entries.len()))
        })
        .collect();
    assert_eq!(replicas, [(a, false, None), (b, true, Some(2)), (c, false, Some(1)), (d, true, Some(2))]);
    let total =
        |node| found.merged.entries.iter().find(|entry| entry.dot.node == Some(NodeId(node))).unwrap();
    assert_eq!([&total(a).element, &total(b).element], [&Element::Total(1), &Element::Total(2)]);
}

#[test]
fn a_trace_shows_the_read_and_the_replication() {
    let (mut fixture, [a, .., d]) = cluster();
    let verb = Verb::TraceUpdate(update(&fixture, vec![add("milk")]));
    let Ok(Answer::UpdateTraced(trace)) = fixture.ask_within(4_000, d, None, verb) else {
        panic!("no trace")
    };
    let quorums = trace.events.iter().filter(|event| event.step == RoundStep::Majority);
    assert_eq!(
        quorums.map(|event| event.phase).collect::<Vec<_>>(),
        [RoundPhase::Read, RoundPhase::Replicate]
    );
    assert_eq!((trace.proposer, trace.result.unwrap().is_written), (NodeId(a), true));
}

#[test]
fn an_isolated_side_does_not_erase_a_set_that_the_majority_has_renewed() {
    let (mut fixture, [a, b, c, d]) = cluster();
    let ttl = |ms| Operation::Expire(Expiry::After(ms), TtlCondition::Always);
    let [create, recreate] = ["milk", "tea"].map(|member| update(&fixture, vec![add(member), ttl(15_000)]));
    send(&mut fixture, a, create).unwrap();
    split(&mut fixture, &[a, b], &[c, d]);
    run(&mut fixture, a, ttl(3_600_000)).unwrap();
    let renewed = contents(&mut fixture, a).expires_ms();
    fixture.run_for(10_000);
    assert_eq!(run(&mut fixture, c, add("bread")), Ok(Output::Integer(1)));
    assert_eq!(run(&mut fixture, c, add("bread")), Ok(Output::Integer(0)));
    assert!(matches!(send(&mut fixture, c, recreate), Err(Failure::QuorumNotMet { .. })));
    fixture.heal();
    fixture.run_for(10_000);
    let members = Collection::Set(["bread".into(), "milk".into()].into());
    assert_eq!(contents(&mut fixture, c), Contents::Collection(members, renewed));
}

#[test]
fn an_addition_on_an_isolated_side_does_not_revive_an_expired_set() {
    let (mut fixture, [a, b, c, d]) = cluster();
    run(&mut fixture, a, add("milk")).unwrap();
    run(&mut fixture, a, Operation::Expire(Expiry::After(1_000), TtlCondition::Always)).unwrap();
    split(&mut fixture, &[a, b], &[c, d]);
    run(&mut fixture, c, add("bread")).unwrap();
    fixture.heal();
    fixture.run_for(10_000);
    assert_eq!(contents(&mut fixture, a), set_of(&["bread"]));
}

//! Requests between sites: how many round trips they take, and how often a value crosses.

mod admission;
mod failures;
mod outliers;
mod reads;
mod slowness;

use dynamo_core::ids::CallId;
use dynamo_core::interface::input::Input;
use dynamo_core::interface::message::{Body, Held};
use dynamo_types::error::Failure;
use dynamo_types::id::{NodeId, RequestId};
use dynamo_types::map::ConflictPolicy;
use dynamo_types::wire::admin::BucketExpects;
use dynamo_types::wire::client::Get;
use dynamo_types::wire::control::{Command, Query, Report};
use dynamo_types::wire::node::NodeReport;
use dynamo_types::wire::rpc::{Answer, Request, Stamping, Verb};
use dynamo_types::wire::status::Liveness;
use dynamo_types::wire::update::{Operation, Update};

use crate::fixture::requests::texts;
use crate::fixture::{Fixture, RequestOptions};

const KEY: &str = "cart";
const RTT_MS: u64 = 80;
const NODES: [u64; 6] = [1, 2, 3, 4, 5, 6];

/// Six nodes in three zones.
fn sites(round_trip_ms: u64) -> Fixture {
    Fixture::spread(16, 6, 3, round_trip_ms)
}

fn use_bucket(fixture: &mut Fixture, policy: ConflictPolicy, linearizable: bool) {
    let patch = patch!(conflict_policy: Some(policy), linearizable: Some(linearizable)).into();
    let name = "b".parse().unwrap();
    let expects = BucketExpects::Absent;
    fixture.admin(1, Command::ConfigureBucket { name, expects, patch }).unwrap();
    fixture.run_for(2_000);
    fixture.current_bucket = Some(fixture.bucket_named("b").unwrap());
}

fn get(fixture: &Fixture, key: &str, r: u8) -> Verb {
    Verb::Get(Get { bucket: fixture.bucket(), key: fixture.row(key).key().clone(), r: Some(r), strict: None })
}

fn put(fixture: &Fixture, key: &str, value: &str, w: u8) -> Verb {
    Verb::Put(fixture.put_of(key, Some(value), &RequestOptions { w: Some(w), ..RequestOptions::default() }))
}

fn increment(fixture: &Fixture) -> Update {
    Update::new(fixture.bucket(), fixture.row(KEY).key().clone(), vec![Operation::Increment(1)])
}

/// The result of a call, and how many milliseconds it takes from now.
fn finish(fixture: &mut Fixture, call: CallId) -> (Result<Answer, Failure>, u64) {
    let mut result = None;
    let took_ms = fixture.time_until(|fixture| {
        result = fixture.take_result(call);
        result.is_some()
    });
    (result.unwrap(), took_ms)
}

/// Runs a request that succeeds.
fn timed(fixture: &mut Fixture, node: u64, verb: Verb) -> (Answer, u64) {
    let call = fixture.submit(5_000, node, None, verb);
    let (result, took_ms) = finish(fixture, call);
    (result.unwrap(), took_ms)
}

fn values(answer: &Answer) -> Vec<String> {
    let Answer::Got(got) = answer else { panic!("not a get's answer: {answer:?}") };
    texts(got)
}

/// Lets every timer of the requests so far run out. Returns how often a value has crossed zones since the last call.
fn crossings(fixture: &mut Fixture) -> usize {
    fixture.run_for(3_000);
    let has_value = |body: &Body| match body {
        Body::Replicate(_) | Body::ReplicateEncoded(_) | Body::ReadReply { held: Held::Record(_), .. } => {
            true
        }
        Body::Forward { request, .. } => matches!(request.verb, Verb::Put(_)),
        Body::Forwarded { response, .. } => matches!(response.result, Ok(Answer::Got(_))),
        _ => false,
    };
    let delivered = std::mem::take(&mut fixture.delivered);
    let crossed =
        delivered.iter().filter(|message| fixture.zone_of(message.from.0) != fixture.zone_of(message.to.0));
    crossed.filter(|message| has_value(&message.body)).count()
}

fn status(fixture: &mut Fixture, node: u64) -> NodeReport {
    let Ok(Report::Status(status)) = fixture.query(node, Query::Status) else { panic!("no status") };
    *status
}

#[test]
fn a_quorum_takes_one_round_trip_from_any_node_and_only_a_put_moves_the_value() {
    for round_trip_ms in [RTT_MS, 300, 600] {
        let fixture = &mut sites(round_trip_ms);
        for (node, quorum) in NODES.into_iter().flat_map(|node| [(node, 1), (node, 2)]) {
            let expected_ms = if quorum == 1 { 0 } else { round_trip_ms };
            // Each node owns one of the two keys.
            for is_owner in [true, false] {
                let mut keys = (0..).map(|number| format!("{node}-{quorum}-{number}"));
                let key = keys.find(|key| fixture.owners(key).contains(&node) == is_owner).unwrap();
                let (_, took_ms) = timed(fixture, node, put(fixture, &key, "milk", quorum));
                assert_eq!((took_ms, crossings(fixture)), (expected_ms, 2), "put {key}");
                let (got, took_ms) = timed(fixture, node, get(fixture, &key, quorum));
                assert_eq!((took_ms, crossings(fixture)), (expected_ms, 0), "get {key}");
                assert_eq!(values(&got), ["milk"]);
            }
        }
        for counters in NODES.map(|node| fixture.counters(node)) {
            assert_eq!((counters.hints_kept, counters.read_repairs, counters.duplicate_requests), (0, 0, 0));
        }
    }
}

#[test]
fn concurrent_puts_in_three_zones_all_survive() {
    let fixture = &mut sites(RTT_MS);
    let calls = NODES.map(|node| fixture.submit(5_000, node, None, put(fixture, KEY, &node.to_string(), 2)));
    assert!(calls.into_iter().all(|call| finish(fixture, call).0.is_ok()));
    assert_eq!(fixture.get(1, KEY), NODES.map(|node| node.to_string()));
}

#[test]
fn a_put_without_a_context_replaces_a_deletion_from_another_zone() {
    let fixture = &mut sites(RTT_MS);
    fixture.put(1, KEY, "milk");
    fixture.delete(2, KEY);
    fixture.put(3, KEY, "bread");
    assert_eq!(fixture.get(1, KEY), ["bread"]);
}

#[test]
fn a_later_write_from_another_zone_wins_and_needs_a_second_round_only_if_its_clock_is_behind() {
    let fixture = &mut sites(RTT_MS);
    use_bucket(fixture, ConflictPolicy::Lww, false);
    for (node, ahead_ms, round_trips) in [(1, 0, 1), (2, 0, 1), (3, 2_000, 1), (4, 0, 2), (5, 0, 2)] {
        let began_ms = fixture.now_ms;
        let value = node.to_string();
        let mut request = Request::new(RequestId(node.into()), began_ms, 5_000, put(fixture, KEY, &value, 2));
        request.options.stamping = Stamping::At((began_ms + ahead_ms) * 1_000);
        loop {
            fixture.enqueue(node, Input::Client(CallId(u64::MAX), request.clone()));
            let Answer::Outranked(rank) = finish(fixture, CallId(u64::MAX)).0.unwrap() else { break };
            request.options.stamping = Stamping::Above(rank);
        }
        assert_eq!(fixture.now_ms - began_ms, round_trips * RTT_MS, "{node}");
        assert_eq!(fixture.get(6, KEY), [value]);
    }
}

#[test]
fn updates_from_every_zone_have_one_coordinator() {
    for (round_trip_ms, linearizable) in [(RTT_MS, false), (320, false), (320, true)] {
        let fixture = &mut sites(round_trip_ms);
        use_bucket(fixture, ConflictPolicy::Lww, linearizable);
        let verbs = [Verb::Update(increment(fixture).or_convergent()), Verb::Update(increment(fixture))];
        for node in NODES {
            verbs.iter().for_each(|verb| _ = timed(fixture, node, verb.clone()));
        }
        assert_eq!(fixture.get(2, KEY), ["12"]);
        if linearizable {
            NODES.into_iter().for_each(|node| _ = timed(fixture, node, put(fixture, KEY, "0", 2)));
        }
        let first = fixture.owners(KEY)[0];
        assert!(NODES.into_iter().all(|node| (fixture.counters(node).puts > 0) == (node == first)));
    }
}

#[test]
fn a_far_coordinator_that_has_just_responded_gets_an_update_without_a_probe() {
    let fixture = &mut sites(RTT_MS);
    use_bucket(fixture, ConflictPolicy::Lww, false);
    let node = fixture.owners(KEY)[1];
    let update = Verb::Update(increment(fixture).or_convergent());
    // The first update of a partition also takes it over.
    timed(fixture, node, update.clone());
    fixture.run_for_precisely(RTT_MS);
    assert_eq!(timed(fixture, node, update.clone()).1, 4 * RTT_MS);
    timed(fixture, node, get(fixture, KEY, 3));
    assert_eq!(timed(fixture, node, update).1, 3 * RTT_MS);
}

#[test]
fn distance_alone_throttles_nothing_sheds_nothing_and_suspects_nobody() {
    for round_trip_ms in [RTT_MS, 300] {
        let fixture = &mut sites(round_trip_ms);
        use_bucket(fixture, ConflictPolicy::Lww, false);
        let owner = fixture.owners(KEY)[0];
        fixture.put(owner, KEY, "0");
        // Thousands are in flight, and the mix of local and quorum reads changes.
        for ms in 0..1_200 {
            for number in 0..5 {
                let r = if ms < 300 || (ms > 900 && number == 0) { 1 } else { 2 };
                fixture.submit(5_000, owner, None, get(fixture, KEY, r));
            }
            if ms % 20 == 0 {
                fixture.submit(5_000, owner, None, put(fixture, &ms.to_string(), "milk", 2));
                fixture.submit(5_000, owner, None, Verb::Update(increment(fixture).or_convergent()));
            }
            fixture.run_for_precisely(1);
            assert!(fixture.take_results().iter().all(|(_, result)| result.is_ok()), "{ms}");
        }
        for status in NODES.map(|node| status(fixture, node)) {
            assert_eq!(status.background_percent, Some(100));
            assert!(status.peers.iter().all(|peer| peer.liveness == Liveness::Up));
        }
    }
}

#[test]
fn latency_beyond_the_distance_still_throttles_background_work() {
    let fixture = &mut sites(RTT_MS);
    let owner = fixture.owners(KEY)[0];
    NODES
        .into_iter()
        .filter(|&node| node != owner)
        .for_each(|node| fixture.enqueue(owner, Input::RoundTrip(NodeId(node), 20_000)));
    (0..20).for_each(|_| _ = timed(fixture, owner, get(fixture, KEY, 2)));
    assert!(status(fixture, owner).background_percent < Some(50));
}

//! Coordination moves away from a node that is slower than the others, and only from such a node.

use super::*;

/// Three near nodes, and a key whose first owner is node 2. With two zones, a delay affects only that node.
fn cluster(zones: u64) -> (Fixture, String) {
    cluster_of(3, zones)
}

fn cluster_of(nodes: u64, zones: u64) -> (Fixture, String) {
    let mut fixture = Fixture::spread(16, nodes, zones, 0);
    use_bucket(&mut fixture, ConflictPolicy::Lww, false);
    let key = (0..99).map(|number| format!("key-{number}")).find(|key| fixture.owners(key)[0] == 2).unwrap();
    fixture.enqueue(1, Input::RoundTrip(NodeId(2), 100));
    // The coarse steps of the setup count as jitter until then.
    assert_eq!(writes(&mut fixture, &key, 210).0, [true]);
    (fixture, key)
}

/// Writes through node 1 every 100 ms. Returns each change in whether node 2 was asked, and the highest latency.
fn writes(fixture: &mut Fixture, key: &str, count: u64) -> (Vec<bool>, u64) {
    let mut asked = Vec::new();
    let mut slowest_ms = 0;
    for _ in 0..count {
        fixture.delivered.clear();
        slowest_ms = slowest_ms.max(timed(fixture, 1, put(fixture, key, "milk", 2)).1);
        fixture.run_for_precisely(100);
        let mut received = fixture.delivered.iter().filter(|envelope| envelope.to == NodeId(2));
        asked.push(received.any(|envelope| matches!(envelope.body, Body::Forward { .. })));
    }
    asked.dedup();
    (asked, slowest_ms)
}

fn outliers(fixture: &mut Fixture, node: u64) -> Vec<u64> {
    status(fixture, node).peers.iter().filter(|peer| peer.outlier.is_some()).map(|peer| peer.node.0).collect()
}

#[test]
fn a_node_that_is_slow_now_and_then_is_avoided_until_it_stays_fast() {
    let (mut fixture, key) = cluster(2);
    fixture.set_delay(200);
    let (asked, slowest_ms) = writes(&mut fixture, &key, 10);
    assert!(asked == [true, false] && slowest_ms < 300, "{asked:?} {slowest_ms}");
    assert_eq!([1, 2, 3].map(|node| outliers(&mut fixture, node)), [vec![2], vec![], vec![2]]);
    for delay_ms in [0, 200, 0, 200] {
        fixture.set_delay(delay_ms);
        assert_eq!(writes(&mut fixture, &key, 60).0, [false]);
    }
    fixture.set_delay(0);
    assert_eq!(writes(&mut fixture, &key, 150).0, [false, true]);
}

#[test]
fn a_node_that_two_others_find_slow_is_avoided_by_all() {
    let (mut fixture, key) = cluster_of(5, 1);
    // Either end could be at fault.
    fixture.delay_links(&[[2, 3]], 400);
    assert_eq!(writes(&mut fixture, &key, 20).0, [true]);
    fixture.delay_links(&[[2, 3], [2, 4], [2, 5]], 400);
    writes(&mut fixture, &key, 10);
    let (asked, slowest_ms) = writes(&mut fixture, &key, 20);
    assert!(asked == [false] && slowest_ms < 300, "{asked:?} {slowest_ms}");
    fixture.set_delay(0);
    assert_eq!(writes(&mut fixture, &key, 150).0, [false, true]);
}

/// Otherwise the two healthy nodes would choose different coordinators, and hand partitions back and forth.
#[test]
fn among_three_nodes_one_late_reply_confirms_the_only_report() {
    let (mut fixture, key) = cluster_of(3, 1);
    fixture.delay_links(&[[2, 3]], 60);
    assert_eq!(writes(&mut fixture, &key, 20).0, [true]);
    fixture.delay_links(&[[2, 3], [1, 2]], 60);
    fixture.run_for_precisely(45);
    fixture.delay_links(&[[2, 3]], 60);
    fixture.run_for_precisely(100);
    assert_eq!([1, 3].map(|node| outliers(&mut fixture, node)), [vec![], vec![2]]);
    assert_eq!(writes(&mut fixture, &key, 20).0, [false]);
    fixture.set_delay(0);
    assert_eq!(writes(&mut fixture, &key, 150).0, [false, true]);
}

#[test]
fn a_report_lasts_while_the_reporter_is_cut_off_from_the_outlier() {
    let (mut fixture, key) = cluster_of(5, 1);
    fixture.delay_links(&[[2, 3], [2, 4]], 400);
    writes(&mut fixture, &key, 10);
    fixture.split(2, 3);
    assert_eq!(writes(&mut fixture, &key, 50).0, [false]);
    fixture.heal();
    assert_eq!(writes(&mut fixture, &key, 20).0, [false]);
    fixture.set_delay(0);
    assert_eq!(writes(&mut fixture, &key, 150).0, [false, true]);
}

#[test]
fn a_write_leaves_a_coordinator_that_two_others_find_lagging() {
    let (mut fixture, _) = cluster_of(5, 1);
    let is_remote = |owners: Vec<u64>| owners[0] == 2 && !owners.contains(&1);
    let key =
        (0..99).map(|number| format!("key-{number}")).find(|key| is_remote(fixture.owners(key))).unwrap();
    // Nodes probe often only while they serve requests.
    (1..=5).for_each(|node| _ = fixture.put(node, &key, "eggs"));
    fixture.run_for_precisely(500);
    fixture.delay_links(&[[2, 3], [2, 4], [2, 5]], 400);
    // Otherwise node 1 would be its fallback.
    let Verb::Put(mut strict) = put(&fixture, &key, "milk", 2) else { unreachable!() };
    strict.strict = Some(true);
    let (_, took_ms) = timed(&mut fixture, 1, Verb::Put(strict));
    assert!(took_ms < 300, "{took_ms}");
}

/// The delay is close to the threshold, so the two puts leave the coordinator at different times.
#[test]
fn puts_that_leave_a_lagging_coordinator_share_one_handover_time() {
    let (mut fixture, key) = cluster(2);
    fixture.set_delay(120);
    let first = fixture.begin(5_000, 1, None, put(&fixture, &key, "milk", 2));
    fixture.run_for_precisely(40);
    let second = fixture.begin(5_000, 3, None, put(&fixture, &key, "eggs", 2));
    finish(&mut fixture, first).0.unwrap();
    let (result, later_ms) = finish(&mut fixture, second);
    result.unwrap();
    assert!(later_ms < 40, "the second put began 40 ms later, and ended {later_ms} ms later");
    assert_eq!(fixture.get(1, &key), ["eggs"]);
}

#[test]
fn nothing_moves_if_all_nodes_are_slow() {
    let (mut fixture, key) = cluster(3);
    fixture.set_delay(120);
    assert_eq!(writes(&mut fixture, &key, 20).0, [true]);
    assert!((1..=3).all(|node| outliers(&mut fixture, node).is_empty()));
}

#[test]
fn a_lasting_delay_does_not_pass_for_distance() {
    let (mut fixture, key) = cluster(2);
    fixture.set_delay(200);
    writes(&mut fixture, &key, 10);
    fixture.enqueue(1, Input::RoundTrip(NodeId(2), 200_000));
    writes(&mut fixture, &key, 150);
    assert_eq!(outliers(&mut fixture, 1), [2]);
}

#[test]
fn a_delay_does_not_pass_for_distance_before_a_reconnected_node_responds() {
    let (mut fixture, key) = cluster(2);
    fixture.set_delay(200);
    fixture.enqueue(1, Input::Disconnected(NodeId(2)));
    fixture.enqueue(1, Input::Connected(NodeId(2)));
    fixture.enqueue(1, Input::RoundTrip(NodeId(2), 200_000));
    writes(&mut fixture, &key, 150);
    assert_eq!(outliers(&mut fixture, 1), [2]);
}

#[test]
fn a_node_that_can_only_send_delays_no_write() {
    let (mut fixture, key) = cluster(2);
    [1, 3].into_iter().for_each(|node| fixture.lose(node, 2));
    assert!(writes(&mut fixture, &key, 30).1 < 300);
}

#[test]
fn an_earlier_stall_of_the_healthy_nodes_does_not_hide_a_fault() {
    for (stall_ms, later_writes) in [(300, 25), (1_100, 6)] {
        let (mut fixture, key) = cluster(2);
        fixture.now_ms += stall_ms;
        writes(&mut fixture, &key, later_writes);
        fixture.stop(2);
        let slowest_ms = writes(&mut fixture, &key, 10).1;
        assert!(slowest_ms < 300, "{slowest_ms} ms after a stall of {stall_ms} ms");
    }
}

#[test]
fn recurring_stalls_of_the_healthy_nodes_do_not_hide_a_slow_link() {
    let (mut fixture, key) = cluster(2);
    for delay_ms in [0, 200] {
        assert_eq!(outliers(&mut fixture, 1), [] as [u64; 0]);
        fixture.set_delay(delay_ms);
        for _ in 0..10 {
            fixture.now_ms += 200;
            writes(&mut fixture, &key, 2);
        }
    }
    assert_eq!(outliers(&mut fixture, 1), [2]);
    assert_eq!(writes(&mut fixture, &key, 3).0, [false]);
}

#[test]
fn a_put_that_needs_the_slow_node_does_not_hold_up_its_key() {
    let (mut fixture, key) = cluster(2);
    fixture.set_delay(2_000);
    writes(&mut fixture, &key, 30);
    fixture.begin(5_000, 1, None, put(&fixture, &key, "1", 3));
    let update = changed!(increment(&fixture); key: fixture.row(&key).key().clone());
    assert!(timed(&mut fixture, 1, Verb::Update(update)).1 < 300);
}

#[test]
fn a_coordinator_that_was_left_awaits_no_second_round() {
    let (mut fixture, key) = cluster(2);
    let mut request = Request::new(RequestId(9_999), fixture.now_ms, 5_000, put(&fixture, &key, "old", 2));
    request.options.stamping = Stamping::At(fixture.now_ms * 1_000);
    fixture.set_delay(800);
    fixture.enqueue(1, Input::Client(CallId(9_999), request));
    finish(&mut fixture, CallId(9_999)).0.unwrap();
    fixture.set_delay(0);
    // This outranks the copy that is still on its way to node 2.
    fixture.put(1, &key, "1");
    fixture.run_for_precisely(500);
    let update = changed!(increment(&fixture); key: fixture.row(&key).key().clone());
    assert!(timed(&mut fixture, 1, Verb::Update(update)).1 < 300);
}

#[test]
fn a_forwarded_write_does_not_start_after_its_deadline() {
    let (mut fixture, key) = cluster(2);
    let update = changed!(increment(&fixture); key: fixture.row(&key).key().clone());
    // The response to this saves the update its probe.
    fixture.put(1, &key, "1");
    fixture.set_delay(2_000);
    let call = fixture.begin(500, 1, None, Verb::Update(update));
    fixture.set_delay(0);
    assert!(matches!(finish(&mut fixture, call).0, Err(Failure::OutcomeUnknown { .. })));
    fixture.run_for(3_000);
    assert_eq!(fixture.get(1, &key), ["1"]);
}

#[test]
fn a_node_that_resumes_still_takes_the_response_to_a_forwarded_write() {
    let (mut fixture, key) = cluster(2);
    fixture.set_delay(8);
    let call = fixture.begin(5_000, 1, None, put(&fixture, &key, "eggs", 2));
    fixture.run_for_precisely(5);
    fixture.now_ms += 2_000;
    fixture.enqueue(1, Input::Tick);
    assert!(matches!(finish(&mut fixture, call).0, Ok(Answer::Written(_))));
}

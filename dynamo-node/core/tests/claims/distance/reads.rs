//! Where a get takes its value from, and what it repairs.

use super::*;
use crate::fixture::records::record_of;

/// Four zones, so that one has no replica of the key. Returns a node there, and the owners with the nearest first.
fn without_a_near_owner() -> (Fixture, u64, [u64; 3]) {
    let mut fixture = Fixture::spread(16, 4, 4, RTT_MS);
    let owners: [u64; 3] = fixture.owners(KEY).try_into().unwrap();
    let node = (1..=4).find(|node| !owners.contains(node)).unwrap();
    fixture.enqueue(node, Input::RoundTrip(NodeId(owners[2]), 79_000));
    fixture.put(owners[0], KEY, "milk");
    crossings(&mut fixture);
    (fixture, node, [owners[2], owners[0], owners[1]])
}

#[test]
fn without_a_near_replica_only_the_nearest_sends_the_value() {
    let (mut fixture, node, [nearest, ..]) = without_a_near_owner();
    let fixture = &mut fixture;
    let (got, took_ms) = timed(fixture, node, get(fixture, KEY, 3));
    let sender = fixture
        .delivered
        .iter()
        .find(|message| matches!(message.body, Body::ReadReply { held: Held::Record(_), .. }));
    assert_eq!(sender.unwrap().from.0, nearest);
    assert_eq!((values(&got), took_ms, crossings(fixture)), (vec!["milk".to_owned()], RTT_MS, 1));
}

#[test]
fn a_digest_that_differs_counts_only_with_its_record() {
    let (mut fixture, node, [nearest, second, third]) = without_a_near_owner();
    let fixture = &mut fixture;
    [second, third].into_iter().for_each(|owner| fixture.insert_record(owner, KEY, &record_of(7)));
    let (got, took_ms) = timed(fixture, node, get(fixture, KEY, 2));
    assert_eq!((values(&got).len(), took_ms), (2, 2 * RTT_MS));
    assert_eq!(crossings(fixture), 3, "the stale record, the newer one once, and the repair");
    assert_eq!(fixture.object(nearest, KEY), fixture.object(second, KEY));
}

#[test]
fn the_value_comes_from_another_replica_if_the_nearest_is_silent_or_cannot_read() {
    for is_silent in [true, false] {
        let (mut fixture, node, [nearest, ..]) = without_a_near_owner();
        let row = fixture.row(KEY);
        let fixture = &mut fixture;
        if is_silent {
            fixture.stop(nearest);
        } else {
            fixture.store_mut(nearest).damaged.insert(row);
        }
        let (got, took_ms) = timed(fixture, node, get(fixture, KEY, 2));
        assert_eq!(values(&got), ["milk"]);
        assert!(took_ms <= 3 * RTT_MS + 10, "{took_ms}");
    }
}

#[test]
fn a_slow_local_read_is_hedged_with_digests() {
    let fixture = &mut sites(RTT_MS);
    let owner = fixture.owners(KEY)[0];
    fixture.put(owner, KEY, "milk");
    crossings(fixture);
    let call = fixture.submit(5_000, owner, None, get(fixture, KEY, 2));
    // The tick comes before the store's response.
    fixture.enqueue(owner, Input::Tick);
    fixture.step();
    fixture.now_ms += 50;
    let (got, took_ms) = finish(fixture, call);
    assert_eq!(
        fixture.count_delivered(|body| matches!(body, Body::ReadReply { held: Held::Digest(_), .. })),
        2
    );
    assert_eq!((values(&got.unwrap()), took_ms, crossings(fixture)), (vec!["milk".to_owned()], RTT_MS, 0));
}

#[test]
fn a_write_in_flight_is_not_repaired_but_a_missed_one_is() {
    let fixture = &mut sites(RTT_MS);
    let [reader, writer, third] = fixture.owners(KEY).try_into().unwrap();
    fixture.begin(5_000, reader, None, get(fixture, KEY, 2));
    fixture.run_for_precisely(RTT_MS / 4);
    timed(fixture, writer, put(fixture, KEY, "milk", 2));
    assert_eq!(crossings(fixture), 3, "two for the put, and the writer's response to the get");
    [reader, writer].into_iter().for_each(|owner| fixture.insert_record(owner, KEY, &record_of(7)));
    fixture.get(reader, KEY);
    assert_eq!((crossings(fixture), fixture.object(third, KEY)), (2, fixture.object(reader, KEY)));
}

#[test]
fn a_busy_node_asks_one_replica_and_a_near_one_if_there_is_one() {
    for zones in [2, 3] {
        let fixture = &mut Fixture::spread(16, 3, zones, RTT_MS);
        fixture.put(1, KEY, "milk");
        let load = |fixture: &mut Fixture| {
            fixture.delivered.clear();
            for _ in 0..800 {
                (0..3).for_each(|_| _ = fixture.submit(5_000, 1, None, get(fixture, KEY, 2)));
                fixture.run_for_precisely(1);
            }
            let reads = fixture.delivered.iter().filter(|message| matches!(message.body, Body::Read { .. }));
            reads.filter(|message| fixture.zone_of(message.to.0) != fixture.zone_of(1)).count()
        };
        // The rate is that of the last whole second.
        load(fixture);
        load(fixture);
        // One get in sixteen queries all owners.
        assert_eq!(load(fixture), 2_400 / 16 + if zones == 2 { 0 } else { 2_400 });
    }
}

#[test]
fn a_get_outlasts_the_refusal_of_a_read_that_it_has_resent() {
    let fixture = &mut Fixture::of(4);
    fixture.put(1, KEY, "milk");
    let gateway = (1..=4).find(|node| !fixture.owners(KEY).contains(node)).unwrap();
    fixture.is_lost = |body| matches!(body, Body::ReadReply { .. });
    let call = fixture.begin(5_000, gateway, None, get(fixture, KEY, 2));
    fixture.run_for(600);
    let mut reads = fixture.delivered.iter().rev();
    let op = reads.find_map(|it| if let Body::Read { op, .. } = it.body { Some(op) } else { None }).unwrap();
    for owner in fixture.owners(KEY) {
        let mut refusal =
            fixture.delivered.iter().rfind(|it| (it.from.0, it.to.0) == (owner, gateway)).unwrap().clone();
        refusal.body = Body::NotStored { op, reason: String::new() };
        fixture.inject(refusal);
    }
    fixture.run_for(100);
    fixture.is_lost = |_| false;
    fixture.await_reply(call).unwrap();
}

//! Requests beside full links, absent owners and failed coordinators; and the limits that operators set for slow links.

use dynamo_core::interface::message::{AntiEntropyMessage, Backlog};
use dynamo_types::wire::plan::Change;
use dynamo_types::wire::settings::ClusterConfig;

use super::*;

fn set_backlog(fixture: &mut Fixture, from: u64, to: u64, values_ms: u64) {
    fixture.enqueue(from, Input::Backlog(NodeId(to), Backlog { values_ms, ..Backlog::default() }));
    fixture.settle();
}

fn owners(fixture: &Fixture) -> [u64; 3] {
    fixture.owners(KEY).try_into().unwrap()
}

fn in_zone_of(fixture: &Fixture, node: u64) -> Vec<u64> {
    NODES.into_iter().filter(|&other| fixture.zone_of(other) == fixture.zone_of(node)).collect()
}

#[test]
fn a_write_skips_one_full_link_and_is_refused_if_it_needs_one() {
    let mut fixture = sites(RTT_MS);
    let [a, b, c] = owners(&fixture);
    set_backlog(&mut fixture, a, c, 1_000);
    let write = put(&fixture, KEY, "first", 2);
    timed(&mut fixture, a, write);
    assert_eq!((fixture.hints(a, c), fixture.object(c, KEY).is_some()), (1, false));

    set_backlog(&mut fixture, a, b, 1_000);
    let call = fixture.submit(5_000, a, None, put(&fixture, KEY, "refused", 2));
    let (result, took_ms) = finish(&mut fixture, call);
    assert!(matches!(result, Err(Failure::Busy { .. })) && took_ms <= 1, "{result:?} after {took_ms} ms");
    let read = get(&fixture, KEY, 2);
    assert_eq!(values(&timed(&mut fixture, a, read).0), ["first"]);
    let local = put(&fixture, "other", "one copy is enough", 1);
    timed(&mut fixture, a, local);
}

#[test]
fn a_forwarded_put_that_was_refused_is_not_written_by_its_duplicate() {
    let mut fixture = sites(RTT_MS);
    let [a, b, c] = owners(&fixture);
    let gateway = in_zone_of(&fixture, a).into_iter().find(|&node| node != a).unwrap();
    [b, c].into_iter().for_each(|owner| set_backlog(&mut fixture, a, owner, 1_000));
    let call = fixture.submit(5_000, gateway, None, put(&fixture, KEY, "refused", 2));
    assert!(matches!(finish(&mut fixture, call).0, Err(Failure::Busy { .. })));

    [b, c].into_iter().for_each(|owner| set_backlog(&mut fixture, a, owner, 0));
    let forward = fixture.delivered.iter().rfind(|envelope| matches!(envelope.body, Body::Forward { .. }));
    fixture.enqueue(a, Input::Peer(forward.unwrap().clone()));
    fixture.run_for(1_000);
    assert_eq!(fixture.get(gateway, KEY), [""; 0]);
}

#[test]
fn a_skipped_owner_gets_the_write_if_the_other_one_fails() {
    let mut fixture = Fixture::spread(16, 3, 3, RTT_MS);
    let [a, b, c] = owners(&fixture);
    set_backlog(&mut fixture, a, c, 1_000);
    fixture.stop(b);
    let write = put(&fixture, KEY, "milk", 2);
    timed(&mut fixture, a, write);
    assert!(fixture.object(c, KEY).is_some());
}

#[test]
fn updates_avoid_a_primary_behind_a_full_link_until_it_has_been_clear_for_a_while() {
    let mut fixture = sites(RTT_MS);
    use_bucket(&mut fixture, ConflictPolicy::Lww, false);
    let [primary, gateway, _] = owners(&fixture);
    let is_forwarded = |fixture: &mut Fixture| {
        fixture.delivered.clear();
        let update = Verb::Update(increment(fixture));
        timed(fixture, gateway, update);
        fixture.count_delivered(|body| matches!(body, Body::Forward { .. })) > 0
    };
    assert!(is_forwarded(&mut fixture));
    set_backlog(&mut fixture, gateway, primary, 1_000);
    assert!(!is_forwarded(&mut fixture));
    set_backlog(&mut fixture, gateway, primary, 0);
    assert!(!is_forwarded(&mut fixture));
    fixture.run_for_precisely(6_000);
    assert!(is_forwarded(&mut fixture));
}

#[test]
fn a_fallback_does_not_acknowledge_ahead_of_a_healthy_owner_at_another_site() {
    let mut fixture = sites(RTT_MS);
    let [a, b, c] = owners(&fixture);
    let neighbour = in_zone_of(&fixture, c).into_iter().find(|&node| node != c).unwrap();
    for stopped in [c, neighbour] {
        fixture.stop(stopped);
        fixture.run_for_precisely(6_000);
        for key in (0..40).map(|number| format!("{stopped}-{number}")) {
            if fixture.owners(&key).contains(&a) {
                let write = put(&fixture, &key, "milk", 2);
                let took_ms = timed(&mut fixture, a, write).1;
                assert!(took_ms >= RTT_MS, "{key} was acknowledged within one site, after {took_ms} ms");
            }
        }
        let holders: Vec<u64> = NODES.into_iter().filter(|&node| fixture.hints(node, c) > 0).collect();
        assert!(stopped == neighbour || holders == [neighbour], "{holders:?}");
    }
    in_zone_of(&fixture, b).into_iter().for_each(|node| fixture.stop(node));
    let write = put(&fixture, KEY, "eggs", 2);
    timed(&mut fixture, a, write);
}

#[test]
fn a_read_waits_for_a_reachable_owner_instead_of_counting_an_old_hint() {
    let mut fixture = sites(RTT_MS);
    let [a, b, _] = owners(&fixture);
    for left in in_zone_of(&fixture, a) {
        in_zone_of(&fixture, b).into_iter().for_each(|right| fixture.split(left, right));
    }
    fixture.run_for_precisely(6_000);
    for key in (0..40).map(|number| number.to_string()) {
        for (node, value) in [(b, "old"), (a, "new")] {
            let write = put(&fixture, &key, value, 2);
            timed(&mut fixture, node, write);
            fixture.run_for_precisely(2 * RTT_MS);
        }
        let read = get(&fixture, &key, 2);
        assert_eq!(values(&timed(&mut fixture, b, read).0), ["new", "old"], "{key}");
    }
}

#[test]
fn requests_fail_over_from_a_dead_primary_within_300_ms() {
    for (is_update, phase_ms) in [false, true].into_iter().flat_map(|one| [0, 30, 60].map(|ms| (one, ms))) {
        let mut fixture = Fixture::of(4);
        use_bucket(&mut fixture, ConflictPolicy::Lww, false);
        for number in 0..50 {
            fixture.put(1 + number % 4, &number.to_string(), "load");
            fixture.run_for_precisely(10);
        }
        fixture.run_for_precisely(25 + phase_ms);
        let [primary, _, gateway] = owners(&fixture);
        fixture.stop(primary);
        let verb = if is_update { Verb::Update(increment(&fixture)) } else { put(&fixture, KEY, "milk", 2) };
        let took_ms = timed(&mut fixture, gateway, verb).1;
        assert!(took_ms < 300, "{took_ms} ms; update: {is_update}");
    }
}

#[test]
fn an_overloaded_key_refuses_updates_instead_of_letting_them_expire() {
    for linearizable in [false, true] {
        let mut fixture = Fixture::spread(16, 3, 3, RTT_MS);
        use_bucket(&mut fixture, ConflictPolicy::Lww, linearizable);
        let [primary, ..] = owners(&fixture);
        // A round takes at least two round trips and 128 requests, so this is twice the capacity or more.
        for _ in 0..1_200 {
            (0..16).for_each(|_| _ = fixture.submit(5_000, primary, None, Verb::Update(increment(&fixture))));
            fixture.run_for_precisely(10);
        }
        fixture.run_for_precisely(5_000);
        let results = fixture.take_results();
        let failure = results.iter().find(|(_, result)| !matches!(result, Ok(_) | Err(Failure::Busy { .. })));
        let applied = results.iter().filter(|(_, result)| result.is_ok()).count();
        assert!(failure.is_none() && applied > 12 * 400, "{applied} applied; {failure:?}");
    }
}

#[test]
fn the_transfer_limit_covers_hints_and_rebuilds() {
    const LIMIT: usize = 100_000;
    for is_wiped in [false, true] {
        let mut fixture = Fixture::spread(16, 3, 3, RTT_MS);
        let limit = Command::Limit { bytes_per_second: Some(LIMIT as u64), partitions_at_once: None };
        fixture.admin(1, limit).unwrap();
        fixture.run_for(1_000);
        fixture.stop(3);
        fixture.run_for(6_000);
        let value = "x".repeat(5_000);
        (0..300).for_each(|number| _ = fixture.put(1 + number % 2, &number.to_string(), &value));
        if is_wiped {
            fixture.wipe(3);
        }
        fixture.delivered.clear();
        fixture.start(3);
        fixture.run_for_precisely(5_000);
        let records = |body: &Body| match body {
            Body::ReplicateEncoded(_) | Body::Replicate(_) => 1,
            Body::AntiEntropy(AntiEntropyMessage::Page(reply)) => reply.page.records.len(),
            Body::AntiEntropy(AntiEntropyMessage::Records { records, .. }) => records.len(),
            _ => 0,
        };
        let received = fixture.delivered.iter().filter(|envelope| envelope.to == NodeId(3));
        let bytes = value.len() * received.map(|envelope| records(&envelope.body)).sum::<usize>();
        assert!((2 * LIMIT..9 * LIMIT).contains(&bytes), "{bytes} bytes in 5 s; wiped: {is_wiped}");
        fixture.run_for(40_000);
        assert_eq!(fixture.objects(3), 300);
    }
}

fn exclude(fixture: &mut Fixture, zones: &[&str]) -> Result<(), Failure> {
    let Ok(Report::Settings(before)) = fixture.query(1, Query::Settings) else { panic!("no settings") };
    let zones = zones.iter().map(|zone| zone.parse().unwrap()).collect();
    let after: ClusterConfig = changed!(before; no_primary_zones: Some(zones));
    fixture.admin(1, Command::SetCluster { before, version: None, after }).map(drop)
}

/// The number of primaries in a zone.
fn primaries(fixture: &Fixture, zone: &str) -> usize {
    let state = &fixture.metadata(1).unwrap().state;
    state.ring.lists().iter().filter(|list| state.members[&list[0]].zone.as_str() == zone).count()
}

#[test]
fn a_zone_stays_without_primaries_through_a_ring_change_and_gets_them_back() {
    let mut fixture = Fixture::spread(64, 6, 3, 0);
    let state = fixture.metadata(1).unwrap().state.clone();
    let names = [1, 2, 3].map(|node| state.members[&NodeId(node)].zone.clone());
    let zones = names.each_ref().map(dynamo_types::id::Name::as_str);
    assert!(exclude(&mut fixture, &["elsewhere"]).is_err() && exclude(&mut fixture, &zones).is_err());
    exclude(&mut fixture, &zones[2..]).unwrap();
    let counts = zones.map(|zone| primaries(&fixture, zone));
    assert!(counts[2] == 0 && counts[0].abs_diff(counts[1]) <= 4, "{counts:?}");
    assert_eq!(fixture.plan(1).replicas_moved, 0);
    let former_primaries = state.ring.lists().iter().filter(|list| state.members[&list[0]].zone == names[2]);
    assert_eq!(fixture.cluster(1).history[0].before.len(), former_primaries.count());

    let leaver = state.members[&NodeId(4)].name.clone();
    let operation = fixture.change(1, &[Change::Leave { node: leaver }]);
    fixture.wait(1, operation);
    assert_eq!(primaries(&fixture, zones[2]), 0);
    exclude(&mut fixture, &[]).unwrap();
    assert!((18..25).contains(&primaries(&fixture, zones[2])), "{}", primaries(&fixture, zones[2]));
}

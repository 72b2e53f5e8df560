//! Requests while a zone, or the replica in one's own zone, is lost.

use super::*;

fn cut_off(fixture: &mut Fixture, zone: u64) -> Vec<u64> {
    let (lost, others): (Vec<u64>, Vec<u64>) =
        NODES.into_iter().partition(|&node| fixture.zone_of(node) == zone);
    lost.iter().for_each(|&one| others.iter().for_each(|&other| fixture.split(one, other)));
    others
}

#[test]
fn gets_and_puts_do_not_wait_for_a_lost_zone() {
    for round_trip_ms in [RTT_MS, 300] {
        let fixture = &mut sites(round_trip_ms);
        let others = cut_off(fixture, 0);
        let began_ms = fixture.now_ms;
        let mut keys = Vec::new();
        // The zone is up, then suspect, then down.
        for pair in others.repeat(100).windows(2) {
            if fixture.now_ms > began_ms + 8_000 {
                break;
            }
            let key = keys.len().to_string();
            let (_, put_ms) = timed(fixture, pair[0], put(fixture, &key, "milk", 2));
            let (got, get_ms) = timed(fixture, pair[1], get(fixture, &key, 2));
            assert!(values(&got) == ["milk"] && put_ms.max(get_ms) <= round_trip_ms, "{put_ms} {get_ms}");
            keys.push(key);
            fixture.run_for(50);
        }
        fixture.heal();
        fixture.time_until(|fixture| {
            keys.iter()
                .all(|key| fixture.owners(key).iter().all(|&owner| fixture.object(owner, key).is_some()))
        });
    }
}

#[test]
fn updates_succeed_from_the_moment_that_their_coordinators_zone_is_lost() {
    for (round_trip_ms, linearizable) in [(RTT_MS, false), (RTT_MS, true), (300, false), (300, true)] {
        let fixture = &mut sites(round_trip_ms);
        use_bucket(fixture, ConflictPolicy::Lww, linearizable);
        let verbs = [Verb::Update(increment(fixture).or_convergent()), Verb::Update(increment(fixture))];
        timed(fixture, 1, verbs[1].clone());
        fixture.run_for(500);
        let others = cut_off(fixture, fixture.zone_of(fixture.owners(KEY)[0]));
        for _ in 0..5 {
            let calls: Vec<CallId> = others
                .iter()
                .zip(verbs.iter().cycle())
                .map(|(&node, verb)| fixture.submit(5_000, node, None, verb.clone()))
                .collect();
            calls.into_iter().for_each(|call| _ = finish(fixture, call).0.unwrap());
        }
        assert_eq!(fixture.get(others[0], KEY), ["21"]);
    }
}

#[test]
fn a_node_whose_near_owner_has_died_uses_the_far_ones() {
    let fixture = &mut sites(RTT_MS);
    let owner = fixture.owners(KEY)[1];
    let node = (owner + 2) % 6 + 1;
    fixture.put(node, KEY, "milk");
    fixture.stop(owner);
    let call = fixture.submit(5_000, node, None, put(fixture, KEY, "salt", 2));
    assert_eq!(values(&timed(fixture, node, get(fixture, KEY, 2)).0)[0], "milk");
    finish(fixture, call).0.unwrap();
    fixture.run_for(6_000);
    crossings(fixture);
    let (got, took_ms) = timed(fixture, node, get(fixture, KEY, 2));
    assert_eq!((values(&got).len(), took_ms, crossings(fixture)), (2, RTT_MS, 1));
}

#[test]
fn a_link_slower_than_the_failure_detectors_timeout_is_not_suspected() {
    let fixture = &mut sites(1_400);
    for _ in 0..100 {
        fixture.run_for(100);
        assert!(status(fixture, 1).peers.iter().all(|peer| peer.liveness == Liveness::Up));
    }
}

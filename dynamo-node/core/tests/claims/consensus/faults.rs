//! Consensus with lost messages, owners and disks.

use dynamo_core::gateway::{Next, Retries};
use dynamo_types::error::Outcome;
use dynamo_types::wire::plan::Change;

use super::*;

fn outcome(result: Result<i64, Failure>) -> Result<i64, Outcome> {
    result.map_err(|failure| failure.outcome())
}

fn wipe(fixture: &mut Fixture, node: u64) {
    fixture.stop(node);
    fixture.wipe(node);
    fixture.start(node);
}

#[test]
fn a_dead_first_owner_costs_no_request_and_a_minority_writes_nothing() {
    let mut fixture = cluster(5, 3);
    let [a, b, c] = owners(&fixture);
    assert_eq!(increment(&mut fixture, c), Ok(1));
    fixture.run_for(50);
    fixture.stop(a);
    assert_eq!(increment(&mut fixture, c), Ok(2));
    fixture.stop(b);
    assert_eq!(outcome(increment(&mut fixture, c)), Err(Outcome::Unchanged));
    fixture.start(a);
    fixture.run_for(8_000);
    assert_eq!(increment(&mut fixture, c), Ok(3));
}

#[test]
fn duelling_proposers_apply_each_request_once() {
    let mut fixture = cluster(3, 3);
    let [a, b, _] = owners(&fixture);
    fixture.split(a, b);
    fixture.run_for(6_000);
    let calls: Vec<_> =
        [a, b].repeat(32).into_iter().map(|node| begin_increment(&mut fixture, node)).collect();
    let mut sums: Vec<i64> = calls.into_iter().map(|call| sum(&mut fixture, call).unwrap()).collect();
    sums.sort_unstable();
    assert_eq!(sums, (1..=64).collect::<Vec<_>>());
}

#[test]
fn a_request_that_a_rival_completed_keeps_its_result() {
    let mut fixture = cluster(3, 3);
    let [a, b, _] = owners(&fixture);
    fixture.split(a, b);
    fixture.run_for(6_000);
    // The third phase is the accept.
    fixture.is_lost = |body| matches!(body, Body::Voted(reply) if reply.serial == 3);
    let call = begin_increment(&mut fixture, a);
    fixture.settle();
    fixture.is_lost = |_| false;
    for expected in 2..200 {
        assert_eq!(increment(&mut fixture, b), Ok(expected));
    }
    assert_eq!(sum(&mut fixture, call), Ok(1));
    assert_eq!(increment(&mut fixture, a), Ok(200));
}

#[test]
fn an_update_is_neither_resent_after_silence_nor_applied_for_a_duplicate() {
    let mut fixture = cluster(3, 3);
    let [a, _, c] = owners(&fixture);
    fixture.is_lost = |body| matches!(body, Body::Forwarded { .. });
    let failure = increment(&mut fixture, c).unwrap_err();
    assert_eq!(failure.outcome(), Outcome::Unknown);
    let forward = fixture.delivered.iter().find(|envelope| matches!(envelope.body, Body::Forward { .. }));
    fixture.inject(forward.unwrap().clone());
    assert_eq!(increment(&mut fixture, a), Ok(2));
    let request = Request::new(RequestId(1), 0, 0, Verb::Update(update(&fixture, Operation::Delete)));
    assert!(matches!(Retries::new(request).next(Err(failure), 4_000), Next::Done(Err(_))));
}

#[test]
fn an_undecided_value_is_hidden_and_is_completed_rather_than_purged() {
    let mut fixture = cluster(3, 3);
    fixture.is_lost = is_accept;
    assert_eq!(outcome(increment(&mut fixture, 1)), Err(Outcome::Unknown));
    assert!((1..=3).all(|node| fixture.get(node, KEY).is_empty()));
    fixture.is_lost = |_| false;
    fixture.run_for(20_000);
    assert_eq!(fixture.get(1, KEY), ["1"]);
}

#[test]
fn an_abandoned_promise_leaves_no_row() {
    let mut fixture = cluster(3, 3);
    fixture.is_lost = |body| motion(body).is_some();
    assert_eq!(outcome(increment(&mut fixture, 1)), Err(Outcome::Unchanged));
    assert!((1..=3).any(|node| fixture.objects(node) == 1));
    fixture.run_for(40_000);
    assert!((1..=3).all(|node| fixture.objects(node) == 0));
}

#[test]
fn a_wiped_owner_votes_only_after_repairing_from_every_other_even_across_a_restart() {
    let mut fixture = cluster(5, 5);
    let [a, b, wiped, d, away] = owners(&fixture);
    assert_eq!(increment(&mut fixture, a), Ok(1));
    fixture.stop(away);
    wipe(&mut fixture, wiped);
    fixture.run_for(10_000);
    fixture.stop(wiped);
    fixture.start(wiped);
    fixture.run_for(10_000);
    fixture.stop(d);
    assert_eq!(fixture.get(a, KEY), ["1"], "it counts for plain reads");
    assert_eq!(outcome(increment(&mut fixture, a)), Err(Outcome::Unchanged));
    fixture.start(away);
    fixture.run_for(10_000);
    fixture.stop(b);
    assert_eq!(increment(&mut fixture, a), Ok(2));
}

#[test]
fn a_corrupt_row_votes_only_after_a_read_of_every_other_owner() {
    let mut fixture = cluster(5, 5);
    let [a, _, c, _, e] = owners(&fixture);
    let row = fixture.row(KEY);
    assert_eq!(increment(&mut fixture, a), Ok(1));
    fixture.stop(e);
    fixture.store_mut(c).damaged.insert(row.clone());
    assert_eq!(increment(&mut fixture, a), Ok(2));
    fixture.run_for(6_000);
    assert!(fixture.store(c).damaged.contains(&row));
    fixture.start(e);
    fixture.run_for(6_000);
    assert_eq!(increment(&mut fixture, a), Ok(3));
    assert!(fixture.store(c).damaged.is_empty());
    assert_eq!(fixture.object(c, KEY), fixture.object(a, KEY));
}

#[test]
fn a_restored_owner_does_not_outvote_a_decision() {
    let mut fixture = cluster(3, 3);
    let [a, b, c] = owners(&fixture);
    fixture.stop(b);
    let copy = fixture.backup(b);
    fixture.start(b);
    fixture.run_for(3_000);
    fixture.stop(c);
    assert_eq!(increment(&mut fixture, a), Ok(1));
    [a, b].into_iter().for_each(|node| fixture.stop(node));
    fixture.restore(b, copy);
    [b, c].into_iter().for_each(|node| fixture.start(node));
    for _ in 0..2 {
        assert_eq!(outcome(increment(&mut fixture, b)), Err(Outcome::Unchanged));
        fixture.run_for(8_000);
    }
    fixture.start(a);
    fixture.run_for(8_000);
    assert_eq!(increment(&mut fixture, b), Ok(2));
}

#[test]
fn a_counter_stays_exact_whenever_the_node_that_takes_it_over_is_wiped() {
    for wiped_at in 0..12 {
        let mut fixture = cluster(3, 3);
        let [a, b, c] = owners(&fixture);
        fixture.add_node(4);
        let name = |node: u64| format!("node-{node}").parse().unwrap();
        assert_eq!(increment(&mut fixture, b), Ok(1));
        let operation = fixture.change(
            b,
            &[Change::Join { node: name(4), weight: 1, zone: None }, Change::Leave { node: name(a) }],
        );
        let mut last = 1;
        let mut unknown = 0;
        for step in 0..=12 {
            if step == wiped_at {
                wipe(&mut fixture, 4);
            }
            if step == 12 {
                fixture.wait(b, operation);
                fixture.run_for(8_000);
                fixture.stop(c);
            }
            fixture.run_for(50);
            match outcome(increment(&mut fixture, b)) {
                Ok(sum) => {
                    assert!((last + 1..=last + 1 + unknown).contains(&sum), "{sum} after {last}");
                    last = sum;
                    unknown = 0;
                }
                Err(outcome) => {
                    assert_ne!(step, 12, "the new owner votes in the end");
                    unknown += i64::from(outcome == Outcome::Unknown);
                }
            }
        }
    }
}

/// Abstaining until it has repaired from the absent owner would also block cancelling the change.
#[test]
fn a_joiner_that_quarantines_leftovers_votes_after_its_transfer() {
    let mut fixture = cluster(3, 3);
    let [a, b, c] = owners(&fixture);
    fixture.put(a, KEY, "old");
    let leftovers = fixture.store(a).clone();
    fixture.delete(a, KEY);
    fixture.run_for(30_000);
    assert_eq!(increment(&mut fixture, b), Ok(1));
    fixture.add_node(4);
    *fixture.store_mut(4) = leftovers;
    let name = |node: u64| format!("node-{node}").parse().unwrap();
    fixture.is_lost = |body| matches!(body, Body::AntiEntropy(_));
    fixture
        .change(b, &[Change::Join { node: name(4), weight: 1, zone: None }, Change::Leave { node: name(a) }]);
    fixture.stop(c);
    fixture.is_lost = |_| false;
    fixture.run_for(40_000);
    assert_eq!(fixture.store(4).quarantined.len(), 1);
    assert!(fixture.owners(KEY).contains(&4));
    assert_eq!(increment(&mut fixture, b), Ok(2));
}

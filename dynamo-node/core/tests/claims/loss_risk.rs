//! A plan says which writes may be lost, by what the survivors have proven (rule P24).

use dynamo_core::interface::message::Body;
use dynamo_types::id::NodeId;
use dynamo_types::wire::control::{Command, Query, Report};
use dynamo_types::wire::operation::OperationState;
use dynamo_types::wire::plan::Change;
use dynamo_types::wire::risk::{LossRisk, Period};

use crate::fixture::Fixture;
use crate::ring::name;

const KEY: &str = "cart";

/// A round of repairs can begin 75 s after the last, and a survey comes before it and after it.
const SYNC_MS: u64 = 100_000;

/// Five nodes that have been in sync for a while, with the key's owners first.
fn settled() -> (Fixture, [u64; 5]) {
    let mut fixture = Fixture::of(5);
    fixture.run_for(2 * SYNC_MS);
    let mut nodes = fixture.owners(KEY);
    nodes.extend((1..=5).filter(|node| !fixture.owners(KEY).contains(node)));
    (fixture, nodes.try_into().unwrap())
}

pub(crate) fn risk_of_losing(fixture: &mut Fixture, asked: u64, lost: &[u64]) -> Option<LossRisk> {
    match fixture.query(asked, Query::LossRisk(lost.iter().copied().map(NodeId).collect())) {
        Ok(Report::LossRisk(risk)) => risk,
        other => panic!("no risk but {other:?}"),
    }
}

fn period_of_key(fixture: &mut Fixture, asked: u64, lost: &[u64]) -> Period {
    let partition = fixture.metadata(asked).unwrap().state.partitions.of(fixture.row(KEY).token());
    risk_of_losing(fixture, asked, lost).unwrap().period_of(partition).unwrap().clone()
}

#[test]
fn two_nodes_that_die_together_risk_only_the_last_writes() {
    let (mut fixture, [a, b, c, d, _]) = settled();
    assert_eq!(risk_of_losing(&mut fixture, d, &[a]), None);
    let died_ms = fixture.now_ms;
    [a, b].into_iter().for_each(|node| fixture.stop(node));
    fixture.run_for(2 * SYNC_MS);
    let period = period_of_key(&mut fixture, d, &[a, b]);
    assert!(!period.needs_fallback);
    assert!((died_ms - SYNC_MS..died_ms).contains(&period.since_ms.unwrap()), "{period:?} {died_ms}");
    let last_response_ms = risk_of_losing(&mut fixture, d, &[a, b]).unwrap().last_response_ms.unwrap();
    assert!(last_response_ms.abs_diff(died_ms) < 1_000);

    fixture.stop(c);
    fixture.start(c);
    fixture.run_for(10_000);
    let since_ms = period_of_key(&mut fixture, d, &[a, b]).since_ms.unwrap();
    assert!((died_ms - 2 * SYNC_MS..died_ms).contains(&since_ms), "a restart keeps the evidence");
}

#[test]
fn a_node_that_died_long_before_another_does_not_widen_the_period() {
    let (mut fixture, [a, b, c, ..]) = settled();
    fixture.stop(a);
    fixture.run_for(6_000);
    fixture.put(b, KEY, "milk");
    fixture.run_for(3 * SYNC_MS);
    assert!(period_of_key(&mut fixture, c, &[a, b]).since_ms > Some(fixture.now_ms - SYNC_MS));
}

#[test]
fn a_wiped_replica_that_never_caught_up_risks_the_whole_history() {
    let (mut fixture, [a, b, c, d, _]) = settled();
    [a, b, c].into_iter().for_each(|node| fixture.stop(node));
    fixture.wipe(c);
    fixture.start(c);
    fixture.connect(c);
    fixture.run_for(2 * SYNC_MS);
    assert_eq!(period_of_key(&mut fixture, d, &[a, b]).since_ms, None);
}

#[test]
fn undelivered_hints_keep_their_writes_at_risk() {
    let (mut fixture, [a, b, c, fallbacks @ ..]) = settled();
    [a, b, c].into_iter().for_each(|node| fixture.stop(node));
    fixture.run_for(6_000);
    let written_ms = fixture.now_ms;
    fixture.put(fallbacks[0], KEY, "milk");
    fixture.is_lost = |body| matches!(body, Body::Replicate(_) | Body::ReplicateEncoded(_));
    [a, b, c].into_iter().for_each(|node| fixture.start(node));
    fixture.run_for(3 * SYNC_MS);
    let period = period_of_key(&mut fixture, a, &fallbacks);
    assert!(period.needs_fallback && period.since_ms <= Some(written_ms), "{period:?} {written_ms}");
    assert!(risk_of_losing(&mut fixture, a, &fallbacks).unwrap().hints >= 2);

    fixture.is_lost = |_| false;
    fixture.run_for(3 * SYNC_MS);
    assert!(period_of_key(&mut fixture, a, &fallbacks).since_ms > Some(written_ms));
}

#[test]
fn an_accepted_risk_outlasts_the_node_that_committed_it_until_it_is_acknowledged() {
    let mut fixture = Fixture::of(6);
    fixture.run_for(2 * SYNC_MS);
    [5, 6].into_iter().for_each(|node| fixture.stop(node));
    fixture.run_for(6_000);
    let risk = risk_of_losing(&mut fixture, 1, &[5, 6]).unwrap();
    let removal = fixture.change(1, &[5, 6].map(|node| Change::Remove { node: name(node) }));
    assert_eq!(fixture.wait(1, removal), OperationState::Done);
    fixture.stop(1);
    fixture.run_for(6_000);
    let harmless = fixture.change(2, &[Change::Remove { node: name(1) }]);
    assert_eq!(fixture.wait(2, harmless), OperationState::Done);

    let [accepted] = fixture.cluster(3).accepted_risks.try_into().unwrap();
    assert_eq!((accepted.operation, accepted.risk.periods), (removal, risk.periods));
    fixture.admin(2, Command::AcknowledgeRisks(vec![removal])).unwrap();
    fixture.run_for(2_000);
    assert_eq!(fixture.cluster(3).accepted_risks, []);
}

#[test]
fn a_write_that_an_unreadable_row_keeps_out_stays_at_risk() {
    let (mut fixture, [a, b, c, ..]) = settled();
    let row = fixture.row(KEY);
    fixture.store_mut(c).damaged.insert(row);
    // Without reads, the row is not restored.
    fixture.is_lost = |body| matches!(body, Body::Read { .. });
    let written_ms = fixture.now_ms;
    fixture.put(a, KEY, "milk");
    fixture.run_for(3 * SYNC_MS);
    assert!(period_of_key(&mut fixture, c, &[a, b]).since_ms <= Some(written_ms));
}

//! A node that starts with a wrong clock neither hides nor erases live values (rule P5).

use dynamo_types::error::Failure;
use dynamo_types::wire::rpc::{Answer, Verb};
use dynamo_types::wire::update::{Contents, Expiry, Operation, Output, TtlCondition};

use super::clocks::lww_cluster;
use crate::fixture::Fixture;
use crate::types::{KEY, contents, get, run};

const HOUR_MS: u64 = 3_600_000;

fn set_field(fixture: &mut Fixture, node: u64, name: &'static str) -> Result<Output, Failure> {
    run(fixture, node, Operation::SetFields(vec![(name.into(), "1".into())]))
}

fn fields(fixture: &mut Fixture, node: u64) -> usize {
    let Contents::Collection(map, _) = contents(fixture, node) else { return 0 };
    map.iter().count()
}

/// A hash that lives for an hour. Its first owner is stopped, and its clock set two hours ahead.
fn cluster() -> (Fixture, [u64; 3]) {
    let mut fixture = lww_cluster(3);
    fixture.run_for(2_000);
    let owners @ [a, ..]: [u64; 3] = fixture.owners(KEY).try_into().unwrap();
    set_field(&mut fixture, a, "user").unwrap();
    run(&mut fixture, a, Operation::Expire(Expiry::After(HOUR_MS), TtlCondition::Always)).unwrap();
    fixture.stop(a);
    fixture.skews_ms.insert(a, 2 * HOUR_MS.cast_signed());
    (fixture, owners)
}

#[test]
fn its_first_requests_use_the_time_of_its_only_peer() {
    let (mut fixture, [a, b, c]) = cluster();
    fixture.stop(c);
    fixture.run_for(6_000);
    fixture.client_skew_ms = 2 * HOUR_MS.cast_signed();
    fixture.start(a);
    let first = fixture.submit(4_000, a, None, Verb::Get(get(&fixture)));
    fixture.connect(a);
    let first = fixture.await_reply(first);
    assert!(!matches!(&first, Ok(Answer::Got(got)) if got.siblings.is_empty()), "{first:?}");
    fixture.run_for(4_000);
    set_field(&mut fixture, a, "theme").unwrap();
    fixture.client_skew_ms = 0;
    assert_eq!(fields(&mut fixture, b), 2);
}

#[test]
fn it_erases_nothing_while_no_other_clock_decides() {
    let (mut fixture, [a, b, c]) = cluster();
    fixture.stop(b);
    fixture.stop(c);
    fixture.start_serving(&[a, b]);
    fixture.run_for(6_000);
    assert!(matches!(set_field(&mut fixture, a, "theme"), Err(Failure::QuorumNotMet { .. })));
    fixture.start_serving(&[c]);
    fixture.run_for(6_000);
    set_field(&mut fixture, a, "theme").unwrap();
    assert_eq!(fields(&mut fixture, c), 2);
}

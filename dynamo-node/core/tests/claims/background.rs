//! Background work and the latency objective (Dynamo §6.5).

use crate::fixture::{Fixture, RequestOptions};
use dynamo_core::config::Config;
use dynamo_core::ids::CallId;
use dynamo_core::interface::input::Input;
use dynamo_core::interface::message::{AntiEntropyMessage, Body};
use dynamo_types::id::RequestId;
use dynamo_types::quorum::Quorum;
use dynamo_types::wire::admin::{BucketExpects, Done};
use dynamo_types::wire::client::Get;
use dynamo_types::wire::conflict::ConflictsAsked;
use dynamo_types::wire::control::{Command, Query, Report};
use dynamo_types::wire::operation::OperationState;
use dynamo_types::wire::plan::Change;
use dynamo_types::wire::repair::Scope;
use dynamo_types::wire::rpc::{Request, Verb};

const KEYS: usize = 600;

fn cluster(partitions: u32) -> Fixture {
    Fixture::with_partitions(partitions, 3, Quorum::majority(3).unwrap(), Config::default())
}

fn fill(fixture: &mut Fixture) {
    (0..KEYS).for_each(|key| _ = fixture.put(1, &format!("key-{key}"), "value"));
}

/// The read load on the first two nodes.
#[derive(Clone, Copy, PartialEq)]
enum Load {
    None,
    Fast,
    Slow,
    SlowPolls,
}

fn run_for(fixture: &mut Fixture, ms: u64, load: Load) {
    let get =
        Get { bucket: fixture.bucket(), key: fixture.row("other").key().clone(), r: None, strict: None };
    let mut request = Request::new(RequestId(0), 0, 4_000, Verb::Get(get));
    request.options.is_poll = load == Load::SlowPolls;
    for _ in 0..ms / 100 {
        let requests = if load == Load::None { 0 } else { 20 };
        for number in 0..requests {
            fixture.enqueue(1 + number % 2, Input::Client(CallId(u64::MAX - number), request.clone()));
        }
        let latency_ms = if matches!(load, Load::Slow | Load::SlowPolls) { 50 } else { 0 };
        fixture.settle_after(latency_ms);
        fixture.run_for(100 - latency_ms);
    }
}

/// How many milliseconds it takes until a condition holds.
fn time_until(fixture: &mut Fixture, load: Load, holds: impl Fn(&Fixture) -> bool) -> u64 {
    let began = fixture.now_ms;
    while !holds(fixture) {
        assert!(fixture.now_ms < began + 60_000, "the job does not end");
        run_for(fixture, 100, load);
    }
    fixture.now_ms - began
}

/// Starts the third node, and waits until it has every key.
fn bring_back(fixture: &mut Fixture, load: Load) -> u64 {
    run_for(fixture, 2_000, load);
    fixture.delivered.clear();
    fixture.start(3);
    time_until(fixture, load, |fixture| fixture.objects(3) == KEYS)
}

/// The third node has missed every key, and the others keep hints for it.
fn with_hints(partitions: u32) -> Fixture {
    let mut fixture = cluster(partitions);
    fixture.stop(3);
    fixture.run_for(6_000);
    fill(&mut fixture);
    fixture
}

fn wiped(partitions: u32) -> Fixture {
    let mut fixture = cluster(partitions);
    fill(&mut fixture);
    fixture.stop(3);
    fixture.wipe(3);
    fixture
}

fn share(fixture: &mut Fixture) -> u8 {
    let Ok(Report::Status(status)) = fixture.query(1, Query::Status) else { panic!("no status") };
    status.background_percent.unwrap()
}

/// The lengths of the pages of records that were sent.
fn pages(fixture: &Fixture) -> impl Iterator<Item = usize> {
    fixture.delivered.iter().filter_map(|message| match &message.body {
        Body::AntiEntropy(AntiEntropyMessage::Records { records, .. }) => Some(records.len()),
        Body::AntiEntropy(AntiEntropyMessage::Page(reply)) => Some(reply.page.records.len()),
        _ => None,
    })
}

#[test]
fn requests_that_meet_the_objective_do_not_slow_recovery() {
    for degraded in [with_hints, wiped] {
        assert!(bring_back(&mut degraded(8), Load::Fast) <= bring_back(&mut degraded(8), Load::None));
    }
}

#[test]
fn slow_requests_throttle_background_work_but_polls_do_not() {
    let mut fixture = cluster(8);
    fixture.skews_ms.insert(1, 3_600_000);
    for (load, percent) in [(Load::SlowPolls, 100), (Load::Slow, 5), (Load::Fast, 100)] {
        run_for(&mut fixture, 7_000, load);
        assert_eq!(share(&mut fixture), percent);
    }
}

#[test]
fn recovery_keeps_its_guaranteed_share() {
    for degraded in [with_hints, wiped] {
        let mut fixture = degraded(8);
        bring_back(&mut fixture, Load::Slow);
        assert_eq!(share(&mut fixture), 25);
    }
}

#[test]
fn a_read_that_fails_for_lack_of_rebuilt_replicas_lifts_the_throttle() {
    let mut fixture = wiped(8);
    fixture.is_lost = |body| matches!(body, Body::AntiEntropy(_));
    fixture.start(3);
    run_for(&mut fixture, 2_000, Load::Slow);
    assert!(
        fixture.get_with(1, "other", &RequestOptions { r: Some(3), ..RequestOptions::default() }).is_err()
    );
    run_for(&mut fixture, 1_000, Load::Slow);
    assert_eq!(share(&mut fixture), 100);
}

#[test]
fn an_empty_node_gets_each_record_from_one_owner_and_not_from_both() {
    let mut fixture = wiped(1_024);
    bring_back(&mut fixture, Load::None);
    let sent: usize = pages(&fixture).sum();
    assert!((KEYS..KEYS + KEYS / 4).contains(&sent), "{sent}");
}

#[test]
fn anti_entropy_does_not_repeat_hinted_handoff() {
    let mut fixture = with_hints(64);
    bring_back(&mut fixture, Load::Fast);
    run_for(&mut fixture, 1_000, Load::Fast);
    assert!(
        fixture
            .get_with(3, "never-written", &RequestOptions { r: Some(3), ..RequestOptions::default() })
            .is_ok()
    );
    assert_eq!(
        fixture.count_delivered(|body| matches!(
            body,
            Body::AntiEntropy(AntiEntropyMessage::List { .. } | AntiEntropyMessage::Stream(_))
        )),
        0
    );
}

#[test]
fn undeliverable_hints_delay_anti_entropy_only_for_a_while() {
    let mut fixture = with_hints(64);
    fixture.is_lost = |body| matches!(body, Body::Replicate(_) | Body::ReplicateEncoded(_));
    bring_back(&mut fixture, Load::Fast);
    assert_eq!(fixture.hints(1, 3), KEYS);
}

#[test]
fn a_small_join_takes_seconds_under_load() {
    let mut fixture = cluster(1_024);
    fill(&mut fixture);
    fixture.add_node(4);
    run_for(&mut fixture, 3_000, Load::Fast);
    let operation =
        fixture.change(1, &[Change::Join { node: "node-4".parse().unwrap(), weight: 1, zone: None }]);
    let simulated_ms = time_until(&mut fixture, Load::Fast, |fixture| {
        fixture.metadata(1).unwrap().state.transition.is_none()
    });
    assert!(simulated_ms < 10_000, "{simulated_ms}");
    assert_eq!(fixture.wait(1, operation), OperationState::Done);
    assert_eq!((1..=4).map(|node| fixture.objects(node)).sum::<usize>(), 3 * KEYS);
}

#[test]
fn verification_reads_short_pages_while_requests_are_slow() {
    let second_page = |load| {
        let mut fixture = cluster(8);
        fill(&mut fixture);
        run_for(&mut fixture, 2_000, load);
        fixture.admin(1, Command::Verify(Scope::default())).unwrap();
        time_until(&mut fixture, load, |fixture| fixture.pages(1).len() > 1);
        fixture.pages(1)[1]
    };
    assert!(2 * second_page(Load::Slow) <= second_page(Load::Fast));
}

fn is_empty(fixture: &Fixture) -> bool {
    (1..=3).all(|node| fixture.objects(node) == 0)
}

#[test]
fn one_round_collects_a_backlog_of_many_batches() {
    let config = Config { reap_interval_ms: 15_000, reap_after_ms: 8_000, reap_rows: 8, ..Config::default() };
    let mut fixture = Fixture::with_partitions(8, 3, Quorum::majority(3).unwrap(), config);
    fill(&mut fixture);
    (0..KEYS).for_each(|key| _ = fixture.delete(1, &format!("key-{key}")));
    time_until(&mut fixture, Load::Slow, |fixture| fixture.objects(1) < KEYS);
    assert!(time_until(&mut fixture, Load::Slow, is_empty) < 15_000);
}

#[test]
fn a_deleted_bucket_is_removed_gradually_while_requests_are_slow() {
    let mut fixture = cluster(8);
    let patch = Box::default();
    let made = fixture.admin(
        1,
        Command::ConfigureBucket { name: "carts".parse().unwrap(), expects: BucketExpects::Either, patch },
    );
    let Ok(Done::BucketSet { id: bucket, .. }) = made else { panic!("{made:?}") };
    fixture.run_for(500);
    fixture.current_bucket = Some(bucket);
    fill(&mut fixture);
    fixture.current_bucket = None;
    run_for(&mut fixture, 2_000, Load::Slow);
    fixture.admin(1, Command::DeleteBucket { bucket }).unwrap();
    assert!(!is_empty(&fixture));
    time_until(&mut fixture, Load::Slow, is_empty);
}

#[test]
fn a_short_conflict_page_scans_few_rows() {
    let mut fixture = cluster(8);
    fixture.take_rows_scanned(1);
    fixture.query(1, Query::Conflicts(ConflictsAsked { limit: 10, ..ConflictsAsked::all() })).unwrap();
    assert_eq!(fixture.take_rows_scanned(1), 20);
}

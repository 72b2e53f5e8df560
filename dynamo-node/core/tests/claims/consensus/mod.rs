//! Conditional writes and linearizable buckets (rule P17).

mod faults;

use dynamo_core::config::Config;
use dynamo_core::ids::CallId;
use dynamo_core::interface::message::{Body, Question};
use dynamo_core::record::Motion;
use dynamo_types::error::Failure;
use dynamo_types::id::RequestId;
use dynamo_types::key::Value;
use dynamo_types::map::ConflictPolicy;
use dynamo_types::quorum::Quorum;
use dynamo_types::wire::admin::BucketExpects;
use dynamo_types::wire::conditional::{RoundPhase, RoundStep};
use dynamo_types::wire::control::Command;
use dynamo_types::wire::rpc::{Answer, Request, Verb};
use dynamo_types::wire::update::{Expiry, Operation, Output, Precondition, Update, Updated, Version};

use crate::fixture::{Fixture, RequestOptions};

const KEY: &str = "key";

fn cluster(nodes: u64, n: u8) -> Fixture {
    let config = Config {
        reap_interval_ms: 1_000,
        reap_after_ms: 8_000,
        repair_interval_ms: 10_000,
        ..Config::default()
    };
    Fixture::configured(nodes, Quorum::new(n, n / 2 + 1, n / 2 + 1).unwrap(), config)
}

pub(crate) fn with_bucket(policy: ConflictPolicy, linearizable: bool) -> Fixture {
    let mut fixture = cluster(4, 3);
    let patch = patch!(conflict_policy: Some(policy), linearizable: Some(linearizable)).into();
    fixture.submit_command(Command::ConfigureBucket {
        name: "b".parse().unwrap(),
        expects: BucketExpects::Absent,
        patch,
    });
    fixture.run_for(1_000);
    fixture.current_bucket = Some(fixture.bucket_named("b").unwrap());
    fixture
}

fn owners<const N: usize>(fixture: &Fixture) -> [u64; N] {
    fixture.owners(KEY).try_into().unwrap()
}

fn update(fixture: &Fixture, operation: Operation) -> Update {
    Update::new(fixture.bucket(), fixture.row(KEY).key().clone(), vec![operation])
}

pub(crate) fn updated(result: Result<Answer, Failure>) -> Result<Updated, Failure> {
    result.map(|answer| match answer {
        Answer::Updated(updated) => updated,
        other => panic!("{other:?}"),
    })
}

fn run(fixture: &mut Fixture, node: u64, operation: Operation, condition: Precondition) -> Updated {
    let verb = Verb::Update(update(fixture, operation).only_if(condition));
    updated(fixture.ask_within(4_000, node, None, verb)).unwrap()
}

fn put(value: &'static str, expiry: Expiry) -> Operation {
    Operation::Put(Value(value.into()), expiry)
}

fn create(fixture: &mut Fixture, node: u64, value: &'static str) -> Updated {
    run(fixture, node, put(value, Expiry::Never), Precondition::Absent)
}

fn begin_increment(fixture: &mut Fixture, node: u64) -> CallId {
    fixture.submit(4_000, node, None, Verb::Update(update(fixture, Operation::Increment(1))))
}

fn sum(fixture: &mut Fixture, call: CallId) -> Result<i64, Failure> {
    fixture.settle();
    match updated(fixture.await_reply(call))?.results[..] {
        [Ok(Output::Integer(sum))] => Ok(sum),
        ref other => panic!("{other:?}"),
    }
}

fn increment(fixture: &mut Fixture, node: u64) -> Result<i64, Failure> {
    let call = begin_increment(fixture, node);
    sum(fixture, call)
}

fn motion(body: &Body) -> Option<&Motion> {
    let Body::AskVote(request) = body else { return None };
    if let Question::Vote(motion) = &request.question { Some(motion) } else { None }
}

fn is_accept(body: &Body) -> bool {
    matches!(motion(body), Some(Motion::Accept(..)))
}

#[test]
fn a_session_is_created_once_then_written_and_deleted_plainly_and_purged() {
    for (policy, linearizable) in
        [(ConflictPolicy::Siblings, false), (ConflictPolicy::Lww, false), (ConflictPolicy::Lww, true)]
    {
        let mut fixture = with_bucket(policy, linearizable);
        let first = create(&mut fixture, 1, "new");
        assert!(first.is_applied && !create(&mut fixture, 2, "other").is_applied);
        assert_eq!(
            first.version,
            Version::of(&fixture.get_with(3, KEY, &RequestOptions::default()).unwrap())
        );
        fixture.update(4, KEY, "saved");
        assert!(!run(&mut fixture, 1, Operation::Delete, first.version.into()).is_applied);
        assert_eq!(fixture.get(2, KEY), ["saved"]);
        fixture.delete(3, KEY);
        fixture.run_for(20_000);
        assert!(!run(&mut fixture, 1, Operation::Delete, Precondition::Present).is_applied);
        assert!((1..=4).all(|node| fixture.objects(node) == 0));
        let second = create(&mut fixture, 4, "new");
        assert!(second.is_applied && second.version != first.version);
    }
}

#[test]
fn concurrent_clients_share_rounds_and_each_gets_its_own_number() {
    for n in 1..=5 {
        let mut fixture = cluster(5, n);
        let calls: Vec<_> = (0..200).map(|client| begin_increment(&mut fixture, client % 5 + 1)).collect();
        let mut sums: Vec<i64> = calls.into_iter().map(|call| sum(&mut fixture, call).unwrap()).collect();
        sums.sort_unstable();
        assert_eq!(sums, (1..=200).collect::<Vec<_>>());
        assert!(fixture.count_delivered(is_accept) <= 4 * usize::from(n - 1));
    }
}

#[test]
fn every_client_that_keeps_swapping_one_key_succeeds() {
    let mut fixture = cluster(3, 3);
    let [first, ..] = owners::<3>(&fixture);
    let swap = |fixture: &mut Fixture, version: Version| {
        let update = update(fixture, Operation::Increment(1)).only_if(version.into());
        fixture.submit(4_000, first, None, Verb::Update(update))
    };
    let mut clients = [(); 64].map(|()| (swap(&mut fixture, Version::absent()), 0));
    for _ in 0..20_000 {
        fixture.step();
        for (call, result) in fixture.take_results() {
            let (call, wins) = clients.iter_mut().find(|client| client.0 == call).unwrap();
            let updated = updated(result).unwrap();
            *wins += u32::from(updated.is_applied);
            *call = swap(&mut fixture, updated.version);
        }
    }
    assert!(clients.iter().all(|&(_, wins)| wins > 0), "{clients:?}");
}

#[test]
fn only_the_first_write_prepares_and_a_false_condition_only_reads() {
    use RoundPhase::{Accept, Commit, Prepare, Read};
    let mut fixture = cluster(3, 3);
    let mut phases = |condition| {
        let verb = Verb::TraceUpdate(update(&fixture, Operation::Increment(1)).only_if(condition));
        let Ok(Answer::UpdateTraced(trace)) = fixture.ask_within(4_000, 1, None, verb) else {
            panic!("no trace")
        };
        trace
            .events
            .iter()
            .filter(|event| event.step == RoundStep::Majority)
            .map(|event| event.phase)
            .collect::<Vec<_>>()
    };
    assert_eq!(phases(Precondition::Absent), [Prepare, Accept, Commit]);
    assert_eq!(phases(Precondition::Present), [Read, Accept, Commit]);
    assert_eq!(phases(Precondition::Absent), [Read]);
}

#[test]
fn a_late_retry_of_a_put_changes_nothing_in_a_linearizable_bucket() {
    let mut fixture = with_bucket(ConflictPolicy::Siblings, true);
    let delete = Verb::Put(fixture.put_of(KEY, None, &RequestOptions::default()));
    let request = Request::new(RequestId(u128::MAX), fixture.now_ms, 4_000, delete);
    fixture.send(1, request.clone()).unwrap();
    for (puts, is_recognised) in [(100, true), (200, false)] {
        for _ in 0..puts {
            fixture.now_ms += 1;
            fixture.put(2, KEY, "later");
        }
        assert_eq!(fixture.send(3, request.clone()).is_ok(), is_recognised);
        assert_eq!(fixture.get(4, KEY), ["later"]);
    }
}

#[test]
fn a_stale_context_stays_refused_after_the_newer_value_expires() {
    let mut fixture = with_bucket(ConflictPolicy::Siblings, true);
    let stale = RequestOptions { context: fixture.put(1, KEY, "old").context, ..RequestOptions::default() };
    run(&mut fixture, 1, put("new", Expiry::After(500)), Precondition::Present);
    for _ in 0..2 {
        assert!(matches!(fixture.put_with(2, KEY, Some("late"), &stale), Err(Failure::Conflict { .. })));
        fixture.run_for(600);
    }
    let fresh = RequestOptions { context: Some(fixture.context(3, KEY)), ..RequestOptions::default() };
    fixture.put_with(2, KEY, None, &stale).expect("there is nothing to delete");
    fixture.put_with(3, KEY, Some("next"), &fresh).unwrap();
}

#[test]
fn an_expired_lease_stays_expired_when_clocks_go_back() {
    let mut fixture = with_bucket(ConflictPolicy::Lww, true);
    run(&mut fixture, 1, put("held", Expiry::After(500)), Precondition::Absent);
    let [first, ..] = owners::<3>(&fixture);
    fixture.skews_ms.insert(first, 900);
    assert!(!create(&mut fixture, first, "stolen").is_applied, "one fast clock ends no lease");
    fixture.run_for(600);
    assert_eq!(fixture.get(2, KEY), [] as [String; 0]);
    fixture.skews_ms = (1..=4).map(|node| (node, -600)).collect();
    assert_eq!(fixture.get(3, KEY), [] as [String; 0]);
}

#[test]
fn an_update_does_not_undo_a_concurrent_plain_delete() {
    let mut fixture = with_bucket(ConflictPolicy::Lww, false);
    fixture.put(1, KEY, "7");
    fixture.run_for(500);
    fixture.is_lost = is_accept;
    let call = begin_increment(&mut fixture, 1);
    fixture.settle();
    fixture.client_skew_ms = -100;
    fixture.delete(2, KEY);
    fixture.is_lost = |_| false;
    assert!(matches!(sum(&mut fixture, call), Err(Failure::OutcomeUnknown { .. })));
    // A round that only reads completes the abandoned proposal.
    let read = Update::new(fixture.bucket(), fixture.row(KEY).key().clone(), vec![Operation::Get]);
    fixture.ask_within(4_000, 1, None, Verb::Update(read)).unwrap();
    assert!(!fixture.object(fixture.owners(KEY)[0], KEY).unwrap().is_pending());
    assert_eq!(fixture.get(3, KEY), ["-"]);
}

//! Client tests against scripted mock nodes.

mod batches;
mod conditional;
mod final_errors;
mod listing;
mod outliers;
mod overload;
mod resending;
mod traces;
mod types;
mod zones;

use std::collections::BTreeSet;
use std::net::UdpSocket;
use std::sync::atomic::{AtomicU32, Ordering::Relaxed};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use dynamo_transport::Subject;
use dynamo_types::context::Context;
use dynamo_types::error::{Failure, Outcome};
use dynamo_types::id::{BucketId, NodeId};
use dynamo_types::key::Value;
use dynamo_types::level::Durability;
use dynamo_types::map::{Bucket, ConflictPolicy};
use dynamo_types::token::{PartitionId, Partitions, Token};
use dynamo_types::wire::client::{ClockEntry, Got, Sibling, Written};
use dynamo_types::wire::conflict::Circumstances;
use dynamo_types::wire::rpc::{Answer, Request, Verb};

use crate::Client;
use crate::error::ClientError;
use crate::fixture::{Fixture, Reply, default_bucket, fast_failover, key, test_settings};
use crate::options::{GetOptions, PutOptions, UpdateOptions};
use crate::sample;
use crate::settings::Settings;

fn context() -> Context {
    Context::new("sealed").unwrap()
}

fn written(siblings: u32) -> Answer {
    let durability = Durability::Synced;
    Answer::Written(Written {
        context: Some(context()),
        siblings,
        siblings_max: 64,
        replicas: 2,
        fallbacks: 0,
        durability,
    })
}

fn got(values: &[&str]) -> Answer {
    let sibling = |(counter, value): (u64, &&str)| Sibling {
        value: Some(Value::from((*value).to_owned())),
        dot: ClockEntry { actor: 1, node: None, counter, wall_ms: 0 },
        wall_ms: 0,
        expires_ms: None,
        policy: ConflictPolicy::Siblings,
        circumstances: Circumstances::default(),
    };
    let siblings = (1..).zip(values).map(sibling).collect();
    Answer::Got(Got { context: context(), siblings, clock: Vec::new(), replicas: 2, ancestors: Vec::new() })
}

fn quorum_not_met() -> Failure {
    Failure::QuorumNotMet { needed: 2, reached: 1, uncompared: 0 }
}

async fn put(client: &Client, name: &str) -> Result<Written, ClientError> {
    client.put(&default_bucket(), &key(name), Value::from("milk"), &PutOptions::default()).await
}

async fn get(client: &Client, name: &str) -> Result<Got, ClientError> {
    client.get(&default_bucket(), &key(name), &GetOptions::default()).await
}

fn nodes(received: &[(usize, Request)]) -> Vec<usize> {
    received.iter().map(|(node, _)| *node).collect()
}

#[tokio::test]
async fn a_request_goes_to_the_first_owner_directly() {
    let fixture = Fixture::of(5);
    fixture.script_all(|_| Reply::Answer(written(1)));
    let client = fixture.client().await;
    for name in ["cart:1", "cart:2", "cart:3", "cart:4"] {
        put(&client, name).await.unwrap();
        let (node, request) = fixture.received().pop().unwrap();
        assert_eq!(node, fixture.owners(&key(name))[0]);
        assert!(
            matches!(request.verb, Verb::Put(put) if put.bucket == sample::BUCKET && put.key == key(name))
        );
    }
    assert_eq!(fixture.received().len(), 4);
}

#[tokio::test]
async fn failover_reuses_the_request_id() {
    let fixture = Fixture::of(3);
    let owners = fixture.owners(&key("cart"));
    fixture.script(owners[1], |_| Reply::Answer(written(1)));
    put(&fixture.client().await, "cart").await.unwrap();
    let received = fixture.received();
    assert_eq!(nodes(&received), owners[..2]);
    let (_, first) = &received[0];
    let (_, second) = &received[1];
    assert_eq!((first.id, first.sent_ms, &first.verb), (second.id, second.sent_ms, &second.verb));
    assert!(second.timeout_ms <= first.timeout_ms && first.timeout_ms < 30_000, "within the deadline");
}

#[tokio::test]
async fn sent_once_lists_only_first_attempt_successes() {
    let fixture = Fixture::of(1);
    let mut replies = [true, false, true, true, true].into_iter();
    fixture.script(0, move |_| match replies.next() {
        Some(true) => Reply::Answer(written(1)),
        _ => Reply::Fail(Failure::OutcomeUnknown { needed: 2, reached: 1 }),
    });
    let client = fixture.client().await;
    for _ in 0..4 {
        put(&client, "cart").await.unwrap();
    }
    let (ids, vouched): (Vec<_>, Vec<_>) =
        fixture.received().into_iter().map(|(_, request)| (request.id, request.sent_once)).unzip();
    assert_eq!(vouched, [vec![], vec![ids[0]], vec![], vec![], vec![ids[3]]]);
}

/// Runs a put to which the first owner responds only after the second has received it.
async fn put_past_a_slow_owner(fixture: &Fixture) -> (Client, Vec<usize>) {
    let owners = fixture.owners(&key("cart"));
    fixture.script(owners[0], |_| Reply::Hold(written(1)));
    fixture.script(owners[1], |_| Reply::Release);
    let client =
        Client::connect_with(&fixture.seed(), &fixture.client_credentials(), fast_failover()).await.unwrap();
    put(&client, "cart").await.unwrap();
    (client, owners)
}

#[tokio::test]
async fn sent_once_omits_put_that_failed_over() {
    let fixture = Fixture::of(2);
    let (client, owners) = put_past_a_slow_owner(&fixture).await;
    let first = fixture.received()[0].1.id;
    fixture.script(owners[0], |_| Reply::Answer(written(1)));
    fixture.script(owners[1], |_| Reply::Fail(quorum_not_met()));
    put(&client, "cart").await.unwrap();
    assert!(fixture.received().iter().all(|(_, request)| !request.sent_once.contains(&first)));
}

#[tokio::test]
async fn requests_have_distinct_ids() {
    let fixture = Fixture::of(3);
    fixture.script_all(|_| Reply::Answer(written(1)));
    let client = fixture.client().await;
    put(&client, "cart").await.unwrap();
    put(&client, "cart").await.unwrap();
    let names: BTreeSet<_> = fixture.received().iter().map(|(_, request)| request.id).collect();
    assert_eq!(names.len(), 2);
}

#[tokio::test]
async fn permanent_failure_is_not_retried() {
    let fixture = Fixture::of(3);
    fixture.script_all(|_| Reply::Fail(Failure::ContextForged));
    let error = put(&fixture.client().await, "cart").await.unwrap_err();
    assert_eq!((error.code(), error.outcome()), ("context-forged", Outcome::Unchanged));
    assert_eq!(fixture.received().len(), 1);
}

#[tokio::test]
async fn quorum_failure_tries_every_owner_in_every_round() {
    let fixture = Fixture::of(3);
    fixture.script_all(|_| Reply::Fail(quorum_not_met()));
    let error = put(&fixture.client().await, "cart").await.unwrap_err();
    assert_eq!((error.code(), error.outcome()), ("quorum-not-met", Outcome::Unchanged));
    let owners = fixture.owners(&key("cart"));
    assert_eq!(nodes(&fixture.received()), [owners.clone(), owners].concat());
    assert!(error.cause().unwrap().contains("n1: quorum not met: 1 of 2"), "{error:?}");
}

#[tokio::test]
async fn unresponsive_owner_is_skipped_then_tried_last() {
    let fixture = Fixture::of(3);
    fixture.script_all(|_| Reply::Answer(written(1)));
    let owners = fixture.owners(&key("cart"));
    fixture.script(owners[0], |_| Reply::Silence);
    let client = Client::connect_with(
        &fixture.seed(),
        &fixture.client_credentials(),
        Settings { avoid_min: Duration::from_mins(1), avoid_max: Duration::from_mins(1), ..fast_failover() },
    )
    .await
    .unwrap();
    put(&client, "cart").await.unwrap();
    let before = nodes(&fixture.received());
    assert_eq!(before[..2], owners[..2]);
    put(&client, "cart").await.unwrap();
    assert_eq!(nodes(&fixture.received())[before.len()], owners[1], "the silent one is avoided");
}

#[tokio::test]
async fn longest_failing_owner_is_tried_last() {
    let fixture = Fixture::of(3);
    fixture.script_all(|_| Reply::Disconnect);
    let owners = fixture.owners(&key("cart"));
    let minute = Duration::from_mins(1);
    let settings = Settings { avoid_min: minute, avoid_max: minute, rounds_max: 1, ..test_settings() };
    let client =
        Client::connect_with(&fixture.seed(), &fixture.client_credentials(), settings).await.unwrap();
    put(&client, "cart").await.unwrap_err();
    assert_eq!(nodes(&fixture.received()), owners);
    put(&client, "cart").await.unwrap_err();
    assert_eq!(nodes(&fixture.received())[3..], [owners[2], owners[1], owners[0]]);
}

#[tokio::test]
async fn recovery_is_detected_by_probe_instead_of_put() {
    let fixture = Fixture::of(3);
    fixture.script_all(|_| Reply::Answer(written(1)));
    let owners = fixture.owners(&key("cart"));
    fixture.script(owners[0], |_| Reply::Silence);
    let settings = Settings { avoid_min: Duration::ZERO, ..fast_failover() };
    let client =
        Client::connect_with(&fixture.seed(), &fixture.client_credentials(), settings).await.unwrap();
    put(&client, "cart").await.unwrap();
    fixture.script(owners[0], |_| Reply::Answer(written(1)));
    let before = fixture.received().len();
    let returns = async {
        while !nodes(&fixture.received()[before..]).contains(&owners[0]) {
            put(&client, "cart").await.unwrap();
        }
    };
    tokio::time::timeout(Duration::from_mins(1), returns)
        .await
        .expect("it answers a probe, and is asked again");
    assert_ne!(nodes(&fixture.received())[before], owners[0]);
}

#[tokio::test]
async fn slow_attempt_stays_open_during_failover() {
    let fixture = Fixture::of(3);
    let (_client, owners) = put_past_a_slow_owner(&fixture).await;
    assert_eq!(nodes(&fixture.received())[..2], owners[..2]);
}

/// One owner is dead, and the other two briefly fail to reach quorum. The client must retry them instead of
/// waiting for the dead one until the deadline.
#[tokio::test]
async fn unresponsive_owner_does_not_block_retries() {
    let fixture = Fixture::of(3);
    let owners = fixture.owners(&key("cart"));
    fixture.script(owners[0], |_| Reply::Silence);
    for &owner in &owners[1..] {
        let mut asked = 0;
        fixture.script(owner, move |_| {
            asked += 1;
            if asked == 1 { Reply::Fail(quorum_not_met()) } else { Reply::Answer(written(1)) }
        });
    }
    let client =
        Client::connect_with(&fixture.seed(), &fixture.client_credentials(), fast_failover()).await.unwrap();
    put(&client, "cart").await.unwrap();
    assert_eq!(nodes(&fixture.received()), [owners[0], owners[1], owners[2], owners[1]]);
}

/// A frozen node acknowledges no packets, so the client must fail over before the attempt timeout.
#[tokio::test]
async fn fails_over_early_when_no_packets_arrive() {
    let fixture = Fixture::of(3);
    let owners = fixture.owners(&key("cart"));
    fixture.script(owners[0], |_| Reply::Silence);
    fixture.script(owners[1], |_| Reply::Answer(written(1)));
    let settings = Settings {
        timeout: Duration::from_hours(1),
        attempt_max: Duration::from_hours(1),
        quiet_max: Duration::from_millis(200),
        ..test_settings()
    };
    let client =
        Client::connect_with(&fixture.seed(), &fixture.client_credentials(), settings).await.unwrap();
    let put = put(&client, "cart");
    tokio::time::timeout(Duration::from_secs(30), put).await.expect("it does not wait for an hour").unwrap();
    assert_eq!(nodes(&fixture.received())[..2], owners[..2]);
}

#[tokio::test]
async fn lost_responses_leave_only_writes_unknown() {
    let fixture = Fixture::of(3);
    fixture.script_all(|_| Reply::Disconnect);
    let client = fixture.client().await;
    let error = put(&client, "cart").await.unwrap_err();
    assert_eq!((error.code(), error.outcome()), ("outcome-unknown", Outcome::Unknown));
    let error = get(&client, "cart").await.unwrap_err();
    assert_eq!((error.code(), error.outcome()), ("no-answer", Outcome::Unchanged));
}

#[tokio::test]
async fn one_lost_response_keeps_the_outcome_unknown() {
    let fixture = Fixture::of(3);
    fixture.script_all(|_| Reply::Fail(quorum_not_met()));
    fixture.script(fixture.owners(&key("cart"))[0], |_| Reply::Disconnect);
    let error = put(&fixture.client().await, "cart").await.unwrap_err();
    assert_eq!(error.outcome(), Outcome::Unknown);
    assert!(error.cause().unwrap().contains("quorum not met"), "{error:?}");
}

#[tokio::test]
async fn write_in_flight_at_deadline_has_unknown_outcome() {
    let fixture = Fixture::of(3);
    fixture.script_all(|_| Reply::Answer(written(1)));
    let client = fixture.client().await;
    put(&client, "cart").await.unwrap();
    let before = fixture.received().len();
    fixture.script_all(|_| Reply::Silence);
    let options = PutOptions { timeout: Some(Duration::from_secs(1)), ..PutOptions::default() };
    let error = client.put(&default_bucket(), &key("cart"), Value::from("milk"), &options).await.unwrap_err();
    assert_eq!(error.outcome(), Outcome::Unknown);
    let names: BTreeSet<_> = fixture.received()[before..].iter().map(|(_, request)| request.id).collect();
    assert_eq!(names.len(), 1, "one name, however often it was asked");
}

#[tokio::test]
async fn retry_resolves_unknown_outcome() {
    let fixture = Fixture::of(3);
    let owners = fixture.owners(&key("cart"));
    fixture.script(owners[0], |_| Reply::Fail(Failure::OutcomeUnknown { needed: 2, reached: 1 }));
    fixture.script(owners[1], |_| Reply::Answer(written(1)));
    put(&fixture.client().await, "cart").await.unwrap();
}

#[tokio::test]
async fn newer_metadata_version_triggers_map_refresh() {
    let fixture = Fixture::of(3);
    fixture.script_all(|_| Reply::Answer(written(1)));
    let client = fixture.client().await;
    fixture.shared.map.lock().unwrap().version = 2;
    assert_eq!(client.map().version, 1);
    put(&client, "cart").await.unwrap();
    let followed = async {
        while client.map().version < 2 {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(20), followed).await.expect("the map is followed");
}

#[tokio::test]
async fn finds_new_bucket_and_suggests_names_for_unknown_one() {
    let fixture = Fixture::of(3);
    fixture.script_all(|_| Reply::Answer(got(&[])));
    let client = fixture.client().await;
    let sessions = "sessions".parse().unwrap();
    let error = client.get(&sessions, &key("a"), &GetOptions::default()).await.unwrap_err();
    assert_eq!(
        (error.code(), error.hint().unwrap().as_str()),
        ("unknown-bucket", "available buckets: default")
    );

    {
        let mut map = fixture.shared.map.lock().unwrap();
        map.version = 2;
        map.buckets.insert(BucketId(0xb1), Bucket::plain(sessions.clone()));
    }
    client.get(&sessions, &key("a"), &GetOptions::default()).await.unwrap();
    let error = client.get(&"sesions".parse().unwrap(), &key("a"), &GetOptions::default()).await.unwrap_err();
    assert_eq!(error.hint().unwrap(), "did you mean sessions?");
}

#[tokio::test]
async fn invalid_request_is_rejected_locally() {
    let fixture = Fixture::of(3);
    let client = fixture.client().await;
    let four = GetOptions { r: Some(4), ..GetOptions::default() };
    let error = client.get(&default_bucket(), &key("a"), &four).await.unwrap_err();
    assert_eq!(error.to_string(), "r is out of range: r=4, but it must be between 1 and N=3");
    let long = Value::from(vec![0; 1025]);
    let error = client.put(&default_bucket(), &key("a"), long, &PutOptions::default()).await.unwrap_err();
    assert_eq!(error.code(), "value-too-long");
    assert_eq!(fixture.received(), []);
}

#[tokio::test]
async fn a_certificate_of_another_authority_or_role_is_not_authorised() {
    let fixture = Fixture::of(3);
    let other = Fixture::of(1);
    let operator = fixture.credentials(&Subject::Operator("observer".parse().unwrap()));
    for credentials in [other.client_credentials(), operator] {
        let error = Client::connect_with(&fixture.seed(), &credentials, test_settings()).await.unwrap_err();
        assert_eq!(error.code(), "not-authorised", "{error:?}");
    }
}

#[tokio::test]
async fn unresponsive_seed_gives_no_node_reachable() {
    let deaf = UdpSocket::bind(("127.0.0.1", 0)).unwrap();
    let fixture = Fixture::of(1);
    let mut settings = test_settings();
    settings.link.handshake_timeout = Duration::from_millis(200);
    let addresses = [deaf.local_addr().unwrap().to_string()];
    let error = Client::connect_with(&addresses, &fixture.client_credentials(), settings).await.unwrap_err();
    assert_eq!((error.code(), error.outcome()), ("no-node-reachable", Outcome::Unchanged));
    assert!(error.cause().unwrap().contains(&addresses[0]), "{error:?}");
}

#[tokio::test]
async fn one_seed_that_is_up_is_enough() {
    let deaf = UdpSocket::bind(("127.0.0.1", 0)).unwrap();
    let fixture = Fixture::of(3);
    let addresses = [deaf.local_addr().unwrap().to_string(), fixture.addresses()[2].clone()];
    let client =
        Client::connect_with(&addresses, &fixture.client_credentials(), fast_failover()).await.unwrap();
    assert_eq!(client.map().members.len(), 3);
}

#[tokio::test]
async fn update_merges_again_after_concurrent_write() {
    let fixture = Fixture::of(3);
    let puts = Arc::new(AtomicU32::new(0));
    fixture.script_all(move |request| match &request.verb {
        Verb::Get(_) if puts.load(Relaxed) == 0 => Reply::Answer(got(&["milk", "eggs"])),
        Verb::Get(_) => Reply::Answer(got(&["eggs+milk", "bread"])),
        Verb::Put(put) => {
            assert_eq!(put.context, Some(context()));
            Reply::Answer(written(if puts.fetch_add(1, Relaxed) == 0 { 2 } else { 1 }))
        }
        _ => Reply::Silence,
    });
    let client = fixture.client().await;
    let merged = Arc::new(Mutex::new(Vec::new()));
    let done = client
        .update(&default_bucket(), &key("cart"), &UpdateOptions::default(), |siblings| {
            let mut parts: Vec<String> = siblings
                .iter()
                .map(|sibling| {
                    String::from_utf8_lossy(sibling.value.as_ref().unwrap().as_bytes()).into_owned()
                })
                .collect();
            parts.sort();
            merged.lock().unwrap().push(parts.join("+"));
            Some(Value::from(parts.join("+")))
        })
        .await
        .unwrap();
    assert_eq!(done.unwrap().siblings, 1);
    assert_eq!(*merged.lock().unwrap(), ["eggs+milk", "bread+eggs+milk"]);
}

#[tokio::test]
async fn an_update_that_has_nothing_to_change_writes_nothing() {
    let fixture = Fixture::of(3);
    fixture.script_all(|_| Reply::Answer(got(&["milk"])));
    let client = fixture.client().await;
    let options = UpdateOptions::default();
    assert_eq!(client.update(&default_bucket(), &key("cart"), &options, |_| None).await.unwrap(), None);
    assert!(fixture.received().iter().all(|(_, request)| matches!(request.verb, Verb::Get(_))));
}

#[tokio::test]
async fn read_is_hedged_when_fast_node_stops_responding() {
    let fixture = Fixture::of(3);
    fixture.script_all(|_| Reply::Answer(got(&["milk"])));
    // With these timeouts, only a hedge can complete the read.
    let day = Duration::from_hours(24);
    let patient = Settings { timeout: day, attempt_max: day, quiet_max: day, ..test_settings() };
    let client = Client::connect_with(&fixture.seed(), &fixture.client_credentials(), patient).await.unwrap();
    for _ in 0..200 {
        get(&client, "cart").await.unwrap();
    }
    let asked = Arc::new(AtomicU32::new(0));
    fixture.script_all(move |_| {
        if asked.fetch_add(1, Relaxed) == 0 { Reply::Silence } else { Reply::Answer(got(&["milk"])) }
    });
    let read = tokio::time::timeout(Duration::from_mins(1), get(&client, "cart")).await;
    assert_eq!(read.expect("another node is asked").unwrap().siblings.len(), 1);
}

#[tokio::test]
async fn a_node_with_older_metadata_cannot_say_that_a_bucket_is_unknown() {
    let fixture = Fixture::of(3);
    fixture.script_all(|_| Reply::Fail(Failure::UnknownBucket));
    let client = fixture.client().await;
    assert_eq!(get(&client, "cart").await.unwrap_err().failure(), Some(&Failure::UnknownBucket));
    fixture.shared.map.lock().unwrap().version -= 1;
    assert_eq!(get(&client, "cart").await.unwrap_err().code(), "quorum-not-met");
    fixture.script(fixture.owners(&key("cart"))[2], |_| Reply::Answer(got(&["milk"])));
    assert_eq!(get(&client, "cart").await.unwrap().siblings.len(), 1);
}

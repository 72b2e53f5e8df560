//! Writes that are sent more than once, or to a node that goes silent.

use std::net::SocketAddr;
use std::sync::atomic::AtomicBool;

use dynamo_types::wire::protocol::Protocol;
use dynamo_types::wire::rpc::{BatchOutcome, Rank, Stamping};
use dynamo_types::wire::update::{Updated, Version};
use tokio::time::{sleep, timeout};

use super::*;
use crate::BatchWrite;
use crate::conditional::ConditionalOptions;

const DAY: Duration = Duration::from_hours(24);

/// Three healthy nodes of an upgraded cluster, and the owners of `cart`.
fn upgraded() -> (Fixture, Vec<usize>) {
    let fixture = Fixture::of(3);
    *fixture.shared.protocol.lock().unwrap() = Protocol::NEWEST;
    fixture.script_all(|_| Reply::Answer(written(1)));
    let owners = fixture.owners(&key("cart"));
    (fixture, owners)
}

async fn connect(fixture: &Fixture, settings: Settings) -> Client {
    Client::connect_with(&fixture.seed(), &fixture.client_credentials(), settings).await.unwrap()
}

/// Puts a relay in front of a node. It drops all packets once the returned flag is set.
async fn relay(fixture: &Fixture, node: usize) -> Arc<AtomicBool> {
    let socket = tokio::net::UdpSocket::bind("127.0.0.1:0").await.unwrap();
    let target: SocketAddr = fixture.addresses()[node].parse().unwrap();
    let id = NodeId(node as u64 + 1);
    fixture.shared.map.lock().unwrap().members.get_mut(&id).unwrap().address = socket.local_addr().unwrap();
    let is_cut = Arc::<AtomicBool>::default();
    let flag = Arc::clone(&is_cut);
    tokio::spawn(async move {
        let mut packet = vec![0; 1 << 16];
        let mut client = target;
        while let Ok((bytes, from)) = socket.recv_from(&mut packet).await {
            let to = if from == target { client } else { target };
            if from != target {
                client = from;
            }
            if !is_cut.load(Relaxed) {
                _ = socket.send_to(&packet[..bytes], to).await;
            }
        }
    });
    flag
}

/// The node and the `is_resent` flag of each request.
fn marks(received: &[(usize, Request)]) -> Vec<(usize, bool)> {
    received.iter().map(|(node, request)| (*node, request.options.is_resent)).collect()
}

#[tokio::test]
async fn a_put_leaves_a_silent_node_long_before_it_is_late() {
    let (fixture, owners) = upgraded();
    let is_cut = relay(&fixture, owners[0]).await;
    let settings = Settings { timeout: DAY, attempt_max: DAY, quiet_max: DAY, ..test_settings() };
    let client = connect(&fixture, settings).await;
    for _ in 0..100 {
        put(&client, "cart").await.unwrap();
    }
    is_cut.store(true, Relaxed);
    // A busy machine may have made the client prefer another owner for now.
    let cut_off = fixture.shared.map.lock().unwrap().members[&NodeId(owners[0] as u64 + 1)].address;
    client.dispatcher().detector.answered(cut_off);
    sleep(Duration::from_secs(1)).await;
    let before = fixture.received().len();
    for _ in 0..2 {
        timeout(Duration::from_secs(30), put(&client, "cart")).await.expect("it moves on").unwrap();
    }
    let received = &fixture.received()[before..];
    assert!(received[0].1.options.has_failed_over && received[0].1.options.is_resent);
    assert!(client.dispatcher().detector.avoids(cut_off, tokio::time::Instant::now()));
}

#[tokio::test]
async fn an_update_waits_for_a_responsive_node_but_not_for_a_silent_one() {
    let (fixture, owners) = upgraded();
    let is_cut = relay(&fixture, owners[0]).await;
    fixture.script_all(|_| Reply::Hold(Answer::Updated(Updated::new(false, Version::absent(), 0))));
    let quiet_max = Duration::from_millis(250);
    let client = connect(&fixture, Settings { timeout: DAY, quiet_max, ..test_settings() }).await;
    let bucket = default_bucket();
    let cart = key("cart");
    let options = ConditionalOptions::default();
    let mut update = Box::pin(client.put_if_absent(&bucket, &cart, Value::from("me"), &options));
    assert!(timeout(Duration::from_millis(1_500), &mut update).await.is_err(), "it is only queued");
    is_cut.store(true, Relaxed);
    let error = timeout(Duration::from_secs(30), update).await.expect("it gives up").unwrap_err();
    assert_eq!(error.outcome(), Outcome::Unknown);
    // A lost connection would have been reported instead.
    assert!(matches!(error.into_attempts().0[0].cause, crate::error::AttemptError::Silent(_)));
    assert_eq!(nodes(&fixture.received()), [owners[0]]);
}

#[tokio::test]
async fn a_first_attempt_that_succeeds_after_a_second_was_sent_is_repeated_to_pin_it() {
    let (fixture, owners) = upgraded();
    fixture.script(owners[0], |request| {
        if request.options.is_resent { Reply::Answer(written(1)) } else { Reply::Hold(written(1)) }
    });
    fixture.script(owners[1], |request| {
        // Only the put's second attempt finds a response to release.
        if request.options.has_failed_over { Reply::Release } else { Reply::Answer(written(1)) }
    });
    put(&connect(&fixture, fast_failover()).await, "cart").await.unwrap();
    let received = fixture.received();
    assert_eq!(marks(&received), [(owners[0], false), (owners[1], true), (owners[0], true)]);
    assert!(received[2].1.id == received[0].1.id && received[2].1.options.age_ms >= 500);
}

#[tokio::test]
async fn a_put_repeats_its_second_round_while_it_is_outranked() {
    let (fixture, _) = upgraded();
    fixture.script_all(|request| {
        assert!(request.options.repeats_rounds);
        Reply::Answer(match request.options.stamping {
            Stamping::Above(Rank(3, _)) => written(1),
            Stamping::Above(Rank(rank, _)) => Answer::Outranked(Rank(rank + 1, 0)),
            _ => Answer::Outranked(Rank(1, 0)),
        })
    });
    put(&fixture.client().await, "cart").await.unwrap();
    assert_eq!(fixture.received().len(), 4);
}

#[tokio::test]
async fn a_batch_resends_an_unknown_item_as_such_and_an_overtaken_one_never() {
    let (fixture, owners) = upgraded();
    fixture.script_all(|request| match request.verb {
        Verb::Batch(_) => Reply::Answer(Answer::Batch(vec![
            BatchOutcome::Unknown,
            BatchOutcome::Failed(Failure::Overtaken { waited_ms: 900 }),
        ])),
        _ => Reply::Answer(written(1)),
    });
    let write = BatchWrite::new(default_bucket(), key("cart"), Some("milk".into()), PutOptions::default());
    let mut outcomes = fixture.client().await.write_batch(vec![write; 2]).await;
    let overtaken = outcomes.pop().unwrap().unwrap_err();
    assert!(outcomes[0].is_ok() && overtaken.outcome() == Outcome::Unchanged && overtaken.hint().is_some());
    assert_eq!(marks(&fixture.received()), [(owners[0], false), (owners[0], true)]);
}

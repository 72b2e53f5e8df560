//! A node that is alive, but much slower than the others.

use dynamo_types::wire::update::{Updated, Version};
use tokio::time::{sleep, timeout};

use super::*;
use crate::conditional::ConditionalOptions;
use crate::request::route::Candidate;

const DAY: Duration = Duration::from_hours(24);

fn succeed(request: &Request) -> Reply {
    Reply::Answer(match request.verb {
        Verb::Get(_) => got(&["milk"]),
        Verb::Update(_) => Answer::Updated(Updated::new(false, Version::absent(), 0)),
        _ => written(1),
    })
}

/// Three healthy nodes, the owners of `cart`, and a client that knows the usual latency of puts.
async fn warm_client(farthest_rtt_ms: u32) -> (Fixture, Vec<usize>, Client) {
    let fixture = Fixture::of(3);
    fixture.script_all(succeed);
    fixture.shared.farthest_rtt_ms.store(farthest_rtt_ms, Relaxed);
    let quiet_max = Duration::from_secs(4);
    let settings = Settings {
        timeout: DAY,
        attempt_max: DAY,
        quiet_max,
        avoid_min: DAY,
        avoid_max: DAY,
        ..test_settings()
    };
    let client =
        Client::connect_with(&fixture.seed(), &fixture.client_credentials(), settings).await.unwrap();
    for _ in 0..8 {
        put(&client, "cart").await.unwrap();
    }
    let owners = fixture.owners(&key("cart"));
    (fixture, owners, client)
}

/// Runs `work` while the node keeps answering other requests, so that no attempt on it times out.
async fn while_alive<T>(fixture: &Fixture, client: &Client, node: usize, work: impl Future<Output = T>) -> T {
    let node = Candidate::unnamed(fixture.addresses()[node].parse().unwrap());
    let chatter = async {
        loop {
            client
                .ask_any(vec![node.clone()], Verb::Map { known_version: 1 }, client.deadline(None))
                .await
                .unwrap();
            sleep(Duration::from_millis(20)).await;
        }
    };
    tokio::select! {
        result = timeout(Duration::from_secs(30), work) => result.expect("another node is asked"),
        never = chatter => never,
    }
}

/// Nodes report a slow member of their own zone as a distance, which must not make the client patient.
#[tokio::test]
async fn a_late_put_moves_on_and_later_requests_avoid_its_node() {
    let (fixture, owners, client) = warm_client(60_000).await;
    fixture.script(owners[0], |_| Reply::Silence);
    while_alive(&fixture, &client, owners[0], put(&client, "cart")).await.unwrap();
    let failed_over = fixture.received().into_iter().filter(|(_, put)| put.options.has_failed_over);
    assert_eq!(nodes(&failed_over.collect::<Vec<_>>()), [owners[1]]);

    // It is still the last resort, but one good response does not restore it.
    fixture.script_all(|_| Reply::Fail(quorum_not_met()));
    fixture.script(owners[0], succeed);
    put(&client, "cart").await.unwrap();
    fixture.script_all(succeed);
    let before = fixture.received().len();
    let options = ConditionalOptions::default();
    put(&client, "cart").await.unwrap();
    get(&client, "cart").await.unwrap();
    _ = client.put_if_absent(&default_bucket(), &key("cart"), Value::from("me"), &options).await.unwrap();
    assert_eq!(nodes(&fixture.received()[before..]), [owners[1]; 3]);
}

#[tokio::test]
async fn a_hedge_that_is_slow_or_refused_changes_nothing() {
    let check = async |hedge: fn(&Request) -> Reply| {
        let (fixture, owners, client) = warm_client(0).await;
        let before = fixture.received().len();
        fixture.script_all(hedge);
        fixture.script(owners[0], |_| Reply::Hold(written(1)));
        let release = async {
            while fixture.received().len() < before + 2 {
                sleep(Duration::from_millis(5)).await;
            }
            // Lets a refusal arrive first.
            sleep(Duration::from_millis(100)).await;
            fixture.shared.release();
        };
        let both = async { tokio::join!(put(&client, "cart"), release).0 };
        while_alive(&fixture, &client, owners[0], both).await.unwrap();
        fixture.script_all(succeed);
        put(&client, "cart").await.unwrap();
        assert_eq!(nodes(&fixture.received()[before..]), [owners[0], owners[1], owners[0]]);
    };
    tokio::join!(
        check(|_| Reply::Silence),
        check(|_| Reply::Fail(Failure::Refused { reason: "quota".into() }))
    );
}

#[tokio::test]
async fn an_update_waits_out_a_pause_and_the_next_avoids_that_node() {
    let (fixture, owners, client) = warm_client(0).await;
    let bucket = default_bucket();
    let cart = key("cart");
    let options = ConditionalOptions::default();
    let update =
        async || _ = client.put_if_absent(&bucket, &cart, Value::from("me"), &options).await.unwrap();
    for _ in 0..8 {
        update().await;
    }
    let before = fixture.received().len();
    let paused = owners[0];
    let shared = Arc::clone(&fixture.shared);
    fixture.script(paused, move |_| {
        *shared.ignores_probes.lock().unwrap() = Some(paused);
        Reply::Hold(Answer::Updated(Updated::new(false, Version::absent(), 0)))
    });
    let resume = async {
        let address = fixture.addresses()[paused].parse().unwrap();
        while !client.dispatcher().detector.doubts(address, tokio::time::Instant::now()) {
            sleep(Duration::from_millis(5)).await;
        }
        *fixture.shared.ignores_probes.lock().unwrap() = None;
        fixture.script_all(succeed);
        fixture.shared.release();
    };
    Box::pin(while_alive(&fixture, &client, paused, async { tokio::join!(update(), resume) })).await;
    update().await;
    assert_eq!(nodes(&fixture.received()[before..]), owners[..2]);
}

#[tokio::test]
async fn an_overloaded_node_is_left_although_all_others_were_late_once() {
    let (fixture, owners, client) = warm_client(0).await;
    let dispatcher = client.dispatcher();
    for &owner in &owners[1..] {
        let address = fixture.addresses()[owner].parse().unwrap();
        dispatcher.detector.was_late(address, DAY, tokio::time::Instant::now(), &dispatcher.settings);
    }
    fixture.script(owners[0], |_| Reply::Overloaded(1));
    while_alive(&fixture, &client, owners[0], put(&client, "cart")).await.unwrap();
}

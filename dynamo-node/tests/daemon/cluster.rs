//! Three daemons over real QUIC: bootstrap, replication, hinted handoff and restarts.

use dynamo_types::error::Failure;
use dynamo_types::quorum::Quorum;
use dynamo_types::wire::admin::Done;
use dynamo_types::wire::rpc::{Response, Verb};
use dynamo_types::wire::status::Liveness;

use crate::fixture::{Fixture, put, request};

#[tokio::test(flavor = "multi_thread")]
async fn three_nodes_bootstrap_and_replicate() {
    let fixture = Fixture::new();
    let one = fixture.start(1).await;
    let two = fixture.start(2).await;
    let three = fixture.start(3).await;
    let waiting = fixture.observer(2).await.whoami().await;
    assert_eq!((waiting.name.as_str(), waiting.state_version), ("node-2", None));
    assert_eq!(waiting.program, env!("CARGO_PKG_VERSION"));
    assert_eq!(fixture.bootstrap(&[1, 2, 3], Quorum::DEFAULT).await, Ok(Done::Initialised { version: 1 }));

    let first = fixture.client(1).await;
    let second = fixture.client(2).await;
    let bucket = first.bucket().await;
    let written = first.put(bucket, "cart", Some("apples"), None).await.unwrap();
    assert_eq!((written.siblings, written.fallbacks), (1, 0));
    assert_eq!(second.value(bucket, "cart").await.as_deref(), Some("apples"));

    let seen = second.get(bucket, "cart").await.unwrap();
    second.put(bucket, "cart", Some("pears"), Some(seen.context)).await.unwrap();
    let third = fixture.client(3).await;
    assert_eq!(third.value(bucket, "cart").await.as_deref(), Some("pears"));

    let seen = third.get(bucket, "cart").await.unwrap();
    third.put(bucket, "cart", None, Some(seen.context)).await.unwrap();
    assert_eq!(first.value(bucket, "cart").await, None);
    for daemon in [one, two, three] {
        daemon.stop().await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn concurrent_writes_become_siblings() {
    let fixture = Fixture::new();
    let _nodes = [fixture.start(1).await, fixture.start(2).await, fixture.start(3).await];
    fixture.bootstrap(&[1, 2, 3], Quorum::DEFAULT).await.unwrap();
    let first = fixture.client(1).await;
    let second = fixture.client(2).await;
    let bucket = first.bucket().await;
    first.put(bucket, "cart", Some("apples"), None).await.unwrap();
    let written = second.put(bucket, "cart", Some("pears"), None).await.unwrap();
    assert_eq!(written.siblings, 2);
    let got = first.get(bucket, "cart").await.unwrap();
    let mut values: Vec<_> = got
        .siblings
        .iter()
        .flat_map(|sibling| &sibling.value)
        .map(dynamo_types::key::Value::as_bytes)
        .collect();
    values.sort_unstable();
    assert_eq!(values, [b"apples".as_slice(), b"pears"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn returning_node_receives_its_hints() {
    let fixture = Fixture::new();
    let _one = fixture.start(1).await;
    let _two = fixture.start(2).await;
    let three = fixture.start(3).await;
    fixture.bootstrap(&[1, 2, 3], Quorum::DEFAULT).await.unwrap();
    let client = fixture.client(1).await;
    let bucket = client.bucket().await;
    let first = fixture.observer(1).await;
    let second = fixture.observer(2).await;

    drop(three);
    for n in 0..20 {
        client.put(bucket, &format!("key-{n}"), Some("written while one was away"), None).await.unwrap();
    }
    let is_down = |liveness: Liveness| liveness != Liveness::Up;
    first
        .await_status("node 3 is missed", |status| status.peers.iter().any(|peer| is_down(peer.liveness)))
        .await;
    // A coordinator keeps a hint only once it has waited for the absent owner's answer.
    let mut kept = 0;
    while kept < 20 {
        kept = first.status().await.store.hints + second.status().await.store.hints;
        crate::fixture::pause().await;
    }

    let _three = fixture.start(3).await;
    let third = fixture.observer(3).await;
    third.await_status("node 3 has everything", |status| status.store.records == 20).await;
    for observer in [&first, &second] {
        observer.await_status("no hints are left", |status| status.store.hints == 0).await;
    }
    let reader = fixture.client(3).await;
    for n in 0..20 {
        assert_eq!(
            reader.value(bucket, &format!("key-{n}")).await.as_deref(),
            Some("written while one was away")
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn stopping_node_finishes_requests_and_rejects_new_ones() {
    let fixture = Fixture::new();
    let one = fixture.start(1).await;
    let others = [fixture.start(2).await, fixture.start(3).await];
    fixture.bootstrap(&[1, 2, 3], Quorum::DEFAULT).await.unwrap();
    let client = fixture.client(1).await;
    let bucket = client.bucket().await;
    drop(others);

    // No second replica can acknowledge the put, so it stays in flight until it times out.
    let mut pending_put = request(Verb::Put(put(bucket, "key", Some("value"), None)));
    pending_put.timeout_ms = 2_000;
    let (in_flight, stopped, late) = tokio::join!(
        client.ask::<_, Response>(&pending_put),
        async {
            while client.connection.asks_under_way() == 0 {
                crate::fixture::pause().await;
            }
            one.stop().await
        },
        async {
            // It takes requests while it drains. They have no quorum, and must time out before the put does.
            let mut probe = request(crate::fixture::get(bucket, "key"));
            probe.timeout_ms = 20;
            loop {
                match client.ask::<_, Response>(&probe).await.result {
                    Err(failure @ Failure::Stopping { .. }) => break failure,
                    _ => crate::fixture::pause().await,
                }
            }
        },
    );
    assert!(in_flight.result.is_err(), "{in_flight:?}");
    assert_eq!(stopped, Ok(()));
    assert_eq!(late, Failure::Stopping { node: "node-1".into() });
}

#[tokio::test(flavor = "multi_thread")]
async fn cluster_recovers_from_a_full_shutdown() {
    let fixture = Fixture::new();
    let nodes = [fixture.start(1).await, fixture.start(2).await, fixture.start(3).await];
    fixture.bootstrap(&[1, 2, 3], Quorum::DEFAULT).await.unwrap();
    let client = fixture.client(1).await;
    let bucket = client.bucket().await;
    client.put(bucket, "kept", Some("over the night"), None).await.unwrap();
    for daemon in nodes {
        daemon.stop().await.unwrap();
    }

    let _nodes = [fixture.start(1).await, fixture.start(2).await, fixture.start(3).await];
    let observer = fixture.observer(2).await;
    assert_eq!(observer.whoami().await.state_version, Some(1));
    observer
        .await_status("every partition is compared", |status| {
            status.partitions_owned > 0 && status.partitions_compared == status.partitions_owned
        })
        .await;
    let client = fixture.client(2).await;
    // The other nodes' responses do not count until they have caught up.
    let value = loop {
        match client.get(bucket, "kept").await {
            Ok(got) => break got.siblings,
            Err(Failure::QuorumNotMet { .. } | Failure::DeadlinePassed { .. }) => {
                crate::fixture::pause().await;
            }
            Err(other) => panic!("{other}"),
        }
    };
    assert_eq!(value.len(), 1);
    assert_eq!(value[0].value.as_ref().unwrap().as_bytes(), b"over the night");
}

#[tokio::test(flavor = "multi_thread")]
async fn member_cannot_be_bootstrapped_into_another_cluster() {
    let fixture = Fixture::new();
    let _nodes = [fixture.start(1).await, fixture.start(2).await];
    fixture.bootstrap(&[2], Quorum::new(1, 1, 1).unwrap()).await.unwrap();
    let members = [fixture.observer(1).await.whoami().await, fixture.observer(2).await.whoami().await];
    assert_eq!(members[1].address, fixture.address(2));
    let failure = fixture.bootstrap_with(1, &members, Quorum::new(2, 1, 2).unwrap()).await.unwrap_err();
    assert!(failure.to_string().contains("node-2"), "{failure}");
    assert_eq!(fixture.observer(1).await.whoami().await.state_version, None);
}

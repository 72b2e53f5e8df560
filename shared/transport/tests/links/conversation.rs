//! Requests and one-way messages on a single connection.

#![allow(clippy::unwrap_used, reason = "a panic here is a finding")]

use crate::fixture;

use std::sync::{Arc, Mutex};
use std::time::Duration;

use crate::fixture::{authority, credentials, deadline, echo, node, node_with, pair, tool};
use bytes::Bytes;
use dynamo_transport::{Endpoint, Incoming, LinkError, Responder, Role, Settings};
use dynamo_types::wire::frame::PAYLOAD_BYTES_MAX;
use dynamo_types::wire::{Plane, Protocol};
use tokio::task::JoinSet;
use tokio::time::Instant;

async fn ask(incoming: impl Future<Output = Option<Incoming>>) -> (Bytes, Responder) {
    match incoming.await {
        Some(Incoming::Ask { payload, responder }) => (payload, responder),
        other => panic!("an ask was expected, not {other:?}"),
    }
}

#[tokio::test]
async fn concurrent_requests_complete_out_of_order() {
    let authority = authority(1);
    let node = node(&authority);
    let tool = tool(&authority, Role::Client);
    let (client, server) = pair(&node, &tool).await;
    let mut requests = JoinSet::new();
    for number in 0..1000_u32 {
        let client = client.clone();
        requests.spawn(async move {
            let answer = client.ask(Bytes::copy_from_slice(&number.to_be_bytes()), deadline()).await;
            (number, answer)
        });
    }
    let mut held = Vec::new();
    for _ in 0..1000 {
        held.push(ask(server.next_incoming()).await);
    }
    for (payload, responder) in held.into_iter().rev() {
        responder.answer([&payload[..], b"!"].concat().into());
    }
    while let Some(done) = requests.join_next().await {
        let (number, answer) = done.unwrap();
        assert_eq!(answer.unwrap(), [&number.to_be_bytes()[..], b"!"].concat());
    }
    assert_eq!(client.asks_under_way(), 0);
}

#[tokio::test]
async fn negotiates_newest_common_protocol() {
    let authority = authority(1);
    let speaks = |protocol_max| Settings { protocol_max, ..Settings::default() };
    for (caller, called) in [(7, 7), (7, 8), (8, 7), (8, 8)]
        .map(|(caller, called)| (Protocol::known(caller).unwrap(), Protocol::known(called).unwrap()))
    {
        let node = node_with(&authority, speaks(called));
        let tool = Endpoint::dialer(&credentials(&authority, Role::Client), speaks(caller)).unwrap();
        let (dialled, accepted) = pair(&node, &tool).await;
        assert_eq!((dialled.protocol(), accepted.protocol()), (caller.min(called), caller.min(called)));
        assert_eq!(accepted.plane(), Plane::Client);
    }
}

#[tokio::test]
async fn a_long_payload_does_not_hold_up_short_ones() {
    let authority = authority(1);
    let node = node(&authority);
    let tool = tool(&authority, Role::Client);
    echo(&node);
    let connection = tool.dial(node.local_addr(), Plane::Client).await.unwrap();
    let order = Arc::new(Mutex::new(Vec::new()));
    let mut requests = JoinSet::new();
    let sizes = std::iter::once(PAYLOAD_BYTES_MAX).chain(std::iter::repeat_n(1000, 20));
    for bytes in sizes {
        let connection = connection.clone();
        let order = Arc::clone(&order);
        requests.spawn(async move {
            let payload = Bytes::from(vec![7; bytes]);
            assert_eq!(connection.ask(payload.clone(), deadline()).await, Ok(payload));
            order.lock().unwrap().push(bytes);
        });
    }
    while let Some(done) = requests.join_next().await {
        done.unwrap();
    }
    assert_eq!(order.lock().unwrap().last(), Some(&PAYLOAD_BYTES_MAX));
}

#[tokio::test]
async fn one_way_messages_arrive_in_order() {
    let authority = authority(1);
    let one = node(&authority);
    let two = node(&authority);
    let (dialled, accepted) = tokio::join!(two.dial(one.local_addr(), Plane::Peer), one.accept());
    let dialled = dialled.unwrap();
    let accepted = accepted.unwrap();
    assert_eq!(accepted.plane, Plane::Peer);
    for (from, to) in [(&dialled, &accepted.connection), (&accepted.connection, &dialled)] {
        for number in 0..500_u32 {
            from.try_tell(Bytes::copy_from_slice(&number.to_be_bytes())).unwrap();
        }
        for number in 0..500_u32 {
            match to.next_incoming().await {
                Some(Incoming::Tell(payload)) => assert_eq!(payload[..], number.to_be_bytes()),
                other => panic!("{other:?}"),
            }
        }
        let long = Bytes::from(vec![3; 300_000]);
        from.tell(long.clone(), deadline()).await.unwrap();
        assert!(matches!(to.next_incoming().await, Some(Incoming::Tell(payload)) if payload == long));
    }
}

#[tokio::test]
async fn full_queue_rejects_only_the_new_message() {
    let authority = authority(1);
    let settings = Settings { queue_messages_max: 4, ..Settings::default() };
    let one = node(&authority);
    let two = node_with(&authority, settings);
    let (dialled, accepted) = tokio::join!(two.dial(one.local_addr(), Plane::Peer), one.accept());
    let dialled = dialled.unwrap();
    let accepted = accepted.unwrap().connection;
    // The runtime is single-threaded, so nothing is written until this test awaits.
    for number in 0..4 {
        dialled.try_tell(Bytes::from(vec![number])).unwrap();
    }
    assert_eq!(dialled.try_tell(Bytes::new()), Err(LinkError::Full { addr: one.local_addr() }));
    dialled.tell(Bytes::from(vec![4]), deadline()).await.unwrap();
    for number in 0..5 {
        assert!(
            matches!(accepted.next_incoming().await, Some(Incoming::Tell(payload)) if payload[..] == [number])
        );
    }
}

#[tokio::test]
async fn rejects_oversized_payload_locally() {
    let authority = authority(1);
    let node = node(&authority);
    let tool = tool(&authority, Role::Client);
    echo(&node);
    let connection = tool.dial(node.local_addr(), Plane::Client).await.unwrap();
    let long = Bytes::from(vec![0; PAYLOAD_BYTES_MAX + 1]);
    let too_long = LinkError::TooLong { bytes: PAYLOAD_BYTES_MAX + 1, bytes_max: PAYLOAD_BYTES_MAX };
    assert_eq!(connection.ask(long.clone(), deadline()).await, Err(too_long.clone()));
    assert_eq!(connection.try_tell(long), Err(too_long));
    fixture::assert_echoes(&connection).await;
}

#[tokio::test]
async fn request_times_out_and_frees_its_slot() {
    let authority = authority(1);
    let node = node(&authority);
    let tool = tool(&authority, Role::Client);
    let (client, server) = pair(&node, &tool).await;
    let short_deadline = Instant::now() + Duration::from_millis(50);
    let error = client.ask(Bytes::from_static(b"x"), short_deadline).await.unwrap_err();
    assert_eq!(error, LinkError::Deadline { addr: node.local_addr() });
    assert_eq!(client.asks_under_way(), 0);
    // The late response is discarded, and the connection stays open.
    ask(server.next_incoming()).await.1.answer(Bytes::from_static(b"late"));
    tokio::spawn(fixture::echo_on(server));
    fixture::assert_echoes(&client).await;
}

#[tokio::test]
async fn rejected_and_dropped_requests_return_a_reason() {
    let authority = authority(1);
    let node = node(&authority);
    let tool = tool(&authority, Role::Client);
    let (client, server) = pair(&node, &tool).await;
    let refusing = async {
        ask(server.next_incoming()).await.1.refuse("not today");
        drop(ask(server.next_incoming()).await.1);
    };
    let requests = async {
        let first = client.ask(Bytes::new(), deadline()).await.unwrap_err();
        (first, client.ask(Bytes::new(), deadline()).await.unwrap_err())
    };
    let ((first, second), ()) = tokio::join!(requests, refusing);
    assert_eq!(first.to_string(), format!("{} rejected the request: not today", node.local_addr()));
    assert!(second.to_string().ends_with("the request was dropped without a response"), "{second}");
}

#[tokio::test]
async fn in_flight_limit_applies_backpressure() {
    let authority = authority(1);
    let node = node_with(&authority, Settings { asks_in_flight_max: 2, ..Settings::default() });
    let tool = tool(&authority, Role::Client);
    let (client, server) = pair(&node, &tool).await;
    let mut requests = JoinSet::new();
    for _ in 0..3 {
        let client = client.clone();
        requests.spawn(async move { client.ask(Bytes::from_static(b"x"), deadline()).await });
    }
    let first = ask(server.next_incoming()).await;
    let second = ask(server.next_incoming()).await;
    let third = tokio::time::timeout(Duration::from_millis(100), server.next_incoming()).await;
    assert!(third.is_err(), "{third:?}");
    first.1.answer(Bytes::new());
    let third = ask(server.next_incoming()).await;
    second.1.answer(Bytes::new());
    third.1.answer(Bytes::new());
    while let Some(done) = requests.join_next().await {
        assert_eq!(done.unwrap(), Ok(Bytes::new()));
    }
}

#[tokio::test]
async fn pending_requests_fail_with_the_close_reason() {
    let authority = authority(1);
    let node = node(&authority);
    let tool = tool(&authority, Role::Client);
    let (client, server) = pair(&node, &tool).await;
    let closing = async {
        let request = ask(server.next_incoming()).await;
        server.close("maintenance");
        drop(request);
    };
    let (answer, ()) = tokio::join!(client.ask(Bytes::new(), deadline()), closing);
    let message = answer.unwrap_err().to_string();
    assert!(message.ends_with("closed by the peer: maintenance"), "{message}");
    assert_eq!(client.closed().await, client.try_tell(Bytes::new()).unwrap_err());
    assert!(!client.is_open());
    assert!(client.next_incoming().await.is_none());
}

#[tokio::test]
async fn dropping_the_last_handle_closes_the_connection() {
    let authority = authority(1);
    let node = node(&authority);
    let tool = tool(&authority, Role::Client);
    let (client, server) = pair(&node, &tool).await;
    client.try_tell(Bytes::from_static(b"never taken")).unwrap();
    drop(client);
    let message = server.closed().await.to_string();
    assert!(message.ends_with("no longer needed"), "{message}");
}

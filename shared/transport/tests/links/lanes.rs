//! Priorities and expiry on a connection between nodes.

#![allow(clippy::unwrap_used, reason = "a panic here is a finding")]

use std::time::Duration;

use bytes::Bytes;
use dynamo_transport::{Incoming, Role, Settings, Urgency};
use dynamo_types::wire::Plane;
use dynamo_types::wire::frame::Traffic;

use crate::fixture::{authority, eventually, node_with, tool};

#[tokio::test]
async fn values_that_wait_too_long_are_never_sent_and_do_not_delay_control_traffic() {
    const SENT: u64 = 3_000;
    let authority = authority(1);
    let node = node_with(&authority, Settings { queue_messages_max: 4, ..Settings::default() });
    let peer = tool(&authority, Role::Node);
    let (sender, accepted) = tokio::join!(peer.dial(node.local_addr(), Plane::Peer), node.accept());
    let sender = sender.unwrap();
    let receiver = accepted.unwrap().connection;
    let send = |payload: &Bytes, traffic, expires_after| {
        sender.try_send(payload.clone(), Urgency { traffic, expires_after }).unwrap();
    };
    let value = Bytes::from(vec![0; 10_000]);
    let long = Duration::from_mins(1);
    (0..SENT).for_each(|_| send(&value, Traffic::Values, Duration::from_millis(500)));
    send(&"last".into(), Traffic::Values, long);
    // The receiver is not reading.
    eventually(|| sender.queue_delay().values > Duration::from_millis(500), true).await;
    tokio::time::sleep(Duration::from_millis(500)).await;
    assert_eq!(sender.queue_delay().control, Duration::ZERO);

    let mut received = 0;
    while matches!(receiver.next_incoming().await, Some(Incoming::Tell(payload)) if payload == value) {
        received += 1;
    }
    assert!(received < SENT / 2, "{received}");
    assert_eq!((received + sender.path().expired, sender.queue_delay().values), (SENT, Duration::ZERO));
}

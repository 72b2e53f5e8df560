//! Authentication and authorisation: which callers are rejected, with which errors and counters.

use dynamo_core::interface::message::{Body, Envelope};
use dynamo_transport::{Authority, Credentials, Endpoint, LinkError, Settings, Subject};
use dynamo_types::error::Failure;
use dynamo_types::id::{Boot, ClusterId, NodeId};
use dynamo_types::wire::control::{Query, QueryResult};
use dynamo_types::wire::{self, Plane};
use rustix::process::Signal;

use crate::fixture::{Fixture, authority, credentials, expired_window, name, node_subject, valid_window};

async fn dialled(fixture: &Fixture, who: &Credentials, plane: Plane) -> Result<(), LinkError> {
    let endpoint = Endpoint::dialer(who, Settings::default()).unwrap();
    endpoint.dial(fixture.address(1), plane).await.map(drop)
}

#[tokio::test(flavor = "multi_thread")]
async fn unauthorised_connections_are_rejected_and_counted() {
    let fixture = Fixture::new();
    let _one = fixture.start_single_node().await;
    let admin = Subject::Admin(name("mallory"));
    let observer = fixture.observer(1).await;
    assert_eq!(observer.status().await.counters.refused_connections, 0);

    let elsewhere = credentials(&authority(), &fixture.authority, &admin, valid_window());
    let error = dialled(&fixture, &elsewhere, Plane::Admin).await.unwrap_err();
    assert!(matches!(error, LinkError::NotAuthorised { .. }), "{error}");

    let expired = credentials(&fixture.authority, &fixture.authority, &admin, expired_window());
    let error = dialled(&fixture, &expired, Plane::Admin).await.unwrap_err();
    assert!(error.to_string().contains("expired"), "{error}");

    for (subject, plane, words) in [
        (Subject::Operator(name("olga")), Plane::Client, "role is operator"),
        (Subject::Operator(name("olga")), Plane::Admin, "role is operator"),
        (Subject::Client(name("carl")), Plane::Admin, "role is client"),
        (Subject::Admin(name("alice")), Plane::Peer, "role is admin"),
        (node_subject(2), Plane::Client, "role is node"),
    ] {
        let error =
            dialled(&fixture, &fixture.credentials(&subject, valid_window()), plane).await.unwrap_err();
        assert!(matches!(&error, LinkError::Refused { reason, .. } if reason.contains(words)), "{error}");
    }
    observer.await_status("seven are counted", |status| status.counters.refused_connections == 7).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn client_role_may_read_identity_but_not_status() {
    let fixture = Fixture::new();
    let _one = fixture.start(1).await;
    let client = fixture.caller(1, &Subject::Client(name("carl")), Plane::Status).await;
    assert_eq!(client.whoami().await.name.as_str(), "node-1");
    let refused: QueryResult = client.query(&Query::Status).await;
    assert!(
        matches!(&refused, Err(Failure::NotAuthorised { reason }) if reason.contains("client")),
        "{refused:?}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn wrong_sender_or_recipient_closes_the_connection() {
    let fixture = Fixture::new();
    let _one = fixture.start_single_node().await;
    let observer = fixture.observer(1).await;
    let envelope = |from, to| {
        let from = NodeId(from);
        let to = NodeId(to);
        Envelope { from, boot: Boot(1), to, version_id: None, is_draining: false, body: Body::Ping }
    };
    let wrong =
        [(envelope(3, 1), "from node 0000000000000003"), (envelope(2, 3), "for node 0000000000000003")];
    for (envelope, words) in wrong {
        let two = fixture.caller(1, &node_subject(2), Plane::Peer).await;
        two.connection.try_tell(wire::encode(&envelope)).unwrap();
        let end = two.connection.closed().await;
        assert!(end.to_string().contains(words), "{end}");
    }
    observer.await_status("both are counted", |status| status.counters.refused_requests == 2).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_second_process_with_the_same_certificate_is_cut_off() {
    let fixture = Fixture::new();
    let _one = fixture.start(1).await;
    let duplicate = fixture.caller(1, &node_subject(1), Plane::Peer).await;
    let end = duplicate.connection.closed().await;
    assert!(end.to_string().contains("duplicate node id"), "{end}");
}

#[tokio::test(flavor = "multi_thread")]
async fn reload_accepts_valid_certificates_and_rejects_invalid_ones() {
    let fixture = Fixture::new();
    let mut process = fixture.spawn(1);
    let observer = fixture.observer(1).await;
    let before = observer.connection.identity().serial.clone();

    let new = fixture.write_certificate(1).identity.serial;
    process.signal(Signal::HUP);
    let mut shown = before.clone();
    while shown == before {
        shown = fixture.observer(1).await.connection.identity().serial.clone();
    }
    assert_eq!(shown, new);

    let other = Authority::create(ClusterId(0xbad), valid_window()).unwrap();
    let node_dir = fixture.node_dir(1);
    let issued = other.issue(&node_subject(1), valid_window()).unwrap();
    issued.write(&node_dir.join("node.crt"), &node_dir.join("node.key")).unwrap();
    process.signal(Signal::HUP);
    let log = node_dir.join("log");
    while !std::fs::read_to_string(&log).unwrap().contains("certificate reload failed") {
        crate::fixture::pause().await;
    }
    assert_eq!(fixture.observer(1).await.connection.identity().serial, new);
    assert!(observer.connection.is_open(), "a connection outlives a new certificate");
    process.signal(Signal::TERM);
    assert_eq!(process.code().await, Some(0));
}

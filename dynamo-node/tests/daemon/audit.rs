//! The audit log of real nodes: durability before the response, coalesced rejections and access control.

use dynamo_transport::{Endpoint, LinkError, Settings, Subject};
use dynamo_types::error::Failure;
use dynamo_types::quorum::Quorum;
use dynamo_types::wire::Plane;
use dynamo_types::wire::admin::AdminResult;
use dynamo_types::wire::audit::{AuditEntry, AuditKind, Chain};
use dynamo_types::wire::control::{Command, Query, QueryResult, Report};
use serde_json::Value;

use crate::fixture::{Caller, Fixture, credentials, expired_window, name, valid_window};

type Entry = AuditEntry<Value>;

/// Reads a node's audit log from disk, and verifies its hash chain.
fn on_disk(fixture: &Fixture, n: u8) -> Vec<Entry> {
    let text = std::fs::read_to_string(fixture.node_dir(n).join("data/audit.jsonl")).unwrap();
    let mut chain = Chain::default();
    let entry = |line: &str| {
        chain.follow(line.as_bytes()).unwrap();
        serde_json::from_str(line).unwrap()
    };
    text.lines().map(entry).collect()
}

fn of_kind(entries: &[Entry], kind: AuditKind) -> Vec<&Entry> {
    entries.iter().filter(|entry| entry.event.kind == kind).collect()
}

async fn admin(fixture: &Fixture) -> Caller {
    fixture.caller(1, &Subject::Admin(name("alice")), Plane::Admin).await
}

#[tokio::test(flavor = "multi_thread")]
async fn admin_change_is_logged_before_the_response_and_survives_kill_9() {
    let fixture = Fixture::new();
    let mut one = fixture.spawn(1);
    fixture.bootstrap(&[1], Quorum::new(1, 1, 1).unwrap()).await.unwrap();
    one.kill_9();
    let entries = on_disk(&fixture, 1);
    let kinds: Vec<_> = entries.iter().map(|entry| entry.event.kind).collect();
    assert_eq!(kinds, [AuditKind::Note, AuditKind::Asked, AuditKind::Answered]);
    assert_eq!(entries[0].event.request.as_ref().unwrap()["boot"], 1);
    let event = &entries[2].event;
    assert_eq!(event.who.as_deref(), Some("admin alice"));
    assert!(event.serial.as_ref().is_some_and(|serial| !serial.is_empty()));
    assert!(event.from.as_deref().is_some_and(|from| from.starts_with("127.")), "{event:?}");
    assert_eq!((event.of, event.state_before, event.state_after), (Some(2), Some(0), Some(1)));
    assert_eq!(event.outcome.as_deref(), Some("done"));
    assert_eq!(event.what, "create cluster test with node-1: N=1 R=1 W=1, 16 partitions");
    assert_eq!(event.request.as_ref().unwrap()["init"]["members"][0]["node"], "0000000000000001");

    let _one = fixture.spawn(1);
    let refused: AdminResult = admin(&fixture).await.command(&Command::Clear { numbers: vec![9] }).await;
    let failure = refused.unwrap_err();
    let entries = on_disk(&fixture, 1);
    assert_eq!(of_kind(&entries, AuditKind::Note).len(), 2, "each start is noted");
    let last = &entries.last().unwrap().event;
    assert_eq!((last.kind, last.outcome.as_deref()), (AuditKind::Answered, Some(failure.code())));
    assert_eq!(last.detail, Some(failure.to_string()));
    assert_eq!(last.state_before, Some(1));
}

#[tokio::test(flavor = "multi_thread")]
async fn repeated_rejections_are_coalesced_and_counted() {
    let fixture = Fixture::new();
    let one = fixture.start_single_node().await;
    let operator = fixture.dialler(&Subject::Operator(name("olga")));
    for _ in 0..5 {
        let refused = operator.dial(fixture.address(1), Plane::Admin).await.unwrap_err();
        assert!(matches!(refused, LinkError::Refused { .. }), "{refused}");
    }
    let mallory = Subject::Admin(name("mallory"));
    let elsewhere = credentials(&crate::fixture::authority(), &fixture.authority, &mallory, valid_window());
    let expired = credentials(&fixture.authority, &fixture.authority, &mallory, expired_window());
    for who in [&elsewhere, &expired] {
        let endpoint = Endpoint::dialer(who, Settings::default()).unwrap();
        endpoint.dial(fixture.address(1), Plane::Admin).await.unwrap_err();
    }
    let garbage: QueryResult = admin(&fixture).await.ask(&"no request of an administrator").await;
    assert!(matches!(garbage, Err(Failure::Malformed { .. })), "{garbage:?}");
    let observer = fixture.observer(1).await;
    observer.await_status("all are counted", |status| status.counters.refused_connections == 7).await;
    one.stop().await.unwrap();

    let entries = on_disk(&fixture, 1);
    let refused = of_kind(&entries, AuditKind::Refused);
    let found = |words: &str| -> Vec<_> {
        refused.iter().filter(|entry| entry.event.detail.as_ref().unwrap().contains(words)).collect()
    };
    let olga = found("role is operator");
    let times: Vec<_> = olga.iter().map(|entry| entry.event.times).collect();
    assert_eq!(times, [None, Some(4)]);
    assert_eq!(olga[0].event.who.as_deref(), Some("operator olga"));
    assert_eq!(olga[0].event.what, "connect to the admin plane");
    let of_mallory = refused
        .iter()
        .filter(|entry| entry.event.who.is_none() && entry.event.outcome.as_deref() == Some("not-admitted"));
    assert_eq!(of_mallory.count(), 2, "{refused:#?}");
    let garbage = found("malformed admin request");
    assert_eq!(garbage[0].event.who.as_deref(), Some("admin alice"));
    assert_eq!(refused.len(), 5, "{refused:#?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn operators_can_page_through_the_log_but_clients_cannot() {
    let fixture = Fixture::new();
    let _one = fixture.start(1).await;
    let operator = fixture.observer(1).await;
    let page = async |after| match operator.query(&Query::Audit { after, limit: 2 }).await {
        Ok(Report::Audit(lines)) => lines,
        other => panic!("{other:?}"),
    };
    assert_eq!(page(0).await.len(), 1, "also of a node that waits");
    fixture.bootstrap(&[1], Quorum::new(1, 1, 1).unwrap()).await.unwrap();
    let first = page(0).await;
    let second = page(2).await;
    let numbers: Vec<_> = first.iter().chain(&second).map(|line| line.sequence).collect();
    assert_eq!(numbers, [1, 2, 3]);
    let mut chain = Chain::default();
    assert!(first.iter().chain(&second).all(|line| chain.follow(line.text.as_bytes()).is_ok()));
    assert_eq!(page(3).await, []);

    let client = fixture.caller(1, &Subject::Client(name("carl")), Plane::Status).await;
    let refused: QueryResult = client.query(&Query::Audit { after: 0, limit: 2 }).await;
    assert!(
        matches!(&refused, Err(Failure::NotAuthorised { reason }) if reason.contains("client")),
        "{refused:?}"
    );
}

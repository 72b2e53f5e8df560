//! `trace` against a fake cluster.

use dynamo_types::error::Failure;
use dynamo_types::key::Value;
use dynamo_types::wire::rpc::{Answer, Verb};
use dynamo_types::wire::trace::{Trace, Traced};

use crate::schema::trace::tests::read;
use crate::tests::fake::FakeCluster;

fn answer(fixture: &FakeCluster, trace: Trace) {
    fixture.with(|fake| {
        fake.requests = Box::new(move |verb| match verb {
            Verb::Trace(Traced::Put(put)) if put.value != Some(Value::from("milk")) || put.w != Some(1) => {
                Err(Failure::Refused { reason: format!("that was not asked for: {put:?}") })
            }
            Verb::Trace(_) => Ok(Answer::Traced(Box::new(trace.clone()))),
            _ => Err(Failure::Refused { reason: "not traced".into() }),
        });
    });
}

#[tokio::test]
async fn trace_shows_events_without_the_value() {
    let fixture = FakeCluster::new();
    answer(&fixture, read());
    let traced = fixture.run("trace cart:42").await;
    assert_eq!((traced.code, traced.err.as_str()), (0, ""), "{traced:?}");
    let lines: Vec<&str> = traced.out.lines().collect();
    assert!(
        lines[0].starts_with("get cart:42  partition ") && lines[0].ends_with("  R=2  coordinator node-1"),
        "{traced:?}"
    );
    assert_eq!(lines[1], "not found on 2 replicas; quorum reached in 905us");
    assert!(lines.last().unwrap().starts_with("> request"), "{traced:?}");
    let json = fixture.run("trace cart:42 -o json").await.json();
    assert_eq!(
        (&json["quorum_us"], &json["took_us"], &json["coordinator"]),
        (&905.into(), &1310.into(), &"node-1".into())
    );
    assert_eq!((&json["verdict"]["found"], json["items"].as_array().unwrap().len()), (&false.into(), 8));

    let written = fixture.run("trace cart:42 --put milk --w 1 -o jsonl").await;
    assert_eq!(written.code, 0, "{written:?}");
    let dry = fixture.run("trace cart:42 --put other --dry-run").await;
    assert!(dry.out.starts_with("would write 5B to partition "), "{dry:?}");
}

#[tokio::test]
async fn failed_trace_keeps_the_exit_status_of_the_request() {
    let fixture = FakeCluster::new();
    let result = Err(Failure::QuorumNotMet { needed: 2, reached: 1, uncompared: 0 });
    let events = read().events[..4].to_vec();
    answer(&fixture, Trace { result, events, ..read() });
    let traced = fixture.run("trace cart:42").await;
    assert_eq!(traced.code, 6, "{traced:?}");
    assert!(
        traced.out.lines().nth(1).unwrap().ends_with("replicas responded; quorum not reached"),
        "{traced:?}"
    );
    assert!(traced.err.starts_with("error: quorum not met: "), "{traced:?}");
    assert_eq!(fixture.run("trace cart:42 --bucket defualt").await.code, 4);
    assert_eq!(fixture.run("trace cart:42 --r 4").await.code, 2);
}

//! Request traces: the nodes contacted, their responses, the quorum, read repairs and hints.

use crate::fixture::requests::texts;
use crate::fixture::tracing::lines;
use crate::fixture::{Fixture, RequestOptions};
use dynamo_types::error::{Failure, Outcome};
use dynamo_types::id::NodeId;
use dynamo_types::level::Durability;
use dynamo_types::wire::rpc::Verb;
use dynamo_types::wire::trace::{Trace, TraceStep, TracedAnswer};

fn found(trace: &Trace) -> Vec<String> {
    match &trace.result {
        Ok(TracedAnswer::Got(got)) => texts(got),
        other => panic!("not what a get brings: {other:?}"),
    }
}

fn nodes(ids: &[u64]) -> Vec<NodeId> {
    ids.iter().copied().map(NodeId).collect()
}

#[test]
fn a_get_trace_shows_three_reads_and_a_quorum_of_two() {
    let mut fixture = Fixture::of(3);
    let owners = fixture.owners("cart");
    let [a, b, c] = owners[..] else { panic!("three owners") };
    fixture.put(a, "cart", "milk");
    fixture.run_for(3_000);
    let trace = fixture.trace_get(a, "cart", &RequestOptions::default());
    let expected = [
        format!("{a} asked"),
        format!("{a} holds 1, the same, counts"),
        format!("{b} asked"),
        format!("{c} asked"),
        format!("{b} holds 1, the same, counts"),
        format!("{a} quorum of 2"),
        format!("{c} holds 1, the same, counts"),
    ];
    assert_eq!(lines(&trace), expected);
    assert_eq!((trace.coordinator, trace.owners.clone(), trace.needed), (NodeId(a), nodes(&owners), 2));
    assert_eq!(found(&trace), ["milk"]);
    let clocks = trace.events.iter().filter_map(|event| match &event.step {
        TraceStep::Answered { clock, dots, .. } => Some((clock.clone(), dots.clone())),
        _ => None,
    });
    let clocks: Vec<_> = clocks.collect();
    assert_eq!(clocks[0].0[0].node, Some(NodeId(a)), "who minted it is known by gossip");
    assert!(
        clocks.iter().all(|clock| *clock == clocks[0]),
        "who holds the same has the same clock: {clocks:?}"
    );
}

#[test]
fn a_missing_key_is_traced() {
    let mut fixture = Fixture::of(3);
    let trace = fixture.trace_get(1, "cart", &RequestOptions::default());
    assert_eq!(lines(&trace).iter().filter(|line| line.ends_with("holds 0, the same, counts")).count(), 3);
    assert_eq!(found(&trace), [] as [String; 0]);
}

#[test]
fn a_stale_replica_is_seen_and_repaired() {
    let mut fixture = Fixture::of(3);
    fixture.put(1, "cart", "milk");
    fixture.split(1, 3);
    fixture.split(2, 3);
    fixture.update(1, "cart", "eggs");
    fixture.heal();
    let trace = fixture.trace_get(2, "cart", &RequestOptions { r: Some(3), ..RequestOptions::default() });
    let events = lines(&trace);
    assert!(events.contains(&"3 holds 1, otherwise, counts".to_owned()), "{events:?}");
    assert_eq!(events[events.len() - 2..], ["2 quorum of 3", "3 repaired"]);
    assert_eq!(found(&trace), ["eggs"]);
    assert_eq!(fixture.object(3, "cart"), fixture.object(1, "cart"));
}

#[test]
fn a_get_trace_reports_silent_replicas() {
    let mut fixture = Fixture::of(3);
    fixture.put(1, "cart", "milk");
    fixture.split(1, 3);
    let trace = fixture.trace_get(1, "cart", &RequestOptions::default());
    let events = lines(&trace);
    let quorum = events.iter().position(|line| line == "1 quorum of 2").unwrap();
    let silent = events.iter().position(|line| line.starts_with("3 failed: ")).unwrap();
    assert!(quorum < silent, "{events:?}");
    assert!(trace.events[silent].at_us > trace.events[quorum].at_us, "{trace:?}");
}

#[test]
fn a_put_trace_shows_its_dot_and_every_replica() {
    let mut fixture = Fixture::of(3);
    let [a, b, c] = fixture.owners("cart")[..] else { panic!("three owners") };
    let options = RequestOptions { request: Some(77), ..RequestOptions::default() };
    let trace = fixture.trace_put(a, "cart", "milk", &options);
    let events = lines(&trace);
    assert_eq!(events[..2], [format!("{a} asked"), format!("{a} minted 1 of 1")]);
    for node in [a, b, c] {
        assert!(events.contains(&format!("{node} asked")), "{events:?}");
        assert!(events.contains(&format!("{node} stored, counts")), "{events:?}");
    }
    let stored_before = events.iter().take_while(|line| !line.contains("quorum of 2"));
    assert_eq!(stored_before.filter(|line| line.contains("stored")).count(), 2, "{events:?}");
    let levels = trace.events.iter().filter_map(|event| match event.step {
        TraceStep::Stored { durability, .. } => Some(durability),
        _ => None,
    });
    assert!(levels.into_iter().all(|level| level == Durability::Synced));
    assert!(matches!(&trace.result, Ok(TracedAnswer::Written(written)) if written.replicas == 2));

    let again = fixture.trace_put(a, "cart", "milk", &options);
    assert_eq!(lines(&again)[1], format!("{a} knew it"), "the same request is not written twice");
}

#[test]
fn a_trace_names_the_owner_of_each_fallback() {
    let mut fixture = Fixture::of(5);
    let owners = fixture.owners("cart");
    fixture.stop(owners[0]);
    fixture.run_for(6_000);
    let trace = fixture.trace_put(owners[1], "cart", "milk", &RequestOptions::default());
    let events = lines(&trace);
    let absent = owners[0];
    assert!(events.contains(&format!("{absent} failed: down; not contacted")), "{events:?}");
    let fallback = (1..=5).find(|&node| fixture.hints(node, absent) == 1).unwrap();
    assert!(events.contains(&format!("{fallback} asked for {absent}")), "{events:?}");
    assert!(events.contains(&format!("{fallback} stored for {absent}, counts")), "{events:?}");

    let read = fixture.trace_get(owners[1], "cart", &RequestOptions::default());
    let kept = format!("{fallback} holds 1, the same, counts: fallback replica");
    assert!(lines(&read).contains(&kept), "{:?}", lines(&read));
}

#[test]
fn a_trace_shows_a_hint_on_the_coordinator() {
    let mut fixture = Fixture::of(3);
    fixture.stop(3);
    fixture.run_for(6_000);
    let trace = fixture.trace_put(1, "cart", "milk", &RequestOptions::default());
    let events = lines(&trace);
    let minted = events.iter().position(|line| line.starts_with("1 minted")).unwrap();
    assert_eq!(events[minted + 1], "3 hinted");
    assert_eq!(fixture.hints(1, 3), 1);
}

#[test]
fn a_put_to_an_owner_that_falls_silent_ends_with_its_hint() {
    let mut fixture = Fixture::of(3);
    fixture.split(1, 3);
    fixture.split(2, 3);
    let trace = fixture.trace_put(1, "cart", "milk", &RequestOptions::default());
    let events = lines(&trace);
    assert!(events.iter().any(|line| line.starts_with("3 failed: ")), "{events:?}");
    assert_eq!(events.last().map(String::as_str), Some("3 hinted"));
    assert_eq!(fixture.hints(1, 3), 1);
    let at = |line: &str| trace.events[events.iter().position(|events| events == line).unwrap()].at_us;
    assert!(at("1 quorum of 2") < at("3 hinted"), "the client would not have waited for it");
}

#[test]
fn a_trace_explains_uncounted_responses() {
    let mut fixture = Fixture::of(3);
    [1, 2, 3].into_iter().for_each(|node| fixture.stop(node));
    fixture.start(3);
    fixture.run_for(3_000);
    let trace = fixture.trace_get(3, "cart", &RequestOptions { r: Some(1), ..RequestOptions::default() });
    let events = lines(&trace);
    let uncompared = "3 holds 0, the same, does not count: not caught up";
    assert!(events.contains(&uncompared.to_owned()), "{events:?}");
    for node in [1, 2] {
        assert!(events.iter().any(|line| line.starts_with(&format!("{node} failed: "))), "{events:?}");
    }
    assert!(trace.result.is_err());
    assert!(!events.iter().any(|line| line.contains("quorum")), "{events:?}");
}

#[test]
fn a_trace_marks_a_wiped_replica() {
    let mut fixture = Fixture::of(3);
    fixture.put(1, "cart", "milk");
    [2, 3].into_iter().for_each(|node| fixture.stop(node));
    fixture.wipe(3);
    fixture.start(3);
    fixture.run_for(6_000);
    let trace = fixture.trace_get(1, "cart", &RequestOptions { r: Some(1), ..RequestOptions::default() });
    let events = lines(&trace);
    assert!(events.iter().any(|line| line.ends_with("does not count: lost data")), "{events:?}");
    assert_eq!(found(&trace), ["milk"]);
}

#[test]
fn a_trace_names_the_actual_coordinator() {
    let mut fixture = Fixture::of(5);
    let owners = fixture.owners("cart");
    let other = (1..=5).find(|node| !owners.contains(node)).unwrap();
    let put = fixture.trace_put(other, "cart", "milk", &RequestOptions::default());
    assert!(owners.contains(&put.coordinator.0), "{put:?}");
    assert!(!lines(&put).iter().any(|line| line.starts_with(&other.to_string())), "{put:?}");
    let get = fixture.trace_get(other, "cart", &RequestOptions::default());
    assert_eq!(get.coordinator, NodeId(other));
    assert_eq!(found(&get), ["milk"]);
}

#[test]
fn a_failed_quorum_trace_lists_down_nodes() {
    let mut fixture = Fixture::of(3);
    [2, 3].into_iter().for_each(|node| fixture.stop(node));
    fixture.run_for(6_000);
    for trace in [
        fixture.trace_put(1, "cart", "milk", &RequestOptions::default()),
        fixture.trace_get(1, "cart", &RequestOptions::default()),
    ] {
        let mut events = lines(&trace);
        events.sort();
        let down = |node: u64| format!("{node} failed: down; not contacted");
        assert_eq!(events, [down(2), down(3)]);
        assert!(matches!(trace.result, Err(Failure::QuorumNotMet { needed: 2, .. })), "{trace:?}");
    }
    assert!(fixture.object(1, "cart").is_none(), "nothing was written");
}

#[test]
fn a_trace_returns_before_the_client_timeout() {
    let mut fixture = Fixture::of(3);
    fixture.split(1, 3);
    let begun_ms = fixture.now_ms;
    let put = fixture.put_request("cart", "milk", &RequestOptions::default());
    let verb = Verb::Trace(dynamo_types::wire::trace::Traced::Put(put));
    assert!(fixture.ask_within(500, 1, None, verb).is_ok());
    assert!(fixture.now_ms - begun_ms <= 500, "{} ms", fixture.now_ms - begun_ms);
}

/// The coordinator may have applied the write, however short the timeout was.
#[test]
fn a_forwarded_put_that_is_not_answered_in_time_is_of_unknown_outcome() {
    let mut fixture = Fixture::of(5);
    let owners = fixture.owners("cart");
    let other = (1..=5).find(|node| !owners.contains(node)).unwrap();
    owners.iter().for_each(|&owner| fixture.split(other, owner));
    let put = fixture.put_request("cart", "milk", &RequestOptions::default());
    let failed = fixture.ask_within(300, other, None, Verb::Put(put)).unwrap_err();
    assert_eq!(failed.outcome(), Outcome::Unknown, "{failed:?}");
}

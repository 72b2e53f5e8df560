//! Hint commands against a fake cluster, in which node-1 and node-2 hold hints for node-3, which is down.

use dynamo_types::error::Failure;
use dynamo_types::id::NodeId;
use dynamo_types::wire::control::{Command, Query, Report};
use dynamo_types::wire::hint::{HintDrop, HintsKept, HintsView};
use dynamo_types::wire::status::Liveness;

use crate::schema::sample;
use crate::tests::fake::FakeCluster;

fn kept(owner: u64, count: u64) -> HintsKept {
    let bytes = Some(count * 100);
    HintsKept { owner: NodeId(owner), count, bytes, kept_ms: 61_000, is_older: count > 5, delivered: None }
}

fn drop(stays: u64, ended: bool) -> HintDrop {
    HintDrop {
        owner: NodeId(3),
        accepts_loss: false,
        started_ms: sample::NOON_MS,
        ended_ms: ended.then_some(sample::NOON_MS),
        forgotten: 2,
        stays,
        reason: (stays > 0).then(|| "some rows have fewer than 2 other owners that answer".to_owned()),
    }
}

/// Sets the hints that the two live nodes report.
fn set_hints(fixture: &FakeCluster, views: [HintsView; 2]) {
    fixture.with(|fake| {
        fake.queries = Box::new(move |number, query| {
            let Query::Hints = query else { return None };
            Some(Ok(Report::Hints(Box::new(views[number].clone()))))
        });
    });
}

fn hint_views(counts: [u64; 2], drops: &[HintDrop]) -> [HintsView; 2] {
    counts.map(|count| HintsView {
        kept: if count > 0 { vec![kept(3, count)] } else { Vec::new() },
        drops: drops.to_vec(),
    })
}

#[tokio::test]
async fn hint_list_groups_hints_by_owner() {
    let fixture = FakeCluster::new();
    set_hints(&fixture, hint_views([2, 7], &[]));
    let list = fixture.run("hint list").await;
    assert_eq!(list.code, 3, "node-3 does not answer: {list:?}");
    assert!(list.out.contains("node-3  down    9      900B   over 1m1s  node-1 2, node-2 7"), "{list:?}");
    let json = fixture.run("hint list --from node-1 -o json").await.json();
    assert_eq!((&json["hints"], &json["items"][0]["is_older"]), (&2.into(), &false.into()), "{json}");
    assert_eq!(json["items"][0]["keepers"][0]["bytes"], 200, "{json}");
    let none = fixture.run("hint list --owner node-2 --from node-1").await;
    assert_eq!(none.code, 0, "{none:?}");
    assert!(none.err.contains("note: no pending hints"), "{none:?}");
    let unknown = fixture.run("hint list --owner node-33").await;
    assert_eq!(unknown.code, 4, "{unknown:?}");
    assert!(unknown.err.contains("did you mean node-3?"), "{unknown:?}");
}

#[tokio::test]
async fn hint_send_delivers_or_explains_why_not() {
    let fixture = FakeCluster::new();
    set_hints(&fixture, hint_views([2, 7], &[]));
    let dry = fixture.run("hint send --from node-1 --dry-run").await;
    assert_eq!(dry.code, 0, "{dry:?}");
    assert!(fixture.with(|fake| fake.commands.is_empty()));
    let stays = fixture.run("hint send --owner node-3 --from node-1").await;
    assert_eq!(stays.code, 3, "{stays:?}");
    assert!(
        stays.err.contains("error: 2 hints still pending\ncause: on node-1 for node-3: node-3 is down\n")
    );
    assert_eq!(fixture.with(|fake| fake.commands.clone()), [Command::SendHints { owner: Some(NodeId(3)) }]);

    fixture.with(|fake| fake.view.nodes[2].liveness = Some(Liveness::Up));
    let late = fixture.run("hint send --from node-1 --timeout 1s").await;
    assert_eq!(late.code, 8, "{late:?}");
    assert!(late.err.contains("error: 2 hints not delivered yet\n"), "{late:?}");
    // The hints are delivered by the second poll.
    let mut queries = 0;
    fixture.with(|fake| {
        fake.queries = Box::new(move |_, query| {
            let Query::Hints = query else { return None };
            queries += 1;
            let [first, _] = hint_views([if queries == 1 { 2 } else { 0 }, 0], &[]);
            Some(Ok(Report::Hints(Box::new(first))))
        });
    });
    let sent = fixture.run("hint send --from node-1 -o json").await;
    assert_eq!((sent.code, &sent.json()["items"][0]["outcome"]), (0, &"done".into()), "{sent:?}");
}

#[tokio::test]
async fn hint_drop_requires_confirmation_and_reports_leftovers() {
    let fixture = FakeCluster::new();
    set_hints(&fixture, hint_views([2, 7], &[]));
    let unconfirmed = fixture.run("hint drop --owner node-3 --from node-1").await;
    assert_eq!(unconfirmed.code, 2, "{unconfirmed:?}");
    assert!(unconfirmed.err.contains("copy 2 hints for node-3 to the other replicas"), "{unconfirmed:?}");
    let answers = fixture.run("hint drop --owner node-2 --confirm=node-2").await;
    assert_eq!(answers.code, 9, "{answers:?}");
    assert!(answers.err.contains("`dynamo-ctl hint send --owner node-2`"), "{answers:?}");
    assert!(fixture.with(|fake| fake.commands.is_empty()));

    set_hints(&fixture, hint_views([1, 0], &[drop(1, true)]));
    let some = fixture.run("hint drop --owner node-3 --from node-1 --confirm=node-3").await;
    assert_eq!(some.code, 3, "{some:?}");
    assert!(some.err.contains("fewer than 2 other owners"), "{some:?}");
    assert!(some.err.contains("--accept-loss to drop them anyway"), "{some:?}");
    set_hints(&fixture, hint_views([2, 0], &[drop(0, true)]));
    let line = "hint drop --owner node-3 --from node-1 --accept-loss --confirm=node-3 -o json";
    let lost = fixture.run(line).await;
    assert_eq!((lost.code, &lost.json()["items"][0]["outcome"]), (0, &"done".into()), "{lost:?}");
    assert!(lost.err.contains("will be LOST"), "{lost:?}");
    let received = fixture.with(|fake| std::mem::take(&mut fake.commands));
    let drop_hints = |accepts_loss| Command::DropHints { owner: NodeId(3), accepts_loss };
    assert_eq!(received, [drop_hints(false), drop_hints(true)]);

    // The owner is expected to be down, so its missing report is not a failure.
    set_hints(&fixture, hint_views([2, 2], &[drop(0, true)]));
    let dry = fixture.run("hint drop --owner node-3 --dry-run").await;
    assert_eq!(dry.code, 0, "{dry:?}");
    let all = fixture.run("hint drop --owner node-3 --confirm=node-3").await;
    assert_eq!(all.code, 0, "{all:?}");

    fixture.with(|fake| fake.refusal = Some(Failure::Refused { reason: "node-3 answers".into() }));
    let refused = fixture.run("hint drop --owner node-3 --from node-1 --confirm=node-3").await;
    assert_eq!(refused.code, 9, "{refused:?}");
}

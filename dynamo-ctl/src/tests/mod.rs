//! Runs commands against a fake cluster, and checks their requests, output and exit status.

mod bucket;
mod conflict;
mod conflict_show;
#[cfg(test)]
pub(crate) mod fake;
mod hint;
mod repair;
#[cfg(test)]
pub(crate) mod siblings;
mod trace;
mod watch;

use std::ffi::OsString;
use std::time::Instant;

use dynamo_types::error::Failure;
use dynamo_types::wire::admin::Commit;
use dynamo_types::wire::control::Command;
use dynamo_types::wire::operation::OperationState;
use dynamo_types::wire::plan::{Blocker, Change};

use self::fake::FakeCluster;
use crate::rewrite_help;
use crate::schema::sample;

fn words(line: &str) -> Vec<OsString> {
    line.split(' ').map(OsString::from).collect()
}

#[test]
fn help_subcommand_becomes_the_help_flag() {
    assert_eq!(rewrite_help(&words("dynamo-ctl help")), words("dynamo-ctl --help"));
    assert_eq!(rewrite_help(&words("dynamo-ctl help plan commit")), words("dynamo-ctl plan commit --help"));
    assert_eq!(rewrite_help(&words("dynamo-ctl get help")), words("dynamo-ctl get help"));
}

#[tokio::test]
async fn a_node_is_staged_planned_committed_and_waited_for() {
    let fixture = FakeCluster::new();
    let listed = fixture.run("node list").await;
    assert!(listed.err.contains("`dynamo-ctl node join node-4 --wait`"), "{listed:?}");
    assert_eq!(fixture.run("plan show").await.code, 4, "nothing is staged");

    let dry = fixture.run("node join node-4 --dry-run -o json").await;
    assert_eq!((dry.code, &dry.json()["plan"]), (0, &"000000000000feed".into()));
    assert!(fixture.with(|fake| fake.commands.is_empty()), "nothing was staged");

    let joined = fixture.run("node join node-4").await;
    assert_eq!(joined.out, "staged:\nNUMBER  CHANGE\n60      join node-4 (weight 1)\n");
    assert!(joined.err.contains("plan show") && joined.err.contains("plan commit"), "{joined:?}");
    let shown = fixture.run("plan show").await;
    assert!(shown.out.starts_with("plan 000000000000feed  from ring version 3\n"), "{shown:?}");
    assert!(shown.err.contains("dynamo-ctl plan commit 000000000000feed"), "{shown:?}");

    let unconfirmed = fixture.run("plan commit").await;
    assert_eq!(unconfirmed.code, 2, "nobody can be asked: {unconfirmed:?}");
    assert!(unconfirmed.err.contains("hint: pass --yes to confirm"), "{unconfirmed:?}");
    let dry = fixture.run("plan commit --dry-run").await;
    assert!(dry.out.starts_with("would commit:\n"), "{dry:?}");
    assert_eq!(fixture.with(|fake| fake.commands.len()), 1, "only staging so far");

    let committed = fixture.run("plan commit 000000000000feed --yes -o name").await;
    assert_eq!((committed.code, committed.out.as_str()), (0, "0123456789abcdef\n"), "{committed:?}");
    let wanted = Commit { plan: sample::plan().id, insist: false, without_majority: None };
    assert_eq!(fixture.with(|fake| fake.commands.pop()), Some(Command::Commit(wanted)));

    fixture.with(|fake| {
        fake.transfers = vec![sample::transfer(600)];
        fake.steps.extend((0..6).map(|_| -> fake::Step { Box::new(|_| {}) }));
        fake.steps.push_back(Box::new(|fake| {
            let operation = &mut fake.view.operations[0];
            operation.state = OperationState::Done;
            operation.settled = 2;
            operation.joint = 0;
            operation.ended_ms = Some(operation.started_ms + 5000);
            fake.ring.partitions[1].next = None;
        }));
    });
    let waited = fixture.run("op wait --progress plain").await;
    assert_eq!(waited.code, 0, "{waited:?}");
    assert!(waited.err.contains("operation 0123456789abcdef  50.0%  running"), "{waited:?}");
    assert!(waited.err.contains("  node-1 -> node-4  80.0%  1/2"), "{waited:?}");
    assert!(waited.out.contains("ended at 2026-11-22T12:00:05Z after 5s\n"), "{waited:?}");
}

#[tokio::test]
async fn force_overrides_only_overridable_blockers() {
    let fixture = FakeCluster::new();
    fixture.run("node leave node-1").await;
    fixture.with(|fake| fake.plan.blockers = sample::plan().blockers);
    let blocked = fixture.run("plan commit --yes").await;
    assert_eq!(blocked.code, 9);
    assert!(blocked.err.contains("error: the plan is blocked\ncause: unreachable (node-3)\n"));
    fixture.with(|fake| {
        let last: Blocker = Blocker { may_insist: false, ..fake.plan.blockers[0].clone() };
        fake.plan.blockers.push(last);
    });
    assert_eq!(fixture.run("plan commit --yes --force").await.code, 9);
    fixture.with(|fake| fake.plan.blockers.truncate(1));
    assert_eq!(fixture.run("plan commit --yes --force").await.code, 0);
    assert!(matches!(
        fixture.with(|fake| fake.commands.pop()),
        Some(Command::Commit(Commit { insist: true, .. }))
    ));
}

#[tokio::test]
async fn stale_plan_is_not_committed() {
    let fixture = FakeCluster::new();
    fixture.run("node join node-4").await;
    fixture.run("node leave node-1").await;
    let stale = fixture.run("plan commit 000000000000feed --yes -o json").await;
    assert_eq!(stale.code, 5);
    let error: serde_json::Value = serde_json::from_str(stale.err.lines().last().unwrap()).unwrap();
    assert_eq!((&error["code"], &error["exit"]), (&"stale-plan".into(), &5.into()));
    let reason = "another administrator was first".to_owned();
    fixture.with(|fake| fake.refusal = Some(Failure::Conflict { reason }));
    assert_eq!(fixture.run("plan commit --yes").await.code, 5);
    let reason = "node-4 is a member already".to_owned();
    let hint = "stage something else".to_owned();
    fixture.with(|fake| fake.refusal = Some(Failure::NotStaged { reason, hint, is_conflict: false }));
    let refused = fixture.run("node join node-4 --weight 2").await;
    let reported: Vec<&str> = refused.err.lines().collect();
    assert_eq!((refused.code, reported[0]), (9, "error: node-4 is a member already: nothing was staged"));
    assert_eq!(reported[2], "hint: stage something else");
}

#[tokio::test]
async fn exported_plan_applies_only_to_its_base_ring() {
    let fixture = FakeCluster::new();
    assert_eq!(fixture.run("plan export {}/plan.json").await.code, 4, "nothing is staged");
    fixture.run("node join node-4").await;
    assert_eq!(fixture.run("plan export {}/plan.json").await.code, 0);
    assert_eq!(fixture.run("plan export {}/plan.json").await.code, 9, "it is there already");
    assert_eq!(fixture.run("plan export").await.json(), fixture.run("plan show -o json").await.json());
    assert!(fixture.run("plan apply {}/plan.json").await.err.contains("already staged"));
    let shown = fixture.run("plan show --file {}/plan.json").await;
    assert_eq!(shown.out, fixture.run("plan show").await.out);
    assert_eq!(fixture.run("plan diff {}/plan.json {}/plan.json -o name").await.out, "");
    assert_eq!(fixture.run("plan diff -o name").await.out, "0\n1\n2\n3\n4\n5\n");

    let cleared = fixture.run("plan clear --dry-run").await;
    assert!(cleared.out.starts_with("would discard:\n"), "{cleared:?}");
    assert_eq!(fixture.run("plan clear 61").await.code, 4);
    assert!(fixture.run("plan clear").await.out.starts_with("discarded:\n"));
    fixture.run("node leave node-1").await;
    assert_eq!(fixture.run("plan apply {}/plan.json").await.code, 5, "another change is staged");
    fixture.run("plan clear").await;
    assert_eq!(fixture.run("plan apply {}/plan.json").await.code, 0);
    fixture.run("plan clear").await;

    let reported = fixture.with(|fake| fake.commands.len());
    fixture.with(|fake| fake.view.ring_version = 4);
    let stale = fixture.run("plan apply {}/plan.json").await;
    assert_eq!(stale.code, 5);
    assert!(stale.err.contains("cause: it is based on ring version 3, but the current version is 4"));
    fixture.with(|fake| fake.view.ring_version = 3);
    let text = std::fs::read_to_string(fixture.path("plan.json")).unwrap();
    let foreign = text.replace(&sample::view().cluster.to_string(), &"00".repeat(16));
    std::fs::write(fixture.path("foreign.json"), foreign).unwrap();
    assert_eq!(fixture.run("plan apply {}/foreign.json").await.code, 9);
    std::fs::write(fixture.path("other.json"), text.replace("000000000000feed", "00000000deadbeef")).unwrap();
    assert_eq!(fixture.run("plan apply {}/other.json").await.code, 5, "it would not be that plan any more");
    std::fs::write(fixture.path("broken.json"), &text[..text.len() / 2]).unwrap();
    assert_eq!(fixture.run("plan apply {}/broken.json").await.code, 2);
    assert_eq!(fixture.run("plan apply {}/nowhere.json").await.code, 2);
    assert_eq!(fixture.with(|fake| fake.commands.len()), reported, "nothing was staged by halves");
}

#[tokio::test]
async fn destructive_commands_require_the_target_name() {
    let fixture = FakeCluster::new();
    for line in ["node remove node-3", "node replace node-3 --by node-4"] {
        let unconfirmed = fixture.run(line).await;
        assert_eq!(unconfirmed.code, 2, "{unconfirmed:?}");
        assert!(unconfirmed.err.contains("hint: pass --confirm=node-3 to confirm"), "{unconfirmed:?}");
        assert_eq!(fixture.run(&format!("{line} --confirm=node-2")).await.code, 2);
        assert_eq!(fixture.run(&format!("{line} --dry-run")).await.code, 0, "looking wants no consent");
    }
    let asked = fixture.run("node remove node-3").await;
    assert!(asked.err.contains("some partitions will have only 2 live replicas of 3"), "{asked:?}");
    assert!(fixture.with(|fake| fake.commands.is_empty()));
    assert_eq!(fixture.run("node replace node-3 --by node-4 --confirm=node-3").await.code, 0);
    let node = sample::name(3);
    let by = sample::name(4);
    let wanted = Command::stage(vec![Change::Replace { node, by }], None);
    assert_eq!(fixture.with(|fake| fake.commands.pop()), Some(wanted));

    let risky = fixture.run("plan commit --without-majority").await;
    assert_eq!(risky.code, 2);
    assert!(risky.err.contains("! committing without a majority forks the cluster metadata"), "{risky:?}");
    assert!(risky.err.contains("hint: pass --confirm=prod to confirm"), "{risky:?}");
}

#[tokio::test]
async fn commits_a_plan_file_without_a_majority() {
    let fixture = FakeCluster::new();
    fixture.run("node join node-4").await;
    fixture.run("plan export {}/plan.json").await;
    fixture.run("plan clear").await;
    let line = "plan commit --without-majority --file {}/plan.json --confirm=prod";
    assert_eq!(fixture.run(line).await.code, 0);
    let Some(Command::Commit(commit)) = fixture.with(|fake| fake.commands.pop()) else { panic!("no commit") };
    assert_eq!(commit.without_majority, Some(sample::plan().changes));
}

#[tokio::test]
async fn unknown_names_get_suggestions() {
    let fixture = FakeCluster::new();
    for (code, line, message) in [
        (4, "node join node-44", "did you mean node-4?"),
        (4, "node show nobody", "`dynamo-ctl node list` to see members"),
        (4, "node zone node-1 z11", "did you mean z1? Use --new to create a zone"),
        (2, "node leave node-1 node-1", "node-1 is listed twice"),
        (4, "op show beef", "there have been no ring changes"),
        (4, "op wait", "there have been no ring changes"),
        (4, "ring diff 17", "the current ring version is 3"),
        (4, "ring owners cart --bucket defualt", "did you mean default?"),
    ] {
        let ran = fixture.run(line).await;
        assert_eq!(ran.code, code, "{line}: {ran:?}");
        assert!(ran.err.contains(message), "{line}: {ran:?}");
        assert_eq!(ran.out, "", "{line}");
    }
    assert!(fixture.with(|fake| fake.commands.is_empty()));
}

#[tokio::test]
async fn op_wait_times_out_while_the_operation_continues() {
    let fixture = FakeCluster::new();
    fixture.with(|fake| fake.view.operations = vec![sample::operation()]);
    let late = fixture.run("op wait 0123 --timeout 1s -o json").await;
    assert_eq!(late.code, 8, "{late:?}");
    assert_eq!(late.out, "");
    let lines: Vec<serde_json::Value> =
        late.err.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    assert_eq!((&lines[0]["kind"], &lines[0]["permille"]), (&"progress".into(), &500.into()));
    let last = lines.last().unwrap();
    assert_eq!((&last["code"], &last["exit"]), (&"not-finished".into(), &8.into()));
    assert!(last["hint"].as_str().unwrap().contains("dynamo-ctl op wait 0123456789abcdef"));
}

#[tokio::test]
async fn op_wait_survives_a_node_failure() {
    let fixture = FakeCluster::new();
    fixture.with(|fake| {
        fake.view.operations = vec![sample::operation()];
        fake.steps.extend((0..6).map(|_| -> fake::Step { Box::new(|_| {}) }));
        fake.steps.push_back(Box::new(|fake| fake.view.operations[0].state = OperationState::Done));
    });
    let started = Instant::now();
    let (waited, ()) = tokio::join!(fixture.run("op wait --progress none"), fixture.kill(0));
    assert_eq!((waited.code, waited.err.as_str()), (0, ""), "after {:?}", started.elapsed());
}

#[tokio::test]
async fn op_wait_fails_for_a_cancelled_operation() {
    let fixture = FakeCluster::new();
    fixture.with(|fake| fake.view.operations = vec![sample::operation()]);
    let dry = fixture.run("op cancel 0123 --dry-run").await;
    assert!(dry.err.contains("1 partition will stay in place, 1 will move back"), "{dry:?}");
    assert_eq!(fixture.run("op cancel 0123").await.code, 0);
    assert_eq!(
        fixture.with(|fake| fake.commands.pop()),
        Some(Command::Cancel { operation: sample::OPERATION })
    );
    fixture.with(|fake| fake.view.operations[0].state = OperationState::Cancelled);
    let waited = fixture.run("op wait --progress none").await;
    assert_eq!(waited.code, 14, "{waited:?}");
    assert!(waited.err.contains("error: operation 0123456789abcdef was cancelled"), "{waited:?}");
    assert_eq!(fixture.run("op cancel 0123").await.code, 5, "it is over");
    assert_eq!(fixture.run("op list -o name").await.out, "0123456789abcdef\n");
}

#[tokio::test]
async fn limits_are_shown_and_set() {
    let fixture = FakeCluster::new();
    let limits = fixture.run("transfer limit").await;
    assert_eq!(limits.out, "up to 32.0MiB/s into each node, 4 partitions at once in the cluster\n");
    let dry = fixture.run("transfer limit --rate-bytes none --dry-run").await;
    assert_eq!(dry.out, "would be: no rate limit, 4 partitions at once in the cluster\n");
    assert!(fixture.with(|fake| fake.commands.is_empty()));
    let set = fixture.run("transfer limit --rate-bytes 20MiB --partitions 2 -o json").await;
    assert_eq!(set.json()["bytes_per_second"], 20 << 20);
    let wanted = Command::Limit { bytes_per_second: Some(20 << 20), partitions_at_once: Some(2) };
    assert_eq!(fixture.with(|fake| fake.commands.pop()), Some(wanted));
    assert!(fixture.run("transfer pause").await.out.ends_with("; paused\n"));
    assert_eq!(fixture.with(|fake| fake.commands.pop()), Some(Command::Pause { pause: true }));
    fixture.run("transfer resume").await;
    assert_eq!(fixture.with(|fake| fake.commands.pop()), Some(Command::Pause { pause: false }));
}

#[tokio::test]
async fn transfer_list_is_partial_with_a_member_down() {
    let fixture = FakeCluster::new();
    fixture.with(|fake| fake.transfers = vec![sample::transfer(600)]);
    let listed = fixture.run("transfer list").await;
    assert_eq!(listed.code, 3, "node-3 is down: {listed:?}");
    assert!(listed.out.contains("node-3  node-4  1           600B of 1000B  -     1 filling"), "{listed:?}");
    assert!(listed.err.starts_with("error: 1 member did not report transfers\n"), "{listed:?}");
}

#[tokio::test]
async fn shows_the_ring_and_its_history() {
    let fixture = FakeCluster::new();
    assert!(fixture.run("ring show").await.out.contains("1 partition moving"));
    assert_eq!(fixture.run("ring diff -o name").await.out, "0\n1\n");
    assert_eq!(fixture.run("ring history -o name").await.out, "3\n1\n");
    let owners = fixture.run("ring owners cart:42 -o json").await.json();
    assert_eq!(owners["items"].as_array().unwrap().len(), 4, "owners and whoever stands in: {owners}");
    assert_eq!(owners["items"][0]["role"], "owner");
    let proposals = fixture.run("plan propose --objective moves --max-moves 9").await;
    assert!(
        proposals.out.contains("quick: quick because\n  dynamo-ctl node join node-4 --weight 1\n"),
        "{proposals:?}"
    );
}

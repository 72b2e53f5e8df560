//! Repair and quarantine commands against a fake cluster.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex};

use dynamo_types::context::Context;
use dynamo_types::error::Failure;
use dynamo_types::id::{BucketId, NodeId};
use dynamo_types::key::{Key, Value};
use dynamo_types::level::Durability;
use dynamo_types::map::ConflictPolicy;
use dynamo_types::token::PartitionId;
use dynamo_types::wire::client::{ClockEntry, Got, Sibling, Written};
use dynamo_types::wire::conflict::Circumstances;
use dynamo_types::wire::control::{Command, Query, Report};
use dynamo_types::wire::repair::{QuarantinePage, Quarantined, QuarantinedValue, RepairStatus, Scope, Task};
use dynamo_types::wire::rpc::{Answer, Verb};
use dynamo_types::wire::settings::BucketConfig;

use crate::schema::sample;
use crate::tests::fake::FakeCluster;
use crate::units::now_ms;

/// Makes each node report these statuses in order, then repeat the last one.
fn set_statuses(fixture: &FakeCluster, statuses: Vec<RepairStatus>) {
    fixture.with(|fake| {
        let mut left = [VecDeque::from(statuses.clone()), VecDeque::from(statuses)];
        fake.queries = Box::new(move |number, query| {
            let Query::Repair = query else { return None };
            let left = left.get_mut(number)?;
            let status = if left.len() > 1 { left.pop_front() } else { left.front().cloned() };
            Some(Ok(Report::Repair(Box::new(status?))))
        });
    });
}

#[tokio::test]
async fn repair_starts_on_selected_nodes_and_reports_unreachable_ones() {
    let fixture = FakeCluster::new();
    let dry = fixture.run("repair start --partition 2 --dry-run -o name").await;
    assert_eq!((dry.code, dry.out.as_str()), (0, "node-1\nnode-2\nnode-3\n"), "{dry:?}");
    assert!(fixture.with(|fake| fake.commands.is_empty()));

    let partly = fixture.run("repair start").await;
    assert_eq!(partly.code, 3, "node-3 is down: {partly:?}");
    assert!(partly.out.starts_with("repair of all data\nNODE    OUTCOME"), "{partly:?}");
    assert!(partly.err.contains("error: 1 of 3 nodes failed to start the task\n"), "{partly:?}");
    assert!(partly.err.contains("check progress with `dynamo-ctl repair status`"), "{partly:?}");
    let mut asked = fixture.with(|fake| std::mem::take(&mut fake.command_targets));
    asked.sort_unstable();
    assert_eq!(asked, [0, 1]);

    fixture.with(|fake| fake.commands.clear());
    let line = "repair start --node node-1 node-2 --peer node-2 --bucket default --partition 0 -o jsonl";
    let one = fixture.run(line).await;
    assert_eq!(one.code, 0, "{one:?}");
    assert_eq!(
        one.out.lines().next().unwrap(),
        r#"{"bucket":"default","dry_run":false,"kind":"tasks","partition":0,"peer":"node-2","schema":1,"task":"repair"}"#
    );
    let scope = Scope { bucket: Some(BucketId(1)), partition: Some(PartitionId(0)), peer: Some(NodeId(2)) };
    assert_eq!(
        fixture.with(|fake| fake.commands.clone()),
        [Command::Repair(scope)],
        "nobody is compared with himself"
    );

    for (code, line, expected) in [
        (4, "repair start --bucket defualt", "did you mean default?"),
        (4, "repair start --node node-9", "did you mean node-"),
        (4, "repair start --peer nobody", "node `nobody` not found"),
        (2, "repair verify --partition 8", "there is no partition 8"),
        (2, "repair verify --partition 2 --node node-4", "node-4 does not hold partition 2"),
        (2, "repair start --node node-1 --peer node-1", "no other node is selected to repair against node-1"),
    ] {
        let ran = fixture.run(line).await;
        assert_eq!((ran.code, ran.out.as_str()), (code, ""), "{line}: {ran:?}");
        assert!(ran.err.contains(expected), "{line}: {ran:?}");
    }
}

#[tokio::test]
async fn waits_for_tasks_and_reports_results() {
    let fixture = FakeCluster::new();
    let running = sample::repair().tasks[0].clone();
    let with = |task: &Task| RepairStatus { tasks: vec![task.clone()], ..RepairStatus::default() };
    let half = Task { done: 8, stalled: Some("node-3 is down".into()), ..running.clone() };
    let done = Task { done: 16, ended_ms: Some(sample::NOON_MS), damaged: 2, refilled: 2, ..running.clone() };
    set_statuses(&fixture, vec![with(&running), with(&half), with(&done)]);
    let waited = fixture.run("repair verify --node node-1 node-2 --wait --progress plain").await;
    assert_eq!(waited.code, 0, "{waited:?}");
    assert!(
        waited.err.starts_with("verify  25.0%  8 of 32  24 records, 4.0KiB\n  node-1  25.0%"),
        "{waited:?}"
    );
    assert!(waited.err.lines().last().unwrap().starts_with("verify  100.0%  32 of 32"), "{waited:?}");
    assert!(waited.out.contains("done     100.0%"), "{waited:?}");

    let left = Task { refilled: 1, ..done };
    set_statuses(&fixture, vec![with(&left)]);
    let corrupt = fixture.run("repair verify --node node-1 --wait --progress none -o json").await;
    assert_eq!(
        (corrupt.code, &corrupt.json()["items"][0]["told"]["damaged"]),
        (10, &2.into()),
        "{corrupt:?}"
    );
    set_statuses(&fixture, vec![with(&running), RepairStatus::default()]);
    let lost = fixture.run("repair verify --node node-1 --wait --progress none").await;
    assert_eq!(lost.code, 3, "{lost:?}");
    assert!(lost.err.contains("cause: node-1: aborted: the node restarted\n"), "{lost:?}");
    set_statuses(&fixture, vec![with(&half)]);
    let late = fixture.run("repair verify --node node-1 --wait --progress none --timeout 1s").await;
    assert_eq!(late.code, 8, "{late:?}");
    assert!(late.err.contains("cause: node-1 is stalled: node-3 is down\n"), "{late:?}");
    assert!(late.err.contains("hint: check progress with `dynamo-ctl repair status`"), "{late:?}");
}

#[tokio::test]
async fn repair_status_reports_purge_blockers_and_unreachable_nodes() {
    let fixture = FakeCluster::new();
    set_statuses(&fixture, vec![sample::repair()]);
    let status = fixture.run("repair status").await;
    assert_eq!(status.code, 3, "node-3 is down: {status:?}");
    let lines: Vec<&str> = status.out.lines().collect();
    assert_eq!(lines[0], "anti-entropy repair runs every 10m0s");
    assert_eq!(lines[1], "! tombstone collection is blocked (oldest tombstone 1h0m): node-3 does not answer");
    assert!(lines[2].starts_with("! quarantined records: 4; "), "{status:?}");
    assert!(lines[3].starts_with("! cannot query node-3: "), "{status:?}");
    assert!(
        status.out.contains("node-2  repair  all data  16 of 16  12 records, 2.0KiB received"),
        "{status:?}"
    );
    let json = fixture.run("repair status -o json").await.json();
    assert_eq!(json["silent"], serde_json::json!(["node-3"]));
    assert_eq!(
        (&json["items"][0]["rounds"][0]["peer"], &json["items"][1]["quarantined"]),
        (&"node-2".into(), &2.into())
    );
}

fn record(bucket: u64, key: &'static str, values: &[&str]) -> Quarantined {
    Quarantined {
        bucket: BucketId(bucket),
        key: Key::new(key).unwrap(),
        at_ms: sample::NOON_MS,
        values: values.iter().map(|text| value(text, None)).collect(),
        bytes: 64,
    }
}

fn value(text: &str, expires_ms: Option<u64>) -> QuarantinedValue {
    QuarantinedValue { value: Some(Value::from(text.to_owned())), wall_ms: sample::NOON_MS, expires_ms }
}

/// Sets the quarantined records of the two live nodes, served one per page.
fn set_quarantined(fixture: &FakeCluster, records: [Vec<Quarantined>; 2]) {
    fixture.with(|fake| {
        fake.queries = Box::new(move |number, query| {
            let Query::Quarantine { after, .. } = query else { return None };
            let of = |record: &Quarantined| (record.bucket, record.key.clone());
            let place = match after {
                None => 0,
                Some(after) => records[number].iter().position(|record| of(record) == *after)? + 1,
            };
            let record = records[number].get(place).cloned();
            let next = if place + 1 < records[number].len() { record.as_ref().map(of) } else { None };
            Some(Ok(Report::Quarantine(Box::new(QuarantinePage {
                records: record.into_iter().collect(),
                next,
            }))))
        });
    });
}

/// Serves the key `there` with the value `milk`, and accepts writes.
fn store(fixture: &FakeCluster) {
    let written = |siblings| Written {
        context: None,
        siblings,
        siblings_max: 64,
        replicas: 2,
        fallbacks: 0,
        durability: Durability::Synced,
    };
    let milk = Sibling {
        value: Some(Value::from("milk")),
        dot: ClockEntry { actor: 1, node: None, counter: 1, wall_ms: 0 },
        wall_ms: 0,
        expires_ms: None,
        policy: ConflictPolicy::Siblings,
        circumstances: Circumstances::default(),
    };
    fixture.with(|fake| {
        fake.requests = Box::new(move |verb| match verb {
            Verb::Get(get) => {
                let is_there = get.key.as_bytes() == b"there";
                let siblings = is_there.then(|| milk.clone()).into_iter().collect();
                Ok(Answer::Got(Got {
                    context: Context::new("x").unwrap(),
                    siblings,
                    clock: Vec::new(),
                    replicas: 2,
                    ancestors: Vec::new(),
                }))
            }
            Verb::Put(put) if put.context.is_some() => Err(Failure::ContextForged),
            Verb::Put(put) if put.key.as_bytes() == b"full" => {
                Err(Failure::TooManySiblings { siblings: 64, max: 64 })
            }
            Verb::Put(_) => Ok(Answer::Written(written(1))),
            _ => Err(Failure::Refused { reason: "not here".into() }),
        });
    });
}

#[tokio::test]
async fn quarantine_list_reads_all_pages() {
    let fixture = FakeCluster::new();
    let corrupt = Quarantined { values: Vec::new(), ..record(1, "b", &[]) };
    set_quarantined(
        &fixture,
        [vec![record(1, "a", &["milk"]), corrupt], vec![record(7, "a", &["eggs", "bread"])]],
    );
    let listed = fixture.run("repair quarantine list").await;
    assert_eq!(listed.code, 3, "node-3 is down: {listed:?}");
    assert_eq!(
        listed.out,
        "NODE    BUCKET            KEY  QUARANTINED           BYTES  VALUES\n\
         node-1  default           a    2026-11-22T12:00:00Z  64B    milk\n\
         node-1  default           b    2026-11-22T12:00:00Z  64B    (corrupt)\n\
         node-2  0000000000000007  a    2026-11-22T12:00:00Z  64B    eggs | bread\n"
    );
    let one = fixture.run("repair quarantine list --node node-2 -o json").await;
    assert_eq!(
        (one.code, &one.json()["items"][0]["values"][1]["value"]["utf8"]),
        (0, &"bread".into()),
        "{one:?}"
    );
    set_quarantined(&fixture, [Vec::new(), Vec::new()]);
    let silent = fixture.run("repair quarantine list").await;
    assert_eq!(
        (silent.code, silent.err.contains("no quarantined records")),
        (3, false),
        "who knows? {silent:?}"
    );
}

#[tokio::test]
async fn quarantine_restore_skips_expired_values_and_keeps_ttls() {
    let fixture = FakeCluster::new();
    store(&fixture);
    let puts = Arc::new(Mutex::new(Vec::new()));
    let log = Arc::clone(&puts);
    fixture.with(|fake| {
        fake.view.nodes.remove(2);
        let mut answer = std::mem::replace(&mut fake.requests, Box::new(|_| unreachable!()));
        fake.requests = Box::new(move |verb| {
            if let Verb::Put(put) = &verb {
                log.lock().unwrap().push((put.value.clone().unwrap(), put.time_to_live_ms.unwrap()));
            }
            answer(verb)
        });
    });
    let in_an_hour = now_ms() + 3_600_000;
    let values = vec![value("old", Some(1)), value("young", Some(in_an_hour)), value("for ever", None)];
    set_quarantined(&fixture, [vec![Quarantined { values, ..record(1, "session", &[]) }], Vec::new()]);
    let restored = fixture.run("repair quarantine restore session -o json").await;
    let item = &restored.json()["items"][0];
    assert_eq!((restored.code, &item["outcome"]), (0, &"restored".into()), "{restored:?}");
    assert_eq!((&item["values_put"], &item["values_expired"]), (&2.into(), &1.into()));
    let puts = puts.lock().unwrap();
    assert_eq!((&puts[0].0, &puts[1]), (&"young".into(), &("for ever".into(), 0)), "zero is never");
    assert!((1..=3_600_000).contains(&puts[0].1), "{puts:?}");
}

#[tokio::test]
async fn quarantine_restore_adds_siblings_then_drops_the_record() {
    let fixture = FakeCluster::new();
    store(&fixture);
    let two = record(1, "there", &["milk", "eggs"]);
    let same = record(1, "there", &["milk"]);
    set_quarantined(&fixture, [vec![two], vec![same]]);
    let dry = fixture.run("repair quarantine restore there --node node-1 --dry-run").await;
    assert_eq!(dry.code, 0, "{dry:?}");
    assert!(dry.out.contains("node-1  would restore  1"), "the milk is there: {dry:?}");
    assert!(fixture.with(|fake| fake.commands.is_empty()));

    fixture.with(|fake| fake.view.nodes.remove(2));
    let restored = fixture.run("repair quarantine restore there -o json").await;
    assert_eq!(restored.code, 0, "{restored:?}");
    let item = &restored.json()["items"][0];
    assert_eq!((&item["outcome"], &item["values_put"]), (&"restored".into(), &1.into()));
    let keys = vec![(BucketId(1), Key::new("there").unwrap())];
    let dropped = Command::DropQuarantined { keys };
    assert_eq!(fixture.with(|fake| fake.commands.clone()), [dropped.clone(), dropped]);
    assert_eq!(fixture.with(|fake| fake.command_targets.clone()), [0, 1]);

    let absent = fixture.run("repair quarantine restore elsewhere").await;
    assert_eq!(absent.code, 4, "{absent:?}");
    assert!(absent.err.starts_with("error: `elsewhere` is not quarantined\n"), "{absent:?}");
}

#[tokio::test]
async fn failed_restores_stay_quarantined() {
    let fixture = FakeCluster::new();
    store(&fixture);
    fixture.with(|fake| {
        let mut own = BucketConfig::new("newest".parse().unwrap());
        own.conflict_policy = ConflictPolicy::Lww;
        fake.buckets.insert(BucketId(2), own);
        fake.view.nodes.remove(2);
    });
    let corrupt = Quarantined { values: Vec::new(), ..record(1, "broken", &[]) };
    let records = vec![
        record(1, "full", &["x"]),
        record(1, "new", &["x"]),
        corrupt,
        record(2, "there", &["older"]),
        record(7, "gone", &["x"]),
    ];
    set_quarantined(&fixture, [records, Vec::new()]);
    let restored = fixture.run("repair quarantine restore --all -o json").await;
    assert_eq!(restored.code, 3, "{restored:?}");
    let json = restored.json();
    assert_eq!(json["failed"], 4);
    let outcome = |key: &str| -> (String, String) {
        let items = json["items"].as_array().unwrap();
        let item = items.iter().find(|item| item["key"]["utf8"] == key).unwrap();
        let text = |name: &str| item[name].as_str().unwrap_or("-").to_owned();
        (text("outcome"), text("code"))
    };
    let wanted = |outcome: &str, code: &str| (outcome.to_owned(), code.to_owned());
    assert_eq!(outcome("new"), wanted("restored", "-"));
    assert_eq!(outcome("full"), wanted("failed", "too-many-siblings"));
    assert_eq!(outcome("broken"), wanted("failed", "damaged"));
    assert_eq!(outcome("there"), wanted("failed", "would-replace"));
    assert_eq!(outcome("gone"), wanted("failed", "unknown-bucket"));
    let keys = vec![(BucketId(1), Key::new("new").unwrap())];
    assert_eq!(fixture.with(|fake| fake.commands.clone()), [Command::DropQuarantined { keys }]);

    let one = fixture.run("repair quarantine restore there --bucket newest").await;
    assert_eq!(one.code, 5, "{one:?}");
    assert!(one.err.contains("cause: the bucket newest keeps only the newest value\n"), "{one:?}");
}

#[tokio::test]
async fn quarantine_drop_requires_confirmation() {
    let fixture = FakeCluster::new();
    fixture.with(|fake| fake.view.nodes.remove(2));
    set_quarantined(
        &fixture,
        [vec![record(1, "a", &["x"]), record(1, "b", &[])], vec![record(1, "b", &["y"])]],
    );
    let unconfirmed = fixture.run("repair quarantine drop --all").await;
    assert_eq!(unconfirmed.code, 2, "{unconfirmed:?}");
    assert!(unconfirmed.err.contains("hint: pass --yes to confirm"), "{unconfirmed:?}");
    assert_eq!(fixture.run("repair quarantine drop --all --dry-run -o name").await.out, "a\nb\n");
    assert!(fixture.with(|fake| fake.commands.is_empty()));
    let dropped = fixture.run("repair quarantine drop b --yes").await;
    assert_eq!(dropped.code, 0, "{dropped:?}");
    assert!(dropped.out.contains("node-2, node-1  dropped"), "{dropped:?}");
    assert_eq!(fixture.with(|fake| fake.command_targets.clone()), [0, 1]);
    let reason = "the store is busy".to_owned();
    fixture.with(|fake| fake.refusal = Some(Failure::Refused { reason }));
    let refused = fixture.run("repair quarantine drop --all --yes").await;
    assert_eq!(refused.code, 3, "{refused:?}");
    assert!(
        refused.err.starts_with(
            "cluster prod: this will permanently delete 2 keys from quarantine\n\
             error: 2 of 2 keys still quarantined\ncause: `a`: the store is busy"
        ),
        "{refused:?}"
    );
}

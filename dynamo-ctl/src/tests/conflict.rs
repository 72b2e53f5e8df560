//! Conflict commands against a fake cluster.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::sync::{Arc, Mutex};

use dynamo_types::error::Failure;
use dynamo_types::id::{BucketId, NodeId};
use dynamo_types::key::{Key, Value};
use dynamo_types::level::Durability;
use dynamo_types::map::ConflictPolicy;
use dynamo_types::token::Token;
use dynamo_types::wire::client::{Got, Put, Written};
use dynamo_types::wire::conflict::{Cause, Conflict, ConflictNote, ConflictsPage};
use dynamo_types::wire::control::{Query, Report};
use dynamo_types::wire::node::NodeReport;
use dynamo_types::wire::rpc::{Answer, Verb};

use crate::tests::fake::FakeCluster;
use crate::tests::siblings;

/// A cluster of two members that own all partitions.
pub(super) fn two_members() -> FakeCluster {
    let fixture = FakeCluster::new();
    fixture.with(|fake| {
        fake.view.nodes.truncate(2);
        for partition in &mut fake.ring.partitions {
            partition.owners = vec![NodeId(1), NodeId(2)];
        }
    });
    fixture
}

fn conflict(key: &str, siblings: u32) -> Conflict {
    let note = ConflictNote {
        siblings,
        tombstones: 0,
        bytes: 8,
        since_ms: 1_700_000_000_000,
        newest_ms: 1_700_000_000_000,
        cause: Cause::Split,
    };
    Conflict { bucket: BucketId(1), key: Key::new(key.to_owned()).unwrap(), note }
}

/// Both nodes report conflicts for the keys in `both`, and the second node also for `second`.
fn index(fixture: &FakeCluster, both: &[&str], second: &str) {
    let mut known = vec![both.iter().map(|key| conflict(key, 2)).collect::<Vec<_>>(); 2];
    known[1].push(conflict(second, 3));
    for conflicts in &mut known {
        conflicts.sort_by_key(|conflict| Token::of(conflict.bucket, &conflict.key));
    }
    fixture.with(|fake| {
        fake.queries = Box::new(move |number, query| match query {
            Query::Conflicts(_) => Some(Ok(Report::Conflicts(Box::new(ConflictsPage {
                conflicts: known[number].clone(),
                next: None,
                uncompared: 0,
                is_masked: false,
            })))),
            _ => None,
        });
    });
}

/// The puts received, in order.
type Log = Arc<Mutex<Vec<Put>>>;

/// Serves `keys`, and records puts. Each put reports `siblings_left` siblings.
pub(super) fn keys(fixture: &FakeCluster, keys: &[(&str, &[Option<&[u8]>])], siblings_left: u32) -> Log {
    let mut known: BTreeMap<String, Got> =
        keys.iter().map(|(key, values)| ((*key).to_owned(), siblings::got(values))).collect();
    let written = Log::default();
    let log = Arc::clone(&written);
    fixture.with(|fake| {
        fake.requests = Box::new(move |verb| match verb {
            Verb::Get(get) => {
                let absent = || Got { clock: Vec::new(), ..siblings::got(&[]) };
                Ok(Answer::Got(known.get(&get.key.to_string()).cloned().unwrap_or_else(absent)))
            }
            Verb::Put(put) => {
                log.lock().unwrap().push(put.clone());
                if siblings_left == 1 {
                    known.insert(put.key.to_string(), siblings::got(&[Some(b"resolved")]));
                }
                Ok(Answer::Written(Written {
                    context: None,
                    siblings: siblings_left,
                    siblings_max: 64,
                    replicas: 2,
                    fallbacks: 0,
                    durability: Durability::Synced,
                }))
            }
            other => Err(Failure::Refused { reason: format!("not in this fixture: {other:?}") }),
        });
    });
    written
}

fn values(written: &Log) -> Vec<Option<String>> {
    let text = |value: &Value| String::from_utf8(value.as_bytes().to_vec()).unwrap();
    written.lock().unwrap().iter().map(|put| put.value.as_ref().map(text)).collect()
}

fn script(fixture: &FakeCluster, name: &str, text: &str) {
    fs::write(fixture.path(name), format!("#!/bin/sh\n{text}\n")).unwrap();
    fs::set_permissions(fixture.path(name), fs::Permissions::from_mode(0o755)).unwrap();
}

#[tokio::test]
async fn conflicts_from_all_owners_are_deduplicated() {
    let fixture = two_members();
    index(&fixture, &["a", "b"], "c");
    let listed = fixture.run("conflict list -o json").await;
    assert_eq!((listed.code, listed.err.as_str()), (0, ""), "{listed:?}");
    let json = listed.json();
    let mut known: Vec<(String, usize)> = json["items"]
        .as_array()
        .unwrap()
        .iter()
        .map(|item| {
            (item["key"]["utf8"].as_str().unwrap().to_owned(), item["nodes"].as_array().unwrap().len())
        })
        .collect();
    known.sort();
    assert_eq!(known, [("a".into(), 2), ("b".into(), 2), ("c".into(), 1)]);
    assert_eq!((&json["items"][0]["cause"], &json["items"][0]["owners"]), (&"split".into(), &2.into()));

    let table = fixture.run("conflict list").await;
    assert!(table.out.starts_with("3 keys have siblings\nBUCKET   KEY  SIBLINGS  AGE"), "{table:?}");
    let names = fixture.run("conflict list -o name --key-encoding hex").await;
    let mut names: Vec<&str> = names.out.lines().collect();
    names.sort_unstable();
    assert_eq!(names, ["61", "62", "63"]);
    let most = fixture.run("conflict list --sort-by -siblings --limit 1 -o name").await;
    assert_eq!(most.out, "c\n", "{most:?}");
    assert!(most.err.contains("showing only the first 1") && !most.err.contains("--after"), "{most:?}");
    let limited = fixture.run("conflict list --limit 2 -o jsonl").await;
    assert_eq!(limited.out.lines().count(), 2);
    assert!(limited.err.contains("showing only the first 2"), "{limited:?}");
    let last: serde_json::Value = serde_json::from_str(limited.out.lines().last().unwrap()).unwrap();
    let go_on = format!("continue with --after {}", last["key"]["utf8"].as_str().unwrap());
    assert!(limited.err.contains(&go_on), "{limited:?}");
    assert_eq!(
        fixture.run("conflict list --all-buckets -o name").await.code,
        2,
        "whose keys would these be?"
    );
    assert_eq!(fixture.run("conflict list --bucket defualt").await.code, 4);

    let stats = fixture.run("conflict stats -o json").await.json();
    assert_eq!(
        (&stats["keys"], &stats["siblings"], &stats["known_in_part"]),
        (&3.into(), &7.into(), &1.into())
    );
}

#[tokio::test]
async fn conflict_list_is_partial_without_any_owner() {
    let fixture = two_members();
    index(&fixture, &["a"], "b");
    let silent = |silent: &'static [usize]| {
        fixture.with(|fake| {
            let mut known = std::mem::replace(&mut fake.queries, Box::new(|_, _| None));
            fake.queries = Box::new(move |number, query| match query {
                Query::Conflicts(_) if silent.contains(&number) => {
                    Some(Err(Failure::Stopping { node: format!("node-{}", number + 1) }))
                }
                _ => known(number, query),
            });
        });
    };
    silent(&[1]);
    let one = fixture.run("conflict list -o name").await;
    assert_eq!((one.code, one.out.as_str()), (0, "a\n"), "the other owner told: {one:?}");
    assert!(one.err.starts_with("note: cannot query node-2 ("), "{one:?}");
    silent(&[0, 1]);
    let none = fixture.run("conflict list -o jsonl").await;
    assert_eq!((none.code, none.out.as_str()), (3, ""), "{none:?}");
    assert!(none.err.contains("8 of 8 partitions missing"), "{none:?}");
    assert_eq!(fixture.run("conflict stats").await.code, 3);
}

#[tokio::test]
async fn resolve_replaces_only_the_siblings_read() {
    let fixture = two_members();
    let siblings: &[Option<&[u8]>] = &[Some(b"[1]"), Some(b"[2]")];
    let all = ["a", "b", "c", "d"].map(|key| (key, siblings));
    let written = keys(&fixture, &all, 1);
    let dry = fixture.run("conflict resolve a --union -n").await;
    assert_eq!(dry.code, 0);
    assert!(dry.out.starts_with("would merge the siblings of `a`: 5B in place of 2 siblings\n"), "{dry:?}");
    assert_eq!(values(&written), [], "nothing is written by saying what would be");

    let second = name_of(&fixture, "a", 1).await;
    let kept = fixture.run(&format!("conflict resolve a --keep {second}")).await;
    assert_eq!((kept.code, kept.out.as_str()), (0, ""), "{kept:?}");
    assert_eq!(fixture.run("conflict resolve b --newest").await.code, 0);
    assert_eq!(fixture.run("conflict resolve c --union").await.code, 0);
    assert_eq!(fixture.run("conflict resolve d --delete").await.code, 0);
    let wanted = ["[2]", "[2]", "[1,2]"].map(|value| Some(value.to_owned()));
    assert_eq!(values(&written), wanted.into_iter().chain([None]).collect::<Vec<_>>());
    assert!(written.lock().unwrap().iter().all(|put| put.context == Some(siblings::got(&[]).context)));

    let again = fixture.run("conflict resolve a --newest").await;
    assert_eq!(again.code, 0);
    assert!(again.err.contains("`a` has no conflict; nothing to do"), "{again:?}");
    assert!(fixture.run("conflict resolve nothing --newest").await.err.contains("key `nothing` not found"));
    assert_eq!(values(&written).len(), 4);
}

/// The name that `conflict show` gives to the sibling at this index.
async fn name_of(fixture: &FakeCluster, key: &str, place: usize) -> String {
    let shown = fixture.run(&format!("conflict show {key} -o json")).await.json();
    shown["items"][place]["keep"].as_str().unwrap().to_owned()
}

/// A write between `conflict show` and `conflict resolve` can change which sibling a number refers to.
#[tokio::test]
async fn keep_rejects_a_stale_sibling_name() {
    let fixture = two_members();
    keys(&fixture, &[("cart", &[Some(b"milk"), Some(b"eggs")])], 1);
    let eggs = name_of(&fixture, "cart", 1).await;
    let written = keys(&fixture, &[("cart", &[Some(b"milk"), Some(b"eggs"), Some(b"bread")])], 1);
    let refused = fixture.run(&format!("conflict resolve cart --keep {eggs}")).await;
    assert_eq!(refused.code, 5, "{refused:?}");
    assert!(refused.err.contains("under KEEP"), "{refused:?}");
    assert_eq!(fixture.run("conflict resolve cart --keep 2").await.code, 5, "a number may be anybody's");
    assert_eq!(values(&written), []);
}

#[tokio::test]
async fn a_sibling_that_arrives_meanwhile_survives_and_is_reported() {
    let fixture = two_members();
    keys(&fixture, &[("cart", &[Some(b"milk"), Some(b"eggs")])], 2);
    let survived = fixture.run("conflict resolve cart --newest -o json").await;
    assert_eq!(survived.code, 5, "{survived:?}");
    assert_eq!(survived.json()["outcome"], "sibling-survived");
    let error: serde_json::Value = serde_json::from_str(survived.err.lines().last().unwrap()).unwrap();
    assert_eq!((&error["code"], &error["exit"]), (&"sibling-survived".into(), &5.into()));
    assert!(error["hint"].as_str().unwrap().contains("conflict resolve` again"));
}

#[tokio::test]
async fn merge_command_resolves_or_writes_nothing() {
    let fixture = two_members();
    let written = keys(&fixture, &[("cart", &[Some(b"milk"), Some(b"eggs")])], 1);
    script(&fixture, "fails", "cat; exit 9");
    let failed = fixture.run("conflict resolve cart --with {}/fails").await;
    assert_eq!(failed.code, 9, "{failed:?}");
    assert!(
        failed.err.starts_with("error: cannot resolve `cart`: the command failed; nothing was written\n"),
        "{failed:?}"
    );
    assert_eq!(fixture.run("conflict resolve cart --union").await.code, 9, "they are no JSON");
    assert_eq!(values(&written), []);
    script(&fixture, "counts", "wc -l | tr -d ' \\n'");
    assert_eq!(fixture.run("conflict resolve cart --with {}/counts").await.code, 0);
    assert_eq!(values(&written), [Some("2".to_owned())]);
}

#[tokio::test]
async fn many_keys_are_resolved_with_a_line_each() {
    let fixture = two_members();
    let all: &[(&str, &[Option<&[u8]>])] = &[
        ("a", &[Some(b"[1]"), Some(b"[2]")]),
        ("b", &[Some(b"[1]"), Some(b"no json")]),
        ("c", &[Some(b"[1]")]),
    ];
    let written = keys(&fixture, all, 1);
    let line = |key| format!("{{\"schema\":1,\"bucket\":\"default\",\"key\":{{\"utf8\":\"{key}\"}}}}\n");
    fs::write(fixture.path("keys"), ["a", "b", "a", "c"].map(line).concat()).unwrap();
    let named = fixture.run("conflict resolve --from {}/keys --format name --union --yes").await;
    assert_eq!(named.code, 4, "the lines are no keys: {named:?}");
    let unconfirmed = fixture.run("conflict resolve --from {}/keys --format jsonl --union").await;
    assert_eq!(unconfirmed.code, 2, "nobody can be asked: {unconfirmed:?}");
    assert_eq!(values(&written), []);

    let partly = fixture.run("conflict resolve --from {}/keys --format jsonl --union --yes -o jsonl").await;
    assert_eq!(partly.code, 3, "{partly:?}");
    let outcomes: Vec<String> = partly
        .out
        .lines()
        .map(|line| serde_json::from_str::<serde_json::Value>(line).unwrap()["outcome"].to_string())
        .collect();
    assert_eq!(outcomes, ["\"resolved\"", "\"failed\"", "\"nothing-to-do\""]);
    assert!(partly.err.contains("1 of 3 keys not resolved"), "{partly:?}");
    assert_eq!(values(&written), [Some("[1,2]".to_owned())]);

    fs::write(fixture.path("keys"), "b\n").unwrap();
    let table = fixture.run("conflict resolve --from {}/keys --union --yes").await;
    assert_eq!(table.code, 9, "nothing was done, and for one reason: {table:?}");
    assert!(table.out.contains("sibling 2 is not valid JSON"), "{table:?}");
    fs::write(fixture.path("keys"), "").unwrap();
    assert_eq!(fixture.run("conflict resolve --from {}/keys --union --yes").await.code, 0);
}

#[tokio::test]
async fn a_bucket_becomes_linearizable_only_if_every_node_reports_no_siblings() {
    for (failing, code) in [(Some(1), 9), (None, 0)] {
        let fixture = two_members();
        fixture.with(|fake| {
            fake.buckets.get_mut(&BucketId(1)).unwrap().conflict_policy = ConflictPolicy::Lww;
            fake.queries = Box::new(move |number, query| match query {
                Query::Status => {
                    let mut report = NodeReport::default();
                    report.whoami = crate::schema::sample::whoami(number as u64 + 1);
                    Some(Ok(Report::Status(Box::new(report))))
                }
                Query::Conflicts(_) if failing == Some(number) => {
                    Some(Err(Failure::Busy { node: "node-2".into(), cause: None }))
                }
                Query::Conflicts(_) => {
                    let page =
                        ConflictsPage { conflicts: Vec::new(), next: None, uncompared: 0, is_masked: false };
                    Some(Ok(Report::Conflicts(Box::new(page))))
                }
                _ => None,
            });
        });
        let ran = fixture.run("bucket set default --linearizable").await;
        assert_eq!(ran.code, code, "{ran:?}");
        assert_eq!(ran.err.contains("cannot check node-2 for siblings"), failing.is_some(), "{ran:?}");
        assert_eq!(fixture.with(|fake| fake.commands.is_empty()), failing.is_some());
    }
}

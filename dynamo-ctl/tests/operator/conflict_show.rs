//! Finding and showing the siblings of a cluster whose replicas differ or are down.

use std::collections::BTreeSet;

use dynamo_testkit::{Cluster, Lab, await_until, wait::TIMEOUT};
use serde_json::Value;

use crate::conflict::{diverge, expect, json};

/// Long enough for a request to fail over from a frozen node.
const WAIT_TIMEOUT: &[&str] = &["--timeout", "30s"];

/// A merge command that outputs the union of the carts.
const UNION_OF_CARTS: &str = r#"grep -o '"json":\[[^]]*\]' | grep -o '"[a-z]*"' | grep -v '"json"' | sort -u | paste -sd, - | sed 's/.*/[&]/'"#;

fn keys_of(list: &Value) -> BTreeSet<String> {
    let items = list["items"].as_array().unwrap();
    items.iter().map(|item| item["key"]["utf8"].as_str().unwrap().to_owned()).collect()
}

/// Updates a cart on both sides of a network partition, and returns its key.
fn partitioned_carts(lab: &Lab, cluster: &Cluster, base: &str, one: &str, other: &str) -> String {
    let put = |line: &[&str]| expect(lab, 0, &[line, WAIT_TIMEOUT].concat());
    cluster.freeze(3);
    // A coordinator notices the partition only after a missed response. Try new keys until a write is marked
    // `apart`.
    let mut key = String::new();
    let mut number = 0;
    let is_apart = await_until(TIMEOUT, || {
        number += 1;
        key = format!("cart:{number}");
        put(&["put", &key, base]);
        put(&["get", &key, "--context-out", "seen"]);
        put(&["put", &key, one, "--context-in", "seen"]);
        json(lab, &[&["conflict", "show", &key], WAIT_TIMEOUT].concat())["items"][0]["apart"] == true
    });
    assert!(is_apart, "nobody has noticed that node-3 is away");
    cluster.thaw(3);
    cluster.freeze(1);
    put(&["put", &key, other, "--context-in", "seen"]);
    cluster.thaw(1);
    key
}

#[test]
fn carts_merge_after_a_partition_without_losing_additions() {
    let lab = Lab::new();
    let cluster = lab.dev(&["--partitions", "16"]);
    let key = partitioned_carts(&lab, &cluster, r#"["milk"]"#, r#"["milk","eggs"]"#, r#"["milk","bread"]"#);
    let list = || json(&lab, &[&["conflict", "list", "--all-buckets"], WAIT_TIMEOUT].concat());
    assert!(await_until(TIMEOUT, || keys_of(&list()) == BTreeSet::from([key.clone()])), "{}", list());
    let listed = list();
    assert_eq!(listed["items"][0]["cause"], "split", "{listed}");
    let shown = expect(&lab, 0, &["conflict", "show", &key]);
    assert!(
        shown.text().contains("2 siblings since ") && shown.text().contains("during a partition or outage"),
        "{shown:?}"
    );

    let dry = expect(&lab, 0, &["conflict", "resolve", &key, "--with", UNION_OF_CARTS, "--dry-run"]);
    assert!(dry.text().contains(r#""bread""#), "{dry:?}");
    expect(&lab, 5, &["get", &key]);
    expect(&lab, 0, &["conflict", "resolve", &key, "--with", UNION_OF_CARTS]);
    assert_eq!(expect(&lab, 0, &["get", &key]).text(), "[\"bread\",\"eggs\",\"milk\"]\n");
    // The merged value supersedes both siblings on every replica.
    let gone = || json(&lab, &["conflict", "list"])["items"].as_array().unwrap().is_empty();
    assert!(await_until(TIMEOUT, gone), "the conflict is still listed");
    let shown = json(&lab, &["conflict", "show", &key, "--r", "3"]);
    assert_eq!((&shown["siblings"], &shown["cause"]), (&1.into(), &Value::Null));
}

#[test]
fn conflicts_are_listed_counted_and_shown_with_replicas() {
    let lab = Lab::new();
    let mut cluster = lab.dev(&["--partitions", "16"]);
    diverge(&lab, "cart:1", &["milk", "eggs"]);
    diverge(&lab, "cart:2", &["milk", "eggs", "bread"]);
    diverge(&lab, "user:1", &["ann"]);
    let is_replicated = || {
        let listed = json(&lab, &["conflict", "list"]);
        let items = listed["items"].as_array().unwrap().clone();
        let everywhere =
            |item: &Value| item["nodes"].as_array().unwrap().len() == 3 && item["is_agreed"] == true;
        items.len() == 2 && items.iter().all(everywhere)
    };
    assert!(await_until(TIMEOUT, is_replicated), "{}", json(&lab, &["conflict", "list"]));
    let of = |line: &[&str]| keys_of(&json(&lab, &[&["conflict", "list"], line].concat()));
    assert_eq!(of(&["--siblings-min", "3"]), BTreeSet::from(["cart:2".to_owned()]));
    assert_eq!(of(&["--prefix", "cart:1"]), BTreeSet::from(["cart:1".to_owned()]));
    assert_eq!(of(&["--older-than", "1h"]), BTreeSet::new());
    assert_eq!(of(&["--newer-than", "1h"]).len(), 2);
    let hex = expect(
        &lab,
        0,
        &["conflict", "list", "--prefix", "636172743a31", "--key-encoding", "hex", "-o", "name"],
    );
    assert_eq!(hex.text(), "636172743a31\n");
    let one = expect(&lab, 0, &["conflict", "list", "--limit", "1", "-o", "jsonl"]);
    assert_eq!(one.text().lines().count(), 1);
    assert!(one.stderr.contains("showing only the first 1"), "{one:?}");
    let first = expect(&lab, 0, &["conflict", "list", "--limit", "1", "-o", "name"]);
    let rest = of(&["--after", first.text().trim()]);
    assert!(rest.len() == 1 && !rest.contains(first.text().trim()), "{first:?} and {rest:?}");

    let stats = json(&lab, &["conflict", "stats"]);
    assert_eq!((&stats["keys"], &stats["siblings"]), (&2.into(), &5.into()), "{stats}");
    // The cause depends on timing, so only check that each key is counted once.
    for by in ["bucket", "cause", "age", "siblings"] {
        let rows = stats["items"].as_array().unwrap().iter().filter(|row| row["by"] == by);
        assert_eq!(rows.map(|row| row["keys"].as_u64().unwrap()).sum::<u64>(), 2, "{by}: {stats}");
    }

    let shown = json(&lab, &["conflict", "show", "cart:2", "--r", "3"]);
    assert_eq!(shown["siblings"], 3, "{shown}");
    for item in shown["items"].as_array().unwrap() {
        assert_eq!(
            (item["blind"].as_bool(), item["nodes"].as_array().unwrap().len()),
            (Some(true), 3),
            "{shown}"
        );
    }
    let ctl = lab.bin("dynamo-ctl").display().to_string();
    let drawn = |term: &str| {
        lab.shell(&format!("LC_ALL=C.UTF-8 TERM={term} {ctl} conflict show cart:2 -o wide")).expect_code(0)
    };
    let boxes = drawn("xterm");
    assert!(boxes.text().contains("\n[] ┬─▶ 1 "), "{}", boxes.text());
    assert!(boxes.text().contains("dynamo-ctl conflict resolve cart:2\n"), "{boxes:?}");
    let plain = drawn("dumb");
    assert!(plain.text().contains("\n[] +-> 1 ") && plain.text().is_ascii(), "{}", plain.text());

    // One owner per key is enough, and the down node is reported.
    cluster.kill9(2);
    let listed = expect(&lab, 0, &["conflict", "list", "-o", "name"]);
    assert_eq!(listed.text().lines().count(), 2);
    assert!(listed.stderr.contains("cannot query node-2"), "{listed:?}");
    let shown = expect(&lab, 0, &[&["conflict", "show", "cart:2"], WAIT_TIMEOUT].concat());
    assert!(shown.text().contains("node-2 did not respond: its versions are not shown"), "{shown:?}");
    assert_eq!(
        json(&lab, &[&["conflict", "show", "cart:2"], WAIT_TIMEOUT].concat())["silent"],
        serde_json::json!(["node-2"])
    );
}

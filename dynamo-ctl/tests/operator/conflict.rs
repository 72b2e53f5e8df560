//! Finding, showing and resolving siblings on a real cluster, including the paper's shopping cart example.

use std::collections::BTreeSet;
use std::fs;
use std::io::{BufRead, BufReader};
use std::os::unix::fs::PermissionsExt;
use std::process::{Child, ChildStdout, Stdio};

use dynamo_testkit::{Cluster, Lab, Output, await_until, wait::TIMEOUT};
use serde_json::Value;

/// Long enough for a request to fail over from a frozen node.
const WAIT_TIMEOUT: &[&str] = &["--timeout", "30s"];

fn expect(lab: &Lab, code: i32, line: &[&str]) -> Output {
    let output = lab.ctl(line);
    assert_eq!(output.code, code, "{line:?}: {output:?}");
    output
}

fn json(lab: &Lab, line: &[&str]) -> Value {
    let output = expect(lab, 0, &[line, &["-o", "json"]].concat());
    serde_json::from_slice(&output.stdout).unwrap_or_else(|error| panic!("{error}: {output:?}"))
}

/// Creates siblings by writing each value without a context.
fn diverge(lab: &Lab, key: &str, values: &[&str]) {
    for value in values {
        expect(lab, 0, &["put", key, value]);
    }
}

fn keys_of(list: &Value) -> BTreeSet<String> {
    let items = list["items"].as_array().unwrap();
    items.iter().map(|item| item["key"]["utf8"].as_str().unwrap().to_owned()).collect()
}

/// Writes an executable shell script and returns its path.
fn script(lab: &Lab, name: &str, text: &str) -> String {
    let path = lab.path().join(name);
    fs::write(&path, format!("#!/bin/sh\n{text}\n")).unwrap();
    fs::set_permissions(&path, fs::Permissions::from_mode(0o755)).unwrap();
    path.to_str().unwrap().to_owned()
}

/// A merge command that outputs the union of the carts.
const UNION_OF_CARTS: &str = r#"grep -o '"json":\[[^]]*\]' | grep -o '"[a-z]*"' | grep -v '"json"' | sort -u | paste -sd, - | sed 's/.*/[&]/'"#;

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
        shown.text().contains("2 siblings since ") && shown.text().contains("cause: partition or outage"),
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
fn union_resurrects_removed_items_and_warns_about_tombstones() {
    let lab = Lab::new();
    let _cluster = lab.dev(&["--partitions", "16"]);
    // Two clients read milk and eggs. One removes the eggs, and the other adds bread.
    expect(&lab, 0, &["put", "cart", r#"["milk","eggs"]"#]);
    expect(&lab, 0, &["get", "cart", "--context-out", "seen"]);
    expect(&lab, 0, &["put", "cart", r#"["milk"]"#, "--context-in", "seen"]);
    expect(&lab, 0, &["put", "cart", r#"["milk","eggs","bread"]"#, "--context-in", "seen"]);
    let diff = expect(&lab, 0, &["conflict", "diff", "cart"]);
    assert!(diff.text().contains("\"eggs\"") && diff.text().contains("as json: 2 differences"), "{diff:?}");
    expect(&lab, 0, &["conflict", "resolve", "cart", "--union"]);
    assert_eq!(
        expect(&lab, 0, &["get", "cart"]).text(),
        r#"["milk","eggs","bread"]"#,
        "what one side had taken out is back: the paper's anomaly (Dynamo 4.4)"
    );

    // Now delete the whole cart. The tombstone lets the tool warn about the anomaly.
    expect(&lab, 0, &["get", "cart", "--context-out", "seen"]);
    expect(&lab, 0, &["delete", "cart", "--context-in", "seen"]);
    expect(&lab, 0, &["put", "cart", r#"["jam"]"#, "--context-in", "seen"]);
    let shown = json(&lab, &["conflict", "list"]);
    assert_eq!((&shown["items"][0]["siblings"], &shown["items"][0]["deletions"]), (&2.into(), &1.into()));
    let resolved = expect(&lab, 0, &["conflict", "resolve", "cart", "--union"]);
    assert!(
        resolved.stderr.contains("is a tombstone and was ignored: deleted data reappears"),
        "{resolved:?}"
    );
    assert_eq!(expect(&lab, 0, &["get", "cart"]).text(), r#"["jam"]"#);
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
        lab.shell(&format!("LC_ALL=C.UTF-8 TERM={term} {ctl} conflict show cart:2")).expect_code(0)
    };
    let boxes = drawn("xterm");
    assert!(boxes.text().contains("\n[] ┬─▶ 1 "), "{}", boxes.text());
    assert!(boxes.text().contains("dynamo-ctl conflict resolve cart:2 --edit"), "{boxes:?}");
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

#[test]
fn concurrent_write_survives_a_resolve() {
    let lab = Lab::new();
    let _cluster = lab.dev(&["--partitions", "16"]);
    diverge(&lab, "cart", &["milk", "eggs"]);
    let ctl = lab.bin("dynamo-ctl").display().to_string();
    // The merge command itself makes the concurrent write.
    let racing_command = format!("{ctl} put cart late 2>/dev/null && printf merged");
    let resolved = expect(&lab, 5, &["conflict", "resolve", "cart", "--with", &racing_command]);
    assert!(
        resolved.stderr.contains("`cart` still has 2 siblings because of a concurrent write"),
        "{resolved:?}"
    );
    let all = expect(&lab, 0, &["get", "cart", "--all"]);
    assert_eq!(all.text().lines().collect::<BTreeSet<_>>(), BTreeSet::from(["late", "merged"]));
    expect(&lab, 0, &["conflict", "resolve", "cart", "--newest"]);
    let again = expect(&lab, 0, &["conflict", "resolve", "cart", "--newest"]);
    assert!(again.stderr.contains("has no conflict; nothing to do"), "{again:?}");

    diverge(&lab, "cart", &["more"]);
    let failed = expect(&lab, 9, &["conflict", "resolve", "cart", "--with", "echo x; exit 3"]);
    assert!(failed.stderr.contains("the command failed; nothing was written"), "{failed:?}");
    expect(&lab, 9, &["conflict", "resolve", "cart", "--union"]);
    assert_eq!(json(&lab, &["conflict", "show", "cart"])["siblings"], 2, "it is as it was");
    expect(&lab, 0, &["conflict", "resolve", "cart", "--delete"]);
    expect(&lab, 4, &["get", "cart"]);
}

#[test]
fn editor_resolves_or_writes_nothing() {
    let lab = Lab::new();
    let _cluster = lab.dev(&["--partitions", "16"]);
    diverge(&lab, "cart", &["milk", "eggs"]);
    let edit = |editor: &str| {
        let ctl = lab.bin("dynamo-ctl").display().to_string();
        lab.shell(&format!("EDITOR='{editor}' {ctl} conflict resolve cart --edit"))
    };
    for (editor, expected) in [
        ("true", "the file was not modified; nothing was written"),
        ("false", "the editor `false` failed"),
        ("truncate -s 0", "the file is empty; nothing was written"),
        ("sed -i s/milk/cream/", "still contains conflict markers; nothing was written"),
    ] {
        let left = edit(editor);
        assert_eq!(left.code, 9, "{editor}: {left:?}");
        assert!(left.stderr.contains(expected), "{editor}: {left:?}");
    }
    assert_eq!(json(&lab, &["conflict", "show", "cart"])["siblings"], 2);
    let done = edit(&script(&lab, "editor", "sed -i '/^[#<=>]/d' \"$1\""));
    assert_eq!(done.code, 0, "{done:?}");
    let merged = expect(&lab, 0, &["get", "cart"]);
    assert_eq!(merged.text().lines().collect::<BTreeSet<_>>(), BTreeSet::from(["eggs", "milk"]));
    assert!(!merged.text().ends_with('\n'), "neither sibling had a line end there");
}

#[test]
fn resolves_keys_from_a_pipe() {
    let lab = Lab::new();
    let _cluster = lab.dev(&["--partitions", "16"]);
    for number in 0..12 {
        diverge(&lab, &format!("cart:{number}"), &["[1]", "[2]"]);
    }
    diverge(&lab, "cart:x", &["no json", "[3]"]);
    let ctl = lab.bin("dynamo-ctl").display().to_string();
    let piped = |list: &str, resolve: &str| {
        lab.shell(&format!("{ctl} conflict list {list} | {ctl} conflict resolve --from - {resolve}"))
    };
    let unconfirmed = piped("-o name", "--union");
    assert_eq!(unconfirmed.code, 2, "{unconfirmed:?}");
    let partly = piped("--all-buckets -o jsonl", "--format jsonl --union --yes -o jsonl");
    assert_eq!(partly.code, 3, "{partly:?}");
    let outcomes = partly.text().lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    let failed: Vec<Value> = outcomes.filter(|line| line["outcome"] != "resolved").collect();
    assert_eq!(partly.text().lines().count(), 13);
    assert_eq!((failed.len(), &failed[0]["key"]["utf8"]), (1, &"cart:x".into()), "{failed:?}");
    assert_eq!(expect(&lab, 0, &["get", "cart:7"]).text(), "[1,2]");
    let rest = piped("--key-encoding base64 -o name -0", "--newest --yes -0 --key-encoding base64");
    assert_eq!(rest.code, 0, "{rest:?}");
    assert_eq!(expect(&lab, 0, &["get", "cart:x"]).text(), "[3]");
}

/// A running `conflict watch`.
struct Watch {
    child: Child,
    lines: BufReader<ChildStdout>,
}

impl Watch {
    fn begin(lab: &Lab, arguments: &[&str]) -> Self {
        let mut command = lab.command("dynamo-ctl");
        command.args(["conflict", "watch", "--interval", "50ms"]).args(arguments);
        let mut child = command.stdin(Stdio::null()).stdout(Stdio::piped()).spawn().unwrap();
        let lines = BufReader::new(child.stdout.take().unwrap());
        Self { child, lines }
    }

    /// The next event and its key.
    fn next(&mut self) -> (String, String) {
        let mut line = String::new();
        self.lines.read_line(&mut line).unwrap();
        let event: Value = serde_json::from_str(&line).unwrap_or_else(|error| panic!("{error}: {line:?}"));
        let text = |value: &Value| value.as_str().unwrap().to_owned();
        (text(&event["event"]), text(&event["key"]["utf8"]))
    }
}

#[test]
fn conflict_watch_reports_new_and_resolved_conflicts() {
    let lab = Lab::new();
    let _cluster = lab.dev(&["--partitions", "16"]);
    diverge(&lab, "old", &["a", "b"]);
    let event = |what: &str, key: &str| (what.to_owned(), key.to_owned());
    let mut watch = Watch::begin(&lab, &["--existing", "--resolved"]);
    assert_eq!(watch.next(), event("existing", "old"));
    diverge(&lab, "new", &["a", "b"]);
    assert_eq!(watch.next(), event("arisen", "new"));
    diverge(&lab, "new", &["c"]);
    assert_eq!(watch.next(), event("changed", "new"));
    expect(&lab, 0, &["conflict", "resolve", "new", "--newest"]);
    let mut next = watch.next();
    // A lagging replica can cause `changed` events before `resolved`.
    while next.0 == "changed" {
        next = watch.next();
    }
    assert_eq!(next, event("resolved", "new"));
    // Closing the pipe ends the command successfully, even without further events.
    drop(watch.lines);
    let mut ended = None;
    await_until(TIMEOUT, || {
        ended = watch.child.try_wait().unwrap();
        ended.is_some()
    });
    assert_eq!(ended.and_then(|status| status.code()), Some(0));

    let mut watch = Watch::begin(&lab, &["--existing"]);
    assert_eq!(watch.next(), event("existing", "old"));
    lab.shell(&format!("kill -INT {}", watch.child.id())).expect_code(0);
    assert_eq!(watch.child.wait().unwrap().code(), Some(130));
}

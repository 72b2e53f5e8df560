//! Checks that machine output only gains fields, by comparing every command's JSON with `shapes.json` on a
//! real cluster. Also covers the monitoring commands while a node fails and recovers.

use std::fs;

use dynamo_ctl::cli;
use dynamo_testkit::{Cluster, Lab, Output, await_until, wait::TIMEOUT};

use crate::shape_registry::ShapeRegistry;

/// A generous timeout for anything in this test.
const LONG_TIMEOUT: &str = "10m";

/// Commands covered by other tests, which set up the state that they need.
const COVERED_ELSEWHERE: [&str; 10] = [
    "apply",
    "cert renew --nodes",
    "cluster prepare",
    "node restart",
    "client list",
    "client errors",
    "slowlog",
    "cluster init",
    "repair quarantine restore",
    "repair quarantine drop",
];

/// Commands without an entry in `shapes.json`, and the reason for each.
const WITHOUT_SHAPE: [(&str, &str); 8] = [
    ("backup cat", "its lines are those of `export`"),
    ("metrics", "its result is for Prometheus"),
    ("profile use", "it changes the file of profiles, which `profile list` shows"),
    ("profile add", "the same"),
    ("profile remove", "the same"),
    ("completion", "its result is a script"),
    ("man", "its result is a page"),
    ("node replace", "it writes what `node remove` writes, which begins in the same way and ends the same"),
];

/// Collects the full name of every subcommand.
fn commands(command: &clap::Command, path: &str, found: &mut Vec<String>) {
    for child in command.get_subcommands() {
        let path = format!("{path} {}", child.get_name()).trim().to_owned();
        if child.has_subcommands() {
            commands(child, &path, found);
        } else {
            found.push(path);
        }
    }
}

#[test]
fn every_command_has_a_recorded_shape() {
    let registry = ShapeRegistry::open();
    let mut tree = Vec::new();
    commands(&cli::command(), "", &mut tree);
    assert!(tree.len() > 60, "commands have got lost: {tree:?}");
    let without = |command: &String| WITHOUT_SHAPE.iter().any(|(known, _)| known == command);
    let missing: Vec<&String> =
        tree.iter().filter(|command| !without(command) && !registry.has(command)).collect();
    assert!(missing.is_empty(), "note them in the test below, with UPDATE=1: {missing:?}");
    let idle: Vec<_> = WITHOUT_SHAPE.iter().filter(|(command, _)| registry.has(command)).collect();
    assert!(idle.is_empty(), "they are in the book after all: {idle:?}");
}

fn expect(lab: &Lab, code: i32, line: &[&str]) -> Output {
    lab.ctl(line).expect_code(code)
}

/// Writes the test data: plain values, siblings and a key to delete.
fn prepare(lab: &Lab) {
    for number in 0..20 {
        expect(lab, 0, &["put", &format!("cart:{number}"), "milk"]);
        expect(lab, 0, &["get", &format!("cart:{number}")]);
    }
    for value in ["one", "two"] {
        expect(lab, 0, &["put", "shared", value]);
    }
    expect(lab, 0, &["put", "gone", "x"]);
}

fn data(lab: &Lab, registry: &mut ShapeRegistry) {
    registry.record(lab, "put", 0, &["put", "cart:1", "eggs", "--update"]);
    registry.record(lab, "put --dry-run", 0, &["put", "cart:1", "eggs", "--dry-run"]);
    registry.record(lab, "get", 0, &["get", "cart:1"]);
    registry.record(lab, "get", 0, &["get", "shared"]);
    registry.record(lab, "delete", 0, &["delete", "gone"]);
    registry.record(lab, "keys", 0, &["keys"]);
    registry.record(lab, "trace", 0, &["trace", "shared"]);
    registry.record(lab, "trace --put", 0, &["trace", "cart:2", "--put", "bread", "--update"]);
    registry.record(lab, "error", 4, &["get", "nothing"]);
    registry.record(lab, "conflict list", 0, &["conflict", "list"]);
    registry.record(lab, "conflict stats", 0, &["conflict", "stats"]);
    registry.record(lab, "conflict show", 0, &["conflict", "show", "shared"]);
    registry.record(lab, "conflict diff", 0, &["conflict", "diff", "shared", "1", "2"]);
    let watched = lab.shell_in(lab.path(), "dynamo-ctl conflict watch --existing | head -n1", &[]);
    registry.record_lines("conflict watch", &watched.expect_code(0));
    fs::write(lab.path().join("conflicts"), "shared\n").unwrap();
    let bulk = ["conflict", "resolve", "--from", "conflicts", "--newest", "--dry-run"];
    registry.record(lab, "conflict resolve --from", 0, &bulk);
    registry.record(lab, "conflict resolve", 0, &["conflict", "resolve", "shared", "--newest"]);
    expect(lab, 0, &["get", "shared", "--context-out", "seen"]);
    expect(lab, 0, &["put", "shared", "two", "--context-in", "seen"]);
    expect(lab, 0, &["put", "shared", "three", "--context-in", "seen"]);
    registry.record(lab, "conflict show", 0, &["conflict", "show", "shared"]);
    expect(lab, 0, &["conflict", "resolve", "shared"]);
    registry.record(lab, "bucket set", 0, &["bucket", "set", "carts", "--create", "--r", "1", "--w", "1"]);
    registry.record(lab, "bucket largest", 0, &["bucket", "largest"]);
    registry.record(lab, "delete", 0, &["delete", "--prefix", "gone", "--yes"]);
    registry.record(lab, "bucket list", 0, &["bucket", "list"]);
    registry.record(lab, "bucket show", 0, &["bucket", "show", "carts"]);
}

fn types(lab: &Lab, registry: &mut ShapeRegistry) {
    expect(lab, 0, &["bucket", "set", "shop", "--create", "--conflicts", "lww"]);
    for (command, arguments) in [
        ("counter add", "visits 5"),
        ("counter get", "visits"),
        ("inspect", "visits"),
        ("counter compact", "visits"),
        ("set add", "cart milk"),
        ("get", "cart"),
        ("set add", "cart eggs --ttl 1h"),
        ("set add --dry-run", "cart bread"),
        ("set remove", "cart eggs"),
        ("set members", "cart"),
        ("set contains", "cart milk"),
        ("set count", "cart"),
        ("inspect", "cart"),
        ("trace", "cart"),
        ("map set", "user name Ada city London"),
        ("map remove", "user city"),
        ("map get", "user name"),
        ("map list", "user"),
        ("map fields", "user"),
        ("map count", "user"),
        ("inspect", "user"),
        ("get", "user"),
    ] {
        let line = format!("{command} {arguments} --bucket shop");
        registry.record(lab, command, 0, &line.split(' ').collect::<Vec<_>>());
    }
    registry.record(lab, "trace --put", 0, &["trace", "visits", "--increment", "1", "--bucket", "shop"]);
    registry.record_lines("export", &expect(lab, 0, &["export", "--bucket", "shop"]));
}

/// Bulk commands and tokens.
fn pipes(lab: &Lab, registry: &mut ShapeRegistry) {
    let exported = expect(lab, 0, &["export", "--prefix", "cart:"]);
    registry.record_lines("export", &exported);
    fs::write(lab.path().join("carts.jsonl"), &exported.stdout).unwrap();
    let import = ["import", "carts.jsonl", "--bucket", "carts"];
    registry.record_lines("import", &expect(lab, 0, &[&import[..], &["-o", "jsonl"]].concat()));
    registry.record(lab, "import", 0, &[&import[..], &["--update"]].concat());
    for (command, arguments) in [
        ("backup create", "backups"),
        ("backup list", "backups"),
        ("backup verify", "backups"),
        ("backup prune", "backups --keep-last 1"),
        ("restore", "backups"),
        ("token issue", "shop --bucket carts"),
        ("token set", "shop --rate 100"),
        ("token list", ""),
        ("token revoke", "shop --yes"),
    ] {
        registry.record(
            lab,
            command,
            0,
            &command.split(' ').chain(arguments.split_whitespace()).collect::<Vec<_>>(),
        );
    }
    let line = "bench --keys 4 --count 8 --warm-up 0s --concurrency 2 --gate errors<=0 --cleanup";
    registry.record(lab, "bench", 0, &line.split(' ').collect::<Vec<_>>());
}

/// Nodes sample background work once a second.
fn await_background(lab: &Lab, work: &str) {
    let is_reported = || lab.ctl(&["status", "--jq", ".background[].work"]).text().contains(work);
    assert!(await_until(TIMEOUT, is_reported), "{:?}", lab.ctl(&["status"]));
}

fn monitoring_and_admin(lab: &Lab, registry: &mut ShapeRegistry) {
    registry.record(lab, "status", 0, &["status"]);
    registry.record(lab, "status --from", 0, &["status", "--from", "all"]);
    registry.record(lab, "health", 0, &["health"]);
    registry.record(lab, "doctor", 0, &["doctor", "--except", "late,slow-replica,objective,lossy-link"]);
    registry.record(lab, "doctor --thresholds", 0, &["doctor", "--thresholds"]);
    registry.record(lab, "cluster show", 0, &["cluster", "show"]);
    registry.record(lab, "cluster export", 0, &["cluster", "export"]);
    registry.record(lab, "node list", 0, &["node", "list", "--all"]);
    registry.record(lab, "node config", 0, &["node", "config", "node-1"]);
    registry.record(lab, "node reload", 0, &["node", "reload", "node-1"]);
    registry.record(lab, "node show", 0, &["node", "show", "node-1"]);
    registry.record(lab, "ring show", 0, &["ring", "show"]);
    registry.record(lab, "ring owners", 0, &["ring", "owners", "cart:1"]);
    registry.record(lab, "ring history", 0, &["ring", "history"]);
    registry.record(lab, "audit list", 0, &["audit", "list", "--verify"]);
    registry.record(lab, "hint list", 0, &["hint", "list"]);
    registry.record(lab, "transfer limit", 0, &["transfer", "limit"]);
    registry.record(lab, "repair start", 0, &["repair", "start", "--wait", "--timeout", LONG_TIMEOUT]);
    registry.record(lab, "repair verify", 0, &["repair", "verify", "--wait", "--timeout", LONG_TIMEOUT]);
    registry.record(lab, "repair status", 0, &["repair", "status"]);
    registry.record(lab, "repair quarantine list", 0, &["repair", "quarantine", "list"]);
    registry.record(lab, "profile list", 0, &["profile", "list"]);
    registry.record(lab, "profile show", 0, &["profile", "show"]);
    registry.record(lab, "config show", 0, &["config", "show", "--origin"]);
    registry.record(lab, "config check", 0, &["config", "check"]);
    registry.record(lab, "explain", 0, &["explain", "down"]);
    registry.record(lab, "version", 0, &["version"]);
    registry.record(lab, "cert init", 0, &["cert", "init", "--dir", "authority", "--no-passphrase"]);
    let issue = ["cert", "issue", "--dir", "authority", "--role", "node", "--name", "n1", "--out", "n1"];
    registry.record(lab, "cert issue", 0, &issue);
    registry.record(lab, "cert inspect", 0, &["cert", "inspect", "n1/n1.pem"]);
    registry.record(lab, "cert renew", 0, &["cert", "renew", "n1/n1.pem", "--dir", "authority"]);
    let next = ["--successor-of", "authority/ca.pem", "--dir", "successor", "--no-passphrase"];
    expect(lab, 0, &[&["cert", "init"], &next[..]].concat());
    registry.record(lab, "cert retire", 0, &["cert", "retire", "--dir", "successor"]);
    let serial = ["--serial", "4f3a9c0d11", "--confirm=4f3a9c0d11"];
    registry.record(lab, "cert revoke", 0, &[&["cert", "revoke"], &serial[..]].concat());
    registry.record(lab, "cert list-revoked", 0, &["cert", "list-revoked"]);
    registry.record(lab, "cluster set", 0, &["cluster", "set", "--siblings-max", "32"]);
    registry.record(lab, "upgrade show", 0, &["upgrade", "show"]);
    registry.record(lab, "upgrade finish", 0, &["upgrade", "finish"]);
    registry.record(lab, "node drain", 0, &["node", "drain", "node-2", "--timeout", LONG_TIMEOUT]);
    expect(lab, 0, &["node", "drain", "node-2", "--undo"]);
}

/// Requests appear in the latency samples a second later.
fn latency(lab: &Lab, registry: &mut ShapeRegistry) {
    let all = "([.items[] | select(.by == \"all\").count] | add) >= 40";
    expect(lab, 0, &["latency", "--until", all, "--timeout", LONG_TIMEOUT]);
    let report = registry.record(lab, "latency", 0, &["latency"]);
    let rows = report["items"].as_array().unwrap();
    for by in ["all", "rank", "replica"] {
        let has = |operation: &str| rows.iter().any(|row| row["by"] == by && row["operation"] == operation);
        assert!(has("get") && has("put"), "{by}: {report}");
    }
    let shown = expect(lab, 0, &["latency"]);
    assert!(
        shown.text().contains("gets by time and latency") && shown.text().contains("quorum"),
        "{shown:?}"
    );
}

/// Ring changes, with transfers paused so that the running operation can be inspected.
fn changes(lab: &Lab, registry: &mut ShapeRegistry) {
    registry.record(lab, "node weight", 0, &["node", "weight", "node-3", "2"]);
    registry.record(lab, "node zone", 0, &["node", "zone", "node-3", "rack-b", "--new"]);
    registry.record(lab, "plan export", 0, &["plan", "export"]);
    expect(lab, 0, &["plan", "export", "friday.json"]);
    registry.record(lab, "plan clear", 0, &["plan", "clear"]);
    registry.record(lab, "plan apply", 0, &["plan", "apply", "friday.json"]);
    expect(lab, 0, &["plan", "clear"]);
    registry.record(lab, "node join", 0, &["node", "join", "node-4"]);
    registry.record(lab, "cluster set --replicas", 0, &["cluster", "set", "--replicas", "2"]);
    registry.record(lab, "plan show --replicas", 0, &["plan", "show"]);
    registry.record(lab, "cluster show", 0, &["cluster", "show"]);
    registry.record(lab, "node leave", 0, &["node", "leave", "node-3"]);
    expect(lab, 0, &["plan", "clear"]);
    expect(lab, 0, &["node", "join", "node-4"]);
    registry.record(lab, "plan show", 0, &["plan", "show"]);
    registry.record(lab, "plan diff", 0, &["plan", "diff"]);
    // Whether a proposal by load moves anything depends on the timing of the earlier requests.
    let steady = r#"del(.items[] | select(.title == "by load"))"#;
    registry.record(lab, "plan propose", 0, &["plan", "propose", "--jq", steady]);
    registry.record(lab, "transfer pause", 0, &["transfer", "pause"]);
    registry.record(lab, "plan commit", 0, &["plan", "commit", "--yes", "--force"]);
    let found = codes(lab, "paused");
    assert!(found.contains(&"paused".to_owned()), "{found:?}");
    registry.record(lab, "op list", 0, &["op", "list"]);
    registry.record(lab, "op show", 0, &["op", "show", &operation(lab)]);
    await_background(lab, "transfer");
    registry.record(lab, "transfer list", 0, &["transfer", "list"]);
    registry.record(lab, "op cancel", 0, &["op", "cancel", &operation(lab)]);
    expect(lab, 14, &["op", "wait", "--timeout", LONG_TIMEOUT, "--progress", "none"]);
    // The node must first learn that it is pending again.
    let waits = "any(.items[]; .name == \"node-4\" and .status == \"waiting\")";
    expect(lab, 0, &["node", "list", "--all", "--until", waits, "--timeout", LONG_TIMEOUT]);
    expect(lab, 0, &["node", "join", "node-4"]);
    expect(lab, 0, &["plan", "commit", "--yes", "--force"]);
    registry.record(lab, "transfer resume", 0, &["transfer", "resume"]);
    registry.record(lab, "op wait", 0, &["op", "wait", "--timeout", LONG_TIMEOUT, "--progress", "none"]);
    registry.record(lab, "ring diff", 0, &["ring", "diff"]);
    registry.record(lab, "rebalance", 0, &["rebalance", "--by", "bytes", "--dry-run"]);
    let owners = expect(lab, 0, &["ring", "owners", "cart", "-o", "name"]);
    registry.record(
        lab,
        "ring move",
        0,
        &["ring", "move", "--key", "cart", "--to", owners.text().lines().last().unwrap()],
    );
    expect(lab, 0, &["plan", "clear"]);
    expect(lab, 0, &["op", "list", "--until", ".items[0].state == \"done\"", "--timeout", LONG_TIMEOUT]);
}

fn operation(lab: &Lab) -> String {
    expect(lab, 0, &["op", "list", "-o", "name"]).text().lines().next().unwrap().to_owned()
}

/// Waits until `doctor` reports `code`, and returns the codes of all findings.
fn codes(lab: &Lab, code: &str) -> Vec<String> {
    let found = format!("[.items[].code] | index(\"{code}\") != null");
    let filter = ".items[].code";
    let report = expect(lab, 0, &["doctor", "--until", &found, "--timeout", LONG_TIMEOUT, "--jq", filter]);
    report.text().lines().map(str::to_owned).collect()
}

/// One of four members fails and recovers.
fn node_failure(lab: &Lab, cluster: &mut Cluster, registry: &mut ShapeRegistry) {
    expect(lab, 0, &["health", "--until", ".health == \"healthy\"", "--timeout", LONG_TIMEOUT]);
    cluster.kill9(3);
    // The finding becomes critical only after a while.
    expect(
        lab,
        0,
        &[
            "doctor",
            "--only",
            "down",
            "--severity",
            "critical",
            "--until",
            ".items != []",
            "--timeout",
            LONG_TIMEOUT,
        ],
    );
    let found = codes(lab, "down");
    assert!(found.contains(&"short-quorum".to_owned()), "{found:?}");
    registry.record(lab, "doctor", 10, &["doctor"]);
    let health = registry.record(lab, "health", 10, &["health"]);
    assert_eq!((&health["health"], &health["unavailable"]), (&"degraded".into(), &0.into()), "{health}");
    let lost = registry.record(lab, "health", 11, &["health", "--if-lost", "node-1,node-2"]);
    assert!(lost["unavailable"].as_u64() > Some(0), "{lost}");
    let seen = registry.record(lab, "status --from", 10, &["status", "--from", "all"]);
    assert_eq!(seen["silent"][0]["node"], "node-3", "{seen}");
    let down = expect(lab, 10, &["status", "--from", "all"]);
    assert!(down.text().contains("no response") && down.text().contains("down"), "{down:?}");
    let silent = registry.record(lab, "status", 10, &["status"]);
    let silent =
        silent["items"].as_array().unwrap().iter().find(|node| node["name"] == "node-3").unwrap().clone();
    assert_eq!(silent["code"], "DN");
    hints(lab, registry);
    refusals(lab, registry);
    cluster.restart(3);
    expect(lab, 0, &["health", "--until", ".health == \"healthy\"", "--timeout", LONG_TIMEOUT]);
}

/// Writes during the outage create hints for the down node.
fn hints(lab: &Lab, registry: &mut ShapeRegistry) {
    for number in 0..20 {
        expect(lab, 0, &["put", &format!("cart:{number}"), "bread", "--update"]);
    }
    let kept = || {
        let report = lab.ctl(&["hint", "list", "--jq", ".hints > 0"]);
        report.text().trim() == "true"
    };
    assert!(await_until(TIMEOUT, kept), "{:?}", lab.ctl(&["hint", "list"]));
    await_background(lab, "handoff");
    registry.record(lab, "status", 10, &["status"]);
    let listed = registry.record(lab, "hint list", 3, &["hint", "list"]);
    assert_eq!((&listed["items"][0]["owner"], &listed["silent"][0]), (&"node-3".into(), &"node-3".into()));
    registry.record(lab, "hint send --dry-run", 0, &["hint", "send", "--from", "node-1", "--dry-run"]);
    registry.record(lab, "hint send", 3, &["hint", "send"]);
    let drop = ["hint", "drop", "--owner", "node-3", "--confirm=node-3", "--timeout", LONG_TIMEOUT];
    registry.record(lab, "hint drop", 0, &drop);
    registry.record(lab, "node remove", 0, &["node", "remove", "node-3", "--confirm=node-3"]);
    expect(lab, 0, &["plan", "clear"]);
}

/// A bucket that requires all owners has no quorum during the outage.
fn refusals(lab: &Lab, registry: &mut ShapeRegistry) {
    expect(lab, 0, &["bucket", "set", "whole", "--create", "--r", "3", "--w", "3", "--strict"]);
    let health = registry.record(lab, "health", 11, &["health", "--bucket", "whole"]);
    assert_eq!(health["health"], "unavailable", "{health}");
    expect(lab, 0, &["bucket", "delete", "whole", "--confirm=whole"]);
}

#[test]
fn machine_output_stays_compatible_and_reports_a_node_failure() {
    let lab = Lab::new();
    let mut cluster = lab.dev(&["--partitions", "16"]);
    let mut registry = ShapeRegistry::open();
    prepare(&lab);
    data(&lab, &mut registry);
    types(&lab, &mut registry);
    pipes(&lab, &mut registry);
    monitoring_and_admin(&lab, &mut registry);
    latency(&lab, &mut registry);
    // The quorums of `carts` do not overlap, which is only a note.
    let notes = codes(&lab, "no-overlap");
    assert!(!notes.iter().any(|code| code == "down"), "{notes:?}");
    registry.record(&lab, "bucket delete", 0, &["bucket", "delete", "carts", "--confirm=carts"]);
    assert_eq!(cluster.add(None), 4);
    let waits = || codes_now(&lab).contains(&"not-admitted".to_owned());
    assert!(await_until(TIMEOUT, waits), "{:?}", lab.ctl(&["doctor"]));
    changes(&lab, &mut registry);
    node_failure(&lab, &mut cluster, &mut registry);
    registry.close(|name| !COVERED_ELSEWHERE.contains(&name));
}

fn codes_now(lab: &Lab) -> Vec<String> {
    lab.ctl(&["doctor", "--jq", ".items[].code"]).text().lines().map(str::to_owned).collect()
}

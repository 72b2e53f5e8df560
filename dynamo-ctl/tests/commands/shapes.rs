//! Checks that machine output only gains fields, by comparing every command's JSON with `shapes.json` on a
//! real cluster. Also covers the monitoring commands while a node fails and recovers.

use std::fs;

use dynamo_ctl::cli;
use dynamo_testkit::{Cluster, Lab, Output, await_until, patience::PATIENCE};

use crate::book::Book;

/// A generous timeout for anything in this test.
const OVER: &str = "10m";

/// Commands covered by other tests, which set up the state that they need.
const ELSEWHERE: [&str; 6] = [
    "client list",
    "client errors",
    "slowlog",
    "cluster init",
    "repair quarantine restore",
    "repair quarantine drop",
];

/// Commands without an entry in `shapes.json`, and the reason for each.
const WITHOUT: [(&str, &str); 8] = [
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
    for below in command.get_subcommands() {
        let path = format!("{path} {}", below.get_name()).trim().to_owned();
        if below.has_subcommands() {
            commands(below, &path, found);
        } else {
            found.push(path);
        }
    }
}

#[test]
fn every_command_is_in_the_book() {
    let book = Book::open();
    let mut tree = Vec::new();
    commands(&cli::command(), "", &mut tree);
    assert!(tree.len() > 60, "commands have got lost: {tree:?}");
    let without = |command: &String| WITHOUT.iter().any(|(known, _)| known == command);
    let missing: Vec<&String> =
        tree.iter().filter(|command| !without(command) && !book.has(command)).collect();
    assert!(missing.is_empty(), "note them in the test below, with UPDATE=1: {missing:?}");
    let idle: Vec<_> = WITHOUT.iter().filter(|(command, _)| book.has(command)).collect();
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

fn data(lab: &Lab, book: &mut Book) {
    book.note(lab, "put", 0, &["put", "cart:1", "eggs", "--update"]);
    book.note(lab, "put --dry-run", 0, &["put", "cart:1", "eggs", "--dry-run"]);
    book.note(lab, "get", 0, &["get", "cart:1"]);
    book.note(lab, "get", 0, &["get", "shared"]);
    book.note(lab, "delete", 0, &["delete", "gone"]);
    book.note(lab, "keys", 0, &["keys"]);
    book.note(lab, "trace", 0, &["trace", "shared"]);
    book.note(lab, "trace --put", 0, &["trace", "cart:2", "--put", "bread", "--update"]);
    book.note(lab, "error", 4, &["get", "nothing"]);
    book.note(lab, "conflict list", 0, &["conflict", "list"]);
    book.note(lab, "conflict stats", 0, &["conflict", "stats"]);
    book.note(lab, "conflict show", 0, &["conflict", "show", "shared"]);
    book.note(lab, "conflict diff", 0, &["conflict", "diff", "shared", "1", "2"]);
    let watched = lab.shell_in(lab.path(), "dynamo-ctl conflict watch --existing | head -n1", &[]);
    book.note_lines("conflict watch", &watched.expect_code(0));
    book.note(lab, "conflict resolve", 0, &["conflict", "resolve", "shared", "--newest"]);
    book.note(lab, "bucket set", 0, &["bucket", "set", "carts", "--create", "--r", "1", "--w", "1"]);
    book.note(lab, "bucket largest", 0, &["bucket", "largest"]);
    book.note(lab, "delete", 0, &["delete", "--prefix", "gone", "--yes"]);
    book.note(lab, "bucket list", 0, &["bucket", "list"]);
    book.note(lab, "bucket show", 0, &["bucket", "show", "carts"]);
}

fn types(lab: &Lab, book: &mut Book) {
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
        book.note(lab, command, 0, &line.split(' ').collect::<Vec<_>>());
    }
    book.note(lab, "trace --put", 0, &["trace", "visits", "--increment", "1", "--bucket", "shop"]);
    book.note_lines("export", &expect(lab, 0, &["export", "--bucket", "shop"]));
}

/// Bulk commands and tokens.
fn pipes(lab: &Lab, book: &mut Book) {
    let exported = expect(lab, 0, &["export", "--prefix", "cart:"]);
    book.note_lines("export", &exported);
    fs::write(lab.path().join("carts.jsonl"), &exported.stdout).unwrap();
    let import = ["import", "carts.jsonl", "--bucket", "carts"];
    book.note_lines("import", &expect(lab, 0, &[&import[..], &["-o", "jsonl"]].concat()));
    book.note(lab, "import", 0, &[&import[..], &["--update"]].concat());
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
        book.note(
            lab,
            command,
            0,
            &command.split(' ').chain(arguments.split_whitespace()).collect::<Vec<_>>(),
        );
    }
    let line = "bench --keys 4 --count 8 --warm-up 0s --concurrency 2 --gate errors<=0 --cleanup";
    book.note(lab, "bench", 0, &line.split(' ').collect::<Vec<_>>());
}

/// Nodes sample background work once a second.
fn await_background(lab: &Lab, work: &str) {
    let is_reported = || lab.ctl(&["status", "--jq", ".background[].work"]).text().contains(work);
    assert!(await_until(PATIENCE, is_reported), "{:?}", lab.ctl(&["status"]));
}

fn looking(lab: &Lab, book: &mut Book) {
    book.note(lab, "status", 0, &["status"]);
    book.note(lab, "status --from", 0, &["status", "--from", "all"]);
    book.note(lab, "health", 0, &["health"]);
    book.note(lab, "doctor", 0, &["doctor", "--except", "late,slow-replica,objective,lossy-link"]);
    book.note(lab, "doctor --thresholds", 0, &["doctor", "--thresholds"]);
    book.note(lab, "cluster show", 0, &["cluster", "show"]);
    book.note(lab, "node list", 0, &["node", "list", "--all"]);
    book.note(lab, "node config", 0, &["node", "config", "node-1"]);
    book.note(lab, "node reload", 0, &["node", "reload", "node-1"]);
    book.note(lab, "node show", 0, &["node", "show", "node-1"]);
    book.note(lab, "ring show", 0, &["ring", "show"]);
    book.note(lab, "ring owners", 0, &["ring", "owners", "cart:1"]);
    book.note(lab, "ring history", 0, &["ring", "history"]);
    book.note(lab, "audit list", 0, &["audit", "list", "--verify"]);
    book.note(lab, "hint list", 0, &["hint", "list"]);
    book.note(lab, "transfer limit", 0, &["transfer", "limit"]);
    book.note(lab, "repair start", 0, &["repair", "start", "--wait", "--timeout", OVER]);
    book.note(lab, "repair verify", 0, &["repair", "verify", "--wait", "--timeout", OVER]);
    book.note(lab, "repair status", 0, &["repair", "status"]);
    book.note(lab, "repair quarantine list", 0, &["repair", "quarantine", "list"]);
    book.note(lab, "profile list", 0, &["profile", "list"]);
    book.note(lab, "profile show", 0, &["profile", "show"]);
    book.note(lab, "config show", 0, &["config", "show", "--origin"]);
    book.note(lab, "config check", 0, &["config", "check"]);
    book.note(lab, "explain", 0, &["explain", "down"]);
    book.note(lab, "version", 0, &["version"]);
    book.note(lab, "cert init", 0, &["cert", "init", "--dir", "authority", "--no-passphrase"]);
    let issue = ["cert", "issue", "--dir", "authority", "--role", "node", "--name", "n1", "--out", "n1"];
    book.note(lab, "cert issue", 0, &issue);
    book.note(lab, "cert inspect", 0, &["cert", "inspect", "n1/n1.pem"]);
    book.note(lab, "cert renew", 0, &["cert", "renew", "n1/n1.pem", "--dir", "authority"]);
    let next = ["--successor-of", "authority/ca.pem", "--dir", "successor", "--no-passphrase"];
    expect(lab, 0, &[&["cert", "init"], &next[..]].concat());
    book.note(lab, "cert retire", 0, &["cert", "retire", "--dir", "successor"]);
    let serial = ["--serial", "4f3a9c0d11", "--confirm=4f3a9c0d11"];
    book.note(lab, "cert revoke", 0, &[&["cert", "revoke"], &serial[..]].concat());
    book.note(lab, "cert list-revoked", 0, &["cert", "list-revoked"]);
    book.note(lab, "cluster set", 0, &["cluster", "set", "--siblings-max", "32"]);
    book.note(lab, "upgrade show", 0, &["upgrade", "show"]);
    book.note(lab, "upgrade finish", 0, &["upgrade", "finish"]);
    book.note(lab, "node drain", 0, &["node", "drain", "node-2", "--timeout", OVER]);
    expect(lab, 0, &["node", "drain", "node-2", "--undo"]);
}

/// Requests appear in the latency samples a second later.
fn latency(lab: &Lab, book: &mut Book) {
    let all = "([.items[] | select(.by == \"all\").count] | add) >= 40";
    expect(lab, 0, &["latency", "--until", all, "--timeout", OVER]);
    let told = book.note(lab, "latency", 0, &["latency"]);
    let rows = told["items"].as_array().unwrap();
    for by in ["all", "rank", "replica"] {
        let has = |operation: &str| rows.iter().any(|row| row["by"] == by && row["operation"] == operation);
        assert!(has("get") && has("put"), "{by}: {told}");
    }
    let shown = expect(lab, 0, &["latency"]);
    assert!(
        shown.text().contains("gets by time and latency") && shown.text().contains("quorum"),
        "{shown:?}"
    );
}

/// Ring changes, with transfers paused so that the running operation can be inspected.
fn changes(lab: &Lab, book: &mut Book) {
    book.note(lab, "node weight", 0, &["node", "weight", "node-3", "2"]);
    book.note(lab, "node zone", 0, &["node", "zone", "node-3", "rack-b", "--new"]);
    book.note(lab, "plan export", 0, &["plan", "export"]);
    expect(lab, 0, &["plan", "export", "friday.json"]);
    book.note(lab, "plan clear", 0, &["plan", "clear"]);
    book.note(lab, "plan apply", 0, &["plan", "apply", "friday.json"]);
    expect(lab, 0, &["plan", "clear"]);
    book.note(lab, "node join", 0, &["node", "join", "node-4"]);
    book.note(lab, "cluster set --replicas", 0, &["cluster", "set", "--replicas", "2"]);
    book.note(lab, "plan show --replicas", 0, &["plan", "show"]);
    book.note(lab, "cluster show", 0, &["cluster", "show"]);
    book.note(lab, "node leave", 0, &["node", "leave", "node-3"]);
    expect(lab, 0, &["plan", "clear"]);
    expect(lab, 0, &["node", "join", "node-4"]);
    book.note(lab, "plan show", 0, &["plan", "show"]);
    book.note(lab, "plan diff", 0, &["plan", "diff"]);
    book.note(lab, "plan propose", 0, &["plan", "propose"]);
    book.note(lab, "transfer pause", 0, &["transfer", "pause"]);
    book.note(lab, "plan commit", 0, &["plan", "commit", "--yes", "--insist"]);
    let found = codes(lab, "paused");
    assert!(found.contains(&"paused".to_owned()), "{found:?}");
    book.note(lab, "op list", 0, &["op", "list"]);
    book.note(lab, "op show", 0, &["op", "show", &operation(lab)]);
    await_background(lab, "transfer");
    book.note(lab, "transfer list", 0, &["transfer", "list"]);
    book.note(lab, "op cancel", 0, &["op", "cancel", &operation(lab)]);
    expect(lab, 14, &["op", "wait", "--timeout", OVER, "--progress", "none"]);
    // The node must first learn that it is pending again.
    let waits = "any(.items[]; .name == \"node-4\" and .status == \"waiting\")";
    expect(lab, 0, &["node", "list", "--all", "--until", waits, "--timeout", OVER]);
    expect(lab, 0, &["node", "join", "node-4"]);
    expect(lab, 0, &["plan", "commit", "--yes", "--insist"]);
    book.note(lab, "transfer resume", 0, &["transfer", "resume"]);
    book.note(lab, "op wait", 0, &["op", "wait", "--timeout", OVER, "--progress", "none"]);
    book.note(lab, "ring diff", 0, &["ring", "diff"]);
    expect(lab, 0, &["op", "list", "--until", ".items[0].state == \"done\"", "--timeout", OVER]);
}

fn operation(lab: &Lab) -> String {
    expect(lab, 0, &["op", "list", "-o", "name"]).text().lines().next().unwrap().to_owned()
}

/// Waits until `doctor` reports `code`, and returns the codes of all findings.
fn codes(lab: &Lab, code: &str) -> Vec<String> {
    let found = format!("[.items[].code] | index(\"{code}\") != null");
    let filter = ".items[].code";
    let told = expect(lab, 0, &["doctor", "--until", &found, "--timeout", OVER, "--jq", filter]);
    told.text().lines().map(str::to_owned).collect()
}

/// One of four members fails and recovers.
fn a_death(lab: &Lab, cluster: &mut Cluster, book: &mut Book) {
    expect(lab, 0, &["health", "--until", ".health == \"healthy\"", "--timeout", OVER]);
    cluster.kill9(3);
    // The finding becomes critical only after a while.
    expect(
        lab,
        0,
        &["doctor", "--only", "down", "--severity", "critical", "--until", ".items != []", "--timeout", OVER],
    );
    let found = codes(lab, "down");
    assert!(found.contains(&"short-quorum".to_owned()), "{found:?}");
    book.note(lab, "doctor", 10, &["doctor"]);
    let health = book.note(lab, "health", 10, &["health"]);
    assert_eq!((&health["health"], &health["unavailable"]), (&"degraded".into(), &0.into()), "{health}");
    let lost = book.note(lab, "health", 11, &["health", "--if-lost", "node-1,node-2"]);
    assert!(lost["unavailable"].as_u64() > Some(0), "{lost}");
    let seen = book.note(lab, "status --from", 10, &["status", "--from", "all"]);
    assert_eq!(seen["silent"][0]["node"], "node-3", "{seen}");
    let down = expect(lab, 10, &["status", "--from", "all"]);
    assert!(down.text().contains("no response") && down.text().contains("down"), "{down:?}");
    let silent = book.note(lab, "status", 10, &["status"]);
    let silent =
        silent["items"].as_array().unwrap().iter().find(|node| node["name"] == "node-3").unwrap().clone();
    assert_eq!(silent["code"], "DN");
    hints(lab, book);
    refusals(lab, book);
    cluster.restart(3);
    expect(lab, 0, &["health", "--until", ".health == \"healthy\"", "--timeout", OVER]);
}

/// Writes during the outage create hints for the down node.
fn hints(lab: &Lab, book: &mut Book) {
    for number in 0..20 {
        expect(lab, 0, &["put", &format!("cart:{number}"), "bread", "--update"]);
    }
    let kept = || {
        let told = lab.ctl(&["hint", "list", "--jq", ".hints > 0"]);
        told.text().trim() == "true"
    };
    assert!(await_until(PATIENCE, kept), "{:?}", lab.ctl(&["hint", "list"]));
    await_background(lab, "handoff");
    book.note(lab, "status", 10, &["status"]);
    let listed = book.note(lab, "hint list", 3, &["hint", "list"]);
    assert_eq!((&listed["items"][0]["owner"], &listed["silent"][0]), (&"node-3".into(), &"node-3".into()));
    book.note(lab, "hint send --dry-run", 0, &["hint", "send", "--from", "node-1", "--dry-run"]);
    book.note(lab, "hint send", 3, &["hint", "send"]);
    let drop = ["hint", "drop", "--owner", "node-3", "--confirm=node-3", "--timeout", OVER];
    book.note(lab, "hint drop", 0, &drop);
    book.note(lab, "node remove", 0, &["node", "remove", "node-3", "--confirm=node-3"]);
    expect(lab, 0, &["plan", "clear"]);
}

/// A bucket that requires all owners has no quorum during the outage.
fn refusals(lab: &Lab, book: &mut Book) {
    expect(lab, 0, &["bucket", "set", "whole", "--create", "--r", "3", "--w", "3", "--strict"]);
    let health = book.note(lab, "health", 11, &["health", "--bucket", "whole"]);
    assert_eq!(health["health"], "unavailable", "{health}");
    expect(lab, 0, &["bucket", "delete", "whole", "--confirm=whole"]);
}

#[test]
fn machine_output_only_grows_and_a_death_is_told() {
    let lab = Lab::new();
    let mut cluster = lab.dev(&["--partitions", "16"]);
    let mut book = Book::open();
    prepare(&lab);
    data(&lab, &mut book);
    types(&lab, &mut book);
    pipes(&lab, &mut book);
    looking(&lab, &mut book);
    latency(&lab, &mut book);
    // The quorums of `carts` do not overlap, which is only a note.
    let notes = codes(&lab, "no-overlap");
    assert!(!notes.iter().any(|code| code == "down"), "{notes:?}");
    book.note(&lab, "bucket delete", 0, &["bucket", "delete", "carts", "--confirm=carts"]);
    assert_eq!(cluster.add(None), 4);
    let waits = || codes_now(&lab).contains(&"not-admitted".to_owned());
    assert!(await_until(PATIENCE, waits), "{:?}", lab.ctl(&["doctor"]));
    changes(&lab, &mut book);
    a_death(&lab, &mut cluster, &mut book);
    book.close(|name| !ELSEWHERE.contains(&name));
}

fn codes_now(lab: &Lab) -> Vec<String> {
    lab.ctl(&["doctor", "--jq", ".items[].code"]).text().lines().map(str::to_owned).collect()
}

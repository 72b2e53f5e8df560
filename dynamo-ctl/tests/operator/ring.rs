//! Staging, planning, committing and watching ring changes on a real cluster.

use std::fs;
use std::io::{BufRead, BufReader, Read};
use std::process::{Child, Stdio};

use dynamo_testkit::{Cluster, Lab, Output, await_until, wait::TIMEOUT};
use serde_json::Value;

/// A generous timeout for ring changes.
const LONG_TIMEOUT: &str = "10m";

fn expect(lab: &Lab, code: i32, line: &[&str]) -> Output {
    let output = lab.ctl(line);
    assert_eq!(output.code, code, "{line:?}: {output:?}");
    output
}

fn json(lab: &Lab, line: &[&str]) -> Value {
    let output = expect(lab, 0, &[line, &["-o", "json"]].concat());
    serde_json::from_slice(&output.stdout).unwrap_or_else(|error| panic!("{error}: {output:?}"))
}

/// A node's membership status, or `None` if it is not listed.
fn status(lab: &Lab, name: &str) -> Option<String> {
    let nodes = json(lab, &["node", "list", "--all"]);
    let node = nodes["items"].as_array().unwrap().iter().find(|node| node["name"] == name)?;
    node["status"].as_str().map(str::to_owned)
}

/// Starts three members and a pending node.
fn cluster_with_pending_node(lab: &Lab) -> Cluster {
    let mut cluster = lab.dev(&["--partitions", "16"]);
    assert_eq!(cluster.add(None), 4);
    let waits = || status(lab, "node-4").as_deref() == Some("waiting");
    assert!(await_until(TIMEOUT, waits), "node-4 does not wait: {:?}", lab.ctl(&["node", "list"]));
    cluster
}

/// Commits the staged changes and returns the operation id.
fn commit(lab: &Lab) -> String {
    lab.commit_plan(&["-o", "name"]).text().trim().to_owned()
}

/// Waits until the staged plan has no blockers, and returns it.
fn unblocked_plan(lab: &Lab) -> Value {
    let mut plan = Value::Null;
    let is_free = || {
        plan = json(lab, &["plan", "show"]);
        plan["blockers"].as_array().unwrap().is_empty()
    };
    assert!(await_until(TIMEOUT, is_free), "{plan}");
    plan
}

#[test]
fn join_and_leave_lose_no_keys() {
    let lab = Lab::new();
    let _cluster = cluster_with_pending_node(&lab);
    let keys: Vec<String> = (0..20).map(|number| format!("cart:{number}")).collect();
    keys.iter().for_each(|key| drop(expect(&lab, 0, &["put", key, "milk"])));
    let assert_all_keys = || {
        let mut listed: Vec<String> = expect(&lab, 0, &["keys"]).text().lines().map(str::to_owned).collect();
        listed.sort_by_key(|key| key["cart:".len()..].parse::<u32>().unwrap());
        assert_eq!(listed, keys);
        keys.iter().for_each(|key| assert_eq!(expect(&lab, 0, &["get", key]).text(), "milk"));
    };

    let dry = json(&lab, &["node", "join", "node-4", "--dry-run"]);
    expect(&lab, 4, &["plan", "show"]);
    let joined = expect(&lab, 0, &["node", "join", "node-4"]);
    assert!(joined.text().contains("join node-4 (weight 1)"), "{joined:?}");
    assert!(joined.stderr.contains("then run `dynamo-ctl plan commit`"), "{joined:?}");
    let plan = unblocked_plan(&lab);
    assert_eq!(plan["plan"], dry["plan"], "what was looked at is what is staged");
    assert_eq!(plan["live_replicas_least"], 3);
    let newcomer = plan["items"].as_array().unwrap().iter().find(|node| node["name"] == "node-4").unwrap();
    assert_eq!((&newcomer["replicas_before"], &newcomer["replicas_after"]), (&0.into(), &12.into()));

    let unconfirmed = expect(&lab, 2, &["plan", "commit"]);
    assert!(unconfirmed.stderr.contains("hint: pass --yes to confirm"), "{unconfirmed:?}");
    let operation = lab.commit_plan(&[plan["plan"].as_str().unwrap(), "-o", "name"]);
    let operation = operation.text().trim();
    let waited =
        expect(&lab, 0, &["op", "wait", operation, "--progress", "plain", "--timeout", LONG_TIMEOUT]);
    assert!(waited.text().starts_with(&format!("operation {operation}  done  join node-4")), "{waited:?}");
    assert!(waited.stderr.lines().last().unwrap().contains("100.0%  done"), "{waited:?}");
    let ring = json(&lab, &["ring", "show"]);
    assert_eq!((&ring["moving"], ring["items"].as_array().unwrap().len()), (&0.into(), 16));
    let shares: Vec<&Value> =
        ring["nodes"].as_array().unwrap().iter().map(|node| &node["replicas"]).collect();
    assert_eq!(shares, vec![&Value::from(12); 4]);
    assert_all_keys();

    expect(&lab, 0, &["node", "leave", "node-2"]);
    lab.commit_plan(&["--wait", "--progress", "none", "--timeout", LONG_TIMEOUT]);
    assert_eq!(status(&lab, "node-2").as_deref(), Some("left"));
    assert_all_keys();
    let late = expect(&lab, 5, &["plan", "commit", plan["plan"].as_str().unwrap(), "--yes"]);
    assert!(late.stderr.contains(&format!("committed it: operation {operation}")), "{late:?}");

    assert_eq!(expect(&lab, 0, &["op", "list", "-o", "name"]).text().lines().count(), 2);
    let history = json(&lab, &["ring", "history"]);
    assert_eq!(history["items"][0]["changes"][0]["change"], "leave");
    let diff = json(&lab, &["ring", "diff"]);
    for partition in diff["items"].as_array().unwrap() {
        let after = partition["after"].as_array().unwrap();
        assert!(!after.contains(&"node-2".into()) && after.len() == 3, "{partition}");
    }
    let owners = json(&lab, &["ring", "owners", "cart:1"]);
    assert_eq!(owners["items"].as_array().unwrap().iter().filter(|node| node["role"] == "owner").count(), 3);
}

#[test]
fn one_command_joins_a_node_and_takes_nothing_else_along() {
    let lab = Lab::new();
    let _cluster = cluster_with_pending_node(&lab);
    expect(&lab, 0, &["put", "cart", "milk"]);
    let nodes = json(&lab, &["node", "list"]);
    let newcomer = nodes["items"].as_array().unwrap().iter().find(|node| node["name"] == "node-4").unwrap();
    let address = newcomer["address"].as_str().unwrap();

    let unconfirmed = expect(&lab, 2, &["node", "join", address, "--wait"]);
    assert!(unconfirmed.stderr.contains("12 replicas will move"), "{unconfirmed:?}");
    expect(&lab, 4, &["plan", "show"]);
    expect(&lab, 0, &["node", "weight", "node-1", "2", "--yes"]);
    let mixed = expect(&lab, 5, &["node", "join", address, "--wait", "--yes"]);
    assert!(mixed.stderr.contains("weight node-1 2"), "{mixed:?}");
    assert_eq!(json(&lab, &["plan", "clear", "--yes"])["items"].as_array().unwrap().len(), 1);
    assert_eq!(status(&lab, "node-4").as_deref(), Some("waiting"));

    let joined = expect(&lab, 0, &["node", "join", address, "--wait", "--yes"]);
    assert_eq!(status(&lab, "node-4").as_deref(), Some("active"));
    let partitions = &json(&lab, &["op", "show"])["partitions"];
    for counted in [format!("{partitions} partitions will change"), format!("of {partitions} partitions")] {
        assert!(joined.stderr.contains(&counted), "{counted}: {joined:?}");
    }
    assert!(joined.text().contains("12 replicas moved"), "{joined:?}");

    assert_eq!(json(&lab, &["node", "join", address, "--wait", "--yes"])["state"], "done", "a repeat");

    // An interrupted run can leave its own change staged, or running.
    let leave = ["node", "leave", "node-4", "--wait", "--yes"];
    expect(&lab, 0, &["transfer", "pause"]);
    for _ in 0..2 {
        expect(&lab, 0, &["node", "leave", "node-4"]);
    }
    for _ in 0..2 {
        let waited = lab.ctl(&[&leave[..], &["--timeout", "2s"]].concat());
        assert!(waited.stderr.contains("is still running"), "{waited:?}");
    }
    expect(&lab, 0, &["transfer", "resume"]);
    assert!(expect(&lab, 0, &leave).stderr.contains("node-4 has left the cluster, and can be stopped"));
    assert_eq!(json(&lab, &leave)["state"], "done");
    assert_eq!(status(&lab, "node-4").as_deref(), Some("left"));
    assert_eq!(expect(&lab, 0, &["get", "cart", "--r", "3"]).text(), "milk");
}

#[test]
#[ignore = "slow"]
fn one_command_replaces_a_dead_node_but_yes_does_not_confirm_that() {
    let lab = Lab::new();
    let mut cluster = cluster_with_pending_node(&lab);
    expect(&lab, 0, &["put", "cart", "milk", "--w", "3"]);
    let replace = |code, confirmation| {
        expect(&lab, code, &["node", "replace", "node-3", "--by", "node-4", "--wait", confirmation])
    };
    replace(9, "--confirm=node-3");
    cluster.kill9(3);
    let is_down = r#"any(.items[]; .liveness == "down")"#;
    expect(&lab, 0, &["node", "list", "--until", is_down, "--watch=200ms"]);
    assert!(replace(2, "--yes").stderr.contains("pass --confirm=node-3"));
    expect(&lab, 4, &["plan", "show"]);
    replace(0, "--confirm=node-3");
    assert_eq!(status(&lab, "node-4").as_deref(), Some("active"));
    assert_eq!(expect(&lab, 0, &["get", "cart", "--r", "3", "--strict"]).text(), "milk");
}

#[test]
fn invalid_ring_changes_stage_nothing() {
    let lab = Lab::new();
    let _cluster = cluster_with_pending_node(&lab);
    for (code, line, messages) in [
        (5, &["node", "join", "node-4", "node-1", "--weight", "2"][..], "node-1 is already a member"),
        (4, &["node", "join", "node-5"], "did you mean node-"),
        (2, &["node", "join", "node-4", "--weight", "0"], "0 is not in 1.."),
        (2, &["node", "join", "node-4", "--weight", "-1"], "-1 is not in 1.."),
        (2, &["node", "weight", "node-1", "0"], "0 is not in 1.."),
        (9, &["node", "leave", "node-1", "node-2", "node-3"], "nothing was staged"),
        (5, &["node", "leave", "node-4"], "is not a member yet"),
        (4, &["node", "zone", "node-1", "rack-b"], "--new to create"),
        (9, &["node", "remove", "node-1", "--confirm=node-1"], "node-1 is up"),
        (4, &["op", "cancel", "0123456789abcdef"], "operation `0123456789abcdef` not found"),
        (4, &["plan", "clear", "17"], "no staged change has the number 17"),
        (2, &["transfer", "limit", "--rate-bytes", "fast"], "`fast` is not a size"),
    ] {
        let refused = expect(&lab, code, line);
        assert!(refused.stderr.contains(messages), "{line:?}: {}", refused.stderr);
        assert_eq!(refused.text(), "", "{line:?}");
    }
    expect(&lab, 4, &["plan", "show"]);
    let refused = expect(&lab, 5, &["node", "join", "node-1", "--weight", "2", "-o", "json"]);
    let error: Value = serde_json::from_str(&refused.stderr).unwrap();
    assert_eq!((&error["code"], &error["exit"]), (&"conflict".into(), &5.into()));
    assert!(error["hint"].as_str().unwrap().contains("node weight"), "{error}");
}

#[test]
fn stale_plans_are_rejected_and_plan_files_apply() {
    let lab = Lab::new();
    let _cluster = cluster_with_pending_node(&lab);
    expect(&lab, 0, &["node", "join", "node-4"]);
    expect(&lab, 0, &["plan", "export", "join.json"]);
    let read = json(&lab, &["plan", "show"])["plan"].as_str().unwrap().to_owned();

    // Another administrator stages something else meanwhile.
    expect(&lab, 0, &["node", "weight", "node-1", "2"]);
    let stale = expect(&lab, 5, &["plan", "commit", &read, "--yes"]);
    assert!(stale.stderr.contains("error: another plan is staged now\n"), "{stale:?}");
    expect(&lab, 5, &["plan", "apply", "join.json"]);
    expect(&lab, 0, &["plan", "clear"]);

    let text = fs::read_to_string(lab.path().join("join.json")).unwrap();
    let cluster = json(&lab, &["cluster", "show"])["id"].as_str().unwrap().to_owned();
    fs::write(lab.path().join("foreign.json"), text.replace(&cluster, &"0f".repeat(16))).unwrap();
    let foreign = expect(&lab, 9, &["plan", "apply", "foreign.json"]);
    assert!(foreign.stderr.contains("error: the plan is for another cluster\n"), "{foreign:?}");
    expect(&lab, 4, &["plan", "show"]);

    expect(&lab, 0, &["plan", "apply", "join.json"]);
    assert_eq!(json(&lab, &["plan", "show"])["plan"], *read);
    let operation = commit(&lab);
    expect(&lab, 0, &["op", "wait", &operation, "--progress", "none", "--timeout", LONG_TIMEOUT]);
    let old = expect(&lab, 5, &["plan", "apply", "join.json"]);
    assert!(old.stderr.contains("error: the plan is stale\n"), "{old:?}");
    expect(&lab, 4, &["plan", "show"]);
}

/// A running `op wait` and its standard error.
struct OpWait {
    child: Child,
    messages: BufReader<std::process::ChildStderr>,
}

impl OpWait {
    /// Returns once the command has printed its first progress line.
    fn start(lab: &Lab, operation: &str) -> Self {
        let mut command = lab.command("dynamo-ctl");
        command.args(["op", "wait", operation, "--progress", "plain", "--timeout", LONG_TIMEOUT]);
        let mut child = command.stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap();
        let mut messages = BufReader::new(child.stderr.take().unwrap());
        let mut first = String::new();
        messages.read_line(&mut first).unwrap();
        assert!(first.starts_with(&format!("operation {operation}")), "{first}");
        Self { child, messages }
    }

    /// Waits for the exit status and the rest of standard error.
    fn finish(mut self) -> (i32, String) {
        let mut rest = String::new();
        self.messages.read_to_string(&mut rest).unwrap();
        (self.child.wait().unwrap().code().unwrap(), rest)
    }
}

#[test]
#[ignore = "slow"]
fn a_slow_ring_change_names_what_limits_it() {
    let lab = Lab::new();
    let _cluster = cluster_with_pending_node(&lab);
    let rows: Vec<_> = (1..=400).map(|key| format!("{key},{}\n", key.to_string().repeat(50))).collect();
    lab.ctl_with_stdin(&["import"], format!("key,value\n{}", rows.concat()).as_bytes()).expect_code(0);
    expect(&lab, 0, &["transfer", "pause"]);
    expect(&lab, 0, &["node", "join", "node-4"]);
    assert!(unblocked_plan(&lab)["time_ms"].is_null(), "as in earlier releases");
    assert!(lab.ctl(&["plan", "show"]).text().contains("to copy, about "));
    expect(&lab, 0, &["transfer", "limit", "--rate-bytes", "1", "--partitions", "1"]);
    commit(&lab);
    let says = |line: &[&str], text: &str| {
        let has_text = |output: Output| output.stderr.contains(text) || output.text().contains(text);
        assert!(await_until(TIMEOUT, || has_text(lab.ctl(line))), "{text}: {:?}", lab.ctl(line));
    };
    says(&["op", "wait", "--timeout", "1s", "--progress", "json"], r#""limit":"paused""#);
    expect(&lab, 0, &["transfer", "resume"]);
    for line in
        [&["status"][..], &["transfer", "list"], &["plan", "show"], &["op", "wait", "--timeout", "1s"]]
    {
        says(line, "limited by the transfer limit of 1B/s");
    }
}

#[test]
#[ignore = "slow"]
fn operation_survives_interrupted_waits_and_node_restarts() {
    let lab = Lab::new();
    let mut cluster = cluster_with_pending_node(&lab);
    expect(&lab, 0, &["put", "cart", "milk"]);
    expect(&lab, 0, &["transfer", "pause"]);
    expect(&lab, 0, &["node", "join", "node-4"]);
    let operation = commit(&lab);

    let late = expect(&lab, 8, &["op", "wait", &operation, "--timeout", "1s", "--progress", "none"]);
    assert!(late.stderr.contains("error: operation "), "{late:?}");
    assert!(late.stderr.contains("transfers are paused"), "{late:?}");
    for (signal, wanted) in [("-INT", 130), ("-TERM", 143)] {
        let waiting = OpWait::start(&lab, &operation);
        lab.shell(&format!("kill {signal} {}", waiting.child.id())).expect_code(0);
        let (code, messages) = waiting.finish();
        assert_eq!(code, wanted, "{messages}");
        assert!(messages.contains(&format!("follow it with `dynamo-ctl op wait {operation}`")), "{messages}");
    }

    // Restart, in turn, every node that the tool could be polling.
    let waiting = OpWait::start(&lab, &operation);
    for number in 1..=3 {
        cluster.kill9(number);
        cluster.restart(number);
    }
    expect(&lab, 0, &["transfer", "resume"]);
    let (code, messages) = waiting.finish();
    assert_eq!(code, 0, "{messages}");
    assert_eq!(status(&lab, "node-4").as_deref(), Some("active"));
    assert_eq!(expect(&lab, 0, &["get", "cart"]).text(), "milk");
}

#[test]
fn cancellation_rolls_back_and_fails_op_wait() {
    let lab = Lab::new();
    let _cluster = cluster_with_pending_node(&lab);
    let before = json(&lab, &["ring", "show"])["items"].clone();
    expect(&lab, 0, &["transfer", "pause"]);
    expect(&lab, 0, &["node", "join", "node-4"]);
    let operation = commit(&lab);
    let moving = expect(&lab, 0, &["status"]);
    assert!(moving.text().contains(&format!("operation {operation}  running")), "{moving:?}");
    let waiting = OpWait::start(&lab, &operation);
    assert_eq!(json(&lab, &["op", "show"])["operation"], *operation);
    expect(&lab, 9, &["node", "weight", "node-1", "2", "--wait", "--yes"]);
    expect(&lab, 0, &["op", "cancel", &operation[..8], "--dry-run"]);
    expect(&lab, 0, &["op", "cancel", "--yes"]);
    expect(&lab, 0, &["transfer", "resume"]);
    let (code, messages) = waiting.finish();
    assert_eq!(code, 14, "{messages}");
    assert!(messages.contains(&format!("error: operation {operation} was cancelled\n")), "{messages}");
    assert_eq!(json(&lab, &["ring", "show"])["items"], before);
    let waits = || status(&lab, "node-4").as_deref() == Some("waiting");
    assert!(await_until(TIMEOUT, waits), "it may try again: {:?}", lab.ctl(&["node", "list"]));
    expect(&lab, 5, &["op", "cancel", &operation]);
    expect(&lab, 4, &["op", "cancel"]);
}

#[test]
#[ignore = "slow"]
fn a_replication_factor_is_staged_exported_committed_and_remembered() {
    let lab = Lab::new();
    let _cluster = cluster_with_pending_node(&lab);
    let shows = |line: &[&str], wanted: &str| {
        let output = expect(&lab, 0, line);
        assert!(output.text().contains(wanted), "{line:?}: {output:?}");
    };
    expect(&lab, 0, &["put", "cart", "milk"]);
    expect(&lab, 5, &["cluster", "set", "--replicas", "3"]);
    expect(&lab, 0, &["node", "join", "node-4"]);
    shows(&["cluster", "set", "--replicas", "4", "--dry-run"], "resulting quorums: N=4 R=3 W=3");
    let number = json(&lab, &["cluster", "set", "--replicas", "4"])["items"][0]["number"].to_string();
    shows(&["node", "list"], "2 changes staged");
    let plan = unblocked_plan(&lab);
    assert_eq!(plan["quorum_after"], serde_json::json!({"n": 4, "r": 3, "w": 3}));

    expect(&lab, 0, &["plan", "export", "four.json"]);
    shows(&["plan", "clear", &number], "replication factor 4");
    assert_eq!(unblocked_plan(&lab)["changes"].as_array().unwrap().len(), 1, "the join stays");
    expect(&lab, 5, &["plan", "apply", "four.json"]);
    expect(&lab, 0, &["plan", "clear"]);
    shows(&["plan", "apply", "four.json"], "replication factor 4");
    assert_eq!(unblocked_plan(&lab)["plan"], plan["plan"]);

    expect(&lab, 0, &["transfer", "pause"]);
    let operation = commit(&lab);
    shows(&["cluster", "show"], "the replication factor is changing from 3 to 4");
    expect(&lab, 0, &["transfer", "resume"]);
    shows(&["op", "wait", &operation, "--timeout", LONG_TIMEOUT], "replication factor 4");
    for line in [["op", "list"], ["ring", "history"]] {
        shows(&line, "join node-4 (weight 1), replication factor 4");
    }
    shows(&["ring", "show"], "N=4 R=3 W=3");
    assert!(await_until(TIMEOUT, || lab.ctl(&["get", "cart", "--r", "4"]).text() == "milk"));
}

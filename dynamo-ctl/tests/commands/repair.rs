//! Repair, verification and quarantine on a real cluster.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use dynamo_testkit::{Lab, Output, await_until, wait::TIMEOUT};
use serde_json::Value;

use crate::shape_registry::ShapeRegistry;

/// A generous timeout for repair tasks.
const TASK_MAX: &str = "5m";

/// A generous timeout for background work.
pub(crate) const LONG_TIMEOUT: Duration = Duration::from_mins(3);

fn expect(lab: &Lab, code: i32, line: &[&str]) -> Output {
    let output = lab.ctl(line);
    assert_eq!(output.code, code, "{line:?}: {output:?}");
    output
}

fn json(lab: &Lab, code: i32, line: &[&str]) -> Value {
    let output = expect(lab, code, &[line, &["-o", "json"]].concat());
    serde_json::from_slice(&output.stdout).unwrap_or_else(|error| panic!("{error}: {output:?}"))
}

fn items(document: &Value) -> &[Value] {
    document["items"].as_array().unwrap()
}

#[test]
fn repair_and_verify_run_on_demand_and_report_down_nodes() {
    let lab = Lab::new();
    let mut cluster = lab.dev(&["--partitions", "16"]);
    for number in 0..20 {
        expect(&lab, 0, &["put", &format!("cart:{number}"), "milk", "--w", "3"]);
    }
    let dry = expect(&lab, 0, &["repair", "start", "--dry-run", "-o", "name"]);
    assert_eq!(dry.text(), "node-1\nnode-2\nnode-3\n");
    let line = ["repair", "start", "--wait", "--progress", "plain", "--timeout", TASK_MAX];
    let repaired = expect(&lab, 0, &line);
    assert!(repaired.stderr.lines().last().unwrap().starts_with("repair  100.0%  "), "{repaired:?}");
    let verified =
        json(&lab, 0, &["repair", "verify", "--wait", "--progress", "none", "--timeout", TASK_MAX]);
    for node in items(&verified) {
        assert_eq!((&node["outcome"], &node["told"]["damaged"]), (&"done".into(), &0.into()), "{node}");
        assert_eq!(node["told"]["records"], 20, "{node}");
    }
    let one = ["repair", "verify", "--node", "node-1", "--partition", "3", "--wait", "--progress", "none"];
    let one = json(&lab, 0, &[&one[..], &["--timeout", TASK_MAX]].concat());
    assert_eq!((&one["partition"], &items(&one)[0]["told"]["total"]), (&3.into(), &1.into()), "{one}");

    let status = json(&lab, 0, &["repair", "status"]);
    for node in items(&status) {
        let kinds: Vec<&str> =
            node["tasks"].as_array().unwrap().iter().map(|task| task["task"].as_str().unwrap()).collect();
        assert!(kinds.contains(&"repair") && kinds.contains(&"verify"), "{node}");
        assert!(node["tasks"].as_array().unwrap().iter().all(|task| !task["ended"].is_null()), "{node}");
        assert_eq!(node["rounds"].as_array().unwrap().len(), 2, "{node}");
    }
    let table = expect(&lab, 0, &["repair", "status"]);
    assert!(table.text().starts_with("anti-entropy repair runs every "), "{table:?}");
    assert_eq!(items(&json(&lab, 0, &["repair", "quarantine", "list"])).len(), 0);
    expect(&lab, 4, &["repair", "quarantine", "restore", "cart:1"]);
    expect(&lab, 4, &["repair", "quarantine", "drop", "--all", "--yes"]);

    cluster.kill9(3);
    let partly = expect(&lab, 3, &["repair", "start", "--timeout", "5s"]);
    assert!(partly.stderr.contains("error: 1 of 3 nodes failed to start the task\n"), "{partly:?}");
    let is_missed =
        || lab.ctl(&["repair", "start", "--node", "node-1", "--wait", "--timeout", TASK_MAX]).code == 3;
    assert!(await_until(TIMEOUT, is_missed), "node-3 was compared: {:?}", lab.ctl(&["repair", "status"]));
    expect(&lab, 3, &["repair", "status"]);
    expect(&lab, 3, &["repair", "quarantine", "list"]);
}

/// Settings that purge tombstones as early as possible.
pub(crate) const FAST_PURGE: &str =
    "[core]\nrequest_timeout_max_ms = 4000\nreap_after_ms = 4500\nreap_interval_ms = 500\n";

/// Replaces the directory `to` with a copy of `from`.
pub(crate) fn copy(from: &Path, to: &Path) {
    if to.exists() {
        fs::remove_dir_all(to).unwrap();
    }
    let copied = Command::new("cp").arg("-a").arg(from).arg(to).status().unwrap();
    assert!(copied.success());
}

/// The total number of records on all nodes.
pub(crate) fn records(lab: &Lab) -> u64 {
    let status = lab.ctl(&["status", "-o", "json", "--timeout", "10s"]);
    let status: Value = serde_json::from_slice(&status.stdout).unwrap();
    items(&status).iter().map(|node| node["records"].as_u64().unwrap_or(0)).sum()
}

#[test]
fn stale_records_are_quarantined_then_restored_or_dropped() {
    let lab = Lab::new();
    let mut cluster = lab.dev(&["--partitions", "8"]);
    for n in 1..=3 {
        cluster.kill9(n);
        let file = cluster.node(n).join("node.toml");
        let text = fs::read_to_string(&file).unwrap();
        assert!(!text.contains("[core]"), "it has settings of the core already");
        fs::write(&file, format!("{text}\n{FAST_PURGE}")).unwrap();
        cluster.restart(n);
    }
    let is_up = || lab.ctl(&["status", "--timeout", "10s"]).code == 0;
    assert!(await_until(TIMEOUT, is_up), "{:?}", lab.ctl(&["status"]));
    for key in ["wanted", "unwanted", "kept"] {
        expect(&lab, 0, &["put", key, key, "--w", "3"]);
    }
    let data = cluster.node(1).join("data");
    let copied = lab.path().join("copy");
    cluster.kill9(1);
    copy(&data, &copied);
    cluster.restart(1);
    assert!(await_until(TIMEOUT, is_up), "{:?}", lab.ctl(&["status"]));
    expect(&lab, 0, &["delete", "wanted"]);
    expect(&lab, 0, &["delete", "unwanted"]);
    assert!(
        await_until(LONG_TIMEOUT, || records(&lab) == 3),
        "not reaped: {:?}",
        lab.ctl(&["repair", "status"])
    );

    // Restore the node from an old copy of its disk.
    cluster.kill9(1);
    copy(&copied, &data);
    cluster.restart(1);
    let mut listed = Vec::new();
    let is_quarantined = || {
        let list = lab.ctl(&["repair", "quarantine", "list", "-o", "name"]);
        listed = list.text().lines().map(str::to_owned).collect();
        listed.sort();
        listed.contains(&"wanted".to_owned()) && listed.contains(&"unwanted".to_owned())
    };
    assert!(await_until(LONG_TIMEOUT, is_quarantined), "{:?}", lab.ctl(&["repair", "status"]));
    assert!(await_until(TIMEOUT, is_up), "{:?}", lab.ctl(&["status"]));
    let noticed = expect(&lab, 0, &["status"]);
    assert!(noticed.text().contains("records in quarantine"), "{noticed:?}");
    for key in ["wanted", "unwanted"] {
        expect(&lab, 4, &["get", key, "--r", "3"]);
    }
    let list = json(&lab, 0, &["repair", "quarantine", "list", "--node", "node-1"]);
    let wanted = items(&list).iter().find(|record| record["key"]["utf8"] == "wanted").unwrap();
    assert_eq!(
        (&wanted["values"][0]["value"]["utf8"], &wanted["damaged"]),
        (&"wanted".into(), &false.into())
    );

    let dry = expect(&lab, 0, &["repair", "quarantine", "restore", "wanted", "--dry-run"]);
    assert!(dry.text().contains("would restore"), "{dry:?}");
    expect(&lab, 4, &["get", "wanted"]);
    let mut registry = ShapeRegistry::open();
    let restore = ["repair", "quarantine", "restore", "wanted"];
    registry.record(&lab, "repair quarantine restore", 0, &restore);
    assert_eq!(expect(&lab, 0, &["get", "wanted"]).text(), "wanted");
    expect(&lab, 4, &["repair", "quarantine", "restore", "wanted"]);
    expect(&lab, 2, &["repair", "quarantine", "drop", "unwanted"]);
    let drop = ["repair", "quarantine", "drop", "unwanted", "--yes"];
    registry.record(&lab, "repair quarantine drop", 0, &drop);
    registry.close(|name| name.starts_with("repair quarantine ") && name != "repair quarantine list");
    expect(&lab, 4, &["repair", "quarantine", "drop", "unwanted", "--yes"]);
    expect(&lab, 4, &["get", "unwanted"]);
    assert_eq!(expect(&lab, 0, &["get", "kept"]).text(), "kept");
}

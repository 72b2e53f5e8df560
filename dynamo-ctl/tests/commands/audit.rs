//! Listing the audit log, and detecting tampering.

use std::fs;

use dynamo_testkit::{Lab, Output};
use serde_json::Value;

fn json(output: &Output) -> Value {
    serde_json::from_slice(&output.stdout).unwrap_or_else(|error| panic!("{error}: {output:?}"))
}

#[test]
fn audit_lists_changes_and_detects_tampering() {
    let lab = Lab::new();
    let mut cluster = lab.dev(&["--nodes", "2", "--partitions", "16"]);
    let listed = json(&lab.ctl(&["audit", "list", "-o", "json"]).expect_code(0));
    let made: Vec<&Value> = listed["items"]
        .as_array()
        .unwrap()
        .iter()
        .filter(|line| line["what"].as_str().unwrap().starts_with("create cluster dev"))
        .collect();
    assert_eq!(made.len(), 1, "{listed:#}");
    assert_eq!((&made[0]["who"], &made[0]["outcome"]), (&"admin dev".into(), &"done".into()));
    assert_eq!((&made[0]["state_before"], &made[0]["state_after"]), (&0.into(), &1.into()));
    assert_eq!(listed["nodes"].as_array().unwrap().len(), 2);
    assert!(listed["holds"].is_null());

    let table = lab.ctl(&["audit", "list", "--verify"]).expect_code(0).text().to_owned();
    assert!(
        table.contains("node-1: hash chain intact") && table.contains("node-2: hash chain intact"),
        "{table}"
    );
    assert!(table.contains("admin dev") && table.contains("create cluster dev"), "{table}");
    let chosen = |line: &[&str]| -> usize {
        let line: Vec<&str> = ["audit", "list", "-o", "json"].iter().chain(line).copied().collect();
        json(&lab.ctl(&line).expect_code(0))["items"].as_array().unwrap().len()
    };
    assert_eq!(chosen(&["--what", "CREATE CLUSTER", "--who", "admin", "--since", "1h"]), 1);
    assert_eq!(chosen(&["--what", "create cluster", "--since", "2999-01-01T00:00:00Z"]), 0);
    assert_eq!(chosen(&["--who", "nobody"]), 0);
    lab.ctl(&["audit", "list", "--since", "soon"]).expect_code(2);
    let one = lab
        .ctl(&["audit", "list", "--node", "node-2", "-n", "1", "-o", "name"])
        .expect_code(0)
        .text()
        .to_owned();
    assert_eq!(one.trim(), "node-2/1");
    let unknown = lab.ctl(&["audit", "list", "--node", "node-9"]).expect_code(4);
    assert!(unknown.stderr.contains("node `node-9` not found"), "{}", unknown.stderr);

    let bootstrap_log = [1, 2].map(|n| cluster.node(n).join("data/audit.jsonl"));
    let bootstrap_log = bootstrap_log
        .iter()
        .find(|file| fs::read_to_string(file).unwrap().contains("create cluster"))
        .unwrap();
    let text = fs::read_to_string(bootstrap_log).unwrap();
    let tampered = text.replacen("admin dev", "admin eve", 1);
    fs::write(bootstrap_log, tampered).unwrap();
    let broken = lab.ctl(&["audit", "list", "--verify"]).expect_code(10).text().to_owned();
    assert!(broken.contains("hash chain broken: line 2 or the next"), "{broken}");
    let lines = lab.ctl(&["audit", "list", "--verify", "-o", "jsonl"]).expect_code(10).text().to_owned();
    let head: Value = serde_json::from_str(lines.lines().next().unwrap()).unwrap();
    assert_eq!(head["holds"], false);

    cluster.kill9(2);
    let partly = lab.ctl(&["audit", "list"]).expect_code(3).text().to_owned();
    assert!(partly.contains("! cannot read the audit log of node-2: "), "{partly}");
}

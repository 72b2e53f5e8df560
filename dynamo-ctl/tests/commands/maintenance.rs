//! Routine maintenance on a real cluster: hints, draining, cluster settings and certificate revocation.

use dynamo_testkit::{Lab, Output, await_until, wait::TIMEOUT};
use serde_json::Value;

fn expect(lab: &Lab, code: i32, line: &[&str]) -> Output {
    let output = lab.ctl(line);
    assert_eq!(output.code, code, "{line:?}: {output:?}");
    output
}

fn json(lab: &Lab, line: &[&str]) -> Value {
    let output = lab.ctl(&[line, &["-o", "json"]].concat());
    serde_json::from_slice(&output.stdout).unwrap_or_else(|error| panic!("{error}: {output:?}"))
}

#[test]
fn hints_drains_settings_and_revocation_work() {
    let lab = Lab::new();
    let mut cluster = lab.dev(&["--partitions", "16"]);
    assert!(expect(&lab, 0, &["hint", "list"]).stderr.contains("no pending hints"));
    cluster.kill9(3);
    for number in 0..10 {
        expect(&lab, 0, &["put", &format!("cart:{number}"), "milk"]);
    }
    let of_node_3 = |document: &Value| {
        let items = document["items"].as_array().unwrap();
        items.iter().find(|line| line["owner"] == "node-3").map_or(0, |line| line["hints"].as_u64().unwrap())
    };
    assert!(
        await_until(TIMEOUT, || of_node_3(&json(&lab, &["hint", "list"])) >= 10),
        "each write leaves one"
    );
    let is_down = || json(&lab, &["hint", "list"])["items"][0]["standing"] == "down";
    assert!(await_until(TIMEOUT, is_down));
    let stays = expect(&lab, 3, &["hint", "send", "--from", "node-1"]);
    assert!(stays.stderr.contains("for node-3: node-3 is down"), "{stays:?}");

    // Both other owners have all the data, so dropping node-1's hints loses nothing.
    let line = ["hint", "drop", "--owner", "node-3", "--from", "node-1", "--confirm=node-3"];
    let dropped = expect(&lab, 0, &line);
    assert!(dropped.text().contains("done"), "{dropped:?}");
    let left = json(&lab, &["hint", "list", "--from", "node-1"]);
    assert_eq!(of_node_3(&left), 0, "{left}");
    // The result is partial without the dead node's log.
    let audit = expect(&lab, 3, &["audit", "list", "-o", "jsonl"]);
    assert!(audit.text().contains("drop hints for node"), "{audit:?}");

    cluster.restart(3);
    let is_delivered = || of_node_3(&json(&lab, &["hint", "list"])) == 0;
    assert!(await_until(TIMEOUT, is_delivered), "{:?}", lab.ctl(&["hint", "list"]));
    for number in 0..10 {
        let got = expect(&lab, 0, &["get", &format!("cart:{number}"), "--r", "3"]);
        assert_eq!(got.text(), "milk");
    }
    expect(&lab, 0, &["hint", "send"]);
    expect(&lab, 9, &["hint", "drop", "--owner", "node-3", "--confirm=node-3"]);
    drain(&lab);
    set(&lab);
    revoke(&lab, &cluster);
}

fn drain(lab: &Lab) {
    let drained = json(lab, &["node", "drain", "node-2"]);
    assert_eq!((&drained["draining"], &drained["drained"]), (&true.into(), &true.into()), "{drained}");
    let listed = || lab.ctl(&["node", "list"]).text().contains("up, draining");
    assert!(await_until(TIMEOUT, listed), "{:?}", lab.ctl(&["node", "list"]));
    expect(lab, 0, &["put", "drained", "yes", "--w", "3"]);
    assert_eq!(expect(lab, 0, &["get", "drained", "--r", "3"]).text(), "yes");
    let undone = expect(lab, 0, &["node", "drain", "node-2", "--undo"]);
    assert!(undone.text().contains("is back in service"), "{undone:?}");
    expect(lab, 4, &["node", "drain", "node-22"]);
}

fn set(lab: &Lab) {
    let version = json(lab, &["cluster", "show"])["state_version"].as_u64().unwrap();
    let stale = (version + 7).to_string();
    expect(lab, 5, &["cluster", "set", "--siblings-max", "8", "--if-version", &stale]);
    let changed = json(lab, &["cluster", "set", "--siblings-max", "8", "--r", "1", "--w", "1"]);
    assert_eq!((&changed["changed"], &changed["after"]["overlaps"]), (&true.into(), &false.into()));
    let shown = json(lab, &["cluster", "show"]);
    assert_eq!((&shown["siblings_max"], &shown["w"]), (&8.into(), &1.into()), "{shown}");
    expect(lab, 0, &["cluster", "set", "--r", "2", "--w", "2"]);
}

fn revoke(lab: &Lab, cluster: &dynamo_testkit::Cluster) {
    let own = expect(lab, 0, &["config", "show"]);
    let admin = own
        .text()
        .lines()
        .find_map(|line| line.split_whitespace().find(|word| word.ends_with("admin.pem")).map(str::to_owned));
    if let Some(admin) = admin {
        let refused = expect(lab, 9, &["cert", "revoke", "--cert", &admin, "--dry-run"]);
        assert!(refused.stderr.contains("the certificate that this profile uses"), "{refused:?}");
    }
    let dry = expect(lab, 0, &["cert", "revoke", "node-3", "--dry-run"]);
    assert!(dry.text().contains("in use by node-3"), "{dry:?}");
    expect(lab, 0, &["cert", "revoke", "node-3", "--confirm=node-3"]);
    let revoked = json(lab, &["cert", "list-revoked"]);
    assert_eq!(revoked["items"][0]["holder"], "node node-3", "{revoked}");
    let is_down = || {
        let nodes = json(lab, &["node", "list"]);
        nodes["items"]
            .as_array()
            .unwrap()
            .iter()
            .any(|node| node["name"] == "node-3" && node["liveness"] == "down")
    };
    assert!(await_until(TIMEOUT, is_down), "{:?}", lab.ctl(&["node", "list"]));
    assert!(await_until(TIMEOUT, || cluster.log(1).contains("was revoked")), "{}", cluster.log(1));
    expect(lab, 0, &["put", "without", "node-3"]);
    assert_eq!(expect(lab, 0, &["get", "without"]).text(), "node-3");
}

//! Data directories that disappear under running nodes, and loss that no replica can restore.

use std::fs;

use dynamo_ops::findings::Check;
use dynamo_testkit::{await_until, wait::TIMEOUT};

use super::Fixes;
use super::advice::prints;
use super::fixture::{Fixture, WAIT_TIMEOUT, append};
use super::incident::THRESHOLDS;

pub(crate) const TRIGGERS: &[Check] = &[Check::DataLoss];

pub(crate) const FIXES: Fixes = &[(Check::DataLoss, &["restore", "repair verify"])];

pub(crate) const READ_ONLY_FIXES: Fixes = &[(Check::Refuses, &["backup create"])];

const VALUE: &str = "a-value-to-find-in-the-journal";

#[test]
fn nodes_without_their_files_are_read_only_and_can_be_backed_up() {
    let mut fixture = Fixture::for_incidents("");
    let data = [1, 2, 3].map(|n| fixture.cluster.node(n).join("data"));
    fixture.expect(0, &format!("put kept {VALUE} --w 3"));
    assert_eq!(fixture.first_line(1, "redis", "SET first x"), "+OK");

    // The running node may create a file meanwhile.
    assert!(await_until(TIMEOUT, || fs::remove_dir_all(&data[0]).is_ok()));
    assert_ne!(fixture.run("put unsafe x --w 3 --timeout 1s").code, 0);
    let found = fixture.first(Check::Refuses, "node-1 has lost its data files", |_| ());
    assert_eq!(found.severity, "critical");
    fixture.expect(10, "status");
    assert!(fixture.first_line(1, "http", "GET /health/ready HTTP/1.0\r\n").contains("503"));
    for key in 0..12 {
        let redis = |command: String| fixture.first_line(1 + key % 3, "redis", &command);
        let replies =
            [format!("SET a{key} x"), format!("SET b{key} x NX"), format!("INCR c{key}")].map(redis);
        assert_eq!(replies, ["+OK", "+OK", ":1"], "two nodes are a quorum");
    }

    fixture.expect(0, "bucket set newer --linearizable");
    assert!(await_until(TIMEOUT, || fixture.first_line(1, "redis", "PING").starts_with("-LOADING")));
    for key in 0..6 {
        fixture.expect(0, &format!("put --bucket newer late{key} {VALUE}"));
    }

    for directory in &data[1..] {
        fs::rename(directory, directory.with_extension("moved")).unwrap();
        fs::create_dir(directory).unwrap();
    }
    assert_ne!(fixture.run("put unsafe x --w 1 --timeout 1s").code, 0);
    assert_ne!(fixture.run("bucket set unsafe --quota-keys 1 --timeout 1s").code, 0);
    let is_saved = |fixture: &Fixture| fixture.run("backup cat backups --key kept").text().contains(VALUE);
    fixture.fix(is_saved, |fixture| fixture.run_steps(&found));
    assert!(fixture.expect(0, "backup cat backups --bucket newer --key late0").text().contains(VALUE));
    assert!(fixture.expect(10, &verify()).stderr.contains("has lost its data files"));

    for n in 1..=3 {
        fixture.cluster.terminate(n);
        fixture.cluster.restart(n);
        let has_all = format!(".items[{}].records == ([.items[].records] | max)", n - 1);
        fixture
            .ctl(&["status", "--until", &has_all, "--watch=200ms", "--timeout", WAIT_TIMEOUT])
            .expect_code(0);
    }
    fixture.await_healthy();
    assert_eq!(fixture.expect(0, "get kept").text().trim(), VALUE);

    fixture.expect(0, "repair verify --acknowledge-loss");
    corrupt_journals(&mut fixture);
    fixture.find_as("critical", Check::DataLoss, None, &[]);
    fixture.end(TRIGGERS, READ_ONLY_FIXES);
}

#[test]
fn a_loss_without_replicas_is_reported_until_it_is_acknowledged() {
    let mut fixture = Fixture::of(&["--nodes", "1", "--partitions", "8"]);
    append(&fixture.lab.config_home().join("dynamo/config.toml"), THRESHOLDS);
    fixture.expect(0, &format!("put kept {VALUE}"));
    fixture.expect(0, "backup create backups");
    corrupt_journals(&mut fixture);
    fixture.await_healthy();
    fixture.expect(4, "get kept");
    assert_eq!(fixture.json(10, &verify())["items"][0]["integrity"]["corruptions"], 1);
    assert!(fixture.cluster.log(1).contains("recovery=LostData corruptions=1"));
    fixture.find(Check::DamagedRecords, Some("node-1"), &[]);

    fixture.expect(0, "repair verify --acknowledge-loss --dry-run");
    crash(&mut fixture);
    let found = fixture.first(Check::DataLoss, "node-1 may have lost data permanently", |_| ());
    fixture.fix(prints("get kept", VALUE), |fixture| {
        _ = fixture.run_quoted(&[&found], "restore backups --deleted");
    });
    fixture.fix(|fixture| fixture.run(&verify()).code == 0, |fixture| fixture.run_steps(&found));
    crash(&mut fixture);
    fixture.expect(0, &verify());
    fixture.await_cleared(Check::DataLoss, None, &[]);
    fixture.end(TRIGGERS, FIXES);
}

fn verify() -> String {
    format!("repair verify --wait --progress none --timeout {WAIT_TIMEOUT}")
}

fn crash(fixture: &mut Fixture) {
    fixture.cluster.kill9(1);
    fixture.cluster.restart(1);
    fixture.await_healthy();
}

/// Stops all nodes, flips a bit of [`VALUE`] in their journals, and starts them.
fn corrupt_journals(fixture: &mut Fixture) {
    let nodes = 1..=fixture.cluster.addresses().len();
    for n in nodes.clone() {
        fixture.cluster.terminate(n);
        let journal = fixture.cluster.node(n).join("data/db/0.jnl");
        let mut bytes = fs::read(&journal).unwrap();
        let at = bytes.windows(VALUE.len()).position(|bytes| bytes == VALUE.as_bytes()).unwrap();
        bytes[at] ^= 1;
        fs::write(journal, bytes).unwrap();
    }
    nodes.for_each(|n| fixture.cluster.restart(n));
}

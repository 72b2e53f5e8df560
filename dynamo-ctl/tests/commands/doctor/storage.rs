//! Storage findings: blocked tombstone collection, a stale store, corrupt records and unreadable tables.

use std::fs;
use std::path::Path;

use dynamo_ops::findings::Check;
use dynamo_testkit::disk::{copy_dir, corrupt_records, flip, overwrite_from, tables};
use dynamo_testkit::{await_until, wait::TIMEOUT};

use super::Fixes;
use super::advice::prints;
use super::fixture::{Fixture, WAIT_TIMEOUT};

/// Purges tombstones early, flushes tables early, and retries failed reads quickly.
pub(super) const LINES: &str = "[core]\nrequest_timeout_max_ms = 4000\nreap_after_ms = 4500\nreap_interval_ms = 500\nretry_after_ms = 1000\n\n\
                     [store]\nmemtable_bytes = 400000\ncache_bytes = 0\n";

/// The number of keys that are never deleted.
const KEYS: u64 = 160;

pub(crate) const TRIGGERS: &[Check] =
    &[Check::DamagedRecords, Check::Quarantine, Check::Reaping, Check::StalledRepair];

pub(crate) const FIXES: Fixes = &[
    (Check::Quarantine, &["repair quarantine restore", "repair quarantine drop"]),
    (Check::DamagedRecords, &["repair verify"]),
];

#[test]
fn storage_findings() {
    let mut fixture = Fixture::new("8", LINES);
    fixture.expect(
        0,
        &format!(
            "bench --prefix kept: --keys {KEYS} --value-size 4KiB --count 1 --warm-up 0s --reads 0 --w 3"
        ),
    );
    fixture.expect(0, "put deleted x --w 3");
    fixture.expect(0, "put wanted y --w 3");
    let copied = fixture.lab.path().join("copy");
    blocked_purge(&mut fixture, &copied);
    stale_store(&mut fixture, &copied);
    corrupted(&mut fixture);
    unreadable(&mut fixture);
    fixture.await_cleared(Check::DataLoss, None, &[]);
    fixture.end(TRIGGERS, FIXES);
}

/// Deletes two keys while one of their replicas is down.
fn blocked_purge(fixture: &mut Fixture, copied: &Path) {
    fixture.cluster.kill9(1);
    replace(&fixture.cluster.node(1).join("data"), copied);
    fixture.expect(0, "delete deleted");
    fixture.expect(0, "delete wanted");
    let found = fixture.find_as("warning", Check::Reaping, Some("node-1"), &["reaping-age=1s"]);
    assert!(found.what.contains("cannot be purged") && found.shows("node-1 is unreachable"), "{found:?}");
    fixture.run(&found.command);
    fixture.cluster.restart(1);
    fixture.await_cleared(Check::Reaping, None, &["reaping-age=0"]);
    let is_purged = || records(fixture) == 3 * KEYS;
    assert!(await_until(3 * TIMEOUT, is_purged), "not reaped: {:?}", fixture.run("repair status"));
}

/// Restores node-1 from an old copy, which still has the keys that the others have purged.
fn stale_store(fixture: &mut Fixture, copied: &Path) {
    fixture.cluster.kill9(1);
    replace(copied, &fixture.cluster.node(1).join("data"));
    fixture.cluster.restart(1);
    let found = fixture.find(Check::Quarantine, None, &[]);
    assert!(found.severity == "warning" && found.shows(" on node-1"), "{found:?}");
    fixture.await_healthy();
    let list = format!("{} -o name", found.command);
    let is_listed =
        || fixture.run(&list).text().lines().filter(|key| ["deleted", "wanted"].contains(key)).count() == 2;
    assert!(await_until(TIMEOUT, is_listed), "{:?}", fixture.run(&list));
    fixture.fix(prints("get wanted", "y"), |fixture| {
        _ = fixture.run_quoted(&[&found], "repair quarantine restore wanted");
    });
    fixture.fix(
        |fixture| fixture.report("status")["items"][0]["quarantined"] == 0,
        |fixture| _ = fixture.run_quoted(&[&found], "repair quarantine drop --all --yes"),
    );
    fixture.expect(4, "get deleted --r 3");
    fixture.expect(0, "delete wanted");
    await_refilled(fixture);
    fixture.await_cleared(Check::Quarantine, None, &[]);
}

/// Corrupts the records of a stopped node. A read finds one of them, and the advice restores the rest.
fn corrupted(fixture: &mut Fixture) {
    fixture.cluster.terminate(2);
    corrupt_records(&fixture.cluster.node(2).join("data"), usize::MAX);
    fixture.cluster.restart(2);
    fixture.await_healthy();
    let verify = format!("repair verify --node node-2 --wait --progress none --timeout {WAIT_TIMEOUT}");
    let found = fixture
        .find_by(Check::DamagedRecords, Some("node-2"), &[], |fixture| _ = fixture.run("get kept:0 --r 3"));
    assert!(found.what.contains("corrupt record") && verify.starts_with(&found.command), "{found:?}");
    fixture.fix(|fixture| fixture.holders("kept:1").len() == 3, |fixture| fixture.run_steps(&found));
    let whole = fixture.json(0, &verify);
    assert_eq!(whole["items"][0]["told"]["records"], KEYS, "{whole}");
    assert_eq!(whole["items"][0]["told"]["damaged"], 0, "{whole}");
    fixture.cluster.kill9(2);
    fixture.cluster.restart(2);
    fixture.await_cleared(Check::DamagedRecords, None, &[]);
    fixture.await_healthy();
}

/// A node recovers from a flipped byte in a table by itself. Then most of its tables are overwritten while it
/// runs: verification stalls, and the node discards them at its next start.
fn unreadable(fixture: &mut Fixture) {
    assert!(await_until(TIMEOUT, || !tables(&fixture.cluster.node(3).join("data")).is_empty()), "no tables");
    fixture.cluster.terminate(3);
    flip(&tables(&fixture.cluster.node(3).join("data"))[0]);
    fixture.cluster.restart(3);
    fixture.await_cleared(Check::Down, None, &[]);
    fixture.await_cleared(Check::Unreachable, None, &[]);
    let verify = format!("repair verify --node node-3 --wait --progress none --timeout {WAIT_TIMEOUT}");
    fixture.expect(0, &verify);
    fixture.await_healthy();
    await_refilled(fixture);
    let whole = fixture.json(0, &verify);
    assert_eq!(whole["items"][0]["told"]["records"], KEYS, "{whole}");

    // Restart to clear the caches, which would hide the corruption.
    fixture.cluster.terminate(3);
    fixture.cluster.restart(3);
    fixture.await_healthy();
    for table in tables(&fixture.cluster.node(3).join("data")) {
        overwrite_from(&table, 16 * 1024);
    }
    fixture.expect(0, "repair verify --node node-3");
    let found = fixture.find(Check::StalledRepair, Some("node-3"), &[]);
    assert!(found.shows("cannot read all of partition"), "{found:?}");
    fixture.expect(0, &found.command);
    fixture.cluster.kill9(3);
    fixture.cluster.restart(3);
    fixture.find(Check::DamagedRecords, Some("node-3"), &[]);
    fixture.await_cleared(Check::StalledRepair, None, &[]);
    fixture.await_healthy();
    await_refilled(fixture);
}

fn await_refilled(fixture: &Fixture) {
    assert!(await_until(TIMEOUT, || records(fixture) == 3 * KEYS), "{:?}", fixture.run("status"));
}

/// The total number of records on all nodes.
fn records(fixture: &Fixture) -> u64 {
    let status: serde_json::Value =
        serde_json::from_slice(&fixture.run("status -o json").stdout).unwrap_or_default();
    let nodes = status["items"].as_array().into_iter().flatten();
    nodes.map(|node| node["records"].as_u64().unwrap_or(0)).sum()
}

/// Replaces the directory `to` with a copy of `from`.
fn replace(from: &Path, to: &Path) {
    if to.exists() {
        fs::remove_dir_all(to).unwrap();
    }
    copy_dir(from, to);
}

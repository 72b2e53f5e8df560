//! Disks: what waits to be forgotten, what an old copy brings back, records that have rotted, and a table that cannot be read.

use std::fs;
use std::path::Path;

use dynamo_client::findings::Code;
use dynamo_testkit::disk::{copy_folder, damage_records, flip, spoil_behind, tables};
use dynamo_testkit::{await_until, patience::PATIENCE};

use super::stage::{LONG, Stage};

/// What is deleted goes soon; there are tables on the disk soon; and what cannot be read is asked for a few times more.
const LINES: &str = "[core]\nrequest_timeout_max_ms = 4000\nreap_after_ms = 4500\nreap_interval_ms = 500\nretry_after_ms = 1000\n\n\
                     [store]\nmemtable_bytes = 400000\ncache_bytes = 0\n";

/// Keys that nobody deletes.
const KEYS: u64 = 160;

/// What is found here.
pub(crate) const PROVOKES: &[Code] =
    &[Code::DamagedRecords, Code::Quarantine, Code::Reaping, Code::StalledRepair];

#[test]
fn findings_of_disks() {
    let mut stage = Stage::new("8", LINES);
    stage.expect(
        0,
        &format!(
            "bench --prefix kept: --keys {KEYS} --value-size 4KiB --count 1 --warm-up 0s --reads 0 --w 3"
        ),
    );
    stage.expect(0, "put deleted x --w 3");
    let copied = stage.lab.path().join("copy");
    held_up(&mut stage, &copied);
    brought_back(&mut stage, &copied);
    damaged(&mut stage);
    unreadable(&mut stage);
    stage.end(PROVOKES);
}

/// A key is deleted while one who has it is away.
fn held_up(stage: &mut Stage, copied: &Path) {
    stage.cluster.kill9(1);
    replace(&stage.cluster.node(1).join("data"), copied);
    stage.expect(0, "delete deleted");
    let found = stage.find_as("warning", Code::Reaping, Some("node-1"), &["reaping-age=1s"]);
    assert!(found.what.contains("cannot be reaped") && found.shows("node-1 does not answer"), "{found:?}");
    stage.run(&found.command);
    stage.cluster.restart(1);
    stage.gone(Code::Reaping, None, &["reaping-age=0"]);
    let is_reaped = || records(stage) == 3 * KEYS;
    assert!(await_until(3 * PATIENCE, is_reaped), "not reaped: {:?}", stage.run("repair status"));
}

/// Its disk is lost, and the copy from before is brought back, which has what everybody else has forgotten.
fn brought_back(stage: &mut Stage, copied: &Path) {
    stage.cluster.kill9(1);
    replace(copied, &stage.cluster.node(1).join("data"));
    stage.cluster.restart(1);
    let found = stage.find(Code::Quarantine, None, &[]);
    assert!(found.severity == "warning" && found.shows(" at node-1"), "{found:?}");
    stage.await_healthy();
    let list = format!("{} -o name", found.command);
    let is_listed = || stage.run(&list).text().lines().any(|key| key == "deleted");
    assert!(await_until(PATIENCE, is_listed), "{:?}", stage.run(&list));
    let dropped = || stage.run("repair quarantine drop --all --yes").code;
    assert!(
        await_until(PATIENCE, || matches!(dropped(), 0 | 4)),
        "{:?}",
        stage.run("repair quarantine list")
    );
    stage.gone(Code::Quarantine, None, &[]);
}

/// A few rows of a node that is stopped are changed behind its back.
fn damaged(stage: &mut Stage) {
    stage.cluster.terminate(2);
    damage_records(&stage.cluster.node(2).join("data"), 3);
    stage.cluster.restart(2);
    stage.await_healthy();
    let verify = format!("repair verify --node node-2 --wait --progress none --timeout {LONG}");
    stage.expect(0, &verify);
    let found = stage.find(Code::DamagedRecords, Some("node-2"), &[]);
    assert!(found.what.contains("damaged record") && verify.starts_with(&found.command), "{found:?}");
    let whole = stage.json(0, &verify);
    assert_eq!(whole["items"][0]["told"]["damaged"], 0, "{whole}");
    stage.cluster.kill9(2);
    stage.cluster.restart(2);
    stage.gone(Code::DamagedRecords, None, &[]);
    stage.await_healthy();
}

/// A bit flips in a table: the node mends that by itself, and is refilled. Then most of its tables are no longer what was written while it
/// runs: it cannot take them apart any more, says that reading back does not get on, and leaves them aside at its next start.
fn unreadable(stage: &mut Stage) {
    assert!(await_until(PATIENCE, || !tables(&stage.cluster.node(3).join("data")).is_empty()), "no tables");
    stage.cluster.terminate(3);
    flip(&tables(&stage.cluster.node(3).join("data"))[0]);
    stage.cluster.restart(3);
    stage.gone(Code::Down, None, &[]);
    stage.gone(Code::Unreachable, None, &[]);
    let verify = format!("repair verify --node node-3 --wait --progress none --timeout {LONG}");
    stage.expect(0, &verify);
    stage.await_healthy();
    await_refilled(stage);
    let whole = stage.json(0, &verify);
    assert_eq!(whole["items"][0]["told"]["records"], KEYS, "{whole}");

    // What it has read since its start it would know by heart.
    stage.cluster.terminate(3);
    stage.cluster.restart(3);
    stage.await_healthy();
    for table in tables(&stage.cluster.node(3).join("data")) {
        spoil_behind(&table, 16 * 1024);
    }
    stage.expect(0, "repair verify --node node-3");
    let found = stage.find(Code::StalledRepair, Some("node-3"), &[]);
    assert!(found.shows("cannot be read to its end"), "{found:?}");
    stage.expect(0, &found.command);
    stage.cluster.kill9(3);
    stage.cluster.restart(3);
    stage.gone(Code::StalledRepair, None, &[]);
    stage.await_healthy();
    await_refilled(stage);
}

fn await_refilled(stage: &Stage) {
    assert!(await_until(PATIENCE, || records(stage) == 3 * KEYS), "{:?}", stage.run("status"));
}

/// How many records all nodes hold together.
fn records(stage: &Stage) -> u64 {
    let status: serde_json::Value =
        serde_json::from_slice(&stage.run("status -o json").stdout).unwrap_or_default();
    let nodes = status["items"].as_array().into_iter().flatten();
    nodes.map(|node| node["records"].as_u64().unwrap_or(0)).sum()
}

/// A copy of a folder, in place of what is there.
fn replace(from: &Path, to: &Path) {
    if to.exists() {
        fs::remove_dir_all(to).unwrap();
    }
    copy_folder(from, to);
}

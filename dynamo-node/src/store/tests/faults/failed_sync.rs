//! After a failed sync, the page cache differs from the disk.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use dynamo_core::durable::Recovery;
use dynamo_core::store::{Found, StoreOp, StoreQuery};
use dynamo_types::level::Durability;

use crate::store::tests::script::Script;
use crate::store::tests::{arc_of, fresh_dir, journal, open, row, unlimited};

const DIR: &str = "DYNAMO_STORE_SYNC_DIR";
const SEED: &str = "DYNAMO_STORE_SYNC_SEED";

/// Writes until the store fails or everything is written, and then ends without closing it.
#[test]
#[ignore = "the child process of a test"]
fn child() {
    let dir = std::env::var(DIR).unwrap();
    let seed = std::env::var(SEED).unwrap();
    let mut fixture = open(dir.as_ref(), unlimited()).unwrap();
    assert_eq!(fixture.durable.recovery == Recovery::Fresh, seed == "1");
    let mut script = Script::new(seed.parse().unwrap());
    for number in 0..20 {
        let row = row(&format!("{seed} {number}"));
        let record = script.foreign(&row);
        let (partition, arc) = arc_of(&row);
        let kind = dynamo_core::store::OpKind::Merge { record, purge_epoch: 0 };
        let op = dynamo_core::store::RowOp { row, partition, arc, durability: Durability::Synced, kind };
        let ticket = fixture.submit(StoreOp::Row(op));
        while !fixture.synced.contains_key(&ticket) {
            fixture.listen();
            if !fixture.poisoned.is_empty() {
                std::process::exit(5);
            }
        }
    }
    std::process::exit(0);
}

fn run_child(dir: &Path, seed: u32, library: &Path, disk: &Path, fail_at: u32) -> Option<i32> {
    let name = concat!(module_path!(), "::child");
    let mut child = Command::new(std::env::current_exe().unwrap());
    child.args(["--ignored", "--exact", name.strip_prefix("dynamo_node::").unwrap_or(name)]);
    child.env(DIR, dir).env(SEED, seed.to_string()).env("LD_PRELOAD", library).env("DISK", disk);
    child.env("FAIL_AT", fail_at.to_string()).stdout(Stdio::null()).status().unwrap().code()
}

/// Compiles one of the C files here into a library for `LD_PRELOAD`.
pub(in crate::store::tests) fn preloaded_library(name: &str, folder: &Path) -> PathBuf {
    let library = folder.join(format!("{name}.so"));
    let source = format!("{}/src/store/tests/{name}.c", env!("CARGO_MANIFEST_DIR"));
    let compiled = Command::new("cc")
        .args(["-std=gnu23", "-shared", "-fPIC", "-O1", "-o"])
        .arg(&library)
        .arg(source)
        .status();
    assert!(compiled.unwrap().success(), "whatever links this test compiles a page of C");
    library
}

/// Runs an ignored test in a child process with the simulated disk. `files` maps its environment variables to file
/// names in `lab`.
pub(in crate::store::tests) fn run_on_simulated_disk(test: &str, lab: &Path, files: &[(&str, &str)]) {
    let mut child = Command::new(std::env::current_exe().unwrap());
    child.args(["--ignored", "--exact", test.strip_prefix("dynamo_node::").unwrap_or(test)]);
    child.env("LD_PRELOAD", preloaded_library("disk", lab));
    let ended = child.envs(files.iter().map(|(variable, file)| (variable, lab.join(file)))).output().unwrap();
    let output = String::from_utf8_lossy(&ended.stdout);
    assert!(ended.status.success() && output.contains("1 passed"), "{output}");
}

#[test]
fn writes_acknowledged_after_a_failed_sync_survive_power_loss() {
    let dir = fresh_dir();
    let lab = fresh_dir();
    let library = preloaded_library("disk", lab.path());
    let disk = lab.path().join("disk");
    assert_eq!(run_child(dir.path(), 1, &library, &disk, 12), Some(5), "the store gives up");
    assert_eq!(run_child(dir.path(), 2, &library, &disk, 0), Some(0), "and goes on after a start");

    // Simulate a power failure.
    fs::copy(&disk, journal(dir.path())).unwrap();
    let mut fixture = open(dir.path(), unlimited()).unwrap();
    assert_eq!(fixture.durable.recovery, Recovery::Intact);
    for number in 0..20 {
        let row = row(&format!("2 {number}"));
        let held = fixture.ask(StoreQuery::Held { partition: arc_of(&row).0, row });
        assert!(matches!(held, Ok(Found::Held { record: Some(_), .. })), "{number}: {held:?}");
    }
}

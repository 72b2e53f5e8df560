//! Backups of a real cluster: interrupted, damaged, pruned, and restored after the cluster is lost.

use std::fs;
use std::process::Stdio;

use dynamo_testkit::patience::PATIENCE;
use dynamo_testkit::{Lab, Output, await_until, disk};
use serde_json::Value;

fn ctl(lab: &Lab, code: i32, line: &str) -> Output {
    lab.bash(&format!("set -o pipefail; dynamo-ctl {line}")).expect_code(code)
}

fn rows(lab: &Lab, code: i32, line: &str) -> Value {
    serde_json::from_slice::<Value>(&ctl(lab, code, &format!("{line} -o json")).stdout).unwrap()["items"]
        .take()
}

/// All keys with their values, and whether those expire.
fn contents(lab: &Lab) -> String {
    let filter = "select(.key) | [.bucket, .key, ([.siblings[] | [.value, .expires_ms > 0]] | sort)]";
    ctl(lab, 0, &format!("export --all-buckets --r 3 | jq -c '{filter}' | sort")).text().to_owned()
}

fn fill(lab: &Lab) {
    lab.bash(r#"seq 400 | jq -c '{key: "k\(.)", value: "v\(.)"}' | dynamo-ctl import --w 3"#).expect_code(0);
}

#[test]
fn a_cluster_that_is_lost_whole_comes_back_with_other_nodes() {
    let (old, new) = (Lab::new(), Lab::new());
    let mut cluster = old.dev(&["--partitions", "16"]);
    fill(&old);
    fs::write(old.path().join("photo"), [0, 255, 10, 200]).unwrap();
    for line in [
        "bucket set carts --create --siblings-max 7",
        "put -b carts two milk",
        "put -b carts two eggs",
        "put photo @photo --ttl 1d",
    ] {
        ctl(&old, 0, &if line.starts_with("put") { format!("{line} --w 3") } else { line.to_owned() });
    }
    let first = rows(&old, 0, "backup create backups")[0].take();
    ctl(&old, 0, "delete k1 --w 3");
    ctl(&old, 0, "put k2 other --update --w 3");
    let before = contents(&old);
    assert!(before.lines().count() == 401 && before.contains("true"), "{before}");
    cluster.kill9(2);
    let second = rows(&old, 0, "backup create backups")[0].take();
    assert!(
        second["added_bytes"].as_u64().unwrap() * 5 < first["added_bytes"].as_u64().unwrap(),
        "{first} {second}"
    );
    cluster.kill9(3);
    assert_ne!(
        old.ctl(&["backup", "create", "backups", "--timeout", "2s"]).code,
        0,
        "one replica is no quorum"
    );
    drop(cluster);

    disk::copy_folder(&old.path().join("backups"), &new.path().join("backups"));
    ctl(&new, 0, "backup prune backups --keep-last 1 --yes");
    assert_eq!(ctl(&new, 0, "backup verify backups -o name").text().trim(), second["id"]);
    let _cluster = new.dev(&["--nodes", "4", "--partitions", "32"]);
    ctl(&new, 0, "restore backups --dry-run");
    assert_eq!(contents(&new), "");
    // As if a first attempt was interrupted.
    ctl(&new, 0, "restore backups --prefix k3");
    ctl(&new, 0, "restore backups");
    assert!(await_until(PATIENCE, || contents(&new) == before), "{}", contents(&new));
    assert!(ctl(&new, 0, "bucket show carts -o json | jq -c .").text().contains("\"siblings_max\":7"));
}

#[test]
fn a_restore_undoes_nothing_unless_asked_and_uses_nothing_damaged() {
    let lab = Lab::new();
    let _cluster = lab.dev(&["--partitions", "16"]);
    fill(&lab);
    let mut slow = lab.command("dynamo-ctl");
    let mut slow =
        slow.args(["backup", "create", "backups", "--rate", "10/s"]).stdout(Stdio::null()).spawn().unwrap();
    assert!(await_until(PATIENCE, || lab.path().join("backups/unfinished.json").exists()));
    ctl(&lab, 5, "backup create backups");
    slow.kill().unwrap();
    slow.wait().unwrap();
    ctl(&lab, 4, "restore backups");
    assert!(ctl(&lab, 0, "backup create backups").stderr.contains("going on"));

    ctl(&lab, 0, "delete k1");
    ctl(&lab, 0, "put k2 newer --update");
    let row = rows(&lab, 0, "restore backups")[0].take();
    assert_eq!(
        ["restored", "unchanged", "deleted_since", "changed_since"].map(|count| row[count].clone()),
        [0, 398, 1, 1]
    );
    ctl(&lab, 0, "restore backups --bucket default --key k1 --into look");
    assert_eq!(ctl(&lab, 0, "get -b look k1").text(), "v1");
    ctl(&lab, 4, "get k1");
    ctl(&lab, 0, "restore backups --deleted");
    assert_eq!(ctl(&lab, 0, "get k1 && dynamo-ctl get k2").text(), "v1newer");
    ctl(&lab, 2, "restore backups --overwrite");
    ctl(&lab, 0, "restore backups --overwrite --yes");
    assert_eq!(ctl(&lab, 0, "get k2").text(), "v2");

    lab.bash(
        "for layer in backups/layers/*.gz; do printf rotten | dd of=$layer bs=1 seek=40 conv=notrunc; done",
    )
    .expect_code(0);
    ctl(&lab, 0, "delete k3");
    assert_eq!(rows(&lab, 1, "backup verify backups")[0]["state"], "damaged");
    ctl(&lab, 1, "restore backups --deleted");
    ctl(&lab, 4, "get k3");
    // The next backup builds on none of it.
    ctl(&lab, 0, "backup create backups && dynamo-ctl backup prune backups --keep-last 1 --yes");
    assert_eq!(ctl(&lab, 0, "backup cat backups --bucket default").text().lines().count(), 399);
}

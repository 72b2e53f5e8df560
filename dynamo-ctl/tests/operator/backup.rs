//! Backups of a real cluster: interrupted, corrupted, pruned, and restored after the cluster is lost.

use std::fs;
use std::process::{Child, Stdio};

use dynamo_testkit::wait::TIMEOUT;
use dynamo_testkit::{Lab, await_until, disk};
use serde_json::{Value, json};

use crate::shell::{ctl, fill, records, rows, siblings, sorted_lines};

/// All keys with their values, and whether those expire.
fn contents(lab: &Lab) -> String {
    sorted_lines(records(lab, "export --all-buckets --r 3").iter().map(|record| {
        let mut values: Vec<_> =
            siblings(record).map(|one| json!([one["value"], one["expires_ms"].is_number()])).collect();
        values.sort_by_key(Value::to_string);
        json!([record["bucket"], record["key"], values])
    }))
}

/// Starts a backup, and waits for its first checkpoint.
fn start_backup(lab: &Lab, options: &str) -> Child {
    let mut command = lab.command("dynamo-ctl");
    command.args(["backup", "create", "backups"]).args(options.split(' ')).stdout(Stdio::null());
    let child = command.spawn().unwrap();
    assert!(await_until(TIMEOUT, || lab.path().join("backups/unfinished.json").exists()));
    child
}

#[test]
fn lost_cluster_is_restored_onto_new_nodes() {
    let old = Lab::new();
    let new = Lab::new();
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
    let failed = old.bash("dynamo-ctl backup create backups --retry-for none");
    assert!(
        failed.code != 0 && failed.stderr.contains("from 2 replicas"),
        "one replica is no quorum: {failed:?}"
    );
    drop(cluster);

    disk::copy_dir(&old.path().join("backups"), &new.path().join("backups"));
    ctl(&new, 0, "backup prune backups --keep-last 1 --yes");
    assert_eq!(ctl(&new, 0, "backup verify backups -o name").text().trim(), second["id"]);
    let _cluster = new.dev(&["--nodes", "4", "--partitions", "32"]);
    ctl(&new, 0, "restore backups --dry-run");
    assert_eq!(contents(&new), "");
    // Simulate an interrupted first attempt.
    ctl(&new, 0, "restore backups --prefix k3");
    ctl(&new, 0, "restore backups");
    assert!(await_until(TIMEOUT, || contents(&new) == before), "{}", contents(&new));
    assert_eq!(ctl(&new, 0, "bucket show carts --jq .siblings_max").text(), "7\n");
}

#[test]
#[ignore = "slow"]
fn restore_keeps_newer_changes_and_rejects_corrupt_layers() {
    let lab = Lab::new();
    let _cluster = lab.dev(&["--partitions", "16"]);
    fill(&lab);
    let mut slow = start_backup(&lab, "--rate 10/s");
    ctl(&lab, 5, "backup create backups");
    slow.kill().unwrap();
    slow.wait().unwrap();
    ctl(&lab, 4, "restore backups");
    assert!(ctl(&lab, 0, "backup create backups").stderr.contains("resuming the backup"));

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
    // The next backup does not reuse corrupt layers.
    ctl(&lab, 0, "backup create backups && dynamo-ctl backup prune backups --keep-last 1 --yes");
    assert_eq!(ctl(&lab, 0, "backup cat backups --bucket default").text().lines().count(), 399);
}

#[test]
#[ignore = "slow"]
fn a_backup_outlasts_a_lost_quorum_and_a_deleted_bucket() {
    let lab = Lab::new();
    let mut cluster = lab.dev(&["--partitions", "16"]);
    ctl(&lab, 0, "put kept v --w 3 && dynamo-ctl bucket set doomed --create");
    lab.bash(r#"seq -f '{"key":"k%g","value":"v"}' 400 | dynamo-ctl import -b doomed"#).expect_code(0);
    let mut backup = start_backup(&lab, "--rate 5/s --concurrency 1 --timeout 2s --retry-for 2m");
    cluster.kill9(2);
    cluster.kill9(3);
    // This takes longer to give up than one request of the running backup.
    assert_ne!(lab.bash("dynamo-ctl backup create other --timeout 2s --retry-for 3s").code, 0);
    cluster.restart(2);
    cluster.restart(3);
    assert!(await_until(TIMEOUT, || [0, 4]
        .contains(&lab.bash("dynamo-ctl bucket delete doomed --confirm doomed").code)));
    assert!(backup.wait().unwrap().success());
    let saved = records(&lab, "backup cat backups");
    assert_eq!(saved.iter().map(|record| &record["key"]["utf8"]).collect::<Vec<_>>(), ["kept"]);
}

#[test]
#[ignore = "slow"]
fn a_backup_starts_over_on_request_and_works_on_a_network_mount() {
    let lab = Lab::new();
    let _cluster = lab.dev(&["--partitions", "16"]);
    fill(&lab);
    let mut slow = start_backup(&lab, "--rate 10/s");
    slow.kill().unwrap();
    slow.wait().unwrap();
    lab.bash(r#"seq -f '{"key":"late%g","value":"v"}' 200 | dynamo-ctl import --w 3"#).expect_code(0);
    assert_eq!(rows(&lab, 0, "backup create backups --no-resume")[0]["keys"], 600);

    fs::write(lab.path().join("mount.c"), include_str!("mount.c")).unwrap();
    lab.bash("cc -std=gnu23 -shared -fPIC -o mount.so mount.c").expect_code(0);
    let mounted =
        |code, line| lab.bash(&format!("LD_PRELOAD=$PWD/mount.so dynamo-ctl {line}")).expect_code(code);
    let refused = mounted(1, "backup create backups").stderr;
    assert!(refused.contains("cannot lock") && refused.contains("--no-lock"), "{refused}");
    mounted(0, "backup create backups --no-lock");
    mounted(0, "backup prune backups --keep-last 1 --yes --no-lock");
    mounted(0, "export --to all.jsonl --resume checkpoint");
    assert_eq!(rows(&lab, 0, "backup verify backups")[0]["keys"], 600);
}

#[test]
#[ignore = "slow"]
fn prune_removes_only_what_it_announces() {
    let lab = Lab::new();
    let _cluster = lab.dev(&["--partitions", "16"]);
    ctl(&lab, 0, "put a v && dynamo-ctl backup create b && mv b/backups first && mkdir b/backups");
    let layers = || fs::read_dir(lab.path().join("b/layers")).unwrap().count();
    ctl(&lab, 9, "backup prune b --keep-last 3 --yes");
    assert_eq!(layers(), 1, "the manifests of a copy may still arrive");

    ctl(&lab, 0, "put a other --update && dynamo-ctl backup create b");
    assert!(ctl(&lab, 2, "backup prune b --keep-last 3").stderr.contains("1 not listed by any backup"));
    assert!(ctl(&lab, 0, "backup prune b --keep-last 3 --dry-run").stderr.contains("1 not listed"));
    let damaged = lab.path().join("b/backups/2000.json");
    fs::write(&damaged, "rot").unwrap();
    assert!(ctl(&lab, 1, "backup prune b --keep-last 3 --yes").stderr.contains("or delete it"));
    assert_eq!(layers(), 2);

    fs::remove_file(damaged).unwrap();
    assert!(ctl(&lab, 0, "backup prune b --keep-last 3 --yes").stderr.contains("1 layer file"));
    assert_eq!(layers(), 1);
    ctl(&lab, 0, "backup prune b --keep-last 3 && dynamo-ctl backup verify b");
}

/// Takes a backup, compares it with the cluster, and returns how many keys it read.
fn checked_backup(lab: &Lab) -> u32 {
    let stderr = ctl(lab, 0, "backup create backups -v").stderr;
    let [saved, live] = ["backup cat backups", "export --all-buckets"].map(|line| {
        sorted_lines(records(lab, line).iter().map(|record| {
            let values: Vec<_> = siblings(record).map(|one| &one["value"]).collect();
            json!([record["bucket"], record["key"], values])
        }))
    });
    assert_eq!(saved, live);
    assert_eq!(
        rows(lab, 0, "backup list backups").as_array().unwrap().last().unwrap()["keys"],
        saved.lines().count()
    );
    stderr.rsplit_once(" from the cluster").unwrap().0.rsplit(' ').nth(1).unwrap().parse().unwrap()
}

#[test]
#[ignore = "slow"]
fn an_incremental_backup_skips_what_is_unchanged_and_misses_nothing() {
    let lab = Lab::new();
    let _cluster = lab.dev(&["--nodes", "4", "--partitions", "256"]);
    fill(&lab);
    ctl(&lab, 0, "bucket set carts --create && dynamo-ctl put -b carts old v --w 3");
    let backup = || checked_backup(&lab);
    assert_eq!(backup(), 401);
    assert!(await_until(TIMEOUT, || backup() == 0));

    ctl(&lab, 0, "delete k1 && dynamo-ctl put k2 other --update && dynamo-ctl put k3 sibling");
    ctl(&lab, 0, "bucket delete carts --confirm carts && dynamo-ctl bucket set carts --create");
    ctl(&lab, 0, r#"put -b carts 'new,"siblings":' v"#);
    assert!(backup() >= 3);

    ctl(&lab, 0, "put brief v --ttl 3s --w 3 && dynamo-ctl backup create backups");
    assert!(await_until(TIMEOUT, || lab.bash("dynamo-ctl get brief").code == 4));
    backup();

    lab.bash(
        "for layer in backups/layers/*.gz; do printf rotten | dd of=$layer bs=1 seek=20 conv=notrunc; done",
    )
    .expect_code(0);
    assert_eq!(backup(), 400);
}

#[test]
#[ignore = "slow"]
fn an_incremental_backup_reads_only_changed_keys_under_writes_and_with_a_node_down() {
    for nodes in ["3", "4"] {
        let lab = Lab::new();
        let mut cluster = lab.dev(&["--nodes", nodes, "--partitions", "16"]);
        let import = |keys: &str, value: &str| {
            lab.bash(&format!(
                r#"seq -f '{{"key":"k%g","value":"{value}"}}' {keys} | dynamo-ctl import -b carts --update"#
            ))
            .expect_code(0);
        };
        ctl(&lab, 0, "bucket set carts --create --conflicts lww");
        import("3000", "old");
        ctl(&lab, 0, "put -b carts brief v --ttl 5s");
        assert!(await_until(TIMEOUT, || ctl(&lab, 0, "backup create backups -v")
            .stderr
            .contains("read 0 keys")));
        assert!(await_until(TIMEOUT, || lab.bash("dynamo-ctl get -b carts brief").code == 4));
        assert!(checked_backup(&lab) < 5, "an expired key does not cost its slice");

        cluster.kill9(2);
        import("1 50 3000", "new");
        ctl(&lab, 0, "delete -b carts k2");
        let read = checked_backup(&lab);
        assert!((60..150).contains(&read), "{read}");

        // Keys change while the backup reads them, and the next one must notice.
        let script = r#"for i in $(seq 15); do seq -f '{"key":"k%g","value":"'$i'"}' 1 50 3000 | dynamo-ctl import -b carts --update; done &
            while kill -0 $! 2>/dev/null; do dynamo-ctl backup create backups || exit; done; wait $!"#;
        lab.bash(script).expect_code(0);
        checked_backup(&lab);
        cluster.restart(2);
        assert!(await_until(TIMEOUT, || checked_backup(&lab) == 0));

        let digests = lab.path().join("backups/digests");
        assert_eq!(fs::read_dir(&digests).unwrap().count(), 16, "only those of the newest backup stay");
        lab.bash("for file in backups/digests/*; do echo rotten >$file; done").expect_code(0);
        ctl(&lab, 0, "delete -b carts k3 && dynamo-ctl backup verify backups");
        checked_backup(&lab);
    }
}

//! Restores of data that predates its settings, and into buckets with other settings.

use std::fs;

use dynamo_testkit::wait::TIMEOUT;
use dynamo_testkit::{Lab, await_until, disk};
use serde_json::{Value, json};

use super::shell::{ctl, rows};

pub(super) const ONE_NODE: &[&str] = &["--nodes", "1", "--partitions", "8"];

pub(super) fn run(lab: &Lab, lines: &[&str]) {
    lines.iter().for_each(|line| _ = ctl(lab, 0, line));
}

pub(super) fn import(lab: &Lab, bucket: &str, records: impl IntoIterator<Item = Value>) {
    let lines: Vec<_> = records.into_iter().map(|record| format!("{record}\n")).collect();
    lab.ctl_with_stdin(&["import", "-b", bucket], lines.concat().as_bytes()).expect_code(0);
}

fn shown(lab: &Lab, line: &str) -> Value {
    serde_json::from_slice(&ctl(lab, 0, &format!("{line} -o json")).stdout).unwrap()
}

fn settings(lab: &Lab, bucket: &str) -> Value {
    let mut shown = shown(lab, &format!("bucket show {bucket}"));
    let varying = ["id", "keys", "bytes", "estimated", "over_quota"];
    shown.as_object_mut().unwrap().retain(|field, _| !varying.contains(&field.as_str()));
    shown
}

fn contents(lab: &Lab) -> Vec<String> {
    let export = ctl(lab, 0, "export --all-buckets");
    let mut versions = Vec::new();
    for record in export.text().lines().map(|line| serde_json::from_str::<Value>(line).unwrap()) {
        for version in record["siblings"].as_array().into_iter().flatten() {
            let data = ["value", "members", "fields"].map(|field| &version[field]);
            versions.push(json!([record["bucket"], record["key"], data]).to_string());
        }
    }
    versions.sort();
    versions
}

fn back_up(old: &Lab, new: &Lab) {
    run(old, &["backup create b", "backup verify b"]);
    disk::copy_dir(&old.path().join("b"), &new.path().join("b"));
}

/// Runs the commands that the messages advise.
fn follow_advice(lab: &Lab, messages: &str) {
    assert!(!messages.contains('{'), "{messages}");
    for command in messages.split('`').filter_map(|part| part.strip_prefix("dynamo-ctl ")) {
        ctl(lab, 0, command);
    }
}

#[test]
fn data_that_its_settings_would_now_refuse_is_restored() {
    let old = Lab::new();
    let new = Lab::new();
    let _clusters = (old.dev(ONE_NODE), new.dev(ONE_NODE));
    fs::write(old.path().join("large"), "x".repeat(1_100_000)).unwrap();
    run(&old, &["bucket set default --siblings-max 70"]);
    let siblings: Vec<_> = (0..66).map(|value| json!({ "value": value.to_string() })).collect();
    import(&old, "default", [json!({ "key": "many", "siblings": siblings })]);
    run(
        &old,
        &[
            "cluster set --value-max 2MiB",
            "bucket set default --conflicts lww --ttl 1h --strict",
            "set add tags a b",
            "bucket set shop --conflicts lww",
            "set add -b shop cart milk eggs",
            "map set -b shop user name Ada",
            "counter add -b shop visits 12345",
            "put -b shop large @large",
            "bucket set shop --conflicts siblings --value-max 2 --quota-keys 1",
            "cluster set --value-max 1000",
        ],
    );
    back_up(&old, &new);
    let saved = contents(&old);

    // The second run finds the bucket over its quota.
    ctl(&new, 0, "restore b --key cart --key user");
    assert!(await_until(TIMEOUT, || shown(&new, "bucket show shop")["over_quota"] == true));
    let restored = ctl(&new, 0, "restore b");
    assert!(contents(&new) == saved, "{}", restored.stderr);
    assert_eq!(settings(&new, "shop"), settings(&old, "shop"));
    assert_eq!(new.ctl_with_stdin(&["put", "large", "-"], &vec![0; 1_100_000]).code, 2, "the limit is back");
    follow_advice(&new, &restored.stderr);
    assert_eq!(settings(&new, "default"), settings(&old, "default"));
    assert_eq!(ctl(&new, 0, "restore b --dry-run").stderr, "");

    run(&old, &["delete -b shop cart", "delete -b shop large"]);
    // Simulate the settings that an interrupted restore leaves.
    run(
        &old,
        &[
            "cluster set --value-max 16777215",
            "bucket set shop --value-max 16777215 --siblings-max 4096 --quota-keys 999999999999999",
        ],
    );
    ctl(&old, 0, "restore b -b shop --deleted");
    assert_eq!(contents(&old), saved);
    assert_eq!(ctl(&old, 0, "restore b --dry-run").stderr, "");
}

#[test]
fn failed_keys_stop_neither_their_bucket_nor_the_others() {
    let old = Lab::new();
    let new = Lab::new();
    let _clusters = (old.dev(ONE_NODE), new.dev(ONE_NODE));
    for bucket in ["default", "other"] {
        ctl(&old, 0, &format!("bucket set {bucket} --value-max 2"));
        ctl(&new, 0, &format!("bucket set {bucket} --value-max 1"));
        import(
            &old,
            bucket,
            (0..300).map(|key| json!({ "key": key.to_string(), "value": "x".repeat(1 + key % 2) })),
        );
    }
    back_up(&old, &new);
    let report = rows(&new, 3, "restore b");
    assert_eq!([0, 1].map(|row| [&report[row]["restored"], &report[row]["failed"]]), [[150; 2]; 2]);
    assert_eq!(contents(&new).len(), 300);
}

#[test]
fn a_restore_that_would_weaken_conflict_handling_writes_nothing() {
    let old = Lab::new();
    let new = Lab::new();
    let _clusters = (old.dev(ONE_NODE), new.dev(ONE_NODE));
    run(&old, &["bucket set locks --linearizable", "bucket set ids --linearizable", "bucket set other"]);
    run(&old, &["put k a", "put k b", "put -b locks k v", "put -b ids k v", "put -b other k v"]);
    back_up(&old, &new);
    run(&new, &["bucket set locks --conflicts lww", "bucket set ids", "bucket set default --conflicts lww"]);
    for options in ["--dry-run", "--yes", "-b default", "-b ids", "-b ids --into locks"] {
        ctl(&new, 9, &format!("restore b {options}"));
    }
    let refusal = ctl(&new, 9, "restore b").stderr;
    assert!(refusal.contains("locks is last-writer-wins, but in the backup it is linearizable"), "{refusal}");
    assert_eq!(contents(&new), [] as [String; 0]);
    ctl(&new, 4, "bucket show other");

    assert!(ctl(&new, 0, "restore b -b default --force").stderr.contains("--conflicts siblings"));
    assert_eq!(contents(&new).len(), 2);
    // The operator changed this very bucket after the backup.
    run(&old, &["bucket set other --conflicts lww", "restore b --deleted"]);

    follow_advice(&new, &refusal);
    ctl(&new, 0, "restore b");
    assert_eq!(contents(&new), contents(&old));
    assert_eq!(settings(&new, "locks")["linearizable"], true);
}

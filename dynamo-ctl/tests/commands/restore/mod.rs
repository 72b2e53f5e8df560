//! Restores with concurrent writes, and from corrupt backups.

mod choice;

use std::fs;

use dynamo_testkit::{Lab, disk};
use serde_json::{Value, json};

use super::shell::{ctl, fill, records, rows, siblings, sorted_lines};

fn run(lab: &Lab, lines: &[&str]) {
    lines.iter().for_each(|line| _ = ctl(lab, 0, line));
}

/// The keys of a bucket with their siblings, in order and with their timestamps.
fn versions(lab: &Lab, bucket: &str) -> String {
    sorted_lines(records(lab, &format!("export -b {bucket} --r 3")).into_iter().map(|mut record| {
        for sibling in record["siblings"].as_array_mut().unwrap() {
            sibling.as_object_mut().unwrap().remove("written_by");
        }
        json!([record["key"], record["siblings"]])
    }))
}

/// The values of a bucket, sorted; `-` is a deletion.
fn values(lab: &Lab, bucket: &str) -> String {
    let records = records(lab, &format!("export -b {bucket} --r 3"));
    let mut values: Vec<_> =
        records.iter().flat_map(siblings).map(|one| one["value"]["utf8"].as_str().unwrap_or("-")).collect();
    values.sort_unstable();
    values.join(" ")
}

#[test]
fn concurrent_writes_win_against_restore_and_import() {
    let lab = Lab::new();
    let _cluster = lab.dev(&["--partitions", "16"]);
    fill(&lab);
    ctl(&lab, 0, "backup create b");
    for value in ["new", "old"] {
        let line = |record: &Value| json!({ "key": record["key"], "value": value }).to_string() + "\n";
        let lines: String = records(&lab, "backup cat b").iter().map(line).collect();
        fs::write(lab.path().join(value), lines).unwrap();
    }
    for (bucket, load) in [("one", "restore b -b default --into"), ("two", "import old --if-absent -b")] {
        ctl(&lab, 0, &format!("bucket set {bucket} --create --conflicts lww"));
        // Both process the keys in the same order, so they race often.
        ctl(
            &lab,
            0,
            &format!(
                "{load} {bucket} --concurrency 128 & dynamo-ctl import new --update -b {bucket} && wait $!"
            ),
        );
        assert_eq!(values(&lab, bucket).matches("new").count(), 400, "{load}");
    }
}

#[test]
fn siblings_are_restored_despite_changed_settings() {
    let lab = Lab::new();
    let _cluster = lab.dev(&["--partitions", "16"]);
    run(
        &lab,
        &[
            "put half first --context-out seen",
            "delete half --context-in seen",
            "put half second --context-in seen",
            "put many a",
            "put many b",
            "put many c",
        ],
    );
    ctl(
        &lab,
        0,
        r#"import <<< '{"key": "long", "siblings": [{"value": "0123456789", "written_ms": 1700000000000}]}'"#,
    );
    assert_eq!(values(&lab, "default"), "- 0123456789 a b c second");
    let limits = |bucket: &str| {
        let filter = "[.value_bytes_max, .siblings_max]";
        ctl(&lab, 0, &format!("bucket show {bucket} --jq '{filter}'")).text().to_owned()
    };
    for (copy, setting) in
        [("few", "--siblings-max 2"), ("short", "--value-max 8"), ("lww", "--conflicts lww")]
    {
        run(&lab, &[&format!("bucket set default {setting}"), "backup create b -b default"]);
        ctl(&lab, 0, &format!("restore b -b default --into {copy}"));
        assert_eq!(versions(&lab, copy), versions(&lab, "default"), "{setting}");
        assert_eq!(limits(copy), limits("default"));
    }
    // Simulate the settings that an interrupted restore leaves.
    run(&lab, &["bucket set lww --siblings-max 4096 --value-max 1MiB", "restore b -b default --into lww"]);
    assert_eq!(limits("lww"), "[8,2]\n");

    ctl(&lab, 0, "bucket set own --create --value-max 9");
    assert_eq!(
        rows(&lab, 3, "restore b -b default --into own")[0]["failed"],
        1,
        "other limits are not lifted"
    );
}

#[test]
fn a_resolved_conflict_stays_resolved_and_a_half_restored_one_is_completed() {
    let lab = Lab::new();
    let _cluster = lab.dev(&["--partitions", "16"]);
    run(
        &lab,
        &["put k a", "put k b", "put k c", "backup create b", "put k a --update", "restore b --deleted"],
    );
    assert_eq!(values(&lab, "default"), "a");
    run(&lab, &["delete k", "restore b --deleted"]);
    assert_eq!(values(&lab, "default"), "a b c");

    let restore = "restore b -b default --into copy";
    ctl(&lab, 0, "bucket set copy --create --siblings-max 2");
    ctl(&lab, 3, restore);
    run(&lab, &["bucket set copy --siblings-max 3", restore]);
    assert_eq!(values(&lab, "copy"), "a b c");
    run(&lab, &["put -b copy k b --update", restore]);
    assert_eq!(values(&lab, "copy"), "b");
    run(&lab, &["put -b copy k expired --update --ttl 1ms", restore]);
    assert_eq!(values(&lab, "copy"), "");
}

#[test]
fn intact_parts_of_a_corrupt_backup_are_restored() {
    let lab = Lab::new();
    let _cluster = lab.dev(&["--partitions", "16"]);
    fill(&lab);
    run(&lab, &["backup create b", "put k1 newer --update"]);
    let id = ctl(&lab, 0, "backup create b -o name").text().trim().to_owned();
    let manifest = fs::read_to_string(lab.path().join(format!("b/backups/{id}.json"))).unwrap();
    let manifest: Value = serde_json::from_str(manifest.lines().next().unwrap()).unwrap();
    let mut slices = manifest["buckets"][0]["slices"].as_array().unwrap().iter();
    let slice = slices.find(|slice| slice["layers"][1].is_object()).unwrap();
    let keys = slice["keys"].as_u64().unwrap();

    // The layer above a corrupt one is still valid. The layer below it has a stale k1.
    for (layer, copy, lost) in [(0, "base", keys - 1), (1, "top", keys)] {
        let file = format!("{copy}/layers/{}.jsonl.gz", slice["layers"][layer]["hash"].as_str().unwrap());
        disk::copy_dir(&lab.path().join("b"), &lab.path().join(copy));
        disk::flip(&lab.path().join(&file));
        let printed = ctl(&lab, 3, &format!("backup cat {copy}"));
        assert!(printed.stderr.contains(&file), "{}", printed.stderr);
        assert_eq!(printed.text().lines().count() as u64, 400 - lost);
        let row = rows(&lab, 3, &format!("restore {copy} -b default --into {copy}"))[0].take();
        assert_eq!(json!([row["restored"], row["unreadable"]]), json!([400 - lost, lost]));
        assert_eq!(versions(&lab, copy).lines().count() as u64, 400 - lost);
    }
    ctl(&lab, 4, "get -b top k1");
    ctl(&lab, 1, "restore top --key k1 --deleted");
    run(&lab, &["delete k1", "restore base --key k1 --deleted"]);
    assert_eq!(ctl(&lab, 0, "get k1").text(), "newer");
}

#[test]
fn restore_does_not_guess_between_series() {
    let old = Lab::new();
    let new = Lab::new();
    let cluster = old.dev(&["--partitions", "16"]);
    run(&old, &["put k v", "bucket set carts --create"]);
    let full = ctl(&old, 0, "backup create b -o name").text().trim().to_owned();
    disk::copy_dir(&old.path().join("b"), &new.path().join("b"));
    run(&old, &["put -b carts later v", "backup create b -b carts"]);
    assert!(ctl(&old, 2, "restore b").stderr.contains(&full));
    run(&old, &["backup cat b -b default --key k", "backup cat b -b carts --key later"]);
    drop(cluster);

    // A scheduled backup runs on the empty replacement cluster.
    let _cluster = new.dev(&["--partitions", "16"]);
    ctl(&new, 0, "backup create b");
    for line in ["restore b", "restore b -b default", "restore b --backup 20", "backup cat b"] {
        assert!(ctl(&new, 2, line).stderr.contains(&format!("{full} (1 key")), "{line}");
    }
    ctl(&new, 0, &format!("restore b --backup {full}"));
    assert_eq!(values(&new, "default"), "v");
}

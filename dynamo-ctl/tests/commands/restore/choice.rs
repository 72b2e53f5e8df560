//! Backups that must not pass for the newest or for whole ones.

use std::fs;

use dynamo_testkit::Lab;
use serde_json::Value;

use super::run;
use crate::restore_settings::ONE_NODE;
use crate::shell::{ctl, rows};

fn create(lab: &Lab, dir: &str, value: &str) -> String {
    ctl(lab, 0, &format!("put k {value} --update"));
    ctl(lab, 0, &format!("backup create {dir} -o name")).text().trim().to_owned()
}

/// Edits a manifest, and saves it under a new id.
fn rewrite(lab: &Lab, dir: &str, [old, new]: [&str; 2], field: &str, value: Value) {
    let path = |id| lab.path().join(format!("{dir}/backups/{id}.json"));
    let mut manifest: Value =
        serde_json::from_str(fs::read_to_string(path(old)).unwrap().lines().next().unwrap()).unwrap();
    manifest[field] = value;
    let text = manifest.to_string();
    fs::remove_file(path(old)).unwrap();
    fs::write(path(new), format!("{text}\n\"{}\"\n", blake3::hash(text.as_bytes()))).unwrap();
}

#[test]
fn a_wrong_clock_does_not_date_a_backup() {
    let lab = Lab::new();
    let _cluster = lab.dev(ONE_NODE);
    let line =
        format!("LD_PRELOAD={} CLOCK_AHEAD_S=86400 dynamo-ctl backup create b -o name", lab.clock_library());
    let first = lab.bash(&line).expect_code(0).text().trim().to_owned();
    assert!(first < create(&lab, "b", "v"), "{first}");

    let refused = ctl(&lab, 2, "restore b -b default --into copy --overwrite").stderr;
    assert!(refused.contains("into copy; create 1 bucket; overwrite newer values"), "{refused}");
    ctl(&lab, 4, "bucket show copy");
}

#[test]
fn a_misdated_backup_does_not_hide_the_latest() {
    let lab = Lab::new();
    let _cluster = lab.dev(ONE_NODE);
    // As release 0.4 left them: the first is dated in the future, or the second in the past.
    for (dir, which, id, at_ms) in [
        ("ahead", 0, "2100-01-01T000000.000Z", 4_102_444_800_000_u64),
        ("behind", 1, "2000-01-01T000000.000Z", 946_684_800_000),
    ] {
        let mut ids = [create(&lab, dir, "old"), create(&lab, dir, "new")];
        rewrite(&lab, dir, [&ids[which], id], "began_ms", at_ms.into());
        id.clone_into(&mut ids[which]);
        assert!(ctl(&lab, 2, &format!("restore {dir} --overwrite --yes")).stderr.contains(&ids[1]));
        let [verify, prune] =
            [format!("backup verify {dir} --max-age 1d"), format!("backup prune {dir} --keep-last 1 -y")];
        ctl(&lab, 10, &verify);
        run(&lab, &[&prune, &format!("backup cat {dir} --backup {} | grep new", ids[1])]);

        create(&lab, dir, "latest");
        run(&lab, &[&verify, &prune, &format!("backup cat {dir} | grep latest")]);
    }
}

#[test]
fn an_unconfirmed_backup_is_usable_but_not_whole() {
    let lab = Lab::new();
    let _cluster = lab.dev(ONE_NODE);
    let [_, id] = ["old", "new"].map(|value| create(&lab, "b", value));
    rewrite(&lab, "b", [&id, &id], "is_unconfirmed", true.into());
    run(&lab, &["backup prune b --keep-last 1 --yes", "delete k"]);
    assert_eq!(ctl(&lab, 10, "backup verify b --jq '.items[].state'").text(), "whole\nunconfirmed\n");
    ctl(&lab, 3, "restore b --deleted");
    assert_eq!(ctl(&lab, 0, "get k").text(), "new");
}

#[test]
fn a_minority_can_be_saved_but_not_as_the_whole() {
    let lab = Lab::new();
    let mut cluster = lab.dev(&["--partitions", "8", "--replicas", "1"]);
    lab.bash(r#"seq -f '{"key":"k%g","value":"v"}' 40 | dynamo-ctl import"#).expect_code(0);
    cluster.kill9(2);
    cluster.kill9(3);
    let saved = rows(&lab, 3, "backup create b --node node-1 --retry-for none")[0].take();
    assert!(saved["state"] == "unconfirmed" && saved["keys"] != 0, "{saved}");
    ctl(&lab, 10, "backup verify b");
    ctl(&lab, 6, "restore b -b default --into unknown --dry-run");
}

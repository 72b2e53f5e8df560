//! Quotas, siblings, backups, unapplied settings and the replication factor.

use std::fs;

use dynamo_ops::findings::Check;
use dynamo_testkit::{await_until, wait::TIMEOUT};

use super::Fixes;
use super::advice::{prints, succeeds};
use super::fixture::{Fixture, append};

pub(crate) const TRIGGERS: &[Check] =
    &[Check::Quota, Check::StaleBackup, Check::PendingRestart, Check::ReplicationFactor];

pub(crate) const FIXES: Fixes = &[
    (Check::Quota, &["bucket set", "delete"]),
    (Check::StaleBackup, &["backup create"]),
    (Check::PendingRestart, &["node reload"]),
];

#[test]
#[ignore = "long suite"]
fn faults_of_data_and_settings_are_named_first() {
    let mut fixture = Fixture::for_incidents("hot-rate = 10");
    siblings(&mut fixture);

    fixture.expect(0, "bucket set tight --quota-keys 7");
    fixture.first(Check::Quota, "bucket tight is near its quota (7 of 7 keys)", |_| ());
    for advice in ["bucket set tight --quota-keys 100", "delete --bucket tight --prefix key: --yes"] {
        fixture.expect(0, "bucket set tight --quota-keys 5");
        let over = fixture.first(Check::Quota, "bucket tight is over its quota (7 of 5 keys)", |_| ());
        fixture.follow(&over, "key:7");
        // Each node checks quotas periodically.
        let writes = succeeds("put key:1 again --update --bucket tight");
        assert!(await_until(TIMEOUT, || (0..5).all(|_| !writes(&fixture))));
        fixture.fix(writes, |fixture| _ = fixture.run_quoted(&[&over], advice));
    }
    fixture.await_cleared(Check::Quota, None, &[]);

    let never = fixture.find(Check::StaleBackup, None, &["backup-age=1d"]);
    let can_restore = |fixture: &Fixture| {
        fixture.run("restore backups --bucket tight --into copy");
        prints("get key:1 --bucket copy", "again")(fixture)
    };
    fixture.fix(can_restore, |fixture| fixture.run_steps(&never));
    fixture.await_cleared(Check::StaleBackup, None, &["backup-age=1d"]);
    let stale = fixture.find(Check::StaleBackup, None, &["backup-age=1ms"]);
    assert!(stale.what.starts_with("the last full backup is "), "{stale:?}");

    failed_reload(&mut fixture);
    append(&fixture.cluster.node(2).join("node.toml"), "[core]\nclock_entries_max = 77\n");
    fixture.cluster.reload(2);
    let pending = fixture.first(
        Check::PendingRestart,
        "node-2 needs a restart to apply core.clock_entries_max",
        |_| (),
    );
    fixture.follow(&pending, "77");
    fixture.fix(has_setting("core.clock_entries_max", "77"), |fixture| {
        fixture.ctl(&["node", "drain", "node-2"]).expect_code(0);
        fixture.cluster.terminate(2);
        fixture.cluster.restart(2);
    });
    fixture.await_healthy();

    // A hot key is only a note until requests queue behind it.
    let hot = "bench --prefix hot: --keys 1 --count 2000 --warm-up 0s --reads 100 --concurrency 1000";
    fixture.first(Check::HotKey, "`hot:0` in default", |fixture| _ = fixture.run(hot));
    fixture.find(Check::ReplicationFactor, None, &["replicas-least=5"]);
    fixture.end(TRIGGERS, FIXES);
}

fn siblings(fixture: &mut Fixture) {
    fixture.expect(0, "bucket set tight --create --siblings-max 2");
    for key in 1..=7 {
        for value in ["same", if key == 4 { "other" } else { "same" }] {
            fixture.expect(0, &format!("put key:{key} {value} --bucket tight --w 3"));
        }
    }
    fixture.first(Check::SiblingLimit, "7 keys in tight are at or near the sibling limit", |_| ());
    fixture.run("doctor --only sibling-limit --fix --yes");
    assert_eq!(fixture.expect(0, "get key:3 --bucket tight").text(), "same");
    assert_eq!(fixture.expect(5, "get key:4 --bucket tight").text(), "", "a fix discards no change");
    fixture.expect(0, "conflict resolve key:4 --bucket tight --newest");
}

fn failed_reload(fixture: &mut Fixture) {
    let file = fixture.cluster.node(2).join("node.toml");
    append(&file, "[log]\nslow_request_ms = soon\n");
    fixture.cluster.reload(2);
    let found = fixture.find(Check::PendingRestart, Some("node-2"), &[]);
    fs::write(&file, fs::read_to_string(&file).unwrap().replace("= soon", "= 55")).unwrap();
    fixture.fix(has_setting("log.slow_request_ms", "55"), |fixture| fixture.run_steps(&found));
}

/// Whether a setting is in effect on node-2.
fn has_setting(name: &str, value: &str) -> impl Fn(&Fixture) -> bool {
    move |fixture| {
        let report = fixture.report("node config node-2");
        report["items"]
            .as_array()
            .into_iter()
            .flatten()
            .any(|row| row["setting"] == name && row["value"] == value)
    }
}

//! Quotas, siblings, backups, unapplied settings and the replication factor.

use std::fs;

use dynamo_client::findings::Check;
use dynamo_testkit::Lab;

use super::fixture::{Fixture, WAIT_TIMEOUT, append};

pub(crate) const TRIGGERS: &[Check] =
    &[Check::Quota, Check::StaleBackup, Check::PendingRestart, Check::ReplicationFactor];

#[test]
fn faults_of_data_and_settings_are_named_first() {
    let mut fixture = Fixture::for_incidents("hot-rate = 10");
    siblings(&mut fixture);

    fixture.expect(0, "bucket set tight --quota-keys 7");
    fixture.first(Check::Quota, "bucket tight is near its quota (7 of 7 keys)", |_| ());
    fixture.expect(0, "bucket set tight --quota-keys 5");
    let over = fixture.first(Check::Quota, "bucket tight is over its quota (7 of 5 keys)", |_| ());
    fixture.follow(&over, "key:7");
    fixture.expect(0, "delete --bucket tight --prefix key: --yes");
    fixture.await_cleared(Check::Quota, None, &[]);

    let never = fixture.find(Check::StaleBackup, None, &["backup-age=1d"]);
    fixture.expect(0, &never.command);
    fixture.await_cleared(Check::StaleBackup, None, &["backup-age=1d"]);
    let stale = fixture.find(Check::StaleBackup, None, &["backup-age=1ms"]);
    assert!(stale.what.starts_with("the last full backup is "), "{stale:?}");

    append(&fixture.cluster.node(2).join("node.toml"), "[core]\nclock_entries_max = 77\n");
    fixture.cluster.reload(2);
    let pending = fixture.first(
        Check::PendingRestart,
        "node-2 needs a restart to apply core.clock_entries_max",
        |_| (),
    );
    fixture.follow(&pending, "77");

    let hot = "bench --prefix hot: --keys 1 --count 500 --warm-up 0s --reads 100 --concurrency 8";
    fixture.first(Check::HotKey, "`hot:0` in default", |fixture| _ = fixture.run(hot));
    fixture.find(Check::ReplicationFactor, None, &["replicas-least=5"]);
    fixture.end(TRIGGERS);
}

fn siblings(fixture: &mut Fixture) {
    fixture.expect(0, "bucket set tight --create --siblings-max 2");
    let writes = || (1..=7).flat_map(|key| ["old", "new"].map(|age| (key, format!("{age}-{key}"))));
    writes().for_each(|(key, value)| {
        _ = fixture.expect(0, &format!("put key:{key} {value} --bucket tight --w 3"));
    });
    fixture.first(Check::SiblingLimit, "7 keys in tight are at or near the sibling limit", |_| ());
    fixture.expect(0, "doctor --only sibling-limit --fix --confirm sibling-limit");
    let saved = fs::read_to_string(fixture.lab.path().join("siblings.json")).unwrap();
    assert!(writes().all(|(_, value)| saved.contains(&value)), "{saved}");
    assert_eq!(fixture.expect(0, "get key:4 --bucket tight").text(), "new-4");
}

#[test]
fn one_replica_fails_no_check_until_the_cluster_grows() {
    let lab = Lab::new();
    let mut cluster = lab.dev(&["--nodes", "1", "--partitions", "16"]);
    let doctor = |code| lab.ctl(&["doctor", "--only", "replication-factor"]).expect_code(code);
    assert!(doctor(0).text().contains("the replication factor is 1"));
    lab.ctl(&["health"]).expect_code(0);
    cluster.add(None);
    lab.ctl(&["node", "list", "--until", ".items | length == 2", "--timeout", WAIT_TIMEOUT]).expect_code(0);
    lab.ctl(&["node", "join", "node-2"]).expect_code(0);
    lab.ctl(&["plan", "commit", "--yes"]).expect_code(0);
    assert!(doctor(10).text().contains("cluster set --replicas 3"));
}

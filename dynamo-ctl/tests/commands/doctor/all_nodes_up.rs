//! Findings with all members up: siblings, hot keys, overdue repair, scheduling stalls and clocks.

use dynamo_ops::findings::Check;
use dynamo_testkit::{await_until, wait::TIMEOUT};

use super::Fixes;
use super::advice::{prints, succeeds};
use super::fixture::{Fixture, WAIT_TIMEOUT};

/// Makes past findings expire after one second.
const NOW: &str = "recent=1s";

pub(crate) const TRIGGERS: &[Check] = &[
    Check::Objective,
    Check::Clock,
    Check::Disk,
    Check::HotKey,
    Check::Late,
    Check::ManySiblings,
    Check::SiblingLimit,
    Check::SlowReplica,
];

pub(crate) const FIXES: Fixes = &[
    (Check::ManySiblings, &["conflict resolve"]),
    (Check::SiblingLimit, &["conflict resolve"]),
    (Check::ComparisonOverdue, &["repair start"]),
];

#[test]
#[ignore = "long suite"]
fn findings_with_all_members_up() {
    let mut fixture = Fixture::new("16", "[core]\nrepair_interval_ms = 3600000\n");
    healthy_baseline(&fixture);
    siblings(&mut fixture);
    load(&mut fixture);
    disk(&mut fixture);
    overdue_repair(&mut fixture);
    frozen(&mut fixture);
    clock(&mut fixture);
    fixture.end(TRIGGERS, FIXES);
}

/// A healthy cluster has no findings, apart from those that a busy test machine can cause.
fn healthy_baseline(fixture: &Fixture) {
    let line = [
        "doctor",
        "--except",
        "late,slow-replica,objective,lossy-link",
        "--until",
        ".items == []",
        "--watch=200ms",
        "--timeout",
        WAIT_TIMEOUT,
    ];
    fixture.ctl(&line).expect_code(0);
    let report = fixture.expect(0, "doctor --except late,slow-replica,objective,lossy-link");
    assert!(report.text().starts_with("no ") && report.text().contains(" (3 nodes checked"), "{report:?}");
}

/// The next scheduled repair is an hour away, so only the advice can start one.
fn overdue_repair(fixture: &mut Fixture) {
    let found = fixture.find(Check::ComparisonOverdue, Some("node-1"), &["comparison-intervals=0.001x"]);
    let has_repaired = |fixture: &Fixture| {
        let task = &fixture.report("repair status")["items"][0]["tasks"][0];
        task["done"].as_u64() >= Some(16) && task["done"] == task["total"] && task["stalled"].is_null()
    };
    fixture.fix(has_repaired, |fixture| fixture.run_steps(&found));
}

fn siblings(fixture: &mut Fixture) {
    fixture.expect(0, "bucket set tight --create --siblings-max 2");
    for value in ["one", "two"] {
        fixture.expect(0, &format!("put shared {value} --bucket tight"));
    }
    let many = fixture.find(Check::ManySiblings, None, &["conflicts-least=1"]);
    assert_eq!(many.severity, "warning");
    fixture.expect(0, &many.command);
    fixture.await_cleared(Check::ManySiblings, None, &[]);
    fixture.expect(5, "put shared three --bucket tight");
    let limit = fixture.find_as("critical", Check::SiblingLimit, None, &[]);
    assert_eq!(
        (limit.severity.as_str(), limit.what.contains("`shared` in tight has 2 siblings")),
        ("critical", true),
        "{limit:?}"
    );
    let listed = fixture.expect(0, &limit.command);
    assert!(listed.text().contains("shared"), "{listed:?}");
    fixture.run("doctor --only sibling-limit --fix --yes");
    let kept = fixture.expect(0, "get shared --bucket tight --all");
    assert!(kept.text().contains("one") && kept.text().contains("two"), "a fix discards no change: {kept:?}");

    fixture.expect(0, "put shared three --bucket tight --update");
    fixture.expect(0, "put shared three --bucket tight");
    fixture.fix(succeeds("put shared five --bucket tight"), |fixture| fixture.run_steps(&limit));
    assert!(fixture.expect(0, "conflict list --all-buckets").text().contains("shared"));
    fixture.fix(prints("get shared --bucket tight", "five"), |fixture| {
        fixture.run_quoted(&[&many], "conflict resolve shared --bucket tight --newest");
    });
    fixture.await_cleared(Check::ManySiblings, None, &["conflicts-least=1"]);
    fixture.await_cleared(Check::SiblingLimit, None, &[NOW]);
}

/// Light load on many keys, and heavy load on one.
fn load(fixture: &mut Fixture) {
    fixture.expect(0, "bench --prefix cold: --keys 250 --count 1 --warm-up 0s --concurrency 8");
    let hot = "bench --prefix hot: --keys 1 --count 1200 --warm-up 0s --reads 100 --concurrency 16";
    let rates = ["hot-rate=1/s", "hot-key=20%"];
    // At such a low threshold, the key from the previous step may be reported first.
    assert!(await_until(4 * TIMEOUT, || {
        let key = fixture.find_by(Check::HotKey, None, &rates, |fixture| _ = fixture.expect(0, hot));
        fixture.expect(0, &key.command);
        key.shows("`hot:0` in bucket ")
    }));
    fixture.find_by(Check::Objective, None, &["objective=0"], |fixture| _ = fixture.expect(0, hot));
    fixture.await_cleared(Check::HotKey, None, &[NOW, "hot-rate=1/s"]);
}

/// Triggers the finding by requiring 100% free space, instead of filling the disk.
fn disk(fixture: &mut Fixture) {
    let found = fixture.find(Check::Disk, Some("node-1"), &["disk-free=100%"]);
    assert!(found.shows("used by the store") && found.what.contains("only"), "{found:?}");
    fixture.expect(0, &found.command);
    fixture.await_cleared(Check::Disk, None, &[]);
}

/// Freezes a node during writes. The others meet the quorum, and it responds late.
fn frozen(fixture: &mut Fixture) {
    let pulse = |fixture: &Fixture| {
        fixture.cluster.freeze(3);
        fixture.run(
            "bench --prefix cold: --keys 250 --no-fill --count 100 --warm-up 0s --reads 0 --concurrency 64",
        );
        fixture.cluster.thaw(3);
    };
    let late = ["late=100ms"];
    let found = fixture.find_by(Check::Late, Some("node-3"), &late, pulse);
    assert!(found.shows("scheduling delay") || found.what.contains("stalled from"), "{found:?}");
    fixture.expect(0, &found.command);
    fixture.await_cleared(Check::Late, Some("node-3"), &[NOW]);
    fixture.await_healthy();
}

/// Restarts a node with a slow disk and a clock that is a minute ahead.
fn clock(fixture: &mut Fixture) {
    let library = fixture.lab.clock_library();
    fixture.cluster.kill9(3);
    fixture.cluster.restart_with(3, &[("LD_PRELOAD", &library), ("CLOCK_AHEAD_S", "60"), ("SYNC_MS", "200")]);
    // The finding may report slow responses before it identifies the disk.
    let names_the_disk = || {
        _ = fixture.run("put slow again --update --w 3");
        fixture.run("doctor --only slow-replica").text().contains("the disk of node-3 is slow since ")
    };
    assert!(await_until(4 * TIMEOUT, names_the_disk), "{:?}", fixture.run("doctor"));
    fixture.find_by(Check::SlowReplica, Some("node-3"), &[], |fixture| {
        _ = fixture.run("put slow again --update --w 3");
    });
    let found = fixture.find(Check::Clock, Some("node-3"), &[]);
    assert!(found.what.contains("ahead of the others") && found.severity == "warning", "{found:?}");
    fixture.expect(10, &found.command);
    let own = fixture.lab.bash(&format!("LD_PRELOAD={library} CLOCK_AHEAD_S=3600 dynamo-ctl doctor --only own-clock --threshold clock-difference=5m"));
    assert!(own.text().contains("this machine's clock is about "), "{own:?}");
    // The same skew is far below this threshold, and counts only once a bucket is last-writer-wins.
    let lenient = ["clock-difference=10m"];
    fixture.await_cleared(Check::Clock, Some("node-3"), &lenient);
    fixture.expect(0, "bucket set latest --create --conflicts lww");
    let found = fixture.find(Check::Clock, Some("node-3"), &lenient);
    assert!(found.what.contains("is at least "), "{found:?}");
    fixture.cluster.kill9(3);
    fixture.cluster.restart(3);
    fixture.await_cleared(Check::Clock, Some("node-3"), &[]);
    fixture.await_healthy();
}

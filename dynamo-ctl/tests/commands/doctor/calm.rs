//! Findings with all members up: weak quorums, siblings, hot keys, scheduling stalls, clocks and
//! certificates.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::Path;

use dynamo_client::findings::Check;
use dynamo_testkit::{await_until, wait::TIMEOUT};

use super::fixture::{Fixture, WAIT_TIMEOUT};

/// Makes past findings expire after one second.
const NOW: &str = "recent=1s";

pub(crate) const TRIGGERS: &[Check] = &[
    Check::Objective,
    Check::AuthorityChange,
    Check::AuthorityEnds,
    Check::CertificateEnds,
    Check::Clock,
    Check::Disk,
    Check::HotKey,
    Check::HotRange,
    Check::Late,
    Check::ManySiblings,
    Check::NoOverlap,
    Check::SiblingLimit,
    Check::SlowReplica,
    Check::Unreachable,
];

#[test]
fn findings_with_all_members_up() {
    let mut fixture = Fixture::new("16", "");
    healthy_baseline(&fixture);
    overlap(&mut fixture);
    siblings(&mut fixture);
    load(&mut fixture);
    disk(&mut fixture);
    frozen(&mut fixture);
    certificates(&mut fixture);
    clock(&mut fixture);
    refused(&mut fixture);
    fixture.end(TRIGGERS);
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
    fixture.run_with_retries(&line).expect_code(0);
    let report = fixture.expect(0, "doctor --except late,slow-replica,objective,lossy-link");
    assert!(report.text().starts_with("no ") && report.text().contains(" (3 nodes checked"), "{report:?}");
}

fn overlap(fixture: &mut Fixture) {
    fixture.expect(0, "bucket set fast --create --r 1 --w 1");
    let found = fixture.find(Check::NoOverlap, None, &[]);
    assert_eq!((found.severity.as_str(), found.command.as_str()), ("note", "bucket set fast --w 3"));
    fixture.expect(0, "doctor --only no-overlap");
    fixture.expect(0, &found.command);
    fixture.await_cleared(Check::NoOverlap, None, &[]);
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
    fixture.expect(10, "doctor --only sibling-limit --fix --yes");
    // `--mend` is the released name of `--fix`.
    fixture.expect(0, "doctor --only sibling-limit --mend --confirm sibling-limit");
    assert!(
        fs::read_to_string(fixture.lab.path().join("siblings.json")).unwrap().contains("\"one\""),
        "what lost is saved"
    );
    fixture.expect(0, "put shared three --bucket tight --update");
    fixture.await_cleared(Check::ManySiblings, None, &["conflicts-least=1"]);
    fixture.await_cleared(Check::SiblingLimit, None, &[NOW]);
}

/// Light load on many keys, and heavy load on one.
fn load(fixture: &mut Fixture) {
    fixture.expect(0, "bench --prefix cold: --keys 250 --count 1 --warm-up 0s --concurrency 8");
    let hot = "bench --prefix hot: --keys 1 --count 1200 --warm-up 0s --reads 100 --concurrency 16";
    let rates = ["hot-rate=1/s", "hot-range=8x", "hot-key=20%"];
    // At such a low threshold, the key from the previous step may be reported first.
    assert!(await_until(4 * TIMEOUT, || {
        let key = fixture.find_by(Check::HotKey, None, &rates, |fixture| _ = fixture.expect(0, hot));
        fixture.expect(0, &key.command);
        key.shows("`hot:0` in bucket ")
    }));
    // A range is hot only relative to others that have traffic at the same time.
    let uneven =
        "bench --prefix cold: --keys 250 --no-fill --distribution zipf --count 1200 --warm-up 0s --reads 100";
    let range = fixture.find_by(Check::HotRange, None, &rates, |fixture| _ = fixture.expect(0, uneven));
    assert!(range.shows("ops/s") && range.shows("replicas of its first partition: "), "{range:?}");
    fixture.expect(0, &range.command);
    fixture.find_by(Check::Objective, None, &["objective=0"], |fixture| _ = fixture.expect(0, hot));
    fixture.await_cleared(Check::HotKey, None, &[NOW, "hot-rate=1/s"]);
    fixture.await_cleared(Check::HotRange, None, &[NOW, "hot-rate=1/s"]);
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

/// Certificates close to expiry: first a node's, then the profile's.
fn certificates(fixture: &mut Fixture) {
    let (authority, node) = (fixture.authority(), fixture.cluster.node(2));
    symlink(&authority, fixture.lab.path().join("authority")).unwrap();
    let issued = fixture.lab.path().join("node-2");
    fs::create_dir(&issued).unwrap();
    let copied = |from: &Path, of: &str, to: &Path, called: &str| {
        for kind in ["pem", "key"] {
            fs::copy(from.join(format!("{of}.{kind}")), to.join(format!("{called}.{kind}"))).unwrap();
        }
    };
    copied(&node, "node", &issued, "node-2");
    fixture.expect(0, "cert renew node-2/node-2.pem --dir authority --days 10");
    copied(&issued, "node-2", &node, "node");
    fixture.cluster.reload(2);
    let found = fixture.find(Check::CertificateEnds, Some("node-2"), &[]);
    assert_eq!(
        (found.severity.as_str(), found.what.as_str()),
        ("warning", "the certificate of node-2 expires in 9d23h")
    );
    fixture.expect(0, &found.command);
    copied(&issued, "node-2", &node, "node");
    fixture.cluster.reload(2);
    fixture.await_cleared(Check::CertificateEnds, Some("node-2"), &[]);

    fixture.expect(0, &format!("cert renew {}/operator.pem --dir authority --days 2", authority.display()));
    let own = fixture.find(Check::CertificateEnds, None, &[]);
    assert_eq!(own.severity, "critical");
    assert!(own.what.starts_with("the certificate of the operator in profile dev expires in 1d"), "{own:?}");
    fixture.expect(0, &own.command);
    fixture.await_cleared(Check::CertificateEnds, None, &[]);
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
    pin_old_ca(fixture);
    fixture.cluster.restart(3);
    fixture.await_cleared(Check::Clock, Some("node-3"), &[]);
    fixture.await_healthy();
}

/// Gives node-3 a private copy of `ca.pem` from its next start, so that it misses the CA rotation.
fn pin_old_ca(fixture: &Fixture) {
    let (shared, own) = (fixture.authority().join("ca.pem"), fixture.cluster.node(3).join("ca.pem"));
    fs::copy(&shared, &own).unwrap();
    let file = fixture.cluster.node(3).join("node.toml");
    let text = fs::read_to_string(&file).unwrap();
    let changed = text.replace(shared.to_str().unwrap(), own.to_str().unwrap());
    assert_ne!(text, changed);
    fs::write(file, changed).unwrap();
}

/// Rotates the CA on all nodes but one, which then rejects an operator certificate from the new CA.
fn refused(fixture: &mut Fixture) {
    let successor = fixture.lab.path().join("successor");
    let next = "cert init --successor-of authority/ca.pem --dir successor --days 30 --no-passphrase";
    fixture.expect(0, next);
    fs::copy(successor.join("ca.pem"), fixture.authority().join("ca.pem")).unwrap();
    [1, 2].iter().for_each(|n| fixture.cluster.reload(*n));
    fixture
        .expect(0, "cert issue --dir successor --role operator --name operator --days 300 --out successor");
    for name in ["operator.pem", "operator.key"] {
        fs::copy(successor.join(name), fixture.authority().join(name)).unwrap();
    }
    let found = fixture.find(Check::Unreachable, Some("node-3"), &[]);
    assert!(
        found.severity == "warning"
            && found.shows("reported up by node-")
            && found.shows("rejected our certificate"),
        "{found:?}"
    );
    fixture.expect(10, &found.command);
    let replaced = fixture.find(Check::AuthorityChange, None, &[]);
    assert!(
        replaced.what.contains("issued the certificate of node-1, node-2, the admin in profile dev"),
        "{replaced:?}"
    );
    assert_eq!(
        replaced.command,
        format!("cert renew {}/node.pem --dir successor", fixture.cluster.node(1).display())
    );
    let ends = fixture.find(Check::AuthorityEnds, None, &[]);
    assert_eq!((ends.severity.as_str(), ends.what.as_str()), ("warning", "the cluster CA expires in 29d23h"));
    fs::copy(successor.join("ca.pem"), fixture.cluster.node(3).join("ca.pem")).unwrap();
    fixture.cluster.reload(3);
    fixture.await_cleared(Check::Unreachable, Some("node-3"), &[]);
}

//! Certificates and a CA that are about to expire. A tool whose clock is ahead shows what would fail.

use std::fs;
use std::path::Path;

use dynamo_ops::findings::Check;
use dynamo_testkit::disk::copy_dir;

use super::Fixes;
use super::fixture::Fixture;

pub(crate) const TRIGGERS: &[Check] =
    &[Check::AuthorityChange, Check::AuthorityEnds, Check::CertificateEnds, Check::Unreachable];

pub(crate) const FIXES: Fixes = &[
    (Check::CertificateEnds, &["cert renew"]),
    (Check::AuthorityEnds, &["cert init"]),
    (Check::AuthorityChange, &["cert renew", "cert retire"]),
];

#[test]
fn renewal_and_rotation_keep_the_cluster_reachable() {
    let mut fixture = Fixture::new("8", "");
    fixture.lab.clock_library();
    certificates(&mut fixture);
    pin_old_ca(&mut fixture);
    refused(&mut fixture);
    finish_rotation(&mut fixture);
    expiring_ca(&mut fixture);
    renewal_after_rotation(&mut fixture);
    fixture.end(TRIGGERS, FIXES);
}

/// Whether an operator could still connect to every node 40 days from now.
fn connects_later(fixture: &Fixture) -> bool {
    let clock = format!("LD_PRELOAD=$PWD/clock.so CLOCK_AHEAD_S={}", 40 * 86_400);
    fixture.shell("sed /^admin/d config/dynamo/config.toml > operator.toml");
    fixture.lab.bash(&format!("{clock} dynamo-ctl doctor --config operator.toml --jq .silent")).text().trim()
        == "[]"
}

/// Renews a certificate for a year, of which only some days are left.
fn renew_long_ago(fixture: &Fixture, arguments: &str, days_left: i64) {
    fixture.shell(&format!(
        "LD_PRELOAD=$PWD/clock.so CLOCK_AHEAD_S={} dynamo-ctl cert renew {arguments}",
        (days_left - 365) * 86_400
    ));
}

/// Certificates close to expiry: first a node's, then the profile's.
fn certificates(fixture: &mut Fixture) {
    let authority = fixture.authority();
    let node = fixture.cluster.node(2);
    copy_dir(&authority, &fixture.lab.path().join("authority"));
    let issued = fixture.lab.path().join("node-2");
    fs::create_dir(&issued).unwrap();
    let copied = |from: &Path, of: &str, to: &Path, called: &str| {
        for kind in ["pem", "key"] {
            fs::copy(from.join(format!("{of}.{kind}")), to.join(format!("{called}.{kind}"))).unwrap();
        }
    };
    copied(&node, "node", &issued, "node-2");
    renew_long_ago(fixture, "node-2/node-2.pem --dir authority", 10);
    copied(&issued, "node-2", &node, "node");
    fixture.cluster.reload(2);
    let found = fixture.find(Check::CertificateEnds, Some("node-2"), &[]);
    assert_eq!(
        (found.severity.as_str(), found.what.as_str()),
        ("warning", "the certificate of node-2 expires in 9d23h")
    );
    fixture.fix(connects_later, |fixture| fixture.run_steps(&found));
    fs::remove_dir_all(issued).unwrap();
    fixture.await_cleared(Check::CertificateEnds, Some("node-2"), &[]);

    renew_long_ago(fixture, &format!("{}/operator.pem --dir authority", authority.display()), 2);
    let own = fixture.find(Check::CertificateEnds, None, &[]);
    assert_eq!(own.severity, "critical");
    assert!(own.what.starts_with("the certificate of the operator in profile dev expires in 1d"), "{own:?}");
    fixture.fix(connects_later, |fixture| fixture.run_steps(&own));
    fixture.await_cleared(Check::CertificateEnds, None, &[]);
}

/// Gives node-3 a private copy of `ca.pem`, so that it misses the CA rotation.
fn pin_old_ca(fixture: &mut Fixture) {
    let shared = fixture.authority().join("ca.pem");
    let own = fixture.cluster.node(3).join("ca.pem");
    fs::copy(&shared, &own).unwrap();
    fixture.cluster.reconfigure(3, shared.to_str().unwrap(), own.to_str().unwrap());
    fixture.await_healthy();
}

/// Rotates the CA on all nodes but one, which then rejects an admin certificate from the new CA.
fn refused(fixture: &mut Fixture) {
    let successor = fixture.lab.path().join("successor");
    let next = "cert init --successor-of authority/ca.pem --dir successor --days 30 --no-passphrase";
    fixture.expect(0, next);
    fs::copy(successor.join("ca.pem"), fixture.authority().join("ca.pem")).unwrap();
    [1, 2].iter().for_each(|n| fixture.cluster.reload(*n));
    fixture.expect(0, "cert issue --dir successor --role admin --name admin --days 300 --out successor");
    for name in ["admin.pem", "admin.key"] {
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
        replaced.what.contains("issued the certificate of node-1, node-2, the operator in profile dev"),
        "{replaced:?}"
    );
    assert_eq!(replaced.command, "cert renew --nodes --dir successor");
    let ends = fixture.find(Check::AuthorityEnds, None, &[]);
    assert_eq!((ends.severity.as_str(), ends.what.as_str()), ("warning", "the cluster CA expires in 29d23h"));
    fs::copy(successor.join("ca.pem"), fixture.cluster.node(3).join("ca.pem")).unwrap();
    fixture.cluster.reload(3);
    fixture.await_cleared(Check::Unreachable, Some("node-3"), &[]);
}

fn distribute_ca(fixture: &Fixture) {
    for directory in [fixture.authority(), fixture.cluster.node(3)] {
        fs::copy(fixture.lab.path().join("successor/ca.pem"), directory.join("ca.pem")).unwrap();
    }
    reload(fixture);
}

/// Unlike SIGHUP, this waits for the nodes.
fn reload(fixture: &Fixture) {
    for node in ["node-1", "node-2", "node-3"] {
        fixture.ctl(&["node", "reload", node]).expect_code(0);
    }
}

/// Follows `authority-change` until the nodes reject a certificate from the old CA.
fn finish_rotation(fixture: &mut Fixture) {
    // This profile trusts both CAs, and keeps its old certificate.
    fixture.shell(&format!(
        "rm -rf old && cp -r {0} old && sed \"s|{0}|$PWD/old|g\" config/dynamo/config.toml > old.toml",
        fixture.authority().display()
    ));
    let rejects_old = |fixture: &Fixture| fixture.run("get missing --config old.toml").code == 13;
    fixture.fix(rejects_old, |fixture| {
        let is_retired = (0..20).any(|_| {
            fixture.until("doctor", ".silent == []");
            let found = fixture.find(Check::AuthorityChange, None, &[]);
            fixture.run_steps(&found);
            distribute_ca(fixture);
            found.command.starts_with("cert retire")
        });
        assert!(is_retired, "{:?}", fixture.run("doctor"));
    });
    fixture.expect(0, "put rotated yes --update --w 3");
}

/// The CA of the first rotation lasts only 30 days.
fn expiring_ca(fixture: &mut Fixture) {
    let capped = fixture.find(Check::CertificateEnds, Some("node-1"), &[]);
    assert!(capped.advice.ends_with("rotate the CA"), "{capped:?}");
    fixture.follow(&capped, "the cluster CA expires");
    let mut found = fixture.find(Check::AuthorityEnds, None, &[]);
    assert!(found.advice.starts_with("first rename the directory"), "{found:?}");
    // This answers the prompt.
    found.steps[0].push_str(" --no-passphrase");
    fixture.fix(connects_later, |fixture| {
        fixture.shell("rm -r authority && mv successor authority");
        fixture.run_steps(&found);
        distribute_ca(fixture);
        finish_rotation(fixture);
    });
}

/// The retired CA is still in `authority`, and a certificate from it would lock the node out.
fn renewal_after_rotation(fixture: &mut Fixture) {
    renew_long_ago(fixture, &format!("{}/node.pem --dir successor", fixture.cluster.node(1).display()), 10);
    reload(fixture);
    let found = fixture.find(Check::CertificateEnds, Some("node-1"), &[]);
    fixture.fix(connects_later, |fixture| fixture.run_steps(&found));
}

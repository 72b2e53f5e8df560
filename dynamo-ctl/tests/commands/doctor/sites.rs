//! The life of a second site, with two replicas per zone.

use dynamo_ctl::manual::SITES;
use dynamo_ops::findings::Check;
use dynamo_testkit::output::once_unblocked;
use dynamo_testkit::{await_until, wait::TIMEOUT};

use super::fixture::Fixture;

pub(crate) const TRIGGERS: &[Check] = &[Check::SiteLag];

/// Starts zone a with some data, and adds zone b with one `apply`. `one.toml` describes the cluster before that.
fn two_sites() -> Fixture {
    let mut fixture = Fixture::of(&["--nodes", "2", "--replicas", "2", "--partitions", "8"]);
    let sh = |fixture: &Fixture, line: &str| fixture.lab.bash(line).expect_code(0);
    sh(
        &fixture,
        r#"dynamo-ctl cluster export | sed 's/^zone = .*/zone = "a"/' > one.toml && dynamo-ctl apply one.toml --yes"#,
    );
    fixture.expect(0, "bucket set locks --linearizable");
    fixture.expect(0, "bucket set plain");
    fixture.expect(0, "put lock mine --if-absent");
    fixture.expect(0, "put old milk");
    fixture.expect(0, "cluster set --replicas-per-zone 2");
    sh(
        &fixture,
        "dynamo-ctl cluster export | grep -v ^names > two.toml && grep -x 'replicas_per_zone = 2' two.toml",
    );
    fixture.expect(0, "cluster set --replicas 2");
    sh(&fixture, "dynamo-ctl cluster export > one.toml && grep -x 'replicas = 2' one.toml");
    for _ in 0..2 {
        let n = fixture.cluster.add(Some("b"));
        let address = fixture.cluster.addresses()[n - 1];
        sh(
            &fixture,
            &format!(r#"printf '[node.node-{n}]\nzone = "b"\naddress = "{address}"\n' >> two.toml"#),
        );
    }
    // The nodes count conditional operations once a second.
    let preview = || sh(&fixture, "dynamo-ctl apply two.toml --dry-run").stderr;
    assert!(await_until(TIMEOUT, || preview().contains("started: default, locks\n")), "{}", preview());
    assert!(preview().contains("both sites"));
    assert_eq!(fixture.json(0, "cluster show")["local_quorums"], false);
    sh(&fixture, "dynamo-ctl apply two.toml --yes && dynamo-ctl apply two.toml --dry-run --exit-code");
    fixture.await_healthy();
    assert_eq!(sh(&fixture, "DYNAMO_ZONE=b dynamo-ctl get old").text(), "milk");
    fixture
}

#[test]
fn one_apply_adds_a_site_and_another_retires_it() {
    let fixture = two_sites();
    let sh = |line: &str| fixture.lab.bash(line).expect_code(0);
    fixture.until("status", r#".health == "healthy" and .local_quorums"#);
    assert_eq!(fixture.json(10, "health --if-lost b")["with_majority"], 0);
    assert_eq!(fixture.json(11, "health --if-lost node-3")["n"], 2);
    assert!(fixture.expect(9, "node drain node-3").stderr.contains("in zone b"));
    fixture.expect(9, "rebalance --by requests --dry-run");
    fixture.expect(0, "rebalance --dry-run");
    fixture.expect(9, "cluster set --replicas 2");
    fixture.lab.bash("dynamo-ctl apply one.toml --yes").expect_code(2);
    fixture.expect(0, "node leave node-3");
    fixture.expect(9, "plan show");
    fixture.expect(0, "node leave node-4");
    fixture.expect(0, "plan clear");

    sh("DYNAMO_ZONE=a dynamo-ctl put cart milk && DYNAMO_ZONE=b dynamo-ctl put cart eggs");
    let show = || fixture.expect(0, "conflict show cart").text().replace('\n', " ");
    assert!(await_until(TIMEOUT, || ["in zone a", "in zone b"].iter().all(|site| show().contains(site))));
    assert!(!show().contains("did not respond"));

    sh("DYNAMO_ZONE=b dynamo-ctl put new eggs");
    sh("dynamo-ctl apply one.toml --remove --confirm dev && dynamo-ctl apply one.toml --dry-run --exit-code");
    assert_eq!(sh("dynamo-ctl get old && dynamo-ctl get new").text(), "milkeggs");
}

#[test]
fn the_procedure_of_the_manual_removes_a_destroyed_site() {
    let mut fixture = two_sites();
    fixture.cluster.kill9(3);
    fixture.find_down(3);
    assert!(await_until(TIMEOUT, || fixture.run("node remove node-3 --confirm node-3").code == 0));
    fixture.expect(0, "plan clear");
    fixture.cluster.kill9(4);
    fixture.lab.bash("DYNAMO_ZONE=a dynamo-ctl put new eggs").expect_code(0);
    fixture.until("status", r#".zone_links[0] | .state == "down" and .hints > 0"#);
    assert!(fixture.find(Check::SiteLag, None, &["hints-age=1ms"]).shows("no tombstone is purged"));
    let status = fixture.expect(10, "status");
    assert!(status.text().contains("lag: a unknown, b ") && !status.text().contains("b none"), "{status:?}");
    let backup = fixture
        .lab
        .bash("DYNAMO_ZONE=a dynamo-ctl backup create saved --bucket default --jq '.items[0].zone'");
    assert!(
        backup.text().trim() == "a" && backup.stderr.contains("zone b, which is unreachable"),
        "{backup:?}"
    );

    let procedure = SITES
        .split("```")
        .filter_map(|block| block.strip_prefix("sh\n"))
        .find(|block| block.contains("lost.json"));
    let procedure = procedure.unwrap().replace("=prod", "=dev");
    once_unblocked(|| fixture.lab.bash(&procedure)).expect_code(0);
    fixture.await_healthy();
    fixture.expect(0, "put other mine --if-absent");
    let values = fixture.lab.bash("for key in old new lock; do dynamo-ctl get $key; done");
    assert_eq!(values.text(), "milkeggsmine");
    fixture.end(TRIGGERS, &[]);
}

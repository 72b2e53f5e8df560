//! Nodes that are declared lost although they run, or that come back afterwards.

use dynamo_testkit::relay::Relay;
use dynamo_testkit::{Cluster, Lab, await_until};

use super::ring_change::TIMEOUT;

#[track_caller]
fn eventually(lab: &Lab, line: &str) {
    if !await_until(TIMEOUT, || lab.bash(line).code == 0) {
        lab.bash(line).expect_code(0);
    }
}

fn override_line(cluster: &Cluster) -> String {
    format!("dynamo-ctl plan commit --without-majority --force --confirm={}", cluster.profile())
}

#[test]
fn a_member_that_responds_is_not_declared_lost() {
    let lab = Lab::new();
    let mut cluster = lab.dev(&["--nodes", "4", "--partitions", "16"]);
    // Its peers then see it as down, while this host still reaches it.
    let relay = Relay::insert(&mut cluster);
    lab.await_health();
    relay.split(&[4]);
    eventually(&lab, "dynamo-ctl node remove node-4 --confirm=node-4");
    for flag in ["--dry-run", "--yes"] {
        // If the others are slow, the tool gets node-4's outdated view, and refuses for that reason.
        assert!(await_until(TIMEOUT, || {
            let refused = lab.bash(&format!("dynamo-ctl plan commit --force {flag}"));
            assert!(matches!(refused.code, 9 | 11), "{refused:?}");
            refused.stderr.contains("node-4 responds to this host")
        }));
    }
    cluster.kill9(4);
    eventually(&lab, "dynamo-ctl plan commit --yes --wait");
}

#[test]
fn a_node_whose_certificate_is_revoked_is_removed_while_it_runs() {
    let lab = Lab::new();
    let _cluster = lab.dev(&["--nodes", "4", "--partitions", "16"]);
    lab.bash("dynamo-ctl put cart milk --w 3 && dynamo-ctl cert revoke node-4 --confirm=node-4")
        .expect_code(0);
    eventually(&lab, "dynamo-ctl node remove node-4 --confirm=node-4 --wait");
    eventually(&lab, "dynamo-ctl get cart --r 3 --strict | grep -x milk");
}

#[test]
fn doctor_prints_the_commands_that_recover_from_lost_nodes() {
    let lab = Lab::new();
    let mut cluster = lab.dev(&["--nodes", "4", "--partitions", "16"]);
    lab.bash("dynamo-ctl put cart milk --w 3").expect_code(0);
    let advice = "dynamo-ctl doctor | grep -m 1 'lost for good' | grep -o '`[^`]*`' | tr -d '`'";
    let follow = |expected: &str| {
        assert!(
            await_until(TIMEOUT, || lab.bash(advice).text().contains(expected)),
            "{:?}",
            lab.ctl(&["doctor"])
        );
        for command in lab.bash(advice).text().lines() {
            let answer = match command.split(' ').collect::<Vec<_>>()[..] {
                [_, "node", _, node, ..] => format!("--confirm={node}"),
                _ => "--yes --wait".to_owned(),
            };
            eventually(&lab, &format!("{command} {answer}"));
        }
        lab.await_health();
    };
    cluster.kill9(4);
    follow("node remove node-4");
    cluster.kill9(3);
    let spare = cluster.add(None);
    follow(&format!("node replace node-3 --by node-{spare}"));
    assert_eq!(lab.bash("dynamo-ctl get cart --r 3 --strict").text(), "milk");
}

#[test]
fn writes_that_only_a_removed_node_has_are_exported_and_imported() {
    let lab = Lab::new();
    let mut cluster = lab.dev(&["--nodes", "3", "--partitions", "16"]);
    lab.bash("dynamo-ctl bucket set shop --create --conflicts lww && dynamo-ctl put shared milk --w 3")
        .expect_code(0);
    cluster.kill9(1);
    eventually(&lab, "dynamo-ctl put cart eggs --ttl 1h --update");
    eventually(&lab, "dynamo-ctl set add -b shop tags new");
    cluster.kill9(2);
    cluster.kill9(3);
    cluster.restart(1);
    let spares = [cluster.add(None), cluster.add(None)];
    let is_waiting = |node| format!("dynamo-ctl node list -o name | grep node-{node}");
    spares.into_iter().for_each(|node| eventually(&lab, &is_waiting(node)));
    eventually(&lab, &format!("{} --wait", override_line(&cluster)));

    cluster.restart(2);
    assert!(await_until(TIMEOUT, || cluster.log(2).contains("no longer a cluster member")));
    let address = cluster.addresses()[1];
    lab.bash(&format!("dynamo-ctl export --from-node {address} --all-buckets --to node-2.jsonl"))
        .expect_code(0);
    cluster.terminate(2);
    cluster.restart(2);
    eventually(&lab, &format!("dynamo-ctl export --from-node {address} --prefix cart | grep expires_ms"));

    assert_eq!(lab.ctl(&["get", "cart"]).code, 4);
    lab.bash("dynamo-ctl import node-2.jsonl").expect_code(0);
    let values =
        lab.bash("dynamo-ctl get cart && dynamo-ctl get shared && dynamo-ctl set members -b shop tags");
    assert_eq!(values.expect_code(0).text().trim(), "eggsmilknew");
}

#[test]
fn a_lost_site_with_changes_of_its_own_serves_nothing_until_the_other_stops() {
    let lab = Lab::new();
    let mut cluster =
        lab.dev(&["--nodes", "7", "--zones", "2", "--replicas-per-zone", "3", "--partitions", "16"]);
    cluster.cut("b");
    cluster.place_clients("b");
    eventually(&lab, &format!("{} --wait", override_line(&cluster)));
    cluster.place_clients("a");
    eventually(&lab, "dynamo-ctl bucket set carts --create");
    eventually(&lab, "dynamo-ctl put -b carts cart milk --update");
    cluster.heal();
    eventually(&lab, "dynamo-ctl doctor | grep 'has diverged from that of'");
    assert!(await_until(TIMEOUT, || cluster.log(1).contains("so it serves no requests")));
    // One of any two nodes of the site owns the key.
    let exports =
        [0, 2].map(|at| format!("dynamo-ctl export --from-node {} -b carts", cluster.addresses()[at]));
    eventually(&lab, &format!("({}) | grep milk", exports.join(" && ")));

    [2, 4, 6].into_iter().for_each(|node| cluster.terminate(node));
    eventually(&lab, "dynamo-ctl get -b carts cart | grep milk");
}

#[test]
fn the_audit_log_shows_what_became_of_a_change_without_a_majority() {
    let lab = Lab::new();
    let mut cluster = lab.dev(&["--nodes", "3", "--partitions", "16"]);
    [2, 3].into_iter().for_each(|node| cluster.kill9(node));
    let failed = lab.bash("dynamo-ctl transfer pause --timeout 60s");
    assert!(failed.code == 6 && failed.stderr.contains("--without-majority"), "{failed:?}");
    [2, 3].into_iter().for_each(|node| cluster.restart(node));
    eventually(
        &lab,
        "dynamo-ctl audit list --what 'pause transfers' --jq '.items[].outcome' | grep discarded",
    );
}

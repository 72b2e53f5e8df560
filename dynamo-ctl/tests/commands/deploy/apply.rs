//! `apply`, `cluster export` and `dynamo-node install`, beyond the first-cluster page.

use dynamo_testkit::await_until;
use dynamo_testkit::wait::TIMEOUT;

use crate::fake_hosts::FakeHosts;
use crate::shape_registry::ShapeRegistry;

const CHECK: &str = "dynamo-ctl apply cluster.toml --dry-run --exit-code";

#[test]
fn drift_is_reported_and_corrected_and_nothing_is_removed_unasked() {
    let hosts = FakeHosts::with_three_nodes();
    let mut shapes = ShapeRegistry::open();
    shapes.record_document(
        "cluster prepare",
        &hosts.admin(0, "dynamo-ctl cluster prepare cluster.toml -o json"),
    );
    hosts.admin(0, "dynamo-ctl bucket set sessions --ttl 2h && dynamo-ctl cluster set --w 3 && dynamo-ctl bucket set extra --linearizable");
    hosts.admin(0, "dynamo-ctl put --bucket extra key kept && dynamo-ctl bucket set redis-3 --conflicts lww");
    shapes.record_document("apply", &hosts.admin(10, &format!("{CHECK} -o json")));
    shapes.close(|_| false);
    let drift = hosts.admin(10, CHECK);
    for expected in ["ttl 2h -> 1h", "cluster set --w 2", "bucket delete extra"] {
        assert!(drift.text().contains(expected) && !drift.text().contains("redis-3"), "{}", drift.text());
    }
    hosts.admin(
        0,
        "dynamo-ctl cluster export > exported.toml && dynamo-ctl apply exported.toml --dry-run --exit-code",
    );

    hosts.admin(2, "dynamo-ctl apply cluster.toml");
    assert_eq!(hosts.admin(10, CHECK).text(), drift.text(), "something changed without confirmation");
    // The export has declared nothing, since it was a dry run.
    hosts.admin(0, "dynamo-ctl bucket set empty && dynamo-ctl cluster set --strict");
    hosts.admin(2, "dynamo-ctl apply cluster.toml --remove --yes");
    hosts.admin(0, "dynamo-ctl apply cluster.toml --remove --confirm first");
    assert_eq!(hosts.admin(0, "dynamo-ctl get --bucket extra key").text(), "kept");
    hosts.admin(4, "dynamo-ctl bucket show empty");
    hosts.admin(0, "dynamo-ctl cluster export > exported.toml");
    hosts.admin(0, "grep -x 'w = 3' exported.toml && grep -x 'strict = true' exported.toml");

    // Once a file has declared them, omitting them resets the settings. The bucket stays while it has keys.
    hosts.admin(0, "dynamo-ctl apply exported.toml");
    let reset = hosts.admin(0, "dynamo-ctl apply cluster.toml --yes");
    assert!(reset.stderr.contains("w 3 -> 2, strict true -> false"), "{}", reset.stderr);
    assert_eq!(hosts.admin(0, "dynamo-ctl get --bucket extra key").text(), "kept");
    let kept = hosts.admin(0, "dynamo-ctl apply cluster.toml --remove --confirm first");
    assert!(kept.text().contains("bucket delete extra"), "{}", kept.text());
    hosts.admin(
        0,
        "dynamo-ctl delete --bucket extra key && dynamo-ctl apply cluster.toml --remove --confirm first",
    );
    hosts.admin(0, CHECK);
    assert_eq!(
        hosts.admin(0, "dynamo-ctl bucket list -o name | sort").text(),
        "default\nredis-3\nsessions\n"
    );

    let weak = r"printf '[bucket.default]\nconflicts = \042lww\042\nr = 1\nw = 1\n' | cat cluster.toml -";
    let warnings = hosts.admin(0, &format!("{weak} | dynamo-ctl apply - --dry-run")).stderr;
    for expected in ["may miss an acknowledged write", "the others are lost", "new writes only"] {
        assert!(warnings.contains(expected), "{warnings}");
    }

    hosts.admin(0, &format!("dynamo-ctl bucket set import-records --conflicts lww && {CHECK}"));

    // An invalid line stops the valid changes before it too.
    hosts.admin(0, r#"sed 's/"1h"/"5h"/; s/zone = "rack-3"/weight = 0/' cluster.toml > bad.toml"#);
    assert!(
        hosts.admin(2, "dynamo-ctl apply bad.toml --yes").stderr.contains("bad.toml:16: node.node-c.weight")
    );
    hosts.admin(0, CHECK);

    // A run that was interrupted after staging continues, and one plan carries all changes.
    hosts.admin(0, r#"sed -i 's/"rack-2"/"rack-9", weight = 2/; 2a replicas = 2' cluster.toml"#);
    hosts.admin(0, "dynamo-ctl node weight node-a 5");
    assert!(
        hosts.admin(5, "dynamo-ctl apply cluster.toml --yes").stderr.contains("other changes are staged")
    );
    hosts.admin(0, "dynamo-ctl plan clear && dynamo-ctl node weight node-b 2 && dynamo-ctl node zone node-b rack-9 --new");
    hosts.admin(0, "dynamo-ctl cluster set --replicas 2");
    hosts.admin(0, "dynamo-ctl apply cluster.toml --yes");
    hosts.admin(0, CHECK);
    assert_eq!(hosts.admin(0, "dynamo-ctl op list --jq '.items | length'").text().trim(), "1");
    assert_eq!(hosts.admin(0, "dynamo-ctl get greeting").text(), "hello");

    hosts.admin(0, r#"sed -i 's/6380/6381/; s/"sessions"/&, "default"/' cluster.toml && rm -r bundles"#);
    let drift = hosts.admin(3, "dynamo-ctl apply cluster.toml --yes");
    assert!(
        drift.text().contains("redis_port 6380 -> 6381, databases sessions -> sessions,default"),
        "{drift:?}"
    );
    hosts.admin(0, "dynamo-ctl cluster prepare cluster.toml");
    let installed = hosts.admin(0, "ssh root@192.0.2.1 dynamo-node install - < bundles/node-a.bundle");
    assert!(installed.text().contains("needs `dynamo-ctl node restart`"), "{}", installed.text());
}

#[test]
fn a_gateway_name_is_drift_until_every_node_presents_it() {
    let hosts = FakeHosts::with_three_nodes();
    hosts.admin(0, r#"sed -i '/^redis_port/a names = ["kv.example", "2001:db8:0::1"]' cluster.toml"#);
    let drift = hosts.admin(10, CHECK);
    assert_eq!(drift.text().matches("lacks 2001:db8::1, kv.example").count(), 3, "{}", drift.text());

    // A renewal keeps the old names, and `install` prefers its certificates to those of earlier bundles.
    hosts.admin(0, "dynamo-ctl cluster prepare cluster.toml");
    hosts.admin(0, "sleep 1");
    hosts.admin(0, "dynamo-ctl cert renew --nodes --dir authority");
    hosts.admin(0, "dynamo-ctl cluster prepare cluster.toml");
    for (host, node) in [(1, "a"), (2, "b"), (3, "c")] {
        hosts.admin(10, CHECK);
        hosts
            .admin(0, &format!("ssh root@192.0.2.{host} dynamo-node install - < bundles/node-{node}.bundle"));
    }
    assert!(await_until(TIMEOUT, || hosts.run("admin", CHECK).code == 0), "a node kept its certificate");
    let exported = hosts.admin(0, "dynamo-ctl cluster export");
    assert!(exported.text().contains(r#"names = ["2001:db8::1", "kv.example"]"#), "{}", exported.text());
}

#[test]
fn changes_by_hand_survive_and_a_partial_view_proves_nothing() {
    let hosts = FakeHosts::with_three_nodes();
    hosts.admin(0, "dynamo-ctl cluster set --replicas 2 && dynamo-ctl plan commit --yes --wait");
    hosts.admin(0, "dynamo-ctl bucket delete sessions --confirm sessions && dynamo-ctl bucket set sessions");
    hosts.admin(
        0,
        "dynamo-ctl put -b sessions key kept && sed -i s/bucket.sessions/bucket.carts/ cluster.toml",
    );
    assert!(hosts.admin(2, CHECK).stderr.contains("has no [bucket.sessions]"));
    hosts.admin(0, "sed -i /^databases/d cluster.toml");
    hosts.admin(0, "dynamo-ctl apply cluster.toml --remove --confirm first");
    hosts.admin(
        0,
        "dynamo-ctl bucket show carts && dynamo-ctl get -b sessions key && dynamo-ctl bucket set empty",
    );
    hosts.admin(0, "dynamo-ctl cluster export > all.toml && grep -x 'replicas = 2' all.toml");

    hosts.expect("c", 0, "systemctl disable --now dynamo-node");
    let check =
        hosts.admin(3, "sed s/3:7400/3:7401/ all.toml | dynamo-ctl apply - -n --exit-code --timeout 3s");
    assert!(!check.text().contains("matches") && check.text().contains("node-c"), "{}", check.text());
    hosts.admin(3, "dynamo-ctl apply cluster.toml --remove --confirm first --timeout 3s");
    hosts.admin(0, "dynamo-ctl bucket show empty");
}

#[test]
fn a_wrong_or_truncated_bundle_changes_nothing_and_a_missing_node_prevents_the_bootstrap() {
    let hosts = FakeHosts::new();
    hosts.admin(0, r#"printf 'name = "two"\nreplicas = 2\nnode.a.address = "192.0.2.1:7400"\nnode.b.address = "192.0.2.2:7400"' > cluster.toml"#);
    hosts.admin(0, "dynamo-ctl cluster prepare cluster.toml");
    let truncated = hosts.admin(2, "head -c -20 bundles/a.bundle | ssh root@192.0.2.1 dynamo-node install -");
    assert!(
        truncated.stderr.contains("nothing was changed") && !truncated.stderr.contains("PRIVATE"),
        "{}",
        truncated.stderr
    );
    hosts.expect("a", 0, "test ! -e etc");
    hosts.admin(0, "ssh root@192.0.2.1 dynamo-node install - < bundles/a.bundle && cp -r ../a/etc before");
    hosts.admin(3, "ssh root@192.0.2.1 dynamo-node install - < bundles/b.bundle");
    hosts.admin(0, "for file in node.toml node.pem node.key; do test \"$(cat before/dynamo/$file)\" = \"$(cat ../a/etc/dynamo/$file)\" || exit; done");
    let missing = hosts.admin(11, "dynamo-ctl apply cluster.toml --yes --timeout 1s");
    assert!(missing.stderr.contains("does not respond at"), "{}", missing.stderr);
    hosts.admin(0, "mv authority elsewhere");
    hosts.admin(5, "dynamo-ctl cluster prepare cluster.toml");
    hosts.admin(0, "test ! -e authority");
}

#[test]
fn one_file_creates_two_sites_whose_replicas_move_only_within_them() {
    let hosts = FakeHosts::new();
    let nodes = [(1, "a", "east"), (2, "b", "east"), (3, "c", "west"), (4, "d", "west"), (5, "e", "west")];
    let lines = nodes.map(|(host, node, zone)| {
        format!(r#"node-{node} = {{ address = "192.0.2.{host}:7400", zone = "{zone}" }}"#)
    });
    let file =
        format!("name = \"first\"\npartitions = 8\nreplicas_per_zone = 2\n[node]\n{}", lines.join("\n"));
    hosts.admin(0, &format!("echo '{file}' > cluster.toml"));
    hosts.admin(0, "dynamo-ctl cluster prepare cluster.toml");
    for (host, node, _) in nodes {
        hosts
            .admin(0, &format!("ssh root@192.0.2.{host} dynamo-node install - < bundles/node-{node}.bundle"));
    }
    hosts.admin(0, "dynamo-ctl apply cluster.toml --yes");
    hosts.admin(0, CHECK);
    hosts.admin(0, "DYNAMO_ZONE=west dynamo-ctl put cart milk");

    let owners = || hosts.admin(0, "dynamo-ctl ring owners cart -o name").text().to_owned();
    let before = owners();
    let primary = before.lines().nth(2).unwrap();
    let spare = ["node-c", "node-d", "node-e"].into_iter().find(|node| !before.contains(node)).unwrap();
    for to in [primary, spare] {
        let refused = hosts.admin(9, &format!("dynamo-ctl ring move --key cart --from node-a --to {to}"));
        assert!(refused.stderr.contains("node-a is in zone east"), "{}", refused.stderr);
    }
    hosts.admin(0, &format!("dynamo-ctl ring move --key cart --to {spare}"));
    hosts.admin(0, "dynamo-ctl plan commit --yes --wait");
    assert_eq!(owners().lines().nth(2), Some(spare));
    assert_eq!(hosts.admin(0, "DYNAMO_ZONE=west dynamo-ctl get cart").text(), "milk");
}

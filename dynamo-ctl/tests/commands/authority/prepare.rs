//! `cluster prepare` and `dynamo-node install`, before any node runs.

use std::net::Ipv4Addr;

use dynamo_testkit::Output;

use crate::fake_hosts::FakeHosts;

/// Prepares a cluster of one node in a directory of its own. Nothing listens at its address.
fn prepare(site: &FakeHosts, code: i32, name: &str, host: &str) -> Output {
    let file = format!(r#"name = "{name}"\nreplicas = 1\nnode.a.address = "{host}:7400""#);
    let command = format!("dynamo-ctl cluster prepare {name}/cluster.toml --no-passphrase --timeout 50ms");
    site.admin(code, &format!("mkdir -p {name} && printf '{file}' > {name}/cluster.toml && {command}"))
}

#[test]
fn only_the_dev_profile_gives_way_to_a_new_one() {
    let site = FakeHosts::new();
    for (name, note, current) in [
        ("dev", "now dev", "dev"),
        ("staging", "now staging, instead of dev", "staging"),
        ("prod", "still staging", "staging"),
    ] {
        let prepared = prepare(&site, 0, name, "192.0.2.1");
        assert_eq!(site.admin(0, "dynamo-ctl profile show --jq .name").text().trim(), current);
        assert!(prepared.stderr.contains(&format!("the current profile is {note}")), "{prepared:?}");
    }
}

#[test]
fn the_files_of_a_cluster_prevent_a_second_ca() {
    let site = FakeHosts::new();
    prepare(&site, 0, "one", "192.0.2.1");
    site.admin(0, "dynamo-ctl profile remove one");
    for lost in ["authority", "admin"] {
        site.admin(0, &format!("rm -r one/{lost}"));
        prepare(&site, 9, "one", "192.0.2.1");
        site.admin(0, "test ! -e one/authority");
    }
}

#[test]
fn a_node_is_new_only_if_the_ca_knows_all_others() {
    let site = FakeHosts::new();
    let again = |code| site.admin(code, "dynamo-ctl cluster prepare one/cluster.toml --timeout 50ms");
    let add = |n: u8| {
        site.admin(0, &format!(r#"printf '\nnode.n{n}.address = "192.0.2.{n}:7400"' >> one/cluster.toml"#))
    };
    prepare(&site, 0, "one", "192.0.2.1");
    add(2);
    assert!(again(0).stderr.contains("these nodes are new: n2\n"));
    // Release 0.4 kept the ids only in the bundles.
    site.admin(0, "rm one/authority/node-ids");
    assert_eq!(again(0).text().matches("unchanged").count(), 5);
    add(3);
    let refused = again(9);
    site.follow_advice(0, refused.stderr.split('`').nth(1).unwrap());
    assert!(again(0).stderr.contains("these nodes are new: n3\n"));
}

#[test]
fn a_name_that_resolves_to_loopback_is_blamed_on_etc_hosts() {
    let site = FakeHosts::new();
    // An address in hexadecimal is a host name that resolves without DNS.
    let address: Ipv4Addr = site.admin(0, "printf 192.0.2.1").text().parse().unwrap();
    prepare(&site, 0, "one", &format!("{:#x}", address.to_bits()));
    let refused = site.admin(4, "ssh root@192.0.2.1 dynamo-node install - < one/bundles/a.bundle");
    assert!(refused.stderr.contains("hint: if /etc/hosts on the node"), "{refused:?}");
    site.expect("a", 0, "test ! -e etc -a ! -e var");
}

//! CA rotation and expiry. Runs `dynamo-authority(7)` on the cluster of `dynamo-first-cluster(7)`, with a
//! write and a read after every command.

mod prepare;
mod recovery;

use crate::fake_hosts::FakeHosts;
use dynamo_ctl::manual::AUTHORITY;
use dynamo_testkit::transcript::{Step, steps};
use dynamo_testkit::{Lab, Output};
use serde_json::Value;

/// Writes to every replica, and reads from every one.
fn check_read_write(hosts: &FakeHosts, step: &Step, number: usize) {
    let value = number.to_string();
    let what = format!("after {}$ {}", step.machine, step.command);
    let put = hosts.lab.ctl(&["put", "--update", "steps", &value, "--w", "3"]);
    assert_eq!(put.code, 0, "{what}: {}", put.stderr);
    let read = hosts.lab.ctl(&["get", "steps", "--r", "3"]);
    assert_eq!((read.code, read.text()), (0, value.as_str()), "{what}: {}", read.stderr);
}

/// Restarts a node, which forces new handshakes on all its connections.
fn restart(hosts: &FakeHosts, machine: &str) {
    hosts.expect(machine, 0, "systemctl restart dynamo-node");
    let healthy = ["status", "--until", ".health == \"healthy\"", "--timeout", "50s"];
    hosts.lab.ctl(&healthy).expect_code(0);
}

#[test]
fn documented_ca_rotation_causes_no_downtime() {
    let hosts = FakeHosts::with_three_nodes();
    hosts.lab.shell("cp -r admin/admin old-admin").expect_code(0);
    let page: Vec<Step> = steps(AUTHORITY).into_iter().filter(|step| step.machine != "ca").collect();
    assert!(page.len() > 10, "the page has lost its commands");
    for (number, step) in page.iter().enumerate() {
        hosts.follow(step);
        check_read_write(&hosts, step, number);
        if step.command.contains("--successor-of") {
            let early = hosts.admin(9, "dynamo-ctl cert renew --nodes --dir successor");
            assert!(early.stderr.contains("does not trust the CA"), "{}", early.stderr);
        }
        if step.command == "cp successor/ca.pem admin/" {
            let outdated = hosts.admin(9, "dynamo-ctl cluster prepare cluster.toml");
            assert!(outdated.stderr.contains("the CA has a successor"), "{}", outdated.stderr);
            hosts.admin(0, "grep node-c successor/node-ids");
        }
        if step.command.contains("--nodes") {
            restart(&hosts, "b");
        }
    }
    // A bundle from before the rotation does not undo it.
    hosts.admin(0, "ssh root@192.0.2.1 dynamo-node install - < bundles/node-a.bundle");
    ["a", "b", "c"].iter().for_each(|machine| restart(&hosts, machine));
    assert_eq!(hosts.lab.ctl(&["get", "greeting"]).expect_code(0).text(), "hello");
    let shown = hosts.lab.ctl(&["profile", "show", "-o", "json"]).expect_code(0);
    let addresses: Value = serde_json::from_slice(&shown.stdout).unwrap();
    let address = addresses["addresses"][0].as_str().unwrap_or_else(|| panic!("{addresses}"));
    let add = ["profile", "add", "late", "--cert", "old-admin/admin.pem", "--address", address];
    hosts.lab.ctl(&add).expect_code(0);
    let late = hosts.lab.ctl(&["--profile", "late", "get", "greeting"]).expect_code(13);
    assert!(late.stderr.contains("not signed by the cluster's CA"), "{}", late.stderr);
}

#[test]
fn certificates_from_openssl_work_and_a_missing_name_is_caught() {
    let hosts = FakeHosts::new();
    hosts.lab.require("type openssl");
    steps(AUTHORITY).iter().filter(|step| step.machine == "ca").for_each(|step| hosts.follow(step));
    let run = |code, line: &str| hosts.expect("ca", code, line);
    let node = "DYNAMO_NODE_LISTEN=192.0.2.1:7400 DYNAMO_NODE_DATA_DIR=data DYNAMO_NODE_TLS_CA=ca.pem DYNAMO_NODE_CONFIG=/dev/null \
        DYNAMO_NODE_TLS_CERT=node-a.pem DYNAMO_NODE_TLS_KEY=node-a.key dynamo-node";
    for (names, usage, missing) in
        [("", "serverAuth,clientAuth", "DNS:dynamo"), (",DNS:dynamo", "clientAuth", "serverAuth")]
    {
        run(
            0,
            &format!("sh issue bad URI:dynamo://$(cat cluster-id)/node/00000000000000aa/bad{names} {usage}"),
        );
        let refused = run(2, &format!("{} check", node.replace("node-a.", "bad.")));
        assert!(refused.stderr.contains(missing), "{}", refused.stderr);
    }
    run(0, &format!("{node} check && ({node} run > node.log 2>&1 &)"));
    run(0, "dynamo-ctl profile add own --address 192.0.2.1:7400 --cert alice.pem");
    run(
        0,
        r#"printf 'name = "own"\nreplicas = 1\npartitions = 8\nnode.node-a.address = "192.0.2.1:7400"' | dynamo-ctl apply - --yes --timeout 1m"#,
    );
    assert_eq!(run(0, "dynamo-ctl put greeting hello >&2 && dynamo-ctl get greeting").text(), "hello");
}

fn expect(lab: &Lab, code: i32, line: &str) -> Output {
    lab.ctl(&line.split(' ').collect::<Vec<_>>()).expect_code(code)
}

#[test]
fn certificate_lifetime_is_capped_by_the_ca() {
    let lab = Lab::new();
    expect(&lab, 0, "cert init --dir old --no-passphrase --days 2");
    let issue = "cert issue --dir old --role admin --name ann --days 365 --out ann -o json";
    let issued = expect(&lab, 0, issue);
    assert!(issued.stderr.contains("expires with the CA on "), "{}", issued.stderr);
    let issued: Value = serde_json::from_slice(&issued.stdout).unwrap();
    assert!(issued["days_left"].as_u64() <= Some(2), "{issued}");
    let short = expect(&lab, 0, "cert issue --dir old --role admin --name bob --days 1 --out bob");
    assert!(!short.stderr.contains("the CA"), "{}", short.stderr);

    let next = expect(&lab, 0, "cert init --successor-of old/ca.pem --dir new --no-passphrase");
    assert!(next.stderr.contains("not trusted yet"), "{}", next.stderr);
    let renewed = expect(&lab, 0, "cert renew ann/ann.pem --dir new");
    assert!(renewed.stderr.contains("ann/ca.pem does not contain the issuing CA"), "{}", renewed.stderr);
    let inspected = expect(&lab, 0, "cert inspect new/ca.pem");
    assert!(inspected.stderr.contains("contains another CA"), "{}", inspected.stderr);
    let planned = expect(&lab, 0, "cert retire --dir new --dry-run");
    assert!(planned.text().contains("would remove: "), "{}", planned.text());
    let certificates = |file: &str| {
        std::fs::read_to_string(lab.path().join(file)).unwrap().matches("BEGIN CERTIFICATE").count()
    };
    assert_eq!(certificates("new/ca.pem"), 2);
    expect(&lab, 0, "cert retire --dir new");
    assert_eq!((certificates("new/ca.pem"), certificates("new/ca.pem.old")), (1, 2));
    let again = expect(&lab, 0, "cert retire --dir new");
    assert!(again.stderr.contains("nothing was changed"), "{}", again.stderr);
}

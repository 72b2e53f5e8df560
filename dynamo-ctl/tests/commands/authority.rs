//! CA rotation and expiry. Runs `dynamo-authority(7)` on the cluster of `dynamo-first-cluster(7)`, with a
//! write and a read after every command.

use crate::site::Site;
use dynamo_ctl::manual::{AUTHORITY, FIRST_CLUSTER};
use dynamo_testkit::transcript::{Step, steps};
use dynamo_testkit::{Lab, Output};
use serde_json::Value;

/// Writes to every replica, and reads from every one.
fn check_read_write(site: &Site, step: &Step, number: usize) {
    let (value, what) = (number.to_string(), format!("after {}$ {}", step.machine, step.command));
    let put = site.lab.ctl(&["put", "--update", "steps", &value, "--w", "3"]);
    assert_eq!(put.code, 0, "{what}: {}", put.stderr);
    let read = site.lab.ctl(&["get", "steps", "--r", "3"]);
    assert_eq!((read.code, read.text()), (0, value.as_str()), "{what}: {}", read.stderr);
}

/// Restarts a node, which forces new handshakes on all its connections.
fn restart(site: &Site, machine: &str) {
    site.restart(machine);
    let healthy = ["status", "--until", ".health == \"healthy\"", "--timeout", "50s"];
    site.lab.ctl(&healthy).expect_code(0);
}

#[test]
fn documented_ca_rotation_causes_no_downtime() {
    let site = Site::new();
    let of_three = |step: &Step| step.machine != "d" && !step.command.contains("node-d");
    steps(FIRST_CLUSTER).iter().take_while(|step| of_three(step)).for_each(|step| site.follow(step));
    let refused_later = site.lab.shell("cp -r admin/alice old-alice");
    refused_later.expect_code(0);
    let page = steps(AUTHORITY);
    assert!(page.len() > 25, "the page has lost its commands");
    for (number, step) in page.iter().enumerate() {
        site.follow(step);
        check_read_write(&site, step, number);
        // At this point, the nodes have certificates from both CAs.
        if step.machine == "b" && step.command.starts_with("systemctl") {
            restart(&site, "b");
        }
    }
    ["a", "b", "c"].iter().for_each(|machine| restart(&site, machine));
    assert_eq!(site.lab.ctl(&["get", "greeting"]).expect_code(0).text(), "hello");
    let shown = site.lab.ctl(&["profile", "show", "-o", "json"]).expect_code(0);
    let addresses: Value = serde_json::from_slice(&shown.stdout).unwrap();
    let address = addresses["addresses"][0].as_str().unwrap_or_else(|| panic!("{addresses}"));
    let add = ["profile", "add", "late", "--cert", "old-alice/alice.pem", "--address", address];
    site.lab.ctl(&add).expect_code(0);
    let late = site.lab.ctl(&["--profile", "late", "get", "greeting"]).expect_code(13);
    assert!(late.stderr.contains("not signed by the cluster's CA"), "{}", late.stderr);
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

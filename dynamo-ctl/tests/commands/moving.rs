//! Address changes and cloned machines. A node is identified by its certificate at any address, and must run
//! only once.

use std::fs;
use std::net::SocketAddr;
use std::path::Path;
use std::process::{Command, Stdio};

use dynamo_testkit::wait::{TIMEOUT, await_until};
use dynamo_testkit::{Cluster, Lab, Output};
use serde_json::Value;

const LONG_TIMEOUT: &str = "50s";

/// Switches to a profile with a single address.
fn use_single_address(lab: &Lab, cluster: &Cluster, address: SocketAddr) {
    let certificates = cluster.directory().join("certificates");
    let admin = certificates.join("admin.pem");
    let ca = certificates.join("ca.pem");
    let admin = admin.to_str().unwrap();
    let ca = ca.to_str().unwrap();
    let address = address.to_string();
    lab.ctl(&["profile", "add", "moved", "--address", &address, "--cert", admin, "--ca", ca, "--current"])
        .expect_code(0);
}

/// The last JSON document in the output of `--until`.
fn last(report: &Output) -> Value {
    let values = serde_json::Deserializer::from_str(report.text()).into_iter::<Value>();
    values.map(Result::unwrap).last().unwrap()
}

fn await_healthy_at(lab: &Lab, addresses: &[SocketAddr]) {
    let report = lab
        .ctl(&["status", "--until", ".health == \"healthy\"", "--timeout", LONG_TIMEOUT, "-o", "json"])
        .expect_code(0);
    let report = last(&report);
    let mut found: Vec<String> = report["items"]
        .as_array()
        .unwrap()
        .iter()
        .map(|node| node["address"].as_str().unwrap().to_owned())
        .collect();
    let mut expected: Vec<String> = addresses.iter().map(ToString::to_string).collect();
    found.sort();
    expected.sort();
    assert_eq!(found, expected);
}

#[test]
fn cluster_recovers_after_all_addresses_change() {
    let lab = Lab::new();
    let mut cluster = lab.dev(&[]);
    lab.ctl(&["put", "cart", "milk"]).expect_code(0);
    (1..=3).for_each(|node| cluster.terminate(node));
    // The first node is the only seed of the others.
    let first = cluster.relocate(1, &[]);
    for node in [2, 3] {
        cluster.relocate(node, &[first]);
    }
    (1..=3).for_each(|node| cluster.restart(node));
    use_single_address(&lab, &cluster, first);
    assert_eq!(lab.ctl(&["get", "cart", "--timeout", LONG_TIMEOUT]).expect_code(0).text(), "milk");
    await_healthy_at(&lab, cluster.addresses());
    lab.ctl(&["put", "cart", "eggs", "--w", "3"]).expect_code(0);
}

#[test]
fn member_can_change_address_and_clones_are_detected() {
    let lab = Lab::new();
    let mut cluster = lab.dev(&["--nodes", "4"]);
    cluster.kill9(4);
    let first = cluster.addresses()[0];
    cluster.relocate(4, &[first]);
    cluster.restart(4);
    await_healthy_at(&lab, cluster.addresses());

    cluster.terminate(3);
    let original = cluster.node(3);
    let copy = lab.path().join("copy");
    let copied = lab.shell(&format!("cp -a '{}' '{}'", original.display(), copy.display()));
    copied.expect_code(0);
    cluster.restart(3);
    await_healthy_at(&lab, cluster.addresses());
    let at = cluster.addresses()[2];
    let config = fs::read_to_string(copy.join("node.toml")).unwrap().replace(&at.to_string(), "127.0.0.1:0");
    fs::write(copy.join("node.toml"), config.replace(original.to_str().unwrap(), copy.to_str().unwrap()))
        .unwrap();
    let refused =
        lab.run("dynamo-node", &["run", "--config", copy.join("node.toml").to_str().unwrap()]).expect_code(4);
    assert!(
        refused.stderr.contains(&format!("node node-3 is already running at {at}")),
        "{}",
        refused.stderr
    );
    await_healthy_at(&lab, cluster.addresses());

    // If the clone cannot reach the original, both run, and the other members hear from them alternately.
    cluster.freeze(3);
    let log = fs::File::create(copy.join("log")).unwrap();
    let mut cloned_node = lab.command("dynamo-node");
    cloned_node.args(["run", "--config", copy.join("node.toml").to_str().unwrap()]).stderr(log);
    let mut cloned_node = cloned_node.spawn().unwrap();
    let is_ready = || fs::read_to_string(copy.join("log")).unwrap().contains("is ready");
    assert!(await_until(TIMEOUT, is_ready), "{}", fs::read_to_string(copy.join("log")).unwrap());
    cluster.thaw(3);
    let is_found = "any(.items[]; .code == \"twin\")";
    let report = last(
        &lab.ctl(&["doctor", "--until", is_found, "--timeout", LONG_TIMEOUT, "-o", "json"]).expect_code(0),
    );
    let found = report["items"].as_array().unwrap().iter().find(|found| found["code"] == "twin").unwrap();
    assert_eq!(found["node"], "node-3");
    assert!(found["what"].as_str().unwrap().contains(&at.to_string()), "{found}");
    let status = lab.ctl(&["status"]).expect_code(10);
    assert!(status.text().contains("two hosts are running as node-3"), "{}", status.text());
    let is_logged = || {
        let says = |node| cluster.log(node).contains("two machines are running as member node-3");
        [1, 2, 4].into_iter().any(says)
    };
    assert!(await_until(TIMEOUT, is_logged), "whoever hears both says so in its log");
    cloned_node.kill().unwrap();
    cloned_node.wait().unwrap();
}

fn check_slow_dns_does_not_block(lab: &Lab, cluster: &Cluster) {
    let library = lab.path().join("silent.so");
    let source = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/silent.c");
    let compiled =
        Command::new("cc").args(["-std=gnu23", "-shared", "-fPIC", "-o"]).arg(&library).arg(source).status();
    assert!(compiled.unwrap().success(), "whatever links the tools compiles a page of C");
    let certificates = cluster.directory().join("certificates");
    let admin = certificates.join("admin.pem");
    let ca = certificates.join("ca.pem");
    let admin = admin.to_str().unwrap();
    let ca = ca.to_str().unwrap();
    let member = cluster.addresses()[0].to_string();
    let add = ["profile", "add", "silent", "--cert", admin, "--ca", ca];
    lab.ctl(&[&add[..], &["--address", "a.silent.test:7400", "--address", &member]].concat()).expect_code(0);
    for command in [
        &["get", "cart"][..],
        &["put", "basket", "eggs"],
        &["status"],
        &["doctor", "--severity=critical"],
        &["keys"],
    ] {
        let mut tool = lab.command("dynamo-ctl");
        tool.args(["--profile", "silent"]).args(command).env("LD_PRELOAD", &library).stdout(Stdio::null());
        let mut tool = tool.spawn().unwrap();
        let mut ended = None;
        await_until(TIMEOUT, || {
            ended = tool.try_wait().unwrap();
            ended.is_some()
        });
        let _ = tool.kill();
        assert!(ended.is_some_and(|ended| ended.success()), "{command:?}: {ended:?}");
    }
}

#[test]
fn cached_members_are_used_when_profile_addresses_are_down() {
    let lab = Lab::new();
    let mut cluster = lab.dev(&["--nodes", "4"]);
    lab.ctl(&["put", "cart", "milk"]).expect_code(0);
    use_single_address(&lab, &cluster, cluster.addresses()[0]);
    lab.ctl(&["status", "--until", ".health == \"healthy\"", "--timeout", LONG_TIMEOUT]).expect_code(0);
    check_slow_dns_does_not_block(&lab, &cluster);
    cluster.kill9(1);
    assert_eq!(lab.ctl(&["get", "cart"]).expect_code(0).text(), "milk");
    assert!(await_until(TIMEOUT, || lab.ctl(&["status"]).expect_code(10).text().contains("node-1 is down")));
}

#[test]
fn reinstalled_node_rejoins_with_the_command_from_doctor() {
    let lab = Lab::new();
    let mut cluster = lab.dev(&[]);
    lab.ctl(&["put", "cart", "milk"]).expect_code(0);
    cluster.kill9(3);
    let folder = cluster.node(3);
    let certificates = cluster.directory().join("certificates");
    fs::remove_dir_all(folder.join("data")).unwrap();
    let config = fs::read_to_string(folder.join("node.toml")).unwrap();
    fs::write(folder.join("node.toml"), format!("seeds = [\"{}\"]\n{config}", cluster.addresses()[0]))
        .unwrap();
    let reissue = |extra: &[&str]| {
        let out = lab.path().join("reissued");
        let _ = fs::remove_dir_all(&out);
        let dir = certificates.to_str().unwrap();
        let out = out.to_str().unwrap();
        let issue = ["cert", "issue", "--dir", dir, "--role", "node", "--name", "node-3", "--out", out];
        lab.ctl(&[&issue[..], extra].concat()).expect_code(0);
        let config = fs::read_to_string(folder.join("node.toml")).unwrap();
        for key in ["cert", "key"] {
            let line = config.lines().find(|line| line.starts_with(&format!("{key} ="))).unwrap();
            let file = folder.join(line.split('"').nth(1).unwrap());
            let issued = if key == "cert" { "node-3.pem" } else { "node-3.key" };
            fs::copy(Path::new(out).join(issued), file).unwrap();
        }
    };
    reissue(&[]);
    cluster.restart(3);
    let waits = "any(.items[]; .code == \"stranger\")";
    let report =
        last(&lab.ctl(&["doctor", "--until", waits, "--timeout", LONG_TIMEOUT, "-o", "json"]).expect_code(0));
    let found = report["items"].as_array().unwrap();
    let codes: Vec<&str> = found.iter().map(|found| found["code"].as_str().unwrap()).collect();
    assert!(!codes.contains(&"cut-off") && !codes.contains(&"empty-member"), "{codes:?}");
    let command =
        found.iter().find(|found| found["code"] == "stranger").unwrap()["command"].as_str().unwrap();
    let id = command.split("--node-id ").nth(1).unwrap().split(' ').next().unwrap();

    let ambiguous = lab.ctl(&["node", "show", "node-3"]).expect_code(2).stderr;
    let ids: Vec<&str> =
        ambiguous.split('`').filter_map(|word| word.strip_prefix("dynamo-ctl node show ")).collect();
    assert!(ids.len() == 2 && ids.contains(&id), "{ambiguous}");
    let newcomer = ids.into_iter().find(|other| *other != id).unwrap();
    assert!(lab.ctl(&["node", "show", id]).expect_code(0).text().contains("active"));
    // An id prefix is enough.
    let waits = lab.ctl(&["node", "show", &newcomer[..8]]).expect_code(0);
    assert!(waits.text().contains("waiting"), "{}", waits.text());
    let remedy = format!("--name node-3 --node-id {id} --out node-3`");
    for refused in [
        &["node", "join", "node-3"][..],
        &["node", "join", newcomer],
        &["node", "replace", "node-3", "--by", "node-3"],
        &["node", "replace", id, "--by", newcomer, "--confirm", "node-3"],
    ] {
        let refused = lab.ctl(refused).expect_code(5).stderr;
        assert!(refused.contains(&remedy), "{refused}");
    }
    // Commands for members resolve the name to the member.
    lab.ctl(&["node", "weight", "node-3", "2"]).expect_code(0);
    let names = lab.ctl(&["node", "list", "-o", "name"]).expect_code(0);
    for name in names.text().lines() {
        lab.ctl(&["node", "show", name]).expect_code(0);
    }
    lab.ctl(&["plan", "clear"]).expect_code(0);

    cluster.terminate(3);
    fs::remove_dir_all(folder.join("data")).unwrap();
    reissue(&["--node-id", id]);
    cluster.restart(3);
    lab.ctl(&["status", "--until", ".health == \"healthy\"", "--timeout", LONG_TIMEOUT]).expect_code(0);
    assert_eq!(lab.ctl(&["get", "cart", "--r", "3"]).expect_code(0).text(), "milk");
}

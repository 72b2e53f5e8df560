//! Cluster bootstrap, status, settings and node failures.

use std::fs;
use std::process::{Child, Stdio};

use dynamo_testkit::{Lab, Output, await_until, wait::TIMEOUT};
use serde_json::Value;

use crate::shape_registry::ShapeRegistry;

fn expect(lab: &Lab, code: i32, line: &[&str]) -> Output {
    let output = lab.ctl(line);
    assert_eq!(output.code, code, "{line:?}: {output:?}");
    output
}

fn json(output: &Output) -> Value {
    serde_json::from_slice(&output.stdout).unwrap_or_else(|error| panic!("{error}: {output:?}"))
}

/// Each node's name and two-letter status code.
fn codes(status: &Value) -> Vec<(String, String)> {
    let text = |value: &Value| value.as_str().unwrap_or("?").to_owned();
    status["items"]
        .as_array()
        .unwrap()
        .iter()
        .map(|node| (text(&node["name"]), text(&node["code"])))
        .collect()
}

#[test]
fn status_and_requests_degrade_as_nodes_fail() {
    let lab = Lab::new();
    let mut cluster = lab.dev(&[]);
    let healthy = expect(&lab, 0, &["status", "--timeout", "20s", "-o", "json"]);
    let healthy = json(&healthy);
    assert_eq!((&healthy["health"], &healthy["n"]), (&"healthy".into(), &3.into()));
    assert_eq!(healthy["items"][0]["owned_permille"], 1000);
    assert_eq!(expect(&lab, 0, &["status", "-o", "name"]).text(), "node-1\nnode-2\nnode-3\n");
    let shown = json(&expect(&lab, 0, &["cluster", "show", "-o", "json"]));
    assert_eq!((&shown["ring_version"], &shown["buckets"][0]["name"]), (&1.into(), &"default".into()));

    expect(&lab, 0, &["put", "cart", "milk"]);
    cluster.kill9(1);
    let degraded = json(&expect(&lab, 10, &["status", "--timeout", "20s", "-o", "json"]));
    let wanted =
        [("node-1", "DN"), ("node-2", "UN"), ("node-3", "UN")].map(|(n, c)| (n.to_owned(), c.to_owned()));
    assert_eq!(codes(&degraded), wanted);
    assert!(degraded["findings"][0].as_str().unwrap().starts_with("node-1 "), "{degraded}");
    assert_eq!(expect(&lab, 0, &["get", "cart"]).text(), "milk");
    expect(&lab, 0, &["put", "cart", "eggs", "--update"]);
    assert_eq!(expect(&lab, 0, &["keys"]).text(), "cart\n", "one owner of each partition is enough");

    cluster.kill9(2);
    let alone = expect(&lab, 6, &["get", "cart"]);
    // Once the other two are marked down, the coordinator fails without contacting them.
    let texts = ["of 2 required replicas responded", "too few replicas are reachable (2 required)"];
    assert!(texts.iter().any(|text| alone.stderr.contains(text)), "{}", alone.stderr);
    assert_eq!(expect(&lab, 0, &["get", "cart", "--r", "1"]).text(), "eggs");

    cluster.kill9(3);
    for line in [&["get", "cart"][..], &["put", "cart", "x"], &["keys"], &["status"], &["cluster", "show"]] {
        let failed = expect(&lab, 12, &[line, &["--timeout", "1s"]].concat());
        assert!(failed.stderr.starts_with("error: no node is reachable\ncause: "), "{}", failed.stderr);
    }
}

#[test]
fn wrong_role_is_not_authorised() {
    let lab = Lab::new();
    let cluster = lab.dev(&["--nodes", "1"]);
    let certificates = cluster.directory().join("certificates");
    let of = |name: &str, role: &str, pair: &str| {
        let c = certificates.display();
        format!(
            "[profile.{name}]\naddresses = [\"{}\"]\nca = \"{c}/ca.pem\"\n\
             {role} = {{ cert = \"{c}/{pair}.pem\", key = \"{c}/{pair}.key\" }}\n",
            cluster.addresses()[0]
        )
    };
    let text = of("observer", "operator", "operator") + &of("pretender", "client", "operator");
    let text = text + &of("shop", "client", "client");
    fs::write(lab.path().join("profiles.toml"), text).unwrap();
    let as_profile = |name| ["--config", "profiles.toml", "--profile", name];
    let get = &["get", "cart"][..];
    let observer = expect(&lab, 13, &[get, &as_profile("observer")].concat());
    assert!(observer.stderr.contains("no certificate for reading and writing data"), "{}", observer.stderr);
    expect(&lab, 0, &[&["status", "--timeout", "20s"][..], &as_profile("observer")].concat());
    let pretender = expect(&lab, 13, &[get, &as_profile("pretender")].concat());
    assert!(pretender.stderr.contains("the certificate's role is operator"), "{}", pretender.stderr);
    // Nodes refuse status requests from a client certificate, which must not be reported as an outage.
    for verb in ["status", "health", "doctor", "latency"] {
        let shop = expect(&lab, 13, &[&[verb][..], &as_profile("shop")].concat());
        assert!(shop.stderr.contains("profile shop has a client certificate"), "{}", shop.stderr);
    }
}

/// A node started without `dynamo-node dev`. Killed on drop.
struct Node {
    address: String,
    child: Child,
}

impl Drop for Node {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

fn node(lab: &Lab, name: &str) -> Node {
    expect(lab, 0, &["cert", "issue", "--dir", "authority", "--role", "node", "--name", name, "--out", name]);
    let address = dynamo_testkit::network::free_address().to_string();
    let dir = lab.path().join(name);
    let at = dir.display();
    let tls = dir.join(name).display().to_string();
    let config = format!(
        "listen = \"{address}\"\ndata_dir = \"{at}/data\"\n\
         [tls]\nca = \"{at}/ca.pem\"\ncert = \"{tls}.pem\"\nkey = \"{tls}.key\"\n"
    );
    fs::write(dir.join("node.toml"), config).unwrap();
    let log = fs::File::create(dir.join("log")).unwrap();
    let child = lab
        .command("dynamo-node")
        .args(["run", "--config"])
        .arg(dir.join("node.toml"))
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(log)
        .spawn()
        .unwrap();
    Node { address, child }
}

#[test]
fn bootstraps_a_cluster_from_pending_nodes() {
    let lab = Lab::new();
    expect(&lab, 0, &["cert", "init", "--dir", "authority", "--no-passphrase"]);
    let again = expect(&lab, 9, &["cert", "init", "--dir", "authority"]);
    assert!(again.stderr.contains("already exists"), "{}", again.stderr);
    let nodes = ["n1", "n2", "n3"].map(|name| node(&lab, name));
    expect(
        &lab,
        0,
        &["cert", "issue", "--dir", "authority", "--role", "admin", "--name", "ann", "--out", "ann"],
    );
    let inspected = json(&expect(&lab, 0, &["cert", "inspect", "ann/ann.pem", "-o", "json"]));
    assert_eq!(
        (&inspected["role"], &inspected["name"], &inspected["valid"]),
        (&"admin".into(), &"ann".into(), &true.into())
    );

    let addresses: Vec<String> = nodes.iter().map(|node| format!("\"{}\"", node.address)).collect();
    let profile = format!(
        "[profile.home]\naddresses = [{}]\nca = \"../../ann/ca.pem\"\n\
         admin = {{ cert = \"../../ann/ann.pem\", key = \"../../ann/ann.key\" }}\n",
        addresses.join(", ")
    );
    fs::create_dir_all(lab.config_home().join("dynamo")).unwrap();
    fs::write(lab.config_home().join("dynamo/config.toml"), profile).unwrap();
    expect(&lab, 2, &["status"]);
    expect(&lab, 0, &["profile", "use", "home"]);
    assert_eq!(expect(&lab, 0, &["profile", "list", "-o", "name"]).text(), "home\n");

    let all_wait = || {
        let output = lab.ctl(&["status", "--timeout", "20s", "-o", "json"]);
        output.code == 11 && codes(&json(&output)).iter().filter(|(_, code)| code == "UW").count() == 3
    };
    assert!(await_until(TIMEOUT, all_wait), "{:?}", lab.ctl(&["status"]));
    let early = expect(&lab, 11, &["put", "cart", "milk"]);
    assert!(
        early.stderr.contains("hint: create the cluster with `dynamo-ctl cluster init`"),
        "{}",
        early.stderr
    );

    let init = ["cluster", "init", "--name", "prod", "--partitions", "64", "--bucket", "carts"];
    let dry = expect(&lab, 0, &[&init[..], &["--dry-run", "n1", "n2", "n3"]].concat());
    assert!(dry.text().starts_with("would create:\ncluster prod  N=3 R=2 W=2  Q=64\n"), "{}", dry.text());
    assert!(all_wait(), "nothing was created");
    let unknown = expect(&lab, 4, &[&init[..], &["n1", "n2", "n4"]].concat());
    assert!(unknown.stderr.contains("did you mean n"), "{}", unknown.stderr);
    expect(&lab, 2, &[&init[..], &["n1", "n2"]].concat());
    expect(&lab, 2, &[&init[..], &["n1", "n2", "n2"]].concat());
    let mut registry = ShapeRegistry::open();
    let created =
        registry.record(&lab, "cluster init", 0, &[&init[..], &["n1", "n2", &nodes[2].address]].concat());
    assert_eq!(created["ring_version"], 1);
    registry.close(|name| name == "cluster init");
    let twice = expect(&lab, 9, &[&init[..], &["n1", "n2", "n3"]].concat());
    assert!(twice.stderr.contains("these nodes already belong to a cluster"), "{}", twice.stderr);

    assert!(await_until(TIMEOUT, || lab.ctl(&["status"]).code == 0), "{:?}", lab.ctl(&["status"]));
    expect(&lab, 0, &["put", "--bucket", "carts", "cart", "milk"]);
    assert_eq!(expect(&lab, 0, &["get", "-b", "carts", "cart"]).text(), "milk");
    let shown = json(&expect(&lab, 0, &["cluster", "show", "-o", "json"]));
    assert_eq!((&shown["cluster"], &shown["partitions"]), (&"prod".into(), &64.into()));
}

#[test]
fn config_show_reports_origins() {
    let lab = Lab::new();
    let _cluster = lab.dev(&["--nodes", "1"]);
    let mut ctl = lab.command("dynamo-ctl");
    ctl.args(["config", "show", "--origin", "-o", "csv", "--timeout", "3s"]).env("DYNAMO_PROFILE", "dev");
    let output = ctl.output().unwrap();
    let text = String::from_utf8(output.stdout).unwrap();
    for line in
        ["setting,profile,environment,1,dev", "setting,timeout,flag,1,3s", "setting,color,default,1,auto"]
    {
        assert!(text.lines().any(|known| known == line), "{line}: {text}");
    }
}

#[test]
fn generates_man_pages_and_completions() {
    let lab = Lab::new();
    assert_eq!(expect(&lab, 0, &["version"]).text(), expect(&lab, 0, &["--version"]).text());
    expect(&lab, 0, &["man", "pages"]);
    assert!(lab.path().join("pages/dynamo-ctl-cluster-init.1").is_file());
    for shell in ["bash", "zsh", "fish"] {
        assert!(expect(&lab, 0, &["completion", shell]).text().contains("dynamo-ctl"));
    }
    assert_eq!(expect(&lab, 0, &["--version"]).text(), format!("dynamo-ctl {}\n", env!("CARGO_PKG_VERSION")));
}

#[test]
fn background_settings_change_atomically_are_audited_and_survive_a_restart() {
    let lab = Lab::new();
    let mut cluster = lab.dev(&["--partitions", "16"]);
    expect(
        &lab,
        0,
        &["cluster", "set", "--latency-objective", "80ms", "--background-max", "60%", "--w", "3"],
    );
    for (flag, value) in
        [("--background-min", "61"), ("--background-max", "0"), ("--latency-objective", "2h")]
    {
        expect(&lab, 2, &["cluster", "set", "--w", "1", flag, value]);
    }
    assert!(expect(&lab, 0, &["audit", "list", "-o", "json"]).text().contains("latency_objective_ms 80"));
    (1..=3).for_each(|node| cluster.kill9(node));
    (1..=3).for_each(|node| cluster.restart(node));
    let shown = json(&expect(&lab, 0, &["cluster", "show", "-o", "json"]));
    let expected = serde_json::json!({ "latency_objective_ms": 80, "min_percent": 25, "max_percent": 60 });
    assert_eq!((&shown["background"], shown["w"].as_u64()), (&expected, Some(3)));
}

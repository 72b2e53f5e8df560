//! Runs the binary against a real cluster, including one that is down at startup or loses a node.

use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::net::TcpStream;

use dynamo_testkit::wait::TIMEOUT;
use dynamo_testkit::{Lab, await_until};
use serde_json::{Value, json};

fn updates(text: &str) -> Vec<Value> {
    text.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

fn states(sample: &Value) -> Vec<&str> {
    sample["nodes"]["rows"].as_array().unwrap().iter().map(|node| node["state"].as_str().unwrap()).collect()
}

#[test]
fn records_replays_and_reports_a_dead_node() {
    let lab = Lab::new();
    let mut cluster = lab.dev(&[]);
    let recording = lab.config_home().join("recording.jsonl");
    let recording = recording.to_str().unwrap();
    let all = lab
        .run("dynamo-top", &["--batch", "-n", "2", "-d", "1.5", "-o", "json", "--record", recording])
        .expect_code(0);
    let updates = updates(all.text());
    assert_eq!(updates.len(), 2);
    assert_eq!(states(&updates[1]), ["UN", "UN", "UN"]);
    assert_eq!(updates[1]["head"]["cluster"], "dev");
    assert_eq!(updates[1]["head"]["quorum"], json!([3, 2, 2]));
    assert_eq!(updates[1]["schema"], 1);
    assert!(updates[1]["nodes"]["rows"][0]["gets_per_s"].is_number());

    let again = lab.run("dynamo-top", &["--replay", recording, "--batch", "-o", "csv", "--pane", "nodes"]);
    let again = again.expect_code(0);
    let rows: Vec<&str> = again.text().lines().collect();
    assert!(rows[0].starts_with("at_ms,node,st,own,"), "{}", again.text());
    assert!(rows.last().unwrap().contains(",node-3,UN,1,"), "{}", again.text());
    let twice = lab.run("dynamo-top", &["--batch", "-n", "1", "--record", recording]).expect_code(2);
    assert!(twice.stderr.starts_with("error: cannot record to "), "{}", twice.stderr);

    let whole = fs::read(recording).unwrap();
    fs::write(recording, &whole[..whole.len() - 10]).unwrap();
    let cut = lab.run("dynamo-top", &["--replay", recording, "--batch"]).expect_code(1);
    assert!(cut.text().contains("node-3"), "what there is is played: {}", cut.text());
    assert!(cut.stderr.contains("is corrupt or truncated at line"), "{}", cut.stderr);

    cluster.kill9(3);
    let profiles = lab.config_home().join("dynamo/config.toml");
    let profiles = profiles.to_str().unwrap();
    let rest = lab.run("dynamo-top", &["--config", profiles, "--batch", "-n", "1"]).expect_code(0);
    let text = rest.text();
    assert!(text.starts_with("dev  LIVE  ") && text.contains("  ring 1  2 of 3 nodes up  "), "{text}");
    assert!(text.lines().any(|line| line.starts_with("node-3 ") && line.contains(" D? ")), "{text}");
    let command = format!("   $ dynamo-ctl --config {profiles} ");
    let is_found = |line: &str| line.contains(" node-3 ") && line.contains(&command);
    assert!(text.lines().any(is_found), "{text}");
}

#[test]
fn the_first_batch_update_has_clients_buckets_keys_and_links() {
    let lab = Lab::new();
    let _cluster = lab.dev(&[]);
    lab.ctl(&["put", "cart:1", "apples"]).expect_code(0);
    let first = |pane: &str| {
        let output = lab.run("dynamo-top", &["-b", "-n", "1", "-o", "json", "--pane", pane]).expect_code(0);
        updates(output.text())[0][pane.replace('-', "_")].clone()
    };
    assert!(first("nodes")["rows"][0]["cpu_share"].is_number());
    assert_eq!(first("clients")["rows"][0]["protocol"], "quic");
    assert_eq!(first("buckets")["rows"][0]["name"], "default");
    assert_eq!(first("slowlog")["threshold_us"], 100_000);
    assert_eq!(first("node-detail")[0]["peers"].as_array().unwrap().len(), 2);
    assert_eq!(first("largest-keys")["rows"][0]["key"], "cart:1");
}

fn update(lab: &Lab) -> Value {
    updates(lab.run("dynamo-top", &["-b", "-n", "1", "-o", "json"]).expect_code(0).text()).remove(0)
}

#[test]
fn a_second_site_serves_the_writes_that_it_stores() {
    let lab = Lab::new();
    let _cluster = lab.dev(&["--zones", "2", "--replicas-per-zone", "1", "--partitions", "8"]);
    let mut nodes = Value::Null;
    let mut writes = 0;
    let are_both_busy = await_until(TIMEOUT, || {
        writes += 1;
        lab.ctl(&["put", &format!("cart:{writes}"), "apples"]).expect_code(0);
        nodes = update(&lab)["nodes"]["rows"].take();
        nodes.as_array().unwrap().iter().all(|node| node["served_per_s"].as_f64() > Some(0.0))
    });
    assert!(are_both_busy, "{nodes}");
}

#[test]
fn refusals_are_misses_and_a_missing_key_is_not() {
    let lab = Lab::new();
    let mut cluster = lab.dev(&["--partitions", "8"]);
    let send = |protocol, request: &str| {
        let mut stream = TcpStream::connect(cluster.gateway(1, protocol)).unwrap();
        stream.write_all(request.as_bytes()).unwrap();
        BufReader::new(stream).lines().next().unwrap().unwrap()
    };
    let http =
        |line| send("http", &format!("{line} HTTP/1.1\r\nhost: localhost\r\ncontent-length: 0\r\n\r\n"));
    assert!(http("GET /v1/buckets/default/keys/missing").contains("404"));
    assert!(http("PUT /v1/buckets/unknown/keys/cart:1").contains("404"));
    assert!(send("redis", "SET cart:1 milk\r\n").starts_with("+OK"));
    assert!(send("redis", "INCR cart:1\r\n").starts_with("-ERR"));
    assert!(send("redis", "SET cart:1\r\n").starts_with("-ERR"));
    let counts = |verdict: &Value| {
        let count = |field: &str| verdict[field].as_u64().unwrap();
        (count("timely") + count("late"), count("failed"))
    };
    let latency = || serde_json::from_slice::<Value>(&lab.ctl(&["latency", "-o", "json"]).stdout).unwrap();
    assert!(await_until(TIMEOUT, || counts(&latency()["verdict"]["writes"]) == (2, 2)), "{}", latency());
    assert_eq!(counts(&latency()["verdict"]["reads"]), (1, 0));
    let top = update(&lab);
    assert_eq!(top["writes"]["verdict"]["standing"], "missed");
    assert_eq!(counts(&top["writes"]["verdict"]), (2, 2));

    cluster.kill9(3);
    assert_eq!(update(&lab)["reads"]["verdict"]["doubts"][0], json!({"reason": "silent", "node": "node-3"}));
}

#[test]
fn unreachable_cluster_prints_an_update_then_fails() {
    let lab = Lab::new();
    let cluster = lab.dev(&["--nodes", "1"]);
    cluster.stop().expect_code(0);
    // Without a terminal, `--batch` is implied.
    let output = lab.run("dynamo-top", &["-n", "1"]).expect_code(12);
    assert!(output.text().contains("0 of 1 nodes up"), "{}", output.text());
    assert!(output.stderr.starts_with("error: no node is reachable\ncause: "), "{}", output.stderr);
}

#[test]
fn invalid_profile_is_a_usage_error() {
    let lab = Lab::new();
    let none = lab.run("dynamo-top", &["--batch", "-n", "1"]).expect_code(2);
    assert!(none.stderr.contains("no current profile"), "{}", none.stderr);
    let folder = lab.config_home().join("dynamo");
    fs::create_dir(&folder).unwrap();
    fs::write(folder.join("config.toml"), "[profile.prod]\naddresses = [\"127.0.0.1:1\"]\nca = \"ca.pem\"\n")
        .unwrap();
    let unknown = lab.run("dynamo-top", &["--profile", "dev", "--batch", "-n", "1"]).expect_code(2);
    assert!(unknown.stderr.contains("profile `dev` not found"), "{}", unknown.stderr);
}

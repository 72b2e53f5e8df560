//! Skew that is caused on five real nodes, diagnosed, and removed with `rebalance` or `ring move`.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

use dynamo_client::{Client, GetOptions, Key, Name, Profiles};
use dynamo_ops::Observer;
use dynamo_testkit::{Cluster, Lab, await_until, wait::TIMEOUT};
use dynamo_types::map::ClusterMap;
use dynamo_types::token::Token;
use dynamo_types::wire::telemetry::{Resolution, Since, Start};
use serde_json::Value;
use tokio::runtime::Runtime;

struct Fixture {
    runtime: Runtime,
    observer: Observer,
    client: Arc<Client>,
    map: ClusterMap,
    failures: Arc<AtomicUsize>,
    cluster: Cluster,
    lab: Lab,
}

fn bucket() -> Name {
    "default".parse().unwrap()
}

impl Fixture {
    fn start(options: &[&str]) -> Self {
        let lab = Lab::new();
        let runtime = Runtime::new().unwrap();
        let cluster = lab.dev(&[&["--nodes", "5"], options].concat());
        lab.await_health();
        let profiles = Profiles::load(Some(&lab.config_home().join("dynamo/config.toml"))).unwrap();
        let profile = &profiles.choose(None).unwrap().1;
        let observer = runtime.block_on(Observer::connect(profile)).unwrap();
        let client = Arc::new(runtime.block_on(Client::connect(profile)).unwrap());
        let map = runtime.block_on(observer.find_map()).unwrap();
        Self { runtime, observer, client, map, failures: Arc::default(), cluster, lab }
    }

    #[track_caller]
    fn ctl(&self, code: i32, line: &str) -> String {
        let output = self.lab.ctl(&line.split(' ').collect::<Vec<_>>()).expect_code(code);
        format!("{}{}", output.text(), output.stderr)
    }

    #[track_caller]
    fn json(&self, line: &str) -> Value {
        let output = self.lab.ctl(&line.split(' ').chain(["-o", "json"]).collect::<Vec<_>>());
        serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{line}: {output:?}"))
    }

    /// Keys of different partitions, which all have a replica on node-1.
    fn keys_of_first_node(&self, count: usize) -> Vec<String> {
        let id = self.map.bucket_named(&bucket()).unwrap().0;
        let mut keys = BTreeMap::new();
        for key in (0..10_000).map(|number| format!("hot:{number}")) {
            let partition = self.map.partitions.of(Token::of(id, &Key::new(key.clone()).unwrap()));
            let mut owners = self.map.owners(partition).iter();
            if keys.len() < count && owners.any(|node| self.map.members[node].name.as_str() == "node-1") {
                keys.insert(partition, key);
            }
        }
        keys.into_values().collect()
    }

    /// Reads the keys in turn until the test ends. Every fifth read is of a cold key instead.
    fn read_continuously(&self, keys: &[String]) {
        let next = Arc::new(AtomicUsize::new(0));
        for _ in 0..16 {
            let client = Arc::clone(&self.client);
            let failures = Arc::clone(&self.failures);
            let next = Arc::clone(&next);
            let keys = keys.to_vec();
            self.runtime.spawn(async move {
                let mut pace = tokio::time::interval(Duration::from_millis(80));
                loop {
                    pace.tick().await;
                    let turn = next.fetch_add(1, Relaxed);
                    let is_hot = !turn.is_multiple_of(5);
                    let key =
                        if is_hot { keys[(turn - turn / 5) % keys.len()].clone() } else { turn.to_string() };
                    let got = client.get(&bucket(), &Key::new(key).unwrap(), &GetOptions::default()).await;
                    failures.fetch_add(
                        usize::from(!got.is_ok_and(|got| got.siblings.is_empty() != is_hot)),
                        Relaxed,
                    );
                }
            });
        }
    }

    /// The replica responses that `dynamo-top` shows, in thousandths of the mean, in the order of the nodes' names.
    fn served(&self) -> Vec<u64> {
        let mut served = BTreeMap::<&Name, u64>::new();
        for &address in self.cluster.addresses() {
            let since = Since { resolution: Resolution::Second, start: Start::Newest(8) };
            let page = self.runtime.block_on(self.observer.telemetry(address, since)).unwrap();
            for peer in page.unpack().unwrap().into_iter().flat_map(|sample| sample.peers) {
                *served.entry(&self.map.members[&peer.node].name).or_default() += peer.gets.latencies.count();
            }
        }
        relative(&served.into_values().collect::<Vec<_>>())
    }

    fn stored(&self) -> Vec<u64> {
        let nodes = self.json("node list");
        let bytes =
            nodes["items"].as_array().unwrap().iter().map(|node| node["stored_bytes"].as_u64().unwrap_or(0));
        relative(&bytes.collect::<Vec<_>>())
    }

    /// Waits for a finding, and runs its command.
    fn follow_advice(&self, doctor: &str) -> Value {
        let mut found = Value::Null;
        let is_found = || {
            found = self.json(doctor);
            found["items"][0]["command"].is_string()
        };
        assert!(await_until(TIMEOUT, is_found), "{found}");
        let command = found["items"][0]["command"].as_str().unwrap().strip_prefix("dynamo-ctl ").unwrap();
        let unconfirmed = self.ctl(2, command);
        assert!(unconfirmed.contains('█') && unconfirmed.contains("pass --yes"), "{unconfirmed}");
        self.ctl(4, "plan show");
        let proposal = &self.json("plan propose")["items"][0];
        assert!(proposal["title"] == "by load" && proposal["plan"]["replicas_moved"] != 0, "{proposal}");
        self.json(&format!("{command} --yes --wait"))
    }

    /// Checks that the load becomes even, as predicted, and that nothing is left to do.
    fn assert_fixed(&self, doctor: &str, report: &Value, load: &str, measure: fn(&Self) -> Vec<u64>) {
        let rows = || report["items"].as_array().unwrap().iter().filter(|row| row["load"] == load);
        assert!(rows().any(|row| row["now_permille"].as_u64() > Some(1_400)), "{report}");
        assert_eq!(self.json("rebalance --dry-run")["replicas_moved"], 0);
        let is_as_predicted = |(row, measured): (&Value, u64)| {
            measured <= 1_100
                && measured.abs_diff(row["predicted_permille"].as_u64().unwrap()) <= measured / 10
        };
        let is_even = || rows().zip(measure(self)).filter(|&pair| is_as_predicted(pair)).count() == 5;
        assert!(await_until(TIMEOUT, is_even), "{:?} after {report}", measure(self));
        assert!(await_until(TIMEOUT, || self.json(doctor)["items"][0].is_null()), "{}", self.json(doctor));
        assert_eq!(self.ctl(0, "node list --jq [.items[].weight]|add").trim(), "5");
    }
}

fn relative(loads: &[u64]) -> Vec<u64> {
    loads.iter().map(|load| load * 1_000 * loads.len() as u64 / loads.iter().sum::<u64>().max(1)).collect()
}

#[test]
#[ignore = "slow"]
fn hot_range_advice_evens_out_requests() {
    let fixture = Fixture::start(&["--partitions", "128"]);
    let keys = fixture.keys_of_first_node(30);
    keys.iter().for_each(|key| drop(fixture.ctl(0, &format!("put {key} milk"))));
    fixture.read_continuously(&keys);
    let doctor = "doctor --only hot-range";
    let report = fixture.follow_advice(doctor);
    assert!(report["replicas_moved"].as_u64().unwrap() * 100 < 128 * 3 * 15, "{report}");
    fixture.assert_fixed(doctor, &report, "served", Fixture::served);
    assert_eq!(fixture.failures.load(Relaxed), 0);
}

#[test]
fn skew_advice_evens_out_data() {
    // More partitions than the token ranges by which a store counts bytes.
    let fixture = Fixture::start(&["--partitions", "512"]);
    let keys = fixture.keys_of_first_node(36);
    let value = "x".repeat(150_000);
    for key in &keys {
        fixture.lab.ctl_with_stdin(&["put", key, "-", "--w", "3"], value.as_bytes()).expect_code(0);
    }
    let doctor = "doctor --only skew --threshold skew-least=1MiB";
    let limited = fixture.json("rebalance --by bytes --max-moves 2 --dry-run");
    assert!(limited["replicas_moved"] == 2 && limited["bytes"].as_u64().unwrap() / 10_000 == 30, "{limited}");
    let report = fixture.follow_advice(doctor);
    fixture.assert_fixed(doctor, &report, "stored", Fixture::stored);
    keys.iter().for_each(|key| assert!(fixture.ctl(0, &format!("get {key}")) == value, "{key}"));
}

#[test]
#[ignore = "slow"]
fn a_key_that_is_too_hot_is_named_with_its_client() {
    let fixture = Fixture::start(&["--partitions", "16"]);
    assert!(fixture.ctl(0, "rebalance").contains("nothing to do"));
    fixture.read_continuously(&["cart\x1b[2J".to_owned()]);
    let mut shown = String::new();
    let is_named = || {
        shown = fixture.ctl(0, "rebalance --dry-run");
        shown.contains("[2J` in bucket default is too hot to balance")
    };
    assert!(await_until(TIMEOUT, is_named), "{shown}");
    assert!(shown.contains("top client: cert:") && !shown.contains('\x1b'), "{shown}");
}

#[test]
#[ignore = "slow"]
fn a_move_by_hand_is_an_ordinary_plan() {
    // Zone a has node-1 and node-4, zone b node-2 and node-5, and zone c only node-3.
    let fixture = Fixture::start(&["--partitions", "16", "--zones", "3"]);
    let key = fixture.keys_of_first_node(1).remove(0);
    fixture.ctl(0, &format!("put {key} milk"));
    let owners = || fixture.ctl(0, &format!("ring owners {key} -o name"));
    let before = owners();
    let place = fixture.json(&format!("ring owners {key}"));
    let by_number = format!("ring move {}", place["partition"]);
    assert!(fixture.ctl(9, &format!("{by_number} --from node-3 --to node-4")).contains("zones"));
    assert!(fixture.ctl(5, &format!("{by_number} --from node-4 --to node-1")).contains("does not own"));
    fixture.ctl(2, "ring move 16 --to node-4");
    fixture.ctl(2, "ring move --token 1f --to node-4");

    fixture.ctl(0, &format!("ring move --key {key} --from node-1 --to node-4"));
    assert!(fixture.ctl(5, "rebalance --yes").contains("move partition"));
    let file = fixture.lab.path().join("plan.json");
    fixture.ctl(0, &format!("plan export {}", file.display()));
    fixture.ctl(0, "transfer pause");
    fixture.ctl(0, "plan clear");
    fixture.ctl(0, &format!("plan apply {}", file.display()));
    let operation = fixture.lab.commit_plan(&["-o", "name"]);
    assert!(fixture.ctl(5, "rebalance --yes").contains("still moving"));
    fixture.ctl(0, &format!("op cancel {}", operation.text().trim()));
    fixture.ctl(0, "transfer resume");
    fixture.ctl(14, "op wait");
    assert_eq!(owners(), before);

    fixture
        .ctl(0, &format!("ring move --token {} --from node-1 --to node-4", place["token"].as_str().unwrap()));
    assert_eq!(fixture.json("plan show")["moves"].as_array().unwrap().len(), 1);
    fixture.lab.commit_plan(&["--wait"]);
    assert_eq!(owners(), before.replace("node-1", "node-4"));
    assert_eq!(fixture.ctl(0, &format!("get {key} --r 3 --strict")), "milk");
    assert!(fixture.ctl(0, "rebalance --by bytes").contains("add a node to zone c"));
}

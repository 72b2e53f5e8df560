//! A rolling upgrade and downgrade under load, as `dynamo-upgrade(7)` describes them.
//!
//! `shared/upgrade-tests/check` runs it. `DYNAMO_RELEASED` names the directory of the old programs, and `BIN` may name that of the new ones.

#![allow(clippy::unwrap_used, clippy::indexing_slicing, reason = "a panic here is a finding")]

#[path = "commands/lost_nodes/ring_change.rs"]
mod ring_change;

use std::fs;
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Child, Stdio};

use dynamo_testkit::{Cluster, Lab, Output};
use dynamo_types::wire::Protocol;
use serde_json::Value;

/// Only a hang should reach it, however busy the machine is.
const LONG_TIMEOUT: &str = "3m";
const REQUESTS_MIN: u64 = 1_000;

const NOT_FOUND: i32 = 4;
const CONDITION_FALSE: i32 = 16;

struct Releases {
    lab: Lab,
    old: Option<PathBuf>,
    new: Option<PathBuf>,
    /// The version of the old programs.
    release: String,
}

impl Releases {
    fn open() -> Self {
        let old = std::env::var_os("DYNAMO_RELEASED")
            .expect("DYNAMO_RELEASED names the directory of an earlier release");
        let lab = Lab::new();
        let old = Some(fs::canonicalize(old).unwrap());
        lab.require("type curl redis-cli");
        lab.install(old.as_deref());
        let version = lab.run("dynamo-node", &["--version"]).expect_code(0);
        let release = version.text().split_whitespace().nth(1).unwrap().to_owned();
        Self { lab, old, new: std::env::var_os("BIN").map(PathBuf::from), release }
    }

    fn has_gateways_and_backups(&self) -> bool {
        !self.release.starts_with("0.1.")
    }

    fn has_conditional_writes_and_types(&self) -> bool {
        self.has_gateways_and_backups() && !self.release.starts_with("0.2.")
    }

    #[track_caller]
    fn ctl(&self, line: &str, code: i32) -> Output {
        self.lab
            .ctl(&line.split(' ').chain(["--timeout", LONG_TIMEOUT]).collect::<Vec<_>>())
            .expect_code(code)
    }

    /// Sends a command to the Redis port of node-3.
    fn redis(&self, cluster: &Cluster, command: &str) -> String {
        self.redis_at(cluster, 3, command)
    }

    fn redis_at(&self, cluster: &Cluster, node: usize, command: &str) -> String {
        let address = cluster.gateway(node, "redis");
        self.lab.shell(&format!("redis-cli -u redis://{address} {command}")).text().trim().to_owned()
    }

    /// Sends JSON to a path of bucket `shop` at node-3.
    fn post(&self, cluster: &Cluster, path: &str, body: &str) -> String {
        let url = format!("http://{}/v1/buckets/shop/{path}", cluster.gateway(3, "http"));
        self.lab.shell(&format!("curl -sS -d '{body}' {url}")).text().to_owned()
    }

    fn old(&self) -> Option<&Path> {
        self.old.as_deref()
    }

    /// `None` selects the new binaries.
    fn install(&self, programs: Option<&Path>) {
        self.lab.install(programs.or(self.new.as_deref()));
    }

    /// Restarts a node with another binary, and waits as the manual describes.
    fn swap_binary(&self, cluster: &mut Cluster, node: usize, programs: Option<&Path>) {
        self.install(None);
        self.lab.ctl(&["node", "drain", &format!("node-{node}"), "--timeout", LONG_TIMEOUT]).expect_code(0);
        self.install(programs);
        cluster.terminate(node);
        cluster.restart(node);
        for tools in [self.old(), None] {
            self.install(tools);
            self.lab
                .ctl(&["status", "--until", ".health == \"healthy\"", "--timeout", LONG_TIMEOUT])
                .expect_code(0);
            let key = format!("{}:{}", cluster.pid(node), tools.is_some());
            self.ctl(&format!("put {key} milk"), 0);
            assert_eq!(self.ctl(&format!("get {key}"), 0).text(), "milk");
        }
        self.install(None);
    }

    /// Generates load with the old release's client.
    fn load(&self) -> Load {
        self.install(self.old());
        let mut bench = self.lab.command("dynamo-ctl");
        bench.args("bench --rate 100/s --reads 50 --value-size 200 --duration 30m --prefix load:".split(' '));
        bench.args(["--progress", "json", "-o", "json"]);
        Load(bench.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap())
    }

    /// Whether the cluster's protocol is older than that of the new release.
    fn has_upgrade_to_finish(&self) -> bool {
        let protocol: u16 = self.ctl("upgrade show --jq .protocol", 0).text().trim().parse().unwrap();
        protocol < Protocol::NEWEST.number()
    }

    fn check_finishing_is_refused(&self) {
        let half_finished = "any(.items[]; .code == \"upgrade\")";
        self.lab.ctl(&["doctor", "--until", half_finished, "--timeout", LONG_TIMEOUT]).expect_code(0);
        let error = self.ctl("upgrade finish --confirm=dev", 9).stderr;
        assert!(error.contains(&format!("node-1 still runs release {}", self.release)), "{error}");
    }

    /// Returns whether that changed the cluster.
    fn finish_upgrade(&self) -> bool {
        self.ctl("upgrade finish --confirm=dev --jq .changed", 0).text().trim().parse().unwrap()
    }

    /// The old binary refuses the upgraded store with a clear error, and the new one still starts on it.
    fn check_downgrade_is_refused(&self, cluster: &mut Cluster) {
        cluster.terminate(2);
        self.install(self.old());
        let config = cluster.node(2).join("node.toml");
        let refused = self.lab.run("dynamo-node", &["run", "--config", config.to_str().unwrap()]);
        let names_the_format = refused.stderr.contains("holds a store of format `dynamo-store 10`");
        assert!(refused.code != 0 && names_the_format, "{refused:?}");
        self.install(None);
        cluster.restart(2);
        self.lab
            .ctl(&["status", "--until", ".health == \"healthy\"", "--timeout", LONG_TIMEOUT])
            .expect_code(0);
    }

    /// Only node-3 runs the new release.
    fn check_diagnostics_with_old_members(&self) {
        for command in ["client list", "slowlog", "node config"] {
            let partial = self.ctl(command, 3).stderr;
            let names_the_old = ["node-1", "node-2", "too old"].iter().all(|word| partial.contains(word));
            assert!(names_the_old && !partial.contains("node-3"), "{command}: {partial}");
        }
        assert!(self.ctl("node config node-1", 9).stderr.contains("too old"));
        assert!(self.ctl("node config node-3", 0).text().contains("core.down_after_ms"));
        assert!(self.ctl("bucket list", 0).text().contains("default"));
    }

    /// The features of 0.3 must work in every phase of an upgrade from it, through the tools and nodes of
    /// both releases.
    fn check_features_of_0_3(&self, cluster: &Cluster, phase: &str) {
        for (tools, count) in [(self.old(), "1\n"), (None, "2\n")] {
            self.install(tools);
            for command in ["client list", "slowlog", "node config", "bucket largest", "token list"] {
                self.ctl(command, 0);
            }
            assert_eq!(self.ctl(&format!("counter add {phase} --bucket shop"), 0).text(), count);
            self.ctl(&format!("bucket set {phase} --linearizable"), 0);
            let code = if tools.is_some() { 0 } else { CONDITION_FALSE };
            self.ctl(&format!("put lock held --if-absent --bucket {phase}"), code);
        }
        let steps = [
            ("SET $ 1", "OK"),
            ("SET $ 9 NX", ""),
            ("INCR $", "2"),
            (r#"EVAL 'return redis.call("INCR", KEYS[1])' 1 $"#, "3"),
            ("GETSET $ a", "3"),
            ("DEL $", "1"),
            ("DEL $", "0"),
            ("SADD $ milk", "1"),
            ("SMEMBERS $", "milk"),
            ("SET $ b", "OK"),
            ("GETDEL $", "b"),
        ];
        // The keys differ in their first owner, and each command enters at the next node.
        for key in 0..6 {
            for (turn, (command, reply)) in (key..).zip(steps) {
                let node = turn % 3 + 1;
                let command = command.replace('$', &format!("{phase}:{key}"));
                assert_eq!(self.redis_at(cluster, node, &command), reply, "{command} at node-{node}");
            }
        }
    }

    fn check_conditional_writes_are_disabled(&self, cluster: &Cluster) {
        // The keys differ in their first owner, which may run either release.
        let puts = (0..8).map(|key| format!("put early:{key} value --if-absent"));
        for command in puts.chain(["bucket set locks --linearizable".to_owned()]) {
            let error = self.ctl(&command, 9).stderr;
            assert!(error.contains("upgrade finish"), "{command}: {error}");
        }
        assert_eq!(self.ctl("keys --prefix early: -o name", 0).text(), "");
        if self.has_gateways_and_backups() {
            for command in ["SET k 1 NX", "INCR k"] {
                let error = self.redis(cluster, command);
                assert!(error.starts_with("ERR") && error.contains("upgrade finish"), "{command}: {error}");
            }
            self.check_released_redis_commands(cluster);
        }
    }

    fn check_typed_keys_are_disabled(&self, cluster: &Cluster) {
        for command in ["counter add visits", "set add cart milk", "map set user name Ada"] {
            let error = self.ctl(&format!("{command} --bucket shop"), 9).stderr;
            assert!(error.contains("upgrade finish"), "{command}: {error}");
        }
        if self.has_gateways_and_backups() {
            let errors = [
                self.redis(cluster, "SADD cart milk"),
                self.redis(cluster, "HSET user name Ada"),
                self.post(cluster, "counters/visits", r#"{"increment": 1}"#),
                self.post(cluster, "sets/cart", r#"{"add": ["milk"]}"#),
                self.post(cluster, "maps/user", r#"{"set": {"name": "Ada"}}"#),
            ];
            assert!(errors.iter().all(|error| error.contains("upgrade finish")), "{errors:#?}");
        }
        assert_eq!(self.ctl("keys --bucket shop -o name", 0).text(), "");
    }

    /// "Not found" for a collection would make an old export or backup silently incomplete.
    fn check_old_tool_on_typed_keys(&self) {
        let ctl = |line: &str| self.ctl(&format!("{line} --bucket shop"), 0).text().to_owned();
        for line in ["counter add visits 7", "set add cart milk", "map set user name Ada"] {
            ctl(line);
        }
        self.install(self.old());
        assert_eq!(ctl("get visits"), "7");
        let backup = self.has_gateways_and_backups().then_some("backup create typed");
        for line in ["get cart", "get user", "export"].into_iter().chain(backup) {
            let read = self.lab.ctl(&line.split(' ').chain(["--bucket", "shop"]).collect::<Vec<_>>());
            let is_explicit = ![0, NOT_FOUND].contains(&read.code) && read.stderr.contains("0.3");
            assert!(is_explicit, "{line}: {read:?}");
        }
        ctl("put cart plain");
        ctl("put visits 100 --update");
        self.install(None);
        assert_eq!([ctl("get cart"), ctl("counter add visits")], ["plain", "101\n"]);
    }

    /// These become conditional writes when the upgrade is finished.
    fn check_released_redis_commands(&self, cluster: &Cluster) {
        let commands = ["GETSET k a", "GETSET k b", "EXPIRE k 900", "PERSIST k", "GETDEL k", "EXISTS k"];
        assert_eq!(commands.map(|command| self.redis(cluster, command)), ["", "a", "1", "1", "b", "0"]);
    }

    fn check_old_tool_on_conditional_writes(&self, bucket: &str) {
        let ctl = |line: &str| self.ctl(&format!("{line} --bucket {bucket}"), 0).text().to_owned();
        for key in ["kept", "replaced", "deleted"] {
            ctl(&format!("put {key} conditional --if-absent"));
        }
        self.install(self.old());
        assert_eq!(ctl("get kept"), "conditional");
        ctl("put replaced plain --update");
        ctl("put added plain");
        ctl("delete deleted");
        let expected = ["added=plain", "kept=conditional", "replaced=plain"];
        assert_eq!(pairs(&ctl("export")), expected);
        if self.has_gateways_and_backups() {
            ctl(&format!("backup create {bucket}"));
            for (tools, copy) in [(self.old(), "old"), (None, "new")] {
                self.install(tools);
                ctl(&format!("restore {bucket} --into {bucket}-{copy}"));
                assert_eq!(pairs(self.ctl(&format!("export --bucket {bucket}-{copy}"), 0).text()), expected);
            }
        }
        self.install(None);
        ctl("put deleted again --if-absent");
        self.ctl(&format!("put added again --if-absent --bucket {bucket}"), CONDITION_FALSE);
        assert_eq!(ctl("get replaced"), "plain");
    }
}

/// The sorted `key=value` pairs of an export.
fn pairs(export: &str) -> Vec<String> {
    let mut pairs = Vec::new();
    for line in export.lines() {
        let row: Value = serde_json::from_str(line).unwrap();
        for sibling in row["siblings"].as_array().into_iter().flatten() {
            let pair = [&row["key"], &sibling["value"]].map(|bytes| bytes["utf8"].as_str().expect(line));
            pairs.push(pair.join("="));
        }
    }
    pairs.sort();
    pairs
}

/// A running `dynamo-ctl bench`.
struct Load(Child);

impl Load {
    /// Reads the progress reports until one has this many measured requests.
    fn await_requests(&mut self, count: u64) {
        let mut last = String::new();
        for line in BufReader::new(self.0.stderr.as_mut().unwrap()).lines() {
            last = line.unwrap();
            let progress: Value = serde_json::from_str(&last).unwrap_or_default();
            if progress["phase"] == "bench" && progress["done"].as_u64() >= Some(count) {
                return;
            }
        }
        panic!("the load ended before {count} requests: {last}");
    }

    /// Returns the report.
    fn stop(mut self, lab: &Lab) -> Value {
        lab.shell(&format!("kill -INT {}", self.0.id())).expect_code(0);
        serde_json::from_reader(BufReader::new(self.0.stdout.take().unwrap())).unwrap()
    }
}

impl Drop for Load {
    fn drop(&mut self) {
        _ = self.0.kill();
        _ = self.0.wait();
    }
}

#[test]
#[ignore = "DYNAMO_RELEASED names the directory of an earlier release"]
fn a_cluster_is_upgraded_and_downgraded_under_load_until_the_upgrade_is_finished() {
    let releases = Releases::open();
    let lab = &releases.lab;
    releases.install(releases.old());
    let mut cluster = lab.dev(&["--partitions", "64"]);
    releases.ctl("put first kept", 0);
    releases.ctl("bucket set shop --conflicts lww", 0);
    let mut load = releases.load();
    load.await_requests(1);

    for node in [2, 3, 1] {
        releases.swap_binary(&mut cluster, node, None);
    }
    for node in [1, 2] {
        releases.swap_binary(&mut cluster, node, releases.old());
    }
    let has_upgrade_to_finish = releases.has_upgrade_to_finish();
    if has_upgrade_to_finish {
        releases.check_finishing_is_refused();
    } else {
        assert!(!releases.finish_upgrade());
    }
    if releases.has_conditional_writes_and_types() {
        releases.check_features_of_0_3(&cluster, "mixed");
    } else {
        releases.check_diagnostics_with_old_members();
        releases.check_conditional_writes_are_disabled(&cluster);
        releases.check_typed_keys_are_disabled(&cluster);
    }
    for node in [1, 2] {
        releases.swap_binary(&mut cluster, node, None);
    }
    if releases.has_conditional_writes_and_types() {
        releases.check_features_of_0_3(&cluster, "unfinished");
    } else {
        releases.check_conditional_writes_are_disabled(&cluster);
    }
    // The load spans all restarts, and runs long enough to be meaningful on a fast machine.
    load.await_requests(REQUESTS_MIN);
    let report = load.stop(lab);
    assert_eq!(report["items"][0]["failed"], 0, "{report}");

    if has_upgrade_to_finish {
        let is_advised = "any(.items[]; .command == \"dynamo-ctl upgrade finish\")";
        lab.ctl(&["doctor", "--until", is_advised, "--timeout", LONG_TIMEOUT]).expect_code(0);
    }
    assert_eq!(releases.finish_upgrade(), has_upgrade_to_finish);
    releases.swap_binary(&mut cluster, 3, None);
    for tools in [releases.old(), None] {
        releases.install(tools);
        assert_eq!(releases.ctl("get first --r 3", 0).text(), "kept");
    }
    releases.ctl("bucket set locks --linearizable", 0);
    releases.ctl("bucket set ordinary", 0);
    for bucket in ["locks", "ordinary"] {
        releases.check_old_tool_on_conditional_writes(bucket);
    }
    if releases.has_conditional_writes_and_types() {
        releases.check_features_of_0_3(&cluster, "finished");
    } else {
        releases.check_old_tool_on_typed_keys();
    }
    if releases.has_gateways_and_backups() {
        releases.check_released_redis_commands(&cluster);
        let replies = ["SET k 1 NX", "SET k 5 NX", "INCR k"].map(|command| releases.redis(&cluster, command));
        assert_eq!(replies, ["OK", "", "2"]);
    }

    if has_upgrade_to_finish {
        releases.check_downgrade_is_refused(&mut cluster);
    } else {
        // Only a new protocol raises the store format, so the old release still opens what the new one wrote.
        releases.swap_binary(&mut cluster, 2, releases.old());
        assert_eq!(releases.ctl("get first --r 3", 0).text(), "kept");
        releases.check_features_of_0_3(&cluster, "downgraded");
    }
}

#[test]
#[ignore = "DYNAMO_RELEASED names the directory of release 0.5"]
fn a_stuck_ring_change_ends_once_the_survivors_are_upgraded() {
    let Releases { lab, new, .. } = Releases::open();
    let mut change = ring_change::RingChange::prepare(lab, 6, None);
    change.ctl("node leave node-6");
    change.commit_and_kill(&[2, 3]);
    change.lab.install(new.as_deref());
    for node in [1, 4, 5, 6] {
        change.cluster.terminate(node);
        change.cluster.restart(node);
    }
    let advice = change.advice(&[2, 3]);
    change.follow(&advice);
    change.assert_recovers(3);
    change.ctl(&format!("upgrade finish --confirm={}", change.cluster.profile()));
}

//! A rolling upgrade and downgrade under load, as `dynamo-upgrade(7)` describes them.
//!
//! `shared/compat/check` runs it. `DYNAMO_RELEASED` names the directory of the old programs, and `BIN` may name that of the new ones.

#![allow(clippy::unwrap_used, clippy::indexing_slicing, reason = "a panic here is a finding")]

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Child, Stdio};

use dynamo_testkit::{Cluster, Lab};
use serde_json::Value;

const OVER: &str = "50s";

struct Releases {
    lab: Lab,
    old: Option<PathBuf>,
    new: Option<PathBuf>,
}

impl Releases {
    fn open() -> Self {
        let old = std::env::var_os("DYNAMO_RELEASED")
            .expect("DYNAMO_RELEASED names the directory of an earlier release");
        Self {
            lab: Lab::new(),
            old: Some(fs::canonicalize(old).unwrap()),
            new: std::env::var_os("BIN").map(PathBuf::from),
        }
    }

    fn old(&self) -> Option<&Path> {
        self.old.as_deref()
    }

    /// `None`: the new programs.
    fn install(&self, programs: Option<&Path>) {
        self.lab.install(programs.or(self.new.as_deref()));
    }

    /// Exchanges the program of a node, and waits as the manual says.
    fn exchange(&self, cluster: &mut Cluster, node: usize, programs: Option<&Path>) {
        self.install(None);
        self.lab.ctl(&["node", "drain", &format!("node-{node}"), "--timeout", OVER]).expect_code(0);
        self.install(programs);
        cluster.terminate(node);
        cluster.restart(node);
        for tools in [self.old(), None] {
            self.install(tools);
            self.lab.ctl(&["status", "--until", ".health == \"healthy\"", "--timeout", OVER]).expect_code(0);
            let key = format!("{}:{}", cluster.pid(node), tools.is_some());
            self.lab.ctl(&["put", &key, "milk"]).expect_code(0);
            assert_eq!(self.lab.ctl(&["get", &key]).expect_code(0).text(), "milk");
        }
        self.install(None);
    }

    /// Clients of the earlier release at work, for so long.
    fn load(&self, duration: &str) -> Child {
        self.install(self.old());
        let mut bench = self.lab.command("dynamo-ctl");
        bench.args([
            "bench",
            "--rate",
            "100/s",
            "--reads",
            "50",
            "--value-size",
            "200",
            "--duration",
            duration,
        ]);
        bench.args(["--prefix", "load:", "-o", "json"]).stdout(Stdio::piped()).stderr(Stdio::null());
        bench.spawn().unwrap()
    }
}

fn failed(bench: Child) -> (u64, u64) {
    let told: Value = serde_json::from_slice(&bench.wait_with_output().unwrap().stdout).unwrap();
    (told["items"][0]["done"].as_u64().unwrap(), told["items"][0]["failed"].as_u64().unwrap())
}

#[test]
#[ignore = "DYNAMO_RELEASED names the directory of an earlier release"]
fn a_cluster_is_upgraded_and_downgraded_under_load_until_the_upgrade_is_finished() {
    let releases = Releases::open();
    let lab = &releases.lab;
    releases.install(releases.old());
    let version = lab.run("dynamo-node", &["--version"]).expect_code(0);
    let release = version.text().split_whitespace().nth(1).unwrap().to_owned();
    let mut cluster = lab.dev(&[]);
    lab.ctl(&["put", "first", "kept"]).expect_code(0);
    let load = releases.load("60s");

    for node in [2, 3, 1] {
        releases.exchange(&mut cluster, node, None);
    }
    for node in [1, 2] {
        releases.exchange(&mut cluster, node, releases.old());
    }
    let half_finished = "any(.items[]; .code == \"upgrade\")";
    lab.ctl(&["doctor", "--until", half_finished, "--timeout", OVER]).expect_code(0);
    let early = lab.ctl(&["upgrade", "finish", "--confirm=dev"]).expect_code(9);
    assert!(early.stderr.contains(&format!("node-1 still runs release {release}")), "{}", early.stderr);
    for node in [1, 2] {
        releases.exchange(&mut cluster, node, None);
    }
    let (done, failures) = failed(load);
    assert_eq!(failures, 0, "of {done} requests");
    assert!(done > 1_000, "{done}");

    lab.ctl(&["upgrade", "finish", "--confirm=dev"]).expect_code(0);
    releases.exchange(&mut cluster, 3, None);
    for tools in [releases.old(), None] {
        releases.install(tools);
        assert_eq!(lab.ctl(&["get", "first", "--r", "3"]).expect_code(0).text(), "kept");
    }

    // An older program on this store refuses in words, and the node is there again as soon as the newer one is started.
    cluster.terminate(2);
    releases.install(releases.old());
    let mut older = lab.command("dynamo-node");
    older.args(["run", "--config"]).arg(cluster.node(2).join("node.toml"));
    let refused = older.output().unwrap();
    let words = String::from_utf8_lossy(&refused.stderr).into_owned();
    assert!(
        !refused.status.success() && words.contains("holds a store of format `dynamo-store 6`"),
        "{words}"
    );
    releases.install(None);
    cluster.restart(2);
    lab.ctl(&["status", "--until", ".health == \"healthy\"", "--timeout", OVER]).expect_code(0);
}

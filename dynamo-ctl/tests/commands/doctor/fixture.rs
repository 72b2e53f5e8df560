//! Runs `doctor` against a cluster until a finding appears or clears.

use std::fs;
use std::path::{Path, PathBuf};

use dynamo_client::findings::Check;
use dynamo_testkit::{Cluster, Lab, Output, await_until, wait::TIMEOUT};
use serde_json::Value;

/// The timeout of one waiting command. It must stay below the testkit's time limit for a program.
pub(crate) const WAIT_TIMEOUT: &str = "50s";

/// The number of attempts for a waiting command.
const TRIES: usize = 4;

/// A cluster, and the findings triggered on it so far.
pub(crate) struct Fixture {
    pub(crate) lab: Lab,
    pub(crate) cluster: Cluster,
    triggered: Vec<Check>,
}

/// A finding reported by `doctor`.
#[derive(Debug)]
pub(crate) struct Finding {
    pub(crate) severity: String,
    pub(crate) what: String,
    pub(crate) node: Option<String>,
    pub(crate) evidence: Vec<String>,
    pub(crate) command: String,
}

impl Finding {
    fn of(finding: &Value) -> Self {
        let text = |field: &str| finding[field].as_str().unwrap().to_owned();
        let evidence = finding["evidence"].as_array().unwrap().iter();
        Self {
            severity: text("severity"),
            what: text("what"),
            node: finding["node"].as_str().map(str::to_owned),
            evidence: evidence.map(|line| line.as_str().unwrap().to_owned()).collect(),
            command: text("command").strip_prefix("dynamo-ctl ").unwrap().to_owned(),
        }
    }

    /// Whether any line of evidence contains `text`.
    pub(crate) fn shows(&self, text: &str) -> bool {
        self.evidence.iter().any(|line| line.contains(text))
    }
}

impl Fixture {
    /// Starts three nodes with `lines` appended to their configuration.
    pub(crate) fn new(partitions: &str, lines: &str) -> Self {
        let lab = Lab::new();
        let mut cluster = lab.dev(&["--partitions", partitions]);
        if !lines.is_empty() {
            (1..=3).for_each(|n| cluster.kill9(n));
            (1..=3).for_each(|n| append(&cluster.node(n).join("node.toml"), lines));
            (1..=3).for_each(|n| cluster.restart(n));
        }
        let fixture = Self { lab, cluster, triggered: Vec::new() };
        fixture.await_healthy();
        fixture
    }

    /// A cluster that `dynamo-node dev` starts with these arguments.
    pub(crate) fn of(arguments: &[&str]) -> Self {
        let lab = Lab::new();
        let fixture = Self { cluster: lab.dev(arguments), lab, triggered: Vec::new() };
        fixture.await_healthy();
        fixture
    }

    pub(crate) fn await_healthy(&self) {
        let whole = ".health == \"healthy\" and ([.uncompared[]] | add // 0) == 0";
        self.run_with_retries(&["health", "--until", whole, "--watch=200ms", "--timeout", WAIT_TIMEOUT])
            .expect_code(0);
    }

    /// Runs a waiting command, and retries if it times out.
    pub(crate) fn run_with_retries(&self, line: &[&str]) -> Output {
        let tries = (1..TRIES).map(|_| self.ctl(line)).find(|output| !matches!(output.code, 7 | 8));
        tries.unwrap_or_else(|| self.ctl(line))
    }

    pub(crate) fn ctl(&self, line: &[&str]) -> Output {
        self.lab.ctl(line)
    }

    /// Runs a space-separated command line. Quoting is not supported.
    pub(crate) fn run(&self, line: &str) -> Output {
        self.lab.ctl(&line.split(' ').collect::<Vec<_>>())
    }

    /// Runs a command line and asserts its exit status.
    pub(crate) fn expect(&self, code: i32, line: &str) -> Output {
        self.run(line).expect_code(code)
    }

    pub(crate) fn json(&self, code: i32, line: &str) -> Value {
        let output = self.expect(code, &format!("{line} -o json"));
        serde_json::from_slice(&output.stdout).unwrap_or_else(|error| panic!("{error}: {output:?}"))
    }

    /// The directory of the cluster's CA.
    pub(crate) fn authority(&self) -> PathBuf {
        self.cluster.directory().join("certificates")
    }

    /// Waits for a finding, and checks that it has a summary, evidence and an explanation.
    pub(crate) fn find(&mut self, code: Check, node: Option<&str>, thresholds: &[&str]) -> Finding {
        let report = self.doctor(code, &format!("any(.items[]; {})", about(node)), thresholds);
        self.record(code, node, &report)
    }

    /// Like [`Self::find`], but waits until the finding escalates to `severity`.
    pub(crate) fn find_as(
        &mut self,
        severity: &str,
        code: Check,
        node: Option<&str>,
        thresholds: &[&str],
    ) -> Finding {
        let report = self.doctor(
            code,
            &format!("any(.items[]; {} and .severity == \"{severity}\")", about(node)),
            thresholds,
        );
        self.record(code, node, &report)
    }

    /// Repeats `act` until the finding appears.
    pub(crate) fn find_by(
        &mut self,
        code: Check,
        node: Option<&str>,
        thresholds: &[&str],
        act: impl Fn(&Self),
    ) -> Finding {
        let mut report = Value::Null;
        let is_found = await_until(4 * TIMEOUT, || {
            act(self);
            let line = [&["doctor", "--only", code.as_str(), "-o", "json"], &threshold_args(thresholds)[..]]
                .concat();
            report = serde_json::from_slice(&self.ctl(&line).stdout).unwrap_or_default();
            report["items"]
                .as_array()
                .into_iter()
                .flatten()
                .any(|one| is_about(one, node) && (code == Check::Late || one["until_ms"].is_null()))
        });
        assert!(is_found, "{code}: {:?}", self.ctl(&["doctor"]));
        self.record(code, node, &report)
    }

    pub(crate) fn record(&mut self, code: Check, node: Option<&str>, report: &Value) -> Finding {
        let finding =
            report["items"].as_array().unwrap().iter().find(|finding| is_about(finding, node)).unwrap();
        assert_eq!(finding["code"], code.as_str());
        let found = Finding::of(finding);
        assert!(!found.what.is_empty() && !found.evidence.is_empty(), "{code}: {found:?}");
        let explained = self.expect(0, &format!("explain {code}"));
        assert!(explained.text().contains(code.meaning()), "{explained:?}");
        self.triggered.push(code);
        found
    }

    /// Waits until a finding clears.
    pub(crate) fn await_cleared(&self, code: Check, node: Option<&str>, thresholds: &[&str]) {
        self.doctor(code, &format!("all(.items[]; .until_ms or ({} | not))", about(node)), thresholds);
    }

    fn doctor(&self, code: Check, condition: &str, thresholds: &[&str]) -> Value {
        let line = [
            "doctor",
            "--only",
            code.as_str(),
            "--until",
            condition,
            "--watch=200ms",
            "--timeout",
            WAIT_TIMEOUT,
            "-o",
            "json",
        ];
        let output = self.run_with_retries(&[&line[..], &threshold_args(thresholds)[..]].concat());
        if output.code != 0 {
            let logs: Vec<String> =
                (1..=self.cluster.addresses().len()).map(|n| self.cluster.log(n)).collect();
            panic!(
                "{code}, {condition}: {}; now: {:?}\n{}",
                output.stderr,
                self.ctl(&["doctor"]),
                logs.join("\n")
            );
        }
        serde_json::from_str(output.text().lines().last().unwrap()).unwrap()
    }

    /// Asserts that all the given findings were triggered.
    pub(crate) fn end(self, expected: &[Check]) {
        let missing: Vec<&Check> = expected.iter().filter(|code| !self.triggered.contains(code)).collect();
        assert!(missing.is_empty(), "nobody has provoked {missing:?}");
    }
}

fn threshold_args<'a>(thresholds: &[&'a str]) -> Vec<&'a str> {
    thresholds.iter().flat_map(|threshold| ["--threshold", threshold]).collect()
}

/// A jq condition that matches findings about `node`, or all findings for `None`.
fn about(node: Option<&str>) -> String {
    node.map_or_else(|| "true".to_owned(), |node| format!(".node == \"{node}\""))
}

fn is_about(finding: &Value, node: Option<&str>) -> bool {
    node.is_none_or(|node| finding["node"] == node)
}

pub(crate) fn append(file: &Path, lines: &str) {
    let text = fs::read_to_string(file).unwrap();
    fs::write(file, format!("{text}\n{lines}")).unwrap();
}

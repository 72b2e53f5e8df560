//! Runs `doctor` against a cluster until a finding appears or clears.

use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::net::TcpStream;
use std::path::{Path, PathBuf};

use dynamo_ops::findings::Check;
use dynamo_testkit::{Cluster, Lab, Output, await_until, wait::TIMEOUT};
use serde_json::Value;

use super::{Fixes, guard};

/// The timeout of one waiting command. It must stay below the testkit's time limit for a program.
pub(crate) const WAIT_TIMEOUT: &str = "2m";

/// A cluster, and the findings triggered on it so far.
pub(crate) struct Fixture {
    pub(crate) lab: Lab,
    pub(crate) cluster: Cluster,
    triggered: Vec<Check>,
    /// The advice that the current [`Self::fix`] has followed.
    pub(super) followed: Vec<(Check, String)>,
    /// The advice that has removed its fault.
    pub(super) fixed: Vec<(Check, String)>,
}

/// A finding reported by `doctor`.
#[derive(Debug)]
pub(crate) struct Finding {
    pub(crate) code: Check,
    pub(crate) severity: String,
    pub(crate) what: String,
    pub(crate) evidence: Vec<String>,
    pub(crate) command: String,
    pub(crate) advice: String,
    /// The shell lines that `doctor` prints.
    pub(crate) steps: Vec<String>,
}

impl Finding {
    fn of(finding: &Value) -> Self {
        let text = |field: &str| finding[field].as_str().unwrap().to_owned();
        let evidence = finding["evidence"].as_array().unwrap().iter();
        let steps = finding["steps"].as_array().unwrap().iter();
        Self {
            code: text("code").parse().unwrap(),
            advice: finding["advice"].as_str().unwrap_or_default().to_owned(),
            steps: steps.map(|step| step["line"].as_str().unwrap().to_owned()).collect(),
            severity: text("severity"),
            what: text("what"),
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
        Self::start(&["--partitions", partitions], lines)
    }

    /// A cluster that `dynamo-node dev` starts with these arguments.
    pub(crate) fn of(arguments: &[&str]) -> Self {
        Self::start(arguments, "")
    }

    pub(crate) fn start(arguments: &[&str], lines: &str) -> Self {
        let lab = Lab::new();
        let mut cluster = lab.dev(arguments);
        if !lines.is_empty() {
            let nodes = 1..=cluster.addresses().len();
            nodes.clone().for_each(|n| cluster.kill9(n));
            nodes.clone().for_each(|n| append(&cluster.node(n).join("node.toml"), lines));
            nodes.for_each(|n| cluster.restart(n));
        }
        let fixture = Self { lab, cluster, triggered: Vec::new(), followed: Vec::new(), fixed: Vec::new() };
        fixture.await_healthy();
        fixture
    }

    pub(crate) fn await_healthy(&self) {
        let whole = ".health == \"healthy\" and ([.uncompared[]] | add // 0) == 0";
        self.ctl(&["health", "--until", whole, "--watch=200ms", "--timeout", WAIT_TIMEOUT]).expect_code(0);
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

    /// The first line of a gateway's response.
    pub(crate) fn first_line(&self, n: usize, protocol: &str, request: &str) -> String {
        let mut stream = TcpStream::connect(self.cluster.gateway(n, protocol)).unwrap();
        stream.set_read_timeout(Some(TIMEOUT)).unwrap();
        stream.write_all(format!("{request}\r\n").as_bytes()).unwrap();
        BufReader::new(stream).lines().next().unwrap().unwrap()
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

    /// Like [`Self::find`], but waits until the finding's evidence contains `text`.
    pub(crate) fn find_with(&mut self, code: Check, text: &str) -> Finding {
        let report = self.doctor(code, &format!("any(.items[].evidence[]; contains({text:?}))"), &[]);
        self.record(code, None, &report)
    }

    /// Waits until no peer sees a node up, which is when `down` has advice.
    pub(crate) fn find_down(&mut self, n: usize) -> Finding {
        let node = format!("node-{n}");
        let condition =
            format!("any(.items[]; {} and .advice and .severity == \"critical\")", about(Some(&node)));
        let report = self.doctor(Check::Down, &condition, &[]);
        self.record(Check::Down, Some(&node), &report)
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
        guard::assert_tested(&found);
        guard::assert_runs_on_workstation(&found, &self.cluster.directory().join("node-").to_string_lossy());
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
        let output = self.ctl(&[&line[..], &threshold_args(thresholds)[..]].concat());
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

    /// Asserts that all the given findings were triggered, and that all the given advice removed its fault.
    pub(crate) fn end(self, expected: &[Check], fixes: Fixes) {
        let missing: Vec<&Check> = expected.iter().filter(|code| !self.triggered.contains(code)).collect();
        assert!(missing.is_empty(), "nobody has provoked {missing:?}");
        for &(code, changes) in fixes {
            for &change in changes {
                assert!(self.fixed.contains(&(code, change.to_owned())), "{change} has not fixed {code}");
            }
        }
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

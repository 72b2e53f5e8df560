//! A cluster whose nodes die during a ring change, and an operator who only runs the commands that it prints.

use std::fmt::Write;
use std::time::Duration;

use dynamo_testkit::{Cluster, Lab, await_until};

pub(crate) const TIMEOUT: Duration = Duration::from_mins(2);

pub(crate) struct RingChange {
    pub(crate) cluster: Cluster,
    pub(crate) lab: Lab,
    contents: String,
}

impl RingChange {
    /// Starts a cluster with data, in which transfers take minutes.
    pub(crate) fn prepare(lab: Lab, nodes: usize, second_site: Option<usize>) -> Self {
        lab.require("type jq");
        let sites = if second_site.is_some() { " --replicas-per-zone 3" } else { "" };
        let cluster =
            lab.dev(&format!("--nodes {nodes} --partitions 16{sites}").split(' ').collect::<Vec<_>>());
        let mut this = Self { cluster, lab, contents: String::new() };
        if let Some(nodes @ 1..) = second_site {
            this.join(nodes, Some("b"));
            this.lab.commit_plan(&["--wait"]);
        }
        let mut records = String::new();
        for key in 0..600 {
            let ttl = if key % 2 == 0 { r#","expires_ms":4000000000000"# } else { "" };
            writeln!(records, r#"{{"key":"cart:{key}","value":"é\u0000{key:02000}"{ttl}}}"#).unwrap();
        }
        this.lab.ctl_with_stdin(&["import", "-", "--concurrency", "8"], records.as_bytes()).expect_code(0);
        this.ctl("delete cart:7");
        this.ctl("repair start --wait");
        this.contents = this.export();
        assert_eq!(this.contents.lines().count(), 599);
        this.ctl("transfer limit --rate-bytes 4KiB");
        this
    }

    #[track_caller]
    pub(crate) fn ctl(&self, line: &str) -> String {
        self.lab.bash(&format!("set -o pipefail; dynamo-ctl {line}")).expect_code(0).text().trim().to_owned()
    }

    #[track_caller]
    pub(crate) fn eventually(&self, line: &str) {
        if !await_until(TIMEOUT, || self.lab.bash(&format!("dynamo-ctl {line}")).code == 0) {
            self.ctl(line);
        }
    }

    fn export(&self) -> String {
        self.ctl("export | jq -c 'select(.key) | [.key, (.siblings[] | .value, .expires_ms)]' | sort")
    }

    /// Starts nodes and stages their joins.
    pub(crate) fn join(&mut self, count: usize, zone: Option<&str>) {
        for _ in 0..count {
            let node = self.cluster.add(zone);
            self.eventually(&format!("node join node-{node}"));
        }
    }

    /// Commits the staged changes, and kills these nodes once partitions are moving.
    pub(crate) fn commit_and_kill(&mut self, nodes: &[usize]) {
        self.lab.commit_plan(&[]);
        self.eventually("op list --jq '.items[0].joint > 0' | grep true");
        for &node in nodes {
            self.cluster.kill9(node);
        }
    }

    /// Waits until the operation names all these nodes and a command. Starts the replacements that it asks for.
    pub(crate) fn advice(&mut self, dead: &[usize]) -> String {
        let mut advice = String::new();
        let mut is_replaced = false;
        let is_complete = await_until(TIMEOUT, || {
            self.lab.ctl(&["op", "list", "--jq", ".items[0].stalled"]).text().trim().clone_into(&mut advice);
            let down = advice.split(" down").next().unwrap();
            if down.matches("node-").count() != dead.len()
                || dead.iter().any(|node| !down.contains(&format!("node-{node}")))
            {
                return false;
            }
            if !std::mem::replace(&mut is_replaced, true) {
                for rest in advice.split("(zone ").skip(1) {
                    self.cluster.add(rest.split(')').next());
                }
            }
            advice.contains("`dynamo-ctl ")
        });
        assert!(is_complete, "{advice}");
        advice
    }

    /// Runs the commands of the advice, and answers their prompts.
    pub(crate) fn follow(&self, advice: &str) {
        for command in advice.split('`').filter_map(|part| part.strip_prefix("dynamo-ctl ")) {
            let answer = match command.split(' ').collect::<Vec<_>>()[..] {
                ["node", _, node, ..] => format!("--confirm={node}"),
                ["plan", "commit", "--without-majority", ..] => {
                    format!("--confirm={}", self.cluster.profile())
                }
                ["plan", "commit", ..] => "--yes".to_owned(),
                _ => String::new(),
            };
            self.eventually(&format!("{command} {answer}"));
        }
    }

    /// The operation ends, no value has changed, and locks work.
    pub(crate) fn assert_recovers(&self, members: usize) {
        self.eventually("transfer limit --rate-bytes 1GiB");
        let is_healthy =
            format!(r#".health == "healthy" and ([.items[] | select(.code == "UN")] | length) == {members}"#);
        self.eventually(&format!("status -o json | jq -e '., ({is_healthy})'"));
        assert!(self.export() == self.contents, "the contents have changed");
        self.eventually("put lock mine --if-absent");
    }
}

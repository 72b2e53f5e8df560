//! Counters, sets and maps, in every command that reads or writes values.

mod backup;
mod commands;
mod convert;
mod import;
mod manual;
mod others;
mod partition;
mod quarantine;

use dynamo_testkit::wait::TIMEOUT;
use dynamo_testkit::{Cluster, Lab, Output, await_until};
use serde_json::Value;

/// A cluster with the last-writer-wins bucket `shop`, which commands use unless they name another, and the
/// linearizable bucket `exact`.
struct Shop {
    // Dropped before the directory that it runs in.
    cluster: Cluster,
    lab: Lab,
}

impl Shop {
    fn open() -> Self {
        let lab = Lab::new();
        let shop = Self { cluster: lab.dev(&["--nodes", "3", "--partitions", "8"]), lab };
        shop.ok("bucket set shop --create --conflicts lww");
        shop.ok("bucket set exact --create --linearizable");
        shop
    }

    /// Runs a shell line that begins with `dynamo-ctl`.
    fn run(&self, line: &str) -> Output {
        self.lab.shell_in(self.lab.path(), &format!("dynamo-ctl {line}"), &[("DYNAMO_BUCKET", "shop")])
    }

    #[track_caller]
    fn ok(&self, line: &str) -> String {
        self.run(line).expect_code(0).text().to_owned()
    }

    /// Returns standard error, which must contain `expected`.
    #[track_caller]
    fn fails(&self, line: &str, code: i32, expected: &str) -> String {
        let output = self.run(line).expect_code(code);
        assert!(output.stderr.contains(expected), "{line}: {output:?}");
        output.stderr
    }

    #[track_caller]
    fn json(&self, line: &str) -> Value {
        serde_json::from_str(&self.ok(&format!("{line} -o json"))).unwrap()
    }

    fn write(&self, file: &str, contents: impl AsRef<[u8]>) {
        std::fs::write(self.lab.path().join(file), contents).unwrap();
    }

    /// A counter, a set with a TTL, a map, and a set of awkward members.
    fn fill(&self, bucket: &str) {
        self.ok(&format!("counter add -b {bucket} visits 7"));
        self.ok(&format!("set add -b {bucket} cart milk eggs --ttl 10h"));
        self.ok(&format!("map set -b {bucket} user name Ada city London"));
        self.ok(&format!("set add -b {bucket} binary --encoding hex '' ff00 0a"));
    }

    /// Asserts that the keys have the values written by [`Self::fill`].
    #[track_caller]
    fn assert_filled(&self, bucket: &str) {
        assert_eq!(self.ok(&format!("counter get -b {bucket} visits")), "7\n");
        assert_eq!(self.ok(&format!("set members -b {bucket} cart")), "eggs\nmilk\n");
        assert_eq!(self.ok(&format!("map list -b {bucket} user")), "city\tLondon\nname\tAda\n");
        assert_eq!(self.ok(&format!("set members -b {bucket} binary --encoding hex -0")), "\u{0}0a\0ff00\0");
    }

    fn versions(&self, bucket: &str) -> [String; 4] {
        ["visits", "cart", "user", "binary"]
            .map(|key| self.ok(&format!("get -b {bucket} {key} --jq .version")))
    }

    fn expires_ms(&self, bucket: &str, key: &str) -> Option<u64> {
        self.json(&format!("get -b {bucket} {key}"))["items"][0]["expires_ms"].as_u64()
    }

    #[track_caller]
    fn await_output(&self, line: &str, wanted: &str) {
        assert!(await_until(TIMEOUT, || self.run(line).text() == wanted), "{:?}", self.run(line));
    }

    #[track_caller]
    fn await_current(&self, key: &str) {
        self.await_output(&format!("inspect {key} --jq '[.replicas[].state] | unique[]'"), "current\n");
    }
}

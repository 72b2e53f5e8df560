//! Corruption of records and tables on a node's disk.

use dynamo_testkit::await_until;
use dynamo_testkit::disk::{corrupt_records, flip, tables};

use crate::admin::LONG_TIMEOUT;
use crate::fixture::{Fixture, NODES};

/// A small memtable and no cache, so that reads soon hit tables. Failed reads are abandoned quickly.
const SMALL_MEMTABLE: &str =
    "[core]\nretry_after_ms = 300\n\n[store]\nmemtable_bytes = 400000\ncache_bytes = 0\n";

const KEYS: usize = 200;

const CORRUPTED: usize = 7;

/// Verification repairs records that were corrupted while the node was stopped. After a bit flip in a table,
/// no read returns wrong data: the node discards the unreadable part, rebuilds, and can then serve everything
/// alone.
#[test]
fn verify_finds_and_repairs_corruption() {
    let mut fixture = Fixture::with_config(&["--partitions", "64"], SMALL_MEMTABLE);
    let dataset = fixture.write_long("before", KEYS);
    fixture.await_settled(&NODES, KEYS);
    let data = fixture.cluster.node(3).join("data");
    fixture.stop(3);
    corrupt_records(&data, CORRUPTED);
    fixture.cluster.restart(3);
    fixture.await_healthy();
    let reported = fixture.verify(&["--node", "node-3"], 0);
    assert_eq!(
        (&reported[0]["damaged"], &reported[0]["refilled"]),
        (&CORRUPTED.into(), &CORRUPTED.into()),
        "{reported:#?}"
    );
    fixture.verify_all_intact();

    assert!(await_until(LONG_TIMEOUT, || !tables(&data).is_empty()), "no tables");
    fixture.stop(3);
    flip(&tables(&data)[0]);
    fixture.cluster.restart(3);
    for n in NODES {
        fixture.read_back_at(n, &dataset, 2, false);
    }
    fixture.verify(&["--node", "node-3"], 0);
    fixture.await_settled(&NODES, KEYS);
    fixture.verify_all_intact();
    for n in [1, 2] {
        fixture.cluster.kill9(n);
    }
    fixture.read_back_at(3, &dataset, 1, true);
}

impl Fixture {
    /// Runs `repair verify --wait`, and returns each node's result.
    fn verify(&self, selection: &[&str], code: i32) -> Vec<serde_json::Value> {
        let output = self.ctl(&[&["repair", "verify", "--wait", "-o", "json"], selection].concat());
        assert_eq!(output.code, code, "{output:?}");
        let reported: serde_json::Value = serde_json::from_str(output.text()).unwrap();
        reported["items"].as_array().unwrap().iter().map(|item| item["told"].clone()).collect()
    }

    /// Asserts that every node has all records and no corruption.
    fn verify_all_intact(&self) {
        for reported in self.verify(&[], 0) {
            assert_eq!(
                (&reported["damaged"], &reported["records"]),
                (&0.into(), &KEYS.into()),
                "{reported:#}"
            );
        }
    }
}

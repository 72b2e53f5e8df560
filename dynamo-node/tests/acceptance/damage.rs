//! Corruption of records and tables on a node's disk.

use dynamo_testkit::await_until;
use dynamo_testkit::disk::{damage_records, flip, tables};

use crate::fixture::{Fixture, NODES};
use crate::steward::LONG;

/// A small memtable and no cache, so that reads soon hit tables. Failed reads are abandoned quickly.
const TABLES_SOON: &str =
    "[core]\nretry_after_ms = 300\n\n[store]\nmemtable_bytes = 400000\ncache_bytes = 0\n";

const KEYS: usize = 200;

const DAMAGED: usize = 7;

/// Verification repairs records that were corrupted while the node was stopped. After a bit flip in a table,
/// no read returns wrong data: the node discards the unreadable part, rebuilds, and can then serve everything
/// alone.
#[test]
fn what_has_rotted_on_a_disk_is_found_by_reading_it_back_and_is_filled_anew() {
    let mut fixture = Fixture::tuned(&["--partitions", "64"], TABLES_SOON);
    let ledger = fixture.write_long("before", KEYS);
    fixture.await_settled(&NODES, KEYS);
    let data = fixture.cluster.node(3).join("data");
    fixture.stop(3);
    damage_records(&data, DAMAGED);
    fixture.cluster.restart(3);
    fixture.await_calm();
    let told = fixture.verify(&["--node", "node-3"], 0);
    assert_eq!((&told[0]["damaged"], &told[0]["refilled"]), (&DAMAGED.into(), &DAMAGED.into()), "{told:#?}");
    fixture.verify_all_whole();

    assert!(await_until(LONG, || !tables(&data).is_empty()), "no tables");
    fixture.stop(3);
    flip(&tables(&data)[0]);
    fixture.cluster.restart(3);
    for n in NODES {
        fixture.read_back_at(n, &ledger, 2, false);
    }
    fixture.verify(&["--node", "node-3"], 0);
    fixture.await_settled(&NODES, KEYS);
    fixture.verify_all_whole();
    for n in [1, 2] {
        fixture.cluster.kill9(n);
    }
    fixture.read_back_at(3, &ledger, 1, true);
}

impl Fixture {
    /// Runs `repair verify --wait`, and returns each node's result.
    fn verify(&self, whose: &[&str], code: i32) -> Vec<serde_json::Value> {
        let output = self.ctl(&[&["repair", "verify", "--wait", "-o", "json"], whose].concat());
        assert_eq!(output.code, code, "{output:?}");
        let told: serde_json::Value = serde_json::from_str(output.text()).unwrap();
        told["items"].as_array().unwrap().iter().map(|item| item["told"].clone()).collect()
    }

    /// Asserts that every node has all records and no corruption.
    fn verify_all_whole(&self) {
        for told in self.verify(&[], 0) {
            assert_eq!((&told["damaged"], &told["records"]), (&0.into(), &KEYS.into()), "{told:#}");
        }
    }
}

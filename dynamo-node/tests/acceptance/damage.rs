//! What lies on a node's disk is not what it wrote.

use dynamo_testkit::await_until;
use dynamo_testkit::disk::{damage_records, flip, tables};

use crate::fixture::{Fixture, NODES};
use crate::steward::LONG;

/// So little is kept in memory that there are tables on the disk soon, and what cannot be read is given up soon.
const TABLES_SOON: &str =
    "[core]\nretry_after_ms = 300\n\n[store]\nmemtable_bytes = 400000\ncache_bytes = 0\n";

const KEYS: usize = 200;

const DAMAGED: usize = 7;

/// A few records of a node that is stopped are changed behind its back. When it has read everything back, they are filled
/// anew from the others. Then a bit flips in one of its tables, and nothing wrong is ever read: the node takes out what it cannot
/// read, is refilled by itself, and at the end has all of it alone.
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
    /// Has nodes read everything back, waits until they have, and gives back what each of them tells of it.
    fn verify(&self, whose: &[&str], code: i32) -> Vec<serde_json::Value> {
        let output = self.ctl(&[&["repair", "verify", "--wait", "-o", "json"], whose].concat());
        assert_eq!(output.code, code, "{output:?}");
        let told: serde_json::Value = serde_json::from_str(output.text()).unwrap();
        told["items"].as_array().unwrap().iter().map(|item| item["told"].clone()).collect()
    }

    /// The same of everybody, who must have all of it and find no fault.
    fn verify_all_whole(&self) {
        for told in self.verify(&[], 0) {
            assert_eq!((&told["damaged"], &told["records"]), (&0.into(), &KEYS.into()), "{told:#}");
        }
    }
}

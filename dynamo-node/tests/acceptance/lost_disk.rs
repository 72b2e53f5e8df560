//! A node comes back without its data.

use std::fs;

use crate::fixture::{Fixture, NODES};

const KEYS: usize = 300;

/// A node restarts with its certificate and an empty directory, and gets the metadata and its records from
/// its peers while no request fails. It then serves them with another node down.
#[test]
fn a_node_whose_data_was_removed_is_refilled_by_the_others() {
    let mut fixture = Fixture::new();
    let ledger = fixture.write("before", KEYS);
    fixture.await_settled(&NODES, ledger.len());

    fixture.cluster.kill9(3);
    fs::remove_dir_all(fixture.cluster.node(3).join("data")).unwrap();
    let ledger = ledger.and(fixture.write("while it was away", KEYS / 3));
    fixture.cluster.restart(3);
    fixture.read_back(&ledger);
    let ledger = ledger.and(fixture.write("while it was refilled", KEYS / 3));
    fixture.await_settled(&NODES, ledger.len());

    fixture.cluster.kill9(1);
    for n in [2, 3] {
        fixture.read_back_at(n, &ledger, 2, false);
    }
    fixture.read_back_at(3, &ledger, 1, true);
}

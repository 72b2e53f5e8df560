//! A node comes back without its data.

use std::fs;

use crate::fixture::{Fixture, NODES};

const KEYS: usize = 300;

/// A node restarts with its certificate and an empty directory, and gets the metadata and its records from
/// its peers while no request fails. It then serves them with another node down.
#[test]
fn wiped_node_is_rebuilt_from_its_peers() {
    let mut fixture = Fixture::new();
    let dataset = fixture.write("before", KEYS);
    fixture.await_settled(&NODES, dataset.len());

    fixture.cluster.kill9(3);
    fs::remove_dir_all(fixture.cluster.node(3).join("data")).unwrap();
    let dataset = dataset.and(fixture.write("while it was away", KEYS / 3));
    fixture.cluster.restart(3);
    fixture.read_back(&dataset);
    let dataset = dataset.and(fixture.write("while it was refilled", KEYS / 3));
    fixture.await_settled(&NODES, dataset.len());

    fixture.cluster.kill9(1);
    for n in [2, 3] {
        fixture.read_back_at(n, &dataset, 2, false);
    }
    fixture.read_back_at(3, &dataset, 1, true);
}

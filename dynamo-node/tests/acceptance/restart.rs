//! A node misses writes and returns. Its "not found" must not count until it has caught up (rule P7).

use dynamo_testkit::await_until;
use dynamo_testkit::wait::TIMEOUT;

use crate::dataset::Dataset;
use crate::fixture::{Fixture, NODES};

const KEYS: usize = 200;

/// A node that missed writes is read right after its restart, both directly and through the client. It later
/// serves all keys alone.
#[test]
fn restarted_node_catches_up_without_a_false_not_found() {
    let mut fixture = Fixture::new();
    let before = fixture.write("before", KEYS);
    fixture.cluster.kill9(3);
    let dataset = before.and(fixture.write("missed", KEYS));

    fixture.cluster.restart(3);
    fixture.read_back_at(3, &dataset, 2, false);
    fixture.read_back(&dataset);
    fixture.await_caught_up(3);
    fixture.read_back_at(3, &dataset, 2, false);
    fixture.read_back(&dataset);

    fixture.await_settled(&NODES, dataset.len());
    for n in [1, 2] {
        fixture.cluster.kill9(n);
    }
    fixture.read_back_at(3, &dataset, 1, true);
}

/// A second node dies before the restarted one, which missed every write, has caught up. Reads may wait or
/// fail, but must not return "not found".
#[test]
fn second_failure_during_catch_up_causes_no_false_not_found() {
    let mut fixture = Fixture::new();
    fixture.cluster.kill9(3);
    let dataset = fixture.write("missed", KEYS);

    fixture.cluster.restart(3);
    fixture.cluster.kill9(1);
    for n in [2, 3] {
        until_all_are_found(&fixture, n, &dataset);
    }
}

/// Retries reads through one node until all succeed. Any response must be correct.
fn until_all_are_found(fixture: &Fixture, n: usize, dataset: &Dataset) {
    let node_client = fixture.node_client(n);
    let mut last = Ok(());
    let found = await_until(TIMEOUT, || {
        last = fixture.runtime.block_on(dataset.try_read_at(&node_client, 2));
        last.is_ok()
    });
    assert!(found, "node-{n} still says {last:?}, and is {:#?}", fixture.status(n));
}

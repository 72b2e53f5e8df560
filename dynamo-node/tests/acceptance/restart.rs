//! A node misses writes and returns. Its "not found" must not count until it has caught up (rule P7).

use dynamo_testkit::await_until;
use dynamo_testkit::patience::PATIENCE;

use crate::fixture::{Fixture, NODES};
use crate::ledger::Ledger;

const KEYS: usize = 200;

/// A node that missed writes is read right after its restart, both directly and through the client. It later
/// serves all keys alone.
#[test]
fn a_node_that_missed_writes_never_says_not_found_and_gets_them_all() {
    let mut fixture = Fixture::new();
    let before = fixture.write("before", KEYS);
    fixture.cluster.kill9(3);
    let ledger = before.and(fixture.write("missed", KEYS));

    fixture.cluster.restart(3);
    fixture.read_back_at(3, &ledger, 2, false);
    fixture.read_back(&ledger);
    fixture.await_compared(3);
    fixture.read_back_at(3, &ledger, 2, false);
    fixture.read_back(&ledger);

    fixture.await_settled(&NODES, ledger.len());
    for n in [1, 2] {
        fixture.cluster.kill9(n);
    }
    fixture.read_back_at(3, &ledger, 1, true);
}

/// A second node dies before the restarted one, which missed every write, has caught up. Reads may wait or
/// fail, but must not return "not found".
#[test]
fn a_second_node_dies_before_the_first_has_caught_up_and_no_read_says_not_found() {
    let mut fixture = Fixture::new();
    fixture.cluster.kill9(3);
    let ledger = fixture.write("missed", KEYS);

    fixture.cluster.restart(3);
    fixture.cluster.kill9(1);
    for n in [2, 3] {
        until_all_are_found(&fixture, n, &ledger);
    }
}

/// Retries reads through one node until all succeed. Any response must be correct.
fn until_all_are_found(fixture: &Fixture, n: usize, ledger: &Ledger) {
    let door = fixture.door(n);
    let mut last = Ok(());
    let found = await_until(PATIENCE, || {
        last = fixture.runtime.block_on(ledger.try_read_at(&door, 2));
        last.is_ok()
    });
    assert!(found, "node-{n} still says {last:?}, and is {:#?}", fixture.status(n));
}

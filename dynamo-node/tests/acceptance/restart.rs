//! A node misses writes and comes back. Rule P7: its "not found" counts for nothing before it was compared.

use dynamo_testkit::await_until;
use dynamo_testkit::patience::PATIENCE;

use crate::fixture::{Fixture, NODES};
use crate::ledger::Ledger;

const KEYS: usize = 200;

/// A node is dead while keys are written, then starts again and is asked at once: by the client, which may find it
/// fastest, and by somebody who asks it alone. Later it has everything, and serves it when it is the last one left.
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

/// The restarted node has compared nothing yet when another one dies: of two nodes, one missed every write. A read may
/// have to wait, and may be refused. It may not say "not found".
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

/// Reads through one node again and again. Failures are fine for a while; an answer has to be the right one.
fn until_all_are_found(fixture: &Fixture, n: usize, ledger: &Ledger) {
    let door = fixture.door(n);
    let mut last = Ok(());
    let found = await_until(PATIENCE, || {
        last = fixture.runtime.block_on(ledger.try_read_at(&door, 2));
        last.is_ok()
    });
    assert!(found, "node-{n} still says {last:?}, and is {:#?}", fixture.status(n));
}

//! Client writes are applied during a stalled sync, so that other replicas can form their quorum.

use std::fs;

use dynamo_core::store::{OpKind, RowOp, StoreOp, Ticket};
use dynamo_types::level::Durability;

use super::failed_sync::run_on_simulated_disk;
use crate::store::tests::script::Script;
use crate::store::tests::{Fixture, await_condition, fresh_dir, open, unlimited};

/// Submits a batch of client writes.
fn submit(fixture: &mut Fixture, script: &mut Script, count: usize) -> Vec<Ticket> {
    let ops =
        std::iter::repeat_with(|| script.op()).filter(|op| matches!(op.kind, OpKind::Coordinate { .. }));
    let ops = ops.map(|op| StoreOp::Row(RowOp { durability: Durability::Synced, ..op }));
    let tickets: Vec<Ticket> = (fixture.tickets + 1..).map(Ticket).take(count).collect();
    fixture.tickets += count as u64;
    fixture.store.submit(tickets.iter().copied().zip(ops));
    tickets
}

/// Waits until the writes are applied or rejected, and returns the applied ones.
fn applied(fixture: &mut Fixture, mut tickets: Vec<Ticket>) -> Vec<Ticket> {
    tickets.retain(|&ticket| fixture.outcome(ticket).is_ok());
    tickets
}

#[test]
#[ignore = "the child process of a test"]
fn child() {
    let dir = fresh_dir();
    let stall = std::env::var("STALL").unwrap();
    let mut fixture = open(dir.path(), unlimited()).unwrap();
    let mut script = Script::new(1);
    // The writer expects a quick group commit after many writes, but not after one.
    for before in [20, 1].repeat(3) {
        let tickets = submit(&mut fixture, &mut script, before);
        applied(&mut fixture, tickets).into_iter().for_each(|ticket| _ = fixture.synced(ticket));
        fs::write(&stall, "").unwrap();
        let mut tickets = submit(&mut fixture, &mut script, 10);
        await_condition("a sync stands still", || !fs::read(&stall).unwrap().is_empty());
        tickets.extend(submit(&mut fixture, &mut script, 3));
        let tickets = applied(&mut fixture, tickets);
        assert!(tickets.iter().all(|ticket| !fixture.synced.contains_key(ticket)));
        fs::remove_file(&stall).unwrap();
        tickets.into_iter().for_each(|ticket| assert_eq!(fixture.synced(ticket), Durability::Synced));
    }
}

#[test]
fn client_writes_are_applied_during_a_stalled_sync() {
    let lab = fresh_dir();
    let files = [("DISK", "disk"), ("STALL", "stall")];
    run_on_simulated_disk(concat!(module_path!(), "::child"), lab.path(), &files);
}

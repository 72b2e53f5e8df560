//! A store whose files disappear acknowledges nothing more, and stays readable.

use std::fs;
use std::path::Path;
use std::sync::atomic::Ordering::Relaxed;

use dynamo_core::store::{StoreFailure, StoreOp, StoreQuery};
use dynamo_testkit::corruption::files;
use dynamo_types::token::PartitionId;

use super::corrupt_blocks::{keys, tables};
use crate::store::tests::sweeping::fill;
use crate::store::tests::writing::persisted;
use crate::store::tests::{
    Completion, Fixture, arc_of, await_condition, copy_dir, fresh_dir, journal, open, row, unlimited,
};

const KEYS: u32 = 20;

fn flush(fixture: &Fixture) {
    let state = &fixture.store.state;
    state.wants_seal.store(true, Relaxed);
    await_condition("the flush", || {
        state.engine.memtable_bytes() == 0 && state.engine.flush_progress().0 == 0
    });
}

fn await_read_only(fixture: &Fixture) {
    await_condition("writes are refused", || fixture.store.status().refuses_writes.is_some());
}

#[test]
#[ignore = "slow"]
fn nothing_is_acknowledged_after_the_files_are_gone() {
    let faults: [fn(&Path, &Fixture); 7] = [
        |dir, _| fs::remove_dir_all(dir).unwrap(),
        |dir, _| fs::rename(dir, dir.with_extension("moved")).unwrap(),
        |dir, _| {
            fs::rename(dir, dir.with_extension("moved")).unwrap();
            copy_dir(&dir.with_extension("moved"), dir);
        },
        |dir, _| fs::remove_dir_all(dir.join("db")).unwrap(),
        |dir, _| fs::remove_file(journal(dir)).unwrap(),
        |dir, fixture| {
            fs::remove_file(&tables(dir, "1")[0]).unwrap();
            await_read_only(fixture);
        },
        |dir, fixture| {
            fs::remove_dir_all(dir.join("db/keyspaces")).unwrap();
            _ = fixture.store.state.engine.seal_memtables();
            await_condition("the flush fails", || fixture.store.state.engine.check().is_err());
            await_read_only(fixture);
        },
    ];
    let home = fresh_dir();
    let mut original = open(&home.path().join("original"), unlimited()).unwrap();
    fill(&mut original, &keys(0, KEYS));
    flush(&original);
    let rows = original.rows();
    original.store.close();
    for (number, fault) in faults.into_iter().enumerate() {
        let dir = home.path().join(number.to_string());
        copy_dir(&home.path().join("original"), &dir);
        let mut fixture = open(&dir, unlimited()).unwrap();
        // Rows end up in tables that no read has opened.
        flush(&fixture);
        fixture.store.state.engine.compact_all(crate::store::tests::Space::Objects).unwrap();
        let ticket = fixture.submit(StoreOp::Keep(Box::new(persisted(1))));
        fixture.synced(ticket);
        fault(&dir, &fixture);
        let contents = || (dir.exists().then(|| files(&dir)), fs::read(dir.join("PLACE")).ok());

        fixture.submit(StoreOp::Keep(Box::new(persisted(2))));
        await_read_only(&fixture);
        let left = contents();
        let ticket = fixture.submit(StoreOp::Keep(Box::new(persisted(3))));
        assert!(matches!(fixture.outcome(ticket), Err(StoreFailure::Full(_))), "fault {number}");
        fixture.ask(StoreQuery::Held { row: row("key 0"), partition: arc_of(&row("key 0")).0 }).unwrap();
        assert_eq!(fixture.rows().objects, rows.objects, "fault {number}");

        fixture.store.close();
        assert!(fixture.synced.is_empty() && fixture.poisoned.is_empty(), "fault {number}");
        assert!(fixture.completions.try_iter().all(|last| matches!(last, Completion::Failed(..))));
        assert_eq!(contents(), left, "fault {number}: a stale copy must not look cleanly closed");
    }
}

#[test]
#[ignore = "slow"]
fn the_active_journal_is_followed_across_a_rotation() {
    let dir = fresh_dir();
    let mut fixture = open(dir.path(), unlimited()).unwrap();
    let mut first = 0;
    while dir.path().join("db/0.jnl").exists() {
        fill(&mut fixture, &keys(first, 500));
        first += 500;
    }
    fill(&mut fixture, &keys(first, 1));
    assert_eq!(fixture.store.status().refuses_writes, None);
    fs::remove_file(journal(dir.path())).unwrap();
    await_read_only(&fixture);
}

#[test]
fn a_loss_outlasts_restarts_and_the_corruption_of_its_record() {
    let dir = fresh_dir();
    let reopen = || open(dir.path(), unlimited()).unwrap().store;
    reopen().record_loss(&[PartitionId(3)], 1);
    reopen().record_loss(&[PartitionId(1), PartitionId(3)], 2);
    let loss = reopen().integrity().loss.unwrap();
    assert_eq!((loss.at_ms, loss.partitions), (Some(1), vec![PartitionId(1), PartitionId(3)]));
    fs::write(dir.path().join("UNRECOVERED"), b"\xff").unwrap();
    let store = reopen();
    assert_eq!(store.integrity().loss.unwrap().at_ms, None);
    store.acknowledge_loss()().unwrap();
    store.close();
    assert_eq!(reopen().integrity().loss, None);
}

//! A store restored from an old copy is detected as stale, and its records are quarantined.

use std::fs;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::Arc;

use dynamo_core::durable::Recovery;
use dynamo_core::record::row::Row;
use dynamo_core::record::{Bounds, Content, Record, Write};
use dynamo_core::store::{
    Found, HintBody, OpKind, Outcome, PurgeEpoch, Quarantine, QuarantineProgress, Raise, Raised, RowOp,
    StoreFailure, StoreOp, StoreQuery,
};
use dynamo_core::time::Timestamp;
use dynamo_core::version::Actor;
use dynamo_core::version::actor::Minter;
use dynamo_core::version::context::CausalContext;
use dynamo_types::id::{NodeId, RequestId};
use dynamo_types::level::Durability;
use dynamo_types::map::ConflictPolicy;
use dynamo_types::token::PartitionId;
use dynamo_types::wire::client::Ancestry;
use dynamo_types::wire::conflict::Circumstances;

use super::{Fixture, arc_of, copy_dir, corrupt_object, ends, fresh_dir, journal, open, row, unlimited};

const RESTORED: PartitionId = PartitionId(3);
const ABSENT: NodeId = NodeId(7);
const AT: Timestamp = Timestamp(1_000);

/// Rows inside or outside the partition, in ring order.
fn rows(count: usize, returned: bool) -> Vec<Row> {
    let rows = (0..).map(|n: u32| row(&format!("key {n}")));
    let mut rows: Vec<Row> = rows.filter(|row| (arc_of(row).0 == RESTORED) == returned).take(count).collect();
    rows.sort();
    rows
}

fn record(request: u128) -> Arc<Record> {
    let mut record = Record::default();
    let write = Write {
        request: RequestId(request),
        past: CausalContext::default(),
        never_retried: Vec::new(),
        is_resent: false,
        ancestry: Ancestry::Context,
        stamp: None,
        content: Content::Value(b"milk".to_vec().into()),
        policy: ConflictPolicy::Siblings,
        expires: None,
        wall: Timestamp(1),
        circumstances: Circumstances::default(),
    };
    let mut minter = Minter::new(Actor(u64::try_from(request).unwrap()));
    record.mint(write, &mut minter, Actor(0), &Bounds::NONE).unwrap();
    Arc::new(record)
}

fn op(row: &Row, kind: OpKind) -> RowOp {
    let (partition, arc) = arc_of(row);
    RowOp { row: row.clone(), partition, arc, durability: Durability::Synced, kind }
}

fn merge(row: &Row, request: u128, purge_epoch: u64) -> RowOp {
    op(row, OpKind::Merge { record: record(request), purge_epoch })
}

fn raise(fixture: &mut Fixture, to: u64) -> Raised {
    let (partition, arc) = arc_of(&rows(1, true)[0]);
    let step = Raise { partition, arc, to, is_owner: true, skips_epochs: false };
    match fixture.run_any_durably(StoreOp::Raise(step)) {
        Some(Outcome::Raised(raised)) => raised,
        other => panic!("{other:?}"),
    }
}

fn epoch(fixture: &mut Fixture) -> u64 {
    match fixture.ask(StoreQuery::Epochs { partitions: vec![RESTORED] }).unwrap() {
        Found::Epochs(epochs) => epochs[0].raised,
        other => panic!("{other:?}"),
    }
}

fn quarantine(rows_max: usize) -> StoreOp {
    let (partition, arc) = arc_of(&rows(1, true)[0]);
    StoreOp::Quarantine(Quarantine { partition, arc, to: 3, rows_max, at: AT })
}

fn quarantine_step(fixture: &mut Fixture, rows_max: usize) -> QuarantineProgress {
    match fixture.run_any_durably(quarantine(rows_max)) {
        Some(Outcome::QuarantineProgress(put)) => put,
        other => panic!("{other:?}"),
    }
}

/// Creates a store at epoch 1 with twenty objects, two full hints and a mark in the partition, plus rows
/// elsewhere. Copies it, then advances the original to epoch 3.
fn copied(dir: &Path, copy: &Path) {
    let mut fixture = open(dir, unlimited()).unwrap();
    let mine = rows(21, true);
    let others = rows(9, false);
    for row in mine.iter().take(20).chain(&others) {
        fixture.run_durably(merge(row, 1, 0));
    }
    let keep = |body| OpKind::StoreHint { owner: ABSENT, body, purge_epoch: 0 };
    fixture.run_durably(op(&mine[20], keep(HintBody::Full(record(2)))));
    fixture.run_durably(op(&mine[0], keep(HintBody::Full(record(2)))));
    fixture.run_durably(op(&mine[1], keep(HintBody::Mark)));
    let raised = raise(&mut fixture, 1);
    assert_eq!(raised, Raised { epoch: PurgeEpoch { raised: 1, had_leftovers: true }, is_behind: false });
    fixture.store.close();
    copy_dir(dir, copy);

    let mut fixture = open(dir, unlimited()).unwrap();
    assert_eq!(epoch(&mut fixture), 1);
    assert_eq!((raise(&mut fixture, 2).epoch.raised, raise(&mut fixture, 3).epoch.raised), (2, 3));
    fixture.store.close();
    let mut fixture = open(dir, unlimited()).unwrap();
    assert_eq!(epoch(&mut fixture), 3, "it outlives the store");
    assert_eq!(raise(&mut fixture, 2), Raised { epoch: fixture.rows().epochs[&RESTORED], is_behind: false });
    assert_eq!(epoch(&mut fixture), 3, "and never goes back");
}

#[test]
fn a_stale_store_refuses_writes_and_is_quarantined_in_steps() {
    let dir = fresh_dir();
    let copy = fresh_dir();
    copied(dir.path(), copy.path());
    let mut fixture = open(copy.path(), unlimited()).unwrap();
    assert_eq!(fixture.durable.recovery, Recovery::Intact, "nothing in the directory tells that it is old");
    assert_eq!(epoch(&mut fixture), 1);
    let before = fixture.rows();
    let mine = rows(21, true);
    let behind = StoreFailure::Behind { partition: RESTORED, raised: 1, heard: 3 };
    let full = HintBody::Full(record(3));
    for kind in [
        OpKind::Merge { record: record(3), purge_epoch: 3 },
        OpKind::Repair { record: record(3), purge_epoch: 3 },
        OpKind::StoreHint { owner: ABSENT, body: full, purge_epoch: 3 },
    ] {
        assert_eq!(fixture.run(op(&mine[0], kind)).1, Err(behind.clone()));
    }
    assert!(raise(&mut fixture, 3).is_behind);
    let outdated = StoreFailure::Outdated { purge_epoch: 0, raised: 1 };
    assert_eq!(fixture.run(merge(&mine[0], 3, 0)).1, Err(outdated));
    assert_eq!(fixture.rows(), before, "nothing of it was taken in");

    assert_eq!(quarantine_step(&mut fixture, 12), QuarantineProgress { records: 12, more: true });
    assert_eq!(epoch(&mut fixture), 1, "as long as anything is left");
    assert_eq!(fixture.run(merge(&mine[19], 3, 3)).1, Err(behind));
    fixture.check_derived();
    // The remaining objects and both full hints, one of which is for an already quarantined row.
    assert_eq!(quarantine_step(&mut fixture, 12), QuarantineProgress { records: 10, more: false });
    check_quarantined(&mut fixture, &before.objects.into_keys().collect::<Vec<_>>());
}

/// Checks that exactly the partition's rows are quarantined, and that it is at epoch 3.
fn check_quarantined(fixture: &mut Fixture, held: &[Row]) {
    fixture.check_derived();
    let mine = rows(21, true);
    let found = fixture.rows();
    let left: Vec<&Row> = held.iter().filter(|row| arc_of(row).0 != RESTORED).collect();
    assert_eq!(found.objects.keys().collect::<Vec<_>>(), left);
    assert!(found.hints.is_empty());
    assert_eq!(found.quarantined.keys().collect::<Vec<_>>(), mine.iter().collect::<Vec<_>>());
    let siblings = |row: &Row| found.quarantined[row].record.as_ref().map(|record| record.siblings.len());
    assert_eq!(siblings(&mine[0]), Some(2), "the object's and the hint's");
    assert_eq!(siblings(&mine[20]), Some(1));
    assert!(found.quarantined.values().all(|quarantined| quarantined.at == AT));
    assert_eq!(fixture.store.status().quarantined, 21);
    assert_eq!(found.epochs[&RESTORED], PurgeEpoch { raised: 3, had_leftovers: false });
    fixture.run_durably(merge(&mine[0], 3, 3));

    for row in mine.iter().take(2).chain(&mine[..1]) {
        assert_eq!(fixture.run_any_durably(StoreOp::DeleteQuarantined { row: row.clone() }), None);
    }
    assert_eq!(fixture.store.status().quarantined, 19, "forgetting twice is once");
    fixture.check_derived();
}

#[test]
fn quarantine_resumes_after_a_crash() {
    let dir = fresh_dir();
    let copy = fresh_dir();
    copied(dir.path(), copy.path());
    let mut fixture = open(copy.path(), unlimited()).unwrap();
    let held: Vec<Row> = fixture.rows().objects.into_keys().collect();
    assert_eq!(quarantine_step(&mut fixture, 7), QuarantineProgress { records: 7, more: true });
    let after_one = fixture.rows();
    let watermark = fs::read(copy.path().join("WITNESS")).unwrap();
    assert_eq!(quarantine_step(&mut fixture, 7), QuarantineProgress { records: 7, more: true });
    fixture.store.close();
    // Simulate a power failure while the second step is written.
    let path = journal(copy.path());
    let end = *ends(&fs::read(&path).unwrap()).last().unwrap();
    fs::File::options().write(true).open(&path).unwrap().write_all_at(&[0; 5], end as u64 - 5).unwrap();
    fs::write(copy.path().join("WITNESS"), watermark).unwrap();

    let mut fixture = open(copy.path(), unlimited()).unwrap();
    assert_eq!(fixture.durable.recovery, Recovery::Intact);
    assert_eq!(fixture.rows(), after_one);
    assert_eq!((epoch(&mut fixture), fixture.store.status().quarantined), (1, 7));
    fixture.check_derived();
    // Close the store while the third step is in flight.
    fixture.submit(quarantine(7));
    fixture.store.close();
    let mut fixture = open(copy.path(), unlimited()).unwrap();
    assert_eq!((epoch(&mut fixture), fixture.store.status().quarantined), (1, 14));
    assert!(!quarantine_step(&mut fixture, 7).more);
    check_quarantined(&mut fixture, &held);
}

#[test]
fn a_corrupt_record_is_quarantined_as_unreadable() {
    let dir = fresh_dir();
    let copy = fresh_dir();
    copied(dir.path(), copy.path());
    let mine = rows(21, true);
    corrupt_object(copy.path(), &mine[5]);
    let mut fixture = open(copy.path(), unlimited()).unwrap();
    assert_eq!(quarantine_step(&mut fixture, 100), QuarantineProgress { records: 21, more: false });
    let quarantined = fixture.rows().quarantined[&mine[5]].clone();
    assert_eq!((quarantined.record, quarantined.bytes), (None, record(1).to_canonical_bytes().len() as u64));
    fixture.check_derived();
}

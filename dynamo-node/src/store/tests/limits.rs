//! Behaviour at the disk and hint limits.

use std::sync::Arc;

use dynamo_core::record::{Bounds, Content, Record, Write};
use dynamo_core::store::change::leaf_of;
use dynamo_core::store::{
    Found, HintBody, OpKind, Purged, Quarantine, Raise, RowOp, StoreFailure, StoreOp, StoreQuery,
};
use dynamo_core::time::Timestamp;
use dynamo_core::version::Actor;
use dynamo_core::version::actor::Minter;
use dynamo_core::version::context::CausalContext;
use dynamo_types::id::{NodeId, RequestId};
use dynamo_types::level::Durability;
use dynamo_types::map::ConflictPolicy;
use dynamo_types::wire::client::Ancestry;
use dynamo_types::wire::conflict::Circumstances;

use super::{arc_of, fresh_dir, open, row, unlimited};
use crate::store::StoreConfig;

const ABSENT: NodeId = NodeId(7);

pub(super) fn write(request: u128) -> Write {
    Write {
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
    }
}

fn record() -> Arc<Record> {
    record_of(1)
}

/// A record with this many siblings.
fn record_of(values: u128) -> Arc<Record> {
    let mut record = Record::default();
    let mut minter = Minter::new(Actor(1));
    for request in 1..=values {
        record.mint(write(request), &mut minter, Actor(2), &Bounds::NONE).unwrap();
    }
    Arc::new(record)
}

pub(super) fn op(kind: OpKind) -> RowOp {
    let (partition, arc) = arc_of(&row("cart"));
    RowOp { row: row("cart"), partition, arc, durability: Durability::Synced, kind }
}

fn coordinate(request: u128, as_owner: bool) -> RowOp {
    let write = Box::new(write(request));
    op(OpKind::Coordinate { write, fresh: Actor(3), as_owner, absent: vec![ABSENT], bounds: Bounds::NONE })
}

fn keep(body: HintBody) -> RowOp {
    op(OpKind::StoreHint { owner: ABSENT, body, purge_epoch: 0 })
}

#[test]
fn a_full_disk_rejects_writes_but_allows_reads_and_handoff() {
    let dir = fresh_dir();
    let mut fixture = open(dir.path(), unlimited()).unwrap();
    fixture.run_durably(op(OpKind::Merge { record: record(), purge_epoch: 0 }));
    fixture.run_durably(keep(HintBody::Full(record())));
    fixture.store.close();

    let mut fixture = open(dir.path(), StoreConfig { disk_free_bytes_min: u64::MAX, ..unlimited() }).unwrap();
    assert!(fixture.store.status().refuses_writes.is_some_and(|reason| reason.contains("low-water mark")));
    for refused in [
        coordinate(2, true),
        coordinate(2, false),
        op(OpKind::Merge { record: record_of(2), purge_epoch: 0 }),
        keep(HintBody::Full(record_of(2))),
    ] {
        let (_, write_result) = fixture.run(refused);
        assert!(matches!(write_result, Err(StoreFailure::Full(_))), "{write_result:?}");
    }
    let (partition, arc) = arc_of(&row("cart"));
    let held = fixture.ask(StoreQuery::Held { row: row("cart"), partition });
    assert!(matches!(held, Ok(Found::Held { record: Some(found), .. }) if found == record()));
    let forgot = fixture.run_durably(op(OpKind::DeleteHint { owner: ABSENT, hash: record().hash() }));
    assert!(forgot.forgot);

    // Operations that free space still run, and so do their prerequisites.
    let raise = Raise { partition, arc, to: 1, is_owner: true, skips_epochs: false };
    fixture.run_any_durably(StoreOp::Raise(raise));
    fixture.run_any_durably(StoreOp::RepairLeaf { partition, leaf: leaf_of(arc.first) });
    let purge = OpKind::Purge { hash: record().hash(), what: Purged::Record, epoch: 1 };
    assert!(fixture.run_durably(op(purge)).removed);
    assert!(!fixture.run_durably(op(OpKind::Drop)).removed, "there is nothing left");
    let step = Quarantine { partition, arc, to: 3, rows_max: 1, at: Timestamp(1) };
    fixture.run_any_durably(StoreOp::Quarantine(step));
    fixture.run_any_durably(StoreOp::DeleteQuarantined { row: row("cart") });
    fixture.store.close();

    let mut fixture = open(dir.path(), unlimited()).unwrap();
    assert_eq!(fixture.store.status().refuses_writes, None);
    assert!(fixture.run_durably(coordinate(2, true)).minted.is_some());
}

/// A write that replaces everything in a record.
fn replacing(record: &Record, request: u128, content: Content) -> RowOp {
    let write = Box::new(Write { past: record.past(), content, ..write(request) });
    let absent = vec![ABSENT];
    let fresh = Actor(request.try_into().unwrap());
    op(OpKind::Coordinate { write, fresh, as_owner: true, absent, bounds: Bounds::NONE })
}

#[test]
fn a_full_disk_allows_deletes_and_conflict_resolution() {
    let dir = fresh_dir();
    let other = fresh_dir();
    for dir in [&dir, &other] {
        let mut fixture = open(dir.path(), unlimited()).unwrap();
        fixture.run_durably(op(OpKind::Merge { record: record_of(3), purge_epoch: 0 }));
        fixture.store.close();
    }
    let full = || StoreConfig { disk_free_bytes_min: u64::MAX, ..unlimited() };
    let mut fixture = open(dir.path(), full()).unwrap();
    let mut other = open(other.path(), full()).unwrap();
    let value = || Content::Value(b"milk and honey".to_vec().into());
    let resolved = fixture.run_durably(replacing(&record_of(3), 10, value())).record.unwrap();
    assert_eq!(resolved.siblings.len(), 1);
    other.run_durably(op(OpKind::Merge { record: Arc::clone(&resolved), purge_epoch: 0 }));

    let (_, overwritten) = fixture.run(replacing(&resolved, 11, value()));
    let Err(StoreFailure::Full(reason)) = overwritten else { panic!("{overwritten:?}") };
    for command in ["`delete`", "`conflict resolve`", "`bucket delete`"] {
        assert!(reason.contains(command), "{reason}");
    }
    let deleted = fixture.run_durably(replacing(&resolved, 12, Content::Tombstone)).record.unwrap();
    assert_eq!(deleted.value_bytes(), 0);
    other.run_durably(op(OpKind::Merge { record: deleted, purge_epoch: 0 }));
    assert_eq!(other.rows().objects, fixture.rows().objects);
}

#[test]
fn hints_are_rejected_at_the_limit_until_some_are_delivered() {
    let dir = fresh_dir();
    let mut fixture = open(dir.path(), StoreConfig { hint_bytes_max: 1, ..unlimited() }).unwrap();
    fixture.run_durably(keep(HintBody::Full(record())));

    for refused in [keep(HintBody::Full(record())), coordinate(2, false)] {
        let (_, write_result) = fixture.run(refused);
        assert!(matches!(write_result, Err(StoreFailure::Full(_))), "{write_result:?}");
    }
    // A mark is only an optimisation: it is skipped, and its write succeeds.
    assert!(fixture.run_durably(coordinate(3, true)).minted.is_some());
    assert_eq!(fixture.store.marks_skipped(), 1);
    let write_result = fixture.run_durably(keep(HintBody::Mark));
    assert_eq!(
        write_result.record.map(|object| object.siblings.len()),
        Some(2),
        "the hint's value and the last put's"
    );
    assert_eq!(fixture.store.marks_skipped(), 2);
    assert_eq!(fixture.store.status().hints, 1);

    assert!(fixture.run_durably(op(OpKind::DeleteHint { owner: ABSENT, hash: record().hash() })).forgot);
    assert_eq!(fixture.store.status().hints, 0);
    fixture.run_durably(coordinate(4, true));
    assert_eq!(fixture.store.status().hints, 1, "the mark of the last put");
}

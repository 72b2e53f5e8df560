//! Behaviour at the disk and hint limits.

use std::sync::Arc;

use dynamo_core::record::{Bounds, Content, Record, Write};
use dynamo_core::store::change::leaf_of;
use dynamo_core::store::{
    Found, HintBody, LaneOp, OpKind, Quarantine, Query, Raise, Reaped, StoreFailure, StoreOp,
};
use dynamo_core::time::Timestamp;
use dynamo_core::version::Actor;
use dynamo_core::version::actor::Minter;
use dynamo_core::version::context::Past;
use shared::id::{NodeId, RequestId};
use shared::level::Durability;
use shared::map::ConflictPolicy;
use shared::wire::conflict::Circumstances;

use super::{arc_of, fresh_dir, open, row, unlimited};
use crate::store::StoreConfig;

const ABSENT: NodeId = NodeId(7);

pub(super) fn write(request: u128) -> Write {
    Write {
        request: RequestId(request),
        past: Past::default(),
        twinless: Vec::new(),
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
    let (mut record, mut minter) = (Record::default(), Minter::new(Actor(1)));
    for request in 1..=values {
        record.mint(write(request), &mut minter, Actor(2), &Bounds::NONE).unwrap();
    }
    Arc::new(record)
}

pub(super) fn op(kind: OpKind) -> LaneOp {
    let (partition, arc) = arc_of(&row("cart"));
    LaneOp { row: row("cart"), partition, arc, durability: Durability::Synced, kind }
}

fn coordinate(request: u128, as_owner: bool) -> LaneOp {
    let write = Box::new(write(request));
    op(OpKind::Coordinate { write, fresh: Actor(3), as_owner, absent: vec![ABSENT], bounds: Bounds::NONE })
}

fn keep(body: HintBody) -> LaneOp {
    op(OpKind::Keep { owner: ABSENT, body, stamped: 0 })
}

#[test]
fn below_the_low_water_mark_writes_are_refused_and_reads_and_hand_off_go_on() {
    let dir = fresh_dir();
    let mut fixture = open(dir.path(), unlimited()).unwrap();
    fixture.run_through(op(OpKind::Merge { record: record(), stamped: 0 }));
    fixture.run_through(keep(HintBody::Full(record())));
    fixture.store.close();

    let mut fixture = open(dir.path(), StoreConfig { disk_free_bytes_min: u64::MAX, ..unlimited() }).unwrap();
    assert!(fixture.store.status().refuses_writes.is_some_and(|reason| reason.contains("low-water mark")));
    for refused in [
        coordinate(2, true),
        coordinate(2, false),
        op(OpKind::Merge { record: record_of(2), stamped: 0 }),
        keep(HintBody::Full(record_of(2))),
    ] {
        let (_, effected) = fixture.run(refused);
        assert!(matches!(effected, Err(StoreFailure::Full(_))), "{effected:?}");
    }
    let (partition, arc) = arc_of(&row("cart"));
    let held = fixture.ask(Query::Held { row: row("cart"), partition });
    assert_eq!(held, Ok(Found::Held { record: Some(record()), hash: None, stamped: 0 }));
    let forgot = fixture.run_through(op(OpKind::ForgetIf { owner: ABSENT, hash: record().hash() }));
    assert!(forgot.forgot);

    // Operations that free space still run, and so do their prerequisites.
    let raise = Raise { partition, arc, to: 1, is_owner: true };
    fixture.run_through_any(StoreOp::Raise(raise));
    fixture.run_through_any(StoreOp::MendLeaf { partition, leaf: leaf_of(arc.first) });
    let reap = OpKind::Reap { hash: record().hash(), what: Reaped::Record, epoch: 1 };
    assert!(fixture.run_through(op(reap)).removed);
    assert!(!fixture.run_through(op(OpKind::Drop)).removed, "there is nothing left");
    let step = Quarantine { partition, arc, to: 3, rows_max: 1, at: Timestamp(1) };
    fixture.run_through_any(StoreOp::Quarantine(step));
    fixture.run_through_any(StoreOp::ForgetQuarantined { row: row("cart") });
    fixture.store.close();

    let mut fixture = open(dir.path(), unlimited()).unwrap();
    assert_eq!(fixture.store.status().refuses_writes, None);
    assert!(fixture.run_through(coordinate(2, true)).minted.is_some());
}

/// A write that replaces everything in a record.
fn replacing(record: &Record, request: u128, content: Content) -> LaneOp {
    let write = Box::new(Write { past: record.past(), content, ..write(request) });
    let (absent, fresh) = (vec![ABSENT], Actor(request.try_into().unwrap()));
    op(OpKind::Coordinate { write, fresh, as_owner: true, absent, bounds: Bounds::NONE })
}

#[test]
fn below_the_low_water_mark_conflicts_are_resolved_and_keys_deleted_at_all_owners() {
    let (dir, other) = (fresh_dir(), fresh_dir());
    for dir in [&dir, &other] {
        let mut fixture = open(dir.path(), unlimited()).unwrap();
        fixture.run_through(op(OpKind::Merge { record: record_of(3), stamped: 0 }));
        fixture.store.close();
    }
    let full = || StoreConfig { disk_free_bytes_min: u64::MAX, ..unlimited() };
    let (mut fixture, mut other) = (open(dir.path(), full()).unwrap(), open(other.path(), full()).unwrap());
    let value = || Content::Value(b"milk and honey".to_vec().into());
    let resolved = fixture.run_through(replacing(&record_of(3), 10, value())).record.unwrap();
    assert_eq!(resolved.siblings.len(), 1);
    other.run_through(op(OpKind::Merge { record: Arc::clone(&resolved), stamped: 0 }));

    let (_, overwritten) = fixture.run(replacing(&resolved, 11, value()));
    let Err(StoreFailure::Full(reason)) = overwritten else { panic!("{overwritten:?}") };
    for command in ["`delete`", "`conflict resolve`", "`bucket delete`"] {
        assert!(reason.contains(command), "{reason}");
    }
    let deleted = fixture.run_through(replacing(&resolved, 12, Content::Tombstone)).record.unwrap();
    assert_eq!(deleted.value_bytes(), 0);
    other.run_through(op(OpKind::Merge { record: deleted, stamped: 0 }));
    assert_eq!(other.rows().objects, fixture.rows().objects);
}

#[test]
fn a_full_hint_store_refuses_beforehand_and_takes_hints_again_when_some_are_delivered() {
    let dir = fresh_dir();
    let mut fixture = open(dir.path(), StoreConfig { hint_bytes_max: 1, ..unlimited() }).unwrap();
    fixture.run_through(keep(HintBody::Full(record())));

    for refused in [keep(HintBody::Full(record())), coordinate(2, false)] {
        let (_, effected) = fixture.run(refused);
        assert!(matches!(effected, Err(StoreFailure::Full(_))), "{effected:?}");
    }
    // A mark is only an optimisation: it is skipped, and its write succeeds.
    assert!(fixture.run_through(coordinate(3, true)).minted.is_some());
    assert_eq!(fixture.store.marks_skipped(), 1);
    let effected = fixture.run_through(keep(HintBody::Mark));
    assert_eq!(
        effected.record.map(|object| object.siblings.len()),
        Some(2),
        "the hint's value and the last put's"
    );
    assert_eq!(fixture.store.marks_skipped(), 2);
    assert_eq!(fixture.store.status().hints, 1);

    assert!(fixture.run_through(op(OpKind::ForgetIf { owner: ABSENT, hash: record().hash() })).forgot);
    assert_eq!(fixture.store.status().hints, 0);
    fixture.run_through(coordinate(4, true));
    assert_eq!(fixture.store.status().hints, 1, "the mark of the last put");
}

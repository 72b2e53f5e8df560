//! Deleting partitions and reclaiming their space.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use byteview::ByteView;
use dynamo_core::record::row::Row;
use dynamo_core::record::{Bounds, Content, Record, Write};
use dynamo_core::store::TokenRange;
use dynamo_core::store::change::{leaf_of, leaf_share};
use dynamo_core::store::{Found, HintBody, OpKind, RowOp, StoreOp, StoreQuery, StoreView, Sweep};
use dynamo_core::time::Timestamp;
use dynamo_core::version::Actor;
use dynamo_core::version::actor::Minter;
use dynamo_core::version::context::CausalContext;
use dynamo_types::id::{NodeId, RequestId};
use dynamo_types::level::Durability;
use dynamo_types::map::ConflictPolicy;
use dynamo_types::token::{PartitionId, Partitions};
use dynamo_types::wire::client::Ancestry;
use dynamo_types::wire::conflict::Circumstances;

use super::script::Script;
use super::{Fixture, arc_of, await_condition, corrupt_object, fresh_dir, open, row, unlimited};
use crate::store::StoreConfig;
use crate::store::read::view::ShardView;

const SWEPT: PartitionId = PartitionId(3);
const ABSENT: [NodeId; 2] = [NodeId(7), NodeId(9)];

fn partition_of(row: &Row) -> PartitionId {
    Partitions::new(8).unwrap().of(row.token())
}

/// A sweep step for the partition.
fn step(after: Option<Row>, rows_max: usize) -> Sweep {
    let partitions = Partitions::new(8).unwrap();
    let arc = TokenRange { first: partitions.first_token(SWEPT), last: partitions.last_token(SWEPT) };
    Sweep { partition: SWEPT, arc, after, rows_max }
}

/// Rows inside or outside the partition, in ring order.
fn rows(count: usize, inside: bool) -> Vec<Row> {
    let rows = (0..).map(|n: u32| row(&format!("key {n}")));
    let mut rows: Vec<Row> = rows.filter(|row| (partition_of(row) == SWEPT) == inside).take(count).collect();
    rows.sort();
    rows
}

/// Rows of the partition that share one Merkle leaf, in order.
fn rows_of_a_leaf(count: usize) -> Vec<Row> {
    let mut by_leaf: BTreeMap<u32, Vec<Row>> = BTreeMap::new();
    for row in (0..).map(|n: u32| row(&format!("key {n}"))).filter(|row| partition_of(row) == SWEPT) {
        let rows = by_leaf.entry(leaf_of(row.token())).or_default();
        rows.push(row);
        if rows.len() == count {
            rows.sort();
            return rows.clone();
        }
    }
    unreachable!("there is no end of keys")
}

pub(super) fn write(request: u128, value: Vec<u8>) -> Write {
    Write {
        request: RequestId(request),
        past: CausalContext::default(),
        never_retried: Vec::new(),
        is_resent: false,
        ancestry: Ancestry::Context,
        stamp: None,
        content: Content::Value(value.into()),
        policy: ConflictPolicy::Siblings,
        expires: None,
        wall: Timestamp(1),
        circumstances: Circumstances::default(),
    }
}

/// A peer's record, with one sibling per request.
fn record(requests: u128) -> Arc<Record> {
    let mut record = Record::default();
    let mut minter = Minter::new(Actor(1));
    for request in 0..requests {
        record.mint(write(request, b"milk".to_vec()), &mut minter, Actor(2), &Bounds::NONE).unwrap();
    }
    Arc::new(record)
}

pub(super) fn op(row: &Row, kind: OpKind) -> RowOp {
    let (partition, arc) = arc_of(row);
    RowOp { row: row.clone(), partition, arc, durability: Durability::Synced, kind }
}

fn merge(fixture: &mut Fixture, row: &Row, requests: u128) {
    fixture.run_durably(op(row, OpKind::Merge { record: record(requests), purge_epoch: 0 }));
}

/// Sweeps the whole partition, and returns the number of rows deleted in each step.
fn sweep_all(fixture: &mut Fixture, rows_max: usize) -> Vec<u64> {
    let mut after = None;
    let mut rows = Vec::new();
    loop {
        let swept = fixture.sweep(step(after, rows_max)).unwrap();
        rows.push(swept.rows);
        if !swept.more {
            return rows;
        }
        after = swept.next;
    }
}

fn root(fixture: &mut Fixture) -> u128 {
    match fixture.ask(StoreQuery::Roots { partitions: vec![(SWEPT, step(None, 1).arc)] }).unwrap() {
        Found::Roots(roots) => roots[0].0,
        other => panic!("{other:?} are no roots"),
    }
}

#[test]
fn a_sweep_removes_objects_and_marks_but_no_neighbours_or_full_hints() {
    let dir = fresh_dir();
    let mut fixture = open(dir.path(), unlimited()).unwrap();
    let inside = rows(20, true);
    let kept = rows(30, false);
    for (number, row) in inside.iter().chain(&kept).enumerate() {
        merge(&mut fixture, row, 1 + u128::from(number % 3 == 0));
        for owner in ABSENT.into_iter().take(number % 3) {
            fixture.run_durably(op(row, OpKind::StoreHint { owner, body: HintBody::Mark, purge_epoch: 0 }));
        }
    }
    // Add a full hint in the partition, and a mark without an object.
    let whole = &inside[4];
    let nothing = &rows(21, true)[20];
    let full = HintBody::Full(record(3));
    fixture
        .run_durably(op(whole, OpKind::StoreHint { owner: ABSENT[0], body: full.clone(), purge_epoch: 0 }));
    fixture.run_durably(op(
        nothing,
        OpKind::StoreHint { owner: ABSENT[1], body: HintBody::Mark, purge_epoch: 0 },
    ));

    let mut expected = fixture.rows();
    assert_ne!(root(&mut fixture), 0);
    assert_eq!(sweep_all(&mut fixture, 7), [7, 7, 6]);
    expected.objects.retain(|row, _| partition_of(row) != SWEPT);
    expected.hints.retain(|(_, row), body| partition_of(row) != SWEPT || *body == full);
    assert_eq!(expected.objects.len(), kept.len());
    assert!(expected.hints.contains_key(&(ABSENT[0], whole.clone())));
    assert_eq!(fixture.rows(), expected);
    assert_eq!(root(&mut fixture), 0);
    fixture.check_derived();
    assert_eq!(sweep_all(&mut fixture, 7), [0], "there is nothing left to do");

    fixture.store.close();
    let fixture = open(dir.path(), unlimited()).unwrap();
    assert_eq!(fixture.rows(), expected);
    fixture.check_derived();
}

#[test]
fn each_step_reports_its_deletions() {
    let dir = fresh_dir();
    let mut fixture = open(dir.path(), unlimited()).unwrap();
    let inside = rows(5, true);
    inside.iter().for_each(|row| merge(&mut fixture, row, 2));
    let held = fixture.store.status();
    let bytes = record(2).to_canonical_bytes().len() as u64;
    assert_eq!((held.records, held.stored_bytes), (5, 5 * bytes));
    let swept = fixture.sweep(step(None, 3)).unwrap();
    assert_eq!((swept.rows, swept.bytes, swept.more), (3, 3 * bytes, true));
    assert_eq!(swept.next.as_ref(), Some(&inside[2]));
    let swept = fixture.sweep(step(swept.next, 3)).unwrap();
    assert_eq!((swept.rows, swept.bytes, swept.more, swept.next), (2, 2 * bytes, false, None));
    let held = fixture.store.status();
    assert_eq!((held.records, held.stored_bytes, held.conflicts), (0, 0, 0));
}

#[test]
fn an_interrupted_sweep_restarts() {
    let dir = fresh_dir();
    let mut fixture = open(dir.path(), unlimited()).unwrap();
    rows(20, true).iter().for_each(|row| merge(&mut fixture, row, 1));
    let swept = fixture.sweep(step(None, 6)).unwrap();
    // The store closes while the second step is in flight. The step is atomic.
    fixture.submit(StoreOp::Sweep(step(swept.next, 6)));
    fixture.store.close();
    let mut fixture = open(dir.path(), unlimited()).unwrap();
    fixture.check_derived();
    let left = fixture.store.status().records;
    assert!(left == 8 || left == 14, "{left}");
    assert_eq!(sweep_all(&mut fixture, 6).iter().sum::<u64>(), left);
    assert_eq!(root(&mut fixture), 0);
}

#[test]
fn rows_written_behind_the_cursor_are_swept_too() {
    let dir = fresh_dir();
    let mut fixture = open(dir.path(), unlimited()).unwrap();
    // All rows are in one leaf, which must not be zeroed when the sweep reaches its end.
    let inside = rows_of_a_leaf(3);
    inside.iter().for_each(|row| merge(&mut fixture, row, 1));
    let swept = fixture.sweep(step(None, 2)).unwrap();
    assert_eq!((swept.rows, swept.next.as_ref()), (2, Some(&inside[1])));
    merge(&mut fixture, &inside[0], 2);
    fixture.check_derived();

    let swept = fixture.sweep(step(swept.next, 2)).unwrap();
    assert_eq!((swept.rows, swept.more, swept.next), (1, true, None), "from the front again");
    assert_eq!(fixture.rows().objects.into_keys().collect::<Vec<_>>(), inside[..1]);
    fixture.check_derived();
    assert_eq!(sweep_all(&mut fixture, 2), [1]);
    assert_eq!(root(&mut fixture), 0);
    fixture.check_derived();
}

#[test]
fn a_sweep_removes_corrupt_objects_from_their_leaves() {
    let dir = fresh_dir();
    let mut fixture = open(dir.path(), unlimited()).unwrap();
    let inside = rows_of_a_leaf(3);
    inside.iter().for_each(|row| merge(&mut fixture, row, 2));
    fixture.store.close();
    corrupt_object(dir.path(), &inside[1]);

    let mut fixture = open(dir.path(), unlimited()).unwrap();
    let bytes = record(2).to_canonical_bytes().len() as u64;
    let swept = fixture.sweep(step(None, 2)).unwrap();
    assert_eq!((swept.rows, swept.bytes), (2, 2 * bytes));
    let last = &inside[2];
    let leaf = ShardView::new(&fixture.store.state).leaf(leaf_of(last.token()));
    assert_eq!(leaf, leaf_share(last, record(2).hash()), "what is left in the leaf, exactly");
    fixture.check_derived();
    assert_eq!(sweep_all(&mut fixture, 2), [1]);
    assert_eq!(root(&mut fixture), 0);
    fixture.check_derived();
}

#[test]
fn a_write_after_a_sweep_uses_a_new_actor() {
    let dir = fresh_dir();
    let mut fixture = open(dir.path(), unlimited()).unwrap();
    let row = &rows(1, true)[0];
    let actor_of_write = |fixture: &mut Fixture, request: u128| {
        let write = Box::new(write(request, b"milk".to_vec()));
        let fresh = Actor(100 + u64::try_from(request).unwrap());
        let kind =
            OpKind::Coordinate { write, fresh, as_owner: true, absent: Vec::new(), bounds: Bounds::NONE };
        fixture.run_durably(op(row, kind)).minted.unwrap().actor
    };
    assert_eq!(actor_of_write(&mut fixture, 1), Actor(101));
    assert_eq!(actor_of_write(&mut fixture, 2), Actor(101));
    fixture.sweep(step(None, 10)).unwrap();
    assert_eq!(actor_of_write(&mut fixture, 3), Actor(103));
    // Even if there was nothing to remove.
    merge(&mut fixture, row, 1);
    fixture.sweep(step(Some(row.clone()), 10)).unwrap();
    assert_eq!(actor_of_write(&mut fixture, 4), Actor(104));
}

#[test]
fn a_full_disk_allows_sweeps() {
    let dir = fresh_dir();
    let mut fixture = open(dir.path(), unlimited()).unwrap();
    merge(&mut fixture, &rows(1, true)[0], 1);
    fixture.store.close();
    let mut fixture = open(dir.path(), StoreConfig { disk_free_bytes_min: u64::MAX, ..unlimited() }).unwrap();
    assert!(fixture.store.status().refuses_writes.is_some());
    assert_eq!(sweep_all(&mut fixture, 7), [1]);
}

/// The total size of the table files.
pub(super) fn table_bytes(dir: &Path) -> u64 {
    let mut bytes = 0;
    for entry in fs::read_dir(dir).into_iter().flatten().flatten() {
        let path = entry.path();
        if path.is_dir() {
            bytes += table_bytes(&path);
        } else if path.extension().is_none_or(|extension| extension != "jnl") {
            // The file may have been deleted meanwhile.
            bytes += fs::metadata(&path).map_or(0, |file| file.len());
        }
    }
    bytes
}

/// Writes incompressible values, so that table sizes reflect their contents.
pub(super) fn fill(fixture: &mut Fixture, rows: &[Row]) {
    const VALUE_BYTES: usize = 8 * 1024;
    let mut noise = Script::new(41);
    let mut tickets = Vec::new();
    for (number, row) in rows.iter().enumerate() {
        let value = (0..VALUE_BYTES / 8).flat_map(|_| noise.draw().to_be_bytes()).collect();
        let mut record = Record::default();
        let mut minter = Minter::new(Actor(number as u64));
        record.mint(write(number as u128, value), &mut minter, Actor(0), &Bounds::NONE).unwrap();
        let merge = OpKind::Merge { record: Arc::new(record), purge_epoch: 0 };
        tickets.push(fixture.submit(StoreOp::Row(op(row, merge))));
    }
    for ticket in tickets {
        fixture.outcome(ticket).unwrap();
        fixture.synced(ticket);
    }
}

const MIB: u64 = 1024 * 1024;

#[test]
fn swept_space_is_reclaimed_on_an_idle_store() {
    let dir = fresh_dir();
    let config = StoreConfig { memtable_bytes: MIB, ..unlimited() };
    let mut fixture = open(dir.path(), config.clone()).unwrap();
    let inside = rows(1_200, true);
    let kept = rows(100, false);
    fill(&mut fixture, &inside);
    fill(&mut fixture, &kept);
    await_condition("the tables are written", || table_bytes(&dir.path().join("db")) > 8 * MIB);
    let mut expected = fixture.rows();
    expected.objects.retain(|row, _| partition_of(row) != SWEPT);
    sweep_all(&mut fixture, 500);
    await_condition("the space is back", || table_bytes(&dir.path().join("db")) < 2 * MIB);
    assert_eq!(fixture.rows(), expected);
    fixture.check_derived();
    fixture.store.close();
    assert_eq!(open(dir.path(), config).unwrap().rows(), expected);
}

#[test]
fn space_is_reclaimed_under_maximum_throttling() {
    let dir = fresh_dir();
    let mut fixture = open(dir.path(), StoreConfig { memtable_bytes: MIB, ..unlimited() }).unwrap();
    fill(&mut fixture, &rows(1_200, true));
    await_condition("the tables are written", || table_bytes(&dir.path().join("db")) > 8 * MIB);
    fixture.store.throttle_compaction(1);
    sweep_all(&mut fixture, 500);
    // The requests' own writes bring the tombstones into a table.
    fill(&mut fixture, &rows(150, false));
    let expected = fixture.rows();
    await_condition("the space is back", || table_bytes(&dir.path().join("db")) < 3 * MIB);
    assert_eq!(fixture.rows(), expected);
    fixture.check_derived();
}

#[test]
fn throttling_defers_the_flush_after_a_sweep() {
    let dir = fresh_dir();
    let mut fixture = open(dir.path(), unlimited()).unwrap();
    fixture.store.throttle_compaction(90);
    fill(&mut fixture, &rows(200, true));
    sweep_all(&mut fixture, 500);
    let state = &fixture.store.state;
    // The maintenance thread checks the disk after each decision whether to seal.
    for _ in 0..3 {
        state.counters.disk_free_bytes.store(u64::MAX, Relaxed);
        await_condition("a look at the disk", || state.counters.disk_free_bytes.load(Relaxed) < u64::MAX);
    }
    assert!(state.engine.memtable_bytes() > MIB);
    fixture.store.throttle_compaction(100);
    await_condition("a flush", || state.engine.memtable_bytes() < MIB);
}

#[test]
fn space_is_reclaimed_after_a_restart() {
    let dir = fresh_dir();
    let config = StoreConfig { memtable_bytes: MIB, ..unlimited() };
    let mut fixture = open(dir.path(), config.clone()).unwrap();
    fill(&mut fixture, &rows(600, true));
    await_condition("the tables are written", || table_bytes(&dir.path().join("db")) > 3 * MIB);
    sweep_all(&mut fixture, 1_000);
    fixture.store.close();
    let fixture = open(dir.path(), config).unwrap();
    await_condition("the space is back", || table_bytes(&dir.path().join("db")) < MIB);
    assert_eq!(fixture.store.status().records, 0);
}

#[test]
fn space_of_dropped_rows_is_reclaimed_on_an_idle_store() {
    let dir = fresh_dir();
    let config = StoreConfig { memtable_bytes: MIB, ..unlimited() };
    let mut fixture = open(dir.path(), config).unwrap();
    let dropped = rows(600, true);
    fill(&mut fixture, &dropped);
    fill(&mut fixture, &rows(50, false));
    await_condition("the tables are written", || table_bytes(&dir.path().join("db")) > 4 * MIB);
    let mut expected = fixture.rows();
    expected.objects.retain(|row, _| partition_of(row) != SWEPT);
    let tickets: Vec<_> =
        dropped.iter().map(|row| fixture.submit(StoreOp::Row(op(row, OpKind::Drop)))).collect();
    for ticket in tickets {
        fixture.outcome(ticket).unwrap();
        fixture.synced(ticket);
    }
    await_condition("the space is back", || table_bytes(&dir.path().join("db")) < MIB);
    assert_eq!(fixture.rows(), expected);
    fixture.check_derived();
}

#[test]
#[ignore = "slow"]
fn disk_use_levels_off_while_new_keys_are_written_and_old_ones_purged() {
    let dir = fresh_dir();
    let mut fixture = open(dir.path(), StoreConfig { memtable_bytes: MIB, ..unlimited() }).unwrap();
    fixture.store.throttle_compaction(1);
    let rows = rows(6_000, true);
    let mut expired = [].as_slice();
    for live in rows.chunks(100) {
        fill(&mut fixture, live);
        for row in std::mem::replace(&mut expired, live) {
            fixture.submit(StoreOp::Row(op(row, OpKind::Drop)));
        }
    }
    // Of 47 MiB written, less than one is live.
    await_condition("the space is back", || table_bytes(&dir.path().join("db")) < 8 * MIB);
}

#[test]
fn space_of_delivered_hints_is_reclaimed() {
    let dir = fresh_dir();
    // Uncompressed, so that tables are as large as their rows.
    let fixture = super::migration::open_format_4(dir.path(), unlimited());
    let engine = &fixture.store.state.engine;
    for value in [Some(ByteView::from([7; 16 * 1024])), None] {
        let rows = (0..=u8::MAX).map(|key| ((super::Space::Hints, [key; 32].into()), value.clone()));
        engine.commit(rows.collect(), Durability::Buffered).unwrap();
        assert!(engine.seal_memtables().unwrap());
        await_condition("a flush", || engine.flush_progress().0 == 0);
    }
    await_condition("the space is back", || table_bytes(&dir.path().join("db")) < MIB);
}

#[test]
fn a_sweep_loads_a_limited_size_at_once_and_misses_no_row() {
    let dir = fresh_dir();
    let mut fixture = open(dir.path(), unlimited()).unwrap();
    fill(&mut fixture, &rows(1_500, true));
    let [first, last] = [0, u128::MAX].map(dynamo_types::token::Token);
    let page = ShardView::new(&fixture.store.state).stored(first, last, None, 2_000).unwrap();
    assert!(page.len() < 1_100);
    sweep_all(&mut fixture, 2_000);
    assert_eq!(fixture.store.status().records, 0);
}

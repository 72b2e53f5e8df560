//! The order and durability of completions.

use std::collections::BTreeMap;
use std::sync::Arc;

use dynamo_core::durable::PersistentState;
use dynamo_core::durable::Recovery;
use dynamo_core::metadata::{ClusterMetadata, ClusterState, InitialState};
use dynamo_core::ring::Ring;
use dynamo_core::store::{OpKind, RowOp, StoreFailure, StoreOp, StoreQuery, Ticket};
use dynamo_core::version::context::Secret;
use dynamo_types::id::Boot;
use dynamo_types::level::Durability;
use dynamo_types::quorum::Quorum;
use dynamo_types::token::{PartitionId, Partitions};

use super::script::Script;
use super::{CLUSTER, Fixture, WAIT_MAX, arc_of, await_condition, fresh_dir, open, row, unlimited};
use crate::store::{Completion, StoreConfig};

/// The next operation that is not refused.
fn accepted(script: &mut Script) -> RowOp {
    loop {
        let op = script.op();
        if script.model.run(StoreOp::Row(op.clone())).is_ok() {
            return op;
        }
    }
}

#[test]
fn operations_are_applied_then_synced_in_shard_order() {
    let dir = fresh_dir();
    let mut fixture = open(dir.path(), StoreConfig { lanes: 4, ..unlimited() }).unwrap();
    let mut script = Script::new(21);
    let mut submitted: BTreeMap<usize, Vec<_>> = BTreeMap::new();
    let mut wanted = BTreeMap::new();
    for _ in 0..600 {
        let op = accepted(&mut script);
        let shard = fixture.store.state.shard_of(op.row.token());
        let durability = op.durability;
        let ticket = fixture.submit(StoreOp::Row(op));
        submitted.entry(shard).or_default().push(ticket);
        wanted.insert(ticket, durability);
    }
    let mut applied = Vec::new();
    let mut synced: BTreeMap<usize, Vec<_>> = BTreeMap::new();
    let shard_of = |ticket: Ticket| {
        let shard = submitted.iter().find(|(_, tickets)| tickets.contains(&ticket));
        *shard.unwrap().0
    };
    for _ in 0..1_200 {
        match fixture.completions.recv_timeout(WAIT_MAX).unwrap() {
            Completion::Applied(ticket, _) => applied.push(ticket),
            Completion::Synced(ticket, reached) => {
                assert!(applied.contains(&ticket), "{ticket:?} is synced and was not applied");
                assert!(reached >= wanted[&ticket], "{ticket:?} reached {reached}");
                synced.entry(shard_of(ticket)).or_default().push(ticket);
            }
            other => panic!("{other:?}"),
        }
    }
    assert_eq!(synced, submitted);
    assert_eq!(fixture.rows(), script.model.rows());
}

#[test]
fn an_operation_that_changes_nothing_is_synced_too() {
    let dir = fresh_dir();
    let mut fixture = open(dir.path(), StoreConfig { sync_interval_ms: 3_600_000, ..unlimited() }).unwrap();
    let mut script = Script::new(22);
    let mut op = loop {
        let op = script.op();
        if matches!(op.kind, OpKind::Merge { .. }) {
            break op;
        }
    };
    op.durability = Durability::Buffered;
    fixture.run_durably(op.clone());
    assert!(fixture.store.state.engine.check().is_ok());
    // Merging the same record changes nothing, but the stored copy is only buffered so far.
    op.durability = Durability::Synced;
    let (ticket, _) = fixture.run(op.clone());
    assert_eq!(fixture.synced(ticket), Durability::Synced);
    // Everything is synced now, so a buffered write reports a higher durability than it requested.
    op.durability = Durability::Buffered;
    let (ticket, _) = fixture.run(op);
    assert_eq!(fixture.synced(ticket), Durability::Synced);
}

#[test]
fn committed_rows_leave_the_overlay_and_stay_readable() {
    let dir = fresh_dir();
    // So small that memtables are sealed and flushed all the time.
    let mut fixture = open(dir.path(), StoreConfig { memtable_bytes: 32 * 1024, ..unlimited() }).unwrap();
    let mut script = Script::new(23);
    for _ in 0..1_000 {
        let op = accepted(&mut script);
        let (ticket, write_result) = fixture.run(op);
        write_result.unwrap();
        fixture.synced(ticket);
    }
    let is_settled = |fixture: &Fixture| {
        let mut overlays = fixture.store.state.overlays.iter();
        overlays.all(|overlay| overlay.read().unwrap().is_empty())
    };
    await_condition("the overlays are empty", || is_settled(&fixture));
    await_condition("a table was written", || fixture.store.state.engine.flush_progress().1 > 0);
    assert_eq!(fixture.rows(), script.model.rows());
    fixture.check_derived();
}

#[test]
fn cluster_metadata_is_persisted() {
    let dir = fresh_dir();
    let mut fixture = open(dir.path(), unlimited()).unwrap();
    assert_eq!((fixture.durable.recovery, &fixture.durable.persisted), (Recovery::Fresh, &None));
    for version in 1..=2 {
        let ticket = fixture.submit(StoreOp::Keep(Box::new(persisted(version))));
        assert_eq!(fixture.synced(ticket), Durability::Synced);
    }
    fixture.store.close();
    let fixture = open(dir.path(), unlimited()).unwrap();
    assert_eq!(fixture.durable.boot, Boot(2));
    assert_eq!(fixture.durable.persisted, Some(persisted(2)));
}

#[test]
fn a_poisoned_store_reports_once_and_fails_every_operation() {
    let dir = fresh_dir();
    let mut fixture = open(dir.path(), unlimited()).unwrap();
    fixture.store.state.poison("the disk is on fire".to_owned());
    fixture.store.state.poison("and so is the house".to_owned());
    let broken = StoreFailure::Broken("the disk is on fire".to_owned());
    let partition = PartitionId(0);
    let kind = OpKind::Merge { record: Arc::default(), purge_epoch: 0 };
    let arc = arc_of(&row("cart")).1;
    let op = RowOp { row: row("cart"), partition, arc, durability: Durability::Synced, kind };
    assert_eq!(fixture.run(op).1, Err(broken.clone()));
    assert_eq!(fixture.ask(StoreQuery::Held { row: row("cart"), partition }), Err(broken.clone()));
    let ticket = fixture.submit(StoreOp::Keep(Box::new(persisted(1))));
    assert_eq!(fixture.outcome(ticket), Err(broken));
    assert_eq!(fixture.poisoned, ["the disk is on fire"]);
    assert_eq!(fixture.store.status().refuses_writes.as_deref(), Some("the disk is on fire"));
    fixture.store.close();
}

pub(super) fn persisted(version: u64) -> PersistentState {
    let name = "test".parse().unwrap();
    let partitions = Partitions::new(8).unwrap();
    let first = InitialState {
        cluster: CLUSTER,
        name,
        lineage: 1,
        members: BTreeMap::new(),
        partitions,
        ring: Ring::default(),
        quorum: Quorum::new(3, 2, 2).unwrap(),
        strict: false,
        durability: Durability::Synced,
        value_bytes_max: 1024,
        buckets: BTreeMap::new(),
    };
    let state = ClusterState { version, ..first.into() };
    let metadata = Arc::new(ClusterMetadata { state, secret: Secret([9; 32]) });
    PersistentState { lacks_data: true, ..PersistentState::of(metadata) }
}

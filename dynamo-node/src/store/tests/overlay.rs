//! Every kind of read sees uncommitted writes.

use dynamo_core::record::row::Row;
use dynamo_core::store::op::Minters;
use dynamo_core::store::{
    Found, HintBody, OpKind, RowOp, StoreOp, StoreQuery, StoreView, quarantine, raise, run, sweep,
};
use dynamo_types::level::Durability;
use dynamo_types::token::Token;

use super::script::{Script, any_arc};
use super::{Fixture, arc_of, fresh_dir, open, unlimited};
use crate::store::read::view::ShardView;
use crate::store::write::staged::Staged;

/// Applies an operation as its shard would, and writes nothing.
fn apply_only(fixture: &Fixture, op: StoreOp, minters: &mut Minters, generation: u64) {
    let state = &fixture.store.state;
    let view = ShardView::new(state);
    let (token, changes) = match op {
        StoreOp::Row(op) => (op.row.token(), run(op, &view, minters).map(|(_, changes)| changes)),
        StoreOp::Sweep(step) => (step.arc.first, sweep(&step, &view, minters).map(|(_, changes)| changes)),
        StoreOp::Raise(step) => (step.arc.first, raise(&step, &view).map(|(_, changes)| changes)),
        StoreOp::Quarantine(step) => {
            (step.arc.first, quarantine(&step, &view, minters).map(|(_, changes)| changes))
        }
        _ => return,
    };
    let mut staged = Staged::new(state.shard_of(token), generation);
    state.stage(&mut staged, changes.unwrap_or_default(), &view.into_read_set());
}

#[test]
fn scans_include_uncommitted_writes() {
    for seed in 51..=53 {
        let dir = fresh_dir();
        let mut script = Script::new(seed);
        let mut fixture = open(dir.path(), unlimited()).unwrap();
        for _ in 0..300 {
            let op = script.any_op();
            assert_eq!(fixture.run_any(op.clone()), script.model.run(op));
        }
        fixture.store.close();
        script.model.minters.clear();

        let fixture = open(dir.path(), unlimited()).unwrap();
        let mut minters = Minters::new();
        for generation in 1..=120 {
            let op = script.any_op();
            if matches!(op, StoreOp::DeleteQuarantined { .. } | StoreOp::RepairLeaf { .. }) {
                continue;
            }
            apply_only(&fixture, op.clone(), &mut minters, generation);
            _ = script.model.run(op);
            check_listings(&fixture, &mut script);
        }
        assert_eq!(fixture.store.status().conflicts, script.model.store.conflicts.len() as u64);
        assert_eq!(fixture.store.status().quarantined, script.model.store.quarantined.len() as u64);
    }
}

fn check_listings(fixture: &Fixture, script: &mut Script) {
    assert_eq!(fixture.rows(), script.model.rows());
    let arc = any_arc(script);
    let first = arc.first;
    let last = arc.last;
    let after = script.one_in(2).then(|| script.row());
    let after = after.as_ref();
    let limit = usize::try_from(1 + script.draw() % 12).unwrap();
    let view = ShardView::new(&fixture.store.state);
    let store = &script.model.store;
    assert_eq!(view.conflicts(after, limit), store.conflicts(after, limit));
    assert_eq!(view.garbage(first, last, after, limit), store.garbage(first, last, after, limit));
    assert_eq!(view.quarantined(after, limit), store.quarantined(after, limit));
    assert_eq!(view.hashes(first, last, after, limit), store.hashes(first, last, after, limit));
    assert_eq!(view.stored(first, last, after, limit), store.stored(first, last, after, limit));
    for bytes in [1, 300, usize::MAX] {
        assert_eq!(
            view.encoded(first, last, after, limit, bytes),
            store.encoded(first, last, after, limit, bytes)
        );
    }
    for (owner, _) in view.hinted_owners() {
        assert_eq!(view.hints_within(owner, first, last), store.hints_within(owner, first, last));
    }
}

#[test]
fn an_impossible_range_is_empty() {
    let dir = fresh_dir();
    let fixture = open(dir.path(), unlimited()).unwrap();
    let view = ShardView::new(&fixture.store.state);
    let none: Vec<(Row, _)> = Vec::new();
    assert_eq!(view.hashes(Token(9), Token(3), None, 5), Ok(none));
}

#[test]
fn cache_lookups_agree_with_shard_reads() {
    let dir = fresh_dir();
    let mut fixture = open(dir.path(), unlimited()).unwrap();
    let mut script = Script::new(54);
    let row = script.row();
    let (partition, arc) = arc_of(&row);
    let mut glance_after = |kind| {
        fixture.run_durably(RowOp { row: row.clone(), partition, arc, durability: Durability::Synced, kind });
        let query = StoreQuery::Held { row: row.clone(), partition };
        let record = |found| match found {
            Found::Held { record, .. } => record,
            other => panic!("{other:?}"),
        };
        let found = record(fixture.ask(query.clone()).unwrap());
        fixture.store.query_cached(&query).map(|cached| record(cached) == found)
    };
    glance_after(OpKind::Merge { record: script.foreign(&row), purge_epoch: 0 });
    let owner = script.owner();
    assert_eq!(glance_after(OpKind::StoreHint { owner, body: HintBody::Mark, purge_epoch: 0 }), Some(true));
    let body = HintBody::Full(script.foreign(&row));
    assert_eq!(glance_after(OpKind::StoreHint { owner, body, purge_epoch: 0 }), None);
}

//! The store and the in-memory model give the same answers.

use dynamo_core::durable::Recovery;
use dynamo_core::record::RecordHash;
use dynamo_core::store::TokenRange;
use dynamo_core::store::{
    MemoryStore, Outcome, Span, StoreFailure, StoreQuery, StoreView, answer, short_leaf,
};
use dynamo_core::time::Timestamp;
use dynamo_types::id::Boot;
use dynamo_types::token::{PartitionId, Token, leaf_of};

use super::migration::make_format_4;
use super::model::partitions;
use super::script::{Script, any_arc};
use super::{Fixture, arc_of, corrupt_object, fresh_dir, open, unlimited};
use crate::store::StoreConfig;

const WALL: Timestamp = Timestamp(500);

/// The children of a partition's root span.
fn spans(arc: TokenRange) -> Vec<Span> {
    Span::of(arc).children().collect()
}

/// A random query.
pub(super) fn query(script: &mut Script) -> StoreQuery {
    let arc = any_arc(script);
    let row = script.row();
    let (partition, own) = arc_of(&row);
    let narrow = TokenRange { first: own.first, last: Token(own.first.0 | (u128::MAX >> 12)) };
    let after = script.one_in(2).then(|| script.row());
    let limit = usize::try_from(1 + script.draw() % 12).unwrap();
    match script.draw() % 19 {
        0 if script.one_in(2) => {
            let known = script.model.store.objects.get(&row).map_or(RecordHash(0), |record| record.hash());
            let leaf = script.model.store.leaf(leaf_of(row.token()));
            let known_leaf = if after.is_some() { short_leaf(leaf) } else { None };
            StoreQuery::HeldUnless { row, partition, known, known_leaf }
        }
        0 => StoreQuery::Held { row, partition },
        1 => StoreQuery::HeldMany {
            rows: (0..limit).map(|_| script.row()).collect(),
            partition,
            limit: limit / 2 + 1,
        },
        2 if after.is_some() => StoreQuery::Scan { ranges: vec![arc], limit },
        2 => StoreQuery::ScanHints { range: arc, partitions: partitions(), limit },
        3 => StoreQuery::Hints { owner: script.owner(), after, limit, partitions: partitions() },
        4 => StoreQuery::HintedOwners,
        5 => StoreQuery::Roots { partitions: vec![(partition, narrow)] },
        6 if after.is_some() => StoreQuery::Leaves { spans: spans(own) },
        6 => StoreQuery::Sums { spans: spans(own) },
        7 => StoreQuery::Listed { spans: spans(own).into_iter().step_by(2).collect(), after, limit },
        8..10 => StoreQuery::Hashes { arc, after, limit },
        10 => StoreQuery::Verify { arc, after, limit },
        11..13 => StoreQuery::Conflicts { after, limit, wall: WALL },
        13..15 => StoreQuery::Garbage { partition, arc, after, limit, wall: WALL },
        15 => StoreQuery::Epochs { partitions: (0..8).map(PartitionId).collect() },
        16 => StoreQuery::Quarantined { after, limit },
        17 => StoreQuery::KnownQuarantined { arc, after, limit },
        choice => {
            // Every other hash is another row's.
            let objects = &script.model.store.objects;
            let others = objects.iter().step_by(2).flat_map(|object| [object, object]);
            let rows = objects.keys().zip(others).take(limit);
            let rows = rows.map(|(row, (_, record))| (row.clone(), record.hash())).collect();
            match choice {
                _ if script.one_in(2) => StoreQuery::Lacking { rows },
                _ => StoreQuery::Agreed { partition, rows, wall: WALL },
            }
        }
    }
}

/// Clears the message of a corruption error, which differs between the store and the model.
fn without_message<T>(result: Result<T, StoreFailure>) -> Result<T, StoreFailure> {
    result.map_err(|failure| match failure {
        StoreFailure::Corrupt(_) => StoreFailure::Corrupt(String::new()),
        other => other,
    })
}

fn step(fixture: &mut Fixture, script: &mut Script) {
    if script.one_in(3) {
        let query = query(script);
        let expected = answer(&query, &script.model.store).map_err(StoreFailure::from);
        assert_eq!(without_message(fixture.ask(query.clone())), without_message(expected), "{query:?}");
        return;
    }
    let op = script.any_op();
    let expected = script.model.run(op.clone());
    assert_eq!(without_message(fixture.run_any(op.clone())), without_message(expected), "{op:?}");
}

/// Whether the store has conflicts, garbage, hints, quarantined records and epochs.
fn kinds(store: &MemoryStore) -> [bool; 5] {
    let MemoryStore { conflicts, garbage, hints, quarantined, epochs, .. } = store;
    let are_none = [conflicts.is_empty(), garbage.is_empty(), hints.is_empty(), quarantined.is_empty()];
    let [conflicts, garbage, hints, quarantined] = are_none.map(|is_none| !is_none);
    [conflicts, garbage, hints, quarantined, !epochs.is_empty()]
}

fn run_seed(seed: u64, lanes: usize) {
    let mut script = Script::new(seed);
    let mut covered = [false; 5];
    let dir = fresh_dir();
    for start in 1..=3 {
        let config = StoreConfig { lanes, processors: lanes, sync_interval_ms: 5, ..unlimited() };
        // Some seeds migrate the store between two starts.
        if start == 2 && seed.is_multiple_of(3) {
            make_format_4(dir.path());
        }
        let mut fixture = open(dir.path(), config).unwrap();
        assert_eq!(fixture.durable.boot, Boot(start));
        assert_eq!(fixture.durable.recovery, if start == 1 { Recovery::Fresh } else { Recovery::Intact });
        assert_eq!(fixture.durable.actors, [], "no start leaves rows behind");
        assert_eq!(fixture.rows(), script.model.rows(), "after start {start}");
        fixture.check_derived();
        for _ in 0..400 {
            step(&mut fixture, &mut script);
            let kinds = kinds(&script.model.store);
            covered.iter_mut().zip(kinds).for_each(|(covered, now)| *covered |= now);
        }
        fixture.store.close();
        // Minters live in memory only.
        script.model.minters.clear();
    }
    assert_eq!(covered, [true; 5], "seed {seed} left something out");
}

#[test]
fn the_store_matches_the_model_across_restarts() {
    for (seed, lanes) in [(1, 1), (2, 2), (3, 3), (4, 8)] {
        run_seed(seed, lanes);
    }
}

#[test]
fn the_shard_count_may_change_between_starts() {
    let dir = fresh_dir();
    let mut script = Script::new(5);
    for lanes in [2, 5, 1, 100] {
        let mut fixture = open(dir.path(), StoreConfig { lanes, ..unlimited() }).unwrap();
        assert_eq!(fixture.rows(), script.model.rows());
        for _ in 0..60 {
            step(&mut fixture, &mut script);
        }
        script.model.minters.clear();
    }
}

#[test]
#[ignore = "slow"]
fn the_store_matches_the_model_with_corrupt_records() {
    for seed in 6..=8 {
        let dir = fresh_dir();
        let mut script = Script::new(seed);
        let mut refilled = 0;
        for start in 1..=6 {
            let mut fixture = open(dir.path(), StoreConfig { lanes: 3, ..unlimited() }).unwrap();
            assert_eq!(fixture.rows(), script.model.rows(), "after start {start}");
            fixture.check_against(&script.model.store);
            for _ in 0..120 {
                let before = script.model.store.damaged.len();
                step(&mut fixture, &mut script);
                refilled += before.saturating_sub(script.model.store.damaged.len());
            }
            fixture.store.close();
            script.model.minters.clear();
            let whole = |row: &&dynamo_core::record::row::Row| !script.model.store.damaged.contains(*row);
            let rows: Vec<_> = script.model.store.objects.keys().filter(whole).step_by(3).cloned().collect();
            for row in rows {
                corrupt_object(dir.path(), &row);
                script.model.store.damaged.insert(row);
            }
        }
        assert!(refilled > 0, "seed {seed} never put a damaged record right");
    }
}

#[test]
fn a_refused_operation_fails_at_once_and_changes_nothing() {
    let dir = fresh_dir();
    let mut script = Script::new(9);
    let mut fixture = open(dir.path(), unlimited()).unwrap();
    let mut outdated = 0;
    let mut behind = 0;
    let mut too_large = 0;
    for _ in 0..1_500 {
        let op = script.any_op();
        let before = script.model.rows();
        let expected: Result<Option<Outcome>, _> = script.model.run(op.clone());
        assert_eq!(fixture.run_any(op), expected);
        match expected {
            Err(StoreFailure::Outdated { .. }) => outdated += 1,
            Err(StoreFailure::Behind { .. }) => behind += 1,
            Err(StoreFailure::RecordTooLarge { .. }) => too_large += 1,
            Err(other) => panic!("{other}"),
            Ok(_) => continue,
        }
        assert_eq!(fixture.rows(), before);
    }
    assert!(outdated > 0 && behind > 0 && too_large > 0, "{outdated} {behind} {too_large}");
}

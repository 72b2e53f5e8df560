//! Corrupt journals, keyspaces and records.

use std::fs;
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::Arc;

use byteview::ByteView;
use dynamo_core::durable::Recovery;
use dynamo_core::record::row::Row;
use dynamo_core::record::{Bounds, Content, Record, Write};
use dynamo_core::store::change::leaf_of;
use dynamo_core::store::{
    Found, HintBody, OpKind, Outcome, RowOp, StoreFailure, StoreOp, StoreQuery, StoreView,
};
use dynamo_core::time::Timestamp;
use dynamo_core::version::Actor;
use dynamo_core::version::actor::Minter;
use dynamo_core::version::context::CausalContext;
use dynamo_types::id::{Boot, RequestId};
use dynamo_types::level::Durability;
use dynamo_types::map::ConflictPolicy;
use dynamo_types::wire::client::Ancestry;
use dynamo_types::wire::conflict::Circumstances;
use tempfile::TempDir;

use crate::store::StoreConfig;
use crate::store::datadir::DataDir;
use crate::store::engine::journal::BatchId;
use crate::store::engine::{Engine, Rows};
use crate::store::format::layout::{self, Space};
use crate::store::index::leaf_log::LeafLog;
use crate::store::recovery::data_loss::DataLoss;
use crate::store::recovery::journals::validate;
use crate::store::tests::script::Script;
use crate::store::tests::writing::persisted;
use crate::store::tests::{
    CLUSTER, Fixture, NODE, arc_of, await_condition, copy_dir, corrupt_object, corrupt_object_in, ends,
    fresh_dir, journal, open, row, unlimited,
};

/// Writes individually synced batches, and returns the script with its model.
fn write_batches(dir: &Path, seed: u64, batches: usize) -> Script {
    let mut script = Script::new(seed);
    let mut fixture = open(dir, unlimited()).unwrap();
    while script.model.history.iter().filter(|(_, changes)| !changes.is_empty()).count() < batches {
        let mut op = script.op();
        op.durability = Durability::Synced;
        if script.model.run(StoreOp::Row(op.clone())).is_ok() {
            fixture.run_durably(op);
        }
    }
    fixture.store.close();
    script
}

/// Like [`write_batches`], but leaves every row in a table and none in a journal.
fn write_in_tables(dir: &Path, seed: u64) -> Script {
    let script = write_batches(dir, seed, 60);
    let engine = Engine::open(&dir.join("db"), &StoreConfig::default()).unwrap();
    assert!(engine.seal_memtables().unwrap());
    await_condition("a flush", || engine.flush_progress().0 == 0);
    drop(engine);
    // Simulate the journal rotation that happens at 64 MB.
    fs::remove_file(journal(dir)).unwrap();
    fs::File::create(dir.join("db/1.jnl")).unwrap();
    script
}

/// Makes `dead` the directory of a node that crashed while writing this value. Returns the batch's position
/// in the journal.
fn crash_while_writing(dir: &Path, dead: &Path, value: Vec<u8>) -> Range<usize> {
    let mut fixture = open(dir, unlimited()).unwrap();
    copy_dir(dir, dead);
    // This simulates a crashed store, so it must not be detected as a copy.
    fs::remove_file(dead.join("PLACE")).unwrap();
    // A reopened journal has no preallocated tail.
    let length = || usize::try_from(fs::metadata(journal(dir)).unwrap().len()).unwrap();
    let begin = length();
    let merge = OpKind::Merge { record: holding(value), purge_epoch: 0 };
    fixture.run_durably(op(&row("in flight"), merge));
    let end = length();
    fixture.store.close();
    fs::copy(journal(dir), journal(dead)).unwrap();
    begin..end
}

/// A record with one value.
fn holding(value: Vec<u8>) -> Arc<Record> {
    let mut record = Record::default();
    let write = Write {
        request: RequestId(1),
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
    };
    record.mint(write, &mut Minter::new(Actor(1)), Actor(0), &Bounds::NONE).unwrap();
    Arc::new(record)
}

/// Overwrites bytes in the journal of a closed store.
fn write_over(dir: &Path, at: usize, bytes: &[u8]) {
    fs::File::options().write(true).open(journal(dir)).unwrap().write_all_at(bytes, at as u64).unwrap();
}

/// Copies a store, modifies the copy and opens it.
fn open_changed(dir: &Path, change: impl FnOnce(&Path)) -> (TempDir, Fixture) {
    let copy = fresh_dir();
    copy_dir(dir, copy.path());
    change(copy.path());
    let fixture = open(copy.path(), unlimited()).unwrap();
    (copy, fixture)
}

#[test]
fn a_torn_last_batch_loses_no_earlier_one() {
    let dir = fresh_dir();
    let dead = fresh_dir();
    let script = write_batches(dir.path(), 31, 40);
    let batch = crash_while_writing(dir.path(), dead.path(), vec![b'x'; 40_000]);
    let page = 4096;
    let pages = (batch.start / page..=batch.end / page).map(|number| number * page);
    let of_batch = pages.map(|from| from.max(batch.start)..batch.end.min(from + page));
    for missing in of_batch.filter(|missing| !missing.is_empty()) {
        let (_copy, fixture) = open_changed(dead.path(), |copy| {
            write_over(copy, missing.start, &vec![0; missing.len()]);
        });
        assert_eq!(fixture.durable.recovery, Recovery::Intact, "without {missing:?} of {batch:?}");
        assert_eq!(fixture.rows(), script.model.rows(), "without {missing:?} of {batch:?}");
        fixture.check_derived();
    }
}

#[test]
fn crash_recovery_ignores_values_that_look_like_batches() {
    let dir = fresh_dir();
    let dead = fresh_dir();
    let script = write_batches(dir.path(), 31, 40);
    let copied = fs::read(journal(dir.path())).unwrap();
    let value = [&copied[..*ends(&copied).last().unwrap()], b"\x03checksumFJL\x03"].concat();
    let batch = crash_while_writing(dir.path(), dead.path(), value);
    for length in [batch.end - 5, batch.end - 200, batch.start + batch.len() / 2] {
        let (_copy, fixture) = open_changed(dead.path(), |copy| {
            fs::File::options().write(true).open(journal(copy)).unwrap().set_len(length as u64).unwrap();
        });
        assert_eq!(fixture.durable.recovery, Recovery::Intact, "cut at {length} of {batch:?}");
        assert_eq!(fixture.rows(), script.model.rows());
    }
}

#[test]
fn a_truncated_journal_is_detected() {
    let dir = fresh_dir();
    write_batches(dir.path(), 31, 40);
    let end = *ends(&fs::read(journal(dir.path())).unwrap()).last().unwrap();
    write_over(dir.path(), end - 5, &[0; 5]);
    let fixture = open(dir.path(), unlimited()).unwrap();
    assert_eq!(fixture.durable.recovery, Recovery::LostData);
    fixture.check_derived();
}

/// Zeroes part of the journal, leaving valid batches after it.
fn wipe_the_middle(dir: &Path) {
    let ends = ends(&fs::read(journal(dir)).unwrap());
    write_over(dir, ends[ends.len() / 2], &[0; 64]);
}

#[test]
fn a_hole_in_the_journal_is_detected_and_the_file_preserved() {
    let dir = fresh_dir();
    write_batches(dir.path(), 32, 40);
    wipe_the_middle(dir.path());
    let found = fs::read(journal(dir.path())).unwrap();
    // Detection must work without the watermark, which an earlier release may not have written.
    fs::remove_file(dir.path().join("WITNESS")).unwrap();
    let fixture = open(dir.path(), unlimited()).unwrap();
    assert_eq!(fixture.durable.recovery, Recovery::LostData);
    assert_eq!(fixture.durable.boot, Boot(2));
    fixture.check_derived();
    assert_eq!(fs::read(dir.path().join("damaged/0.jnl.1")).unwrap(), found);
}

#[test]
fn data_loss_is_reported_until_node_state_is_saved() {
    let dir = fresh_dir();
    write_batches(dir.path(), 32, 40);
    wipe_the_middle(dir.path());
    for start in 2..=3 {
        // The process ends before saving the node state, as after a port conflict, a kill or a power failure.
        let durable = open(dir.path(), unlimited()).unwrap().durable;
        assert_eq!((durable.boot, durable.recovery), (Boot(start), Recovery::LostData));
    }
    let mut fixture = open(dir.path(), unlimited()).unwrap();
    assert_eq!(fixture.durable.recovery, Recovery::LostData);
    let ticket = fixture.submit(StoreOp::Keep(Box::new(persisted(1))));
    assert_eq!(fixture.synced(ticket), Durability::Synced);
    fixture.store.close();
    let durable = open(dir.path(), unlimited()).unwrap().durable;
    assert_eq!(
        (durable.boot, durable.recovery, durable.persisted),
        (Boot(5), Recovery::Intact, Some(persisted(1)))
    );
}

#[test]
fn data_loss_survives_an_interrupted_recovery() {
    let dir = fresh_dir();
    write_batches(dir.path(), 32, 40);
    let after = fresh_dir();
    copy_dir(dir.path(), after.path());
    wipe_the_middle(after.path());
    let directory = DataDir::take(after.path(), CLUSTER, NODE).unwrap();
    let mut losses = DataLoss::begin(&directory).unwrap();
    let settled =
        validate(&directory.database(), &directory.salvage(), Some(BatchId::default()), &mut losses);
    // Crash right after the journal is reduced to its valid prefix.
    assert!(settled.unwrap().is_some());
    drop(directory);
    fs::remove_file(after.path().join("WITNESS")).unwrap();
    assert_eq!(open(after.path(), unlimited()).unwrap().durable.recovery, Recovery::LostData);

    // An earlier release recorded the expected journal lengths instead.
    let length = fs::metadata(journal(dir.path())).unwrap().len();
    fs::write(dir.path().join("JOURNALS"), format!("0 {}\n", length + 1)).unwrap();
    assert_eq!(open(dir.path(), unlimited()).unwrap().durable.recovery, Recovery::LostData);
}

#[test]
fn any_flipped_bit_in_the_journal_is_detected() {
    let dir = fresh_dir();
    write_batches(dir.path(), 33, 40);
    let whole = fs::read(journal(dir.path())).unwrap();
    let end = *ends(&whole).last().unwrap();
    for at in [0, end / 5, end / 3, end / 2, end * 2 / 3, end - 1] {
        let (_copy, fixture) = open_changed(dir.path(), |copy| write_over(copy, at, &[whole[at] ^ 0x10]));
        assert_eq!(fixture.durable.recovery, Recovery::LostData, "byte {at}");
        fixture.check_derived();
    }
}

#[test]
fn a_rolled_back_database_is_detected() {
    let dir = fresh_dir();
    let old = fresh_dir();
    write_batches(dir.path(), 34, 5);
    copy_dir(dir.path(), old.path());
    for start in 2..=3 {
        assert_eq!(open(dir.path(), unlimited()).unwrap().durable.boot, Boot(start));
    }
    fs::remove_dir_all(dir.path().join("db")).unwrap();
    copy_dir(&old.path().join("db"), &dir.path().join("db"));
    let Fixture { durable, store, .. } = open(dir.path(), unlimited()).unwrap();
    assert_eq!((durable.boot, durable.recovery), (Boot(4), Recovery::LostData));
    store.close();

    fs::remove_dir_all(dir.path().join("db")).unwrap();
    let lost = open(dir.path(), unlimited()).unwrap().durable;
    assert_eq!((lost.boot, lost.recovery), (Boot(5), Recovery::LostData), "no database at all");
}

/// The engine would delete a keyspace without `current`, or all keyspaces if it is the meta keyspace.
#[test]
fn a_keyspace_without_its_current_file_keeps_its_rows() {
    let dir = fresh_dir();
    let script = write_in_tables(dir.path(), 39);
    for keyspace in 0..=3 {
        let (_copy, fixture) = open_changed(dir.path(), |copy| {
            fs::remove_file(copy.join(format!("db/keyspaces/{keyspace}/current"))).unwrap();
        });
        let names_only = keyspace == 0;
        assert_eq!(fixture.durable.recovery == Recovery::Intact, names_only, "keyspace {keyspace}");
        let found = fixture.rows();
        let wanted = script.model.rows();
        assert_eq!((found.objects, found.hints), (wanted.objects, wanted.hints), "keyspace {keyspace}");
        fixture.check_derived();
    }
}

#[test]
fn writes_after_a_lost_journal_are_not_shadowed_by_tables() {
    let dir = fresh_dir();
    write_in_tables(dir.path(), 39);
    fs::remove_file(journal(dir.path())).unwrap();
    let mut fixture = open(dir.path(), unlimited()).unwrap();
    assert_eq!(fixture.durable.recovery, Recovery::LostData);
    fixture.check_derived();
    let ticket = fixture.submit(StoreOp::Keep(Box::new(persisted(1))));
    assert_eq!(fixture.synced(ticket), Durability::Synced);
    fixture.store.close();
    let durable = open(dir.path(), unlimited()).unwrap().durable;
    assert_eq!((durable.recovery, durable.persisted), (Recovery::Intact, Some(persisted(1))));
}

/// An earlier release may have run on such a store and reported it as intact.
#[test]
fn missing_records_are_detected_by_their_count() {
    let dir = fresh_dir();
    write_in_tables(dir.path(), 39);
    let empty = fresh_dir();
    drop(open(empty.path(), unlimited()).unwrap());
    let objects = "db/keyspaces/1";
    fs::remove_dir_all(dir.path().join(objects)).unwrap();
    copy_dir(&empty.path().join(objects), &dir.path().join(objects));
    let fixture = open(dir.path(), unlimited()).unwrap();
    assert_eq!(fixture.durable.recovery, Recovery::LostData);
    fixture.check_derived();
}

#[test]
fn a_corrupt_record_is_evicted_from_the_row_cache() {
    let dir = fresh_dir();
    let script = write_batches(dir.path(), 41, 60);
    let (row, record) = script.model.store.objects.iter().next().unwrap();
    let (partition, arc) = arc_of(row);
    let purge_epoch = script.model.store.epoch(partition).raised;
    let mut fixture = open(dir.path(), unlimited()).unwrap();
    let held = StoreQuery::Held { row: row.clone(), partition };
    assert!(fixture.ask(held.clone()).is_ok());
    corrupt_object_in(&fixture.store.state.engine, row);
    assert!(fixture.ask(held.clone()).is_ok(), "it is in memory, as it was written");
    let verified = fixture.ask(StoreQuery::Verify { arc, after: None, limit: usize::MAX });
    assert!(matches!(verified, Ok(Found::Verified { damaged, .. }) if damaged == [row.clone()]));
    assert!(matches!(fixture.ask(held.clone()), Err(StoreFailure::Corrupt(_))));
    fixture.run_durably(op(row, OpKind::Repair { record: Arc::clone(record), purge_epoch }));
    assert!(fixture.ask(held).is_ok());
    let verified = fixture.ask(StoreQuery::Verify { arc, after: None, limit: usize::MAX });
    assert!(matches!(verified, Ok(Found::Verified { damaged, .. }) if damaged.is_empty()));
}

/// Creates a store in which one record with siblings is corrupt, and returns its row.
fn corrupt_conflict(dir: &Path, seed: u64) -> (Script, Row) {
    let mut script = write_batches(dir, seed, 60);
    script.model.minters.clear();
    let row = script.model.store.conflicts.keys().next().unwrap().clone();
    corrupt_object(dir, &row);
    script.model.store.damaged.insert(row.clone());
    (script, row)
}

fn op(row: &Row, kind: OpKind) -> RowOp {
    let (partition, arc) = arc_of(row);
    RowOp { row: row.clone(), partition, arc, durability: Durability::Synced, kind }
}

#[test]
fn a_corrupt_record_fails_only_its_own_reads() {
    let dir = fresh_dir();
    let (mut script, row) = corrupt_conflict(dir.path(), 35);
    let (partition, arc) = arc_of(&row);

    let mut fixture = open(dir.path(), unlimited()).unwrap();
    let held = fixture.ask(StoreQuery::Held { row: row.clone(), partition });
    assert!(matches!(held, Err(StoreFailure::Corrupt(_))), "{held:?}");
    assert_eq!(fixture.store.damaged_records(), 1);
    let record = script.foreign(&row);
    let purge_epoch = script.model.store.epoch(partition).raised;
    let (_, merged) = fixture.run(op(&row, OpKind::Merge { record: Arc::clone(&record), purge_epoch }));
    assert!(matches!(merged, Err(StoreFailure::Corrupt(_))), "{merged:?}");
    assert_eq!(fixture.store.damaged_records(), 2);

    let others = script.model.rows();
    assert_eq!(fixture.rows(), others, "the others are listed");
    let other = others.objects.keys().next().unwrap().clone();
    let partition = arc_of(&other).0;
    let held = fixture.ask(StoreQuery::Held { row: other, partition });
    assert!(matches!(held, Ok(Found::Held { record: Some(_), .. })));
    let verified = fixture.ask(StoreQuery::Verify { arc, after: None, limit: usize::MAX });
    assert!(matches!(verified, Ok(Found::Verified { damaged, .. }) if damaged == [row.clone()]));
    let hashes = fixture.ask(StoreQuery::Hashes { arc, after: None, limit: usize::MAX });
    let hash = script.model.store.objects[&row].hash();
    let Ok(Found::Hashes { rows, .. }) = hashes else { panic!("{hashes:?}") };
    assert!(rows.contains(&(row.clone(), hash)), "under the hash that it should have");

    // Repair replaces the record, and corrects all data derived from it.
    let refill = op(&row, OpKind::Repair { record: Arc::clone(&record), purge_epoch });
    script.model.run(StoreOp::Row(refill.clone())).unwrap();
    let refilled = fixture.run_durably(refill);
    assert_eq!(refilled.record.as_ref(), Some(&record));
    assert_eq!(fixture.rows(), script.model.rows());
    fixture.check_derived();
}

#[test]
fn a_corrupt_record_is_dropped_with_its_index_entries() {
    let dir = fresh_dir();
    let (mut script, row) = corrupt_conflict(dir.path(), 36);
    let mut fixture = open(dir.path(), unlimited()).unwrap();
    let conflicts = fixture.store.status().conflicts;
    script.model.run(StoreOp::Row(op(&row, OpKind::Drop))).unwrap();
    assert!(fixture.run_durably(op(&row, OpKind::Drop)).removed);
    assert_eq!(fixture.rows(), script.model.rows());
    assert_eq!(fixture.store.status().conflicts, conflicts - 1);
    fixture.check_derived();
    assert!(!fixture.run_durably(op(&row, OpKind::Drop)).removed, "it is gone");
}

#[test]
fn a_wrong_merkle_leaf_is_repaired() {
    let dir = fresh_dir();
    let script = write_batches(dir.path(), 37, 60);
    let row = script.model.store.objects.keys().next().unwrap().clone();
    let partition = arc_of(&row).0;
    let leaf = leaf_of(row.token());
    let engine = Engine::open(&dir.path().join("db"), &StoreConfig::default()).unwrap();
    let wrong = LeafLog::read(&engine).unwrap().change(&[(leaf, 7)], &[]);
    engine.commit(wrong, Durability::Synced).unwrap();
    drop(engine);

    let mut fixture = open(dir.path(), unlimited()).unwrap();
    let repair = StoreOp::RepairLeaf { partition, leaf };
    assert_eq!(fixture.run_any_durably(repair.clone()), Some(Outcome::LeafRepaired(true)));
    fixture.check_derived();
    assert_eq!(fixture.run_any_durably(repair), Some(Outcome::LeafRepaired(false)));
    fixture.store.close();
    open(dir.path(), unlimited()).unwrap().check_derived();
}

/// A corrupt hint is still listed, so that later hints are delivered. It counts as a replica, so it is
/// deleted only if its loss is accepted.
#[test]
fn a_corrupt_hint_hides_no_other_and_is_dropped_only_on_request() {
    let dir = fresh_dir();
    let script = write_batches(dir.path(), 38, 80);
    let mut hints = script.model.store.hints.iter();
    let whole = |(row, body): (&Row, &HintBody)| matches!(body, HintBody::Full(_)).then(|| row.clone());
    let (owner, row) = hints.find_map(|(&owner, rows)| Some((owner, rows.iter().find_map(whole)?))).unwrap();
    let persisted = script.model.store.hints[&owner].len();
    let engine = Engine::open(&dir.path().join("db"), &StoreConfig::default()).unwrap();
    let key = ByteView::from(layout::hint_key(owner, &row));
    let mut bytes = engine.get(Space::Hints, &key).unwrap().unwrap().to_vec();
    *bytes.last_mut().unwrap() ^= 1;
    let flipped = ((Space::Hints, key), Some(ByteView::from(bytes)));
    engine.commit(Rows::from([flipped]), Durability::Synced).unwrap();
    drop(engine);

    let mut fixture = open(dir.path(), unlimited()).unwrap();
    let all = StoreQuery::Hints {
        owner,
        after: None,
        limit: usize::MAX,
        partitions: crate::store::tests::partitions(),
    };
    let Ok(Found::Hints(hints)) = fixture.ask(all) else { panic!("they are listed") };
    let unreadable: Vec<&Row> =
        hints.iter().filter(|(_, record, _)| record.is_none()).map(|(row, ..)| row).collect();
    assert_eq!((hints.len(), unreadable), (persisted, vec![&row]));
    let held = StoreQuery::Held { row: row.clone(), partition: arc_of(&row).0 };
    assert!(matches!(fixture.ask(held.clone()), Err(StoreFailure::Corrupt(_))), "it is no absence");

    let forget = |accepts_loss| op(&row, OpKind::DeleteCorruptHint { owner, accepts_loss });
    assert!(!fixture.run_durably(forget(false)).forgot);
    assert!(fixture.run_durably(forget(true)).forgot);
    assert!(!fixture.run_durably(forget(true)).forgot, "it is gone");
    assert!(fixture.ask(held).is_ok());
    let Ok(Found::HintedOwners(owners)) = fixture.ask(StoreQuery::HintedOwners) else {
        panic!("they are counted")
    };
    let left = owners.iter().find(|(of, _)| *of == owner).map_or(0, |&(_, count)| count);
    assert_eq!(left, persisted as u64 - 1);
}

//! Corrupts every file of a data directory in every way.
//!
//! The store must have every acknowledged write, or report data loss with a consistent index, or refuse to
//! open and say what to do.

use std::ops::Range;
use std::path::{Path, PathBuf};

use dynamo_core::durable::Recovery;
use dynamo_core::store::{Change, StoreOp, StoreView};
use dynamo_testkit::corruption::{Corruption, files};
use dynamo_types::id::NodeId;
use dynamo_types::level::Durability;
use tempfile::TempDir;

use crate::store::read::view::ShardView;
use crate::store::tests::migration::make_format_4;
use crate::store::tests::script::Script;
use crate::store::tests::writing::persisted;
use crate::store::tests::{CLUSTER, Fixture, copy_dir, fresh_dir, one_by_one, open, unlimited};
use crate::store::{Completion, OpenError, Opened, Store, StoreConfig};

/// The seeds of a long run. `DYNAMO_DAMAGE_SEEDS` gives the first and the count.
pub(in crate::store::tests) fn long_run_seeds() -> Range<u64> {
    let seeds = std::env::var("DYNAMO_DAMAGE_SEEDS").unwrap_or_else(|_| "2 5".to_owned());
    let (first, count) = seeds.split_once(' ').expect("two numbers");
    let first: u64 = first.parse().unwrap();
    let count: u64 = count.parse().unwrap();
    first..first + count
}

/// A closed store, an older copy of it, and another node's store.
struct Scenario {
    script: Script,
    others_script: Script,
    now: TempDir,
    before: TempDir,
    others: TempDir,
}

/// Small memtables, so that there are several tables.
fn config() -> StoreConfig {
    StoreConfig { memtable_bytes: 32 * 1024, ..unlimited() }
}

impl Scenario {
    /// Even seeds migrate from format 4.
    fn generate(seed: u64) -> Self {
        let mut script = Script::new(seed);
        let now = fresh_dir();
        let before = fresh_dir();
        let others = fresh_dir();
        write(&mut script, open(now.path(), config()).unwrap(), 120);
        if seed.is_multiple_of(2) {
            make_format_4(now.path());
        }
        write(&mut script, open(now.path(), config()).unwrap(), 60);
        copy_dir(now.path(), before.path());
        write(&mut script, open(now.path(), config()).unwrap(), 60);
        let (sender, completions) = std::sync::mpsc::channel();
        let complete = one_by_one(move |completion| _ = sender.send(completion));
        let Opened { store, durable } =
            Store::open(others.path(), CLUSTER, NodeId(0xb), config(), complete).unwrap();
        let mut others_script = Script::new(!seed);
        write(&mut others_script, Fixture::of(store, durable, completions), 200);
        Self { script, others_script, now, before, others }
    }

    /// Every file but the reserve, which holds nothing.
    fn files(&self) -> Vec<PathBuf> {
        files(self.now.path()).into_iter().filter(|file| file != Path::new("RESERVE")).collect()
    }

    /// Corrupts one file, opens the store, and checks the result against the acknowledged writes.
    fn check(&mut self, file: &Path, damage: Corruption) {
        let dir = fresh_dir();
        copy_dir(self.now.path(), dir.path());
        // A table from another store is detected only when it is read.
        let is_other = matches!(damage, Corruption::Older | Corruption::Foreign);
        if is_other && is_table(file) {
            return;
        }
        let at = self.script.draw();
        let instead = if damage == Corruption::Older { &self.before } else { &self.others };
        if !damage.inject(&dir.path().join(file), at, &instead.path().join(file)) {
            return;
        }
        let what = format!("{damage:?} at {at}: {}", file.display());
        match open(dir.path(), config()) {
            Ok(fixture) => self.hold(fixture, file, damage, &what),
            Err(OpenError::OtherFormat { .. } | OpenError::Foreign { .. }) if file == Path::new("FORMAT") => {
            }
            Err(error) => panic!("{what}: {error}"),
        }
    }

    fn hold(&self, mut fixture: Fixture, file: &Path, damage: Corruption, what: &str) {
        let recovery = fixture.durable.recovery;
        assert_ne!(recovery, Recovery::Fresh, "{what}");
        // Blocks are verified only on read, and a compaction that hits a corrupt one poisons the store.
        let has_bit_flip = is_table(file) && damage == Corruption::FlippedBit;
        let view = ShardView::new(&fixture.store.state);
        let mut lost = Vec::new();
        for (row, record) in &self.script.model.store.objects {
            let found = view.object(row);
            // If a compaction was due, the corrupt block is patched immediately. The loss is reported before
            // any read misses its rows.
            lost.extend(fixture.completions.try_iter().filter_map(|with_outcome| match with_outcome {
                Completion::Lost(arc) if has_bit_flip => Some(arc.first..=arc.last),
                _ => None,
            }));
            let is_reported_lost = lost.iter().any(|arc| arc.contains(&row.token()));
            match found {
                Ok(found) if recovery == Recovery::Intact && !is_reported_lost => {
                    assert_eq!(found.as_ref(), Some(record), "{what}: {row:?}");
                }
                Ok(found) => {
                    let is_known = found.as_ref().is_none_or(|found| self.had(found));
                    assert!(is_known, "{what}: {row:?} never was {found:?}");
                }
                Err(_) if has_bit_flip => {}
                Err(damaged) => panic!("{what}: {row:?} is {damaged:?}"),
            }
        }
        if has_bit_flip {
            return;
        }
        fixture.check_derived();
        if recovery == Recovery::Intact {
            assert_eq!(fixture.rows(), self.script.model.rows(), "{what}");
            return;
        }
        // Saving the node state acknowledges the loss, so the next start is normal.
        let ticket = fixture.submit(StoreOp::Keep(Box::new(persisted(1))));
        assert_eq!(fixture.synced(ticket), Durability::Synced);
    }

    /// Whether either node ever stored this record.
    fn had(&self, found: &std::sync::Arc<dynamo_core::record::Record>) -> bool {
        let histories = [&self.script, &self.others_script].map(|script| &script.model.history);
        let mut changes = histories.into_iter().flatten().flat_map(|(_, changes)| changes);
        changes.any(|change| matches!(change, Change::Object { record, .. } if record == found))
    }
}

fn is_table(file: &Path) -> bool {
    file.parent().is_some_and(|folder| folder.ends_with("tables"))
}

/// Writes individually synced batches, and closes the store.
fn write(script: &mut Script, mut fixture: Fixture, batches: usize) {
    // Each start uses new actors.
    script.model.minters.clear();
    let before = script.model.history.len();
    let written = |script: &Script| {
        let new = script.model.history.iter().skip(before);
        new.filter(|(_, changes)| !changes.is_empty()).count()
    };
    while written(script) < batches {
        let mut op = script.op();
        op.durability = Durability::Synced;
        if script.model.run(StoreOp::Row(op.clone())).is_ok() {
            fixture.run_durably(op);
        }
    }
    let ticket = fixture.submit(StoreOp::Keep(Box::new(persisted(2))));
    assert_eq!(fixture.synced(ticket), Durability::Synced);
    fixture.store.close();
}

#[test]
#[ignore = "slow"]
fn no_corrupt_file_causes_silent_data_loss() {
    corrupt_each_file(Scenario::generate(1));
}

#[test]
#[ignore = "slow"]
fn no_corrupt_file_causes_silent_data_loss_in_a_migrated_store() {
    corrupt_each_file(Scenario::generate(2));
}

fn corrupt_each_file(mut story: Scenario) {
    for (number, file) in story.files().iter().enumerate() {
        // Corrupt each file in two ways, rotating through the kinds.
        for damage in [number * 2, number * 2 + 1] {
            story.check(file, Corruption::ALL[damage % Corruption::ALL.len()]);
        }
    }
}

#[test]
#[ignore = "long suite"]
fn corrupt_files_for_many_seeds() {
    for seed in long_run_seeds() {
        let mut story = Scenario::generate(seed);
        for file in story.files() {
            Corruption::ALL.iter().for_each(|damage| story.check(&file, *damage));
        }
    }
}

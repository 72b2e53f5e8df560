//! Tables of any size above one another, with flipped bits in some of them, drawn from a seed.
//!
//! When the damaged blocks are taken out, each key has its newest value, or none and lies where a loss is reported.

use std::collections::BTreeMap;
use std::fs;
use std::ops::RangeInclusive;

use fjall::{AbstractTree, PersistMode, Slice};

use super::every_file::long_run_seeds;
use super::script::Script;
use super::{await_condition, fresh_dir, roomy};
use crate::store::blocks::{self, Suspect};
use crate::store::engine::{Engine, LEVEL0_TABLES_MAX};
use crate::store::layout::Space;

const KEYS: u64 = 400;

/// A database, and the newest value of each key that was written.
struct Layers {
    engine: Engine,
    script: Script,
    newest: BTreeMap<Slice, Option<Slice>>,
}

impl Layers {
    /// Writes and removes up to so many keys that lie near each other. Some of them twice.
    fn write(&mut self, count: u64) {
        let (first, width) = (self.script.draw() % KEYS, 1 + self.script.draw() % KEYS);
        for _ in 0..count {
            let key = Slice::from(((first + self.script.draw() % width) % KEYS).to_be_bytes().repeat(3));
            let repeats = if self.script.one_in(10) { 1_000 } else { 10 };
            let value = Slice::from(self.script.draw().to_be_bytes().repeat(repeats));
            let value = (!self.script.one_in(8)).then_some(value);
            self.newest.insert(key.clone(), value.clone());
            self.engine.commit([((Space::Objects, key), value)].into(), PersistMode::Buffer).unwrap();
        }
    }

    fn enable_compression(&mut self) {
        self.write(1);
        await_condition("compression", || {
            self.engine.enable_compression(shared::wire::Protocol::NEWEST, u64::MAX).unwrap();
            self.engine.is_compressing()
        });
    }

    fn write_table(&mut self, count: u64) {
        self.write(count);
        assert!(self.engine.seal_memtables().unwrap());
        await_condition("it is in a table", || self.engine.flush_progress().0 == 0);
    }

    /// Flips bits among the rows of some tables.
    fn damage(&mut self) {
        for table in self.engine.tree(Space::Objects).current_version().iter_tables() {
            let rows_bytes = *table.regions.index.unwrap_or(table.regions.tli).offset();
            let mut bytes = fs::read(&**table.path).unwrap();
            for _ in 0..self.script.draw() % 3 {
                let at = if self.script.one_in(3) { 0 } else { self.script.draw() % rows_bytes };
                bytes[usize::try_from(at).unwrap()] ^= 1 << (self.script.draw() % 8);
            }
            fs::write(&**table.path, bytes).unwrap();
        }
    }

    fn assert_newest_or_lost(&self, lost: &[RangeInclusive<Slice>], when: &str) {
        let rows = self.engine.space(Space::Objects).range::<&[u8], _>(..);
        let scanned: BTreeMap<Slice, Slice> = rows.map(|row| row.into_inner().unwrap()).collect();
        for (key, newest) in &self.newest {
            let found = self.engine.space(Space::Objects).get(key).unwrap();
            let is_lost = found.is_none() && lost.iter().any(|keys| keys.contains(key));
            let what = if found.is_some() { "has an older value" } else { "is gone, and nobody says so" };
            assert_eq!(scanned.get(key), found.as_ref(), "{when}: a scan finds something else of {key:?}");
            assert!(found == *newest || is_lost, "{when}: {key:?} {what}");
        }
    }
}

/// Takes every damaged block of objects out, and says between which keys each lay.
pub(super) fn take_damage_out(engine: &Engine) -> Vec<RangeInclusive<Slice>> {
    let tree = &*engine.tree(Space::Objects);
    let damage = blocks::look(tree, &Suspect::Keys(Vec::new(), None)).unwrap();
    let doubtful = blocks::doubtful(tree, damage.blocks).unwrap();
    blocks::take_out(engine, Space::Objects, &doubtful, &|rows| engine.commit(rows, PersistMode::Buffer))
        .unwrap();
    doubtful.iter().map(|(block, _)| block.first()..=block.last.clone()).collect()
}

fn check(seed: u64) {
    let dir = fresh_dir();
    let engine = Engine::open(dir.path(), &roomy()).unwrap();
    let mut layers = Layers { engine, script: Script::new(seed), newest: BTreeMap::new() };
    // Compression starts before the oldest table, after it, or never.
    if seed.is_multiple_of(3) {
        layers.enable_compression();
    }
    layers.write_table(KEYS);
    layers.engine.merge_whole(Space::Objects).unwrap();
    if seed % 3 == 1 {
        layers.enable_compression();
    }
    for _ in 0..LEVEL0_TABLES_MAX {
        let count = [1, 1, 3, 30, 200][usize::try_from(layers.script.draw() % 5).unwrap()];
        layers.write_table(count);
    }
    layers.write(5);
    layers.damage();
    let lost = take_damage_out(&layers.engine);
    layers.assert_newest_or_lost(&lost, &format!("seed {seed}"));
    layers.engine.merge_whole(Space::Objects).unwrap();
    layers.assert_newest_or_lost(&lost, &format!("seed {seed}, after a merge"));
    layers.write_table(1);
    layers.engine.merge_whole(Space::Objects).unwrap();
    layers.assert_newest_or_lost(&lost, &format!("seed {seed}, with the removals merged"));
}

#[test]
fn damaged_blocks_cost_only_rows_that_are_reported_and_bring_no_older_ones_back() {
    (40..80).for_each(check);
}

#[test]
#[ignore = "the same for as long as wanted"]
fn damaged_blocks_for_many_seeds() {
    long_run_seeds().for_each(check);
}

//! Random bit flips in overlapping tables. After patching, each key has its newest value or is within a
//! reported loss.

use std::collections::BTreeMap;
use std::fs;
use std::ops::RangeInclusive;
use std::path::Path;

use byteview::ByteView;
use dynamo_types::level::Durability;

use super::every_file::long_run_seeds;
use crate::store::engine::blocks::{self, Suspect};
use crate::store::engine::migration;
use crate::store::engine::{Engine, LEVEL0_TABLES};
use crate::store::format::layout::Space;
use crate::store::tests::script::Script;
use crate::store::tests::{await_condition, fresh_dir, unlimited};

const KEYS: u64 = 400;

/// A database, and the newest value of each key that was written.
struct Layers {
    engine: Engine,
    script: Script,
    newest: BTreeMap<ByteView, Option<ByteView>>,
}

impl Layers {
    /// Makes `count` random writes and deletes in one key range. Keys may repeat.
    fn write(&mut self, count: u64) {
        let first = self.script.draw() % KEYS;
        let width = 1 + self.script.draw() % KEYS;
        for _ in 0..count {
            let key = ByteView::from(((first + self.script.draw() % width) % KEYS).to_be_bytes().repeat(3));
            let repeats = if self.script.one_in(10) { 1_000 } else { 10 };
            let value = ByteView::from(self.script.draw().to_be_bytes().repeat(repeats));
            let value = (!self.script.one_in(8)).then_some(value);
            self.newest.insert(key.clone(), value.clone());
            self.engine.commit([((Space::Objects, key), value)].into(), Durability::Buffered).unwrap();
        }
    }

    fn with_compression(self, dir: &Path) -> Self {
        let Self { engine, script, newest } = self;
        drop(engine);
        migration::enable_compression(dir).unwrap();
        Self { engine: Engine::open(dir, &unlimited()).unwrap(), script, newest }
    }

    fn write_table(&mut self, count: u64) {
        self.write(count);
        assert!(self.engine.seal_memtables().unwrap());
        await_condition("it is in a table", || self.engine.flush_progress().0 == 0);
    }

    /// Flips random bits in the data blocks of some tables.
    fn damage(&mut self) {
        for (path, rows_bytes) in self.engine.tables(Space::Objects) {
            let mut bytes = fs::read(&path).unwrap();
            for _ in 0..self.script.draw() % 3 {
                let at = if self.script.one_in(3) { 0 } else { self.script.draw() % rows_bytes };
                bytes[usize::try_from(at).unwrap()] ^= 1 << (self.script.draw() % 8);
            }
            fs::write(&path, bytes).unwrap();
        }
    }

    fn assert_newest_or_lost(&self, lost: &[RangeInclusive<ByteView>], when: &str) {
        let rows = self.engine.range(Space::Objects, ..);
        let scanned: BTreeMap<ByteView, ByteView> = rows.map(Result::unwrap).collect();
        for (key, newest) in &self.newest {
            let found = self.engine.get(Space::Objects, key).unwrap();
            let is_lost = found.is_none() && lost.iter().any(|keys| keys.contains(key));
            let what = if found.is_some() { "has an older value" } else { "is gone, and nobody says so" };
            assert_eq!(scanned.get(key), found.as_ref(), "{when}: a scan finds something else of {key:?}");
            assert!(found == *newest || is_lost, "{when}: {key:?} {what}");
        }
    }
}

/// Patches every corrupt object block, and returns their key ranges.
pub(in crate::store::tests) fn patch_corrupt_blocks(engine: &Engine) -> Vec<RangeInclusive<ByteView>> {
    let damage = blocks::find_corrupt(engine, Space::Objects, &Suspect::Keys(Vec::new(), None)).unwrap();
    let affected = blocks::affected(engine, Space::Objects, damage.blocks).unwrap();
    blocks::patch(engine, Space::Objects, &affected, &|rows| engine.commit(rows, Durability::Buffered))
        .unwrap();
    affected.iter().map(|(block, _)| block.first().into()..=block.last().into()).collect()
}

fn check(seed: u64) {
    let dir = fresh_dir();
    let engine = Engine::open_uncompressed(dir.path());
    let mut layers = Layers { engine, script: Script::new(seed), newest: BTreeMap::new() };
    // Compression starts before the oldest table, after it, or never.
    if seed.is_multiple_of(3) {
        layers = layers.with_compression(dir.path());
    }
    layers.write_table(KEYS);
    layers.engine.compact_all(Space::Objects).unwrap();
    if seed % 3 == 1 {
        layers = layers.with_compression(dir.path());
    }
    for _ in 0..LEVEL0_TABLES {
        let count = [1, 1, 3, 30, 200][usize::try_from(layers.script.draw() % 5).unwrap()];
        layers.write_table(count);
    }
    layers.write(5);
    layers.damage();
    let lost = patch_corrupt_blocks(&layers.engine);
    layers.assert_newest_or_lost(&lost, &format!("seed {seed}"));
    layers.engine.compact_all(Space::Objects).unwrap();
    layers.assert_newest_or_lost(&lost, &format!("seed {seed}, after a merge"));
    layers.write_table(1);
    layers.engine.compact_all(Space::Objects).unwrap();
    layers.assert_newest_or_lost(&lost, &format!("seed {seed}, with the removals merged"));
}

#[test]
#[ignore = "slow"]
fn corrupt_blocks_lose_only_reported_rows_and_resurrect_none() {
    (40..80).for_each(check);
}

#[test]
#[ignore = "long suite"]
fn corrupt_blocks_for_many_seeds() {
    long_run_seeds().for_each(check);
}

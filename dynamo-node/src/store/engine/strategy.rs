//! Decides when level 0 is compacted.
//!
//! Objects are ordered by hash, so every compaction of level 0 rewrites all of level 1, and should bring as much as possible. The
//! engine's threshold also sets the size of level 1, so raising it would leave that cost per byte as it is, and keep more dead
//! versions. Here level 0 waits for more tables, and the other levels keep their sizes.

use lsm_tree::compaction::Leveled;
use lsm_tree::{AbstractTree, AnyTree};

use crate::store::format::layout::Space;

/// The engine's default table size.
pub(super) const TABLE_BYTES: u64 = 64 * 1024 * 1024;

/// The engine's choice of a compaction is cubic in the tables of a level, and reads can wait for it. So tables grow once a store
/// would have more than this many. The levels grow with them, which also relieves a store that still has small tables.
const TABLES_MAX: u64 = 2_048;

/// A compaction rewrites about a dozen tables, and needs the space for them.
const TABLE_BYTES_MAX: u64 = 4 * TABLE_BYTES;

fn table_bytes(store_bytes: u64) -> u64 {
    (store_bytes / TABLES_MAX).next_power_of_two().clamp(TABLE_BYTES, TABLE_BYTES_MAX)
}

/// About the most that one compaction of a tree rewrites: level 0 with level 1, or a table with those that it overlaps.
pub(super) fn largest_compaction_bytes(tree: &AnyTree) -> u64 {
    let all_bytes = tree.disk_space();
    let table_bytes = table_bytes(all_bytes);
    let first_levels_bytes = tree.current_version().l0().size() + u64::from(LEVEL0_TABLES + 1) * table_bytes;
    first_levels_bytes.max(12 * table_bytes).min(all_bytes)
}

/// The table size of the engine's own workers. Their levels are then never smaller than the store's.
pub(super) const WORKERS_TABLE_BYTES: u64 = TABLE_BYTES_MAX;

/// The usual level 0 threshold, and the size of level 1 in tables.
pub(crate) const LEVEL0_TABLES: u8 = 3;

/// Each table in level 0 costs a lookup one more filter, and a scan one more block.
const LEVEL0_TABLES_MAX: u8 = 8;

/// Level 0 waits only while it is smaller than this part of the other levels, since it may hold nothing but overwrites.
const LEVEL0_PART: u64 = 4;

/// The engine's default ratio between the sizes of two levels.
const LEVEL_RATIO: f32 = 10.0;

/// The threshold of the engine's own workers. It is above the store's, so that they find nothing to do.
pub(super) fn workers_threshold(space: Space) -> u8 {
    1 + if space == Space::Objects { LEVEL0_TABLES_MAX } else { LEVEL0_TABLES }
}

/// How many tables of their present size start a compaction of level 0. A `threshold` below the usual one is never raised.
pub(super) fn level0_limit(tree: &AnyTree, space: Space, threshold: u8) -> u8 {
    // The other keyspaces are small, and are read by seeks, which no filter helps.
    if space != Space::Objects || threshold < LEVEL0_TABLES {
        return threshold;
    }
    let version = tree.current_version();
    let level0 = version.l0();
    let all = version.iter_tables().map(|table| table.metadata.file_size);
    let room = (all.sum::<u64>() - level0.size()) / LEVEL0_PART;
    let tables = (room * level0.table_count() as u64).checked_div(level0.size()).unwrap_or(0);
    u8::try_from(tables).unwrap_or(u8::MAX).clamp(LEVEL0_TABLES, LEVEL0_TABLES_MAX)
}

/// The strategy for a tree's next compaction.
pub(super) fn strategy(tree: &AnyTree, space: Space, threshold: u8) -> Leveled {
    let leveled = Leveled::default().with_table_target_size(table_bytes(tree.disk_space()));
    let limit = level0_limit(tree, space, threshold);
    if !(threshold.into()..limit.into()).contains(&tree.current_version().l0().table_count()) {
        return leveled.with_l0_threshold(threshold);
    }
    // This also lets level 1 wait, if it has not been drained yet. The ratio cancels that for the levels below it.
    let first_ratio = LEVEL_RATIO * f32::from(threshold) / f32::from(limit);
    leveled.with_l0_threshold(limit).with_level_ratio_policy(vec![first_ratio, LEVEL_RATIO])
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::sync::Arc;

    use dynamo_types::level::Durability;
    use lsm_tree::config::CompressionPolicy;
    use lsm_tree::{Config, SeqNo, SequenceNumberCounter};
    use xxhash_rust::xxh3::xxh3_64;

    use super::*;
    use crate::store::engine::Engine;

    /// The table bytes that overwrites cause, and the sum of the store's sizes after each flush. It models 1 GB at a thousandth
    /// of the size.
    fn overwrite(strategy: impl Fn(&AnyTree) -> Leveled) -> (u64, u64) {
        const KEYS: u64 = 1_000;
        let dir = tempfile::tempdir().unwrap();
        let next = SequenceNumberCounter::default();
        let tree = Config::new(dir.path(), next.clone(), SequenceNumberCounter::default())
            .data_block_compression_policy(CompressionPolicy::disabled())
            .open()
            .unwrap();
        let put = |key: u64| _ = tree.insert(key.to_be_bytes(), [7; 1_024], next.next());
        (0..KEYS).for_each(put);
        tree.flush_active_memtable(0).unwrap();
        tree.major_compact(TABLE_BYTES / 1_000, SeqNo::MAX).unwrap();
        let loaded = tree.disk_space();
        let mut written = BTreeMap::new();
        let mut sizes = 0;
        for flush in 0..48 {
            (0..20).for_each(|write| put(xxh3_64(&[flush, write]) % KEYS));
            tree.flush_active_memtable(0).unwrap();
            sizes += tree.disk_space();
            loop {
                let before = tree.current_version();
                written.extend(before.iter_tables().map(|table| (table.id(), table.metadata.file_size)));
                let scaled = strategy(&tree).with_table_target_size(TABLE_BYTES / 1_000);
                tree.compact(Arc::new(scaled), SeqNo::MAX).unwrap();
                if tree.current_version().id() == before.id() {
                    break;
                }
            }
        }
        (written.values().sum::<u64>() - loaded, sizes)
    }

    #[test]
    fn waiting_for_more_tables_saves_writes_and_takes_little_space() {
        let eager = overwrite(|_| Leveled::default().with_l0_threshold(LEVEL0_TABLES));
        let (written, sizes) = overwrite(|tree| strategy(tree, Space::Objects, LEVEL0_TABLES));
        println!("written and stored: {:?} against {eager:?}", (written, sizes));
        assert!(written < eager.0 * 3 / 4);
        assert!(sizes < eager.1 * 110 / 100);
    }

    #[test]
    fn a_store_of_up_to_500_gb_has_few_tables_and_a_small_one_small_tables() {
        assert!((1..=500).map(|gb| gb * 1_000_000_000).all(|bytes| bytes / table_bytes(bytes) <= TABLES_MAX));
        assert_eq!(table_bytes(100 << 30), TABLE_BYTES);
    }

    #[test]
    fn level_0_waits_in_new_and_older_stores() {
        for is_older in [false, true] {
            let dir = tempfile::tempdir().unwrap();
            if is_older {
                let old = fjall::Database::builder(dir.path()).open().unwrap();
                _ = Space::ALL.map(|space| old.keyspace(space.name(), Default::default).unwrap());
            }
            let engine = Engine::open_uncompressed(dir.path());
            let objects = engine.space(Space::Objects);
            let flush = |rows: u8| {
                let row = |key| ((Space::Objects, [key].into()), Some([7; 1_024].into()));
                engine.commit((0..rows).map(row).collect(), Durability::Buffered).unwrap();
                objects.rotate_memtable_and_wait().unwrap();
                // What a worker does after a flush.
                objects.tree.compact(Arc::clone(&objects.config.compaction_strategy) as _, 0).unwrap();
            };
            flush(200);
            for _ in 0..LEVEL0_TABLES_MAX {
                assert!(engine.due(Space::Objects, LEVEL0_TABLES).is_none());
                flush(1);
            }
            assert_eq!(objects.l0_table_count(), usize::from(LEVEL0_TABLES_MAX));
            assert!(engine.compact(Space::Objects, LEVEL0_TABLES).unwrap());
        }
    }
}

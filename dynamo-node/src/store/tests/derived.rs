//! Checks derived data, in memory and on disk, against a scan of the rows.

use std::collections::BTreeMap;

use dynamo_core::record::Garbage;
use dynamo_core::record::row::Row;
use dynamo_core::store::change::LEAVES;
use dynamo_core::store::{MemoryStore, PurgeEpoch};
use dynamo_types::token::PartitionId;
use dynamo_types::wire::conflict::ConflictNote;

use super::Fixture;
use super::model::{Rows, sizes_of};
use crate::store::RangeSize;
use crate::store::format::encoding;
use crate::store::format::layout::{self, Space};
use crate::store::index::leaf_log::LeafLog;

impl Fixture {
    /// Checks all derived data, in memory and on disk, against a scan. All rows must be committed and
    /// readable.
    pub(super) fn check_derived(&self) {
        let rows = self.rows();
        let scanned = rows.scanned();
        let found = self.index();
        assert_eq!(found.conflicts, scanned.conflicts_by_objects(), "the conflict index");
        assert_eq!(found.garbage, scanned.garbage_by_objects(), "the index of garbage");
        assert_eq!(found.leaves, scanned.leaves_by_objects(), "the leaves");
        self.check_counts(&found, &rows, &scanned);
        self.check_key_index();
    }

    /// Checks derived data against the model instead, since corrupt records cannot be scanned.
    pub(super) fn check_against(&self, store: &MemoryStore) {
        let found = self.index();
        assert_eq!(found.conflicts, store.conflicts, "the conflict index");
        assert_eq!(found.garbage, store.garbage, "the index of garbage");
        assert_eq!(found.leaves, store.leaves(), "the leaves");
        self.check_counts(&found, &self.rows(), store);
    }

    fn check_counts(&self, found: &IndexRows, rows: &Rows, store: &MemoryStore) {
        let status = self.store.status();
        let sizes = sizes_of(&store.objects);
        assert_eq!(status.records, store.objects.len() as u64);
        assert_eq!(self.store.bytes_by_range(), sizes, "the sizes in memory");
        assert_eq!(found.sizes, sizes, "the sizes on the disk");
        assert_eq!(status.stored_bytes, RangeSize::sum(&sizes).bytes);
        assert_eq!(status.conflicts, found.conflicts.len() as u64);
        assert_eq!(status.quarantined, rows.quarantined.len() as u64);
        assert_eq!(found.epochs, rows.epochs, "the epochs on the disk");
        assert_eq!(status.hints, rows.hints.len() as u64);
        let bytes = rows.hints.values().map(|body| encoding::encode_hint(body).len() as u64);
        assert_eq!(self.store.state.counters.hint_bytes(), bytes.sum::<u64>());
        for leaf in 0..LEAVES {
            let sum = found.leaves.get(&leaf).copied().unwrap_or(0);
            assert_eq!(self.store.state.leaves.get(leaf), sum, "leaf {leaf} in memory");
        }
    }

    /// Reads the index from the engine.
    fn index(&self) -> IndexRows {
        let leaf_log = LeafLog::read(&self.store.state.engine).unwrap();
        let leaves = (0..).zip(leaf_log.leaves().iter().copied()).filter(|(_, sum)| *sum != 0).collect();
        let mut found = IndexRows { leaves, sizes: leaf_log.sizes().to_vec(), ..IndexRows::default() };
        for entry in self.store.state.engine.range(Space::Index, ..) {
            let (key, value) = entry.unwrap();
            let (kind, rest) = key.split_at(1);
            match kind {
                layout::CONFLICT => {
                    let row = layout::parse_row_key(rest).unwrap();
                    found.conflicts.insert(row, encoding::decode_note(&value).unwrap());
                }
                layout::GARBAGE => {
                    let row = layout::parse_row_key(rest).unwrap();
                    found.garbage.insert(row, encoding::decode_garbage(&value).unwrap());
                }
                layout::EPOCH => {
                    let partition = PartitionId(u32::from_be_bytes(rest.try_into().unwrap()));
                    found.epochs.insert(partition, encoding::decode_epoch(&value).unwrap());
                }
                _ => {}
            }
        }
        found
    }
}

/// The decoded contents of the index.
#[derive(Default)]
struct IndexRows {
    conflicts: BTreeMap<Row, ConflictNote>,
    garbage: BTreeMap<Row, Garbage>,
    leaves: BTreeMap<u32, u128>,
    epochs: BTreeMap<PartitionId, PurgeEpoch>,
    sizes: Vec<RangeSize>,
}

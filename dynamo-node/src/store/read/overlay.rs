//! The overlay: rows that a shard has applied and the writer has not yet committed.

use std::hash::Hash;
use std::sync::Arc;

use dynamo_core::record::row::Row;
use dynamo_core::record::{Garbage, Record, RecordHash};
use dynamo_core::store::{HintBody, QuarantineEntry};
use dynamo_types::id::NodeId;
use dynamo_types::wire::conflict::ConflictNote;
use foldhash::HashMap;

/// Layers shrink back to this capacity, since a scan visits every slot.
const CAPACITY_MIN: usize = 256;

/// The uncommitted rows of one shard.
#[derive(Default)]
pub(crate) struct Overlay {
    pub(crate) objects: Layer<Row, CachedObject>,
    pub(crate) hints: Layer<(NodeId, Row), PendingHint>,
    pub(crate) conflicts: Layer<Row, ConflictNote>,
    pub(crate) garbage: Layer<Row, Garbage>,
    pub(crate) quarantined: Layer<Row, QuarantineEntry>,
}

#[derive(Debug, Clone)]
pub(crate) struct CachedObject {
    pub(crate) record: Arc<Record>,
    pub(crate) hash: RecordHash,
    /// The canonical size.
    pub(crate) bytes: u64,
}

#[derive(Debug, Clone)]
pub(crate) struct PendingHint {
    pub(crate) body: HintBody,
    /// The stored size.
    pub(crate) bytes: u64,
}

impl Overlay {
    /// Drops the rows whose last write is committed, up to this generation.
    pub(crate) fn settle(&mut self, generation: u64) {
        let Self { objects, hints, conflicts, garbage, quarantined } = self;
        objects.settle(generation);
        hints.settle(generation);
        conflicts.settle(generation);
        garbage.settle(generation);
        quarantined.settle(generation);
    }

    #[cfg(test)]
    pub(crate) fn is_empty(&self) -> bool {
        let Self { objects, hints, conflicts, garbage, quarantined } = self;
        objects.0.is_empty()
            && hints.0.is_empty()
            && conflicts.0.is_empty()
            && garbage.0.is_empty()
            && quarantined.0.is_empty()
    }
}

/// Rows of one kind, each with the generation of its last write.
pub(crate) struct Layer<K, V>(HashMap<K, (u64, Last<V>)>);

/// The last write to a row. `None` is a deletion.
pub(crate) type Last<V> = Option<V>;

impl<K, V> Default for Layer<K, V> {
    fn default() -> Self {
        Self(HashMap::default())
    }
}

impl<K: Hash + Eq, V: Clone> Layer<K, V> {
    pub(crate) fn put(&mut self, generation: u64, key: K, last: Last<V>) {
        self.0.insert(key, (generation, last));
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns `None` if the row has no uncommitted write.
    pub(crate) fn get(&self, key: &K) -> Option<Last<V>> {
        self.0.get(key).map(|(_, last)| last.clone())
    }

    /// In no particular order.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (&K, &Last<V>)> {
        self.0.iter().map(|(key, (_, last))| (key, last))
    }

    fn settle(&mut self, generation: u64) {
        if !self.is_empty() {
            self.0.retain(|_, (written, _)| *written > generation);
            self.0.shrink_to(CAPACITY_MIN.max(2 * self.0.len()));
        }
    }
}

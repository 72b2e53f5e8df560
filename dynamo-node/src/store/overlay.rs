//! Overlay: what a lane has applied and the writer has not yet committed.

use std::hash::Hash;
use std::sync::Arc;

use dynamo_core::record::{Garbage, Record, RecordHash};
use dynamo_core::row::Row;
use dynamo_core::store::{HintBody, QuarantineEntry};
use foldhash::HashMap;
use shared::id::NodeId;
use shared::wire::conflict::ConflictNote;

/// A layer keeps room for so many rows when it has fewer. A listing looks through all of its room.
const ROOM_ROWS: usize = 256;

/// Rows of one lane, each as it was written last.
#[derive(Default)]
pub(super) struct Overlay {
    pub(super) objects: Layer<Row, LaidObject>,
    pub(super) hints: Layer<(NodeId, Row), LaidHint>,
    pub(super) conflicts: Layer<Row, ConflictNote>,
    pub(super) garbage: Layer<Row, Garbage>,
    pub(super) quarantined: Layer<Row, QuarantineEntry>,
}

/// An object.
#[derive(Debug, Clone)]
pub(super) struct LaidObject {
    pub(super) record: Arc<Record>,
    pub(super) hash: RecordHash,
    /// How many bytes its canonical encoding has.
    pub(super) bytes: u64,
}

/// A hint.
#[derive(Debug, Clone)]
pub(super) struct LaidHint {
    pub(super) body: HintBody,
    /// How many bytes its row has.
    pub(super) bytes: u64,
}

impl Overlay {
    /// Drops the rows that were committed as they are here: nothing later than this generation has written them.
    pub(super) fn settle(&mut self, generation: u64) {
        let Self { objects, hints, conflicts, garbage, quarantined } = self;
        objects.settle(generation);
        hints.settle(generation);
        conflicts.settle(generation);
        garbage.settle(generation);
        quarantined.settle(generation);
    }

    #[cfg(test)]
    pub(super) fn is_empty(&self) -> bool {
        let Self { objects, hints, conflicts, garbage, quarantined } = self;
        objects.0.is_empty()
            && hints.0.is_empty()
            && conflicts.0.is_empty()
            && garbage.0.is_empty()
            && quarantined.0.is_empty()
    }
}

/// Rows of one kind, each with the lane's generation that wrote it last.
pub(super) struct Layer<K, V>(HashMap<K, (u64, Last<V>)>);

/// What became of a row.
#[derive(Debug, Clone)]
pub(super) enum Last<V> {
    /// It is this.
    Is(V),
    /// It was removed.
    Gone,
}

impl<V> Last<V> {
    pub(super) fn new(value: Option<V>) -> Self {
        value.map_or(Self::Gone, Self::Is)
    }

    pub(super) fn map<W>(self, map: impl FnOnce(V) -> W) -> Last<W> {
        match self {
            Self::Is(value) => Last::Is(map(value)),
            Self::Gone => Last::Gone,
        }
    }

    pub(super) fn into_option(self) -> Option<V> {
        match self {
            Self::Is(value) => Some(value),
            Self::Gone => None,
        }
    }
}

impl<K, V> Default for Layer<K, V> {
    fn default() -> Self {
        Self(HashMap::default())
    }
}

impl<K: Hash + Eq, V: Clone> Layer<K, V> {
    pub(super) fn put(&mut self, generation: u64, key: K, last: Last<V>) {
        self.0.insert(key, (generation, last));
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// `None`: nothing is known of it here.
    pub(super) fn get(&self, key: &K) -> Option<Last<V>> {
        self.0.get(key).map(|(_, last)| last.clone())
    }

    /// All that is known, in any order.
    pub(super) fn iter(&self) -> impl Iterator<Item = (&K, &Last<V>)> {
        self.0.iter().map(|(key, (_, last))| (key, last))
    }

    fn settle(&mut self, generation: u64) {
        if !self.is_empty() {
            self.0.retain(|_, (written, _)| *written > generation);
            self.0.shrink_to(ROOM_ROWS.max(2 * self.0.len()));
        }
    }
}

//! Reads ahead what an operation needs, so that its shard finds it in memory.

use dynamo_core::record::row::Row;
use dynamo_core::store::TokenRange;

use super::scan::ScanRange;
use crate::store::StoreState;
use crate::store::format::layout::{self, Space};

/// What an operation will read.
pub(crate) enum Prefetch {
    /// The objects and hints of these rows.
    Rows(Vec<Row>),
    Objects {
        range: TokenRange,
        after: Option<Row>,
        limits: Limits,
    },
    /// The limits apply to each owner.
    Hints {
        range: TokenRange,
        after: Option<Row>,
        limits: Limits,
    },
}

/// Rows and bytes.
type Limits = (usize, usize);

impl StoreState {
    /// Whether reading a row's object or hints would wait for the disk. An object that is in memory enters the row cache, which
    /// saves its operation a second lookup. The caller must block repairs.
    pub(crate) fn is_cold(&self, row: &Row) -> bool {
        #[cfg(test)]
        if let Some(disk) = self.slow_disk.get() {
            return (disk.is_cold)(row);
        }
        let mut is_cold = false;
        _ = self.load_object(row, true, |key| {
            let found = self.engine.get_in_memory(Space::Objects, key);
            is_cold = found.is_err();
            Ok(found.unwrap_or_default())
        });
        is_cold || self.hint_keys(row).any(|key| self.engine.get_in_memory(Space::Hints, &key).is_err())
    }

    /// Waits for the disk. It is safe beside writes, and leaves errors for the operation to report.
    pub(crate) fn prefetch(&self, wanted: &Prefetch) {
        match wanted {
            Prefetch::Rows(rows) => {
                for row in rows {
                    // A repair must not drop the row between its read and the fill.
                    let _running = self.repair.running();
                    _ = self.load_object(row, true, |key| {
                        Ok(self.engine.prefetch(Space::Objects, key).unwrap_or_default())
                    });
                    self.hint_keys(row).for_each(|key| _ = self.engine.prefetch(Space::Hints, &key));
                }
            }
            Prefetch::Objects { range, after, limits } => {
                self.prefetch_range(&ScanRange::objects(range.first, range.last, after.as_ref()), *limits);
            }
            Prefetch::Hints { range, after, limits } => {
                for (owner, _) in self.counters.hinted_owners() {
                    self.prefetch_range(
                        &ScanRange::hints(owner, range.first, range.last, after.as_ref()),
                        *limits,
                    );
                }
            }
        }
    }

    fn prefetch_range(&self, range: &ScanRange<'_>, (limit, bytes_max): Limits) {
        let Some(keys) = range.keys() else { return };
        let mut bytes = 0;
        // A scan reads one row beyond its limit.
        for (_, value) in
            self.engine.range(range.space, keys).take(limit.saturating_add(1)).map_while(Result::ok)
        {
            bytes += value.len();
            if bytes >= bytes_max {
                break;
            }
        }
    }

    fn hint_keys(&self, row: &Row) -> impl Iterator<Item = Vec<u8>> {
        self.counters.hinted_owners().into_iter().map(move |(owner, _)| layout::hint_key(owner, row))
    }
}

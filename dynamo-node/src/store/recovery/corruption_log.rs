//! Counts the corrupt or missing blocks and files that recovery and repair find.

use std::sync::{Mutex, PoisonError};

use crate::store::engine::blocks::Affected;
use crate::store::format::layout::Space;

#[derive(Default)]
pub(crate) struct CorruptionLog(Mutex<(u64, Option<String>)>);

impl CorruptionLog {
    pub(crate) fn add(&self, what: String) {
        let mut log = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        *log = (log.0 + 1, Some(what));
    }

    pub(crate) fn add_blocks(&self, space: Space, blocks: &Affected) {
        for (block, _) in blocks {
            self.add(format!("a block of the {} table {} is corrupt", space.name(), block.path()));
        }
    }

    /// The count, and the latest description.
    pub(crate) fn summary(&self) -> (u64, Option<String>) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }
}

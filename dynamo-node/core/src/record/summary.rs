//! What a listing needs to know about a record. Stores keep it in their key index.

use serde::{Deserialize, Serialize};

use super::{Content, Record, RecordHash};
use crate::time::Timestamp;

/// Whether a key has a value, and what decides if replicas can differ in that after a merge (rule P16).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Summary {
    /// From when a reader finds no value; zero for a deleted key.
    expires: Option<Timestamp>,
    /// The hash of a record that has several siblings or a typed part. Two of those can merge into a deleted key. Other records
    /// have none, so that an overwrite usually leaves their summary unchanged.
    hash: Option<u64>,
}

impl Summary {
    pub fn is_visible(self, wall: Timestamp) -> bool {
        self.expires.is_none_or(|expires| wall < expires)
    }

    /// Whether the merge of both records is visible exactly if each of them is.
    pub(crate) fn agrees_with(self, other: Self, wall: Timestamp) -> bool {
        self.hash == other.hash && self.is_visible(wall) == other.is_visible(wall)
    }
}

impl Record {
    /// `hash` returns the record's hash, and is called only if that is needed.
    pub fn summary(&self, hash: impl FnOnce() -> RecordHash) -> Summary {
        let is_composite = self.typed.is_some() || self.is_conflict();
        Summary { expires: self.valued_until(), hash: is_composite.then(|| hash().shortened()) }
    }

    /// From when a reader finds no value; zero for a deleted key.
    pub fn valued_until(&self) -> Option<Timestamp> {
        if self.active_typed().is_some() {
            self.last_deadline()
        } else {
            let mut values = self.siblings.values().filter(|sibling| sibling.content != Content::Tombstone);
            values.try_fold(Timestamp(0), |last, sibling| Some(last.max(sibling.expires?)))
        }
    }
}

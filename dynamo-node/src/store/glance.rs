//! Glance: what is held of a row, told at once where that takes neither the disk nor a lane's turn.
//!
//! Whoever asks does not wait for what was given to the lanes before and is not applied yet. That is what a read may miss: a write is
//! acknowledged only after it is applied.

use dynamo_core::store::{Found, Query};

use super::Inner;

impl Inner {
    /// What a query for one row finds in memory; `None`: a lane has to answer.
    pub(super) fn glance(&self, query: &Query) -> Option<Found> {
        let (row, partition, known) = match query {
            Query::Held { row, partition } => (row, *partition, None),
            Query::HeldUnless { row, partition, known } => (row, *partition, Some(*known)),
            _ => return None,
        };
        // Records that are kept for others count as well, and may lie on the disk.
        if self.tally.has_whole_hints() || self.poison.reason().is_some() {
            return None;
        }
        // First: a stamp may be too old, never too new. An operation that changes rows and their epoch changes the epoch last.
        let stamped = self.epochs.get(partition).raised;
        let object = match self.laid_object(row) {
            Some(last) => last.into_option(),
            None => Some(self.recent(row)?.get(row).ok()?),
        };
        Some(match object {
            Some(object) if known == Some(object.hash) => Found::Same { stamped },
            object => Found::Held {
                hash: object.as_ref().map(|object| object.hash),
                record: object.map(|object| object.record),
                stamped,
            },
        })
    }
}

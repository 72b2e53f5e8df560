//! The [limit](../../../../../shared/docs/reference/concepts.md#limits) "Missing copies":
//!
//! > While a lost copy of a key is being repaired, a request can miss an earlier write.
//!
//! Its quorum may share only that replica with the write.

use crate::world::RowLosses;

impl RowLosses {
    /// Whether a request that ran in this period may miss a write, or be missed.
    pub(crate) fn may_hide_writes(&self, began_us: u64, ended_us: u64) -> bool {
        self.overlap(began_us, ended_us)
    }
}

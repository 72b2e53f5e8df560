//! Applies a record's [`Pins`](crate::version::pins::Pins) to its siblings, and releases them (rule P3).
//!
//! - A record gets a pin only with its write, so a pin without a sibling means that the write was replaced. Merging then
//!   drops its duplicates.
//! - If the unmarked attempt succeeds after a marked one was sent, the sender sends a marked one again before it reports
//!   success.
//! - A context carries up to 64 pins, those of its siblings first.
//! - Pins are written only under cluster protocol 8. Last-writer-wins needs none, since duplicates share a stamp.
//!
//! Pins are released by the rounds of P9, after the same grace period as tombstones. A busy key never stays unchanged, so
//! the owners agree only on its oldest pins and their writes' dots. Each pin has the purge epoch of its creation, and a
//! release raises a floor on those epochs, so that a slower owner cannot bring it back. Only pins of past epochs are
//! released, because the current one can gain more.

use dynamo_types::id::RequestId;
use dynamo_types::wire::protocol::with_plain;

use super::{Record, RecordHash};
use crate::version::Dot;

impl Record {
    /// Keeps the id of a write that this record has seen, until tombstone collection releases it.
    pub(crate) fn pin(&mut self, request: RequestId, purge_epoch: u64) {
        self.pins.insert(request, purge_epoch);
    }

    /// The requests of siblings on either side whose pinned write the other side knows to be replaced.
    pub(super) fn replaced_pins(&self, other: &Self) -> Vec<RequestId> {
        if self.pins.is_empty() && other.pins.is_empty() {
            return Vec::new();
        }
        let requests = self.siblings.values().chain(other.siblings.values()).map(|sibling| sibling.request);
        let is_replaced =
            |record: &Self, request| record.pins.contains(request) && record.dot_of(request).is_none();
        requests.filter(|&request| is_replaced(self, request) || is_replaced(other, request)).collect()
    }

    pub(super) fn dot_of(&self, request: RequestId) -> Option<Dot> {
        self.siblings.iter().find(|(_, sibling)| sibling.request == request).map(|(&dot, _)| dot)
    }

    /// A hash of the pins below `floor` and the dots of their writes. Owners that agree on it hold no duplicate of those,
    /// whatever else differs between their records.
    pub(crate) fn hash_of_pins(&self, floor: u64) -> RecordHash {
        let pins: Vec<_> = self.pins.before(floor).map(|request| (request, self.dot_of(request))).collect();
        with_plain(&(floor, pins), RecordHash::of_bytes)
    }

    /// The record without the pins below `floor`.
    #[must_use]
    pub(crate) fn without_pins(&self, floor: u64) -> Self {
        let mut record = self.clone();
        record.pins.release(floor);
        record
    }
}

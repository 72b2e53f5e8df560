//! The [limit](../../../../../shared/docs/reference/concepts.md#limits) "Duplicates":
//!
//! > A replaced or deleted value can return if its vector clock was truncated, or if the key had 64 more writes before
//! > the first retry of its put was stored.
//!
//! Under last-writer-wins, a duplicate that a second node coordinates can also get a later timestamp.

use dynamo_core::interface::message::Body;
use dynamo_core::record::row::Row;
use dynamo_types::wire::rpc::Verb;

use crate::history::{TestKey, WriteEntry};
use crate::world::World;

/// Whether a superseded write may reappear. A duplicate of it can have a later timestamp under last-writer-wins (rule
/// P5), or arrive after its request id was dropped without a pin (rule P3).
pub(crate) fn may_return(key: &TestKey, write: &WriteEntry) -> bool {
    let is_remembered = !key.dropped_request_ids || (write.is_pinned && write.lost_copies == 0);
    key.was_truncated || (write.has_duplicates && !(key.keeps_siblings && is_remembered))
}

impl World {
    /// Whether a row has dropped clock entries (rule P6). Its clock then no longer shows which writes a disk has.
    pub(crate) fn is_truncated(&self, row: &Row) -> bool {
        self.truncated_rows.contains(row)
    }

    /// Whether a row has dropped clock entries or request ids.
    pub(crate) fn may_forget_replaced_writes(&self, row: &Row) -> bool {
        self.is_truncated(row) || self.overflowed_rows.contains_key(row)
    }

    /// Whether a retry that is stored now pins a put that began then.
    pub(crate) fn keeps_pins_since(&self, row: &Row, began_us: u64) -> bool {
        !self.setup.mixes_releases() && self.overflowed_rows.get(row).is_none_or(|&at_us| at_us < began_us)
    }

    /// When the network drops a message that has not arrived. Runs purge within seconds, so a slow put would often be
    /// a late duplicate. An update must be safe however late it arrives.
    pub(in crate::world) fn latest_arrival_us(&self, body: &Body) -> u64 {
        match body {
            Body::Forward { request, .. } if !matches!(request.verb, Verb::Update(_)) => {
                self.now_us + self.setup.forward_max_us
            }
            _ => u64::MAX,
        }
    }
}

//! The usage of values that have expired but are not purged yet, in buckets with a quota.
//!
//! Any absent member blocks purging, and those values must not fill the quota meanwhile.

use std::collections::{BTreeMap, BTreeSet};

use dynamo_core::record::Record;
use dynamo_core::record::row::Row;
use dynamo_types::id::BucketId;
use dynamo_types::token::PartitionId;
use dynamo_types::wire::usage::Usage;

/// Deadlines are rounded up by about this part of their TTL, which bounds the number of counters.
const TTL_PARTS: u64 = 64;

/// From when a record no longer counts. It depends only on the record, so that a removal finds the same counter.
pub(crate) fn due_ms(record: &Record) -> Option<u64> {
    let deadline = record.valued_until()?.0;
    let written = record.clock.entries().map(|(_, at)| at.0).max()?;
    deadline.checked_next_multiple_of((deadline.saturating_sub(written) / TTL_PARTS).next_power_of_two())
}

/// The counters of one partition. They are not saved, but read from the garbage index when first needed.
#[derive(Default)]
pub(crate) struct Deadlines {
    /// The last row counted, until `is_complete`. Writes keep the part behind it current.
    pub(crate) cursor: Option<Row>,
    pub(crate) is_complete: bool,
    /// Deadlines up to this time are summed in `expired`.
    passed_ms: u64,
    expired: BTreeMap<BucketId, Usage>,
    pending: BTreeMap<(u64, BucketId), Usage>,
}

/// The counters of one store shard.
#[derive(Default)]
pub(crate) struct Expired {
    pub(crate) buckets: BTreeSet<BucketId>,
    pub(crate) partitions: BTreeMap<PartitionId, Deadlines>,
}

impl Expired {
    /// The counters that a write of this row has to update.
    pub(crate) fn covering(&mut self, partition: PartitionId, row: &Row) -> Option<&mut Deadlines> {
        let deadlines = self.partitions.get_mut(&partition)?;
        if !self.buckets.contains(&row.bucket()) {
            return None;
        }
        (deadlines.is_complete || Some(row) <= deadlines.cursor.as_ref()).then_some(deadlines)
    }
}

impl Deadlines {
    pub(crate) fn add(&mut self, bucket: BucketId, due_ms: Option<u64>, usage: Usage) {
        self.change(bucket, due_ms, |counter| *counter += usage);
    }

    pub(crate) fn remove(&mut self, bucket: BucketId, due_ms: Option<u64>, usage: Usage) {
        self.change(bucket, due_ms, |counter| *counter -= usage);
    }

    fn change(&mut self, bucket: BucketId, due_ms: Option<u64>, change: impl FnOnce(&mut Usage)) {
        let Some(due_ms) = due_ms else { return };
        if due_ms <= self.passed_ms {
            return change(self.expired.entry(bucket).or_default());
        }
        let counter = self.pending.entry((due_ms, bucket)).or_default();
        change(counter);
        if counter.keys == 0 {
            self.pending.remove(&(due_ms, bucket));
        }
    }

    /// What has expired by now.
    pub(crate) fn advance(&mut self, now_ms: u64) -> &BTreeMap<BucketId, Usage> {
        // The clock was ahead, and has been corrected.
        if now_ms + 60_000 < self.passed_ms {
            *self = Self::default();
        }
        self.passed_ms = self.passed_ms.max(now_ms);
        while let Some(due) = self.pending.first_entry().filter(|due| due.key().0 <= self.passed_ms) {
            let ((_, bucket), usage) = due.remove_entry();
            *self.expired.entry(bucket).or_default() += usage;
        }
        &self.expired
    }
}

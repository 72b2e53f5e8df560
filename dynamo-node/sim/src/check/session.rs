//! Checks monotonic reads for clients that read from all owners.
//!
//! Smaller quorums have no such guarantee. It also lapses when a node loses data, since reads can see writes
//! that are not yet synced.

use std::collections::BTreeMap;

use crate::history::{Read, WriteId};

/// When a read of all owners began, and what it found.
type Seen = (u64, Vec<WriteId>);

/// Reads from all owners, by client, site and key index.
#[derive(Debug, Default)]
pub(super) struct Sessions {
    seen: BTreeMap<(usize, usize, usize), Vec<Seen>>,
}

impl Sessions {
    /// The writes that this read's client has seen since the last disruption.
    pub(super) fn before(&self, read: &Read) -> Vec<WriteId> {
        let reads = self.seen.get(&(read.client, read.site, read.test_key)).into_iter().flatten();
        let binding = reads.filter(|(began_us, _)| *began_us > read.stable_since_us);
        let mut seen: Vec<WriteId> = binding.flat_map(|(_, seen)| seen.iter().copied()).collect();
        seen.sort_unstable();
        seen.dedup();
        seen
    }

    /// Records a completed read, and drops those from before the last disruption.
    pub(super) fn ended(&mut self, read: &Read, seen: &[WriteId]) {
        let reads = self.seen.entry((read.client, read.site, read.test_key)).or_default();
        reads.retain(|(began_us, _)| *began_us > read.stable_since_us);
        reads.push((read.at_us, seen.to_vec()));
    }
}

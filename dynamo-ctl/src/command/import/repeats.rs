//! Detects keys that the input has more than once, as when a table's sort key was left out of the key.

use std::collections::HashSet;
use std::hash::BuildHasher;

use crate::prelude::*;

/// Keys that are remembered, in about 36 MiB. Later lines are still compared with them.
const KEYS_MAX: usize = 3_000_000;

/// Hashes of the keys so far. A collision changes only a message and a count.
#[derive(Default)]
pub(super) struct Repeats(HashSet<u64>);

impl Repeats {
    /// Records a key, and returns whether it was seen before.
    pub(super) fn record(&mut self, bucket: &Name, key: &Key) -> bool {
        let hash = self.0.hasher().hash_one((bucket, key));
        if self.0.len() < KEYS_MAX { !self.0.insert(hash) } else { self.0.contains(&hash) }
    }
}

//! Writes what has changed in one slice of one bucket. Everything here blocks.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;

use dynamo_types::token::{Token, leaf_of};
use dynamo_types::wire::client::Got;
use serde::Deserialize;

use super::folder::{BackupDir, LayerWriter, Slice};
use super::leaves::LeafSet;
use crate::dump::line::{self, RecordOut};
use crate::dump::sibling::SiblingOut;
use crate::prelude::*;

/// A slice is rewritten in full once it has this many layers, or once its deltas outweigh its base layer.
const LAYERS_MAX: usize = 32;

/// The Merkle leaves of a slice that are the same as in the last backup.
#[derive(Debug, Clone)]
pub(super) struct Unchanged {
    pub(super) leaves: Arc<LeafSet>,
    /// Whether neither backup covers any other leaf of the slice.
    pub(super) is_all: bool,
}

/// A slice under construction.
pub(super) struct Delta {
    bucket: BucketId,
    name: Name,
    slice: Slice,
    layer: LayerWriter,
    /// The saved keys that were not read again yet, with the hashes of their lines.
    known: BTreeMap<Key, blake3::Hash>,
    /// The leaves whose keys the base already has, except for those in `known`.
    skipped: Arc<LeafSet>,
    /// The skipped leaves in which a value has expired. Expiry changes no digest.
    pub(super) expired: LeafSet,
}

impl Delta {
    /// A slice without a base.
    pub(super) fn new(dir: &BackupDir, bucket: BucketId, name: Name) -> Self {
        let (slice, known, skipped, expired) = Default::default();
        Self { bucket, name, slice, layer: dir.new_layer(), known, skipped, expired }
    }

    pub(super) fn skips_unchanged(&self) -> bool {
        !self.skipped.is_empty()
    }

    fn leaf_of(&self, key: &Key) -> u32 {
        leaf_of(Token::of(self.bucket, key))
    }

    /// Builds on the last backup's slice if that is worthwhile. Fails without side effects if that slice is
    /// corrupt.
    pub(super) fn build_on(
        &mut self,
        dir: &BackupDir,
        base: &Slice,
        unchanged: &Unchanged,
    ) -> Result<(), Problem> {
        let skips = !unchanged.leaves.is_empty();
        let now_ms = now_ms();
        let has_expired = |expires_ms: Option<u64>| expires_ms.is_some_and(|at| at <= now_ms);
        let is_same = skips && !has_expired(base.expires_ms) && (unchanged.is_all || base.layers.is_empty());
        let mut sizes = base.layers.iter().map(|layer| layer.bytes);
        let is_compact = base.layers.len() < LAYERS_MAX && sizes.next() > Some(sizes.sum());
        if !is_same && !is_compact {
            return Ok(());
        }
        let layers = base.layers.iter().map(|layer| dir.recheck(layer)).collect::<Result<_, _>>()?;
        let mut slice = Slice { layers, ..*base };
        let mut known = BTreeMap::new();
        let mut expired = LeafSet::new();
        if !is_same {
            let (records, corruption) = dir.records(&slice);
            corruption.map_or(Ok(()), Err)?;
            slice.keys = 0;
            slice.expires_ms = None;
            for record in records {
                let (key, line) = record?;
                let leaf = self.leaf_of(&key);
                if unchanged.leaves.contains(&leaf) {
                    let expires_ms = base.expires_ms.and_then(|_| first_expiry(&line));
                    if !has_expired(expires_ms) {
                        slice.keys += 1;
                        slice.expires_ms = expires_ms.into_iter().chain(slice.expires_ms).min();
                        continue;
                    }
                    expired.insert(leaf);
                }
                known.insert(key, blake3::hash(&line));
            }
        }
        self.slice = slice;
        self.known = known;
        self.skipped = Arc::clone(&unchanged.leaves);
        self.expired = expired;
        Ok(())
    }

    /// Saves a key unless the base has an identical record. Returns the size of its line.
    pub(super) fn add(&mut self, key: &Key, got: &Got) -> io::Result<u64> {
        let is_skipped = self.skips_unchanged()
            && !self.known.contains_key(key)
            && self.skipped.contains(&self.leaf_of(key));
        if is_skipped || got.siblings.iter().all(|sibling| sibling.value.is_none()) {
            return Ok(0);
        }
        let line = line::record(&RecordOut::new(&self.name, key, got, SiblingOut::without_writer));
        if self.known.remove(key).is_none_or(|saved| saved != blake3::hash(line.trim_ascii_end())) {
            self.layer.write(&line)?;
        }
        let expiries = got.siblings.iter().filter_map(|sibling| sibling.expires_ms);
        self.slice.expires_ms = expiries.chain(self.slice.expires_ms).min();
        self.slice.keys += 1;
        Ok(line.len() as u64)
    }

    /// Returns the finished slice and the bytes that it added to the directory.
    pub(super) fn finish(mut self) -> io::Result<(Slice, u64)> {
        self.known.keys().try_for_each(|key| self.layer.write_gone(key))?;
        let layer = self.layer.finish()?;
        let added_bytes = layer.as_ref().map_or(0, |layer| layer.bytes);
        self.slice.layers.extend(layer);
        Ok((self.slice, added_bytes))
    }
}

/// When the first value of a saved record expires. An unreadable line counts as expired, so its key is read again.
fn first_expiry(line: &[u8]) -> Option<u64> {
    #[derive(Deserialize)]
    struct Record {
        siblings: Vec<Sibling>,
    }
    #[derive(Deserialize)]
    struct Sibling {
        expires_ms: Option<u64>,
    }
    let expiry = |record: Record| record.siblings.iter().filter_map(|sibling| sibling.expires_ms).min();
    serde_json::from_slice(line).map_or(Some(0), expiry)
}

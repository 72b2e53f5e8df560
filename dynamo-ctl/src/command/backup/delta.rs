//! Writes what has changed in one slice of one bucket. Everything here blocks.

use std::collections::{BTreeMap, BTreeSet};
use std::io;

use shared::token::{PartitionId, Partitions, Token};
use shared::wire::client::Got;
use shared::wire::types::DataType;

use super::folder::{BackupDir, LayerWriter, Slice};
use crate::dump::line::{self, RecordOut};
use crate::dump::sibling::SiblingOut;
use crate::prelude::*;

/// A slice is rewritten in full once it has this many layers, or once its deltas outweigh its base layer.
const LAYERS_MAX: usize = 32;

/// The partitions of a slice that have the same Merkle root as in the last backup.
#[derive(Debug, Clone)]
pub(super) struct Unchanged {
    pub(super) ring: Partitions,
    pub(super) partitions: BTreeSet<PartitionId>,
    /// Whether neither backup covers any other partition of the slice.
    pub(super) is_all: bool,
}

/// A slice under construction.
pub(super) struct Delta {
    name: Name,
    slice: Slice,
    layer: LayerWriter,
    /// The saved keys that were not read again yet, with the hashes of their lines.
    known: BTreeMap<Key, blake3::Hash>,
    /// Whether the base already has the keys of the unchanged partitions.
    pub(super) skips_unchanged: bool,
}

impl Delta {
    /// A slice without a base.
    pub(super) fn new(dir: &BackupDir, name: Name) -> Self {
        Self {
            name,
            slice: Slice::default(),
            layer: dir.new_layer(),
            known: BTreeMap::new(),
            skips_unchanged: false,
        }
    }

    /// Builds on the last backup's slice if that is worthwhile. Fails without side effects if that slice is
    /// corrupt.
    pub(super) fn build_on(
        &mut self,
        dir: &BackupDir,
        bucket: BucketId,
        base: &Slice,
        unchanged: &Unchanged,
    ) -> Result<(), Problem> {
        // Expiry changes no Merkle root.
        let skips = !unchanged.partitions.is_empty() && base.expires_ms.is_none_or(|at| at > now_ms());
        let is_same = skips && (unchanged.is_all || base.layers.is_empty());
        let mut sizes = base.layers.iter().map(|layer| layer.bytes);
        let is_compact = base.layers.len() < LAYERS_MAX && sizes.next() > Some(sizes.sum());
        if !is_same && !is_compact {
            return Ok(());
        }
        let layers = base.layers.iter().map(|layer| dir.recheck(layer)).collect::<Result<_, _>>()?;
        let mut slice = Slice {
            keys: base.keys,
            layers,
            expires_ms: base.expires_ms.filter(|_| skips),
            has_collections: base.has_collections && skips,
        };
        let mut known = BTreeMap::new();
        if !is_same {
            let (records, corruption) = dir.records(&slice);
            corruption.map_or(Ok(()), Err)?;
            slice.keys = 0;
            for record in records {
                let (key, line) = record?;
                if skips && unchanged.partitions.contains(&unchanged.ring.of(Token::of(bucket, &key))) {
                    slice.keys += 1;
                } else {
                    known.insert(key, blake3::hash(&line));
                }
            }
        }
        (self.slice, self.known, self.skips_unchanged) = (slice, known, skips);
        Ok(())
    }

    /// Saves a key unless the base has an identical record. Returns the size of its line.
    pub(super) fn add(&mut self, key: &Key, got: &Got) -> io::Result<u64> {
        if got.siblings.iter().all(|sibling| sibling.value.is_none()) {
            return Ok(0);
        }
        let siblings = got.siblings.iter().map(SiblingOut::without_writer).collect();
        let line =
            line::record(&RecordOut { bucket: self.name.clone(), key: key.as_bytes().into(), siblings });
        if self.known.remove(key).is_none_or(|saved| saved != blake3::hash(line.trim_ascii_end())) {
            self.layer.write(&line)?;
        }
        let expiries = got.siblings.iter().filter_map(|sibling| sibling.expires_ms);
        self.slice.expires_ms = expiries.chain(self.slice.expires_ms).min();
        self.slice.has_collections |= DataType::of(got).is_some_and(DataType::is_collection);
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

//! Reads the key index: the keys of some buckets with a prefix, in ring order, without their values.

use std::iter::Peekable;
use std::ops::Bound;
use std::sync::Arc;

use byteview::ByteView;
use dynamo_core::record::Summary;
use dynamo_core::record::row::Row;
use dynamo_core::store::{IndexedKeys, ScanFilter, TokenRange};
use dynamo_types::id::BucketId;
use dynamo_types::key::Key;
use dynamo_types::token::Token;

use super::scan::ScanRange;
use crate::store::StoreState;
use crate::store::engine::EngineResult;
use crate::store::engine::blocks::Suspect;
use crate::store::format::encoding;
use crate::store::format::layout::{self, Space, segment_of};
use crate::store::index::keys::Segment;

/// A seek costs about as much as skipping this many entries.
const SKIPS_MAX: usize = 32;

const LONG_SEGMENT_KEYS: usize = 512;

/// Reading all records of a range is cheaper than looking them up, once one in this many is wanted.
const DENSE: u64 = 4;

type Keys = Vec<(Row, Option<Summary>)>;

impl StoreState {
    /// See [`StoreView::indexed`](dynamo_core::store::StoreView::indexed). A corrupt block is queued for repair.
    pub(crate) fn indexed(
        &self,
        filter: &ScanFilter,
        range: TokenRange,
        limit: usize,
        wants_records: bool,
    ) -> Option<IndexedKeys> {
        let population = wants_records.then(|| self.population(filter, range)).flatten();
        let is_dense = |population: &Population| population.selected * DENSE >= population.all;
        if !self.keys.covers(range.last)
            || (filter.prefix.is_empty() && population.as_ref().is_some_and(is_dense))
        {
            return None;
        }
        let mut overlaid =
            self.overlaid(&ScanRange::objects(range.first, range.last, None), |overlay| &overlay.objects);
        overlaid.retain(|row, _| filter.matches(row));
        let mut keys = Keys::new();
        let mut until = range.last;
        for &bucket in &filter.buckets {
            let found =
                self.committed_keys(bucket, &filter.prefix, TokenRange { last: until, ..range }, limit)?;
            until = found.until;
            keys = concatenated(keys, found.keys);
        }
        if !overlaid.is_empty() {
            keys.retain(|(row, _)| !overlaid.contains_key(row));
        }
        for (row, object) in overlaid {
            keys.extend(object.map(|object| (row, Some(object.record.summary(|| object.hash)))));
        }
        let page = IndexedKeys::new(keys, until, limit);
        // A prefix may select most keys too. It shows in how little of the ring they take.
        let span = page.until.0 - range.first.0;
        let is_dense = page.until < range.last
            && population.is_some_and(|population| {
                span / population.gap() <= u128::from(DENSE) * page.keys.len() as u128
            });
        (!is_dense).then_some(page)
    }

    /// The usage counters of the range's first partition. `None`: it is empty or was not counted.
    fn population(&self, filter: &ScanFilter, range: TokenRange) -> Option<Population> {
        let usage = self.usage(self.shard_of(range.first));
        let partitions = usage.partitions?;
        let counts = usage.counts.get(&partitions.of(range.first))?;
        let population = Population {
            selected: filter
                .buckets
                .iter()
                .filter_map(|bucket| counts.get(bucket))
                .map(|usage| usage.keys)
                .sum(),
            all: counts.values().map(|usage| usage.keys).sum(),
            tokens: u128::MAX / u128::from(partitions.count()),
        };
        (population.all > 0).then_some(population)
    }

    /// Up to `limit` keys of one bucket.
    fn committed_keys(
        &self,
        bucket: BucketId,
        prefix: &[u8],
        range: TokenRange,
        limit: usize,
    ) -> Option<IndexedKeys> {
        let first = segment_of(range.first);
        let last = segment_of(range.last);
        let end = layout::beyond(&layout::key_entry(bucket, last, prefix));
        let read_at = self.keys.commits();
        let mut cursor = Cursor {
            seek: |from: &[u8]| {
                self.engine.range(Space::Index, (Bound::Included(from.to_vec()), end.clone()))
            },
            entries: None,
        };
        let mut found = Keys::new();
        for number in first..=last {
            let cached = (number == first).then(|| self.keys.cached(bucket, prefix, number)).flatten();
            let is_cached = cached.is_some();
            let segment = if let Some(segment) = cached {
                segment
            } else {
                let start = layout::key_entry(bucket, number, prefix);
                let suspect = || Suspect::between((Bound::Included(start.to_vec()), end.clone()));
                let keys = cursor
                    .read(bucket, &start)
                    .map_err(|error| self.suspect(Space::Index, suspect, &error))
                    .ok()?;
                if keys.is_empty() {
                    continue;
                }
                Arc::new(Segment { bucket, prefix: prefix.to_vec(), number, read_at, keys })
            };
            let start = segment.keys.partition_point(|(row, _)| row.token() < range.first);
            let stop = segment.keys.partition_point(|(row, _)| row.token() <= range.last);
            let stop = stop.min(start.saturating_add(limit - found.len()));
            let length = segment.keys.len();
            if !is_cached && stop < length {
                self.keys.keep(Arc::clone(&segment));
            }
            found = concatenated(found, Segment::take(segment, start..stop));
            if found.len() >= limit {
                break;
            }
            // Other scans wait for this thread, so it takes on no further long segment.
            if !is_cached && length >= LONG_SEGMENT_KEYS && number < last {
                return Some(IndexedKeys {
                    keys: found,
                    until: Token(layout::segment_start(number + 1).0 - 1),
                });
            }
        }
        let until = match found.last() {
            Some((row, _)) if found.len() >= limit => row.token(),
            _ => range.last,
        };
        Some(IndexedKeys { keys: found, until })
    }
}

/// Avoids a copy in the usual case of a single part.
fn concatenated(mut first: Keys, second: Keys) -> Keys {
    if first.is_empty() {
        return second;
    }
    first.extend(second);
    first
}

/// The keys of a partition.
struct Population {
    /// In the buckets of a scan.
    selected: u64,
    all: u64,
    tokens: u128,
}

impl Population {
    /// The mean distance between two keys.
    fn gap(&self) -> u128 {
        self.tokens / u128::from(self.all)
    }
}

/// Moves forward through the index. It steps over short gaps, so a small bucket takes one seek.
struct Cursor<F, I: Iterator> {
    seek: F,
    entries: Option<Peekable<I>>,
}

impl<F: Fn(&[u8]) -> I, I: Iterator<Item = EngineResult<(ByteView, ByteView)>>> Cursor<F, I> {
    /// The keys of the entries that begin with `start`, in ring order.
    fn read(&mut self, bucket: BucketId, start: &[u8]) -> EngineResult<Keys> {
        let is_before = |entry: &I::Item| entry.as_ref().is_ok_and(|(key, _)| **key < *start);
        self.entries.take_if(|entries| (0..SKIPS_MAX).all(|_| entries.next_if(is_before).is_some()));
        let entries = self.entries.get_or_insert_with(|| (self.seek)(start).peekable());
        let mut keys = Keys::new();
        while let Some(entry) =
            entries.next_if(|entry| entry.as_ref().map_or(true, |(key, _)| key.starts_with(start)))
        {
            let (entry, value) = entry?;
            let key = layout::split_key_entry(&entry).and_then(|(_, key)| Key::copy_of(key).ok());
            keys.extend(key.map(|key| (Row::new(bucket, key), encoding::decode_summary(&value))));
        }
        // Entries are large, so this moves each only once.
        keys.sort_by_cached_key(|(row, _)| row.token());
        Ok(keys)
    }
}

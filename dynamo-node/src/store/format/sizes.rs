//! Record and byte counts for 256 equal ranges of the ring.
//!
//! Every batch updates them, so they are exact without a scan. This module holds the applied values, and the
//! leaf log the committed ones.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use dynamo_types::token::Token;
use dynamo_types::wire::telemetry::{RANGES, range_of};

/// Format 4 stores this many ranges in a row of 512 bytes, a trade between the number and the size of rows
/// per batch.
pub(crate) const RANGES_PER_ROW: usize = 32;

/// The objects in one range, including tombstones and excluding hints.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct RangeSize {
    /// The number of records.
    pub records: u64,
    /// Their canonical size, without keys.
    pub bytes: u64,
}

impl RangeSize {
    pub fn sum(sizes: &[Self]) -> Self {
        let add = |sum: Self, size: &Self| Self {
            records: sum.records + size.records,
            bytes: sum.bytes + size.bytes,
        };
        sizes.iter().fold(Self::default(), add)
    }
}

/// A change in the size of one range.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct SizeDelta {
    pub(crate) range: u8,
    records: i64,
    bytes: i64,
}

impl SizeDelta {
    /// The change when a record's size changes. `None` means no record.
    pub(crate) fn of(token: Token, before: Option<u64>, after: Option<u64>) -> Self {
        let records = i64::from(after.is_some()) - i64::from(before.is_some());
        let bytes = |record: Option<u64>| record.unwrap_or(0).cast_signed();
        Self { range: range_of(token), records, bytes: bytes(after) - bytes(before) }
    }

    /// The difference between two sizes of a range.
    pub(crate) fn between(range: u8, before: RangeSize, after: RangeSize) -> Self {
        let less = |after: u64, before: u64| after.cast_signed().wrapping_sub(before.cast_signed());
        Self { range, records: less(after.records, before.records), bytes: less(after.bytes, before.bytes) }
    }
}

/// The applied sizes. Shards update them and any thread may read them.
pub(crate) struct Sizes(Vec<(AtomicU64, AtomicU64)>);

impl Sizes {
    pub(crate) fn new(committed: &[RangeSize; RANGES]) -> Self {
        Self(committed.iter().map(|size| (size.records.into(), size.bytes.into())).collect())
    }

    pub(crate) fn grow(&self, delta: SizeDelta) {
        if let Some((records, bytes)) = self.0.get(usize::from(delta.range)) {
            // Wrapping addition subtracts negative deltas.
            records.fetch_add(delta.records.cast_unsigned(), Relaxed);
            bytes.fetch_add(delta.bytes.cast_unsigned(), Relaxed);
        }
    }

    /// Each range, in the order of the ring.
    pub(crate) fn by_range(&self) -> Vec<RangeSize> {
        let load = |(records, bytes): &(AtomicU64, AtomicU64)| RangeSize {
            records: records.load(Relaxed),
            bytes: bytes.load(Relaxed),
        };
        self.0.iter().map(load).collect()
    }
}

/// The new sizes of the ranges that a batch changes.
pub(crate) fn changed(deltas: &mut [SizeDelta], committed: &[RangeSize; RANGES]) -> Vec<(u8, RangeSize)> {
    deltas.sort_unstable_by_key(|delta| delta.range);
    let mut changed = Vec::with_capacity(deltas.len().min(RANGES));
    for deltas in deltas.chunk_by(|left, right| left.range == right.range) {
        let Some(&SizeDelta { range, .. }) = deltas.first() else { continue };
        let Some(&before) = committed.get(usize::from(range)) else { continue };
        let after = deltas.iter().fold(before, |size, delta| RangeSize {
            records: size.records.wrapping_add_signed(delta.records),
            bytes: size.bytes.wrapping_add_signed(delta.bytes),
        });
        changed.extend((after != before).then_some((range, after)));
    }
    changed
}

#[cfg(test)]
mod tests {
    use super::*;

    const FRONT: Token = Token(7);
    const END: Token = Token(u128::MAX);

    #[test]
    fn size_deltas_add_up_in_memory_and_in_a_batch() {
        let mut committed = [RangeSize::default(); RANGES];
        let sizes = Sizes::new(&committed);
        let deltas = [
            SizeDelta::of(FRONT, None, Some(10)),
            SizeDelta::of(FRONT, None, Some(5)),
            SizeDelta::of(END, None, Some(3)),
            SizeDelta::of(FRONT, Some(10), Some(4)),
            SizeDelta::of(END, Some(3), None),
        ];
        let mut batch = Vec::new();
        for delta in deltas {
            sizes.grow(delta);
            batch.push(delta);
        }
        let front = RangeSize { records: 2, bytes: 9 };
        assert_eq!(changed(&mut batch, &committed), [(0, front)], "the other is as it was");
        committed[0] = front;
        assert_eq!(sizes.by_range(), committed);
        assert_eq!(RangeSize::sum(&committed), front);
    }
}

//! Sizes: how many records there are and how many bytes they have, by 256 equal ranges of the ring.
//!
//! Exact, and never counted by a scan: each batch carries the ranges that it changes. Here they are as of what was applied, in the
//! `ledger` as of what was committed.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use shared::token::Token;
use shared::wire::telemetry::{RANGES, range_of};

/// How many neighbouring ranges share a row of format 4: 512 bytes. A row for each range would be nearly as many rows as a batch has
/// objects, and each costs the writer as much; one row for all of them would weigh more than most objects.
pub(super) const RANGES_A_ROW: usize = 32;

/// What one range holds of objects, tombstones included. Hints are not among them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct RangeSize {
    /// How many records.
    pub records: u64,
    /// How many bytes they have in their canonical form, without their keys.
    pub bytes: u64,
}

impl RangeSize {
    /// The sum of several.
    pub fn sum(sizes: &[Self]) -> Self {
        let add = |sum: Self, size: &Self| Self {
            records: sum.records + size.records,
            bytes: sum.bytes + size.bytes,
        };
        sizes.iter().fold(Self::default(), add)
    }
}

/// By how much one range grows; a negative growth is less.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Growth {
    pub(super) range: u8,
    records: i64,
    bytes: i64,
}

impl Growth {
    /// An object's record went from so many bytes to so many; `None` is no record.
    pub(super) fn of(token: Token, before: Option<u64>, after: Option<u64>) -> Self {
        let records = i64::from(after.is_some()) - i64::from(before.is_some());
        let bytes = |record: Option<u64>| record.unwrap_or(0).cast_signed();
        Self { range: range_of(token), records, bytes: bytes(after) - bytes(before) }
    }

    /// A range was taken for one size, and has another.
    pub(super) fn between(range: u8, before: RangeSize, after: RangeSize) -> Self {
        let less = |after: u64, before: u64| after.cast_signed().wrapping_sub(before.cast_signed());
        Self { range, records: less(after.records, before.records), bytes: less(after.bytes, before.bytes) }
    }
}

/// The sizes as applied: lanes change them, any thread reads them.
pub(super) struct Sizes(Vec<(AtomicU64, AtomicU64)>);

impl Sizes {
    /// As they were committed.
    pub(super) fn new(committed: &[RangeSize; RANGES]) -> Self {
        Self(committed.iter().map(|size| (size.records.into(), size.bytes.into())).collect())
    }

    pub(super) fn grow(&self, growth: Growth) {
        if let Some((records, bytes)) = self.0.get(usize::from(growth.range)) {
            // Adding what a negative number is mod 2^64 takes it away.
            records.fetch_add(growth.records.cast_unsigned(), Relaxed);
            bytes.fetch_add(growth.bytes.cast_unsigned(), Relaxed);
        }
    }

    /// Each range, in the order of the ring.
    pub(super) fn by_range(&self) -> Vec<RangeSize> {
        let load = |(records, bytes): &(AtomicU64, AtomicU64)| RangeSize {
            records: records.load(Relaxed),
            bytes: bytes.load(Relaxed),
        };
        self.0.iter().map(load).collect()
    }
}

/// The ranges that a batch's growths leave otherwise than they were committed, and what they are now.
pub(super) fn changed(growths: &mut [Growth], committed: &[RangeSize; RANGES]) -> Vec<(u8, RangeSize)> {
    growths.sort_unstable_by_key(|growth| growth.range);
    let mut changed = Vec::with_capacity(growths.len().min(RANGES));
    for growths in growths.chunk_by(|left, right| left.range == right.range) {
        let Some(&Growth { range, .. }) = growths.first() else { continue };
        let Some(&before) = committed.get(usize::from(range)) else { continue };
        let after = growths.iter().fold(before, |size, growth| RangeSize {
            records: size.records.wrapping_add_signed(growth.records),
            bytes: size.bytes.wrapping_add_signed(growth.bytes),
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
    fn what_comes_and_goes_adds_up_in_memory_and_in_a_batch() {
        let mut committed = [RangeSize::default(); RANGES];
        let sizes = Sizes::new(&committed);
        let growths = [
            Growth::of(FRONT, None, Some(10)),
            Growth::of(FRONT, None, Some(5)),
            Growth::of(END, None, Some(3)),
            Growth::of(FRONT, Some(10), Some(4)),
            Growth::of(END, Some(3), None),
        ];
        let mut batch = Vec::new();
        for growth in growths {
            sizes.grow(growth);
            batch.push(growth);
        }
        let front = RangeSize { records: 2, bytes: 9 };
        assert_eq!(changed(&mut batch, &committed), [(0, front)], "the other is as it was");
        committed[0] = front;
        assert_eq!(sizes.by_range(), committed);
        assert_eq!(RangeSize::sum(&committed), front);
    }
}

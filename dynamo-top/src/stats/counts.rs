//! A sparse array of counts, delta- and varint-encoded because the history holds thousands of them.

use std::iter::FromIterator;
use std::mem::replace;

/// Payload bits per varint byte. The high bit marks a continuation.
const BITS: u32 = 7;

/// Non-zero counts by ascending index. Each is stored as two varints: the index delta and the count.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Counts {
    bytes: Vec<u8>,
}

impl Counts {
    /// The `(index, count)` pairs in ascending order.
    pub fn iter(&self) -> Iter<'_> {
        unpack(&self.bytes)
    }

    /// The count at an index.
    pub fn get(&self, index: u16) -> u64 {
        self.iter().find(|(at, _)| *at == index).map_or(0, |(_, count)| count)
    }

    pub fn is_empty(&self) -> bool {
        self.bytes.is_empty()
    }

    /// Heap memory use.
    pub fn bytes(&self) -> usize {
        self.bytes.capacity()
    }

    /// Adds the counts of `other`.
    pub fn absorb(&mut self, other: &Self) {
        if self.is_empty() {
            return self.clone_from(other);
        }
        let mut ours = self.iter();
        let mut theirs = other.iter();
        let mut our = ours.next();
        let mut their = theirs.next();
        let merged = std::iter::from_fn(|| match (our, their) {
            (Some((number, count)), Some((same, more))) if number == same => {
                our = ours.next();
                their = theirs.next();
                Some((number, count.saturating_add(more)))
            }
            (Some((number, _)), Some((lower, _))) if lower < number => replace(&mut their, theirs.next()),
            (Some(_), _) => replace(&mut our, ours.next()),
            (None, _) => replace(&mut their, theirs.next()),
        });
        *self = merged.collect();
    }

    /// Sums `all`, ignoring indexes at or above `limit`.
    pub fn sum<'a>(all: impl IntoIterator<Item = &'a Self>, limit: usize) -> Self {
        let mut sums = vec![0_u64; limit];
        for (number, count) in all.into_iter().flat_map(Self::iter) {
            if let Some(sum) = sums.get_mut(usize::from(number)) {
                *sum = sum.saturating_add(count);
            }
        }
        (0..).zip(sums).collect()
    }
}

impl<'a> IntoIterator for &'a Counts {
    type Item = (u16, u64);
    type IntoIter = Iter<'a>;

    fn into_iter(self) -> Iter<'a> {
        self.iter()
    }
}

impl FromIterator<(u16, u64)> for Counts {
    /// Indexes must be ascending. Consecutive duplicates are summed.
    fn from_iter<I: IntoIterator<Item = (u16, u64)>>(pairs: I) -> Self {
        // This rarely needs to grow, and the excess is released below.
        let mut bytes = Vec::with_capacity(256);
        pack(pairs, &mut bytes);
        bytes.shrink_to_fit();
        Self { bytes }
    }
}

/// Appends pairs in the encoding of [`Counts`], for callers that keep many arrays in one buffer. Indexes must
/// be ascending. Consecutive duplicates are summed.
pub fn pack(pairs: impl IntoIterator<Item = (u16, u64)>, to: &mut Vec<u8>) {
    let mut before = 0;
    let mut last = 0;
    let mut sum = 0_u64;
    let mut put = |number: u16, count: u64| {
        if count > 0 {
            write(to, number.saturating_sub(before).into());
            write(to, count);
            before = number;
        }
    };
    for (number, count) in pairs {
        if number == last {
            sum = sum.saturating_add(count);
        } else {
            put(last, sum);
            last = number;
            sum = count;
        }
    }
    put(last, sum);
}

/// Decodes the output of [`pack`].
pub fn unpack(bytes: &[u8]) -> Iter<'_> {
    Iter { bytes, last: 0 }
}

/// An iterator over `(index, count)` pairs.
#[derive(Debug, Clone)]
pub struct Iter<'a> {
    bytes: &'a [u8],
    last: u16,
}

impl Iterator for Iter<'_> {
    type Item = (u16, u64);

    fn next(&mut self) -> Option<Self::Item> {
        // Cannot overflow, because the indexes were `u16` when written.
        self.last = self.last.checked_add(u16::try_from(read(&mut self.bytes)?).ok()?)?;
        Some((self.last, read(&mut self.bytes)?))
    }
}

fn write(bytes: &mut Vec<u8>, mut number: u64) {
    while number >= 1 << BITS {
        let [low, ..] = number.to_le_bytes();
        bytes.push(low | 0x80);
        number >>= BITS;
    }
    let [last, ..] = number.to_le_bytes();
    bytes.push(last);
}

fn read(bytes: &mut &[u8]) -> Option<u64> {
    let mut number = 0;
    let mut shift = 0;
    loop {
        let (first, rest) = bytes.split_first()?;
        *bytes = rest;
        number |= u64::from(first & 0x7f).checked_shl(shift)?;
        if first & 0x80 == 0 {
            return Some(number);
        }
        shift += BITS;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn counts(pairs: &[(u16, u64)]) -> Counts {
        pairs.iter().copied().collect()
    }

    #[test]
    fn encoding_is_compact_and_round_trips() {
        let pairs = [(0, 1), (1, 127), (2, 128), (300, u64::MAX), (u16::MAX, 7)];
        assert_eq!(counts(&pairs).iter().collect::<Vec<_>>(), pairs);
        assert_eq!(counts(&[(5, 1), (5, 2), (6, 0), (9, 3)]), counts(&[(5, 3), (9, 3)]));
        assert!(counts(&[]).is_empty() && counts(&[(3, 0)]).is_empty());
        let many: Counts = (100..200).map(|number| (number, 90)).collect();
        assert_eq!(many.bytes(), 200);
    }

    #[test]
    fn absorb_and_sum_agree() {
        let all = [counts(&[(1, 2), (7, 1)]), counts(&[(0, 5), (7, 200)]), counts(&[]), counts(&[(9, 1)])];
        let mut sum = Counts::default();
        all.iter().for_each(|one| sum.absorb(one));
        assert_eq!(sum, counts(&[(0, 5), (1, 2), (7, 201), (9, 1)]));
        assert_eq!(Counts::sum(&all, 10), sum);
    }
}

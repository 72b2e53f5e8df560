//! A sparse array of counts, delta- and varint-encoded because the history holds thousands of them.

use std::iter::FromIterator;
use std::mem::replace;

/// Bits of a byte that are a number's own; the highest says whether more follow.
const BITS: u32 = 7;

/// How many of each number; ascending, and none is zero. Each is kept as the distance from the one before and
/// the count, both in as few bytes as they need.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Counts {
    bytes: Vec<u8>,
}

impl Counts {
    /// Each number that has a count, ascending, with its count.
    pub fn iter(&self) -> Iter<'_> {
        unpack(&self.bytes)
    }

    /// Whether nothing was counted.
    pub fn is_empty(&self) -> bool {
        self.bytes.is_empty()
    }

    /// The bytes that it takes.
    pub fn bytes(&self) -> usize {
        self.bytes.capacity()
    }

    /// Adds what the other counted.
    pub fn absorb(&mut self, other: &Self) {
        if self.is_empty() {
            return self.clone_from(other);
        }
        let (mut ours, mut theirs) = (self.iter(), other.iter());
        let (mut our, mut their) = (ours.next(), theirs.next());
        let merged = std::iter::from_fn(|| match (our, their) {
            (Some((number, count)), Some((same, more))) if number == same => {
                (our, their) = (ours.next(), theirs.next());
                Some((number, count.saturating_add(more)))
            }
            (Some((number, _)), Some((lower, _))) if lower < number => replace(&mut their, theirs.next()),
            (Some(_), _) => replace(&mut our, ours.next()),
            (None, _) => replace(&mut their, theirs.next()),
        });
        *self = merged.collect();
    }

    /// What all of them counted, of numbers below a limit.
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
    /// Of ascending numbers; what comes twice in a row is added up.
    fn from_iter<I: IntoIterator<Item = (u16, u64)>>(pairs: I) -> Self {
        // Enough for nearly all; what is too much is given back.
        let mut bytes = Vec::with_capacity(256);
        pack(pairs, &mut bytes);
        bytes.shrink_to_fit();
        Self { bytes }
    }
}

/// Writes ascending numbers and their counts as [`Counts`] keeps them, for who keeps many of these in one
/// place; what comes twice in a row is added up.
pub fn pack(pairs: impl IntoIterator<Item = (u16, u64)>, to: &mut Vec<u8>) {
    let (mut before, mut last, mut sum) = (0, 0, 0_u64);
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
            (last, sum) = (number, count);
        }
    }
    put(last, sum);
}

/// Reads what [`pack`] wrote.
pub fn unpack(bytes: &[u8]) -> Iter<'_> {
    Iter { bytes, last: 0 }
}

/// Numbers and their counts, one after the other.
#[derive(Debug, Clone)]
pub struct Iter<'a> {
    bytes: &'a [u8],
    last: u16,
}

impl Iterator for Iter<'_> {
    type Item = (u16, u64);

    fn next(&mut self) -> Option<Self::Item> {
        // Invariant: they were numbers of 16 bits when they were written.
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
    let (mut number, mut shift) = (0, 0);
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
    fn what_was_counted_is_read_again_in_few_bytes() {
        let pairs = [(0, 1), (1, 127), (2, 128), (300, u64::MAX), (u16::MAX, 7)];
        assert_eq!(counts(&pairs).iter().collect::<Vec<_>>(), pairs);
        assert_eq!(counts(&[(5, 1), (5, 2), (6, 0), (9, 3)]), counts(&[(5, 3), (9, 3)]));
        assert!(counts(&[]).is_empty() && counts(&[(3, 0)]).is_empty());
        let many: Counts = (100..200).map(|number| (number, 90)).collect();
        assert_eq!(many.bytes(), 200);
    }

    #[test]
    fn one_by_one_or_all_at_once_it_adds_up() {
        let all = [counts(&[(1, 2), (7, 1)]), counts(&[(0, 5), (7, 200)]), counts(&[]), counts(&[(9, 1)])];
        let mut sum = Counts::default();
        all.iter().for_each(|one| sum.absorb(one));
        assert_eq!(sum, counts(&[(0, 5), (1, 2), (7, 201), (9, 1)]));
        assert_eq!(Counts::sum(&all, 10), sum);
    }
}

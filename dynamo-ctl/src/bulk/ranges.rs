//! A set of integers stored as ranges, for completed lines and partitions.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// A set of numbers; as JSON `[[1, 40], [42, 60]]`, both ends included.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "Vec<(u64, u64)>", into = "Vec<(u64, u64)>")]
pub(crate) struct Ranges {
    /// Maps the first number of each range to its last. Invariant: no two ranges overlap or adjoin.
    spans: BTreeMap<u64, u64>,
}

impl Ranges {
    pub(crate) fn insert(&mut self, number: u64) {
        self.insert_span(number, number);
    }

    /// Adds all from `first` to `last`, both included.
    pub(crate) fn insert_span(&mut self, mut first: u64, mut last: u64) {
        while let Some((begin, end)) = self.touching(first, last) {
            self.spans.remove(&begin);
            first = first.min(begin);
            last = last.max(end);
        }
        self.spans.insert(first, last);
    }

    /// The last span that overlaps or adjoins these numbers.
    fn touching(&self, first: u64, last: u64) -> Option<(u64, u64)> {
        let (begin, end) = self.spans.range(..=last.saturating_add(1)).next_back()?;
        (end.saturating_add(1) >= first).then_some((*begin, *end))
    }

    pub(crate) fn contains(&self, number: u64) -> bool {
        self.spans.range(..=number).next_back().is_some_and(|(_, last)| number <= *last)
    }

    /// The number of integers in the set.
    pub(crate) fn count(&self) -> u64 {
        self.spans.iter().map(|(first, last)| last - first + 1).sum()
    }
}

impl From<Vec<(u64, u64)>> for Ranges {
    fn from(spans: Vec<(u64, u64)>) -> Self {
        let mut ranges = Self::default();
        for (first, last) in spans {
            ranges.insert_span(first.min(last), first.max(last));
        }
        ranges
    }
}

impl From<Ranges> for Vec<(u64, u64)> {
    fn from(ranges: Ranges) -> Self {
        ranges.spans.into_iter().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn json(ranges: &Ranges) -> String {
        serde_json::to_string(ranges).unwrap()
    }

    #[test]
    fn consecutive_numbers_merge_into_one_range() {
        let mut ranges = Ranges::default();
        for number in [5, 1, 2, 4, 9, 2] {
            ranges.insert(number);
        }
        assert_eq!(json(&ranges), "[[1,2],[4,5],[9,9]]");
        ranges.insert(3);
        assert_eq!((json(&ranges).as_str(), ranges.count()), ("[[1,5],[9,9]]", 6));
        let inside: Vec<u64> = (0..11).filter(|number| ranges.contains(*number)).collect();
        assert_eq!(inside, [1, 2, 3, 4, 5, 9]);
        assert_eq!(serde_json::from_str::<Ranges>(&json(&ranges)).unwrap(), ranges);
    }

    #[test]
    fn unordered_and_overlapping_ranges_are_normalised() {
        let ranges: Ranges =
            serde_json::from_str("[[9,4],[1,2],[3,5],[20,20],[19,18446744073709551615]]").unwrap();
        assert_eq!(json(&ranges), "[[1,9],[19,18446744073709551615]]");
    }
}

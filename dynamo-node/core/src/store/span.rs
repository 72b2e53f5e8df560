//! A span is a range of Merkle leaves. Splitting a partition's span recursively into sixteen gives its tree
//! (rule P15).
//!
//! Inner nodes are not stored: a span's hash is the sum of its in-memory leaves, mod 2^128.

use super::types::TokenRange;
use dynamo_types::token::Token;
use serde::{Deserialize, Serialize};

use super::change::{leaf_ends, leaf_of};

/// Children per span. A partition's tree has three levels below its root at Q=64, and two at Q=1,024.
pub const FAN_OUT: u32 = 16;

/// A contiguous range of Merkle leaves.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Span {
    pub first: u32,
    /// The number of leaves; at least one.
    pub leaves: u32,
}

impl Span {
    /// The leaves that cover a token range.
    pub fn of(arc: TokenRange) -> Self {
        let first = leaf_of(arc.first);
        let last = leaf_of(arc.last);
        Self { first, leaves: last.saturating_sub(first) + 1 }
    }

    pub fn is_leaf(self) -> bool {
        self.leaves <= 1
    }

    /// The child spans, in order.
    pub fn children(self) -> impl Iterator<Item = Self> {
        let each = self.leaves.div_ceil(FAN_OUT).max(1);
        let end = self.first.saturating_add(self.leaves);
        let cut = (0..self.leaves.div_ceil(each)).map(move |number| self.first + number * each);
        cut.map(move |first| Self { first, leaves: each.min(end - first) })
    }

    pub fn last(self) -> u32 {
        self.first.saturating_add(self.leaves.saturating_sub(1))
    }

    /// Whether `other` is non-empty and within this span.
    pub fn contains(self, other: Self) -> bool {
        let fits = other.first.checked_add(other.leaves).is_some_and(|end| end <= self.first + self.leaves);
        other.leaves > 0 && self.first <= other.first && fits
    }

    /// The first and the last token.
    pub fn ends(self) -> (Token, Token) {
        (leaf_ends(self.first).0, leaf_ends(self.last()).1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn span(first: u32, leaves: u32) -> Span {
        Span { first, leaves }
    }

    #[test]
    fn children_partition_their_span() {
        for whole in
            [span(0, 1 << 18), span(4_096, 4_096), span(32, 16), span(32, 2), span(100, 37), span(9, 1)]
        {
            let children: Vec<Span> = whole.children().collect();
            assert!(children.len() <= FAN_OUT as usize);
            assert!(children.iter().all(|child| whole.contains(*child)));
            let mut next = whole.first;
            for child in children {
                assert_eq!(child.first, next);
                next = child.last() + 1;
            }
            assert_eq!(next, whole.last() + 1);
        }
    }

    #[test]
    fn empty_and_overlapping_spans_are_not_contained() {
        let whole = span(16, 16);
        assert!(whole.contains(span(16, 16)));
        for outside in [span(15, 2), span(31, 2), span(20, 0), span(u32::MAX, 2)] {
            assert!(!whole.contains(outside), "{outside:?}");
        }
    }

    #[test]
    fn descent_reaches_the_leaves_in_three_levels() {
        let mut level = span(0, 1 << 12);
        let mut levels = 0;
        while !level.is_leaf() {
            level = level.children().next().unwrap();
            levels += 1;
        }
        assert_eq!(levels, 3);
    }
}

//! Sorting that is compiled once.
//!
//! The standard library compiles its sort anew for every closure, and for every iterator that is collected into a B-tree. That was a sixth
//! of what the core took to build. Use the standard ways where many thousands of items are sorted often.

use std::cmp::Ordering;

/// Stable sorting, with the results of `sort`, `sort_by` and `sort_by_key`.
pub trait Order<T> {
    /// Sorts by a comparison.
    fn order_by(&mut self, compare: impl FnMut(&T, &T) -> Ordering);

    /// Sorts by a key.
    fn order_by_key<K: Ord>(&mut self, mut key: impl FnMut(&T) -> K) {
        self.order_by(|left, right| key(left).cmp(&key(right)));
    }

    /// Sorts ascending.
    fn order(&mut self)
    where
        T: Ord,
    {
        self.order_by(T::cmp);
    }
}

impl<T> Order<T> for [T] {
    #[expect(clippy::indexing_slicing, reason = "only positions below the length are compared")]
    fn order_by(&mut self, mut compare: impl FnMut(&T, &T) -> Ordering) {
        for (left, right) in swaps(self.len(), &mut |left, right| compare(&self[left], &self[right])) {
            self.swap(left, right);
        }
    }
}

/// Which positions have to be exchanged, one pair after the other, to sort so many items.
#[expect(clippy::indexing_slicing, reason = "`sources` holds its own positions")]
fn swaps(len: usize, compare: &mut dyn FnMut(usize, usize) -> Ordering) -> Vec<(usize, usize)> {
    let mut swaps = Vec::new();
    if (1..len).all(|at| compare(at - 1, at).is_le()) {
        return swaps;
    }
    let mut sources: Vec<usize> = (0..len).collect();
    sources.sort_by(|&left, &right| compare(left, right));
    for start in 0..len {
        let mut at = start;
        loop {
            let source = std::mem::replace(&mut sources[at], at);
            if source == start {
                break;
            }
            swaps.push((at, source));
            at = source;
        }
    }
    swaps
}

/// `collect` for B-trees.
pub trait InsertAll: Iterator + Sized {
    /// Inserts the items into an empty collection, one by one.
    fn insert_all<C: Default + Extend<Self::Item> + IntoIterator<Item = Self::Item>>(self) -> C {
        let mut all = C::default();
        all.extend(self);
        all
    }
}

impl<I: Iterator> InsertAll for I {}

#[cfg(test)]
mod tests {
    use super::*;

    proptest::proptest! {
        #[test]
        fn it_sorts_as_the_stable_sort_does(mut ours: Vec<(u8, u8)>) {
            let mut model = ours.clone();
            ours.order_by_key(|item| item.0 / 16);
            model.sort_by_key(|item| item.0 / 16);
            assert_eq!(ours, model);
        }
    }
}

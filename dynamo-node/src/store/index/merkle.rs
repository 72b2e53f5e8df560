//! The Merkle leaves (rule P15), held in memory: 2^18 sums take 4 MiB.
//!
//! Each shard updates the leaves of its own rows. Inner nodes are computed on demand, as sums of leaves.

use std::sync::{PoisonError, RwLock};

use dynamo_core::store::change::LEAVES;

/// The number of lock stripes. It equals the maximum number of shards, so shards never contend.
pub(crate) const STRIPES: usize = 8;

const STRIPE_LEAVES: usize = LEAVES as usize / STRIPES;

pub(crate) struct Leaves(Vec<RwLock<Box<[u128]>>>);

impl Leaves {
    pub(crate) fn new(committed: &[u128]) -> Self {
        Self(committed.chunks(STRIPE_LEAVES).map(|run| RwLock::new(run.into())).collect())
    }

    /// The value of a leaf; zero if there is no such leaf.
    pub(crate) fn get(&self, leaf: u32) -> u128 {
        let (run, at) = place(leaf);
        let run = self.0.get(run).map(|run| run.read().unwrap_or_else(PoisonError::into_inner));
        run.and_then(|run| run.get(at).copied()).unwrap_or_default()
    }

    /// The wrapping sum of an inclusive range of leaves.
    pub(crate) fn sum(&self, first: u32, last: u32) -> u128 {
        let first = first as usize;
        let last = last as usize;
        let mut sum: u128 = 0;
        for (number, run) in self.0.iter().enumerate() {
            let begin = number * STRIPE_LEAVES;
            let within = first.saturating_sub(begin)..(last + 1).saturating_sub(begin).min(STRIPE_LEAVES);
            if within.is_empty() {
                continue;
            }
            let run = run.read().unwrap_or_else(PoisonError::into_inner);
            let leaves = run.get(within).unwrap_or_default();
            sum = leaves.iter().fold(sum, |sum, leaf| sum.wrapping_add(*leaf));
        }
        sum
    }

    /// Adds to a leaf, wrapping, and returns its new value.
    pub(crate) fn add(&self, leaf: u32, delta: u128) -> u128 {
        let (run, at) = place(leaf);
        let run = self.0.get(run).map(|run| run.write().unwrap_or_else(PoisonError::into_inner));
        let Some(mut run) = run else { return 0 };
        let Some(value) = run.get_mut(at) else { return 0 };
        *value = value.wrapping_add(delta);
        *value
    }
}

fn place(leaf: u32) -> (usize, usize) {
    let leaf = leaf as usize;
    (leaf / STRIPE_LEAVES, leaf % STRIPE_LEAVES)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sums_span_lock_stripes() {
        let leaves = Leaves::new(&vec![0; LEAVES as usize]);
        let run = u32::try_from(STRIPE_LEAVES).unwrap();
        let last = LEAVES - 1;
        let marked = [0, 5, run - 1, run, run + 1, 3 * run, last];
        for (leaf, value) in marked.into_iter().zip([u128::MAX, 10, 100, 1_000, 10_000, 100_000, 1_000_000]) {
            assert_eq!(leaves.add(leaf, value), value);
        }
        let spans =
            [(0, 0), (0, 5), (1, 4), (5, run), (run - 1, run - 1), (run, run + 1), (6, 3 * run), (0, last)];
        for (first, last) in spans {
            let expected = (first..=last).fold(0_u128, |sum, leaf| sum.wrapping_add(leaves.get(leaf)));
            assert_eq!(leaves.sum(first, last), expected, "{first} to {last}");
        }
        assert_eq!(leaves.sum(last, u32::MAX), 1_000_000, "there is nothing beyond");
    }
}

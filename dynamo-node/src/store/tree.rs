//! The Merkle leaves (rule P15), all of them in memory: 2^18 sums are 4 MiB.
//!
//! A lane adds to the leaves of its own rows, and the new value goes into the `ledger` with the
//! object's batch. Any thread may read. Inner nodes are not kept: a root is the sum of its leaves.

use std::sync::{PoisonError, RwLock};

use dynamo_core::store::change::LEAVES;

/// In how many runs the leaves are locked: as many as there can be lanes, so that two lanes never wait for one another.
pub(super) const RUNS: usize = 8;

const RUN_LEAVES: usize = LEAVES as usize / RUNS;

/// Every leaf.
pub(super) struct Leaves(Vec<RwLock<Box<[u128]>>>);

impl Leaves {
    /// As they were committed.
    pub(super) fn new(committed: &[u128]) -> Self {
        Self(committed.chunks(RUN_LEAVES).map(|run| RwLock::new(run.into())).collect())
    }

    /// The value of a leaf; zero if there is no such leaf.
    pub(super) fn get(&self, leaf: u32) -> u128 {
        let (run, at) = place(leaf);
        let run = self.0.get(run).map(|run| run.read().unwrap_or_else(PoisonError::into_inner));
        run.and_then(|run| run.get(at).copied()).unwrap_or_default()
    }

    /// The sum of leaves side by side, from one to another (both included), mod 2^128.
    pub(super) fn sum(&self, first: u32, last: u32) -> u128 {
        let (first, last) = (first as usize, last as usize);
        let mut sum: u128 = 0;
        for (number, run) in self.0.iter().enumerate() {
            let begin = number * RUN_LEAVES;
            let within = first.saturating_sub(begin)..(last + 1).saturating_sub(begin).min(RUN_LEAVES);
            if within.is_empty() {
                continue;
            }
            let run = run.read().unwrap_or_else(PoisonError::into_inner);
            let leaves = run.get(within).unwrap_or_default();
            sum = leaves.iter().fold(sum, |sum, leaf| sum.wrapping_add(*leaf));
        }
        sum
    }

    /// Adds to a leaf, mod 2^128, and says what it is now.
    pub(super) fn add(&self, leaf: u32, delta: u128) -> u128 {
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
    (leaf / RUN_LEAVES, leaf % RUN_LEAVES)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sum_is_that_of_its_leaves_across_the_borders_of_runs() {
        let leaves = Leaves::new(&vec![0; LEAVES as usize]);
        let run = u32::try_from(RUN_LEAVES).unwrap();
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

//! The Merkle leaves of one slice: which state of each the saved keys correspond to, and which have changed since.
//!
//! - A leaf has a digest if all members that a scan would read agree on it.
//! - A backup records a digest only if it was the same before and after reading.
//! - If a member was missing, a leaf's digest is valid for one purge epoch. The backup may hold a key that only that member
//!   had. Once the key is deleted and purged, the digest would match again and hide the deletion.
//!
//! To find deleted keys, a backup unpacks its earlier layers. The ring is divided into 64 parts, each with its own layers.
//! A part is read in full once it has 32 layers, its changes outweigh its first layer, or half of its leaves differ.

use std::collections::BTreeSet;
use std::iter::repeat_n;
use std::ops::RangeInclusive;

use dynamo_types::token::{LEAF_BITS, PartitionId, Partitions, leaf_of};
use dynamo_types::wire::protocol::{decode_plain, encode_plain};
use dynamo_types::wire::scan::LeafDigests;
use serde::Deserialize;

use crate::prelude::*;

pub(super) type LeafSet = BTreeSet<u32>;

pub(super) fn leaves_of(ring: Partitions, partition: PartitionId) -> RangeInclusive<u32> {
    leaf_of(ring.first_token(partition))..=leaf_of(ring.last_token(partition))
}

/// The inclusive ranges of adjacent leaves.
pub(super) fn runs(leaves: &LeafSet) -> Vec<(u32, u32)> {
    let leaves: Vec<u32> = leaves.iter().copied().collect();
    leaves
        .chunk_by(|left, right| left + 1 == *right)
        .filter_map(|run| Some((*run.first()?, *run.last()?)))
        .collect()
}

/// The state of a leaf on which the members that answered agree.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
struct Leaf {
    digest: u64,
    reap_epoch: u64,
    /// If not, the backup may have read a key that only the missing member had. Deleting and purging that key would restore the
    /// digest, so the digest then holds only within its purge epoch.
    has_all_members: bool,
}

/// The leaves of a slice. `None`: unknown or in doubt.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Leaves {
    first: u32,
    states: Vec<Option<Leaf>>,
}

impl Leaves {
    /// What the cluster has reported for a range of leaves.
    pub(super) fn reported(range: RangeInclusive<u32>, pages: &[LeafDigests]) -> Self {
        let mut leaves = Self { first: *range.start(), states: range.clone().map(|_| None).collect() };
        for page in pages {
            let LeafDigests { reap_epoch, has_all_members, .. } = *page;
            let state = |digest| Leaf { digest, reap_epoch, has_all_members };
            (page.first..=page.last.min(*range.end())).for_each(|leaf| leaves.set(leaf, Some(state(0))));
            page.digests.iter().for_each(|&(leaf, digest)| leaves.set(leaf, digest.map(state)));
        }
        leaves
    }

    fn get(&self, leaf: u32) -> Option<Leaf> {
        *self.states.get(leaf.checked_sub(self.first)? as usize)?
    }

    fn set(&mut self, leaf: u32, state: Option<Leaf>) {
        if let Some(slot) = leaf.checked_sub(self.first).and_then(|index| self.states.get_mut(index as usize))
        {
            *slot = state;
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.states.iter().all(Option::is_none)
    }

    /// Whether the keys that were saved with `saved` are still current in a leaf.
    pub(super) fn is_unchanged(&self, saved: &Self, leaf: u32) -> bool {
        self.get(leaf).zip(saved.get(leaf)).is_some_and(|(now, saved)| {
            now.digest == saved.digest && (saved.has_all_members || now.reap_epoch == saved.reap_epoch)
        })
    }

    /// The states to save, given those from before the backup read some leaves. A leaf that was read must be the same `after`
    /// that. One that was neither read nor `unchanged` is not in the backup.
    pub(super) fn settled(&self, saved: &Self, unchanged: &LeafSet, read: &LeafSet, after: &Self) -> Self {
        let settle = |leaf: u32| {
            let before = self.get(leaf)?;
            let has_all_members = if read.contains(&leaf) {
                let after = after
                    .get(leaf)
                    .filter(|after| (after.digest, after.reap_epoch) == (before.digest, before.reap_epoch))?;
                before.has_all_members && after.has_all_members
            } else if unchanged.contains(&leaf) {
                saved.get(leaf)?.has_all_members || before.has_all_members
            } else {
                return None;
            };
            Some(Leaf { has_all_members, ..before })
        };
        Self { first: self.first, states: (self.first..).take(self.states.len()).map(settle).collect() }
    }

    /// Run-length encoded, since the leaves of a small cluster are nearly all empty. The id keeps two series of backups from sharing
    /// a file, which either may remove.
    pub(super) fn encode(&self, backup_id: &str) -> Vec<u8> {
        let runs = self.states.chunk_by(PartialEq::eq).map(|run| (run.len(), run.first().copied().flatten()));
        encode_plain(&(backup_id, self.first, runs.collect::<Vec<_>>())).into()
    }

    pub(super) fn decode(bytes: &[u8]) -> Option<Self> {
        let (_, first, runs): (String, u32, Vec<(u32, Option<Leaf>)>) = decode_plain("leaves", bytes).ok()?;
        let end = runs.iter().try_fold(first, |end, &(length, _)| end.checked_add(length))?;
        let states = runs.into_iter().flat_map(|(length, state)| repeat_n(state, length as usize));
        (end <= 1 << LEAF_BITS).then(|| Self { first, states: states.collect() })
    }
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::*;

    fn reported(digests: &[(u32, Option<u64>)], reap_epoch: u64, has_all_members: bool) -> Leaves {
        let mut page = LeafDigests::default();
        page.first = 8;
        page.last = 14;
        page.digests = digests.to_vec();
        page.reap_epoch = reap_epoch;
        page.has_all_members = has_all_members;
        Leaves::reported(8..=15, &[page])
    }

    fn changed(now: &Leaves, saved: &Leaves) -> Vec<u32> {
        (8..=15).filter(|&leaf| !now.is_unchanged(saved, leaf)).collect()
    }

    #[test]
    fn leaves_that_differ_are_in_doubt_or_were_not_reported_count_as_changed() {
        let saved = reported(&[(9, Some(1)), (10, Some(2)), (11, None), (12, Some(3))], 0, true);
        let now = reported(&[(8, Some(5)), (9, Some(1)), (11, None), (12, None)], 7, false);
        assert_eq!(changed(&now, &saved), [8, 10, 11, 12, 15]);
    }

    #[test]
    fn a_leaf_that_changes_while_it_is_read_is_read_again_even_if_it_changes_back() {
        let before = reported(&[], 0, true);
        let read = (8..=15).collect();
        let saved =
            before.settled(&Leaves::default(), &LeafSet::new(), &read, &reported(&[(9, Some(1))], 0, true));
        assert_eq!(changed(&before, &saved), [9, 15]);
    }

    #[test]
    fn only_the_leaves_read_during_an_outage_are_read_again_after_a_purge() {
        let healthy = reported(&[], 0, true);
        let outage = reported(&[(9, Some(1))], 0, false);
        let unchanged = (8..=14).filter(|&leaf| leaf != 9).collect();
        let saved = outage.settled(&healthy, &unchanged, &[9].into(), &outage);
        assert_eq!(changed(&outage, &saved), [15]);
        assert_eq!(changed(&reported(&[(9, Some(1))], 2, true), &saved), [9, 15]);
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..ProptestConfig::default() })]

        #[test]
        fn files_round_trip_and_garbage_is_harmless(
            digests in vec((8..16_u32, prop::option::of(0..3_u64)), 0..8),
            garbage in vec(any::<u8>(), 0..12),
        ) {
            let leaves = reported(&digests, 3, true);
            prop_assert_eq!(Leaves::decode(&leaves.encode("id")), Some(leaves));
            prop_assert!(Leaves::decode(&garbage).is_none_or(|leaves| leaves.states.len() <= 1 << LEAF_BITS));
        }
    }
}

//! The smallest R and W over the cluster's and all buckets' settings.
//!
//! Every partition holds rows of every bucket. So these minimums determine the fence of a moving partition
//! (rule P14), and how many owners a new or restarted replica must catch up with (rule P7).
//!
//! The guarantees do not cover a request with a lower `r` or `w` of its own: during a ring change or after a
//! restart, it may reach only a stale replica. Nor does raising W affect earlier writes.

use shared::id::BucketId;

use super::ClusterState;

impl ClusterState {
    /// Whether every member can take part in per-key consensus (rule P17).
    pub fn has_consensus(&self) -> bool {
        self.protocol.number() >= 3
    }

    /// How many of a key's owners make a majority.
    pub fn key_majority(&self) -> u8 {
        self.quorum.n() / 2 + 1
    }

    /// How many old owners must refuse an older phase before the next may be used: so that neither W nor R of them can
    /// still be reached by who knows only the older (rule P14).
    pub fn fence(&self, old_owners: usize) -> usize {
        (old_owners + 1).saturating_sub(usize::from(self.quorum_least()))
    }

    /// The smallest number of nodes that a request may need: W of the cluster or of a bucket, or R where the two overlap. An R
    /// that does not overlap with W promises nothing that a fence could keep.
    pub fn quorum_least(&self) -> u8 {
        let n = self.quorum.n();
        let least = self.settings().map(|(r, w)| if r + w > n { r.min(w) } else { w }).min();
        least.unwrap_or(self.quorum.w())
    }

    /// The smallest number of owners that an acknowledged write of any bucket is on.
    pub fn write_quorum_least(&self) -> u8 {
        self.settings().map(|(_, w)| w).min().unwrap_or(self.quorum.w())
    }

    /// The W of a bucket; the cluster's where it has none of its own, or there is no such bucket.
    pub fn write_quorum_of(&self, bucket: BucketId) -> u8 {
        let own = self.buckets.get(&bucket).and_then(|bucket| bucket.w);
        own.unwrap_or(self.quorum.w())
    }

    /// R and W of the cluster, of every bucket, and of consensus.
    fn settings(&self) -> impl Iterator<Item = (u8, u8)> + '_ {
        let (r, w) = (self.quorum.r(), self.quorum.w());
        let of_buckets =
            self.buckets.values().map(move |bucket| (bucket.r.unwrap_or(r), bucket.w.unwrap_or(w)));
        let of_consensus = self.has_consensus().then(|| (self.key_majority(), self.key_majority()));
        std::iter::once((r, w)).chain(of_buckets).chain(of_consensus)
    }
}

#[cfg(test)]
pub(super) mod tests {

    use shared::id::ClusterId;
    use shared::level::Durability;
    use shared::map::Bucket;
    use shared::quorum::Quorum;
    use shared::token::Partitions;

    use super::*;
    use crate::ring::Ring;
    use crate::state::First;

    /// A cluster with these settings, and a bucket for each of the others.
    pub(in crate::state) fn state(
        quorum: (u8, u8, u8),
        buckets: &[(Option<u8>, Option<u8>)],
    ) -> ClusterState {
        let bucket = |(id, &(r, w)): (u64, &(Option<u8>, Option<u8>))| {
            let plain = Bucket::plain(format!("b{id}").parse().unwrap());
            (BucketId(id), Bucket { r, w, ..plain })
        };
        let partitions = Partitions::new(8).unwrap();
        First {
            cluster: ClusterId(1),
            name: "c".parse().unwrap(),
            lineage: 1,
            members: std::collections::BTreeMap::new(),
            partitions,
            ring: Ring::new(vec![Vec::new(); 8]),
            quorum: Quorum::new(quorum.0, quorum.1, quorum.2).unwrap(),
            strict: false,
            durability: Durability::Synced,
            value_bytes_max: 1_024,
            buckets: (1..).zip(buckets).map(bucket).collect(),
        }
        .into()
    }

    #[test]
    fn the_fence_reckons_with_the_least_r_and_w_that_anything_is_promised_for() {
        assert_eq!(state((3, 2, 2), &[(None, None)]).fence(3), 2);
        assert_eq!(state((3, 2, 2), &[(None, None), (None, Some(1))]).fence(3), 3, "a bucket writes to one");
        assert_eq!(state((3, 2, 2), &[(Some(1), Some(3))]).fence(3), 3, "a bucket reads of one, and may");
        assert_eq!(
            state((3, 2, 2), &[(Some(1), None)]).fence(3),
            2,
            "reading of one of two promises nothing"
        );
        assert_eq!(state((3, 1, 3), &[]).fence(3), 3, "the cluster's own");
        assert_eq!(state((3, 2, 2), &[(Some(3), Some(3))]).fence(3), 2, "more than the cluster's is no less");
        assert_eq!(state((3, 2, 2), &[]).fence(2), 1, "as many as there are old owners");
    }

    #[test]
    fn a_write_is_on_as_few_as_its_bucket_says() {
        let state = state((3, 2, 2), &[(None, Some(1)), (None, Some(3)), (None, None)]);
        let of = [1, 2, 3, 9].map(|bucket| state.write_quorum_of(BucketId(bucket)));
        assert_eq!((of, state.write_quorum_least()), ([1, 3, 2, 2], 1));
    }
}

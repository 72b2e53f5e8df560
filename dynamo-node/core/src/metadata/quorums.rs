//! The R and W of a replica list, and the smallest ones over the cluster's and all buckets' settings.
//!
//! Every partition holds rows of every bucket. So these minimums determine the fence of a moving partition
//! (rule P14), and how many owners a new or restarted replica must catch up with (rule P7).
//!
//! The guarantees do not cover a request with a lower `r` or `w` of its own: during a ring change or after a
//! restart, it may reach only a stale replica. Nor does raising W affect earlier writes.

use dynamo_types::id::{BucketId, NodeId};
use dynamo_types::map::{Bucket, ConflictPolicy};
use dynamo_types::quorum::{NotAQuorum, Quorum};

use super::ClusterState;

/// The R and W of a bucket or a request, at any replication factor.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Quorums {
    cluster: Quorum,
    /// At the cluster's replication factor.
    nominal: Quorum,
    r: Source,
    w: Source,
}

/// Where an R or W was set.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Source {
    Cluster,
    Bucket,
    Request,
}

impl Quorums {
    /// A request's `r` and `w` override its bucket's, which override the cluster's.
    pub fn of(cluster: Quorum, bucket: &Bucket, r: Option<u8>, w: Option<u8>) -> Result<Self, NotAQuorum> {
        let source = |request: Option<u8>, bucket: Option<u8>| match (request, bucket) {
            (Some(_), _) => Source::Request,
            (None, Some(_)) => Source::Bucket,
            (None, None) => Source::Cluster,
        };
        let nominal = cluster.with(r.or(bucket.r), w.or(bucket.w))?;
        Ok(Self { cluster, nominal, r: source(r, bucket.r), w: source(w, bucket.w) })
    }

    /// At the cluster's replication factor.
    pub fn nominal(self) -> Quorum {
        self.nominal
    }

    /// For a replica list.
    pub fn for_list(self, state: &ClusterState, list: &[NodeId]) -> Quorum {
        self.at(state.factor_of(list))
    }

    /// At replication factor `n`.
    pub fn at(self, n: u8) -> Quorum {
        let Self { cluster, nominal, .. } = self;
        if n == cluster.n() {
            return nominal;
        }
        let resized = cluster.resized(n).unwrap_or(cluster);
        let count = |source, count: u8, default| match source {
            Source::Cluster => default,
            Source::Bucket => count.min(n),
            // Its client meant a share of the cluster's N, such as a majority, and must not get fewer replicas either.
            Source::Request => count.min(n).max(cluster.scale(count, n)),
        };
        let r = count(self.r, nominal.r(), resized.r());
        let w = count(self.w, nominal.w(), resized.w());
        resized.with(Some(r), Some(w)).unwrap_or(resized)
    }
}

impl ClusterState {
    /// Whether puts and updates take turns in a bucket. With R+W<=N an update could miss the previous write
    /// anyway.
    pub fn is_ordered(&self, bucket: BucketId) -> bool {
        let overlaps = |bucket: &Bucket| self.quorum.with(bucket.r, bucket.w).is_ok_and(Quorum::overlaps);
        self.is_convergent(bucket) && self.buckets.get(&bucket).is_some_and(overlaps)
    }

    /// Whether a linearizable bucket may have been last-writer-wins before, and so have had plain writes.
    pub(crate) fn is_converted(&self, bucket: BucketId) -> bool {
        let was_lww = |bucket: &Bucket| bucket.conflict_policy == ConflictPolicy::Lww;
        self.is_linearizable(bucket) && self.buckets.get(&bucket).is_some_and(was_lww)
    }

    /// A majority at the cluster's replication factor.
    pub fn key_majority(&self) -> u8 {
        self.quorum.n() / 2 + 1
    }

    /// N of a replica list, with the cluster's R and W for it.
    pub fn quorum_of(&self, list: &[NodeId]) -> Quorum {
        let n = self.factor_of(list);
        if n == self.quorum.n() { self.quorum } else { self.quorum.resized(n).unwrap_or(self.quorum) }
    }

    /// Like [`Self::quorum_of`], with the bucket's own R and W if it has any.
    pub fn bucket_quorum(&self, list: &[NodeId], bucket: BucketId) -> Quorum {
        let quorum = self.quorum_of(list);
        self.buckets.get(&bucket).and_then(|bucket| quorum.with(bucket.r, bucket.w).ok()).unwrap_or(quorum)
    }

    /// How many owners on a list must have a record before a hint of it may be dropped.
    pub fn handoff_quorum(&self, list: &[NodeId], bucket: BucketId) -> u8 {
        self.bucket_quorum(list, bucket).w().max(self.quorum_of(list).w())
    }

    /// The smallest quorum on a list over the cluster and all buckets. An R with R+W<=N is ignored, since it
    /// gives no guarantee for a fence to preserve.
    pub fn min_quorum(&self, list: &[NodeId]) -> u8 {
        let n = self.factor_of(list);
        self.settings(list).map(|(r, w)| if r + w > n { r.min(w) } else { w }).fold(n, u8::min)
    }

    /// The minimum number of a list's owners that hold an acknowledged write, over all buckets.
    pub fn min_write_quorum(&self, list: &[NodeId]) -> u8 {
        self.settings(list).map(|(_, w)| w).fold(self.factor_of(list), u8::min)
    }

    /// The same over all partitions.
    pub fn lowest_write_quorum(&self) -> u8 {
        self.ring.lists().iter().map(|list| self.min_write_quorum(list)).min().unwrap_or(1)
    }

    /// R and W of the cluster, of every bucket, and of consensus.
    fn settings(&self, list: &[NodeId]) -> impl Iterator<Item = (u8, u8)> + use<'_> {
        let quorum = self.quorum_of(list);
        let r = quorum.r();
        let w = quorum.w();
        let majority = quorum.n() / 2 + 1;
        let of_buckets =
            self.buckets.values().map(move |bucket| (bucket.r.unwrap_or(r), bucket.w.unwrap_or(w)));
        [(r, w), (majority, majority)].into_iter().chain(of_buckets)
    }
}

#[cfg(test)]
pub(super) mod tests {

    use dynamo_types::id::ClusterId;
    use dynamo_types::level::Durability;
    use dynamo_types::token::Partitions;

    use super::*;
    use crate::metadata::InitialState;
    use crate::ring::Ring;

    /// A cluster with this N, R and W, and one bucket for each pair of R and W overrides.
    pub(in crate::metadata) fn state(
        quorum: (u8, u8, u8),
        buckets: &[(Option<u8>, Option<u8>)],
    ) -> ClusterState {
        let bucket = |(id, &(r, w)): (u64, &(Option<u8>, Option<u8>))| {
            let plain = Bucket::plain(format!("b{id}").parse().unwrap());
            (BucketId(id), Bucket { r, w, ..plain })
        };
        let partitions = Partitions::new(8).unwrap();
        InitialState {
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

    impl ClusterState {
        /// How many owners of one site make a fence.
        fn fence(&self, owners: &[NodeId]) -> usize {
            owners.len() + 1 - usize::from(self.min_quorum(owners))
        }
    }

    fn list(length: u64) -> Vec<NodeId> {
        (1..=length).map(NodeId).collect()
    }

    #[test]
    fn the_fence_uses_the_smallest_guaranteed_quorum() {
        assert_eq!(state((3, 2, 2), &[(None, None)]).fence(&list(3)), 2);
        assert_eq!(
            state((3, 2, 2), &[(None, None), (None, Some(1))]).fence(&list(3)),
            3,
            "a bucket writes to one"
        );
        assert_eq!(
            state((3, 2, 2), &[(Some(1), Some(3))]).fence(&list(3)),
            3,
            "a bucket reads of one, and may"
        );
        assert_eq!(
            state((3, 2, 2), &[(Some(1), None)]).fence(&list(3)),
            2,
            "reading of one of two promises nothing"
        );
        assert_eq!(state((3, 1, 3), &[]).fence(&list(3)), 3, "the cluster's own");
        assert_eq!(
            state((3, 2, 2), &[(Some(3), Some(3))]).fence(&list(3)),
            2,
            "more than the cluster's is no less"
        );
        assert_eq!(state((3, 2, 2), &[]).fence(&list(2)), 1, "as many as there are old owners");
    }

    #[test]
    fn the_minimum_write_quorum_covers_all_buckets() {
        let state = state((3, 2, 2), &[(None, Some(1)), (None, Some(3)), (None, None)]);
        let of = [1, 2, 3, 9].map(|bucket| state.bucket_quorum(&list(3), BucketId(bucket)).w());
        assert_eq!((of, state.min_write_quorum(&list(3))), ([1, 3, 2, 2], 1));
    }

    #[test]
    fn each_list_has_the_quorums_of_its_own_replication_factor() {
        let mut state = state((3, 2, 2), &[(None, None), (Some(3), Some(3))]);
        state.replication.other_factors.insert(5);
        let of = |bucket, r, length| {
            let quorums = Quorums::of(state.quorum, &state.buckets[&BucketId(bucket)], r, None).unwrap();
            <(u8, u8, u8)>::from(quorums.for_list(&state, &list(length)))
        };
        assert_eq!((of(1, None, 3), of(1, None, 5)), ((3, 2, 2), (5, 3, 3)));
        assert_eq!(of(1, None, 2), (3, 2, 2), "an under-replicated list");
        assert_eq!(of(2, None, 5), (5, 3, 3), "a bucket's own numbers stay");
        assert_eq!([1, 2, 3].map(|r| of(1, Some(r), 5).1), [1, 3, 5], "a request's keep their meaning");
        assert_eq!((state.fence(&list(3)), state.fence(&list(5))), (2, 3));
    }
}

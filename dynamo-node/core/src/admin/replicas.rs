//! Checks that buckets' own R and W suit a replication factor that the cluster is to have, or partly has.

use std::collections::BTreeMap;

use dynamo_types::error::Failure;
use dynamo_types::id::BucketId;
use dynamo_types::map::Bucket;
use dynamo_types::quorum::Quorum;

use crate::metadata::ClusterState;

/// The first bucket whose own R or W would exceed the N of `other`, or would stop overlapping under it, and why.
pub(super) fn incompatible_bucket(
    buckets: &BTreeMap<BucketId, Bucket>,
    cluster: Quorum,
    other: Quorum,
) -> Option<(&Bucket, String)> {
    buckets.values().find_map(|bucket| {
        let why = match other.with(bucket.r, bucket.w) {
            Err(error) => format!("has {}={}, above", error.name.to_uppercase(), error.given),
            Ok(own) if !own.overlaps() && cluster.with(bucket.r, bucket.w).is_ok_and(Quorum::overlaps) => {
                format!("would have R={} and W={}, so reads could miss writes at", own.r(), own.w())
            }
            Ok(_) => return None,
        };
        Some((bucket, format!("bucket {} {why} replication factor {}", bucket.name, other.n())))
    })
}

/// Refuses new settings that suit only some of the partitions.
pub(super) fn check_mixed(next: &ClusterState) -> Result<(), Failure> {
    for &n in &next.replication.other_factors {
        if let Some((_, why)) = incompatible_bucket(&next.buckets, next.quorum, next.quorum.resized(n)?) {
            let reason = format!(
                "{why}, which some partitions have or are moving to; nothing was changed: choose R and W \
                 that suit both factors, or finish the change of the replication factor first (`op list`)"
            );
            return Err(Failure::Refused { reason });
        }
    }
    Ok(())
}

//! Resolves a request's settings: its own override the bucket's, which override the cluster's.

use dynamo_types::error::Failure;
use dynamo_types::id::BucketId;
use dynamo_types::level::Durability;
use dynamo_types::map::{Bucket, ConflictPolicy};
use dynamo_types::wire::update::Convergent;

use crate::metadata::ClusterState;
use crate::metadata::quorums::Quorums;

/// The effective settings of a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Settings {
    pub(super) quorums: Quorums,
    pub(super) strict: bool,
    pub(super) durability: Durability,
    pub(super) policy: ConflictPolicy,
    pub(super) value_bytes_max: u64,
    pub(super) time_to_live_ms: Option<u64>,
    pub(super) siblings_max: u32,
}

/// The settings that a request specifies itself.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Overrides {
    pub(super) r: Option<u8>,
    pub(super) w: Option<u8>,
    pub(super) strict: Option<bool>,
    pub(super) durability: Option<Durability>,
}

impl From<Convergent> for Overrides {
    fn from(Convergent { r, w, strict, durability, .. }: Convergent) -> Self {
        Self { r, w, strict, durability }
    }
}

impl Settings {
    /// Resolves the settings. Fails if the bucket is unknown, or R or W is out of range.
    pub(super) fn of(state: &ClusterState, bucket: BucketId, overrides: Overrides) -> Result<Self, Failure> {
        let bucket: &Bucket = state.buckets.get(&bucket).ok_or(Failure::UnknownBucket)?;
        Ok(Self {
            quorums: Quorums::of(state.quorum, bucket, overrides.r, overrides.w)?,
            strict: overrides.strict.or(bucket.strict).unwrap_or(state.strict),
            durability: overrides.durability.or(bucket.durability).unwrap_or(state.durability),
            policy: bucket.conflict_policy,
            value_bytes_max: bucket.value_bytes_max.unwrap_or(u64::MAX).min(state.value_bytes_max),
            time_to_live_ms: bucket.time_to_live_ms,
            siblings_max: bucket.siblings_max.unwrap_or(state.siblings_max),
        })
    }
}

//! Resolves a request's settings: its own override the bucket's, which override the cluster's.

use dynamo_types::error::Failure;
use dynamo_types::id::{BucketId, NodeId};
use dynamo_types::level::Durability;
use dynamo_types::map::{Bucket, ConflictPolicy};
use dynamo_types::wire::client::Put;
use dynamo_types::wire::update::Convergent;

use crate::metadata::ClusterState;
use crate::metadata::quorums::Quorums;
use crate::record::row::Row;
use crate::view::View;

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
    /// Whether fallbacks count only beside a majority of the owners.
    pub(super) needs_majority: bool,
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

impl From<&Put> for Overrides {
    fn from(put: &Put) -> Self {
        Self { r: None, w: put.w, strict: put.strict, durability: put.durability }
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
            needs_majority: false,
        })
    }

    /// The settings of a convergent update. Its results can be exact only if its bucket's reads are.
    pub(super) fn of_convergent(
        state: &ClusterState,
        bucket: BucketId,
        quorums: Convergent,
    ) -> Result<Self, Failure> {
        let settings = Self::of(state, bucket, quorums.into())?;
        let quorum = settings.quorums.nominal();
        let majority = state.key_majority();
        if !quorums.needs_majority || quorum.r() < majority || !quorum.overlaps() {
            return Ok(settings);
        }
        // A higher R would only make it depend on more owners.
        let r = if quorum.r() > majority && quorum.w() >= majority { Some(majority) } else { quorums.r };
        let settings = Self::of(state, bucket, Overrides { r, ..quorums.into() })?;
        Ok(Self { needs_majority: true, ..settings })
    }

    /// Whether W nodes respond that could store a row.
    pub(super) fn has_responsive_quorum(self, view: View<'_>, row: &Row) -> bool {
        let owners = view.local_readers_of(row);
        let counts =
            |node: &NodeId| view.members.is_responsive(*node) && (!self.strict || owners.contains(node));
        view.local_members().filter(counts).count()
            >= usize::from(self.quorums.for_list(view.state(), owners).w())
    }
}

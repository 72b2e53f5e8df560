//! Converts between the current settings and their stored form.
//!
//! The metadata is hashed, so its encoding cannot change: the settings that later releases added stay in fields of
//! their own.

use std::collections::BTreeMap;

use dynamo_types::id::BucketId;
use dynamo_types::wire::observed::background::BackgroundSettings;
use dynamo_types::wire::options::BucketOptions;
use dynamo_types::wire::settings::{BucketConfig, ClusterConfig};
use dynamo_types::wire::types::CollectionLimits;
use serde::{Deserialize, Serialize};

use super::ClusterState;

/// The cluster-wide settings that protocol 3 added.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tuning {
    background: BackgroundSettings,
}

/// Has no entry for a bucket with the defaults, so that older protocols can encode the metadata.
pub(super) type BucketAdditions = BTreeMap<BucketId, BucketOptions>;

impl ClusterState {
    /// The cluster-wide settings.
    pub fn config(&self) -> ClusterConfig {
        let mut config = ClusterConfig::default();
        config.r = self.quorum.r();
        config.w = self.quorum.w();
        config.strict = self.strict;
        config.durability = self.durability;
        config.value_bytes_max = self.value_bytes_max;
        config.siblings_max = self.siblings_max;
        config.background = Some(self.background());
        config.no_primary_zones = Some(self.no_primary_zones.clone());
        config.local_quorums = Some(self.local_quorums);
        config
    }

    /// The pacing of background work.
    pub fn background(&self) -> BackgroundSettings {
        self.tuning.background
    }

    pub(crate) fn set_background(&mut self, background: BackgroundSettings) {
        self.tuning.background = background;
    }

    pub fn bucket_config(&self, id: BucketId) -> Option<BucketConfig> {
        let mut config = BucketConfig::from_parts(self.buckets.get(&id)?.clone(), self.options_of(id));
        config.collection_limits = self.collection_limits_of(id);
        config.local_conditions = self.local_conditions.contains(&id);
        Some(config)
    }

    pub fn collection_limits_of(&self, id: BucketId) -> CollectionLimits {
        self.collection_limits.get(&id).copied().unwrap_or_default()
    }

    /// A bucket's quota and linearizability. Unlike [`Self::bucket_config`], it is cheap enough for every request.
    pub fn options_of(&self, id: BucketId) -> BucketOptions {
        self.bucket_options.get(&id).copied().unwrap_or_default()
    }

    /// Creates or replaces a bucket, without validation.
    pub fn set_bucket(&mut self, id: BucketId, config: BucketConfig) {
        self.remove_bucket(id);
        if config.collection_limits != CollectionLimits::DEFAULT {
            self.collection_limits.insert(id, config.collection_limits);
        }
        self.local_conditions.extend(config.local_conditions.then_some(id));
        let (bucket, options) = config.into_parts();
        self.buckets.insert(id, bucket);
        if options != BucketOptions::default() {
            self.bucket_options.insert(id, options);
        }
    }

    pub(crate) fn remove_bucket(&mut self, id: BucketId) {
        self.buckets.remove(&id);
        self.collection_limits.remove(&id);
        self.bucket_options.remove(&id);
        self.local_conditions.remove(&id);
    }
}

//! Converts between the settings of a cluster and their stored form, which is the same in the manifests of all releases.

use dynamo_types::level::Durability;
use dynamo_types::map::Bucket;
use dynamo_types::wire::options::BucketOptions;
use dynamo_types::wire::settings::{BucketConfig, ClusterConfig};
use dynamo_types::wire::types::CollectionLimits;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

#[derive(Serialize)]
struct StoredCluster {
    r: u8,
    w: u8,
    strict: bool,
    durability: Durability,
    value_bytes_max: u64,
    siblings_max: u32,
}

#[derive(Serialize, Deserialize)]
struct StoredBucket {
    settings: Bucket,
    #[serde(default)]
    options: BucketOptions,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    collection_limits: Option<CollectionLimits>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    local_conditions: bool,
}

pub(super) fn write_bucket<S: Serializer>(bucket: &BucketConfig, to: S) -> Result<S::Ok, S::Error> {
    let (settings, options) = bucket.clone().into_parts();
    let collection_limits =
        Some(bucket.collection_limits).filter(|limits| *limits != CollectionLimits::DEFAULT);
    StoredBucket { settings, options, collection_limits, local_conditions: bucket.local_conditions }
        .serialize(to)
}

pub(super) fn read_bucket<'de, D: Deserializer<'de>>(from: D) -> Result<BucketConfig, D::Error> {
    let stored = StoredBucket::deserialize(from)?;
    let mut bucket = BucketConfig::from_parts(stored.settings, stored.options);
    bucket.collection_limits = stored.collection_limits.unwrap_or_default();
    bucket.local_conditions = stored.local_conditions;
    Ok(bucket)
}

pub(super) fn write_cluster<S: Serializer>(config: &ClusterConfig, to: S) -> Result<S::Ok, S::Error> {
    let ClusterConfig { r, w, strict, durability, value_bytes_max, siblings_max, .. } = *config;
    StoredCluster { r, w, strict, durability, value_bytes_max, siblings_max }.serialize(to)
}

/// Completes an entry of the routing map, which may be newer than the report of the bucket.
pub(super) fn bucket_config(entry: &Bucket, reported: Option<&BucketConfig>) -> BucketConfig {
    let options = reported.map(|config| config.clone().into_parts().1);
    let mut bucket = BucketConfig::from_parts(entry.clone(), options.unwrap_or_default());
    bucket.collection_limits = reported.map_or_default(|config| config.collection_limits);
    bucket.local_conditions = reported.is_some_and(|config| config.local_conditions);
    bucket
}

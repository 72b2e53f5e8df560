//! Keys, bytes and quota by bucket, and the largest keys.

use std::cmp::Reverse;

use dynamo_types::id::BucketId;
use dynamo_types::wire::usage::{BucketUsage, KeySize};
use serde::Serialize;

use crate::model::latency::share;
use crate::model::scene::Scene;
use crate::text;

/// The cluster's buckets.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct Buckets {
    /// Whether some partitions could not be counted.
    pub is_estimate: bool,
    /// Largest first.
    pub rows: Vec<BucketRow>,
}

/// One bucket. Sizes count one replica, uncompressed.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct BucketRow {
    #[serde(skip)]
    pub id: BucketId,
    pub name: String,
    /// Keys with a value.
    pub keys: u64,
    /// The size of the keys and their values.
    pub bytes: u64,
    /// The limit on `keys`.
    pub quota_keys: Option<u64>,
    /// The limit on `bytes`.
    pub quota_bytes: Option<u64>,
    /// The share used of the tighter limit.
    pub quota_share: Option<f64>,
    /// Whether writes are refused.
    pub is_over_quota: bool,
}

/// The last scan for the largest keys.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct LargestKeys {
    /// The bucket; `None` for all.
    pub bucket: Option<String>,
    /// When it ended, in Unix milliseconds; `None` if there is no result yet.
    pub at_ms: Option<u64>,
    /// Why it failed.
    pub error: Option<String>,
    /// Largest first.
    pub rows: Vec<KeyRow>,
}

/// A large key.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct KeyRow {
    pub bucket: String,
    /// The key, escaped.
    pub key: String,
    /// The size of the key and its values.
    pub bytes: u64,
    /// How many values it has.
    pub siblings: u64,
}

impl Buckets {
    /// `None` if no node had reported them.
    pub fn of(scene: &Scene<'_>) -> Option<Self> {
        let report = scene.app.state.reports.usage.at(scene.reported_ms)?;
        let mut rows: Vec<_> = report.buckets.iter().map(row).collect();
        rows.sort_by_key(|row| Reverse(row.bytes));
        Some(Self { is_estimate: report.is_estimate || scene.live().next().is_none(), rows })
    }
}

fn row(bucket: &BucketUsage) -> BucketRow {
    let usage = bucket.usage;
    let quota = bucket.options.quota;
    let limits = [(usage.keys, quota.keys), (usage.bytes, quota.bytes)].into_iter();
    BucketRow {
        id: bucket.id,
        name: bucket.name.to_string(),
        keys: usage.keys,
        bytes: usage.bytes,
        quota_keys: quota.keys,
        quota_bytes: quota.bytes,
        quota_share: limits.filter_map(|(used, limit)| Some(share(used, limit?.max(1)))).reduce(f64::max),
        is_over_quota: bucket.is_over_quota(),
    }
}

impl LargestKeys {
    /// For the selected bucket. A scan describes the time at which it ran, whatever time is displayed.
    pub fn of(scene: &Scene<'_>) -> Self {
        let state = &scene.app.state;
        let scope = scene.app.ui.scope;
        let name = |id: BucketId| {
            let bucket = state.latest.map.as_ref().and_then(|map| map.buckets.get(&id));
            bucket.map_or_else(|| id.to_string(), |bucket| bucket.name.to_string())
        };
        let row = |size: &KeySize| KeyRow {
            bucket: name(size.bucket),
            key: text::key(size.key.as_bytes()),
            bytes: size.bytes,
            siblings: size.siblings,
        };
        // A recording cannot scan, so without a selection it shows whichever scan it has.
        let takes_any = scene.app.settings.is_replay && scope.bucket.is_none();
        let (at_ms, scan) =
            state.reports.scans.newest_first().find(|(_, scan)| takes_any || scan.scope == scope).unzip();
        Self {
            bucket: scan.as_ref().map_or(scope, |scan| scan.scope).bucket.map(name),
            at_ms,
            rows: scan.iter().flat_map(|scan| &scan.keys).flatten().map(row).collect(),
            error: scan.and_then(|scan| scan.keys.err()),
        }
    }
}

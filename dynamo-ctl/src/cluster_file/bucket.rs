//! A bucket in the cluster file. Its keys are the flags of `bucket set`.

use dynamo_types::level::Durability;
use dynamo_types::map::{ConflictPolicy, SIBLINGS_MAX_MOST};
use dynamo_types::wire::settings::{BucketConfig, BucketConfigPatch};
use dynamo_types::wire::types::{COLLECTION_BYTES_CEILING, COLLECTION_ENTRIES_CEILING};
use serde::Deserialize;

use crate::args::bucket_settings::value_limit;
use crate::dump::databases::RECORDS_BUCKET;
use crate::prelude::*;

/// An omitted key has its default, and does not keep the bucket's current value.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct BucketEntry {
    conflicts: Option<ConflictPolicy>,
    linearizable: Option<bool>,
    local_conditions: Option<bool>,
    pub(crate) r: Option<u8>,
    pub(crate) w: Option<u8>,
    strict: Option<bool>,
    durability: Option<Durability>,
    ttl: Option<String>,
    value_max: Option<Size>,
    siblings_max: Option<u32>,
    collection_entries_max: Option<u64>,
    collection_bytes_max: Option<Size>,
    quota_bytes: Option<Size>,
    quota_keys: Option<u64>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged, expecting = "expected a size, such as \"10GiB\"")]
enum Size {
    Bytes(u64),
    Text(String),
}

impl Size {
    fn of(bytes: u64) -> Self {
        let text = format_bytes(bytes);
        if units::size(&text) == Ok(bytes) { Self::Text(text) } else { Self::Bytes(bytes) }
    }

    fn text(&self) -> String {
        match self {
            Self::Bytes(bytes) => bytes.to_string(),
            Self::Text(text) => text.clone(),
        }
    }
}

/// In the largest unit that divides it.
fn exact_duration(ms: u64) -> String {
    let units = [(86_400_000, "d"), (3_600_000, "h"), (60_000, "m"), (1_000, "s")];
    let (length, unit) =
        units.into_iter().find(|(length, _)| ms.is_multiple_of(*length)).unwrap_or((1, "ms"));
    format!("{}{unit}", ms / length)
}

/// Whether a bucket exists without being declared: `default`, a Redis database, or the records of imports. The file manages it
/// only if it lists it.
pub(crate) fn is_implicit(name: &Name) -> bool {
    name.as_str() == "default" || is_for_redis(name)
}

fn is_for_redis(name: &Name) -> bool {
    dynamo_types::redis::default_buckets().contains(name) || name.as_str() == RECORDS_BUCKET
}

fn default_policy(name: &Name) -> ConflictPolicy {
    if is_for_redis(name) { ConflictPolicy::Lww } else { ConflictPolicy::Siblings }
}

impl BucketEntry {
    pub(crate) fn of(bucket: &BucketConfig) -> Self {
        let limits = Self {
            linearizable: bucket.linearizable.then_some(true),
            local_conditions: bucket.local_conditions.then_some(true),
            ttl: bucket.time_to_live_ms.map(exact_duration),
            value_max: bucket.value_bytes_max.map(Size::of),
            siblings_max: bucket.siblings_max,
            collection_entries_max: bucket.collection_limits.entries,
            collection_bytes_max: bucket.collection_limits.bytes.map(Size::of),
            quota_bytes: bucket.quota.bytes.map(Size::of),
            quota_keys: bucket.quota.keys,
            ..Self::default()
        };
        if bucket.linearizable {
            return limits;
        }
        let conflicts = Some(bucket.conflict_policy).filter(|policy| *policy != default_policy(&bucket.name));
        Self {
            conflicts,
            r: bucket.r,
            w: bucket.w,
            strict: bucket.strict,
            durability: bucket.durability,
            ..limits
        }
    }

    /// The settings that the bucket should have. An error names its key.
    pub(crate) fn config(
        &self,
        name: &Name,
        replicas: u8,
        current: Option<&BucketConfig>,
    ) -> Result<BucketConfig, (&'static str, String)> {
        let mut bucket = current.cloned().unwrap_or_else(|| BucketConfig::new(name.clone()));
        let quorum_keys = [
            ("r", self.r.is_some()),
            ("w", self.w.is_some()),
            ("strict", self.strict.is_some()),
            ("durability", self.durability.is_some()),
            ("conflicts", self.conflicts.is_some()),
        ];
        if self.linearizable == Some(true) {
            if let Some((key, _)) = quorum_keys.into_iter().find(|(_, is_set)| *is_set) {
                return Err((key, "a linearizable bucket does not take this setting".to_owned()));
            }
            bucket.linearizable = true;
        } else if bucket.linearizable {
            return Err((
                "linearizable",
                "the bucket is linearizable, which cannot be undone; add `linearizable = true`".to_owned(),
            ));
        } else {
            bucket.r = self.r;
            bucket.w = self.w;
            bucket.strict = self.strict;
            bucket.durability = self.durability;
            bucket.conflict_policy = self.conflicts.unwrap_or_else(|| default_policy(name));
        }
        bucket.local_conditions = self.local_conditions.unwrap_or(false);
        if let Some(error) = bucket.local_conditions_error() {
            return Err(("local_conditions", error.to_owned()));
        }
        let ttl = self.ttl.as_deref().map(units::duration).transpose().map_err(|error| ("ttl", error))?;
        bucket.time_to_live_ms = ttl.map(in_ms);
        bucket.value_bytes_max = self
            .value_max
            .as_ref()
            .map(|size| value_limit(&size.text()))
            .transpose()
            .map_err(|error| ("value_max", error))?;
        let bytes = |key, size: Option<&Size>| {
            size.map(|size| units::size(&size.text())).transpose().map_err(|error| (key, error))
        };
        bucket.quota.bytes = bytes("quota_bytes", self.quota_bytes.as_ref())?;
        bucket.collection_limits.bytes = bytes("collection_bytes_max", self.collection_bytes_max.as_ref())?;
        bucket.collection_limits.entries = self.collection_entries_max;
        bucket.siblings_max = self.siblings_max;
        bucket.quota.keys = self.quota_keys;
        let ranges = [
            ("r", self.r.map(u64::from), replicas.into()),
            ("w", self.w.map(u64::from), replicas.into()),
            ("siblings_max", self.siblings_max.map(u64::from), SIBLINGS_MAX_MOST.into()),
            ("collection_entries_max", bucket.collection_limits.entries, COLLECTION_ENTRIES_CEILING),
            ("collection_bytes_max", bucket.collection_limits.bytes, COLLECTION_BYTES_CEILING),
            ("ttl", bucket.time_to_live_ms, u64::MAX),
            ("quota_bytes", bucket.quota.bytes, u64::MAX),
            ("quota_keys", bucket.quota.keys, u64::MAX),
        ];
        match ranges.into_iter().find(|(_, value, max)| value.is_some_and(|value| value == 0 || value > *max))
        {
            Some((key, _, u64::MAX)) => Err((key, "must be greater than zero".to_owned())),
            Some((key, _, max)) => Err((key, format!("must be between 1 and {max}"))),
            None => Ok(bucket),
        }
    }
}

/// The patch that turns `before` into `after`.
pub(crate) fn patch(before: &BucketConfig, after: &BucketConfig) -> BucketConfigPatch {
    let mut patch = BucketConfigPatch::default();
    macro_rules! changed {
        ($($field:ident: $($path:ident).+),*) => {
            $(patch.$field = Some(after.$($path).+).filter(|new| *new != before.$($path).+);)*
        };
    }
    changed!(r: r, w: w, strict: strict, durability: durability, conflict_policy: conflict_policy, linearizable: linearizable);
    changed!(value_bytes_max: value_bytes_max, time_to_live_ms: time_to_live_ms, siblings_max: siblings_max);
    changed!(collection_entries_max: collection_limits.entries, collection_bytes_max: collection_limits.bytes);
    changed!(quota_bytes: quota.bytes, quota_keys: quota.keys, local_conditions: local_conditions);
    patch
}

/// The keys that differ, as in `ttl 1h -> 2h`. For a new bucket, its keys.
pub(crate) fn describe(before: Option<&BucketConfig>, after: &BucketConfig) -> String {
    let keys = |bucket: &BucketConfig| toml::Table::try_from(BucketEntry::of(bucket)).unwrap_or_default();
    let old = before.map_or_default(keys);
    let new = keys(after);
    let shown = |value: Option<&toml::Value>| {
        value.map_or("default".to_owned(), |value| {
            value.as_str().map_or_else(|| value.to_string(), str::to_owned)
        })
    };
    let names: std::collections::BTreeSet<&String> = old.keys().chain(new.keys()).collect();
    let lines = names.into_iter().filter(|key| old.get(*key) != new.get(*key)).map(|key| match before {
        Some(_) => format!("{key} {} -> {}", shown(old.get(key)), shown(new.get(key))),
        None => format!("{key} {}", shown(new.get(key))),
    });
    lines.collect::<Vec<_>>().join(", ")
}

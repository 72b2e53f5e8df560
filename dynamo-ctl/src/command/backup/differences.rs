//! Compares the settings in a backup with those of a cluster, and expresses the differences as command-line
//! flags.

use std::fmt::Display;

use dynamo_types::map::ConflictPolicy;
use dynamo_types::wire::settings::{BucketConfig, ClusterConfig};

use crate::prelude::*;

/// How a bucket handles concurrent writes, from the weakest guarantee to the strongest.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Guarantee {
    LastWriterWins,
    Siblings,
    Linearizable,
}

impl Guarantee {
    pub(super) fn of(bucket: &BucketConfig) -> Self {
        match bucket.conflict_policy {
            _ if bucket.linearizable => Self::Linearizable,
            ConflictPolicy::Lww => Self::LastWriterWins,
            ConflictPolicy::Siblings => Self::Siblings,
        }
    }

    /// Returns a description of the difference, and the command that removes it, if there is one.
    pub(super) fn compare(self, saved: Self, name: &Name) -> (String, Option<String>) {
        let set = |flags| format!("dynamo-ctl bucket set {name} {flags}");
        let command = match (self, saved) {
            (Self::Linearizable, _) => None,
            (_, Self::LastWriterWins) => Some(set("--conflicts lww")),
            (_, Self::Siblings) => Some(set("--conflicts siblings")),
            (Self::LastWriterWins, Self::Linearizable) => Some(set("--linearizable")),
            (Self::Siblings, Self::Linearizable) => {
                Some([set("--conflicts lww"), set("--linearizable")].join(" && "))
            }
        };
        (format!("bucket {name} {}, but in the backup it {}", self.describe(), saved.describe()), command)
    }

    fn describe(self) -> &'static str {
        match self {
            Self::LastWriterWins => "is last-writer-wins",
            Self::Siblings => "keeps siblings",
            Self::Linearizable => "is linearizable",
        }
    }
}

/// The cluster-wide settings that a backup covers: those in the routing map.
pub(super) fn cluster_defaults(map: &ClusterMap) -> ClusterConfig {
    let mut config = ClusterConfig::default();
    config.r = map.quorum.r();
    config.w = map.quorum.w();
    config.strict = map.strict;
    config.durability = map.durability;
    config.value_bytes_max = map.value_bytes_max;
    config.siblings_max = map.siblings_max;
    config
}

/// The flags of `cluster set` that apply the saved settings, if they differ.
pub(super) fn cluster_flags(n: u8, current: ClusterConfig, saved: ClusterConfig) -> Option<String> {
    let flags = |ClusterConfig { r, w, strict, durability, value_bytes_max, siblings_max, .. }| {
        [
            format!("--r {}", n.min(r)),
            format!("--w {}", n.min(w)),
            strictness(Some(strict)),
            format!("--durability {durability}"),
            format!("--value-max {value_bytes_max}"),
            format!("--siblings-max {siblings_max}"),
        ]
    };
    changed(&flags(current), flags(saved))
}

/// The flags of `bucket set` that apply the saved settings, apart from the [`Guarantee`].
pub(super) fn bucket_flags(current: &BucketConfig, saved: &BucketConfig) -> Option<String> {
    let flags = |bucket @ BucketConfig { quota, .. }: &BucketConfig| {
        [
            flag("r", bucket.r, "default"),
            flag("w", bucket.w, "default"),
            strictness(bucket.strict),
            flag("durability", bucket.durability, "default"),
            flag("value-max", bucket.value_bytes_max, "default"),
            flag("ttl", bucket.time_to_live_ms.map(|ms| format!("{ms}ms")), "none"),
            flag("siblings-max", bucket.siblings_max, "default"),
            flag("collection-entries-max", bucket.collection_limits.entries, "default"),
            flag("collection-bytes-max", bucket.collection_limits.bytes, "default"),
            format!("--local-conditions={}", bucket.local_conditions),
            [flag("quota-bytes", quota.bytes, "none"), flag("quota-keys", quota.keys, "none")].join(" "),
        ]
    };
    changed(&flags(current), flags(saved))
}

fn flag(name: &str, value: Option<impl Display>, unset: &str) -> String {
    value.map_or_else(|| format!("--{name} {unset}"), |value| format!("--{name} {value}"))
}

fn strictness(strict: Option<bool>) -> String {
    strict.map_or("--strict=default", |strict| if strict { "--strict" } else { "--sloppy" }).to_owned()
}

fn changed(current: &[String], saved: impl IntoIterator<Item = String>) -> Option<String> {
    let flags: Vec<_> = saved.into_iter().filter(|flag| !current.contains(flag)).collect();
    (!flags.is_empty()).then(|| flags.join(" "))
}

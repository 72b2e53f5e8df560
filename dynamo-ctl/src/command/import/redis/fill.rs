//! Finds the sets and hashes that fit their bucket, but leave the application little room to add to them.

use std::collections::BTreeMap;

use dynamo_types::wire::types::{COLLECTION_BYTES_CEILING, COLLECTION_ENTRIES_CEILING, Collection};

use super::fit::misfit;
use super::target::Target;
use crate::prelude::*;

/// As in the finding of `doctor`.
const NEAR_PERCENT: u64 = 80;

/// How many keys of a bucket the message names.
const NAMED_MAX: usize = 10;

/// How much of one limit a collection uses.
#[derive(Debug, Clone, Copy)]
pub(super) struct Fill {
    size: u64,
    max: u64,
    /// The highest that the limit can be set.
    ceiling: u64,
    unit: &'static str,
}

impl Fill {
    /// The nearer limit, if the collection is near one.
    pub(super) fn near_limit(target: &Target, collection: &Collection) -> Option<Self> {
        let limits = target.bucket.collection_limits;
        let entries = Self {
            size: collection.len() as u64,
            max: limits.entries_max(),
            ceiling: COLLECTION_ENTRIES_CEILING,
            unit: "entries",
        };
        let bytes = Self {
            size: collection.bytes() as u64,
            max: limits.bytes_max(target.value_bytes_max),
            ceiling: COLLECTION_BYTES_CEILING.min(target.value_bytes_max),
            unit: "bytes",
        };
        let nearer = if bytes.percent() > entries.percent() { bytes } else { entries };
        (nearer.percent() >= NEAR_PERCENT).then_some(nearer)
    }

    fn percent(self) -> u64 {
        self.size * 100 / self.max.max(1)
    }

    pub(super) fn describe(self) -> String {
        format!("has {} of at most {} {}", self.size, self.max, self.unit)
    }
}

/// The collections near a limit, by database.
#[derive(Default)]
pub(super) struct NearlyFull(BTreeMap<usize, BTreeMap<Key, Fill>>);

impl NearlyFull {
    pub(super) fn extend(&mut self, database: usize, found: Vec<(Key, Fill)>) {
        self.0.entry(database).or_default().extend(found);
    }

    /// `None` if the target has no such collection.
    pub(super) fn misfit(&self, target: &Target, is_created: bool) -> Option<Problem> {
        let mut keys = Vec::from_iter(self.0.get(&target.database)?);
        if keys.is_empty() {
            return None;
        }
        // The fullest first.
        keys.sort_by(|(_, a), (_, b)| (b.size * a.max).cmp(&(a.size * b.max)));
        let describe =
            |(key, fill): &(&Key, &Fill)| format!("`{}` {}", preview(key.as_bytes(), 60), fill.describe());
        let mut named: Vec<_> = keys.iter().take(NAMED_MAX).map(describe).collect();
        if keys.len() > NAMED_MAX {
            named.push(format!("and {} more, which -o jsonl lists", keys.len() - NAMED_MAX));
        }
        let error = format!(
            "database {} has {} at {NEAR_PERCENT}% of a limit or more: {}",
            target.database,
            count(keys.len() as u64, "collection"),
            named.join(", ")
        );
        let raised: BTreeMap<_, _> = keys
            .iter()
            .filter(|(_, fill)| fill.max < fill.ceiling)
            .map(|(_, fill)| (fill.unit, format!("--collection-{}-max {}", fill.unit, fill.ceiling)))
            .collect();
        let mut hint =
            "additions fail at the limit; split a key that grows, or leave it in Redis with --exclude"
                .to_owned();
        if !raised.is_empty() {
            let create = if target.exists || is_created { "" } else { " --create --conflicts lww" };
            let flags = raised.into_values().collect::<Vec<_>>().join(" ");
            hint = format!(
                "{hint}; to allow more, run `dynamo-ctl bucket set {}{create} {flags}`",
                target.bucket.name
            );
        }
        Some(misfit(error, &hint))
    }
}

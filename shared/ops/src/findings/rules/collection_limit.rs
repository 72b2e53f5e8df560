//! The finding about sets and maps at or near a limit of their bucket.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use dynamo_types::id::Name;
use dynamo_types::wire::node::LargeCollection;
use dynamo_types::wire::types::{COLLECTION_BYTES_CEILING, COLLECTION_ENTRIES_CEILING};

use crate::findings::{Check, ClusterSnapshot, Diagnosis, Severity};
use crate::format::size;

/// How many keys a finding names.
const NAMED_MAX: usize = 5;

pub(super) fn run_checks(snapshot: &ClusterSnapshot, findings: &mut Vec<Diagnosis>) {
    let mut buckets = BTreeMap::<_, Vec<_>>::new();
    for collection in snapshot.responding().flat_map(|(_, report)| &report.large_collections) {
        buckets.entry(collection.bucket).or_default().push(collection);
    }
    for (id, mut collections) in buckets {
        let Some(bucket) = snapshot.bucket(id) else { continue };
        collections.sort_by_key(|collection| (Reverse(collection.percent()), collection.key.as_bytes()));
        // Every replica reports the key.
        let mut seen = BTreeSet::new();
        collections.retain(|collection| seen.insert(collection.key.as_bytes()));
        let value_max = bucket.value_bytes_max.unwrap_or(u64::MAX);
        findings.extend(report(&bucket.name, value_max, &collections));
    }
}

fn report(bucket: &Name, value_max: u64, collections: &[&LargeCollection]) -> Option<Diagnosis> {
    let fullest = collections.first()?;
    let effect = if fullest.percent() >= 100 { ": additions are rejected" } else { "" };
    let what = match collections.len() {
        1 => format!("in {bucket}, {}{effect}", describe(fullest)),
        keys => format!("at least {keys} sets or maps in {bucket} are at or near a limit{effect}"),
    };
    let (command, advice) = match raise(fullest, value_max) {
        Some(flag) => (
            format!("bucket set {bucket} {flag}"),
            "raise the limit, or spread the entries over several keys: every update rewrites the whole collection",
        ),
        None => (format!("bucket show {bucket}"), "remove entries, or spread them over several keys"),
    };
    let named = collections.iter().take(NAMED_MAX).map(|one| {
        let key = String::from_utf8_lossy(one.key.as_bytes());
        let bytes = size(one.bytes);
        format!("`{key}`: {} of {} entries, {bytes} of {}", one.entries, one.entries_max, size(one.bytes_max))
    });
    let finding = Diagnosis::new(Severity::Warning, Check::CollectionLimit, what, command);
    Some(finding.in_bucket(Some(bucket)).with_all_evidence(named).advise(advice))
}

fn has_too_many_entries(collection: &LargeCollection) -> bool {
    collection.entries_percent() == collection.percent()
}

fn describe(collection: &LargeCollection) -> String {
    let LargeCollection { key, entries, entries_max, bytes, bytes_max, .. } = collection;
    let key = String::from_utf8_lossy(key.as_bytes());
    if has_too_many_entries(collection) {
        format!("`{key}` has {entries} entries (limit {entries_max})")
    } else {
        format!("`{key}` has {} (limit {})", size(*bytes), size(*bytes_max))
    }
}

/// The flag of `bucket set` that allows twice the size, unless the limit cannot be raised.
fn raise(collection: &LargeCollection, value_max: u64) -> Option<String> {
    let LargeCollection { entries, entries_max, bytes, bytes_max, .. } = *collection;
    let (flag, used, limit, ceiling) = if has_too_many_entries(collection) {
        ("entries", entries, entries_max, COLLECTION_ENTRIES_CEILING)
    } else {
        ("bytes", bytes, bytes_max, COLLECTION_BYTES_CEILING.min(value_max))
    };
    let raised = used.max(limit).saturating_mul(2).min(ceiling);
    (raised > limit).then(|| format!("--collection-{flag}-max {raised}"))
}

//! The finding about keys at or near their sibling limit.

use std::collections::BTreeSet;

use dynamo_types::id::Name;
use dynamo_types::wire::conflict::{Cause, Conflict};

use crate::findings::{Check, ClusterSnapshot, Diagnosis, Risk, Severity, Step};
use crate::format::{count, key_argument};

/// A key is reported at half its sibling limit, but not below this count.
const SIBLINGS_LEAST: u32 = 8;

fn reported_from(limit: u32) -> u32 {
    (limit / 2).max(SIBLINGS_LEAST).min(limit)
}

/// The bucket and limit of a key with enough siblings to report.
fn near_limit<'a>(
    snapshot: &'a ClusterSnapshot,
    conflict: &'a Conflict,
) -> Option<(&'a Conflict, &'a Name, u32)> {
    let bucket = snapshot.bucket(conflict.bucket)?;
    let limit = bucket.siblings_max.unwrap_or(snapshot.siblings_max).max(1);
    (conflict.note.siblings >= reported_from(limit)).then_some((conflict, &bucket.name, limit))
}

/// Reports the bucket of the worst key, and counts the keys of other buckets.
pub(super) fn check(snapshot: &ClusterSnapshot) -> Option<Diagnosis> {
    let lists = || {
        snapshot
            .responding()
            .filter_map(|(_, report)| Some((&report.vitals.as_ref()?.crowded, report.store.conflicts)))
    };
    let keys = || lists().flat_map(|(list, _)| list).filter_map(|conflict| near_limit(snapshot, conflict));
    let (worst, bucket, limit) = keys().max_by_key(|(conflict, _, limit)| {
        (u64::from(conflict.note.siblings) * 1000 / u64::from(*limit), conflict.key.as_bytes())
    })?;
    let (here, elsewhere): (BTreeSet<_>, _) = keys()
        .map(|(conflict, name, _)| (name, conflict.key.as_bytes()))
        .partition(|(name, _)| *name == bucket);
    let key = String::from_utf8_lossy(worst.key.as_bytes());
    let siblings = worst.note.siblings;
    let (severity, effect) = if siblings >= limit {
        (Severity::Critical, ": writes without a context are rejected")
    } else {
        (Severity::Warning, "")
    };
    let example = format!("`{key}` in {bucket} has {siblings} siblings (limit {limit})");
    let list = format!("conflict list --bucket {bucket} --siblings-min {}", reported_from(limit).max(2));
    let finding = |what| Diagnosis::new(severity, Check::SiblingLimit, what, &list).in_bucket(Some(bucket));
    let mut finding = if here.len() == 1 {
        finding(format!("{example}{effect}"))
    } else {
        // A node lists only its worst keys.
        let is_truncated = lists().any(|(list, conflicts)| {
            conflicts > list.len() as u64
                && list.last().is_some_and(|last| near_limit(snapshot, last).is_some())
        });
        let at_least = if is_truncated { "at least " } else { "" };
        finding(format!("{at_least}{} keys in {bucket} are at or near the sibling limit{effect}", here.len()))
            .with_evidence(example)
    };
    finding.steps = match key_argument(worst.key.as_bytes()) {
        Some(key) if here.len() == 1 => {
            vec![Step::Ctl(format!("conflict resolve {key} --bucket {bucket}"))]
        }
        _ => vec![
            Step::Ctl(format!("{list} -o jsonl > sibling-keys.jsonl")),
            Step::Ctl("conflict resolve --from sibling-keys.jsonl --format jsonl --yes".to_owned()),
        ],
    };
    finding.risk =
        Some(Risk::Reversible("replaces the siblings with their merge, and prints how to undo that"));
    let others = (!elsewhere.is_empty())
        .then(|| format!("also {} in other buckets", count(elsewhere.len() as u64, "key")));
    let cause = match worst.note.cause {
        Cause::NoContext => "a client writes it without a context",
        _ => "clients write it concurrently without merging",
    };
    let advice = "make clients write with the context they read; `conflict resolve` merges the siblings; on a terminal and without --yes, it asks about differences that it would otherwise leave";
    Some(
        finding
            .since(Some(worst.note.since_ms))
            .with_evidence(cause)
            .with_all_evidence(others)
            .advise(advice),
    )
}

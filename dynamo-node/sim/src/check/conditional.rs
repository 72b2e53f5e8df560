//! Checks a key of the conditional workload against the guarantee of its bucket.

use std::collections::BTreeMap;

use super::linearizable::{self, Action, Condition, Operation, Outcome};
use super::sequential::{Change, Observation, Stored, contradiction};
use super::{Check, Skew, Violation};
use crate::conditional::{BucketKind, Entry, KeyHistory, Usage};
use crate::coverage::Coverage;
use crate::world::RowLosses;

/// Clocks show whole milliseconds.
const ROUNDING_US: u64 = 2_000;

/// The events of a run that limit the guarantees. Times are in microseconds.
#[derive(Debug)]
pub(crate) struct Limits<'a> {
    /// When the guarantees of consensus ended.
    pub(crate) void_us: u64,
    /// The time after which plain writes may be reordered or lost.
    pub(crate) plain_void_us: u64,
    pub(crate) losses: &'a RowLosses,
    /// When a clock jumped, or keys changed owners among clocks that disagree.
    pub(crate) clock_changes_us: &'a [u64],
    pub(crate) skew: &'a Skew,
    /// Whether the record dropped clock entries or request ids, so that a replaced plain write may return.
    pub(crate) is_truncated: bool,
}

/// When a check failed, and why.
type Finding = Option<(u64, String)>;

pub(crate) fn check(history: &KeyHistory, limits: &Limits<'_>, coverage: &mut Coverage) -> Vec<Violation> {
    // Under faults, plain writes and updates have no common order. `races` checks them on a healthy cluster.
    let is_mixed = history.usage == Usage::Session && history.bucket != BucketKind::Linearizable;
    let end_us = if is_mixed { limits.void_us.min(limits.plain_void_us) } else { limits.void_us };
    let mut entries = until(&history.entries, end_us);
    // While a copy is missing, a plain request may miss an earlier write.
    for entry in entries.iter_mut().filter(|entry| is_mixed && is_answered(entry)) {
        if limits.losses.may_hide_writes(entry.operation.began, entry.operation.ended) {
            entry.operation.outcome = Outcome::Unknown;
            entry.values = None;
            entry.seen = None;
        }
    }
    let [all, checked] =
        [&history.entries, &entries].map(|entries| entries.iter().filter(|entry| is_answered(entry)).count());
    coverage.add_operations(all, checked);
    entries.iter().for_each(|entry| coverage.count(coverage_label(history, entry)));
    let mut findings = vec![(Check::UniqueVersions, repeated_version(&entries))];
    findings.push((Check::Expiry, outlived_ttl(&entries, limits.skew)));
    if !limits.clock_changes_us.is_empty() && history.usage == Usage::Lease {
        coverage.count("lease checked with skewed clocks");
    }
    let expiries: Vec<Entry> = entries.iter().filter_map(|entry| expiry(entry, limits)).collect();
    entries.extend(expiries);
    if !is_mixed {
        findings.push((Check::Linearizable, anomaly(&entries, history.bucket)));
    }
    if is_mixed && history.bucket == BucketKind::Siblings {
        findings.push((Check::MixedWrites, wrong_siblings(&entries, limits)));
    } else if history.bucket != BucketKind::Linearizable && history.usage != Usage::Counter {
        findings.push((Check::MixedWrites, stale_read(&entries)));
    }
    let KeyHistory { key, bucket, usage, .. } = history;
    let violation = |(check, finding): (Check, Finding)| {
        finding.map(|(at_us, message)| Violation {
            check,
            at_us,
            message: format!("{key} ({bucket:?}, {usage:?}): {message}"),
        })
    };
    findings.into_iter().filter_map(violation).collect()
}

/// The history as it was at a time.
fn until(entries: &[Entry], end_us: u64) -> Vec<Entry> {
    let mut entries: Vec<Entry> =
        entries.iter().filter(|entry| entry.operation.began < end_us).cloned().collect();
    for entry in entries.iter_mut().filter(|entry| entry.operation.ended >= end_us) {
        entry.operation.outcome = Outcome::Unknown;
        entry.values = None;
        entry.seen = None;
    }
    entries
}

fn coverage_label(history: &KeyHistory, entry: &Entry) -> &'static str {
    match (entry.is_plain, entry.operation.outcome, history.bucket) {
        (false, Outcome::Applied, _) => "update applied",
        (false, Outcome::ConditionFalse, _) => "update found its condition false",
        (false, Outcome::NothingWritten, _) => "update failed with nothing written",
        (false, Outcome::Unknown, _) => "update had an unknown outcome",
        (true, Outcome::Applied, BucketKind::Linearizable) => "plain request in a linearizable bucket",
        (true, Outcome::Applied, BucketKind::Siblings) => "plain request beside updates, with siblings",
        (true, Outcome::Applied, BucketKind::Lww) => "plain request beside updates, last writer wins",
        (true, ..) => "plain request beside updates failed",
    }
}

fn is_answered(entry: &Entry) -> bool {
    matches!(entry.operation.outcome, Outcome::Applied | Outcome::ConditionFalse)
}

fn may_have_written(entry: &Entry) -> bool {
    entry.operation.action != Action::Read
        && matches!(entry.operation.outcome, Outcome::Applied | Outcome::Unknown)
}

fn is_applied_before(entry: &Entry, at_us: u64) -> bool {
    entry.operation.outcome == Outcome::Applied && entry.operation.ended < at_us
}

/// A value's expiry, as a deletion that may happen once its TTL has passed. Skew alone must not shorten a
/// TTL, because the quorums that start and end it share a clock.
fn expiry(entry: &Entry, limits: &Limits<'_>) -> Option<Entry> {
    let Operation { began, action: Action::Set(value), .. } = entry.operation else { return None };
    let due_us = began + entry.ttl_ms? * 1_000 - ROUNDING_US;
    let operation = Operation {
        began: limits.clock_changes_us.iter().copied().filter(|&at_us| at_us >= began).fold(due_us, u64::min),
        condition: Condition::Equals(value),
        action: Action::Delete,
        outcome: Outcome::Unknown,
        ..entry.operation
    };
    may_have_written(entry).then(|| Entry { operation, values: None, ..entry.clone() })
}

fn outlived_ttl(entries: &[Entry], skew: &Skew) -> Finding {
    entries.iter().find_map(|write| {
        let Operation { ended, action: Action::Set(value), outcome: Outcome::Applied, .. } = write.operation
        else {
            return None;
        };
        let due_us = ended + write.ttl_ms? * 1_000 + ROUNDING_US;
        // A plain read also needs its client's clock to agree (rule P5).
        let mut later = entries.iter().filter(|read| {
            !read.is_plain && skew.has_expired(due_us, read.operation.began, read.operation.ended)
        });
        let read = later.find(|read| read.values == Some(vec![value]))?.operation;
        Some((read.ended, format!("{read:?} found a value that had expired by {due_us}")))
    })
}

fn repeated_version(entries: &[Entry]) -> Finding {
    let mut known = BTreeMap::new();
    entries.iter().find_map(|entry| {
        let seen = entry.seen.as_ref().filter(|seen| !seen.values.is_empty())?;
        let (values, writers) = known.entry(seen.version.to_string()).or_insert((&seen.values, 0));
        *writers += u32::from(may_have_written(entry));
        (**values != seen.values || *writers > 1)
            .then(|| (entry.operation.ended, format!("one version names {values:?} and {:?}", seen.values)))
    })
}

fn anomaly(entries: &[Entry], bucket: BucketKind) -> Finding {
    let has_siblings = |entry: &&Entry| match &entry.values {
        Some(values) => values.len() > 1,
        None => !entry.is_plain && is_answered(entry),
    };
    if let Some(entry) = entries.iter().find(has_siblings) {
        return Some((entry.operation.ended, format!("{:?} found siblings", entry.operation)));
    }
    let covered = entries.iter().filter(|entry| !entry.is_plain || bucket == BucketKind::Linearizable);
    let anomaly = linearizable::check(&covered.map(|entry| entry.operation).collect::<Vec<_>>()).err()?;
    Some((anomaly.operation.ended, format!("{anomaly:?}")))
}

/// Plain and conditional requests that do not overlap take effect in their real order.
fn stale_read(entries: &[Entry]) -> Finding {
    let stored = |value| Stored { value, ttl: None };
    let change = |Entry { operation, .. }: &Entry| Change {
        began_us: operation.began,
        acknowledged_us: (operation.outcome == Outcome::Applied).then_some(operation.ended),
        result: operation.action.apply(None).map(stored),
        changes_ttl_only: false,
    };
    let changes: Vec<Change> = entries.iter().filter(|entry| may_have_written(entry)).map(change).collect();
    entries.iter().find_map(|Entry { operation, values, .. }| {
        let found = values.as_ref()?.first().copied().map(stored);
        let read = Observation { began_us: operation.began, ended_us: operation.ended, found };
        Some((operation.ended, contradiction(&changes, &read)?))
    })
}

/// An acknowledged value stays until a write that has seen it replaces it, and then never returns.
fn wrong_siblings(entries: &[Entry], limits: &Limits<'_>) -> Finding {
    entries.iter().find_map(|write| {
        let Action::Set(value) = write.operation.action else { return None };
        let replaces_all = |other: &Entry| !other.is_plain && other.operation.condition == Condition::Always;
        let writes = entries.iter().filter(|other| may_have_written(other));
        let named: Vec<&Entry> = writes.clone().filter(|other| other.replaces.contains(&value)).collect();
        let successors = writes.filter(|other| replaces_all(other)).chain(named.iter().copied());
        let safe_until_us = successors.map(|other| other.operation.began).min().unwrap_or(u64::MAX);
        let may_return = write.is_plain && limits.is_truncated;
        entries.iter().find_map(|Entry { operation: read, values, .. }| {
            let is_wrong = if values.as_ref()?.contains(&value) {
                !may_have_written(write)
                    || (!may_return && named.iter().any(|other| is_applied_before(other, read.began)))
            } else {
                is_applied_before(write, read.began) && read.ended < safe_until_us
            };
            is_wrong.then(|| {
                (read.ended, format!("{read:?} found {values:?}, and is wrong about {:?}", write.operation))
            })
        })
    })
}

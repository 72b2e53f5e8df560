//! What a resolve does besides merging: deletions that it overrides, expiries that it changes, and doubtful items.

use dynamo_types::wire::client::Sibling;

use crate::prelude::*;
use crate::units::finite_expiry;

/// Concurrent writes with one TTL expire about this close together.
pub(in crate::command::conflict) const EXPIRY_TOLERANCE_MS: u64 = 1_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum WarningKind {
    /// A tombstone is replaced with a value.
    DeletionOverridden,
    /// The result expires before one of the values.
    ExpiresEarlier,
    /// The result outlives one of the values.
    ExpiresLater,
    /// `--prefer` chose between two versions.
    VersionDiscarded,
    /// A union kept what may be two versions of one item.
    VersionsCombined,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Warning {
    pub(super) kind: WarningKind,
    pub(super) text: String,
}

/// The distinct kinds, in order.
pub(super) fn kinds(warnings: &[Warning]) -> Vec<WarningKind> {
    let mut kinds: Vec<_> = warnings.iter().map(|warning| warning.kind).collect();
    kinds.sort_unstable();
    kinds.dedup();
    kinds
}

/// The kinds as one cell of a table.
pub(super) fn names(kinds: &[WarningKind]) -> String {
    kinds.iter().map(variant_name).collect::<Vec<_>>().join(",")
}

/// The warnings for replacing `siblings` with a value that expires at `expires_ms`.
pub(super) fn of_value(siblings: &[Sibling], expires_ms: Option<u64>) -> Vec<Warning> {
    let mut warnings = Vec::new();
    if let Some(index) = siblings.iter().position(|sibling| sibling.value.is_none()) {
        let text = format!("sibling {} is a tombstone and was ignored: deleted data reappears", index + 1);
        warnings.push(Warning { kind: WarningKind::DeletionOverridden, text });
    }
    warnings.extend(expiry_change(siblings, expires_ms));
    warnings
}

/// An earlier expiry loses data, so it takes precedence.
fn expiry_change(siblings: &[Sibling], expires_ms: Option<u64>) -> Option<Warning> {
    let end = |expires_ms| finite_expiry(expires_ms).unwrap_or(u64::MAX);
    let values = || (1_usize..).zip(siblings).filter(|(_, sibling)| sibling.value.is_some());
    let longest = values().max_by_key(|(_, sibling)| end(sibling.expires_ms))?;
    let shortest = values().min_by_key(|(_, sibling)| end(sibling.expires_ms))?;
    let precedes = |one, other| end(one).saturating_add(EXPIRY_TOLERANCE_MS) < end(other);
    let (kind, (number, sibling)) = if precedes(expires_ms, longest.1.expires_ms) {
        (WarningKind::ExpiresEarlier, longest)
    } else if precedes(shortest.1.expires_ms, expires_ms) {
        (WarningKind::ExpiresLater, shortest)
    } else {
        return None;
    };
    let [after, before] = [expires_ms, sibling.expires_ms].map(describe_expiry);
    Some(Warning { kind, text: format!("the result {after}, whereas sibling {number} {before}") })
}

/// For example `expires in 1h0m`.
pub(in crate::command::conflict) fn describe_expiry(expires_ms: Option<u64>) -> String {
    match finite_expiry(expires_ms) {
        None => "never expires".to_owned(),
        Some(ms) => format!("expires in {}", format_duration(ms.saturating_sub(now_ms()))),
    }
}

/// The number of keys with each warning.
#[derive(Debug, Clone, Copy, Default, Serialize)]
pub(super) struct WarningCounts {
    deletions_overridden: u64,
    expiries_changed: u64,
    /// Those of `expiries_changed` that are now earlier.
    expiries_shortened: u64,
    versions_discarded: u64,
    versions_combined: u64,
}

impl WarningCounts {
    /// Counts one key.
    pub(super) fn add(&mut self, kinds: &[WarningKind]) {
        for kind in kinds {
            match kind {
                WarningKind::DeletionOverridden => self.deletions_overridden += 1,
                WarningKind::ExpiresEarlier => {
                    self.expiries_changed += 1;
                    self.expiries_shortened += 1;
                }
                WarningKind::ExpiresLater => self.expiries_changed += 1,
                WarningKind::VersionDiscarded => self.versions_discarded += 1,
                WarningKind::VersionsCombined => self.versions_combined += 1,
            }
        }
    }

    pub(super) fn lines(&self, is_preview: bool) -> Vec<String> {
        let [overridden, changed] =
            if is_preview { ["to override", "to change"] } else { ["overridden", "changed"] };
        let mut first = format!(
            "deletions {overridden}: {}; expiries {changed}: {}",
            self.deletions_overridden, self.expiries_changed
        );
        if self.expiries_changed > 0 {
            first = format!("{first} ({} to an earlier time)", self.expiries_shortened);
        }
        let mut lines = vec![first];
        if self.versions_discarded > 0 {
            lines.push(format!("keys where --prefer discards an older version: {}", self.versions_discarded));
        }
        if self.versions_combined > 0 {
            lines.push(format!("keys that may hold an item twice: {}; see --by", self.versions_combined));
        }
        lines
    }
}

#[cfg(test)]
mod tests {
    use super::WarningKind::{DeletionOverridden, ExpiresEarlier, ExpiresLater};
    use super::*;
    use crate::tests::siblings;

    #[test]
    fn a_changed_expiry_is_found_in_both_directions() {
        let [hour, day] = [3_600_000, 86_400_000].map(Some);
        for (before, after, expected) in [
            ([None, None], None, None),
            ([None, hour], hour, Some(ExpiresEarlier)),
            ([None, hour], None, Some(ExpiresLater)),
            ([hour, day], day, Some(ExpiresLater)),
            ([hour, None], day, Some(ExpiresEarlier)),
            ([hour, Some(3_600_020)], hour, None),
        ] {
            let mut siblings = siblings::got(&[Some(b"a"), Some(b"b"), None]).siblings;
            siblings.iter_mut().zip(before).for_each(|(sibling, ms)| sibling.expires_ms = ms);
            let expected: Vec<_> = [DeletionOverridden].into_iter().chain(expected).collect();
            assert_eq!(kinds(&of_value(&siblings, after)), expected, "{before:?} to {after:?}");
        }
    }
}

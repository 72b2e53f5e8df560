//! Decides how to bring back the siblings that `conflict resolve` has replaced. Pure.

use dynamo_types::map::ConflictPolicy;
use dynamo_types::wire::client::Sibling;
use dynamo_types::wire::types::DataType;

use crate::bulk::policy::{Decision, LineOutcome, Policy};
use crate::dump::sibling::ImportSibling;

/// Only `result` is ever replaced. The resolve may have failed before writing it, and an earlier undo may have stopped halfway.
pub(crate) fn decide(
    found: &[Sibling],
    saved: &[ImportSibling],
    result: &ImportSibling,
    bucket: ConflictPolicy,
    now_ms: u64,
) -> Decision {
    // The timestamp tells the result from a later write of the same bytes.
    let is_result = |found: &Sibling| found.value == result.value && Some(found.wall_ms) <= result.written_ms;
    let is_later = |found: &Sibling| !is_result(found) && !saved.iter().any(|saved| saved.is_original(found));
    let as_siblings = Policy::Siblings.decide(found, saved, ConflictPolicy::Siblings);
    let is_untouched = if found.is_empty() {
        // A value disappears only by expiry, or by a deletion whose tombstone has been purged.
        result.is_deletion() || result.has_expired(now_ms)
    } else {
        !found.iter().any(is_later)
    };
    let is_deleted = found.iter().all(|found| found.value.is_none());
    let is_restored = matches!(as_siblings, Decision::Leave(_)) && found.len() == saved.len();
    if is_restored {
        as_siblings
    } else if found.iter().any(|found| DataType::of_sibling(found).is_some()) {
        Decision::Leave(LineOutcome::Kept)
    } else if is_untouched {
        Decision::Write {
            indexes: (0..saved.len()).collect(),
            in_place: true,
            outcome: LineOutcome::Replaced,
        }
    } else if is_deleted || bucket == ConflictPolicy::Lww {
        Decision::Leave(LineOutcome::Kept)
    } else {
        as_siblings
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::siblings;

    type Version = (Option<&'static str>, u64);

    fn outcome(result: Option<&'static str>, found: &[Version]) -> LineOutcome {
        let saved = |(value, ms): Version| ImportSibling {
            value: value.map(Into::into),
            collection: None,
            expires_ms: None,
            written_ms: Some(ms),
            conditions: None,
            ancestor: None,
        };
        let stored = |&(value, wall_ms): &Version| Sibling {
            wall_ms,
            ..siblings::got(&[value.map(str::as_bytes)]).siblings.remove(0)
        };
        let found: Vec<_> = found.iter().map(stored).collect();
        match decide(
            &found,
            &[(Some("a"), 1), (Some("b"), 2)].map(saved),
            &saved((result, 5)),
            ConflictPolicy::Siblings,
            9,
        ) {
            Decision::Leave(outcome) | Decision::Write { outcome, .. } => outcome,
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn only_the_result_of_the_resolve_is_replaced() {
        use LineOutcome::{Added, Kept, Replaced, Unchanged};
        let a = Some("a");
        let b = Some("b");
        let merged = Some("merged");
        for (case, result, found, expected) in [
            ("resolved", merged, &[(merged, 5)][..], Replaced),
            ("never resolved", merged, &[(a, 1), (b, 2)], Unchanged),
            ("half undone", merged, &[(a, 1), (merged, 5)], Replaced),
            ("undone", merged, &[(a, 1), (b, 5)], Unchanged),
            ("written again", merged, &[(merged, 6)], Added),
            ("a concurrent write", merged, &[(Some("c"), 4), (merged, 5)], Added),
            ("deleted later", merged, &[(None, 6)], Kept),
            ("deleted later and purged", merged, &[], Kept),
            ("resolved by deletion", None, &[(None, 5)], Replaced),
            ("resolved by deletion and purged", None, &[], Replaced),
            ("deleted again", None, &[(None, 7)], Kept),
        ] {
            assert_eq!(outcome(result, found), expected, "{case}");
        }
    }
}

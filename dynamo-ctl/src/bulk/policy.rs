//! Decides what to write when an imported key already exists. Pure.
//!
//! Nothing is overwritten silently. Existing versions are skipped, so importing a line is idempotent.

use clap::Args;
use dynamo_types::map::ConflictPolicy;
use dynamo_types::wire::client::{Got, Sibling};
use serde::{Deserialize, Serialize};

use crate::dump::sibling::ImportSibling;

/// What to do if a key exists with a different value [default: the line fails].
#[derive(Debug, Clone, Copy, Default, Args)]
#[group(multiple = false)]
pub(crate) struct PolicyArgs {
    /// Skip keys that already have a different value.
    #[arg(long)]
    if_absent: bool,
    /// Overwrite existing values.
    #[arg(long)]
    update: bool,
    /// Add imported values as siblings of existing ones.
    #[arg(long)]
    siblings: bool,
}

/// How to handle a key that already has different values.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Policy {
    /// Fail the line.
    Refuse,
    /// Keep the existing values, and skip the line.
    IfAbsent,
    /// Replace the existing values.
    Update,
    /// Add the line's values as siblings.
    Siblings,
}

impl PolicyArgs {
    pub(crate) fn policy(self) -> Policy {
        match self {
            Self { if_absent: true, .. } => Policy::IfAbsent,
            Self { update: true, .. } => Policy::Update,
            Self { siblings: true, .. } => Policy::Siblings,
            _ => Policy::Refuse,
        }
    }
}

/// How to handle a key that has no value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Absent {
    Written,
    /// Skip the key while it has an unpurged tombstone or expired value.
    WrittenUnlessDeleted,
    Left,
}

impl Absent {
    /// Whether to skip a key whose read returned no value.
    pub(crate) fn leaves(self, got: &Got) -> bool {
        // A read omits expired values, but their writes remain in the clock.
        self == Self::Left || (self == Self::WrittenUnlessDeleted && !got.clock.is_empty())
    }

    /// Whether an interrupted restore explains why a key has only some of the wanted siblings. Otherwise a
    /// client resolved the conflict, and adding the others would reopen it.
    pub(crate) fn is_half_restored(self, got: &Got, wanted: &[ImportSibling]) -> bool {
        let is_original = |found: &Sibling| wanted.iter().any(|wanted| wanted.is_original(found));
        match self {
            Self::Left => false,
            Self::Written => got.siblings.iter().all(|found| found.value.is_none() || is_original(found)),
            Self::WrittenUnlessDeleted => got.siblings.iter().all(is_original),
        }
    }
}

/// The outcome of a line, or its predicted outcome in a dry run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum LineOutcome {
    /// The key had no value.
    Written,
    /// The key had only a subset of the line's siblings, and the rest were added.
    Completed,
    /// Other values were replaced.
    Replaced,
    /// The values were added as siblings of existing ones.
    Added,
    /// The key already had these values.
    Unchanged,
    /// The key has other values, and keeps them.
    Kept,
    /// The values had already expired.
    Expired,
    /// The key was deleted, because the source does not have it.
    Deleted,
    /// The line was not imported, or only in part.
    Failed,
}

/// The action for one line.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Decision {
    /// Write nothing.
    Leave(LineOutcome),
    /// Write the versions with these indexes, either replacing what was read or as siblings.
    Write { indexes: Vec<usize>, in_place: bool, outcome: LineOutcome },
    /// The key has different values, and no policy flag was given.
    Occupied,
    /// The write needs siblings, but the bucket is last-writer-wins.
    SiblingsUnsupported,
}

impl Policy {
    /// Decides how to import the `wanted` versions into a key that holds `found`.
    pub(crate) fn decide(
        self,
        found: &[Sibling],
        wanted: &[ImportSibling],
        bucket: ConflictPolicy,
    ) -> Decision {
        let all = || (0..wanted.len()).collect::<Vec<_>>();
        let (missing, others) = compare(found, wanted);
        let is_absent = found.iter().all(|sibling| sibling.value.is_none());
        let write = |indexes, in_place, outcome| Decision::Write { indexes, in_place, outcome };
        let decision = match self {
            _ if missing.is_empty() && others == 0 => Decision::Leave(LineOutcome::Unchanged),
            _ if is_absent => write(all(), true, LineOutcome::Written),
            _ if others == 0 => write(missing, false, LineOutcome::Completed),
            Self::Refuse => Decision::Occupied,
            Self::IfAbsent => Decision::Leave(LineOutcome::Kept),
            Self::Update => write(all(), true, LineOutcome::Replaced),
            Self::Siblings if missing.is_empty() => Decision::Leave(LineOutcome::Unchanged),
            Self::Siblings => write(missing, false, LineOutcome::Added),
        };
        match &decision {
            Decision::Write { indexes, in_place, .. }
                if bucket == ConflictPolicy::Lww && (indexes.len() > 1 || !in_place) =>
            {
                Decision::SiblingsUnsupported
            }
            _ => decision,
        }
    }
}

/// Returns the indexes of the missing versions, and the number of unwanted values found. Siblings with
/// identical bytes are matched one to one.
fn compare(found: &[Sibling], wanted: &[ImportSibling]) -> (Vec<usize>, usize) {
    let mut left: Vec<&Sibling> = found.iter().collect();
    let mut missing = Vec::new();
    for (index, wanted) in wanted.iter().enumerate() {
        match left.iter().position(|found| wanted.is(found)) {
            Some(place) => {
                left.swap_remove(place);
            }
            None => missing.push(index),
        }
    }
    let others = left.iter().filter(|sibling| sibling.value.is_some()).count();
    (missing, others)
}

#[cfg(test)]
mod tests {
    use dynamo_types::key::Value;
    use dynamo_types::wire::client::ClockEntry;
    use dynamo_types::wire::conflict::Circumstances;

    use super::*;

    fn found(values: &[&'static str]) -> Vec<Sibling> {
        let sibling = |value: &&'static str| Sibling {
            value: (*value != "-").then(|| Value::from(*value)),
            dot: ClockEntry { actor: 1, node: None, counter: 1, wall_ms: 0 },
            wall_ms: 0,
            expires_ms: None,
            policy: ConflictPolicy::Siblings,
            circumstances: Circumstances::default(),
        };
        values.iter().map(sibling).collect()
    }

    fn wanted(values: &[&'static str]) -> Vec<ImportSibling> {
        let wanted = |value: &&'static str| ImportSibling {
            value: (*value != "-").then(|| Value::from(*value)),
            collection: None,
            expires_ms: None,
            written_ms: None,
            conditions: None,
            ancestor: None,
        };
        values.iter().map(wanted).collect()
    }

    fn decided(policy: Policy, existing: &[&'static str], line: &[&'static str]) -> Decision {
        policy.decide(&found(existing), &wanted(line), ConflictPolicy::Siblings)
    }

    fn write(indexes: &[usize], in_place: bool, outcome: LineOutcome) -> Decision {
        Decision::Write { indexes: indexes.to_vec(), in_place, outcome }
    }

    const ALL: [Policy; 4] = [Policy::Refuse, Policy::IfAbsent, Policy::Update, Policy::Siblings];

    #[test]
    fn policies_agree_without_conflicting_values() {
        for policy in ALL {
            assert_eq!(decided(policy, &[], &["a"]), write(&[0], true, LineOutcome::Written));
            assert_eq!(decided(policy, &["-"], &["a", "-"]), write(&[0, 1], true, LineOutcome::Written));
            assert_eq!(decided(policy, &["a"], &["a"]), Decision::Leave(LineOutcome::Unchanged));
            assert_eq!(
                decided(policy, &["b", "a", "-"], &["a", "b"]),
                Decision::Leave(LineOutcome::Unchanged)
            );
            let half = write(&[1, 2], false, LineOutcome::Completed);
            assert_eq!(decided(policy, &["a"], &["a", "a", "b"]), half, "an import that was interrupted");
        }
    }

    #[test]
    fn the_policy_decides_about_conflicting_values() {
        assert_eq!(decided(Policy::Refuse, &["x"], &["a"]), Decision::Occupied);
        assert_eq!(decided(Policy::IfAbsent, &["x"], &["a"]), Decision::Leave(LineOutcome::Kept));
        assert_eq!(
            decided(Policy::Update, &["x", "a"], &["a", "b"]),
            write(&[0, 1], true, LineOutcome::Replaced)
        );
        assert_eq!(
            decided(Policy::Siblings, &["x", "a"], &["a", "b"]),
            write(&[1], false, LineOutcome::Added)
        );
        assert_eq!(decided(Policy::Siblings, &["x", "a"], &["a"]), Decision::Leave(LineOutcome::Unchanged));
    }

    #[test]
    fn a_last_writer_wins_bucket_rejects_siblings() {
        let decide = |policy: Policy, existing: &[&'static str], line: &[&'static str]| {
            policy.decide(&found(existing), &wanted(line), ConflictPolicy::Lww)
        };
        assert_eq!(decide(Policy::Refuse, &[], &["a", "b"]), Decision::SiblingsUnsupported);
        assert_eq!(decide(Policy::Siblings, &["x"], &["a"]), Decision::SiblingsUnsupported);
        assert_eq!(decide(Policy::Update, &["x"], &["a"]), write(&[0], true, LineOutcome::Replaced));
    }

    #[test]
    fn expiry_distinguishes_equal_values() {
        let mut existing = found(&["a"]);
        existing[0].expires_ms = Some(1_000_000);
        let decide = |expires_ms| {
            let wanted = [ImportSibling {
                value: Some("a".into()),
                collection: None,
                expires_ms,
                written_ms: None,
                conditions: None,
                ancestor: None,
            }];
            Policy::Refuse.decide(&existing, &wanted, ConflictPolicy::Siblings)
        };
        assert_eq!(decide(None), Decision::Occupied);
        assert_eq!(decide(Some(1_030_000)), Decision::Leave(LineOutcome::Unchanged), "clocks differ");
        assert_eq!(decide(Some(2_000_000)), Decision::Occupied);
    }
}

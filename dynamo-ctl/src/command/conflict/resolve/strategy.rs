//! Strategies for merging siblings into one value.

use clap::ValueEnum;
use dynamo_types::key::Value;
use dynamo_types::wire::client::{Got, Sibling};

use super::draft::{self, Draft};
use super::from::Target;
use super::union::{Union, United};
use super::warning::Warning;
use super::with;
use crate::data::expiry::later;
use crate::prelude::*;
use crate::schema::sibling::names;

/// How a union decides between versions that it cannot merge.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(in crate::command::conflict) enum Prefer {
    /// Use the version from the newest sibling.
    Newest,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Strategy {
    /// Keep the sibling with this label.
    Keep(String),
    /// Keep the sibling with the latest timestamp.
    Newest,
    /// Merge the siblings as JSON.
    Union(Union),
    /// Replace the siblings with a tombstone.
    Delete,
    /// Use the output of this shell command.
    With(String),
    /// Let the user merge the siblings in an editor.
    Edit,
}

/// The write that a strategy has chosen.
#[derive(Debug, Default)]
pub(super) struct Choice {
    /// `None` for a tombstone.
    pub(super) value: Option<Value>,
    /// The latest expiry of the siblings that were used. `None` means never.
    pub(super) expires_ms: Option<u64>,
    pub(super) warnings: Vec<Warning>,
    /// The edited file, held until the write succeeds.
    pub(super) draft: Option<Draft>,
}

impl Strategy {
    /// The verb phrase for prompts and dry runs.
    pub(super) fn describe(&self) -> &'static str {
        match self {
            Self::Keep(_) => "keep one sibling of",
            Self::Newest => "keep the newest sibling of",
            Self::Union(_) => "merge the siblings of",
            Self::Delete => "delete",
            Self::With(_) => "run the merge command on",
            Self::Edit => "edit",
        }
    }

    /// The option that selects it, for the audit log.
    pub(super) fn option(&self) -> &'static str {
        match self {
            Self::Keep(_) => "keep",
            Self::Newest => "newest",
            Self::Union(_) => "union",
            Self::Delete => "delete",
            Self::With(_) => "with",
            Self::Edit => "edit",
        }
    }

    /// Whether a program makes the value.
    pub(super) fn is_external(&self) -> bool {
        matches!(self, Self::With(_) | Self::Edit)
    }

    /// How many keys to resolve concurrently. Editors and merge commands run one at a time.
    pub(super) fn concurrency(&self) -> usize {
        if self.is_external() { 1 } else { CONCURRENCY }
    }

    /// Computes the value that replaces the siblings.
    pub(super) async fn choose(
        &self,
        target: &Target,
        got: &Got,
        map: &ClusterMap,
    ) -> Result<Choice, Problem> {
        match self {
            Self::Keep(name) => Ok(kept(find_by_label(got, name)?)),
            Self::Newest => Ok(newest(&got.siblings).map_or_else(Choice::default, kept)),
            Self::Union(union) => {
                let United { value, warnings, .. } = union.merge(&got.siblings)?;
                Ok(Choice { value, expires_ms: latest_expiry(&got.siblings), warnings, draft: None })
            }
            Self::Delete => Ok(Choice::default()),
            Self::With(command) => {
                let value = with::run(command, target, got, map).await?;
                Ok(Choice {
                    value: Some(value),
                    expires_ms: latest_expiry(&got.siblings),
                    ..Choice::default()
                })
            }
            Self::Edit => draft::edit(target, got, map).await,
        }
    }
}

/// Finds a sibling by label. No label matches if the siblings have changed since it was shown.
fn find_by_label<'a>(got: &'a Got, name: &str) -> Result<&'a Sibling, Problem> {
    let known = names(&got.siblings).into_iter().zip(&got.siblings).find(|(known, _)| known == name);
    known.map(|(_, sibling)| sibling).ok_or_else(|| {
        Problem::new(Exit::Conflict, "siblings-changed", format!("no sibling has the label `{name}`"))
            .because("all labels change when the siblings do, so that an unseen write is never replaced")
            .with_hint("run `dynamo-ctl conflict show` to see the current labels under KEEP")
    })
}

/// Keeps a sibling's value and expiry time.
fn kept(sibling: &Sibling) -> Choice {
    Choice { value: sibling.value.clone(), expires_ms: sibling.expires_ms, ..Choice::default() }
}

/// The expiry of a value that is merged from these siblings.
pub(super) fn latest_expiry(siblings: &[Sibling]) -> Option<u64> {
    let values = siblings.iter().filter(|sibling| sibling.value.is_some());
    values.map(|sibling| sibling.expires_ms).reduce(later)?
}

/// Sort key for siblings: wall-clock time, with the dot as a tie-breaker.
pub(in crate::command::conflict) fn age(sibling: &Sibling) -> (u64, u64, u64) {
    (sibling.wall_ms, sibling.dot.actor, sibling.dot.counter)
}

fn newest(siblings: &[Sibling]) -> Option<&Sibling> {
    siblings.iter().max_by_key(|sibling| age(sibling))
}

/// How many keys the built-in strategies resolve concurrently.
pub(super) const CONCURRENCY: usize = 8;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::siblings;

    #[test]
    fn the_newest_is_the_one_that_was_written_last() {
        let mut got = siblings::got(&[Some(b"milk"), None, Some(b"eggs")]);
        assert_eq!(newest(&got.siblings).unwrap().value, Some(Value::from("eggs")));
        got.siblings[1].wall_ms += 9_000;
        assert_eq!(newest(&got.siblings).unwrap().value, None, "a deletion may be the newest");
        got.siblings.iter_mut().for_each(|sibling| sibling.wall_ms = 0);
        assert_eq!(newest(&got.siblings).unwrap().dot.actor, 3, "the same at every look");
    }

    #[test]
    fn a_merged_value_has_the_latest_expiry() {
        let mut siblings = siblings::got(&[Some(b"milk"), Some(b"eggs"), None]).siblings;
        siblings[0].expires_ms = Some(1_500);
        assert_eq!(latest_expiry(&siblings[..1]), Some(1_500));
        assert_eq!(latest_expiry(&siblings), None, "one value never expires");
        siblings[1].expires_ms = Some(1_700);
        assert_eq!(latest_expiry(&siblings), Some(1_700), "a tombstone does not count");
    }
}

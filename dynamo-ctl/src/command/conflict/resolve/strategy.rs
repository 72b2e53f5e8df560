//! Strategies for merging siblings into one value.

use std::sync::Arc;

use dynamo_types::key::Value;
use dynamo_types::wire::client::{Got, Sibling};

use super::draft::{self, Draft, Streams};
use super::targets::Target;
use super::three_way::{ThreeWay, Undecided};
use super::union::{Union, United};
use super::warning::Warning;
use super::with;
use crate::expiry::later;
use crate::prelude::*;
use crate::schema::sibling::names;

/// Larger keys are merged on another thread, so that Ctrl-C is noticed. For smaller ones, that costs more than the merge.
const INLINE_BYTES_MAX: usize = 16 << 10;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Strategy {
    /// Take what each sibling changed in the common ancestor.
    ThreeWay(Arc<ThreeWay>),
    /// Keep the sibling with this label.
    Keep(String),
    /// Keep the sibling with the latest timestamp.
    Newest,
    /// Merge the siblings as JSON.
    Union(Arc<Union>),
    /// Replace the siblings with a tombstone.
    Delete,
    /// Use the output of this shell command.
    With(String),
    /// Let the user finish a three-way merge in an editor.
    Edit(Arc<ThreeWay>),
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

impl Choice {
    /// A value that is made from all siblings.
    pub(super) fn merged(value: Option<Value>, got: &Got) -> Self {
        Self { value, expires_ms: latest_expiry(&got.siblings), ..Self::default() }
    }

    /// Keeps the edited file, if any, and names it in the problem.
    pub(super) fn keep_edits(self, problem: Problem) -> Problem {
        match self.draft {
            Some(draft) => draft.keep(problem),
            None => problem,
        }
    }
}

pub(super) enum Verdict {
    Decided(Choice),
    Undecided(Undecided),
}

impl Strategy {
    /// The verb phrase for prompts and dry runs.
    pub(super) fn describe(&self) -> &'static str {
        match self {
            Self::Keep(_) => "keep one sibling of",
            Self::Newest => "keep the newest sibling of",
            Self::ThreeWay(_) | Self::Union(_) => "merge the siblings of",
            Self::Delete => "delete",
            Self::With(_) => "run the merge command on",
            Self::Edit(_) => "edit",
        }
    }

    /// Its name in the audit log.
    pub(super) fn option(&self) -> &'static str {
        match self {
            Self::ThreeWay(_) => "three-way",
            Self::Keep(_) => "keep",
            Self::Newest => "newest",
            Self::Union(_) => "union",
            Self::Delete => "delete",
            Self::With(_) => "with",
            Self::Edit(_) => "edit",
        }
    }

    /// Whether a program makes the value.
    pub(super) fn is_external(&self) -> bool {
        matches!(self, Self::With(_) | Self::Edit(_))
    }

    /// Computes the value that replaces the siblings.
    pub(super) async fn choose(
        &self,
        target: &Target,
        got: &Got,
        map: &ClusterMap,
    ) -> Result<Verdict, Problem> {
        let choice = match self {
            Self::ThreeWay(three_way) => return compute(Arc::clone(three_way), got, merge_three_ways).await,
            Self::Keep(name) => kept(find_by_label(got, name)?),
            Self::Newest => newest(&got.siblings).map_or_else(Choice::default, kept),
            Self::Union(union) => {
                let merge = |union: &Union, got: &Got| union.merge(&got.siblings);
                let United { value, warnings } = compute(Arc::clone(union), got, merge).await??;
                Choice { warnings, ..Choice::merged(value, got) }
            }
            Self::Delete => Choice::default(),
            Self::With(command) => Choice::merged(Some(with::run(command, target, got, map).await?), got),
            Self::Edit(three_way) => {
                let (merge, warnings) = compute(Arc::clone(three_way), got, ThreeWay::merge).await?;
                Choice { warnings, ..draft::edit(target, got, map, &merge, Streams::Inherited).await? }
            }
        };
        Ok(Verdict::Decided(choice))
    }
}

fn merge_three_ways(three_way: &ThreeWay, got: &Got) -> Verdict {
    let (merge, warnings) = three_way.merge(got);
    match merge.value() {
        Ok(value) => Verdict::Decided(Choice { warnings, ..Choice::merged(value, got) }),
        Err(_) => Verdict::Undecided(Undecided::of(&merge)),
    }
}

async fn compute<O: Send + Sync + 'static, T: Send + 'static>(
    options: Arc<O>,
    got: &Got,
    merge: fn(&O, &Got) -> T,
) -> Result<T, Problem> {
    if got.value_bytes() <= INLINE_BYTES_MAX {
        return Ok(merge(&options, got));
    }
    let got = got.clone();
    tokio::task::spawn_blocking(move || merge(&options, &got)).await.map_err(|error| {
        Problem::new(Exit::Other, "internal", "the merge failed unexpectedly").because(error.to_string())
    })
}

/// Finds a sibling by label. No label matches if the siblings have changed since it was shown.
fn find_by_label<'a>(got: &'a Got, name: &str) -> Result<&'a Sibling, Problem> {
    let known = names(&got.siblings).into_iter().zip(&got.siblings).find(|(known, _)| known == name);
    known.map(|(_, sibling)| sibling).ok_or_else(|| {
        Problem::new(Exit::Conflict, "siblings-changed", format!("no sibling has the label `{name}`"))
            .because("all labels change when the siblings do, so that an unseen write is never replaced")
            .with_hint("run `dynamo-ctl conflict show -o wide` to see the current labels under KEEP")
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
pub(super) fn age(sibling: &Sibling) -> (u64, u64, u64) {
    (sibling.wall_ms, sibling.dot.actor, sibling.dot.counter)
}

fn newest(siblings: &[Sibling]) -> Option<&Sibling> {
    siblings.iter().max_by_key(|sibling| age(sibling))
}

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

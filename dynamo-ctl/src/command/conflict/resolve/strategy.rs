//! The strategies that make one value of siblings.

use clap::ValueEnum;
use shared::key::Value;
use shared::wire::client::{Got, Sibling};

use super::draft::{self, Draft};
use super::from::Target;
use super::{union, with};
use crate::command::put::{later, time_to_live};
use crate::form::sibling::names;
use crate::prelude::*;

/// How a union resolves conflicting scalars.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(in crate::command::conflict) enum Prefer {
    /// Use the value from the newest sibling.
    Newest,
}

/// How one value is made of several.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Strategy {
    /// The sibling that is called so.
    Keep(String),
    /// The sibling that was written last.
    Newest,
    /// All of them, being JSON.
    Union(Option<Prefer>),
    /// None of them.
    Delete,
    /// What a command makes of them.
    With(String),
    /// What somebody makes of them.
    Edit,
}

/// What is to be written.
#[derive(Debug, Default)]
pub(super) struct Choice {
    /// `None`: a deletion.
    pub(super) value: Option<Value>,
    /// For how long it is to be there; zero: for ever; `None`: as the bucket says.
    pub(super) time_to_live: Option<Duration>,
    /// What people should know of it.
    pub(super) notes: Vec<String>,
    /// What was edited, kept until it is written.
    pub(super) draft: Option<Draft>,
}

impl Strategy {
    /// What is done to keys, in words.
    pub(super) fn in_words(&self) -> &'static str {
        match self {
            Self::Keep(_) => "keep one sibling of",
            Self::Newest => "keep the newest sibling of",
            Self::Union(_) => "merge the siblings of",
            Self::Delete => "delete",
            Self::With(_) => "run the merge command on",
            Self::Edit => "edit",
        }
    }

    /// How many keys may be under way at the same time: people and their commands do one thing after the other.
    pub(super) fn at_once(&self) -> usize {
        if matches!(self, Self::With(_) | Self::Edit) { 1 } else { AT_ONCE }
    }

    /// What is to be written in place of these siblings.
    pub(super) async fn choose(
        &self,
        target: &Target,
        got: &Got,
        map: &ClusterMap,
    ) -> Result<Choice, Problem> {
        match self {
            Self::Keep(name) => Ok(kept(called(got, name)?)),
            Self::Newest => Ok(newest(&got.siblings).map_or_else(Choice::default, kept)),
            Self::Union(prefer) => union::union(&got.siblings, *prefer),
            Self::Delete => Ok(Choice::default()),
            Self::With(command) => {
                let value = with::run(command, target, got, map).await?;
                let time_to_live = time_left(&got.siblings, now_ms());
                Ok(Choice { value: Some(value), time_to_live, ..Choice::default() })
            }
            Self::Edit => draft::edit(target, got, map).await,
        }
    }
}

/// The sibling that is called so. Who has seen others than there are now, knows of none.
fn called<'a>(got: &'a Got, name: &str) -> Result<&'a Sibling, Problem> {
    let known = names(&got.siblings).into_iter().zip(&got.siblings).find(|(known, _)| known == name);
    known.map(|(_, sibling)| sibling).ok_or_else(|| {
        Problem::new(Exit::Conflict, "siblings-changed", format!("no sibling has the label `{name}`"))
            .because("all labels change when the siblings do, so that an unseen write is never replaced")
            .try_this("run `dynamo-ctl conflict show` to see the current labels under KEEP")
    })
}

/// The sibling as it is: it hides when it was to hide.
fn kept(sibling: &Sibling) -> Choice {
    let time_to_live = time_left(std::slice::from_ref(sibling), now_ms());
    Choice { value: sibling.value.clone(), time_to_live, ..Choice::default() }
}

/// For how long a value that is made of these is to be there: until the last of them would have hidden. `None`: these are
/// deletions, which say nothing of that.
pub(super) fn time_left(siblings: &[Sibling], now_ms: u64) -> Option<Duration> {
    let values = siblings.iter().filter(|sibling| sibling.value.is_some());
    let last = values.map(|sibling| sibling.expires_ms).reduce(later)?;
    Some(time_to_live(last, now_ms))
}

/// The order in which siblings were written, by the clocks of the nodes; where these say the same, by their dots.
pub(super) fn age(sibling: &Sibling) -> (u64, u64, u64) {
    (sibling.wall_ms, sibling.dot.actor, sibling.dot.counter)
}

fn newest(siblings: &[Sibling]) -> Option<&Sibling> {
    siblings.iter().max_by_key(|sibling| age(sibling))
}

/// How many keys are resolved at the same time.
pub(super) const AT_ONCE: usize = 8;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::command::conflict::sample;

    #[test]
    fn the_newest_is_the_one_that_was_written_last() {
        let mut got = sample::got(&[Some(b"milk"), None, Some(b"eggs")]);
        assert_eq!(newest(&got.siblings).unwrap().value, Some(Value::from("eggs")));
        got.siblings[1].wall_ms += 9_000;
        assert_eq!(newest(&got.siblings).unwrap().value, None, "a deletion may be the newest");
        got.siblings.iter_mut().for_each(|sibling| sibling.wall_ms = 0);
        assert_eq!(newest(&got.siblings).unwrap().dot.actor, 3, "the same at every look");
    }

    #[test]
    fn what_is_made_of_siblings_hides_when_the_last_of_them_was_to_hide() {
        let mut siblings = sample::got(&[Some(b"milk"), Some(b"eggs"), None]).siblings;
        assert_eq!(time_left(&siblings, 0), Some(Duration::ZERO), "never");
        siblings[0].expires_ms = Some(1_500);
        assert_eq!(time_left(&siblings[..1], 1_000), Some(Duration::from_millis(500)));
        assert_eq!(time_left(&siblings[..1], 2_000), Some(Duration::from_millis(1)), "never for ever");
        assert_eq!(time_left(&siblings, 1_000), Some(Duration::ZERO), "one of them stays");
        siblings[1].expires_ms = Some(1_700);
        assert_eq!(time_left(&siblings, 1_000), Some(Duration::from_millis(700)));
        assert_eq!(time_left(&siblings[2..], 1_000), None, "a deletion does not say");
    }
}

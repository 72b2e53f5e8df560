//! The trait that each subcommand (verb) implements. Its parser, help, man page and completions derive from it.

use std::pin::Pin;

use clap::{ArgMatches, Args, Command};

use crate::app::App;
use crate::exit::Exit;
use crate::output::{Heading, Item};
use crate::problem::Stop;

/// One command. The fields of the type are its arguments, and the doc comments are its help.
pub(crate) trait Verb: Args + 'static {
    /// What it does to the cluster.
    const EFFECT: Effect;

    /// Whether it has work for more than one thread.
    const IS_PARALLEL: bool = false;

    /// Command lines for its help and its manual page. `tests/commands/examples.rs` runs them.
    const EXAMPLES: &[&str];

    /// Whether these arguments keep it from changing anything. `--dry-run` always does.
    fn is_read_only(&self) -> bool {
        false
    }

    /// The entry of `shapes.json` that lists its output fields, if that is not the verb's own name.
    fn shape(&self) -> Option<&'static str> {
        None
    }

    /// Runs it once.
    async fn run(&self, app: &mut App) -> Result<Exit, Stop>;
}

/// The headings of a row type: [`Item::headings`].
pub(crate) type Headings = fn(bool) -> Vec<Heading>;

/// What a verb does to the cluster.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Effect {
    /// It changes nothing.
    Reads,
    /// It changes nothing, and `--watch` and `--until` repeat it.
    Monitors,
    /// It changes only this tool's own files.
    Configures,
    /// It makes a change, then prints such rows. `--columns` and `--sort-by` are checked before it runs.
    Changes(Headings),
    /// It makes many changes, and prints such a row after each. The same checks apply.
    Streams(Headings),
}

impl Effect {
    /// One change, reported in rows of type `T`.
    pub(crate) const fn changes<T: Item>() -> Self {
        Self::Changes(T::headings)
    }

    /// Many changes, each reported in a row of type `T`.
    pub(crate) const fn streams<T: Item>() -> Self {
        Self::Streams(T::headings)
    }
}

/// A [`Verb`] with its arguments, without its type.
pub(crate) trait AnyVerb {
    fn is_parallel(&self) -> bool;
    fn is_read_only(&self) -> bool;
    fn shape(&self) -> Option<&'static str>;
    fn run<'a>(&'a self, app: &'a mut App) -> Pin<Box<dyn Future<Output = Result<Exit, Stop>> + 'a>>;
}

impl<V: Verb> AnyVerb for V {
    fn is_parallel(&self) -> bool {
        V::IS_PARALLEL
    }

    fn is_read_only(&self) -> bool {
        Verb::is_read_only(self)
    }

    fn shape(&self) -> Option<&'static str> {
        Verb::shape(self)
    }

    fn run<'a>(&'a self, app: &'a mut App) -> Pin<Box<dyn Future<Output = Result<Exit, Stop>> + 'a>> {
        Box::pin(Verb::run(self, app))
    }
}

/// An entry of the command tree.
pub(crate) struct Entry {
    pub(crate) name: &'static str,
    pub(crate) kind: EntryKind,
}

/// A leaf of the tree, or a branch.
pub(crate) enum EntryKind {
    Verb {
        effect: Effect,
        examples: &'static [&'static str],
        arguments: fn(Command) -> Command,
        parse: fn(&ArgMatches) -> Result<Box<dyn AnyVerb>, clap::Error>,
    },
    Group {
        about: &'static str,
        entries: &'static [Entry],
    },
}

/// The entry for a verb.
pub(crate) const fn verb<V: Verb>(name: &'static str) -> Entry {
    let kind = EntryKind::Verb {
        effect: V::EFFECT,
        examples: V::EXAMPLES,
        arguments: V::augment_args,
        parse: |matches| Ok(Box::new(V::from_arg_matches(matches)?)),
    };
    Entry { name, kind }
}

/// The entry for a group of verbs.
pub(crate) const fn group(name: &'static str, about: &'static str, entries: &'static [Entry]) -> Entry {
    Entry { name, kind: EntryKind::Group { about, entries } }
}

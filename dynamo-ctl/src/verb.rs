//! The trait that each subcommand implements. Its parser, help, man page and completions derive from it.

use std::pin::Pin;

use clap::{ArgMatches, Args, Command};

use crate::app::App;
use crate::exit::Exit;
use crate::output::{Heading, Item};
use crate::problem::Stop;

/// A subcommand. The type's fields are its arguments, and their doc comments are its help.
pub(crate) trait Verb: Args + 'static {
    const EFFECT: Effect;

    /// Whether to use a multi-threaded runtime.
    const IS_PARALLEL: bool = false;

    /// Example command lines for the help and man page. `tests/commands/examples.rs` runs them.
    const EXAMPLES: &[&str];

    /// Whether these arguments make the command read-only. `--dry-run` always does.
    fn is_read_only(&self) -> bool {
        false
    }

    /// The entry of `shapes.json` that lists the output fields, if it differs from the subcommand's name.
    fn shape(&self) -> Option<&'static str> {
        None
    }

    async fn run(&self, app: &mut App) -> Result<Exit, Stop>;
}

/// The headings of a row type: [`Item::headings`].
pub(crate) type Headings = fn(bool) -> Vec<Heading>;

/// A subcommand's effect on the cluster.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Effect {
    /// Changes nothing.
    Reads,
    /// Changes nothing, and supports `--watch` and `--until`.
    Monitors,
    /// Changes only this tool's own files.
    Configures,
    /// Makes a change, then prints rows with these headings. `--columns` and `--sort-by` are checked first.
    Changes(Headings),
    /// Makes many changes and prints a row after each. The options are checked as for `Changes`.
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

/// A type-erased [`Verb`].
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

/// A subcommand, or a group of them.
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

/// The entry for a subcommand.
pub(crate) const fn verb<V: Verb>(name: &'static str) -> Entry {
    let kind = EntryKind::Verb {
        effect: V::EFFECT,
        examples: V::EXAMPLES,
        arguments: V::augment_args,
        parse: |matches| Ok(Box::new(V::from_arg_matches(matches)?)),
    };
    Entry { name, kind }
}

/// The entry for a group of subcommands.
pub(crate) const fn group(name: &'static str, about: &'static str, entries: &'static [Entry]) -> Entry {
    Entry { name, kind: EntryKind::Group { about, entries } }
}

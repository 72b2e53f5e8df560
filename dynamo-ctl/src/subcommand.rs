//! The trait that each subcommand implements. Its parser, help, man page and completions derive from it.

use std::pin::Pin;

use clap::{ArgMatches, Args, Command};

use crate::app::App;
use crate::exit::{self, Exit, Exits};
use crate::output::Item;
use crate::problem::Stop;

/// A subcommand. The type's fields are its arguments, and their doc comments are its help.
pub(crate) trait Subcommand: Args + 'static {
    const EFFECT: Effect;

    /// The exit statuses for the man page, besides those of every command and of `--until`. Debug builds check each
    /// run, so a test that provokes an undeclared status fails.
    const EXITS: Exits = match Self::EFFECT {
        Effect::Reads | Effect::Monitors => &[exit::CONNECT],
        Effect::Configures => &[],
        Effect::Changes(_) | Effect::Streams(_) => &[exit::CONNECT, exit::WRITE],
    };

    /// Whether to use a multi-threaded runtime.
    const IS_PARALLEL: bool = false;

    /// Example command lines for the help and man page. `tests/commands/docs/examples.rs` runs them.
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
pub(crate) type Headings = fn(bool) -> Vec<&'static str>;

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

/// A type-erased [`Subcommand`].
pub(crate) trait AnySubcommand {
    fn is_parallel(&self) -> bool;
    fn is_read_only(&self) -> bool;
    fn shape(&self) -> Option<&'static str>;
    fn run<'a>(&'a self, app: &'a mut App) -> Pin<Box<dyn Future<Output = Result<Exit, Stop>> + 'a>>;
}

impl<V: Subcommand> AnySubcommand for V {
    fn is_parallel(&self) -> bool {
        V::IS_PARALLEL
    }

    fn is_read_only(&self) -> bool {
        Subcommand::is_read_only(self)
    }

    fn shape(&self) -> Option<&'static str> {
        Subcommand::shape(self)
    }

    fn run<'a>(&'a self, app: &'a mut App) -> Pin<Box<dyn Future<Output = Result<Exit, Stop>> + 'a>> {
        Box::pin(Subcommand::run(self, app))
    }
}

/// An entry of the command tree.
pub(crate) struct Entry {
    pub(crate) name: &'static str,
    pub(crate) kind: EntryKind,
}

impl Entry {
    /// Whether the command, or any in the group, declares this exit status.
    pub(crate) fn may_exit(&self, status: Exit) -> bool {
        match self.kind {
            EntryKind::Group { entries, .. } => entries.iter().any(|entry| entry.may_exit(status)),
            EntryKind::Subcommand { effect: Effect::Monitors, .. } if exit::UNTIL.contains(&status) => true,
            EntryKind::Subcommand { exits, .. } => {
                exits.iter().chain([&exit::ALWAYS]).any(|set| set.contains(&status))
            }
        }
    }

    pub(crate) fn children(&self) -> &'static [Self] {
        if let EntryKind::Group { entries, .. } = self.kind { entries } else { &[] }
    }
}

/// The top-level commands, under the headings of the help.
pub(crate) type Tasks = &'static [(&'static str, &'static [Entry])];

/// A subcommand, or a group of them.
pub(crate) enum EntryKind {
    Subcommand {
        effect: Effect,
        exits: Exits,
        examples: &'static [&'static str],
        arguments: fn(Command) -> Command,
        parse: fn(&ArgMatches) -> Result<Box<dyn AnySubcommand>, clap::Error>,
    },
    Group {
        about: &'static str,
        entries: &'static [Entry],
    },
}

/// The entry for a subcommand.
pub(crate) const fn subcommand<V: Subcommand>(name: &'static str) -> Entry {
    let kind = EntryKind::Subcommand {
        effect: V::EFFECT,
        exits: V::EXITS,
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

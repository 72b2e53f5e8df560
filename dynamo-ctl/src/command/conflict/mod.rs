//! The `conflict` commands.

mod columns;
mod diff;
mod graph;
mod list;
mod loss;
mod memory;
mod read;
mod resolve;
#[cfg(test)]
pub(crate) mod sample;
mod show;
mod stats;
mod survey;
mod view;
mod watch;

pub(super) use survey::any_in;

use crate::verb::{Entry, group, verb};

pub(super) const GROUP: Entry = group(
    "conflict",
    "Find, inspect and resolve keys with siblings",
    &[
        verb::<list::ConflictList>("list"),
        verb::<stats::ConflictStats>("stats"),
        verb::<show::ConflictShow>("show"),
        verb::<diff::ConflictDiff>("diff"),
        verb::<resolve::ConflictResolve>("resolve"),
        verb::<watch::ConflictWatch>("watch"),
    ],
);

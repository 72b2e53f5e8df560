//! The `conflict` commands.

mod diff;
mod excerpt;
pub(crate) mod filters;
mod graph;
mod gzip;
mod list;
mod prose;
mod read;
mod resolve;
mod show;
mod stats;
mod tracker;
mod view;
mod watch;

use dynamo_client::internal::json;

use crate::subcommand::{Entry, group, subcommand};

pub(super) const GROUP: Entry = group(
    "conflict",
    "Find, inspect and resolve keys with siblings",
    &[
        subcommand::<list::ConflictList>("list"),
        subcommand::<stats::ConflictStats>("stats"),
        subcommand::<show::ConflictShow>("show"),
        subcommand::<diff::ConflictDiff>("diff"),
        subcommand::<resolve::ConflictResolve>("resolve"),
        subcommand::<watch::ConflictWatch>("watch"),
    ],
);

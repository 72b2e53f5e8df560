//! The subcommands of `dynamo-ctl ring`.

mod diff;
mod history;
mod owners;
mod past;
mod show;
mod strip;

use crate::subcommand::{Entry, group, subcommand};

pub(super) const GROUP: Entry = group(
    "ring",
    "Show which nodes own which partitions",
    &[
        subcommand::<show::RingShow>("show"),
        subcommand::<owners::RingOwners>("owners"),
        subcommand::<diff::RingDiff>("diff"),
        subcommand::<history::RingHistory>("history"),
    ],
);

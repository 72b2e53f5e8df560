//! The subcommands of `dynamo-ctl ring`.

mod busiest;
mod diff;
mod history;
mod move_partition;
mod owners;
mod past;
mod show;
mod strip;

use crate::subcommand::{Entry, group, subcommand};

pub(super) const GROUP: Entry = group(
    "ring",
    "Show which nodes own which partitions, or move one",
    &[
        subcommand::<show::RingShow>("show"),
        subcommand::<owners::RingOwners>("owners"),
        subcommand::<diff::RingDiff>("diff"),
        subcommand::<history::RingHistory>("history"),
        subcommand::<move_partition::RingMove>("move"),
    ],
);

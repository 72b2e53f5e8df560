//! The subcommands of `dynamo-ctl ring`.

mod diff;
mod history;
mod owners;
mod past;
mod show;
mod strip;

use crate::verb::{Entry, group, verb};

pub(super) const GROUP: Entry = group(
    "ring",
    "Show which nodes own which partitions",
    &[
        verb::<show::RingShow>("show"),
        verb::<owners::RingOwners>("owners"),
        verb::<diff::RingDiff>("diff"),
        verb::<history::RingHistory>("history"),
    ],
);

//! The subcommands of `dynamo-ctl repair quarantine`.

mod drop;
mod list;
mod read;
mod report;
mod restore;
mod selection;

use crate::subcommand::{Entry, group, subcommand};

pub(super) const GROUP: Entry = group(
    "quarantine",
    "List, restore or drop quarantined records",
    &[
        subcommand::<list::QuarantineList>("list"),
        subcommand::<restore::QuarantineRestore>("restore"),
        subcommand::<drop::QuarantineDrop>("drop"),
    ],
);

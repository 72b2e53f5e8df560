//! The subcommands of `dynamo-ctl repair quarantine`.

mod drop;
mod list;
mod read;
mod report;
mod restore;
mod selection;

use crate::verb::{Entry, group, verb};

pub(super) const GROUP: Entry = group(
    "quarantine",
    "List, restore or drop quarantined records",
    &[
        verb::<list::QuarantineList>("list"),
        verb::<restore::QuarantineRestore>("restore"),
        verb::<drop::QuarantineDrop>("drop"),
    ],
);

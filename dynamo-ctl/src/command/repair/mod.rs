//! The subcommands of `dynamo-ctl repair`.

mod begin;
mod integrity;
mod quarantine;
pub(super) mod scope;
mod start;
mod status;
mod wait;

use crate::subcommand::{Entry, group, subcommand};

pub(super) const GROUP: Entry = group(
    "repair",
    "Repair replicas, verify stored data, and manage the quarantine",
    &[
        subcommand::<start::RepairStart>("start"),
        subcommand::<status::RepairStatus>("status"),
        subcommand::<start::RepairVerify>("verify"),
        quarantine::GROUP,
    ],
);

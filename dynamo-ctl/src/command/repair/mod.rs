//! The subcommands of `dynamo-ctl repair`.

mod begin;
mod integrity;
mod quarantine;
mod scope;
mod start;
mod status;
mod wait;

use crate::verb::{Entry, group, verb};

pub(super) const GROUP: Entry = group(
    "repair",
    "Run anti-entropy repair, verify stored data, and manage quarantined records",
    &[
        verb::<start::RepairStart>("start"),
        verb::<status::RepairStatus>("status"),
        verb::<start::RepairVerify>("verify"),
        quarantine::GROUP,
    ],
);

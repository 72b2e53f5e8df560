//! The verbs of `dynamo-ctl repair`.

mod begin;
mod quarantine;
mod scope;
mod start;
mod status;
mod wait;

use crate::verb::{Entry, group, verb};

pub(super) const GROUP: Entry = group(
    "repair",
    "Compare replicas, verify stored data, and handle quarantined records",
    &[
        verb::<start::RepairStart>("start"),
        verb::<status::RepairStatus>("status"),
        verb::<start::RepairVerify>("verify"),
        quarantine::GROUP,
    ],
);

//! The subcommands of `dynamo-ctl transfer`.

pub(crate) mod limits;
mod list;

use crate::verb::{Entry, group, verb};

pub(super) const GROUP: Entry = group(
    "transfer",
    "Monitor and throttle partition transfers",
    &[
        verb::<list::TransferList>("list"),
        verb::<limits::TransferLimit>("limit"),
        verb::<limits::TransferPause>("pause"),
        verb::<limits::TransferResume>("resume"),
    ],
);

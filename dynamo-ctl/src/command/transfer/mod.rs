//! The subcommands of `dynamo-ctl transfer`.

pub(crate) mod limits;
mod list;

use crate::subcommand::{Entry, group, subcommand};

pub(super) const GROUP: Entry = group(
    "transfer",
    "Monitor and throttle partition transfers",
    &[
        subcommand::<list::TransferList>("list"),
        subcommand::<limits::TransferLimit>("limit"),
        subcommand::<limits::TransferPause>("pause"),
        subcommand::<limits::TransferResume>("resume"),
    ],
);

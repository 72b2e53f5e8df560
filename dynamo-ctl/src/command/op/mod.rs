//! The subcommands of `dynamo-ctl op`.

mod cancel;
mod list;
mod show;
pub(crate) mod wait;

use crate::subcommand::{Entry, group, subcommand};

pub(super) const GROUP: Entry = group(
    "op",
    "Follow or cancel long-running operations",
    &[
        subcommand::<list::OpList>("list"),
        subcommand::<show::OpShow>("show"),
        subcommand::<wait::OpWait>("wait"),
        subcommand::<cancel::OpCancel>("cancel"),
    ],
);

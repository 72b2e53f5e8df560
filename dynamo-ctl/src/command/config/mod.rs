//! The subcommands of `dynamo-ctl config`.

mod check;
mod show;

use crate::subcommand::{Entry, group, subcommand};

pub(super) const GROUP: Entry = group(
    "config",
    "Show and check this tool's settings (for nodes: `node config`)",
    &[subcommand::<show::ConfigShow>("show"), subcommand::<check::ConfigCheck>("check")],
);

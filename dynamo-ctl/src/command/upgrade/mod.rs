//! The subcommands of `dynamo-ctl upgrade`.

mod finish;
mod running;
mod show;

use crate::subcommand::{Entry, group, subcommand};

pub(super) const GROUP: Entry = group(
    "upgrade",
    "Show the members' releases, and finish an upgrade",
    &[subcommand::<show::UpgradeShow>("show"), subcommand::<finish::UpgradeFinish>("finish")],
);

//! The subcommands of `dynamo-ctl upgrade`.

mod finish;
mod running;
mod show;

use crate::verb::{Entry, group, verb};

pub(super) const GROUP: Entry = group(
    "upgrade",
    "Show the members' releases, and finish an upgrade",
    &[verb::<show::UpgradeShow>("show"), verb::<finish::UpgradeFinish>("finish")],
);

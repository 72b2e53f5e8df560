//! The subcommands of `dynamo-ctl config`.

mod check;
mod show;

use crate::verb::{Entry, group, verb};

pub(super) const GROUP: Entry = group(
    "config",
    "Show and check the settings of this tool (for nodes, see `node config`)",
    &[verb::<show::ConfigShow>("show"), verb::<check::ConfigCheck>("check")],
);

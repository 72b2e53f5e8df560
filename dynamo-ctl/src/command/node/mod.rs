//! The subcommands of `dynamo-ctl node`.

pub(super) mod config;
mod detail;
mod drain;
mod list;
mod membership;
mod reload;
pub(super) mod restart;
mod show;

use crate::subcommand::{Entry, group, subcommand};

pub(super) const GROUP: Entry = group(
    "node",
    "Inspect, drain, restart, add and remove nodes",
    &[
        subcommand::<list::NodeList>("list"),
        subcommand::<show::NodeShow>("show"),
        subcommand::<membership::NodeJoin>("join"),
        subcommand::<membership::NodeLeave>("leave"),
        subcommand::<membership::NodeReplace>("replace"),
        subcommand::<membership::NodeRemove>("remove"),
        subcommand::<membership::NodeWeight>("weight"),
        subcommand::<membership::NodeZone>("zone"),
        subcommand::<drain::NodeDrain>("drain"),
        subcommand::<restart::NodeRestart>("restart"),
        subcommand::<config::NodeConfig>("config"),
        subcommand::<reload::NodeReload>("reload"),
    ],
);

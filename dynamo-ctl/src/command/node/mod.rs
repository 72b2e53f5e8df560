//! The subcommands of `dynamo-ctl node`.

mod config;
mod detail;
mod drain;
mod list;
mod membership;
mod reload;
mod show;

use crate::verb::{Entry, group, verb};

pub(super) const GROUP: Entry = group(
    "node",
    "Inspect, reload, drain, add and decommission nodes",
    &[
        verb::<list::NodeList>("list"),
        verb::<show::NodeShow>("show"),
        verb::<membership::NodeJoin>("join"),
        verb::<membership::NodeLeave>("leave"),
        verb::<membership::NodeReplace>("replace"),
        verb::<membership::NodeRemove>("remove"),
        verb::<membership::NodeWeight>("weight"),
        verb::<membership::NodeZone>("zone"),
        verb::<drain::NodeDrain>("drain"),
        verb::<config::NodeConfig>("config"),
        verb::<reload::NodeReload>("reload"),
    ],
);

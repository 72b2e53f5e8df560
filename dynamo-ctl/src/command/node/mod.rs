//! The subcommands of `dynamo-ctl node`.

mod drain;
mod list;
mod membership;
mod show;

use crate::verb::{Entry, group, verb};

pub(super) const GROUP: Entry = group(
    "node",
    "List, drain, add and decommission nodes",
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
    ],
);

//! `counter`, `set` and `map`: the types that merge by themselves.

mod counter;
mod input;
mod map;
mod read;
mod set;
mod text;
pub(crate) mod write;

use crate::subcommand::{Entry, group, subcommand};

pub(super) const COUNTER: Entry = group(
    "counter",
    "Add to counters, and read them",
    &[
        subcommand::<counter::CounterAdd>("add"),
        subcommand::<counter::CounterGet>("get"),
        subcommand::<counter::CounterCompact>("compact"),
    ],
);

pub(super) const SET: Entry = group(
    "set",
    "Add, remove and read the members of sets",
    &[
        subcommand::<set::SetAdd>("add"),
        subcommand::<set::SetRemove>("remove"),
        subcommand::<set::SetMembers>("members"),
        subcommand::<set::SetContains>("contains"),
        subcommand::<set::SetCount>("count"),
    ],
);

pub(super) const MAP: Entry = group(
    "map",
    "Set, remove and read the fields of maps",
    &[
        subcommand::<map::MapSet>("set"),
        subcommand::<map::MapGet>("get"),
        subcommand::<map::MapRemove>("remove"),
        subcommand::<map::MapList>("list"),
        subcommand::<map::MapFields>("fields"),
        subcommand::<map::MapCount>("count"),
    ],
);

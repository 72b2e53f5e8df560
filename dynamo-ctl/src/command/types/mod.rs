//! `counter`, `set` and `map`: the types that merge by themselves.

mod counter;
pub(super) mod errors;
mod input;
pub(super) mod lines;
mod map;
mod read;
mod set;
mod text;
pub(super) mod totals;
pub(crate) mod write;

use crate::verb::{Entry, group, verb};

pub(super) const COUNTER: Entry = group(
    "counter",
    "Add to counters, and read them",
    &[
        verb::<counter::CounterAdd>("add"),
        verb::<counter::CounterGet>("get"),
        verb::<counter::CounterCompact>("compact"),
    ],
);

pub(super) const SET: Entry = group(
    "set",
    "Add, remove and read the members of sets",
    &[
        verb::<set::SetAdd>("add"),
        verb::<set::SetRemove>("remove"),
        verb::<set::SetMembers>("members"),
        verb::<set::SetContains>("contains"),
        verb::<set::SetCount>("count"),
    ],
);

pub(super) const MAP: Entry = group(
    "map",
    "Set, remove and read the fields of maps",
    &[
        verb::<map::MapSet>("set"),
        verb::<map::MapGet>("get"),
        verb::<map::MapRemove>("remove"),
        verb::<map::MapList>("list"),
        verb::<map::MapFields>("fields"),
        verb::<map::MapCount>("count"),
    ],
);

//! The subcommands of `dynamo-ctl profile`.

mod add;
mod edit;
mod list;
mod show;

use crate::verb::{Entry, group, verb};

pub(super) const GROUP: Entry = group(
    "profile",
    "Manage profiles: which cluster to use, with which certificates",
    &[
        verb::<list::ProfileList>("list"),
        verb::<show::ProfileShow>("show"),
        verb::<edit::ProfileUse>("use"),
        verb::<add::ProfileAdd>("add"),
        verb::<edit::ProfileRemove>("remove"),
    ],
);

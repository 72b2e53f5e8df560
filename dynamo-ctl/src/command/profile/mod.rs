//! The subcommands of `dynamo-ctl profile`.

mod add;
pub(super) mod edit;
mod list;
mod show;

use crate::subcommand::{Entry, group, subcommand};

pub(super) const GROUP: Entry = group(
    "profile",
    "Manage profiles: which cluster to use, with which certificates",
    &[
        subcommand::<list::ProfileList>("list"),
        subcommand::<show::ProfileShow>("show"),
        subcommand::<edit::ProfileUse>("use"),
        subcommand::<add::ProfileAdd>("add"),
        subcommand::<edit::ProfileRemove>("remove"),
    ],
);

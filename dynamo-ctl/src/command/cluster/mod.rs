//! The subcommands of `dynamo-ctl cluster`.

mod background;
mod init;
mod set;
mod show;

use crate::subcommand::{Entry, group, subcommand};

pub(super) const GROUP: Entry = group(
    "cluster",
    "Create a cluster, and show or change its settings",
    &[
        subcommand::<init::ClusterInit>("init"),
        subcommand::<show::ClusterShow>("show"),
        subcommand::<set::ClusterSet>("set"),
    ],
);

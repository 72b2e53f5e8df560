//! The subcommands of `dynamo-ctl cluster`.

mod background;
mod export;
pub(super) mod init;
mod prepare;
pub(super) mod set;
mod show;

use crate::subcommand::{Entry, group, subcommand};

pub(super) const GROUP: Entry = group(
    "cluster",
    "Create a cluster, and show or change its settings",
    &[
        subcommand::<prepare::ClusterPrepare>("prepare"),
        subcommand::<init::ClusterInit>("init"),
        subcommand::<export::ClusterExport>("export"),
        subcommand::<show::ClusterShow>("show"),
        subcommand::<set::ClusterSet>("set"),
    ],
);

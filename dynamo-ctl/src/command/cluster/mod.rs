//! The subcommands of `dynamo-ctl cluster`.

mod background;
pub(super) mod init;
pub(super) mod set;
mod show;

use crate::subcommand::{Entry, group, subcommand};

pub(super) const GROUP: Entry = group(
    "cluster",
    "Create a cluster, and show or change its settings",
    &[
        subcommand::<super::deploy::prepare::ClusterPrepare>("prepare"),
        subcommand::<init::ClusterInit>("init"),
        subcommand::<super::deploy::export::ClusterExport>("export"),
        subcommand::<show::ClusterShow>("show"),
        subcommand::<set::ClusterSet>("set"),
    ],
);

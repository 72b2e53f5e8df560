//! The subcommands of `dynamo-ctl cluster`.

mod init;
mod set;
mod show;
mod tuning;

use crate::verb::{Entry, group, verb};

pub(super) const GROUP: Entry = group(
    "cluster",
    "Create a cluster, and show or change its settings",
    &[verb::<init::ClusterInit>("init"), verb::<show::ClusterShow>("show"), verb::<set::ClusterSet>("set")],
);

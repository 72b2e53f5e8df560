//! Administrative operations: cluster bootstrap and changes to the cluster metadata.
//!
//! `command` turns a command into the next metadata version, and `proposals` runs that through consensus. For
//! ring changes, `plan` previews them, `staging` commits them, and `rebalance` then drives the steps defined in
//! `metadata/transition`.

mod access;
pub(crate) mod bootstrap;
mod buckets;
mod certificates;
mod cluster;
mod command;
pub(crate) mod plan;
pub(crate) mod proposals;
mod readmission;
pub(crate) mod rebalance;
pub(crate) mod recovery;
mod replicas;
pub(crate) mod required_upgrade;
pub(crate) mod staging;
pub(crate) mod stall;
mod upgrade;

use dynamo_types::error::Failure;

fn refuse<T>(reason: impl std::fmt::Display) -> Result<T, Failure> {
    Err(Failure::Refused { reason: format!("{reason}; nothing was changed") })
}
